//! The siblings that a change may replace if a client program manages the causal contexts.
//!
//! The history does not show such a context. It may cover every value that the client has read or written, and the
//! values that those have replaced. Sets are positions in the list of the changes of one key.

use std::collections::{BTreeMap, BTreeSet};

use fixedbitset::FixedBitSet;

use hearsay_history::event::Operation;

/// The largest possible contexts of one key.
pub(super) struct ClientContexts {
    /// The number of client slots. A context can outlive a process and a session, but not its slot.
    slots: u64,
    of_clients: BTreeMap<u64, FixedBitSet>,
    of_changes: Vec<FixedBitSet>,
    /// The clients whose latest read was unanswered. A late reply may have given them any context.
    unanswered: BTreeSet<u64>,
}

impl ClientContexts {
    pub(super) fn new(slots: u64) -> ClientContexts {
        ClientContexts {
            slots: slots.max(1),
            of_clients: BTreeMap::new(),
            of_changes: Vec::new(),
            unanswered: BTreeSet::new(),
        }
    }

    /// Adds the next change.
    pub(super) fn note_change(&mut self, change: &Operation) {
        let client = change.process.0 % self.slots;
        let context = self.of_clients.entry(client).or_default();
        if self.unanswered.contains(&client) {
            context.grow(self.of_changes.len());
            context.insert_range(..self.of_changes.len());
        }
        self.of_changes.push(context.clone());
        context.grow_and_insert(self.of_changes.len() - 1);
    }

    pub(super) fn note_unanswered_read(&mut self, read: &Operation) {
        self.unanswered.insert(read.process.0 % self.slots);
    }

    pub(super) fn note_read(&mut self, read: &Operation, returned: &FixedBitSet) {
        self.unanswered.remove(&(read.process.0 % self.slots));
        let covered = &self.replaceable_by(returned) | returned;
        self.of_clients.entry(read.process.0 % self.slots).or_default().union_with(&covered);
    }

    /// Returns the writes that any of these changes may have replaced.
    pub(super) fn replaceable_by(&self, changes: &FixedBitSet) -> FixedBitSet {
        let mut writes = FixedBitSet::new();
        for change in changes.ones() {
            writes.union_with(&self.of_changes[change]);
        }
        writes
    }

    pub(super) fn may_replace(&self, change: usize, write: usize) -> bool {
        self.of_changes[change].contains(write)
    }
}
