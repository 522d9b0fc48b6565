//! Checks a lock that one owner holds at a time (Knossos' `model/mutex`, and the owner-aware model
//! of Jepsen's Hazelcast tests).
//!
//! An acquire may succeed only if no owner holds the lock, including the caller. A release may
//! succeed only if the caller holds it. [`crate::datatypes::locks::operations`] infers owners and
//! locks from the values, and [`crate::datatypes::locks::holders`] has the algorithm.
//!
//! Failed operations are ignored, because a lock may be refused for many reasons. Leases are not
//! modeled: a lock that expires and is acquired by another owner is a violation, which the times in
//! the explanation make visible. The verdict is unknown if fewer than two acquires succeeded,
//! unless a run shows that the lock was refused while it was held.

use super::check::check_locks;
use super::holders::Rules;
use super::operations;
use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary, is_one_of};
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::Verdict;
use hearsay_history::History;

/// The `mutex` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "mutex",
    meaning: "Mutual exclusion: at most one owner holds a lock at any time, the holder cannot acquire it again, \
        and only the holder releases it.",
    source: "Dijkstra, Solution of a problem in concurrent programming control, 1965; Kingsbury, Knossos: model/mutex",
    domain: Domain::Exclusive {
        vocabulary: &OPERATIONS,
        applies: |workload| operations::applies(workload.history),
        compatible: &[],
    },
    order: TimeOrder::Needed,
    properties: Properties::LOCK,
    check,
};

/// A run of the lock workload ends with a `read` of each lock.
pub(super) static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    let acquires = "lock trylock tryacquire acquirelock lockacquire acquirepermit acquirepermits getlock obtain \
                    campaign becomeleader takeleadership";
    let releases = "unlock releaselock lockrelease releasepermit releasepermits tryrelease resign stepdown abdicate \
                    giveupleadership";
    let others = "acquire release renew extend refresh keepalive heartbeat init create read";
    matches!(op.f(), "acquire" | "release") || [acquires, releases, others].iter().any(|names| is_one_of(op, names))
})]);

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    check_locks(CHECKER.name, history, context, |_, _, verdict| {
        verdict.assumptions.push("The lock is exclusive, not a semaphore with several permits.".to_owned());
        Ok(Rules { is_exclusive: true, is_reentrant: false, permits: 1 })
    })
}
