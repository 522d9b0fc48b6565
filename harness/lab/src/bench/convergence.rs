//! Measures the time from the restart of a crashed minority until all replicas are equal.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use hearsay_engine::final_reads;
use hearsay_engine::store::{Observed, RunDirectory, load_json};

use super::Figure;

/// The workload only writes and ends with the fault, so anti-entropy must repair every difference.
const CAMPAIGN: &str = "\
campaign: convergence
cluster: {nodes: 10}
workload: {register: {keys: 1000, clients: 20, rate: 100, mix: {write: 1}, read_level: one, write_level: one}}
phases: {warmup: 1s, faults: 5200ms, converge_within: 2m}
faults: {between: 100ms, kinds: [crash: {nodes: minority, for: 5s}]}
expect: {convergence: holds}
";

/// Runs the campaign in a child process, because a sandbox holds only one cluster.
pub(super) fn measure(nodes: u16, is_simulated: bool) -> Result<Vec<Figure>> {
    let scratch = tempfile::tempdir_in(".").context("the working directory must be writable")?;
    std::fs::write(scratch.path().join("campaign.yaml"), CAMPAIGN)?;
    let output = Command::new("/proc/self/exe")
        .args(["run", "campaign.yaml", "--seed", "1", "--store", "store", "--set", &format!("nodes={nodes}")])
        .args(is_simulated.then_some("--sim"))
        .current_dir(scratch.path())
        .stderr(Stdio::null())
        .output()?;
    ensure!(
        output.status.success(),
        "the run ended with {}:\n{}",
        output.status,
        String::from_utf8_lossy(&output.stdout)
    );

    let run = RunDirectory::open(&scratch.path().join("store/latest"));
    let observed: Observed = load_json(&run.phases())?.unwrap_or_default();
    let restarted = observed.faults.first().context("the run has no fault")?.to;
    let converged = observed
        .phases
        .iter()
        .find(|phase| phase.name == final_reads::PHASE)
        .context("the run has no final reads")?
        .from;
    let seconds = converged.saturating_sub(restarted) as f64 / 1e9;

    let interval_s = hearsay_core::ClusterConfig::default().merkle_interval_ms as f64 / 1e3;
    let goal_s = if nodes <= 100 { 5.0 } else { 10.0 };
    Ok(vec![Figure {
        what: format!("time to converge, {nodes} {} nodes", if is_simulated { "simulated" } else { "real" }),
        measured: format!("{seconds:.1} s"),
        reference: format!("one anti-entropy interval: {interval_s} s"),
        ratio: Some(seconds / interval_s),
        goal: Some(format!("within {goal_s} s")),
        met: Some(seconds <= goal_s),
    }])
}
