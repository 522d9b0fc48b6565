//! The optional parts of a register client: deletes and versions.

use hearsay_tests::{ProcessOutput, TestDirectory, require};

/// A client that stores each register in a file. Its arguments are its reaction to a delete, and its `version`.
const CLIENT: &str = r#"
import json, os, sys
for line in sys.stdin:
    request = json.loads(line)
    path, op = "register-" + request["key"], request["op"] if request["op"] in ("read", "write") else sys.argv[1]
    answer = {"ok": None, "version": json.loads(sys.argv[2])}
    if op in ("write", "erase"):
        with open(path, "w") as file:
            file.write(str(request["value"]) if op == "write" else "")
    elif op == "read":
        text = open(path).read() if os.path.exists(path) else ""
        answer["ok"] = int(text) if text.isdigit() else text or None
    elif op == "exit":
        sys.exit(1)
    elif op != "lose":
        answer = {"fail": op}
        if op == "kill-server" and os.path.exists("alive") and not os.path.exists("killed"):
            os.rename("alive", "killed")
    print(json.dumps({"id": request["id"], **answer}), flush=True)
"#;

fn place(arguments: &str, subject_keys: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("client.py", CLIENT);
    let start = "start: [sh, -c, 'touch alive; while test -e alive; do sleep 0.1; done; echo cannot delete; exit 1']";
    let client = format!("client: {{program: [python3, client.py, {arguments}], shared: true}}");
    place.file("subject.yaml", &format!("subject: files\nnodes: 1\n{start}\n{client}\n{subject_keys}\n"));
    place.file(
        "campaign.yaml",
        "campaign: deletes\nsubject: subject.yaml\nphases: {warmup: 4s}\n\
         workload: {register: {keys: 2, clients: 2, mix: {read: 2, write: 1, delete: 1}, deletes: if-supported}}\n\
         expect: {linearizable: holds, read-your-writes: holds}\n",
    );
    place
}

fn run(arguments: &str, subject_keys: &str) -> ProcessOutput {
    place(arguments, subject_keys).run(&["run", "campaign.yaml", "--seed", "1"])
}

#[test]
fn only_the_answer_unsupported_turns_deletes_off() {
    require!(python);

    for (reaction, code) in [("erase", 0), ("unsupported", 0), ("exit", 2), ("lose", 1)] {
        let output = run(&format!("{reaction}, '7'"), "");
        output.expect_code(code);
        let is_off = output.details.contains("Not tested: deletes");
        assert_eq!(is_off, reaction == "unsupported", "{reaction}: {}", output.stdout);
    }
}

#[test]
fn an_exit_at_the_test_delete_is_a_violation_even_with_a_restart_policy() {
    require!(python);

    for keys in ["", "restart: on-failure"] {
        run("kill-server, 'null'", keys).expect_code(1).expect_output("cannot delete");
    }
}

#[test]
fn the_check_of_a_subject_tries_the_deletes_of_its_standard_campaign() {
    require!(python);

    let keys = "promises: {register: linearizable}\ndeletes: permanent\nrestart: on-failure";
    let check = |reaction: &str| place(&format!("{reaction}, 'null'"), keys).run_line("subject check subject.yaml");
    check("erase").expect_code(0);
    check("broken").expect_code(1).expect_output("the `delete` request");
}

#[test]
fn a_crash_at_the_first_read_is_a_violation_and_one_before_it_is_a_failed_start() {
    require!(python);

    let server = r#"
import os, socket, sys
assert sys.argv[1] == "starts"
listener = socket.create_server(("", 7000))
while not listener.accept()[0].recv(1):
    pass
os.abort()
"#;
    let client = r#"
import json, socket, sys
for line in sys.stdin:
    with socket.create_connection((json.loads(line)["address"], 7000)) as connection:
        connection.send(b"r")
        connection.recv(1)
    print(json.dumps({"fail": "no reply"}), flush=True)
"#;
    for (mode, code) in [("starts", 1), ("fails", 70)] {
        let place = TestDirectory::new();
        place.file("server.py", server);
        place.file("client.py", client);
        let keys = "nodes: 1\nready: {tcp: '{address}:7000'}\nclient: {program: [python3, client.py]}";
        place.file("subject.yaml", &format!("subject: aborts\nstart: [python3, server.py, {mode}]\n{keys}\n"));
        place.run_line("run subject.yaml --seed 1").expect_code(code);
    }
}

#[test]
fn declared_deletes_must_work() {
    require!(python);

    run("read, 'null'", "deletes: permanent").expect_code(1);
    run("exit, 'null'", "deletes: unsupported").expect_code(0);
}

#[test]
fn a_malformed_version_matters_only_if_versions_order_the_writes() {
    require!(python);

    run("erase, '1.5'", "").expect_code(0);
    let output = run("erase, '1.5'", "write_order: version");
    output.expect_code(4);
    assert!(output.stdout.contains("`version` is 1.5"), "{}", output.stdout);
    assert!(hearsay_tests::unwrapped(&run("erase, '7'", "").details).contains("To use the client's versions"));
}

#[test]
fn the_programs_of_several_sessions_start_before_the_workload_and_pass_a_stalled_operation() {
    require!(python);

    // The write of 1 returns only after the same client has written again.
    let client = r#"
import json, os, sys, time
for number, line in enumerate(sys.stdin):
    request = json.loads(line)
    assert number > 0 or request["op"] == "read", "the program was started by the workload"
    if request["op"] == "write" and request["value"] > 1:
        open("passed", "w").close()
    while request["op"] == "write" and not os.path.exists("passed"):
        time.sleep(0.01)  # // poll
    print(json.dumps({"ok": None}), flush=True)
"#;
    let place = TestDirectory::new();
    place.file("client.py", client);
    place.file(
        "subject.yaml",
        "subject: stalls\nnodes: 1\nstart: [sleep, '600']\nclient: {program: [python3, client.py]}\n",
    );
    place.file(
        "campaign.yaml",
        "campaign: sessions\nsubject: subject.yaml\nphases: {warmup: 3s, converge_within: 1s}\n\
         workload: {register: {keys: 1, clients: 1, sessions: 3, rate: 10, mix: {write: 1}, client_timeout: 10s}}\n\
         expect: {availability: holds, linearizable: violated}\n",
    );
    place.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0);
}
