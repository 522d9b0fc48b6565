//! Runs correct and broken subjects that are written in Python.

use std::fs;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::examples::{examples, run_gossip_example};
use hearsay_tests::reports::{assert_page_has, verdict};
use hearsay_tests::require;

#[test]
fn subject_check_reports_errors_in_the_subject_file() {
    require!(python);

    let workdir = examples();
    let checked = workdir.run(&["subject", "check", "python.yaml"]);
    assert_eq!(checked.code, Some(0), "{}{}", checked.stdout, checked.stderr);
    let text = fs::read_to_string(workdir.path().join("python.yaml")).expect("the file was written");
    let cases = [
        ("node.py", "no-such.py", 1, "`start`: n1 exited unexpectedly"),
        ("{program: [python3, client.py]}", "no-such", 64, "unknown client `no-such`"),
        ("python3, node.py", "no-such-program, node.py", 64, "needs the program `no-such-program`"),
        ("{address}\", \"{data}", "{adress}\", \"{data}", 64, "did you mean `{address}`?"),
        ("linearizable", "linearisable", 64, "did you mean `linearizable`?"),
        ("start:", "strat:", 64, "strat"),
    ];
    for (old, new, code, expected) in cases {
        let changed = text.replacen(old, new, 1);
        assert_ne!(changed, text, "{old}");
        workdir.file("changed.yaml", &changed);
        let checked = workdir.run(&["subject", "check", "changed.yaml"]);
        assert_eq!(checked.code, Some(code), "{new}: {}{}", checked.stdout, checked.stderr);
        assert!(checked.stderr.contains(expected), "{new}: {}", checked.stderr);
    }
}

#[test]
fn replicas_must_converge() {
    // Clients that stall skip the writes that need a repair.
    reserve(Load::Heavy);
    require!(python);

    let workload = "register: {keys: 1, key_life: 500ms, clients: 2, rate: 20, mix: {write: 1}, client_timeout: 10s}";
    let (place, correct) = run_gossip_example(workload, "expect: {convergence: holds}", true);
    correct.expect_code(0).expect_output("time until all nodes agree");
    assert!(verdict(&place, "convergence")["evidence"]["converged_after_ms"].is_number());
    assert_page_has(&place, "Keys whose running replicas differ");
    run_gossip_example(workload, "expect: {convergence: holds}", false)
        .1
        .expect_code(3)
        .expect_output("did not converge");
}
