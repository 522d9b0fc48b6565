//! Starts, kills, pauses and monitors the processes of nodes.
//!
//! One thread per process waits for its exit. Each node has its own process group, so Ctrl-C at the
//! terminal does not reach it. [`hearsay_faults`] decides when these operations are used and whether
//! a fault took effect.
//!
//! Invariants:
//! - A signal is never sent to a reaped process. The monitoring thread observes the exit without
//!   reaping, and then reaps under the lock that signaling also takes.
//! - **An unexpected exit is reported at once**, with an excerpt of the log. An exit that differs
//!   from the requested one is unexpected too, such as a panic just before a SIGKILL.

mod disks;
mod exits;
pub(crate) mod init;
mod log;
mod monitor;
mod pid_namespace;
pub(crate) mod report;
pub(crate) mod restarts;
pub(crate) mod sidecars;
mod types;

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use hearsay_core::NodeId;
use hearsay_engine::store::log_times::ProcessEvent;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use tokio::sync::mpsc;

use super::host::Host;
use super::image::ImageRoot;
use super::inside::{MARKER, Sandbox};
use super::{logs, process_state};
use pid_namespace::{PidNamespace, spawn_in};
use sidecars::{STATUS_VARIABLE, StatusFile};

pub use crate::node_disk::DiskPlace;
pub use log::log_tail;
pub use sidecars::{SidecarFailure, sidecar_script};
pub use types::{CommandFactory, Ended, Here, NodeDied, NodePlaces, Place, ProcessError, Standing};

/// The longest wait for a killed process to be reaped, or for a paused process to stop.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_micros(200);
/// The capacity of the channel of unexpected exits. A run ends at the first, so any excess is only
/// counted.
const DEATHS_WAITING_MAX: usize = 64;

/// The node processes of a run. Clones refer to the same nodes.
#[derive(Clone)]
pub struct Nodes {
    shared: Arc<Shared>,
}

struct Shared {
    place: Arc<dyn Place>,
    factory: CommandFactory,
    slots: Mutex<BTreeMap<NodeId, Slot>>,
    ended: Condvar,
    deaths: mpsc::Sender<NodeDied>,
    deaths_dropped: AtomicU64,
}

/// The state of one node.
struct Slot {
    places: NodePlaces,
    /// The node's own machine, or `None` if the node shares the harness's mounts and host name.
    host: Option<Host>,
    starts: u64,
    running: Option<Running>,
    /// The start number, process ID and status of the last process that exited.
    last: Option<(u64, u32, ExitStatus)>,
    may_end: bool,
    lost_power: bool,
    sidecar_failures: Vec<SidecarFailure>,
    circumstances: exits::Circumstances,
    /// Present if the node has a restart policy or runs a job.
    supervisor: Option<restarts::Supervisor>,
}

impl Slot {
    fn new(places: NodePlaces) -> Slot {
        Slot {
            places,
            host: None,
            starts: 0,
            running: None,
            last: None,
            may_end: false,
            lost_power: false,
            sidecar_failures: Vec::new(),
            circumstances: exits::Circumstances::default(),
            supervisor: None,
        }
    }

    /// Records the sidecars that have failed since the last call. This must be called before every
    /// change of `shutdown_start`, `may_fail` or `may_end`, which decide how a failure counts.
    fn collect_sidecar_failures(&mut self, node: NodeId) {
        let Some(running) = self.running.as_mut().filter(|running| running.shutdown_start.is_none()) else { return };
        let Some(status_file) = &mut running.sidecar_status else { return };
        let is_allowed = self.may_end || running.may_fail;
        self.sidecar_failures.extend(status_file.read(node, &self.places.log, running.log_start, is_allowed));
    }
}

struct Running {
    pid: u32,
    start: u64,
    may_fail: bool,
    /// The offset in the log at which the output of this start begins.
    log_start: u64,
    /// The offset in the log at which the process was first asked to end.
    shutdown_start: Option<u64>,
    sidecar_status: Option<StatusFile>,
    /// Present if the node runs an image.
    namespace: Option<PidNamespace>,
}

impl Nodes {
    /// Returns nodes that are not running yet, and a channel that reports unexpected exits.
    pub fn new(
        place: Arc<dyn Place>,
        factory: CommandFactory,
        places: BTreeMap<NodeId, NodePlaces>,
    ) -> (Nodes, mpsc::Receiver<NodeDied>) {
        let (deaths, receiver) = mpsc::channel(DEATHS_WAITING_MAX);
        let slots = places.into_iter().map(|(node, places)| (node, Slot::new(places)));
        let shared = Shared {
            place,
            factory,
            slots: Mutex::new(slots.collect()),
            ended: Condvar::new(),
            deaths,
            deaths_dropped: AtomicU64::new(0),
        };
        (Nodes { shared: Arc::new(shared) }, receiver)
    }

    /// Gives every node its own host name, `/tmp`, `/dev/shm` and IPC objects from its next start
    /// on. This also makes `sync` and `syncfs` work on its disk, and monitors its sidecars.
    pub fn isolate(&self, sandbox: &Sandbox) {
        for (&node, slot) in self.shared.lock().iter_mut() {
            slot.host = Some(Host::new(sandbox, node));
        }
    }

    /// Sets the container image that is mounted for an [isolated](Nodes::isolate) node from its next
    /// start on.
    pub fn set_image(&self, node: NodeId, image: Option<ImageRoot>) {
        if let Some(host) = self.shared.lock().get_mut(&node).and_then(|slot| slot.host.as_mut()) {
            host.image = image;
        }
    }

    /// Sets the host name of an [isolated](Nodes::isolate) node from its next start on.
    pub fn set_host_name(&self, node: NodeId, name: &str) {
        if let Some(host) = self.shared.lock().get_mut(&node).and_then(|slot| slot.host.as_mut()) {
            name.clone_into(&mut host.name);
        }
    }

    /// Starts another process on a running node. It sees the node's network, host name and files,
    /// and it is paused and killed with the node.
    ///
    /// # Errors
    /// Returns an error if the node is not running or the process cannot be started.
    pub fn spawn_on(&self, node: NodeId, mut command: Command) -> io::Result<Child> {
        let not_running = || io::Error::other(ProcessError::NotRunning(node));
        let mut slots = self.shared.lock();
        let slot = slots.get_mut(&node).ok_or_else(not_running)?;
        let running = slot.running.as_ref().ok_or_else(not_running)?;
        command.env_remove(MARKER);
        let spawn = |command| spawn_in(running.namespace.as_ref(), &*self.shared.place, node, command);
        match &mut slot.host {
            Some(host) => host.run_alongside(running.pid, &slot.places.disk, command, spawn),
            None => spawn(command),
        }
    }

    /// Starts a node and returns the ID of its process.
    pub fn start(&self, node: NodeId) -> Result<u32, ProcessError> {
        self.start_locked(self.shared.lock(), node)
    }

    /// The lock is held throughout, so that a kill or a second start of this node waits.
    fn start_locked(
        &self,
        mut slots: MutexGuard<'_, BTreeMap<NodeId, Slot>>,
        node: NodeId,
    ) -> Result<u32, ProcessError> {
        let failed = |what: String| move |source| ProcessError::System { what, node, source };
        let slot = slots.get_mut(&node).ok_or(ProcessError::Unknown(node))?;
        if slot.running.is_some() {
            return Err(ProcessError::Running(node));
        }

        if let DiskPlace::Plain(path) = &slot.places.disk {
            fs::create_dir_all(path).map_err(failed(format!("cannot create the disk {}", path.display())))?;
        }
        let open = |log| Ok((logs::begin_section(log, "")?, logs::writer(log)?, logs::writer(log)?));
        let (log_start, stdout, stderr) =
            open(&slot.places.log).map_err(failed(format!("cannot open the log {}", slot.places.log.display())))?;
        let sidecar_status =
            slot.host.as_ref().map(|host| StatusFile::create(&host.directory(), &slot.places.log)).transpose();
        let sidecar_status = sidecar_status.map_err(failed("cannot create the sidecar status file".to_string()))?;

        let place = &*self.shared.place;
        let image = slot.host.as_ref().and_then(|host| host.image.clone());
        let mut command = (self.shared.factory)(node);
        command.envs(sidecar_status.iter().map(|file| (STATUS_VARIABLE, &file.path)));
        command.stdin(Stdio::null()).stdout(stdout).stderr(stderr).env_remove(MARKER).process_group(0);
        if image.as_ref().is_some_and(|root| root.image().stdin_open) {
            // The child's handle keeps the pipe open until the process is reaped.
            command.stdin(Stdio::piped());
        }
        let program = command.get_program().to_string_lossy().into_owned();
        let start = slot.starts + 1;

        // The monitoring thread starts first, so that no process can run without it.
        let nodes = self.clone();
        let (child_sender, started) = std::sync::mpsc::channel();
        std::thread::Builder::new()
            .name(format!("watch-{node}"))
            .stack_size(256 * 1024)
            .spawn(move || {
                let Ok(child) = started.recv() else { return };
                nodes.shared.watch(node, start, child);
                nodes.restart_after_delay(node, start);
            })
            .map_err(failed("cannot start the monitoring thread".to_string()))?;

        logs::record_event(&slot.places.log, Instant::now(), ProcessEvent::Started);
        let spawn = |command| {
            let image = image.filter(|_| place.network().is_some());
            let namespace = image.map(|image| PidNamespace::create(&image, &slot.places.log)).transpose()?;
            Ok((spawn_in(namespace.as_ref(), place, node, command)?, namespace))
        };
        let spawned = match &mut slot.host {
            Some(host) => host.run(&slot.places.disk, &slot.places.log, command, spawn),
            None => spawn(command),
        };
        let (child, namespace) = spawned.map_err(failed(format!("cannot start the process `{program}`")))?;

        let pid = child.id();
        slot.starts = start;
        if let Some(supervisor) = &mut slot.supervisor {
            supervisor.on_start();
        }
        slot.running =
            Some(Running { pid, start, shutdown_start: None, may_fail: false, log_start, sidecar_status, namespace });
        drop(slots);
        child_sender.send(child).expect("the thread is waiting for the child");
        Ok(pid)
    }

    /// Kills nodes with SIGKILL, all at once, and waits until they are reaped.
    pub fn kill(&self, nodes: &[NodeId]) -> Result<Vec<(NodeId, Ended)>, ProcessError> {
        self.kill_and(nodes, || {})
    }

    /// Like [`Nodes::kill`], but calls `after_signals` before waiting. The callback can release a
    /// resource that keeps a dying process from exiting.
    pub fn kill_and(
        &self,
        nodes: &[NodeId],
        after_signals: impl FnOnce(),
    ) -> Result<Vec<(NodeId, Ended)>, ProcessError> {
        self.signal_and_reap(nodes, |_| Signal::SIGKILL, SIGNAL_TIMEOUT, after_signals)
    }

    /// Allows the node's current process to exit with an error. A panic or a signal is still
    /// unexpected, unless [`Place::may_abort`] allows it.
    ///
    /// # Errors
    /// Returns an error if the node does not exist or is not running.
    pub fn allow_failure(&self, node: NodeId) -> Result<(), ProcessError> {
        let mut slots = self.shared.lock();
        let slot = slots.get_mut(&node).ok_or(ProcessError::Unknown(node))?;
        slot.collect_sidecar_failures(node);
        slot.running.as_mut().ok_or(ProcessError::NotRunning(node))?.may_fail = true;
        Ok(())
    }

    /// Sets whether the node's current and future processes may exit without being asked to. A
    /// panic or a signal is still unexpected, unless [`Place::may_abort`] allows it.
    ///
    /// # Errors
    /// Returns an error if the node does not exist.
    pub fn may_end(&self, node: NodeId, may: bool) -> Result<(), ProcessError> {
        let mut slots = self.shared.lock();
        let slot = slots.get_mut(&node).ok_or(ProcessError::Unknown(node))?;
        slot.collect_sidecar_failures(node);
        slot.may_end = may;
        slot.circumstances.is_being_removed &= may;
        Ok(())
    }

    /// Makes the node's next start a boot, which resets its temporary files and IPC objects.
    pub(crate) fn power_off(&self, node: NodeId) {
        if let Some(host) = self.shared.lock().get_mut(&node).and_then(|slot| slot.host.as_mut()) {
            host.power_off();
        }
    }

    /// Like [`Nodes::power_off`], and records that the node's disk discarded its unsynced data.
    pub(crate) fn record_power_cut(&self, node: NodeId) {
        self.power_off(node);
        self.shared.lock().entry(node).and_modify(|slot| slot.lost_power = true);
    }

    /// Returns a message if a node may have been harmed by a `sync` or `syncfs` call that the harness
    /// did not execute.
    pub(crate) fn ineffective_sync(&self) -> Option<String> {
        self.shared.lock().iter().find_map(|(node, slot)| {
            let reason = slot.host.as_ref()?.sync_problem(slot.lost_power)?;
            Some(format!("`sync` and `syncfs` may have had no effect on the disk of {node}, because {reason}"))
        })
    }

    /// Returns the sidecars that have failed so far. Only [isolated](Nodes::isolate) nodes report them.
    pub fn sidecar_failures(&self) -> Vec<SidecarFailure> {
        let mut failures = Vec::new();
        for (&node, slot) in self.shared.lock().iter_mut() {
            slot.collect_sidecar_failures(node);
            failures.extend_from_slice(&slot.sidecar_failures);
        }
        failures
    }

    /// Returns the exit status of a node's last process, or `None` if the node is running or was
    /// never started.
    pub fn last_end(&self, node: NodeId) -> Option<ExitStatus> {
        let slots = self.shared.lock();
        let slot = slots.get(&node)?;
        let (start, _, status) = slot.last?;
        (slot.running.is_none() && start == slot.starts).then_some(status)
    }

    /// Sends the stop signal to all given nodes at once, and waits until they are reaped.
    ///
    /// # Errors
    /// Returns [`ProcessError::Unmoved`] if a node is still running after `timeout`.
    pub fn stop(&self, nodes: &[NodeId], timeout: Duration) -> Result<Vec<(NodeId, Ended)>, ProcessError> {
        self.adopting_orphans(|| {
            self.signal_and_reap(nodes, |node| self.shared.place.stop_signal_of(node), timeout, || {})
        })
    }

    /// Shuts down all running nodes gracefully, and kills those that remain after `timeout`.
    pub fn stop_all(&self, timeout: Duration) -> Result<Vec<(NodeId, Ended)>, ProcessError> {
        let running: Vec<NodeId> = self.all().into_iter().filter(|&node| self.is_up(node)).collect();
        // A paused process cannot handle the stop signal.
        for &node in &running {
            let _ = self.signal(node, Signal::SIGCONT, false);
        }
        match self.stop(&running, timeout) {
            Err(ProcessError::Unmoved { .. }) => self.kill(&self.running()),
            other => other,
        }
    }

    /// The asynchronous version of [`Nodes::stop_all`].
    ///
    /// # Errors
    /// Returns an error if a process survives SIGKILL.
    pub async fn end(&self, timeout: Duration) -> anyhow::Result<()> {
        let nodes = self.clone();
        tokio::task::spawn_blocking(move || nodes.stop_all(timeout)).await??;
        Ok(())
    }

    /// Stops a node with SIGSTOP and waits until all of its threads have stopped.
    pub fn pause(&self, node: NodeId) -> Result<Standing, ProcessError> {
        self.pause_and(node, || {})
    }

    /// Like [`Nodes::pause`], but calls `after_signal` before waiting.
    pub(crate) fn pause_and(&self, node: NodeId, after_signal: impl Fn()) -> Result<Standing, ProcessError> {
        let pause = || self.signal_and_observe(node, Signal::SIGSTOP, &after_signal, |seen| seen.stopped == seen.count);
        self.pause_supervised(node, pause)
    }

    /// Resumes a paused node and waits until none of its threads is stopped.
    pub fn proceed(&self, node: NodeId) -> Result<Standing, ProcessError> {
        self.signal_and_observe(node, Signal::SIGCONT, || {}, |seen| seen.stopped == 0)
    }

    /// Returns a running node's number of stopped threads, its total number of threads, and its CPU
    /// time in nanoseconds.
    pub fn thread_stats(&self, node: NodeId) -> Result<(u64, u64, u64), ProcessError> {
        let pid = self.pid(node).ok_or(ProcessError::NotRunning(node))?;
        let seen = process_state::threads(pid).map_err(|source| unreadable_state(node, pid, source))?;
        Ok((seen.stopped, seen.count, seen.cpu_ns))
    }

    /// Returns the ID of a node's main process, if the node is running.
    pub fn pid(&self, node: NodeId) -> Option<u32> {
        Some(self.shared.lock().get(&node)?.running.as_ref()?.pid)
    }

    /// Returns all processes of a node that its [`Place`] can find.
    pub(crate) fn processes(&self, node: NodeId) -> Vec<u32> {
        self.shared.place.processes(node)
    }

    /// Returns all nodes, whether or not they are running.
    pub fn all(&self) -> Vec<NodeId> {
        self.shared.lock().keys().copied().collect()
    }

    /// Returns the running nodes.
    pub fn running(&self) -> Vec<NodeId> {
        self.shared.lock().iter().filter(|(_, slot)| slot.running.is_some()).map(|(&node, _)| node).collect()
    }

    /// Returns the number of times that a node was started.
    pub fn starts(&self, node: NodeId) -> u64 {
        self.shared.lock().get(&node).map_or(0, |slot| slot.starts)
    }

    /// Returns the locations of a node's log and data.
    pub fn places(&self, node: NodeId) -> Option<NodePlaces> {
        self.shared.lock().get(&node).map(|slot| slot.places.clone())
    }

    /// Returns the number of unexpected exits that did not fit into the channel.
    pub fn deaths_dropped(&self) -> u64 {
        self.shared.deaths_dropped.load(Ordering::Relaxed)
    }

    /// Returns the last lines of a node's log.
    pub fn log_tail(&self, node: NodeId) -> String {
        self.places(node).map(|places| log_tail(&places.log)).unwrap_or_default()
    }

    fn signal_and_reap(
        &self,
        nodes: &[NodeId],
        signal: impl Fn(NodeId) -> Signal,
        timeout: Duration,
        after_signals: impl FnOnce(),
    ) -> Result<Vec<(NodeId, Ended)>, ProcessError> {
        let began = Instant::now();
        let send = |&node: &NodeId| match self.signal(node, signal(node), true) {
            // The node was between two restarts, and now stays down.
            Err(ProcessError::NotRunning(_)) if self.is_supervised(node) => None,
            sent => Some(sent.map(|process| (node, process))),
        };
        let signals: Result<Vec<_>, ProcessError> = nodes.iter().filter_map(send).collect();
        after_signals();
        let waited_for = signals?;

        let mut ended = Vec::new();
        for (node, (start, pid)) in waited_for {
            let mut slots = self.shared.lock();
            let (status, took) = loop {
                let slot = slots.get(&node).ok_or(ProcessError::Unknown(node))?;
                if let Some((last, _, status)) = slot.last
                    && last == start
                {
                    break (status, began.elapsed());
                }
                let Some(left) = timeout.checked_sub(began.elapsed()) else {
                    return Err(no_effect(node, pid, signal(node).as_str(), timeout, "was still running".to_string()));
                };
                slots = self.shared.ended.wait_timeout(slots, left).unwrap_or_else(PoisonError::into_inner).0;
            };
            ended.push((node, Ended { pid, status, took }));
        }
        Ok(ended)
    }

    /// Signals a node, and returns its start number and process ID. `ends` means that the node is
    /// expected to exit.
    fn signal(&self, node: NodeId, signal: Signal, ends: bool) -> Result<(u64, u32), ProcessError> {
        let mut slots = self.shared.lock();
        let slot = slots.get_mut(&node).ok_or(ProcessError::Unknown(node))?;
        slot.collect_sidecar_failures(node);
        if let Some(supervisor) = &mut slot.supervisor
            && ends
        {
            supervisor.hold(signal);
        }
        let running = slot.running.as_mut().ok_or(ProcessError::NotRunning(node))?;
        if ends && running.shutdown_start.is_none() {
            running.shutdown_start = Some(logs::position(&slot.places.log));
            if let Some(namespace) = &running.namespace {
                namespace.forget_orphans();
            }
        }
        if signal == self.shared.place.stop_signal_of(node) {
            exits::stop_wrapper(running.pid, signal);
        }

        // The entire group gets the signal, because some systems consist of several processes.
        killpg(Pid::from_raw(running.pid as i32), signal).map_err(|errno| ProcessError::System {
            what: format!("cannot send {signal}"),
            node,
            source: errno.into(),
        })?;
        // In a graceful shutdown, the main process stops the processes that left its group.
        if signal != self.shared.place.stop_signal_of(node) {
            self.shared.signal_all(node, signal);
        }
        Ok((running.start, running.pid))
    }

    fn signal_and_observe(
        &self,
        node: NodeId,
        signal: Signal,
        after_signal: impl FnOnce(),
        reached: impl Fn(&process_state::Threads) -> bool,
    ) -> Result<Standing, ProcessError> {
        let began = Instant::now();
        let (_, pid) = self.signal(node, signal, false)?;
        after_signal();

        loop {
            let seen = match process_state::threads(pid) {
                // The process exited as soon as it was resumed.
                Err(_) if signal == Signal::SIGCONT && self.is_supervised(node) => process_state::Threads::default(),
                seen => seen.map_err(|source| unreadable_state(node, pid, source))?,
            };
            let took = began.elapsed();
            if reached(&seen) {
                return Ok(Standing { pid, threads: seen.count, cpu_ns: seen.cpu_ns, took });
            }
            if took > SIGNAL_TIMEOUT {
                let state = format!("had {} of {} threads stopped", seen.stopped, seen.count);
                return Err(no_effect(node, pid, signal.as_str(), SIGNAL_TIMEOUT, state));
            }
            std::thread::sleep(POLL);
        }
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Slot>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Signals all processes of a node, including those that left its group, and returns their count.
    fn signal_all(&self, node: NodeId, signal: Signal) -> usize {
        let all = self.place.processes(node);
        for &pid in &all {
            // The process may have exited in the meantime.
            let _ = kill(Pid::from_raw(pid as i32), signal);
        }
        all.len()
    }
}

fn no_effect(node: NodeId, pid: u32, signal: &'static str, timeout: Duration, state: String) -> ProcessError {
    ProcessError::Unmoved { node, pid, signal, waited_ms: timeout.as_millis() as u64, state }
}

fn unreadable_state(node: NodeId, pid: u32, source: io::Error) -> ProcessError {
    ProcessError::System { what: format!("cannot read the state of process {pid}"), node, source }
}

#[cfg(test)]
#[path = "process_tests.rs"]
mod tests;
