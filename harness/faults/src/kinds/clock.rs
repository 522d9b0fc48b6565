//! The `clock` fault skews wall clocks, which can make last-write-wins discard newer writes. It
//! does not affect a node's other clocks.
//!
//! The fault took effect if the nodes report the planned skew. It is healed once their clocks are
//! correct.

use std::time::Duration;

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use super::super::clock_readings::{FOLLOWED_WITHIN, confirm_skew, note_end, note_made};
use super::super::kind::{
    AT_LEAST, FOR, FaultContext, Kind, NODES, QUIET, TARGET, WEIGHT, draw_nodes, milliseconds, read_sizes, size_code,
};
use super::super::{
    ActiveFaults, CLOCK_DRIFT_MAX_PPB, CLOCK_OFFSET_MAX_NS, CLOCK_SKEW_MIN_NS, ClockSkew, Evidence, HarnessResult,
    Readings, Requirements, Size,
};
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Node, Reader, Shape, Value};
use crate::targets::Targets;
use crate::{key, key_docs};

/// The interval between measurements of the clocks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Skews wall clocks until the fault is healed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Clock {
    /// The skew of each affected node.
    pub clocks: Vec<ClockSkew>,
}

/// An inclusive range, as (minimum, maximum).
type Range = (i64, i64);

/// The clock measurements before the fault, and the time of the injection.
#[derive(Debug)]
pub struct Before {
    /// The offset of each node's clock before the fault.
    readings: Readings,
    /// The time of the injection, in nanoseconds since the workload started.
    injected_at: u64,
}

const OFFSET_SHAPE: Shape =
    Shape::Pattern { label: "offset, -60m to 60m", regex: "^[+-]?[0-9]+(ns|us|ms|s|m)$", example: "500ms" };
const DRIFT_SHAPE: Shape =
    Shape::Pattern { label: "drift, -100000ppm to 100000ppm", regex: "^[+-]?[0-9]+pp[bm]$", example: "500ppm" };

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!(
        "offset",
        Shape::Range(&OFFSET_SHAPE),
        required,
        "How far each clock is set ahead, or back if negative, such as `500ms` or `[-2s, 2s]`. \
         It must reach 10ms in one direction."
    ),
    key!("drift", Shape::Range(&DRIFT_SHAPE), default "0ppm",
        "How fast each clock gains time, or loses it if negative, such as `[-500ppm, 500ppm]`. Not available for a \
         subject."),
    TARGET,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

impl Kind for Clock {
    const NAME: &'static str = "clock";
    const ABOUT: &'static str = "skews the wall clocks of nodes, which can make last-write-wins discard newer writes";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The number of nodes, the offset range in nanoseconds, and the drift range in parts per
    /// billion.
    type Variant = (Size, Range, Range);
    type State = Before;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>> {
        let offset = fields.need("offset", reader);
        let offset_ns = offset.and_then(|node| read_range(node, "offset", &OFFSET, reader));
        let drift_ppb = match fields.get("drift") {
            Some(node) => read_range(node, "drift", &DRIFT, reader),
            None => Some((0, 0)),
        };
        if let Some(node) = offset
            && let Some((min, max)) = offset_ns
            && min.abs().max(max.abs()) < CLOCK_SKEW_MIN_NS
        {
            let error = Mistake::new(node.place, "`offset` is too small to be measured".to_owned());
            reader.note(error.allowed("at least 10ms, ahead or behind"));
            return None;
        }
        let offset_ns = offset_ns.unwrap_or_default();
        let drift_ppb = drift_ppb.unwrap_or_default();
        let sizes = read_sizes(fields, nodes, reader)?;
        Some(sizes.into_iter().map(|size| (size, offset_ns, drift_ppb)).collect())
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(&(size, ..): &Self::Variant) -> u64 {
        10_000_000 + size_code(size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(&(size, offset_ns, drift_ppb): &Self::Variant, nodes: u16, random: &mut impl Rng) -> Clock {
        let nodes = draw_nodes(size, nodes, random);
        Clock { clocks: nodes.into_iter().map(|node| sample_skew(node, offset_ns, drift_ppb, random)).collect() }
    }

    /// Returns the validation errors of the planned fault.
    fn problems(&self, duration_ms: u64) -> Vec<String> {
        self.clocks.iter().flat_map(|clock| clock.problems(duration_ms)).collect()
    }

    /// Adds this fault's targets to the combined effects of all active faults.
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        active.skewed.extend(nodes);
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.clocks.extend(nodes);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<Before> {
        let readings = self.read_clocks(context).await;
        let injected_at = context.primitives.now();
        context.primitives.skew_clocks(evidence, &self.clocks).await?;
        loop {
            let current_readings = self.read_clocks(context).await;
            let elapsed = context.primitives.now() - injected_at;
            // Poll until the clocks show the planned skew or the timeout `FOLLOWED_WITHIN` expires.
            if confirm_skew(&self.clocks, elapsed, &readings, &current_readings)
                || elapsed > FOLLOWED_WITHIN.as_nanos() as u64
            {
                // Record the measured skew in the evidence.
                note_made(evidence, &self.clocks, elapsed, &readings, &current_readings);
                return Ok(Before { readings, injected_at });
            }
            context.primitives.sleep(POLL_INTERVAL).await;
        }
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, before: Before, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let end = self.read_clocks(context).await;
        let elapsed = context.primitives.now() - before.injected_at;
        let was_still_skewed = context.primitives.set_clocks_right(evidence, &self.clocks.nodes()).await?;
        // Record the skew that was measured just before the clocks were restored.
        note_end(evidence, &self.clocks, elapsed, &before.readings, &end);
        evidence.bit = evidence.bit.map(|took_effect| took_effect && was_still_skewed);
        evidence.healed = Some(true);
        Ok(())
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let evidence = healed.unwrap_or(injected);
        let skews_us = self.clocks.iter().filter_map(|clock| evidence.get(&format!("{}_off_us", clock.node)));
        match skews_us.max() {
            Some(max_us) => format!("nodes reported a skew of up to {}", milliseconds(max_us)),
            None => "skewed by an unknown amount".to_owned(),
        }
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "clocks restored".to_owned()
    }
}

impl Clock {
    /// Reads the wall clocks of all affected nodes concurrently.
    async fn read_clocks(&self, context: &FaultContext<'_>) -> Readings {
        let read = |clock: &ClockSkew| {
            let node = clock.node;
            async move { (node, context.primitives.read_clock(node).await) }
        };
        futures::future::join_all(self.clocks.iter().map(read)).await.into_iter().collect()
    }
}

/// Generates a measurable skew. If the random offset is too small, the end of the range that is
/// farther from zero is used instead.
fn sample_skew(node: NodeId, offset_ns: Range, drift_ppb: Range, random: &mut impl Rng) -> ClockSkew {
    let sampled_ns = random.random_range(offset_ns.0..=offset_ns.1);
    let farther_ns = if offset_ns.0.abs() > offset_ns.1 { offset_ns.0 } else { offset_ns.1 };
    let offset_ns = if sampled_ns.abs() < CLOCK_SKEW_MIN_NS { farther_ns } else { sampled_ns };
    ClockSkew { node, offset_ns, drift_ppb: random.random_range(drift_ppb.0..=drift_ppb.1) }
}

/// The syntax and limits of a signed number with a unit.
struct Quantity {
    /// The description of the accepted syntax, for error messages.
    allowed: &'static str,
    /// The name and factor of each unit.
    units: &'static [(&'static str, i64)],
    /// The maximum absolute value.
    max: i64,
    /// The description of the accepted range, for error messages.
    range: &'static str,
}

const OFFSET: Quantity = Quantity {
    allowed: "an offset such as 500ms or -2s, or a range [min, max] such as [-2s, 2s]",
    units: &[("ns", 1), ("us", 1_000), ("ms", 1_000_000), ("s", 1_000_000_000), ("m", 60_000_000_000)],
    max: CLOCK_OFFSET_MAX_NS,
    range: "from -60m to 60m",
};

const DRIFT: Quantity = Quantity {
    allowed: "a drift such as 500ppm, or a range [min, max] such as [-500ppm, 500ppm]",
    units: &[("ppb", 1), ("ppm", 1_000)],
    max: CLOCK_DRIFT_MAX_PPB,
    range: "from -100000ppm to 100000ppm",
};

/// Parses a single value or a `[min, max]` list. Returns `None` after reporting an error.
fn read_range(node: &Node, name: &str, quantity: &Quantity, reader: &mut Reader) -> Option<(i64, i64)> {
    let Value::List(ends) = &node.value else {
        return read_quantity(node, name, quantity, reader).map(|value| (value, value));
    };
    let [min, max] = ends.as_slice() else {
        reader.note(Mistake::range_length(node.place, name, ends.len()).allowed(quantity.allowed));
        return None;
    };
    let min = read_quantity(min, name, quantity, reader);
    let max = read_quantity(max, name, quantity, reader);
    let min = min?;
    let max = max?;
    if min > max {
        reader.note(Mistake::range_order(node.place, name).allowed(quantity.allowed));
        return None;
    }
    Some((min, max))
}

/// Parses the value of the key `name` and checks its limit. Returns `None` after reporting an
/// error.
fn read_quantity(node: &Node, name: &str, quantity: &Quantity, reader: &mut Reader) -> Option<i64> {
    let Value::Text(text) = &node.value else {
        reader.wrong_type(node, name, quantity.allowed);
        return None;
    };
    let Some(value) = parse_with_unit(text, quantity.units) else {
        let error = Mistake::new(node.place, format!("`{name}` cannot be {}", node.describe()));
        reader.note(error.allowed(quantity.allowed));
        return None;
    };
    if value.unsigned_abs() > quantity.max.unsigned_abs() {
        let error = Mistake::new(node.place, format!("`{name}` is too large: {text}"));
        reader.note(error.allowed(quantity.range));
        return None;
    }
    Some(value)
}

/// Parses a signed number with a unit, such as `-1500ms`, `2s` or `300ppm`.
fn parse_with_unit(text: &str, units: &[(&str, i64)]) -> Option<i64> {
    let (sign, text) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let unit_at = text.find(|c: char| !c.is_ascii_digit())?;
    let (number, unit) = text.split_at(unit_at);
    let (_, factor) = units.iter().find(|(name, _)| *name == unit)?;
    number.parse::<i64>().ok()?.checked_mul(sign * factor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signed_numbers_with_units() {
        for (text, value) in [("-2s", -2_000_000_000), ("+5us", 5_000), ("0ms", 0), ("1m", 60_000_000_000)] {
            assert_eq!(parse_with_unit(text, OFFSET.units), Some(value), "{text}");
        }
        assert_eq!(parse_with_unit("-500ppm", DRIFT.units), Some(-500_000));
        for bad in ["", "-", "2", "s", "--2s", "2 s", "1.5s", "2h", "99999999999999999999s", "9223372036854775807s"] {
            assert_eq!(parse_with_unit(bad, OFFSET.units), None, "{bad}");
        }
    }
}
