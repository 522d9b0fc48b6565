//! The host names that nodes get from their roles.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;

use super::Subject;
use super::place::node_named;

/// The longest name that `sethostname` accepts.
const HOSTNAME_BYTES_MAX: usize = 64;
/// In `hostnames`, the number of a node within its role.
const REPLICA: &str = "{replica}";
/// The limits of DNS.
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

impl Subject {
    /// Returns the nodes for each host name in lowercase, apart from the names `n1` to `nN`.
    pub fn host_names(&self) -> BTreeMap<String, BTreeSet<NodeId>> {
        let mut stated = BTreeMap::<_, BTreeSet<_>>::new();
        let mut names = BTreeMap::new();
        let mut counts = BTreeMap::new();
        for node in (1..=self.nodes).map(NodeId).chain(self.job_nodes()) {
            let Some((name, role)) = self.role_of(node) else { continue };
            let number = counts.entry(name).and_modify(|count| *count += 1).or_insert(1);
            names.insert(format!("{name}-{number}"), BTreeSet::from([node]));
            for name in role.hostnames.iter().chain(&role.hostname).map(String::as_str).chain([name]) {
                stated.entry(name.replace(REPLICA, &number.to_string()).to_ascii_lowercase()).or_default().insert(node);
            }
        }

        // A role named `db-1` hides the first node of the role `db`.
        names.extend(stated);
        names.retain(|name, _| !is_reserved(name));
        names
    }

    /// Returns one message for each problem with `hostname` and `hostnames`.
    pub(super) fn host_name_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        for (role_name, role) in self.roles.iter() {
            let last = role.nodes.to_string();
            let aliases = role.hostnames.iter().map(|name| (name.replace(REPLICA, &last), NAME_BYTES_MAX));
            for (name, bytes_max) in aliases.chain(role.hostname.iter().map(|name| (name.clone(), HOSTNAME_BYTES_MAX)))
            {
                if name.len() > bytes_max || !name.split('.').all(is_label) {
                    problems.push(format!(
                        "invalid host name {name:?} in the role `{role_name}`\n\
                         help: use at most {bytes_max} letters, digits, `-`, `_` and `.`, without placeholders"
                    ));
                } else if is_reserved(&name.to_ascii_lowercase()) {
                    problems.push(format!(
                        "the host name `{name}` of the role `{role_name}` is reserved\n\
                         help: use a name other than `localhost`, `clients`, `n1`, `n2` and so on"
                    ));
                }
            }
            if role.hostname.is_some() && role.nodes > 1 {
                problems.push(format!(
                    "the {} nodes of the role `{role_name}` cannot share one `hostname`\nhelp: use `hostnames` instead",
                    role.nodes
                ));
            }
        }
        problems
    }
}

fn is_label(label: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&label.len())
        && label.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter))
}

fn is_reserved(name: &str) -> bool {
    matches!(name, "localhost" | "clients") || node_named(name).is_some()
}
