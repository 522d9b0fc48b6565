//! Builds a linearization of a register with unique values by ordering its versions.
//!
//! One version precedes another if an operation on it completed before an operation on the other
//! started (Gibbons and Korach 1997; see [`crate::registers::zones`]). Listing the versions in such
//! an order, each as its write followed by its reads, respects real time.
//!
//! A *version* is a written value together with the reads that returned it. A *linearization* is an
//! order of all calls that respects real time and in which each read returns the latest write.

use crate::search::frontier::Called;
use crate::search::specs::register::RegisterCall;
use hearsay_history::util::partial_order::{Member, NEVER_ENTERS, some_order};

/// The index of the initial version.
const INITIAL: usize = 0;

/// The calls that wrote and read one value, as indices into the list of calls.
#[derive(Clone, Debug)]
struct Version {
    write: Option<u32>,
    reads: Vec<u32>,
    /// The earliest completion. Times are shifted by one so that the initial version precedes all
    /// others.
    first_end: u64,
    /// The latest invocation, shifted in the same way.
    last_begin: u64,
}

/// Returns the call indices in linearization order. Returns `None` if there is no linearization, or
/// if the calls include compare-and-set, deletes or repeated values.
pub(crate) fn order(calls: &[Called<RegisterCall>]) -> Option<Vec<u32>> {
    let value_of = |call: &Called<RegisterCall>| match call.call {
        RegisterCall::Read(value) | RegisterCall::Write(value) => value as usize,
        RegisterCall::CompareAndSet(..) => usize::MAX,
    };
    let values = calls.iter().map(value_of).max()?;
    if values == usize::MAX {
        return None;
    }

    let unwritten = Version { write: None, reads: Vec::new(), first_end: u64::MAX, last_begin: 0 };
    let mut versions = vec![unwritten; values + 1];
    versions[INITIAL].first_end = 0;
    for (at, call) in (0..).zip(calls) {
        let version = &mut versions[value_of(call)];
        let is_read = matches!(call.call, RegisterCall::Read(_));
        if is_read && call.ended.is_none() {
            continue;
        }
        if is_read {
            version.reads.push(at);
        } else if version.write.replace(at).is_some() || call.call == RegisterCall::Write(0) {
            return None;
        }
        version.first_end = version.first_end.min(call.ended.map_or(u64::MAX, |ended| ended + 1));
        version.last_begin = version.last_begin.max(call.began + 1);
    }

    // Omit indeterminate writes that no read observed.
    let took_effect = |version: &Version| version.first_end != u64::MAX;
    let effective: Vec<&Version> = versions.iter().filter(|version| took_effect(version)).collect();
    // Every version except the initial one needs a write that started before any of its reads
    // completed.
    let is_written_in_time = |version: &&Version| match version.write {
        Some(write) => version.first_end > calls[write as usize].began,
        None => version.first_end == 0,
    };
    if !effective.iter().all(is_written_in_time) {
        return None;
    }

    // `some_order` puts `a` before `b` whenever `a.enter < b.exit`.
    let member = |(node, version): (usize, &&Version)| Member {
        node: node as u32,
        enter: if version.first_end == u64::MAX { NEVER_ENTERS } else { version.first_end },
        exit: version.last_begin,
    };
    let family: Vec<Member> = effective.iter().enumerate().map(member).collect();
    let priority: Vec<u64> = effective.iter().map(|version| version.first_end).collect();
    let order = some_order(effective.len(), &[family], &priority)?;

    let calls_of = |node: &u32| {
        let version = effective[*node as usize];
        version.write.into_iter().chain(version.reads.iter().copied())
    };
    Some(order.iter().flat_map(calls_of).collect())
}
