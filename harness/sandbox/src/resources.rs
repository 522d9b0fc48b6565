//! Samples the resource usage of the nodes' processes, and writes it to `resources.jsonl`.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::ResourceSample;
use hearsay_engine::store::{JsonLines, RunDirectory};
use nix::time::ClockId;
use procfs::process::{Process, all_processes};

use crate::memory::memory_bytes;
use crate::node_disk::contents;
use crate::overload::nanoseconds;
use crate::process::Nodes;

const INTERVAL_MIN: Duration = Duration::from_millis(500);
/// A pause is this many times the CPU time of the round before it, so that a large cluster costs little. Elapsed time would
/// leave a busy machine without samples.
const PAUSE_PER_ROUND: u32 = 50;
/// A pause is at least this fraction of the run so far, so that a long run has a small file.
const PAUSES_PER_RUN: u32 = 1_000;
/// The time in which a new process starts its program, even on a busy machine.
const START_TIME_MAX: Duration = Duration::from_millis(250);

/// A thread that samples until this value is dropped.
pub(crate) struct Sampler {
    /// Dropping the sender stops the thread.
    thread: Option<(Sender<()>, JoinHandle<()>)>,
}

impl Sampler {
    /// Starts to sample. If the file cannot be written, the run only lacks its samples.
    pub(crate) fn start(nodes: Nodes, directory: &RunDirectory, load_began: Instant) -> Sampler {
        let Ok(mut file) = JsonLines::create(&directory.resources()) else { return Sampler { thread: None } };
        let (running, stop) = mpsc::channel();
        let work = move || {
            let mut pause = Duration::ZERO;
            let mut cost = Duration::ZERO;
            while stop.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                let time = load_began.elapsed();
                let used = thread_cpu_time();
                if sample_all(&nodes, nanoseconds(time)).iter().any(|sample| file.append(sample).is_err()) {
                    return;
                }
                // A single costly round does not lengthen the pause.
                let previous_cost = std::mem::replace(&mut cost, thread_cpu_time().saturating_sub(used));
                pause = INTERVAL_MIN.max(cost.min(previous_cost) * PAUSE_PER_ROUND).max(time / PAUSES_PER_RUN);
            }
        };
        let thread = thread::Builder::new().name("resources".to_owned()).spawn(work);
        Sampler { thread: thread.ok().map(|thread| (running, thread)) }
    }
}

impl Drop for Sampler {
    fn drop(&mut self) {
        if let Some((running, thread)) = self.thread.take() {
            drop(running);
            _ = thread.join();
        }
    }
}

fn thread_cpu_time() -> Duration {
    ClockId::CLOCK_THREAD_CPUTIME_ID.now().map(Duration::from).unwrap_or_default()
}

/// Identifies the network namespace of a process or thread. Unlike `ns/net`, this needs no right to trace it.
fn network_of(pid: u32) -> Option<u64> {
    Some(std::fs::metadata(format!("/proc/{pid}/net/dev")).ok()?.ino())
}

/// Returns a running thread of a process, and its network. The main thread can exit before the others.
fn running_thread(pid: u32) -> Option<(u32, u64)> {
    let with_network = |thread: u32| Some((thread, network_of(thread)?));
    with_network(pid).or_else(|| {
        let threads = Process::new(pid.cast_signed()).ok()?.tasks().ok()?;
        threads.flatten().find_map(|thread| with_network(thread.tid.cast_unsigned()))
    })
}

fn is_new(pid: u32) -> bool {
    let age = || {
        let ticks = Process::new(pid.cast_signed()).ok()?.stat().ok()?.starttime;
        let now = Duration::from(ClockId::CLOCK_BOOTTIME.now().ok()?);
        Some(now.saturating_sub(Duration::from_millis(ticks * 1_000 / procfs::ticks_per_second())))
    };
    age().is_some_and(|age| age < START_TIME_MAX)
}

/// Samples the running nodes. Every process in the network namespace of a node belongs to it.
fn sample_all(nodes: &Nodes, time: u64) -> Vec<ResourceSample> {
    let mut networks: BTreeMap<u64, Vec<u32>> = BTreeMap::new();
    for pid in all_processes().into_iter().flatten().flatten().map(|process| process.pid.cast_unsigned()) {
        if let Some((thread, network)) = running_thread(pid) {
            networks.entry(network).or_default().push(thread);
        }
    }
    if let Some(own) = network_of(std::process::id()) {
        networks.remove(&own);
    }

    let sample = |node| {
        let pid = nodes.pid(node)?;
        let (thread, network) = running_thread(pid)?;
        let pids = networks.get(&network);
        let mut sample = sample_node(nodes, node, pids.map_or(&[thread], Vec::as_slice));
        sample.sent_bytes = pids.and_then(|_| sent_bytes(thread));
        // The other values of a process that has exited meanwhile are incomplete.
        (nodes.pid(node) == Some(pid)).then_some(ResourceSample { time, pid, ..sample })
    };
    nodes.all().into_iter().filter_map(sample).collect()
}

fn sample_node(nodes: &Nodes, node: NodeId, pids: &[u32]) -> ResourceSample {
    let sum = |read: fn(&Process) -> Option<u64>| {
        pids.iter().filter_map(|pid| read(&Process::new(pid.cast_signed()).ok()?)).reduce(u64::saturating_add)
    };
    ResourceSample {
        node: node.to_string(),
        cpu_ms: sum(|process| {
            // The time of a child that has exited is added to that of its parent.
            let stat = process.stat().ok()?;
            let ticks = stat.utime + stat.stime + (stat.cutime + stat.cstime).cast_unsigned();
            Some(ticks * 1_000 / procfs::ticks_per_second())
        }),
        memory_bytes: memory_bytes(Path::new("/proc"), pids, is_new),
        disk_bytes: nodes.places(node).and_then(|places| Some(contents(&places.disk).ok()?.bytes)),
        open_files: sum(|process| Some(process.fd_count().ok()? as u64)),
        ..ResourceSample::default()
    }
}

fn sent_bytes(pid: u32) -> Option<u64> {
    let devices = Process::new(pid.cast_signed()).ok()?.dev_status().ok()?;
    Some(devices.values().filter(|device| device.name != "lo").map(|device| device.sent_bytes).sum())
}
