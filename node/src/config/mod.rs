//! The YAML configuration file of a node.
//!
//! ```yaml
//! cluster: demo
//! node: n1
//! listen: 127.0.0.1:7101
//! data: n1-data
//! certificates: { authority: ca.pem, certificate: n1.pem, key: n1.key }
//! members:
//!   n1: 127.0.0.1:7101
//!   n2: 127.0.0.1:7102
//!   n3: 127.0.0.1:7103
//! settings: { replication: 3, read_repair: blocking }
//! log: info
//! ```
//!
//! A node that joins a running cluster lists the cluster's initial members in `members`, like every
//! other node, and describes itself under `join`:
//!
//! ```yaml
//! node: n4
//! join: { address: 127.0.0.1:7104, replaces: n2 }   # `replaces` is only for replacing a dead node
//! ```
//!
//! Relative paths are resolved against the file's directory. Nodes with different `settings` reject each
//! other; `docs/reference/node-settings.md` lists the exceptions.

mod address;
mod correction;
mod file;
mod keys;
mod label;

use std::fmt;
use std::path::PathBuf;

use hearsay_core::NodeId;
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use address::{Address, InvalidAddress};
pub use correction::Correction;
pub use file::ZoneConfig;
pub use keys::{JoinConfig, NodeConfig};
pub use label::{NameError, check_label};

/// An error in reading or validating a configuration file.
#[derive(Debug, thiserror::Error)]
pub enum NodeConfigError {
    /// The file cannot be read.
    #[error("cannot read {0}: {1}")]
    File(PathBuf, std::io::Error),
    /// The file is not valid YAML or does not match the schema. The message has the line and
    /// column.
    #[error("{0}: {1}")]
    Yaml(PathBuf, String),
    /// The values are invalid or inconsistent.
    #[error("{0}: {1}")]
    Unfit(PathBuf, String),
}

/// A node's name in a configuration file: `n1` or `1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member(pub NodeId);

impl Serialize for Member {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Member {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Member, D::Error> {
        struct Name;
        impl Visitor<'_> for Name {
            type Value = Member;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a node name from n1 to n65535")
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Member, E> {
                text.parse().map_err(|_| E::invalid_value(de::Unexpected::Str(text), &self))
            }
        }
        deserializer.deserialize_str(Name)
    }
}

/// A text that is not the name of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid node name {0:?}; use n1 to n65535")]
pub struct InvalidNodeName(String);

impl std::str::FromStr for Member {
    type Err = InvalidNodeName;
    fn from_str(text: &str) -> Result<Member, InvalidNodeName> {
        match text.strip_prefix('n').unwrap_or(text).parse::<u16>() {
            Ok(id) if id > 0 => Ok(Member(NodeId(id))),
            _ => Err(InvalidNodeName(text.to_owned())),
        }
    }
}

/// The paths of a node's TLS files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CertificatePaths {
    /// The certificate of the cluster's certificate authority (CA).
    pub authority: PathBuf,
    /// This node's certificate.
    pub certificate: PathBuf,
    /// This node's private key.
    pub key: PathBuf,
}

/// A text that is not valid YAML, or has the wrong keys or values. The message gives the position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct YamlError(String);

/// Parses a file, and refuses the tags that the parser would drop. The error is a message without the prefix `error: `,
/// which the command line adds.
fn parse_yaml<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, YamlError> {
    use serde_yaml::granit_parser::Parser;
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        if let Some(tag) = event.tag()
            && !tag.is_yaml_core_schema()
        {
            let line = span.tag_start().unwrap_or(span.start).line();
            return Err(YamlError(format!(
                "line {line}: YAML takes a leading `!` for a tag\nhelp: put the entire value in quotes"
            )));
        }
    }
    // Templates often put numbers in quotes.
    let options = serde_yaml::options! { coerce_quoted_scalars: true };
    serde_yaml::from_str_with_options(text, options)
        .map_err(|error| YamlError(error.to_string().trim_start_matches("error: ").to_owned()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use hearsay_core::Joining;

    use super::*;
    use crate::config::keys::NodeConfig;

    const GOOD: &str = "\
cluster: demo
node: n1
data: n1-data
certificates: { authority: ca.pem, certificate: n1.pem, key: /keys/n1.key }
members:
  n1: 127.0.0.1:7101
  2: 127.0.0.1:7102
settings: { replication: 2 }
";

    fn parse(text: &str) -> Result<NodeConfig, String> {
        let file = NodeConfig::parse(text, Path::new("/etc/hearsay/n1.yaml"));
        file.map_err(|error| error.to_string())
    }

    #[test]
    fn a_joining_node_must_have_a_name_of_its_zone() {
        let zones = "zones: [{name: east, replication: 1, nodes: [n1]}, {name: west, replication: 1, nodes: [n2]}]";
        let parse = |node: &str| NodeConfig::parse(&(GOOD.replace("node: n1", node) + zones), Path::new("n.yaml"));
        let file = parse("node: n1").unwrap();
        assert_eq!(NodeConfig::parse(&file.to_yaml().unwrap(), Path::new("n.yaml")).unwrap(), file);

        let join = |zone: &str| parse(&format!("node: n3\njoin: {{address: 127.0.0.1:7103}}\n{zone}"));
        join("zone: east").unwrap();
        for (zone, message) in [("", "no zone lists n3"), ("zone: west", "n4, n6, n8"), ("zone: up", "has no zone")] {
            assert!(join(zone).unwrap_err().to_string().contains(message), "{zone}");
        }
    }

    #[test]
    fn missing_keys_get_defaults_and_paths_are_relative_to_the_file() {
        let config = parse(GOOD).unwrap();
        assert_eq!(config.node, Member(NodeId(1)));
        assert_eq!(config.data, Path::new("/etc/hearsay/n1-data"));
        assert_eq!(config.certificates.key, Path::new("/keys/n1.key"));
        assert_eq!(config.listen_address(), "127.0.0.1:7101".parse().unwrap());
        assert_eq!(config.settings.members, [NodeId(1), NodeId(2)]);
        assert_eq!(config.settings.vnodes, hearsay_core::ClusterConfig::default().vnodes);
        assert_eq!(config.log, "info");
    }

    #[test]
    fn near_neighbors_can_be_set_in_either_place_but_not_in_both() {
        let with = |top_level: &str, setting: &str| {
            parse(&(GOOD.replace("settings: {", &format!("{top_level}\nsettings: {{dissemination: {{}}, {setting}"))))
        };
        let config = with("near_neighbors: 2", "").unwrap();
        assert_eq!(config.settings.near_neighbors, 2);
        assert_eq!(with("", "near_neighbors: 2,"), Ok(config));
        assert!(with("near_neighbors: 2", "near_neighbors: 3,").unwrap_err().contains("set twice"));
    }

    #[test]
    fn a_configuration_round_trips_through_yaml() {
        let mut config = parse(GOOD).unwrap();
        config.settings.read_repair = hearsay_core::ReadRepair::None;
        config.clock_correction = Some("/etc/hearsay/n1.clock".into());
        let text = config.to_yaml().unwrap();
        assert_eq!(parse(&text).unwrap(), config, "{text}");
    }

    #[test]
    fn a_joining_node_is_not_an_initial_member() {
        let text = GOOD.replace("node: n1", "node: n4\njoin: { address: \"127.0.0.1:7104\", replaces: n2 }");
        let config = parse(&text).unwrap();
        assert_eq!(config.listen_address(), "127.0.0.1:7104".parse().unwrap());
        let expected = Joining { replaces: Some(NodeId(2)), address: b"127.0.0.1:7104".to_vec() };
        assert_eq!(config.joining(), Some(expected));
        assert_eq!(config.settings.members, [NodeId(1), NodeId(2)]);
        assert_eq!(parse(&config.to_yaml().unwrap()).unwrap(), config);
        for (from, to, expected) in [
            ("node: n4", "node: n1", "remove `join`"),
            ("replaces: n2", "replaces: n4", "cannot replace itself"),
            ("\"127.0.0.1:7104\"", "\"0.0.0.0:7104\"", "other nodes cannot reach"),
        ] {
            assert!(parse(&text.replace(from, to)).unwrap_err().contains(expected), "{expected}");
        }
    }

    #[test]
    fn errors_name_the_problem_and_its_location() {
        for (from, to, expected) in [
            ("data: n1-data", "dta: n1-data", "line 3 column 1"),
            ("cluster: demo", "cluster: Demo!", "a-z"),
            ("node: n1", "node: n9", "n9 is not among the members"),
            ("node: n1", "node: n0", "line 2 column 1"),
            ("127.0.0.1:7102", "somewhere", "line 7 column"),
            ("replication: 2", "replicatoin: 2", "replicatoin"),
            ("replication: 2", "replication: 3", "settings: "),
            ("replication: 2", "members: [7]", "remove it from `settings`"),
        ] {
            let error = parse(&GOOD.replace(from, to)).unwrap_err();
            assert!(error.starts_with("/etc/hearsay/n1.yaml: "), "{error}");
            assert!(error.contains(expected), "{to}: {error}");
        }
    }
}
