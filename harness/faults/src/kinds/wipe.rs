//! The `wipe` fault kills one node and empties its disk. The restarted node must catch up from the
//! others.
//!
//! The fault took effect if the process died from the signal, and its disk held data and then
//! stayed empty until the restart. It is healed once a new process is running.
//!
//! A wipe overlaps no other node fault, and a quiet period before and after it gives nodes time to
//! catch up. Otherwise, the wipe could destroy the last copy of some data.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{
    AT_LEAST_ONE, EMPTY_QUIET_MS, FOR, FaultContext, Kind, QUIET_WHEN_EMPTIED, TARGET, WEIGHT, draw_nodes, stop_words,
};
use super::super::nodes::node_name;
use super::super::{Disk, Evidence, HarnessResult, Size};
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

/// The keys that a campaign file (a test specification) may set for this fault.
const PARAMETERS: &[KeySpec] = &[TARGET, FOR, QUIET_WHEN_EMPTIED, AT_LEAST_ONE, WEIGHT];

impl Kind for Wipe {
    const NAME: &'static str = "wipe";
    const ABOUT: &'static str = "kills one node and restarts it with an empty disk";
    const KEYS: &'static [KeyDoc] = key_docs!(PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = PARAMETERS;
    /// The targets count as down while the fault is active.
    const TAKES_DOWN: bool = true;
    const ERASES_DISK: bool = true;
    /// A variant is one configuration of a fault in a campaign. This fault has only one.
    type Variant = ();
    /// Whether the fault took effect.
    type State = bool;

    /// Returns the only variant, because this fault has no campaign keys of its own to parse.
    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    /// Returns the default time before and after this fault in which no other fault is active.
    fn quiet_ms(_variants: &[()]) -> u64 {
        EMPTY_QUIET_MS
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(_variant: &()) -> u64 {
        1
    }

    /// Chooses a random node to wipe in a cluster of `nodes` nodes.
    fn draw(_variant: &(), nodes: u16, random: &mut impl Rng) -> Wipe {
        Wipe { node: draw_nodes(Size::Count(1), nodes, random)[0] }
    }

    /// Returns whether the fault may leave a node with an empty disk.
    fn empties(&self) -> bool {
        true
    }

    /// Injects the fault: kills the node and empties its disk. `evidence.bit` records whether the
    /// fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let killed = context.ensure_down(evidence, self.node).await?;
        let emptied = context.primitives.empty_disk(evidence, self.node).await?;
        evidence.bit = Some(killed && emptied);
        Ok(killed && emptied)
    }

    /// Heals the fault: verifies that the disk is still empty, and restarts the node.
    async fn heal(&self, took_effect: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.bit = Some(took_effect);
        context.start_empty(evidence, &[self.node], Disk::Empty).await
    }

    /// Describes the evidence that the fault took effect, for the report.
    fn bit_words(&self, injected: &Evidence, _healed: Option<&Evidence>) -> String {
        format!("{}, {} bytes removed", stop_words(injected), injected.shown("bytes_removed"))
    }

    /// Describes how the fault was healed, for the report.
    fn healed_words(&self, _healed: &Evidence) -> String {
        "restarted with an empty disk".to_owned()
    }
}
