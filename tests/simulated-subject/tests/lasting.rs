//! The faults that are never healed.

use hearsay_engine::exit::Outcome::{AsExpected, NotConverged, Unknown, Violation};
use hearsay_simulated_subject::{Bug, Case, DataType, Design, Run, Timing};
use hearsay_workloads::stream;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use crate::cases::{Expect, run, seconds, storing, with_bug, with_timing};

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

/// n1 and n2 lose their link. The store pushes a write only once, so only anti-entropy can relay it through n3.
const BROKEN_LINK: &str = "steps: [write: x, partition: {target: n1, from: n2, for: forever}, wait: 20s, \
                           write: {key: x, via: n1}, wait: 20s]\nexpect: {convergence: holds}";

#[test]
fn a_half_connected_node_must_get_the_writes_while_it_serves() {
    run(&Case::default(), BROKEN_LINK).expect(AsExpected).expect_text("the run still judges n2");
    run(&with_bug(Bug::NoAntiEntropy, Case::default()), BROKEN_LINK).expect(NotConverged).expect_text("n2 has 1");

    // A node without any link cannot get them.
    let isolated = BROKEN_LINK.replace("target: n1, from: n2", "target: n2");
    run(&with_bug(Bug::NoAntiEntropy, Case::default()), &isolated).expect(AsExpected);
}

#[test]
fn a_set_that_a_half_connected_node_lacks_is_no_pass() {
    let (case, _) = storing(DataType::Set, Case::default());
    let steps = "workload: {set: {}}\nexpect: {eventual: holds}\nsteps: [add: x, \
                 partition: {target: n1, from: n2, for: forever}, add: {key: x, via: n1}]";
    run(&case, steps).expect(AsExpected);
    let broken = run(&with_bug(Bug::NoAntiEntropy, case), steps);
    assert!(matches!(broken.report.outcome, Unknown | NotConverged), "{}", broken.text());
}

#[test]
fn a_half_connected_node_is_judged_only_while_it_serves() {
    let refusing = |from, to| with_timing(Timing { refusal: Some((seconds(from), seconds(to))), ..Timing::default() });
    // The node gives up before the write, after it, or during the last polls.
    for from in [2, 15, 35, 55] {
        let case = with_bug(Bug::NoAntiEntropy, refusing(from, 1_000));
        run(&case, BROKEN_LINK).expect(AsExpected);
    }
    let returning = with_bug(Bug::NoAntiEntropy, refusing(2, 35));
    run(&returning, BROKEN_LINK).expect(NotConverged).expect_text("n2 served clients again");

    let campaign = format!(
        "{LOAD}\nphases: {{warmup: 2s, faults: 1s, healed: 15s}}\nexpect: {{convergence: holds, recovery: holds}}\n\
         faults: {{lasting: [partition: {{target: n1, from: n2}}]}}"
    );
    run(&refusing(15, 1_000), &campaign).expect(AsExpected).expect_text("n2 had stopped serving clients");
}

#[test]
fn a_node_without_a_leader_must_not_serve_stale_reads() {
    for fault in ["target: n1", "target: n1, from: n3"] {
        let steps = format!(
            "steps: [write: x, partition: {{{fault}, for: forever}}, write: {{key: x, via: n3}}, \
             read: {{key: x, via: n3}}]\nexpect: {{linearizable: holds}}"
        );
        run(&with_leader(), &steps).expect(AsExpected);

        // The wait for the replicas would let the relayed write reach n1 before its final read.
        let broken = with_bug(Bug::ReadsWithoutLeader, with_leader());
        let mut plan = crate::cases::plan(&broken, &steps);
        plan.expect.retain(|model, _| model == "linearizable" || model == "steps");
        broken.run(&plan).unwrap().expect(Violation);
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
        run(&case, &campaign).expect(Unknown).expect_text("n4 n5 may have come from a lost node");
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
