//! The optional parts of a register client: deletes and versions.

use hearsay_tests::{ProcessOutput, TestDirectory, require};

/// A client that stores each register in a file. Its arguments are its reaction to a delete or an unknown
/// operation, and its `version`.
const CLIENT: &str = r#"
import json, os, sys, time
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
    elif op == "accept-all" or (op.startswith("lose") and request["op"] == "delete"):
        pass
    elif op == "hang":
        time.sleep(600)  # // the case itself
    elif op == "exit":
        sys.exit(1)
    else:
        answer = {"fail": "unknown operation"}
        if op.endswith("kill-server") and os.path.exists("alive"):
            os.remove("alive")
            time.sleep(1)  # // the case itself
    print(json.dumps({"id": request["id"], **answer}), flush=True)
"#;

fn run(arguments: &str, subject_keys: &str) -> ProcessOutput {
    let place = TestDirectory::new();
    place.file("client.py", CLIENT);
    let start = "start: [sh, -c, 'touch alive; while test -e alive; do sleep 0.1; done; exit 1']";
    let client = format!("client: {{program: [python3, client.py, {arguments}], shared: true}}");
    place.file("subject.yaml", &format!("subject: files\nnodes: 1\n{start}\n{client}\n{subject_keys}\n"));
    place.file(
        "campaign.yaml",
        "campaign: deletes\nsubject: subject.yaml\nphases: {warmup: 4s}\n\
         workload: {register: {keys: 2, clients: 2, mix: {read: 2, write: 1, delete: 1}, deletes: if-supported}}\n\
         expect: {linearizable: holds, read-your-writes: holds}\n",
    );
    place.run(&["run", "campaign.yaml", "--seed", "1"])
}

#[test]
fn a_client_that_cannot_delete_passes_with_a_note() {
    require!(python);

    for reaction in ["erase", "fail", "exit", "hang", "read", "write", "accept-all", "kill-server"] {
        let output = run(&format!("{reaction}, '7'"), "");
        output.expect_code(0);
        assert_eq!(
            output.details.contains("Not tested: deletes"),
            reaction != "erase",
            "{reaction}: {}",
            output.stdout
        );
    }
}

#[test]
fn a_delete_that_is_implemented_but_has_no_effect_is_a_violation() {
    require!(python);

    run("lose, 'null'", "").expect_code(1);
    let output = run("lose-and-kill-server, 'null'", "");
    output.expect_code(1);
    assert!(!output.details.contains("Not tested: deletes"), "{}", output.stdout);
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
