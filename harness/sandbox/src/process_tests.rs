//! Tests of node processes without a network. A shell script acts as the node.

use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(20);
const NODE: NodeId = NodeId(1);

struct Fixture {
    nodes: Nodes,
    deaths: mpsc::Receiver<NodeDied>,
    directory: tempfile::TempDir,
}

fn fixture(script: &str) -> Fixture {
    fixture_at(Arc::new(Here), script)
}

fn fixture_at(place: Arc<dyn Place>, script: &str) -> Fixture {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let places =
        NodePlaces { log: directory.path().join("log/n1.log"), disk: DiskPlace::Plain(directory.path().join("disk")) };
    let script = script.to_string();
    let factory: CommandFactory = Arc::new(move |_| {
        let mut command = Command::new("sh");
        command.args(["-c", &script]);
        command
    });
    let (nodes, deaths) = Nodes::new(place, factory, BTreeMap::from([(NODE, places)]));
    Fixture { nodes, deaths, directory }
}

fn until_logged(nodes: &Nodes, text: &str) {
    let began = Instant::now();
    while nodes.log_tail(NODE) != text {
        assert!(began.elapsed() < TIMEOUT, "the log is `{}`, not `{text}`", nodes.log_tail(NODE));
        std::thread::sleep(Duration::from_millis(1)); // poll
    }
}

fn wait_for_death(deaths: &mut mpsc::Receiver<NodeDied>) -> NodeDied {
    let began = Instant::now();
    loop {
        match deaths.try_recv() {
            Ok(died) => return died,
            Err(error) => assert!(began.elapsed() < TIMEOUT, "no death was reported: {error}"),
        }
        std::thread::sleep(Duration::from_millis(1)); // poll
    }
}

#[test]
fn an_unexpected_exit_is_reported_with_a_log_excerpt() {
    let mut f = fixture("seq 1 10000; echo \"thread 'main' panicked at: the cause\" >&2; exit 101");
    f.nodes.start(NODE).expect("the node starts");
    let died = wait_for_death(&mut f.deaths);
    assert_eq!(died.node, NODE);
    assert!(died.status.contains("101"), "{died}");
    assert!(died.log_tail.ends_with("panicked at: the cause"), "{died}");
    assert!(died.log_tail.lines().count() <= log::TAIL_LINES, "{died}");
    assert_eq!(f.nodes.running(), []);
    assert!(matches!(f.nodes.kill(&[NODE]), Err(ProcessError::NotRunning(NODE))));
}

#[test]
fn a_crash_report_omits_the_output_of_earlier_starts() {
    let marker = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    let first_start = format!("rm '{}' 2>/dev/null", marker.path().display());
    let mut f = fixture(&format!("if {first_start}; then echo 'panic: old'; else echo bye; fi; exit 2"));
    for expected in ["panic: old", "bye"] {
        f.nodes.start(NODE).expect("the node starts");
        assert_eq!(wait_for_death(&mut f.deaths).log_tail, expected);
    }
}

#[test]
fn a_kill_is_not_reported_and_a_restart_appends_to_the_log() {
    let mut f = fixture("echo started; exec sleep 1000");
    let first = f.nodes.start(NODE).expect("the node starts");
    assert!(matches!(f.nodes.start(NODE), Err(ProcessError::Running(NODE))));
    until_logged(&f.nodes, "started");
    let ended = f.nodes.kill(&[NODE]).expect("the node can be killed");
    assert_eq!(ended[0].1.status.signal(), Some(9));
    assert_eq!(ended[0].1.pid, first);
    assert!(!Path::new(&format!("/proc/{first}")).exists(), "the process was reaped");
    let second = f.nodes.start(NODE).expect("the node restarts");
    assert_ne!(first, second);
    assert_eq!(f.nodes.starts(NODE), 2);
    until_logged(&f.nodes, "started\nstarted");
    f.nodes.stop_all(TIMEOUT).expect("the node can be stopped");
    assert!(f.deaths.try_recv().is_err(), "no process exited unexpectedly");
    assert!(f.directory.path().join("disk").is_dir());
}

/// A place that finds an additional process through its PID file.
struct WithDetachedProcess(PathBuf);

impl Place for WithDetachedProcess {
    fn spawn(&self, node: NodeId, command: Command) -> io::Result<Child> {
        Here.spawn(node, command)
    }

    fn processes(&self, _node: NodeId) -> Vec<u32> {
        let pid = fs::read_to_string(&self.0).ok().and_then(|text| text.trim().parse().ok());
        // A zombie process is in no namespace.
        pid.filter(|pid: &u32| fs::metadata(format!("/proc/{pid}/ns/net")).is_ok()).into_iter().collect()
    }
}

#[test]
fn a_process_that_left_the_group_is_killed_with_the_node() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
    let place = Arc::new(WithDetachedProcess(file.path().to_owned()));
    let script = format!("setsid sh -c 'echo $$ > {}; exec sleep 1000' & wait", file.path().display());
    let f = fixture_at(Arc::clone(&place) as _, &script);
    f.nodes.start(NODE).expect("the node starts");
    let began = Instant::now();
    while place.processes(NODE).is_empty() {
        assert!(began.elapsed() < TIMEOUT, "the process never started");
        std::thread::sleep(Duration::from_millis(1)); // poll
    }
    f.nodes.kill(&[NODE]).expect("the node can be killed");
    assert_eq!(place.processes(NODE), [0; 0]);
}

#[test]
fn a_kill_from_elsewhere_is_reported() {
    let mut f = fixture("exec sleep 1000");
    let pid = f.nodes.start(NODE).expect("the node starts");
    killpg(Pid::from_raw(pid as i32), Signal::SIGKILL).expect("SIGKILL can be sent");
    assert!(wait_for_death(&mut f.deaths).status.contains("signal: 9"));
}

#[test]
fn a_failed_graceful_shutdown_is_reported() {
    let mut f = fixture("trap 'echo could not sync; exit 3' TERM; echo ready; while :; do sleep 0.01; done");
    f.nodes.start(NODE).expect("the node starts");
    until_logged(&f.nodes, "ready");
    f.nodes.stop_all(TIMEOUT).expect("the node can be stopped");
    let died = wait_for_death(&mut f.deaths);
    assert!(died.status.contains('3') && died.log_tail.contains("could not sync"), "{died}");
}

#[test]
fn a_node_that_ignores_the_stop_signal_is_killed() {
    let f = fixture("trap '' TERM; echo ready; while :; do sleep 0.01; done");
    f.nodes.start(NODE).expect("the node starts");
    until_logged(&f.nodes, "ready");
    let ended = f.nodes.stop_all(Duration::from_millis(50)).expect("the node can be stopped");
    assert_eq!(ended[0].1.status.signal(), Some(9));
    assert_eq!(f.nodes.running(), []);
}

#[test]
fn a_program_that_does_not_exist_is_named() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let places =
        NodePlaces { log: directory.path().join("log"), disk: DiskPlace::Plain(directory.path().join("disk")) };
    let factory: CommandFactory = Arc::new(|_| Command::new("/no/such/node"));
    let (nodes, _deaths) = Nodes::new(Arc::new(Here), factory, BTreeMap::from([(NODE, places)]));
    let error = nodes.start(NODE).expect_err("the program does not exist").to_string();
    assert!(error.contains("/no/such/node") && error.contains("n1"), "{error}");
    assert!(matches!(nodes.start(NodeId(9)), Err(ProcessError::Unknown(NodeId(9)))));
}

#[test]
fn permission_to_fail_applies_only_to_the_current_process() {
    // Each process waits for the file, removes it and exits.
    let gate = tempfile::tempdir().expect("a temporary directory can be created");
    let open = gate.path().join("open");
    let mut f = fixture(&format!("until rm '{}' 2>/dev/null; do sleep 0.01; done; exit 3", open.display()));
    assert!(matches!(f.nodes.allow_failure(NODE), Err(ProcessError::NotRunning(NODE))));
    f.nodes.start(NODE).expect("the node starts");
    f.nodes.allow_failure(NODE).expect("the node is running");
    std::fs::write(&open, "").expect("the file can be written");
    let began = Instant::now();
    while f.nodes.pid(NODE).is_some() {
        assert!(began.elapsed() < TIMEOUT, "the process did not exit");
        std::thread::sleep(Duration::from_millis(1)); // poll
    }
    let later = f.nodes.start(NODE).expect("the node restarts");
    std::fs::write(&open, "").expect("the file can be written");
    assert_eq!(wait_for_death(&mut f.deaths).pid, later);
}
