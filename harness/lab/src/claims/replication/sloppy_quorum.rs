//! Tests claim 11 by comparing the availability and stale reads of strict and sloppy quorums under
//! the same partitions. A sloppy quorum accepts other nodes in place of unreachable replicas.
//!
//! A read is stale if it returns a value older than a write that was acknowledged before the read
//! began. The checker `linearizable` counts these reads.

use super::campaign_runs::{Measurements, Run, Variant, no_problems_figure, run_variants};
use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 11,
    sentence: "A sloppy quorum uses the next healthy nodes as fallback replicas, which trades consistency for availability.",
    run,
};

const CAMPAIGN: &str = "claims/11-sloppy-quorum";

const VARIANTS: [Variant; 2] = [
    Variant { name: "strict", change: |cluster| cluster.sloppy = false },
    Variant { name: "sloppy", change: |cluster| cluster.sloppy = true },
];

/// The measurements of one run.
struct RunCounts {
    /// The number of operations that succeeded in the fault phase, out of `started`.
    succeeded: u64,
    started: u64,
    reads: u64,
    stale: u64,
    /// The number of acknowledged writes that were lost.
    lost: u64,
    converged: bool,
}

fn run(options: &Options) -> Result<Vec<Section>, String> {
    section(options, &VARIANTS).map(|section| vec![section])
}

/// Runs the campaign with both kinds of quorum and compares the results.
fn section(options: &Options, variants: &[Variant]) -> Result<Section, String> {
    let measured = run_variants(options, CAMPAIGN, variants, count_results)?;
    let success = |runs: &Measurements<RunCounts>| {
        runs.sum(|run| run.succeeded) as f64 / runs.sum(|run| run.started).max(1) as f64
    };
    let stale = |runs: &Measurements<RunCounts>| runs.sum(|run| run.stale);
    let converged = |runs: &Measurements<RunCounts>| runs.runs.iter().filter(|run| run.converged).count();

    let rows = variants.iter().zip(&measured).map(|(variant, runs)| {
        vec![
            variant.name.to_owned(),
            runs.sum(|run| run.started).to_string(),
            format!("{:.2}%", success(runs) * 100.0),
            runs.sum(|run| run.reads).to_string(),
            stale(runs).to_string(),
            runs.sum(|run| run.lost).to_string(),
            format!("{} of {}", converged(runs), runs.runs.len()),
        ]
    });
    let columns =
        ["quorum", "operations during faults", "success rate", "reads", "stale reads", "lost writes", "converged"];

    let [strict, sloppy] = &measured[..] else { unreachable!("there are two variants") };
    let figures = vec![
        Figure::new(
            11,
            "success rate during faults, sloppy vs. strict",
            format!("{:.2}% vs. {:.2}%", success(sloppy) * 100.0, success(strict) * 100.0),
            "higher with sloppy",
            Some(success(sloppy) > success(strict)),
        ),
        Figure::new(11, "stale reads, strict", stale(strict).to_string(), "0", Some(stale(strict) == 0)),
        Figure::new(11, "stale reads, sloppy", stale(sloppy).to_string(), "more than 0", Some(stale(sloppy) > 0)),
        Figure::new(
            11,
            "acknowledged writes lost after the handoff, sloppy",
            sloppy.sum(|run| run.lost).to_string(),
            "0",
            Some(sloppy.sum(|run| run.lost) == 0 && converged(sloppy) == sloppy.runs.len()),
        ),
        no_problems_figure(11, &measured),
    ];

    let title = format!("Claim 11, {CAMPAIGN}: six nodes are partitioned into halves, {}", options.describe_runs());
    let measured = Measured { columns: columns.map(str::to_owned).into(), rows: rows.collect() };
    Ok(Section { title, measured, figures })
}

fn count_results(run: &Run) -> RunCounts {
    let (succeeded, started) = run.during_faults();
    RunCounts {
        succeeded,
        started,
        reads: run.reads(),
        stale: run.violations("linearizable"),
        lost: run.violations("acknowledged-writes"),
        converged: run.violations("convergence") == 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_holds_only_with_a_sloppy_quorum() {
        let options = Options::for_tests(1);
        let section = section(&options, &VARIANTS).expect("the scenario runs");
        assert!(section.agrees(), "{section}");
        let section = super::section(&options, &[VARIANTS[0], VARIANTS[0]]).expect("the scenario runs");
        assert!(!section.agrees(), "{section}");
    }
}
