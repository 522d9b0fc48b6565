//! Decides in O(n log n) whether a register is linearizable, if the system reported a version
//! number with its operations.
//!
//! The version increases with each write of a key. It has gaps if the system counts all keys
//! together, as etcd's revisions do. A read reports either the version of its value or the store's
//! current version. In both cases the read follows the write with that version and precedes the
//! next write. Versions thus give an order, which only needs to be checked:
//!
//! - Each version has at most one write and one value.
//! - An operation that completed before another started does not have a higher version
//!   ([`crate::search::shortcuts::known_order`]).
//! - A compare-and-set found the value of the previous version.
//!
//! A failed check is a violation. Operations without a version, such as the first write of a key or
//! an indeterminate write, are placed greedily: before an operation that needs their value, or else
//! just before an overwrite. The result is `Holds` only if the complete order passes validation.
//! Otherwise another placement may work, and the search decides.
//!
//! Versions are ignored if a delete has no version, because some systems then restart at 1. A
//! constant is no version either, unless the versions of other keys change. Versions that are mostly equal, or wrong more often than right, may
//! be unrelated to the values, so they allow neither a violation nor a pass.

use std::collections::BTreeMap;

use super::known_order::{Decided, Placed, contradiction};
use crate::search::frontier::Called;
use crate::search::specs::register::RegisterCall;
use crate::verdict::kind::Kind;

/// The value index of nil.
const NIL: u32 = 0;
/// The maximum number of candidate writes to examine for one position.
const CANDIDATES_MAX: usize = 16;

/// The calls on a register, their versions, and the assumed initial value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Register<'c> {
    pub(crate) calls: &'c [Called<RegisterCall>],
    /// The version of each call, or empty if the history has no versions.
    pub(crate) versions: &'c [Option<u64>],
    pub(crate) initial: u32,
    /// Whether any key of the history has several versions.
    pub(crate) has_varying_versions: bool,
}

/// A call with a version.
#[derive(Clone, Copy, Debug)]
struct Versioned {
    version: u64,
    call: usize,
}

/// Returns the value that a read or compare-and-set observed.
fn found(call: RegisterCall) -> Option<u32> {
    match call {
        RegisterCall::Read(value) | RegisterCall::CompareAndSet(value, _) => Some(value),
        RegisterCall::Write(_) => None,
    }
}

/// Returns the value that a write or compare-and-set stored.
fn stored_value(call: RegisterCall) -> Option<u32> {
    match call {
        RegisterCall::Read(_) => None,
        RegisterCall::Write(value) | RegisterCall::CompareAndSet(_, value) => Some(value),
    }
}

fn is_read(call: RegisterCall) -> bool {
    stored_value(call).is_none()
}

/// Decides the register from its versions, if they are sufficient.
pub(crate) fn decide(register: Register<'_>) -> Decided {
    let Register { calls, versions, .. } = register;
    if versions.iter().flatten().next().is_none() {
        return Decided::Open;
    }
    let deletes =
        |(at, call): (usize, &Called<RegisterCall>)| stored_value(call.call) == Some(NIL) && versions[at].is_none();
    if calls.iter().enumerate().any(deletes) {
        return Decided::Open;
    }
    let with_version =
        versions.iter().enumerate().filter_map(|(call, version)| Some(Versioned { version: (*version)?, call }));
    let mut sorted: Vec<Versioned> = with_version.collect();
    sorted.sort_by_key(|at| (at.version, is_read(calls[at.call].call), calls[at.call].began, at.call));
    match check_version_values(register, &sorted) {
        Ok(()) => {}
        Err(decided) => return decided,
    }
    if let Some(real_time_violation) = real_time_violation(register, &sorted) {
        return real_time_violation;
    }
    match VersionOrder::new(register, &sorted).fill() {
        Ok(order) if is_valid(register, &order) => Decided::Holds,
        Ok(_) => Decided::Open,
        Err(decided) => decided,
    }
}

/// Checks that each version has at most one write and one value. The error is a violation, unless
/// the versions seem unrelated to the values.
fn check_version_values(register: Register<'_>, sorted: &[Versioned]) -> Result<(), Decided> {
    let call = |at: &Versioned| register.calls[at.call].call;
    // Count the reads that agree and disagree with the value of their version. `twice` is the first
    // pair of writes that share a version, and `first` is the first pair that disagrees about a
    // value. `written` counts the versions that have a write.
    let mut right = 0;
    let mut wrong = 0;
    let mut twice: Option<[usize; 2]> = None;
    let mut first: Option<[usize; 2]> = None;
    let mut written = 0;
    for group in sorted.chunk_by(|a, b| a.version == b.version) {
        let writes = group.iter().take_while(|at| !is_read(call(at))).count();
        written += usize::from(writes > 0);
        // A delete of an absent key may leave the version as it is.
        if writes > 1 && group[..writes].iter().any(|at| stored_value(call(at)) != Some(NIL)) {
            twice.get_or_insert([group[0].call, group[1].call]);
        }
        let value = stored_value(call(&group[0])).or(found(call(&group[0])));
        for read in &group[writes.max(1).min(group.len())..] {
            if found(call(read)) == value {
                right += 1;
            } else {
                wrong += 1;
                first.get_or_insert([group[0].call, read.call]);
            }
        }
    }

    let writes = sorted.iter().filter(|at| !is_read(call(at))).count();
    // These numbers probably count something other than writes of this key.
    if (writes > 2 && written * 2 <= writes) || (wrong > right && wrong > 1) {
        let is_constant = sorted.first().map(|at| at.version) == sorted.last().map(|at| at.version);
        let is_stuck = register.has_varying_versions && twice.is_some();
        return Err(if is_constant && !is_stuck { Decided::Open } else { Decided::Contradictory });
    }

    if let Some(calls) = twice {
        let sentence = "Two writes cannot have the same version.";
        return Err(Decided::violated(Kind::VersionWrittenTwice, calls.to_vec(), sentence));
    }
    if let Some(calls) = first {
        let sentence = "The operations report different values for the same version.";
        return Err(Decided::violated(Kind::VersionOfTwoValues, calls.to_vec(), sentence));
    }
    Ok(())
}

/// Returns a violation if the version order contradicts real time.
fn real_time_violation(register: Register<'_>, sorted: &[Versioned]) -> Option<Decided> {
    let Register { calls, versions, .. } = register;
    let place = |call: usize, version: u64| Placed {
        // Reads of a version follow its write.
        place: 2 * version.min(u64::MAX / 4) + u64::from(is_read(calls[call].call)),
        is_read: is_read(calls[call].call),
        began: calls[call].began,
        ended: calls[call].ended.unwrap_or(u64::MAX),
        call,
    };
    let placed = |part: &[Versioned]| -> Vec<Placed> { part.iter().map(|at| place(at.call, at.version)).collect() };

    // Reads of the key before its first write may report the store's version. They have no order
    // relative to reads of nil without a version, so the two groups are checked separately.
    let absent = sorted.iter().take_while(|at| calls[at.call].call == RegisterCall::Read(NIL)).count();
    let mut all = placed(&sorted[absent..]);

    // If there are no deletes, a read of nil precedes the first version.
    let lowest = sorted.first().map_or(0, |at| at.version);
    let is_nil_read = |(at, call): &(usize, &Called<RegisterCall>)| {
        versions[*at].is_none() && call.call == RegisterCall::Read(NIL) && call.ended.is_some()
    };
    if lowest > 0 && calls.iter().all(|call| stored_value(call.call) != Some(NIL)) {
        all.extend(calls.iter().enumerate().filter(is_nil_read).map(|(at, _)| Placed { place: 0, ..place(at, 0) }));
    }

    let with_absent = || if absent > 0 { contradiction(&mut placed(sorted)) } else { None };
    let (early, late) = contradiction(&mut all).or_else(with_absent)?;
    let is_nil = versions[early.call].is_none();
    let (kind, sentence) = match (early.is_read, late.is_read) {
        (true, _) if is_nil => (
            Kind::StaleRead,
            "The first operation completed before the second started, but the second found no value, and no client deleted the key.",
        ),
        (true, _) => (
            Kind::StaleRead,
            "The first operation completed before the second started, but the second returned an older version.",
        ),
        (false, true) => (
            Kind::ReadBeforeWrite,
            "The read completed before the write started, but the read does not have an older version.",
        ),
        (false, false) => (
            Kind::VersionOrder,
            "The first operation completed before the second started, but the first has the higher version.",
        ),
    };
    Some(Decided::violated(kind, vec![late.call, early.call], sentence))
}

/// The versioned calls in version order, with the time bounds for inserting unversioned calls.
struct VersionOrder<'c> {
    register: Register<'c>,
    sorted: &'c [Versioned],
    /// The latest invocation time among the calls before each position.
    begun: Vec<u64>,
    /// The earliest completion time among the calls from each position on.
    earliest_end: Vec<u64>,
}

/// The role of a call at one position of the order. The variants are listed in execution order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    /// An unversioned read of the previous value.
    Seen,
    /// An unversioned write that the next write overwrites.
    Hidden,
    /// An unversioned write whose value the versioned call observes.
    Needed,
    /// The versioned call itself.
    Itself,
}

impl<'c> VersionOrder<'c> {
    fn new(register: Register<'c>, sorted: &'c [Versioned]) -> VersionOrder<'c> {
        let call = |at: &Versioned| &register.calls[at.call];
        let mut begun = vec![0; sorted.len() + 1];
        let mut earliest_end = vec![u64::MAX; sorted.len() + 1];
        for (at, versioned) in sorted.iter().enumerate() {
            begun[at + 1] = begun[at].max(call(versioned).began);
        }
        for (at, versioned) in sorted.iter().enumerate().rev() {
            earliest_end[at] = earliest_end[at + 1].min(call(versioned).ended.unwrap_or(u64::MAX));
        }
        VersionOrder { register, sorted, begun, earliest_end }
    }

    /// Inserts the unversioned calls and returns the complete order. The error is a violation if no
    /// placement can work, and `Open` if the greedy placement fails.
    fn fill(&self) -> Result<Vec<usize>, Decided> {
        let Register { calls, versions, initial, .. } = self.register;
        let ended = |call: usize| calls[call].ended.unwrap_or(u64::MAX);

        // The unversioned changes, grouped by stored value and sorted by invocation time.
        let mut by_value: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, call) in calls.iter().enumerate().filter(|(at, _)| versions[*at].is_none()) {
            if let Some(value) = stored_value(call.call) {
                by_value.entry(value).or_default().push(at);
            }
        }

        // For each value, the index in its `by_value` list of the first change that may still be
        // usable.
        let mut next: BTreeMap<u32, usize> = BTreeMap::new();
        let mut used = vec![false; calls.len()];
        // Each entry is a position in `sorted`, a role, a start time and a call. Sorting gives the
        // order.
        let mut order: Vec<(usize, Role, u64, usize)> = Vec::with_capacity(calls.len());
        // The ranges of positions during which the register held each value.
        let mut value_spans: BTreeMap<u32, Vec<(usize, usize)>> = BTreeMap::new();
        // The current value, the position since which the register has held it, and the last
        // versioned write.
        let mut value = initial;
        let mut since = 0;
        let mut written_by = None;

        for (at, Versioned { call, version }) in self.sorted.iter().enumerate() {
            // An inserted write needs an unused version between this call and the previous one.
            let own = u64::from(!is_read(calls[*call].call));
            let has_version_gap = at == 0 || version - self.sorted[at - 1].version > own;
            // If the call found a value other than the current one, an unversioned write must have
            // stored it.
            if let Some(needed) = found(calls[*call].call).filter(|needed| *needed != value) {
                let all = by_value.get(&needed).map_or(&[][..], Vec::as_slice);
                let first = next.entry(needed).or_insert(0);
                // A write that completed before an earlier call started is too early for this
                // position and all later ones.
                while all.get(*first).is_some_and(|other| used[*other] || ended(*other) < self.begun[at]) {
                    *first += 1;
                }

                let is_candidate = |other: &usize| {
                    let is_valid = found(calls[*other].call).is_none_or(|found| found == value);
                    has_version_gap
                        && !used[*other]
                        && is_valid
                        && ended(*other) >= self.begun[at]
                        && calls[*other].began <= self.earliest_end[at]
                };
                let source =
                    all[*first..].iter().take(CANDIDATES_MAX).copied().filter(is_candidate).min_by_key(|at| ended(*at));
                let Some(source) = source else {
                    let any = has_version_gap && all.iter().any(|other| calls[*other].began <= self.earliest_end[at]);
                    return Err(match written_by {
                        Some(before) if !any => Decided::violated(
                            Kind::VersionOfTwoValues,
                            vec![before, *call],
                            "No write between these two versions can have stored the value that the second operation found.",
                        ),
                        _ => Decided::Open,
                    });
                };

                used[source] = true;
                order.push((at, Role::Needed, calls[source].began, source));
                value_spans.entry(value).or_default().push((since, at));
                // At one position, reads sort before the needed write.
                value = needed;
                since = at + 1;
            }

            order.push((at, Role::Itself, 0, *call));
            if let Some(new) = stored_value(calls[*call].call) {
                if since <= at {
                    value_spans.entry(value).or_default().push((since, at));
                }
                value = new;
                since = at + 1;
                written_by = Some(*call);
            }
        }
        value_spans.entry(value).or_default().push((since, self.sorted.len()));

        let next_overwrite = self.next_overwrites();

        // Place the remaining unversioned calls that must take effect. Real time allows each of
        // them the positions `from..to`.
        for (at, call) in calls.iter().enumerate().filter(|(at, _)| versions[*at].is_none() && !used[*at]) {
            if call.ended.is_none() || call.optional {
                continue;
            }
            let from = self.earliest_end.partition_point(|earliest_end| *earliest_end < call.began);
            let to = self.begun.partition_point(|begun| *begun <= ended(at));
            let place = match call.call {
                RegisterCall::Write(_) => Some((next_overwrite[from], Role::Hidden)).filter(|(place, _)| *place < to),
                RegisterCall::Read(value) => {
                    let spans = value_spans.get(&value).map_or(&[][..], Vec::as_slice);
                    let span = spans.partition_point(|(_, until)| *until < from);
                    spans.get(span).map(|(since, _)| (from.max(*since), Role::Seen)).filter(|(place, _)| *place < to)
                }
                RegisterCall::CompareAndSet(..) => None,
            };
            let (place, role) = place.ok_or(Decided::Open)?;
            order.push((place, role, call.began, at));
        }

        order.sort_unstable();
        Ok(order.into_iter().map(|(.., call)| call).collect())
    }

    /// Returns, for each position, the next position whose call overwrites the value without
    /// observing it.
    fn next_overwrites(&self) -> Vec<usize> {
        let calls = self.register.calls;
        let mut next_overwrite = vec![self.sorted.len(); self.sorted.len() + 1];
        for (at, Versioned { call, .. }) in self.sorted.iter().enumerate().rev() {
            next_overwrite[at] = if found(calls[*call].call).is_none() { at } else { next_overwrite[at + 1] };
        }
        next_overwrite
    }
}

/// Returns true if the order is a valid linearization: it follows register semantics, respects real
/// time, and contains every required call once.
fn is_valid(register: Register<'_>, order: &[usize]) -> bool {
    let Register { calls, initial, .. } = register;
    let mut value = initial;
    let mut begun = 0;
    let mut is_included = vec![false; calls.len()];
    for at in order {
        let call = &calls[*at];
        begun = begun.max(call.began);
        let in_time = call.ended.is_none_or(|ended| begun <= ended);
        if !in_time
            || found(call.call).is_some_and(|found| found != value)
            || std::mem::replace(&mut is_included[*at], true)
        {
            return false;
        }
        value = stored_value(call.call).unwrap_or(value);
    }
    calls.iter().zip(is_included).all(|(call, is_included)| is_included || call.ended.is_none() || call.optional)
}
