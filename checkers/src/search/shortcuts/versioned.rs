//! Registers whose versions are in the history: the system said itself in which order the writes took effect.
//!
//! A version grows with each write of a key, with gaps where the system counts all keys (etcd's revisions). A read has the
//! version of what it returned, or the state of the store at that moment: both stand behind the write of that version and
//! before the next one. So the versions are an order of the operations, which is checked instead of searched for:
//!
//! - one version is one write and one value;
//! - an operation that was over before another began has no higher version ([`crate::search::shortcuts::known_order`]);
//! - a compare-and-set found the value of the version before.
//!
//! What breaks one of these is a finding of its own kind. An operation without a version (the first write of a key, an
//! indeterminate one) is put where it fits: before the operation that needs its value, else where the next write hides it.
//! The order that comes out is checked as a whole, and only then it holds; if it does not fit, another place might, and the
//! search decides. O(n log n).
//!
//! Left out: versions of registers that are deleted without one, since some systems count from 1 again then, and versions
//! that do not belong to the values beside them (all the same, or wrong more often than right).

use std::collections::BTreeMap;

use super::known_order::{Decided, Placed, contradiction};
use crate::search::frontier::Called;
use crate::search::specs::register::RegisterCall;

/// Number of the value nil.
const NIL: u32 = 0;
/// Candidates for one place that are looked at.
const LOOKED_AT_MAX: usize = 16;

/// What of a register was there at first is not known better than this.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Register<'c> {
    pub(crate) calls: &'c [Called<RegisterCall>],
    /// Of each call; empty: the history has none.
    pub(crate) versions: &'c [Option<u64>],
    pub(crate) initial: u32,
}

/// A call with a version.
#[derive(Clone, Copy, Debug)]
struct Versioned {
    version: u64,
    call: usize,
}

/// What a call returned as the value that it found.
fn found(call: RegisterCall) -> Option<u32> {
    match call {
        RegisterCall::Read(value) | RegisterCall::CompareAndSet(value, _) => Some(value),
        RegisterCall::Write(_) => None,
    }
}

/// What a call put there.
fn put(call: RegisterCall) -> Option<u32> {
    match call {
        RegisterCall::Read(_) => None,
        RegisterCall::Write(value) | RegisterCall::CompareAndSet(_, value) => Some(value),
    }
}

fn is_read(call: RegisterCall) -> bool {
    put(call).is_none()
}

/// Decides by the versions, as far as they go.
pub(crate) fn decide(register: Register<'_>) -> Decided {
    let Register { calls, versions, .. } = register;
    if versions.iter().flatten().next().is_none() {
        return Decided::Open;
    }
    let deletes = |(at, call): (usize, &Called<RegisterCall>)| put(call.call) == Some(NIL) && versions[at].is_none();
    if calls.iter().enumerate().any(deletes) {
        return Decided::Open;
    }
    let with_version =
        versions.iter().enumerate().filter_map(|(call, version)| Some(Versioned { version: (*version)?, call }));
    let mut line: Vec<Versioned> = with_version.collect();
    line.sort_unstable_by_key(|at| (at.version, is_read(calls[at.call].call), calls[at.call].began, at.call));
    match values_of_versions(register, &line) {
        Ok(()) => {}
        Err(decided) => return decided,
    }
    if let Some(against_time) = against_time(register, &line) {
        return against_time;
    }
    match Line::new(register, &line).fill() {
        Ok(order) if fits(register, &order) => Decided::Holds,
        Ok(_) => Decided::Open,
        Err(decided) => decided,
    }
}

/// Whether each version is one write and one value; an error is what that says.
fn values_of_versions(register: Register<'_>, line: &[Versioned]) -> Result<(), Decided> {
    let call = |at: &Versioned| register.calls[at.call].call;
    let (mut right, mut wrong) = (0, 0);
    let mut twice: Option<[usize; 2]> = None;
    let mut first: Option<[usize; 2]> = None;
    let mut written = 0;
    for of_version in line.chunk_by(|a, b| a.version == b.version) {
        let writes = of_version.iter().take_while(|at| !is_read(call(at))).count();
        written += usize::from(writes > 0);
        if writes > 1 {
            twice.get_or_insert([of_version[0].call, of_version[1].call]);
        }
        let value = put(call(&of_version[0])).or(found(call(&of_version[0])));
        for read in &of_version[writes.max(1).min(of_version.len())..] {
            if found(call(read)) == value {
                right += 1;
            } else {
                wrong += 1;
                first.get_or_insert([of_version[0].call, read.call]);
            }
        }
    }
    let writes = line.iter().filter(|at| !is_read(call(at))).count();
    // Then it is no version of what was written, but of something else.
    if (writes > 2 && written * 2 <= writes) || (wrong > right && wrong > 1) {
        return Err(Decided::Open);
    }
    if let Some(calls) = twice {
        let sentence = "Two writes cannot have the same version.";
        return Err(Decided::violated("version-written-twice", calls.to_vec(), sentence));
    }
    if let Some(calls) = first {
        let sentence = "The operations report different values for the same version.";
        return Err(Decided::violated("version-of-two-values", calls.to_vec(), sentence));
    }
    Ok(())
}

/// Versions that contradict real time.
fn against_time(register: Register<'_>, line: &[Versioned]) -> Option<Decided> {
    let Register { calls, versions, .. } = register;
    let place = |call: usize, version: u64| Placed {
        // Reads of a version stand behind its write.
        place: 2 * version.min(u64::MAX / 4) + u64::from(is_read(calls[call].call)),
        is_read: is_read(calls[call].call),
        began: calls[call].began,
        ended: calls[call].ended.unwrap_or(u64::MAX),
        call,
    };
    let mut all: Vec<Placed> = line.iter().map(|at| place(at.call, at.version)).collect();
    // Nobody deletes here, so a read of nothing is of the time before the first version.
    let lowest = line.first().map_or(0, |at| at.version);
    let of_nothing = |(at, call): &(usize, &Called<RegisterCall>)| {
        versions[*at].is_none() && call.call == RegisterCall::Read(NIL) && call.ended.is_some()
    };
    if lowest > 0 && calls.iter().all(|call| put(call.call) != Some(NIL)) {
        all.extend(calls.iter().enumerate().filter(of_nothing).map(|(at, _)| Placed { place: 0, ..place(at, 0) }));
    }
    let (early, late) = contradiction(&mut all)?;
    let is_nothing = versions[early.call].is_none();
    let (kind, sentence) = match (early.is_read, late.is_read) {
        (true, _) if is_nothing => (
            "stale-read",
            "The first operation completed before the second started, but the second found no value, and no client deleted the key.",
        ),
        (true, _) => (
            "stale-read",
            "The first operation completed before the second started, but the second returned an older version.",
        ),
        (false, true) => (
            "read-before-write",
            "The read completed before the write started, but the read does not have an older version.",
        ),
        (false, false) => (
            "version-order",
            "The first operation completed before the second started, but the first has the higher version.",
        ),
    };
    Some(Decided::violated(kind, vec![late.call, early.call], sentence))
}

/// The calls with versions in their order, and where those without one may stand between them.
struct Line<'c> {
    register: Register<'c>,
    line: &'c [Versioned],
    /// Of each place: the latest beginning of those before it, and the earliest end from there on.
    begun: Vec<u64>,
    over: Vec<u64>,
}

/// What stands at one place: reads of the value before, what the next write hides, what the next operation needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Put {
    Seen,
    Hidden,
    Needed,
    Itself,
}

impl<'c> Line<'c> {
    fn new(register: Register<'c>, line: &'c [Versioned]) -> Line<'c> {
        let call = |at: &Versioned| &register.calls[at.call];
        let mut begun = vec![0; line.len() + 1];
        let mut over = vec![u64::MAX; line.len() + 1];
        for (at, versioned) in line.iter().enumerate() {
            begun[at + 1] = begun[at].max(call(versioned).began);
        }
        for (at, versioned) in line.iter().enumerate().rev() {
            over[at] = over[at + 1].min(call(versioned).ended.unwrap_or(u64::MAX));
        }
        Line { register, line, begun, over }
    }

    /// Puts those without a version between those that have one; an error is what is impossible however that is done, or not
    /// known.
    fn fill(&self) -> Result<Vec<usize>, Decided> {
        let Register { calls, versions, initial } = self.register;
        let ended = |call: usize| calls[call].ended.unwrap_or(u64::MAX);
        // Changes without a version by what they put there, in the order of their beginnings.
        let mut by_value: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, call) in calls.iter().enumerate().filter(|(at, _)| versions[*at].is_none()) {
            if let Some(value) = put(call.call) {
                by_value.entry(value).or_default().push(at);
            }
        }
        let mut next: BTreeMap<u32, usize> = BTreeMap::new();
        let mut used = vec![false; calls.len()];
        let mut order: Vec<(usize, Put, u64, usize)> = Vec::with_capacity(calls.len());
        // From which place on which value was there.
        let mut there: BTreeMap<u32, Vec<(usize, usize)>> = BTreeMap::new();
        let (mut value, mut since, mut written_by) = (initial, 0, None);
        for (at, Versioned { call, version }) in self.line.iter().enumerate() {
            // Another write needs a version of its own between this one and the one before.
            let own = u64::from(!is_read(calls[*call].call));
            let has_room = at == 0 || version - self.line[at - 1].version > own;
            if let Some(needed) = found(calls[*call].call).filter(|needed| *needed != value) {
                let all = by_value.get(&needed).map_or(&[][..], Vec::as_slice);
                let first = next.entry(needed).or_insert(0);
                // What was over before something that stands before this place is too late for all that come.
                while all.get(*first).is_some_and(|other| used[*other] || ended(*other) < self.begun[at]) {
                    *first += 1;
                }
                let may_be = |other: &usize| {
                    let fits = found(calls[*other].call).is_none_or(|found| found == value);
                    has_room
                        && !used[*other]
                        && fits
                        && ended(*other) >= self.begun[at]
                        && calls[*other].began <= self.over[at]
                };
                let source =
                    all[*first..].iter().take(LOOKED_AT_MAX).copied().filter(may_be).min_by_key(|at| ended(*at));
                let Some(source) = source else {
                    let any = has_room && all.iter().any(|other| calls[*other].began <= self.over[at]);
                    return Err(match written_by {
                        Some(before) if !any => Decided::violated(
                            "version-of-two-values",
                            vec![before, *call],
                            "No write between these two versions can have stored the value that the second operation found.",
                        ),
                        _ => Decided::Open,
                    });
                };
                used[source] = true;
                order.push((at, Put::Needed, calls[source].began, source));
                there.entry(value).or_default().push((since, at));
                // Reads are put before what is needed at the same place.
                (value, since) = (needed, at + 1);
            }
            order.push((at, Put::Itself, 0, *call));
            if let Some(new) = put(calls[*call].call) {
                if since <= at {
                    there.entry(value).or_default().push((since, at));
                }
                (value, since, written_by) = (new, at + 1, Some(*call));
            }
        }
        there.entry(value).or_default().push((since, self.line.len()));
        // Where the next operation overwrites what was there before.
        let mut hides = vec![self.line.len(); self.line.len() + 1];
        for (at, Versioned { call, .. }) in self.line.iter().enumerate().rev() {
            hides[at] = if found(calls[*call].call).is_none() { at } else { hides[at + 1] };
        }
        for (at, call) in calls.iter().enumerate().filter(|(at, _)| versions[*at].is_none() && !used[*at]) {
            if call.ended.is_none() || call.optional {
                continue;
            }
            let from = self.over.partition_point(|over| *over < call.began);
            let to = self.begun.partition_point(|begun| *begun <= ended(at));
            let place = match call.call {
                RegisterCall::Write(_) => Some((hides[from], Put::Hidden)).filter(|(place, _)| *place < to),
                RegisterCall::Read(value) => {
                    let spans = there.get(&value).map_or(&[][..], Vec::as_slice);
                    let span = spans.partition_point(|(_, until)| *until < from);
                    spans.get(span).map(|(since, _)| (from.max(*since), Put::Seen)).filter(|(place, _)| *place < to)
                }
                RegisterCall::CompareAndSet(..) => None,
            };
            let (place, how) = place.ok_or(Decided::Open)?;
            order.push((place, how, call.began, at));
        }
        order.sort_unstable();
        Ok(order.into_iter().map(|(.., call)| call).collect())
    }
}

/// Whether this order of calls is one of a register, within the time of each, and with all that must have happened.
fn fits(register: Register<'_>, order: &[usize]) -> bool {
    let Register { calls, initial, .. } = register;
    let (mut value, mut begun) = (initial, 0);
    let mut is_there = vec![false; calls.len()];
    for at in order {
        let call = &calls[*at];
        begun = begun.max(call.began);
        let in_time = call.ended.is_none_or(|ended| begun <= ended);
        if !in_time
            || found(call.call).is_some_and(|found| found != value)
            || std::mem::replace(&mut is_there[*at], true)
        {
            return false;
        }
        value = put(call.call).unwrap_or(value);
    }
    calls.iter().zip(is_there).all(|(call, is_there)| is_there || call.ended.is_none() || call.optional)
}
