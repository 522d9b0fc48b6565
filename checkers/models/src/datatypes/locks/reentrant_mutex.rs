//! Checks a lock that its holder may acquire again, and must release once per acquire.
//!
//! The other rules are those of [`crate::datatypes::locks::mutex`]. The depth is unlimited.

use std::collections::BTreeMap;

use super::check::check_locks;
use super::holders::Rules;
use super::operations::{self, ValueRole, key_by_lock, lock_operations};
use crate::checker::context::Context;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::Verdict;
use hearsay_history::History;
use hearsay_history::recording::Process;

/// The `reentrant-mutex` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "reentrant-mutex",
    meaning: "At most one owner holds a lock at any time. The holder may acquire the lock again, and must \
        release it once for each acquire.",
    source: "Kingsbury, Jepsen: hazelcast (reentrant CP lock), 2019",
    domain: Domain::Exclusive { vocabulary: &super::mutex::OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties::LOCK,
    check,
};

fn applies(workload: &Workload<'_>) -> bool {
    operations::applies(workload.history) && has_reentry(workload.history)
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_locks(CHECKER.name, history, context, |_, _, _| {
        Ok(Rules { is_exclusive: true, is_reentrant: true, permits: 1 })
    })
}

/// Whether an owner acquired a lock again before it began to release it.
fn has_reentry(history: &History<'_>) -> bool {
    let value_role = ValueRole::of(history);
    let history = key_by_lock(history, value_role);
    let operations: Vec<_> = history.operations().collect();
    let mut operations_by_lock = BTreeMap::new();
    for operation in operations {
        operations_by_lock.entry(operation.key().cloned()).or_insert_with(Vec::new).push(operation);
    }
    operations_by_lock.values().any(|operations| {
        let lock_ops = lock_operations(operations, value_role, false);
        let mut holds = vec![false; lock_ops.owners.len()];
        lock_ops.all.iter().filter(|op| *op.operation.process() != Process::Unnamed || lock_ops.has_named_owners).any(
            |op| {
                let is_successful_acquire = op.acquires && op.ended().is_some();
                let already_held = std::mem::replace(&mut holds[op.owner as usize], is_successful_acquire);
                already_held && is_successful_acquire
            },
        )
    })
}
