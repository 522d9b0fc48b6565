//! The `join` fault changes the ring: a spare node starts and becomes a member.
//!
//! The fault took effect if the node started and the change became known before verification timed
//! out. It is complete when every node reports it as finished, and is never undone.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{COUNT, FaultContext, Kind, LENGTH, QUIET};
use super::super::nodes::node_name;
use super::super::{Done, Evidence, RingChange};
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
    type Variant = ();
    /// Whether the change was started.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn code(_variant: &()) -> u64 {
        13_000_000
    }

    /// Returns a placeholder. The planner chooses the node, which depends on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Join {
        Join { node: NodeId(0) }
    }

    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Join(self.node))
    }

    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.comes().unwrap_or(self.node);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let bit = start_spare(context, evidence, self.node).await?;
        evidence.bit = Some(bit);
        Ok(bit)
    }

    async fn heal(&self, bit: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        settle(bit, evidence);
        Ok(())
    }
}

/// Starts a spare node, which then joins. Returns false if it was already running.
pub(super) async fn start_spare(context: &FaultContext<'_>, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
    let started = context.primitives.start(evidence, node).await?;
    evidence.say(if started { format!("{node} joins.") } else { format!("{node} was running already.") });
    Ok(started)
}

/// Records the evidence at the planned end of a ring change, where there is nothing to undo.
pub(super) fn settle(bit: bool, evidence: &mut Evidence) {
    evidence.bit = Some(bit);
    evidence.healed = Some(true);
    evidence.say("A ring change is not undone.");
}
