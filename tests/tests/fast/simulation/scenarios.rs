//! Tests scenarios in the simulator.

use hearsay_tests::TestDirectory;
use hearsay_tests::scenarios::run;

const OWN: &str = "cluster: {nodes: 3}\nexpect: {linearizable: holds}";

#[test]
fn each_textbook_anomaly_occurs_unless_its_setting_prevents_it() {
    let place = TestDirectory::new();
    for (name, model, settings) in [
        ("read-goes-back", "monotonic-reads", "read_repair=blocking"),
        ("sloppy-stale-read", "linearizable", "sloppy=false"),
        ("sloppy-stale-read", "linearizable", "read_primaries=quorum --set write_primaries=quorum"),
        ("unreadable-hint", "linearizable", "write_level=one"),
        ("zombie-value", "linearizable", "tombstone_grace=10d"),
        ("zombie-value", "linearizable", "tombstone_expiry=guarded"),
    ] {
        let command = format!("run {name} --sim --seed 1 --seeds 10");
        place.run_line(&command).expect_code(0);
        place.run_line(&format!("{command} --set {settings} --set expect.{model}=holds")).expect_code(0);
    }
}

#[test]
fn a_step_without_its_effect_is_never_a_pass() {
    let place = TestDirectory::new();
    let without_repair = "cluster: {nodes: 3, merkle_interval: 0s}\nexpect: {linearizable: any, steps: any}";
    for (steps, rest, message) in [
        ("write: x ; partition: n1 ; write: x ; read: x", OWN, "Step 3 (line 5)"),
        ("write: x ; write: {key: x, outcome: error} ; read: x", OWN, "it had to fail"),
        ("write: x ; read: x ; wait: {log: never, within: 1s}", OWN, "no such line"),
        ("crash: n3 ; write: x ; heal ; wait: {until: converged, within: 3s}", without_repair, "n3 had nothing for x"),
        ("write: x ; read: x ; crash: n1 ; read: x ; join", OWN, "it failed at n1"),
        ("write: x ; read: x ; crash: all ; wait: converged", OWN, "fewer than two nodes"),
        ("write: x ; read: x ; partition: n1 ; repair: n1", OWN, "could reach no peer"),
        // The expected violation is missing only because the scenario did not take place.
        ("write: x ; read: x ; crash: n1 ; read: x", "cluster: {nodes: 3}\nexpect: {linearizable: violated}", "Step 4"),
        // A wrong result says nothing if the situation is not the intended one.
        ("write: {key: x, outcome: error, wait: false} ; read: {key: x, returns: 9}", OWN, "it had to fail"),
    ] {
        run(&place, steps, rest, "--sim").expect_code(2).expect_output(message);
        place.run_line("check store/latest").expect_code(2);
    }
}

#[test]
fn a_model_passes_only_if_a_read_could_have_violated_it() {
    let place = TestDirectory::new();
    let steps = "write: x ; power-cut: {target: all, for: 1s} ; read: {key: x, client: other}";
    run(&place, steps, OWN, "--sim").expect_code(0);
    run(&place, steps, &OWN.replace("linearizable", "read-your-writes"), "--sim").expect_code(2);
    run(&place, "read: x", OWN, "--sim").expect_code(2);
}

#[test]
fn consecutive_steps_of_two_clients_are_not_concurrent() {
    let steps = "write: {key: x, level: all} ; partition: n1 ; write: {key: x, via: n2, client: a} ; \
                 read: {key: x, via: n1, level: one, client: b}";
    run(&TestDirectory::new(), steps, OWN, "--sim").expect_code(1).expect_output("via n2, op 4 via n1");
}

#[test]
fn a_wrong_result_violates_the_steps() {
    let place = TestDirectory::new();
    let steps = "write: {key: x, value: 1, level: all} ; partition: n1 ; write: {key: x, value: 2, via: n2}";
    let read = |keys: &str| run(&place, &format!("{steps} ; {keys}"), "cluster: {nodes: 3}", "--sim");
    read("read: {key: x, level: one, returns: 2}").expect_code(1).expect_output("n1 returned 1");
    read("read: {key: x, via: n3, returns: 2}").expect_code(0);
    read("heal: {wait: false} ; read: {key: x, level: one, returns: 2, within: 30s}").expect_code(0);
}

#[test]
fn a_workload_runs_only_between_its_steps() {
    let place = TestDirectory::new();
    let steps = "wait: 2s ; workload: start ; wait: {operations: 300} ; join ; retire: n1 ; crash: {target: n2, for: 1s} ; \
                 workload: stop ; wait: 5s ; write: {key: x, via: n4} ; wait: converged";
    let report = run(&place, steps, OWN, "--sim --json").expect_code(0).json();
    let time = |step: usize, end: &str| report["steps"][step][end].as_u64().unwrap();

    let case = hearsay::store::load_case(&place.latest()).unwrap();
    let count = |from, to| case.history.operations.iter().filter(|it| (from..to).contains(&it.invoked)).count();
    assert_eq!((count(0, time(1, "from")), count(time(8, "to"), time(9, "to"))), (0, 0));
    assert!(count(time(2, "from"), time(2, "to")) >= 290, "{report}");
}

#[test]
fn a_failed_campaign_lists_its_keys_and_shrinks_to_a_scenario() {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    place.run_line("run stale-reads --sim --seed 4").expect_code(0).expect_output("The clients sent op");
    let listed = place.run_line("check store/latest --model monotonic-reads --list-keys");
    listed.expect_output("Keys that violate monotonic-reads (10)");

    let shrunk =
        place.run_line("shrink store/latest --model monotonic-reads --budget 10m --json").expect_code(0).json();
    let scenario = &shrunk["scenario"];
    assert!(scenario["steps"].as_u64() <= Some(12) && scenario["reproduced"].as_u64() >= Some(10), "{shrunk}");
    let file = scenario["file"].as_str().unwrap();
    let batch = place.run_line(&format!("run {file} --sim --seed 1 --seeds 20 --json")).json();
    assert_eq!(batch["by_outcome"]["as-expected"], scenario["reproduced"], "{batch}");
}

#[test]
fn a_scenario_must_meet_its_success_rate() {
    let place = TestDirectory::new();
    let rest = "cluster: {nodes: 3}\nworkload: {register: {success_in_faults: 50%}}\nexpect: {convergence: holds}";
    for (fault, code) in [("clock: {offset: 10ms,", 0), ("crash: {", 1)] {
        let steps = format!("workload: start ; wait: 10s ; {fault} target: [n1, n2], for: 4s}} ; wait: 10s");
        run(&place, &steps, rest, "--sim").expect_code(code).expect_output("availability");
        place.run_line("check store/latest").expect_code(code);
    }
}

#[test]
fn neither_rare_operations_nor_few_operations_hide_an_outage() {
    let place = TestDirectory::new();
    let outage = "workload: start ; wait: 3s ; crash: {target: [n1, n2, n3], for: 2s} ; wait: 30s";
    let idle = "workload: start ; wait: 3s ; workload: stop ; crash: {target: n1, for: 2s}";
    for (steps, settings, code) in
        [(outage, "mix: {read: 60, write: 39, delete: 1}", 1), (outage, "rate: 5", 1), (idle, "rate: 50", 2)]
    {
        let rest = format!("cluster: {{nodes: 3}}\nworkload: {{register: {{success_in_faults: 80%, {settings}}}}}");
        run(&place, steps, &rest, "--sim").expect_code(code).expect_output("availability");
    }
}

#[test]
fn an_unreached_join_hides_no_divergence() {
    let rest =
        "cluster: {nodes: 4, replication: 4, merkle_interval: 0s, read_repair: none}\nexpect: {convergence: holds}";
    let steps = "write: x ; partition: n3 ; wait: 10s ; write: x ; wait: 10s ; heal ; wait: converged ; join";
    run(&TestDirectory::new(), steps, rest, "--sim").expect_code(3);
}

#[test]
fn a_connection_from_before_a_restart_does_not_decide_a_step() {
    let place = TestDirectory::new();
    for fault in ["crash", "power-cut", "address-change"] {
        let steps = format!("write: x ; {fault}: n1 ; heal ; write: x ; read: {{key: x, returns: ['2']}}");
        run(&place, &steps, OWN, "--sim --seeds 5").expect_code(0);
    }
}

#[test]
fn an_outcome_can_be_an_assertion() {
    let place = TestDirectory::new();
    for (fault, write, code) in [
        ("partition: n1", "outcome: unacknowledged", 0),
        ("partition: n1", "outcome: refused", 0),
        ("partition: n1", "outcome: refused, level: one", 1),
        ("partition: n1", "outcome: unacknowledged, level: one", 1),
        ("partition: n1", "outcome: accepted", 1),
        ("partition: n2", "outcome: accepted", 0),
        // These requests reach no server.
        ("crash: n1", "outcome: refused", 2),
        ("crash: n1", "outcome: accepted", 2),
        ("crash: n1", "outcome: error", 2),
        ("partition: {target: n1, shapes: clients}", "outcome: unacknowledged", 2),
        ("pause: n1", "outcome: accepted", 2),
    ] {
        let steps = format!("write: x ; {fault} ; wait: 10s ; write: {{key: x, {write}}}");
        run(&place, &steps, "cluster: {nodes: 3}\nexpect: {steps: holds}", "--sim").expect_code(code);
    }
}

#[test]
fn a_heal_ends_a_fault_only_for_its_nodes() {
    let place = TestDirectory::new();
    for fault in ["crash", "power-cut", "leave", "pause"] {
        let steps = format!(
            "write: x ; {fault}: [n1, n2] ; heal: n1 ; view: {{via: n1, returns: [n1, n3], within: 30s}} ; write: x ; \
             wait: 5s ; view: {{via: n3, returns: [n1, n3]}} ; heal: n2 ; read: {{key: x, via: n2, returns: 2}}"
        );
        run(&place, &steps, OWN, "--sim").expect_code(0);
    }
}

#[test]
fn a_node_that_is_down_can_lose_its_disk_or_its_place() {
    let place = TestDirectory::new();
    for fault in ["wipe: {target: n2, for: 1s}", "replace: n2", "replace-and-return: n2"] {
        let steps =
            format!("write: x ; crash: n2 ; write: x ; {fault} ; heal ; read: {{key: x, level: all, returns: 2}}");
        run(&place, &steps, OWN, "--sim").expect_code(0);
    }
}

#[test]
fn a_replaced_node_finds_a_successor_that_is_slow_or_has_moved() {
    let place = TestDirectory::new();
    let rest = "preload: {keys: 500, value_bytes: 1000}\nphases: {converge_within: 5m}\nexpect: {convergence: holds}";
    let moved = "write: x ; replace-and-return: n4 ; address-change: n5 ; heal: replace-and-return ; heal";
    run(&place, moved, &format!("cluster: {{nodes: 4}}\n{rest}"), "--sim").expect_code(0);
    let slow = format!("cluster: {{nodes: 4, merkle_bytes_per_s: 20000}}\n{rest}");
    run(&place, "write: x ; replace-and-return: n4 ; heal", &slow, "--sim").expect_code(0);
}

#[test]
fn steps_read_preloaded_keys_and_single_replicas() {
    let place = TestDirectory::new();
    let rest = "cluster: {nodes: 3}\npreload: {keys: 50}\nexpect: {linearizable: holds, convergence: holds}";
    let key = "key: hearsay-0000007";
    let steps = format!("read: {{{key}, returns: preloaded}} ; partition: n1 ; write: {{{key}, via: n2}} ; wait: 1s");
    let read = |last: &str| run(&place, &format!("{steps} ; {last}"), rest, "--sim");
    read(&format!("read-local: {{{key}, via: n1, returns: preloaded}}")).expect_code(0);
    read(&format!("read-local: {{{key}, via: n1, returns: 1}}")).expect_code(1);
    read(&format!("read: {{{key}, via: n1, level: one}}")).expect_code(1).expect_output("linearizable");
}

#[test]
fn a_stalled_disk_holds_a_write_until_the_heal() {
    let steps = "slow-disk: {target: n1, sync: 10m} ; write: {key: x, level: all, outcome: unacknowledged} ; heal ; \
                 write: {key: x, level: all, outcome: accepted} ; read: x";
    run(&TestDirectory::new(), steps, OWN, "--sim").expect_code(0);
}
