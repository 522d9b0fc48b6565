//! Indexes of one key's operations by time, from which the version graph finds the versions that a
//! read must reflect and the deletes that it can have observed.

use crate::checker::guarantee::SessionGuarantee;
use crate::checker::semantics::Semantics;
use hearsay_history::by_key::{KeyHistory, Origin};

/// The newest version that a reader must know: the lowest timestamp of its write, and the
/// operation that saw or wrote it.
pub(super) type Floor = Option<(u64, u32)>;

/// Returns the lowest timestamp that the write or delete at this position can have.
pub(super) fn earliest(history: &KeyHistory<'_>, change: u32, semantics: &Semantics) -> u64 {
    semantics.earliest(history.operation(change).invoked, history.operation(change).acknowledged())
}

/// A delete, with its invocation time and its acknowledgment time (`u64::MAX` if it has none).
#[derive(Clone, Copy, Debug)]
pub(super) struct Delete {
    /// The index in [`KeyHistory::deletes`].
    pub(super) number: u32,
    pub(super) begun: u64,
    pub(super) visible_at: u64,
}

/// The deletes of a key, indexed to find the candidates for a `null` read.
#[derive(Debug)]
pub(super) struct Deletes {
    /// The deletes, sorted by acknowledgment time.
    pub(super) by_end: Vec<Delete>,
    /// For each index in `by_end`, the earliest invocation time from that index on.
    pub(super) begun_min_from: Vec<u64>,
    /// For each index in `by_end`, the lowest timestamp from that index on.
    pub(super) earliest_from: Vec<u64>,
    /// The earliest invocation time of any delete, or `u64::MAX` if there are no deletes.
    pub(super) first_begun: u64,
}

impl Deletes {
    pub(super) fn new(history: &KeyHistory<'_>, semantics: &Semantics) -> Deletes {
        let deletes = history.deletes.iter().zip(0..).map(|(delete, number)| {
            let delete = history.operation(*delete);
            Delete { number, begun: delete.invoked, visible_at: delete.acknowledged().unwrap_or(u64::MAX) }
        });
        let mut by_end: Vec<Delete> = deletes.collect();
        by_end.sort_by_cached_key(|delete| (delete.visible_at, u64::from(delete.number)));
        let mut begun_min_from: Vec<u64> = by_end.iter().map(|delete| delete.begun).collect();
        let mut earliest_from: Vec<u64> =
            by_end.iter().map(|delete| earliest(history, history.deletes[delete.number as usize], semantics)).collect();
        for at in (1..begun_min_from.len()).rev() {
            earliest_from[at - 1] = earliest_from[at - 1].min(earliest_from[at]);
            begun_min_from[at - 1] = begun_min_from[at - 1].min(begun_min_from[at]);
        }
        let first_begun = begun_min_from.first().copied().unwrap_or(u64::MAX);
        Deletes { by_end, begun_min_from, earliest_from, first_begun }
    }
}

/// An index of the completed operations that later reads must reflect. It finds the newest version
/// that any client had read or written by a given time.
#[derive(Debug, Default)]
pub(super) struct CompletedOperations {
    /// The completion times, sorted.
    ends: Vec<u64>,
    /// For each prefix of `ends`, the newest version: its lowest timestamp, and the operation
    /// that read or wrote it.
    newest: Vec<(u64, u32)>,
    /// The first completion of an operation that read or wrote a value.
    first_value: Option<u64>,
}

impl CompletedOperations {
    /// Indexes the reads, the acknowledged writes and deletes, or both, as the guarantee requires.
    pub(super) fn new(
        history: &KeyHistory<'_>,
        required: SessionGuarantee,
        semantics: &Semantics,
    ) -> CompletedOperations {
        let mut finished: Vec<(u64, u64, u32)> = Vec::with_capacity(history.reads.len());
        if required.binds(true) {
            for read in &history.reads {
                let operation = history.operation(*read);
                let end = operation.ended().expect("successful reads are complete");
                if let Some(value) = operation.value()
                    && let Origin::Written(at) = history.origin_for(operation, value)
                {
                    finished.push((end, earliest(history, history.writes[at as usize], semantics), *read));
                }
            }
        }
        if required.binds(false) {
            finished.extend(history.writes.iter().chain(&history.deletes).filter_map(|change| {
                let operation = history.operation(*change);
                operation.acknowledged().map(|end| (end, earliest(history, *change, semantics), *change))
            }));
        }
        finished.sort_unstable();
        let first_value =
            finished.iter().find(|(.., at)| history.operation(*at).value().is_some()).map(|(end, ..)| *end);
        let mut newest = (0, 0);
        let newest = finished.iter().map(|(_, begun, operation)| {
            newest = newest.max((*begun, *operation));
            newest
        });
        CompletedOperations {
            first_value,
            newest: newest.collect(),
            ends: finished.iter().map(|operation| operation.0).collect(),
        }
    }

    /// Whether an operation that completed before `begin` read or wrote a value.
    pub(super) fn has_value_before(&self, begin: u64) -> bool {
        self.first_value.is_some_and(|end| end < begin)
    }

    /// Returns the newest version among the operations that completed before `begin`.
    pub(super) fn floor(&self, begin: u64) -> Floor {
        let completed_count = self.ends.partition_point(|end| *end < begin);
        completed_count.checked_sub(1).map(|last| self.newest[last])
    }
}
