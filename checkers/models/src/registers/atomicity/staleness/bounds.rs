//! Compares a measurement with the bounds on staleness.
//!
//! A bound is violated only by reads that are certainly stale, and it holds only if the unclassified
//! reads cannot exceed it.

use super::delta;
use super::measurement::Measurement;
use crate::checker::context::Context;
use crate::registers::atomicity::linearizable;
use crate::registers::reads_from::Graph;
use crate::verdict::kind::Kind;
use hearsay_history::History;
use hearsay_history::registers::RegisterOp;

use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::util::text::counted;

/// The number of reads that a run needs to pass any bound.
const READS_MIN: u64 = 100;
/// If none of n independent reads is stale, the share is below 3/n with 95% confidence.
const RULE_OF_THREE: u64 = 3;
const MILLION: u64 = 1_000_000;

/// The bounds of one check.
pub(super) struct Bounds {
    /// The bound on Delta and on the age of each read.
    pub(super) age_ms: Option<f64>,
    /// The bound on the share of stale reads.
    pub(super) per_million: Option<u32>,
    /// Whether a pass needs enough reads to stand for the system, and not only for this history.
    pub(super) needs_sample: bool,
}

impl Bounds {
    pub(super) fn judge(&self, mut measured: Measurement<'_>, history: &History<'_>, context: &Context<'_>) -> Verdict {
        let options = context.options;
        let registers = measured.registers;
        let graph = Graph::new(registers);
        let duplicates = graph.duplicate_write_message();
        let mut impossible = std::mem::take(&mut measured.reads.impossible);
        if duplicates.is_none() {
            impossible.extend(graph.impossible.iter().map(|read| &registers.ops[read.read() as usize]));
        }
        if !impossible.is_empty() {
            return report_impossible(measured, impossible);
        }

        // Delta needs the write of each read, and a total order of the versions.
        let (mut delta, mut key) =
            (duplicates.is_none() && !measured.has_siblings).then(|| delta::lower_bound(&measured, &graph)).unzip();
        let mut within_limit = Judgement::Holds;
        if let Some(least) = delta {
            if delta::confirm(&measured, least, options) == Judgement::Holds {
                measured.verdict.evidence.insert("delta_ms".to_owned(), least as f64 / 1e6);
            } else if let Some(limit) = self.age_ms
                && !self.is_too_old(least)
            {
                within_limit = delta::confirm(&measured, (limit * 1e6).round() as u64, options);
            }
        }
        if within_limit == Judgement::Violated {
            delta = Some(u64::MAX);
            key = None;
            measured.verdict.explanation.push(
                "Reads disagreed for too long about whether a key was deleted. The model `linearizable` shows such reads.".to_owned());
        }

        let exceeded = self.exceeded(&measured, delta);
        if !exceeded.is_empty() {
            let has_old_read = measured.oldest().is_some_and(|sample| self.is_too_old(sample.age));
            if let Some(key) = key
                && !has_old_read
                && delta.is_some_and(|delta| self.is_too_old(delta))
            {
                measured.verdict.explanation.push(format!(
                    "Key {key}: reads disagreed about the order of its writes for too long. The model `linearizable` \
                     shows such reads."
                ));
            }
            return report_exceeded(measured, exceeded);
        }
        if let Some(reason) = self.missing_evidence(&measured) {
            return measured.verdict.unknown(Reason::TooLittle, reason);
        }

        if within_limit == Judgement::Unknown {
            let reason =
                "Delta depends on which deletes the reads observed, and the search for them exceeded its budget.";
            return measured.verdict.unknown(Reason::Ambiguous, reason);
        }

        let is_linearizable = || {
            let options = CheckOptions { real_time_writes: true, orders: None, ..options.clone() };
            !measured.has_siblings
                && (linearizable::CHECKER.check)(history, &context.with_options(&options)).judgement == Judgement::Holds
        };
        let duplicates = if self.age_ms.is_some() { duplicates } else { None };
        match duplicates.or_else(|| self.doubt(&measured)) {
            Some(reason) if !is_linearizable() => measured.verdict.unknown(Reason::Ambiguous, reason),
            _ => measured.finish(),
        }
    }

    /// Returns the kind and the description of each bound that is certainly exceeded.
    fn exceeded(&self, measured: &Measurement<'_>, delta: Option<u64>) -> Vec<(Kind, String)> {
        let mut exceeded = Vec::new();
        let times = [("Delta", delta), ("The age of that read", measured.oldest().map(|sample| sample.age))];
        if let Some(limit) = self.age_ms
            && let Some((name, _)) = times.iter().find(|(_, time)| time.is_some_and(|time| self.is_too_old(time)))
        {
            exceeded.push((Kind::TooStale, format!("{name} exceeds the limit of {limit} ms.")));
        }

        // A small sample is a violation only if the missing reads could not make up for it.
        if let Some(limit) = self.per_million
            && self.is_too_often(measured.counts.stale, measured.counts.total().max(self.reads_min()))
        {
            let percent = f64::from(limit) / 1e4;
            exceeded.push((Kind::TooOftenStale, format!("The share of stale reads exceeds the limit of {percent}%.")));
        }
        exceeded
    }

    /// Explains why the run is too short to pass.
    fn missing_evidence(&self, measured: &Measurement<'_>) -> Option<String> {
        let reads = measured.counts.total();
        let needed = self.reads_min();
        if reads < needed {
            return Some(format!(
                "{} could have been stale, but the bound needs {needed}. Raise `rate`, or lengthen the phases.",
                counted(reads, "read")
            ));
        }

        let limit = self.age_ms?;
        if !self.needs_sample || self.is_too_old(measured.age_observable) {
            return None;
        }
        Some(format!(
            "No read of the workload began more than {limit} ms after a write to its key, so none could have \
             exceeded the bound. Lengthen the phases, `key_life` or `writes_per_key`."
        ))
    }

    /// Explains why the reads whose source is uncertain could exceed a bound.
    fn doubt(&self, measured: &Measurement<'_>) -> Option<String> {
        let counts = measured.counts;
        let samples = &measured.reads.samples;
        let oldest = samples.iter().filter(|sample| sample.age_max > sample.age).max_by_key(|sample| sample.age_max)?;
        let may_exceed =
            self.is_too_old(oldest.age_max) || self.is_too_often(counts.stale + counts.unclassified, counts.total());
        may_exceed.then(|| {
            format!(
                "The bound depends on reads that several writes or deletes can explain, such as {}. A workload \
                 with unique values and no deletes avoids this.",
                oldest.read.index
            )
        })
    }

    fn reads_min(&self) -> u64 {
        match self.per_million {
            _ if !self.needs_sample => 0,
            Some(limit @ 1..) => READS_MIN.max((RULE_OF_THREE * MILLION).div_ceil(limit.into())),
            _ => READS_MIN,
        }
    }

    fn is_too_old(&self, nanoseconds: u64) -> bool {
        self.age_ms.is_some_and(|limit| nanoseconds as f64 / 1e6 > limit)
    }

    fn is_too_often(&self, stale: u64, reads: u64) -> bool {
        self.per_million.is_some_and(|limit| stale * MILLION > reads * u64::from(limit))
    }
}

fn describe_read(measured: &Measurement<'_>, read: &RegisterOp) -> String {
    let key = measured.registers.key_of(read);
    let value = measured.registers.text_of(read.value());
    format!("Key {key}: {} read {value} ({})", measured.registers.process(read), read.index)
}

fn report_impossible(measured: Measurement<'_>, mut reads: Vec<&RegisterOp>) -> Verdict {
    reads.sort_by_cached_key(|read| read.index.0);
    reads.dedup();
    let first = describe_read(&measured, reads[0]);

    let mut verdict = measured.verdict;
    verdict.violations = reads.len() as u64;
    verdict.found(Kind::ThinAir, reads.len() as u64);
    verdict.involve(reads[0].index);
    verdict.explanation.push(format!("{first}, but no write of that value had begun, or the write definitely failed."));
    verdict.because(Judgement::Violated, "No amount of staleness can explain that read.")
}

fn report_exceeded(measured: Measurement<'_>, exceeded: Vec<(Kind, String)>) -> Verdict {
    let mut verdict = measured.verdict.clone();
    if let Some(oldest) = measured.oldest() {
        let read = describe_read(&measured, oldest.read);
        let age_ms = oldest.age as f64 / 1e6;
        verdict.involve(oldest.read.index);
        verdict.involve(oldest.latest.index);
        verdict.explanation.push(format!("{read} {age_ms:.3} ms after that value had been overwritten."));
    }
    verdict.explanation.push(measured.summary());

    for (kind, description) in exceeded {
        verdict.violations += 1;
        verdict.found(kind, 1);
        verdict = verdict.because(Judgement::Violated, description);
    }
    verdict
}
