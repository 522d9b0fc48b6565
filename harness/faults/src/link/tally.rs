//! Counts the packets that degraded links affected, as evidence in real and simulated runs.
//!
//! Invariant: the recorded delays are measured, not the sampled ones.

use hdrhistogram::Histogram;
use hearsay_support::durations::milliseconds;

use super::LinkConditions;
use crate::Evidence;

/// The histogram's upper bound, in microseconds. Longer delays are recorded as this value.
const DELAY_MAX_US: u64 = 60_000_000;

/// The packet counts of one fault, over all of its pairs.
#[derive(Clone, Debug)]
pub struct Tally {
    /// The packets that entered a degraded link.
    pub packets: u64,
    /// The packets that were delayed.
    pub held: u64,
    /// The packets that were dropped at random.
    pub lost: u64,
    /// The packets that were dropped because the queue was full.
    pub overflowed: u64,
    /// The packets that were delivered twice.
    pub duplicated: u64,
    /// The packets that overtook an earlier packet on the same directed pair.
    pub reordered: u64,
    delays_us: Histogram<u64>,
}

impl Default for Tally {
    fn default() -> Tally {
        let delays_us = Histogram::new_with_max(DELAY_MAX_US, 3).expect("the histogram bounds are valid");
        Tally { packets: 0, held: 0, lost: 0, overflowed: 0, duplicated: 0, reordered: 0, delays_us }
    }
}

impl Tally {
    /// Records the measured delay of a packet.
    pub fn delayed(&mut self, nanoseconds: u64) {
        self.held += 1;
        self.delays_us.saturating_record(nanoseconds / 1_000);
    }

    /// Returns a percentile of the recorded delays, in microseconds.
    pub fn delay_us(&self, percent: f64) -> u64 {
        self.delays_us.value_at_percentile(percent)
    }

    /// Returns whether the counts confirm `conditions`. Loss or duplication may be absent if fewer
    /// than ten such packets were expected.
    pub fn shows(&self, conditions: &LinkConditions) -> bool {
        let held = !conditions.delays() || self.held > 0 && self.delay_us(50.0) >= conditions.latency_ms * 1_000;
        let is_plausible = |count: u64, per_million: u32| {
            let expected = self.packets * u64::from(per_million) / 1_000_000;
            count > 0 || expected < 10
        };
        let lost = is_plausible(self.lost, conditions.loss_per_million);
        let duplicated = is_plausible(self.duplicated, conditions.duplicate_per_million);
        let anything = self.held + self.lost + self.duplicated > 0;
        anything && held && lost && duplicated
    }

    /// Adds the counts to `evidence`.
    pub fn tell(&self, evidence: &mut Evidence) {
        for (name, count) in [
            ("packets", self.packets),
            ("packets_held", self.held),
            ("packets_lost", self.lost),
            ("packets_overflowed", self.overflowed),
            ("packets_duplicated", self.duplicated),
            ("packets_reordered", self.reordered),
            ("delay_p50_us", self.delay_us(50.0)),
            ("delay_p99_us", self.delay_us(99.0)),
            ("delay_max_us", self.delay_us(100.0)),
        ] {
            evidence.number(name, count);
        }
        evidence.say(format!(
            "{} packets entered the degraded links: {} delayed (median {}, 99th percentile {}, at most {}), \
             {} lost, {} lost in a \
             full queue, {} delivered twice, {} were reordered.",
            self.packets,
            self.held,
            milliseconds(self.delay_us(50.0)),
            milliseconds(self.delay_us(99.0)),
            milliseconds(self.delay_us(100.0)),
            self.lost,
            self.overflowed,
            self.duplicated,
            self.reordered
        ));
    }
}

/// Summarizes for the report how the links were degraded. `evidence` is that of the heal, or of the
/// injection if the fault is still active.
pub fn text(evidence: &Evidence, pairs: usize) -> String {
    let number = |name: &str| evidence.numbers.get(name).copied().unwrap_or(0);
    let mut parts = Vec::new();
    if number("packets_held") > 0 {
        let p50 = milliseconds(number("delay_p50_us"));
        let p99 = milliseconds(number("delay_p99_us"));
        parts.push(format!("{} packets delayed, p50 {p50}, p99 {p99}", number("packets_held")));
    }
    for (name, label) in
        [("packets_lost", "lost"), ("packets_duplicated", "duplicated"), ("packets_reordered", "reordered")]
    {
        if number(name) > 0 {
            parts.push(format!("{} {label}", number(name)));
        }
    }
    if parts.is_empty() { format!("{pairs} directed pairs") } else { parts.join(", ") }
}

/// Summarizes for the report that the links were restored.
pub fn healed_text(heal: &Evidence) -> String {
    match heal.numbers.get("probe_after_us") {
        Some(&after_us) => format!("links restored, {} one-way delay", milliseconds(after_us)),
        None => "links restored".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Step;

    fn tally(held_ms: &[u64], lost: u64) -> Tally {
        let mut tally = Tally { lost, packets: held_ms.len() as u64 + lost, ..Tally::default() };
        for delay_ms in held_ms {
            tally.delayed(delay_ms * 1_000_000);
        }
        tally
    }

    #[test]
    fn counts_must_confirm_the_planned_conditions() {
        let slow = LinkConditions { latency_ms: 20, jitter_ms: 10, ..Default::default() };
        assert!(tally(&[21, 25, 30], 0).shows(&slow));
        assert!(!tally(&[1, 2, 30], 0).shows(&slow), "half of the packets were faster than the shortest delay");
        assert!(!tally(&[], 0).shows(&slow));
        let lossy = LinkConditions { loss_per_million: 10_000, ..Default::default() };
        assert!(!tally(&[], 0).shows(&lossy));
        assert!(tally(&[], 3).shows(&lossy));
        let both = LinkConditions { loss_per_million: 10_000, ..slow };
        assert!(tally(&[25; 900], 0).shows(&both), "nine expected losses may well be none");
        assert!(!tally(&[25; 1_000], 0).shows(&both));
    }

    #[test]
    fn report_text_summarizes_the_counts() {
        let mut evidence = Evidence::new("f1", Step::Heal);
        let mut counted = tally(&[20, 21, 22], 2);
        counted.reordered = 1;
        counted.tell(&mut evidence);
        assert_eq!(text(&evidence, 4), "3 packets delayed, p50 21.0 ms, p99 22.0 ms, 2 lost, 1 reordered");
        assert_eq!(text(&Evidence::new("f1", Step::Inject), 4), "4 directed pairs");
        assert_eq!(healed_text(&evidence), "links restored");
        evidence.number("probe_after_us", 120);
        assert_eq!(healed_text(&evidence), "links restored, 0.12 ms one-way delay");
    }
}
