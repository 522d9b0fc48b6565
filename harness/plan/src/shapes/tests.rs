//! Tests of the shapes of standard campaigns, from the subject file to the plan.

use std::collections::BTreeSet;
use std::path::Path;

use hearsay_faults::Endpoint;
use hearsay_workloads::{Expectation, Setting};

use crate::campaign::overrides::{Override, OverrideError};
use crate::{Plan, PlannedFault, SwarmMode, campaign, make_plan, plain_seed, plan_run};

const SUBJECT: &str = "\
subject: mine
parameters: {page: 100, hints: on, repair: on, version: '3.9'}
start: [server, '{page}', '{hints}', '{repair}', '{version}']
rejoin: {start: [server, --join]}
leave: [[admin, remove]]
client: {program: [client], shared: true}
promises: {register: [convergence, regular]}
faults: {compact: {inject: [admin], purpose: maintenance}}
";
const SWARM: &str = "\
swarm:
  parameters: {page: [1, 7], hints: [off], repair: [off], version: [3.10]}
  one_at_a_time: [hints, repair]
  rules_out: {repair=off: [wipe, convergence, delete, compact]}
  nodes: [5]
  value_bytes: 8000
";

fn try_plan(subject: &str, settings: &[&str], mode: SwarmMode, seed: u64) -> Result<Plan, OverrideError> {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    std::fs::write(&file, subject).unwrap();
    let overrides = Vec::from_iter(settings.iter().map(|setting| setting.parse::<Override>().unwrap()));
    let (campaign, plan) = plan_run(file.to_str().unwrap(), &overrides, mode, seed)?;
    assert_eq!(campaign.warnings, [""; 0], "seed {seed}");
    Ok(plan)
}

fn plans(keys: &str, settings: &[&str], seeds: u64) -> Vec<Plan> {
    let plan = |seed| try_plan(&format!("{SUBJECT}{keys}"), settings, SwarmMode::Shapes, seed);
    (1..=seeds).map(|seed| plan(seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"))).collect()
}

fn parameter<'a>(plan: &'a Plan, name: &str) -> &'a str {
    &plan.subject.as_ref().unwrap().parameters[name]
}

fn has_fault(plan: &Plan, kind: &str) -> bool {
    plan.faults.iter().any(|planned| planned.fault.kind() == kind)
}

#[test]
fn ten_seeds_try_every_value_and_their_plans_have_them() {
    let plans = plans(SWARM, &[], 10);
    assert!(plans[0].varied.iter().all(|setting| setting.is_default()));
    for (index, setting) in plans[0].varied.iter().enumerate() {
        let tried = BTreeSet::from_iter(plans.iter().map(|plan| &plan.varied[index].value));
        assert_eq!(tried, BTreeSet::from_iter(&setting.choices), "{}", setting.name);
    }

    let values = |of: &dyn Fn(&Plan) -> String| Vec::from_iter(BTreeSet::from_iter(plans.iter().map(of))).join(" ");
    assert_eq!(values(&|plan| parameter(plan, "page").to_owned()), "1 100 7");
    assert_eq!(values(&|plan| parameter(plan, "version").to_owned()), "3.10 3.9");
    assert_eq!(values(&|plan| plan.cluster.members.len().to_string()), "3 5");
    assert_eq!(values(&|plan| plan.workload.clients().to_string()), "24 6 64");
    assert_eq!(values(&|plan| plan.workload.load().value_bytes.to_string()), "0 1000 8000");
    assert_eq!(values(&|plan| plan.workload.load().keys.to_string()), "10 150 2");
    for plan in &plans {
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap().varied, plan.varied);
    }
}

#[test]
fn a_plain_seed_and_the_option_keep_the_plain_campaign() {
    for (mode, seed) in [(SwarmMode::Shapes, plain_seed(987)), (SwarmMode::Off, 4)] {
        let (_, plan) = plan_run("etcd", &[], mode, seed).unwrap();
        let plain = make_plan(&campaign::load("etcd").unwrap(), seed);
        assert!(plan.faults == plain.faults && plan.operations == plain.operations && plan.subject == plain.subject);
    }
}

#[test]
fn a_value_rules_out_faults_and_promises_and_other_values() {
    let keys = format!("{SWARM}survives: [wipe]");
    let mut all = plans(&keys, &[], 20);
    all.extend(plans(&keys, &["repair=off"], 4));
    for plan in &all {
        let has_repair = parameter(plan, "repair") == "on";
        assert!(has_repair || parameter(plan, "hints") == "on");
        assert_eq!([has_fault(plan, "wipe"), has_fault(plan, "custom")], [has_repair; 2]);
        assert_eq!(plan.workload.load().mix.delete > 0, has_repair);
        assert_eq!(plan.expect["convergence"] == Expectation::Holds, has_repair);
        assert_eq!(plan.expect["regular"], Expectation::Holds);
    }
    for plan in plans("swarm: {without: [power-cut, long-outage]}", &[], 10) {
        assert!(!has_fault(&plan, "power-cut") && plan.varied.iter().all(|it| it.value != "long-outage"));
    }
}

#[test]
fn an_override_pins_its_part_of_the_shape() {
    for plan in plans(SWARM, &["page=3", "clients=5", "nodes=4", "keys=1", "fault_pattern=flapping"], 6) {
        let load = plan.workload.load();
        assert_eq!((parameter(&plan, "page"), load.clients, plan.cluster.members.len(), load.keys), ("3", 5, 4, 1));
        let mut crashes = plan.faults.iter().filter(|planned| planned.fault.kind() == "crash");
        assert!(crashes.all(|crash| plan.bare_quorums.contains(&crash.id) || crash.id.ends_with("-during")));
        let varied = Vec::from_iter(plan.varied.iter().map(|setting| setting.name.as_str()));
        assert_eq!(
            varied,
            ["extra_faults", "bare_quorums", "interruptions", "value_bytes", "hints", "repair", "version"]
        );
    }
    for plan in plans(SWARM, &["partition.for=2s", "revisits=0"], 6) {
        let mut partitions = plan.faults.iter().filter(|planned| planned.fault.kind() == "partition");
        assert!(partitions.all(|planned| planned.duration_ms == 2_000) && has_fault(&plan, "power-cut"));
        assert_eq!(plan.workload.load().settings.get(Setting::Revisits), Some(0));
    }
    let error = try_plan(SUBJECT, &["fault_pattern=flap"], SwarmMode::Shapes, 2).unwrap_err().to_string();
    assert!(error.contains("allowed: mixed, long-isolation"), "{error}");
}

#[test]
fn only_the_user_sets_a_deadline_for_the_differences_during_a_run() {
    let phases = |settings| plans("repair_interval: 20s", settings, 1)[0].phases;
    assert_eq!((phases(&[]).converge_within_ms, phases(&[]).limits_differences), (60_000, false));
    assert!(phases(&["converge_within=60s"]).limits_differences);
}

#[test]
fn every_shape_is_valid_with_every_feature() {
    let survives = "survives: [wipe, restore, join, retire, replace, address-change, lasting-crash, lasting-partition]";
    for (index, keys) in [
        format!("{survives}\nleader: client"),
        format!("{survives}\nstorage: memory\nrepair_interval: 20s"),
        format!("{survives}\nnodes: 1\nswarm: {{nodes: [2, 3]}}"),
        "survives: [lasting-crash]\nleader: client\nsession: client\nnodes: 2".to_owned(),
        "nodes: 1\nstorage: memory".to_owned(),
        "swarm: {without: [partition, pause, crash, power-cut, links]}".to_owned(),
    ]
    .iter()
    .enumerate()
    {
        for mode in [SwarmMode::Shapes, SwarmMode::Subsets] {
            for seed in (1..=hearsay_soak::seeds(10)).map(|seed| seed + 10 * index as u64) {
                try_plan(&format!("{SUBJECT}{keys}"), &["rate=1"], mode, seed).unwrap_or_else(|it| panic!("{it}"));
            }
        }
    }
}

#[test]
fn every_shape_of_a_shipped_subject_is_valid() {
    let overrides = ["rate=1".parse().unwrap()];
    for (name, _) in hearsay_workloads::subjects() {
        for workload in campaign::each_promised_workload(&format!("{name}:all")).unwrap() {
            let overrides: &[Override] =
                if campaign::load(&workload).unwrap().workload.name() == "membership" { &[] } else { &overrides };
            for seed in 2..=10 {
                let (campaign, _) = plan_run(&workload, overrides, SwarmMode::Shapes, seed).unwrap();
                assert_eq!(campaign.warnings, [""; 0], "{workload} {seed}");
            }
        }
    }
}

#[test]
fn interruptions_hit_the_changes_and_the_repeated_commands() {
    let mut interrupted = BTreeSet::new();
    for plan in plans("nodes: 4\nsurvives: [join, retire, replace]", &["rate=1", "bare_quorums=0"], 10) {
        let is_wanted = plan.varied.iter().any(|it| it.name == "interruptions" && it.value == "true");
        assert_eq!(plan.interruptions.len(), if is_wanted { 6 } else { 0 });
        let fault = |id: &String| plan.faults.iter().find(|planned| planned.id == *id).unwrap();
        for (id, interruption) in &plan.interruptions {
            let target = fault(&interruption.of);
            assert!(target.at_ms < fault(id).until_ms() && fault(id).until_ms() < target.until_ms());
            interrupted.insert((target.fault.kind(), fault(id).at_ms < target.at_ms));
        }
    }
    let expected = [("custom", false), ("join", true), ("replace", false), ("retire", false)];
    assert!(interrupted.is_superset(&expected.into()), "{interrupted:?}");

    let plans = plans("swarm: {without: [interruptions]}", &["rate=1"], 4);
    assert!(plans.iter().all(|plan| plan.interruptions.is_empty()) && !plans[1].bare_quorums.is_empty());
}

#[test]
fn mistakes_in_swarm_are_refused() {
    for (swarm, expected) in [
        ("parameters: {pag: [1]}", "did you mean `page`?"),
        ("parameters: {page: []}", "list 1 to 100 different values"),
        ("parameters: {page: [1, 1]}", "list 1 to 100 different values"),
        ("one_at_a_time: [hints]", "list its values under `swarm.parameters`"),
        ("parameters: {page: [1]}, rules_out: {page: [crash]}", "in `swarm.rules_out`"),
        ("without: [powercut]", "did you mean `power-cut`?"),
        ("nodes: [0]", "invalid `swarm.nodes`"),
        ("value_bytes: 70000", "use 1 to 65536"),
        ("node: [5]", "did you mean `nodes`?"),
    ] {
        let error =
            try_plan(&format!("{SUBJECT}swarm: {{{swarm}}}"), &[], SwarmMode::Shapes, 1).unwrap_err().to_string();
        assert!(error.contains(expected), "{swarm}: {error}");
    }
    let error =
        try_plan(&format!("{SUBJECT}{SWARM}secrets: [page]"), &[], SwarmMode::Shapes, 1).unwrap_err().to_string();
    assert!(error.contains("values of the secret `page`"), "{error}");
}

#[test]
fn interruptions_that_cannot_happen_are_refused() {
    for (kinds, expected) in [
        ("crash: {nodes: one, for: 1s}", "nothing to interrupt"),
        ("custom: {name: compact, for: 1s}", "no kind of fault that can interrupt"),
    ] {
        let settings = ["faults.interruptions=true", &format!("faults.kinds=[{kinds}]")];
        let error = try_plan(SUBJECT, &settings, SwarmMode::Shapes, 1).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn in_each_round_of_bare_quorums_one_minority_is_down() {
    let mut events = BTreeSet::new();
    for plan in plans("survives: [wipe-before-repair, join]\nswarm: {nodes: [4, 5]}", &["rate=1"], 10) {
        let find = |id: String| plan.faults.iter().find(|planned| planned.id == id);
        assert_eq!(plan.bare_quorums.is_empty(), plan.seed == 1);
        if plan.seed == 1 {
            continue;
        }

        let end_ms = find("q22-away".to_owned()).unwrap().until_ms();
        assert!(plan.faults.iter().all(|it| plan.bare_quorums.contains(&it.id) == (it.at_ms < end_ms)));
        for number in 1..22 {
            let stale = find(format!("q{}-away", number - 1)).unwrap();
            let leaving = find(format!("q{number}-away")).unwrap();
            let command = find(format!("q{number}-command"));
            let has_all_nodes = command.is_some_and(|command| stale.until_ms() < command.at_ms);
            assert!(stale.at_ms + 1_300 <= leaving.at_ms && (leaving.at_ms < stale.until_ms()) != has_all_nodes);
            let mut down = BTreeSet::from_iter(stale.fault.processes());
            down.extend(leaving.fault.processes());
            assert_eq!(down.len(), (plan.cluster.members.len() - 1) / 2 * 2);

            let Some(restart) = find(format!("q{number}")) else { continue };
            assert!(restart.until_ms() == stale.until_ms() && !down.contains(&restart.fault.only_node().unwrap()));
        }
        let wipe = find("q22".to_owned()).unwrap();
        assert!(wipe.fault.kind() == "wipe" && find("q21-away".to_owned()).unwrap().until_ms() < wipe.at_ms);
        assert!(!plan.waits_for_events() && plan.interruptions.values().any(|it| it.of.ends_with("-command")));
        events.extend(plan.triggers.values().map(|trigger| trigger.event.clone()));
    }
    assert!(events.len() >= 7, "{events:?}");

    // Most systems may lose a write if they lose its last two copies in this way.
    for plan in plans("survives: [wipe]", &["rate=1"], 10) {
        assert!(plan.faults.iter().all(|it| it.fault.kind() != "wipe" || !plan.bare_quorums.contains(&it.id)));
    }
}

#[test]
fn bare_quorums_and_extra_faults_can_be_pinned_and_ruled_out() {
    let has_bare_quorum = |plan: &Plan| plan.faults.iter().any(|planned| planned.id == "q3-away");
    for plan in plans("", &["rate=1", "bare_quorums=3", "extra_faults=connections"], 3) {
        assert!(has_bare_quorum(&plan));
        let resets = plan.faults.iter().filter(|planned| planned.fault.kind() == "connection-reset");
        let hits_clients = |planned: &PlannedFault| planned.fault.pairs().unwrap().pairs[0].1 == Endpoint::Clients;
        assert_eq!(BTreeSet::from_iter(resets.map(hits_clients)), [false, true].into());
    }
    assert!(!plans("", &["rate=1", "bare_quorums=0"], 10).iter().any(has_bare_quorum));
    for plan in plans("swarm: {without: [bare_quorums, dying-disks]}", &["rate=1"], 10) {
        assert!(!has_bare_quorum(&plan) && !has_fault(&plan, "failing-disk") && !has_fault(&plan, "full-disk"));
    }

    for (settings, expected) in [
        (["bare_quorums=3", "nodes=2"], "at least three nodes"),
        (["bare_quorums=3", "faults.kinds=[pause: {nodes: one, for: 1s}]"], "restarts any one node"),
        (
            ["bare_quorums=3", "faults.kinds=[crash: {nodes: one, for: 1s, when: {log: a}}]"],
            "its own nodes and moments",
        ),
    ] {
        let error = try_plan(SUBJECT, &settings, SwarmMode::Shapes, 1).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_wipe_before_repair_is_reported_as_untested_if_no_seed_has_bare_quorums() {
    for (keys, is_omitted) in [("", false), ("storage: memory", true), ("swarm: {without: [bare_quorums]}", true)] {
        let plan = &plans(&format!("survives: [wipe-before-repair]\n{keys}"), &["rate=1"], 1)[0];
        assert_eq!(plan.omissions().iter().any(|it| it.name == "`wipe-before-repair`"), is_omitted, "{keys}");
        assert!(has_fault(plan, "wipe"));
    }
}
