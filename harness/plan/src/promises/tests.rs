//! Tests the derived guarantees against tables of expected results and against the shipped
//! campaigns.

use hearsay_core::{ClusterConfig, Conflict, Hints, NodeId, ReadRepair};
use hearsay_workloads::{Expectation, Level};

use super::{Configuration, Scenario, promises, *};
use crate::campaign::{expects_less, load, parse};
use crate::scenario_trials;

fn configuration(nodes: u16, replication: u8, read: Level, write: Level) -> Configuration {
    let members = (1..=nodes).map(NodeId).collect();
    Configuration::new(&ClusterConfig { members, replication, ..ClusterConfig::default() }, read, write)
}

/// Returns one letter per model: `p` if it is guaranteed, `c` if it is guaranteed while clocks
/// agree, and `-` otherwise.
fn letters(configuration: &Configuration, models: &[&str]) -> String {
    let promises = promises(configuration);
    let standing = |model: &&str| promises.iter().find(|promise| promise.model == *model).expect("a model").standing;
    let letter = |standing| match standing {
        Standing::Promised => 'p',
        Standing::WhileClocksAgree => 'c',
        Standing::NotPromised => '-',
    };
    models.iter().map(standing).map(letter).collect()
}

const SAMPLE_MODELS: [&str; 7] = [
    "linearizable",
    "regular",
    "read-your-writes",
    "monotonic-quorum-reads",
    "monotonic-reads",
    "acknowledged-writes",
    "convergence",
];

#[test]
fn guarantees_follow_from_levels_and_replication() {
    use Level::{All, Count, One, Quorum, Two};
    let table = [
        (1, One, One, "cccppcp"),
        (2, Quorum, Quorum, "cccppcp"),
        (2, One, Two, "-cc--cp"),
        (3, Quorum, Quorum, "cccppcp"),
        (3, One, One, "-----cp"),
        (3, One, All, "-cc--cp"),
        (3, All, One, "cccppcp"),
        (3, Two, One, "---ppcp"),
        // Half of an even number is no quorum.
        (4, Two, Two, "-----cp"),
        (4, Quorum, Two, "cccppcp"),
        (4, Two, Quorum, "-cc--cp"),
        (6, Count(3), Count(4), "-cc--cp"),
        (7, Quorum, Quorum, "cccppcp"),
        (7, Quorum, Count(3), "---ppcp"),
    ];
    for (replication, read, write, expected) in table {
        let found = letters(&configuration(7, replication, read, write), &SAMPLE_MODELS);
        assert_eq!(found, expected, "{replication} replicas, reads at {read}, writes at {write}");
    }
}

#[test]
fn other_settings_change_the_guarantees() {
    type Change = fn(&mut Configuration);
    let table: &[(&str, Change, &str)] = &[
        ("nothing", |_| {}, "cccppcp"),
        ("asynchronous repair", |c| c.read_repair = ReadRepair::Async, "-cc--cp"),
        ("all are read, and nothing repaired", |c| (c.read, c.read_repair) = (Level::All, ReadRepair::None), "cccppcp"),
        ("stand-ins", |c| c.sloppy = true, "-----cp"),
        ("no node is left to stand in", |c| (c.sloppy, c.nodes) = (true, 3), "cccppcp"),
        ("hints count", |c| (c.write, c.read, c.hints) = (Level::Any, Level::All, Hints::Coordinator), "---ppcp"),
        ("lost disks", |c| c.lost_disks = true, "cccppcp"),
        ("lost disks, one copy", |c| (c.write, c.read, c.lost_disks) = (Level::One, Level::All, true), "---pp--"),
        ("nobody compares", |c| c.compares = false, "cccppc-"),
        ("tombstones wait", |c| c.outage_ms = c.tombstone_grace_ms, "cccppcp"),
        (
            "deletes are forgotten",
            |c| (c.outage_ms, c.tombstone_expiry) = (c.tombstone_grace_ms, hearsay_core::TombstoneExpiry::Timed),
            "-------",
        ),
        ("siblings", |c| c.conflict = Conflict::Dcc, "-----pp"),
        ("clients that stay", |c| (c.read, c.write, c.sticky, c.nodes) = (Level::One, Level::One, true, 3), "--c-pcp"),
        (
            "that stay at nodes without the key",
            |c| (c.read, c.write, c.sticky) = (Level::One, Level::One, true),
            "-----cp",
        ),
    ];
    for (description, change, expected) in table {
        let mut configuration = configuration(6, 3, Level::Quorum, Level::Quorum);
        change(&mut configuration);
        assert_eq!(letters(&configuration, &SAMPLE_MODELS), *expected, "{description}");
    }
}

/// The expectations of the shipped campaigns are confirmed by runs. A model that they expect to
/// hold must be guaranteed, and a model that they violate must not be.
#[test]
fn shipped_campaigns_agree_with_the_derived_guarantees() {
    for (name, text) in hearsay_workloads::all_campaigns().iter().chain(hearsay_workloads::TEST_CAMPAIGNS) {
        let campaign = parse(name, text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        // Replicas and levels imply nothing about failure detection.
        let is_membership = campaign.workload.name() == hearsay_workloads::MEMBERSHIP;
        // The derivation does not know the faults and the levels of steps.
        let is_derivable = campaign.subject.is_none() && campaign.script.is_none();
        if !is_derivable || campaign.workload.kind().is_fully_replicated() || is_membership {
            continue;
        }
        let crate::campaign::Campaign { cluster, workload, faults, phases, .. } = &campaign;
        // Hints alone repair all missing writes if no coordinator crashes, and a node that loses
        // its disk cannot restore deleted values. After the tombstone grace period, deleted values
        // may reappear. `time-jumps` allows this and requires only that they reappear on all
        // replicas. In `returning-nodes`, every replaced disk returns.
        let is_exempt = !Configuration::of_load(cluster, workload.load()).compares
            || ["hint-grace", "time-jumps", "returning-nodes"].contains(name);
        for (model, promise) in
            crate::campaign::expected_in_zones((cluster, &campaign.zones), workload, faults.as_ref(), phases)
        {
            let declared = campaign.expect.get(&model).copied().unwrap_or(Expectation::Any);
            let expects_unguaranteed =
                declared == Expectation::Holds && promise == Expectation::Any && model != "availability";
            assert!(!expects_unguaranteed || is_exempt, "{name} measures that {model} holds, and it is not promised");
            let violates_guarantee = declared == Expectation::Violated && promise == Expectation::Holds;
            assert!(!violates_guarantee, "{name} breaks {model}, which is promised");
        }
    }
}

#[test]
fn a_campaign_without_expectations_has_those_that_are_promised() {
    let shipped = hearsay_workloads::campaign("quickstart").expect("it ships");
    let text = &shipped[..shipped.find("expect:").expect("it expects something")];
    let campaign = parse("my.yaml", text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
    assert!(campaign.by_promise);
    let mut expected = load("quickstart").expect("it ships").expect;
    expected.insert("recovery".to_owned(), Expectation::Holds);
    assert_eq!(campaign.expect, expected);
    let weaker = parse(
        "my.yaml",
        &text.replace("write_level: quorum", "write_level: all").replace("read_level: quorum", "read_level: one"),
    );
    let expect = weaker.unwrap_or_else(|mistakes| panic!("{mistakes}")).expect;
    assert_eq!((expect["linearizable"], expect["regular"]), (Expectation::Any, Expectation::Holds));
}

#[test]
fn guarantees_that_are_neither_derived_nor_named_are_reported() {
    let omitted = |workload: &str, expect: &str| -> Vec<&str> {
        let cluster = if workload == "broadcast" { "dissemination: {protocol: plumtree}" } else { "" };
        let text = format!(
            "campaign: c\ncluster: {{nodes: 3, {cluster}}}\nworkload: {{{workload}: {{clients: 2, rate: 10}}}}\n\
             phases: {{warmup: 1s}}\nexpect: {{{expect}}}"
        );
        let campaign = parse("my.yaml", &text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        expects_less(&campaign).iter().map(|promise| promise.model).collect()
    };
    assert_eq!(omitted("register", "linearizable: any"), [""; 0]);
    assert_eq!(omitted("broadcast", "availability: any"), ["convergence"]);
    assert_eq!(omitted("broadcast", "convergence: any"), [""; 0]);
}

#[test]
fn trials_check_every_guaranteed_model() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        for (nodes, replication) in [(1, 1), (2, 2), (5, 4), (7, 7)] {
            let configuration = Configuration { conflict, ..configuration(nodes, replication, Level::One, Level::All) };
            let trials = scenario_trials(&configuration.clone().into());
            for promise in promises(&configuration) {
                let is_checked = trials.iter().any(|trial| trial.campaign.expect.contains_key(promise.model));
                assert!(is_checked || promise.standing == Standing::NotPromised, "{} is never judged", promise.model);
            }
            let churn = Scenario { ring_changes: true, returning_nodes: true, deletes: false, ..configuration.into() };
            for trial in trials.into_iter().chain(scenario_trials(&churn)) {
                assert_eq!(crate::make_plan(&trial.campaign, 1).validate(), [""; 0]);
            }
        }
    }
}

#[test]
fn sticky_clients_on_full_replicas_get_sequential_consistency() {
    let mut configuration = configuration(3, 3, Level::One, Level::One);
    assert_eq!(letters(&configuration, &["sequential", "pram"]), "--");
    configuration.sticky = true;
    assert_eq!(letters(&configuration, &["sequential", "pram"]), "c-", "other keys may be behind");
}

#[test]
fn a_sloppy_quorum_is_strict_only_until_a_node_joins_that_is_no_replica() {
    for (faults, expected) in [
        ("kinds: [crash: {nodes: one, for: 1s}]", Expectation::Holds),
        ("spares: 1, kinds: [join: {for: 1s}]", Expectation::Any),
    ] {
        let text = format!(
            "campaign: grows\ncluster: {{nodes: 3, replication: 3, sloppy: true}}\nphases: {{warmup: 1s, faults: 9s, healed: 1s}}\n\
             workload: {{register: {{keys: 1, clients: 1, rate: 1, mix: {{read: 1, write: 1}}, read_level: quorum, write_level: quorum}}}}\n\
             faults: {{between: 1s, {faults}}}\n"
        );
        let campaign = crate::campaign::parse("grows", &text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        assert_eq!(campaign.expect["linearizable"], expected, "{faults}");
    }
}

#[test]
fn a_campaign_adds_its_outage_and_its_largest_skew() {
    // The faults last for 10 s, and catching up takes 7.5 s.
    for (clock, expected) in [
        ("offset: 42s", Expectation::Holds),
        ("offset: -43s", Expectation::Any),
        ("offset: [-22s, 21s]", Expectation::Any),
        ("offset: 42s, drift: 100000ppm", Expectation::Any),
    ] {
        let text = format!(
            "campaign: skew\ncluster: {{nodes: 3, tombstone_grace: 1m, tombstone_expiry: timed}}\n\
             phases: {{faults: 10s}}\n\
             workload: {{register: {{mix: {{read: 1, write: 1, delete: 1}}}}}}\n\
             faults: {{between: 1s, kinds: [clock: {{nodes: all, for: 6s, {clock}}}]}}\n"
        );
        let campaign = parse("skew", &text).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        assert_eq!(campaign.expect["monotonic-reads"], expected, "{clock}");
    }
}

#[test]
fn all_guarantees_include_the_models_that_run_only_on_request() {
    let text = "campaign: all\ncluster: {nodes: 3}\nphases: {warmup: 1s}\nexpect: all-guarantees\n\
                workload: {register: {read_level: one, write_level: all}}\n";
    let expect = parse("all", text).unwrap_or_else(|mistakes| panic!("{mistakes}")).expect;
    assert_eq!((expect.get("safe"), expect.get("causal")), (Some(&Expectation::Holds), None));
}
