//! The `crash` fault kills nodes simultaneously with SIGKILL, right after a write is acknowledged
//! to a client, and restarts them with their data.
//!
//! The fault took effect if every process was running and died from the signal. It is healed once
//! new processes are running.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, NODES_PARAMETERS, draw_nodes, milliseconds, read_sizes, size_code};
use super::super::nodes::node_names;
use super::super::{Evidence, HarnessResult, KillTime, Requirements, Size};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// Kills nodes right after an acknowledged write. Healing restarts them with their data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crash {
    /// The nodes to kill.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for Crash {
    const NAME: &'static str = "crash";
    const ABOUT: &'static str = "kills nodes with SIGKILL at the same moment and restarts them with their data";
    const KEYS: &'static [KeyDoc] = key_docs!(NODES_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = NODES_PARAMETERS;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    const IS_DOWN_THROUGHOUT: bool = true;
    /// The number of nodes that the fault affects, as configured in a campaign.
    type Variant = Size;
    /// Whether the fault took effect.
    type State = bool;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(size: &Size) -> u64 {
        2_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> Crash {
        Crash { nodes: draw_nodes(*size, nodes, random) }
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        if context.are_down(evidence, &self.nodes) {
            return Ok(true);
        }
        let moment = if context.primitives.is_armed() { KillTime::Now } else { KillTime::Acknowledged };
        let took_effect = context.primitives.kill(evidence, &self.nodes, moment).await?;
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        context.start_again(evidence, &self.nodes).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        match injected.sum("_batches_lost") {
            Some(lost) => format!("killed, {lost} unsynced batches lost"),
            None => format!("killed in {}", milliseconds(injected.took_us)),
        }
    }
}
