//! The released forms of a node's configuration. They hold the keys of release 0.1.1.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use hearsay_core::{Cluster, ClusterConfig, ConfigError, Joining, NodeId};
use serde::{Deserialize, Serialize};

use crate::address::Address;
use crate::file::zone_replication;
use crate::keys::default_log;
use crate::{CertificatePaths, Member, NodeConfigError, ZoneConfig, internal as current, parse_yaml};

/// The configuration of one node. A file with zones needs [`NodeFile`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// The name of the cluster, which must be a DNS label.
    pub cluster: String,
    /// The name of this node.
    pub node: Member,
    /// The UDP address to listen on. The default is [`NodeConfig::address`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The data directory. It is created if it does not exist.
    pub data: PathBuf,
    /// The paths of the certificates and the private key.
    pub certificates: CertificatePaths,
    /// The initial members of the cluster and their addresses. This node must be one of them,
    /// unless `join` is set. A joining node may add later members if `settings` lists the initial ones.
    pub members: BTreeMap<Member, SocketAddr>,
    /// The join configuration, if this node is not an initial member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<JoinConfig>,
    /// The protocol settings. Their `members` field can be omitted.
    #[serde(default)]
    pub settings: ClusterConfig,
    /// An optional file that contains a [`crate::Correction`] for this machine's wall clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_correction: Option<PathBuf>,
    /// The log filter: error, warn, info, debug, trace, or directives per module. `RUST_LOG`
    /// overrides it.
    #[serde(default = "default_log")]
    pub log: String,
}

/// The configuration of one node, with its zones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NodeFile {
    /// The keys of release 0.1.0.
    #[serde(flatten)]
    pub config: NodeConfig,
    /// The zones, which must be the same on every node.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<ZoneConfig>,
    /// The number of gossip neighbors that the node chooses by round-trip time.
    #[serde(skip_serializing_if = "is_zero")]
    pub near_neighbors: u8,
}

#[inline]
fn is_zero(count: &u8) -> bool {
    *count == 0
}

impl From<NodeConfig> for NodeFile {
    #[inline]
    fn from(config: NodeConfig) -> NodeFile {
        NodeFile { config, zones: Vec::new(), near_neighbors: 0 }
    }
}

impl From<NodeConfig> for current::NodeConfig {
    #[inline]
    fn from(value: NodeConfig) -> Self {
        let NodeConfig { cluster, node, listen, data, certificates, members, join, settings, clock_correction, log } =
            value;
        current::NodeConfig {
            cluster,
            node,
            listen,
            data,
            certificates,
            members: members.into_iter().map(|(member, address)| (member, Address::Ip(address))).collect(),
            join: join.map(|JoinConfig { address, replaces }| current::JoinConfig {
                address: Address::Ip(address),
                replaces,
            }),
            settings: settings.into(),
            clock_correction,
            log,
            zones: Vec::new(),
            zone: None,
            near_neighbors: None,
        }
    }
}

impl From<&NodeConfig> for current::NodeConfig {
    #[inline]
    fn from(released: &NodeConfig) -> Self {
        released.clone().into()
    }
}

impl NodeConfig {
    /// Serializes the configuration as YAML.
    ///
    /// # Errors
    /// Returns an error if a path is not valid UTF-8.
    #[inline]
    pub fn to_yaml(&self) -> Result<String, String> {
        current::NodeConfig::from(self).to_yaml()
    }

    /// Returns the address at which other nodes reach this node.
    #[inline]
    pub fn address(&self) -> SocketAddr {
        self.join.as_ref().map_or_else(|| self.members[&self.node], |join| join.address)
    }

    /// Returns the join configuration in the form that the replica takes.
    #[inline]
    pub fn joining(&self) -> Option<Joining> {
        current::NodeConfig::from(self).joining()
    }

    /// Returns the nodes in `members` that are not initial members.
    #[inline]
    pub fn seeds(&self) -> Vec<NodeId> {
        current::NodeConfig::from(self).seeds()
    }

    /// Returns the address to listen on.
    #[inline]
    pub fn listen_address(&self) -> SocketAddr {
        current::NodeConfig::from(self).listen_address()
    }

    /// Reads and validates a file. Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    #[inline]
    pub fn read(path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let text = std::fs::read_to_string(path).map_err(|error| NodeConfigError::File(path.to_owned(), error))?;
        NodeConfig::parse(&text, path)
    }

    /// Parses and validates `text` as if it had been read from `path`.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    #[inline]
    pub fn parse(text: &str, path: &Path) -> Result<NodeConfig, NodeConfigError> {
        let config: NodeConfig = parse_yaml(text).map_err(|message| NodeConfigError::Yaml(path.to_owned(), message))?;
        Ok(NodeFile::freeze(current::NodeConfig::from(config).checked(path)?, path)?.config)
    }
}

impl NodeFile {
    /// Reads and validates a file. Relative paths are resolved against the file's directory.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    #[inline]
    pub fn read(path: &Path) -> Result<NodeFile, NodeConfigError> {
        NodeFile::freeze(current::NodeConfig::read(path)?, path)
    }

    /// Parses and validates `text` as if it had been read from `path`.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid.
    #[inline]
    pub fn parse(text: &str, path: &Path) -> Result<NodeFile, NodeConfigError> {
        NodeFile::freeze(current::NodeConfig::parse(text, path)?, path)
    }

    /// Serializes the configuration as YAML.
    ///
    /// # Errors
    /// Returns an error if a path is not valid UTF-8.
    #[inline]
    pub fn to_yaml(&self) -> Result<String, String> {
        serde_yaml::to_string(self).map_err(|error| error.to_string())
    }

    /// Returns the cluster that the file describes.
    ///
    /// # Errors
    /// Returns an error if the settings or the zones are invalid.
    #[inline]
    pub fn cluster(&self) -> Result<Cluster, ConfigError> {
        Cluster::new(self.config.settings.clone())?
            .with_zones(zone_replication(&self.zones)?)?
            .with_near_neighbors(self.near_neighbors)
    }

    #[inline]
    fn freeze(file: current::NodeConfig, path: &Path) -> Result<NodeFile, NodeConfigError> {
        let current::NodeConfig {
            cluster,
            node,
            listen,
            data,
            certificates,
            members,
            join,
            mut settings,
            clock_correction,
            log,
            zones,
            zone: _,
            near_neighbors: _,
        } = file;
        let ip = |address: Address| {
            let reason = || format!("{address} has a host name, which this type cannot hold\nhelp: use an IP address");
            address.ip().ok_or_else(|| NodeConfigError::Unfit(path.to_owned(), reason()))
        };
        let members = members
            .into_iter()
            .map(|(member, address)| ip(address).map(|address| (member, address)))
            .collect::<Result<_, _>>()?;
        let join = join
            .map(|current::JoinConfig { address, replaces }| {
                ip(address).map(|address| JoinConfig { address, replaces })
            })
            .transpose()?;
        let near_neighbors = std::mem::take(&mut settings.near_neighbors);
        let settings =
            ClusterConfig::try_from(settings).map_err(|error| NodeConfigError::Unfit(path.to_owned(), error.0))?;
        Ok(NodeFile {
            config: NodeConfig {
                cluster,
                node,
                listen,
                data,
                certificates,
                members,
                join,
                settings,
                clock_correction,
                log,
            },
            zones,
            near_neighbors,
        })
    }
}

/// The configuration of a node that joins a running cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinConfig {
    /// The address at which other nodes reach this node.
    pub address: SocketAddr,
    /// The dead node that this node replaces. By default, the node is added to the ring.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Member>,
}
