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
use super::super::{Done, Evidence, KillTime, Requirements, Size};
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
    const TAKES_DOWN: bool = true;
    type Variant = Size;
    /// Whether the fault took effect.
    type State = bool;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    fn code(size: &Size) -> u64 {
        2_000_000 + size_code(*size)
    }

    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> Crash {
        Crash { nodes: draw_nodes(*size, nodes, random) }
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        required.linked.extend(nodes);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let bit = context.primitives.kill(evidence, &self.nodes, KillTime::Acknowledged).await?;
        evidence.bit = Some(bit);
        Ok(bit)
    }

    async fn heal(&self, bit: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        evidence.bit = Some(bit);
        context.start_again(evidence, &self.nodes).await
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        match injected.sum("_batches_lost") {
            Some(lost) => format!("killed, {lost} unsynced batches lost"),
            None => format!("killed in {}", milliseconds(injected.took_us)),
        }
    }
}
