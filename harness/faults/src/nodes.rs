//! How faults name their nodes, in campaigns and in plans.

use std::fmt;
use std::str::FromStr;

use hearsay_core::NodeId;
use serde::{Deserialize, Serialize};

/// One end of a directed pair. Written `n3` or `clients`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Endpoint {
    /// A node.
    Node(NodeId),
    /// All clients.
    Clients,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Endpoint::Node(node) => write!(f, "{node}"),
            Endpoint::Clients => f.write_str("clients"),
        }
    }
}

impl From<Endpoint> for String {
    fn from(endpoint: Endpoint) -> String {
        endpoint.to_string()
    }
}

impl TryFrom<String> for Endpoint {
    type Error = String;
    fn try_from(text: String) -> Result<Endpoint, String> {
        if text == "clients" {
            return Ok(Endpoint::Clients);
        }
        text.strip_prefix('n')
            .and_then(parse_number)
            .filter(|number| *number > 0)
            .map(|number| Endpoint::Node(NodeId(number)))
            .ok_or_else(|| format!("invalid endpoint `{text}`; allowed: n1, n2, ... or clients"))
    }
}

/// Digits alone, so that there is one text for one value: no sign, no leading zero.
pub fn parse_number<T: FromStr>(text: &str) -> Option<T> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit()) && (text == "0" || !text.starts_with('0'));
    if plain { text.parse().ok() } else { None }
}

/// What a node finds when it starts again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disk {
    /// Its disk, as it was.
    Kept,
    /// An empty disk.
    Empty,
}

impl fmt::Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Disk::Kept => "kept",
            Disk::Empty => "empty",
        })
    }
}

impl FromStr for Disk {
    type Err = ();
    fn from_str(text: &str) -> Result<Disk, ()> {
        [Disk::Kept, Disk::Empty].into_iter().find(|disk| disk.to_string() == text).ok_or(())
    }
}

/// How many nodes a fault takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Size {
    /// So many. `one` is 1.
    Count(u16),
    /// The most that are less than half.
    Minority,
    /// The fewest that are more than half.
    Majority,
    /// Every node.
    All,
}

/// What can be written for a size.
pub const SIZES_ALLOWED: &str = "one, minority, majority, all, or a number of nodes";

impl Size {
    /// The number of nodes in a cluster of `nodes`; an error with its mend when there is no such set.
    pub fn of(self, nodes: u16) -> Result<u16, (String, String)> {
        let up_to = || format!("a number from 1 to {nodes}, unless you raise `cluster.nodes`");
        match self {
            Size::Count(count) if count == 0 || count > nodes => {
                Err((format!("a fault cannot affect {count} nodes in a cluster of {nodes}"), up_to()))
            }
            Size::Count(count) => Ok(count),
            Size::Minority if nodes < 3 => {
                Err((format!("`minority` needs at least 3 nodes, but the cluster has {nodes}"), up_to()))
            }
            Size::Minority => Ok((nodes - 1) / 2),
            Size::Majority if nodes < 3 => Err((
                format!("`majority` is the same as `all` in a cluster of {nodes}"),
                "all, unless you raise `cluster.nodes` to 3 or more".into(),
            )),
            Size::Majority => Ok(nodes / 2 + 1),
            Size::All => Ok(nodes),
        }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Size::Count(1) => f.write_str("one"),
            Size::Count(count) => write!(f, "{count}"),
            Size::Minority => f.write_str("minority"),
            Size::Majority => f.write_str("majority"),
            Size::All => f.write_str("all"),
        }
    }
}

impl FromStr for Size {
    type Err = ();
    fn from_str(text: &str) -> Result<Size, ()> {
        match text {
            "one" => Ok(Size::Count(1)),
            "minority" => Ok(Size::Minority),
            "majority" => Ok(Size::Majority),
            "all" => Ok(Size::All),
            number => number.parse().map(Size::Count).map_err(|_| ()),
        }
    }
}

/// Nodes as `n1`, `n2`, ... in a saved plan.
pub mod node_names {
    use hearsay_core::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de};

    use super::Endpoint;

    /// For `#[serde(with)]`.
    pub fn serialize<S: Serializer>(nodes: &[NodeId], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(nodes.iter().map(ToString::to_string))
    }

    /// For `#[serde(with)]`.
    ///
    /// # Errors
    /// It is not of this form.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<NodeId>, D::Error> {
        let names = Vec::<String>::deserialize(deserializer)?;
        names.into_iter().map(|name| parse(&name).map_err(de::Error::custom)).collect()
    }

    pub(super) fn parse(name: &str) -> Result<NodeId, String> {
        match Endpoint::try_from(name.to_owned()) {
            Ok(Endpoint::Node(node)) => Ok(node),
            _ => Err(format!("invalid node name `{name}`; allowed: n1, n2, ...")),
        }
    }
}

/// One node, as `n1`.
pub mod node_name {
    use hearsay_core::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de};

    /// For `#[serde(with)]`.
    pub fn serialize<S: Serializer>(node: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(node)
    }

    /// For `#[serde(with)]`.
    ///
    /// # Errors
    /// It is not of this form.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NodeId, D::Error> {
        super::node_names::parse(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// Directed pairs, as `n1 -> n3`.
pub mod pairs {
    use serde::{Deserialize, Deserializer, Serializer, de};

    use super::Endpoint;

    /// For `#[serde(with)]`.
    pub fn serialize<S: Serializer>(pairs: &[(Endpoint, Endpoint)], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(pairs.iter().map(|(from, to)| format!("{from} -> {to}")))
    }

    /// For `#[serde(with)]`.
    ///
    /// # Errors
    /// It is not of this form.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(Endpoint, Endpoint)>, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        texts.iter().map(|text| parse(text).map_err(de::Error::custom)).collect()
    }

    fn parse(text: &str) -> Result<(Endpoint, Endpoint), String> {
        let (from, to) = text
            .split_once(" -> ")
            .ok_or_else(|| format!("invalid pair `{text}`; allowed: SOURCE -> DESTINATION, such as n1 -> n3"))?;
        Ok((Endpoint::try_from(from.to_owned())?, Endpoint::try_from(to.to_owned())?))
    }
}
