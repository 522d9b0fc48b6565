//! The `full-disk` fault makes writes on some nodes fail with `ENOSPC`, including overwrites, as on
//! a copy-on-write file system. A node may reject requests or exit.
//!
//! The fault took effect if a write failed. Healing frees the space and restarts all affected
//! nodes, because a node that is still running may not have reacted to a failed write yet.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, NODES_PARAMETERS, draw_nodes, read_sizes, size_code};
use super::super::nodes::node_names;
use super::super::{DiskMode, Evidence, HarnessResult, KillTime, Requirements, Size};
use super::slow_disk::PLAIN;
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// A fault that makes writes fail with `ENOSPC`. Healing it frees the space and restarts the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FullDisk {
    /// The nodes whose disks are full.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for FullDisk {
    const NAME: &'static str = "full-disk";
    const ABOUT: &'static str = "makes writes on some nodes fail with ENOSPC, then frees space and restarts them";
    const KEYS: &'static [KeyDoc] = key_docs!(NODES_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = NODES_PARAMETERS;
    /// The fault requires emulated disks and has no effect on plain directories.
    const NEEDS_DISKS: bool = true;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    /// The number of nodes that the fault affects, as configured in a campaign.
    type Variant = Size;
    type State = ();

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(size: &Size) -> u64 {
        16_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> FullDisk {
        FullDisk { nodes: draw_nodes(*size, nodes, random) }
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.caught_up(nodes);
        required.reached.extend(nodes);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        for &node in &self.nodes {
            // A node may react to a failed write by exiting.
            context.primitives.may_end(node, true)?;
        }
        if context.primitives.fail_held_operation(DiskMode::Full) {
            evidence.number("operations_failed", 1);
            evidence.say("This one operation fails with ENOSPC.");
        } else if context.primitives.set_disks(&self.nodes, DiskMode::Full).await?.is_some() {
            evidence.say("Writes fail with ENOSPC from this point on.");
        } else {
            // The disks are plain directories, in which writes cannot be made to fail.
            evidence.bit = Some(false);
            evidence.say(PLAIN);
        }
        Ok(())
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, (): (), context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        let running: Vec<NodeId> = self.nodes.iter().copied().filter(|&node| context.primitives.runs(node)).collect();
        let exited = self.nodes.len() - running.len();
        context.primitives.kill(evidence, &running, KillTime::Now).await?;
        let refused = context.primitives.set_disks(&self.nodes, DiskMode::Well).await?.unwrap_or_default().refused;
        for &node in &self.nodes {
            context.primitives.may_end(node, false)?;
        }
        evidence.number("writes_refused", refused);
        evidence.number("ended_by_themselves", exited as u64);
        evidence.say(format!("{refused} writes failed with ENOSPC; {exited} nodes exited as a result."));
        if refused == 0 && !context.primitives.nodes_tell() {
            evidence.say(
                "Writes to reserved space, through a mapping or to cached pages cannot fail. If the nodes make \
                 only such writes, use `failing-disk` instead.",
            );
        }
        evidence.bit = Some(refused > 0);
        context.start_again(evidence, &self.nodes).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        let Some(healed) = healed else { return "the disks are full".to_owned() };
        let refused = healed.shown("writes_refused");
        let exited = healed.shown("ended_by_themselves");
        let failed =
            injected.get("operations_failed").map_or(format!("{refused} writes"), |_| "the operation".to_owned());
        format!("{failed} failed with ENOSPC, {exited} of {} nodes exited", self.nodes.len())
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "disk space freed".to_owned()
    }
}
