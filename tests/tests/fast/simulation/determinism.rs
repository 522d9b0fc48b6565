//! Tests simulated runs through the command line, each in its own process. A seed must give exactly
//! the same run and files, and a saved plan must replay it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hearsay::store::plain_or_compressed;
use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::program;
use serde_json::Value;

/// Runs `hearsay run --sim --json` and returns the exit code and the parsed output.
fn hearsay(store: &Path, arguments: &[&str]) -> (i32, Value) {
    reserve(Load::Medium);
    let mut command = Command::new(program());
    let output = command.arg("run").args(arguments).args(["--sim", "--json", "--store"]).arg(store).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    let text = String::from_utf8_lossy(&output.stderr);
    let json = serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}{text}"));
    (output.status.code().unwrap(), json)
}

fn hash(report: &Value) -> &str {
    report["simulation"]["run_hash"].as_str().expect("a simulated run has a hash")
}

/// Asserts that two runs have the same hash. Otherwise, shows where they diverge.
fn assert_same_run(one: &Value, other: &Value, context: &dyn std::fmt::Debug) {
    if hash(one) != hash(other) {
        let mut command = Command::new(program());
        let output = command.args(["trace", "--compare"]).args([directory(one), directory(other)]).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        panic!("the runs {} and {} differ ({context:?}):\n{text}", hash(one), hash(other));
    }
}

/// Runs `stale-reads` with a fifth of its operations. `expected` is the expectation for `monotonic-reads`.
fn short_stale_reads(store: &Path, expected: &str, arguments: &[&str]) -> (i32, Value) {
    let expectation = format!("expect.monotonic-reads={expected}");
    let settings =
        ["phases.warmup=500ms", "phases.faults=11s", "phases.healed=500ms", "workload.register.rate=200", &expectation];
    let settings = settings.map(|setting| ["--set", setting]);
    hearsay(store, &[&["stale-reads"], settings.as_flattened(), arguments].concat())
}

fn directory(report: &Value) -> PathBuf {
    report["directory"].as_str().expect("a stored run has a place").into()
}

#[test]
fn a_seed_gives_the_same_run_in_every_process_and_its_plan_replays_it() {
    let store = tempfile::tempdir().unwrap();
    let seven = ["quickstart", "--seed", "7"];
    let (code, first) = hearsay(store.path(), &seven);
    assert_eq!(code, 0, "{first}");
    let plan = directory(&first).join("plan.yaml");
    let again = ["--plan", plan.to_str().unwrap()];
    for arguments in [&seven[..], &again[..]] {
        let (_, second) = hearsay(store.path(), arguments);
        assert_same_run(&first, &second, &arguments);
        assert_eq!(first["verdicts"], second["verdicts"]);
        for file in ["plan.yaml", "history.jsonl", "faults.jsonl", "metrics.jsonl", "phases.json", "final_state.json"] {
            let read = |report| fs::read(plain_or_compressed(&directory(report).join(file))).unwrap();
            assert!(read(&first) == read(&second), "{file} differs between two runs of one seed ({arguments:?})");
        }
    }
    let (_, other) = hearsay(store.path(), &["quickstart", "--seed", "8"]);
    assert_ne!(hash(&first), hash(&other));
    let report = fs::read_to_string(directory(&first).join("report.txt")).unwrap();
    assert!(report.lines().next().unwrap().contains("simulated"), "{report}");
    assert!(report.contains(&format!("run hash: {}", hash(&first))), "{report}");
}

#[test]
fn many_seeds_give_the_same_hash_at_any_parallelism_and_only_failures_are_stored() {
    let store = tempfile::tempdir().unwrap();
    let many =
        |jobs: &str| short_stale_reads(store.path(), "violated", &["--seed", "1", "--seeds", "4", "--jobs", jobs]);
    let (code, one) = many("1");
    let (_, two) = many("2");
    assert_eq!((code, &one["runs"], &one["by_outcome"]["as-expected"]), (0, &4.into(), &4.into()), "{one}");
    assert_eq!(one["hash_of_all"], two["hash_of_all"]);
    assert_eq!(fs::read_dir(store.path()).unwrap().count(), 0, "passing runs are not stored");

    // This campaign forbids the stale reads that occur, so every run fails.
    let arguments = ["--seed", "1", "--seeds", "50", "--jobs", "1", "--stop-after", "2"];
    let (code, stopped) = short_stale_reads(store.path(), "holds", &arguments);
    assert_eq!((code, &stopped["exit_code"]), (1, &1.into()), "{stopped}");
    let runs = stopped["runs"].as_u64().unwrap();
    assert!((2..10).contains(&runs), "{runs} runs although two were enough");
    let found = &stopped["findings"]["monotonic-reads: stale-read"];
    assert_eq!((&found["count"], found["seeds"].as_array().unwrap().len() as u64), (&runs.into(), runs), "{stopped}");
    assert!(directory(&found["shortest"]).join("plan.yaml").exists(), "{stopped}");
    assert!(stopped["stopped"].as_str().unwrap().contains("had an unexpected result"), "{stopped}");

    let until = |rule: &[&str]| {
        let seeds = ["--seed", "1", "--seeds", "50", "--jobs", "1"];
        short_stale_reads(store.path(), "holds", &[&seeds[..], rule].concat()).1
    };
    let awaited = until(&["--stop-on", "stale-read"]);
    assert!(awaited["stopped"].as_str().unwrap().ends_with("found stale-read"), "{awaited}");
    // The awaited anomaly never occurs, so the time limit stops the batch.
    let late = until(&["--stop-on", "lost-write", "--for", "300ms"]);
    assert!(late["stopped"].as_str().unwrap().contains("time limit"), "{late}");
    assert!(late["runs"].as_u64().unwrap() < 50, "{late}");
    let failing = stopped["failing"].as_array().unwrap();
    let kept = failing.iter().filter(|run| directory(run).join("history.jsonl.gz").exists()).count();
    assert_eq!(kept, failing.len(), "{stopped}");
}

#[test]
fn a_cluster_too_large_for_processes_is_refused_before_anything_starts() {
    let store = tempfile::tempdir().unwrap();
    let mut command = Command::new(program());
    let output = command.args(["run", "ten-thousand", "--seed", "1", "--store"]).arg(store.path()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(64), "{text}");
    let expected = "ten-thousand has 10000 nodes, but at most 250 can run as real processes";
    assert!(text.contains(expected) && text.contains("help: add --sim"), "{text}");
    assert_eq!(fs::read_dir(store.path()).unwrap().count(), 0);
}

#[test]
fn the_first_event_that_differs_between_two_processes_is_shown() {
    let store = tempfile::tempdir().unwrap();
    let path = |name: &str| store.path().join(name).to_str().unwrap().to_owned();
    let original = path("whole");
    let again = path("again");
    let other = path("other");
    let run = |arguments: &[&str]| hearsay(store.path(), arguments).1;
    let record = |events: &str| short_stale_reads(store.path(), "violated", &["--seed", "7", "--events", events]).1;
    let first = record(&original);
    record(&again);
    // Change the plan only in the key of one read in the fourth second.
    let plan = fs::read_to_string(directory(&first).join("plan.yaml")).unwrap();
    let in_fourth_second = |line: &&str| {
        let at: Option<u64> = line.strip_prefix("- ").and_then(|rest| rest.split(' ').next()?.parse().ok());
        at.is_some_and(|at| (3_000..4_000).contains(&at)) && line.ends_with(" read k3")
    };
    let line = plan.lines().find(in_fourth_second).expect("somebody reads k3 in the fourth second");
    let changed = path("changed.yaml");
    fs::write(&changed, plan.replacen(line, &line.replace("read k3", "read k4"), 1)).unwrap();
    run(&["--plan", &changed, "--events", &other]);

    let compare = |one: &str, two: &str| {
        let mut command = Command::new(program());
        let output = command.args(["trace", "--compare", one, two]).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, text) = compare(&original, &again);
    assert_eq!(code, 0, "{text}");
    let (code, text) = compare(&original, &other);
    assert_eq!(code, 1, "{text}");
    let shown: Vec<&str> = text.lines().filter(|line| line.trim_start().starts_with("{\"index\"")).collect();
    assert!(
        shown.iter().any(|line| line.contains("\"k3\"")) && shown.iter().any(|line| line.contains("\"k4\"")),
        "{text}"
    );
    assert!(text.contains("Recorded events") && text.contains("Replayed at commit"), "{text}");
}
