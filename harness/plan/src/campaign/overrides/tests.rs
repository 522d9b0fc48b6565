//! Tests how overrides are parsed, resolved and reported.

use hearsay_workloads::{Expectation, Level};

use super::*;
use crate::campaign::{Campaign, load_with};

const SMALL: &str = "campaign: small\ncluster: {nodes: 3, repair_patience: 1s}\n\
    workload: {register: {keys: 5, clients: 4, rate: 100}}\nphases: {faults: 20s}\n\
    faults: {between: 1s, kinds: [crash: {nodes: one, for: 2s}, pause: {nodes: one, for: 2s}]}\n\
    swarm: {clients: [2, 6]}\n";

fn load_text(text: &str, settings: &[&str], is_swarm: bool) -> Result<Campaign, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("c.yaml");
    std::fs::write(&path, text).unwrap();
    load_named(path.to_str().unwrap(), settings, is_swarm)
}

fn load_named(name: &str, settings: &[&str], is_swarm: bool) -> Result<Campaign, String> {
    let overrides: Vec<Override> = settings
        .iter()
        .map(|setting| setting.parse())
        .collect::<Result<_, OverrideError>>()
        .map_err(|error| error.to_string())?;
    load_with(name, &overrides, is_swarm).map_err(|error| error.to_string())
}

#[test]
fn an_override_equals_an_edit_of_the_file() {
    for (settings, from, to) in [
        (&["nodes=5"][..], "nodes: 3", "nodes: 5"),
        (&["cluster.nodes=5"], "nodes: 3", "nodes: 5"),
        (&["repair_timeout=2s"], "repair_patience: 1s", "repair_timeout: 2s"),
        (&["repair_patience=null"], ", repair_patience: 1s", ""),
        (&["rate=7"], "rate: 100", "rate: 7"),
        (&["workload.rate=7"], "rate: 100", "rate: 7"),
        (&["workload.register.rate=7"], "rate: 100", "rate: 7"),
        (&["keys=9"], "keys: 5", "keys: 9"),
        (&["write_level=one"], "rate: 100", "rate: 100, write_level: one"),
        (&["mix.delete=5"], "rate: 100", "rate: 100, mix: {read: 50, write: 50, delete: 5}"),
        (&["hot.keys=1", "share=80"], "rate: 100", "rate: 100, hot: {keys: 1, share: 80}"),
        (&["between=[1s, 2s]"], "between: 1s", "between: [1s, 2s]"),
        (&["phases.faults=30s"], "faults: 20s", "faults: 30s"),
        (&["crash.for=3s"], "crash: {nodes: one, for: 2s}", "crash: {nodes: one, for: 3s}"),
        (&["pause=null"], ", pause: {nodes: one, for: 2s}", ""),
        (&["faults.kinds.wipe={for: 1s}"], "2s}]", "2s}, wipe: {for: 1s}]"),
        (&["limits.hints_dropped=0"], "swarm:", "limits: {hints_dropped: 0}\nswarm:"),
        (
            &["rate=7", "workload=set"],
            "register: {keys: 5, clients: 4, rate: 100",
            "set: {keys: 5, clients: 4, rate: 7",
        ),
    ] {
        assert!(SMALL.contains(from), "{from}");
        let edited = load_text(&SMALL.replace(from, to), &[], false).unwrap();
        assert_eq!(load_text(SMALL, settings, false), Ok(edited), "{settings:?}");
    }
}

#[test]
fn one_expectation_leaves_the_derived_ones_in_place() {
    let mut derived = load_text(SMALL, &["read_level=all"], false).unwrap().expect;
    assert_eq!(derived["linearizable"], Expectation::Holds);
    derived.insert("regular".to_owned(), Expectation::Any);
    assert_eq!(load_text(SMALL, &["expect.regular=any", "read_level=all"], false).unwrap().expect, derived);
}

#[test]
fn errors_point_at_the_option() {
    for (settings, is_swarm, expected) in [
        (
            &["write_levl=one"][..],
            false,
            "--set write_levl=one: the campaign has no key `write_levl`\nhelp: did you mean `workload.register.write_level`?",
        ),
        (&["cluster.rate=5"], false, "did you mean `workload.register.rate`?"),
        (&["workload.set.rate=5"], false, "--set workload.set.rate=5: the campaign has no key"),
        (&["rate.x=5"], false, "--set rate.x=5: the campaign has no key"),
        (&["for=1s"], false, "ambiguous\nhelp: write one of `faults.kinds.crash.for`, `faults.kinds.pause.for`"),
        (
            &["rate=1", "workload.rate=2"],
            false,
            "--set workload.rate=2: `workload.register.rate` is already set by --set rate=1",
        ),
        (&["rate=fast"], false, "--set rate=fast: `rate` cannot be `fast`\nallowed: an integer"),
        (&["mix={reed: 1}"], false, "--set mix={reed: 1}: unknown key `reed`"),
        (&["workload=sets"], false, "--set workload=sets: unknown workload `sets`"),
        (
            &["expect.linearizible=holds"],
            false,
            "--set expect.linearizible=holds: the `register` workload has no model",
        ),
        (&["between=10s"], false, "with --set between=10s: "),
        (&["key_choice=zipf", "hot={keys: 1, share: 5}"], false, "--set key_choice=zipf: `key_choice` has no effect"),
        (&["swarm.rate=[1, 2]"], false, "no effect without --swarm"),
        (&["clients=3"], true, "--set clients=3: `clients` has no effect, because --swarm varies it"),
        (&["rate="], false, "a value of `rate` is missing"),
        (&["rate=#5"], false, "is an empty value in YAML"),
        (&["rate=[1"], false, "invalid YAML"),
        (&["rate"], false, "expected KEY=VALUE"),
        (&["a..b=1"], false, "expected KEY=VALUE"),
    ] {
        let error = load_text(SMALL, settings, is_swarm).unwrap_err();
        assert!(error.contains(expected), "{settings:?}: {error}");
    }

    let error = load_text(&SMALL.replace("keys: 5", "keys: 0"), &["rate=1"], false).unwrap_err();
    assert!(error.contains("c.yaml:3:") && !error.contains("--set"), "{error}");
}

#[test]
fn the_standard_campaign_of_a_subject_takes_overrides() {
    let campaign = load_named("etcd", &["nodes=1", "read_level=one", "arguments=[--x=1]"], false).unwrap();
    assert_eq!((campaign.nodes(), campaign.workload.read_level()), (1, Level::One));
    assert_eq!(campaign.subject.unwrap().start.last().unwrap(), "--x=1");
    for (setting, expected) in [
        ("write_level=one", "--set write_level=one: `write_level` has no effect"),
        ("replication=1", "--set replication=1: `replication` has no effect on a subject"),
    ] {
        let error = load_named("etcd", &[setting], false).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn a_subject_keeps_the_names_that_later_releases_also_use() {
    let subject = "subject: db\nparameters: {bursts: few}\nstart: [db, '{bursts}']\nclient: etcd\n\
                   promises: {register: linearizable}\nfaults: {replace-and-return: {inject: [a]}}\n";
    let campaign = load_text(subject, &["bursts=many"], false).unwrap();
    assert_eq!(campaign.subject.unwrap().parameters["bursts"], "many");
}

#[test]
fn a_matrix_has_every_combination_up_to_a_limit() {
    let expand = |axes: &[&str]| -> Result<Vec<String>, String> {
        let axes: Vec<Axis> = axes
            .iter()
            .map(|axis| axis.parse())
            .collect::<Result<_, OverrideError>>()
            .map_err(|error| error.to_string())?;
        let all = combinations(&axes).map_err(|error| error.to_string())?;
        Ok(all.iter().map(|values| values.iter().map(Override::to_string).collect::<Vec<_>>().join(" ")).collect())
    };
    assert_eq!(expand(&["a=1,2", "b=x, y"]).unwrap(), ["a=1 b=x", "a=1 b=y", "a=2 b=x", "a=2 b=y"]);
    assert_eq!(
        expand(&[r#"a=[1s,2s],{b: [1,2], c: "]"},"x\",y",it's,'p'',q'"#]).unwrap(),
        ["a=[1s,2s]", r#"a={b: [1,2], c: "]"}"#, r#"a="x\",y""#, "a=it's", "a='p'',q'"]
    );
    assert!(expand(&["a=1,1"]).unwrap_err().contains("listed twice"));
    assert!(expand(&["a=1,"]).unwrap_err().contains("is missing"));
    assert_eq!(expand(&["a=1,2"; 8]).unwrap().len(), COMBINATIONS_MAX);
    assert!(expand(&["a=1,2"; 100]).unwrap_err().contains("the limit is 256"));
}

#[test]
fn every_name_of_near_neighbors_overrides_either_key() {
    let text = |cluster: &str, zones: &str| {
        format!(
            "campaign: c\ncluster: {{nodes: 4, dissemination: {{}}, {cluster}}}\nworkload: {{register: {{}}}}\n{zones}"
        ) + "\nphases: {warmup: 1s}"
    };
    let alias = "zones: {names: [east, west], near_neighbors: 2}";
    for text in [text("", ""), text("near_neighbors: 2", ""), text("", alias)] {
        for setting in ["near_neighbors=1", "cluster.near_neighbors=1", "zones.near_neighbors=1"] {
            assert_eq!(load_text(&text, &[setting], false).unwrap().cluster.near_neighbors, 1, "{setting} in {text}");
        }
    }
    assert!(load_text(&text("near_neighbors: 0", alias), &[], false).unwrap_err().contains("set twice"));
}
