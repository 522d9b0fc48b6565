//! Makes the kernel send the dirty mapped pages of a disk to the harness.
//!
//! On most Linux versions, `syncfs` starts the writeback of a FUSE file system but does not wait for
//! it. Closing a file does wait, so the harness opens and closes each file that may be mapped. A
//! mapping keeps its file open, so only open files qualify.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::fd::RawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::libc;
use nix::sched::{CloneFlags, unshare};

use super::state::Shared;
use super::tree::{Ino, ROOT, Tree};

/// The flags of `open` that make the disk ask the kernel for a writeback when the file is closed.
pub(super) const WRITEBACK_FLAGS: i32 = libc::O_NONBLOCK | libc::O_NOFOLLOW;
/// The number of attempts to open a file, which the node may rename at any time.
const ATTEMPTS_MAX: usize = 100;

/// Waits until the disk has received every dirty mapped page. The outer error is a failure of the
/// harness, and the inner error is a failed write.
///
/// This is the only place where the harness uses a file system that it serves itself. If the harness
/// is killed, a thread that waits for a FUSE reply can exit only after `/dev/fuse` is closed. The work
/// therefore happens in a thread that has none of the harness's files open.
pub(super) fn write_back(shared: &Shared, mount_point: &Path) -> io::Result<io::Result<()>> {
    let detached = || {
        close_inherited_files()?;
        write_back_open_files(shared, mount_point)
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, detached)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Gives the calling thread a private descriptor table that has only the standard streams.
fn close_inherited_files() -> io::Result<()> {
    unshare(CloneFlags::CLONE_FILES)?;
    let entries = fs::read_dir("/proc/thread-self/fd")?.flatten();
    let descriptors: Vec<RawFd> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    for descriptor in descriptors.into_iter().filter(|&descriptor| descriptor > libc::STDERR_FILENO) {
        let _ = nix::unistd::close(descriptor);
    }
    Ok(())
}

fn write_back_open_files(shared: &Shared, mount_point: &Path) -> io::Result<io::Result<()>> {
    let mut pending = shared.lock().volume.open_files();
    let mut result = Ok(());

    for _ in 0..ATTEMPTS_MAX {
        let paths = find_paths(shared.lock().volume.tree(), &pending, mount_point);
        pending.clear();
        for (ino, path) in paths {
            let file = File::options().read(true).custom_flags(WRITEBACK_FLAGS).open(path);
            match file.and_then(|file| Ok((file.metadata()?.ino(), file))) {
                Ok((opened, file)) if opened == ino => result = result.and(nix::unistd::close(file)),
                // The disk has lost power.
                Err(error) if matches!(error.raw_os_error(), Some(libc::EIO | libc::ENOTCONN | libc::ECONNABORTED)) => {
                    return Ok(Err(error));
                }
                _ => drop(pending.insert(ino)),
            }
        }

        if pending.is_empty() {
            return Ok(result.map_err(io::Error::from));
        }
    }
    Err(io::Error::other("a file could not be opened"))
}

/// Returns a path for each of the inodes that has a name.
fn find_paths(tree: &Tree, inodes: &BTreeSet<Ino>, mount_point: &Path) -> BTreeMap<Ino, PathBuf> {
    let mut paths = BTreeMap::new();
    let mut directories = vec![(ROOT, mount_point.to_owned())];
    while let Some((directory, path)) = directories.pop()
        && paths.len() < inodes.len()
    {
        for (name, &ino) in tree.directory(directory).into_iter().flat_map(|directory| &directory.entries) {
            if inodes.contains(&ino) {
                paths.insert(ino, path.join(name));
            } else if tree.directory(ino).is_some() {
                directories.push((ino, path.join(name)));
            }
        }
    }
    paths
}
