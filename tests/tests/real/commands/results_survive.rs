//! Results survive `kill -9`, a full disk, edited inputs and huge logs, and contain no password.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{
    ProcessOutput, TestDirectory, processes_using_path, program, require_tool, small_campaign, wait_for,
};

const PASSWORD: &str = "plum-4471";
const REPORTS: &str = "--junit out/junit.xml --results out/results";

/// Writes `real.yaml`, a short campaign on one Redis node that first runs a shell script.
fn redis_after(script: &str) -> Option<TestDirectory> {
    let place = TestDirectory::new();
    place.file("start.sh", &format!("{script}\nexec redis-server --save '' \"$@\"\n"));
    let subject = format!(
        "subject: mine\nnodes: 1\nstart: [sh, start.sh, --requirepass, '{{password}}', --dir, '{{data}}']\n\
         client: {{name: redis, password: {PASSWORD}}}\nforbidden_logs: [^BROKEN]\n\
         promises: {{register: linearizable}}\n"
    );
    place.file("subject.yaml", &subject);
    place.file(
        "real.yaml",
        "campaign: real\nsubject: subject.yaml\nphases: {warmup: 500ms}\n\
         workload: {register: {keys: 1, clients: 2, rate: 100, mix: {read: 1, write: 1}}}\n",
    );
    require_tool("redis-server", "redis-server").then_some(place)
}

/// Writes `failing.yaml`, whose runs all fail because they lack an expected violation.
fn write_failing_campaign(place: &TestDirectory) {
    let campaign = small_campaign("", "{warmup: 1s}").replace("convergence: holds", "convergence: violated");
    place.file("failing.yaml", &campaign);
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Asserts that both report files have a violation, and returns the number of violating runs.
fn saved_violations(place: &TestDirectory) -> u64 {
    let junit = place.read("out/junit.xml");
    assert!(junit.contains("<failure") && junit.trim_end().ends_with("</testsuites>"), "{junit}");

    let merged = place.run(&["merge", "out/results", "--json"]);
    let merged: serde_json::Value = serde_json::from_str(&merged.expect_code(1).stdout).expect("the output is JSON");
    let campaigns = merged["campaigns"].as_array().expect("the value is an array");
    campaigns.iter().filter_map(|campaign| campaign["by_outcome"]["violation"].as_u64()).sum()
}

/// Runs Hearsay while `out` is a disk of this size, and then copies the contents of that disk.
fn with_small_disk(place: &TestDirectory, size: &str, arguments: &str) -> ProcessOutput {
    let script = format!(
        "mkdir -p out && mount -t tmpfs -o size={size} none out || exit 99; \"$0\" {arguments} --store out/store; \
         code=$?; cp -r out copy && umount out && rm -r out && mv copy out; exit $code"
    );
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", &script]).arg(program()).current_dir(place.path());
    command.env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
    command.output().expect("unshare starts").into()
}

#[test]
fn a_killed_batch_has_saved_every_run_that_it_printed_and_no_password() {
    reserve(Load::Medium);
    let real = format!("real.yaml --jobs 2 --set arguments=[--masterauth,{PASSWORD}]");
    for campaign in [&real, "failing.yaml --sim --jobs 1", "failing.yaml --sim --jobs 1 --matrix rate=50,60"] {
        let Some(place) = redis_after("echo BROKEN \"$@\"") else { return };
        write_failing_campaign(&place);
        let line = format!("run {campaign} --seed 1 --seeds 9000 --store out/store {REPORTS}");
        let mut batch = place.hearsay(&words(&line)).stdout(Stdio::piped()).spawn().expect("the process starts");

        let mut printed = 0;
        for line in BufReader::new(batch.stdout.take().expect("the stream is piped")).lines().map_while(Result::ok) {
            assert!(!line.contains(PASSWORD), "{line}");
            printed += u64::from(line.contains(": VIOLATION"));
            if printed == 2 {
                break;
            }
        }
        batch.kill().and_then(|()| batch.wait()).expect("the process can be killed");
        wait_for("the end of the runs", || processes_using_path(place.path()).is_empty().then_some(()));

        assert!(saved_violations(&place) >= 2, "{campaign}");
        let search = Command::new("grep").args(["-r", PASSWORD, "out"]).current_dir(place.path()).output();
        ProcessOutput::from(search.expect("grep starts")).expect_code(1);
    }
}

#[test]
fn violations_reach_reports_that_share_a_full_disk_with_the_store() {
    for (options, runs) in [("--seeds 4", 4), ("--seeds 2 --matrix rate=50,60", 4), ("", 1)] {
        let place = TestDirectory::new();
        write_failing_campaign(&place);
        let size = if runs == 1 { "80k" } else { "160k" };
        with_small_disk(&place, size, &format!("run failing.yaml --sim --seed 1 {options} {REPORTS}")).expect_code(1);
        assert_eq!(saved_violations(&place), runs, "{options}");
        assert!(place.read("out/junit.xml").contains("No space left"), "{options}");
    }
}

#[test]
fn a_full_store_neither_harms_a_node_nor_hides_its_forbidden_line() {
    for (last_line, code) in [("fine", 70), ("BROKEN", 1)] {
        let Some(place) = redis_after(&format!("seq 100000 || exit; echo {last_line}")) else { return };
        let ended = with_small_disk(&place, "200k", &format!("run real.yaml --seed 1 {REPORTS}"));
        ended.expect_code(code).expect_output("cannot write logs/n1.log");
        assert!(!ended.stdout.contains("exited unexpectedly"), "{}", ended.stdout);
        place.run(&["merge", "out/results"]).expect_code(code);
    }
}

#[test]
fn a_log_is_limited_without_hiding_a_forbidden_line_or_a_crash() {
    reserve(Load::Medium);
    let script = "flood() { yes \"  at $(printf %02000d 0)\" | head -n $1; }\n\
                  flood 20000; echo BROKEN >/dev/stderr; flood 2000; echo 'panic: the cause'; flood 2000; exit 3";
    let Some(place) = redis_after(script) else { return };
    let ended = place.run(&["run", "real.yaml", "--seed", "1"]);
    ended.expect_code(1).expect_output("logs/n1.log:20001").expect_output("panic: the cause");
    ended.expect_output("logs/n1.log exceeded 32 MiB");
    assert!(place.read("store/latest/logs/n1.log").len() < 35 << 20);
}

#[test]
fn a_batch_reads_its_files_once() {
    let Some(place) = redis_after("rm -f real.yaml; echo invalid >subject.yaml") else { return };
    let run = words("run real.yaml --seed 1 --seeds 2 --junit junit.xml");
    place.run(&run).expect_code(0).expect_output("2 runs: 2 as expected");
    place.run(&run).expect_code(64);
}

#[test]
fn shrinking_succeeds_only_if_the_failure_happens_again() {
    let Some(place) = redis_after("test -e repaired || echo BROKEN") else { return };
    place.run(&["run", "real.yaml", "--seed", "1"]).expect_code(1);
    let shrink = words("shrink latest --budget 1ms --jobs 1 --repeats 1");
    place.run(&shrink).expect_code(0);

    place.file("repaired", "");
    place.run(&shrink).expect_code(2).expect_output("did not reproduce");
}
