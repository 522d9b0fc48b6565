//! Mounts a FUSE file system and serves it with `fuser`. Its threads exit when the kernel closes the
//! connection.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use fuser::{Config, Filesystem, Session, SessionACL};
use nix::mount::{MntFlags, MsFlags, umount2};

use super::DiskError;

pub(super) const DEVICE: &str = "/dev/fuse";
/// The maximum payload of a read or write request.
pub(crate) const TRANSFER_MAX: u32 = 64 << 10;

/// The file system type in `/proc/mounts`.
const MOUNT_TYPE: &str = "fuse.hearsay";
const STACK_BYTES: usize = 512 << 10;

pub(super) fn open_device() -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(DEVICE)
}

/// Starts a detached thread.
pub(super) fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES).spawn(work).map(drop)
}

/// Mounts a file system with a new connection, and thus with an empty kernel cache.
pub(crate) fn mount(mountpoint: &Path, filesystem: impl Filesystem) -> Result<(), DiskError> {
    let failed = |what| move |source: io::Error| DiskError::System { what, path: mountpoint.to_owned(), source };
    let device = open_device().map_err(|error| {
        DiskError::Unavailable(super::unavailable().map_or_else(|| error.to_string(), |(reason, _)| reason))
    })?;
    let fd = device.as_raw_fd();
    let uid = nix::unistd::getuid();
    let gid = nix::unistd::getgid();
    // The last two options let a server switch to another user, subject to the usual permissions.
    let options = format!(
        "fd={fd},rootmode=40755,user_id={uid},group_id={gid},max_read={TRANSFER_MAX},allow_other,default_permissions"
    );
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOATIME;
    nix::mount::mount(Some("hearsay"), mountpoint, Some(MOUNT_TYPE), flags, Some(options.as_str()))
        .map_err(|errno| failed("cannot mount a FUSE disk at")(errno.into()))?;
    let serve = || {
        let session = Session::from_fd(filesystem, device.into(), SessionACL::All, Config::default())
            .map_err(failed("the kernel rejected the FUSE disk at"))?;
        // If the session fails, the kernel reports an error to the processes that use the disk.
        spawn("disk", move || drop(session.run())).map_err(failed("cannot start the FUSE thread for"))
    };
    serve().inspect_err(|_| drop(unmount(mountpoint)))
}

/// Detaches a mount without waiting for its users.
pub(crate) fn unmount(mountpoint: &Path) -> io::Result<()> {
    // Other mount namespaces may have copies of the mount. MNT_FORCE closes the connection anyway,
    // but some kernels forbid it in a user namespace. The connection then ends with the last copy.
    umount2(mountpoint, MntFlags::MNT_FORCE | MntFlags::MNT_DETACH)
        .or_else(|_| umount2(mountpoint, MntFlags::MNT_DETACH))
        .map_err(io::Error::from)
}
