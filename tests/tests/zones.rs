//! Tests zones on real processes, and the guarantees of the levels that count zones.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{ProcessOutput, TestDirectory, require_tool, skip};
use serde_json::Value;

/// A server that answers a line with its zone. For an address, it first makes a round trip to that server.
const SERVER: &str = r#"
import socket, socketserver, sys, time
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        peer, began = self.rfile.readline().strip(), time.monotonic()
        if peer:
            socket.create_connection((peer.decode(), 7000)).close()
            self.wfile.write(f"{sys.argv[1]} {time.monotonic() - began}\n".encode())
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"#;

/// A check that the fastest of several round trips fits the zones. A busy machine can only slow them down.
const CHECK: &str = r#"
import socket, sys
def ask(server, peer):
    with socket.create_connection((server, 7000)) as connection:
        connection.sendall(peer.encode() + b"\n")
        zone, seconds = connection.makefile().readline().split()
    return zone, float(seconds)
n1, n2, n3 = sys.argv[1:]
near, far = min(ask(n1, n3) for _ in range(5)), min(ask(n2, n1) for _ in range(5))
assert (near[0], far[0]) == ("east", "west") and near[1] < 0.3 <= far[1], (near, far)
"#;

fn run(workdir: &TestDirectory, line: &str) -> ProcessOutput {
    workdir.run(&line.split_whitespace().collect::<Vec<_>>())
}

#[test]
fn a_subject_knows_its_zone_and_keeps_its_latency_after_a_link_fault() {
    let Some(workdir) = skip::has(skip::python).then(TestDirectory::new) else { return };
    workdir.file("server.py", SERVER);
    workdir.file("check.py", CHECK);
    workdir.file(
        "echo.yaml",
        "subject: echo\nnodes: 3\nstart: [python3, server.py, '{zone}']\nready: {tcp: '{address}:7000'}\n",
    );
    workdir.file(
        "sites.yaml",
        "campaign: sites\nsubject: echo.yaml\nzones: {names: [east, west], latency: 150ms}\n\
         workload: {command: {run: &check [python3, check.py, '{n1}', '{n2}', '{n3}'], repeat: true, check: *check}}\n\
         phases: {faults: 4s, healed: 1s}\n\
         faults: {between: 200ms, kinds: [links: {target: east, from: west, latency: 5ms, for: 3s}]}\n",
    );
    run(&workdir, "run sites.yaml --seed 1").expect_code(0).expect_output("east (n1 n3)");
    run(&workdir, "run sites.yaml --seed 1 --set zones.latency=0s").expect_code(2).expect_output("AssertionError");
}

#[test]
fn real_nodes_are_monotonic_within_a_zone_but_not_after_a_failover() {
    reserve(Load::Medium);
    let workdir = TestDirectory::new();
    let line = "run zone-failover --seed 1 --set cluster.nodes=3 --set zones.replication=1";
    run(&workdir, line).expect_code(0);
    let page = std::fs::read_to_string(workdir.path().join("store/latest/report.html")).unwrap();
    assert!(page.contains("failover moved") && page.contains("east→west"));
    run(&workdir, &format!("{line} --set failover=null --set expect.monotonic-reads=holds")).expect_code(0);
}

#[test]
fn only_the_local_reads_of_etcd_are_stale_across_zones() {
    reserve(Load::Medium);
    let Some(workdir) = require_tool("etcd", "etcd-server").then(TestDirectory::new) else { return };
    run(&workdir, "run etcd-zones --seed 1").expect_code(0);
    run(&workdir, "run etcd-zones --seed 1 --set read_level=one").expect_code(1);
}

#[test]
fn the_guarantees_of_a_level_depend_on_the_zones_of_the_clients() {
    let (workdir, models) = (TestDirectory::new(), ["linearizable", "regular", "read-your-writes", "monotonic-reads"]);
    for (options, expected) in [
        ("--write local-quorum --read local-quorum --clients one-zone", [true, true, true, true]),
        ("--write local-quorum --read local-quorum", [false, false, true, true]),
        ("--write local-quorum --read local-quorum --clients move", [false; 4]),
        ("--write local-quorum --read local-quorum --sloppy", [false; 4]),
        ("--write local-quorum --read local-quorum --backup-age 1h", [false; 4]),
        ("--write local-quorum --read local-quorum --read-repair none", [false, false, true, false]),
        ("--write local-quorum --read local-one --nodes 9 --sticky", [false, false, true, true]),
        ("--write local-quorum --read local-one --nodes 9 --sticky --clients move", [false; 4]),
        ("--write local-quorum --read each-quorum --clients move", [true; 4]),
        ("--write each-quorum --read local-quorum --clients move", [false, true, true, false]),
        ("--write each-quorum --read quorum --clients move", [true; 4]),
        ("--write quorum --read local-quorum", [false, false, false, true]),
    ] {
        let output = run(&workdir, &format!("promises --zones 3,3,3 --json {options}"));
        let json: Value = serde_json::from_str(&output.expect_code(0).stdout).unwrap();
        let promises = json["promises"].as_array().unwrap();
        let holds = |model| promises.iter().any(|it| it["model"] == model && it["standing"] != "not-promised");
        assert_eq!(models.map(holds), expected, "{options}");
    }
    for options in ["--read local-one", "--zones 3", "--zones 5,5", "--zones 200,200", "--zones 0,3", "--clients move"]
    {
        run(&workdir, &format!("promises {options}")).expect_code(64);
    }
}
