//! Tests that the settings of a campaign take effect in its nodes.

use hearsay_checkers::Judgement;
use hearsay_core::Detection;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_plan::campaign::{Campaign, expects_less, parse};
use hearsay_plan::make_plan;
use hearsay_report::render;

use crate::{Settings, simulate};

fn campaign(cluster: &str, workload: &str, fault: &str) -> Campaign {
    let text = format!(
        "campaign: settings\ncluster: {{{cluster}}}\nworkload: {workload}\n\
         phases: {{warmup: 3s, faults: 10s, healed: 5s}}\nfaults: {{between: 500ms, kinds: [{fault}]}}\n"
    );
    parse("settings.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

fn run(campaign: &Campaign) -> RunReport {
    let plan = make_plan(campaign, 1);
    simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new())
}

#[test]
fn a_campaign_can_choose_either_detector_at_any_size() {
    for (cluster, default, other) in
        [("nodes: 16", "heartbeats", "probes"), ("nodes: 26, dissemination: {}", "probes", "heartbeats")]
    {
        let events = |detection: &str| {
            let cluster = format!("{cluster}, detection: {detection}");
            let report = run(&campaign(&cluster, "{register: {rate: 10}}", "crash: {nodes: one, for: 6s}"));
            assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
            report.simulation.unwrap().events
        };
        let by_size = events("timeout");
        assert_eq!(events(default), by_size, "{cluster}");
        assert_eq!(events(other) < by_size, other == "probes", "{cluster}");
    }
}

#[test]
fn a_small_retention_loses_the_broadcasts_of_a_partition() {
    for (kib, loses) in [(4_096, false), (1, true)] {
        let cluster = format!("nodes: 5, dissemination: {{}}, broadcast_retention_kib: {kib}");
        let workload = "{broadcast: {clients: 5, rate: 10}}\nexpect: {broadcast: holds}";
        let campaign = campaign(&cluster, workload, "partition: {shapes: halves, for: 8s}");
        let report = run(&campaign);
        assert_eq!(campaign.warnings.concat().contains("a fault can lose some"), loses);
        let is_lost = report.verdicts.iter().any(|judged| judged.verdict.judgement == Judgement::Violated);
        assert_eq!(is_lost, loses, "{}", render(&report));
        assert_eq!(expects_less(&campaign).is_empty(), loses, "the guarantees must follow the retention");
    }
}

#[test]
fn a_medium_cluster_uses_swim_unless_it_needs_heartbeats() {
    let fault = "crash: {nodes: one, for: 6s}";
    let register = "{register: {rate: 50}}";
    for (cluster, workload, expected) in [
        ("nodes: 19", register, Detection::Timeout),
        ("nodes: 20", register, Detection::Swim),
        ("nodes: 50", register, Detection::Swim),
        ("nodes: 51", register, Detection::Timeout),
        ("nodes: 20, detection: timeout", register, Detection::Timeout),
        ("nodes: 20, sloppy: true", register, Detection::Timeout),
        ("nodes: 20, dissemination: {}", register, Detection::Timeout),
        ("nodes: 20", "{membership: {}}", Detection::Timeout),
    ] {
        assert_eq!(campaign(cluster, workload, fault).cluster.detection, expected, "{cluster}, {workload}");
    }

    let report = run(&campaign("nodes: 20", register, fault));
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
}
