//! Tests subjects (unmodified third-party systems) under faults, using a small example server in
//! Python.

use std::fs;

use hearsay_tests::examples::examples;
use hearsay_tests::{ProcessOutput, TestDirectory, require};

#[test]
fn a_server_that_syncs_passes() {
    require!(python, fuse);

    let workdir = examples();
    let run = workdir.run(&["run", "synced.yaml", "--seed", "3"]);
    assert_eq!(run.code, Some(0), "{}{}", run.stdout, run.stderr);
    run.expect_output("unsynced bytes lost");
}

#[test]
fn a_crashed_client_is_reported_with_its_error_output() {
    require!(python);

    let workdir = examples();
    workdir.file("client.py", "import no_such_driver");
    let checked = workdir.run(&["subject", "check", "python.yaml", "--wait", "8s"]);
    checked.expect_code(1).expect_output("python.yaml:9: `client`").expect_output("No module named 'no_such_driver'");
}

/// Replaces `old` with `new` in the subject file of the server that syncs, and runs a short
/// campaign with one kind of fault.
fn run_changed(workdir: &TestDirectory, change: (&str, &str), fault: &str) -> ProcessOutput {
    let (old, new) = change;
    let system = fs::read_to_string(workdir.path().join("python.yaml")).expect("the file was written");
    assert!(system.contains(old), "{old}");
    workdir.file("changed.yaml", &system.replace(old, new));
    let campaign = format!(
        "campaign: changed\nsubject: changed.yaml\ncluster: {{arguments: [--port, 7000]}}\n\
         workload:\n  register: {{keys: 2, clients: 3, rate: 60, mix: {{read: 1, write: 1}}, read_level: one, write_level: one}}\n\
         phases: {{warmup: 3s, faults: 2s, healed: 1s}}\nfaults: {{between: 500ms, kinds: [{fault}]}}\n"
    );
    workdir.file("campaign.yaml", &campaign);
    workdir.run(&["run", "campaign.yaml", "--seed", "3"])
}

fn log(workdir: &TestDirectory, name: &str) -> String {
    fs::read_to_string(workdir.latest().join("logs").join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

#[test]
fn all_clients_can_be_one_process() {
    require!(python);

    let workdir = examples();
    let shared = "[sh, -c, 'echo started >&2; exec python3 shared.py'], shared: true";
    run_changed(&workdir, ("[python3, client.py]", shared), "crash: {nodes: one, for: 1s}").expect_code(0);
    assert_eq!(log(&workdir, "clients.log"), "started\n");
}

#[test]
fn a_client_can_be_a_shell_script() {
    require!(python);

    if !hearsay_tests::require_tool("jq", "jq") {
        return;
    }
    run_changed(&examples(), ("python3, client.py", "bash, client.sh"), "crash: {nodes: one, for: 1s}").expect_code(0);
}

#[test]
fn the_example_server_starts_on_a_log_with_the_zeros_of_a_torn_power_cut() {
    require!(python);

    let workdir = examples();
    let server = fs::read_to_string(workdir.path().join("node.py")).expect("the file was written");
    let torn = r#"import sys; open(sys.argv[2] + "/log", "ab").write(b'["k", \0\0\0\0]\n')"#;
    workdir.file("node.py", &format!("{torn}\n{server}"));
    workdir.run(&["subject", "check", "python.yaml"]).expect_code(0);
}

#[test]
fn a_node_is_stopped_with_its_configured_signal() {
    require!(python);

    let workdir = examples();
    let server = fs::read_to_string(workdir.path().join("node.py")).expect("the file was written");
    let ignores_sigterm = "import os, signal\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\nsignal.signal(signal.SIGINT, lambda *_: os._exit(0))";
    workdir.file("node.py", &format!("{ignores_sigterm}\n{server}"));
    run_changed(&workdir, ("nodes: 1", "nodes: 1\nstop_signal: SIGINT"), "leave: {nodes: one, for: 1s}").expect_code(0);
}

#[test]
fn clock_skew_reaches_every_process_of_a_node() {
    require!(x86_64, python);

    let workdir = examples();
    let clock_printer = "import select, time\nboot = time.time() - time.monotonic()\nfor _ in range(1200):\n    \
                print(abs(round((time.time() - time.monotonic() - boot) / 60)), flush=True)\n    select.select([], [], [], 0.05)";
    workdir.file("tell.py", clock_printer);
    let sidecar = ("nodes: 1", "nodes: 1\nbeside: [[python3, tell.py]]");
    run_changed(&workdir, sidecar, "clock: {nodes: one, offset: 10m, for: 1s}").expect_code(0);
    let log = log(&workdir, "n1.log");
    let minutes_off: Vec<u32> = log.lines().filter_map(|line| line.parse().ok()).collect();
    assert!(minutes_off.contains(&10) && minutes_off.last() == Some(&0), "{minutes_off:?}");
}

/// A client program that stores accounts, queues, locks and registers in a file. With the argument
/// `broken`, it violates the guarantee of each type.
const FILE_BACKED_CLIENT: &str = r#"
import fcntl, json, sys

broken, seen = "broken" in sys.argv, {}
for line in sys.stdin:
    request = json.loads(line)
    op, key, value = request["op"], request["key"], request["value"]
    with open("state", "a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        state = json.loads(file.read() or "{}")
        answer = {"ok": None}
        if request["data"] == "bank" and op == "read":
            answer = {"ok": {account: state.get(account, 0) for account in value}}
        elif op == "transfer":
            state[value[0]] = state.get(value[0], 0) - (0 if broken else value[2])
            state[value[1]] = state.get(value[1], 0) + value[2]
        elif op in ("enqueue", "write"):
            state.setdefault(key, []).append(value)
        elif op == "dequeue" and state.get(key):
            answer = {"ok": state[key][0] if broken else state[key].pop(0)}
        elif op == "drain":
            answer = {"ok": state.pop(key, [])}
        elif op == "acquire" and state.get(key) and not broken:
            answer = {"fail": "somebody has it"}
        elif op in ("acquire", "release"):
            state[key] = value if op == "acquire" else None
        elif op == "final-watch":
            news = state.get(key, [])[seen.get(key, 0):]
            seen[key] = seen.get(key, 0) + len(news)
            answer = {"ok": news[::2] if broken else news}
        file.seek(0)
        file.truncate()
        file.write(json.dumps(state))
    print(json.dumps(answer), flush=True)
"#;

/// Runs a workload through the client program. The checker must hold for the correct client and
/// report a violation for the broken one.
fn assert_checker_detects_broken_client(workload: &str, mix: &str, checker: &str) {
    let workdir = examples();
    workdir.file("keeper.py", FILE_BACKED_CLIENT);
    let system = fs::read_to_string(workdir.path().join("python.yaml")).expect("the file was written");
    for (argument, found) in [("whole", "holds"), ("broken", "violated")] {
        let client = format!("{{program: [python3, keeper.py, {argument}]}}");
        workdir.file("keeper.yaml", &system.replace("{program: [python3, client.py]}", &client));
        workdir.file("state", "");
        let campaign = format!(
            "campaign: keeper\nsubject: keeper.yaml\nworkload:\n  {workload}: {{keys: 3, clients: 4, rate: 100, mix: {mix}, \
             read_level: one, write_level: one}}\nphases: {{warmup: 3s}}\nexpect: {{{checker}: {found}}}\n"
        );
        workdir.file("campaign.yaml", &campaign);
        let run = workdir.run(&["run", "campaign.yaml", "--seed", "3"]);
        assert_eq!(run.code, Some(0), "{workload} {argument}: {}{}", run.stdout, run.stderr);
    }
}

#[test]
fn the_bank_workload_is_checked() {
    require!(python);

    assert_checker_detects_broken_client("bank", "{read: 50, transfer: 50}", "bank");
}

#[test]
fn the_queue_workload_is_checked() {
    require!(python);

    assert_checker_detects_broken_client("queue", "{enqueue: 50, dequeue: 50}", "queue");
}

#[test]
fn the_lock_workload_is_checked() {
    require!(python);

    assert_checker_detects_broken_client("lock", "{acquire: 100}", "mutex");
}

#[test]
fn the_watch_workload_is_checked() {
    require!(python);

    assert_checker_detects_broken_client("watch", "{write: 50, watch: 50}", "watch");
}

#[test]
fn a_lagging_replica_is_awaited_and_reported_if_it_never_catches_up() {
    require!(python);

    let workdir = TestDirectory::new();
    let client = r#"
import json, sys, time
added = []
for line in sys.stdin:
    request = json.loads(line)
    answer = None
    if request["op"] == "add":
        added.append((time.monotonic(), request["key"], request["value"]))
    else:
        until = time.monotonic() - (float(sys.argv[1]) if request["node"] == "n1" else 0)
        answer = [value for at, key, value in added if key == request["key"] and at <= until]
    print(json.dumps({"id": request["id"], "ok": answer}), flush=True)
"#;
    workdir.file("client.py", client);

    let run = |lag_s: u32, within: &str| {
        let system = format!(
            "subject: lagging\nabout: n1 is behind\nnodes: 2\nstart: [sleep, '600']\nready: {{run: ['true']}}\npromises: {{set: eventual}}\n\
             client: {{program: [python3, client.py, '{lag_s}'], shared: true}}\n"
        );
        let campaign = format!(
            "campaign: lagging\nsubject: lagging.yaml\nphases: {{warmup: 1s, faults: 0s, healed: 1s, converge_within: {within}}}\n\
             workload:\n  set: {{keys: 2, clients: 2, rate: 40, mix: {{read: 1, add: 1}}, read_level: one, write_level: one}}\n"
        );
        workdir.file("lagging.yaml", &system);
        workdir.file("campaign.yaml", &campaign);
        workdir.run(&["run", "campaign.yaml", "--seed", "3"])
    };

    run(3, "60s").expect_code(0).expect_output("The final reads at 2 nodes contain every expected element");
    run(1000, "1s").expect_code(3).expect_output("but missing at n1");
}
