//! Tests of a new user's first steps: `init`, `list`, `--quiet`, and output that is safe to
//! display.

use std::fs;
use std::os::unix::fs::symlink;

use hearsay_tests::reports::assert_harmless;
use hearsay_tests::{ProcessOutput, TestDirectory};

const INIT_FILES: [&str; 4] = ["campaign.yaml", "client.py", "server.py", "subject.yaml"];

/// A campaign that takes a few milliseconds in the simulator.
fn tiny_campaign(name: &str) -> String {
    format!(
        "campaign: {name}\ncluster: {{nodes: 3}}\nphases: {{warmup: 2s}}\nworkload:\n  \
         register: {{keys: 2, clients: 2, rate: 50, mix: {{read: 50, write: 50}}, read_level: quorum, \
         write_level: quorum}}\n"
    )
}

#[test]
fn init_writes_nothing_if_one_of_its_files_exists() {
    for name in INIT_FILES {
        let workdir = TestDirectory::new();
        workdir.file(name, "mine");
        workdir.run(&["init"]).expect_code(64).expect_output(name).expect_output("\nhelp: ");
        assert_eq!(workdir.read(name), "mine");
        assert_eq!(fs::read_dir(workdir.path()).expect("the directory is accessible").count(), 1);
    }
    let workdir = TestDirectory::new();
    symlink("missing", workdir.path().join("client.py")).expect("a link can be created");
    workdir.run(&["init"]).expect_code(64);
    assert!(!workdir.path().join("missing").exists(), "init wrote through a dangling link");
    workdir.file("file", "mine");
    workdir.run(&["init", "file"]).expect_code(64).expect_output("error: cannot create the directory file");
}

#[test]
fn list_is_short_by_default_and_complete_on_request() {
    let workdir = TestDirectory::new();
    let overview = workdir.run(&["list"]);
    let all = workdir.run(&["list", "--all"]);
    let has_row = |list: &ProcessOutput, name: &str| list.stdout.contains(&format!("\n  {name} "));
    assert!(has_row(&overview, "quickstart") && has_row(&overview, "etcd-power"), "{overview:?}");
    assert!(!has_row(&overview, "churn") && !has_row(&all, "crossing-prunes"), "{overview:?}");
    let listed = workdir.run(&["list", "--json"]).json();
    for (name, _) in hearsay_workloads::all_campaigns() {
        assert!(has_row(&all, name), "{name}");
        assert!(
            listed["campaigns"].as_array().expect("the value is an array").iter().any(|entry| entry["name"] == *name),
            "{name}"
        );
    }
    assert_eq!(overview.stdout.lines().chain(all.stdout.lines()).find(|line| line.chars().count() > 100), None);
}

#[test]
fn quiet_prints_one_line_whatever_else_is_written() {
    let workdir = TestDirectory::new();
    workdir.file("a.yaml", &tiny_campaign("a"));
    workdir.file("b.yaml", &tiny_campaign("b"));
    workdir.file("failing.yaml", &(tiny_campaign("failing") + "expect: {convergence: violated}\n"));
    for command in [
        "run a.yaml --sim --seed 1 --results results",
        "merge results",
        "run a.yaml --sim --seeds 2 --junit junit.xml",
        "run a.yaml --sim --known known.json",
        "run a.yaml b.yaml --sim --results more",
        "run failing.yaml --sim --seeds 2 --results more",
    ] {
        let arguments: Vec<&str> = command.split(' ').chain(["-q"]).collect();
        let ended = workdir.run(&arguments);
        assert!(ended.stdout.starts_with("verdict: ") && ended.stdout.lines().count() == 1, "{command}: {ended:?}");
        assert_eq!(ended.stderr, "", "{command}");
        assert_eq!(ended.code == Some(0), !command.contains("failing"), "{command}: {ended:?}");
    }
}

#[test]
fn a_history_cannot_control_the_terminal_or_github() {
    let workdir = TestDirectory::new();
    let key = "\u{1b}[31m\u{9b}\n::error::x\n##[error]y";
    let events = [("invoke", "write", 1), ("ok", "write", 1), ("invoke", "read", 0), ("ok", "read", 2)];
    let line = |(kind, f, value)| serde_json::json!({"process": 0, "type": kind, "f": f, "key": key, "value": value});
    workdir.file("history.jsonl", &events.map(|event| format!("{}\n", line(event))).concat());
    assert_harmless(workdir.run(&["check", "history.jsonl", "--model", "linearizable"]).expect_code(1));
    assert_harmless(workdir.run(&["check", "history.jsonl", "--model", "linearizable", "--json"]).expect_code(1));
    // A file name reaches the output through an error of Hearsay, and through an error of clap.
    assert_harmless(workdir.run(&["check", key]).expect_code(64));
    assert_harmless(workdir.run(&["list", key]).expect_code(64));
}

#[test]
fn the_only_workflow_commands_are_the_annotations_of_hearsay() {
    let workdir = TestDirectory::new();
    let about = "about: \"\\e[31m\\n::warning::x\"\nexpect: {convergence: violated}\n";
    workdir.file("a\n::warning::x.yaml", &(tiny_campaign("a") + about));
    let mut command = workdir.hearsay(&["run", "a\n::warning::x.yaml", "--sim", "--seeds", "1"]);
    let ended = ProcessOutput::from(command.env("GITHUB_ACTIONS", "true").output().expect("the program starts"));
    let output = format!("{}\n{}", ended.stdout, ended.stderr);
    let commands: Vec<&str> = output.lines().filter(|line| line.trim_start().starts_with("::")).collect();
    assert!(!commands.is_empty() && commands.iter().all(|line| line.starts_with("::error title=")), "{ended:?}");
    assert!(commands.iter().any(|line| line.contains("%0A::warning::x")), "{ended:?}");
}
