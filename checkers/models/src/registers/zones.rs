//! The zone test for linearizability of a register with unique values, and for Delta-atomicity.
//!
//! A *version* is the state that one write or delete produced. Its *zone* consists of two times,
//! taken over its write and its reads: the earliest completion (`first_end`) and the latest
//! invocation (`last_begin`). Version `a` must precede version `b` if some operation on `a`
//! completed before some operation on `b` started, that is, if `first_end(a) < last_begin(b)`.
//!
//! A register is linearizable, or *atomic*, if and only if no two versions must precede each other
//! and no read completed before its write started (Gibbons and Korach 1997). Testing pairs is
//! enough, because every longer cycle of this relation contains a cycle of two.
//!
//! Delta is the smallest time by which all reads must start earlier for the test to pass (Golab, Li
//! and Shah, *Analyzing consistency properties for fun and profit*, 2011). One test takes O(n log
//! n). Reads of `null` on keys with deletes are ignored.

use super::reads_from::{INITIAL, Impossible, NONE, Node, UNKNOWN};
use hearsay_history::registers::{OPEN, RegisterOp, Registers};

/// The time of the initial version, which precedes all operations.
const BEFORE_ALL: i64 = i64::MIN / 4;
/// The completion time of an indeterminate operation, which follows all other times.
const NEVER: i64 = i64::MAX / 4;

/// The time bounds of one version.
#[derive(Clone, Copy, Debug)]
struct Zone {
    /// The earliest completion time of the write or a read.
    first_end: i64,
    /// The invocation time of the write.
    write_begin: i64,
    /// The latest invocation time of a read.
    last_read: i64,
    /// Whether the version certainly exists, because it was read or acknowledged.
    took_effect: bool,
    /// The node of the change, or [`INITIAL`].
    version: u32,
}

impl Zone {
    /// Returns the latest invocation time if reads start `delta` earlier.
    fn last_begin(&self, delta: i64) -> i64 {
        self.write_begin.max(self.last_read.saturating_sub(delta))
    }
}

/// The versions of one key.
#[derive(Debug, Default)]
pub(crate) struct Zones {
    /// The zones, sorted by `first_end`.
    zones: Vec<Zone>,
}

/// Builds the zones of every key. The history must have no impossible reads.
pub(crate) fn zones_by_key(registers: &Registers, nodes: &[Node], impossible: &[Impossible]) -> Vec<Zones> {
    assert!(impossible.is_empty(), "every read returned a known version");
    let time = |time: u64| if time == OPEN { NEVER } else { i64::try_from(time).unwrap_or(NEVER) };
    let op = |node: &Node| -> &RegisterOp { &registers.ops[node.op as usize] };

    let mut zone_of = vec![NONE; nodes.len()];

    let mut changes = vec![0; registers.keys.len()];
    for node in nodes.iter().filter(|node| !node.is_read) {
        changes[node.key as usize] += 1;
    }
    let mut by_key: Vec<Zones> = changes.iter().map(|count| Zones { zones: Vec::with_capacity(count + 1) }).collect();
    let initial = Zone {
        first_end: BEFORE_ALL,
        write_begin: BEFORE_ALL,
        last_read: BEFORE_ALL,
        took_effect: true,
        version: INITIAL,
    };
    for key in &mut by_key {
        key.zones.push(initial);
    }

    for (at, node) in nodes.iter().enumerate().filter(|(_, node)| !node.is_read) {
        let zones = &mut by_key[node.key as usize].zones;
        zone_of[at] = zones.len() as u32;
        let begin = time(op(node).invoked);
        let end = time(op(node).completed);
        zones.push(Zone {
            first_end: end,
            write_begin: begin,
            last_read: BEFORE_ALL,
            took_effect: end != NEVER,
            version: at as u32,
        });
    }

    for node in nodes.iter().filter(|node| node.is_read && node.version != UNKNOWN) {
        let zones = &mut by_key[node.key as usize].zones;
        let zone = if node.version == INITIAL { 0 } else { zone_of[node.version as usize] as usize };
        let zone = &mut zones[zone];
        zone.took_effect = true;
        zone.first_end = zone.first_end.min(time(op(node).completed));
        zone.last_read = zone.last_read.max(time(op(node).invoked));
    }

    for zones in &mut by_key {
        zones.zones.retain(|zone| zone.took_effect);
        zones.zones.sort_unstable_by_key(|zone| zone.first_end);
    }
    by_key
}

impl Zones {
    /// Returns true if no two versions must precede each other when reads start `delta` earlier.
    pub(crate) fn is_atomic(&self, delta: u64) -> bool {
        has_no_conflict(&self.zones, i64::try_from(delta).unwrap_or(NEVER), 0)
    }

    /// Returns true if no two versions must precede each other, even when tied times count as
    /// ordered.
    pub(crate) fn is_strictly_atomic(&self) -> bool {
        has_no_conflict(&self.zones, 0, 1)
    }

    /// Returns some versions that include all those on a cycle.
    ///
    /// The zones are cut into groups, so that no zone must precede a zone of an earlier group. Each cycle is then
    /// within one group.
    pub(crate) fn conflicting_versions(&self) -> Vec<u32> {
        let mut versions = Vec::new();
        let mut start = 0;
        let mut last_begin = BEFORE_ALL;
        for (at, zone) in self.zones.iter().enumerate() {
            last_begin = last_begin.max(zone.last_begin(0));
            if self.zones.get(at + 1).is_some_and(|next| next.first_end <= last_begin) {
                continue;
            }
            let group = &self.zones[start..=at];
            if group.len() > 1 && !has_no_conflict(group, 0, 0) {
                versions.extend(group.iter().map(|zone| zone.version));
            }
            start = at + 1;
        }
        versions
    }

    /// Returns Delta, found by binary search, or `None` if no earlier start of the reads makes the
    /// register atomic.
    pub(crate) fn delta(&self) -> Option<u64> {
        if self.is_atomic(0) {
            return Some(0);
        }
        let mut low = 0;
        let mut high = NEVER as u64 / 2;
        if !self.is_atomic(high) {
            return None;
        }
        while high - low > 1 {
            let middle = u64::midpoint(low, high);
            *(if self.is_atomic(middle) { &mut high } else { &mut low }) = middle;
        }
        Some(high)
    }
}

/// Returns true if no two zones must precede each other when reads start `delta` earlier. The zones must be sorted by
/// `first_end`. A `tie_margin` of 1 makes equal times count as ordered.
fn has_no_conflict(zones: &[Zone], delta: i64, tie_margin: i64) -> bool {
    // The *predecessors* of a zone are the zones that must precede it. A conflict exists if the
    // zone must also precede one of them, so only the predecessor that begins last matters.
    // `latest` holds its `last_begin` and its index. `second` is the runner-up, which is used
    // if `latest` is the zone itself.
    let mut latest = (i64::MIN, usize::MAX);
    let mut second = i64::MIN;

    // In order of `last_begin`, the set of a version's predecessors only grows.
    let mut by_begin: Vec<(i64, usize)> =
        zones.iter().enumerate().map(|(at, zone)| (zone.last_begin(delta), at)).collect();
    by_begin.sort_unstable();
    let mut next = 0;
    for (begin, at) in by_begin {
        while next < zones.len() && zones[next].first_end < begin + tie_margin {
            let other = zones[next].last_begin(delta);
            if other > latest.0 {
                second = latest.0;
                latest = (other, next);
            } else {
                second = second.max(other);
            }
            next += 1;
        }

        let other = if latest.1 == at { second } else { latest.0 };
        if other + tie_margin > zones[at].first_end {
            return false;
        }
    }
    true
}
