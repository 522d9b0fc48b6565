//! The `leave` fault shuts nodes down gracefully with SIGTERM and restarts them with their data or
//! an empty disk.
//!
//! The nodes finish their accepted requests, close their connections and exit. They keep their
//! positions on the hash ring, so the membership does not change. If a subject (a third-party
//! system under test) has `leave` commands and its node is to rejoin with an empty disk, those
//! commands first remove the node from its cluster.
//!
//! The fault took effect if all nodes answered their requests and exited in time, and if any disks
//! were emptied as in `wipe`. It is healed once new processes are running.
//!
//! `may_end` sets whether a node's process is allowed to exit on its own.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST, EMPTY_QUIET_MS, FOR, FaultContext, Kind, NODES, TARGET, WEIGHT, draw_nodes, milliseconds, read_sizes,
    size_code,
};
use super::super::nodes::node_names;
use super::super::{Disk, Evidence, HarnessResult, Primitives, Requirements, Size};
use crate::reading::{Fields, KeyDoc, KeySpec, Mistake, Reader, Shape};
use crate::{key, key_docs};

const DISKS_ALLOWED: &str = "kept, empty";

/// Sends SIGTERM to nodes simultaneously. Healing lets them rejoin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leave {
    /// The nodes to shut down.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
    /// The disk that the nodes rejoin with. As in `wipe`, only one node at a time may be emptied.
    pub join: Disk,
}

impl Leave {
    /// Returns the nodes whose disks this fault empties.
    fn nodes_to_empty(&self) -> &[NodeId] {
        if self.empties() { &self.nodes } else { &[] }
    }

    /// Shuts the nodes down. Returns whether the shutdown was graceful.
    async fn shut_down(&self, primitives: &dyn Primitives, evidence: &mut Evidence) -> HarnessResult<bool> {
        match self.nodes_to_empty() {
            [node, ..] => decommission(primitives, evidence, *node).await,
            [] => primitives.terminate(evidence, &self.nodes).await,
        }
    }
}

/// Removes a node from the cluster with the system's own commands, if it has any, and stops the node.
/// Returns whether that succeeded.
pub(super) async fn decommission(
    primitives: &dyn Primitives,
    evidence: &mut Evidence,
    node: NodeId,
) -> HarnessResult<bool> {
    let Some(removal) = primitives.decommission(node) else { return primitives.terminate(evidence, &[node]).await };

    // Some systems exit as soon as they learn that they were removed.
    primitives.may_end(node, true)?;
    let removal = removal.await;
    evidence.number("decommissioned", removal.is_ok().into());
    evidence.say(match &removal {
        Ok(()) => format!("{node} was removed from the cluster."),
        Err(reason) => format!("{node} was not removed from the cluster: {reason}."),
    });

    if primitives.runs(node) {
        primitives.terminate(evidence, &[node]).await?;
    }
    primitives.may_end(node, false)?;
    Ok(removal.is_ok())
}

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[
    NODES,
    key!("join", Shape::OneOrMore(&Shape::Word(&["kept", "empty"])), default "kept",
        "Whether the nodes return with their data (`kept`) or an empty disk (`empty`). `empty` requires `nodes: one`."),
    TARGET,
    FOR,
    key!("quiet", Shape::duration_from(0), derived "3s with `join: empty`, otherwise 0s",
        "How long no other fault is active before and after this one."),
    AT_LEAST,
    WEIGHT,
];

impl Kind for Leave {
    const NAME: &'static str = "leave";
    const ABOUT: &'static str =
        "shuts nodes down gracefully and restarts them with their data or an empty disk; the ring does not change";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    const ERASES_DISK: bool = true;
    const IS_DOWN_THROUGHOUT: bool = true;
    type Variant = (Size, Disk);
    /// Whether the fault took effect.
    type State = bool;

    /// Returns a variant for each combination of size and disk.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<(Size, Disk)>> {
        let Some(join) = fields.get("join") else {
            return Some(read_sizes(fields, nodes, reader)?.into_iter().map(|size| (size, Disk::Kept)).collect());
        };
        let mut variants = Vec::new();
        for item in reader.one_or_more(join, "join", DISKS_ALLOWED)? {
            let disk: Disk = reader.word(item, "join", DISKS_ALLOWED, |word| word.parse().ok())?;
            let sizes = read_sizes(fields, nodes, reader)?;
            if disk == Disk::Empty && sizes.iter().any(|size| *size != Size::Count(1)) {
                let error =
                    Mistake::new(item.place, "only one node at a time can rejoin with an empty disk".to_owned());
                reader.note(error.help("set `nodes: one` here, and add a separate `leave` fault for larger groups"));
                return None;
            }
            let disk_variants: Vec<(Size, Disk)> = sizes.into_iter().map(|size| (size, disk)).collect();
            if disk_variants.iter().any(|variant| variants.contains(variant)) {
                let error = Mistake::new(item.place, format!("{} is listed twice", item.describe()));
                reader.note(error.help("remove the duplicate; to inject a fault more often, raise `at_least`"));
                return None;
            }
            variants.extend(disk_variants);
        }
        Some(variants)
    }

    /// Returns the default time before and after this fault in which no other fault is active.
    fn quiet_ms(variants: &[(Size, Disk)]) -> u64 {
        if variants.iter().any(|(_, disk)| *disk == Disk::Empty) { EMPTY_QUIET_MS } else { 0 }
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(variant: &(Size, Disk)) -> u64 {
        let (size, disk) = variant;
        match disk {
            Disk::Kept => 11_000_000 + size_code(*size),
            Disk::Empty => 12_000_000 + size_code(*size),
        }
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(variant: &(Size, Disk), nodes: u16, random: &mut impl Rng) -> Leave {
        let (size, join) = variant;
        Leave { nodes: draw_nodes(*size, nodes, random), join: *join }
    }

    /// Returns the fault's name and main parameter, for reports.
    fn title(&self) -> String {
        match self.join {
            Disk::Kept => "leave".to_owned(),
            Disk::Empty => "leave, join empty".to_owned(),
        }
    }

    /// Returns whether the fault may leave a node with an empty disk.
    fn empties(&self) -> bool {
        self.join == Disk::Empty
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
        required.ready.extend(self.nodes_to_empty());
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        if !self.empties() && context.are_down(evidence, &self.nodes) {
            return Ok(true);
        }
        let mut took_effect = self.shut_down(context.primitives, evidence).await?;
        for &node in self.nodes_to_empty() {
            took_effect &= context.primitives.empty_disk(evidence, node).await?;
        }
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        context.start_empty(evidence, &self.nodes, self.join).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        match injected.get("decommissioned") {
            Some(0) => "shut down, but not removed from the cluster".to_owned(),
            Some(_) => "removed from the cluster and shut down".to_owned(),
            None => format!("shut down on request in {}", milliseconds(injected.took_us)),
        }
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        match self.join {
            Disk::Kept => "rejoined".to_owned(),
            Disk::Empty => "rejoined with an empty disk".to_owned(),
        }
    }
}
