//! Tests process faults on shell scripts, with an in-memory firewall. `harness/tests/kernel` tests
//! the effect on real packets.

use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::*;
use crate::FirewallError;
use crate::firewall::AddressPair;
use crate::process::{CommandFactory, DiskPlace, Here, NodePlaces};
use hearsay_faults::{Endpoint, Injector};
use hearsay_plan::{Fault, PartitionShape, PlannedFault};

/// A firewall that only stores its rules. If `forgets` is set, it drops one rule to imitate a
/// faulty kernel.
#[derive(Default)]
struct MemoryFirewall {
    blocked: BTreeSet<AddressPair>,
    forgets: bool,
}

impl Firewall for MemoryFirewall {
    fn name(&self) -> &'static str {
        "memory"
    }
    fn apply(&mut self, blocked: &BTreeSet<AddressPair>) -> Result<(), FirewallError> {
        self.blocked = blocked.iter().skip(usize::from(self.forgets)).copied().collect();
        Ok(())
    }
    fn blocked(&mut self) -> Result<BTreeSet<AddressPair>, FirewallError> {
        Ok(self.blocked.clone())
    }
    fn drops(&mut self) -> Result<BTreeMap<AddressPair, u64>, FirewallError> {
        Ok(self.blocked.iter().map(|&pair| (pair, 5)).collect())
    }
}

/// Injects and heals faults synchronously.
struct Faults {
    machine: Machine,
    injector: Injector,
    runtime: tokio::runtime::Runtime,
}

impl Faults {
    fn new(machine: Machine) -> Faults {
        let runtime = tokio::runtime::Runtime::new().expect("the runtime starts");
        Faults { machine, injector: Injector::default(), runtime }
    }

    fn inject(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.inject_fault(&self.machine, &planned.id, &planned.fault))
    }

    fn heal(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.heal(&self.machine, &planned.id))
    }

    fn in_force(&self) -> Vec<String> {
        self.injector.in_force()
    }
}

struct Fixture {
    injector: Faults,
    nodes: Nodes,
    directory: tempfile::TempDir,
    _deaths: tokio::sync::mpsc::Receiver<crate::NodeDied>,
}

/// Starts two nodes that write a file to their disk and then keep a CPU busy.
fn fixture(firewall: MemoryFirewall) -> Fixture {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let disk = |node: NodeId| directory.path().join(format!("disk-{node}"));
    let places = |node: NodeId| {
        (node, NodePlaces { log: directory.path().join(format!("{node}.log")), disk: DiskPlace::Plain(disk(node)) })
    };
    let base = directory.path().to_path_buf();
    let factory: CommandFactory = Arc::new(move |node| {
        let mut command = Command::new("sh");
        command.args(["-c", "mkdir -p sub; echo 1234567 > sub/file; while :; do :; done"]);
        command.current_dir(base.join(format!("disk-{node}")));
        command
    });
    let (nodes, deaths) = Nodes::new(Arc::new(Here), factory, [NodeId(1), NodeId(2)].map(places).into());
    for node in [NodeId(1), NodeId(2)] {
        nodes.start(node).expect("the node starts");
        let file = disk(node).join("sub/file");
        until(|| fs::read(&file).is_ok_and(|content| content.len() == 8));
    }
    Fixture {
        injector: Faults::new(Machine::new(Box::new(firewall), nodes.clone())),
        nodes,
        directory,
        _deaths: deaths,
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = self.nodes.kill(&self.nodes.running());
    }
}

fn until(reached: impl Fn() -> bool) {
    let began = Instant::now();
    while !reached() {
        assert!(began.elapsed() < Duration::from_secs(20), "timed out waiting for the condition");
        std::thread::sleep(Duration::from_millis(1)); // poll
    }
}

fn planned(id: &str, fault: Fault) -> PlannedFault {
    PlannedFault::new(id.to_string(), 0, 1, fault)
}

#[test]
fn a_crash_reports_signal_9_and_healing_starts_a_new_process() {
    let mut f = fixture(MemoryFirewall::default());
    let before = f.nodes.pid(NodeId(1));
    let crash = planned("f1", Fault::Crash { nodes: vec![NodeId(1), NodeId(2)] });
    let injected = f.injector.inject(&crash).expect("the fault can be injected");
    assert_eq!(injected.bit, Some(true), "{injected:?}");
    assert!(injected.sentences.iter().any(|sentence| sentence.contains("signal: 9")), "{injected:?}");
    assert_eq!(f.nodes.running(), []);
    let healed = f.injector.heal(&crash).expect("the fault can be healed");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)));
    assert_ne!(f.nodes.pid(NodeId(1)), before);
    assert_eq!(f.nodes.running().len(), 2);
    let line = serde_json::to_string(&healed).expect("the evidence serializes");
    assert_eq!(serde_json::from_str::<Evidence>(&line).expect("the evidence deserializes"), healed);
}

#[test]
fn a_crash_of_a_node_that_is_down_has_no_effect() {
    let mut f = fixture(MemoryFirewall::default());
    let first = planned("f1", Fault::Crash { nodes: vec![NodeId(1)] });
    let second = planned("f2", Fault::Crash { nodes: vec![NodeId(1)] });
    f.injector.inject(&first).expect("the fault can be injected");
    assert_eq!(f.injector.inject(&second).expect("the fault can be injected").bit, Some(false));
    f.injector.heal(&first).expect("the fault can be healed");
    assert_eq!(f.nodes.pid(NodeId(1)), None, "the second fault keeps the node down");
    assert_eq!(f.injector.heal(&second).expect("the fault can be healed").healed, Some(true));
    assert!(f.nodes.pid(NodeId(1)).is_some());
}

#[test]
fn a_pause_stops_all_threads_and_takes_no_cpu_time() {
    let mut f = fixture(MemoryFirewall::default());
    let pause = planned("f1", Fault::Pause { nodes: vec![NodeId(1)] });
    let injected = f.injector.inject(&pause).expect("the fault can be injected");
    assert_eq!(injected.bit, None, "the effect is unknown until the fault is healed");
    // The other node is always busy, so its CPU time shows that time has passed.
    let (_, _, start) = f.nodes.thread_stats(NodeId(2)).expect("thread statistics are readable");
    until(|| f.nodes.thread_stats(NodeId(2)).is_ok_and(|(_, _, cpu_ns)| cpu_ns > start + 20_000_000));
    let healed = f.injector.heal(&pause).expect("the fault can be healed");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    assert_eq!(f.nodes.thread_stats(NodeId(1)).expect("thread statistics are readable").0, 0);
}

#[test]
fn a_pause_that_was_resumed_externally_has_no_effect() {
    let mut f = fixture(MemoryFirewall::default());
    let pause = planned("f1", Fault::Pause { nodes: vec![NodeId(1)] });
    f.injector.inject(&pause).expect("the fault can be injected");
    let pid = Pid::from_raw(f.nodes.pid(NodeId(1)).expect("the node is running") as i32);
    let (_, _, start) = f.nodes.thread_stats(NodeId(1)).expect("thread statistics are readable");
    kill(pid, Signal::SIGCONT).expect("SIGCONT can be sent");
    until(|| f.nodes.thread_stats(NodeId(1)).is_ok_and(|(_, _, cpu_ns)| cpu_ns > start + 20_000_000));
    // After the second stop, only the CPU time reveals that the process ran.
    kill(pid, Signal::SIGSTOP).expect("the node can be stopped");
    until(|| f.nodes.thread_stats(NodeId(1)).is_ok_and(|(stopped, threads, _)| stopped == threads));
    let healed = f.injector.heal(&pause).expect("the fault can be healed");
    assert_eq!((healed.bit, healed.healed), (Some(false), Some(true)), "{healed:?}");
}

#[test]
fn a_paused_node_can_be_killed_and_two_pauses_end_one_by_one() {
    let mut f = fixture(MemoryFirewall::default());
    let first = planned("f1", Fault::Pause { nodes: vec![NodeId(1), NodeId(2)] });
    let second = planned("f2", Fault::Pause { nodes: vec![NodeId(2)] });
    let crash = planned("f3", Fault::Crash { nodes: vec![NodeId(1)] });
    for fault in [&first, &second, &crash] {
        f.injector.inject(fault).expect("the fault can be injected");
    }
    assert_eq!(f.injector.heal(&crash).expect("the fault can be healed").bit, Some(true));
    let healed = f.injector.heal(&first).expect("the fault can be healed");
    assert!(healed.sentences.iter().any(|sentence| sentence.contains("another fault killed it")), "{healed:?}");
    let (stopped, threads, _) = f.nodes.thread_stats(NodeId(2)).expect("thread statistics are readable");
    assert_eq!(stopped, threads, "the second pause keeps the node stopped");
    f.injector.heal(&second).expect("the fault can be healed");
    assert_eq!(f.nodes.thread_stats(NodeId(2)).expect("thread statistics are readable").0, 0);
}

#[test]
fn a_wipe_removes_everything_and_reports_how_much() {
    let mut f = fixture(MemoryFirewall::default());
    let wipe = planned("f1", Fault::Wipe { node: NodeId(1) });
    let injected = f.injector.inject(&wipe).expect("the fault can be injected");
    assert_eq!(injected.bit, Some(true), "{injected:?}");
    assert_eq!((injected.numbers["files_removed"], injected.numbers["bytes_removed"]), (1, 8));
    let disk = f.directory.path().join("disk-n1");
    assert_eq!(fs::read_dir(&disk).expect("the disk is readable").count(), 0);
    assert!(f.directory.path().join("disk-n2/sub/file").exists(), "the other node's disk is untouched");
    let healed = f.injector.heal(&wipe).expect("the fault can be healed");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
}

#[test]
fn a_wiped_disk_that_fills_by_itself_has_no_effect() {
    let mut f = fixture(MemoryFirewall::default());
    let wipe = planned("f1", Fault::Wipe { node: NodeId(1) });
    f.injector.inject(&wipe).expect("the fault can be injected");
    fs::write(f.directory.path().join("disk-n1/ghost"), "x").expect("the file can be written");
    assert_eq!(f.injector.heal(&wipe).expect("the fault can be healed").bit, Some(false));
}

#[test]
fn a_partition_that_the_kernel_does_not_have_has_no_effect() {
    let mut f = fixture(MemoryFirewall { forgets: true, ..MemoryFirewall::default() });
    let blocked = vec![(Endpoint::Node(NodeId(1)), Endpoint::Clients), (Endpoint::Clients, Endpoint::Node(NodeId(1)))];
    let partition = planned("f1", Fault::Partition { shape: PartitionShape::Clients, blocked });
    let injected = f.injector.inject(&partition).expect("the fault can be injected");
    assert_eq!(injected.bit, Some(false), "{injected:?}");
    assert_eq!(f.injector.heal(&partition).expect("the fault can be healed").bit, Some(false));
}

#[test]
fn faults_are_injected_once_and_healed_once() {
    let mut f = fixture(MemoryFirewall::default());
    let crash = planned("f1", Fault::Crash { nodes: vec![NodeId(1)] });
    assert!(f.injector.heal(&crash).is_err());
    f.injector.inject(&crash).expect("the fault can be injected");
    assert!(f.injector.inject(&crash).is_err());
    assert_eq!(f.injector.in_force(), ["f1"]);
    f.injector.heal(&crash).expect("the fault can be healed");
    assert!(f.injector.in_force().is_empty());
}
