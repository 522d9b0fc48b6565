//! Lost replies, reset connections, and the targets of network faults.

use std::collections::BTreeSet;

use hearsay::campaign::load;
use hearsay::plan::{Plan, make_plan};
use hearsay_tests::{TestDirectory, require, small_campaign};

const ROLES: &str = "leader: [echo, n1]\nroles: {db: {nodes: 2, clients: false}, app: {nodes: 2}}";

/// Writes a subject with the additional `keys`, and a campaign with the given faults.
fn workspace(keys: &str, kinds: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("counter.py", include_str!("connection_faults.py"));
    let subject = "subject: counter\nparameters: {mode: naive}\nstart: [python3, counter.py, serve, '{mode}']\n\
                   ready: {tcp: '{address}:7000'}\nclient: {program: [python3, counter.py, client]}\n";
    place.file("subject.yaml", &format!("{subject}{keys}\n"));

    let campaign = format!(
        "campaign: retries\nsubject: subject.yaml\n\
         workload: {{counter: {{keys: 1, clients: 4, rate: 100, client_timeout: 30s}}}}\n\
         phases: {{warmup: 1s, faults: 3s, healed: 1s}}\nfaults: {{between: 100ms, kinds: [{kinds}]}}\n\
         expect: {{counter: holds}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place
}

/// Returns the distinct targets of the faults of many plans.
fn planned_targets(keys: &str, kinds: &str) -> Result<String, String> {
    let place = workspace(keys, kinds);
    let campaign = load(&place.path().join("campaign.yaml").to_string_lossy()).map_err(|error| error.to_string())?;

    let mut targets = BTreeSet::new();
    for plan in (0..20).map(|seed| make_plan(&campaign, seed)) {
        assert_eq!(Plan::from_yaml("plan.yaml".as_ref(), &plan.to_yaml()).expect("the plan loads").faults, plan.faults);
        targets.extend(plan.faults.iter().map(|planned| hearsay::engine::timeline::targets(&planned.fault)));
    }
    Ok(Vec::from_iter(targets).join("; "))
}

#[test]
fn requests_are_executed_but_their_replies_never_arrive() {
    require!(python, tun);

    let place = workspace("nodes: 1", "lost-replies: {}");
    let output = place.run(&["shell", "campaign.yaml", "--", "python3", "counter.py", "observe"]);
    output.expect_code(0).expect_output("1 of 1 replies were lost, and 2").expect_output("2 of 2 replies were lost");
}

#[test]
fn retries_without_idempotency_are_found() {
    require!(python, tun);

    for kind in ["lost-replies: {}", "connection-reset: {}"] {
        workspace("nodes: 1", kind).run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(1);
    }
}

#[test]
fn idempotent_retries_pass_even_if_a_link_is_idle() {
    require!(python, tun);

    // The client calls only n1, so only the readiness checks connect to n2.
    let kinds = "lost-replies: {target: n1, for: 1s, weight: 0}, lost-replies: {target: n2, for: 1s, weight: 0}";
    let place = workspace("nodes: 2", kinds);
    let output =
        place.run(&["run", "campaign.yaml", "--seed", "1", "--set", "mode=idempotent", "--set", "phases.faults=5s"]);
    output.expect_code(0).expect_output("replies lost").expect_output("affected no connection on n2 > clients");

    let only_idle = workspace(
        "nodes: 2",
        "connection-reset: {target: n2, for: 500ms, weight: 0}, pause: {nodes: one, for: 200ms, weight: 0}",
    );
    only_idle
        .run(&["run", "campaign.yaml", "--set", "mode=idempotent"])
        .expect_code(2)
        .expect_output("affected no connection");
}

#[test]
fn a_fault_is_repeated_for_a_service_that_starts_to_call_late() {
    require!(python, tun);

    // The worker is ready at once, but it calls only after the planned fault has been healed.
    let worker = "until grep -rqs --include faults.jsonl -w heal .; do sleep 0.1; done\n\
        for _ in $(seq 9999); do\n\
          (exec 3<>/dev/tcp/n1/80; printf 'GET / HTTP/1.0\\n\\n' >&3; cat <&3 >/dev/null) || touch $1; sleep 0.1\n\
        done";
    for (mark, code) in [("lost", 1), ("retried", 0)] {
        let place = TestDirectory::new();
        place.file("worker.sh", worker);
        let subject = format!(
            "subject: shop\nroles:\n  db: {{nodes: 1, start: [python3, -m, http.server, '80'], ready: {{tcp: 'n1:80'}}}}\n  \
             worker: {{nodes: 1, clients: false, start: [bash, worker.sh, {mark}], ready: {{run: ['true']}}}}\n"
        );
        place.file("subject.yaml", &subject);
        place.file(
            "campaign.yaml",
            "campaign: shop\nsubject: subject.yaml\nworkload: {command: {check: [test, '!', -e, lost]}}\n\
             phases: {warmup: 100ms, faults: 2s, healed: 1s}\nfaults:\n  between: 100ms\n  \
             kinds: [connection-reset: {target: db, from: worker, replies: 100%, for: 1s, weight: 0}]\n",
        );
        place.run(&["run", "campaign.yaml"]).expect_code(code).expect_output("repeated");
    }
}

#[test]
fn an_optional_drop_may_find_nothing_if_the_callers_connect_for_each_request() {
    require!(python, tun);

    let place = workspace(
        "nodes: 1",
        "connection-reset: {for: 1s, replies: 75%, weight: 0}, connection-drop: {for: 200ms, weight: 0}",
    );
    // At this rate, a connection is rarely open.
    let settings = ["--set", "mode=idempotent", "--set", "rate=20", "--set", "faults.optional=connection-drop"];
    place.run(&[&["run", "campaign.yaml", "--seed", "1"], &settings[..]].concat()).expect_code(0);
}

#[test]
fn network_faults_stay_within_their_targets() {
    hearsay_tests::run_as_computation();
    for (kind, expected) in [
        ("lost-replies: {}", "n3 n4 > clients"),
        ("lost-replies: {from: app}", "n1 n2 > n3 n4"),
        ("lost-replies: {target: leader, from: app}", "n1 > n3 n4; n2 > n3 n4"),
        ("connection-reset: {target: db, from: db, nodes: one}", "n1 > n2; n2 > n1"),
        ("partition: {shapes: clients, for: 1s}", "n3 | clients; n4 | clients"),
        ("partition: {shapes: clients, target: app, for: 1s}", "n3 | clients; n4 | clients"),
        ("partition: {shapes: clients, target: [db, n4], for: 1s}", "n4 | clients"),
        ("partition: {target: 'n1,n3', for: 1s}", "n1 n3 | n2 n4"),
        ("partition: {shapes: one-way, target: db, for: 1s}", "n1 n2 > n3 n4"),
        ("links: {between: clients, target: app, loss: 1%, for: 1s}", "n3 n4 | clients"),
        ("crash: {target: all, nodes: all, for: 1s}", "n1 n2 n3 n4"),
    ] {
        assert_eq!(planned_targets(ROLES, kind).as_deref(), Ok(expected), "{kind}");
    }

    let alone = planned_targets("nodes: 1", "partition: {shapes: clients, target: n1, for: 1s}");
    assert_eq!(alone.as_deref(), Ok("n1 | clients"));
}

#[test]
fn impossible_targets_are_explained() {
    for (kind, expected) in [
        ("lost-replies: {target: db}", "serves no clients"),
        ("lost-replies: {from: apq}", "did you mean `app`?"),
        ("lost-replies: {from: leader}", "`from` cannot be `leader`"),
        ("lost-replies: {from: [clients, app]}", "with other callers"),
        ("lost-replies: {target: db, from: n1}", "the only caller"),
        ("lost-replies: {nodes: 3}", "too few"),
        ("lost-replies: {replies: 0%}", "from 1% to 100%"),
        ("partition: {target: all, for: 1s}", "no node on its other side"),
        ("partition: {for: 1s}", "missing key `shapes`"),
        ("crash: {target: [leader, n1], nodes: one, for: 1s}", "its own entry"),
    ] {
        let error = planned_targets(ROLES, kind).expect_err(kind);
        assert!(error.contains(expected), "{kind}: {error}");
    }

    let place = TestDirectory::new();
    place.file("node.yaml", &small_campaign("  between: 1s\n  kinds: [lost-replies: {}]", "{faults: 5s}"));
    place.run(&["run", "node.yaml", "--sim"]).expect_code(64).expect_output("uses QUIC");
}
