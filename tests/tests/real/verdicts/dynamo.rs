//! The parts of a Dynamo-style subject that need real processes: spares, commands and the client protocol. The simulated
//! subject tests the verdicts on siblings, scans and repairs.

use hearsay_tests::{ProcessOutput, TestDirectory, require};

const SUBJECT: &str = r#"
subject: store
start: [sh, -c, "touch {data}/joined; exec sleep 600"]
rejoin: {start: [sh, -c, "echo predecessor={predecessor}.; sleep 2; touch {data}/joined; exec sleep 600"]}
leave: [[sh, -c, "echo {address} successor={successor}. >&2; sleep 2"]]
ready: {run: [test, -e, "{data}/joined"]}
client: {program: [python3, store.py, "{data}"], shared: true}
promises: {register: linearizable, set: eventual, scan: scans}
"#;

fn run(subject_keys: &str, campaign: &str) -> (TestDirectory, ProcessOutput) {
    let place = TestDirectory::new();
    place.file("store.py", include_str!("dynamo_store.py"));
    place.file("store.yaml", &format!("{SUBJECT}{subject_keys}"));
    place.file("test.yaml", &format!("campaign: test\nsubject: store.yaml\n{campaign}"));
    let output = place.run_line("run test.yaml --seed 1");
    (place, output)
}

#[test]
fn a_replacement_begins_with_the_kill_and_its_spare_serves_only_when_ready() {
    require!(python);

    let campaign = "workload: {register: {keys: 2, clients: 3, rate: 50}}\nphases: {warmup: 1s, faults: 5s, healed: 1s}\n\
                    faults: {between: 500ms, spares: 1, kinds: [replace: {for: 3s}]}";
    let (place, output) = run("", campaign);
    output.expect_code(0);

    let log = |name: &str| place.run_line(&format!("logs store/latest --node {name}")).stdout;
    let clients = std::fs::read_to_string(place.latest().join("logs/clients.log")).unwrap();
    let (dead, successor) = clients.trim().split_once(" successor=").unwrap();
    assert!(
        successor.starts_with("10.") && log("n4").contains(&format!("predecessor={dead}.")),
        "{clients}{}",
        log("n4")
    );
    let fault = &hearsay_tests::reports::faults_of(&place)[0];
    assert!(fault["to"].as_u64().unwrap() - fault["from"].as_u64().unwrap() > 4_500_000_000, "{fault}");
}

#[test]
fn quorum_reads_are_no_evidence_of_a_repair() {
    require!(python);

    let campaign = "workload: {set: {keys: 2, clients: 3, rate: 60}}\n\
                    phases: {warmup: 1s, faults: 4s, healed: 1s, converge_within: 2s}\n\
                    faults: {between: 500ms, kinds: [partition: {shapes: isolate-one, for: 3s}]}";
    // The polls of `recovery` would find that this store never repairs a replica.
    let campaign = format!("{campaign}\nexpect: {{recovery: any}}");
    run("", &campaign).1.expect_code(2).expect_output("did not show any anti-entropy");
}

#[test]
fn a_list_needs_the_key_for_siblings() {
    require!(python);

    let campaign = "phases: {converge_within: 2s}\nsteps: [write: list, read: list]";
    run("", campaign).1.expect_code(2).expect_output("`write_order: siblings`");
}

#[test]
fn a_scan_receives_its_limit_and_its_page_size() {
    require!(python);

    let steps = "steps: [write: g/a, write: g/b, write: g/c, scan: {key: g/, limit: 3}]";
    run("", steps).1.expect_code(0).expect_output(r#"{"g/a":1,"g/b":2,"g/c":3}"#);
    // The client subtracts the size of a page from the limit.
    run("", &format!("workload: {{scan: {{page: 1}}}}\n{steps}")).1.expect_code(1).expect_output("did not return g/c");
}

#[test]
fn equal_replicas_are_not_final_while_a_transfer_runs() {
    require!(python);

    let keys = "pending_work: true\nfaults: {rebuild: {inject: [touch, '{data}/busy'], purpose: repair}}";
    let (_, output) =
        run(keys, "phases: {converge_within: 1s}\nsteps: [write: x, read: x]\nexpect: {convergence: holds}");
    output.expect_code(2).expect_output("n1 still reported pending work (`transfers`: 1)");
}

#[test]
fn maintenance_that_fails_on_a_healthy_cluster_is_not_excused() {
    require!(python);

    let campaign = "workload: {register: {keys: 2, clients: 3, rate: 50}}\nphases: {warmup: 1s, faults: 1s, healed: 1s}\n\
                    faults: {between: 200ms, kinds: [custom: {name: flush, for: 100ms}]}";
    let (_, output) = run("faults: {flush: {inject: ['false'], purpose: maintenance}}", campaign);
    output.expect_code(2).expect_output("(flush) did not take effect");
}

#[test]
fn only_eventual_requires_the_nodes_to_agree_on_an_indeterminate_add() {
    require!(python);

    // Reads through n2 never return every tenth element, whose add gets the answer in the first argument.
    let client = r#"
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    is_stranded = lambda element: request["key"].startswith("k") and element % 10 == 0
    with open(request["key"] + ".set", "a+") as file:
        if request["op"] == "add":
            file.write(f"{request['value']}\n")
            answer = json.loads(sys.argv[1]) if is_stranded(request["value"]) else {"ok": None}
        else:
            file.seek(0)
            answer = {"ok": [it for it in map(int, file) if not (is_stranded(it) and request["address"].endswith(".2"))]}
    print(json.dumps(answer), flush=True)
"#;
    let run = |model: &str, answer: &str, keys: &str| {
        let place = TestDirectory::new();
        place.file("client.py", client);
        place.file("answer.sh", &format!("exec python3 client.py '{answer}'"));
        let subject =
            "subject: store\nstart: [sleep, '600']\nready: {run: ['true']}\nclient: {program: [sh, answer.sh]}";
        place.file("store.yaml", &format!("{subject}\npromises: {{set: {model}}}"));
        place.file("test.yaml", &format!("campaign: test\nsubject: store.yaml\n{keys}"));
        place.run_line("run test.yaml --seed 1")
    };
    let campaign = "workload: {set: {keys: 1, clients: 2, rate: 40, cold_keys: 0}}\n\
        phases: {warmup: 3s, faults: 3s, healed: 1s, converge_within: 2s}\n\
        faults: {between: 1s, kinds: [crash: {nodes: one, for: 500ms, weight: 0}]}";
    let scenario = "workload: {set: {}}\nphases: {converge_within: 2s}\n\
        steps: [add: {key: kx, value: 1}, add: {key: kx, value: 10, outcome: any}, wait: 3s,\n  \
          crash: {target: n3, for: 500ms}, wait: 4s, crash: {target: n1, for: 500ms}, read: {key: kx, via: n1}]";
    let indeterminate = r#"{"unknown": "no answer"}"#;
    run("set", indeterminate, campaign).expect_code(0);
    run("set", indeterminate, scenario).expect_code(0);
    run("eventual", indeterminate, campaign).expect_output("`replicas-differ`");
    run("set", r#"{"ok": null}"#, campaign).expect_output("`replicas-differ`");
}
