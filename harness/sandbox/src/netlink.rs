//! A minimal client for netlink, the Linux kernel's socket interface for network configuration. It
//! sends a *batch* of many messages in one system call. A *dump* is a request that lists kernel
//! objects, and an *attribute* is a typed field of a message.
//!
//! The network (NETLINK_ROUTE) and the firewall (NETLINK_NETFILTER) both need batching, which the
//! request-response interface of the usual crates lacks. The kernel processes an entire buffer
//! inside `send`, so all responses are ready when it returns and this module never blocks.
//!
//! Invariants:
//! - Only the last message of a batch requests an acknowledgment, because a few hundred would
//!   overflow the receive buffer. The kernel still reports errors for every message.
//! - A batch counts as accepted only if that acknowledgment arrives.
//! - An attribute never exceeds 65,535 bytes, because its length field has 16 bits.

use std::io;

use nix::sys::socket::{MsgFlags, setsockopt, sockopt};
use rtnetlink::sys::Socket;

/// `NLM_F_REQUEST`: every message to the kernel carries it.
pub(crate) const REQUEST: u16 = 0x1;
const ACK: u16 = 0x4;
/// `NLM_F_REPLACE`: replace the object if it exists.
pub(crate) const REPLACE: u16 = 0x100;
/// `NLM_F_EXCL`: fail when the object exists.
pub(crate) const EXCL: u16 = 0x200;
/// `NLM_F_CREATE`: create the object.
pub(crate) const CREATE: u16 = 0x400;
/// `NLM_F_APPEND`: add at the end of a list, such as a chain of rules.
pub(crate) const APPEND: u16 = 0x800;
const DUMP: u16 = 0x300;
const DUMP_INTERRUPTED: u16 = 0x10;

const HEADER_BYTES: usize = 16;
const NESTED: u16 = 0x8000;
const TYPE_MASK: u16 = 0x3fff;
const TYPE_ERROR: u16 = 2;
const TYPE_DONE: u16 = 3;
/// Larger than any datagram of a kernel dump (32 KiB).
const RECEIVE_BYTES: usize = 256 * 1024;
/// The maximum number of attempts at a dump that concurrent changes interrupt.
const DUMP_ATTEMPTS_MAX: usize = 5;

/// An error in a netlink exchange.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NetlinkError {
    /// A socket operation failed.
    #[error("{what}: {source}")]
    Socket {
        /// The step that failed.
        what: &'static str,
        /// The operating system's error.
        source: io::Error,
    },
    /// The kernel refused messages.
    #[error(
        "the kernel rejected {refused} of {sent} netlink messages; the first was message {index} of type {kind:#x}: \
         {reason}"
    )]
    Refused {
        /// The number of rejected messages.
        refused: usize,
        /// The number of messages sent.
        sent: usize,
        /// Position of the first refused message in its buffer.
        index: u32,
        /// The type of that message.
        kind: u16,
        /// The error and the kernel's own explanation, if it gave one.
        reason: String,
        /// The error number.
        errno: i32,
    },
    /// The acknowledgement is missing.
    #[error("the kernel did not acknowledge {0} netlink messages")]
    Unacknowledged(usize),
    /// Concurrent changes interrupted every attempt at a dump.
    #[error("a netlink dump was interrupted by changes {0} times in a row")]
    DumpInterrupted(usize),
}

impl NetlinkError {
    /// Returns the error number, or 0 if there is none.
    pub(crate) fn errno(&self) -> i32 {
        match self {
            NetlinkError::Socket { source, .. } => source.raw_os_error().unwrap_or(0),
            NetlinkError::Refused { errno, .. } => *errno,
            NetlinkError::Unacknowledged(_) | NetlinkError::DumpInterrupted(_) => 0,
        }
    }

    /// Returns whether the batch exceeded the socket's send buffer.
    pub(crate) fn is_too_long(&self) -> bool {
        self.errno() == nix::errno::Errno::EMSGSIZE as i32
    }
}

/// A buffer of messages for the kernel.
#[derive(Default)]
pub(crate) struct Batch {
    bytes: Vec<u8>,
    /// The offset of each message in `bytes`.
    starts: Vec<usize>,
}

impl Batch {
    /// Appends a message; `fill` writes what follows its header.
    pub(crate) fn message(&mut self, kind: u16, flags: u16, fill: impl FnOnce(&mut Writer<'_>)) {
        let start = self.begin_message(kind, flags);
        fill(&mut Writer { bytes: &mut self.bytes });
        self.finish_message(start);
    }

    /// Appends a message whose body is `payload`.
    pub(crate) fn raw(&mut self, kind: u16, flags: u16, payload: &[u8]) {
        let start = self.begin_message(kind, flags);
        self.bytes.extend_from_slice(payload);
        self.finish_message(start);
    }

    /// Returns the number of messages.
    pub(crate) fn len(&self) -> usize {
        self.starts.len()
    }

    /// Returns the size in bytes.
    pub(crate) fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Appends a message header with a placeholder for the length, and returns its offset.
    fn begin_message(&mut self, kind: u16, flags: u16) -> usize {
        let start = self.bytes.len();
        let sequence = self.starts.len() as u32;
        self.starts.push(start);
        self.bytes.extend_from_slice(&0u32.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        self.bytes.extend_from_slice(&(flags | REQUEST).to_ne_bytes());
        self.bytes.extend_from_slice(&sequence.to_ne_bytes());
        self.bytes.extend_from_slice(&0u32.to_ne_bytes());
        start
    }

    /// Fills in the length of the message at offset `start`, and pads it to a multiple of 4 bytes.
    fn finish_message(&mut self, start: usize) {
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start..start + 4].copy_from_slice(&length.to_ne_bytes());
        while !self.bytes.len().is_multiple_of(4) {
            self.bytes.push(0);
        }
    }

    /// Returns the type of the message at `index`.
    fn kind(&self, index: usize) -> u16 {
        let start = self.starts[index];
        u16::from_ne_bytes([self.bytes[start + 4], self.bytes[start + 5]])
    }

    /// Sets the `NLM_F_ACK` flag of the message at `index`.
    fn request_acknowledgment(&mut self, index: usize) {
        let at = self.starts[index] + 6;
        let flags = u16::from_ne_bytes([self.bytes[at], self.bytes[at + 1]]) | ACK;
        self.bytes[at..at + 2].copy_from_slice(&flags.to_ne_bytes());
    }
}

/// Writes headers and attributes into a message.
pub(crate) struct Writer<'a> {
    bytes: &'a mut Vec<u8>,
}

impl Writer<'_> {
    /// Writes raw bytes, such as a protocol family's fixed header.
    pub(crate) fn fixed(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Writes a binary attribute.
    pub(crate) fn bytes(&mut self, kind: u16, value: &[u8]) {
        self.attribute(kind, |writer| writer.bytes.extend_from_slice(value));
    }

    /// Writes a NUL-terminated string attribute.
    pub(crate) fn text(&mut self, kind: u16, value: &str) {
        self.attribute(kind, |writer| {
            writer.bytes.extend_from_slice(value.as_bytes());
            writer.bytes.push(0);
        });
    }

    /// Writes a 32-bit attribute in network byte order, as netfilter expects.
    pub(crate) fn be32(&mut self, kind: u16, value: u32) {
        self.bytes(kind, &value.to_be_bytes());
    }

    /// Writes an attribute that contains other attributes.
    pub(crate) fn nested(&mut self, kind: u16, fill: impl FnOnce(&mut Writer<'_>)) {
        self.attribute(kind | NESTED, fill);
    }

    /// Writes an attribute's header, lets `fill` write its value, and then sets its length and
    /// padding.
    fn attribute(&mut self, kind: u16, fill: impl FnOnce(&mut Writer<'_>)) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&0u16.to_ne_bytes());
        self.bytes.extend_from_slice(&kind.to_ne_bytes());
        fill(&mut Writer { bytes: self.bytes });
        let length = self.bytes.len() - start;
        let length = u16::try_from(length).expect("a netlink attribute holds at most 65,535 bytes: split it");
        self.bytes[start..start + 2].copy_from_slice(&length.to_ne_bytes());
        while !self.bytes.len().is_multiple_of(4) {
            self.bytes.push(0);
        }
    }
}

/// Iterates over the attributes in `bytes` as (kind, value), stopping at the first truncated one.
pub(crate) fn attributes(bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let length = read_u16(rest, 0)? as usize;
        let kind = read_u16(rest, 2)? & TYPE_MASK;
        let value = rest.get(4..length)?;
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or(&[]);
        Some((kind, value))
    })
}

/// Returns the value of the first attribute of a kind.
pub(crate) fn attribute(bytes: &[u8], wanted: u16) -> Option<&[u8]> {
    attributes(bytes).find(|(kind, _)| *kind == wanted).map(|(_, value)| value)
}

/// A netlink socket in the network namespace of the thread that opens it.
pub(crate) struct Netlink {
    socket: Socket,
    buffer: Vec<u8>,
    /// The size last requested for the socket's send buffer.
    send_bytes_max: usize,
}

impl Netlink {
    /// Opens a socket for a protocol such as `NETLINK_ROUTE`.
    pub(crate) fn open(protocol: i32) -> Result<Netlink, NetlinkError> {
        let failed = |what| move |source| NetlinkError::Socket { what, source };
        let socket = Socket::new(protocol).map_err(failed("cannot open a netlink socket"))?;
        socket.bind_auto().map_err(failed("cannot bind a netlink socket"))?;
        socket.set_cap_ack(true).map_err(failed("cannot configure a netlink socket"))?;
        // Request textual error messages, which kernels before 4.12 do not support.
        let _ = socket.set_ext_ack(true);
        // Exceeding the system's limit needs CAP_NET_ADMIN. Without it, the default size is used.
        let _ = setsockopt(&socket, sockopt::RcvBufForce, &(8 << 20));
        Ok(Netlink { socket, buffer: vec![0; RECEIVE_BYTES], send_bytes_max: 0 })
    }

    /// Sends a batch and checks that the kernel accepted every message.
    ///
    /// `acknowledged` is the index of the message that requests an acknowledgment. It is normally
    /// the last one, but older kernels do not acknowledge netfilter's end-of-batch message.
    pub(crate) fn execute(&mut self, mut batch: Batch, acknowledged: usize) -> Result<(), NetlinkError> {
        assert!(acknowledged < batch.len(), "the acknowledged message is one of the batch");
        batch.request_acknowledgment(acknowledged);
        self.grow_send_buffer(batch.size_bytes());
        self.discard_stale_responses();
        self.send(&batch)?;

        let mut done = false;
        let mut refused: Option<NetlinkError> = None;
        let mut refusals = 0;
        while let Some(datagram) = self.receive()? {
            for message in split_messages(datagram) {
                if message.kind != TYPE_ERROR {
                    continue;
                }
                let errno = -read_i32(message.body, 0).unwrap_or(0);
                if errno == 0 {
                    done |= message.sequence as usize == acknowledged;
                    continue;
                }

                refusals += 1;
                if refused.is_none() {
                    let index = message.sequence;
                    refused = Some(NetlinkError::Refused {
                        refused: 0,
                        sent: batch.len(),
                        index,
                        kind: if (index as usize) < batch.len() { batch.kind(index as usize) } else { 0 },
                        reason: format_error(errno, message.body),
                        errno,
                    });
                }
            }
        }

        match refused {
            Some(NetlinkError::Refused { sent, index, kind, reason, errno, .. }) => {
                Err(NetlinkError::Refused { refused: refusals, sent, index, kind, reason, errno })
            }
            Some(other) => Err(other),
            None if done => Ok(()),
            None => Err(NetlinkError::Unacknowledged(batch.len())),
        }
    }

    /// Requests a dump and passes the body of each message to `each`. If concurrent changes
    /// interrupt the dump, it restarts with a fresh `State`.
    pub(crate) fn dump<State: Default>(
        &mut self,
        kind: u16,
        fill: impl Fn(&mut Writer<'_>),
        mut each: impl FnMut(&mut State, &[u8]),
    ) -> Result<State, NetlinkError> {
        for _ in 0..DUMP_ATTEMPTS_MAX {
            let mut state = State::default();
            let mut batch = Batch::default();
            batch.message(kind, DUMP, &fill);
            self.discard_stale_responses();
            self.send(&batch)?;

            let mut done = false;
            let mut interrupted = false;
            while !done && let Some(datagram) = self.receive()? {
                for message in split_messages(datagram) {
                    interrupted |= message.flags & DUMP_INTERRUPTED != 0;
                    match message.kind {
                        TYPE_DONE => done = true,
                        TYPE_ERROR => {
                            let errno = -read_i32(message.body, 0).unwrap_or(0);
                            let reason = format_error(errno, message.body);
                            return Err(NetlinkError::Refused { refused: 1, sent: 1, index: 0, kind, reason, errno });
                        }
                        _ => each(&mut state, message.body),
                    }
                }
            }

            if !done {
                return Err(NetlinkError::Unacknowledged(1));
            }
            if !interrupted {
                return Ok(state);
            }
        }
        Err(NetlinkError::DumpInterrupted(DUMP_ATTEMPTS_MAX))
    }

    fn send(&self, batch: &Batch) -> Result<(), NetlinkError> {
        match self.socket.send(&batch.bytes, 0) {
            Ok(_) => Ok(()),
            Err(source) => Err(NetlinkError::Socket { what: "cannot send to the kernel over netlink", source }),
        }
    }

    /// Enlarges the send buffer for a batch. SO_SNDBUFFORCE needs CAP_NET_ADMIN in the namespace.
    /// Without it, the system's limit applies and `send` may fail with EMSGSIZE.
    fn grow_send_buffer(&mut self, bytes: usize) {
        let wanted = bytes.saturating_mul(2).max(1 << 20);
        if wanted > self.send_bytes_max
            && (setsockopt(&self.socket, sockopt::SndBufForce, &wanted).is_ok()
                || setsockopt(&self.socket, sockopt::SndBuf, &wanted).is_ok())
        {
            self.send_bytes_max = wanted;
        }
    }

    /// Returns the next datagram, if there is one.
    fn receive(&mut self) -> Result<Option<&[u8]>, NetlinkError> {
        match self.socket.recv(&mut self.buffer, MsgFlags::MSG_DONTWAIT.bits()) {
            Ok(length) => Ok(Some(&self.buffer[..length])),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(source) => Err(NetlinkError::Socket { what: "cannot receive from the kernel over netlink", source }),
        }
    }

    /// Discards responses left by an aborted exchange. This also clears an overrun, which is
    /// reported only once.
    fn discard_stale_responses(&mut self) {
        while !matches!(self.receive(), Ok(None)) {}
    }
}

/// A message from the kernel.
struct ReceivedMessage<'a> {
    kind: u16,
    flags: u16,
    sequence: u32,
    body: &'a [u8],
}

/// Iterates over the messages in a datagram, stopping at the first truncated one.
fn split_messages(bytes: &[u8]) -> impl Iterator<Item = ReceivedMessage<'_>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let length = read_i32(rest, 0)? as u32 as usize;
        let body = rest.get(HEADER_BYTES..length)?;
        let message = ReceivedMessage {
            kind: read_u16(rest, 4)?,
            flags: read_u16(rest, 6)?,
            sequence: read_i32(rest, 8)? as u32,
            body,
        };
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or(&[]);
        Some(message)
    })
}

/// Formats an error, with the kernel's explanation if one follows the echoed message header.
fn format_error(errno: i32, body: &[u8]) -> String {
    let message = io::Error::from_raw_os_error(errno).to_string();
    let explanation = body.get(4 + HEADER_BYTES..).and_then(|extended| attribute(extended, 1));
    match explanation {
        Some(text) => format!("{message} ({})", String::from_utf8_lossy(text).trim_end_matches('\0')),
        None => message,
    }
}

fn read_u16(bytes: &[u8], at: usize) -> Option<u16> {
    Some(u16::from_ne_bytes(bytes.get(at..at + 2)?.try_into().ok()?))
}

fn read_i32(bytes: &[u8], at: usize) -> Option<i32> {
    Some(i32::from_ne_bytes(bytes.get(at..at + 4)?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_round_trip() {
        let mut batch = Batch::default();
        batch.message(7, 0, |m| {
            m.text(1, "abc");
            m.nested(2, |m| m.be32(3, 0x0102_0304));
        });
        let message = split_messages(&batch.bytes).next().expect("the batch has a message");
        assert_eq!(message.kind, 7);
        assert_eq!(message.flags, REQUEST);
        assert_eq!(attribute(message.body, 1), Some(&b"abc\0"[..]));
        let nested = attribute(message.body, 2).expect("the nested attribute exists");
        assert_eq!(attribute(nested, 3), Some(&[1, 2, 3, 4][..]));
        assert_eq!(attribute(message.body, 9), None);
    }

    #[test]
    fn garbage_ends_the_iteration_and_never_panics() {
        for bytes in [&[][..], &[1], &[3, 0, 1, 0], &[255, 255, 1, 0, 5], &[0; 16], &[0xff; 40]] {
            assert!(attributes(bytes).take(100).count() < 100);
            assert!(split_messages(bytes).take(100).count() < 100);
        }
    }
}
