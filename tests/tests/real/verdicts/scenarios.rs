//! Tests scenarios on subjects.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::scenarios::{gossip, run};
use hearsay_tests::{TestDirectory, require, skip};

#[test]
fn a_corrupt_reply_fails_a_scenario_without_models() {
    let place = TestDirectory::new();
    place.file("client.sh", r#"while read -r line; do case $line in *'"x"'*) echo '{"corrupt": "5x"}';; *) echo '{"ok": null}';; esac; done"#);
    place.file("subject.yaml", "subject: idle\nstart: [sleep, 600]\nclient: {program: [sh, client.sh]}\n");
    run(&place, "read: x", "subject: subject.yaml\nexpect: {steps: holds}", "")
        .expect_code(1)
        .expect_output("n1 sent a corrupt reply");
}

/// A node that writes with `O_SYNC` when the file `go` appears, and exits if it finds an empty log at a later start.
const SYNCHRONOUS_WRITER: &str = r#"
import os, sys, time
log = sys.argv[1] + "/log"
if os.path.exists(log):
    assert open(log).read(), "the log is empty"
else:
    file = os.open(log, os.O_WRONLY | os.O_CREAT | (os.O_SYNC if sys.argv[2] == "sync" else 0))
    os.fsync(file)
    os.fsync(os.open(sys.argv[1], os.O_RDONLY))
    for _ in range(6000):
        if os.path.exists(sys.argv[3]):
            os.write(file, b"entry")
            break
        time.sleep(0.01)  # // the case itself
time.sleep(600)  # // the case itself
"#;

#[test]
fn a_crash_does_not_separate_a_synchronous_write_from_its_sync() {
    require!(python, fuse);
    for (mode, restarts) in [("sync", "holds"), ("buffered", "violated")] {
        let place = TestDirectory::new();
        let script = place.file("node.py", SYNCHRONOUS_WRITER);
        let go = place.path().join("go");
        let start = format!("[python3, {script:?}, '{{data}}', {mode}, {go:?}]");
        place.file("client.sh", r#"while read -r line; do echo '{"ok": null}'; done"#);
        let client = "{program: [sh, client.sh]}";
        place.file("subject.yaml", &format!("subject: writer\nnodes: 1\nstart: {start}\nclient: {client}\n"));
        let steps = "run: {command: 'test -e {data}/log', within: 60s} ; \
                     concurrently: [run: touch go, crash: {target: n1, when: {after: write, path: log, within: 60s}}] ; \
                     heal ; power-cut: {target: n1, torn: false, for: 100ms} ; \
                     run: {command: 'test -s {data}/log', within: 60s} ; wait: 1s";
        run(&place, steps, &format!("subject: subject.yaml\nexpect: {{restarts: {restarts}}}"), "").expect_code(0);
    }
}

#[test]
fn steps_find_the_leader_and_its_successor() {
    if !skip::require_tool("etcd", "etcd-server") {
        return;
    }
    reserve(Load::Medium);
    let place = TestDirectory::new();
    let steps = |level: &str| {
        format!(
            "write: {{key: x, value: 1, via: leader}} ; partition: {{target: leader, as: old}} ; \
             wait: {{log: 'became leader'}} ; write: {{key: x, value: 2, via: leader}} ; \
             read: {{key: x, via: old, level: {level}, outcome: any}}"
        )
    };
    let rest = "subject: etcd\nworkload: {register: {client_timeout: 5s}}\nexpect: {linearizable: holds}";
    run(&place, &steps("one"), rest, "").expect_code(1).expect_output("returned 1");
    run(&place, &steps("quorum"), rest, "").expect_code(0);
}

#[test]
fn openldap_diverges_after_a_crossed_delete_unless_it_keeps_the_entry() {
    if !skip::require_tool("/usr/sbin/slapd", "slapd") {
        return;
    }
    reserve(Load::Medium);
    let place = TestDirectory::new();
    let run = |name: &str| place.run_line(&format!("run {name} --set slapd=/usr/sbin/slapd"));
    run("openldap-crossed-delete").expect_code(0).expect_output("n1 has 2, n2 has no value, n3 has no value");
    run("openldap-crossed-clear").expect_code(0);
}

#[test]
fn the_keys_of_a_subject_are_tried_first() {
    require!(python);
    reserve(Load::Heavy);
    let place = TestDirectory::new();
    let workload = "workload: {register: {keys: 3, key_life: 500ms, clients: 2, rate: 20, client_timeout: 10s}}";
    let faults = "faults: {between: 300ms, kinds: [partition: {shapes: [isolate-one], for: 2s}]}";
    let campaign = gossip(false).replace("phases: {", "phases: {warmup: 700ms, faults: 2900ms, ");
    place.file("c.yaml", &format!("campaign: c\n{campaign}{workload}\n{faults}\nexpect: {{convergence: holds}}\n"));
    place.run_line("run c.yaml --seed 1").expect_code(3);

    let shrunk = place.run_line("shrink store/latest --jobs 5 --json").expect_code(0).json();
    let scenario = &shrunk["scenario"];
    assert_eq!((&shrunk["after"]["keys"], &scenario["runs"]), (&1.into(), &5.into()), "{shrunk}");
    assert!(scenario["steps"].as_u64() <= Some(6) && scenario["reproduced"].as_u64() >= Some(3), "{shrunk}");
}
