//! The `command` workload on real processes: drivers, checks, assertions and histories.

use std::process::Stdio;

use hearsay::exit::Outcome;
use hearsay::testing::{Error, run_campaign_with};
use hearsay_tests::examples::examples;
use hearsay_tests::repository::{read, top};
use hearsay_tests::{ProcessOutput, TestDirectory, processes_using_path, require, skip, wait_for};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const NO_FAULTS: &str = "phases: {warmup: 200ms}";
const CRASH: &str = "phases: {warmup: 200ms, faults: 2s}\nfaults: {between: 100ms, kinds: [crash: {nodes: one, for: 100ms, weight: 0}]}";

/// Writes a subject whose only node runs a shell script and then the example's server, and a campaign.
fn workspace(script: &str, workload: &str, rest: &str) -> TestDirectory {
    let place = examples();
    place.file("start.sh", &format!("{script}\nexec python3 node.py $1 $2\n"));
    place.file(
        "subject.yaml",
        "subject: app\nnodes: 1\nstart: [sh, start.sh, '{address}', '{data}']\nready: {tcp: 'n1:7000'}\n",
    );
    place.file(
        "campaign.yaml",
        &format!("campaign: app\nsubject: subject.yaml\nworkload: {{command: {{{workload}}}}}\n{rest}\n"),
    );
    place
}

fn run(place: &TestDirectory) -> ProcessOutput {
    place.run(&["run", "campaign.yaml", "--seed", "7"])
}

#[test]
fn the_example_passes_and_its_bug_is_found_from_a_rust_test() {
    require!(python_redis, fuse);
    if !skip::require_tool("redis-server", "redis-server") {
        return;
    }

    let place = TestDirectory::new();
    let campaign = top().join("harness/subjects/examples/payments/campaign.yaml");
    let run = |bug| run_campaign_with(place.hearsay(&[]), &campaign, &["--seed", "1", "--set", bug]);
    let report = run("bug=none").unwrap();
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", hearsay::report::render(&report));

    assert_eq!(run("bug=memory").unwrap().outcome, Outcome::Violation);
    place.run(&["check", "latest"]).expect_code(1).expect_output("AssertionError: charged twice");
    place.run(&["logs", "latest", "--violation"]).expect_code(0).expect_output("charged twice");
    assert!(matches!(run("bog=none"), Err(Error::Refused(message)) if message.contains("bog")));
}

#[test]
fn drivers_learn_their_seed_and_end_before_the_check() {
    require!(python);
    let place = workspace(
        "",
        "run: [sh, drive.sh, '{seed}'], copies: 2, stop: wait, requires_traffic: false, check: [sh, check.sh]",
        CRASH,
    );
    place.file(
        "drive.sh",
        "sleep 1000 &\nuntil [ -e $HEARSAY_STOP_FILE ]; do sleep 0.05; done\n\
         echo $1 $HEARSAY_SEED $(uname -n) >$HEARSAY_OUTPUT/$HEARSAY_DRIVER\n",
    );
    place.file("check.sh", "test -d $HEARSAY_DATA/n1 && cat $HEARSAY_OUTPUT/1 $HEARSAY_OUTPUT/2\n");
    run(&place).expect_code(0).expect_output("2 drivers exited with code 0. 1 check passed.");
    assert!(read(&place.latest().join("logs/check.log")).ends_with("7 7 clients\n7 7 clients\n"));
}

#[test]
fn a_program_that_does_not_finish_is_no_pass() {
    require!(python);
    for (workload, code, expected) in [
        ("run: [sleep, 1000]", 2, "before it reported a result"),
        ("run: [sleep, 1000], stop: wait, timeout: 100ms", 2, "did not stop in time"),
        ("check: [sleep, 1000], timeout: 100ms", 2, "did not finish in time"),
        ("check: [python3, -c, import absent]", 2, "ModuleNotFoundError"),
        ("check: [sh, -c, 'echo >$HEARSAY_HISTORY']", 2, "no model checked it"),
        ("check: [sh, -c, 'printf [ >$ANTITHESIS_SDK_LOCAL_OUTPUT']", 2, "ends inside a line"),
        ("check: [sh, -c, 'absent | grep 1']", 2, "a part of it could not run"),
        ("check: [sh, -c, '! absent 2>/dev/null']", 2, "`absent` is not installed"),
        ("check: [absent]", 64, "needs the program `absent`"),
        ("", 64, "nothing would be tested"),
    ] {
        run(&workspace("", workload, NO_FAULTS)).expect_code(code).expect_output(expected);
    }
}

#[test]
fn only_the_packets_of_the_drivers_count_as_traffic() {
    require!(python);
    for (address, code, expected) in [
        ("n1/7000", 0, "1 check passed"),
        ("localhost/7000", 2, "No driver sent a packet"),
        ("n1/7001", 2, "No node accepted a connection"),
    ] {
        let driver = format!("for _ in $(seq 9999); do : </dev/tcp/{address}; sleep 0.05; done");
        let place =
            workspace("", &format!("run: [bash, -c, '{driver}'], check: [echo]"), &CRASH.replace("200ms", "2s"));
        let subject = read(&place.path().join("subject.yaml"));
        place.file("subject.yaml", &subject.replace("ready: {", "ready: {run: [bash, -c, ': </dev/tcp/n1/7000'], "));
        run(&place).expect_code(code).expect_output(expected);
    }
}

#[test]
fn a_check_need_not_reach_a_node_without_a_readiness_check() {
    let place = workspace("", "check: [bash, -c, ': </dev/tcp/n1/7000']", NO_FAULTS);
    for (ready, code) in [("", 2), ("ready: {run: ['true']}", 1)] {
        place.file("subject.yaml", &format!("subject: slow\nnodes: 1\nstart: [sleep, '1000']\n{ready}\n"));
        run(&place).expect_code(code);
    }
}

#[test]
fn a_failure_in_a_worker_of_a_program_counts() {
    require!(python);
    let program = "import asyncio, multiprocessing, sys, threading\n\
        def work(): raise eval(sys.argv[2])('charged twice')\n\
        def thread(): worker = threading.Thread(target=work); worker.start(); worker.join()\n\
        def process(): worker = multiprocessing.Process(target=work); worker.start(); worker.join()\n\
        async def job(): work()\n\
        async def main(): await asyncio.wait([asyncio.create_task(job())])\n\
        def task(): asyncio.run(main())\n\
        if __name__ == '__main__': eval(sys.argv[1])(); print('later output\\n' * 20000)\n";
    for (arguments, code) in [
        ("thread, AssertionError", 1),
        ("process, AssertionError", 1),
        ("task, AssertionError", 1),
        ("process, OSError", 2),
    ] {
        let place = workspace("", &format!("check: [python3, workers.py, {arguments}]"), NO_FAULTS);
        place.file("workers.py", program);
        run(&place).expect_code(code).expect_output("Error: charged twice");
    }
}

#[test]
fn the_programs_use_the_placeholders_of_their_role() {
    let place = workspace("", "check: [test, '{node}', '=', n2], role: app", NO_FAULTS);
    place.file("subject.yaml", "subject: two\nstart: [sleep, '1000']\nroles: {db: {clients: false}, app: {}}\n");
    run(&place).expect_code(0).expect_output("the role `db` has no readiness check");
    place.run(&["run", "campaign.yaml", "--set", "workload.command.role=db"]).expect_code(1);
}

#[test]
fn a_wrapper_script_does_not_hide_the_result_of_its_child() {
    require!(python);
    let place = workspace("", "run: [sh, -c, 'sh child.sh; echo done'], requires_traffic: false, check: [echo]", CRASH);
    place.file("child.sh", "trap 'echo lost; exit 1' TERM\nsleep 1000 &\nwait\n");
    run(&place).expect_code(1).expect_output("`driver` exited with code 1");
}

#[test]
fn an_interrupted_run_kills_its_repeated_driver_and_runs_no_check() {
    require!(python);
    let workload =
        "run: [sh, -c, 'touch $HEARSAY_START; [ ! -e 3 ] || sleep 1000'], repeat: true, check: [touch, checked]";
    let place = workspace("", workload, "phases: {warmup: 10m}");
    let mut command = place.hearsay(&["run", "campaign.yaml"]);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the driver starts for the third time", || place.path().join("3").exists().then_some(()));
    kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGINT).unwrap();

    ProcessOutput::from(child.wait_with_output().unwrap()).expect_code(2).expect_output("The programs did not finish");
    assert!(!place.path().join("checked").exists() && processes_using_path(place.path()).is_empty());
}

#[test]
fn the_assertions_of_the_python_sdk_decide_runs_and_batches() {
    require!(antithesis);
    // The second command truncates the file, as a program with the Go SDK does.
    let node = "python3 assert.py\n: >$ANTITHESIS_SDK_LOCAL_OUTPUT";
    let place = workspace(node, "check: [python3, goals.py]", NO_FAULTS);
    let script = |name, text| place.file(name, &format!("import os\nfrom antithesis.assertions import *\n{text}\n"));
    script("assert.py", "always(True, 'the disk is intact', {})");
    script("goals.py", "sometimes(os.environ['HEARSAY_SEED'] == '2', 'rare', {})\nsometimes(False, '<never>', {})");

    let batch = place.run(&["run", "campaign.yaml", "--seed", "1", "--seeds", "2", "--junit", "junit.xml"]);
    assert!(batch.expect_code(0).stdout.ends_with("; untested assertions: \"<never>\"\n"), "{}", batch.stdout);
    assert_eq!(read(&place.path().join("junit.xml")).matches("<skipped").count(), 1);

    script(
        "assert.py",
        "always(False, 'the disk is intact', {'page': 3})\nwhile os.path.exists(os.environ['ANTITHESIS_SDK_LOCAL_OUTPUT']): pass",
    );
    run(&place).expect_code(1).expect_output("`the disk is intact` failed in n1").expect_output("{\"page\":3}");
    place.run(&["check", "latest"]).expect_code(1);
    place
        .run(&["run", "python.yaml", "--set", "subject=subject.yaml"])
        .expect_code(64)
        .expect_output("has no `client`");
}

#[test]
fn the_guides_driver_writes_a_history_that_a_model_checks() {
    require!(python);
    let guide = read(&top().join("docs/guides/test-an-application.md"));
    let driver =
        guide.split("```python\n").find(|block| block.starts_with("with open")).unwrap().split("```").next().unwrap();
    let store = "import json, os, random, sys, time\n\
        def send(f, value):\n\
        \x20   path = os.path.expandvars(sys.argv[1])\n\
        \x20   if f == 'read': return int(os.readlink(path))\n\
        \x20   os.symlink(str(value), f'{path}.{value}')\n\
        \x20   os.rename(f'{path}.{value}', path)\n\
        \x20   if random.random() < 0.02: raise OSError\n\
        \x20   return value\n";
    let store = store.replace("path = ", "time.sleep(0.005); path = "); // the case itself: a request takes time

    // If each driver has its own file, the drivers do not see each other's writes.
    for (file, code) in [("shared", 0), ("$HEARSAY_DRIVER", 1)] {
        let workload =
            format!("run: [python3, drive.py, $HEARSAY_OUTPUT/{file}], copies: 2, stop: wait, requires_traffic: false");
        let place = workspace("", &workload, "phases: {warmup: 3s}\nexpect: {linearizable: holds}");
        place.file("drive.py", &format!("{store}{driver}"));
        run(&place).expect_code(code).expect_output("Operations");
        place.run(&["check", "latest"]).expect_code(code);
    }
}

#[test]
fn a_node_does_not_pass_the_log_line_of_a_trigger() {
    require!(python, fuse);
    let node = "(while :; do echo begin >>steps; echo halfway >/dev/stderr; echo end >>steps; sleep 0.05; done) &";
    let faults = "phases: {warmup: 200ms, faults: 3s}\n\
        faults: {between: 100ms, kinds: [crash: {nodes: one, for: 100ms, weight: 0, when: {log: halfway}}]}";
    let place = workspace(node, "check: [sh, -c, '! uniq -d steps | grep begin']", faults);
    run(&place).expect_code(1).expect_output("`check` exited with code 1");
}
