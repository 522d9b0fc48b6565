//! Tests that a rule removes only the problems and the violations that its cause explains.

use hearsay_core::NodeId;
use hearsay_faults::Fault;
use hearsay_plan::PlannedFault;
use hearsay_support::NS_PER_MS;

use super::fixture::Fixture;
use super::tests::{CORRECT, PHASES, own, with_command};
use crate::exit::Outcome::{AsExpected, Unknown, Violation};
use crate::record::ProblemKind::{FaultDidNotBite, HealNotProven, NodeDied};
use crate::record::facts::incidents::Fact;

fn subject(expect: &str) -> Fixture {
    let campaign =
        format!("subject: etcd\nworkload: {{register: {{rate: 2}}}}\nphases: {{warmup: 1s}}\nexpect: {{{expect}}}");
    Fixture::new(&campaign, &format!("{CORRECT}{PHASES}"))
}

#[test]
fn an_allowed_exit_excuses_only_later_problems() {
    for kind in [FaultDidNotBite, HealNotProven] {
        for (exit_ms, expected) in [(1_400, AsExpected), (20_000, Unknown)] {
            let fixture = subject("restarts: any").with_problem_at(kind, 1_500).with_problem_at(NodeDied, exit_ms);
            assert_eq!(fixture.report().outcome, expected, "{kind:?} {exit_ms}");
        }
        let undated = subject("restarts: any").with_problem(kind).with_problem_at(NodeDied, 0);
        assert_eq!(undated.report().outcome, Unknown);
    }
}

#[test]
fn expected_damage_excuses_no_recovery_that_had_failed_before_its_fault() {
    for (time_ms, expected) in [(900, Unknown), (1_900, AsExpected)] {
        let fixture = own("recovery: violated", CORRECT).with_damage(2_100).with_problem_at(HealNotProven, time_ms);
        assert_eq!(fixture.report().outcome, expected, "{time_ms}");
    }
}

#[test]
fn an_expected_violation_excuses_no_earlier_failures_if_another_model_must_hold() {
    for (failure_ms, expected) in [(60, Unknown), (2_500, AsExpected)] {
        let history = format!("{CORRECT}p2 d y [{failure_ms}..{}] fail", failure_ms + 10);
        let fixture = own("recovery: violated, linearizable: holds", &history).with_damage(2_100);
        assert_eq!(fixture.report().outcome, expected, "{failure_ms}");
    }
}

#[test]
fn lost_data_excuses_no_earlier_exit() {
    for expect in ["linearizable: holds", "restarts: holds"] {
        for (exit_ms, expected) in [(1_400, Violation), (1_600, Unknown)] {
            let fixture = subject(expect).with_incident(Fact::RefusedWriteExposed(NodeId(1)), 1_500);
            let crash = PlannedFault::new("f1".to_owned(), 1_000, 1_000, Fault::Crash { nodes: vec![NodeId(1)] });
            let fixture = fixture.with_plan(|plan| plan.faults = vec![crash]).with_problem_at(NodeDied, exit_ms);
            assert_eq!(fixture.report().outcome, expected, "{expect} {exit_ms}");
        }
    }
}

#[test]
fn a_command_excuses_only_its_own_keys_and_later_stated_results() {
    let stale = "p0 w x=1 [0..10]\np0 w x=2 [20..30]\np1 r x=1 [40..50]\n";
    let stated = "read: {key: y, returns: 7}";
    for (step, history, command_ms, expected) in [
        (stated, format!("{CORRECT}p1 r y=7 [60..70]"), 55, AsExpected),
        (stated, format!("{stale}p1 r y=7 [60..70]"), 35, Violation),
        ("read: {key: x, returns: 1}", stale.to_owned(), 35, Unknown),
        ("read: {key: x, returns: 1}", format!("{stale}p1 r x=1 [60..70]"), 55, Violation),
        ("read: x", stale.to_owned(), 35, Violation),
    ] {
        let fixture = with_command(step, &history).with_facts(|it| it.steps[1].from = Some(command_ms * NS_PER_MS));
        assert_eq!(fixture.report().outcome, expected, "{step} {history}");
    }
}

#[test]
fn a_weaker_read_exempts_only_itself() {
    for (stale_ms, expected) in [(60, AsExpected), (80, Violation)] {
        let history = format!("{CORRECT}p2 r x=1 [{stale_ms}..{}]", stale_ms + 10);
        let fixture = with_command("read: {key: x, level: one}", &history).with_facts(|facts| {
            facts.steps[2].from = Some(55 * NS_PER_MS);
            facts.steps[2].to = Some(75 * NS_PER_MS);
        });
        assert_eq!(fixture.report().outcome, expected, "{stale_ms}");
    }
}
