//! Faults that are never healed, together with repairs, hints, zones, edited plans and shrinking.

use hearsay_tests::{ProcessOutput, TestDirectory};

const CAMPAIGN: &str = "phases: {warmup: 1s, faults: 3s, healed: 1s}\nfaults: {between: 300ms, \
                        kinds: [partition: {shapes: isolate-one, for: 1s}], lasting: [crash: {nodes: one}]}";

fn simulate(directory: &TestDirectory, keys: &str) -> ProcessOutput {
    directory.file("campaign.yaml", &format!("campaign: lasting\n{keys}\n"));
    directory.run_line("run campaign.yaml --sim --seed 1")
}

#[test]
fn the_steps_around_a_loss_need_only_the_remaining_nodes() {
    let restore = "backup: n1, repeat: {times: 5, steps: [write: x$i]}, restore: {target: n1, for: 1s}, repair: n1";
    let crash = "crash: {target: n3, for: forever}";
    for (cluster, steps) in [
        ("nodes: 4, sloppy: true", format!("{restore}, wait: converged, {crash}")),
        ("nodes: 4, sloppy: true", format!("write: x, {crash}, wait: 3s, repair: n1, wait: recovered")),
        ("nodes: 3", format!("write: x, {crash}, repair: n1, wait: recovered")),
        ("nodes: 3, hints: coordinator", format!("write: x, {crash}, wait: 3s, write: x, wait: converged")),
    ] {
        let keys = format!("cluster: {{{cluster}}}\nsteps: [{steps}]\nexpect: {{convergence: holds, recovery: holds}}");
        simulate(&TestDirectory::new(), &keys).expect_code(0);
    }
}

#[test]
fn a_key_that_steps_only_inspect_loses_a_replica_too() {
    let keys = "cluster: {nodes: 3}\npreload: {keys: 10}\nexpect: {convergence: holds}\nsteps: [write: x, \
                read-local: {key: hearsay-0000007, via: n2}, crash: {target: n3, for: forever}]";
    simulate(&TestDirectory::new(), keys).expect_code(0);
}

#[test]
fn the_clients_of_a_lost_node_stay_in_its_zone() {
    let directory = TestDirectory::new();
    let keys = "cluster: {nodes: 6}\nworkload: {register: {read_level: local-quorum, write_level: local-quorum}}\n\
                zones: {names: [east, west], replication: 3, nodes: {east: [n1, n2, n3], west: [n4, n5, n6]}, \
                clients: [east]}\nphases: {warmup: 1s, faults: 1s, healed: 2s}\n\
                faults: {lasting: [crash: {target: n1, nodes: one}]}";
    simulate(&directory, keys).expect_code(0);

    let case = hearsay::store::load_case(&directory.latest()).unwrap();
    let healed = case.phases.iter().find(|phase| phase.name == "healed").unwrap();
    let late = case.history.operations.iter().filter(|it| (healed.from..healed.to).contains(&it.invoked));
    let nodes = std::collections::BTreeSet::from_iter(late.filter_map(|it| it.node.as_deref()));
    assert_eq!(nodes, ["n2", "n3"].into());
}

#[test]
fn a_run_that_skips_the_fault_is_unknown() {
    let directory = TestDirectory::new();
    simulate(&directory, &format!("cluster: {{nodes: 3}}\nworkload: {{register: {{}}}}\n{CAMPAIGN}")).expect_code(0);
    let plan = directory.read("store/latest/plan.yaml");
    directory.file("edited.yaml", &plan.replace("write_level: quorum", "write_level: all"));
    directory.run_line("run --sim --plan edited.yaml").expect_code(2).expect_output("was not tested");
}

#[test]
fn a_failure_that_does_not_need_the_fault_shrinks_without_it() {
    hearsay_tests::run_as_computation();
    let directory = TestDirectory::new();
    let keys = "cluster: {nodes: 3, read_repair: none}\nexpect: {linearizable: holds}\n\
                workload: {register: {keys: 2, clients: 3, rate: 50, read_level: one, write_level: one}}";
    simulate(&directory, &format!("{keys}\n{CAMPAIGN}")).expect_code(1);
    directory.run_line("shrink store/latest --jobs 1 --budget 10m").expect_code(0);
    assert!(!directory.read("store/latest/shrunk/scenario.yaml").contains("forever"));
}
