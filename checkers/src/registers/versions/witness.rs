//! An order of the operations on a register whose values are unique, by version.
//!
//! A version comes before another if an operation on it ended before one on the other began (the zones of Gibbons and
//! Korach, 1997, as in [`crate::registers::zones`]). An order of the versions that keeps this, each with its write first and then its
//! reads, is an order of all operations that keeps real time. Left out, and `None`: compare-and-set, deletes, equal values,
//! and histories that have no order.

use crate::search::frontier::Called;
use crate::search::specs::register::RegisterCall;
use crate::util::partial_order::{Member, NEVER_ENTERS, some_order};

/// The version that was there before any write.
const INITIAL: usize = 0;

#[derive(Clone, Debug)]
struct Version {
    write: Option<u32>,
    reads: Vec<u32>,
    /// Moments count from 1, so that the initial version is before all.
    first_end: u64,
    last_begin: u64,
}

/// Positions of the calls.
pub(crate) fn order(calls: &[Called<RegisterCall>]) -> Option<Vec<u32>> {
    let value_of = |call: &Called<RegisterCall>| match call.call {
        RegisterCall::Read(value) | RegisterCall::Write(value) => value as usize,
        RegisterCall::CompareAndSet(..) => usize::MAX,
    };
    let values = calls.iter().map(value_of).max()?;
    if values == usize::MAX {
        return None;
    }
    let none = Version { write: None, reads: Vec::new(), first_end: u64::MAX, last_begin: 0 };
    let mut versions = vec![none; values + 1];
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
    // What may not have happened and nobody saw is left out.
    let is_there = |version: &Version| version.first_end != u64::MAX;
    let there: Vec<&Version> = versions.iter().filter(|version| is_there(version)).collect();
    let is_written_in_time = |version: &&Version| match version.write {
        Some(write) => version.first_end > calls[write as usize].began,
        None => version.first_end == 0,
    };
    if !there.iter().all(is_written_in_time) {
        return None;
    }
    let member = |(node, version): (usize, &&Version)| Member {
        node: node as u32,
        enter: if version.first_end == u64::MAX { NEVER_ENTERS } else { version.first_end },
        exit: version.last_begin,
    };
    let family: Vec<Member> = there.iter().enumerate().map(member).collect();
    let first: Vec<u64> = there.iter().map(|version| version.first_end).collect();
    let order = some_order(there.len(), &[family], &first)?;
    let calls_of = |node: &u32| {
        let version = there[*node as usize];
        version.write.into_iter().chain(version.reads.iter().copied())
    };
    Some(order.iter().flat_map(calls_of).collect())
}
