//! Tests of faults that wait for an event.

use hearsay_core::NodeId;
use hearsay_faults::Step;
use hearsay_plan::internal::{Plan, make_plan};
use hearsay_plan::{Wait, campaign};

use super::toy::Toy;
use super::{MILLISECOND, problems};
use crate::report::ProblemKind;

fn plan(keys: &str) -> Plan {
    let text = format!(
        "campaign: toy\nsubject: etcd\nphases: {{warmup: 1s, faults: 30s, healed: 1s}}\n\
         workload: {{register: {{keys: 1, clients: 1, rate: 1}}}}\n\
         faults: {{between: 1s, kinds: [crash: {{nodes: one, for: 2s, weight: 0, {keys}}}]}}\n"
    );
    make_plan(&campaign::internal::parse("toy", &text).unwrap_or_else(|errors| panic!("{errors}")), 1)
}

#[test]
fn a_response_from_a_slow_start_does_not_prove_a_later_recovery() {
    let outcome = Toy { never_heals: true, startup: 600_000 * MILLISECOND, ..Toy::default() }.run(&plan("at_least: 1"));
    assert!(outcome.faults[0].bit && !outcome.faults[0].healed, "{:?}", outcome.faults);
}

#[test]
fn a_fault_moves_to_its_event_and_delays_the_later_faults() {
    let plan = plan("at_least: 2, when: {log: ready}");
    for node in [1, 2, 3].map(NodeId) {
        let outcome = Toy { fires: Some((node, 300 * MILLISECOND)), ..Toy::default() }.run(&plan);
        assert_eq!((problems(&outcome), outcome.faults.len()), (vec![], 2));

        for ((fault, planned), delay_ms) in outcome.faults.iter().zip(&plan.faults).zip([300, 600]) {
            assert_eq!(fault.nodes, node.to_string());
            assert_eq!(fault.to, Some((planned.until_ms() + delay_ms) * MILLISECOND));
        }
    }
}

#[test]
fn a_trigger_is_armed_before_the_restart_and_is_untested_if_it_never_fires() {
    let toy = Toy::default();
    let outcome = toy.run(&plan("when: {log: ready, provoke: restart-all}"));

    assert_eq!(*toy.down_when_armed.borrow(), [3]);
    assert_eq!(problems(&outcome), [ProblemKind::FaultDidNotBite], "the provoking crash does not count");
    assert!(outcome.faults[1].is_unfired());
}

#[test]
fn a_change_of_leader_is_provoked_and_affects_the_successor() {
    let outcome = Toy::default().run(&plan("at_least: 4, when: {leader: change}"));
    assert_eq!(Vec::from_iter(outcome.faults.iter().map(|fault| &fault.nodes)), ["n3", "n2"].repeat(4));

    let outcome = Toy::default().run(&plan("when: {leader: change, provoke: none}"));
    assert_eq!(problems(&outcome), [ProblemKind::FaultDidNotBite]);
}

#[test]
fn an_interruption_ends_the_wait() {
    let toy = Toy { ended_at: Some(4_000 * MILLISECOND), ..Toy::default() };
    toy.run(&plan("when: {log: ready, provoke: failover}"));
    assert_eq!((Some(toy.now.get()), toy.killed.borrow().len(), toy.down.borrow().len()), (toy.ended_at, 1, 0));
}

#[test]
fn a_paced_plan_waits_for_writes_and_ends_with_its_last_fault() {
    let mut plan = plan("at_least: 1");
    plan.waits.push(Wait::new("f1".to_owned(), Step::Inject, 500));

    let toy = Toy::default();
    assert_eq!(problems(&toy.run(&plan)), []);
    assert_eq!(toy.now.get() / MILLISECOND, plan.faults[0].until_ms() + 500 + plan.phases.healed_ms);
}

#[test]
fn skipped_faults_do_not_delay_the_healed_phase() {
    let plan = plan("at_least: 9, when: {log: ready}");
    let outcome = Toy { fires: Some((NodeId(1), 5_000 * MILLISECOND)), ..Toy::default() }.run(&plan);

    assert!(outcome.faults[8].left_out && problems(&outcome).is_empty(), "{outcome:?}");
    assert_eq!((outcome.phases[2].name.as_str(), outcome.phases[2].from / MILLISECOND), ("healed", 31_000));
}

#[test]
fn a_trigger_that_fired_does_not_excuse_another_entry() {
    let plan = plan("when: {log: ready}}, crash: {nodes: one, for: 2s, weight: 0, when: {log: ready, within: 1ms}");
    let outcome = Toy { fires: Some((NodeId(1), 5 * MILLISECOND)), ..Toy::default() }.run(&plan);
    assert_eq!(problems(&outcome), [ProblemKind::FaultDidNotBite]);
}
