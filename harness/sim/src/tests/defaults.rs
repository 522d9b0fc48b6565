//! Campaigns with default settings, at the sizes and with the churn that users choose.

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_plan::{Fault, Plan, campaign, make_plan};
use hearsay_report::render;

use crate::{Settings, simulate};

const REGISTER: &str = "register: {keys: 4, clients: 4, rate: 40}";

pub(super) fn plan(cluster: &str, workload: &str, phase: (u32, &str), seed: u64) -> Plan {
    let (seconds, faults) = phase;
    let expect = if workload.starts_with("broadcast") { "expect: {broadcast: holds, convergence: holds}" } else { "" };
    let text = format!(
        "campaign: defaults\ncluster: {{{cluster}}}\nworkload: {{{workload}}}\n\
         phases: {{warmup: 2s, faults: {seconds}s, healed: 1s}}\nfaults: {{between: 500ms, {faults}}}\n{expect}"
    );
    make_plan(&campaign::parse("defaults.yaml", &text).unwrap_or_else(|error| panic!("{error}")), seed)
}

fn run(plan: &Plan) -> RunReport {
    simulate(plan, Settings::default()).build_report(plan, String::new(), String::new())
}

#[track_caller]
fn passes(plan: &Plan) -> RunReport {
    let report = run(plan);
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
    report
}

#[test]
fn a_large_cluster_converges_within_one_interval() {
    for cluster in ["nodes: 60", "nodes: 30, reconciliation: rateless"] {
        let workload = "register: {keys: 500, mix: {write: 1}, write_level: one}";
        let mut plan = plan(cluster, workload, (4, "kinds: [crash: {nodes: minority, for: 3s}]"), 1);
        plan.expect.retain(|model, _| model == "convergence");
        plan.phases.converge_within_ms = 2_500;
        passes(&plan);
    }
}

#[test]
fn a_node_joins_after_all_initial_members_are_gone() {
    let faults = (17, "spares: 3, kinds: [replace: {for: 5s, at_least: 3}]");
    passes(&plan("nodes: 3", REGISTER, faults, 1));
    for membership in ["full", "hyparview"] {
        passes(&plan(&format!("nodes: 3, dissemination: {{membership: {membership}}}"), "membership: {}", faults, 1));
    }
}

#[test]
fn a_replaced_node_that_returns_exits() {
    for cluster in ["nodes: 3", "nodes: 4, conflict: dcc", "nodes: 14, dissemination: {}"] {
        passes(&plan(cluster, REGISTER, (7, "spares: 1, kinds: [replace-and-return: {for: 6s}]"), 1));
    }
}

#[test]
fn a_node_retires_right_after_its_restart() {
    let mut plan = plan("nodes: 4", REGISTER, (4, "kinds: [crash: {nodes: all, for: 1s}, retire: {for: 1s}]"), 1);
    plan.faults.sort_by_key(|planned| matches!(planned.fault, Fault::Retire { .. }));
    let [crash, retire] = &mut plan.faults[..] else { panic!("{:?}", plan.faults) };
    let Fault::Retire { node, .. } = retire.fault else { panic!("{retire:?}") };
    let Fault::Crash { nodes, .. } = &mut crash.fault else { panic!("{crash:?}") };
    *nodes = vec![node];
    crash.at_ms = 2_500;
    retire.at_ms = 3_501;
    passes(&plan);
}

#[test]
fn a_late_node_lacks_earlier_broadcasts_if_the_exchange_is_off() {
    let cluster = "nodes: 10, dissemination: {protocol: direct, membership: full, exchange_interval: 0s}";
    for (faults, expected) in [
        ("kinds: [crash: {nodes: one, for: 2s}]", Outcome::AsExpected),
        ("spares: 1, kinds: [join: {for: 2s}]", Outcome::AsExpected),
        ("spares: 1, kinds: [join: {for: 2s}, partition: {shapes: [halves], for: 9s}]", Outcome::NotConverged),
    ] {
        let seconds = if expected == Outcome::AsExpected { 4 } else { 14 };
        let mut plan = plan(cluster, "broadcast: {clients: 2, rate: 10}", (seconds, faults), 1);
        plan.expect.remove("convergence");
        plan.phases.converge_within_ms = 2_000;

        let report = run(&plan);
        assert_eq!(report.outcome, expected, "{}", render(&report));
    }
}

#[test]
fn a_departure_is_not_broadcast_by_every_member() {
    let mut plan = plan("nodes: 20, dissemination: {}", REGISTER, (4, "kinds: [retire: {for: 3s}]"), 1);
    plan.limits.insert("dissemination_published".to_owned(), (0, 5));
    passes(&plan);
}

#[test]
fn a_large_overlay_uses_the_links_of_the_ring() {
    let faults = (5, "kinds: [partition: {shapes: halves, for: 4s}]");
    let mut plan = plan("nodes: 60, vnodes: 5, dissemination: {}", "broadcast: {clients: 2, rate: 4}", faults, 1);
    plan.limits.insert("dissemination_joins_sent".to_owned(), (0, 5));
    passes(&plan);
}

#[test]
fn a_set_must_accept_writes_during_the_faults() {
    let set = |keys| {
        plan(
            "nodes: 3, conflict: dcc",
            &format!("set: {{keys: 1, rate: 80, {keys}}}"),
            (2, "kinds: [crash: {nodes: one, for: 1s}]"),
            1,
        )
    };
    passes(&set(""));
    assert!(render(&run(&set("mix: {read: 1, add: 1}, cold_keys: 0"))).contains("would refuse these"));
}

#[test]
fn a_replaced_node_must_be_detected_in_time() {
    let within = |limit| {
        plan(
            "nodes: 4",
            &format!("membership: {{detect_within: {limit}}}"),
            (5, "spares: 1, kinds: [replace: {for: 4s}]"),
            1,
        )
    };
    passes(&within("3s"));
    assert_eq!(run(&within("500ms")).outcome, Outcome::NotConverged);
}

#[test]
fn a_passing_report_fits_on_one_screen() {
    let mut report = passes(&plan("nodes: 3", REGISTER, (6, "kinds: [crash: {nodes: one, for: 500ms}]"), 1));
    let overview = |report: &RunReport| hearsay_report::Layout::default().overview(report);
    assert!(overview(&report).lines().count() <= 30, "{}", overview(&report));

    report.faults[0].healed = false;
    assert!(overview(&report).contains("NOT VERIFIED"));
}

#[test]
fn both_sides_of_a_partition_notice_every_failure() {
    for cluster in
        ["nodes: 12", "nodes: 16, vnodes: 1, dissemination: {}", "nodes: 12, replication: 1, dissemination: {}"]
    {
        let faults = (23, "kinds: [partition: {shapes: isolate-one, for: 22s}]");
        passes(&plan(cluster, "membership: {detect_within: 20s, interval: 1s}", faults, 1));
    }
}

#[test]
fn broadcasts_reach_more_nodes_than_a_key_has_replicas() {
    let faults = (2, "kinds: [partition: {shapes: halves, for: 1s}]");
    passes(&plan("nodes: 20, dissemination: {}", "broadcast: {clients: 2, rate: 10}", faults, 1));
}

#[test]
fn disk_faults_target_nodes_that_store_keys() {
    let faults = (5, "kinds: [slow-disk: {nodes: one, sync: 20ms, for: 1500ms}]");
    let report = passes(&plan("nodes: 30", "register: {keys: 1, rate: 40}", faults, 1));
    assert!(report.faults.iter().all(|fault| fault.bit), "{}", render(&report));
}

#[test]
fn an_idle_node_can_lose_power_but_does_not_test_a_slow_disk() {
    let idle = |faults| plan("nodes: 3", "membership: {}", (3, faults), 1);
    passes(&idle("kinds: [power-cut: {nodes: one, for: 2s}]"));
    assert_eq!(run(&idle("kinds: [slow-disk: {nodes: one, sync: 20ms, for: 2s}]")).outcome, Outcome::Unknown);
}

#[test]
fn a_partition_inside_a_crash_is_not_planned_but_probes_confirm_it() {
    let kinds = "max_concurrent: 2, kinds: [crash: {nodes: all, for: 3s}, partition: {shapes: halves, for: 1s}]";
    let mut plan = plan("nodes: 4", REGISTER, (12, kinds), 1);
    assert!(!render(&passes(&plan)).contains("probes dropped"));

    let first = |kind| plan.faults.iter().find(|planned| planned.fault.kind() == kind).unwrap().clone();
    let crash = first("crash");
    let mut partition = first("partition");
    partition.at_ms = crash.at_ms + 1_000;
    plan.faults = vec![crash, partition];
    assert!(passes(&plan).notes.concat().contains("dropped only probes"));
}

#[test]
fn a_link_fault_is_not_planned_inside_a_crash_of_all_nodes() {
    let kinds = "kinds: [crash: {nodes: all, for: 3s}, links: {latency: 20ms, for: 1s}]";
    let is_hidden = |seed: &u64| {
        let plan = plan("nodes: 3", REGISTER, (15, kinds), *seed);
        let (links, crashes): (Vec<_>, Vec<_>) = plan.faults.iter().partition(|planned| planned.fault.is_background());
        // No fault can start before the first crash.
        crashes[1..].iter().any(|crash| crash.at_ms <= links[0].at_ms && links[0].until_ms() <= crash.until_ms())
    };
    assert_eq!((1..=20).find(is_hidden), None);
}

#[test]
fn a_retirement_is_verified_after_the_nodes_have_restarted() {
    let mut plan = plan("nodes: 4", REGISTER, (8, "kinds: [retire: {for: 3s}]"), 1);
    let mut crash = plan.faults[0].clone();
    crash.id = "f2".to_owned();
    crash.at_ms += 2_000;
    crash.fault = Fault::Crash { nodes: hearsay_plan::members_at_end(&plan) };
    plan.faults.push(crash);
    passes(&plan);
}

#[test]
fn siblings_are_not_lost_writes_but_a_missing_sibling_is() {
    let workload = "register: {keys: 3, key_life: 1s, mix: {read: 1, write: 3}}";
    let plan = plan("nodes: 3, conflict: dcc", workload, (4, "kinds: [pause: {nodes: one, for: 500ms}]"), 1);
    assert!(render(&passes(&plan)).contains("No acknowledged write was lost"));

    let mut simulated = simulate(&plan, Settings::default());
    for entry in &mut simulated.case.as_mut().unwrap().as_mut().unwrap().final_state.as_mut().unwrap().entries {
        entry.content = Some(format!("1 siblings: [{}]", entry.value.unwrap()));
    }
    assert_eq!(simulated.build_report(&plan, String::new(), String::new()).outcome, Outcome::Violation);
}
