//! Tests the steps that depend on a subject's client and commands.

use hearsay_tests::scenarios::run;
use hearsay_tests::{TestDirectory, require};

/// A store whose nodes share one file, so every read is correct and none is local.
const NODE: &str = r#"
import json, os, socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for request in map(json.loads, self.rfile):
            path = "value-" + request["key"]
            if request["op"] == "read":
                reply = {"ok": json.load(open(path)) if os.path.exists(path) else None}
            elif request["op"] != "write" or request["data"] != "register":
                reply = {"fail": "unsupported"}
            elif sys.argv[2] == "read-only":
                reply = {"fail": "read-only"}
            else:
                with open(path, "w") as file:
                    json.dump(request["value"], file)
                reply = {"ok": None}
            self.wfile.write(json.dumps(reply if request["data"] == "register" else {"fail": "unsupported"}).encode() + b"\n")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((sys.argv[1], 7000), Handler).serve_forever()
"#;

/// A client that keeps each connection until a request on it fails.
const CLIENT: &str = r#"
import json, socket, sys
streams = {}
for line in sys.stdin:
    address, reply = json.loads(line)["address"], {"fail": "no connection"}
    try:
        stream = streams.pop(address, None) or socket.create_connection((address, 7000)).makefile("rw")
        reply = {"unknown": "no reply"}
        print(line, end="", file=stream, flush=True)
        reply = json.loads(stream.readline())
        streams[address] = stream
    except (OSError, ValueError):
        pass
    print(json.dumps(reply), flush=True)
"#;

const SUBJECT: &str = "subject: shared\nnodes: 2\nparameters: {mode: normal, python: python3}\nready: {tcp: '{address}:7000'}\n\
                       start: [python3, node.py, '{address}', '{mode}']\nclient: {program: ['{python}', client.py]}\n";
const REST: &str = "subject: subject.yaml\nexpect: {steps: holds}";

fn place(promises: &str) -> TestDirectory {
    let place = TestDirectory::new();
    place.file("node.py", NODE);
    place.file("client.py", CLIENT);
    place.file("subject.yaml", &format!("{SUBJECT}promises: {{{promises}}}\n"));
    place
}

#[test]
fn a_client_that_keeps_its_connections_works_after_a_restart() {
    require!(python);
    let steps = "write: x ; crash: n1 ; heal ; write: x ; leave: {target: n1, for: 100ms} ; write: x ; \
                 read: {key: x, returns: 3}";
    run(&place(""), steps, REST, "").expect_code(0);
}

#[test]
fn a_node_gets_new_parameters_at_its_next_start() {
    require!(python);
    let steps = |outcome: &str| {
        format!(
            "configure: {{target: n2, parameters: {{mode: read-only}}}} ; write: {{key: x, via: n2}} ; crash: all ; \
             heal: {{wait: false}} ; write: {{key: x, via: n1, outcome: accepted}} ; \
             write: {{key: x, via: n2, outcome: {outcome}}}"
        )
    };
    run(&place(""), &steps("refused"), REST, "").expect_code(0);
    run(&place(""), &steps("accepted"), REST, "").expect_code(1).expect_output("read-only");
    let of_client = "configure: {target: n1, parameters: {python: python}} ; leave: n1";
    run(&place(""), of_client, REST, "").expect_code(64).expect_output("does not read the parameter");
}

#[test]
fn forwarded_reads_do_not_show_that_separated_nodes_have_converged() {
    require!(python);
    let steps = "write: x ; wait: converged ; partition: n2 ; write: x ; wait: converged";
    let rest = format!("{REST}\nphases: {{converge_within: 2s}}");
    run(&place(""), steps, &rest, "").expect_code(2).expect_output("Step 5");
}

#[test]
fn commands_are_classified_and_can_be_canceled() {
    require!(python);
    let place = place("");
    run(&place, "check: python3 -c 'assert 1 == 2'", REST, "").expect_code(1);
    run(&place, "check: python3 -c 'import missing_driver'", REST, "").expect_code(2);
    let steps = "run: {command: 'echo $$ >pid; exec sleep 600', as: load} ; run: {command: test -s pid, within: 60s} ; \
                 wait: finished ; check: kill -0 $(cat pid) ; cancel: load ; \
                 check: {command: '! kill -0 $(cat pid)', within: 60s} ; \
                 repeat: {times: 2, steps: [run: touch file$i]} ; check: test -e file2";
    run(&place, steps, REST, "").expect_code(0);
}

#[test]
fn a_command_that_could_not_run_says_nothing_about_the_system() {
    require!(python);
    let place = place("");
    for (step, expectation) in [
        ("check: missing-cli get a | grep 1", "violated"),
        ("check: '! missing-cli get a'", "holds"),
        ("check: missing-cli get a 2>&1 | grep -x 1", "holds"),
        ("check: {command: '! python3 -c \"import missing\"', run_on: node}", "holds"),
        ("run: ./node.py | cat", "holds"),
    ] {
        let rest = format!("subject: subject.yaml\nexpect: {{steps: {expectation}}}");
        run(&place, step, &rest, "").expect_code(2).expect_output("did not finish its work");
    }
    run(&place, "check: cat node.py 2>&1 | grep -x 1", REST, "").expect_code(1);
}

#[test]
fn an_unsupported_operation_is_not_awaited() {
    require!(python);
    let place = place("");
    run(&place, "delete: {key: x, outcome: error}", REST, "").expect_code(2).expect_output("unsupported");
    run(&place, "add: x", REST, "").expect_code(70).expect_output("unsupported");
}

#[test]
fn the_check_of_a_subject_covers_its_promises_and_keeps_its_logs() {
    require!(python);
    place("register: linearizable").run_line("subject check subject.yaml").expect_code(0);
    for (promises, request) in [("register: convergence", "read-local"), ("register: linearizable, set: set", "add")] {
        let place = place(promises);
        place.run_line("subject check subject.yaml").expect_code(1).expect_output(request);
        assert!(place.path().join("store/subject-check/shared/logs/n1.log").exists());
    }
}
