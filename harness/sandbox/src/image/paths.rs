//! Resolves paths inside an image's root directory.
//!
//! Images contain absolute symbolic links, such as `/var/run -> /run`. If the kernel followed them
//! for the harness, they would lead to the host's files.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

/// The number of symbolic links that Linux follows in one path.
const LINKS_MAX: usize = 40;

/// Returns the location that `path` names for a process whose root directory is `root`. The result
/// is below `root`, contains no symbolic link there, and need not exist.
pub(crate) fn resolve(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let reversed = |path: &Path| path.iter().rev().map(OsString::from).collect::<Vec<_>>();
    let mut remaining = reversed(path);
    let mut resolved = PathBuf::new();
    let mut links = 0;
    while let Some(name) = remaining.pop() {
        match name.to_str() {
            Some("/") => resolved.clear(),
            Some(".") => {}
            Some("..") => drop(resolved.pop()),
            _ => match fs::read_link(root.join(&resolved).join(&name)) {
                Ok(_) if links == LINKS_MAX => return Err(Errno::ELOOP.into()),
                Ok(target) => {
                    links += 1;
                    remaining.extend(reversed(&target));
                }
                Err(_) => resolved.push(name),
            },
        }
    }
    Ok(root.join(resolved))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn symbolic_links_never_leave_the_root() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("var")).unwrap();
        for (link, target) in [("var/run", "/run"), ("var/up", "../../../etc"), ("lib", "usr/lib"), ("loop", "loop")] {
            symlink(target, root.path().join(link)).unwrap();
        }
        for (path, expected) in
            [("/var/run/db", "run/db"), ("/var/up/hosts", "etc/hosts"), ("/lib/../x", "usr/x"), ("../../y", "y")]
        {
            assert_eq!(resolve(root.path(), Path::new(path)).unwrap(), root.path().join(expected));
        }
        assert!(resolve(root.path(), Path::new("/loop")).is_err());
    }
}
