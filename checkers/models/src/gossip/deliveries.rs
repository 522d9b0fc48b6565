//! Decides while the workload runs which nodes owe a message, by the rules of [`super::broadcast`].

use std::collections::BTreeMap;

use super::state::{Contents, NodeState, State};
use super::update::{Item, Node};

#[derive(Clone, Copy, Debug)]
struct Publish {
    node: Node,
    invoked: u64,
}

/// The publishes so far, and the restarted nodes that have rejoined.
#[derive(Debug, Default)]
pub(super) struct Deliveries {
    publishes: BTreeMap<u64, Publish>,
    /// The time at which each node was seen to have rejoined. It is void after a later restart.
    rejoined: BTreeMap<Node, u64>,
}

impl Deliveries {
    pub(super) fn note_publish(&mut self, message: u64, node: Node, invoked: u64) {
        self.publishes.insert(message, Publish { node, invoked });
    }

    /// Notes that a node's answer at `time` had a new message.
    pub(super) fn note_delivery(&mut self, state: &State, node: Node, message: u64, time: u64) {
        let Some(restarted) = state.polled.get(&node).and_then(|known| known.restarted) else { return };
        let is_proof = self.publishes.get(&message).is_some_and(|it| it.invoked > restarted && it.node != node);
        if is_proof && self.rejoined.get(&node) <= Some(&restarted) {
            self.rejoined.insert(node, time);
        }
    }

    /// Returns whether a node has a message, or `None` if it does not owe that message.
    pub(super) fn has(&self, state: &State, member: (Node, &NodeState), message: u64) -> Option<bool> {
        let (node, known) = member;
        if state.setup.contents == Contents::AllMessages {
            return Some(known.has(message));
        }
        if let Some(restarted) = known.restarted {
            let rejoined = self.rejoined.get(&node).filter(|time| **time > restarted)?;
            self.publishes.get(&message).filter(|publish| publish.invoked >= *rejoined)?;
        }
        Some(known.first_seen.contains_key(&Item::Number(message)))
    }
}
