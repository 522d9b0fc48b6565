//! Measures the CPU time and memory of ten broadcasts among 10,000 simulated nodes.

use std::process::{Command, Stdio};

use crate::gossip_sim::scenarios::{grown, ten_rounds};
use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::Figure;
use super::simulator::{cpu_s, resident_max_bytes};

/// The number of simulated nodes.
const NODES: u16 = 10_000;
/// The simulated time that the overlay gets to settle.
const SETTLE_MS: u64 = 120_000;

/// The results that the child process prints.
#[derive(Serialize, Deserialize)]
struct Measurements {
    /// The CPU seconds spent building the overlay (the graph of connections between nodes).
    grown_s: f64,
    /// The CPU seconds spent on the ten broadcasts.
    rounds_s: f64,
    delivered: usize,
    events: u64,
    resident_max_bytes: u64,
}

/// Runs the measurement and prints it as JSON. This needs its own process, so that peak memory
/// covers only the simulation.
///
/// # Errors
/// Returns an error if resource usage cannot be read.
pub(super) fn measure() -> Result<()> {
    let begun = cpu_s()?;
    let mut world = grown(NODES, 1, SETTLE_MS);
    let grown_s = cpu_s()? - begun;
    let (delivered, events) = ten_rounds(&mut world);
    let rounds_s = cpu_s()? - begun - grown_s;
    let rounds = Measurements { grown_s, rounds_s, delivered, events, resident_max_bytes: resident_max_bytes()? };
    println!("{}", serde_json::to_string(&rounds)?);
    Ok(())
}

/// Runs the measurement in a child process and returns its results.
///
/// # Errors
/// Returns an error if the child fails or a broadcast misses a node.
pub(super) fn figures() -> Result<Vec<Figure>> {
    let output = Command::new("/proc/self/exe")
        .args(["bench-simulated", &NODES.to_string(), "--dissemination"])
        .stderr(Stdio::inherit())
        .output()?;
    ensure!(output.status.success(), "the dissemination benchmark failed: {}", output.status);

    let rounds: Measurements =
        serde_json::from_slice(&output.stdout).context("could not parse the output of the dissemination benchmark")?;
    ensure!(
        rounds.delivered == 10 * usize::from(NODES),
        "only {} of {} deliveries arrived",
        rounds.delivered,
        10 * usize::from(NODES)
    );

    let mib = rounds.resident_max_bytes as f64 / f64::from(1 << 20);
    Ok(vec![Figure {
        what: format!("ten broadcasts among {NODES} simulated nodes"),
        measured: format!(
            "{:.2} s of CPU time, {:.0} ns for each of {} events; peak memory {mib:.0} MiB",
            rounds.rounds_s,
            rounds.rounds_s * 1e9 / rounds.events as f64,
            rounds.events
        ),
        reference: format!(
            "building the overlay: {:.2} s. Quoted, not measured here: the simulator of iroh-gossip 0.101 took 14.2 s and \
             243 MB for its two 10,000-node scenarios together, on a shared machine",
            rounds.grown_s
        ),
        ratio: Some(rounds.rounds_s / rounds.grown_s),
        goal: Some("at most 1.5 s and 250 MB".to_owned()),
        met: Some(rounds.rounds_s <= 1.5 && mib * 1.048_576 <= 250.0),
    }])
}
