//! Tests zones on real processes.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, require, require_tool};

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

#[test]
fn a_subject_knows_its_zone_and_keeps_its_latency_after_a_link_fault() {
    require!(python, tun);
    let workdir = TestDirectory::new();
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
    workdir.run_line("run sites.yaml --seed 1").expect_code(0).expect_output("east (n1 n3)");
    // The driver must fail before the first fault, even if it is slow to start.
    workdir
        .run_line("run sites.yaml --seed 1 --set zones.latency=0s --set phases.warmup=10s")
        .expect_code(2)
        .expect_output("AssertionError");
}

#[test]
fn real_nodes_are_monotonic_within_a_zone_but_not_after_a_failover() {
    require!(tun);
    reserve(Load::Medium);
    let workdir = TestDirectory::new();
    let line = "run zone-failover --seed 1 --set cluster.nodes=3 --set zones.replication=1";
    workdir.run_line(line).expect_code(0);
    let page = std::fs::read_to_string(workdir.path().join("store/latest/report.html")).unwrap();
    assert!(page.contains("failover moved") && page.contains("east→west"));
    workdir.run_line(&format!("{line} --set failover=null --set expect.monotonic-reads=holds")).expect_code(0);
}

#[test]
fn only_the_local_reads_of_etcd_are_stale_across_zones() {
    require!(tun);
    reserve(Load::Medium);
    let Some(workdir) = require_tool("etcd", "etcd-server").then(TestDirectory::new) else { return };
    workdir.run_line("run etcd-zones --seed 1").expect_code(0);
    workdir.run_line("run etcd-zones --seed 1 --set read_level=one").expect_code(1);
}
