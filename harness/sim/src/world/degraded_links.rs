//! Degraded links: the extra delay, loss and duplication that a `links` fault applies to packets.
//!
//! Nodes communicate over QUIC streams. A stream retransmits lost data, removes duplicates and
//! restores order, so every impairment appears as delay. Packets outside streams (handshakes,
//! pings, resets) can be lost, duplicated and reordered. Datagrams can be lost and reordered.
//!
//! A *pair* is a sender and a recipient, which is one direction of a link. A *frame* is one message
//! on a stream. A `Tally` holds the packet statistics of a fault.
//!
//! Invariant: each degraded pair has its own random source, keyed by the fault and the time.
//! Removing a fault or an operation from a plan does not shift the random numbers of other pairs.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_faults::link::{Line, LinkConditions, Tally};

use crate::random::noise::Noise;
use crate::settings::{PROBE_TIMEOUT, RETRY_DOUBLINGS_MAX};
use crate::world::wire::{Pair, pair_code};

/// All degraded links, and packet statistics for each fault.
#[derive(Debug, Default)]
pub(crate) struct DegradedLinks {
    /// The links, keyed by [`pair_code`].
    pairs: BTreeMap<u32, DegradedLink>,
    /// The ID, statistics and conditions of each fault. `None` means that the fault was healed.
    faults: Vec<Option<(String, Tally, LinkConditions)>>,
}

/// One direction of a link that a fault degrades.
#[derive(Debug)]
struct DegradedLink {
    /// The index of the link's fault in `DegradedLinks::faults`.
    fault: usize,
    /// The model that decides the delay, loss and duplication of each packet.
    line: Line<Noise>,
}

/// The effect of a degraded link on one packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PacketEffect {
    /// The extra delay in nanoseconds, or `None` if the packet is lost.
    pub(crate) delay: Option<u64>,
    /// The extra delay of a duplicate, if there is one.
    pub(crate) duplicate_delay: Option<u64>,
    /// The time until which the link is busy with this packet and earlier ones.
    pub(crate) busy_until: u64,
}

impl DegradedLinks {
    /// Degrades `pairs`. Plan validation guarantees that no other fault currently degrades them.
    pub(crate) fn impair(&mut self, seed: u64, fault: &str, pairs: &[Pair], conditions: LinkConditions) {
        let index = self.faults.len();
        self.faults.push(Some((fault.to_owned(), Tally::default(), conditions)));
        let endpoint_code = |end| match end {
            Endpoint::Clients => 0,
            Endpoint::Node(node) => u64::from(node.0),
        };
        let fault_name = fault.bytes().fold(0_u64, |name, byte| name.wrapping_mul(257).wrapping_add(u64::from(byte)));
        for &(from, to) in pairs {
            let random = Noise::new(seed, "bad link", &[fault_name, endpoint_code(from), endpoint_code(to)]);
            let link = DegradedLink { fault: index, line: Line::new(conditions, random) };
            let previous = self.pairs.insert(pair_code(&(from, to)), link);
            assert!(previous.is_none(), "two faults degrade the link from {from} to {to}");
        }
    }

    /// Restores the links of `fault` and returns its statistics and planned conditions.
    pub(crate) fn restore(&mut self, fault: &str) -> (Tally, LinkConditions) {
        let index = self.faults.iter().rposition(|entry| entry.as_ref().is_some_and(|(name, ..)| name == fault));
        let index = index.expect("it was impaired before");
        self.pairs.retain(|_, link| link.fault != index);
        let (_, tally, conditions) = self.faults[index].take().expect("the fault is active");
        (tally, conditions)
    }

    /// Returns, for each sender, when the packets held for a paused `node` arrive after it resumes.
    /// Links that are not in the result deliver their packets immediately.
    pub(crate) fn arrivals_after_resume(&mut self, node: NodeId, now: u64) -> BTreeMap<Endpoint, u64> {
        let mut arrivals = BTreeMap::new();
        for (code, link) in &mut self.pairs {
            // The low 16 bits of a pair's code are the recipient, and the high 16 bits the sender.
            if code & 0xffff == u32::from(node.0) && link.line.waits_for_paused() {
                link.line.random().at(now);
                let from = u16::try_from(code >> 16).expect("the upper half fits in a u16");
                let from = if from == 0 { Endpoint::Clients } else { Endpoint::Node(NodeId(from)) };
                arrivals.insert(from, link.line.on_resume(now));
            }
        }
        arrivals
    }

    /// Returns the number of degraded pairs.
    pub(crate) fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Returns the approximate median of the extra delay on `pair`, in nanoseconds.
    pub(crate) fn median_delay(&self, pair: &Pair) -> u64 {
        match self.pairs.get(&pair_code(pair)) {
            Some(link) => link.line.conditions().usual_ns(),
            None => 0,
        }
    }

    /// Returns the effect on a packet outside the streams, or `None` if the link is healthy.
    pub(crate) fn packet(&mut self, pair: &Pair, now: u64, bytes: u32) -> Option<PacketEffect> {
        let (link, tally) = self.link(pair)?;
        let (delay, duplicated) = link.transmit(tally, now, bytes);
        let duplicate_delay = if duplicated { link.transmit(tally, now, bytes).0 } else { None };
        Some(PacketEffect { delay, duplicate_delay, busy_until: link.line.busy_until_ns() })
    }

    /// Returns the effect on a stream frame, or `None` if the link is healthy. A lost frame is
    /// retransmitted, so it always arrives. `round_trip` is the round-trip time of a healthy link.
    pub(crate) fn frame(&mut self, pair: &Pair, now: u64, bytes: u32, round_trip: u64) -> Option<PacketEffect> {
        let mut waited = 0;
        let mut busy_until = 0;
        for doublings in 0..=RETRY_DOUBLINGS_MAX {
            let (link, tally) = self.link(pair)?;
            let (delay, _) = link.transmit(tally, now, bytes);
            busy_until = link.line.busy_until_ns();
            if let Some(delay) = delay {
                waited += delay;
                break;
            }
            // The frame was lost, so it waits for a retransmission timeout that doubles each time.
            waited += (PROBE_TIMEOUT + round_trip + self.median_delay(pair) + self.median_delay(&(pair.1, pair.0)))
                << doublings;
        }
        Some(PacketEffect { delay: Some(waited), duplicate_delay: None, busy_until })
    }

    /// Returns the link of `pair` and the statistics of its fault, or `None` if it is healthy.
    fn link(&mut self, pair: &Pair) -> Option<(&mut DegradedLink, &mut Tally)> {
        let link = self.pairs.get_mut(&pair_code(pair))?;
        let (_, tally, _) = self.faults[link.fault].as_mut().expect("every degraded link belongs to an active fault");
        Some((link, tally))
    }
}

impl DegradedLink {
    /// Transmits one packet. Returns its delay (`None` if it is lost) and whether it is duplicated.
    fn transmit(&mut self, tally: &mut Tally, now: u64, bytes: u32) -> (Option<u64>, bool) {
        self.line.random().at(now);
        let Some(passage) = self.line.take(tally, now, bytes) else { return (None, false) };
        let delay = passage.out_ns - now;
        tally.delayed(delay);
        (Some(delay), passage.duplicated)
    }
}
