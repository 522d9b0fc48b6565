//! Tests of the parser of steps, and of the writer whose output it must accept.

use std::path::Path;

use crate::campaign::parse;
use crate::steps::{ScenarioFiles, Step, Task};
use crate::{Plan, make_plan};

const OWN: &str = "cluster: {nodes: 4}\nexpect: {linearizable: holds}";
const ETCD: &str = "subject: etcd\nexpect: {restarts: holds}";

/// Returns a scenario whose first step is on line 3.
fn scenario(steps: &str, rest: &str) -> String {
    let steps: String = steps.split(" ; ").map(|step| format!("  - {step}\n")).collect();
    format!("campaign: steps\nsteps:\n{steps}{rest}\n")
}

fn plan(steps: &str, rest: &str) -> Plan {
    make_plan(&parse("s.yaml", &scenario(steps, rest)).unwrap_or_else(|error| panic!("{error}")), 1)
}

#[test]
fn an_invalid_step_is_reported_with_its_line() {
    for (steps, rest, line, message) in [
        ("read: x ; wrte: x", OWN, 4, "wrte"),
        ("read: {key: x, via: n9}", OWN, 3, "n9"),
        ("read: {key: x, vai: n1}", OWN, 3, "vai"),
        ("read: {key: x, level: any}", OWN, 3, "`level` cannot be `any`"),
        ("write: {key: x, value: 1} ; write: {key: x, value: 1}", OWN, 4, "an earlier step writes 1"),
        ("read: x ; heal", OWN, 4, "no fault is active"),
        ("crash: n1 ; heal: n2", OWN, 4, "no active fault"),
        ("crash: n1 ; pause: n1", OWN, 4, "heal the earlier fault"),
        ("crash: {nodes: one}", OWN, 3, "only to random faults"),
        ("crash: leader", OWN, 3, "name its leader"),
        ("retire: n4 ; read: {key: x, via: n4}", OWN, 4, "not a member"),
        ("restore: n1", OWN, 3, "no backup"),
        ("backup: n1 ; read: x", OWN, 3, "no step restores"),
        ("crash: n1 ; wait: recovered", OWN, 4, "cannot recover"),
        ("wait: {operations: 5}", OWN, 3, "does not run"),
        ("wait: {log: '('}", OWN, 3, "regular expression"),
        ("run: ls", OWN, 3, "needs a subject"),
        ("read: {key: x, returns: abc}", OWN, 3, "cannot return"),
        ("run: ls ; wait: converged", ETCD, 4, "no step names a key"),
        ("workload: start ; wait: converged", OWN, 4, "no step names a key"),
        ("add: x ; wait: converged", "subject: redis-sentinel", 4, "reads from the leader"),
        ("repair: n1", ETCD, 3, "no repair command"),
        ("release: x", ETCD, 3, "does not certainly hold"),
        ("read: x ; enqueue: x", "subject: etcd\nworkload: {register: {}}", 4, "has no `enqueue` step"),
        ("kill: n1", OWN, 3, "`crash: n1`"),
        ("stop: n1", OWN, 3, "`leave: n1`"),
        ("restart: n1", OWN, 3, "for: 1s"),
        ("sleep: 1s", OWN, 3, "`wait: 2s`"),
        ("put: x", OWN, 3, "`write: "),
        ("get: x", OWN, 3, "`read: x`"),
        ("check: ! true", ETCD, 3, "tag"),
        ("clock: {target: [n1, n2], offset: 1s} ; heal: n1", OWN, 4, "only some nodes"),
        ("crash: n1 ; crash: n1", OWN, 4, "heal the earlier fault"),
        ("pause: n1 ; wipe: n1", OWN, 4, "heal the earlier fault"),
        ("run: ls ; cancel: load", ETCD, 4, "no background command"),
        ("check: {command: ./suite.sh, as: suite}", ETCD, 3, "may be canceled"),
        ("partition: [n1, n2] ; heal: n1", OWN, 4, "no active fault"),
        ("read: x ; retire: n1 ; retire: n2", OWN, 5, "leaves only 2 members"),
        ("read: {key: x, returns: preloaded}", OWN, 3, "cannot return"),
        ("scan: hear", "cluster: {nodes: 3}\npreload: {keys: 5}\nexpect: {convergence: holds}", 3, "preloaded keys"),
        ("write: {key: x, outcome: refused, within: 1s}", OWN, 3, "must succeed"),
        ("read-local: x", ETCD, 3, "needs a client program"),
        ("configure: {target: n1, parameters: {nonsense: 1}} ; leave: n1", ETCD, 3, "no parameter"),
        (
            "configure: {target: n1, parameters: {appendonly: yes}} ; view: n1",
            "subject: redis-cluster",
            3,
            "no later step",
        ),
        ("read: x", "cluster: {nodes: 3}", 3, "checks nothing"),
        ("read: x", "subject: etcd\nworkload: {register: {rate: 5}}", 5, "no step starts the workload"),
        ("read: x", "subject: etcd\nphases: {faults: 5s}", 5, "the steps set the pace"),
    ] {
        let error = parse("s.yaml", &scenario(steps, rest)).expect_err(steps).to_string();
        assert!(error.contains(message) && error.contains(&format!("s.yaml:{line}:")), "{steps}: {error}");
    }
}

#[test]
fn the_operations_imply_the_workload() {
    for (steps, workload) in [
        ("write: x ; delete: x", "register"),
        ("add: x", "set"),
        ("publish: 1", "broadcast"),
        ("txn: [[append, x]]", "list-append"),
    ] {
        assert_eq!(plan(steps, "subject: serf\nexpect: {steps: holds}").workload.name(), workload);
    }
}

#[test]
fn a_zone_stands_for_its_current_members() {
    let rest = "cluster: {nodes: 6}\nzones: {names: [east, west], replication: 2}\nexpect: {convergence: holds}";
    let texts = plan("join ; retire: n1 ; replace: n2 ; crash: east ; pause: west ; heal: east", rest).step_texts();
    assert_eq!(texts[3..], ["crash: [n3, n5, n7]", "pause: [n4, n6, n8]", "heal: f4"]);
}

#[test]
fn a_heal_selects_the_faults_of_its_nodes() {
    let healed = |steps: &str| match plan(steps, OWN).steps.pop().unwrap().task {
        Task::Heal { faults } => faults.join(" "),
        other => panic!("{other:?}"),
    };
    assert_eq!(healed("partition: [n1, n2] ; crash: n1 ; heal: [n1, n2]"), "f1 f2");
    assert_eq!(healed("partition: [n1, n2] ; crash: n1 ; heal: n1"), "f2");
    assert_eq!(healed("partition: [n1, n2, n3] ; crash: n4 ; heal: n4"), "f2");
    assert_eq!(healed("partition: [n1, n2, n3] ; heal: n4"), "f1");
    assert_eq!(healed("crash: n1 ; wipe: n1 ; heal: crash"), "f2");
}

#[test]
fn a_command_receives_the_number_of_its_round_unless_it_has_its_own_variable() {
    let text =
        |command: &str| plan(&format!("repeat: {{times: 2, steps: [run: '{command}']}}"), ETCD).step_texts().remove(1);
    assert!(text("echo k$i ${i}th $id").contains("echo k2 2th $id"));
    assert!(text("for i in a b; do echo $i; done").contains("echo $i"));
    assert!(text("while read a i; do echo $i; done").contains("echo $i"));
    assert!(text("echo item i=$i").contains("i=2"));
}

#[test]
fn shorthands_become_plain_steps() {
    let repeated =
        "repeat: {times: 2, steps: [concurrently: [write: k$i, delete: k$i]]} ; crash: {target: n2, for: 1s}";
    let plan = plan(repeated, OWN);
    let expected = [
        "write: {key: k1, value: 1, via: n1, wait: false}",
        "delete: {key: k1, via: n1, wait: false}",
        "wait: finished",
        "write: {key: k2, value: 2, via: n1, wait: false}",
        "delete: {key: k2, via: n1, wait: false}",
        "wait: finished",
        "crash: n2",
        "wait: 1s",
        "heal",
    ];
    assert_eq!(plan.step_texts(), expected);
    assert_eq!(plan.step_clients().len(), 2);
    assert!(plan.operations.is_empty());
}

#[test]
fn a_written_scenario_gives_the_same_steps_and_faults() {
    for (steps, rest) in [
        ("write: x ; partition: [n1, n2] ; partition: {target: n3, from: n4, as: two} ; heal: two ; read: x", OWN),
        ("partition: {target: n1, shapes: one-way} ; clock: {target: n2, offset: -5s} ; heal: {wait: false}", OWN),
        ("backup: n1 ; write: {key: x, level: all} ; restore: {target: n1, for: 1s} ; repair: n1", OWN),
        ("join ; retire: n1 ; replace: n2 ; read: {key: x, via: n6, returns: null, within: 3s}", OWN),
        ("workload: start ; wait: {operations: 9} ; links: {latency: 5ms, for: 1s} ; workload: stop", OWN),
        (
            "pause: {target: leader, as: old} ; wait: leader ; write: {key: x, via: leader} ; read: {key: x, via: old}",
            ETCD,
        ),
        ("concurrently: [write: x, crash: {target: n1, when: {before: sync}}] ; check: 'test -d {data}'", ETCD),
        ("crash: [n1, n2] ; heal: n1 ; read: {key: x, outcome: refused} ; heal: n2 ; view: {returns: all}", OWN),
        ("power-cut: [n1, n2] ; wipe: {target: n1, for: 1s} ; replace: n2 ; read-local: {key: x, returns: 1}", OWN),
        ("run: {command: sleep 9, as: load} ; cancel: load", ETCD),
        (
            "configure: {target: n1, parameters: {appendonly: yes}} ; leave: n1 ; read: x",
            "subject: redis-cluster\nexpect: {steps: holds}",
        ),
        ("acquire: {key: x, client: a} ; acquire: {key: x, outcome: error} ; release: {key: x, client: a}", ETCD),
    ] {
        let original = plan(steps, rest);
        let files = ScenarioFiles::of(&original, "a copy", Path::new("")).unwrap();
        let parsed = files.parse(Path::new("s.yaml")).unwrap_or_else(|error| panic!("{error}\n{}", files.scenario));
        let copy = make_plan(&parsed, 1);

        let tasks =
            |plan: &Plan| Vec::<(Task, bool)>::from_iter(plan.steps.iter().map(|it| (it.task.clone(), it.waits)));
        assert_eq!(tasks(&copy), tasks(&original), "{}", files.scenario);
        assert_eq!((&copy.faults, &copy.triggers), (&original.faults, &original.triggers), "{}", files.scenario);
        assert_eq!((&copy.cluster, &copy.expect), (&original.cluster, &original.expect), "{}", files.scenario);
        assert_eq!(Plan::from_yaml(Path::new("plan.yaml"), &original.to_yaml()).unwrap(), original);
    }
}

#[test]
fn a_written_scenario_keeps_the_workload_of_every_shipped_campaign() {
    let mut written = 0;
    for (name, _) in hearsay_workloads::all_campaigns().iter().chain(hearsay_workloads::TEST_CAMPAIGNS) {
        let mut original = make_plan(&crate::campaign::load(name).unwrap(), 1);
        original.steps = [Task::Workload { runs: true }, Task::Sleep { ms: 100 }].map(Step::new).into();
        original.fit_to_steps();
        let Ok(files) = ScenarioFiles::of(&original, "a copy", Path::new("")) else { continue };
        if files.subject.is_some() || original.expect.contains_key("steps") {
            continue;
        }
        let parsed = files.parse(Path::new("s.yaml")).unwrap_or_else(|error| panic!("{error}\n{}", files.scenario));
        assert_eq!(make_plan(&parsed, 1).workload, original.workload, "{}", files.scenario);
        written += 1;
    }
    assert!(written > 50, "{written}");
}

#[test]
fn a_result_that_the_operation_cannot_have_is_refused() {
    const SIBLINGS: &str = "cluster: {nodes: 3, conflict: dcc}";
    const NODES: &str = "cluster: {nodes: 3}";
    for (step, rest, possible, impossible) in [
        ("read: {key: x, returns: ?}", NODES, "null; 1; [1]; []", "-1; [1, 2]; {x: 1}; true; 1.5"),
        ("read: {key: x, returns: ?}", SIBLINGS, "[1, 2]", "[1, 1]; [1, null]"),
        ("add: x ; read: {key: x, returns: ?}", SIBLINGS, "null; []; [2, 1]", "1; [1, 1]"),
        ("read-local: {key: x, returns: ?}", NODES, "null; 1", "not-a-replica; [1, 2]"),
        ("view: {via: n2, returns: ?}", NODES, "all; [n2]", "[n1, n3]"),
        (
            "scan: {key: a, limit: 2, returns: ?}",
            NODES,
            "{}; {a: 1, ab: [2]}",
            "null; []; [[a, 1]]; {b: 1}; {a: null}; {a: x}; {a: 1, ab: 2, ac: 3}",
        ),
        (
            "txn: {ops: [[r, x], [append, y, 1]], returns: ?}",
            ETCD,
            "[[r, x, null], [append, y, 1]]; [[r, x, [1, 2]], [append, y, 1]]",
            "null; [[r, x, []]]; [[r, x, 1], [append, y, 1]]; [[r, y, []], [append, y, 1]]; \
             [[r, x, []], [append, y, 2]]",
        ),
        ("dequeue: {key: x, returns: ?}", "subject: redis-sentinel", "null; 1", "[]; [1]"),
        ("watch: {key: x, returns: ?}", ETCD, "[]; [1, null]", "1; {x: 1}; [a]"),
        ("revision: {returns: ?}", ETCD, "3", "null; [3]"),
    ] {
        for result in possible.split("; ") {
            plan(&step.replace('?', result), rest);
        }
        for result in impossible.split("; ") {
            let step = step.replace('?', result);
            let error = parse("s.yaml", &scenario(&step, rest)).expect_err(&step).to_string();
            assert!(error.contains("cannot return") && error.contains("help:"), "{step}: {error}");
        }
    }
}
