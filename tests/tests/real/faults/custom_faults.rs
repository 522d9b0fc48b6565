//! Custom faults, rolling upgrades and forbidden log lines, on real processes.

use std::fs;

use hearsay_tests::examples::examples;
use hearsay_tests::{TestDirectory, require, small_campaign};
use serde_json::Value;

/// Writes a subject with the additional `keys`, and a campaign with the given fault phase and faults.
fn workspace(keys: &str, fault_phase: &str, kinds: &str) -> TestDirectory {
    let place = examples();
    // The example's nodes do not replicate, so every operation goes to n1.
    let client = fs::read_to_string(place.path().join("client.py")).expect("the example exists");
    place.file("client.py", &client.replace("request[\"address\"]", "\"n1\""));
    place.file("start.sh", "echo \"running $3\"\ntouch /tmp/started\nexec python3 node.py $1 $2\n");
    let subject = "subject: db\nstart: [sh, start.sh, '{address}', '{data}', old]\nready: {tcp: '{address}:7000'}\n\
                   client: {program: [python3, client.py]}\npromises: {register: linearizable}\n";
    place.file("subject.yaml", &format!("{subject}{keys}\n"));
    let campaign = format!(
        "campaign: custom\nsubject: subject.yaml\n\
         workload: {{register: {{keys: 3, clients: 2, rate: 30, client_timeout: 20s}}}}\n\
         phases: {{warmup: 1s, faults: {fault_phase}, healed: 1s}}\nfaults: {{between: 100ms, kinds: [{kinds}]}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place
}

fn stored(place: &TestDirectory, file: &str) -> String {
    fs::read_to_string(place.latest().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

fn report(place: &TestDirectory) -> Value {
    serde_json::from_str(&stored(place, "verdict.json")).expect("the report is JSON")
}

#[test]
fn custom_faults_run_on_the_leader_or_the_clients_and_report_their_output() {
    require!(python);

    let subject = "nodes: 2\nleader: [echo, n2]\nfaults:\n\
        \x20 reload: {run_on: node, inject: [sh, -c, 'kill -0 {pid} && ls /tmp/started && uname -n'], heal: [echo, undone]}\n\
        \x20 ask: {inject: [sh, -c, 'echo $(uname -n) asks {node}']}\n\
        \x20 broken: {inject: [sh, -c, 'echo no quorum >&2; exit 3']}\n\
        \x20 stuck: {inject: [sh, -c, 'echo waiting; sleep 1000'], timeout: 1s}";
    let kinds = ["reload, target: leader", "ask, target: n1", "broken", "stuck"];
    let kinds = kinds.map(|entry| format!("custom: {{name: {entry}, for: 100ms, weight: 0}}"));
    let place = workspace(subject, "5s", &kinds.join(", "));
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(2).expect_output("(broken) did not take effect");
    let report = report(&place);
    let faults = report["faults"].as_array().expect("the value is an array");
    for (name, took_effect, evidence) in [
        ("reload", true, r#"n2: `inject` succeeded and printed "/tmp/started\nn2""#),
        ("ask", true, r#"n1: `inject` succeeded and printed "clients asks n1""#),
        ("broken", false, r#"failed (exit status: 3) and printed "no quorum""#),
        ("stuck", false, r#"was killed after its timeout of 1 s and printed "waiting""#),
    ] {
        let fault = faults.iter().find(|fault| fault["name"] == name).expect("every fault is reported");
        assert!(fault["bit"] == took_effect && fault["healed"] == true, "{fault}");
        assert!(fault["bit_evidence"].as_str().is_some_and(|text| text.contains(evidence)), "{fault}");
    }
    assert!(stored(&place, "logs/faults-n2.log").contains("# reload: heal\nundone\n"));
    place.run(&["run", "campaign.yaml", "--sim"]).expect_code(64).expect_output("cannot be simulated");
}

#[test]
fn an_upgrade_restarts_the_nodes_in_turn_and_lasts() {
    require!(python);

    let subject = "nodes: 2\nversion: [echo, db 1.0]\nupgrade:\n  version: [echo, 'db <2.0>']\n\
                   \x20 start: [sh, start.sh, '{address}', '{data}', new]\n  before: [[echo, migrating]]";
    let kinds = "upgrade: {for: 2s, gap: 300ms}, crash: {nodes: all, for: 200ms, weight: 0}";
    let place = workspace(subject, "5s", kinds);
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0).expect_output("db <2.0>");
    let report = report(&place);
    assert_eq!(report["faults"][0]["name"], "upgrade", "this seed must plan the crash after the upgrade");
    for log in ["logs/n1.log", "logs/n2.log"] {
        let log = stored(&place, log);
        let starts: Vec<&str> =
            log.lines().filter(|line| line.starts_with("running") || *line == "migrating").collect();
        assert_eq!(starts, ["running old", "migrating", "running new", "running new"]);
    }
    let spans = report["versions"].as_array().expect("the value is an array");
    let labels: Vec<String> = spans.iter().map(|span| format!("{} {}", span["node"], span["version"])).collect();
    assert_eq!(labels.join(", ").replace('"', ""), "n1 db 1.0, n1 db <2.0>, n2 db 1.0, n2 db <2.0>");
    let time = |value: &Value| value.as_u64().expect("the time is an integer");
    let window = &report["faults"][0];
    let first = time(&spans[1]["from"]);
    let second = time(&spans[3]["from"]);
    assert!(time(&window["from"]) < first && first + 300_000_000 < second && second < time(&window["to"]));
    assert!(stored(&place, "report.html").contains("db &lt;2.0&gt;"));
}

#[test]
fn a_forbidden_line_is_a_violation_that_survives_checking() {
    require!(python);

    let subject = r#"nodes: 1
forbidden_logs: [FATAL, '^panic']
allowed_logs: [expected]
sidecars: [[sh, -c, 'echo FATAL but expected']]
faults:
  harmless: {inject: ['true']}
  poison: {run_on: node, inject: [sh, -c, 'printf "panic: <b>\033[2J" >>/proc/{pid}/fd/2']}"#;
    let kinds = "custom: {name: poison, for: 100ms, weight: 0}, custom: {name: harmless, for: 100ms, weight: 0}";
    let place = workspace(subject, "1s", kinds);
    let finding = "n1 logged a line that matches `^panic` at ";
    let run = place.run(&["run", "campaign.yaml", "--seed", "1", "--junit", "junit.xml"]);
    run.expect_code(1).expect_output(finding).expect_output(r"panic: <b>\u{1b}[2J");
    assert!(stored(&place, "report.html").contains("panic: &lt;b&gt;"));
    assert!(fs::read_to_string(place.path().join("junit.xml")).expect("the file was written").contains("panic: &lt;b"));
    let verdicts = report(&place)["verdicts"].clone();
    assert!(verdicts[1]["verdict"]["violations"] == 1 && verdicts[1]["verdict"]["evidence"]["lines_allowed"] == 1.0);
    place.run(&["check", "store/latest"]).expect_code(1).expect_output(finding);
    place.run(&["check", "store/latest", "--model", "forbidden-logs"]).expect_code(1).expect_output(finding);
    place.run(&["check", "store/latest", "--model", "linearizable"]).expect_code(0);
}

#[test]
fn the_logs_of_the_own_node_are_checked_until_it_has_shut_down() {
    let place = TestDirectory::new();
    let campaign = small_campaign("", "{warmup: 1s}");
    place.file("campaign.yaml", &format!("{campaign}\nforbidden_logs: ['(?i)stop|shut']\n"));
    place.run(&["run", "campaign.yaml"]).expect_code(1).expect_output("during the final shutdown");
    place.run(&["run", "campaign.yaml", "--sim"]).expect_code(64).expect_output("forbidden_logs");
}
