//! The `retire` fault changes the ring: a member hands off its data, leaves permanently and exits.
//!
//! The fault took effect if the member accepted the request and the change became known before
//! verification timed out. It is complete when every node reports it as finished, and is never
//! undone.

use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Done, Evidence, RingChange};
use super::join::{RING_PARAMETERS, settle};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// The maximum number of attempts to send the request to leave.
const ATTEMPTS_MAX: usize = 3;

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
    type Variant = ();
    /// Whether the change was started.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn code(_variant: &()) -> u64 {
        14_000_000
    }

    /// Returns a placeholder. The planner chooses the node, which depends on earlier faults.
    fn draw(_variant: &(), _nodes: u16, _random: &mut impl Rng) -> Retire {
        Retire { node: NodeId(0) }
    }

    fn ring_change(&self) -> Option<RingChange> {
        Some(RingChange::Retire(self.node))
    }

    fn take_ring_change(&mut self, change: RingChange) {
        self.node = change.goes().unwrap_or(self.node);
    }

    async fn make(&self, context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<bool> {
        let node = self.node;
        context.primitives.may_end(node, true)?;
        let mut response = context.primitives.ask(node, ClientRequest::Leave).await;
        for _ in 1..ATTEMPTS_MAX {
            if response.is_ok() {
                break;
            }
            response = context.primitives.ask(node, ClientRequest::Leave).await;
        }
        let bit = matches!(response, Ok(ClientResponse::Ring(_)));
        evidence.say(match response {
            Ok(ClientResponse::Ring(_)) => format!("{node} was asked to leave permanently."),
            Ok(ClientResponse::Failed(error)) => format!("{node} did not start to leave: {}.", error.message),
            Ok(_) => format!("{node} answered with the wrong type of response."),
            Err(reason) => format!("{node} did not start to leave: {reason}."),
        });
        evidence.bit = Some(bit);
        Ok(bit)
    }

    async fn heal(&self, bit: bool, _context: &FaultContext<'_>, evidence: &mut Evidence) -> Done<()> {
        settle(bit, evidence);
        Ok(())
    }
}
