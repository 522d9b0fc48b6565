//! The memory of a node counts each page once, whether the page is private or shared.

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::scenarios::run;
use hearsay_tests::{TestDirectory, require};

/// A node that fills a mapping and has four idle forks. It forbids tracing, and its name is not valid UTF-8.
const NODE: &str = r#"
import ctypes, mmap, os, sys, time
megabytes, kind, ready = sys.argv[1:]
pages = mmap.mmap(-1, int(megabytes) * 1_000_000, flags=getattr(mmap, kind))
pages[::4096] = b"m" * len(pages[::4096])
with open("/proc/self/comm", "wb") as name:
    name.write(b"\xd1")
PR_SET_DUMPABLE = 4
ctypes.CDLL(None).prctl(PR_SET_DUMPABLE, 0)
if all(os.fork() for _ in range(4)):
    open(ready, "w").close()
time.sleep(600)  # // the case itself
"#;

#[test]
fn shared_memory_counts_and_idle_forks_do_not() {
    require!(python);
    reserve(Load::Medium);
    for (megabytes, kind, is_within_limit) in [(120, "MAP_SHARED", false), (50, "MAP_PRIVATE", true)] {
        let place = TestDirectory::new();
        let script = place.file("node.py", NODE);
        let ready = place.path().join("ready");
        let start = format!("[python3, {script:?}, '{megabytes}', {kind}, {ready:?}]");
        place.file("client.sh", r#"while read -r line; do echo '{"ok": null}'; done"#);
        let client = "{program: [sh, client.sh]}";
        place.file("subject.yaml", &format!("subject: forking\nnodes: 1\nstart: {start}\nclient: {client}\n"));

        let rest = "subject: subject.yaml\nexpect: {restarts: holds}\nlimits: {memory: 100MB}";
        let output = run(&place, "run: {command: 'test -e ready', within: 60s} ; wait: 5s", rest, "");
        if is_within_limit {
            output.expect_code(0);
        } else {
            output.expect_output("`memory` allows");
        }
    }
}
