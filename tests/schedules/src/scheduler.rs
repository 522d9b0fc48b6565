//! Decides which link, disk or timer takes the next step.
//!
//! Each of these *tasks* has a random priority, and the enabled task with the highest priority runs. A script
//! can *hold* tasks back for any time. Holding the task that would run next corresponds to a priority change
//! point in Burckhardt et al., *A Randomized Scheduler with Probabilistic Guarantees of Finding Bugs*, 2010.

use hearsay_core::links::limits::LANES;
use hearsay_core::{Lane, NodeId};

use crate::random::Random;

/// The highest ID of a node, including the nodes that join later.
pub(crate) const NODES_MAX: u16 = 8;

/// A source of events that happen in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    /// The second node receives a message from the first.
    Deliver(NodeId, NodeId, Lane),
    /// The first node dials the second, or notices that their connection has ended.
    Connect(NodeId, NodeId),
    /// A disk completes a sync.
    Sync(NodeId),
    /// A node handles its due timers.
    Timer(NodeId),
}

/// A group of tasks that does not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    Task(Task),
    /// The messages from one set of nodes to another, on one lane or on all lanes.
    Messages {
        from: NodeSet,
        to: NodeSet,
        lane: Option<Lane>,
    },
    /// Every task of a node, as in a pause.
    Node(NodeId),
}

impl Hold {
    fn includes(self, task: Task) -> bool {
        match (self, task) {
            (Hold::Task(held), _) => held == task,
            (Hold::Messages { from, to, lane }, Task::Deliver(sender, receiver, used)) => {
                from.contains(sender) && to.contains(receiver) && lane.is_none_or(|lane| lane == used)
            }
            (Hold::Messages { from, to, lane }, Task::Connect(a, b)) => lane.is_none() && from.faces(to, a, b),
            (Hold::Messages { .. }, Task::Sync(_) | Task::Timer(_)) => false,
            (Hold::Node(held), Task::Connect(a, b)) => held == a || held == b,
            (Hold::Node(held), Task::Deliver(_, node, _) | Task::Sync(node) | Task::Timer(node)) => held == node,
        }
    }
}

/// A set of nodes, with one bit for each ID.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeSet(pub(crate) u16);

impl NodeSet {
    pub(crate) fn of(node: NodeId) -> NodeSet {
        NodeSet(1 << node.0)
    }

    fn contains(self, node: NodeId) -> bool {
        self.0 & NodeSet::of(node).0 != 0
    }

    /// Returns whether one of two nodes is in this set, and the other is in `other`.
    pub(crate) fn faces(self, other: NodeSet, a: NodeId, b: NodeId) -> bool {
        (self.contains(a) && other.contains(b)) || (self.contains(b) && other.contains(a))
    }
}

impl std::fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries((1..=NODES_MAX).filter(|id| self.contains(NodeId(*id)))).finish()
    }
}

/// The priorities of the tasks, and the holds.
pub(crate) struct Scheduler {
    /// The tasks of all existing nodes, in descending order of priority.
    tasks: Vec<Task>,
    /// Each hold with the label by which the script releases it.
    holds: Vec<(usize, Hold)>,
    random: Random,
}

impl Scheduler {
    pub(crate) fn new(seed: u64) -> Scheduler {
        Scheduler { tasks: Vec::new(), holds: Vec::new(), random: Random::new(seed) }
    }

    /// Adds the tasks of a node whose ID is higher than all earlier IDs.
    pub(crate) fn add(&mut self, node: NodeId) {
        let mut tasks = vec![Task::Sync(node), Task::Timer(node)];
        for (from, to) in (1..node.0).map(NodeId).flat_map(|peer| [(node, peer), (peer, node)]) {
            tasks.push(Task::Connect(from, to));
            tasks.extend(LANES.map(|lane| Task::Deliver(from, to, lane)));
        }
        for task in tasks {
            self.tasks.insert(self.random.below(self.tasks.len() + 1), task);
        }
    }

    pub(crate) fn next(&self, is_enabled: impl Fn(Task) -> bool) -> Option<Task> {
        self.tasks.iter().copied().find(|task| is_enabled(*task) && !self.is_held(*task))
    }

    pub(crate) fn is_held(&self, task: Task) -> bool {
        self.holds.iter().any(|(_, hold)| hold.includes(task))
    }

    pub(crate) fn hold(&mut self, label: usize, hold: Hold) {
        self.holds.push((label, hold));
    }

    pub(crate) fn release(&mut self, is_released: impl Fn(usize) -> bool) {
        self.holds.retain(|(label, _)| !is_released(*label));
    }
}
