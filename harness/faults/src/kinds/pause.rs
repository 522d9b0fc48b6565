//! The `pause` fault freezes nodes with SIGSTOP and later resumes them.
//!
//! The fault took effect if the processes were running and then made no progress until the heal. It
//! is healed once they resume. A node that two faults pause resumes when the last one is healed.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, NODES_PARAMETERS, draw_nodes, milliseconds, read_sizes, size_code};
use super::super::nodes::node_names;
use super::super::{ActiveFaults, Evidence, HarnessResult, PausedProcess, Requirements, Size};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// Freezes nodes with SIGSTOP. Healing resumes them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// The nodes to pause.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for Pause {
    const NAME: &'static str = "pause";
    const ABOUT: &'static str = "freezes nodes with SIGSTOP and then resumes them";
    const KEYS: &'static [KeyDoc] = key_docs!(NODES_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = NODES_PARAMETERS;
    /// The number of nodes that the fault affects, as configured in a campaign.
    type Variant = Size;
    /// The state of each process when it was paused, or `None` if the node was not running.
    type State = BTreeMap<NodeId, Option<PausedProcess>>;

    /// Parses the fault's variants from its keys in a campaign file.
    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(size: &Size) -> u64 {
        3_000_000 + size_code(*size)
    }

    /// Generates a fault with random targets in a cluster of `nodes` nodes.
    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> Pause {
        Pause { nodes: draw_nodes(*size, nodes, random) }
    }

    /// Adds this fault's targets to the combined effects of all active faults.
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        active.pause(nodes);
    }

    /// Adds the conditions under which the cluster counts as recovered from this fault.
    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<Self::State> {
        let mut paused = BTreeMap::new();
        for &node in &self.nodes {
            let process = context.primitives.pause(evidence, node).await?;
            if process.is_none() {
                evidence.bit = Some(false);
                evidence.say(format!("{node} was not running, so it could not be paused."));
            }
            paused.insert(node, process);
        }
        Ok(paused)
    }

    /// Heals the fault, and records in `evidence` whether it took effect and was undone.
    async fn heal(
        &self,
        paused: Self::State,
        context: &FaultContext<'_>,
        evidence: &mut Evidence,
    ) -> HarnessResult<()> {
        let mut took_effect = !paused.is_empty();
        let mut healed = true;
        for (node, process) in paused {
            let Some(process) = process else {
                took_effect = false;
                evidence.say(format!("{node} was never paused."));
                continue;
            };
            let Some(stood_still) = context.primitives.stood_still(evidence, node, process).await? else {
                evidence.say(format!("{node}: another fault killed it while it was paused."));
                continue;
            };
            took_effect &= stood_still;
            if context.others.paused.contains(&node) {
                evidence.say(format!("{node} stays paused because another fault is active on it."));
                continue;
            }
            let resumed = context.primitives.resume(evidence, node).await?;
            healed &= resumed;
            evidence.say(if resumed {
                format!("{node} has been resumed.")
            } else {
                format!("{node} could not be resumed.")
            });
        }
        evidence.bit = Some(took_effect);
        evidence.healed = Some(healed);
        Ok(())
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        match healed.and_then(|healed| healed.sum("_cpu_while_paused_ns")) {
            Some(used) => {
                format!(
                    "paused in {}, {} us of CPU time used while paused",
                    milliseconds(injected.took_us),
                    used / 1000
                )
            }
            None => "paused, no events handled".to_owned(),
        }
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "resumed".to_owned()
    }
}
