//! Other people's systems, unmodified, under our faults: here one of forty lines of Python.

use std::fs;
use std::path::Path;

use hearsay_tests::{Ended, Workplace};

/// A workplace with the examples in it, and a campaign for the server that syncs.
pub(crate) fn examples() -> Workplace {
    let place = Workplace::new();
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../harness/subjects/examples");
    let files = fs::read_dir(&examples).expect("the examples can be read").flatten();
    for file in files.filter(|file| file.path().is_file()) {
        let text = fs::read_to_string(file.path()).expect("an example is text");
        place.file(&file.file_name().to_string_lossy(), &text);
    }
    let unsynced = fs::read_to_string(examples.join("unsynced.yaml")).expect("it is there");
    let synced = unsynced
        .replace("unsynced-subject.yaml", "python.yaml")
        .replace("linearizable: violated", "linearizable: holds");
    assert_ne!(synced, unsynced);
    place.file("synced.yaml", &synced);
    place
}

#[test]
fn a_server_that_syncs_keeps_its_promise() {
    let place = examples();
    let run = place.run(&["run", "synced.yaml", "--seed", "3"]);
    assert_eq!(run.code, Some(0), "{}{}", run.stdout, run.stderr);
    run.expect_words("unsynced bytes lost");
}

#[test]
fn a_description_is_tried_out_and_what_is_wrong_is_named_with_its_line() {
    let place = examples();
    let checked = place.run(&["subject", "check", "python.yaml"]);
    assert_eq!(checked.code, Some(0), "{}{}", checked.stdout, checked.stderr);
    let text = fs::read_to_string(place.path().join("python.yaml")).expect("it was written");
    let cases = [
        ("node.py", "no-such.py", 1, "`start`: n1 exited unexpectedly"),
        ("{program: [python3, client.py]}", "no-such", 64, "unknown client `no-such`"),
        ("python3, node.py", "no-such-program, node.py", 64, "needs the program `no-such-program`"),
        ("{address}\", \"{data}", "{adress}\", \"{data}", 64, "did you mean `{address}`?"),
        ("linearizable", "linearisable", 64, "did you mean `linearizable`?"),
        ("start:", "strat:", 64, "strat"),
    ];
    for (old, new, code, told) in cases {
        let changed = text.replacen(old, new, 1);
        assert_ne!(changed, text, "{old}");
        place.file("changed.yaml", &changed);
        let checked = place.run(&["subject", "check", "changed.yaml"]);
        assert_eq!(checked.code, Some(code), "{new}: {}{}", checked.stdout, checked.stderr);
        assert!(checked.stderr.contains(told), "{new}: {}", checked.stderr);
    }
}

#[test]
fn a_client_that_breaks_is_named_with_what_it_said() {
    let place = examples();
    place.file("client.py", "import no_such_driver");
    let checked = place.run(&["subject", "check", "python.yaml", "--wait", "8s"]);
    checked.expect_code(1).expect_words("python.yaml:9: `client`").expect_words("No module named 'no_such_driver'");
}

/// Runs a short campaign with one kind of fault on the server that syncs, with something else in its description.
fn run_changed(place: &Workplace, (old, new): (&str, &str), fault: &str) -> Ended {
    let system = fs::read_to_string(place.path().join("python.yaml")).expect("it was written");
    assert!(system.contains(old), "{old}");
    place.file("changed.yaml", &system.replace(old, new));
    let campaign = format!(
        "campaign: changed\nsubject: changed.yaml\ncluster: {{arguments: [--port, 7000]}}\n\
         workload:\n  register: {{keys: 2, clients: 3, rate: 60, mix: {{read: 1, write: 1}}, read_level: one, write_level: one}}\n\
         phases: {{warmup: 3s, faults: 2s, healed: 1s}}\nfaults: {{between: 500ms, kinds: [{fault}]}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place.run(&["run", "campaign.yaml", "--seed", "3"])
}

fn log(place: &Workplace, name: &str) -> String {
    fs::read_to_string(place.latest().join("logs").join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

#[test]
fn all_clients_can_be_one_process() {
    let place = examples();
    let shared = "[sh, -c, 'echo started >&2; exec python3 shared.py'], shared: true";
    run_changed(&place, ("[python3, client.py]", shared), "crash: {nodes: one, for: 1s}").expect_code(0);
    assert_eq!(log(&place, "clients.log"), "started\n");
}

#[test]
fn a_client_can_be_a_shell_script() {
    if !hearsay_tests::require_tool("jq", "jq") {
        return;
    }
    run_changed(&examples(), ("python3, client.py", "bash, client.sh"), "crash: {nodes: one, for: 1s}").expect_code(0);
}

#[test]
fn the_example_server_starts_on_a_log_with_the_zeros_of_a_torn_power_cut() {
    let place = examples();
    let server = fs::read_to_string(place.path().join("node.py")).expect("it was written");
    let torn = r#"import sys; open(sys.argv[2] + "/log", "ab").write(b'["k", \0\0\0\0]\n')"#;
    place.file("node.py", &format!("{torn}\n{server}"));
    place.run(&["subject", "check", "python.yaml"]).expect_code(0);
}

#[test]
fn a_node_is_asked_to_end_by_the_signal_that_it_understands() {
    let place = examples();
    let server = fs::read_to_string(place.path().join("node.py")).expect("it was written");
    let deaf = "import os, signal\nsignal.signal(signal.SIGTERM, signal.SIG_IGN)\nsignal.signal(signal.SIGINT, lambda *_: os._exit(0))";
    place.file("node.py", &format!("{deaf}\n{server}"));
    run_changed(&place, ("nodes: 1", "nodes: 1\nstop_signal: SIGINT"), "leave: {nodes: one, for: 1s}").expect_code(0);
}

#[cfg(target_arch = "x86_64")]
#[test]
fn a_wrong_clock_reaches_every_process_of_a_node() {
    let place = examples();
    let tell = "import select, time\nboot = time.time() - time.monotonic()\nfor _ in range(1200):\n    \
                print(abs(round((time.time() - time.monotonic() - boot) / 60)), flush=True)\n    select.select([], [], [], 0.05)";
    place.file("tell.py", tell);
    let beside = ("nodes: 1", "nodes: 1\nbeside: [[python3, tell.py]]");
    run_changed(&place, beside, "clock: {nodes: one, offset: 10m, for: 1s}").expect_code(0);
    let log = log(&place, "n1.log");
    let minutes_off: Vec<u32> = log.lines().filter_map(|line| line.parse().ok()).collect();
    assert!(minutes_off.contains(&10) && minutes_off.last() == Some(&0), "{minutes_off:?}");
}

#[test]
fn what_only_our_nodes_can_do_is_refused_before_anything_starts() {
    let place = examples();
    place.run(&["run", "python.yaml", "--sim"]).expect_code(64);
    let text = fs::read_to_string(place.path().join("synced.yaml")).expect("it was written");
    let ring = text.replace("- crash: {nodes: one, for: 500ms}", "- retire: {for: 500ms}");
    assert_ne!(ring, text);
    place.file("ring.yaml", &ring);
    let refused = place.run(&["run", "ring.yaml"]);
    assert_eq!(refused.code, Some(64), "{}", refused.stderr);
    assert!(refused.stderr.contains("`replace` faults are not available for a subject"), "{}", refused.stderr);
}

/// A client that keeps accounts, queues, locks and registers in a file; with `broken` it forgets what each of them is about.
const KEEPER: &str = r#"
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

/// A workload over a client that is a program: the checker holds where that is whole, and is violated where it is broken.
fn is_judged_over_a_client_in_any_language(workload: &str, mix: &str, checker: &str) {
    let place = examples();
    place.file("keeper.py", KEEPER);
    let system = fs::read_to_string(place.path().join("python.yaml")).expect("it was written");
    for (argument, found) in [("whole", "holds"), ("broken", "violated")] {
        let client = format!("{{program: [python3, keeper.py, {argument}]}}");
        place.file("keeper.yaml", &system.replace("{program: [python3, client.py]}", &client));
        place.file("state", "");
        let campaign = format!(
            "campaign: keeper\nsubject: keeper.yaml\nworkload:\n  {workload}: {{keys: 3, clients: 4, rate: 100, mix: {mix}, \
             read_level: one, write_level: one}}\nphases: {{warmup: 3s}}\nexpect: {{{checker}: {found}}}\n"
        );
        place.file("campaign.yaml", &campaign);
        let run = place.run(&["run", "campaign.yaml", "--seed", "3"]);
        assert_eq!(run.code, Some(0), "{workload} {argument}: {}{}", run.stdout, run.stderr);
    }
}

#[test]
fn banks_are_judged() {
    is_judged_over_a_client_in_any_language("bank", "{read: 50, transfer: 50}", "bank");
}

#[test]
fn queues_are_judged() {
    is_judged_over_a_client_in_any_language("queue", "{enqueue: 50, dequeue: 50}", "queue");
}

#[test]
fn locks_are_judged() {
    is_judged_over_a_client_in_any_language("lock", "{acquire: 100}", "mutex");
}

#[test]
fn watches_are_judged() {
    is_judged_over_a_client_in_any_language("watch", "{write: 50, watch: 50}", "watch");
}

#[test]
fn a_replica_that_is_behind_gets_its_time_and_one_that_stays_behind_is_named() {
    let place = Workplace::new();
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
    place.file("client.py", client);
    let run = |behind_s: u32, within: &str| {
        let system = format!(
            "subject: lagging\nabout: n1 is behind\nnodes: 2\nstart: [sleep, '600']\nready: {{run: ['true']}}\npromises: {{set: eventual}}\n\
             client: {{program: [python3, client.py, '{behind_s}'], shared: true}}\n"
        );
        let campaign = format!(
            "campaign: lagging\nsubject: lagging.yaml\nphases: {{warmup: 1s, faults: 0s, healed: 1s, converge_within: {within}}}\n\
             workload:\n  set: {{keys: 2, clients: 2, rate: 40, mix: {{read: 1, add: 1}}, read_level: one, write_level: one}}\n"
        );
        place.file("lagging.yaml", &system);
        place.file("campaign.yaml", &campaign);
        place.run(&["run", "campaign.yaml", "--seed", "3"])
    };
    run(3, "60s").expect_code(0).expect_words("The final reads at 2 nodes contain every expected element");
    run(1000, "1s").expect_code(3).expect_words("but missing at n1");
}
