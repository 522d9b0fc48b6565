//! The order of operations, including the order that equal timestamps do not show.
//!
//! An operation *precedes* another if it ended before the other began, or if it completed earlier in
//! the same session. Positions in this module are those of [`Registers::ops`].

use std::collections::BTreeMap;

use hearsay_history::registers::{OPEN, RegisterOp, Registers};

/// The start and the end of an operation, on a scale that is at least as fine as the timestamps.
#[derive(Clone, Copy)]
pub(super) struct Span {
    pub(super) began: u64,
    /// [`OPEN`] if the operation is indeterminate.
    pub(super) ended: u64,
}

impl Span {
    pub(super) fn of(op: &RegisterOp) -> Span {
        Span { began: op.invoked, ended: op.completed }
    }
}

/// The successful reads of one key, and its changes that did not fail.
pub(super) struct Key<'h> {
    pub(super) ops: &'h [RegisterOp],
    pub(super) spans: &'h [Span],
    /// The positions of the reads and the changes, in ascending order.
    pub(super) positions: Vec<usize>,
    /// The positions of the changes, sorted by their start.
    pub(super) changes: Vec<usize>,
}

impl<'h> Key<'h> {
    /// Returns the keys in the order of their numbers.
    pub(super) fn all(registers: &'h Registers, spans: &'h [Span]) -> Vec<Key<'h>> {
        let ops = registers.ops.as_slice();
        let mut by_key = vec![Vec::new(); registers.keys.len()];
        for (at, op) in ops.iter().enumerate().filter(|(_, op)| op.is_read() || op.is_change()) {
            by_key[op.key as usize].push(at);
        }

        let key = |positions: Vec<usize>| {
            let mut changes: Vec<usize> = positions.iter().copied().filter(|at| ops[*at].is_change()).collect();
            changes.sort_by_cached_key(|at| spans[*at].began);
            Key { ops, spans, positions, changes }
        };
        by_key.into_iter().map(key).collect()
    }

    /// Returns the place in `changes` of the first change that began after `end`.
    pub(super) fn begun_after(&self, end: u64) -> usize {
        self.changes.partition_point(|at| self.spans[*at].began <= end)
    }

    /// Returns the least `time` in each suffix of `changes`, including the empty suffix.
    pub(super) fn suffix_minima(&self, time: &dyn Fn(usize) -> u64) -> Vec<u64> {
        let mut minima = vec![OPEN; self.changes.len() + 1];
        for (place, at) in self.changes.iter().enumerate().rev() {
            minima[place] = minima[place + 1].min(time(*at));
        }
        minima
    }

    /// Stores for each operation of the key the least `time` among the changes that it precedes.
    pub(super) fn find_first_successors(&self, time: &dyn Fn(usize) -> u64, found: &mut [u64]) {
        let minima = self.suffix_minima(time);
        let mut sessions = BTreeMap::new();
        for &at in self.positions.iter().rev() {
            let op = &self.ops[at];
            let in_session = sessions.entry(op.session).or_insert(OPEN);
            let in_time = minima[self.begun_after(self.spans[at].ended)];
            found[at] = if op.completed == OPEN { OPEN } else { in_time.min(*in_session) };
            if op.is_change() {
                *in_session = time(at).min(*in_session);
            }
        }
    }
}
