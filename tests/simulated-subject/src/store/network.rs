//! The links between the nodes and the clients, with their partitions, losses and delays.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::link::{LinkConditions, Tally};
use hearsay_faults::{Endpoint, Pair};
use hearsay_workloads::stream;
use rand_chacha::ChaCha12Rng;

use super::node::Write;

pub(crate) struct Network {
    pub(crate) blocked: BTreeSet<Pair>,
    /// The number of packets that each blocked pair has dropped.
    pub(crate) dropped: BTreeMap<Pair, u64>,
    /// The degraded links, by the ID of their fault.
    pub(crate) degraded: BTreeMap<String, DegradedLinks>,
    pub(super) pushes: Vec<Push>,
    random: ChaCha12Rng,
}

pub(crate) struct DegradedLinks {
    pairs: Vec<Pair>,
    pub(crate) conditions: LinkConditions,
    pub(crate) tally: Tally,
}

/// A write on its way to a replica. Nothing repeats a push that is lost.
pub(super) struct Push {
    pub(super) due: Duration,
    pub(super) to: NodeId,
    pub(super) write: Write,
}

impl Network {
    pub(super) fn new(seed: u64) -> Network {
        Network {
            blocked: BTreeSet::new(),
            dropped: BTreeMap::new(),
            degraded: BTreeMap::new(),
            pushes: Vec::new(),
            random: stream(seed, "store-packets", 0),
        }
    }

    pub(crate) fn degrade(&mut self, fault: &str, pairs: &[Pair], conditions: LinkConditions) {
        let links = DegradedLinks { pairs: pairs.to_vec(), conditions, tally: Tally::default() };
        self.degraded.insert(fault.to_owned(), links);
    }

    /// Sends a packet. Returns the delay that faults add, or `None` if the packet is lost. Only pushes are slowed
    /// by that delay, because the other exchanges take effect at one instant.
    pub(crate) fn transmit(&mut self, pair: Pair) -> Option<Duration> {
        if self.blocked.contains(&pair) {
            *self.dropped.entry(pair).or_default() += 1;
            return None;
        }
        let Some(links) = self.degraded.values_mut().find(|links| links.pairs.contains(&pair)) else {
            return Some(Duration::ZERO);
        };

        let fate = links.conditions.draw(&mut self.random);
        links.tally.packets += 1;
        if fate.lost {
            links.tally.lost += 1;
            return None;
        }
        if fate.delay_ns > 0 {
            links.tally.delayed(fate.delay_ns);
        }
        Some(Duration::from_nanos(fate.delay_ns))
    }

    /// Returns whether no partition separates two nodes in either direction.
    pub(super) fn connects(&self, one: NodeId, other: NodeId) -> bool {
        let is_blocked = |from, to| self.blocked.contains(&(Endpoint::Node(from), Endpoint::Node(to)));
        !is_blocked(one, other) && !is_blocked(other, one)
    }
}
