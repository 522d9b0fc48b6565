//! Applies partitions to the firewall, whose rules and counters follow the nodes to new addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use hearsay_faults::{Evidence, HarnessResult, PacketFilter, Pair};

use super::harness_error;
use crate::addresses::AddressBook;
use crate::firewall::{AddressPair, Firewall};

pub(super) struct Partitions {
    firewall: Box<dyn Firewall>,
    addresses: AddressBook,
    blocked: BTreeSet<Pair>,
    /// The filter of each active fault, by the fault's ID.
    filters: BTreeMap<String, (Vec<Pair>, PacketFilter)>,
    /// The firewall's counters when they were last read.
    counters: BTreeMap<AddressPair, u64>,
    dropped: BTreeMap<Pair, u64>,
}

impl Partitions {
    pub(super) fn new(firewall: Box<dyn Firewall>) -> Partitions {
        Partitions {
            firewall,
            addresses: AddressBook::default(),
            blocked: BTreeSet::new(),
            filters: BTreeMap::new(),
            counters: BTreeMap::new(),
            dropped: BTreeMap::new(),
        }
    }

    /// Blocks exactly these pairs, and returns whether the kernel confirms that.
    pub(super) fn block(&mut self, evidence: &mut Evidence, pairs: BTreeSet<Pair>) -> HarnessResult<bool> {
        self.blocked = pairs;
        let wanted = self.blocked_addresses();
        let began = Instant::now();
        self.firewall.apply(&wanted).map_err(harness_error)?;
        evidence.took(began.elapsed());

        let as_wanted = self.firewall.blocked().map_err(harness_error)? == wanted;
        evidence.say(format!(
            "One {} transaction took {} us. The rules read back from the kernel {}.",
            self.firewall.name(),
            evidence.took_us,
            if as_wanted { "match" } else { "do NOT match" },
        ));
        Ok(as_wanted)
    }

    /// Sets the filter of a fault, or removes it if there are no pairs.
    pub(super) fn set_filter(
        &mut self,
        evidence: &mut Evidence,
        pairs: Vec<Pair>,
        filter: PacketFilter,
    ) -> HarnessResult<()> {
        if filter.reject {
            // If this fails, the router answers only about one UDP packet per second from each node.
            let _ = std::fs::write("/proc/sys/net/ipv4/icmp_ratemask", "0");
        }
        self.filters.insert(evidence.fault.clone(), (pairs, filter));
        self.filters.retain(|_, (pairs, _)| !pairs.is_empty());
        let began = Instant::now();
        self.apply_filters().inspect(|()| evidence.took(began.elapsed()))
    }

    /// Returns the pairs on which a probe may be lost.
    pub(super) fn obstructed(&self) -> BTreeSet<Pair> {
        self.filters.values().flat_map(|(pairs, _)| pairs).chain(&self.blocked).copied().collect()
    }

    pub(super) fn dropped(&mut self) -> HarnessResult<&BTreeMap<Pair, u64>> {
        for ((from, to), count) in self.firewall.drops().map_err(harness_error)? {
            let before = self.counters.insert((from, to), count).unwrap_or(0);
            if let Some(pair) = self.addresses.owner(from).zip(self.addresses.owner(to)) {
                *self.dropped.entry(pair).or_default() += count.saturating_sub(before);
            }
        }
        Ok(&self.dropped)
    }

    pub(super) fn set_addresses(&mut self, addresses: &AddressBook) -> HarnessResult<()> {
        // The packets so far belong to the former owners of the addresses.
        self.dropped()?;
        self.addresses = addresses.clone();
        self.firewall.apply(&self.blocked_addresses()).map_err(harness_error)?;
        if self.filters.is_empty() { Ok(()) } else { self.apply_filters() }
    }

    fn blocked_addresses(&self) -> BTreeSet<AddressPair> {
        self.blocked.iter().map(|pair| self.addresses.of_pair(*pair)).collect()
    }

    fn apply_filters(&mut self) -> HarnessResult<()> {
        let translate = |pairs: &[Pair]| pairs.iter().map(|pair| self.addresses.of_pair(*pair)).collect();
        let filters = Vec::from_iter(self.filters.values().map(|(pairs, filter)| (translate(pairs), filter.clone())));
        let is_supported = self.firewall.set_filters(&filters).map_err(harness_error)?;
        is_supported.then_some(()).ok_or_else(|| harness_error("this firewall cannot filter packets"))
    }
}
