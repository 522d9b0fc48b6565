//! Tracks the versions of one register during a pass, and retains only those that later operations
//! can still affect.
//!
//! Each version has two relevant times ([`hearsay_models::registers::zones`]): the first end and the last
//! start of an operation on it. Version a precedes b if a's first end is before b's last start. A
//! register is linearizable if and only if no two versions precede each other and no read returns a
//! version before its write begins.
//!
//! A version is *closed* once another version that began after it ended has itself ended before all
//! future operations. Any later read of a closed version is a violation, so the version can be
//! forgotten. A later conflict with a closed version also involves one of the two closed versions
//! that began last, so those two are retained.
//!
//! An end and a start at the same time count as ordered: times are doubled, and starts are one
//! greater. A history that passes this check satisfies every model. One that fails must be checked
//! again with all its operations.
//!
//! Each version that is in flight, may still be read or is not yet closed takes 48 bytes and a
//! table slot.

use hearsay_history::util::hash::{Table, hash_pair};

/// The time of something that has not happened yet.
const NEVER: u64 = u64::MAX;

/// Encodes a start time so that it sorts after an end at the same time.
pub(crate) fn beginning(time: u64) -> u64 {
    time * 2 + 1
}

/// Encodes an end time.
pub(crate) fn end(time: u64) -> u64 {
    time * 2
}

#[derive(Clone, Copy, Debug)]
struct Version {
    value: u64,
    /// The start of the write in nanoseconds, or [`NEVER`] if no write has been seen.
    written: u64,
    /// The earliest end of an operation on this version.
    first_end: u64,
    /// The latest start of an operation on this version.
    last_begin: u64,
    /// Whether the write is in flight.
    open: bool,
    /// Whether the write definitely failed.
    failed: bool,
}

impl Version {
    /// Whether the version definitely exists: it was read, or its write was acknowledged.
    fn exists(&self) -> bool {
        self.first_end != NEVER
    }
}

/// The values that conflict, where `None` is the initial version. A single value had an impossible
/// read or was written twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Conflict(pub(crate) Vec<Option<u64>>);

/// Lower bounds on the times in the rest of the history, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Horizon {
    /// No future event is earlier than this.
    pub(crate) events: u64,
    /// No read that completes in the future began earlier than this.
    pub(crate) reads: u64,
}

/// The versions of one register.
#[derive(Debug)]
pub(crate) struct Versions {
    live: Vec<Version>,
    table: Table,
    /// The two closed versions that began last.
    closed: Vec<Version>,
    /// The latest start of a read of the initial version, or 0 if there is none.
    initial_read: u64,
    /// The earliest end of an operation on any version.
    earliest_end: u64,
    limit: usize,
    limit_min: usize,
}

impl Versions {
    /// Creates an empty set that is not pruned until it has `limit_min` versions.
    pub(crate) fn new(limit_min: usize) -> Versions {
        Versions {
            live: Vec::new(),
            table: Table::default(),
            closed: Vec::new(),
            initial_read: 0,
            earliest_end: NEVER,
            limit: limit_min,
            limit_min,
        }
    }

    /// Returns the version with this value, and creates it if necessary.
    fn version(&mut self, value: u64) -> &mut Version {
        let live = &self.live;
        let new = self.live.len() as u32;
        let has_value = |at: u32| live[at as usize].value == value;
        let hash_of = |at: u32| hash_pair(live[at as usize].value, 0);
        let at = self.table.find_or_insert(hash_pair(value, 0), new, has_value, hash_of);
        if at == new {
            let written = NEVER;
            let first_end = NEVER;
            let last_begin = 0;
            self.live.push(Version { value, written, first_end, last_begin, open: false, failed: false });
        }
        &mut self.live[at as usize]
    }

    /// Records the start of a write.
    pub(crate) fn begin_write(&mut self, value: u64, invoked: u64) -> Result<(), Conflict> {
        let version = self.version(value);
        if version.written != NEVER || version.first_end < beginning(invoked) {
            return Err(Conflict(vec![Some(value)]));
        }
        version.written = invoked;
        version.last_begin = version.last_begin.max(beginning(invoked));
        version.open = true;
        Ok(())
    }

    /// Records the end of a write. `completed` is in nanoseconds, or `None` if it is indeterminate.
    pub(crate) fn end_write(&mut self, value: u64, completed: Option<u64>) {
        let version = self.version(value);
        version.open = false;
        if let Some(completed) = completed {
            version.first_end = version.first_end.min(end(completed));
            self.earliest_end = self.earliest_end.min(end(completed));
        }
    }

    /// Records that a write failed.
    pub(crate) fn fail_write(&mut self, value: u64) -> Result<(), Conflict> {
        let version = self.version(value);
        version.open = false;
        version.failed = true;
        if version.exists() { Err(Conflict(vec![Some(value)])) } else { Ok(()) }
    }

    /// Records a successful read. Returns the start of the matching write in nanoseconds, if known.
    pub(crate) fn read(&mut self, value: Option<u64>, invoked: u64, completed: u64) -> Result<Option<u64>, Conflict> {
        let Some(value) = value else {
            self.initial_read = self.initial_read.max(beginning(invoked));
            return Ok(None);
        };
        self.earliest_end = self.earliest_end.min(end(completed));
        let version = self.version(value);
        version.last_begin = version.last_begin.max(beginning(invoked));
        version.first_end = version.first_end.min(end(completed));
        let is_known = version.written != NEVER;
        if version.failed || (is_known && end(completed) < beginning(version.written)) {
            return Err(Conflict(vec![Some(value)]));
        }
        Ok(is_known.then_some(version.written))
    }

    /// Whether there are enough versions to prune.
    pub(crate) fn should_prune(&self) -> bool {
        self.live.len() >= self.limit
    }

    /// Returns the number of stored versions.
    pub(crate) fn len(&self) -> usize {
        self.live.len() + self.closed.len()
    }

    /// Checks the stored versions for conflicts, and drops the closed ones.
    pub(crate) fn prune(&mut self, horizon: Horizon) -> Result<(), Conflict> {
        let unwritten = |version: &&Version| version.written == NEVER && version.first_end < end(horizon.events);
        if let Some(version) = self.live.iter().find(unwritten) {
            return Err(Conflict(vec![Some(version.value)]));
        }
        if self.earliest_end < self.initial_read {
            let first = self.live.iter().chain(&self.closed).min_by_key(|version| version.first_end);
            return Err(Conflict([None].into_iter().chain(first.map(|first| Some(first.value))).collect()));
        }

        let mut existing: Vec<Version> = self.live.iter().filter(|version| version.exists()).copied().collect();
        existing.extend_from_slice(&self.closed);
        if let Some((one, other)) = find_mutual_precedence(&mut existing) {
            return Err(Conflict(vec![Some(one), Some(other)]));
        }

        // Among the versions that ended before all future reads, the two that began last determine
        // which others are closed.
        let over = beginning(horizon.reads);
        let mut latest = self.closed.clone();
        for version in existing.iter().filter(|version| version.first_end < over) {
            keep_latest(&mut latest, *version);
        }
        let closed_before = |version: &Version| {
            let other = latest.iter().find(|latest| latest.value != version.value);
            other.is_some_and(|other| other.last_begin > version.first_end)
        };

        let mut closed = std::mem::take(&mut self.closed);
        self.live.retain(|version| {
            let is_over = version.first_end < over && version.last_begin < end(horizon.events);
            let is_closed = !version.open && version.written != NEVER && is_over && closed_before(version);
            if is_closed {
                keep_latest(&mut closed, *version);
            }
            !is_closed && !version.failed
        });
        self.closed = closed;

        self.table.clear();
        for at in 0..self.live.len() {
            let live = &self.live;
            let hash_of = |at: u32| hash_pair(live[at as usize].value, 0);
            self.table.find_or_insert(hash_of(at as u32), at as u32, |_| false, hash_of);
        }
        self.limit = (self.live.len() * 2).max(self.limit_min);
        Ok(())
    }
}

/// Inserts a version and retains the two that began last, latest first.
fn keep_latest(latest: &mut Vec<Version>, version: Version) {
    if latest.iter().any(|stored| stored.value == version.value && stored.first_end == version.first_end) {
        return;
    }
    let at = latest.iter().position(|stored| stored.last_begin < version.last_begin).unwrap_or(latest.len());
    latest.insert(at, version);
    latest.truncate(2);
}

/// Returns the values of two versions that precede each other, if there are any.
fn find_mutual_precedence(versions: &mut [Version]) -> Option<(u64, u64)> {
    versions.sort_unstable_by_key(|version| version.first_end);
    let mut by_begin: Vec<(u64, u32)> =
        (0..versions.len() as u32).map(|at| (versions[at as usize].last_begin, at)).collect();
    by_begin.sort_unstable();
    // Among the preceding versions, the two that began last.
    let mut latest: Option<u32> = None;
    let mut second: Option<u32> = None;
    let begin_of = |at: Option<u32>| at.map_or(0, |at| versions[at as usize].last_begin);
    let mut next = 0;
    for (begin, at) in by_begin {
        while next < versions.len() && versions[next].first_end < begin {
            let new = Some(next as u32);
            if latest.is_none() || begin_of(new) > begin_of(latest) {
                second = latest;
                latest = new;
            } else if second.is_none() || begin_of(new) > begin_of(second) {
                second = new;
            }
            next += 1;
        }
        let other = if latest == Some(at) { second } else { latest };
        if let Some(other) = other
            && versions[other as usize].last_begin > versions[at as usize].first_end
        {
            return Some((versions[at as usize].value, versions[other as usize].value));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{Conflict, Horizon, Versions};

    /// Version 1 stays in flight and is read early. Version 3 closes version 2 and conflicts with
    /// neither.
    #[test]
    fn closed_version_still_conflicts_with_an_open_one() {
        let mut versions = Versions::new(1);
        versions.begin_write(1, 0).unwrap();
        versions.begin_write(2, 10).unwrap();
        versions.end_write(2, Some(50));
        versions.begin_write(3, 55).unwrap();
        versions.read(Some(1), 40, 57).unwrap();
        versions.read(Some(2), 60, 62).unwrap();
        versions.end_write(3, Some(65));
        versions.prune(Horizon { events: 70, reads: 70 }).unwrap();
        assert_eq!((versions.live.len(), versions.closed.len()), (2, 1));
        versions.read(Some(1), 80, 90).unwrap();
        let Conflict(mut values) = versions.prune(Horizon { events: 100, reads: 100 }).unwrap_err();
        values.sort_unstable();
        assert_eq!(values, [Some(1), Some(2)]);
    }
}
