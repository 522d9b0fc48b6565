//! The `replace-and-return` fault replaces a dead member, and then restarts that member with its old
//! disk. Until the fault ends, the member reaches only the clients, so it cannot learn that it was
//! replaced.
//!
//! The fault took effect if the member restarted after its replacement had taken over. The cluster has
//! recovered when the change is complete and the former member has exited.

use std::time::Duration;

use hearsay_core::ring::topology::Phase;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Endpoint, Evidence, HarnessResult, Primitives, RingChange};
use super::join::{RING_PARAMETERS, start_spare};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// The shortest limit of the wait for the replacement to take over.
const TAKEOVER_TIMEOUT_MIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A member is killed, a spare node takes its place, and the member restarts with its old disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceAndReturn {
    /// The member that is killed and returns.
    #[serde(with = "node_name")]
    pub node: NodeId,
    /// The spare node that replaces the member.
    #[serde(with = "node_name")]
    pub by: NodeId,
}

impl Kind for ReplaceAndReturn {
    const NAME: &'static str = "replace-and-return";
    const ABOUT: &'static str = "changes the ring: a spare node replaces a killed member, which then restarts with its \
        old disk and reaches only the clients until the fault ends";
    const KEYS: &'static [KeyDoc] = key_docs!(RING_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = RING_PARAMETERS;
    const ACTS_DURING_INJECTION: bool = true;
    type Variant = ();
    /// Whether the member returned.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn code(_variant: &()) -> u64 {
        15_500_000
    }

    /// Returns a placeholder. The planner chooses the nodes, which depend on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> ReplaceAndReturn {
        ReplaceAndReturn { node: NodeId(0), by: NodeId(0) }
    }

    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Replace { node: self.node, by: self.by })
    }

    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.leaving_node().unwrap_or(self.node);
        self.by = change.joining_node().unwrap_or(self.by);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let primitives = context.primitives;
        let killed = context.ensure_down(evidence, self.node).await?;
        let has_begun = start_spare(context, evidence, self.by).await? && killed;
        evidence.bit = Some(has_begun);

        let Some(members) = self.await_takeover(primitives).await else {
            evidence.say(format!("{} did not take over in time, so {} was not restarted.", self.by, self.node));
            return Ok(false);
        };

        let mut blocked = context.others.blocked.clone();
        let returning = Endpoint::Node(self.node);
        blocked.extend(members.into_iter().map(Endpoint::Node).flat_map(|peer| [(returning, peer), (peer, returning)]));
        let is_isolated = primitives.block(evidence, &blocked).await?;

        primitives.may_end(self.node, true)?;
        Ok(primitives.start(evidence, self.node).await? && is_isolated && has_begun)
    }

    async fn heal(&self, has_returned: bool, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        evidence.healed = Some(context.primitives.block(evidence, &context.others.blocked).await?);
        evidence.bit = Some(has_returned);
        evidence.say(format!("{} can reach the members again.", self.node));
        Ok(())
    }
}

impl ReplaceAndReturn {
    /// Waits until the replacement reports that the member has left, and returns all other nodes.
    async fn await_takeover(&self, primitives: &dyn Primitives) -> Option<Vec<NodeId>> {
        let timeout = primitives.transfer_timeout().max(TAKEOVER_TIMEOUT_MIN);
        let deadline = primitives.now().saturating_add(timeout.as_nanos() as u64);
        while primitives.now() < deadline && !primitives.is_ending() {
            primitives.sleep(POLL_INTERVAL).await;
            if let Ok(ClientResponse::Ring(ring)) = primitives.ask(self.by, ClientRequest::Ring).await
                && ring.members.iter().any(|member| member.node == self.node && member.phase == Phase::Left)
            {
                return Some(ring.members.iter().map(|member| member.node).filter(|node| *node != self.node).collect());
            }
        }
        None
    }
}
