//! The `retire` fault changes the ring, the consistent hash ring that assigns keys to the cluster's
//! members. A member hands off its data, leaves permanently and exits.
//!
//! The fault took effect if the member accepted the request and the change became known before
//! verification timed out. It is complete when every node reports it as finished, and is never
//! undone.

use std::time::Duration;

use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Evidence, HarnessResult, RingChange};
use super::join::{RING_PARAMETERS, record_planned_end};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// The maximum number of attempts to send the request to leave.
const ATTEMPTS_MAX: usize = 3;
/// The delay between attempts, in which a node that an earlier fault has just restarted can finish booting.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Asks a member to hand off its data and leave permanently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Retire {
    /// The member that leaves.
    #[serde(with = "node_name")]
    pub node: NodeId,
}

impl Kind for Retire {
    const NAME: &'static str = "retire";
    const ABOUT: &'static str = "changes the ring: a member hands off its data and leaves permanently";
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
        14_000_000
    }

    /// Returns a placeholder. The planner chooses the node, which depends on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Retire {
        Retire { node: NodeId(0) }
    }

    /// Returns the fault's change to the ring membership.
    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Retire(self.node))
    }

    /// Stores the nodes that the planner chose for the ring change.
    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.leaving_node().unwrap_or(self.node);
    }

    /// Injects the fault. `evidence.bit` records whether the fault took effect.
    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<bool> {
        let node = self.node;
        if !context.primitives.nodes_tell() {
            let took_effect = super::leave::decommission(context.primitives, evidence, node).await?;
            evidence.bit = Some(took_effect);
            return Ok(took_effect);
        }

        // The node exits after it has left, so allow the process to exit.
        context.primitives.may_end(node, true)?;
        let mut response = context.primitives.ask(node, ClientRequest::Leave).await;
        for _ in 1..ATTEMPTS_MAX {
            if response.is_ok() {
                break;
            }
            context.primitives.sleep(RETRY_DELAY).await;
            response = context.primitives.ask(node, ClientRequest::Leave).await;
        }
        let took_effect = matches!(response, Ok(ClientResponse::Ring(_)));
        evidence.say(match response {
            Ok(ClientResponse::Ring(_)) => format!("{node} was asked to leave permanently."),
            Ok(ClientResponse::Failed(error)) => format!("{node} did not start to leave: {}.", error.message),
            Ok(_) => format!("{node} answered with the wrong type of response."),
            Err(reason) => format!("{node} did not start to leave: {reason}."),
        });
        evidence.bit = Some(took_effect);
        Ok(took_effect)
    }

    /// Records the planned end of the fault. A ring change is never undone.
    async fn heal(&self, took_effect: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> HarnessResult<()> {
        record_planned_end(took_effect, evidence);
        Ok(())
    }
}
