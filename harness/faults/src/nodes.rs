//! The types and text forms with which campaigns and plans name a fault's targets.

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

/// A text that names neither a node nor the clients.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid endpoint `{0}`; allowed: n1, n2, ... or clients")]
pub struct InvalidEndpoint(String);

impl TryFrom<String> for Endpoint {
    type Error = InvalidEndpoint;
    fn try_from(text: String) -> Result<Endpoint, InvalidEndpoint> {
        if text == "clients" {
            return Ok(Endpoint::Clients);
        }
        text.strip_prefix('n')
            .and_then(parse_number)
            .filter(|number| *number > 0)
            .map(|number| Endpoint::Node(NodeId(number)))
            .ok_or(InvalidEndpoint(text))
    }
}

/// Parses a number without a sign or leading zeros, so that each value has exactly one text form.
pub fn parse_number<T: FromStr>(text: &str) -> Option<T> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit()) && (text == "0" || !text.starts_with('0'));
    if plain { text.parse().ok() } else { None }
}

/// The state of a node's disk when it restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disk {
    /// The disk keeps its data.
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

/// The number of nodes that a fault targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Size {
    /// A fixed number. `one` means 1.
    Count(u16),
    /// The largest number that is less than half of the cluster.
    Minority,
    /// The smallest number that is more than half of the cluster.
    Majority,
    /// Every node.
    All,
}

/// The valid sizes, for error messages.
pub const SIZES_ALLOWED: &str = "one, minority, majority, all, or a number of nodes";

/// A size that a cluster cannot have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}; allowed: {allowed}")]
pub struct ImpossibleSize {
    /// The description of the mistake.
    pub message: String,
    /// The sizes that the cluster can have.
    pub allowed: String,
}

impl Size {
    /// Returns the number of targets in a cluster of `nodes`.
    pub fn of(self, nodes: u16) -> Result<u16, ImpossibleSize> {
        let up_to = || format!("a number from 1 to {nodes}, unless you raise `cluster.nodes`");
        match self {
            Size::Count(count) if count == 0 || count > nodes => Err(ImpossibleSize {
                message: format!("a fault cannot affect {count} nodes in a cluster of {nodes}"),
                allowed: up_to(),
            }),
            Size::Count(count) => Ok(count),
            Size::Minority if nodes < 3 => Err(ImpossibleSize {
                message: format!("`minority` needs at least 3 nodes, but the cluster has {nodes}"),
                allowed: up_to(),
            }),
            Size::Minority => Ok((nodes - 1) / 2),
            Size::Majority if nodes < 3 => Err(ImpossibleSize {
                message: format!("`majority` is the same as `all` in a cluster of {nodes}"),
                allowed: "all, unless you raise `cluster.nodes` to 3 or more".into(),
            }),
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

/// Serializes a list of nodes as `n1`, `n2` and so on, for `#[serde(with)]`.
pub mod node_names {
    use hearsay_core::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de};

    use super::Endpoint;

    /// Serializes the nodes by name.
    pub fn serialize<S: Serializer>(nodes: &[NodeId], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(nodes.iter().map(ToString::to_string))
    }

    /// Deserializes a list of node names.
    ///
    /// # Errors
    /// Returns an error if a name is invalid.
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

/// Serializes one node as `n1`, for `#[serde(with)]`.
pub mod node_name {
    use hearsay_core::NodeId;
    use serde::{Deserialize, Deserializer, Serializer, de};

    /// Serializes the node by name.
    pub fn serialize<S: Serializer>(node: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(node)
    }

    /// Deserializes a node name.
    ///
    /// # Errors
    /// Returns an error if the name is invalid.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<NodeId, D::Error> {
        super::node_names::parse(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// Serializes directed pairs as `n1 -> n3`, for `#[serde(with)]`.
pub mod pairs {
    use serde::{Deserialize, Deserializer, Serializer, de};

    use super::Endpoint;

    /// Serializes the pairs as strings.
    pub fn serialize<S: Serializer>(pairs: &[(Endpoint, Endpoint)], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(pairs.iter().map(|(from, to)| format!("{from} -> {to}")))
    }

    /// Deserializes a list of pairs.
    ///
    /// # Errors
    /// Returns an error if a pair is invalid.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<(Endpoint, Endpoint)>, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        texts.iter().map(|text| parse(text).map_err(de::Error::custom)).collect()
    }

    fn parse(text: &str) -> Result<(Endpoint, Endpoint), String> {
        let (from, to) = text
            .split_once(" -> ")
            .ok_or_else(|| format!("invalid pair `{text}`; allowed: SOURCE -> DESTINATION, such as n1 -> n3"))?;
        Ok((
            Endpoint::try_from(from.to_owned()).map_err(|error| error.to_string())?,
            Endpoint::try_from(to.to_owned()).map_err(|error| error.to_string())?,
        ))
    }
}
