//! The roles of a run's nodes, which tables and logs show next to names such as `n3`.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_plan::Plan;
use serde::{Deserialize, Serialize};

/// The characters that can follow the name of a node.
const PUNCTUATION: [char; 4] = [',', ';', ':', ')'];

/// The name of each node's role, by the node's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRoles(BTreeMap<String, String>);

impl NodeRoles {
    /// Returns the roles of a plan's nodes and jobs.
    pub fn of(plan: &Plan) -> NodeRoles {
        let role = |node: NodeId| Some((node.to_string(), plan.subject.as_ref()?.role_of(node)?.0.to_owned()));
        NodeRoles((1..=u16::MAX).map(NodeId).map_while(role).collect())
    }

    /// Returns whether no node has a role.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the role of a node.
    pub fn get(&self, node: &str) -> Option<&str> {
        self.0.get(node).map(String::as_str)
    }

    /// Returns the role of each node.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.values()
    }

    /// Adds the roles to the nodes in a text, as in `n1 n2 (api) > n3 (db)`. Only the first line changes,
    /// because the others may quote a log.
    pub fn label(&self, text: &str) -> String {
        let (line, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
        let role_of = |word: &str| self.get(word.trim_start_matches('(').trim_end_matches(PUNCTUATION));

        let mut labeled = Vec::new();
        let mut words = line.split(' ').peekable();
        while let Some(word) = words.next() {
            let (name, end) = word.split_at(word.trim_end_matches(PUNCTUATION).len());
            let next = if end.is_empty() { words.peek() } else { None };
            let follows = |role| next.is_some_and(|next| role_of(next) == Some(role) || *next == format!("({role})"));
            labeled.push(match role_of(word) {
                Some(role) if !follows(role) && !line.contains(&format!("`{role}` on {name}")) => {
                    format!("{name} ({role}){end}")
                }
                _ => word.to_owned(),
            });
        }
        labeled.join(" ") + rest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_nodes_of_a_role_share_its_name() {
        let roles: NodeRoles = serde_json::from_str(r#"{"n1": "api", "n2": "api", "n3": "db"}"#).unwrap();
        for (text, expected) in [
            ("n1 n2 n3 > clients", "n1 n2 (api) n3 (db) > clients"),
            ("n3 > n1, n2 | n30", "n3 (db) > n1 (api), n2 (api) | n30"),
            ("the job `db` on n3 failed", "the job `db` on n3 failed"),
            ("east (n1 n3)", "east (n1 (api) n3 (db))"),
            ("n3 (db) exited; see n3.log:\nn3 died", "n3 (db) exited; see n3.log:\nn3 died"),
        ] {
            assert_eq!(roles.label(text), expected);
        }
    }
}
