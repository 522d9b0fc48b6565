//! A cluster whose nodes are slow to start.

use super::toy::Toy;
use super::{CRASH, MILLISECOND, full_plan, problems};
use crate::RunOutcome;
use crate::internal::Pace;
use crate::report::ProblemKind;
use hearsay_plan::internal::Plan;

fn run(plan: &Plan, boot_ms: u64) -> RunOutcome {
    Toy { boot: boot_ms * MILLISECOND, pace: Some(Pace::new(plan)), ..Toy::default() }.run(plan)
}

/// Returns the milliseconds between the heal of each fault and the next injection.
fn gaps_ms(outcome: &RunOutcome) -> Vec<u64> {
    outcome.faults.windows(2).map(|pair| (pair[1].from.unwrap() - pair[0].to.unwrap()) / MILLISECOND).collect()
}

#[test]
fn each_gap_and_the_healed_phase_begin_when_the_nodes_serve() {
    let plan = full_plan(CRASH);
    let outcome = run(&plan, 20_000);
    assert_eq!(problems(&outcome), []);
    assert_eq!(outcome.faults.len(), plan.faults.len());
    assert!(gaps_ms(&outcome).iter().all(|gap_ms| (21_000..21_200).contains(gap_ms)), "{outcome:?}");

    let healed = outcome.phases.iter().find(|phase| phase.name == "healed").unwrap();
    assert!(healed.to - healed.from >= 900 * MILLISECOND, "{healed:?}");
}

#[test]
fn a_quick_start_and_a_fault_during_the_recovery_keep_their_times() {
    let mut plan = full_plan(CRASH);
    assert!(gaps_ms(&run(&plan, 300)).iter().all(|gap_ms| *gap_ms == 1_000));

    plan.faults.truncate(2);
    plan.faults[1].at_ms = plan.faults[0].until_ms() + 50;
    assert_eq!(gaps_ms(&run(&plan, 20_000)), [50]);
}

#[test]
fn a_wait_has_a_limit_that_the_campaign_can_raise() {
    let mut plan = full_plan(CRASH);
    let outcome = run(&plan, 100_000);
    assert!(problems(&outcome).contains(&ProblemKind::HealNotProven));
    assert!(outcome.problems.iter().all(|problem| problem.message.contains("`phases.converge_within`")), "{outcome:?}");
    assert!(outcome.phases[1].to < 100_000 * MILLISECOND, "only the first wait runs out: {outcome:?}");

    plan.faults.truncate(2);
    plan.phases.converge_within_ms = 110_000;
    assert_eq!(problems(&run(&plan, 100_000)), []);
}
