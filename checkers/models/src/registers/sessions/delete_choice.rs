//! Chooses a blind delete for each sibling that a read lacks (see `siblings`).
//!
//! Two such *gaps* cannot share a delete if the read of one gap proves that the sibling of the other
//! survived it. That does not depend on the delete, so the task is a list coloring of a graph. The search
//! uses conflict-directed backjumping (Prosser, 1993), and restarts with the hardest gaps first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::reason::Inconclusive;

/// The number of dead ends before the first restart. Each restart doubles it.
const FIRST_DEAD_ENDS: u64 = 16;
/// The cost of comparing two gaps, in steps of the budget.
const STEPS_PER_COMPARISON: u64 = 8;

/// The state of the search at one gap.
#[derive(Clone, Default)]
struct Level {
    /// The number of deletes that were tried. The last of them is the current choice.
    tried: usize,
    /// The earlier levels whose choices excluded a delete here.
    culprits: BTreeSet<usize>,
    /// The gaps of the later levels that had no delete left.
    failed: BTreeSet<usize>,
}

/// Returns some gaps that no choice explains together, or `None` if a choice explains all gaps. `deletes`
/// lists the candidates of each gap, best first. The search adds its cost to `steps`.
pub(super) fn refute(
    deletes: &[&[usize]],
    conflict: impl Fn(usize, usize) -> bool,
    budget: &Budget,
    steps: &mut u64,
) -> Result<Option<BTreeSet<usize>>, Inconclusive> {
    let mut order: Vec<usize> = (0..deletes.len()).collect();
    let mut dead_ends = vec![0_u64; deletes.len()];
    let mut allowed = FIRST_DEAD_ENDS;
    loop {
        order.sort_by_key(|gap| (deletes[*gap].len() > 1, Reverse(dead_ends[*gap])));
        let mut levels = vec![Level::default(); order.len()];
        // The levels that have chosen each delete, in ascending order.
        let mut users = BTreeMap::<usize, Vec<usize>>::new();
        let mut depth = 0;
        let mut remaining = allowed;

        while remaining > 0 {
            let Some(&gap) = order.get(depth) else { return Ok(None) };
            if let Some(delete) = deletes[gap].get(levels[depth].tried) {
                levels[depth].tried += 1;
                let users = users.entry(*delete).or_default();
                let culprit = users.iter().position(|user| conflict(order[*user], gap));
                *steps += STEPS_PER_COMPARISON * (1 + culprit.unwrap_or(users.len()) as u64);
                if let Some(culprit) = culprit {
                    levels[depth].culprits.insert(users[culprit]);
                } else {
                    users.push(depth);
                    depth += 1;
                }
                continue;
            }

            let Level { mut culprits, mut failed, .. } = std::mem::take(&mut levels[depth]);
            failed.insert(gap);
            let Some(back) = culprits.pop_last() else { return Ok(Some(failed)) };
            for level in back..depth {
                users.entry(deletes[order[level]][levels[level].tried - 1]).or_default().pop();
            }
            levels[back + 1..depth].fill(Level::default());
            *steps += STEPS_PER_COMPARISON * (culprits.len() + failed.len()) as u64;
            levels[back].culprits.extend(culprits);
            levels[back].failed.extend(failed);
            depth = back;
            remaining -= 1;
            dead_ends[gap] += 1;

            if *steps > budget.steps_max {
                return Err(step_limit_reached(budget));
            }
            if budget.is_over() {
                return Err(time_limit_reached());
            }
        }
        allowed = allowed.saturating_mul(2);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_search_agrees_with_trying_every_choice(
            lists in prop::collection::vec(prop::sample::subsequence(vec![0, 1, 2, 3], 1..=4), 1..8),
            edges in any::<u64>(),
        ) {
            let conflict = |a: usize, b: usize| (edges >> (8 * a + b) | edges >> (8 * b + a)) & 1 == 1;
            let is_solvable = |gaps: BTreeSet<usize>| (0..1_usize << (2 * lists.len())).any(|choice| {
                let delete = |gap: usize| choice >> (2 * gap) & 3;
                let is_free = |a: usize| gaps.range(..a).all(|&b| delete(a) != delete(b) || !conflict(a, b));
                gaps.iter().all(|&gap| lists[gap].contains(&delete(gap)) && is_free(gap))
            });

            let deletes: Vec<_> = lists.iter().map(Vec::as_slice).collect();
            match refute(&deletes, conflict, &Budget::default(), &mut 0).unwrap() {
                Some(gaps) => prop_assert!(!is_solvable(gaps)),
                None => prop_assert!(is_solvable((0..lists.len()).collect())),
            }
        }
    }
}
