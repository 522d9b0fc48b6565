//! The planned skew of a wall clock, which consists of an offset and a drift.

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

/// The maximum offset of a wall clock in either direction, in nanoseconds (one hour).
pub const CLOCK_OFFSET_MAX_NS: i64 = 3_600_000_000_000;
/// The maximum drift of a wall clock in either direction, in parts per billion (10%).
pub const CLOCK_DRIFT_MAX_PPB: i64 = 100_000_000;
/// The minimum skew that a fault must reach, in nanoseconds. A smaller skew cannot be distinguished
/// from request latency.
pub const CLOCK_SKEW_MIN_NS: i64 = 10_000_000;

/// The skew of one node's wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClockSkew {
    /// The affected node.
    #[serde(with = "super::nodes::node_name")]
    pub node: NodeId,
    /// The offset at the start of the fault in nanoseconds, negative if the clock is behind.
    pub offset_ns: i64,
    /// The drift in parts per billion (nanoseconds per second), negative if the clock loses time.
    pub drift_ppb: i64,
}

impl ClockSkew {
    /// Returns the validation errors, each phrased to follow the fault's id.
    pub(super) fn problems(&self, duration_ms: u64) -> Vec<String> {
        let ClockSkew { node, offset_ns, drift_ppb } = self;
        let mut problems = Vec::new();
        if offset_ns.unsigned_abs() > CLOCK_OFFSET_MAX_NS.unsigned_abs() {
            problems.push(format!(
                "skews the clock of {node} by {offset_ns} ns, but the maximum is {CLOCK_OFFSET_MAX_NS} \
                 (one hour) in either direction"
            ));
        }
        if drift_ppb.unsigned_abs() > CLOCK_DRIFT_MAX_PPB.unsigned_abs() {
            problems.push(format!(
                "makes the clock of {node} drift by {drift_ppb} ppb, but the maximum is {CLOCK_DRIFT_MAX_PPB} \
                in either direction"
            ));
        }
        let is_measurable = |elapsed_ns| self.off_ns(elapsed_ns).unsigned_abs() >= CLOCK_SKEW_MIN_NS.unsigned_abs();
        if !is_measurable(0) && !is_measurable(duration_ms.saturating_mul(1_000_000)) {
            problems.push(format!("skews the clock of {node} by less than 10 ms, which is too small to be measured"));
        }
        problems
    }

    /// Returns the offset `elapsed_ns` after the start of the fault, in nanoseconds.
    pub fn off_ns(&self, elapsed_ns: u64) -> i64 {
        let drifted = i128::from(self.drift_ppb) * i128::from(elapsed_ns) / 1_000_000_000;
        let off = i128::from(self.offset_ns) + drifted;
        i64::try_from(off).unwrap_or(if off < 0 { i64::MIN } else { i64::MAX })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skew_is_the_offset_plus_the_accumulated_drift() {
        let clock = ClockSkew { node: NodeId(1), offset_ns: -7_000, drift_ppb: 500_000 };
        assert_eq!(clock.off_ns(0), -7_000);
        assert_eq!(clock.off_ns(2_000_000_000), 993_000);
        let far = ClockSkew { node: NodeId(1), offset_ns: i64::MIN, drift_ppb: -1 };
        assert_eq!(far.off_ns(u64::MAX), i64::MIN);
    }
}
