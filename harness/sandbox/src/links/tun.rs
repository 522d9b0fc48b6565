//! The router's TUN device. Packets routed into it can be read here, and packets written here are
//! routed onward.
//!
//! Offloading is disabled. The kernel therefore segments large sends into single packets and
//! completes their checksums, so that each packet can be treated separately.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd};

use hearsay_faults::ActionError;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::net::if_::if_nametoindex;
use tun_rs::{DeviceBuilder, SyncDevice};

use super::routes;

/// The device node of the kernel's TUN driver.
const NODE: &str = "/dev/net/tun";
/// Name of the interface in the router.
const NAME: &str = "bad-links";
/// The maximum number of packets that the kernel queues for the emulator.
const QUEUE_PACKETS: u32 = 4_096;

/// Returns why this user cannot open the device of the link emulator, and how to fix that.
pub fn link_problem() -> Option<String> {
    let error = File::options().read(true).write(true).open(NODE).err()?;
    let help = match error.raw_os_error().map(Errno::from_raw) {
        Some(Errno::EACCES) => format!("run `sudo chmod 666 {NODE}`, or run Hearsay with sudo"),
        _ => format!("run `sudo modprobe tun`; in a container, pass `--device {NODE}`"),
    };
    Some(format!("cannot open {NODE}: {error} ({help})"))
}

/// An open TUN device, which is removed when this value is dropped.
pub(super) struct Tun {
    device: SyncDevice,
    index: u32,
}

impl Tun {
    /// Creates the device in this thread's network namespace and brings it up.
    ///
    /// # Errors
    /// Returns a message with a fix if this machine cannot provide the device.
    pub(super) fn open() -> Result<Tun, ActionError> {
        // `tun_rs` would create a missing device node and leave it on the host, so test the node first.
        link_problem().map_or(Ok(()), Err).map_err(ActionError)?;

        let failed = |error: io::Error| format!("cannot create a device through {NODE}: {error}");
        let device =
            DeviceBuilder::new().name(NAME).offload(false).build_sync().map_err(failed).map_err(ActionError)?;
        let flags = fcntl(device.as_fd(), FcntlArg::F_GETFL).map(OFlag::from_bits_retain);
        let nonblocking = flags.and_then(|flags| fcntl(device.as_fd(), FcntlArg::F_SETFL(flags | OFlag::O_NONBLOCK)));
        nonblocking.map_err(|errno| ActionError(failed(errno.into())))?;
        let index = if_nametoindex(NAME).map_err(|errno| ActionError(failed(errno.into())))?;
        routes::bring_up(index, QUEUE_PACKETS)
            .map_err(|error| ActionError(format!("cannot use the device created through {NODE}: {error}")))?;
        Ok(Tun { device, index })
    }

    /// Returns the index of the interface.
    pub(super) fn index(&self) -> u32 {
        self.index
    }

    /// Reads the next packet without blocking. Returns `None` if there is none.
    pub(super) fn read<'a>(&self, buffer: &'a mut [u8]) -> io::Result<Option<&'a [u8]>> {
        match self.device.recv(buffer) {
            Ok(bytes) => Ok(Some(&buffer[..bytes])),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a packet. Returns false if the kernel's queue is full.
    pub(super) fn write(&self, packet: &[u8]) -> io::Result<bool> {
        match self.device.send(packet) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            // ENOBUFS has no kind of its own.
            Err(error) if error.raw_os_error() == Some(Errno::ENOBUFS as i32) => Ok(false),
            Err(error) => Err(error),
        }
    }
}

impl AsFd for Tun {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.device.as_fd()
    }
}
