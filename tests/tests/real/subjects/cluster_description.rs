//! A subject can describe a setup step, roles, parameters and named levels, and a run follows them.

use hearsay_tests::{TestDirectory, require};

/// A node that logs its arguments and listens on a port. It never syncs its identity file, and it
/// refuses to restart without that file.
const NODE: &str = r#"
import contextlib, os, socket, sys
address, data, *arguments = sys.argv[1:]
print("started", *arguments, os.environ["COLOR"], flush=True)
if "first" in arguments:
    with open(data + "/identity", "w") as file:
        file.write("complete")
assert open(data + "/identity").read() == "complete"
server = socket.create_server((address, 7000))
server.settimeout(0.1)
while True:
    # A power cut takes effect only if it loses something.
    with open(data + "/unsynced", "a") as file, contextlib.suppress(TimeoutError):
        file.write(".")
        server.accept()[0].close()
"#;

/// A client program that stores a set in a file. It loses odd elements at the write level `fast`.
const CLIENT: &str = r#"
import json, os, sys
for line in sys.stdin:
    request = json.loads(line)
    with open("requests", "a") as file:
        file.write(f"{request['node']} {request['op']} {request['level']}\n")
    path, answer = "set-" + request["key"], None
    if request["op"] == "leader":
        answer = "n3"
    elif request["op"] == "read":
        answer = [int(row) for row in open(path) if row.endswith("\n")] if os.path.exists(path) else []
    elif request["level"] != "fast" or request["value"] % 2 == 0:
        with open(path, "a") as file:
            file.write(f"{request['value']}\n")
    print(json.dumps({"ok": answer}), flush=True)
"#;

/// The first setup command succeeds at its third attempt.
const SUBJECT: &str = r#"
subject: described
parameters: {color: red}
start: [python3, node.py, "{address}", "{data}", "{role}"]
first_start: [python3, node.py, "{address}", "{data}", "{role}", first]
environment: {COLOR: "{color}"}
roles:
  witness: {clients: false, environment: {COLOR: none}}
  store: {nodes: 2}
member: "{node}"
setup:
  - [sh, -c, "echo attempt >>setup; test $(wc -l <setup) = 3"]
  - [sh, -c, "echo $# $@ >>setup", sh, "{members.store...}"]
ready: {tcp: "{address}:7000"}
client: {program: [python3, client.py]}
leader: client
levels:
  write: {safe: {set: set}, fast: {}}
  read: {local: {set: set}}
"#;

fn directory(subject: &str, level: &str, rest: &str) -> TestDirectory {
    let directory = TestDirectory::new();
    directory.file("node.py", NODE);
    directory.file("client.py", CLIENT);
    directory.file("subject.yaml", subject);
    let workload = format!("workload: {{set: {{keys: 1, clients: 2, rate: 30, client_timeout: 20s, {level}}}}}");
    directory.file("campaign.yaml", &format!("campaign: described\nsubject: subject.yaml\n{workload}\n{rest}\n"));
    directory
}

#[test]
fn a_run_sets_up_the_cluster_and_aims_faults_at_roles_and_at_the_leader() {
    require!(python, fuse);

    let rest = "parameters: {color: blue}\nphases: {faults: 8s}\nfaults: {between: 1s, kinds: [\
                power-cut: {target: witness, nodes: all, for: 300ms, weight: 0}, \
                crash: {target: leader, nodes: one, for: 300ms, weight: 0}]}";
    let directory = directory(SUBJECT, "", rest);
    directory.run(&["run", "campaign.yaml", "--seed", "1"]).expect_code(0).expect_output("color=blue");

    assert_eq!(directory.read("setup"), "attempt\nattempt\nattempt\n2 n2 n3\n");
    let starts = |node: &str| -> Vec<String> {
        let log = directory.read(&format!("store/latest/logs/{node}.log"));
        log.lines().filter_map(|line| line.strip_prefix("started ")).map(str::to_owned).collect()
    };
    assert_eq!(starts("n1"), ["witness first none", "witness none"]);
    assert_eq!(starts("n2"), ["store first blue"]);
    assert_eq!(starts("n3"), ["store first blue", "store blue"]);
    let requests = directory.read("requests");
    assert!(requests.contains("n2 add safe") && requests.contains("n3 read local"), "{requests}");
    assert!(!requests.contains("n1"), "{requests}");
}

#[test]
fn a_violation_fails_the_run_only_at_levels_that_promise_the_model() {
    require!(python);

    let phases = "phases: {warmup: 2s, converge_within: 500ms}";
    let run = |subject: &str| directory(subject, "write_level: fast", phases).run(&["run", "campaign.yaml"]);
    run(SUBJECT).expect_code(0).expect_output("write level fast").expect_output("set: violated");
    run(&SUBJECT.replace("fast: {}", "fast: {set: set}")).expect_code(1);
}

#[test]
fn a_failing_setup_and_a_missing_requirement_are_explained() {
    require!(python);

    let failing = SUBJECT.replace("test $(wc -l <setup) = 3", "echo no quorum; false") + "setup_within: 3s\n";
    let directory = directory(&failing, "", "phases: {warmup: 1s}");
    let run = directory.run(&["run", "campaign.yaml"]);
    run.expect_code(70).expect_output("setup command 1 did not succeed within 3 s").expect_output("no quorum");
    directory.run(&["subject", "check", "subject.yaml"]).expect_code(1).expect_output("`setup`: setup command 1");

    directory.file(
        "subject.yaml",
        &format!("{SUBJECT}requires: [[python3, -c, import no_driver]]\ninstall: pip install it\n"),
    );
    let run = directory.run(&["run", "campaign.yaml"]);
    run.expect_code(64).expect_output("No module named 'no_driver'").expect_output("help: pip install it");
}
