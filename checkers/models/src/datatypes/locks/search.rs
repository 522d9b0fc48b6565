//! Searches for a valid order of acquires and releases, for histories that
//! [`crate::datatypes::locks::holders`] cannot decide.

use super::holders::Rules;
use super::operations::{LockOperation, LockOperations};
use crate::search::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::verdict::budget::Budget;
use crate::verdict::reason::Inconclusive;

/// With more indeterminate calls, a first search assumes that none of them takes effect late.
const OPEN_CALLS_MAX: usize = 8;
/// An effect is late if this many other calls have begun since its own call.
const LATE_CALLS: usize = 32;

/// The sequential specification of a lock or semaphore, against which the search tests orders.
struct Lock {
    rules: Rules,
    /// Whether any process may release permits that another acquired.
    is_shared: bool,
}

/// An acquire or release of `permits` permits by an owner (a client).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LockCall {
    acquires: bool,
    owner: u32,
    permits: u64,
}

impl SequentialModel for Lock {
    /// The permits that each owner holds, sorted by owner. Owners that hold none are omitted.
    type State = Vec<(u32, u64)>;
    type Call = LockCall;

    /// Returns the state after a call, or `None` if the call cannot succeed in the given state.
    fn step(&self, held: &Self::State, call: &LockCall) -> Option<Self::State> {
        let owner = if self.is_shared { 0 } else { call.owner };
        let owner_index = held.binary_search_by_key(&owner, |(owner, _)| *owner);
        let held_before = owner_index.map_or(0, |at| held[at].1);
        let held_after = if call.acquires {
            let others = held.iter().filter(|(other, _)| *other != owner).map(|(_, held)| held).sum::<u64>();
            let is_available = match (self.rules.is_exclusive, self.rules.is_reentrant) {
                (true, true) => others == 0,
                (true, false) => others + held_before == 0,
                (false, _) => others + held_before + call.permits <= self.rules.permits,
            };
            is_available.then_some(held_before + call.permits)?
        } else {
            held_before.checked_sub(call.permits)?
        };
        let mut held = held.clone();
        match (owner_index, held_after) {
            (Ok(at), 0) => drop(held.remove(at)),
            (Ok(at), _) => held[at].1 = held_after,
            (Err(_), 0) => {}
            (Err(at), _) => held.insert(at, (owner, held_after)),
        }
        Some(held)
    }

    fn effect(&self, _: &LockCall) -> Effect {
        Effect::Changes
    }

    fn is_same(&self, a: &LockCall, b: &LockCall) -> bool {
        a == b
    }
}

/// Searches for an order that satisfies the rules. If `is_shared`, any process may release any
/// permit. [`Ended::Impossible`] carries an index into the lock operations.
pub(super) fn search(
    lock_ops: &LockOperations<'_, '_>,
    rules: Rules,
    is_shared: bool,
    budget: &Budget,
) -> Ended<Inconclusive> {
    let mut last_release = vec![0; lock_ops.owners.len()];
    for op in lock_ops.all.iter().filter(|op| !op.acquires) {
        let owner = if is_shared { 0 } else { op.owner as usize };
        last_release[owner] = last_release[owner].max(op.ended().unwrap_or(0));
    }
    let called = |op: &LockOperation<'_, '_>| Called {
        call: LockCall { acquires: op.acquires, owner: if is_shared { 0 } else { op.owner }, permits: op.permits },
        began: op.began(),
        ended: op.ended(),
        optional: false,
    };
    // An indeterminate acquire can help only if a release needs it, so drop the others.
    let is_relevant = |op: &&LockOperation<'_, '_>| {
        let owner = if is_shared { 0 } else { op.owner as usize };
        !op.acquires || op.ended().is_some() || op.began() < last_release[owner]
    };
    let relevant: Vec<usize> = (0..lock_ops.all.len()).filter(|at| is_relevant(&&lock_ops.all[*at])).collect();
    let calls: Vec<Called<LockCall>> = relevant.iter().map(|at| called(&lock_ops.all[*at])).collect();
    let lock = Lock { rules, is_shared };
    let run = |calls: &[Called<LockCall>]| {
        explore(&lock, &[Vec::new()], calls, Limits { budget }, SearchHints::default()).ended
    };
    let is_hard = calls.iter().filter(|called| called.ended.is_none()).count() > OPEN_CALLS_MAX;
    if is_hard && matches!(run(&without_late_effects(&calls)), Ended::Linearizable) {
        return Ended::Linearizable;
    }
    match run(&calls) {
        Ended::Impossible(failed) => Ended::Impossible(relevant[failed]),
        other => other,
    }
}

/// Limits the time in which each indeterminate call may take effect, which makes the search much smaller. An order of the
/// result is also an order of `calls`.
fn without_late_effects(calls: &[Called<LockCall>]) -> Vec<Called<LockCall>> {
    let mut limited = Vec::with_capacity(calls.len());
    for (at, called) in calls.iter().enumerate() {
        let deadline = calls.get(at + LATE_CALLS).map(|later| later.began.max(called.began));
        let optional = called.ended.is_none() && deadline.is_some();
        limited.push(Called { call: called.call, began: called.began, ended: called.ended.or(deadline), optional });
    }
    limited
}
