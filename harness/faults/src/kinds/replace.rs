//! The `replace` fault changes the ring: a member is killed and loses its disk, and a spare node
//! takes its place.
//!
//! The fault took effect if these steps succeeded and the change became known before verification
//! timed out. It is complete when every node reports it as finished, and is never undone.

use hearsay_core::NodeId;
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Done, Evidence, KillTime, RingChange};
use super::join::{RING_PARAMETERS, settle, start_spare};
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
    type Variant = ();
    /// Whether the change was started.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn code(_variant: &()) -> u64 {
        15_000_000
    }

    /// Returns a placeholder. The planner chooses the nodes, which depend on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Replace {
        Replace { node: NodeId(0), by: NodeId(0) }
    }

    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Replace { node: self.node, by: self.by })
    }

    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.goes().unwrap_or(self.node);
        self.by = change.comes().unwrap_or(self.by);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let killed = context.primitives.kill(evidence, &[self.node], KillTime::Now).await?;
        let emptied = context.primitives.empty_disk(evidence, self.node).await?;
        let bit = start_spare(context, evidence, self.by).await? && killed && emptied;
        evidence.bit = Some(bit);
        Ok(bit)
    }

    async fn heal(&self, bit: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        settle(bit, evidence);
        Ok(())
    }
}
