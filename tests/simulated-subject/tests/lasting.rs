//! The faults that are never healed.

use hearsay_engine::exit::Outcome::{AsExpected, NotConverged, Unknown};
use hearsay_simulated_subject::{Bug, Case, DataType, Design, Run};
use hearsay_workloads::stream;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use crate::cases::{Expect, run, storing, with_bug};

const LOAD: &str = "workload: {register: {keys: 9, clients: 3, rate: 60, key_life: 1s}}";

fn with_leader() -> Case {
    Case { design: Design::with_leader(), ..Case::default() }
}

fn run_lasting(case: &Case, fault: &str) -> Run {
    let faults = format!("between: 500ms, kinds: [partition: {{target: n1, for: 2s}}], lasting: [{fault}]");
    run(case, &format!("{LOAD}\nphases: {{warmup: 2s, faults: 4s, healed: 2s}}\nfaults: {{{faults}}}"))
}

#[test]
fn the_remaining_nodes_must_take_over_from_the_leader() {
    for fault in ["crash: {nodes: one, target: leader}", "partition: {shapes: isolate-one, target: leader}"] {
        run_lasting(&with_leader(), fault).expect(AsExpected).expect_text("never; the run continues without n3");
        let broken = run_lasting(&with_bug(Bug::NeverFailsOver, with_leader()), fault);
        broken.expect(NotConverged).expect_text("left the cluster without n3").expect_text("no-service");
    }
}

#[test]
fn the_end_of_a_broken_link_that_keeps_working_remains() {
    for (link, lost) in [("target: n3, from: n1", "n1"), ("target: n2, from: n3", "n2")] {
        let run = run_lasting(&with_leader(), &format!("partition: {{{link}}}"));
        run.expect(AsExpected).expect_text(&format!("continues without {lost}"));
    }
}

#[test]
fn only_the_last_writes_may_vanish_with_their_node() {
    let campaign = format!(
        "{LOAD}\nphases: {{warmup: 2s, faults: 4s, healed: 2s}}\nexpect: {{convergence: holds}}\nfaults: {{between: \
         500ms, kinds: [partition: {{target: n1, for: 3s}}], lasting: [partition: {{target: n2}}]}}"
    );
    for seed in 1..=5 {
        let case = Case { seed, ..Case::default() };
        run(&case, &campaign).expect(AsExpected);
        run(&with_bug(Bug::NoAntiEntropy, case), &campaign).expect(NotConverged);
    }
}

#[test]
fn a_step_can_last_forever() {
    let steps = "steps: [write: x, crash: {target: leader, for: forever}, wait: leader, read: {key: x, returns: 1}]";
    run(&with_leader(), steps).expect(AsExpected).expect_text("continues without n3");
}

#[test]
fn the_times_count_from_the_start_of_the_fault_and_ignore_the_lost_node() {
    let rest = "phases: {warmup: 2s, faults: 1s, healed: 4s}\nlimits: {time_to_agreement: 1500ms}";
    let campaign = |target| format!("{LOAD}\n{rest}\nfaults: {{between: 500ms, lasting: [partition: {{{target}}}]}}");
    run(&Case::default(), &campaign("target: n2")).expect(AsExpected);
    run(&Case::default(), &campaign("target: n1, from: n2")).expect(AsExpected);

    // An election takes half a second.
    let times = run(&with_leader(), &campaign("target: leader")).report.recoveries.remove(0);
    assert!(times.service.is_some_and(|time| time.reached && time.ms >= 500), "{times}");
}

#[test]
fn a_final_read_that_a_lost_replica_can_have_answered_proves_no_violation() {
    // No other replica reaches n1 for some keys, and n4 and n5 read those keys from n1.
    let five = Case { design: Design { nodes: 5, write_copies: 2, ..Design::default() }, ..Case::default() };
    for (data_type, model) in [
        (DataType::Register, "convergence"),
        (DataType::Set, "eventual"),
        (DataType::Set, "set"),
        (DataType::Set, "set-full"),
        (DataType::Counter, "eventual"),
    ] {
        let (case, workload) = storing(data_type, five);
        let campaign = format!(
            "workload: {{{workload}: {{keys: 10, clients: 5, rate: 100}}}}\nexpect: {{{model}: holds}}\n\
             phases: {{warmup: 2s, faults: 4s, healed: 3s, converge_within: 5s}}\nfaults: {{between: 500ms, \
             kinds: [partition: {{target: n3, for: 3s}}], lasting: [partition: {{target: n1, from: [n2, n3]}}]}}"
        );
        run(&case, &campaign).expect(Unknown).expect_text("through n4 n5 may have come from a lost node");
        let broken = run(&with_bug(Bug::NoAntiEntropy, case), &campaign);
        assert!(matches!(broken.report.exit_code, 1 | 3), "{}", broken.text());
    }
}

#[test]
fn no_partial_partition_makes_a_correct_store_violate_a_model() {
    let models = [
        (DataType::Register, "convergence"),
        (DataType::Set, "eventual"),
        (DataType::Set, "set"),
        (DataType::Set, "set-full"),
        (DataType::Counter, "eventual"),
    ];
    for seed in 1..=hearsay_soak::seeds(50) {
        let random = &mut stream(seed, "lasting-links", 0);
        let &(data_type, model) = models.choose(random).unwrap();
        let design = Design { nodes: 5, write_copies: 2, ..Design::default() };
        let (case, workload) = storing(data_type, Case { seed, design, ..Case::default() });
        let mut nodes = ["n1", "n2", "n3", "n4", "n5"];
        nodes.shuffle(random);
        let peers = nodes[1..=random.random_range(1..=3)].join(", ");
        let campaign = format!(
            "workload: {{{workload}: {{keys: 10, clients: 5, rate: 100}}}}\nexpect: {{{model}: holds}}\n\
             phases: {{warmup: 2s, faults: 4s, healed: 3s, converge_within: 5s}}\nfaults: {{between: 500ms, \
             kinds: [partition: {{target: {}, for: 3s}}], lasting: [partition: {{target: {}, from: [{peers}]}}]}}",
            nodes[4], nodes[0]
        );
        let run = run(&case, &campaign);
        assert!(matches!(run.report.outcome, AsExpected | Unknown), "seed {seed}: {campaign}\n{}", run.text());
    }
}
