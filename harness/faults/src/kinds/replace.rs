//! The `replace` fault changes the ring, the consistent hash ring that assigns keys to the
//! cluster's members. A member is killed and loses its disk, and a spare node takes its place.
//!
//! The fault took effect if these steps succeeded and the change became known before verification
//! timed out. It is complete when every node reports it as finished, and is never undone.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Evidence, HarnessResult, RingChange};
use super::join::{RING_PARAMETERS, record_planned_end, start_spare};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// A member is killed, its disk is lost, and a spare node takes its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replace {
    /// The member that is killed.
    #[serde(with = "node_name")]
    pub node: NodeId,
    /// The spare node that replaces the member.
    #[serde(with = "node_name")]
    pub by: NodeId,
}

impl Kind for Replace {
    const NAME: &'static str = "replace";
    const ABOUT: &'static str =
        "changes the ring: a member is killed and loses its disk, and a spare node takes its place";
    const KEYS: &'static [KeyDoc] = key_docs!(RING_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = RING_PARAMETERS;
    /// The member stops serving long before a subject's `leave` commands end.
    const ACTS_DURING_INJECTION: bool = true;
    /// A variant is one configuration of a fault in a campaign. This fault has only one.
    type Variant = ();
    /// Whether the change was started.
    type State = bool;

    /// Returns the only variant, because this fault has no campaign keys of its own to parse.
    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    /// Returns a stable number that selects the random streams for planning this variant.
    fn code(_variant: &()) -> u64 {
        15_000_000
    }

    /// Returns a placeholder. The planner chooses the nodes, which depend on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Replace {
        Replace { node: NodeId(0), by: NodeId(0) }
    }

    /// Returns the fault's change to the ring membership.
    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Replace { node: self.node, by: self.by })
    }

    /// Stores the nodes that the planner chose for the ring change.
    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.leaving_node().unwrap_or(self.node);
        self.by = change.joining_node().unwrap_or(self.by);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        context.primitives.silence(evidence, &[self.node]).await?;
        let killed = context.ensure_down(evidence, self.node).await?;
        let emptied = context.primitives.empty_disk(evidence, self.node).await?;
        // A subject may store nothing, but it must be told that the member is gone.
        let is_gone = match context.primitives.nodes_tell() {
            true => emptied,
            false => super::leave::decommission(context.primitives, evidence, self.node).await?,
        };

        let took_effect = start_spare(context, evidence, self.by).await? && killed && is_gone;
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Records the planned end of the fault. A ring change is never undone.
    async fn heal(&self, took_effect: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        record_planned_end(took_effect, evidence);
        Ok(())
    }
}
