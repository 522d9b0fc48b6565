//! The names that nodes have in messages.
//!
//! Plans, histories and reports always identify a node by its [`NodeId`], from `n1` up. A subject
//! can give the nodes other names for use in messages, such as Maelstrom's `n0` to `n4`.

use std::collections::BTreeMap;

use hearsay_core::NodeId;

/// The mapping between node IDs and the names in messages.
#[derive(Clone, Debug)]
pub(super) struct NodeNames {
    names: BTreeMap<NodeId, String>,
    ids: BTreeMap<String, NodeId>,
}

impl NodeNames {
    /// Gives `n1` the first of `custom_names`, `n2` the second, and so on. If there are no custom
    /// names, each node is named after its ID.
    pub(super) fn new(nodes: &[NodeId], custom_names: &[String]) -> NodeNames {
        let name = |node: NodeId| {
            let custom = usize::from(node.0).checked_sub(1).and_then(|index| custom_names.get(index));
            custom.cloned().unwrap_or_else(|| node.to_string())
        };
        NodeNames {
            names: nodes.iter().map(|&node| (node, name(node))).collect(),
            ids: nodes.iter().map(|&node| (name(node), node)).collect(),
        }
    }

    /// Returns the name of a node.
    ///
    /// # Panics
    /// Panics if the node is not a member of the cluster.
    pub(super) fn name(&self, node: NodeId) -> &str {
        &self.names[&node]
    }

    /// Returns the node that has this name.
    pub(super) fn id(&self, name: &str) -> Option<NodeId> {
        self.ids.get(name).copied()
    }

    /// Returns all names, ordered by node ID.
    pub(super) fn all(&self) -> Vec<&str> {
        self.names.values().map(String::as_str).collect()
    }

    /// Returns a note for the report that lists the nodes whose name differs from their ID.
    pub(super) fn note(&self) -> Option<String> {
        let renamed = self.names.iter().filter(|(node, name)| node.to_string() != **name);
        let pairs: Vec<String> = renamed.map(|(node, name)| format!("{node} is `{name}`")).collect();
        (!pairs.is_empty()).then(|| {
            format!("the report, the history and the logs number the nodes from 1; in messages, {}", pairs.join(", "))
        })
    }

    /// Returns advice for a node that sent a message to `n0`, which does not exist.
    pub(super) fn n0_help(&self) -> String {
        let names: Vec<String> = (0..self.names.len()).map(|number| format!("n{number}")).collect();
        format!(
            "help: no node is named `n0`; for Maelstrom's numbering, pass `--nodes {}` or set `node_names` in the \
             subject file",
            names.join(",")
        )
    }
}
