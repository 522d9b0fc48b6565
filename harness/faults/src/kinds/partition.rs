//! The `partition` fault drops packets between nodes, or between clients and nodes.
//!
//! A pair is a directed (source, destination) link. The fault took effect if packets were dropped
//! on its pairs. If the nodes sent none, the harness sends probes. The fault is healed once only the
//! pairs of other partitions remain blocked.

pub(crate) mod filtered;

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{AT_LEAST, FOR, FaultContext, Kind, OTHER_SIDE, Pairs, QUIET, TARGET, WEIGHT, read_variants};
use super::super::nodes::pairs;
use super::super::partition_shape::draw_blocked;
use super::super::{ActiveFaults, Endpoint, Evidence, HarnessResult, Pair, PartitionShape, Requirements};
use crate::packets::{PORTS, PROTOCOL, REJECT};
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Node, Reader, Shape, Value, join};
use crate::trigger::WHEN;
use crate::{key, key_docs};

/// The maximum number of directed pairs in a partition, because a plan lists each one.
const PAIRS_MAX: u64 = 500_000;
/// The maximum number of pairs that are probed.
const PROBED_MAX: usize = 8;
/// The maximum number of pairs listed in a message.
const NAMED_MAX: usize = 12;

/// Drops all packets on some directed links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Partition {
    /// The shape from which the pairs were generated.
    pub shape: PartitionShape,
    /// Directed (source, destination) pairs.
    #[serde(with = "pairs")]
    pub blocked: Vec<Pair>,
}

/// The state recorded at the injection.
#[derive(Debug)]
pub struct Before {
    /// The packets that earlier partitions dropped on these pairs, which do not count for this one.
    dropped: BTreeMap<Pair, u64>,
    /// Whether the firewall confirmed that the pairs are blocked.
    is_blocked: bool,
}

const SHAPES: &[&str] = &["halves", "random-halves", "isolate-one", "majorities-ring", "bridge", "one-way", "clients"];

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    key!(
        "shapes",
        Shape::OneOrMore(&Shape::Word(SHAPES)),
        unset "required unless `target` is set",
        "The partition shapes: `halves`, `random-halves`, `isolate-one`, `majorities-ring`, `bridge`, \
         `one-way` or `clients`. Without a shape, the partition separates its `target` from the other nodes."
    ),
    TARGET,
    OTHER_SIDE,
    PROTOCOL,
    PORTS,
    REJECT,
    WHEN,
    FOR,
    QUIET,
    AT_LEAST,
    WEIGHT,
];

impl Kind for Partition {
    const NAME: &'static str = "partition";
    const ABOUT: &'static str = "blocks the packets between groups of nodes, or between clients and nodes";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The wording of validation errors: the verb for the fault's effect on a pair, and the reason
    /// why two such faults must not affect the same pair at once.
    const OF_PAIRS: Option<Pairs<'static>> =
        Some(Pairs { does: "block", alone: "the healing of either fault could not be verified", pairs: &[] });
    type Variant = PartitionShape;
    type State = Before;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<PartitionShape>> {
        let names: Vec<String> = PartitionShape::ALL.iter().map(ToString::to_string).collect();
        let allowed = join(names.iter().map(String::as_str));
        let target = fields.get("target");
        let implied = target.map(|target| Node { place: target.place, value: Value::Text("halves".to_owned()) });
        let node = fields.get("shapes").or(implied.as_ref()).or_else(|| fields.need("shapes", reader))?;
        let items = reader.one_or_more(node, "shapes", &allowed)?;
        read_variants(items, reader, |item, reader| {
            let shape: PartitionShape = reader.word(item, "shapes", &allowed, |word| word.parse().ok())?;
            match nodes.map_or(Ok(()), |nodes| validate_shape(shape, nodes)) {
                Ok(()) => Some(shape),
                // A target can cut off the only node.
                Err(_) if shape == PartitionShape::Clients && target.is_some() => Some(shape),
                Err((message, help, possible)) => {
                    let mut error = Mistake::new(item.place, message).help(help);
                    if !possible.is_empty() {
                        error = error.allowed(join(possible.iter().map(String::as_str)));
                    }
                    reader.note(error);
                    None
                }
            }
        })
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(shape: &PartitionShape) -> u64 {
        let position = PartitionShape::ALL.iter().position(|candidate| candidate == shape);
        1_000_000 + u64::try_from(position.expect("ALL has every shape")).expect("the shape index fits in a u64")
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(shape: &PartitionShape, nodes: u16, random: &mut impl Rng) -> Partition {
        if (*shape, nodes) == (PartitionShape::Clients, 1) {
            let only = Endpoint::Node(NodeId(1));
            return Partition { shape: *shape, blocked: vec![(only, Endpoint::Clients), (Endpoint::Clients, only)] };
        }
        Partition { shape: *shape, blocked: draw_blocked(*shape, nodes, random) }
    }

    /// Returns the fault's name and main parameter, for reports.
    fn title(&self) -> String {
        format!("partition {}", self.shape)
    }

    /// Adds this fault's targets to the combined effects of all active faults.
    fn take_effect(&self, _nodes: &[NodeId], active: &mut ActiveFaults) {
        active.blocked.extend(&self.blocked);
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, _nodes: &[NodeId], required: &mut Requirements) {
        required.connect(&self.blocked);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<Before> {
        let pairs: BTreeSet<Pair> = self.blocked.iter().copied().collect();
        let mut dropped = context.primitives.dropped().await?;
        dropped.retain(|pair, _| pairs.contains(pair));
        let wanted = &context.others.blocked | &pairs;
        evidence.number("blocked_pairs", pairs.len() as u64);
        evidence.number("blocked_pairs_all", wanted.len() as u64);
        evidence.say(format!("{} of {} directed pairs blocked.", pairs.len(), wanted.len()));
        let is_blocked = context.primitives.block(evidence, &wanted).await?;
        if !is_blocked {
            evidence.bit = Some(false);
        }
        Ok(Before { dropped, is_blocked })
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, before: Before, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let probes = self.probe_if_idle(&before, context).await?;
        let is_healed = context.primitives.block(evidence, &context.others.blocked).await?;

        let dropped = context.primitives.dropped().await?;
        let count = |counts: &BTreeMap<Pair, u64>, pair: &Pair| counts.get(pair).copied().unwrap_or(0);
        let dropped_during_fault = |pair: &Pair| count(&dropped, pair).saturating_sub(count(&before.dropped, pair));
        let total: u64 = self.blocked.iter().map(dropped_during_fault).sum();
        let pairs_without_drops: Vec<&Pair> =
            self.blocked.iter().filter(|pair| dropped_during_fault(pair) == 0).collect();
        let sources: BTreeSet<_> = self.blocked.iter().map(|pair| pair.0).collect();
        let sources_with_drops: BTreeSet<_> =
            self.blocked.iter().filter(|pair| dropped_during_fault(pair) > 0).map(|pair| pair.0).collect();

        evidence.number("packets_dropped", total);
        if probes > 0 {
            evidence.number("probes", probes);
            evidence.say(format!("The nodes sent no packet on these pairs, so {probes} probes were sent."));
        }
        evidence.number("pairs_without_drops", pairs_without_drops.len() as u64);
        evidence.number("sources_without_drops", sources.difference(&sources_with_drops).count() as u64);

        let pairs_with_drops = self.blocked.len() - pairs_without_drops.len();
        evidence
            .say(format!("{total} packets dropped, on {pairs_with_drops} of {} blocked pairs.", self.blocked.len()));
        if !pairs_without_drops.is_empty() {
            evidence.say(format!("No packet was lost from {}.", format_pairs(&pairs_without_drops)));
        }
        evidence.say(match context.others.blocked.len() {
            0 => "No pair should remain blocked.".to_owned(),
            remaining => format!("Only the {remaining} pairs of other partitions should remain blocked."),
        });

        evidence.bit = Some(before.is_blocked && total >= probes.max(1));
        evidence.healed = Some(is_healed);
        Ok(())
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let Some(healed) = healed else { return format!("{} pairs blocked", injected.shown("blocked_pairs")) };
        let dropped = healed.shown("packets_dropped");
        let pairs = self.blocked.len() as u64;
        if healed.get("probes").is_some() {
            return format!("no traffic on {pairs} pairs; {dropped} probes dropped");
        }
        match healed.get("pairs_without_drops") {
            Some(0) | None => format!("{dropped} packets dropped on {pairs} pairs"),
            Some(pairs_without_drops) => {
                format!("{dropped} packets dropped on {} of {pairs} pairs", pairs.saturating_sub(pairs_without_drops))
            }
        }
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "unblocked".to_owned()
    }
}

impl Partition {
    /// Sends probes if the partition has dropped no packet so far, and returns their number.
    async fn probe_if_idle(&self, before: &Before, context: &FaultContext<'_>) -> HarnessResult<u64> {
        let dropped = context.primitives.dropped().await?;
        if self.blocked.iter().any(|pair| dropped.get(pair).unwrap_or(&0) > before.dropped.get(pair).unwrap_or(&0)) {
            return Ok(0);
        }

        let probed = &self.blocked[..self.blocked.len().min(PROBED_MAX)];
        context.primitives.send_probes(probed).await?;
        Ok(probed.len() as u64)
    }
}

/// Checks that the shape is possible with `nodes` nodes. The error holds a message, a fix and the
/// possible shapes.
fn validate_shape(shape: PartitionShape, nodes: u16) -> Result<(), (String, String, Vec<String>)> {
    let possible = |is_possible: &dyn Fn(&PartitionShape) -> bool| -> Vec<String> {
        PartitionShape::ALL.iter().filter(|shape| is_possible(shape)).map(ToString::to_string).collect()
    };
    if nodes < shape.nodes_min() {
        let message =
            format!("the partition shape `{shape}` needs {} nodes, but the cluster has {nodes}", shape.nodes_min());
        let help = format!("raise `cluster.nodes` to {}, or remove the shape", shape.nodes_min());
        return Err((message, help, possible(&|shape| nodes >= shape.nodes_min())));
    }
    if shape.pairs_max(nodes) > PAIRS_MAX {
        let pairs = shape.pairs_max(nodes);
        let message =
            format!("the shape `{shape}` blocks {pairs} pairs among {nodes} nodes, but the limit is {PAIRS_MAX}");
        let help = "remove the shape, or make the cluster smaller".to_owned();
        return Err((message, help, possible(&|shape| shape.pairs_max(nodes) <= PAIRS_MAX)));
    }
    Ok(())
}

/// Lists pairs as `n1 to n2, ...`, and abbreviates the list after `NAMED_MAX` pairs.
fn format_pairs(pairs: &[&Pair]) -> String {
    let names: Vec<String> = pairs.iter().take(NAMED_MAX).map(|(from, to)| format!("{from} to {to}")).collect();
    match pairs.len().saturating_sub(NAMED_MAX) {
        0 => names.join(", "),
        more => format!("{} and {more} other pairs", names.join(", ")),
    }
}
