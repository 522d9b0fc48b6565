//! The `join` fault changes the ring, the consistent hash ring that assigns keys to the cluster's
//! members. A spare node, which is not a member yet, starts and becomes a member.
//!
//! The fault took effect if the node started and the change became known before verification timed
//! out. It is complete when every node reports it as finished, and is never undone.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{COUNT, FaultContext, Kind, LENGTH, QUIET};
use super::super::nodes::node_name;
use super::super::{Evidence, HarnessResult, RingChange};
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};
use crate::{key, key_docs};

/// The keys of all ring changes. Each change uses up a node, so a run has exactly `at_least` of
/// them.
pub(super) const RING_PARAMETERS: &[KeySpec] = &[
    key!(
        "for",
        LENGTH,
        required,
        "The time until the next fault of this kind may start, such as `3s` or `[2s, 4s]`. The change is never undone."
    ),
    QUIET,
    key!("at_least", COUNT, default "1", "The exact number of these changes in every run."),
];

/// A spare node starts and becomes a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Join {
    /// The spare node that joins.
    #[serde(with = "node_name")]
    pub node: NodeId,
}

impl Kind for Join {
    const NAME: &'static str = "join";
    const ABOUT: &'static str = "changes the ring: a spare node becomes a member";
    const KEYS: &'static [KeyDoc] = key_docs!(RING_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = RING_PARAMETERS;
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
        13_000_000
    }

    /// Returns a placeholder. The planner chooses the node, which depends on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Join {
        Join { node: NodeId(0) }
    }

    /// Returns the fault's change to the ring membership.
    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Join(self.node))
    }

    /// Stores the nodes that the planner chose for the ring change.
    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.joining_node().unwrap_or(self.node);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let took_effect = start_spare(context, evidence, self.node).await?;
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Records the planned end of the fault. A ring change is never undone.
    async fn heal(&self, took_effect: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        record_planned_end(took_effect, evidence);
        Ok(())
    }
}

/// Starts a spare node, which then joins. Returns false if it was already running.
pub(super) async fn start_spare(
    context: &FaultContext<'_>,
    evidence: &mut Evidence,
    node: NodeId,
) -> HarnessResult<bool> {
    let started = context.primitives.start(evidence, node).await?;
    evidence.say(if started { format!("{node} joins.") } else { format!("{node} was running already.") });
    Ok(started)
}

/// Records the evidence at the planned end of a ring change, where there is nothing to undo.
pub(super) fn record_planned_end(took_effect: bool, evidence: &mut Evidence) {
    evidence.bit = Some(took_effect);
    evidence.healed = Some(true);
    evidence.say("A ring change is not undone.");
}
