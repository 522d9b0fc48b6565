//! Tests the resource samples, and the faults that are never healed, on real processes.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::scenarios::run;
use hearsay_tests::{TestDirectory, require, skip};

/// A node whose detached child uses every resource once the file `go` exists.
const WASTEFUL_NODE: &str = r#"
import os, socket, sys, time
data, go, address = sys.argv[1:]
if os.fork() == 0:
    os.setsid()
    while not os.path.exists(go):
        time.sleep(0.05)  # // the case itself
    memory = b"m" * 80_000_000
    files = [open("/dev/null") for _ in range(300)]
    with open(data + "/file", "wb") as file:
        file.write(b"d" * 3_000_000)
    sender = socket.socket(type=socket.SOCK_DGRAM)
    open(go + ".done", "w").close()
    for _ in range(60_000):
        sender.sendto(b"t" * 1_000, (address, 9))
        sum(range(200_000))
time.sleep(600)  # // the case itself
"#;

#[test]
fn limits_cover_every_process_of_a_node() {
    require!(python);
    reserve(Load::Medium);
    for is_wasteful in [true, false] {
        let place = TestDirectory::new();
        let script = place.file("node.py", WASTEFUL_NODE);
        let go = place.path().join("go");
        let start = format!("[python3, {script:?}, '{{data}}', {go:?}, '{{first}}']");
        place.file("client.sh", r#"while read -r line; do echo '{"ok": null}'; done"#);
        let client = "{program: [sh, client.sh]}";
        place.file("subject.yaml", &format!("subject: wasteful\nnodes: 2\nstart: {start}\nclient: {client}\n"));

        let steps = if is_wasteful { "run: touch go ; run: {command: 'test -e go.done', within: 60s} ; " } else { "" };
        let limits = "limits: {memory: 60MB, disk_space: 2MB, open_files: 200, cpu: 3%, traffic: 5KB/s}";
        let rest = format!("subject: subject.yaml\nexpect: {{restarts: holds}}\n{limits}");
        let output = run(&place, &format!("{steps}wait: 5s"), &rest, "");
        if is_wasteful {
            for key in ["memory", "disk_space", "open_files", "cpu", "traffic"] {
                output.expect_output(&format!("`{key}` allows"));
            }
        }
        // A delay of the machine turns the violation into `unknown`.
        assert_eq!(output.code == Some(0), !is_wasteful);
        assert!(place.read("store/latest/report.html").contains("Open files"));
    }
}

#[test]
fn etcd_outlives_its_leader_but_not_its_majority() {
    if !skip::require_tool("etcd", "etcd-server") {
        return;
    }
    reserve(Load::Medium);
    let place = TestDirectory::new();
    let rest = "subject: etcd\nworkload: {register: {client_timeout: 3s}}";
    let steps = |fault: &str| format!("workload: start ; wait: {{operations: 100}} ; {fault}");
    let isolation = steps("partition: {target: leader, for: forever}");
    run(&place, &isolation, rest, "").expect_code(0).expect_output("never; the run continues without");
    run(&place, &steps("crash: {target: [n1, n2], for: forever}"), rest, "").expect_code(3);
}
