//! Faults that wait for an event.

use hearsay_core::NodeId;
use hearsay_engine::report::ProblemKind;
use hearsay_faults::Step;
use hearsay_plan::{Plan, Wait};
use hearsay_simulated_subject::{Case, Design, MachineBehavior};

use crate::cases::{self, Expect, LIGHT_LOAD, milliseconds, on_machine, period_ms};

fn with_leader() -> Case {
    Case { design: Design::with_leader(), ..Case::default() }
}

/// Returns a plan whose crashes have these additional keys.
fn plan(keys: &str) -> Plan {
    let campaign = format!(
        "{LIGHT_LOAD}\nphases: {{warmup: 1s, faults: 30s, healed: 1s}}\n\
         faults: {{between: 1s, kinds: [crash: {{nodes: one, for: 2s, weight: 0, {keys}}}]}}"
    );
    cases::plan(&with_leader(), &campaign)
}

fn firing_on(node: u16, delay_ms: u64) -> Case {
    on_machine(MachineBehavior { trigger: Some((NodeId(node), milliseconds(delay_ms))), ..Default::default() })
}

#[test]
fn a_fault_moves_to_its_event_and_delays_the_later_faults() {
    let plan = plan("at_least: 2, when: {log: ready}");
    for node in 1..=3 {
        let run = firing_on(node, 300).run(&plan).unwrap();
        assert_eq!(run.expect_problems(&[]).report.faults.len(), 2);

        for ((fault, planned), delay_ms) in run.report.faults.iter().zip(&plan.faults).zip([300, 600]) {
            assert_eq!(fault.nodes, NodeId(node).to_string());
            assert!(period_ms(fault).end.abs_diff(planned.until_ms() + delay_ms) < 5, "{fault:?}");
        }
    }
}

#[test]
fn a_trigger_is_armed_before_the_restart_and_is_untested_if_it_never_fires() {
    let run = Case::default().run(&plan("when: {log: ready, provoke: restart-all}")).unwrap();
    assert_eq!(run.down_when_armed, [[1, 2, 3].map(NodeId)]);

    // The provoking crash does not count.
    assert!(
        run.expect_problems(&[ProblemKind::FaultDidNotBite]).report.faults[1]
            .bit_evidence
            .starts_with("untested: its trigger")
    );
}

#[test]
fn an_optional_trigger_injects_its_fault_at_the_event_or_at_the_end_of_its_wait() {
    let plan = plan("at_least: 2, when: {log: ready, within: 3s, optional: true}");
    for (case, delay_ms) in [(firing_on(2, 800), 800), (with_leader(), 3_000)] {
        let run = case.run(&plan).unwrap();
        let faults = &run.expect_problems(&[]).report.faults;
        assert!(faults.len() == 2 && faults.iter().all(|fault| fault.bit), "{faults:?}");
        assert!(period_ms(&faults[0]).start.abs_diff(plan.faults[0].at_ms + delay_ms) < 5, "{faults:?}");
        assert!(period_ms(&faults[1]).count() >= 1_990, "{faults:?}");
    }
}

#[test]
fn a_change_of_leader_is_provoked_and_affects_the_successor() {
    let run = with_leader().run(&plan("at_least: 4, when: {leader: change}")).unwrap();
    assert_eq!(Vec::from_iter(run.report.faults.iter().map(|fault| &fault.nodes)), ["n3", "n2"].repeat(4));

    let run = with_leader().run(&plan("when: {leader: change, provoke: none}")).unwrap();
    run.expect_problems(&[ProblemKind::FaultDidNotBite]);
}

#[test]
fn an_interruption_ends_the_wait() {
    let mut case = with_leader();
    case.machine.interrupted_at = Some(milliseconds(4_000));
    let run = case.run(&plan("when: {log: ready, provoke: failover}")).unwrap();

    assert_eq!(period_ms(&run.report.faults[0]).end, 4_000);
    assert!(run.duration < milliseconds(4_010), "{:?}", run.duration);
    assert_eq!(run.down_at_end, []);
}

#[test]
fn a_paced_plan_waits_for_writes_and_ends_with_its_last_fault() {
    let mut plan = plan("at_least: 1");
    plan.waits.push(Wait::new("f1".to_owned(), Step::Inject, 500));
    plan.expect.retain(|model, _| model == "regular");
    let mut case = Case::default();
    // No write succeeds while a node is down, so the wait runs out.
    case.design.write_copies = 3;

    let run = case.run(&plan).unwrap();
    let healed_ms = period_ms(&run.expect_problems(&[]).report.faults[0]).end;
    assert!(healed_ms.abs_diff(plan.faults[0].until_ms() + 500) < 20, "{healed_ms}");
    assert!(run.duration < milliseconds(healed_ms + plan.phases.healed_ms + 200), "{:?}", run.duration);
}

#[test]
fn skipped_faults_do_not_delay_the_healed_phase() {
    let run = firing_on(1, 5_000).run(&plan("at_least: 9, when: {log: ready}")).unwrap();
    assert!(run.expect_problems(&[]).report.faults[8].left_out);

    let healed = &run.report.phases[2];
    assert_eq!((healed.name.as_str(), healed.from / 1_000_000_000), ("healed", 31));
}

#[test]
fn a_kind_of_fault_that_was_always_skipped_is_not_tested() {
    let mut plan = plan("at_least: 9, when: {log: ready}");
    let last = plan.faults.last_mut().unwrap();
    last.fault = crate::nemesis::faults("pause: {nodes: one, for: 2s}", 1).faults.remove(0).fault;
    plan.triggers.remove(&last.id);
    firing_on(1, 5_000).run(&plan).unwrap().expect_problems(&[ProblemKind::FaultDidNotBite]);
}

#[test]
fn a_trigger_that_fired_does_not_excuse_another_entry() {
    let plan = plan("when: {log: ready}}, crash: {nodes: one, for: 2s, weight: 0, when: {log: ready, within: 1ms}");
    firing_on(1, 5).run(&plan).unwrap().expect_problems(&[ProblemKind::FaultDidNotBite]);
}
