//! Tests of roles, parameters, named levels and fault targets, from the files to the plan.

use std::collections::BTreeSet;
use std::path::Path;

use hearsay_core::NodeId;
use hearsay_workloads::Expectation;

use super::keys::ROLE_KEYS;
use super::{Place, Role};
use crate::campaign::Campaign;
use crate::{Plan, campaign, make_plan};

const SUBJECT: &str = "\
subject: mine
parameters: {version: '1', cache_gb: 0.50}
start: ['server-{version}', '{role}', '--cache={cache_gb}', '{addresses.store...}']
first_start: [server, --new]
files: {a: shared, b: '{addresses} {members.store}'}
member: '{node}:1'
roles:
  witness: {clients: false, start: [witness, '{members...}'], files: {a: own}}
  store: {nodes: 3}
client: {program: [client]}
leader: client
levels:
  write: {majority: {register: linearizable}, 1: {}}
  read: {strong: {register: linearizable}, session: {register: [monotonic-reads, read-your-writes]}}
";

/// Loads a campaign for `subject`. `levels` is part of its workload, and `rest` has more top-level keys.
fn load(subject: &str, levels: &str, rest: &str) -> Result<Campaign, String> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("mine.yaml"), subject).unwrap();
    let phases = if rest.contains("faults:") { "faults: 60s" } else { "warmup: 5s" };
    let workload = format!("{{register: {{keys: 2, clients: 6, rate: 20, {levels}}}}}");
    let text = format!("campaign: c\nsubject: mine.yaml\nworkload: {workload}\nphases: {{{phases}}}\n{rest}\n");
    let file = directory.path().join("campaign.yaml");
    std::fs::write(&file, text).unwrap();
    campaign::load(file.to_str().unwrap()).map_err(|error| error.to_string())
}

/// Returns the plan of a campaign after storing and reading it.
fn stored_plan(levels: &str, rest: &str, seed: u64) -> Plan {
    let plan = make_plan(&load(SUBJECT, levels, rest).unwrap_or_else(|error| panic!("{error}")), seed);
    let stored = Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(stored, plan);
    stored
}

#[test]
fn each_node_gets_the_settings_of_its_role_with_the_parameters_filled_in() {
    let plan = stored_plan("", "parameters: {version: 1.10}\ncluster: {roles: {store: 2}, arguments: [-v]}", 1);
    let servers: BTreeSet<u16> = plan.operations.iter().map(|operation| operation.node.0).collect();
    assert_eq!((plan.cluster.members.len(), servers), (3, [2, 3].into()));

    let mut subject = plan.subject.unwrap().filled_in().unwrap();
    let members = [1, 2, 3].map(|number| (NodeId(number), format!("a{number}")));
    subject.fill_in_cluster(&Place { node: NodeId(1), data: "", files: "", members: &members, member: "" }, "");
    let witness = subject.for_node(NodeId(1));
    let store = subject.for_node(NodeId(3));
    assert_eq!(witness.start, ["witness", "n1:1", "n2:1", "n3:1", "-v"]);
    assert_eq!(store.start, ["server-1.10", "store", "--cache=0.50", "a2", "a3", "-v"]);
    assert_eq!((witness.first_start.is_some(), store.first_start.is_some()), (false, true));
    assert_eq!([&witness.files["a"], &store.files["a"], &store.files["b"]], ["own", "shared", "{addresses} n2:1,n3:1"]);
}

#[test]
fn a_run_expects_the_models_that_both_levels_promise() {
    for (levels, names, expected) in [
        ("", ("strong", "majority"), &["linearizable", "monotonic-reads", "read-your-writes"][..]),
        ("read_level: session", ("session", "majority"), &["monotonic-reads", "read-your-writes"]),
        ("write_level: 1", ("strong", "1"), &[]),
    ] {
        let plan = stored_plan(levels, "", 1);
        let must_hold = plan.expect.iter().filter(|(_, expectation)| **expectation == Expectation::Holds);
        assert_eq!(must_hold.map(|(model, _)| model).collect::<Vec<_>>(), expected, "{levels}");
        assert_eq!(plan.expect.len(), 3, "every model that some level promises is checked");
        assert_eq!(plan.level_names(), (names.0.to_owned(), names.1.to_owned()));
    }
}

#[test]
fn faults_affect_only_their_targets() {
    let faults = "faults: {between: 1s, target: leader, kinds: [\
                  crash: {target: store, nodes: [one, all], for: 1s}, \
                  partition: {target: [witness, n4], shapes: isolate-one, for: 1s}, \
                  power-cut: {target: any, nodes: one, for: 1s}, \
                  pause: {nodes: one, for: 1s}]}";
    let mut crashed = BTreeSet::new();
    let mut isolated = BTreeSet::new();
    for seed in 0..10 {
        let plan = stored_plan("", faults, seed);
        assert!(!plan.at_leader);
        for planned in &plan.faults {
            assert_eq!(plan.leader_faults.contains(&planned.id), planned.fault.kind() == "pause");
            match planned.fault.kind() {
                "crash" => crashed.extend([planned.fault.processes().iter().map(|node| node.0).collect::<Vec<_>>()]),
                "partition" => isolated.extend(planned.fault.only_node().map(|node| node.0)),
                _ => {}
            }
        }
    }
    assert_eq!(crashed, [vec![2], vec![3], vec![4], vec![2, 3, 4]].into());
    assert_eq!(isolated, [1, 4].into());
}

#[test]
fn errors_in_a_campaign_name_the_valid_choices() {
    let fault = |entry: &str| format!("faults: {{between: 1s, kinds: [{entry}]}}");
    for (levels, rest, expected) in [
        ("read_level: quorum", String::new(), "allowed: strong, session"),
        ("", "parameters: {cache: 1}".to_owned(), "allowed: cache_gb, version"),
        ("", "parameters: {version: '{adress}'}".to_owned(), "did you mean `{address}`?"),
        ("", "cluster: {nodes: 5}".to_owned(), "set `cluster.roles` instead"),
        ("", "cluster: {roles: {stor: 5}}".to_owned(), "did you mean `store`?"),
        ("", "swarm: {nodes: [4, 5]}".to_owned(), "has roles"),
        ("", fault("crash: {target: stor, nodes: one, for: 1s}"), "did you mean `store`?"),
        ("", fault("crash: {target: n5, nodes: one, for: 1s}"), "a node from n1 to n4"),
        ("", fault("crash: {target: witness, nodes: 2, for: 1s}"), "too few"),
        ("", fault("crash: {target: leader, nodes: all, for: 1s}"), "single node"),
        ("", fault("partition: {target: store, shapes: random-halves, for: 1s}"), "single node"),
    ] {
        let error = load(SUBJECT, levels, &rest).unwrap_err();
        assert!(error.contains(expected), "{levels} {rest}: {error}");
    }
}

#[test]
fn errors_in_a_subject_say_how_to_fix_them() {
    for (old, new, expected) in [
        ("'--cache={cache_gb}'", "x", "the parameter `cache_gb` has no effect"),
        ("{cache_gb}", "{cache_gb}{cache_bg}", "did you mean `{cache_gb}`?"),
        ("version: '1'", "version: '1', data: 1", "name of a built-in placeholder"),
        ("{addresses.store...}", "{addresses.stor}", "the roles are witness, store"),
        ("'{members...}'", "'--to={members...}'", "an argument of its own"),
        ("store: {nodes: 3}", "store: {node: 3}", "did you mean `nodes`?"),
        ("store: {nodes: 3}", "store: {clients: false}", "no role serves clients"),
        ("witness:", "leader:", "cannot be named `leader`"),
        ("member:", "nodes: 3\nmember:", "the roles have 4 nodes"),
        ("member:", "setup_within: 5s\nmember:", "no effect without `setup`"),
        ("member:", "setup_within: 5\nmember:", "must be a duration"),
        ("member:", "requires: [[ping, '{address}']]\nmember:", "before the nodes exist"),
        ("{program: [client]}\nleader: client", "etcd", "`levels` needs a client program"),
        ("1: {}", "1: {registers: safe}", "unknown workload `registers`"),
        ("1: {}", "1: {register: linearisable}", "did you mean `linearizable`?"),
    ] {
        let error = load(&SUBJECT.replace(old, new), "", "").unwrap_err();
        assert!(error.contains(expected), "{new}: {error}");
    }
}

#[test]
fn the_table_of_role_keys_matches_the_parser() {
    let error = serde_json::from_str::<Role>(r#"{"no_such_key": 1}"#).unwrap_err().to_string();
    let fields: BTreeSet<&str> = error.split('`').skip(3).step_by(2).collect();
    assert_eq!(fields, ROLE_KEYS.iter().map(|key| key.name).collect());
}

#[test]
fn named_levels_give_a_valid_plan_with_every_workload() {
    let workloads = ["membership", "broadcast", "set", "counter", "cas", "list-append", "bank", "queue", "lock"];
    for workload in workloads {
        let keys = if ["membership", "broadcast"].contains(&workload) {
            "{clients: 2, rate: 5}"
        } else {
            "{keys: 2, clients: 2, rate: 5}"
        };
        let text = format!(
            "campaign: c\nsubject: redis-cluster\nworkload: {{{workload}: {keys}}}\nphases: {{warmup: 1s}}\n\
             expect: {{restarts: any}}"
        );
        let campaign = campaign::parse("c.yaml", &text).unwrap_or_else(|error| panic!("{workload}: {error}"));
        assert_eq!(make_plan(&campaign, 1).validate(), [] as [String; 0], "{workload}");
    }
}

const EVENTUAL: &str = "subject: mine\nstart: [a]\nrejoin: {start: [b]}\nleave: [[c]]\nclient: {program: [d]}\n\
                        promises: {register: [convergence, monotonic-reads]}\n";

fn standard(subject: &str) -> Campaign {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    std::fs::write(&file, subject).unwrap();
    campaign::load(file.to_str().unwrap()).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn the_standard_campaign_follows_the_promises() {
    for (models, deletes, concurrent, kinds) in
        [("linearizable", false, 1, 4), ("convergence", true, 1, 5), ("read-your-writes", false, 2, 5)]
    {
        let campaign = standard(&EVENTUAL.replace("convergence, monotonic-reads", models));
        assert_eq!(make_plan(&campaign, 1).omissions().is_empty(), models == "linearizable");
        let faults = campaign.faults.unwrap();
        assert_eq!(
            (campaign.workload.load().mix.delete > 0, faults.at_once, faults.kinds.len()),
            (deletes, concurrent, kinds)
        );
    }
}

#[test]
fn the_standard_campaign_injects_or_names_each_survived_fault() {
    let keys = "survives: [wipe, join, retire, replace]\nsession: client\nwrite_order: version\ndeletes: permanent";
    for nodes in [1, 2, 3, 5, 9] {
        let mut campaign = standard(&format!("{EVENTUAL}nodes: {nodes}\n{keys}"));
        assert_eq!(campaign.expect.len(), 3);
        campaign.workload.load_mut().rate_per_s = 1;
        for seed in 0..10 {
            let plan = make_plan(&campaign, seed);
            assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
            let of_kind = |kind| plan.faults.iter().find(|planned| planned.fault.kind() == kind);
            for kind in ["wipe", "join", "retire", "replace"] {
                assert_ne!(
                    of_kind(kind).is_some(),
                    plan.omissions().iter().any(|omission| omission.name.contains(kind)),
                    "{nodes} {seed} {kind}"
                );
            }

            assert_eq!(of_kind("links").is_some(), nodes > 1);
            let Some(links) = of_kind("links") else { continue };
            let concurrent =
                plan.faults.iter().filter(|other| other.at_ms < links.until_ms() && links.at_ms < other.until_ms());
            assert_eq!(concurrent.count(), 1, "{nodes} {seed}");
        }
    }
}

#[test]
fn the_standard_campaign_fits_a_slow_repair_and_a_store_without_files() {
    for (nodes, interval_s) in [(1, 1), (3, 1), (3, 30), (5, 300)] {
        let keys = format!("nodes: {nodes}\nstorage: memory\nrepair_interval: {interval_s}s\nsurvives: [wipe, join]");
        let mut campaign = standard(&format!("{EVENTUAL}{keys}"));
        campaign.workload.load_mut().rate_per_s = 1;
        let plan = make_plan(&campaign, 1);
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &plan.to_yaml()).unwrap(), plan);
        assert!(plan.phases.converge_within_ms >= 3_000 * interval_s);

        for pair in plan.faults.windows(2).filter(|pair| pair[0].fault.restarts()) {
            assert!(pair[0].fault.kind() != "power-cut" && pair[0].fault.processes().len() == 1, "{pair:?}");
            assert!(pair[1].at_ms > pair[0].until_ms() + 1_000 * interval_s, "{pair:?}");
        }
    }
}

#[test]
fn a_subject_may_retire_all_members_but_one() {
    let retire = |count| {
        load(EVENTUAL, "", &format!("faults: {{between: 1s, kinds: [retire: {{for: 1s, at_least: {count}}}]}}"))
    };
    assert_eq!(crate::members_at_end(&make_plan(&retire(2).unwrap(), 1)).len(), 1);
    assert!(retire(3).unwrap_err().contains("leaves no member"));
}

#[test]
fn a_campaign_cannot_require_unsupported_deletes() {
    let error = load(&format!("{EVENTUAL}deletes: unsupported"), "mix: {write: 1, delete: 1}", "").unwrap_err();
    assert!(error.contains("remove `delete` from `mix`"), "{error}");
}
