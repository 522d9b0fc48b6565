//! Tests the released forms of the Rust API, which current code does not use.

mod conversions;
mod without_records;

use std::path::Path;

use hearsay::{campaign, plan, sim};

#[test]
fn the_released_functions_refuse_a_restore_and_accept_everything_else() {
    hearsay_tests::run_as_computation();
    let error = campaign::load("restores").unwrap_err().to_string();
    assert!(error.contains("`restore`") && error.contains("campaign::v2"), "{error}");
    assert!(hearsay::faults::KINDS.iter().all(|kind| kind.name != "restore"));

    let with_restore = plan::v2::make_plan(&campaign::v2::load("restores").unwrap(), 1).to_yaml();
    let error = plan::Plan::from_yaml(Path::new("plan.yaml"), &with_restore).unwrap_err();
    assert!(matches!(error, plan::PlanError::Invalid { .. }), "{error}");

    for (name, _) in hearsay_workloads::campaigns() {
        assert!(campaign::load(name).is_ok(), "{name}");
    }
    assert_eq!(hearsay_workloads::campaigns().len(), 138);

    for (name, _) in hearsay_workloads::all_campaigns() {
        hearsay::campaign::v2::load(name).unwrap();
    }
    assert_eq!(hearsay_workloads::all_campaigns().len(), 147);

    let every_fault = concat!(env!("CARGO_MANIFEST_DIR"), "/released/every-fault.yaml");
    let frozen = plan::make_plan(&campaign::load(every_fault).unwrap(), 2);
    let successor = plan::v2::make_plan(&campaign::v2::load(every_fault).unwrap(), 2);
    assert_eq!((frozen.to_yaml(), (&frozen).into()), (successor.to_yaml(), successor.clone()));
    let settings = sim::Settings::default();
    assert_eq!(sim::simulate(&frozen, settings).run_hash(), sim::v2::simulate(&successor, settings).run_hash());
}

#[test]
fn the_released_loaders_keep_heartbeats_in_a_medium_cluster() {
    let parse = |cluster: &str| {
        let rest = "workload: {register: {}}\nphases: {warmup: 1s}";
        campaign::parse("medium.yaml", &format!("campaign: medium\ncluster: {{{cluster}}}\n{rest}"))
    };
    assert_eq!(parse("nodes: 30").unwrap().cluster.detection, hearsay_core::Detection::Timeout);
    assert!(parse("nodes: 30, detection: swim").unwrap_err().to_string().contains("`detection`"));
}
