//! Claim 6: counts non-monotonic quorum reads and successful operations with blocking, asynchronous
//! and no read repair.
//!
//! All three variants run the same plan. The checker `monotonic-quorum-reads` counts the reads that
//! return an older value than an earlier read of any client.

use hearsay_core::ReadRepair;

use super::campaign_runs::{Measurements, Run, Variant, no_problems_figure, run_variants};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 6,
    sentence: "Blocking read repair makes quorum reads monotonic at the cost of availability. Asynchronous read repair \
               responds before it repairs.",
    run,
};

const CAMPAIGN: &str = "claims/06-monotonic-reads";

const VARIANTS: [Variant; 3] = [
    Variant { name: "blocking", change: |cluster| cluster.read_repair = ReadRepair::Blocking },
    Variant { name: "async", change: |cluster| cluster.read_repair = ReadRepair::Async },
    Variant { name: "none", change: |cluster| cluster.read_repair = ReadRepair::None },
];

/// Part of the coordinator's error when a blocking repair times out.
const NOT_REPAIRED: &str = "came to hold the newest version";

/// The measurements of one run.
struct Reads {
    /// The number of successful reads.
    successful_reads: u64,
    /// The number of non-monotonic reads.
    non_monotonic: u64,
    /// The number of operations that succeeded in the fault phase, out of `started`.
    succeeded: u64,
    started: u64,
    /// Reads that failed because replicas that were to be repaired did not acknowledge in time.
    repair_timeouts: u64,
    /// The median latency in the fault phase, in milliseconds.
    p50_ms: f64,
    p99_ms: f64,
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, &VARIANTS).map(|section| vec![section])
}

/// Runs the campaign under each read repair mode and compares the results.
fn section(options: &Options, variants: &[Variant]) -> Result<Section, String> {
    let measured = run_variants(options, CAMPAIGN, variants, reads)?;
    let non_monotonic = |runs: &Measurements<Reads>| runs.sum(|run| run.non_monotonic);
    let per_100k = |runs: &Measurements<Reads>| {
        non_monotonic(runs) as f64 * 1e5 / (runs.sum(|run| run.successful_reads).max(1)) as f64
    };
    let success =
        |runs: &Measurements<Reads>| runs.sum(|run| run.succeeded) as f64 / (runs.sum(|run| run.started).max(1)) as f64;
    let repair_timeouts = |runs: &Measurements<Reads>| runs.sum(|run| run.repair_timeouts);
    let mean = |runs: &Measurements<Reads>, figure: fn(&Reads) -> f64| {
        runs.runs.iter().map(figure).sum::<f64>() / runs.runs.len().max(1) as f64
    };

    let rows = variants.iter().zip(&measured).map(|(variant, runs)| {
        vec![
            variant.name.to_owned(),
            runs.sum(|run| run.successful_reads).to_string(),
            non_monotonic(runs).to_string(),
            format!("{:.1}", per_100k(runs)),
            repair_timeouts(runs).to_string(),
            format!("{:.2}%", success(runs) * 100.0),
            format!("{:.1}", mean(runs, |run| run.p50_ms)),
            format!("{:.1}", mean(runs, |run| run.p99_ms)),
        ]
    });
    let columns = [
        "read repair",
        "quorum reads",
        "non-monotonic",
        "per 100k reads",
        "repair timeouts",
        "success rate during faults",
        "p50 (ms)",
        "p99 (ms)",
    ];

    let [blocking, asynchronous, none] = &measured[..] else { unreachable!("there are three variants") };
    let non_monotonic_figure = |name: &str, runs: &Measurements<Reads>| {
        let measured = format!("{:.1} per 100k reads", per_100k(runs));
        Figure::new(
            6,
            &format!("non-monotonic reads, read repair {name}"),
            measured,
            "more than 0",
            Some(non_monotonic(runs) > 0),
        )
    };

    let [waited, others] = [repair_timeouts(blocking), repair_timeouts(asynchronous) + repair_timeouts(none)];
    let timeout_figure = Figure::new(
        6,
        "reads that timed out waiting for repair, blocking vs. async and none",
        format!("{waited} vs. {others}"),
        "more than 0 vs. 0",
        Some(waited > 0 && others == 0),
    );

    let is_less_available = success(blocking) < success(none);
    let success = Figure::new(
        6,
        "success rate during faults, blocking vs. none",
        format!("{:.2}% vs. {:.2}%", success(blocking) * 100.0, success(none) * 100.0),
        "lower with blocking",
        // On real processes, the variation between runs exceeds this difference.
        (!options.real).then_some(is_less_available),
    );

    let figures = vec![
        Figure::new(
            6,
            "non-monotonic reads, read repair blocking",
            format!("{} of {}", non_monotonic(blocking), blocking.sum(|run| run.successful_reads)),
            "0",
            Some(non_monotonic(blocking) == 0),
        ),
        non_monotonic_figure("async", asynchronous),
        non_monotonic_figure("none", none),
        timeout_figure,
        success,
        no_problems_figure(6, &measured),
    ];

    let title =
        format!("Claim 6, {CAMPAIGN}: quorum reads and writes under the same faults, {}", options.describe_runs());
    let measured = Measured { columns: columns.map(str::to_owned).into(), rows: rows.collect() };
    Ok(Section { title, measured, figures })
}

fn reads(run: &Run) -> Reads {
    let (succeeded, started) = run.during_faults();
    let phase = run.report.operations.iter().find(|operations| operations.phase == "faults");
    Reads {
        successful_reads: run.reads(),
        non_monotonic: run.violations("monotonic-quorum-reads"),
        succeeded,
        started,
        repair_timeouts: run.failed_with(NOT_REPAIRED),
        p50_ms: phase.map_or(0.0, |phase| phase.p50_ms),
        p99_ms: phase.map_or(0.0, |phase| phase.p99_ms),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_if_repair_blocks() {
        let options = Options::for_tests(3);
        let section = section(&options, &VARIANTS).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let mut swapped = VARIANTS;
        swapped[0].change = VARIANTS[2].change;
        // One seed suffices, because its reads are non-monotonic without repair.
        let section = super::section(&Options::for_tests(1), &swapped).expect("the scenario runs");
        assert_eq!(section.figures[0].met, Some(false), "{section}");
    }
}
