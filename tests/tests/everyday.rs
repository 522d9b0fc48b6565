//! Tests of everyday use: directories that the sandbox hides, stores created with sudo, missing
//! capabilities, managing stored runs and common flags.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, report_skipped, small_campaign};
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
    std::fs::write(directory.path().join("small.yaml"), small_campaign("", NO_FAULT_PHASES))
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
fn verbosity_flags_control_the_output() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    let run = |flags: &[&str]| {
        let output = workdir.run(&[&["run", "small.yaml", "--sim", "--seed", "1"], flags].concat());
        output.expect_code(0);
        output.stdout
    };
    let (quiet, normal, verbose) = (run(&["-q"]), run(&[]), run(&["-v"]));
    assert!(quiet.lines().count() == 1 && quiet.starts_with("verdict: as expected"), "{quiet}");
    assert!(normal.lines().all(|line| line.len() < 300), "{normal}");
    assert!(normal.contains("\ncoverage probes: ") && !normal.contains("not hit: "), "{normal}");
    assert!(verbose.contains("; not hit: "), "{verbose}");
}

#[test]
fn json_lists_shell_completions_and_man_pages_are_generated() {
    let workdir = TestDirectory::new();
    let listed = workdir.run(&["list", "--json"]);
    let listed: Value = serde_json::from_str(&listed.expect_code(0).stdout).expect("the output is one JSON object");
    assert!(listed["faults"].as_array().is_some_and(|faults| faults.iter().any(|fault| fault["name"] == "bit-rot")));
    for (topic, name) in [("campaigns", "hints"), ("subjects", "etcd"), ("models", "causal"), ("workloads", "queue")] {
        workdir.run(&["list", topic]).expect_code(0).expect_output(name);
    }
    for shell in ["bash", "zsh", "fish"] {
        workdir.run(&["completions", shell]).expect_code(0).expect_output("shrink");
    }
    std::fs::create_dir(workdir.path().join("man")).expect("the directory can be created");
    workdir.run(&["manual", "man"]).expect_code(0);
    let page = std::fs::read_to_string(workdir.path().join("man/hearsay-run.1")).expect("each command has a man page");
    assert!(page.contains("seeds"), "{page}");
    workdir.run(&["manual", "no-such-folder"]).expect_code(70).expect_output("no-such-folder");
}

#[test]
fn stored_runs_are_listed_named_and_pruned() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", NO_FAULT_PHASES));
    workdir.file(
        "strict.yaml",
        &small_campaign("", NO_FAULT_PHASES).replace("convergence: holds", "convergence: violated"),
    );
    for (campaign, code) in [("small.yaml", 0), ("strict.yaml", 1), ("small.yaml", 0), ("small.yaml", 0)] {
        workdir.run(&["run", campaign, "--sim", "--seed", "1"]).expect_code(code);
    }

    for arguments in
        [&["check", "latest"][..], &["check", "store/latest/plan.yaml"], &["run", "--sim", "--plan", "latest"]]
    {
        workdir.run(arguments).expect_code(0);
    }

    let runs = |flags: &[&str]| -> Value {
        let output = workdir.run(&[&["runs", "--json"], flags].concat());
        serde_json::from_str(&output.expect_code(0).stdout).expect("the output is one JSON object")
    };
    let count = |result: &Value, field: &str| result[field].as_array().map_or(0, Vec::len);
    assert_eq!((count(&runs(&[]), "runs"), count(&runs(&["--failures"]), "runs")), (5, 1));

    std::fs::create_dir_all(workdir.path().join("store/small/notes-1")).expect("the directory can be created");
    let pruned = runs(&["--keep", "1", "--keep-failures"]);
    assert_eq!((count(&pruned, "runs"), count(&pruned, "removed")), (2, 3), "{pruned}");
    assert!(workdir.path().join("store/small/notes-1").exists(), "pruning removes only runs");

    workdir.run(&["runs", "--store", "elsewhere"]).expect_code(64).expect_output("cannot read the store elsewhere");
    workdir.run(&["runs", "--store", "store"]).expect_code(0).expect_output("2 runs");
    workdir.run(&["runs"]).expect_code(0).expect_output("2 runs").expect_output("VIOLATION");

    runs(&["--keep", "0"]);
    assert!(!workdir.path().join("store/latest").is_symlink(), "the dangling link is removed");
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
    let (real, simulated) = (result(&[]), result(&["--sim"]));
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
        let campaign = small_campaign("", "{warmup: 2500ms}");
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
fn a_stored_run_is_run_and_reported_by_each_of_its_names() {
    let workdir = TestDirectory::new();
    workdir.file("small.yaml", &small_campaign("", "{warmup: 2s}"));
    workdir.run(&["run", "small.yaml", "--sim", "--seed", "77"]).expect_code(0);
    for name in ["latest", "store/latest", "store/latest/plan.yaml"] {
        workdir.run(&["run", name, "--sim", "--junit", "junit.xml"]).expect_code(0).expect_output("seed 77");
        workdir.run(&["report", name]).expect_code(0).expect_output("report.html");
    }
    workdir.run(&["run", "latest"]).expect_code(0).expect_output("seed 77");
    workdir.run(&["run", "latest", "--sim", "--seeds", "2"]).expect_code(64).expect_output("the plan of a single run");
}
