//! Nodes are frozen (SIGSTOP), and go on.
//!
//! It bit when processes ran, and did nothing until the end; it is healed when they go on. A node that two faults have paused goes on
//! when the last of them is healed.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, NODES_PARAMETERS, draw_nodes, milliseconds, read_sizes, size_code};
use super::super::nodes::node_names;
use super::super::{ActiveFaults, Done, Evidence, PausedProcess, Requirements, Size};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// SIGSTOP; healing lets them go on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pause {
    /// Whom.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for Pause {
    const NAME: &'static str = "pause";
    const ABOUT: &'static str = "freezes nodes with SIGSTOP and then resumes them";
    const KEYS: &'static [KeyDoc] = key_docs!(NODES_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = NODES_PARAMETERS;
    type Variant = Size;
    /// Each process when it stood still; `None`: there was none.
    type State = BTreeMap<NodeId, Option<PausedProcess>>;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    fn code(size: &Size) -> u64 {
        3_000_000 + size_code(*size)
    }

    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> Pause {
        Pause { nodes: draw_nodes(*size, nodes, random) }
    }

    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        active.pause(nodes);
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<Self::State> {
        let mut paused = BTreeMap::new();
        for &node in &self.nodes {
            let standstill = context.primitives.pause(evidence, node).await?;
            if standstill.is_none() {
                evidence.bit = Some(false);
                evidence.say(format!("{node} was not running, so it could not be paused."));
            }
            paused.insert(node, standstill);
        }
        Ok(paused)
    }

    async fn heal(&self, paused: Self::State, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        let (mut bit, mut healed) = (!paused.is_empty(), true);
        for (node, standstill) in paused {
            let Some(standstill) = standstill else {
                bit = false;
                evidence.say(format!("{node} was never paused."));
                continue;
            };
            let Some(stood_still) = context.primitives.stood_still(evidence, node, standstill).await? else {
                evidence.say(format!("{node}: another fault killed it while it was paused."));
                continue;
            };
            bit &= stood_still;
            if context.others.paused.contains(&node) {
                evidence.say(format!("{node} stays paused because another fault is active on it."));
                continue;
            }
            let goes_on = context.primitives.resume(evidence, node).await?;
            healed &= goes_on;
            evidence.say(if goes_on {
                format!("{node} has been resumed.")
            } else {
                format!("{node} could not be resumed.")
            });
        }
        evidence.bit = Some(bit);
        evidence.healed = Some(healed);
        Ok(())
    }

    fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        match healed.and_then(|healed| healed.sum("_cpu_while_paused_ns")) {
            Some(used) => {
                format!("paused in {}, {} us of CPU time used while paused", milliseconds(made.took_us), used / 1000)
            }
            None => "paused, no events handled".to_owned(),
        }
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "resumed".to_owned()
    }
}
