//! Reads and writes the headers of TCP segments in IPv4 packets (RFC 791, RFC 9293).

use std::net::SocketAddrV4;

pub(super) const FIN: u8 = 0x01;
pub(super) const SYN: u8 = 0x02;
pub(super) const RST: u8 = 0x04;
pub(super) const ACK: u8 = 0x10;

const PROTOCOL_TCP: u8 = 6;
/// The size of an IPv4 header and of a TCP header, without options.
const HEADER_BYTES: u8 = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) from: SocketAddrV4,
    pub(super) to: SocketAddrV4,
    pub(super) sequence: u32,
    pub(super) acknowledged: u32,
    pub(super) flags: u8,
    pub(super) has_data: bool,
}

impl Segment {
    /// Returns `None` unless the IPv4 packet contains a complete TCP header.
    pub(super) fn parse(packet: &[u8]) -> Option<Segment> {
        let fragment_offset = u16::from_be_bytes(field(packet, 6)?) & 0x1fff;
        if *packet.get(9)? != PROTOCOL_TCP || fragment_offset != 0 {
            return None;
        }

        let tcp = packet.get(usize::from(packet[0] & 0xf) * 4..)?;
        let socket = |address_at, port_at| {
            Some(SocketAddrV4::new(field::<4>(packet, address_at)?.into(), u16::from_be_bytes(field(tcp, port_at)?)))
        };
        Some(Segment {
            from: socket(12, 0)?,
            to: socket(16, 2)?,
            sequence: u32::from_be_bytes(field(tcp, 4)?),
            acknowledged: u32::from_be_bytes(field(tcp, 8)?),
            flags: *tcp.get(13)?,
            has_data: !tcp.get(usize::from(tcp.get(12)? >> 4) * 4..)?.is_empty(),
        })
    }

    pub(super) fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }
}

/// Returns a packet with a segment that has neither data nor an acknowledgment.
pub(super) fn control_packet(flags: u8, from: SocketAddrV4, to: SocketAddrV4, sequence: u32) -> Vec<u8> {
    let addresses = [from.ip().octets(), to.ip().octets()].concat();
    let mut ip = [&[0x45, 0, 0, 2 * HEADER_BYTES, 0, 0, 0, 0, 64, PROTOCOL_TCP, 0, 0], &addresses[..]].concat();
    let sum = checksum(&ip);
    ip[10..12].copy_from_slice(&sum);

    let mut tcp = [from.port().to_be_bytes(), to.port().to_be_bytes()].concat();
    tcp.extend([sequence.to_be_bytes(), [0; 4], [(HEADER_BYTES / 4) << 4, flags, 0, 0], [0; 4]].concat());
    let sum = checksum(&[&addresses[..], &[0, PROTOCOL_TCP, 0, HEADER_BYTES], &tcp].concat());
    tcp[16..18].copy_from_slice(&sum);

    [ip, tcp].concat()
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

/// Returns the Internet checksum of an even number of bytes (RFC 1071).
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let sum = bytes.as_chunks::<2>().0.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes([word[0], word[1]]));
        sum + u16::from(carry)
    });
    (!sum).to_be_bytes()
}
