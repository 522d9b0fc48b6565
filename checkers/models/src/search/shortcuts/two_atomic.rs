//! Decides 2-atomicity of a register with unique values in O(n log n). The algorithm follows
//! *forward zones first* (Golab, Hurwitz and Li, *On the k-atomicity-verification problem*, 2013).
//!
//! A register is *2-atomic* if its operations have an order that respects real time and in which
//! each read returns one of the last two versions. A *version* is the state that one write
//! produced. Its *zone* consists of two times, taken over its write and its reads: the earliest
//! completion (`first_end`) and the latest invocation (`last_begin`).
//!
//! An order of versions is *viable* if each write can be given a time at which it takes effect,
//! such that:
//!
//! - The times do not decrease along the order.
//! - Each time lies between the write's invocation and the `first_end` of its version.
//! - No read of a version starts after the time of the write two positions later.
//!
//! Every read can then be given a time too, so the register is 2-atomic. It follows that `a` may
//! precede `b` unless `b.first_end` is before the invocation of `a`'s write. Version `a` may
//! precede `b` by two or more positions unless `b.first_end` is before `a.last_begin`.
//!
//! A zone is *forward* if `first_end < last_begin`. Two overlapping forward zones must be adjacent
//! in the order, because each ends before the other's last invocation. A *chunk* is a maximal set
//! of forward zones whose union has no gap, together with the other zones inside that union.
//!
//! - In a viable order of a chunk, each forward zone is adjacent to all forward zones that overlap
//!   it. The overlap graph must therefore be a path, which the order follows in one of two
//!   directions. The other zones can go only at the two ends. So there are at most two of them, and
//!   at most four orders to try.
//! - Removing a version from a viable order leaves it viable, so a chunk without a viable order
//!   proves a violation.
//! - Viable orders of the chunks, concatenated by time and with the remaining zones between them,
//!   form a viable order of all versions. This holds because no completion in a later chunk
//!   precedes an invocation in an earlier chunk.
//!
//! Operations with tied times are concurrent. The initial version precedes all operations. An
//! indeterminate write that no read observed may be omitted. Duplicate values, ambiguous `null`
//! reads and compare-and-set are left to the search ([`crate::search`]).

use std::iter::once;

/// The offset added to all times, so that 0 precedes every operation.
const TIME_OFFSET: u64 = 1;
/// The index of the initial version.
const INITIAL: usize = 0;
/// The maximum number of zones to examine while minimizing a counterexample.
const WORK_MAX: usize = 2_000_000;

/// A read or write with its time interval.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access {
    /// The value written or returned, or `None` if the key is absent.
    pub(crate) value: Option<u64>,
    pub(crate) is_read: bool,
    pub(crate) began: u64,
    /// The completion time. `None` marks a write that may take effect at any later time, or never.
    pub(crate) ended: Option<u64>,
}

/// The time bounds of one version.
#[derive(Clone, Copy, Debug)]
struct Zone {
    /// The invocation time of the write.
    written: u64,
    /// The earliest completion time of the write or a read.
    first_end: u64,
    /// The latest invocation time of a read, or 0 if the version was not read.
    last_read: u64,
}

impl Zone {
    fn last_begin(&self) -> u64 {
        self.written.max(self.last_read)
    }

    fn is_forward(&self) -> bool {
        self.first_end < self.last_begin()
    }
}

/// The result of a timing-based check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimingResult {
    /// A valid order exists.
    Valid,
    /// The accesses at these ascending indices have no valid order.
    Violated(Vec<usize>),
    /// The write that some read observed is ambiguous.
    Ambiguous,
}

/// Decides whether some real-time order makes every read return one of the last two versions.
pub(crate) fn check_last_two(accesses: &[Access]) -> TimingResult {
    match Versions::new(accesses) {
        None => TimingResult::Ambiguous,
        Some(Err(unwritten)) => TimingResult::Violated(vec![unwritten]),
        Some(Ok(versions)) => match order(&versions.zones) {
            Ok(()) => TimingResult::Valid,
            Err(zones) => TimingResult::Violated(versions.bounds(accesses, &minimize(&versions.zones, zones))),
        },
    }
}

/// The versions of a register.
struct Versions {
    /// The zone of each version, starting with the initial version.
    zones: Vec<Zone>,
    /// The version that each access wrote or read.
    version_of: Vec<Option<u32>>,
}

impl Versions {
    /// Assigns reads to writes. Returns `None` if that is ambiguous, or an error with the index of
    /// a read whose value was never written.
    fn new(accesses: &[Access]) -> Option<Result<Versions, usize>> {
        let time = |time: u64| time.saturating_add(TIME_OFFSET);
        let mut zones = vec![Zone { written: 0, first_end: 0, last_read: 0 }];
        let mut version_of = vec![None; accesses.len()];
        let mut by_value: Vec<(u64, u32)> = Vec::new();
        let mut first_delete = None;
        for (at, access) in accesses.iter().enumerate().filter(|(_, access)| !access.is_read) {
            match access.value {
                Some(value) => by_value.push((value, zones.len() as u32)),
                None => first_delete = Some(first_delete.unwrap_or(access.began).min(access.began)),
            }
            version_of[at] = Some(zones.len() as u32);
            let end = access.ended.map_or(u64::MAX, time);
            zones.push(Zone { written: time(access.began), first_end: end, last_read: 0 });
        }

        by_value.sort_unstable();
        if by_value.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }

        for (at, read) in accesses.iter().enumerate().filter(|(_, access)| access.is_read) {
            let version = match read.value {
                Some(value) => match by_value.binary_search_by_key(&value, |(value, _)| *value) {
                    Ok(found) => by_value[found].1 as usize,
                    Err(_) => return Some(Err(at)),
                },
                None if first_delete.is_some_and(|delete| read.ended.is_none_or(|ended| delete <= ended)) => {
                    return None;
                }
                None => INITIAL,
            };
            version_of[at] = Some(version as u32);
            let zone = &mut zones[version];
            zone.first_end = zone.first_end.min(read.ended.map_or(u64::MAX, time));
            zone.last_read = zone.last_read.max(time(read.began));
        }
        Some(Ok(Versions { zones, version_of }))
    }

    /// Returns the accesses that bound the chosen versions: the write, the read that completes
    /// first, and the read that starts last.
    fn bounds(&self, accesses: &[Access], chosen: &[u32]) -> Vec<usize> {
        let mut bounding_accesses: Vec<[Option<usize>; 3]> = vec![[None; 3]; chosen.len()];
        let mut sorted = chosen.to_vec();
        sorted.sort_unstable();
        for (at, access) in accesses.iter().enumerate() {
            let Some(version) = self.version_of[at].and_then(|version| sorted.binary_search(&version).ok()) else {
                continue;
            };
            let [write, first, last] = &mut bounding_accesses[version];
            if !access.is_read {
                *write = Some(at);
                continue;
            }
            if first.is_none_or(|first| access.ended < accesses[first].ended) {
                *first = Some(at);
            }
            if last.is_none_or(|last| access.began > accesses[last].began) {
                *last = Some(at);
            }
        }
        let mut bounds: Vec<usize> = bounding_accesses.into_iter().flatten().flatten().collect();
        bounds.sort_unstable();
        bounds.dedup();
        bounds
    }
}

/// Checks that a viable order of all versions exists. The error is a subset of versions that has
/// none.
fn order(zones: &[Zone]) -> Result<(), Vec<u32>> {
    let zone_at = |at: u32| &zones[at as usize];
    let mut forward = Vec::new();
    let mut others = Vec::new();
    for (at, zone) in (0_u32..).zip(zones) {
        if zone.first_end < zone.written {
            return Err(vec![at]);
        }
        // An unobserved indeterminate write never ends, so it falls into no chunk.
        if zone.is_forward() { forward.push(at) } else { others.push(at) }
    }
    forward.sort_by_cached_key(|at| (zone_at(*at).first_end, u64::from(*at)));
    others.sort_by_cached_key(|at| (zone_at(*at).last_begin(), u64::from(*at)));

    // Each iteration forms one chunk. It consists of `forward[from..to]`, which spans the times
    // `begin..end`, and of the other zones `within` that span.
    let mut from = 0;
    let mut next_other = 0;
    while from < forward.len() {
        let begin = zone_at(forward[from]).first_end;
        let mut end = zone_at(forward[from]).last_begin();
        let mut to = from + 1;
        while to < forward.len() && zone_at(forward[to]).first_end < end {
            end = end.max(zone_at(forward[to]).last_begin());
            to += 1;
        }

        while next_other < others.len() && zone_at(others[next_other]).last_begin() <= begin {
            next_other += 1;
        }
        let mut within = Vec::new();
        while next_other < others.len() && zone_at(others[next_other]).last_begin() < end {
            within.extend(Some(others[next_other]).filter(|at| zone_at(*at).first_end < end));
            next_other += 1;
        }

        order_of_chunk(zones, &forward[from..to], &within)?;
        from = to;
    }
    Ok(())
}

/// Checks that a chunk has a viable order. `forward` is sorted by `first_end`.
fn order_of_chunk(zones: &[Zone], forward: &[u32], within: &[u32]) -> Result<(), Vec<u32>> {
    let no_order = || Err(forward.iter().chain(within).copied().collect());
    let ascending = path(zones, forward)?;
    let descending: Vec<u32> = ascending.iter().rev().copied().collect();
    let (first, second) = match *within {
        [] => (None, None),
        [one] => (Some(one), None),
        [one, other] => (Some(one), Some(other)),
        _ => return no_order(),
    };
    for row in [&ascending, &descending] {
        for (before, after) in [(first, second), (second, first)] {
            let order = before.into_iter().chain(row.iter().copied()).chain(after);
            if is_viable(order.map(|at| &zones[at as usize])) {
                return Ok(());
            }
        }
    }
    no_order()
}

/// Orders the forward zones of a chunk along their overlap graph. If the graph is not a path, the
/// error lists zones that show it.
fn path(zones: &[Zone], forward: &[u32]) -> Result<Vec<u32>, Vec<u32>> {
    let mut neighbors: Vec<Vec<usize>> = vec![Vec::new(); forward.len()];
    for at in 0..forward.len() {
        let end = zones[forward[at] as usize].last_begin();
        let overlapping = (at + 1..forward.len()).take_while(|next| zones[forward[*next] as usize].first_end < end);
        for next in overlapping {
            neighbors[at].push(next);
            neighbors[next].push(at);
            if let Some(crowded) = [at, next].into_iter().find(|crowded| neighbors[*crowded].len() > 2) {
                return Err(once(&crowded).chain(&neighbors[crowded]).map(|at| forward[*at]).collect());
            }
        }
    }
    let Some(end) = (0..forward.len()).find(|at| neighbors[*at].len() < 2) else {
        // Every zone has two neighbors, and an interval graph that is a cycle is a triangle.
        return Err(forward.to_vec());
    };
    let mut before = usize::MAX;
    let mut at = end;
    let mut path = vec![forward[end]];
    while let Some(next) = neighbors[at].iter().copied().find(|next| *next != before) {
        path.push(forward[next]);
        before = at;
        at = next;
    }
    assert_eq!(path.len(), forward.len(), "the union of a chunk has no gap");
    Ok(path)
}

/// Returns true if the writes can be given nondecreasing times in this order.
fn is_viable<'z>(order: impl Iterator<Item = &'z Zone>) -> bool {
    // `now` is the earliest time for the current write. `reads` and `reads_before` are the starts
    // of the last reads of the versions one and two positions earlier.
    let mut now = 0;
    let mut reads_before = 0;
    let mut reads = 0;
    for zone in order {
        now = now.max(zone.written).max(reads_before);
        if now > zone.first_end {
            return false;
        }
        reads_before = reads;
        reads = zone.last_read;
    }
    true
}

/// Minimizes a set of zones that has no viable order, by delta debugging.
fn minimize(zones: &[Zone], mut chosen: Vec<u32>) -> Vec<u32> {
    let mut work = 0;
    let mut step = chosen.len().div_ceil(2);
    while step > 0 && chosen.len() > 1 {
        let mut from = 0;
        while from < chosen.len() && work < WORK_MAX {
            let remaining: Vec<u32> = chosen
                .iter()
                .enumerate()
                .filter(|(at, _)| !(from..from + step).contains(at))
                .map(|(_, at)| *at)
                .collect();
            work += remaining.len();
            let remaining_zones: Vec<Zone> = remaining.iter().map(|at| zones[*at as usize]).collect();
            match order(&remaining_zones) {
                Ok(()) => from += step,
                Err(subset) => chosen = subset.into_iter().map(|at| remaining[at as usize]).collect(),
            }
        }
        step = if step == 1 { 0 } else { step.div_ceil(2).min(chosen.len()) };
    }
    chosen
}
