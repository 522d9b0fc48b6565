//! Drops the large packets of one `links` fault.
//!
//! The firewall cannot do this, because it sees many segments or datagrams as one packet.

use hearsay_faults::Evidence;

use crate::addresses::DISCARD_PORT;

/// The payload of a UDP packet that has the full size of 1,500 bytes.
pub(super) const PROBE: [u8; 1_472] = [0; 1_472];

#[derive(Clone, Copy, Default)]
pub(super) struct Mtu {
    bytes: u16,
    packets_dropped: u64,
    probes_dropped: u64,
}

impl Mtu {
    pub(super) fn new(bytes: u16) -> Mtu {
        Mtu { bytes, ..Mtu::default() }
    }

    /// Returns whether an IPv4 packet is small enough, and counts it otherwise.
    pub(super) fn passes(&mut self, packet: &[u8]) -> bool {
        if packet.len() <= self.bytes.into() {
            return true;
        }
        let is_probe = packet.get(22..24) == Some(&DISCARD_PORT.to_be_bytes()) && packet.ends_with(&PROBE);
        self.probes_dropped += u64::from(is_probe);
        self.packets_dropped += u64::from(!is_probe);
        false
    }

    pub(super) fn has_dropped(self) -> bool {
        self.packets_dropped + self.probes_dropped > 0
    }

    pub(super) fn record(self, evidence: &mut Evidence) {
        let Mtu { bytes, packets_dropped, probes_dropped } = self;
        evidence.number("packets_too_large", packets_dropped);
        evidence.number("probes_too_large", probes_dropped);
        evidence.say(format!("{packets_dropped} packets and {probes_dropped} probes had more than {bytes} bytes."));
    }
}
