//! The data of one node, in memory and on its way to the disk.
//!
//! `lww` is the conflict policy in which the last write wins. `dcc` (dotted causal containers) is
//! the conflict policy that retains concurrent values. A *hint* is a write that a node stores for
//! an unreachable replica.
//!
//! [`lww`] and [`causal`] are the stores of the two conflict policies. Both keep their records in a
//! [`table`] with one [`merkle`] tree per token range, and optionally with coded [`symbols`].
//! [`hints`] holds writes for other nodes, and [`metadata`] holds the replicated cluster metadata.
//!
//! Nothing here sends a message. Every change is added to a [`batch::WriteBatch`], which the driver
//! makes durable.

mod arrivals;
pub(crate) mod batch;
pub(crate) mod causal;
pub(crate) mod disk_format;
pub(crate) mod hints;
mod index_key;
pub(crate) mod joinable;
pub(crate) mod lww;
pub mod merkle;
pub(crate) mod metadata;
pub(crate) mod receipts;
pub(crate) mod recovery;
pub(crate) mod symbols;
pub mod table;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use self::batch::WriteBatch;
use self::causal::{CausalConfig, CausalContent, CausalStore, Members, Update};
use self::lww::LwwStore;
use self::table::Table;
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Version};
use crate::config::ClusterConfig;
use crate::planted::Planted;
use crate::ring::topology::{Phase, Topology, View};

/// The maximum number of keys that one sweep deletes from the disk after their range has moved.
const DROP_KEYS: usize = 512;

/// The keys and values of one node, under either conflict policy.
#[derive(Debug)]
#[repr(C)] // Every peer message reads `causal`, so it comes first.
pub(crate) struct Storage {
    /// The store under `dcc`, or `None` under `lww`.
    causal: Option<Box<CausalStore>>,
    /// The store under `lww`. It stays empty under `dcc`.
    lww: LwwStore,
    /// Keys that this node no longer holds, and that are still on the disk.
    unowned: VecDeque<Key>,
}

impl Storage {
    /// Builds the `lww` store from the versions on the disk, and skips keys that belong to other nodes.
    pub(crate) fn open(
        config: &ClusterConfig,
        topology: &Topology,
        identity: NodeId,
        planted: Planted,
        versions: Vec<(Key, Version)>,
        counters: &mut Counters,
    ) -> Storage {
        let table = Table::new(&topology.held().owned_token_ranges(identity), config.merkle_depth).with(planted);
        let mut lww = LwwStore::new(table, config);
        if !versions.is_empty() {
            counters.hit(CoverageProbe::BootWithData);
        }

        let mut unowned = VecDeque::new();
        for (key, version) in versions {
            if topology.held().is_replica(identity, &key) {
                lww.recover(key, version);
            } else {
                counters.recovered_not_owned += 1;
                if topology.view() != View::INITIAL {
                    unowned.push_back(key);
                }
            }
        }
        Storage { causal: None, lww, unowned }
    }

    /// Builds the `dcc` store from the contents of the disk, and so selects that policy.
    pub(crate) fn open_causal(
        &mut self,
        config: CausalConfig,
        topology: &Topology,
        identity: NodeId,
        incarnation: u64,
        content: CausalContent,
        durable: &mut WriteBatch,
    ) {
        let spoken_for = content.spoken_for.clone();
        let mut store = CausalStore::load(identity, incarnation, topology.held().clone(), config, content, durable);
        if topology.view() != View::INITIAL || spoken_for.is_some() {
            store = store.in_changed_ring(causal_members(topology, identity), spoken_for);
        }
        self.causal.insert(Box::new(store)).set_linked(false);
    }

    /// Makes the store maintain the coded symbols for rateless set reconciliation.
    pub(crate) fn enable_symbols(&mut self, vnodes: u16) {
        match &mut self.causal {
            Some(store) => store.table().enable_symbols(vnodes),
            None => self.lww.table.enable_symbols(vnodes),
        }
    }

    /// Returns whether the cluster uses the conflict policy `dcc`.
    pub(crate) fn is_dcc(&self) -> bool {
        self.causal.is_some()
    }

    pub(crate) fn lww(&self) -> &LwwStore {
        &self.lww
    }

    pub(crate) fn lww_mut(&mut self) -> &mut LwwStore {
        &mut self.lww
    }

    /// Returns the `dcc` store. Panics under `lww`.
    pub(crate) fn causal(&self) -> &CausalStore {
        self.causal.as_ref().expect("only called under the policy dcc")
    }

    /// Returns the `dcc` store. Panics under `lww`.
    pub(crate) fn causal_mut(&mut self) -> &mut CausalStore {
        self.causal.as_mut().expect("only called under the policy dcc")
    }

    /// Merges an update into the `dcc` store and counts it.
    ///
    /// Returns whether the update changed the store, or `None` if the update is invalid.
    pub(crate) fn merge_update(
        &mut self,
        update: Update,
        durable: &mut WriteBatch,
        counters: &mut Counters,
    ) -> Option<bool> {
        let changed = self.causal_mut().apply(update, durable)?;
        counters.writes_applied += u64::from(changed);
        counters.writes_stale += u64::from(!changed);
        Some(changed)
    }

    /// Switches to the ranges that this node holds in `topology`, and forgets all other keys.
    pub(crate) fn on_view_change(
        &mut self,
        former: &Topology,
        topology: &Topology,
        identity: NodeId,
        durable: &mut WriteBatch,
    ) {
        let has_left = topology.phase(identity) == Some(Phase::Left);
        let unowned = self.lww.table.hold(&topology.held().owned_token_ranges(identity));
        if !has_left {
            // A node that has left keeps its disk as it is, because no node reads that data again.
            self.unowned.extend(unowned);
        }
        #[cfg(feature = "planted-bugs")]
        self.drop_too_early(topology, identity, durable);

        let Some(store) = &mut self.causal else { return };
        let members = causal_members(topology, identity);
        if let Some(missed) = topology.missed_since(former, identity) {
            store.move_to(missed.into(), members.clone(), has_left, durable);
        }
        store.move_to(topology.held().clone(), members, has_left, durable);
    }

    /// Implements a planted bug that drops keys before their new owners have them.
    #[cfg(feature = "planted-bugs")]
    fn drop_too_early(&mut self, topology: &Topology, identity: NodeId, durable: &mut WriteBatch) {
        if crate::planted!(self.lww.table.planted(), DropsTooEarly) && topology.is_changing() {
            let pending = |key: &Key| topology.pending(crate::ring::Token::of_key(key)).contains(&identity);
            let unowned = |key: &&Key| !topology.natural().is_replica(identity, key) && !pending(key);
            let keys: Vec<Key> = self.lww.table.scan(None).map(|(key, _)| key).filter(unowned).cloned().collect();
            for key in keys {
                self.lww.drop_owned_key(&key, durable);
            }
        }
    }

    /// Deletes from the disk a bounded number of keys that this node no longer holds.
    pub(crate) fn drop_unowned(&mut self, durable: &mut WriteBatch, counters: &mut Counters) {
        let count = self.unowned.len().min(DROP_KEYS);
        for key in self.unowned.drain(..count) {
            self.lww.delete_unowned(&key, durable);
            counters.ring_keys_dropped += 1;
        }
    }
}

/// Returns the facts about the members that the `dcc` store of `identity` depends on.
fn causal_members(topology: &Topology, identity: NodeId) -> Members {
    let ever = topology.members().keys().copied().collect();
    Members { ever, keepers: topology.keepers(identity), view: topology.view() }
}
