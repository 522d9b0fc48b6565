//! Tests batches of many runs: sharding, merging and the reports for CI, especially when runs fail
//! or are missing.

use std::fs;
use std::process::Stdio;

use hearsay_tests::{TestDirectory, processes_using_path, small_campaign, wait_for};
use serde_json::Value;

const NO_FAULT_PHASES: &str = "{warmup: 1s, converge_within: 30s}";

/// Phases that are long enough for stale reads to occur.
const STALE_READ_PHASES: &str = "{warmup: 1s, faults: 11s, healed: 1s, converge_within: 30s}";

fn write_passing_campaign(workdir: &TestDirectory, name: &str) {
    workdir.file(
        &format!("{name}.yaml"),
        &small_campaign("", NO_FAULT_PHASES).replace("campaign: small", &format!("campaign: {name}")),
    );
}

/// Writes `red.yaml`, a campaign whose faults violate its expectations with every seed.
fn write_failing_campaign(workdir: &TestDirectory) {
    let text = hearsay_workloads::campaign("stale-reads").expect("the campaign is built in");
    let (text, _) = text.split_once("\nexpect:").expect("the campaign has expectations");
    let text = text.replace("campaign: stale-reads", "campaign: red");
    let (before, after) = text.split_once("\nphases:").expect("the campaign has phases");
    let (_, after) = after.split_once("\nfaults:").expect("the campaign has faults");
    let text = format!(
        "{before}\nphases: {STALE_READ_PHASES}\nfaults:{after}\nexpect:\n  monotonic-reads: holds\n  convergence: holds\n"
    );
    workdir.file("red.yaml", &text);
}

#[test]
fn merging_reports_violations_and_a_missing_shard() {
    let workdir = TestDirectory::new();
    write_passing_campaign(&workdir, "calm");
    write_failing_campaign(&workdir);
    // Seeds 1 to 6 are split across three shards, and the third shard never reports.
    for shard in ["1/3", "2/3"] {
        let directory = format!("results/{}", &shard[..1]);
        let run = ["run", "calm.yaml", "red.yaml", "--sim", "--seed", "1", "--seeds", "6"];
        let output = workdir.run(&[&run[..], &["--shard", shard, "--results", &directory]].concat());
        output.expect_code(1).expect_output("shard").expect_output("red");
    }
    let merge = ["merge", "results", "--shards", "3", "--junit", "out/junit.xml", "--summary", "out/summary.md"];
    let output = workdir.run(&merge);
    output.expect_code(1).expect_output("shard 3/3 is missing").expect_output("red: monotonic-reads: stale-read");
    let junit = workdir.read("out/junit.xml");
    for expected in [
        r#"<testcase name="monotonic-reads" classname="calm""#,
        r#"<testcase name="monotonic-reads" classname="red""#,
        r#"type="stale-read""#,
        "of 4 runs: seeds ",
        "replay: hearsay run red.yaml --sim --seed ",
        r#"<testcase name="shard 3/3 is missing" classname="night""#,
    ] {
        assert!(junit.contains(expected), "{expected} is not in\n{junit}");
    }
    let summary = workdir.read("out/summary.md");
    let position_of = |text: &str| summary.find(text).unwrap_or_else(|| panic!("{text} is not in\n{summary}"));
    assert!(summary.starts_with("## Hearsay: VIOLATION\n\n2 campaigns (1 not as expected), 8 runs\n"), "{summary}");
    assert!(
        position_of("red: monotonic-reads: stale-read") < position_of("shard 3/3 is missing"),
        "the most severe finding comes first"
    );

    // All findings of the first recorded batch are new. The next batch lists known findings after
    // new ones.
    let merge = [&merge[..], &["--known", "known.json"]].concat();
    workdir
        .run(&merge)
        .expect_code(1)
        .expect_output("Findings: 1 new, 0 known")
        .expect_output("\nVIOLATION: red: monotonic");
    let output = workdir.run(&merge);
    output.expect_code(1).expect_output("Findings: 0 new, 1 known").expect_output("\nknown since 20");
    let summary = workdir.read("out/summary.md");
    assert_eq!(summary.matches("| 4 | red: monotonic-reads: stale-read | 20").count(), 1, "{summary}");

    // Even without the violation, the missing shard keeps the batch from passing.
    for shard in ["1", "2"] {
        for entry in
            fs::read_dir(workdir.path().join("results").join(shard)).expect("the directory is accessible").flatten()
        {
            fs::remove_file(entry.path()).expect("the file can be removed");
        }
        let number = format!("{shard}/3");
        let directory = format!("results/{shard}");
        let run =
            ["run", "calm.yaml", "--sim", "--seed", "1", "--seeds", "6", "--shard", &number, "--results", &directory];
        workdir.run(&run).expect_code(0);
    }
    workdir.run(&["merge", "results", "--shards", "3"]).expect_code(2).expect_output("shard 3/3 is missing");
    workdir.run(&["merge", "results/1", "results/2", "no-such"]).expect_code(2).expect_output("no-such is missing");
    workdir.file("results/hearsay-damaged.json", "{\"format\":\"hearsay-results\",\"vers");
    workdir
        .run(&["merge", "results"])
        .expect_code(2)
        .expect_output("hearsay-damaged.json cannot be used")
        .expect_output("the file is damaged");
    workdir.run(&["merge", "no-such"]).expect_code(4).expect_output("nothing ran");
}

#[test]
fn one_campaign_prints_the_same_with_reports_and_without() {
    let workdir = TestDirectory::new();
    write_passing_campaign(&workdir, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seed", "1", "--seeds", "2", "--json"];
    let object = |arguments: &[&str]| {
        let output = workdir.run(arguments);
        output.expect_code(0);
        let mut value: Value = serde_json::from_str(&output.stdout).expect("the output is one JSON object");
        value["real_s"].take();
        value
    };
    let alone = object(&run);
    assert_eq!(object(&[&run[..], &["--junit", "junit.xml", "--known", "known.json"]].concat()), alone);
    assert!(workdir.read("junit.xml").contains(r#"<testcase name="runs" classname="calm""#));
    write_passing_campaign(&workdir, "other");
    let mut several = object(&[&["run", "other.yaml"], &run[1..]].concat());
    assert_eq!(several["outcome"], "as-expected");
    let second = &mut several["campaigns"][1];
    second["real_s"].take();
    assert_eq!(*second, alone);
    let left: Vec<_> = fs::read_dir(workdir.path().join("store")).into_iter().flatten().flatten().collect();
    assert!(left.iter().all(|entry| !entry.file_name().to_string_lossy().starts_with('.')), "{left:?}");
}

#[test]
fn github_gets_a_summary_and_annotations_unless_a_program_reads_the_output() {
    let workdir = TestDirectory::new();
    write_failing_campaign(&workdir);
    let run = |json: &[&str]| {
        let known = ["--known", "known.json"];
        let arguments = [&["run", "red.yaml", "--sim", "--seed", "1", "--seeds", "2"], &known[..], json].concat();
        let mut command = workdir.hearsay(&arguments);
        command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "step.md");
        hearsay_tests::ProcessOutput::from(command.output().expect("the program starts"))
    };
    let output = run(&[]);
    output.expect_code(1).expect_output("\n::error title=red%3A monotonic-reads%3A stale-read::");
    output.expect_output(
        "Findings: 1 new, 0 known from earlier batches.\n\nVIOLATION: red: monotonic-reads: stale-read; ",
    );
    let output = run(&["--json"]);
    assert!(!output.stdout.contains("::error"), "{}", output.stdout);
    let summary = workdir.read("step.md");
    assert_eq!(summary.matches("## Hearsay: VIOLATION").count(), 2, "each run appends");
    assert!(
        summary.contains("later read") && !summary.contains("So "),
        "the summary quotes the observation, not the conclusion\n{summary}"
    );
    assert_eq!(
        summary.matches("| known finding | since |").count(),
        1,
        "the second batch marks the finding as known\n{summary}"
    );
}

#[test]
fn a_report_that_can_not_be_written_loses_no_result() {
    let workdir = TestDirectory::new();
    write_passing_campaign(&workdir, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seed", "1", "--junit"];
    let output = workdir.run(&[&run[..], &["/dev/full", "--results", "results"]].concat());
    output.expect_code(70).expect_output("verdict: as expected").expect_output("cannot write /dev/full");
    workdir.run(&["merge", "results"]).expect_code(0);
    let output = workdir.run(&[&run[..], &["/dev/stdout"]].concat());
    output.expect_code(0).expect_output("verdict: as expected");
    assert_eq!(output.stdout.matches("<?xml").count(), 1, "{}", output.stdout);
}

#[test]
fn too_few_runs_and_invalid_arguments_fail_the_batch() {
    let workdir = TestDirectory::new();
    write_passing_campaign(&workdir, "calm");
    let run = ["run", "calm.yaml", "--sim", "--seeds", "2", "--at-least"];
    workdir.run(&[&run[..], &["2"]].concat()).expect_code(0);
    let output = workdir.run(&[&run[..], &["3", "--junit", "junit.xml"]].concat());
    output.expect_code(4).expect_output("too few runs: 2 reached a verdict, but --at-least requires 3");
    assert!(workdir.read("junit.xml").contains("too few runs"));
    // Usage errors are detected before anything runs.
    workdir.run(&["run", "calm.yaml", "no-such.yaml", "--sim"]).expect_code(64).expect_output("no-such.yaml");
    workdir.run(&["run", "calm.yaml", "--sim", "--junit", "calm.yaml/j.xml"]).expect_code(64).expect_output("--junit");
    workdir.run(&["run", "calm.yaml", "calm.yaml", "--sim"]).expect_code(64).expect_output("both named `calm`");
}

#[test]
fn a_killed_batch_fails_and_leaves_no_processes() {
    let workdir = TestDirectory::new();
    write_passing_campaign(&workdir, "calm");
    let arguments = ["run", "calm.yaml", "--sim", "--seeds", "90000", "--junit", "junit.xml", "--results", "results"];
    let mut batch = workdir.hearsay(&arguments);
    let mut batch = batch.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the process starts");
    wait_for("the process with the runs", || (processes_using_path(workdir.path()).len() > 1).then_some(()));
    batch.kill().and_then(|()| batch.wait()).expect("the process can be killed");
    wait_for("the end of the runs", || processes_using_path(workdir.path()).is_empty().then_some(()));
    assert!(workdir.read("junit.xml").contains("type=\"did not end\""));
    workdir.run(&["merge", "results"]).expect_code(2).expect_output("calm: runs: did not finish");
}

#[test]
fn every_summary_of_a_batch_has_the_account_of_its_runs() {
    hearsay_tests::run_as_computation();
    let place = TestDirectory::new();
    place.file("no-anti-entropy.yaml", include_str!("../../../evidence/no-anti-entropy.yaml"));
    let seeds = ["run", "no-anti-entropy.yaml", "--sim", "--seed", "1", "--seeds", "2", "--set", "cold_keys=0"];
    let run = |options: &[&str]| place.run(&[&seeds, options].concat());
    let gap = "Not tested in 2 of 2 runs";
    run(&[]).expect_code(0).expect_output("Not tested: repair (convergence).");
    run(&["-v"]).expect_code(0).expect_output(gap).expect_output("repair 0");
    let summary: Value = serde_json::from_str(&run(&["--json"]).stdout).unwrap();
    assert_eq!(summary["coverage"]["untested"]["repair (convergence)"]["runs"], 2);
    let keys = summary["coverage"]["opportunities"]["convergence"]["divergence"].as_u64().unwrap();

    for shard in ["1/2", "2/2"] {
        run(&["--shard", shard, "--results", "results"]).expect_code(0);
    }
    let merge =
        ["merge", "-v", "results", "--junit", "a.xml", "--html", "a.html", "--summary", "a.md", "--known", "known"];
    place.run(&merge).expect_code(0).expect_output(gap);
    for report in ["a.xml", "a.html", "a.md"].map(|name| place.read(name)) {
        assert!(report.contains(gap) && report.contains(&format!("divergence {keys},")), "{report}");
    }
    assert!(!place.read("known").contains("repair"), "an untested part is not a finding");
}
