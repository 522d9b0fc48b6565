//! The figures of a staleness measurement, and their form in the evidence of a verdict.
//!
//! All figures derive from counts, so the figures of several runs can be added.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::CHECKER;
use super::reads::Sample;
use crate::checker::case::FaultWindow;
use crate::verdict::Verdict;

/// The end of the first interval of a curve, in microseconds.
const FIRST_INTERVAL_US: u64 = 100;
const AGE_MAX: &str = "age_us_max";

/// How often and for how long the reads of a history were stale.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staleness {
    /// The reads with no fault, and no recovery from one, since the latest acknowledged write began.
    pub without_faults: Visibility,
    /// The other reads.
    pub with_faults: Visibility,
    /// The number of stale reads by age in microseconds, rounded up to two significant digits.
    ages_us: BTreeMap<u64, u64>,
    age_us_max: u64,
}

/// A t-visibility curve: the reads by the time since the latest acknowledged write of their key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Visibility(BTreeMap<u64, ReadCounts>);

/// The number of reads in each class.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadCounts {
    /// The reads of a value that had not been overwritten.
    pub fresh: u64,
    /// The reads of a value that had been overwritten.
    pub stale: u64,
    /// The reads that may be either.
    pub unclassified: u64,
}

impl Staleness {
    /// Reads the figures from the evidence of a verdict. Returns `None` if the verdict is of another
    /// model, or if no read was measured.
    pub fn of(verdict: &Verdict) -> Option<Staleness> {
        if verdict.checker != CHECKER.name {
            return None;
        }
        let age_us_max = *verdict.evidence.get(AGE_MAX)? as u64;
        let mut figures = Staleness { age_us_max, ..Staleness::default() };
        for (name, count) in &verdict.evidence {
            if let Some(counter) = figures.counter(name) {
                *counter = *count as u64;
            }
        }
        (figures.reads().total() > 0).then_some(figures)
    }

    /// Returns the counts of all reads.
    pub fn reads(&self) -> ReadCounts {
        self.without_faults.reads().plus(self.with_faults.reads())
    }

    /// Returns a percentile of the age of the stale reads in milliseconds, if there are any. It is at
    /// most 10% too high, and the 100th percentile is exact.
    pub fn age_ms(&self, percentile: u8) -> Option<f64> {
        let rank = (self.reads().stale * u64::from(percentile)).div_ceil(100);
        let mut seen = 0;
        let (age_us, _) = self.ages_us.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        })?;
        Some(self.age_us_max.min(*age_us) as f64 / 1e3)
    }

    /// Adds the reads of another history.
    pub fn add(&mut self, other: &Staleness) {
        for (from_us, reads) in &other.without_faults.0 {
            self.without_faults.count(*from_us, *reads);
        }
        for (from_us, reads) in &other.with_faults.0 {
            self.with_faults.count(*from_us, *reads);
        }
        for (age_us, count) in &other.ages_us {
            *self.ages_us.entry(*age_us).or_default() += count;
        }
        self.age_us_max = self.age_us_max.max(other.age_us_max);
    }

    /// Counts the samples. A fault lasts `aftermath` nanoseconds longer, because recovery takes time.
    pub(super) fn of_samples(samples: &[&Sample<'_>], faults: &[FaultWindow], aftermath: u64) -> Staleness {
        // Each entry has the start of a fault, and the last end of the faults that had started by then.
        let mut windows: Vec<(u64, u64)> =
            faults.iter().map(|fault| (fault.from, fault.to.saturating_add(aftermath))).collect();
        windows.sort_unstable();
        for at in 1..windows.len() {
            windows[at].1 = windows[at].1.max(windows[at - 1].1);
        }

        let mut figures = Staleness::default();
        for Sample { read, latest, age, age_max, .. } in samples {
            let started = windows.partition_point(|(from, _)| *from <= read.completed);
            let has_fault = windows[..started].last().is_some_and(|(_, to)| *to >= latest.invoked);
            let curve = if has_fault { &mut figures.with_faults } else { &mut figures.without_faults };
            let fresh = u64::from(*age_max == 0);
            let stale = u64::from(*age > 0);
            let reads = ReadCounts { fresh, stale, unclassified: 1 - fresh - stale };
            curve.count((read.invoked - latest.completed) / 1_000, reads);

            if *age > 0 {
                let age_us = age.div_ceil(1_000);
                let unit = 10_u64.pow(age_us.max(10).ilog10() - 1);
                *figures.ages_us.entry(age_us.next_multiple_of(unit)).or_default() += 1;
                figures.age_us_max = figures.age_us_max.max(age_us);
            }
        }
        figures
    }

    /// Stores the figures as evidence, from which [`Staleness::of`] restores them.
    pub(super) fn record(&self, verdict: &mut Verdict) {
        let reads = self.reads();
        verdict.count("reads_judged", reads.total());
        verdict.count("reads_stale", reads.stale);
        verdict.count("reads_unclassified", reads.unclassified);
        verdict.count(AGE_MAX, self.age_us_max);
        let derived =
            [("stale_share", reads.stale_share()), ("age_p50_ms", self.age_ms(50)), ("age_p99_ms", self.age_ms(99))];
        verdict.evidence.extend(derived.into_iter().filter_map(|(name, figure)| Some((name.to_owned(), figure?))));

        for (age_us, count) in &self.ages_us {
            verdict.count(format!("ages_us:{age_us}"), *count);
        }
        for (name, curve) in [("without_faults", &self.without_faults), ("with_faults", &self.with_faults)] {
            for (from_us, reads) in &curve.0 {
                let classes = [("fresh", reads.fresh), ("stale", reads.stale), ("unclassified", reads.unclassified)];
                for (class, count) in classes.into_iter().filter(|(_, count)| *count > 0) {
                    verdict.count(format!("{name}:{from_us}:{class}"), count);
                }
            }
        }
    }

    /// Returns the counter that has this name in the evidence.
    fn counter(&mut self, name: &str) -> Option<&mut u64> {
        let mut parts = name.split(':');
        let table = parts.next()?;
        let microseconds = parts.next()?.parse().ok()?;
        let curve = match table {
            "ages_us" => return Some(self.ages_us.entry(microseconds).or_default()),
            "without_faults" => &mut self.without_faults,
            "with_faults" => &mut self.with_faults,
            _ => return None,
        };

        let reads = curve.0.entry(microseconds).or_default();
        match parts.next()? {
            "fresh" => Some(&mut reads.fresh),
            "stale" => Some(&mut reads.stale),
            "unclassified" => Some(&mut reads.unclassified),
            _ => None,
        }
    }
}

impl Visibility {
    /// Returns the intervals that have reads, in ascending order and in microseconds.
    pub fn intervals(&self) -> impl Iterator<Item = (Range<u64>, ReadCounts)> {
        self.0.iter().map(|(from_us, reads)| (interval_of(*from_us), *reads))
    }

    /// Returns the counts of the intervals that start in this range of microseconds.
    pub fn reads_in(&self, range_us: Range<u64>) -> ReadCounts {
        let selected = self.0.iter().filter(|(from_us, _)| range_us.contains(from_us));
        selected.fold(ReadCounts::default(), |sum, (_, reads)| sum.plus(*reads))
    }

    /// Returns the counts of all intervals.
    pub fn reads(&self) -> ReadCounts {
        self.reads_in(0..u64::MAX)
    }

    fn count(&mut self, microseconds: u64, reads: ReadCounts) {
        let sum = self.0.entry(interval_of(microseconds).start).or_default();
        *sum = sum.plus(reads);
    }
}

/// Returns the interval that contains a time. The limits are 1, 2 and 5 times the powers of ten.
fn interval_of(microseconds: u64) -> Range<u64> {
    if microseconds < FIRST_INTERVAL_US {
        return 0..FIRST_INTERVAL_US;
    }

    let unit = 10_u64.pow(microseconds.ilog10());
    let (from, to) = match microseconds / unit {
        1 => (1, 2),
        2..5 => (2, 5),
        _ => (5, 10),
    };
    unit * from..unit.saturating_mul(to)
}

impl ReadCounts {
    /// Returns the number of reads, including the unclassified ones.
    pub fn total(self) -> u64 {
        self.classified() + self.unclassified
    }

    /// Returns the number of reads that are known to be fresh or stale.
    pub fn classified(self) -> u64 {
        self.fresh + self.stale
    }

    /// Returns the share of the classified reads that are stale, from 0 to 1, if there are any.
    pub fn stale_share(self) -> Option<f64> {
        (self.classified() > 0).then(|| self.stale as f64 / self.classified() as f64)
    }

    fn plus(self, other: ReadCounts) -> ReadCounts {
        ReadCounts {
            fresh: self.fresh + other.fresh,
            stale: self.stale + other.stale,
            unclassified: self.unclassified + other.unclassified,
        }
    }
}
