//! Registers some of whose values were written more than once, decided by time where it says which write each read saw.
//!
//! A read can only have seen a write that had begun when it ended, and that was not surely overwritten before it began: by
//! a write that began after that one was over, and was over before the read began. Mostly that leaves one. Then versions are
//! known as with unique values, and no two of them may come before each other (Gibbons and Korach 1997; see [`crate::registers::zones`]).
//!
//! - Where a read may be of several writes, one is taken. If all fits, that is an order, and the register is linearizable.
//! - If not, only reads of which the write is certain count: what contradicts then is a violation.
//! - Else the search has to find out ([`crate::search::frontier`]).
//!
//! O(n log n). An indeterminate write that nobody read need not have happened. Left out: compare-and-set.

use std::collections::BTreeMap;

use super::two_atomic::{Access, Fit};

/// Writes that one read is looked for among.
const LOOKED_AT_MAX: usize = 32;
/// The initial version: over before everything.
const INITIAL: usize = 0;

/// A version: its write, and the reads of it.
#[derive(Clone, Copy, Debug)]
struct Version {
    first_end: u64,
    last_begin: u64,
    /// The accesses that these are of; `usize::MAX`: none.
    ends: usize,
    begins: usize,
}

/// One write of a value.
#[derive(Clone, Copy, Debug)]
struct Write {
    began: u64,
    /// `u64::MAX`: indeterminate.
    ended: u64,
    version: usize,
}

/// The writes of one value.
#[derive(Debug, Default)]
struct OfValue {
    /// By beginning; and the latest end up to each.
    over: Vec<Write>,
    latest: Vec<u64>,
    open: Vec<Write>,
}

/// Whether one order of all accesses keeps real time and has each read return what was written last. `initial`: what was there
/// at first.
pub(crate) fn fit(accesses: &[Access], initial: Option<u64>) -> Fit {
    // One later, so that 0 is before everything.
    let begin = |access: &Access| access.began.saturating_add(1);
    let end = |access: &Access| access.ended.map_or(u64::MAX, |ended| ended.saturating_add(1));
    let mut versions = vec![Version { first_end: 0, last_begin: 0, ends: usize::MAX, begins: usize::MAX }];
    let mut of_value: BTreeMap<Option<u64>, OfValue> = BTreeMap::new();
    of_value.entry(initial).or_default().over.push(Write { began: 0, ended: 0, version: INITIAL });
    let mut over: Vec<(u64, u64)> = Vec::new();
    for (at, access) in accesses.iter().enumerate().filter(|(_, access)| !access.is_read) {
        let write = Write { began: begin(access), ended: end(access), version: versions.len() };
        versions.push(Version { first_end: write.ended, last_begin: write.began, ends: at, begins: at });
        let of_value = of_value.entry(access.value).or_default();
        if write.ended == u64::MAX {
            of_value.open.push(write);
        } else {
            of_value.over.push(write);
            over.push((write.ended, write.began));
        }
    }
    for of_value in of_value.values_mut() {
        of_value.over.sort_by_cached_key(|write| (write.began, write.version));
        of_value.open.sort_by_cached_key(|write| (write.began, write.version));
        let latest = of_value.over.iter().scan(0, |latest: &mut u64, write| {
            *latest = write.ended.max(*latest);
            Some(*latest)
        });
        of_value.latest = latest.collect();
    }
    // Of the writes that were over by some time: the latest beginning.
    over.sort_unstable();
    for at in 1..over.len() {
        over[at].1 = over[at].1.max(over[at - 1].1);
    }
    let mut certain = versions.clone();
    let mut all_certain = true;
    for (at, read) in accesses.iter().enumerate().filter(|(_, access)| access.is_read) {
        let (began, ended) = (begin(read), end(read));
        let before = over.partition_point(|(ended, _)| *ended < began);
        let overwritten = if before == 0 { 0 } else { over[before - 1].1 };
        let (seen, is_certain) = match of_value.get(&read.value).map(|writes| writes.seen(began, ended, overwritten)) {
            Some(Seen::One(version)) => (version, true),
            Some(Seen::OneOf(version)) => (version, false),
            // What exactly contradicts it is for the search to say, which needs the operations up to here.
            None | Some(Seen::Nothing) => return Fit::Breaks(vec![at]),
        };
        all_certain &= is_certain;
        let see = |version: &mut Version| {
            if ended < version.first_end {
                (version.first_end, version.ends) = (ended, at);
            }
            if began > version.last_begin {
                (version.last_begin, version.begins) = (began, at);
            }
        };
        see(&mut versions[seen]);
        if is_certain {
            see(&mut certain[seen]);
        }
    }
    match (contradiction(&versions), all_certain) {
        (None, _) => Fit::Fits,
        (Some(found), true) => Fit::Breaks(found),
        (Some(_), false) => contradiction(&certain).map_or(Fit::Unsure, Fit::Breaks),
    }
}

/// What a read can have seen.
enum Seen {
    Nothing,
    One(usize),
    /// Several writes; this is the one to try.
    OneOf(usize),
}

impl OfValue {
    fn seen(&self, began: u64, ended: u64, overwritten: u64) -> Seen {
        let open = self.open.partition_point(|write| write.began <= ended);
        let begun = self.over.partition_point(|write| write.began <= ended);
        let mut possible = 0;
        let mut best: Option<Write> = None;
        let mut looked_at = 0;
        for at in (0..begun).rev() {
            if self.latest[at] < overwritten {
                break;
            }
            looked_at += 1;
            if looked_at > LOOKED_AT_MAX {
                // There may be more.
                possible += 1;
                break;
            }
            let write = self.over[at];
            if write.ended >= overwritten {
                possible += 1;
                // The last that was over before the read began, else the first that overlaps it.
                let is_better = |best: Write| best.began > began && write.began <= began;
                if best.is_none_or(is_better) {
                    best = Some(write);
                }
            }
        }
        let best = best.or_else(|| self.open[..open].last().copied());
        match (best, possible + open) {
            (Some(write), 1) => Seen::One(write.version),
            (Some(write), _) => Seen::OneOf(write.version),
            // None was found among many.
            (None, 0) => Seen::Nothing,
            (None, _) => Seen::OneOf(self.over[begun - 1].version),
        }
    }
}

/// Accesses of two versions of which each was there before the last operation on the other began.
fn contradiction(versions: &[Version]) -> Option<Vec<usize>> {
    let mut by_end: Vec<u32> = (0..versions.len() as u32).collect();
    by_end.sort_by_cached_key(|at| (versions[*at as usize].first_end, *at));
    let of = |at: u32| &versions[at as usize];
    // Up to each place: the version that begins last, and the next one to it.
    let mut last: Vec<[u32; 2]> = Vec::with_capacity(by_end.len());
    for at in &by_end {
        let [first, second] = last.last().copied().unwrap_or([*at, *at]);
        last.push(if first == *at {
            [first, second]
        } else if of(*at).last_begin > of(first).last_begin {
            [*at, first]
        } else if second == first || of(*at).last_begin > of(second).last_begin {
            [first, *at]
        } else {
            [first, second]
        });
    }
    for at in &by_end {
        let version = of(*at);
        let before = by_end.partition_point(|other| of(*other).first_end < version.last_begin);
        let Some([first, second]) = before.checked_sub(1).map(|place| last[place]) else { continue };
        let other = if first == *at { second } else { first };
        if other != *at && of(other).last_begin > version.first_end {
            let other = of(other);
            let mut all = vec![version.ends, version.begins, other.ends, other.begins];
            all.retain(|access| *access != usize::MAX);
            all.sort_unstable();
            all.dedup();
            return Some(all);
        }
    }
    None
}
