//! End-to-end tests that run short campaigns on real nodes in the sandbox, including interruptions,
//! crashes and invalid input.
//!
//! These tests need the prerequisites that `hearsay doctor` checks. They run as root, and as an
//! ordinary user with user namespaces.

use std::fs;
use std::io::BufRead;
use std::path::Path;
use std::process::{Child, Stdio};

use hearsay::store::open_lines;
use hearsay_tests::{ProcessOutput, TestDirectory, processes_using_path, skip, small_campaign, unwrapped, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const SHORT_PHASES: &str = "{warmup: 1s, faults: 11s, healed: 1s, converge_within: 30s}";
const NO_FAULT_PHASES: &str = "{warmup: 2s, converge_within: 30s}";
const LONG_PHASES: &str = "{warmup: 60s, faults: 60s, healed: 1s, converge_within: 30s}";
const FAULTS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - partition: {shapes: [isolate-one], for: 2s}\n    \
                      - crash: {nodes: all, for: 500ms}\n    - pause: {nodes: one, for: 1s}\n    - wipe: {for: 500ms, quiet: 1500ms}\n    \
                      - links: {between: all, latency: 2ms, jitter: 20ms, distribution: pareto, loss: 1%, for: 3s}";

fn start(workdir: &TestDirectory, arguments: &[&str]) -> Child {
    workdir.hearsay(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts")
}

fn wait_for_exit(child: Child) -> ProcessOutput {
    ProcessOutput::from(child.wait_with_output().expect("the program ends"))
}

/// Waits until the run in this directory has completed some client operations.
fn wait_for_load(workdir: &TestDirectory) {
    wait_for("a history with completed operations", || {
        let history = fs::read_to_string(workdir.path().join("store/latest/history.jsonl")).ok()?;
        (history.matches("\"type\":\"ok\"").count() > 50).then_some(())
    });
}

/// Returns the host PIDs of the nodes of the run in this directory.
fn node_pids(workdir: &TestDirectory) -> Vec<i32> {
    let nodes = |line: &str| line.contains(" node --config ");
    processes_using_path(workdir.path()).into_iter().filter(|(_, line)| nodes(line)).map(|(pid, _)| pid).collect()
}

fn expect_nothing_left(workdir: &TestDirectory) {
    wait_for("the end of every process of the run", || processes_using_path(workdir.path()).is_empty().then_some(()));
    let mounts = fs::read_to_string("/proc/self/mountinfo").expect("mounts can be read");
    assert!(!mounts.contains(&workdir.path().display().to_string()), "a mount is left:\n{mounts}");
}

fn lines(path: &Path) -> Vec<serde_json::Value> {
    let text = open_lines(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    text.lines().map_while(Result::ok).filter_map(|line| serde_json::from_str(&line).ok()).collect()
}

#[test]
fn a_short_run_with_faults_passes_and_can_be_checked_and_replayed() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign(FAULTS, SHORT_PHASES));
    let ended = workdir.run(&["run", "small.yaml", "--seed", "7"]);
    ended.expect_code(0);
    // Without the TUN device, the run skips the `links` fault and reports why.
    let links = if skip::has(skip::tun) { "packets delayed, p50 " } else { "/dev/net/tun" };
    assert!(unwrapped(&ended.stdout).contains(links), "the output lacks `{links}`:\n{}", ended.stdout);
    let store = workdir.latest();
    for file in [
        "plan.yaml",
        "history.jsonl.gz",
        "metrics.jsonl.gz",
        "faults.jsonl",
        "verdict.json",
        "report.txt",
        "report.html",
    ] {
        assert!(store.join(file).exists(), "{file} is missing in {}", store.display());
    }
    // Live progress is shown only on terminals. A pipe gets a few lines, and results go only to
    // standard output.
    assert!(
        ended.stderr.lines().count() < 30 && !ended.stderr.contains('\r'),
        "piped output is too verbose:\n{}",
        ended.stderr
    );
    assert!(!lines(&store.join("history.jsonl")).is_empty());
    expect_nothing_left(&workdir);

    workdir.run(&["check", &store.display().to_string()]).expect_code(0);
    workdir
        .run(&["check", &store.join("history.jsonl").display().to_string(), "--model", "monotonic-reads"])
        .expect_code(0);

    // Replaying a saved plan executes exactly the same plan.
    let plan = fs::read_to_string(store.join("plan.yaml")).expect("the plan is readable");
    workdir.run(&["run", "--plan", &store.join("plan.yaml").display().to_string()]).expect_code(0);
    let again = workdir.latest();
    assert_ne!(store, again);
    assert_eq!(plan, fs::read_to_string(again.join("plan.yaml")).expect("the plan is readable"));
}

#[test]
fn machine_readable_results_are_one_json_object() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let ended = workdir.run(&["run", "small.yaml", "--seed", "7", "--json"]);
    let verdict: serde_json::Value = serde_json::from_str(&ended.stdout)
        .unwrap_or_else(|error| panic!("not one JSON object ({error}):\n{}\n{}", ended.stdout, ended.stderr));
    assert!(verdict.is_object());
}

#[test]
fn several_seeds_give_one_summary() {
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - partition: {shapes: [isolate-one], for: 2s}";
    workdir.file("small.yaml", &small_campaign(faults, "{warmup: 1s, faults: 4s, healed: 1s, converge_within: 30s}"));
    let ended = workdir.run(&["run", "small.yaml", "--seed", "3", "--seeds", "2"]);
    ended.expect_code(0);
    let stored = fs::read_dir(workdir.path().join("store/small")).expect("the store is readable").count();
    assert_eq!(stored, 2, "{}", ended.stdout);
}

#[test]
fn a_missing_expected_violation_fails_the_run() {
    let workdir = TestDirectory::new();
    let campaign = small_campaign("", NO_FAULT_PHASES);
    workdir.file("small.yaml", &campaign.replace("monotonic-reads: holds", "monotonic-reads: violated"));
    workdir.run(&["run", "small.yaml", "--sim", "--seed", "7"]).expect_code(1);
}

#[test]
fn an_interrupted_run_writes_a_verdict_and_cleans_up() {
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let workdir = TestDirectory::new();
        workdir.file("small.yaml", &small_campaign(FAULTS, LONG_PHASES));
        let child = start(&workdir, &["run", "small.yaml", "--seed", "7"]);
        wait_for_load(&workdir);
        kill(Pid::from_raw(child.id() as i32), signal).expect("the signal can be sent");
        let ended = wait_for_exit(child);
        ended.expect_output("interrupted").expect_code(2);
        assert!(workdir.latest().join("verdict.json").exists(), "{ended:?}");
        expect_nothing_left(&workdir);
    }
}

#[test]
fn a_killed_harness_leaves_nothing_but_a_readable_history() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign(FAULTS, LONG_PHASES));
    let mut child = start(&workdir, &["run", "small.yaml", "--seed", "7"]);
    wait_for_load(&workdir);
    assert_eq!(node_pids(&workdir).len(), 3);
    kill(Pid::from_raw(child.id() as i32), Signal::SIGKILL).expect("the harness is running");
    child.wait().expect("the harness ends");
    expect_nothing_left(&workdir);
    let history = workdir.latest().join("history.jsonl");
    assert!(lines(&history).len() > 100);
    // The verdict does not matter, but the history must be complete enough to check.
    let checked = workdir.run(&["check", &history.display().to_string(), "--model", "monotonic-reads"]);
    assert!(matches!(checked.code, Some(0 | 2)), "{checked:?}");
}

#[test]
fn an_unexpected_node_exit_fails_the_run_and_shows_its_log() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", "{warmup: 120s}"));
    let child = start(&workdir, &["run", "small.yaml", "--seed", "7"]);
    wait_for_load(&workdir);
    let victim = *node_pids(&workdir).first().expect("nodes are running");
    kill(Pid::from_raw(victim), Signal::SIGABRT).expect("the node is running");
    let ended = wait_for_exit(child);
    assert!(ended.code.is_some_and(|code| code != 0), "{ended:?}");
    ended.expect_output("serving n");
    expect_nothing_left(&workdir);
}

#[test]
fn an_invalid_campaign_is_rejected_with_its_position_before_anything_starts() {
    let good = small_campaign(FAULTS, SHORT_PHASES);
    let cases = [
        ("replication: 3", "replicaton: 3", "replication"),
        ("nodes: 3", "nodes: many", "nodes"),
        ("nodes: 3, replication: 3", "nodes: 2, replication: 3", "replication"),
        ("write_level: quorum", "write_level: 4", "write_level"),
        ("isolate-one", "isolate-two", "isolate-one"),
        ("crash:", "earthquake:", "crash"),
        ("monotonic-reads: holds", "monotonic-reads: yes", "holds"),
        ("convergence: holds", "convergance: holds", "convergence"),
        ("rate: 100", "rate: 0", "rate"),
    ];
    for (right, wrong, expected) in cases {
        let workdir = TestDirectory::new();
        assert!(good.contains(right), "the case `{right}` is out of date");
        workdir.file("bad.yaml", &good.replacen(right, wrong, 1));
        let ended = workdir.run(&["run", "bad.yaml"]);
        ended.expect_code(64).expect_output("bad.yaml:").expect_output(expected);
        assert!(!workdir.path().join("store").exists(), "{wrong}: something was started");
    }
    let workdir = TestDirectory::new();
    workdir.run(&["run", "no-such-campaign"]).expect_code(64).expect_output("help: run `hearsay list --all`");
    workdir.file("empty.yaml", "");
    workdir.run(&["run", "empty.yaml"]).expect_code(64);
    workdir.file("binary.yaml", "\u{0}\u{1}");
    workdir.run(&["run", "binary.yaml"]).expect_code(64);
}

#[test]
fn usage_errors_exit_with_code_64() {
    let workdir = TestDirectory::new();
    for arguments in [&["run"][..], &["frobnicate"], &["run", "quickstart", "--seed", "minus"], &["check"]] {
        workdir.run(arguments).expect_code(64);
    }
    workdir.run(&["check", "no-such-file"]).expect_code(64);
    workdir.run(&["--help"]).expect_code(0).expect_output("run");
    workdir.run(&["list"]).expect_code(0).expect_output("quickstart").expect_output("monotonic-reads");
    workdir.run(&["doctor"]).expect_code(0);
}

#[test]
fn a_broken_history_is_refused_with_its_line() {
    let workdir = TestDirectory::new();
    let event =
        "{\"index\":0,\"time\":5,\"type\":\"invoke\",\"process\":0,\"f\":\"read\",\"key\":\"k1\",\"value\":null}";
    workdir.file("history.jsonl", &format!("{event}\nnonsense\n{event}\n"));
    workdir.run(&["check", "history.jsonl"]).expect_code(64).expect_output("2");
    // The history of a crashed run ends in a partial line, which is accepted and reported.
    workdir.file("cut.jsonl", &format!("{event}\n{}", &event[..40]));
    let ended = workdir.run(&["check", "cut.jsonl", "--model", "monotonic-reads"]);
    ended.expect_code(2).expect_output("cut");
}

#[test]
fn a_store_that_cannot_be_created_is_reported() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    workdir.file("store", "a file where the store should be");
    let ended = workdir.run(&["run", "small.yaml"]);
    assert!(matches!(ended.code, Some(64 | 70)), "{ended:?}");
    ended.expect_output("store");
    expect_nothing_left(&workdir);
}

#[test]
fn a_full_disk_ends_the_run_and_the_history_stays_readable() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", "{warmup: 120s}"));
    fs::create_dir(workdir.path().join("store")).expect("the directory can be created");
    // The store is a private file system that disappears with the shell. Another process fills it
    // once the history has begun.
    let script = "mount -t tmpfs -o size=16m none store || exit; \"$0\" run small.yaml --seed 7 & \
                  for _ in $(seq 1200); do [ -s store/latest/history.jsonl ] && break; sleep 0.1; done; \
                  cat /dev/zero >store/filler 2>/dev/null; wait $!; code=$?; cp store/latest/history.jsonl* .; exit $code";
    let user = if nix::unistd::geteuid().is_root() { "-m" } else { "-Urm" };
    let output = std::process::Command::new("unshare")
        .args([user, "sh", "-c", script])
        .arg(hearsay_tests::program())
        .current_dir(workdir.path())
        .output()
        .expect("unshare is installed");
    let ended = ProcessOutput::from(output);
    assert!(matches!(ended.code, Some(1 | 70)), "{ended:?}");
    let combined_output = format!("{}{}", ended.stdout, ended.stderr).to_lowercase();
    assert!(combined_output.contains("no space left") || combined_output.contains("full"), "{ended:?}");
    expect_nothing_left(&workdir);
    let checked = workdir.run(&["check", "history.jsonl", "--model", "monotonic-reads"]);
    assert!(matches!(checked.code, Some(0 | 2)), "{checked:?}");
}

/// Starts a run and returns once its workload has ended. The replicas then differ for a minute,
/// because nothing repairs the crashed node.
fn waiting_for_convergence(workdir: &TestDirectory) -> Child {
    let faults = "  between: 300ms\n  kinds:\n    - crash: {nodes: one, for: 1s}";
    let campaign = small_campaign(faults, "{warmup: 500ms, faults: 2s, healed: 500ms, converge_within: 60s}");
    let campaign = campaign.replace("merkle_interval: 500ms", "merkle_interval: 0s").replace("keys: 8", "keys: 1000");
    workdir.file("small.yaml", &campaign);
    let child = start(workdir, &["run", "small.yaml", "--seed", "7"]);
    wait_for("the end of the load", || workdir.path().join("store/latest/phases.json").exists().then_some(()));
    child
}

#[test]
fn the_wait_for_convergence_can_be_interrupted() {
    let workdir = TestDirectory::new();
    let child = waiting_for_convergence(&workdir);
    kill(Pid::from_raw(child.id() as i32), Signal::SIGINT).expect("the signal can be sent");
    wait_for_exit(child).expect_code(2).expect_output("the run was interrupted");
    expect_nothing_left(&workdir);
}

#[test]
fn a_node_that_dies_after_the_load_is_named() {
    let workdir = TestDirectory::new();
    let child = waiting_for_convergence(&workdir);
    let victim = *node_pids(&workdir).first().expect("nodes are running");
    kill(Pid::from_raw(victim), Signal::SIGABRT).expect("the node is running");
    wait_for_exit(child).expect_output("exited unexpectedly");
    expect_nothing_left(&workdir);
}
