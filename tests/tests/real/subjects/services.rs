//! Host names, start order, jobs and restart policies of roles.

use std::fs;

use hearsay_tests::examples::examples;
use hearsay_tests::{ProcessOutput, TestDirectory, require};

/// A worker that fails as soon as it cannot reach the database.
const NEEDS_DB: &str = "while : </dev/tcp/db/7000; do touch /tmp/up; sleep 0.05; done; exit 3";
const OUTAGE: &str = "faults: {between: 100ms, kinds: [crash: {target: db, nodes: one, for: 1s, weight: 0}]}";

/// Returns a directory with a subject that has `roles`, followed by the role `db`.
fn workspace(roles: &str) -> TestDirectory {
    let place = examples();
    let subject = format!(
        "subject: services\nclient: {{program: [python3, client.py]}}\npromises: {{register: linearizable}}\n\
         roles:\n  {roles}\n  \
         db: {{start: [python3, node.py, '{{address}}', '{{data}}'], ready: {{tcp: '{{address}}:7000'}}}}\n"
    );
    place.file("subject.yaml", &subject);
    place
}

/// Returns a subject whose node n1 runs a script. It is ready while `/tmp/up` exists.
fn with_worker(script: &str) -> TestDirectory {
    workspace(&format!(
        "worker: {{clients: false, restart: on-failure, depends_on: [db], health_check: [test, -e, /tmp/up], \
         start: [bash, -c, 'rm -f /tmp/up; {script}']}}"
    ))
}

fn run(place: &TestDirectory, faults: &str) -> ProcessOutput {
    let phases = if faults.is_empty() { "warmup: 60s" } else { "warmup: 1s, faults: 3s, healed: 1s" };
    let campaign = format!(
        "campaign: services\nsubject: subject.yaml\nworkload: {{register: {{keys: 2, clients: 2, rate: 50}}}}\n\
         phases: {{{phases}}}\n{faults}\n"
    );
    place.file("campaign.yaml", &campaign);
    place.run(&["run", "campaign.yaml", "--seed", "1"])
}

#[test]
fn roles_start_in_order_and_find_each_other_by_name() {
    require!(python);

    let place = workspace(
        "migrate: {job: true, depends_on: [db], start: [bash, -c, ': </dev/tcp/db-1/7000 && echo {members} >schema']}\n  \
         web: {nodes: 2, clients: false, hostnames: [My_Web.local], start: [sleep, infinity]}\n  \
         last: {clients: false, hostname: box, stop_signal: SIGINT, depends_on: {migrate: completed, web: started}, \
         health_check: [grep, box, /tmp/name], \
         start: [sh, -ec, 'cat schema; getent hosts my_web.local box; uname -n >/tmp/name; exec sleep infinity']}",
    );
    run(&place, "faults: {between: 100ms, kinds: [leave: {nodes: all, for: 200ms, weight: 0}]}").expect_code(0);

    let read = |name: &str| fs::read_to_string(place.latest().join(name)).expect("the file exists");
    let log = read("logs/n3.log").split_whitespace().collect::<Vec<_>>().join(" ");
    let expected =
        "10.66.0.1,10.66.0.2,10.66.0.3,10.66.0.4 10.66.0.1 my_web.local 10.66.0.2 my_web.local 10.66.0.3 box";
    assert!(log.starts_with(expected), "{log}");
    assert!(read("faults.jsonl").contains("SIGINT") && !read("faults.jsonl").contains("n5"));

    assert!(["report.txt", "report.html"].iter().all(|name| read(name).contains("n1 n2 (web) n3 (last) n4 (db)")));
    let logs = place.run(&["logs", "latest", "--node", "last", "--no-faults"]);
    assert!(logs.expect_output("box").stdout.lines().all(|line| line.contains(" n3 (last) ")), "{}", logs.stdout);
}

#[test]
fn a_failed_job_and_invalid_roles_are_reported() {
    require!(python);

    for (keys, text) in [
        ("job: true", "the job `a` on n2 failed (exit status: 1)"),
        ("depends_on: [a]", "has a cycle: a -> a"),
        ("depends_on: [bd]", "names `bd`, which is not a role"),
        ("depends_on: {db: completed}", "is not a job"),
        ("depends_on: {db: healthy}", "started, ready or completed"),
        ("job: true, restart: always", "has no effect on the job"),
        ("restart: no, nodes: 2, hostname: b", "cannot share one `hostname`"),
        ("hostnames: [n2]", "is reserved"),
        ("volumes: [/data]", "needs an image"),
        ("image: 'oci:none', command: [b]", "both `command` and `start`"),
        ("image: 'oci:none', mounts: {/a/../b: c}", "invalid path"),
        ("image: 'oci:none', read_only: [/a]", "mounts nothing there"),
        ("image: 'oci:none', shared_mounts: [/a]", "but not in `mounts`"),
        ("image: 'oci:none', shared_volumes: {/a: ../b}", "invalid volume"),
        ("image: 'oci:none', volumes: [/a], tmpfs: [/a]", "in both `volumes` and `tmpfs`"),
    ] {
        let place = workspace(&format!("a: {{start: ['false'], {keys}}}"));
        place.run(&["subject", "check", "subject.yaml"]).expect_output(text);
    }
}

#[test]
fn a_node_may_exit_during_an_outage_and_its_restarts_are_reported() {
    require!(python);

    run(&with_worker(NEEDS_DB), OUTAGE)
        .expect_code(0)
        .expect_output("n1 (worker) was restarted")
        .expect_output("with exit status: 3");
}

#[test]
fn faults_hold_a_node_that_is_between_restarts() {
    require!(python);

    // A heal fails if its node is already running. Each fault outlasts the longest delay of a restart.
    let script = "hearsay fault crash db; for kind in crash pause leave; do \
                  timeout 60 sh -c 'until hearsay fault list | grep -q restarting; do :; done'; \
                  hearsay fault $kind worker; sleep 1.2; id=$((${id:-1} + 1)); hearsay fault heal f$id; done; \
                  hearsay fault heal";
    let output = with_worker(NEEDS_DB).run(&["shell", "subject.yaml", "--", "sh", "-ec", script]);
    output.expect_code(0).expect_output("was restarted");
}

#[test]
fn a_restart_policy_does_not_hide_a_fatal_signal() {
    require!(python);

    let place = with_worker(&NEEDS_DB.replace("exit 3", "kill -SEGV $$"));
    run(&place, OUTAGE).expect_code(1).expect_output("does not cover a fatal signal");
}

#[test]
fn a_restart_policy_covers_a_panic_only_if_the_campaign_allows_it() {
    require!(python);

    let place = with_worker(&NEEDS_DB.replace("exit 3", "exit 101"));
    run(&place, OUTAGE).expect_code(2).expect_output("with a panic");
    run(&place, &format!("{OUTAGE}\nexpect: {{restarts: any}}")).expect_code(0);
}

#[test]
fn a_restart_policy_does_not_hide_an_exit_without_a_fault() {
    require!(python);

    let place =
        with_worker("touch /tmp/up; until test -e store/services/2*/history.jsonl; do sleep 0.05; done; exit 3");
    run(&place, "").expect_code(1).expect_output("does not cover an exit before the first fault");
}

#[test]
fn a_node_that_keeps_exiting_after_the_faults_does_not_pass() {
    require!(python);

    let script =
        format!("if test -e /tmp/again; then touch /tmp/up; sleep 1; exit 4; fi; touch /tmp/again; {NEEDS_DB}");
    run(&with_worker(&script), OUTAGE).expect_code(1).expect_output("after all faults were healed");
}
