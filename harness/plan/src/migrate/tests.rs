//! Tests the conversion of format 1. Each test rewrites a current plan into that format.

use std::collections::BTreeSet;
use std::path::Path;

use hearsay_workloads::Action;
use serde_json::{Value, json};

use crate::campaign::{load, parse};
use crate::{Plan, make_plan};

fn plan_of(campaign: &str) -> Plan {
    make_plan(&load(campaign).unwrap(), 1)
}

fn load_as_format_1(plan: &Plan, change: impl FnOnce(&mut Value)) -> Plan {
    let mut stored = serde_json::to_value(plan).unwrap();
    stored["format"] = json!(1);
    change(&mut stored);
    Plan::from_yaml(Path::new("plan.yaml"), &stored.to_string()).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn a_plan_without_old_features_is_unchanged() {
    for campaign in ["quickstart", "zones", "etcd-transactions", "redis-log", "serf-partitions"] {
        let plan = plan_of(campaign);
        assert_eq!(load_as_format_1(&plan, |_| {}), plan, "{campaign}");
    }
}

#[test]
fn a_plan_with_wrong_clocks_or_expiring_tombstones_stays_unprotected() {
    let clock_skew = concat!(env!("CARGO_MANIFEST_DIR"), "/../../workloads/campaigns/tests/clock-skew.yaml");
    for campaign in ["zombie-value", clock_skew] {
        let plan = plan_of(campaign).changed(|plan| {
            plan.cluster.skew_protection = true;
            plan.cluster.tombstone_expiry = Default::default();
        });
        let cluster = load_as_format_1(&plan, |_| {}).cluster;
        assert!(!cluster.skew_protection && cluster.tombstone_expiry == hearsay_core::TombstoneExpiry::Timed);
    }
}

#[test]
fn the_command_workload_leaves_the_custom_workload() {
    let directory = tempfile::tempdir().unwrap();
    let subject = directory.path().join("subject.yaml");
    std::fs::write(&subject, "subject: any\nstart: [node]\nready: {tcp: '{address}:1'}").unwrap();
    let workload = "{command: {run: [[load]], check: [[check]]}}";
    let text = format!("campaign: c\nsubject: {subject:?}\nphases: {{warmup: 2s}}\nworkload: {workload}");
    let plan = make_plan(&parse("c.yaml", &text).unwrap_or_else(|error| panic!("{error}")), 1);
    let loaded = load_as_format_1(&plan, |stored| {
        let Value::Object(command) = stored["workload"]["command"].take() else { panic!() };
        stored["workload"] = json!({"custom": {
            "load": command["probes"], "model": [], "directory": command["directory"], "operations": [],
            "command": command["spec"],
        }});
    });
    assert_eq!(loaded, plan);
}

#[test]
fn near_neighbors_move_from_the_zones_to_the_cluster() {
    let text = "campaign: c\ncluster: {nodes: 6, dissemination: {membership: hyparview}}\nzones: {names: [a, b]}\n\
                workload: {broadcast: {clients: 1, rate: 1}}\nphases: {warmup: 1s}\nexpect: {convergence: holds}";
    let plan = make_plan(&parse("c.yaml", text).unwrap_or_else(|error| panic!("{error}")), 1);
    let loaded = load_as_format_1(&plan, |stored| stored["zones"]["near_neighbors"] = json!(2));
    assert_eq!(loaded, plan.changed(|plan| plan.cluster.near_neighbors = 2));
}

#[test]
fn a_plan_without_settings_keeps_its_verdicts() {
    let plan = plan_of("etcd-transactions");
    assert!(plan.pass_criteria().final_reads);
    let loaded = load_as_format_1(&plan, |stored| stored["workload"]["data"]["load"]["settings"] = json!({}));
    assert!(!loaded.pass_criteria().final_reads);
    let saved = Plan::from_yaml(Path::new("plan.yaml"), &loaded.to_yaml()).unwrap();
    assert!(!saved.pass_criteria().final_reads);
}

/// Returns the actions that writes of the values from 1 stand for.
fn implied_by_writes(campaign: &str) -> Vec<String> {
    let writes = Vec::from_iter((1..200).map(|value| format!("{value} c0 n1 write k1={value}")));
    let loaded = load_as_format_1(&plan_of(campaign), |stored| stored["operations"] = json!(writes));
    assert!(loaded.operations.iter().all(|operation| matches!(operation.action, Action::Call(_))));
    loaded.operations.iter().map(|operation| operation.action.to_string()).collect()
}

#[test]
fn a_write_appends_its_value_once_and_reads_other_lists() {
    let texts = implied_by_writes("postgres-isolation");
    for (value, text) in (1..).zip(&texts) {
        assert_eq!(text.matches(&format!(r#"["append","k1",{value}]"#)).count(), 1, "{text}");
    }
    assert!(texts.iter().any(|text| text.contains(r#"[["append""#)));
    assert!(texts.iter().any(|text| text.contains(r#"[["r","k2",null]"#)));
}

#[test]
fn writes_stand_for_a_mix_of_operations() {
    for (campaign, common, rare) in
        [("cassandra-transactions", "call cas", "call write"), ("redis-log", "call send", "call assign")]
    {
        let texts = implied_by_writes(campaign);
        let count = |start: &str| texts.iter().filter(|text| text.starts_with(start)).count();
        assert!(count(common) > 100 && count(rare) > 10, "{texts:?}");
    }
}

#[test]
fn transactions_write_each_value_once_and_touch_their_key() {
    let mut written = BTreeSet::new();
    let mut lengths = BTreeSet::new();
    for value in 1..300 {
        let steps = super::transaction("w", 4, "k1", 3, Some(value));
        lengths.insert(steps.len());
        let writes = Vec::from_iter(steps.iter().filter(|step| step[0] == "w"));
        assert!(writes.iter().all(|write| written.insert(write[2].as_u64().unwrap())), "{steps:?} repeats a value");
        assert!(writes.iter().any(|write| write[1] == "k1"), "{steps:?}");
    }
    assert_eq!(lengths, (1..=4).collect());
}
