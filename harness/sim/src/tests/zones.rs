//! Campaigns with zones: their latencies, faults, routes and guarantees.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_report::render;

use crate::{Settings, simulate};

const LOCAL: &str = "read_level: local-quorum, write_level: local-quorum";
const OUTAGE: &str = "kinds: [crash: {target: east, nodes: all, for: 6s}]";

fn text(nodes: u16, zones: &str, load: &str, faults: &str) -> String {
    format!(
        "campaign: zones\ncluster: {{nodes: {nodes}}}\nzones: {{names: [east, west, north], {zones}}}\n\
         workload: {{register: {{clients: 12, rate: 60, {load}}}}}\n\
         phases: {{warmup: 2s, faults: 8s, healed: 3s}}\nfaults: {{between: 500ms, {faults}}}\n"
    )
}

fn plan(nodes: u16, zones: &str, load: &str, faults: &str) -> Plan {
    let campaign = campaign::parse("zones.yaml", &text(nodes, zones, load, faults));
    make_plan(&campaign.unwrap_or_else(|error| panic!("{error}")), 1)
}

#[track_caller]
fn passes(plan: &Plan) -> RunReport {
    let report = simulate(plan, Settings::default()).build_report(plan, String::new(), String::new());
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
    report
}

#[test]
fn operations_take_the_round_trips_of_their_level_and_of_a_failover() {
    let zones = "replication: 1, clients: east, failover: 0s, \
                 latency: {east: {west: 40ms, north: 10ms}, north: {west: 5ms, east: 20ms}}";
    for (level, phase, round_trip_ms) in
        [("local-quorum", 0, 0.0), ("quorum", 0, 30.0), ("each-quorum", 0, 80.0), ("local-quorum", 1, 30.0)]
    {
        let mut plan = plan(3, zones, &format!("mix: {{write: 1}}, write_level: {level}"), OUTAGE);
        plan.expect.retain(|model, _| model == "convergence");
        let median_ms = passes(&plan).operations[phase].p50_ms;
        assert!((round_trip_ms..round_trip_ms + 5.0).contains(&median_ms), "{level}, phase {phase}: {median_ms}");
    }
}

#[test]
fn local_reads_go_back_in_time_only_after_a_failover() {
    let mut plan = make_plan(&campaign::load("zone-failover").unwrap(), 1);
    assert!(passes(&plan).notes.concat().contains("operations from east to west"));

    plan.zones.failover_ms = None;
    let report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
    let reads = report.verdicts.iter().find(|judged| judged.verdict.checker == "monotonic-reads").unwrap();
    assert_eq!(reads.verdict.judgement, Judgement::Holds);
}

#[test]
fn clients_leave_a_zone_only_if_they_cannot_use_any_of_its_nodes() {
    for (fault, nodes, moves) in [
        ("partition: {target: east,", "west (n2 n5) north (n3 n6)", false),
        ("partition: {target: west, from: north, shapes: one-way,", "west (n2 n5) > north (n3 n6)", false),
        ("links: {target: east, from: north, latency: 50ms,", "east (n1 n4) | north (n3 n6)", false),
        ("crash: {target: east, nodes: one,", "east (n", false),
        ("pause: {target: west, nodes: all,", "west (n2 n5)", true),
        ("partition: {target: east, shapes: clients,", "east (n1 n4) | clients", true),
    ] {
        let report = passes(&plan(6, "replication: 1, failover: 100ms", LOCAL, &format!("kinds: [{fault} for: 5s}}]")));
        assert!(report.faults[0].nodes.contains(nodes), "{fault} {}", report.faults[0].nodes);
        assert_eq!(report.notes.concat().contains("failover moved"), moves, "{fault}");
        assert_eq!(report.notes.iter().any(|note| note.contains("no client failed over")), !moves, "{fault}");
    }
}

#[test]
fn clients_do_not_notice_an_outage_that_is_shorter_than_the_failover_time() {
    let report = passes(&plan(3, "replication: 1, failover: 3s", LOCAL, &OUTAGE.replace("6s", "2s")));
    assert!(report.notes.concat().contains("no client failed over"), "{:?}", report.notes);
}

#[test]
fn clients_stay_in_their_zones_in_a_large_cluster_whose_ring_changes() {
    let faults = "spares: 2, kinds: [join: {for: 1s}, retire: {for: 1s}, replace: {for: 1s, quiet: 0s}]";
    let plan = plan(30, "replication: 3, latency: 10ms", &format!("{LOCAL}, sticky: 4"), faults);
    let mut used: BTreeMap<u32, BTreeSet<_>> = BTreeMap::new();
    for operation in &plan.operations {
        used.entry(operation.client).or_default().extend(plan.zones.index_of(operation.node));
    }
    assert_eq!(used, (0..12).map(|client| (client, [client as usize % 3].into())).collect());
    assert_eq!(Plan::from_yaml("plan.yaml".as_ref(), &plan.to_yaml()).unwrap(), plan);
    passes(&plan);
}

#[test]
fn a_fault_on_a_zone_includes_the_nodes_that_joined_it() {
    for (fault, nodes) in
        [("crash: {nodes: all,", "east (n1 n4 n7)"), ("partition: {from: west,", "east (n1 n4 n7) | west (n2 n5)")]
    {
        let faults = format!("spares: 1, kinds: [join: {{for: 1s}}, {fault} target: east, for: 1s}}]");
        let report = passes(&plan(6, "replication: 2", LOCAL, &faults));
        assert_eq!(report.faults.last().unwrap().nodes, nodes);
    }
}

#[test]
fn a_campaign_with_invalid_zones_is_refused() {
    for (zones, load, fault, message) in [
        ("", LOCAL, "target: east", "needs `zones.replication`"),
        ("replication: 3", "", "target: east", "number of initial members is 2"),
        ("replication: 4", "", "target: east", "more than 9 replicas"),
        ("replication: {east: 1}", "", "target: east", "no entry for west"),
        ("latency: {east: {west: 5ms}}", "", "target: east", "no entry for east and north"),
        ("latency: {east: {wets: 5ms}}", "", "target: east", "unknown zone `wets`"),
        ("nodes: {east: all, west: n2}", "", "target: east", "n2 is in two zones"),
        ("nodes: {east: n1}", "", "target: east", "n2 is in no zone"),
        ("nodes: {east: all}", "", "target: east", "west has no node"),
        ("near_neighbors: 2", "", "target: east", "hyparview"),
        ("", "", "target: east, from: n4", "two separate groups"),
        ("", "", "shapes: bridge, from: west", "two separate groups"),
        ("", "", "target: zone, from: [n1, n2, n3]", "no zone is separate"),
        ("", "", "target: [zone, n1]", "part of a list"),
    ] {
        let text = text(6, zones, load, &format!("kinds: [partition: {{{fault}, for: 1s}}]"));
        let error = campaign::parse("zones.yaml", &text).expect_err(message).to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_swarm_does_not_take_a_level_of_zones_for_a_count() {
    let text = text(6, "", "read_level: local-one", OUTAGE) + "swarm: {replication: [3, 5]}\n";
    let error = campaign::parse("zones.yaml", &text).unwrap_err().to_string();
    assert!(error.contains("needs `zones.replication`"), "{error}");
}
