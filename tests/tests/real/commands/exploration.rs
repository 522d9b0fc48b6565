//! Triggers and `hearsay explore`, on real processes.

use std::fs;

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::examples::examples;
use hearsay_tests::{TestDirectory, require};
use serde_json::Value;

/// Rewrites a file in place at every start, and cannot start if that file is empty.
const START: &str = r#"
if [ -e $2/epoch ] && [ ! -s $2/epoch ]; then echo "fatal: epoch is empty"; kill -ABRT $$; fi
echo 1 > $2/epoch
echo "saved the <epoch>"
for number in 1 2 3; do echo $number >> $2/starts || echo "lost $number"; done
exec python3 node.py $1 $2
"#;

fn workspace(kinds: &str) -> TestDirectory {
    let place = examples();
    place.file("start.sh", START);
    place.file(
        "subject.yaml",
        "subject: db\nnodes: 1\nstart: [sh, start.sh, '{address}', '{data}']\nready: {tcp: '{address}:7000'}\n\
         client: {program: [python3, client.py]}\npromises: {register: linearizable}\n",
    );
    let campaign = "campaign: aimed\nsubject: subject.yaml\nworkload: {register: {keys: 2, clients: 2, rate: 40}}\n\
                    phases: {warmup: 1s, faults: 12s, healed: 1s}\n";
    place.file("campaign.yaml", &format!("{campaign}faults: {{between: 500ms, kinds: [{kinds}]}}\n"));
    place
}

#[test]
fn faults_take_effect_at_their_events_and_an_unfired_trigger_is_untested() {
    require!(python, fuse);

    let kinds = [
        ("crash", "after: write, path: epoch, provoke: restart"),
        ("full-disk", "before: write, path: starts, occurrence: 2, provoke: restart"),
        ("pause", "log: saved the, provoke: restart"),
        ("crash", "before: rename, within: 50ms"),
    ];
    let kinds = kinds.map(|(kind, when)| format!("{kind}: {{nodes: one, for: 500ms, weight: 0, when: {{{when}}}}}"));
    let place = workspace(&kinds.join(", "));

    place
        .run(&["run", "campaign.yaml", "--seed", "1"])
        .expect_code(2)
        .expect_output("triggered on n1 right after the write of `epoch`; killed")
        .expect_output("the write of `starts`; the operation failed with ENOSPC")
        .expect_output("triggered on n1 at the log line `saved the <epoch>`; paused")
        .expect_output("was untested: its trigger (before the rename of any file) did not fire");

    let facts = std::fs::read(place.latest().join("facts.json")).unwrap();
    assert!(!serde_json::from_slice::<hearsay::engine::facts::Facts>(&facts).unwrap().unfired_triggers.is_empty());

    let log = fs::read_to_string(place.latest().join("logs/n1.log")).unwrap();
    assert_eq!(Vec::from_iter(log.lines().filter(|line| line.starts_with("lost"))), ["lost 2"], "{log}");
}

#[test]
fn the_search_finds_a_crash_between_two_operations() {
    require!(python, fuse);
    reserve(Load::Medium);

    let place = workspace("crash: {nodes: one, for: 100ms}");
    let read = |name: &str| fs::read_to_string(place.path().join(name)).unwrap();

    let command = "explore campaign.yaml --for 3m --stop-after 1 --seed 1 --json --junit junit.xml --known known.json";
    let output = place.run(&Vec::from_iter(command.split(' ')));
    let summary: Value = serde_json::from_str(&output.expect_code(1).stdout).unwrap();

    let sentence = "n1 does not start after a crash between the truncation and the write of `epoch` during a restart";
    let [finding] = &summary["findings"].as_array().unwrap()[..] else { panic!("{summary:#}") };
    assert_eq!(finding["sentence"], sentence);
    assert!(read("junit.xml").contains(sentence) && read("known.json").contains("fatal epoch is empty"));
    assert!(read("store/explore-aimed.html").contains("<b>failed</b>"));

    let replay = Vec::from_iter(finding["replay"].as_str().unwrap().split(' ').skip(1));
    place.run(&replay).expect_code(1).expect_output("fatal: epoch is empty");
}

#[test]
fn the_search_finds_a_crash_during_a_maintenance_command() {
    require!(python, fuse);
    reserve(Load::Medium);

    let place = workspace("crash: {nodes: one, for: 100ms}, custom: {name: rewrite, for: 200ms}");
    // The node rewrites its file on request, and cannot start if the file is empty.
    place.file(
        "start.sh",
        r#"
if [ -e $2/table ] && [ ! -s $2/table ]; then echo "fatal: table is empty"; kill -ABRT $$; fi
python3 -c '
import socket, sys
server = socket.create_server((sys.argv[1], 7001))
for _ in range(1000):
    with server.accept()[0], open(sys.argv[2] + "/table", "w") as table:
        table.write("rows")
' $1 $2 &
exec python3 node.py $1 $2
"#,
    );
    place.file("rewrite.py", "import socket, sys\nsocket.create_connection((sys.argv[1], 7001), 5).recv(1)\n");
    let subject = fs::read_to_string(place.path().join("subject.yaml")).unwrap();
    let faults = "faults: {rewrite: {inject: [python3, rewrite.py, '{address}'], purpose: maintenance}}\n";
    place.file("subject.yaml", &(subject + faults));

    let output = place.run(&["explore", "campaign.yaml", "--for", "4m", "--stop-after", "1", "--seed", "1", "--json"]);
    let summary: Value = serde_json::from_str(&output.expect_code(1).stdout).unwrap();
    let sentence = summary["findings"][0]["sentence"].as_str().unwrap();
    assert!(sentence.starts_with("n1 does not start after a crash"), "{summary:#}");
    assert!(sentence.ends_with("`table` during the command `rewrite`"), "{summary:#}");
}

#[test]
fn a_round_of_bare_quorums_crashes_a_node_in_the_middle_of_its_recovery() {
    require!(python, fuse);

    let place = workspace("");
    place.file(
        "campaign.yaml",
        "campaign: rounds\nsubject: subject.yaml\ncluster: {nodes: 3}\nworkload: {register: {keys: 2, clients: 2, rate: 40}}\n\
         phases: {warmup: 1s, faults: 6s, healed: 1s}\nexpect: {linearizable: any}\n\
         faults: {between: 500ms, bare_quorums: 1, kinds: [crash: {nodes: one, for: 100ms, weight: 0}]}\n",
    );
    let campaign = hearsay::campaign::load(&place.path().join("campaign.yaml").to_string_lossy()).unwrap();
    let hits_truncation = |seed: &u64| {
        let plan = hearsay::plan::make_plan(&campaign, *seed);
        plan.bare_quorums.contains("q1-first") && plan.triggers["q1"].event.to_string().contains("truncation")
    };
    let seed = (1..500).find(hits_truncation).expect("some seed has this event").to_string();
    let run = || place.run(&["run", "campaign.yaml", "--seed", &seed]);

    run().expect_code(1).expect_output("fatal: epoch is empty");
    place.file("start.sh", &START.replace("echo 1 > $2/epoch", "echo 1 > $2/new; mv $2/new $2/epoch"));
    run().expect_code(0);
}

/// Rewrites its list of the members in place when another node announces itself, and cannot start if that list is empty.
const MEMBER: &str = r#"
import os, runpy, socket, sys, threading
address, data, *members = sys.argv[1:]
path = data + "/members"
if os.path.exists(path) and not os.path.getsize(path):
    sys.exit("fatal: the list of members is empty")
def listen(server):
    while True:
        server.accept()[0].close()
        with open(path, "w") as file:
            file.write("more")
threading.Thread(target=listen, args=[socket.create_server((address, 7001))], daemon=True).start()
for member in ",".join(members).split(","):
    if member not in ("", address):
        socket.socket().connect_ex((member, 7001))
runpy.run_path("node.py")
"#;

#[test]
fn the_search_crashes_a_member_while_another_node_joins() {
    require!(python, fuse);
    reserve(Load::Medium);

    let place = examples();
    place.file("member.py", MEMBER);
    place.file(
        "subject.yaml",
        "subject: db\nnodes: 2\nstart: [python3, -S, member.py, '{address}', '{data}']\n\
         rejoin: {start: [python3, -S, member.py, '{address}', '{data}', '{addresses}']}\n\
         ready: {tcp: '{address}:7000'}\nclient: {program: [python3, client.py]}\n",
    );
    place.file(
        "campaign.yaml",
        "campaign: joins\nsubject: subject.yaml\nworkload: {register: {keys: 2, clients: 2, rate: 40}}\n\
         phases: {warmup: 1s, faults: 12s, healed: 1s}\nexpect: {linearizable: any}\n\
         faults: {between: 200ms, spares: 1, kinds: [crash: {nodes: one, for: 100ms}, join: {for: 1s}]}\n",
    );
    place
        .run(&["explore", "campaign.yaml", "--for", "5m", "--stop-after", "1", "--seed", "1"])
        .expect_code(1)
        .expect_output("the write of `members` during a `join`");
}
