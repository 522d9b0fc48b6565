//! Tests that `expect` changes only the models that it names.

use std::path::Path;

use crate::campaign::parse;
use crate::steps::ScenarioFiles;
use crate::{Plan, make_plan, make_swarm_plan};

const FAULTS: &str =
    "phases: {warmup: 1s, faults: 3s}\nfaults: {between: 500ms, kinds: [crash: {nodes: one, for: 1s}]}";

fn plan(text: &str) -> Plan {
    make_plan(&parse("c.yaml", &format!("campaign: c\n{text}")).unwrap_or_else(|error| panic!("{error}")), 1)
}

fn expected(plan: &Plan) -> String {
    Vec::from_iter(plan.expect.iter().map(|(model, verdict)| format!("{model}: {verdict}"))).join(", ")
}

#[test]
fn a_campaign_keeps_the_promises_and_recovery_unless_it_names_them() {
    for (expect, all) in [
        ("recovery: holds", "linearizable: holds, recovery: holds"),
        ("restarts: any", "linearizable: holds, recovery: holds, restarts: any"),
        ("linearizable: any, recovery: any", "linearizable: any, recovery: any"),
        ("monotonic-reads: any", "linearizable: holds, monotonic-reads: any, recovery: holds"),
        // No run could pass if these defaults had to hold.
        ("monotonic-reads: violated", "linearizable: any, monotonic-reads: violated, recovery: holds"),
        ("restarts: violated", "linearizable: holds, recovery: any, restarts: violated"),
    ] {
        let text = format!("subject: etcd\nworkload: {{register: {{}}}}\n{FAULTS}\nexpect: {{{expect}}}");
        assert_eq!(expected(&plan(&text)), all);
    }
}

#[test]
fn the_guarantees_of_the_node_stay_and_follow_the_swarm() {
    let text = format!(
        "cluster: {{nodes: 3}}\nworkload: {{register: {{}}}}\n{FAULTS}\nswarm: {{read_repair: [none, blocking]}}\n"
    );
    let named = format!("{text}expect: {{convergence: any}}");
    let mut derived = plan(&text).expect;
    assert_eq!(derived.insert("convergence".to_owned(), "any".parse().unwrap()), "holds".parse().ok());
    assert_eq!(plan(&named).expect, derived);

    let campaign = parse("c.yaml", &format!("campaign: c\n{named}")).unwrap();
    let swarm = Vec::from_iter((1..=20).map(|seed| expected(&make_swarm_plan(&campaign, seed))));
    assert!(swarm.iter().all(|it| it.contains("convergence: any") && it.contains("recovery: holds")), "{swarm:?}");
    for verdict in ["monotonic-reads: holds", "monotonic-reads: any"] {
        assert!(swarm.iter().any(|it| it.contains(verdict)), "{swarm:?}");
    }
}

#[test]
fn a_scenario_keeps_the_promises_that_cover_its_operations() {
    let kept = "linearizable: holds, steps: holds";
    for (rest, all, exempt) in [
        ("[write: x, read: x]\nexpect: {restarts: any}", "linearizable: holds, restarts: any, steps: holds", ""),
        ("[write: x, run: ls, read: {key: x, returns: 1}]", kept, ""),
        ("[write: x, run: ls, read: {key: y, returns: 1}]", kept, "y"),
        ("[write: x, read: {key: x, level: one}]", kept, "one"),
        ("[write: x, read: {key: x, level: quorum}]", kept, ""),
        ("[write: x, read: {key: x, level: one}]\nexpect: {linearizable: holds}", kept, ""),
        ("[run: ls, read: {key: y, returns: 1}]", "steps: holds", ""),
        ("[crash: n1, heal]", "recovery: holds, steps: holds", ""),
    ] {
        let plan = plan(&format!("subject: etcd\nsteps: {rest}"));
        assert_eq!(expected(&plan), all, "{rest}");
        assert_eq!(
            String::from_iter(plan.exemptions.into_values().flat_map(|it| it.keys.into_iter().chain(it.read_levels))),
            exempt,
            "{rest}"
        );
    }
}

#[test]
fn a_scenario_on_the_node_checks_recovery_if_it_has_a_fault() {
    assert_eq!(expected(&plan("cluster: {nodes: 3}\nsteps: [write: x, crash: n1]")), "recovery: holds, steps: holds");
    let error = parse("c.yaml", "campaign: c\ncluster: {nodes: 3}\nsteps: [write: x]").unwrap_err();
    assert!(error.to_string().contains("the scenario checks nothing"), "{error}");
}

#[test]
fn a_written_scenario_waives_the_defaults_that_its_plan_lacks() {
    let mut shrunk =
        plan("subject: etcd\nsteps: [write: x, crash: n1, heal, read: x]\nexpect: {monotonic-reads: holds}");
    shrunk.expect.retain(|model, _| !["linearizable", "recovery"].contains(&model.as_str()));
    let files = ScenarioFiles::of(&shrunk, "a copy", Path::new("")).unwrap();
    let copy = make_plan(&files.parse(Path::new("c.yaml")).unwrap(), 1);
    assert_eq!(expected(&copy), "linearizable: any, monotonic-reads: holds, recovery: any, steps: holds");
}
