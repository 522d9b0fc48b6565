//! The facts about a run that the checks of its replicas need in addition to the history.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::checker::semantics::Semantics;
use hearsay_history::event::Operation;

/// The knowledge about the replicas of a run. Nodes are numbers, and times are in nanoseconds.
#[derive(Debug)]
pub struct Facts<'a> {
    /// The order of writes.
    pub semantics: &'a Semantics,
    /// The clock faults of each node that had any, if the node that receives a change stamps it.
    pub clocks: Option<BTreeMap<u16, Semantics>>,
    /// The injected faults. If there is none, a pass needs no evidence of repair.
    pub outages: Vec<Outage>,
    /// The time for which a client waits for a response.
    pub client_timeout: u64,
    /// A process belongs to the client with its number modulo `client_slots`.
    pub client_slots: Option<u64>,
    /// The nodes that must store each key at the end, if they are known.
    pub owners: BTreeMap<String, BTreeSet<u16>>,
    /// Whether deleting the winner of a conflict brings the loser back, as in CouchDB.
    pub deletes_reveal_conflicts: bool,
    /// Whether the faults were random, so that a pass needs evidence that they made a repair necessary.
    pub requires_repair: bool,
    /// The nodes that a fault has made unusable until the end. Their replicas are not compared.
    pub lost: BTreeSet<u16>,
}

impl<'a> Facts<'a> {
    /// Returns the facts of a run of which only the order of writes is known.
    pub fn new(semantics: &'a Semantics) -> Facts<'a> {
        Facts {
            semantics,
            clocks: None,
            outages: Vec::new(),
            client_timeout: 0,
            client_slots: None,
            owners: BTreeMap::new(),
            deletes_reveal_conflicts: false,
            requires_repair: true,
            lost: BTreeSet::new(),
        }
    }

    /// Returns whether the clocks put `earlier`, which had taken effect by `visible_at`, before `later`.
    pub(super) fn precedes(&self, earlier: &Operation, visible_at: u64, later: &Operation) -> bool {
        self.clock(earlier).map_or(visible_at, |clock| clock.latest(visible_at)) < self.earliest(later)
    }

    /// Returns the lowest timestamp that a correct node can have given to a change.
    fn earliest(&self, change: &Operation) -> u64 {
        self.clock(change).map_or(change.invoked, |clock| clock.earliest(change.invoked, change.acknowledged()))
    }

    fn clock(&self, change: &Operation) -> Option<&Semantics> {
        match (&self.clocks, change.node.as_deref().and_then(node_number)) {
            (Some(clocks), Some(node)) => clocks.get(&node),
            _ => Some(self.semantics),
        }
    }
}

/// The ways in which one fault kept data from replicas.
#[derive(Clone, Debug, Default)]
pub struct Outage {
    /// The time in which the fault was active.
    pub period: Range<u64>,
    /// The nodes that had no process.
    pub down: BTreeSet<u16>,
    /// The nodes that had no data at the end of the period.
    pub emptied: BTreeSet<u16>,
    /// If a node restarted from a backup: a time after which no change can be in that backup. The node is
    /// the one in `down`, or unknown if that is empty.
    pub rolled_back_to: Option<u64>,
    /// The node that joined without data at the start of the period.
    pub joined: Option<u16>,
    /// The directed pairs whose packets were dropped. List them only if the node that the history
    /// names for a request sends it directly to the replicas.
    pub blocked: BTreeSet<(u16, u16)>,
    /// Whether the fault was a partition between nodes.
    pub separates: bool,
    /// The nodes that may have caught up only because the fault started a process.
    pub catching_up: BTreeSet<u16>,
}

/// Returns the number in a node's name, such as `n3`.
pub(crate) fn node_number(name: &str) -> Option<u16> {
    name.strip_prefix('n')?.parse().ok()
}
