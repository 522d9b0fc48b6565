//! The `links` fault delays, drops, duplicates and reorders packets. It runs concurrently with all
//! other faults.
//!
//! The fault took effect if the measured packets show the planned conditions. It is healed once all
//! of its links are restored.

pub(crate) mod narrow;

use hearsay_core::NodeId;
use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};

use super::super::kind::{COUNT, FOR, FaultContext, Kind, OTHER_SIDE, Pairs, TARGET, read_variants};
use super::super::link::{
    LINK_BANDWIDTH_BYTES_PER_S, LINK_DELAY_MAX_MS, LINK_QUEUE_MS, LINK_SHARE_MAX_PER_MILLION, LINK_STALL_MAX_MS,
    LinkConditions, LinkScope, healed_text, text,
};
use super::super::nodes::pairs;
use super::super::{Evidence, HarnessResult, Pair, Requirements};
use crate::packets::MTU;
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Node, Reader, Shape, Span, Value, join};
use crate::{key, key_docs};

const SHARES_ALLOWED: &str = "a percentage from 0% to 50%, such as 1% or 0.5%";
const BANDWIDTHS_ALLOWED: &str = "a bandwidth from 64kbit/s to 10Gbit/s, such as 500kbit/s, 10Mbit/s or 1Gbit/s";

/// Delays, drops, duplicates and reorders the packets on some directed links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Links {
    /// The scope from which the pairs were chosen.
    pub scope: LinkScope,
    /// Directed (source, destination) pairs.
    #[serde(with = "pairs")]
    pub impaired: Vec<Pair>,
    /// The conditions on those links.
    pub conditions: LinkConditions,
}

/// The link conditions in a campaign, where latency and jitter are ranges to sample from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkRanges {
    /// The range of the latency.
    pub latency: Span,
    /// The range of the jitter.
    pub jitter: Span,
    /// The fixed conditions. Their latency and jitter are ignored.
    pub conditions: LinkConditions,
}

const DELAY: Shape = Shape::Range(&Shape::Duration(0, LINK_DELAY_MAX_MS));
const SHARE: Shape =
    Shape::Pattern { label: "percentage, 0% to 50%", regex: r"^[0-9]{1,4}(\.[0-9]{1,4})?%$", example: "2%" };
const BANDWIDTH: Shape =
    Shape::Pattern { label: "bandwidth, 64kbit/s to 10Gbit/s", regex: "^[0-9]+[kMG]bit/s$", example: "10Mbit/s" };

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    key!("between", Shape::OneOrMore(&Shape::Word(&["nodes", "clients", "all", "one-node", "random-pairs"])),
        default "nodes",
        "The links to degrade: between all nodes (`nodes`), between clients and nodes (`clients`), both (`all`), \
         between one node and the others (`one-node`), or a random half of the directed links between nodes \
         (`random-pairs`)."),
    key!("latency", DELAY, default "0s", "The fixed delay of every packet, such as `5ms` or `[2ms, 20ms]`."),
    key!("jitter", DELAY, default "0s", "The maximum random delay that is added to the latency."),
    key!("distribution", Shape::Word(&["uniform", "normal", "pareto"]), default "uniform",
        "The distribution of the jitter. With `pareto`, half of the packets get at most 5% of it, and about 5% get \
         all of it."),
    key!("loss", SHARE, default "0%", "The percentage of packets that are dropped."),
    key!("duplicate", SHARE, default "0%", "The percentage of packets that are delivered twice."),
    key!("reorder", SHARE, default "0%",
        "The percentage of packets that skip the delay and overtake others. Requires `latency` or `jitter`."),
    key!("bandwidth", BANDWIDTH, unset "unlimited", "The bandwidth of each directed link, such as `10Mbit/s`."),
    key!("queue", Shape::Duration(1, LINK_QUEUE_MS), unset "the maximum, 2s",
        "How long a packet may wait for bandwidth before it is dropped. Requires `bandwidth`."),
    key!("stalls", Shape::Duration(1, LINK_STALL_MAX_MS), unset "no stalls",
        "Each link repeatedly stalls for up to this long and then delivers all waiting packets at once."),
    key!("after_pause", Shape::Duration(1, LINK_STALL_MAX_MS), unset "no extra delay",
        "Packets sent to a paused node arrive up to this long after it resumes. Each link gets its own delay."),
    MTU,
    TARGET,
    OTHER_SIDE,
    FOR,
    key!("quiet", Shape::duration_from(0), default "0s",
        "If it is above 0, no other fault is active during this one, or for this long before and after it."),
    key!("at_least", COUNT, derived "one for each value of `between`",
        "The number of these faults in every run. They are spread over the fault phase."),
];

impl Kind for Links {
    const NAME: &'static str = "links";
    const ABOUT: &'static str =
        "delays, drops, duplicates and reorders packets; runs concurrently with all other faults";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const IS_BACKGROUND: bool = true;
    /// The wording of validation errors: the verb for the fault's effect on a pair, and the reason
    /// why two such faults must not affect the same pair at once.
    const OF_PAIRS: Option<Pairs<'static>> =
        Some(Pairs { does: "impair", alone: "a measured delay could not be attributed to either fault", pairs: &[] });
    type Variant = (LinkScope, LinkRanges);
    type State = ();

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Self::Variant>> {
        let scopes = read_scopes(fields, nodes, reader);
        let ranges = read_ranges(fields, reader);
        let scopes = scopes?;
        let ranges = ranges?;
        Some(scopes.into_iter().map(|scope| (scope, ranges)).collect())
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(variant: &Self::Variant) -> u64 {
        let (scope, _) = variant;
        let position = LinkScope::ALL.iter().position(|candidate| candidate == scope);
        7_000_000 + u64::try_from(position.expect("ALL has every scope")).expect("the scope index fits in a u64")
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(variant: &Self::Variant, nodes: u16, random: &mut impl Rng) -> Links {
        let (scope, ranges) = variant;
        let impaired = scope.draw_pairs(nodes, random);
        let [latency_ms, jitter_ms] =
            [ranges.latency, ranges.jitter].map(|span| random.random_range(span.min_ms..=span.max_ms));
        Links { scope: *scope, impaired, conditions: LinkConditions { latency_ms, jitter_ms, ..ranges.conditions } }
    }

    /// Returns the fault's name and main parameter, for reports.
    fn title(&self) -> String {
        format!("links {}", self.scope)
    }

    /// Returns the validation errors of the planned fault.
    fn problems(&self, _duration_ms: u64) -> Vec<String> {
        self.conditions.problems()
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.impaired);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let blocked = &context.others.blocked;
        if let Err(reason) = context.primitives.impair(evidence, &self.impaired, self.conditions, blocked).await? {
            // `left_out` holds the reason why the fault was skipped.
            evidence.left_out = Some(reason.0);
        }
        Ok(())
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        context.primitives.restore_links(evidence, &context.others.blocked).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        text(healed.unwrap_or(injected), self.impaired.len())
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, healed: &Evidence) -> String {
        healed_text(healed)
    }
}

/// Parses the link conditions and rejects combinations that would have no effect. Returns `None`
/// after reporting an error.
fn read_ranges(fields: &Fields<'_>, reader: &mut Reader) -> Option<LinkRanges> {
    let latency = fields.span("latency", reader);
    let jitter = fields.span("jitter", reader);
    let distribution = fields.word("distribution", reader);

    let share = |key: &'static str, reader: &mut Reader| match fields.get(key) {
        Some(node) => read_number(node, key, SHARES_ALLOWED, parse_share, reader),
        None => Some(0),
    };
    let loss = share("loss", reader);
    let duplicate = share("duplicate", reader);
    let reorder = share("reorder", reader);

    let bandwidth = match fields.get("bandwidth") {
        Some(node) => read_number(node, "bandwidth", BANDWIDTHS_ALLOWED, parse_bandwidth, reader),
        None => Some(0),
    };
    let queue_ms = fields.number_or("queue", 0, reader);

    let stall_ms = fields.number_or("stalls", 0, reader);
    let after_pause_ms = fields.number_or("after_pause", 0, reader);

    let ranges = LinkRanges {
        latency: latency?,
        jitter: jitter?,
        conditions: LinkConditions {
            latency_ms: 0,
            jitter_ms: 0,
            distribution: distribution?,
            loss_per_million: loss?,
            duplicate_per_million: duplicate?,
            reorder_per_million: reorder?,
            bandwidth_bytes_per_s: bandwidth?,
            queue_ms: queue_ms?,
            stall_ms: stall_ms?,
            after_pause_ms: after_pause_ms?,
        },
    };

    let min_delay_ms = ranges.latency.min_ms + ranges.jitter.min_ms;
    if min_delay_ms == 0 && !ranges.conditions.is_bad() && fields.get("mtu").is_none() {
        let message = "this `links` fault does not affect any packet";
        reader.note(
            Mistake::new(fields.place, message)
                .help("add `latency`, `jitter`, `loss`, `duplicate`, `bandwidth`, `stalls` or `mtu`"),
        );
        return None;
    }
    if min_delay_ms == 0 && ranges.conditions.reorder_per_million > 0 {
        let message = "`reorder` lets packets overtake delayed packets, but no packet is delayed";
        reader.note(Mistake::new(fields.place, message).help("add `latency` or `jitter`"));
        return None;
    }
    if ranges.conditions.queue_ms > 0 && ranges.conditions.bandwidth_bytes_per_s == 0 {
        let message = "`queue` has no effect without a bandwidth limit";
        reader.note(Mistake::new(fields.place, message).help("add `bandwidth`, or remove `queue`"));
        return None;
    }

    Some(ranges)
}

/// Parses the key `between`, which selects the links to degrade.
fn read_scopes(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<LinkScope>> {
    let names: Vec<String> = LinkScope::ALL.iter().map(ToString::to_string).collect();
    let allowed = join(names.iter().map(String::as_str));
    let Some(node) = fields.get("between") else { return Some(vec![LinkScope::Nodes]) };
    let items = reader.one_or_more(node, "between", &allowed)?;
    read_variants(items, reader, |item, reader| {
        let scope: LinkScope = reader.word(item, "between", &allowed, |word| word.parse().ok())?;
        if nodes.is_some_and(|nodes| nodes < scope.nodes_min()) {
            let message = format!("`between: {scope}` selects no links in a cluster of one node");
            reader
                .note(Mistake::new(item.place, message).help("raise `cluster.nodes` to 2, or use `between: clients`"));
            return None;
        }
        Some(scope)
    })
}

/// Parses the value of the key `name` with `parse`. An error message lists the `allowed` values.
fn read_number<T>(
    node: &Node,
    name: &str,
    allowed: &str,
    parse: fn(&str) -> Option<T>,
    reader: &mut Reader,
) -> Option<T> {
    let Value::Text(text) = &node.value else {
        reader.note(Mistake::new(node.place, format!("`{name}` cannot be {}", node.describe())).allowed(allowed));
        return None;
    };
    let parsed = parse(text);
    if parsed.is_none() {
        reader.note(Mistake::new(node.place, format!("`{name}` cannot be `{text}`")).allowed(allowed));
    }
    parsed
}

/// Parses a percentage such as `1%` or `0.25%` into parts per million.
fn parse_share(text: &str) -> Option<u32> {
    let number = text.strip_suffix('%')?;
    let (integer, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let digits = |text: &str| !text.is_empty() && text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit());
    if !digits(integer) || !digits(fraction) {
        return None;
    }
    let share = integer.parse::<u32>().ok()? * 10_000 + format!("{fraction:0<4}").parse::<u32>().ok()?;
    (share <= LINK_SHARE_MAX_PER_MILLION).then_some(share)
}

/// Parses a bandwidth such as `10Mbit/s` into bytes per second.
fn parse_bandwidth(text: &str) -> Option<u64> {
    let unit_at = text.find(|c: char| !c.is_ascii_digit())?;
    let (number, unit) = text.split_at(unit_at);
    let bits = match unit {
        "kbit/s" => 1_000,
        "Mbit/s" => 1_000_000,
        "Gbit/s" => 1_000_000_000,
        _ => return None,
    };
    let bytes_per_s = number.parse::<u64>().ok()?.checked_mul(bits)? / 8;
    LINK_BANDWIDTH_BYTES_PER_S.contains(&bytes_per_s).then_some(bytes_per_s)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_and_bandwidths_have_their_units() {
        for (text, share) in [("1%", 10_000), ("0.5%", 5_000), ("50%", 500_000), ("0.0001%", 1), ("12.34%", 123_400)] {
            assert_eq!(parse_share(text), Some(share), "{text}");
        }
        for bad in ["", "%", "1", "50.1%", "-1%", "1.%", "0.00001%", "1 %", "99999%"] {
            assert_eq!(parse_share(bad), None, "{bad}");
        }
        for (text, bytes) in [("64kbit/s", 8_000), ("10Mbit/s", 1_250_000), ("10Gbit/s", 1_250_000_000)] {
            assert_eq!(parse_bandwidth(text), Some(bytes), "{text}");
        }
        for bad in ["", "10", "63kbit/s", "11Gbit/s", "10MB/s", "Mbit/s", "99999999999999999999Gbit/s"] {
            assert_eq!(parse_bandwidth(bad), None, "{bad}");
        }
    }
}
