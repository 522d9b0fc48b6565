//! Measures the staleness of a case, and describes the result.

use super::CHECKER;
use super::figures::{ReadCounts, Staleness};
use super::order::{Key, Span};
use super::reads::{Reads, Sample, Siblings, classify};
use crate::checker::case::Case;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::registers::Registers;
use hearsay_history::util::text::counted;

/// The classified reads of a case.
pub(super) struct Measurement<'h> {
    pub(super) registers: &'h Registers,
    pub(super) keys: Vec<Key<'h>>,
    /// All reads, including the final reads of a run.
    pub(super) reads: Reads<'h>,
    /// The counts without the final reads, which start after the cluster has had time to converge.
    pub(super) counts: ReadCounts,
    /// The largest age that any of those reads could have had.
    pub(super) age_observable: u64,
    pub(super) has_siblings: bool,
    /// A verdict that has the figures as its evidence, but no judgement yet.
    pub(super) verdict: Verdict,
}

impl<'h> Measurement<'h> {
    pub(super) fn new(
        case: &Case,
        registers: &'h Registers,
        spans: &'h [Span],
        options: &CheckOptions,
    ) -> Measurement<'h> {
        let operations = case.history.operations.iter();
        let lists: Siblings =
            operations.filter(|op| !op.siblings.is_empty()).map(|op| (op.index, op.siblings.to_vec())).collect();
        let has_siblings = options.siblings || !lists.is_empty();
        let keys = Key::all(registers, spans);
        let reads = classify(registers, &keys, has_siblings.then_some(&lists));

        let end = case.phases.iter().find(|phase| phase.name == "final-reads").map_or(u64::MAX, |phase| phase.from);
        let samples: Vec<&Sample> = reads.samples.iter().filter(|sample| sample.read.invoked < end).collect();
        let age_observable = samples.iter().map(|sample| sample.age_observable).max().unwrap_or(0);
        let figures = Staleness::of_samples(&samples, &case.faults, options.fault_aftermath);

        let mut verdict = Verdict::new(CHECKER.name);
        verdict.assume_one_clock(options);
        if has_siblings {
            verdict.assume("A read of siblings is as fresh as its newest sibling.");
        }
        figures.record(&mut verdict);
        record_percentiles(&mut verdict, "stale_ms", samples.iter().map(|sample| sample.age).collect(), 1e6);
        record_percentiles(&mut verdict, "stale_versions", samples.iter().map(|sample| sample.versions).collect(), 1.0);
        Measurement { registers, keys, age_observable, reads, counts: figures.reads(), has_siblings, verdict }
    }

    /// Returns the stale read with the highest age.
    pub(super) fn oldest(&self) -> Option<&Sample<'h>> {
        self.reads.samples.iter().filter(|sample| sample.age > 0).max_by_key(|sample| (sample.age, sample.read.index))
    }

    /// Describes the figures in one paragraph.
    pub(super) fn summary(&self) -> String {
        let figure = |name: &str| self.verdict.evidence.get(name).copied();
        let mut summary = format!(
            "Of {} that could have been stale, {} returned an overwritten value, up to {:.3} ms and {} behind.",
            counted(self.counts.total(), "read"),
            self.counts.stale,
            figure("stale_ms_max").unwrap_or(0.0),
            counted(figure("stale_versions_max").unwrap_or(0.0) as u64, "version"),
        );
        if self.counts.unclassified > 0 {
            summary += &format!(" {} could not be classified.", counted(self.counts.unclassified, "read"));
        }
        if let Some(delta_ms) = figure("delta_ms") {
            summary +=
                &format!(" Delta (how much earlier reads would have to begin to be linearizable) is {delta_ms:.3} ms.");
        }
        summary
    }

    /// Returns the verdict if no bound is exceeded or in doubt.
    pub(super) fn finish(self) -> Verdict {
        let summary = self.summary();
        match (self.counts.total(), self.counts.classified()) {
            (0, _) => {
                let reason = "No read could have been stale: none began after a write to its key had completed.";
                self.verdict.unknown(Reason::NothingToJudge, reason)
            }
            (_, 0) => self.verdict.unknown(Reason::Ambiguous, "No read could be classified as fresh or stale."),
            _ => self.verdict.because(Judgement::Holds, summary),
        }
    }
}

/// Records percentiles of all reads, among which a read that is not stale counts as 0.
fn record_percentiles(verdict: &mut Verdict, name: &str, mut values: Vec<u64>, unit: f64) {
    values.sort_by(Ord::cmp);
    for (suffix, percentile) in [("p50", 50), ("p99", 99), ("max", 100)] {
        if let Some(value) = values[..(values.len() * percentile).div_ceil(100)].last() {
            verdict.measure(format!("{name}_{suffix}"), *value as f64 / unit);
        }
    }
}
