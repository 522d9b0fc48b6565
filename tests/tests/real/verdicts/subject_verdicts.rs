//! Verdicts on other systems are neither early nor empty, and every option takes effect.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use hearsay_tests::{ProcessOutput, TestDirectory, require};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// A client program that stores one set per key in a file, so the nodes only need to stay alive.
const CLIENT: &str = r#"
import json, os, sys, time
mode = sys.argv[1]
for line in sys.stdin:
    request = json.loads(line)
    path, answer = "set-" + request["key"], {"ok": None}
    if request["op"] == "leader":
        answer = {"ok": None if mode == "leaderless" else "n2"}
    elif request["op"] == "add" and not (mode == "loses" and request["value"] % 2):
        with open(path, "a") as file:
            file.write(f"{time.time() + (3 if mode == 'late' else 0)} {request['value']}\n")
    elif request["op"] == "read":
        rows = [row.split() for row in open(path) if row.endswith("\n")] if os.path.exists(path) else []
        answer = {"ok": [int(value) for due, value in rows if float(due) <= time.time()]}
    print(json.dumps(answer), flush=True)
"#;

const AT_LEADER: &str =
    "faults: {between: 200ms, target: leader, kinds: [crash: {nodes: one, for: 200ms, at_least: 4}]}";

fn prepare_directory(mode: &str, subject_keys: &str, phases: &str, faults: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("client.py", CLIENT);
    let client = format!("client: {{program: [python3, client.py, {mode}]}}");
    place.file("subject.yaml", &format!("subject: sets\nstart: [sleep, 600]\n{client}\n{subject_keys}\n"));
    let workload = "workload: {set: {keys: 1, clients: 2, rate: 30, mix: {read: 50, add: 50}, client_timeout: 20s}}";
    let rest = format!("phases: {{{phases}}}\n{faults}\nexpect: {{set-full: holds}}");
    place.file("campaign.yaml", &format!("campaign: sets\nsubject: subject.yaml\n{workload}\n{rest}\n"));
    place
}

fn run(place: &TestDirectory) -> ProcessOutput {
    place.run(&["run", "campaign.yaml", "--seed", "1"])
}

fn report(place: &TestDirectory) -> serde_json::Value {
    serde_json::from_slice(&fs::read(place.latest().join("verdict.json")).expect("the run has a verdict")).unwrap()
}

#[test]
fn final_reads_wait_for_writes_that_are_applied_late() {
    require!(python);

    run(&prepare_directory("late", "", "warmup: 2s, converge_within: 60s", "")).expect_code(0);
}

#[test]
fn writes_that_are_missing_at_the_deadline_are_lost() {
    require!(python);

    run(&prepare_directory("loses", "", "warmup: 2s, converge_within: 1s", ""))
        .expect_code(1)
        .expect_output("Permanently lost");
}

#[test]
fn faults_target_the_leader_that_a_command_or_the_client_names() {
    require!(python);

    for key in ["leader: [echo, 'n2:7000']", "leader: client"] {
        let place = prepare_directory("correct", key, "faults: 5s, healed: 1s", AT_LEADER);
        run(&place).expect_code(0);
        let report = report(&place);
        let injected = report["faults"].as_array().unwrap().iter().filter(|fault| !fault["from"].is_null());
        let targets: Vec<_> = injected.map(|fault| &fault["nodes"]).collect();
        assert!(!targets.is_empty() && targets.iter().all(|node| *node == "n2"), "{key}: {targets:?}");
    }
}

#[test]
fn target_leader_is_never_ignored() {
    require!(python);

    let refused = run(&prepare_directory("correct", "", "faults: 3s", AT_LEADER));
    assert!(refused.expect_code(64).stderr.contains("add a `leader` key"), "{}", refused.stderr);
    let leaderless = run(&prepare_directory("leaderless", "leader: client", "faults: 3s, healed: 1s", AT_LEADER));
    leaderless.expect_code(2).expect_output("never named a leader");
}

#[test]
fn a_run_writes_its_reports_after_its_output_is_closed() {
    require!(python);

    for (warmup, is_interrupted, code) in [("2s", false, 0), ("100s", true, 2)] {
        let place = prepare_directory("correct", "", &format!("warmup: {warmup}"), "");
        let (reader, writer) = std::io::pipe().unwrap();
        let mut command = place.hearsay(&["run", "campaign.yaml", "--seed", "1", "--verbose"]);
        command.stdout(Stdio::from(writer.try_clone().unwrap())).stderr(Stdio::from(writer));
        let mut child = command.spawn().unwrap();
        drop(command);
        // The pipe closes when the search ends.
        assert!(BufReader::new(reader).lines().any(|line| line.unwrap().starts_with("warm-up")));
        if is_interrupted {
            let history = place.latest().join("history.jsonl");
            let has_success = || fs::read_to_string(&history).ok()?.contains(r#""ok""#).then_some(());
            hearsay_tests::wait_for("a successful operation", has_success);
            kill(Pid::from_raw(child.id().try_into().unwrap()), Signal::SIGINT).unwrap();
        }
        assert_eq!(child.wait().unwrap().code(), Some(code));
        assert_eq!(report(&place)["interrupted"], is_interrupted);
        assert!(place.latest().join("report.html").exists());
    }
}
