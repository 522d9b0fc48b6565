//! Tests that the released plans, settings and reports convert to the current forms without loss.

use std::path::Path;

use hearsay::{campaign, engine, plan, report, sim};
use hearsay_workloads::{CommandSpec, WorkloadSpec};

fn text(cluster: &str, rest: &str) -> String {
    format!(
        "campaign: c\ncluster: {{nodes: 4, {cluster}}}\nworkload: {{register: {{}}}}\nphases: {{warmup: 1s}}\n{rest}"
    )
}

#[test]
fn near_neighbors_move_between_the_zones_and_the_settings() {
    let text = text("dissemination: {}", "zones: {names: [east, west], near_neighbors: 2}");
    let released = plan::v2::make_plan(&campaign::v2::parse("c.yaml", &text).unwrap(), 1);
    assert_eq!(released.zones.near_neighbors, 2);
    assert!(plan::Plan::try_from(released.clone()).unwrap_err().contains("`zones` needs"));

    let current = plan::internal::Plan::from(&released);
    assert_eq!(current.cluster.near_neighbors, 2);

    // Release 0.1.1 stored the setting under `zones`.
    let stored = current.to_yaml().replace("  near_neighbors: 2\nzones:\n", "zones:\n  near_neighbors: 2\n");
    assert_ne!(stored, current.to_yaml());
    assert_eq!(plan::internal::Plan::from_yaml(Path::new("plan.yaml"), &stored).unwrap(), current);
    assert_eq!(plan::v2::Plan::from_yaml(Path::new("plan.yaml"), &stored).unwrap(), released);
}

#[test]
fn the_released_types_refuse_a_later_setting() {
    for (key, value) in [("near_neighbors", "2"), ("broadcast_retention_kib", "8"), ("detection", "probes")] {
        let text = text(&format!("dissemination: {{}}, {key}: {value}"), "");
        let error = campaign::v2::parse("c.yaml", &text).unwrap_err().to_string();
        assert!(error.contains(&format!("value of `{key}`")), "{error}");

        let stored = plan::internal::make_plan(&campaign::internal::parse("c.yaml", &text).unwrap(), 1).to_yaml();
        let error = plan::v2::Plan::from_yaml(Path::new("plan.yaml"), &stored).unwrap_err().to_string();
        assert!(error.contains(&format!("value of `{key}`")), "{error}");
    }
}

#[test]
fn the_command_workload_is_custom_only_in_its_released_and_stored_forms() {
    use hearsay_workloads::internal::WorkloadSpec as Current;

    let released = CommandSpec::default().into_workload("tests".into());
    assert!(matches!(released, WorkloadSpec::Custom(_)) && released.name() == "command");
    let current = Current::from(&released);
    assert!(matches!(&current, Current::Command(command) if command.directory == Path::new("tests")));

    let stored = serde_json::to_value(&released).unwrap();
    assert_eq!(serde_json::to_value(&current).unwrap(), stored);
    assert_eq!(serde_json::from_value::<Current>(stored).unwrap(), current);
}

#[test]
fn a_measurement_is_a_verdict_only_in_the_released_report_and_in_json() {
    hearsay_tests::run_as_computation();
    let plan = plan::v2::make_plan(&campaign::v2::parse("c.yaml", &text("", "")).unwrap(), 1);
    let released = sim::v2::simulate(&plan, sim::Settings::default()).to_report(&plan, String::new(), String::new());
    assert!(released.verdicts.last().unwrap().is_measurement());

    let current = engine::internal::RunReport::from(&released);
    assert!(current.verdicts.iter().eq(released.checks()));
    assert!(current.staleness.as_ref().unwrap().figures.is_ok());
    assert_eq!(serde_json::to_string(&current).unwrap(), serde_json::to_string(&released).unwrap());
    assert_eq!(report::RunReport::from(current), released);
}

#[test]
fn a_released_batch_lists_its_goals_as_checkers_and_its_untested_parts_as_notes() {
    let mut tally = report::batch::CampaignTally::new("c", "hearsay run c");
    tally.checkers.insert("reached: a retry".to_owned(), report::batch::Check::default());
    tally.add_crash(7, "it panicked", "hearsay run c --seed 7");
    let released = report::batch::Night { campaigns: vec![tally], ..Default::default() };

    let current = report::internal::BatchTally::from(&released);
    assert_eq!(current.campaigns[0].goals, [("a retry".to_owned(), 0)].into());
    assert_eq!(released.rows()[0].title(), current.rows()[0].title());
    let mut stored = serde_json::to_value(&current).unwrap();
    assert_eq!(stored, serde_json::to_value(&released).unwrap());
    assert_eq!(report::batch::Night::from(current), released);

    stored["campaigns"][0]["coverage"] =
        serde_json::json!({"opportunities": {}, "untested": {"deletes": {"runs": 1, "explanation": "None."}}});
    let current: report::internal::BatchTally = serde_json::from_value(stored).unwrap();
    assert_eq!(report::batch::Night::from(current).notes, ["Not tested in 1 of 1 run of c: deletes. None."]);
}
