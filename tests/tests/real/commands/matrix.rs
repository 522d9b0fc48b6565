//! Tests matrices of real runs, parallel runs, and the detection of an overloaded machine.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{
    ProcessOutput, TestDirectory, brief_campaign, processes_using_path, skip, small_campaign, wait_for,
};
use serde_json::Value;

/// A register that returns its first value forever at the read level `cached`, or if the parameter
/// `broken` is true.
const CLIENT: &str = r#"
import json, sys
first, last = {}, {}
for line in sys.stdin:
    request, answer = json.loads(line), None
    if request["op"] == "write":
        first.setdefault(request["key"], request["value"])
        last[request["key"]] = request["value"]
    else:
        answer = (first if request["level"] == "cached" or sys.argv[1] == "true" else last).get(request["key"])
    print(json.dumps({"id": request["id"], "ok": answer}), flush=True)
"#;

const SUBJECT: &str = "subject: cache\nabout: a register with a cache\nnodes: 1\nparameters: {broken: false}\n\
    start: [sleep, '600']\nready: {run: ['true']}\n\
    levels: {read: {fresh: {register: linearizable}, cached: {}}, write: {sync: {register: linearizable}}}\n\
    client: {program: [python3, client.py, '{broken}'], shared: true}\n";

/// The options that shorten the standard campaign of the subject.
const SHORT: &str = "--set faults=null --set phases={warmup:\t2s} --set keys=1 --set clients=2";

/// Splits a command line at spaces. A tab stands for a space within an argument.
fn arguments(line: &str) -> Vec<String> {
    line.split(' ').map(|argument| argument.replace('\t', " ")).collect()
}

fn command(workdir: &TestDirectory, line: &str) -> Command {
    let mut command = workdir.hearsay(&[]);
    command.args(arguments(line)).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(workdir: &TestDirectory, line: &str) -> ProcessOutput {
    ProcessOutput::from(command(workdir, line).output().expect("the program starts"))
}

pub(crate) fn signal(name: &str, pids: &[i32]) {
    let pids: Vec<String> = pids.iter().map(ToString::to_string).collect();
    Command::new("sh").args(["-c", &format!("kill -{name} {}", pids.join(" "))]).output().expect("the shell starts");
}

/// Waits until this many runs of the campaigns have recorded operations.
fn wait_for_operations(workdir: &TestDirectory, campaigns: &[&str], runs: usize) {
    wait_for("operations in every run", || {
        let directories = campaigns.iter().flat_map(|name| fs::read_dir(workdir.path().join("store").join(name)));
        let histories = directories.flatten().flatten().map(|run| fs::read(run.path().join("history.jsonl")));
        (histories.flatten().filter(|history| !history.is_empty()).count() >= runs).then_some(())
    });
}

/// Writes the subject and its client. Returns `None` if Python is missing.
fn cache_subject() -> Option<TestDirectory> {
    let workdir = skip::has(skip::python).then(TestDirectory::new)?;
    workdir.file("client.py", CLIENT);
    workdir.file("cache.yaml", SUBJECT);
    Some(workdir)
}

#[test]
fn a_matrix_of_named_levels_and_parameters_separates_broken_promises_from_allowed_violations() {
    reserve(Load::Heavy);
    let Some(workdir) = cache_subject() else { return };
    let axes = "--matrix broken=false,true --matrix read_level=fresh,cached";
    let output = run(&workdir, &format!("run cache.yaml {SHORT} {axes} --jobs 4 --seed 1"));
    output.expect_code(1).expect_output("broken read_level linearizable availability p50 p99 stale age-p99 result");
    for row in ["false fresh holds ", "false cached (violated) ", "true fresh VIOLATED ", "true cached (violated) "] {
        output.expect_output(row);
    }
    output.expect_output("--set broken=true --set read_level=fresh --seed 1");
}

#[test]
fn automatic_jobs_finish_every_run_and_print_one_line_for_a_passing_campaign() {
    reserve(Load::Heavy);
    let workdir = TestDirectory::new();
    for name in ["alpha", "beta"] {
        workdir.file(&format!("{name}.yaml"), &brief_campaign("{warmup: 2s}").replace("small", name));
    }
    let output = run(&workdir, "run alpha.yaml beta.yaml --seeds 3 --seed 1 --jobs auto");
    output.expect_code(0).expect_output("alpha 3 runs as expected beta 3 runs as expected");
    for name in ["alpha", "beta"] {
        assert_eq!(output.stdout.lines().filter(|line| line.contains(name)).count(), 1, "{}", output.stdout);
    }
    assert_eq!(processes_using_path(workdir.path()), []);
}

#[test]
fn ctrl_c_reports_the_parallel_runs_and_leaves_no_process() {
    reserve(Load::Medium);
    for jobs in [1, 2] {
        let workdir = TestDirectory::new();
        for name in ["a", "b", "c"] {
            // An expected violation that had no time to occur is not a failure.
            let campaign = small_campaign("", "{warmup: 5m}").replace("convergence: holds", "linearizable: violated");
            workdir.file(&format!("{name}.yaml"), &campaign.replace("small", name));
        }
        let line = format!("run a.yaml b.yaml c.yaml --seeds 2 --jobs {jobs} --json --known known.json");
        let batch = command(&workdir, &line).spawn().expect("the program starts");
        wait_for_operations(&workdir, &["a", "b", "c"], jobs);
        signal("INT", &[batch.id() as i32]);
        let output = ProcessOutput::from(batch.wait_with_output().expect("the program ends"));
        let result = output.expect_code(2).json();
        let runs = |campaign: &Value| campaign["finished"].as_u64().unwrap_or(0);
        let runs: u64 = result["campaigns"].as_array().expect("the value is an array").iter().map(runs).sum();
        assert_eq!((runs, &result["interrupted"]), (jobs as u64, &true.into()), "{result}");
        assert_eq!(processes_using_path(workdir.path()), []);
        assert!(!workdir.read("known.json").contains("campaign"), "an interruption is no finding");
    }
}

#[test]
fn a_stall_makes_a_missed_limit_unknown_but_not_a_stale_read() {
    let Some(workdir) = cache_subject() else { return };
    workdir.file("small.yaml", &small_campaign("", "{warmup: 3s}"));
    let lines = [
        "run small.yaml --set limits.messages_not_owned=[1000000,2000000] --store store/own".to_owned(),
        format!("run cache.yaml {} --set broken=true", SHORT.replace("2s", "3s")),
    ];
    let [limit, stale] = [(&lines[0], "own/small"), (&lines[1], "cache")].map(|(line, campaign)| {
        let child = command(&workdir, line).spawn().expect("the program starts");
        wait_for_operations(&workdir, &[campaign], 1);
        let pids: Vec<i32> = processes_using_path(workdir.path()).into_iter().map(|(pid, _)| pid).collect();
        signal("STOP", &pids);
        std::thread::sleep(Duration::from_secs(1)); // the case itself
        signal("CONT", &pids);
        ProcessOutput::from(child.wait_with_output().expect("the program ends"))
    });
    limit.expect_code(2).expect_output("the machine was overloaded").expect_output("depends on timing");
    stale.expect_code(1).expect_output("the machine was overloaded");
    run(&workdir, "check store/own/latest").expect_code(2).expect_output("the machine was overloaded");
}
