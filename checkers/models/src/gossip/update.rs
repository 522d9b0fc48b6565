//! The input of the gossip checkers: the nodes' answers to polls, and the faults that were active.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of a node. A history names the nodes `n1`, `n2` and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Node(pub u16);

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// One element of a node's local state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Item {
    /// A delivered message, or the number of a node in a view.
    Number(u64),
    /// A key and one of its values or elements. A key without a value has no item.
    Value(String, u64),
    /// A key of which the node is not a replica.
    NotStored(String),
}

impl Item {
    /// Returns the key, if the item belongs to a register.
    pub fn key(&self) -> Option<&str> {
        match self {
            Item::Number(_) => None,
            Item::Value(key, _) | Item::NotStored(key) => Some(key),
        }
    }
}

/// The effects of the active faults on the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    /// The members that have no process.
    pub down: BTreeSet<Node>,
    /// The members that a fault is stopping, has stopped or is starting again.
    pub restarting: BTreeSet<Node>,
    /// The members that are paused.
    pub paused: BTreeSet<Node>,
    /// The nodes that have not joined the cluster yet, or have left it permanently.
    pub outside: BTreeSet<Node>,
    /// The nodes in `outside` that have failed for good, and that no member can hear.
    pub lost: BTreeSet<Node>,
    /// The nodes in `outside` that some members still hear. A view may list them or not.
    pub half_connected: BTreeSet<Node>,
    /// The directed pairs of nodes whose packets are dropped.
    pub blocked: BTreeSet<(Node, Node)>,
    /// Whether a fault with other effects is active, such as a subject's own command.
    pub other: bool,
}

impl Faults {
    /// Returns whether a node is a member with a process that is not paused.
    pub fn is_up(&self, node: Node) -> bool {
        !(self.down.contains(&node) || self.paused.contains(&node) || self.outside.contains(&node))
    }

    /// Returns whether two nodes run, and no fault is known to stand between them.
    pub(crate) fn connects(&self, one: Node, other: Node) -> bool {
        let runs = |node: Node| self.is_up(node) && !self.restarting.contains(&node);
        let is_blocked = self.blocked.contains(&(one, other)) || self.blocked.contains(&(other, one));
        runs(one) && runs(other) && !is_blocked && !self.other
    }

    /// Returns the nodes whose processes are being replaced.
    pub(crate) fn stopped(&self) -> impl Iterator<Item = Node> {
        self.down.union(&self.restarting).copied()
    }

    /// Returns whether all members are up and connected.
    pub(crate) fn is_calm(&self) -> bool {
        self.stopped().next().is_none() && self.paused.is_empty() && self.blocked.is_empty() && !self.other
    }
}

/// New knowledge about a cluster. Times are in nanoseconds since the start of the run.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Update {
    /// The `faults` apply from `time` on.
    Faults { time: u64, faults: Faults },
    /// A poll that began at `asked` was answered at `time`, with this difference from the previous answer.
    Answer { time: u64, asked: u64, node: Node, added: Vec<Item>, removed: Vec<Item> },
    /// A node did not answer a poll.
    Silent { node: Node, reason: String },
    /// An answer was malformed. `corrupt` has the value if the node, and not its client, is at fault.
    Invalid { node: Node, reason: String, corrupt: Option<String> },
    /// The polls ended. The last round began `waited` after the end of the workload.
    End { waited: u64 },
    /// The node's next answer covers only these keys.
    Scope { node: Node, keys: Vec<String> },
    /// The nodes agreed at the deadline, and their replicas may not change after `time`.
    Deadline { time: u64 },
}
