//! The value that each preloaded key must have.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hearsay_workloads::stream;
use rand::Rng;

use crate::record::seconds;

/// The values lie above those of any plan, and fit in a signed 32-bit integer.
const VALUE_MIN: u64 = 1_000_000_002;
/// A prime that exceeds the number of keys, so that different keys get different values.
const MODULUS: u64 = 499_999_993;

/// An overwrite or a delete that was sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub(super) is_delete: bool,
    /// Whether every replica must end with the change. Otherwise they only have to agree.
    pub(super) is_required: bool,
    /// The time of the request, in nanoseconds since the start of the workload.
    pub(super) time: u64,
    /// The time of the acknowledgment, if the change is required.
    pub(super) acknowledged: u64,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", if self.is_delete { "delete" } else { "overwrite" }, seconds(self.time))
    }
}

/// The preloaded keys, by index.
#[derive(Default)]
pub(super) struct Data {
    seed: u64,
    offset: u64,
    /// The number of keys that were written.
    pub(super) keys: u32,
    pub(super) changes: BTreeMap<u32, Change>,
    /// The keys with an unanswered first write, which could still undo a change.
    pub(super) retried: BTreeSet<u32>,
    /// The keys that the steps of a scenario write and check instead.
    pub(super) of_steps: BTreeSet<u32>,
    /// The changed keys whose change no single disk holds alone.
    pub(super) settled: BTreeSet<u32>,
    /// The number of calls of [`Data::allow_loss_of_changes`].
    pub(super) losses: u32,
    /// Whether an overwritten value may stay next to its successor. A subject's client may send no causal context.
    pub(super) allows_siblings: bool,
}

impl Data {
    pub(super) fn new(seed: u64, allows_siblings: bool) -> Data {
        let offset = stream(seed, "preload-values", 0).next_u64() % MODULUS;
        Data { seed, offset, allows_siblings, ..Data::default() }
    }

    pub(super) fn first_value(&self, index: u32) -> u64 {
        VALUE_MIN + 2 * ((self.offset + u64::from(index) * 308_915_777) % MODULUS)
    }

    /// Returns the value of a key after a change.
    pub(super) fn changed_value(&self, index: u32, is_delete: bool) -> Option<u64> {
        (!is_delete).then(|| self.first_value(index) + 1)
    }

    /// Returns up to `count` different indexes in random order. Each `purpose` gets its own choice.
    pub(super) fn scattered(&self, purpose: &str, count: u32) -> Vec<u32> {
        let mut random = stream(self.seed, purpose, 0);
        let indexes = rand::seq::index::sample(&mut random, self.keys as usize, count.min(self.keys) as usize);
        indexes.into_iter().map(|index| index as u32).collect()
    }

    /// Returns the sorted keys whose acknowledged change could still be lost with one disk.
    pub(super) fn unsettled(&self) -> Vec<u32> {
        let required = self.changes.iter().filter(|(_, change)| change.is_required);
        required.map(|(index, _)| *index).filter(|index| !self.settled.contains(index)).collect()
    }

    pub(super) fn allow_loss_of_changes(&mut self, since: u64) {
        self.losses += 1;
        for (index, change) in &mut self.changes {
            change.is_required &= change.acknowledged < since || self.settled.contains(index);
        }
    }

    /// Returns the number of deletes or overwrites that every replica must have.
    pub(super) fn count_required(&self, is_delete: bool) -> u64 {
        self.changes.values().filter(|change| change.is_required && change.is_delete == is_delete).count() as u64
    }
}
