//! Locks by search: an order of acquires and releases that keeps the rules, for the histories that [`crate::datatypes::locks::holders`] can't decide.

use super::holders::Rules;
use super::operations::{LockOperation, LockOperations};
use crate::search::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::verdict::budget::Budget;
use crate::verdict::reason::Inconclusive;

struct Lock {
    rules: Rules,
    /// Whether anybody may release what anybody acquired.
    is_shared: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LockCall {
    acquires: bool,
    owner: u32,
    permits: u64,
}

impl SequentialModel for Lock {
    /// What each owner holds, sorted; nothing is left out.
    type State = Vec<(u32, u64)>;
    type Call = LockCall;

    fn step(&self, held: &Self::State, call: &LockCall) -> Option<Self::State> {
        let owner = if self.is_shared { 0 } else { call.owner };
        let place = held.binary_search_by_key(&owner, |(owner, _)| *owner);
        let has = place.map_or(0, |at| held[at].1);
        let now = if call.acquires {
            let others = held.iter().filter(|(other, _)| *other != owner).map(|(_, held)| held).sum::<u64>();
            let fits = match (self.rules.is_exclusive, self.rules.is_reentrant) {
                (true, true) => others == 0,
                (true, false) => others + has == 0,
                (false, _) => others + has + call.permits <= self.rules.permits,
            };
            fits.then_some(has + call.permits)?
        } else {
            has.checked_sub(call.permits)?
        };
        let mut held = held.clone();
        match (place, now) {
            (Ok(at), 0) => drop(held.remove(at)),
            (Ok(at), _) => held[at].1 = now,
            (Err(_), 0) => {}
            (Err(at), _) => held.insert(at, (owner, now)),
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

/// Whether an order keeps the rules; `is_shared`: anybody may release what anybody acquired. Of what is impossible it names the
/// position among the deeds.
pub(super) fn search(
    deeds: &LockOperations<'_, '_>,
    rules: Rules,
    is_shared: bool,
    budget: &Budget,
) -> Ended<Inconclusive> {
    let mut last_release = vec![0; deeds.owners.len()];
    for deed in deeds.all.iter().filter(|deed| !deed.acquires) {
        let owner = if is_shared { 0 } else { deed.owner as usize };
        last_release[owner] = last_release[owner].max(deed.ended().unwrap_or(0));
    }
    let called = |deed: &LockOperation<'_, '_>| Called {
        call: LockCall {
            acquires: deed.acquires,
            owner: if is_shared { 0 } else { deed.owner },
            permits: deed.permits,
        },
        began: deed.began(),
        ended: deed.ended(),
        optional: false,
    };
    // An indeterminate acquire that no release needs would only be in the way.
    let is_of_use = |deed: &&LockOperation<'_, '_>| {
        let owner = if is_shared { 0 } else { deed.owner as usize };
        !deed.acquires || deed.ended().is_some() || deed.began() < last_release[owner]
    };
    let chosen: Vec<usize> = (0..deeds.all.len()).filter(|at| is_of_use(&&deeds.all[*at])).collect();
    let calls: Vec<Called<LockCall>> = chosen.iter().map(|at| called(&deeds.all[*at])).collect();
    match explore(&Lock { rules, is_shared }, &[Vec::new()], &calls, Limits { budget }, SearchHints::default()).ended {
        Ended::Impossible(failed) => Ended::Impossible(chosen[failed]),
        other => other,
    }
}
