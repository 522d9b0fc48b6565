//! Helpers for the mounts of hosts and container images.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::{FsFlags, statvfs};

/// Makes `source`, including the mounts below it, visible at `target`.
pub(crate) fn bind(source: &Path, target: &Path) -> io::Result<()> {
    Ok(mount(Some(source), target, None::<&str>, MsFlags::MS_BIND | MsFlags::MS_REC, None::<&str>)?)
}

/// Makes a mount read-only. The mounts below it, and other mounts of the same files, stay writable.
pub(crate) fn make_read_only(target: &Path) -> io::Result<()> {
    // A user namespace cannot lift the restrictions of the host's mounts.
    let restrictions = statvfs(target)?.flags() & (FsFlags::ST_NOSUID | FsFlags::ST_NODEV | FsFlags::ST_NOEXEC);
    let flags =
        MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY | MsFlags::from_bits_truncate(restrictions.bits());
    Ok(mount(None::<&str>, target, None::<&str>, flags, None::<&str>)?)
}

/// Opens a path only to refer to it, which needs no permission on the file itself.
pub(crate) fn open_path(path: &Path, flags: nix::fcntl::OFlag) -> io::Result<File> {
    let flags = flags | nix::fcntl::OFlag::O_PATH | nix::fcntl::OFlag::O_CLOEXEC;
    Ok(nix::fcntl::open(path, flags, nix::sys::stat::Mode::empty())?.into())
}

/// Returns a path that leads to an open file even after a mount has covered its name.
pub(crate) fn descriptor_path(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(file)).into()
}

/// Returns a function that prefixes an error with the step that failed.
pub(crate) fn context<E: Into<io::Error>>(step: impl std::fmt::Display) -> impl FnOnce(E) -> io::Error {
    move |error| {
        let error = error.into();
        io::Error::new(error.kind(), format!("{step}: {error}"))
    }
}
