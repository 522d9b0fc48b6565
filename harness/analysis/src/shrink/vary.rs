//! Generates variations of a candidate plan.
//!
//! Removed messages no longer delay the remaining ones, so a smaller plan rarely has the same
//! timing. A variation therefore uses another seed and shifts operations slightly. It depends only
//! on the plan and the variation number.

use hearsay_plan::Plan;

/// The maximum shift of an operation in either direction, selected by variation number. With zero,
/// only the seed changes.
const SHIFTS_MS: [u64; 6] = [0, 2, 0, 8, 25, 80];

/// A variation of the plan. Number 0 is the plan itself.
pub(super) fn varied(plan: &Plan, number: u64) -> Plan {
    let mut plan = plan.clone();
    if number == 0 {
        return plan;
    }
    plan.seed = plan.seed.wrapping_add(number);
    let max_shift_ms = SHIFTS_MS[usize::try_from(number).unwrap_or(0) % SHIFTS_MS.len()];
    if max_shift_ms == 0 {
        return plan;
    }
    let last_ms = plan.phases.load_ms().saturating_sub(1);
    let mut state = plan.seed;
    for operation in &mut plan.operations {
        let moved = (operation.at_ms + next_random(&mut state) % (2 * max_shift_ms + 1)).saturating_sub(max_shift_ms);
        operation.at_ms = moved.min(last_ms);
    }
    // Each client's operations keep their order.
    for client_operations in plan.operations.chunk_by_mut(|one, other| one.client == other.client) {
        let mut times: Vec<u64> = client_operations.iter().map(|operation| operation.at_ms).collect();
        times.sort_unstable();
        for (operation, at_ms) in client_operations.iter_mut().zip(times) {
            operation.at_ms = at_ms;
        }
    }
    plan
}

/// Returns the next SplitMix64 value. The generator is simple and identical on all platforms.
fn next_random(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_plan::{campaign, make_plan};

    #[test]
    fn a_variation_is_a_plan_that_moves_operations_and_changes_nothing_else() {
        let plan = make_plan(&campaign::load("stale-reads").unwrap(), 4);
        assert_eq!(varied(&plan, 0), plan);
        for number in 1..=24 {
            let other = varied(&plan, number);
            assert_eq!(other, varied(&plan, number));
            assert_eq!(other.validate(), [""; 0], "variation {number}");
            assert_eq!(other.seed, plan.seed + number);
            assert_eq!((&other.faults, other.phases), (&plan.faults, plan.phases));
            let max_shift_ms = SHIFTS_MS[number as usize % SHIFTS_MS.len()];
            let moves = plan.operations.iter().zip(&other.operations);
            let mut moved_ms = 0;
            for (before, after) in moves {
                assert_eq!((before.client, before.node, &before.action), (after.client, after.node, &after.action));
                moved_ms = moved_ms.max(before.at_ms.abs_diff(after.at_ms));
            }
            // Two operations of a client may swap times, which doubles the bound.
            assert_eq!(moved_ms > 0, max_shift_ms > 0, "variation {number}");
            assert!(moved_ms <= 2 * max_shift_ms, "variation {number} moves by {moved_ms}");
        }
    }
}
