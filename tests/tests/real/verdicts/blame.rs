//! A pass needs a test, and a busy machine explains only the failures that it can cause.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use hearsay::engine::RunReport;
use hearsay::engine::facts::Facts;
use hearsay::plan::Plan;
use hearsay::shrink::{RealProcesses, Trial, choose};
use hearsay::store::{RunDirectory, load_json};
use hearsay_tests::{ProcessOutput, TestDirectory, processes_using_path, require, wait_for};

use crate::commands::matrix::signal;

const RUN: [&str; 4] = ["run", "campaign.yaml", "--seed", "1"];
const IDLE: &str = "start: [sleep, 600]";

/// One register, which all nodes share.
const CLIENT: &str = r#"
import json, os, signal, sys
for line in sys.stdin:
    request = json.loads(line)
    if request["op"] == "write":
        with open("new", "w") as file:
            json.dump(request["value"], file)
        os.rename("new", "value")
    if request["op"] == "read" and request["key"] != "hearsay-probe" and os.path.exists("hangs"):
        signal.pause()
    if request["key"] == "hearsay-probe" and os.path.exists("reply"):
        print(open("reply").read(), flush=True)
        continue
    is_stale = request["node"] == "n2" and os.path.exists("deaf")
    print(json.dumps({"ok": json.load(open("value")) if os.path.exists("value") and not is_stale else None}), flush=True)
"#;

/// Writes a subject of two nodes and a campaign that writes to it, each with additional keys.
fn workspace(subject: &str, campaign: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("client.py", CLIENT);
    place.file(
        "subject.yaml",
        &format!("subject: db\nnodes: 2\nclient: {{program: [python3, client.py]}}\n{subject}\n"),
    );

    let workload = "workload: {register: {keys: 1, clients: 1, rate: 20, mix: {write: 1}, client_timeout: 20s}}";
    let rest = format!("{workload}\nexpect: {{convergence: holds}}\n{campaign}\n");
    place.file("campaign.yaml", &format!("campaign: blame\nsubject: subject.yaml\n{rest}"));
    place
}

#[test]
fn a_crash_in_the_final_shutdown_counts_but_an_error_code_does_not() {
    require!(python);

    let run = |start: &str, handler: &str| {
        let place = workspace(start, "phases: {warmup: 4s}");
        place.file("node.sh", &format!("trap '{handler}' TERM\nsleep 600 &\nwait\n"));
        place.run(&RUN)
    };
    for start in ["start: [sh, node.sh]", "start: [sh, -c, 'sh node.sh; exit $?']"] {
        run(start, "exit 2").expect_code(0);
        run(start, "echo panic: boom; echo goroutine 1; seq 100; exit 2").expect_code(1).expect_output("panic: boom");
        run(start, "sleep 0.2; kill -SEGV $$").expect_code(1).expect_output("during the final shutdown");
    }
}

#[test]
fn an_uncaught_exception_in_the_final_shutdown_counts_but_an_earlier_traceback_does_not() {
    require!(python);

    let run = |handler: &str| {
        let place = workspace(
            "start: [python3, node.py, '{node}']\nready: {run: [test, -e, '{node}']}",
            "phases: {warmup: 4s}",
        );
        let program = format!(
            "import signal, sys, traceback\ntry: 1 / 0\nexcept Exception: traceback.print_exc()\n\
             signal.signal(signal.SIGTERM, lambda *_: {handler})\nopen(sys.argv[1], 'w').close()\nsignal.pause()\n"
        );
        place.file("node.py", &program);
        place.run(&RUN)
    };

    run("sys.exit(1)").expect_code(0);
    run("{}['term']").expect_code(1).expect_output("during the final shutdown").expect_output("KeyError");
}

#[test]
fn a_corrupt_reply_to_a_readiness_check_counts() {
    require!(python);

    for reply in [r#"{"corrupt": "12#x"}"#, r#"{"ok": "12#x"}"#] {
        let place = workspace(IDLE, "phases: {warmup: 1s}");
        place.file("reply", reply);
        place.run(&RUN).expect_code(1).expect_output("12#x");
        place.run(&["check", "latest"]).expect_code(1);
    }
}

#[test]
fn the_workload_lasts_until_a_slow_upgrade_has_ended() {
    require!(python);

    let subject = format!("{IDLE}\nupgrade: {{start: [sleep, 601]}}");
    let campaign =
        "phases: {warmup: 1s, faults: 1s}\nfaults: {between: 100ms, kinds: [upgrade: {for: 500ms, gap: 1500ms}]}";
    // The store has a single register, so it cannot show a repair.
    let output = workspace(&subject, campaign).run(&[&RUN[..], &["--set", "cold_keys=0"]].concat());
    output.expect_code(2).expect_output("did not test anti-entropy").expect_output("extended the run by");
    assert!(!output.stdout.contains("the new version was not tested"), "{}", output.stdout);
}

#[test]
fn a_stall_across_the_deadline_extends_it() {
    require!(python);

    for catches_up in [true, false] {
        let place = workspace(IDLE, "phases: {warmup: 1s, converge_within: 2s}");
        let deaf = place.file("deaf", "");
        let child =
            place.hearsay(&RUN).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts");
        wait_for("the end of the workload", || {
            let mut runs = fs::read_dir(place.path().join("store/blame")).ok()?.flatten();
            runs.find(|run| run.path().join("phases.json").exists())
        });

        let pids: Vec<i32> = processes_using_path(place.path()).into_iter().map(|(pid, _)| pid).collect();
        signal("STOP", &pids);
        std::thread::sleep(Duration::from_millis(2_200)); // the case itself
        signal("CONT", &pids);
        if catches_up {
            std::thread::sleep(Duration::from_millis(300)); // the case itself
            fs::remove_file(deaf).expect("the file exists");
        }

        let code = if catches_up { 0 } else { 3 };
        let output = ProcessOutput::from(child.wait_with_output().expect("the program ends"));
        output.expect_code(code).expect_output("the machine was overloaded");
        place.run(&["check", "store/latest"]).expect_code(code);
    }
}

#[test]
fn after_the_deadline_only_a_node_that_responds_is_read_completely() {
    require!(python);

    let final_reads = |hangs: bool| {
        let place = workspace(IDLE, "phases: {warmup: 1s, converge_within: 0s}");
        place.file(if hangs { "hangs" } else { "responds" }, "");
        let timeout = if hangs { "client_timeout=500ms" } else { "client_timeout=20s" };
        place.run(&[&RUN[..], &["--set", "keys=20", "--set", timeout]].concat());

        let case = hearsay::engine::store::load_case(&place.latest()).expect("the run is stored");
        case.history.operations.iter().filter(|operation| operation.f.is_read()).count()
    };
    assert!((2..=4).contains(&final_reads(true)));
    assert!(final_reads(false) >= 10);
}

#[test]
fn a_run_that_an_allowed_exit_ends_early_does_not_pass() {
    require!(python);
    let place = workspace("first_start: [sleep, 600]\nstart: ['false']", "");
    let campaign = "campaign: blame\nsubject: subject.yaml\nworkload: {register: {keys: 1, clients: 1, rate: 50}}\n\
                    phases: {warmup: 2s, faults: 9s}\nfaults: {between: 1s, kinds: [crash: {nodes: one, for: 500ms}]}\n";
    for (expect, code) in
        [("monotonic-reads: holds, restarts: any", 2), ("restarts: any", 2), ("restarts: violated", 0)]
    {
        place.file("campaign.yaml", &format!("{campaign}expect: {{recovery: any, {expect}}}\n"));
        let output = place.run(&RUN);
        assert_eq!(output.expect_code(code).stdout.contains("the run ended after"), code == 2, "{}", output.stdout);
    }
}

#[test]
fn subject_check_accepts_a_read_only_standby_but_needs_one_writable_node() {
    require!(python);
    for (standbys, code) in [("['n1']", 0), ("['n1', 'n2']", 1)] {
        let place = workspace(&format!("{IDLE}\npromises: {{register: linearizable}}"), "");
        let refusal = format!(
            "    if request['op'] == 'write' and request['node'] in {standbys}:\n        \
             print('{{\"fail\": \"read-only\"}}', flush=True)\n        continue\n    if request[\"op\"] == \"write\":"
        );
        place.file("client.py", &CLIENT.replace("    if request[\"op\"] == \"write\":", &refusal));
        place.run(&["subject", "check", "subject.yaml"]).expect_code(code);
    }
}

/// A server that raises the same exception in two places: at a restart, and at its shutdown.
const TWO_CRASHES: &str = r#"import signal, sys
if sys.argv[1] == "again":
    raise KeyError("term")
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
signal.sigwait([signal.SIGTERM])
raise KeyError("term")
"#;

#[test]
fn shrinking_keeps_the_same_crash_whatever_the_report_says() {
    require!(python);

    let place = workspace(
        "first_start: [python3, server.py, first]\nstart: [python3, server.py, again]",
        "phases: {warmup: 1s, faults: 1s, healed: 3s}\n\
         faults: {between: 100ms, kinds: [crash: {nodes: one, for: 100ms, weight: 0}]}",
    );
    place.file("server.py", TWO_CRASHES);
    place.run(&[&RUN[..], &["--set", "expect={restarts: holds}"]].concat()).expect_code(1);

    let run = RunDirectory::open(&place.latest());
    let mut report: RunReport = load_json(&run.verdict()).unwrap().unwrap();
    for judged in &mut report.verdicts {
        judged.verdict.explanation = vec!["Reworded.".to_owned()];
    }
    let crash = choose("the run", &report, &Facts::load(&run, &report).unwrap(), &Default::default()).unwrap();
    assert_eq!(crash.to_string(), "a node died: KeyError at server.py:3");

    let trial = RealProcesses::new(hearsay_tests::program(), 1, 1, None, place.path().to_owned());
    let mut plan = Plan::load(&run.plan()).unwrap();
    assert!(trial.shows(&plan, &crash).is_some(), "{:?}", trial.broken());
    plan.faults.clear();
    assert_eq!((trial.shows(&plan, &crash), trial.broken()), (None, None), "only the other crash remains");
}
