//! Tests of everyday use: directories that the sandbox hides, stores created with sudo, missing
//! capabilities, retries, limits and benchmarks.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, brief_campaign, report_skipped, small_campaign};
use nix::unistd::Uid;
use serde_json::Value;

const NO_FAULT_PHASES: &str = "{warmup: 1s, converge_within: 30s}";
const FAULT_PHASES: &str = "{warmup: 1s, faults: 5s, converge_within: 30s}";

/// The sandbox mounts its own file system over `/run`, where desktops mount disks and CI systems
/// keep job directories.
#[test]
fn a_store_below_run_is_kept() {
    let Ok(directory) = tempfile::tempdir_in("/run") else {
        return report_skipped("only root can create a directory in /run");
    };
    std::fs::write(directory.path().join("small.yaml"), brief_campaign(NO_FAULT_PHASES))
        .expect("a campaign can be written");
    let workdir = TestDirectory::new();
    let mut command = workdir.hearsay(&["run", "small.yaml", "--seed", "1"]);
    let status = command.current_dir(directory.path()).status().expect("the program starts");
    assert!(status.success(), "the run failed with a working directory below /run");
    let path = |name: &str| directory.path().join(name).display().to_string();
    workdir.run(&["run", &path("small.yaml"), "--seed", "2", "--store", &path("other")]).expect_code(0);
    for store in ["store", "other"] {
        assert!(directory.path().join(store).join("latest/verdict.json").exists(), "{store} is gone");
    }
    let mut temporary = workdir.hearsay(&["run", &path("small.yaml"), "--seed", "3"]);
    assert!(
        temporary.env("TMPDIR", directory.path()).status().expect("the program starts").success(),
        "the run failed with TMPDIR below /run"
    );
    let lost = "/run/made-inside-the-sandbox";
    workdir
        .run(&["run", &path("small.yaml"), "--store", lost])
        .expect_code(70)
        .expect_output("would be deleted together with the sandbox");
    assert!(!Path::new(lost).exists());
}

#[test]
fn a_store_created_with_sudo_belongs_to_the_invoking_user() {
    if !Uid::effective().is_root() {
        return report_skipped("only root can change the owner of a file");
    }
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let mut with_sudo = workdir.hearsay(&["run", "small.yaml", "--sim", "--seed", "1"]);
    with_sudo.env("SUDO_UID", "65534").env("SUDO_GID", "65534");
    assert!(with_sudo.status().expect("the program starts").success());
    let latest = workdir.latest();
    for path in [workdir.path().join("store"), workdir.path().join("store/small"), latest.clone(), latest.join("logs")]
    {
        let metadata = path.metadata().expect("the path was created");
        assert_eq!((metadata.uid(), metadata.gid()), (65_534, 65_534), "{}", path.display());
    }
    assert_eq!(workdir.path().metadata().expect("the path exists").uid(), 0, "an existing directory keeps its owner");
}

#[test]
fn an_unsupported_fault_is_rejected_before_the_run_starts() {
    let workdir = TestDirectory::new();
    for fault in ["slow-disk", "failing-disk", "full-disk"] {
        let faults = format!("  between: [500ms, 1s]\n  kinds: [{{{fault}: {{nodes: one, for: 1s}}}}]");
        workdir.file("disks.yaml", &small_campaign(&faults, FAULT_PHASES));
        let output = workdir.run(&["run", "disks.yaml", "--disks", "plain"]);
        output.expect_code(70).expect_output("nothing was started").expect_output("help: ");
        assert!(!workdir.path().join("store").exists(), "{fault}");
    }
}

#[test]
fn an_unexpected_result_is_retried_with_the_same_plan() {
    // Plain disks never lose power, so every replay has the same finding even on an overloaded machine.
    let workdir = TestDirectory::new();
    let faults = "  between: 100ms\n  kinds: [power-cut: {nodes: one, for: 500ms}]";
    workdir.file("strict.yaml", &small_campaign(faults, "{warmup: 500ms, faults: 1s, healed: 1s}"));
    let options = ["--seeds", "1", "--retry", "2", "--json", "--disks", "plain", "--require-faults"];
    let output = workdir.run(&[&["run", "strict.yaml"][..], &options].concat());
    let result: Value = serde_json::from_str(&output.expect_code(2).stdout).expect("the output is one JSON object");
    assert_eq!(result["runs"][0]["again"], serde_json::json!({"times": 2, "found": 2}), "{result}");
}

#[test]
fn real_and_simulated_seed_summaries_have_the_same_json_shape() {
    // A misspelled counter gives the same finding in both environments, however slow the machine is.
    let workdir = TestDirectory::new();
    let campaign = small_campaign("", NO_FAULT_PHASES).replace(": holds", ": any");
    workdir.file("strict.yaml", &(campaign + "limits: {writes_aplied: 5}\n"));
    let result = |environment: &[&str]| -> Value {
        let output =
            workdir.run(&[&["run", "strict.yaml", "--seed", "5", "--seeds", "2", "--json"], environment].concat());
        serde_json::from_str(&output.expect_code(2).stdout).expect("the output is one JSON object")
    };
    let real = result(&[]);
    let simulated = result(&["--sim"]);
    for field in ["outcome", "exit_code", "finished", "by_outcome"] {
        assert!(!real[field].is_null() && real[field] == simulated[field], "{field}: {real} and {simulated}");
    }

    // A real run has the key `overloaded` only if the machine was slow.
    let keys = |object: &Value| -> Vec<String> {
        let all = object.as_object().expect("the value is an object").keys();
        all.filter(|key| *key != "overloaded").cloned().collect()
    };
    assert_eq!(keys(&real["findings"]), keys(&simulated["findings"]));
    assert_eq!(keys(&real["failing"][0]), keys(&simulated["failing"][0]));
}

#[test]
fn a_benchmark_prints_its_figures_and_progress() {
    reserve(Load::Heavy);
    let output = TestDirectory::new().run(&["bench", "recorder", "--time", "100ms", "--rounds", "1", "--json"]);
    let figures = output.expect_code(0).expect_output("measuring the recorder").stdout.lines();
    let figures: Vec<Value> = figures.map(|line| serde_json::from_str(line).expect("each line is JSON")).collect();
    assert!(!figures.is_empty() && figures.iter().all(|figure| figure["reference"].is_string()), "{figures:?}");
}

#[test]
fn reads_and_writes_are_compared_with_an_echo_at_each_concurrency() {
    reserve(Load::Heavy);
    let flags = ["bench", "key-value", "--in-flight", "1,128", "--time", "50ms", "--rounds", "1", "--json"];
    let output = TestDirectory::new().run(&flags);
    let figures = output.stdout.lines().map(|line| serde_json::from_str::<Value>(line).expect("each line is JSON"));
    let measured = figures.filter(|figure| figure["ratio"].as_f64().is_some_and(|ratio| ratio > 0.0));
    // The fifth figure compares writes with and without rateless reconciliation.
    assert_eq!(measured.count(), 5, "{output:?}");
}

#[test]
fn counter_limits_are_checked_in_real_simulated_and_stored_runs() {
    let workdir = TestDirectory::new();
    let run = |limits: &str, environment: &[&str]| {
        let campaign = brief_campaign("{warmup: 2500ms}");
        workdir.file("small.yaml", &format!("{campaign}\nlimits: {{{limits}}}\n"));
        workdir.run(&[&["run", "small.yaml", "--seed", "1"], environment].concat())
    };
    run("hints_dropped: 0, writes_applied: [1, 1000000]", &["--sim"]).expect_code(0);
    run("writes_aplied: 5", &["--sim"]).expect_code(2).expect_output("No node reported a counter named writes_aplied");
    run("writes_applied: many", &["--sim"]).expect_code(64);
    run("writes_applied: 0", &["--sim"])
        .expect_code(1)
        .expect_output("The counter writes_applied totals ")
        .expect_output("; the campaign allows 0 to 0");
    workdir.run(&["check", "latest"]).expect_code(1);
    workdir.run(&["shrink", "latest"]).expect_code(0).expect_output("too-many-writes-applied");

    // A delay can make a missed limit unknown, so the real run must meet its limit.
    run("writes_applied: [1, 1000000]", &["-v"]).expect_code(0).expect_output("limits holds holds");
    workdir.run(&["check", "latest"]).expect_code(0).expect_output("limits holds holds");
}

#[test]
fn batch_reports_show_how_often_a_failure_was_reproduced() {
    let workdir = TestDirectory::new();
    // No delay can explain a failed check, so every retry has the same finding.
    workdir.file("idle.yaml", "subject: idle\nnodes: 1\nstart: [sleep, 600]\n");
    workdir.file(
        "wrong.yaml",
        "campaign: wrong\nsubject: idle.yaml\nworkload: {command: {check: ['false']}}\nphases: {warmup: 200ms}\n",
    );
    let reports = ["--junit", "junit.xml", "--summary", "summary.md", "--html", "night.html"];
    workdir.run(&[&["run", "wrong.yaml", "--seeds", "1", "--retry", "2"], &reports[..]].concat()).expect_code(1);
    for file in ["junit.xml", "summary.md", "night.html"] {
        let text = workdir.read(file);
        assert!(text.contains("reproduced in 2 of 2 retries"), "{file}:\n{text}");
    }
}
