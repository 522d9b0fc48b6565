//! A subject is not blamed for the way in which Hearsay starts and stops its nodes.

use std::fs;
use std::process::Command;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::examples::examples;
use hearsay_tests::{ProcessOutput, TestDirectory, report_skipped, require};

/// Keeps its data in `/tmp`, and saves it a while after SIGTERM.
const SAVES_AT_STOP: &str = r#"
import os, shutil, signal, tempfile, threading
data, sys.argv[2] = sys.argv[2], tempfile.mkdtemp()
def save(*_):
    lock.acquire()
    threading.Event().wait(float(os.environ["DELAY"]))
    shutil.copy(path, data)
    os._exit(0)
signal.signal(signal.SIGTERM, save)
"#;

/// Returns a directory with a subject whose server first runs the Python code `prelude`.
fn workspace(prelude: &str, keys: &str) -> TestDirectory {
    let place = examples();
    place.file("server.py", &format!("import os, sys\n{prelude}\nexec(open('node.py').read())"));

    let start = if keys.starts_with("start:") { "" } else { "start: [python3, server.py, '{address}', '{data}']\n" };
    let nodes = if keys.contains("roles:") { "" } else { "nodes: 1\n" };
    let common = "subject: db\nready: {tcp: '{address}:7000'}\nclient: {program: [python3, client.py]}\n\
                  promises: {register: linearizable}\n";
    place.file("subject.yaml", &format!("{common}{nodes}{start}{keys}\n"));
    place
}

fn check(place: &TestDirectory) -> ProcessOutput {
    place.run(&["subject", "check", "subject.yaml", "--wait", "60s"])
}

fn run(place: &TestDirectory, fault: &str) -> ProcessOutput {
    let campaign = format!(
        "campaign: launch\nsubject: subject.yaml\n\
         workload: {{register: {{keys: 9, clients: 2, rate: 100, mix: {{read: 3, write: 1}}}}}}\n\
         phases: {{warmup: 1s, faults: 2s, healed: 2s, converge_within: 2s}}\n\
         faults: {{between: 100ms, kinds: [{fault}]}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place.run(&["run", "campaign.yaml", "--seed", "1"])
}

#[test]
fn an_exit_before_the_workload_is_an_error_of_the_setup() {
    require!(python);

    for (prelude, keys, code, text) in [
        (
            "",
            "prepare: [['true'], [sh, -c, 'echo FATAL; exit 3']]\nforbidden_logs: [FATAL]",
            70,
            "command 2 of `prepare`",
        ),
        ("", "start: ['{data}/missing']\nprepare: [['true']]", 70, "cannot run"),
        ("sys.exit(127)", "prepare: [['true']]", 70, "exited unexpectedly"),
    ] {
        run(&workspace(prelude, keys), "crash: {nodes: one, for: 300ms}").expect_code(code).expect_output(text);
    }
}

#[test]
fn prepared_files_are_durable_but_those_of_the_server_are_not() {
    require!(python, fuse);

    let prelude = "id = sys.argv[2] + '/id'\nos.path.exists(id) or open(id, 'w').write('1')\nassert open(id).read()";

    for (keys, code) in [("prepare: [[sh, -c, 'echo 1 >{data}/id']]", 0), ("prepare: [['true']]", 1)] {
        run(&workspace(prelude, keys), "power-cut: {nodes: one, for: 300ms, torn: false, weight: 0}").expect_code(code);
    }
}

#[test]
fn variables_reach_the_server_unchanged() {
    require!(python);

    let prelude = "assert (os.environ['a.b'], os.environ['IFS'], os.getuid()) == ('c=d', 'x', 65534)\n\
                   assert not any(name.startswith('HEARSAY_LAUNCHER') for name in os.environ)";
    check(&workspace(prelude, "environment: {a.b: c=d, IFS: x}\nprepare: [['true']]\nnot_root: true")).expect_code(0);
}

#[test]
fn a_readiness_check_connects_to_the_node_that_it_names() {
    require!(python);

    let roles = "roles: {main: {}, witness: {clients: false, start: [sleep, '600'], ready: {tcp: '{first}:7000'}}}";
    check(&workspace("", roles)).expect_code(0);

    let place = workspace("", &roles.replace("{first}", "{address}"));
    place.run(&["subject", "check", "subject.yaml", "--wait", "1s"]).expect_code(1);
}

#[test]
fn a_shutdown_may_last_until_the_stop_timeout() {
    require!(python);

    // The stop signal ends the wrapper at once.
    let subject = "start: [sh, -c, 'python3 server.py {address} {data}; exit']\n\
                   upgrade: {start: [python3, node.py, '{address}', '{data}']}";

    let patient = workspace(SAVES_AT_STOP, &format!("{subject}\nenvironment: {{DELAY: 0.3}}"));
    run(&patient, "upgrade: {for: 1s}").expect_code(0);

    let hasty = workspace(SAVES_AT_STOP, &format!("{subject}\nenvironment: {{DELAY: 600}}\nstop_timeout: 1s"));
    run(&hasty, "upgrade: {for: 1s}").expect_code(2).expect_output("raise `stop_timeout`");
}

#[test]
fn signals_do_not_interrupt_syncfs() {
    require!(python, fuse);
    reserve(Load::Medium);

    if !cfg!(all(target_arch = "x86_64", target_env = "gnu")) {
        return report_skipped("only glibc on x86-64 is protected from signals");
    }
    let prelude = "import ctypes, signal\nlibc, file = ctypes.CDLL(None, use_errno=True), os.open(sys.argv[2], 0)\n\
                   mask = lambda: signal.pthread_sigmask(signal.SIG_BLOCK, [])\nbefore = mask()\n\
                   signal.signal(signal.SIGALRM, lambda *_: None)\nsignal.setitimer(0, 0.0002, 0.0002)\n\
                   results = {libc.syncfs(file) | libc.sync() | libc.syscall(306, file) for _ in range(200)}\n\
                   assert libc.syscall(39) == os.getpid()\nsignal.setitimer(0, 0)\n\
                   print(results, libc.syncfs(999), ctypes.get_errno(), mask() == before, file=open('results', 'w'))";
    let place = workspace(prelude, "");

    check(&place).expect_code(0);
    assert_eq!(fs::read_to_string(place.path().join("results")).expect("the server wrote the file"), "{0} -1 9 True\n");
}

#[test]
fn a_static_program_is_not_blamed_for_an_interrupted_syncfs() {
    require!(python, fuse);
    reserve(Load::Medium);

    let place = workspace("", "start: [./server]");
    let source = "#define _GNU_SOURCE\n#include <signal.h>\n#include <unistd.h>\nstatic void tick(int signal) {}\n\
                  int main(void) { sigaction(SIGALRM, &(struct sigaction){.sa_handler = tick}, 0); ualarm(50, 50);\n\
                  for (int i = 0; i < 1000000 && syncfs(1) == 0; i++) {} return 1; }";
    place.file("server.c", source);
    let compiled = Command::new("cc").args(["-static", "-o", "server", "server.c"]).current_dir(place.path()).status();
    if !compiled.is_ok_and(|status| status.success()) {
        return report_skipped("`cc` cannot link a static program");
    }

    run(&place, "crash: {nodes: one, for: 300ms}").expect_code(2).expect_output("a signal interrupted");
}

#[test]
fn a_failed_migration_is_not_a_violation() {
    require!(python);

    let place = workspace("", "upgrade: {before: [['false']], start: [python3, node.py, '{address}', '{data}']}");
    run(&place, "upgrade: {for: 1s}").expect_code(70).expect_output("before`");
}

#[test]
fn a_disk_fault_allows_an_abort_but_no_segmentation_fault() {
    require!(python, fuse);

    for (signal, code) in [("SIGABRT", 0), ("SIGSEGV", 1)] {
        let prelude = format!(
            "import signal\ndef fsync(file, real=os.fsync):\n try: real(file)\n \
             except OSError: signal.raise_signal(signal.{signal})\nos.fsync = fsync"
        );
        run(&workspace(&prelude, ""), "failing-disk: {nodes: one, for: 1s}").expect_code(code);
    }
}
