//! Gives a node its own `/tmp` and `/dev/shm`.
//!
//! `/tmp` is an overlay. The node can read the host's files, so programs and libraries that are
//! installed there keep working, but its changes go to a private directory. `/dev/shm` is a private
//! directory on a tmpfs, which is the file system type that programs expect there.
//!
//! *Shared* directories, such as the working directory and a plain disk, are mounted on top, so the
//! node's changes to them reach the host.
//!
//! The kernel refuses the overlay to an unprivileged user before Linux 5.11, or if the host has
//! mounts below `/tmp`. In that case `/tmp` is a private directory in which every existing entry of
//! the host's `/tmp` is shared.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use nix::mount::{MsFlags, mount};

use crate::mounts::{bind, context, descriptor_path, open_path};

/// Mounts both directories in the calling thread's mount namespace. Their contents are stored in
/// `storage`, and `program` stays visible.
pub(super) fn mount_all(storage: &Path, shared: &[&Path], program: &Path) -> io::Result<()> {
    let mut shared: BTreeSet<PathBuf> = shared.iter().filter_map(|path| path.canonicalize().ok()).collect();
    if let Some(tmp) = Directory::open("/tmp", storage.join("tmp"))? {
        tmp.mount_overlay(&shared).map_err(context("cannot mount a private /tmp"))?;
    }
    if let Some(shm) = Directory::open("/dev/shm", storage.join("shm"))? {
        shared.extend(program.is_absolute().then(|| program.canonicalize().ok()).flatten());
        let mounted = shm.mount_private(&shared, shared.contains(&shm.path));
        mounted.map_err(context("cannot mount a private /dev/shm"))?;
    }
    Ok(())
}

/// A directory of the host that a private directory replaces.
struct Directory {
    path: PathBuf,
    /// The host's directory, which stays reachable through this handle after it is covered.
    original: File,
    /// The directory that stores the node's files.
    private: PathBuf,
}

impl Directory {
    /// Returns `None` if the host has no such directory.
    fn open(path: &str, private: PathBuf) -> io::Result<Option<Directory>> {
        let Ok(path) = Path::new(path).canonicalize() else { return Ok(None) };
        if !private.exists() {
            fs::create_dir(&private)?;
            fs::set_permissions(&private, Permissions::from_mode(0o1777))?;
        }
        Ok(Some(Directory { original: open_path(&path, OFlag::O_DIRECTORY)?, path, private }))
    }

    fn mount_overlay(&self, shared: &BTreeSet<PathBuf>) -> io::Result<()> {
        // An overlay does not show the mounts below its lower directory.
        let mut with_mounts = shared.clone();
        with_mounts.extend(mount_points(&fs::read("/proc/thread-self/mountinfo")?));
        let work = self.private.with_extension("work");
        fs::create_dir_all(&work)?;
        let layers = format!(
            "lowerdir={},upperdir={},workdir={}",
            descriptor_path(&self.original).display(),
            self.private.display(),
            work.display()
        );
        // With `redirect_dir`, the node can rename directories of the host. That option needs real
        // root privileges, whereas a user namespace needs `userxattr`.
        let mounted = [",index=off,redirect_dir=on", ",index=off,userxattr", ",index=off"].iter().any(|options| {
            let options = format!("{layers}{options}");
            mount(Some("hearsay"), &self.path, Some("overlay"), MsFlags::empty(), Some(options.as_str())).is_ok()
        });
        if mounted { self.share_all(&with_mounts) } else { self.mount_private(shared, true) }
    }

    /// Mounts the private directory without an overlay.
    fn mount_private(&self, shared: &BTreeSet<PathBuf>, share_existing_entries: bool) -> io::Result<()> {
        bind(&self.private, &self.path)?;
        if share_existing_entries {
            for entry in fs::read_dir(descriptor_path(&self.original))?.flatten() {
                // Other programs remove their temporary files at any time.
                let _ = self.share(Path::new(&entry.file_name()));
            }
        }
        self.share_all(shared)
    }

    /// Shares the paths that are below this directory, except those that a parent already covers.
    fn share_all(&self, paths: &BTreeSet<PathBuf>) -> io::Result<()> {
        let below = paths.iter().filter_map(|path| path.strip_prefix(&self.path).ok());
        let mut last_shared: Option<&Path> = None;
        for relative in below.filter(|relative| !relative.as_os_str().is_empty()) {
            if last_shared.is_some_and(|parent| relative.starts_with(parent)) {
                continue;
            }
            match self.share(relative) {
                Ok(()) => last_shared = Some(relative),
                // The node could not have used this path on the host either.
                Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) => {}
                Err(error) => return Err(context(self.path.join(relative).display())(error)),
            }
        }
        Ok(())
    }

    /// Makes one file, directory or symbolic link of the host visible at its usual path.
    fn share(&self, relative: &Path) -> io::Result<()> {
        let source = descriptor_path(&self.original).join(relative);
        let target = self.path.join(relative);
        let kind = fs::symlink_metadata(&source)?.file_type();
        if fs::symlink_metadata(&target).is_err() {
            fs::create_dir_all(if kind.is_dir() { &target } else { target.parent().unwrap_or(&self.path) })?;
            if kind.is_symlink() {
                symlink(fs::read_link(&source)?, &target)?;
            } else if kind.is_file() {
                File::create(&target)?;
            }
        }
        if kind.is_dir() || kind.is_file() { bind(&source, &target) } else { Ok(()) }
    }
}

/// Returns the mount points in the text of a `mountinfo` file.
fn mount_points(mountinfo: &[u8]) -> Vec<PathBuf> {
    let unescape = |path: &str| {
        path.replace("\\040", " ").replace("\\011", "\t").replace("\\012", "\n").replace("\\134", "\\").into()
    };
    String::from_utf8_lossy(mountinfo).lines().filter_map(|line| line.split(' ').nth(4)).map(unescape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_points_are_unescaped() {
        let mountinfo = b"32 2 254:0 / / rw - ext4 /dev/vda rw\n40 32 0:9 / /tmp/my\\040disk rw - tmpfs none rw\n";
        assert_eq!(mount_points(mountinfo), [Path::new("/"), Path::new("/tmp/my disk")]);
    }
}
