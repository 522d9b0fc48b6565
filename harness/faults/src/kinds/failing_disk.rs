//! The disks of some nodes refuse to sync (EIO), so that these have to stop; they are started again.
//!
//! It bit when a sync was refused; it is healed when new processes run. What a disk could not write is not on it, and a node that still
//! runs then is killed: it believes in what it has not got.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind, NODES_PARAMETERS, draw_nodes, read_sizes, size_code};
use super::super::nodes::node_names;
use super::super::{DiskMode, Done, Evidence, Size};
use super::slow_disk::PLAIN;
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// Every sync is refused (EIO), and a node has to end by itself; what was not synced is gone, and healing starts it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FailingDisk {
    /// Whose.
    #[serde(with = "node_names")]
    pub nodes: Vec<NodeId>,
}

impl Kind for FailingDisk {
    const NAME: &'static str = "failing-disk";
    const ABOUT: &'static str =
        "makes every sync on some nodes fail with EIO, which should stop them, and then restarts them";
    const KEYS: &'static [KeyDoc] = key_docs!(NODES_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = NODES_PARAMETERS;
    const NEEDS_DISKS: bool = true;
    const TAKES_DOWN: bool = true;
    type Variant = Size;
    /// Whether the disks can be touched at all.
    type State = bool;

    fn read(fields: &Fields<'_>, nodes: Option<u16>, reader: &mut Reader) -> Option<Vec<Size>> {
        read_sizes(fields, nodes, reader)
    }

    fn code(size: &Size) -> u64 {
        6_000_000 + size_code(*size)
    }

    fn draw(size: &Size, nodes: u16, random: &mut impl Rng) -> FailingDisk {
        FailingDisk { nodes: draw_nodes(*size, nodes, random) }
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        for &node in &self.nodes {
            context.primitives.may_end(node, true)?;
        }
        let touched = context.primitives.set_disks(&self.nodes, DiskMode::Refusing).await?.is_some();
        if touched {
            evidence.say("Every sync fails with EIO from this point on.");
        } else {
            evidence.bit = Some(false);
            evidence.say(PLAIN);
        }
        Ok(touched)
    }

    async fn heal(&self, touched: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        if !touched {
            evidence.bit = Some(false);
            evidence.healed = Some(true);
            return Ok(());
        }
        let running: Vec<NodeId> = self.nodes.iter().copied().filter(|&node| context.primitives.runs(node)).collect();
        for node in &running {
            evidence.say(format!("{node} was still running and had to be killed."));
        }
        // Read before the power goes, which begins the count anew.
        let refused = context.primitives.set_disks(&self.nodes, DiskMode::Refusing).await?.unwrap_or_default().refused;
        context.primitives.cut_power(evidence, &self.nodes, None).await?;
        evidence.number("syncs_refused", refused);
        evidence.number("ended_by_themselves", (self.nodes.len() - running.len()) as u64);
        evidence.say(format!("{refused} syncs failed with EIO."));
        evidence.bit = Some(refused > 0);
        for &node in &self.nodes {
            context.primitives.may_end(node, false)?;
        }
        context.start_again(evidence, &self.nodes).await
    }

    fn bit_words(&self, _made: &Evidence, healed: Option<&Evidence>) -> String {
        let Some(healed) = healed else { return "syncs fail with EIO".to_owned() };
        let (refused, ended) = (healed.shown("syncs_refused"), healed.shown("ended_by_themselves"));
        format!("{refused} syncs failed with EIO, {ended} of {} nodes exited", self.nodes.len())
    }
}
