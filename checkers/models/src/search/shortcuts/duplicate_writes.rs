//! Decides whether a register is linearizable when the same value is written more than once.
//!
//! An *access* is a read or write. A *version* is one write together with the reads that observed
//! it. If the versions are known, the test is simple. One version must precede another if one of
//! its accesses completed before an access of the other started. The register is linearizable
//! unless two versions must each precede the other, which is called a *conflict* (Gibbons and
//! Korach 1997; see [`crate::registers::zones`]).
//!
//! With repeated values, the value of a read does not identify its write, but timing often does. A
//! write of that value is a *candidate* if it started before the read completed and was not
//! certainly overwritten. It was certainly overwritten if another write lies entirely between it
//! and the read. The algorithm has three steps:
//!
//! 1. Assign each read to a candidate, and guess if there are several. If no conflict results, the
//!    register is linearizable.
//! 2. Otherwise, keep only the reads that have a single candidate. A conflict among them does not
//!    depend on any guess, so it is a violation.
//! 3. If those reads have no conflict, a guess may have been wrong. The result is `Ambiguous`, and
//!    the general search must decide ([`crate::search::frontier`]).
//!
//! The algorithm takes O(n log n) time. An indeterminate write need not take effect if no read
//! observed it. Compare-and-set is not supported.

use std::collections::BTreeMap;

use super::two_atomic::{Access, TimingResult};

/// The maximum number of candidate writes to examine for one read.
const CANDIDATES_MAX: usize = 32;
/// The index of the initial version, which precedes all operations.
const INITIAL: usize = 0;

/// The time bounds of a version, taken over its write and its reads.
#[derive(Clone, Copy, Debug)]
struct Version {
    /// The earliest completion time.
    first_end: u64,
    /// The latest invocation time.
    last_begin: u64,
    /// The index of the access that completes first, or `usize::MAX` if there is none.
    first_end_access: usize,
    /// The index of the access that starts last, or `usize::MAX` if there is none.
    last_begin_access: usize,
}

/// One write of a value.
#[derive(Clone, Copy, Debug)]
struct Write {
    began: u64,
    /// The completion time, or `u64::MAX` if the write is indeterminate.
    ended: u64,
    /// The index of the version that this write created.
    version: usize,
}

/// The writes of one value.
#[derive(Debug, Default)]
struct ValueWrites {
    /// The completed writes, sorted by invocation time.
    completed: Vec<Write>,
    /// The running maximum of the completion times in `completed`.
    latest: Vec<u64>,
    /// The indeterminate writes, sorted by invocation time.
    indeterminate: Vec<Write>,
}

/// Decides whether the accesses are linearizable, starting from the value `initial`.
pub(crate) fn decide(accesses: &[Access], initial: Option<u64>) -> TimingResult {
    // Shift times by one, so that 0 precedes every operation.
    let begin = |access: &Access| access.began.saturating_add(1);
    let end = |access: &Access| access.ended.map_or(u64::MAX, |ended| ended.saturating_add(1));

    // Create the initial version, and then one version for each write.
    let mut versions =
        vec![Version { first_end: 0, last_begin: 0, first_end_access: usize::MAX, last_begin_access: usize::MAX }];
    let mut value_writes: BTreeMap<Option<u64>, ValueWrites> = BTreeMap::new();
    value_writes.entry(initial).or_default().completed.push(Write { began: 0, ended: 0, version: INITIAL });
    let mut completed: Vec<(u64, u64)> = Vec::new();
    for (at, access) in accesses.iter().enumerate().filter(|(_, access)| !access.is_read) {
        let write = Write { began: begin(access), ended: end(access), version: versions.len() };
        versions.push(Version {
            first_end: write.ended,
            last_begin: write.began,
            first_end_access: at,
            last_begin_access: at,
        });
        let value_writes = value_writes.entry(access.value).or_default();
        if write.ended == u64::MAX {
            value_writes.indeterminate.push(write);
        } else {
            value_writes.completed.push(write);
            completed.push((write.ended, write.began));
        }
    }

    for value_writes in value_writes.values_mut() {
        value_writes.completed.sort_by_cached_key(|write| (write.began, write.version as u64));
        value_writes.indeterminate.sort_by_cached_key(|write| (write.began, write.version as u64));
        let latest = value_writes.completed.iter().scan(0, |latest: &mut u64, write| {
            *latest = write.ended.max(*latest);
            Some(*latest)
        });
        value_writes.latest = latest.collect();
    }

    // `completed` holds the completion and invocation time of each completed write. Sort it by
    // completion, and replace each invocation time with the latest one so far.
    completed.sort_unstable();
    for at in 1..completed.len() {
        completed[at].1 = completed[at].1.max(completed[at - 1].1);
    }

    // Add the reads. `versions` gets every read, and `certain` gets only those with one candidate.
    let mut certain = versions.clone();
    let mut all_certain = true;
    for (at, read) in accesses.iter().enumerate().filter(|(_, access)| access.is_read) {
        let began = begin(read);
        let ended = end(read);
        // Among the writes that completed before this read began, find the latest start. Every
        // write that completed before that time is certainly overwritten.
        let before = completed.partition_point(|(ended, _)| *ended < began);
        let overwritten = if before == 0 { 0 } else { completed[before - 1].1 };
        let (seen, is_certain) =
            match value_writes.get(&read.value).map(|writes| writes.candidates(began, ended, overwritten)) {
                Some(Candidates::One(version)) => (version, true),
                Some(Candidates::OneOf(version)) => (version, false),
                // No write explains this read. The search later finds the operations that show why.
                None | Some(Candidates::Nothing) => return TimingResult::Violated(vec![at]),
            };
        all_certain &= is_certain;

        // Extends the time bounds of a version to include this read.
        let see = |version: &mut Version| {
            if ended < version.first_end {
                version.first_end = ended;
                version.first_end_access = at;
            }
            if began > version.last_begin {
                version.last_begin = began;
                version.last_begin_access = at;
            }
        };
        see(&mut versions[seen]);
        if is_certain {
            see(&mut certain[seen]);
        }
    }

    match (contradiction(&versions), all_certain) {
        (None, _) => TimingResult::Valid,
        (Some(found), true) => TimingResult::Violated(found),
        (Some(_), false) => contradiction(&certain).map_or(TimingResult::Ambiguous, TimingResult::Violated),
    }
}

/// The writes that a read can have observed.
enum Candidates {
    /// No write can explain the read.
    Nothing,
    /// Only the write of this version can explain the read.
    One(usize),
    /// There may be several candidates, and this version is the guess.
    OneOf(usize),
}

impl ValueWrites {
    /// Finds the candidates for a read that ran from `began` to `ended`. Writes that completed
    /// before the time `overwritten` are excluded.
    fn candidates(&self, began: u64, ended: u64, overwritten: u64) -> Candidates {
        // Count the writes of each kind that started before the read completed.
        let indeterminate = self.indeterminate.partition_point(|write| write.began <= ended);
        let begun = self.completed.partition_point(|write| write.began <= ended);

        let mut possible = 0;
        let mut best: Option<Write> = None;
        let mut examined = 0;
        // Scan the completed writes from the newest to the oldest, until all remaining ones are
        // overwritten.
        for at in (0..begun).rev() {
            if self.latest[at] < overwritten {
                break;
            }
            examined += 1;
            if examined > CANDIDATES_MAX {
                // More candidates may exist, so the result is uncertain.
                possible += 1;
                break;
            }

            let write = self.completed[at];
            if write.ended >= overwritten {
                possible += 1;
                // Prefer the last write that started before the read, and otherwise the latest
                // candidate.
                let is_better = |best: Write| best.began > began && write.began <= began;
                if best.is_none_or(is_better) {
                    best = Some(write);
                }
            }
        }

        let best = best.or_else(|| self.indeterminate[..indeterminate].last().copied());
        match (best, possible + indeterminate) {
            (Some(write), 1) => Candidates::One(write.version),
            (Some(write), _) => Candidates::OneOf(write.version),
            (None, 0) => Candidates::Nothing,
            // The scan reached its limit before it found a candidate, so guess the newest write.
            (None, _) => Candidates::OneOf(self.completed[begun - 1].version),
        }
    }
}

/// Finds two versions that must each precede the other, and returns the accesses that show it.
fn contradiction(versions: &[Version]) -> Option<Vec<usize>> {
    let mut by_end: Vec<u32> = (0..versions.len() as u32).collect();
    by_end.sort_by_cached_key(|at| (versions[*at as usize].first_end, u64::from(*at)));
    let version_at = |at: u32| &versions[at as usize];

    // For each prefix of `by_end`, the two versions with the latest invocations. The second is
    // needed because a version must not be compared with itself.
    let mut last: Vec<[u32; 2]> = Vec::with_capacity(by_end.len());
    for at in &by_end {
        let [first, second] = last.last().copied().unwrap_or([*at, *at]);
        last.push(if first == *at {
            [first, second]
        } else if version_at(*at).last_begin > version_at(first).last_begin {
            [*at, first]
        } else if second == first || version_at(*at).last_begin > version_at(second).last_begin {
            [first, *at]
        } else {
            [first, second]
        });
    }

    for at in &by_end {
        let version = version_at(*at);
        // The first `before` versions must precede this version. There is a conflict if this
        // version must also precede one of them, and the one that starts last is the best one to
        // test.
        let before = by_end.partition_point(|other| version_at(*other).first_end < version.last_begin);
        let Some([first, second]) = before.checked_sub(1).map(|place| last[place]) else { continue };
        let other = if first == *at { second } else { first };
        if other != *at && version_at(other).last_begin > version.first_end {
            let other = version_at(other);
            let mut all = vec![
                version.first_end_access,
                version.last_begin_access,
                other.first_end_access,
                other.last_begin_access,
            ];
            all.retain(|access| *access != usize::MAX);
            all.sort_unstable();
            all.dedup();
            return Some(all);
        }
    }
    None
}
