//! Runs short campaigns on Hearsay's own nodes, and interrupts some of them.

use std::fs;
use std::io::BufRead;
use std::path::Path;

use hearsay::store::open_lines;
use hearsay_tests::background::{expect_nothing_left, node_pids, start, wait_for_exit, wait_for_load};
use hearsay_tests::{TestDirectory, skip, small_campaign};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const SHORT_PHASES: &str = "{warmup: 1s, faults: 11s, healed: 1s, converge_within: 30s}";
const LONG_PHASES: &str = "{warmup: 60s, faults: 60s, healed: 1s, converge_within: 30s}";
const FAULTS: &str = "  between: [300ms, 500ms]\n  kinds:\n    - partition: {shapes: [isolate-one], for: 2s}\n    \
                      - crash: {nodes: all, for: 500ms}\n    - pause: {nodes: one, for: 1s}\n    - wipe: {for: 500ms, quiet: 1500ms}\n    \
                      - links: {between: all, latency: 2ms, jitter: 20ms, distribution: pareto, loss: 1%, for: 3s}";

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
    let links = if skip::tun().is_ok() { "packets delayed, p50 " } else { "/dev/net/tun" };
    ended.expect_output(links);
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
