//! The ring changes: a member is told to leave for good, hands over what it has, and its process ends.
//!
//! It bit when it was made and nodes know of it before its proof is given up; it is over when every node knows it as done. Nothing undoes it.

use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use rand::Rng;
use serde::{Deserialize, Serialize};

use super::super::kind::{FaultContext, Kind};
use super::super::nodes::node_name;
use super::super::{Done, Evidence, RingChange};
use super::join::{RING_PARAMETERS, settle};
use crate::key_docs;
use crate::reading::{Fields, KeyDoc, KeySpec, Reader};

/// How often a node is told to leave until it answers.
const TRIES: usize = 3;

/// A member is told to leave for good, hands over what it has, and its process ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Retire {
    /// A member.
    #[serde(with = "node_name")]
    pub node: NodeId,
}

impl Kind for Retire {
    const NAME: &'static str = "retire";
    const ABOUT: &'static str = "changes the ring: a member hands off its data and leaves permanently";
    const KEYS: &'static [KeyDoc] = key_docs!(RING_PARAMETERS);
    const PARAMETERS: &'static [KeySpec] = RING_PARAMETERS;
    type Variant = ();
    /// Whether it was made.
    type State = bool;

    fn read(_fields: &Fields<'_>, _nodes: Option<u16>, _reader: &mut Reader) -> Option<Vec<()>> {
        Some(vec![()])
    }

    fn code(_variant: &()) -> u64 {
        14_000_000
    }

    /// Who that is depends on what came before: the plan names them.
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
        let mut told = context.primitives.ask(node, ClientRequest::Leave).await;
        for _ in 1..TRIES {
            if told.is_ok() {
                break;
            }
            told = context.primitives.ask(node, ClientRequest::Leave).await;
        }
        let bit = matches!(told, Ok(ClientResponse::Ring(_)));
        evidence.say(match told {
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
