//! The settings for nodes that use Maelstrom's protocol, as a subject file describes them.

use serde::{Deserialize, Serialize};

use super::Subject;

/// The network between the nodes. As in Maelstrom, messages from and to clients have no latency,
/// because it would hide consistency anomalies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MaelstromNetwork {
    /// The mean latency of a message, in milliseconds.
    pub latency_ms: u32,
    /// The distribution of the latency.
    pub latency_dist: LatencyDistribution,
    /// The neighbors that each node is given in the `broadcast` workload.
    pub topology: Topology,
}

/// The distribution of message latencies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LatencyDistribution {
    /// Every message has the same latency, so messages arrive in the order in which they were sent.
    #[default]
    Constant,
    /// Latencies are uniformly distributed between 0 and twice the mean.
    Uniform,
    /// Most messages are faster than the mean, and a few are much slower.
    Exponential,
}

/// The graph that determines the neighbors of each node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topology {
    /// A line, in which each node is adjacent to its predecessor and its successor.
    Line,
    /// A grid with about as many rows as columns.
    #[default]
    Grid,
    /// A tree with two children per node.
    #[serde(alias = "tree")]
    Tree2,
    /// A tree with three children per node.
    Tree3,
    /// A tree with four children per node.
    Tree4,
    /// Every node is a neighbor of every other node.
    Total,
}

impl Topology {
    /// Returns the neighbors of `node` in a cluster of `nodes` nodes. Nodes are numbered from 0.
    pub fn neighbours(self, node: usize, nodes: usize) -> Vec<usize> {
        let tree = |branches: usize| {
            let parent = node.checked_sub(1).map(|before| before / branches);
            parent.into_iter().chain((node * branches + 1)..=(node + 1) * branches).collect::<Vec<_>>()
        };
        // The side of the smallest square that holds all nodes.
        let side = (1..).find(|side| side * side >= nodes).unwrap_or(1);
        let row = node / side;
        let column = node % side;
        let mut all = match self {
            Topology::Line => [node.checked_sub(1), Some(node + 1)].into_iter().flatten().collect(),
            Topology::Grid => {
                let left = (column > 0).then(|| node - 1);
                let right = (column + 1 < side).then_some(node + 1);
                let above = (row > 0).then(|| node - side);
                [above, left, right, Some(node + side)].into_iter().flatten().collect()
            }
            Topology::Tree2 => tree(2),
            Topology::Tree3 => tree(3),
            Topology::Tree4 => tree(4),
            Topology::Total => (0..nodes).filter(|other| *other != node).collect(),
        };
        all.retain(|other| *other < nodes);
        all
    }
}

/// Describes what is wrong with a subject's `node_names`, if anything.
pub(super) fn node_names_problem(subject: &Subject) -> Option<String> {
    let names = &subject.node_names;
    if names.is_empty() {
        return None;
    }
    if subject.maelstrom().is_none() {
        return Some("`node_names` applies only to the `maelstrom` client\nhelp: remove `node_names`".to_owned());
    }
    if names.len() != usize::from(subject.nodes) {
        let nodes = subject.nodes;
        let names = names.len();
        return Some(format!("`nodes` is {nodes}, but `node_names` lists {names}\nhelp: set `nodes: {names}`"));
    }
    names.iter().enumerate().find_map(|(index, name)| {
        let reason = if name.is_empty() {
            "is empty"
        } else if name.strip_prefix('c').is_some_and(|number| number.parse::<u64>().is_ok()) {
            "is reserved for a client"
        } else if ["lin-kv", "seq-kv", "lww-kv", "lin-tso"].contains(&name.as_str()) {
            "is reserved for a service"
        } else if names[..index].contains(name) {
            "occurs twice"
        } else {
            return None;
        };
        Some(format!("the node name `{name}` {reason}\nhelp: use distinct names such as n0, n1 and n2"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topologies_are_symmetric_and_connected() {
        use Topology::{Grid, Line, Total, Tree2, Tree3, Tree4};
        for topology in [Line, Grid, Tree2, Tree3, Tree4, Total] {
            for nodes in 1..=26 {
                let mut reached = vec![0];
                for at in 0..nodes {
                    let Some(&node) = reached.get(at) else {
                        panic!("{topology:?} of {nodes} reaches only {reached:?}")
                    };
                    for other in topology.neighbours(node, nodes) {
                        assert!(topology.neighbours(other, nodes).contains(&node), "{topology:?}: {node} and {other}");
                        if !reached.contains(&other) {
                            reached.push(other);
                        }
                    }
                }
            }
        }
        assert_eq!(Grid.neighbours(4, 9), [1, 3, 5, 7]);
        assert_eq!(Tree4.neighbours(0, 25), [1, 2, 3, 4]);
    }
}
