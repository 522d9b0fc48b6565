//! The `wipe` fault kills one node and empties its disk. The restarted node must catch up from the
//! others.
//!
//! The fault took effect if the process died from the signal, and its disk held data and then
//! stayed empty until the restart. It is healed once a new process is running. No other node may
//! still be catching up.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST_ONE, EMPTY_QUIET_MS, FOR, FaultContext, Kind, QUIET_WHEN_EMPTIED, WEIGHT, draw_nodes,
};
use super::super::nodes::node_name;
use super::super::{Disk, Done, Evidence, KillTime, Size};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// Kills a node and empties its disk. Healing restarts it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wipe {
    /// The node to wipe.
    #[serde(with = "node_name")]
    pub node: NodeId,
}

const PARAMETERS: &[KeySpec] = &[FOR, QUIET_WHEN_EMPTIED, AT_LEAST_ONE, WEIGHT];

impl Kind for Wipe {
    const NAME: &'static str = "wipe";
    const ABOUT: &'static str = "kills one node and restarts it with an empty disk";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    const TAKES_DOWN: bool = true;
    type Variant = ();
    /// Whether the fault took effect.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn quiet_ms(_variants: &[()]) -> u64 {
        EMPTY_QUIET_MS
    }

    fn code(_variant: &()) -> u64 {
        1
    }

    fn draw(_variant: &(), nodes: u16, random: &mut impl Rng) -> Wipe {
        Wipe { node: draw_nodes(Size::Count(1), nodes, random)[0] }
    }

    fn empties(&self) -> bool {
        true
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let killed = context.primitives.kill(evidence, &[self.node], KillTime::Now).await?;
        let emptied = context.primitives.empty_disk(evidence, self.node).await?;
        evidence.bit = Some(killed && emptied);
        Ok(killed && emptied)
    }

    async fn heal(&self, bit: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        evidence.bit = Some(bit);
        context.start_empty(evidence, &[self.node], Disk::Empty).await
    }

    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        format!("killed, {} bytes removed", injected.shown("bytes_removed"))
    }

    fn healed_words(&self, _healed: &Evidence) -> String {
        "restarted with an empty disk".to_owned()
    }
}
