//! Measures the simulator's speed and how it scales with the number of nodes.
//!
//! Everything runs on one thread and is measured in that thread's CPU time, to minimize the effect
//! of other load. The reference is a bare event queue that pops one event and pushes another, which
//! no discrete-event simulator can beat. Each cluster size runs in its own process, so that peak
//! memory is measured separately.

use std::hint::black_box;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use hearsay_engine::exit::Outcome;
use hearsay_plan::{campaign, make_plan};
use hearsay_sim::{Settings, benchmark_queue, simulate};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use serde::{Deserialize, Serialize};

use super::measure::median;
use super::{Figure, Options};

/// The minimum target of simulated events per second on one core.
const EVENTS_GOAL_PER_S: f64 = 500e3;
/// The minimum target of virtual seconds per real second.
const SPEEDUP_GOAL: f64 = 100.0;
/// Events that wait in the bare queue, about as many as in a run of five nodes.
const PENDING_SMALL: usize = 256;
/// The number of waiting events per node of a large cluster.
const PENDING_PER_NODE: usize = 16;
/// The number of iterations of the bare queue in one measurement.
const QUEUE_ITERATIONS: u64 = 2_000_000;
/// The campaign that is measured at several sizes.
const LARGE_CAMPAIGN: &str = "ten-thousand";
/// The cluster sizes. The first is the baseline.
const SIZES: [u16; 3] = [100, 1_000, 10_000];
/// The allowed cost of an event in the largest cluster relative to the smallest. The queue is
/// deeper, and there are more cache misses.
const GROWTH_GOAL: f64 = 4.0;
/// The allowed resident memory of the largest cluster.
const RESIDENT_GOAL_GIB: f64 = 2.0;

/// Arguments of the hidden command that measures one size in a process of its own.
#[derive(Args, Debug)]
pub struct BenchSimulatedArgs {
    nodes: u16,
    /// Measure ten broadcasts in the gossip layer instead of a full campaign.
    #[arg(long)]
    dissemination: bool,
    /// Measure a cluster that idles for this many seconds instead.
    #[arg(long, conflicts_with = "dissemination")]
    idle: Option<u32>,
}

/// The measurements of one cluster size.
#[derive(Debug, Serialize, Deserialize)]
struct SizeResult {
    events: u64,
    virtual_s: f64,
    cpu_s: f64,
    /// The CPU nanoseconds of one pop and push on a bare queue with equally many waiting events.
    turn_ns: f64,
    resident_max_bytes: u64,
    outcome: Outcome,
}

/// CPU time of this thread so far, seconds.
pub(super) fn cpu_s() -> Result<f64> {
    let usage = getrusage(UsageWho::RUSAGE_THREAD)?;
    Ok((usage.user_time().num_microseconds() + usage.system_time().num_microseconds()) as f64 / 1e6)
}

/// Returns the CPU nanoseconds of one pop and push on a bare queue that holds `pending` events.
fn queue_step_ns(pending: usize) -> Result<f64> {
    let before = cpu_s()?;
    black_box(benchmark_queue(pending, QUEUE_ITERATIONS));
    Ok((cpu_s()? - before) * 1e9 / QUEUE_ITERATIONS as f64)
}

/// Measures five nodes under load and faults.
///
/// # Errors
/// Returns an error if a run has an unexpected result or resource usage cannot be read.
pub(super) fn quickstart(options: &Options) -> Result<Vec<Figure>> {
    let campaign = campaign::load("quickstart")?;
    let mut rates = Vec::new();
    let mut bare_rates = Vec::new();
    let mut speedups = Vec::new();
    for seed in 1..=options.rounds.max(3) as u64 {
        bare_rates.push(1e9 / queue_step_ns(PENDING_SMALL)?);
        let begun = cpu_s()?;
        let plan = make_plan(&campaign, seed);
        let planned = cpu_s()?;
        let simulated = simulate(&plan, Settings::default());
        let simulated_s = cpu_s()? - planned;
        let report = simulated.build_report(&plan, String::new(), String::new());
        let total_s = cpu_s()? - begun;

        ensure!(
            report.outcome == Outcome::AsExpected,
            "seed {seed} had an unexpected result: {}",
            report.outcome.words()
        );
        let simulation = report.simulation.context("the simulated run reported no event count")?;
        rates.push(simulation.events as f64 / simulated_s);
        speedups.push(simulation.virtual_ns as f64 / 1e9 / total_s);
    }

    let rate = median(rates);
    let bare = median(bare_rates);
    let speedup = median(speedups);
    Ok(vec![
        Figure {
            what: "simulator, quickstart: 5 nodes under load and faults".to_owned(),
            measured: format!("{:.0}k events/s, {:.0} ns each", rate / 1e3, 1e9 / rate),
            reference: format!("an event queue alone: {:.0}k events/s", bare / 1e3),
            ratio: Some(rate / bare),
            goal: Some(format!("at least {:.0}k events/s", EVENTS_GOAL_PER_S / 1e3)),
            met: Some(rate >= EVENTS_GOAL_PER_S),
        },
        Figure {
            what: "simulator, quickstart: plan, run and check".to_owned(),
            measured: format!("{speedup:.0} times real time"),
            reference: "real time".to_owned(),
            ratio: Some(speedup),
            goal: Some(format!("at least {SPEEDUP_GOAL:.0} times")),
            met: Some(speedup >= SPEEDUP_GOAL),
        },
    ])
}

/// Measures one campaign at increasing cluster sizes.
///
/// # Errors
/// Returns an error if a run has an unexpected result or a child process fails.
pub(super) fn sizes() -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    let mut first_ns = None;
    for nodes in SIZES {
        let SizeResult { events, virtual_s, cpu_s, turn_ns, resident_max_bytes, outcome } =
            measure_in_child_process(nodes, &[])?;
        ensure!(
            outcome == Outcome::AsExpected,
            "the simulation of {nodes} nodes had an unexpected result: {}",
            outcome.words()
        );

        let event_ns = cpu_s * 1e9 / events as f64;
        let first_ns = *first_ns.get_or_insert(event_ns);
        let largest = nodes == SIZES[SIZES.len() - 1];
        figures.push(Figure {
            what: format!("simulator, {LARGE_CAMPAIGN} with {nodes} nodes"),
            measured: format!(
                "{event_ns:.0} ns per event; {:.1} million events, {virtual_s:.0} s simulated in {cpu_s:.1} s",
                events as f64 / 1e6
            ),
            reference: format!("{first_ns:.0} ns with {} nodes; an event queue alone: {turn_ns:.0} ns", SIZES[0]),
            ratio: Some(event_ns / first_ns),
            goal: largest.then(|| format!("at most {GROWTH_GOAL:.0} times the cost in the smallest cluster")),
            met: largest.then_some(event_ns <= GROWTH_GOAL * first_ns),
        });

        if largest {
            let gib = resident_max_bytes as f64 / f64::from(1 << 30);
            figures.push(Figure {
                what: format!("simulator, {nodes} nodes, peak resident memory"),
                measured: format!(
                    "{gib:.2} GiB, {:.1} KiB per node",
                    resident_max_bytes as f64 / 1024.0 / f64::from(nodes)
                ),
                reference: "none".to_owned(),
                ratio: None,
                goal: Some(format!("at most {RESIDENT_GOAL_GIB:.0} GiB")),
                met: Some(gib <= RESIDENT_GOAL_GIB),
            });
        }
    }
    Ok(figures)
}

/// Measures the startup, the idle CPU time and the memory of a simulated cluster with default settings.
pub(super) fn idle_cluster(nodes: u16) -> Result<Vec<Figure>> {
    let short = measure_in_child_process(nodes, &["--idle", "1"])?;
    let long = measure_in_child_process(nodes, &["--idle", "31"])?;
    let idle_share = (long.cpu_s - short.cpu_s) / (long.virtual_s - short.virtual_s) / f64::from(nodes);
    let memory_kib = long.resident_max_bytes as f64 / 1024.0 / f64::from(nodes);

    let figure = |what: &str, measured| Figure {
        what: format!("{what}, {nodes} simulated nodes"),
        measured,
        reference: "none".to_owned(),
        ratio: None,
        goal: None,
        met: None,
    };
    Ok(vec![
        figure("startup", format!("{:.2} s of CPU time", short.cpu_s)),
        figure("resident memory of an idle node", format!("{memory_kib:.0} KiB")),
        figure("CPU time of an idle node", format!("{:.2} ms per simulated second", idle_share * 1e3)),
    ])
}

fn measure_in_child_process(nodes: u16, options: &[&str]) -> Result<SizeResult> {
    let output = Command::new("/proc/self/exe")
        .args(["bench-simulated", &nodes.to_string()])
        .args(options)
        .stderr(Stdio::inherit())
        .output()?;
    ensure!(output.status.success(), "the simulator benchmark with {nodes} nodes failed: {}", output.status);
    serde_json::from_slice(&output.stdout)
        .with_context(|| format!("could not parse the output of the simulator benchmark with {nodes} nodes"))
}

/// Measures one cluster size and prints the result as JSON.
///
/// # Errors
/// Returns an error if the campaign or the resource usage cannot be read.
pub fn measure_size(args: &BenchSimulatedArgs) -> Result<()> {
    if args.dissemination {
        return super::dissemination::measure();
    }
    let turn_ns = queue_step_ns(PENDING_PER_NODE * usize::from(args.nodes))?;
    let mut campaign = match args.idle {
        Some(seconds) => super::cluster::idle_campaign(args.nodes, seconds)?,
        None => campaign::load(LARGE_CAMPAIGN)?,
    };
    campaign.cluster.members = (1..=args.nodes).map(hearsay_core::NodeId).collect();
    let plan = make_plan(&campaign, 1);
    let begun = cpu_s()?;
    let simulated = simulate(&plan, Settings::default());
    let cpu_s = cpu_s()? - begun;
    let report = simulated.build_report(&plan, String::new(), String::new());
    let simulation = report.simulation.context("the simulated run reported no event count")?;
    let result = SizeResult {
        events: simulation.events,
        virtual_s: simulation.virtual_ns as f64 / 1e9,
        cpu_s,
        turn_ns,
        resident_max_bytes: resident_max_bytes()?,
        outcome: report.outcome,
    };
    println!("{}", serde_json::to_string(&result)?);
    Ok(())
}

/// Returns the peak resident memory of this process.
pub(super) fn resident_max_bytes() -> Result<u64> {
    let kib = procfs::process::Process::myself()?.status()?.vmhwm;
    Ok(kib.ok_or_else(|| anyhow!("the kernel does not report the peak memory"))? << 10)
}
