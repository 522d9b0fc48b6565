//! Each node of a subject looks like its own machine, and the report explains what fails on it.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::Command;

use hearsay_tests::examples::examples;
use hearsay_tests::{ProcessOutput, TestDirectory, program, require, skip};
use seccompy::{Filter, FilterAction, FilterArgs, FilterFlags};
use serde_json::Value;

/// Asserts that names resolve, both through the C library and directly through DNS.
const NAMES: &str = r#"
import socket, sys
assert socket.gethostname() == sys.argv[1], socket.gethostname()
socket.gethostbyname(socket.gethostname())
for name, address in [("n1", "10.66.0.1"), ("n2", "10.66.0.2"), ("localhost", "127.0.0.1")]:
    assert socket.gethostbyname(name) == address and socket.gethostbyaddr(address)[0] == name
try:
    sys.exit(socket.gethostbyname("n3"))
except socket.gaierror as error:
    assert error.errno == socket.EAI_NONAME, error  # A timeout would be EAI_AGAIN.
server = open("/etc/resolv.conf").read().split()[1]
assert server == "10.64.0.1", server
dns = socket.socket(type=socket.SOCK_DGRAM)
dns.settimeout(30)
dns.sendto(b"id\1\0\0\1\0\0\0\0\0\0\2n2\0\0\1\0\1", (server, 53))
assert dns.recv(512).endswith(bytes([10, 66, 0, 2]))
"#;

/// Creates a file in each temporary directory and a System V segment, and prints which of them existed.
const TRACES: &str = r#"
import ctypes, os, sys
found = [os.path.exists(directory + sys.argv[1]) for directory in ("/tmp/", "/dev/shm/")]
for directory in ("/tmp/", "/dev/shm/"):
    open(directory + sys.argv[1], "w").close()
found.append(ctypes.CDLL(None).shmget(4711, 4096, 0o3600) < 0)  # IPC_CREAT | IPC_EXCL
print("found", *found)
"#;

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Writes `subject.yaml`, which runs the shell script `start` and has the additional `keys`.
fn write_subject(place: &TestDirectory, start: &str, keys: &str) {
    place.file("start.sh", &format!("set -e\n{start}\n"));
    let subject = "subject: hosts\nstart: [sh, start.sh, '{address}', '{data}', '{node}']\n\
                   client: {program: [python3, client.py]}\npromises: {register: linearizable}\n";
    let ready = if keys.contains("ready:") { "" } else { "nodes: 1\nready: {tcp: '{address}:7000'}\n" };
    place.file("subject.yaml", &format!("{subject}{ready}{keys}\n"));
}

/// Returns the command that runs `subject.yaml` with one kind of fault.
fn campaign(place: &TestDirectory, fault: &str) -> Command {
    let campaign = format!(
        "campaign: hosts\nsubject: subject.yaml\nworkload:\n  register: {{keys: 9, clients: 2, rate: 60, \
         mix: {{read: 2, write: 1}}, read_level: one, write_level: one, client_timeout: 20s}}\n\
         phases: {{warmup: 3s, faults: 2s, healed: 2s}}\n\
         faults: {{between: 500ms, kinds: [{fault}: {{nodes: one, for: 500ms}}]}}\n"
    );
    place.file("campaign.yaml", &campaign);
    place.hearsay(&["run", "campaign.yaml", "--seed", "3"])
}

fn run(command: &mut Command) -> ProcessOutput {
    command.output().expect("the program starts").into()
}

/// Returns the stored report, after asserting that the JSON and the HTML page contain `text`.
fn report_with(place: &TestDirectory, text: &str) -> Value {
    assert!(read(&place.latest().join("report.html")).contains(text), "the page lacks `{text}`");
    let json = read(&place.latest().join("verdict.json"));
    assert!(json.contains(text), "{json}");
    serde_json::from_str(&json).expect("the report is JSON")
}

/// Returns a file name that no other test uses.
fn unique_name(place: &TestDirectory) -> String {
    format!("trace{}", place.path().file_name().expect("the path has a file name").display())
}

#[test]
fn nodes_have_their_own_names_and_temporary_files() {
    require!(python);

    let is_root = nix::unistd::Uid::effective().is_root();
    for is_unprivileged in [false, true].into_iter().filter(|&is_unprivileged| is_root || !is_unprivileged) {
        let place = examples();
        // The scripts are below the host's /tmp, but outside the working directory.
        let library = tempfile::tempdir_in("/tmp").expect("/tmp is writable");
        fs::set_permissions(library.path(), fs::Permissions::from_mode(0o755)).expect("the mode changes");
        fs::write(library.path().join("names.py"), NAMES).expect("the script is written");
        fs::write(library.path().join("traces.py"), TRACES).expect("the script is written");
        let library = library.path().display();
        let trace = unique_name(&place);

        // The client always connects to n1, because the check expects the same data from both nodes.
        place.file("client.py", &read(&place.path().join("client.py")).replace("request[\"address\"]", "\"n1\""));
        let start = format!(
            "python3 {library}/names.py $3\npython3 {library}/traces.py {trace} >$3.found\n\
             grep -c fuse.hearsay /proc/self/mounts >$3.disks || true\nexec python3 node.py $1 $2"
        );
        let ready = format!("{{tcp: '{{address}}:7000', run: [python3, {library}/names.py, clients]}}");
        write_subject(&place, &start, &format!("nodes: 2\nnot_root: {is_unprivileged}\nready: {ready}"));

        let mut command = place.hearsay(&["subject", "check", "subject.yaml", "--wait", "100s"]);
        if is_unprivileged {
            let copy = place.path().join("hearsay");
            fs::hard_link(program(), &copy)
                .or_else(|_| fs::copy(program(), &copy).map(drop))
                .expect("the file can be copied");
            std::os::unix::fs::chown(place.path(), Some(65534), Some(65534)).expect("root can change the owner");
            let arguments: Vec<_> = command.get_args().map(ToOwned::to_owned).collect();
            command = Command::new("setpriv");
            command.args(["--reuid=65534", "--regid=65534", "--clear-groups", "./hearsay"]).args(arguments);
            command.current_dir(place.path()).env("PATH", "/usr/bin:/bin").env_remove("TMPDIR");
        }

        let resolver_files =
            || ["/etc/hosts", "/etc/resolv.conf"].map(|path| fs::metadata(path).map(|it| it.ino()).ok());
        let before = resolver_files();
        run(&mut command).expect_code(0);

        for node in ["n1", "n2"] {
            assert_eq!(read(&place.path().join(format!("{node}.found"))), "found False False False\n");
            let disks = read(&place.path().join(format!("{node}.disks")));
            assert!(["0\n", "1\n"].contains(&disks.as_str()), "{node} has {disks} disks");
        }
        assert!(["/tmp", "/dev/shm"].iter().all(|directory| !Path::new(directory).join(&trace).exists()));
        assert_eq!(resolver_files(), before);
    }
}

#[test]
fn temporary_files_survive_a_crash_but_not_a_power_cut() {
    require!(python);

    let power_cut = skip::has(skip::fuse).then_some(("power-cut", "found False False False"));
    for (fault, after_restart) in [("crash", "found True True True")].into_iter().chain(power_cut) {
        let place = examples();
        place.file("traces.py", TRACES);
        write_subject(&place, &format!("python3 traces.py {}\nexec python3 node.py $1 $2", unique_name(&place)), "");
        run(&mut campaign(&place, fault)).expect_code(0);
        let log = read(&place.latest().join("logs/n1.log"));
        let found: Vec<&str> = log.lines().filter(|line| line.starts_with("found")).collect();
        assert_eq!(found[..2], ["found False False False", after_restart], "{fault}");
    }
}

#[test]
fn a_failed_sidecar_makes_the_run_unknown() {
    require!(python);

    let place = examples();
    let sidecars = "sidecars: [['true'], [sleep, '1000'], [sh, -c, 'echo FATAL: no $0; exit 3', quorum]]";
    write_subject(&place, "exec python3 node.py $1 $2", sidecars);
    let failure = "of n1 failed (exit status: 3)";
    run(&mut campaign(&place, "crash")).expect_code(2).expect_output(failure).expect_output("FATAL: no quorum");
    let report = report_with(&place, failure);
    let problems = report["problems"].as_array().expect("the value is an array");
    assert!(problems.len() == 1 && problems[0]["kind"] == "sidecar-failed", "{problems:?}");
    place.run(&["subject", "check", "subject.yaml"]).expect_code(1).expect_output(failure);
}

#[test]
fn a_sidecar_may_fail_when_it_is_asked_to_stop() {
    require!(python);

    let place = examples();
    place.file("sidecar.py", "import os, signal\nsignal.signal(2, lambda *_: os._exit(1))\nsignal.pause()");
    // The main process outlives the sidecar.
    let start = "trap 'sleep 0.5; exit 0' INT\npython3 node.py $1 $2 &\nwait";
    write_subject(&place, start, "stop_signal: SIGINT\nsidecars: [[python3, sidecar.py]]");
    run(&mut campaign(&place, "crash")).expect_code(0);
}

#[test]
fn the_report_shows_why_a_node_died() {
    require!(python);

    let place = examples();
    let start = "if mkdir $2/../../started 2>/dev/null; then echo 'panic: harmless'; exec python3 node.py $1 $2; fi\n\
                 echo 'panic: the log is corrupt'\nyes 'main.replay(0x1)' | head -5000\nexit 2";
    write_subject(&place, start, "");
    let ended = run(&mut campaign(&place, "crash"));
    // The node can exit during its restart or just after it, so f1 is either the active or the previous fault.
    ended.expect_code(1).expect_printed("panic: the log is corrupt").expect_printed(": f1 crash (n1)");
    assert!(!report_with(&place, "panic: the log is corrupt").to_string().contains("harmless"));
}

/// A server that writes through a shared mapping and evaluates its third argument to sync.
const MAPPED_SERVER: &str = r#"
import ctypes, json, mmap, os, socketserver, subprocess, sys, threading
address, data, sync = sys.argv[1:4]
libc, lock = ctypes.CDLL(None), threading.Lock()
file = os.open(data + "/values", os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 4096)
os.fsync(file)
os.fsync(os.open(data, os.O_RDONLY))
page, other = mmap.mmap(file, 4096), os.open("/dev/shm", os.O_RDONLY)
assert libc.syncfs(999) == -1
class Client(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            op, key, value = json.loads(line)
            with lock:
                values = json.loads(page[:].strip(b"\0") or "{}")
                if op == "write":
                    values[key] = value
                    page[:] = json.dumps(values).encode().ljust(4096, b"\0")
                    if eval(sync):
                        os._exit(1)
            self.wfile.write((json.dumps(values.get(key)) + "\n").encode())
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((address, 7000), Client).serve_forever()
"#;

fn mapped_server(sync: &str) -> TestDirectory {
    let place = examples();
    place.file("mapped.py", MAPPED_SERVER);
    write_subject(&place, &format!("exec python3 mapped.py $1 $2 \"{sync}\""), "");
    place
}

#[test]
fn sync_and_syncfs_make_mapped_pages_durable() {
    require!(python, fuse);

    for sync in ["libc.syncfs(file)", "subprocess.call('sync')"] {
        run(&mut campaign(&mapped_server(sync), "power-cut")).expect_code(0);
    }
}

#[test]
fn syncfs_of_another_file_system_makes_nothing_durable() {
    require!(python, fuse);

    run(&mut campaign(&mapped_server("libc.syncfs(other)"), "power-cut")).expect_code(1);
}

/// Runs a command for which the `seccomp` system call fails, as it does in some containers.
fn run_without_seccomp(mut command: Command) -> ProcessOutput {
    // The filter applies only to this thread and its child processes.
    let thread = std::thread::spawn(move || {
        let default_action = FilterAction::Allow;
        let arch_mismatch_action = FilterAction::Allow;
        let mut filter = Filter::new(FilterArgs { default_action, arch_mismatch_action, ..FilterArgs::default() });
        let refuse = FilterAction::Errno { errno: nix::libc::ENOSYS as u16 };
        filter.add_syscall_group(&[nix::libc::SYS_seccomp as u32], refuse);
        seccompy::set_no_new_privileges().expect("any thread can give up privileges");
        seccompy::set_filter(FilterFlags::default(), &filter.compile().expect("the filter compiles"))
            .expect("the filter can be installed");
        run(&mut command)
    });
    thread.join().expect("the thread does not panic")
}

#[test]
fn without_seccomp_a_violation_after_a_power_cut_is_unknown() {
    require!(python, fuse);

    let place = mapped_server("libc.syncfs(file)");
    let reason = "the seccomp system call failed";
    run_without_seccomp(campaign(&place, "power-cut")).expect_code(2).expect_output(reason);
    assert_eq!(report_with(&place, reason)["verdicts"][0]["verdict"]["judgement"], "unknown");
    place.run(&["check", "store/latest"]).expect_code(2).expect_output(reason);
    place.run(&["check", "store/latest", "--model", "linearizable"]).expect_code(2).expect_output(reason);
    run_without_seccomp(place.hearsay(&["doctor"])).expect_output(reason);
    // A server that does not depend on these calls still passes.
    run_without_seccomp(campaign(&mapped_server("page.flush()"), "power-cut")).expect_code(0);
}
