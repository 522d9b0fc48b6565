//! A lock that its holder may acquire again, and releases as often as it acquired it.
//!
//! Otherwise as [`crate::datatypes::locks::mutex`]. How often it may be acquired again has no limit here.

use super::check::judge;
use super::holders::Rules;
use super::operations::{self, Named, by_lock, lock_operations};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::history::recording::{Process, Recording};
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "reentrant-mutex",
    meaning: "At most one owner holds a lock at any time. The holder may acquire the lock again, and must \
        release it once for each acquire.",
    source: "Kingsbury, Jepsen: hazelcast (reentrant CP lock), 2019",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

fn is_about(seen: &Workload<'_>) -> bool {
    operations::is_about(seen.recording) && enters_again(seen.recording)
}

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    judge(CHECKER.name, case, options, |_, _, _| Ok(Rules { is_exclusive: true, is_reentrant: true, permits: 1 }))
}

/// Whether an owner got a lock again that it had not begun to release.
fn enters_again(recording: &Recording) -> bool {
    let named = Named::of(recording);
    let recording = by_lock(recording, named);
    let Ok(operations) = recording.operations() else { return false };
    let mut of_locks = std::collections::BTreeMap::new();
    for operation in operations.all {
        of_locks.entry(operation.key().cloned()).or_insert_with(Vec::new).push(operation);
    }
    of_locks.values().any(|operations| {
        let deeds = lock_operations(operations, named);
        let mut holds = vec![false; deeds.owners.len()];
        deeds.all.iter().filter(|deed| *deed.operation.process() != Process::Unnamed || deeds.are_named).any(|deed| {
            let is_sure = deed.acquires && deed.ended().is_some();
            let before = std::mem::replace(&mut holds[deed.owner as usize], is_sure);
            before && is_sure
        })
    })
}
