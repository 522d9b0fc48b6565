//! Measures the skew of the nodes' wall clocks against the harness's clock, as evidence for the
//! `clock` fault.
//!
//! This module does no I/O and serves real and simulated runs. The caller supplies each node's
//! reported time and the timing of the request.
//!
//! `Evidence::bit` records whether a fault took effect.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_support::durations::milliseconds;

use super::{CLOCK_SKEW_MIN_NS, ClockSkew, Evidence};
use crate::ActionError;

/// The maximum difference between a clock's measured and expected offset, in nanoseconds.
const TOLERANCE_NS: u64 = CLOCK_SKEW_MIN_NS.unsigned_abs();

/// The maximum time that a node may take to apply a change to its clock.
pub const FOLLOWED_WITHIN: Duration = Duration::from_secs(3);

/// A measurement of a wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The offset from the harness's clock in nanoseconds, negative if the clock is behind.
    pub ahead_ns: i64,
    /// The measurement error in nanoseconds, which is half of the request's round-trip time.
    pub uncertainty_ns: u64,
}

/// The measurement of each node's clock, or the reason why it failed.
pub type Readings = BTreeMap<NodeId, Result<Reading, ActionError>>;

impl Reading {
    /// Creates a measurement of a clock that showed `wall_ns` at some time between `asked_ns` and
    /// `answered_ns` on the harness's clock.
    pub fn between(asked_ns: u64, wall_ns: u64, answered_ns: u64) -> Reading {
        let uncertainty_ns = answered_ns.saturating_sub(asked_ns) / 2;
        let ahead = i128::from(wall_ns) - i128::from(asked_ns) - i128::from(uncertainty_ns);
        let ahead_ns = i64::try_from(ahead).unwrap_or(if ahead < 0 { i64::MIN } else { i64::MAX });
        Reading { ahead_ns, uncertainty_ns }
    }

    /// Returns the change of the offset since `earlier` and its measurement error, in nanoseconds.
    fn since(self, earlier: Reading) -> (i64, u64) {
        (self.ahead_ns.saturating_sub(earlier.ahead_ns), self.uncertainty_ns.saturating_add(earlier.uncertainty_ns))
    }
}

/// Returns whether the offsets have changed from `before` by the planned skew, `elapsed_ns` after
/// the start of the fault.
pub fn confirm_skew(clocks: &[ClockSkew], elapsed_ns: u64, before: &Readings, now: &Readings) -> bool {
    clocks.iter().all(|clock| {
        let (Some(Ok(before)), Some(Ok(now))) = (before.get(&clock.node), now.get(&clock.node)) else { return false };
        let (moved_ns, uncertainty_ns) = now.since(*before);
        moved_ns.abs_diff(clock.off_ns(elapsed_ns)) <= TOLERANCE_NS.saturating_add(uncertainty_ns)
    })
}

/// Returns whether every offset has changed by more than its measurement error.
fn all_exceed_error(clocks: &[ClockSkew], before: &Readings, now: &Readings) -> bool {
    clocks.iter().all(|clock| {
        let (Some(Ok(before)), Some(Ok(now))) = (before.get(&clock.node), now.get(&clock.node)) else { return false };
        let (moved_ns, uncertainty_ns) = now.since(*before);
        moved_ns.unsigned_abs() > uncertainty_ns
    })
}

/// Records the measurements taken right after the injection.
pub fn note_made(evidence: &mut Evidence, clocks: &[ClockSkew], elapsed_ns: u64, before: &Readings, now: &Readings) {
    let is_skewed = confirm_skew(clocks, elapsed_ns, before, now);
    record_readings(evidence, clocks, elapsed_ns, before, now);
    if !is_skewed {
        evidence.bit = Some(false);
    }
}

/// Records the measurements taken right before the heal, which decide whether the fault took
/// effect.
pub fn note_end(evidence: &mut Evidence, clocks: &[ClockSkew], elapsed_ns: u64, before: &Readings, end: &Readings) {
    record_readings(evidence, clocks, elapsed_ns, before, end);
    evidence.bit = Some(confirm_skew(clocks, elapsed_ns, before, end) && all_exceed_error(clocks, before, end));
}

fn record_readings(evidence: &mut Evidence, clocks: &[ClockSkew], elapsed_ns: u64, before: &Readings, now: &Readings) {
    for clock in clocks {
        let node = clock.node;
        match (before.get(&node), now.get(&node)) {
            (Some(Ok(before)), Some(Ok(now))) => {
                let (moved_ns, uncertainty_ns) = now.since(*before);
                evidence.number(format!("{node}_off_us"), moved_ns.unsigned_abs() / 1_000);
                evidence.number(format!("{node}_off_known_to_us"), uncertainty_ns / 1_000);
                evidence.say(format!(
                    "The clock of {node} had an offset of {} before the fault and {} during it; {} was the planned skew; \
                     the measurement error is {}.",
                    format_offset(before.ahead_ns),
                    format_offset(now.ahead_ns),
                    format_offset(clock.off_ns(elapsed_ns)),
                    format_offset(i64::try_from(uncertainty_ns).unwrap_or(i64::MAX)),
                ));
            }
            (Some(Err(reason)), _) | (_, Some(Err(reason))) => {
                evidence.say(format!("{node} did not report its clock: {reason}."));
            }
            _ => evidence.say(format!("{node} was not asked for its clock.")),
        }
    }
}

/// Returns a message for each clock that cannot be shown to be correct.
pub fn still_off(readings: &Readings) -> Vec<String> {
    let message = |(node, reading): (&NodeId, &Result<Reading, ActionError>)| match reading {
        Ok(reading) if reading.ahead_ns.unsigned_abs().saturating_add(reading.uncertainty_ns) < TOLERANCE_NS => None,
        Ok(reading) => Some(format!(
            "the clock of {node} is off by {}, with a measurement error of {}",
            format_offset(reading.ahead_ns),
            format_offset(i64::try_from(reading.uncertainty_ns).unwrap_or(i64::MAX)),
        )),
        Err(reason) => Some(format!("{node} did not report its clock ({reason})")),
    };
    readings.iter().filter_map(message).collect()
}

fn format_offset(nanoseconds: i64) -> String {
    format!("{}{}", if nanoseconds < 0 { "-" } else { "" }, milliseconds(nanoseconds.unsigned_abs() / 1_000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Step;

    const MS: i64 = 1_000_000;

    fn readings(ahead_ms: i64, uncertainty_ms: u64) -> Readings {
        [(NodeId(1), Ok(Reading { ahead_ns: ahead_ms * MS, uncertainty_ns: uncertainty_ms * 1_000_000 }))].into()
    }

    fn skew(offset_ms: i64, drift_ppb: i64) -> [ClockSkew; 1] {
        [ClockSkew { node: NodeId(1), offset_ns: offset_ms * MS, drift_ppb }]
    }

    #[test]
    fn a_reading_assumes_the_midpoint_of_the_round_trip() {
        assert_eq!(Reading::between(100, 160, 120), Reading { ahead_ns: 50, uncertainty_ns: 10 });
        assert_eq!(Reading::between(100, 60, 120), Reading { ahead_ns: -50, uncertainty_ns: 10 });
    }

    #[test]
    fn the_skew_must_match_the_plan_within_the_measurement_error() {
        let bit = |clocks: &[ClockSkew], elapsed_s: u64, before: Readings, end: Readings| {
            let mut evidence = Evidence::new("f1", Step::Heal);
            note_end(&mut evidence, clocks, elapsed_s * 1_000_000_000, &before, &end);
            evidence.bit
        };
        assert_eq!(bit(&skew(-500, 0), 3, readings(0, 1), readings(-495, 1)), Some(true));
        assert_eq!(bit(&skew(-500, 0), 3, readings(0, 1), readings(0, 1)), Some(false), "nothing has happened");
        assert_eq!(bit(&skew(-500, 0), 3, readings(0, 1), readings(500, 1)), Some(false), "the wrong way");
        assert_eq!(
            bit(&skew(-500, 0), 3, readings(0, 1), readings(0, 900)),
            Some(false),
            "a slow answer proves nothing"
        );
        // The clock gains 10% over 3 s.
        assert_eq!(bit(&skew(100, 100_000_000), 3, readings(0, 1), readings(400, 1)), Some(true));
        assert_eq!(bit(&skew(100, 100_000_000), 3, readings(0, 1), readings(100, 1)), Some(false), "it does not drift");
        let silent: Readings = [(NodeId(1), Err("timed out".into()))].into();
        assert_eq!(bit(&skew(-500, 0), 3, readings(0, 1), silent), Some(false));
        assert_eq!(bit(&skew(-500, 0), 3, readings(0, 1), Readings::new()), Some(false));
    }

    #[test]
    fn a_clock_is_correct_only_if_measured_within_tolerance() {
        assert!(still_off(&readings(2, 3)).is_empty());
        for (ahead_ms, uncertainty_ms) in [(50, 1), (-50, 1), (0, 50)] {
            assert_eq!(still_off(&readings(ahead_ms, uncertainty_ms)).len(), 1, "{ahead_ms} {uncertainty_ms}");
        }
        let silent: Readings = [(NodeId(1), Err("timed out".into()))].into();
        assert_eq!(still_off(&silent), ["n1 did not report its clock (timed out)"]);
    }
}
