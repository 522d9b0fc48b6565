//! Measures the time until every node of a new sandboxed cluster is ready, the costs of an idle node, and
//! the throughput.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use hearsay_core::NodeId;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::campaign;
use hearsay_sandbox::Sandbox;
use hearsay_sandbox::cluster::Cluster;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::enter::MARKER;

use super::measure::median;
use super::throughput::{self, Costs};
use super::usage::Usage;
use super::{Figure, Options};

/// Program starts that are timed for the reference.
const STARTS: usize = 20;
/// How long the cluster idles before its memory is read.
const IDLE: Duration = Duration::from_secs(5);

/// Returns the targets for a cluster size: the seconds until it is ready, and the MiB per node.
fn goals(nodes: u16) -> (f64, f64) {
    match nodes {
        ..=5 => (1.0, 12.0),
        _ => (5.0, 30.0),
    }
}

/// Returns the resident memory of a process, in MiB.
pub(super) fn resident_mib(pid: u32) -> Result<f64> {
    Ok(super::measure::resident_bytes(pid)? as f64 / f64::from(1 << 20))
}

/// Returns the time in seconds to start and exit this program, which is a lower bound on the cost
/// of starting a node.
fn measure_process_startup() -> Result<f64> {
    let mut times = Vec::new();
    for _ in 0..STARTS {
        let begin = Instant::now();
        let status = Command::new("/proc/self/exe")
            .arg("--version")
            .env_remove(MARKER)
            .stdout(std::process::Stdio::null())
            .status()?;
        anyhow::ensure!(status.success(), "`hearsay --version` failed: {status}");
        times.push(begin.elapsed().as_secs_f64());
    }
    Ok(median(times))
}

/// Returns a campaign with default settings and almost no load.
pub(super) fn idle_campaign(nodes: u16, seconds: u32) -> Result<campaign::Campaign> {
    let text = format!(
        "campaign: bench\ncluster: {{nodes: {nodes}, replication: 3}}\nworkload: {{register: {{keys: 1, clients: 1, \
         rate: 1, mix: {{read: 1}}, read_level: one, write_level: one}}}}\nphases: {{warmup: {seconds}s}}\n\
         expect: {{convergence: any}}\n"
    );
    campaign::parse("bench", &text).map_err(|mistakes| anyhow!("{mistakes}"))
}

/// Starts a cluster of `nodes` nodes and measures it. It can be called once per sandbox.
///
/// # Errors
/// Returns an error if the cluster is not ready in time or a system call fails.
pub(super) async fn cluster(sandbox: &Sandbox, nodes: u16, options: &Options) -> Result<(Vec<Figure>, Costs)> {
    let start = measure_process_startup()?;
    let plan = throughput::plan(nodes)?;
    // Use the same kind of disk as a real run.
    let scratch = tempfile::tempdir_in(".").context("the working directory must be writable")?;
    let directory = RunDirectory::create(scratch.path(), "bench", "now", 1)?;

    let begin = Instant::now();
    let (cluster, _died) = Cluster::spawn(&plan, &directory, sandbox, DiskKind::Auto)?;
    let started = begin.elapsed().as_secs_f64();
    cluster.wait_for_health(&plan).await.map_err(|missing| anyhow!("the cluster did not become ready: {missing}"))?;
    let ready = begin.elapsed().as_secs_f64();

    let startup = Usage::read(&cluster).await?;
    let idle_since = Instant::now();
    tokio::time::sleep(IDLE).await;
    let idle = Usage::read(&cluster).await?.per(startup, idle_since.elapsed().as_secs_f64() * f64::from(nodes));

    let memory_mib: Result<Vec<f64>> = plan
        .cluster
        .members
        .iter()
        .map(|&node: &NodeId| resident_mib(cluster.nodes.pid(node).with_context(|| format!("{node} is not running"))?))
        .collect();
    let memory_mib = memory_mib?;
    let largest = memory_mib.iter().copied().fold(0.0, f64::max);
    let costs = throughput::measure(&cluster, &plan, idle, options).await?;
    cluster.stop().await?;

    let (ready_goal_s, memory_goal_mib) = goals(nodes);
    let reference = start * f64::from(nodes) / 2.0;
    let figures = vec![
        Figure {
            what: format!("startup of a sandbox and a cluster of {nodes} nodes"),
            measured: format!("{ready:.2} s (processes started after {started:.2} s)"),
            reference: format!("starting hearsay {nodes} times on two cores: {reference:.2} s"),
            ratio: Some(ready / reference),
            goal: Some(format!("within {ready_goal_s} s")),
            met: Some(ready <= ready_goal_s),
        },
        Figure {
            what: format!("resident memory of an idle node, {nodes} nodes"),
            measured: format!("median {:.1} MiB, maximum {largest:.1} MiB", median(memory_mib)),
            reference: "none".to_string(),
            ratio: None,
            goal: (nodes != 50).then(|| format!("at most {memory_goal_mib} MiB")),
            met: (nodes != 50).then_some(largest <= memory_goal_mib),
        },
        Figure {
            what: format!("CPU time of an idle node, {nodes} nodes"),
            measured: format!("{:.1} ms per second", idle.cpu_ms),
            reference: format!("its startup: {:.0} ms", startup.cpu_ms / f64::from(nodes)),
            ratio: None,
            goal: None,
            met: None,
        },
    ];
    Ok((figures, costs))
}
