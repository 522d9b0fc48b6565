//! The top-level keys of a node's configuration file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use hearsay_core::ClusterConfig;
use serde::{Deserialize, Serialize};

use crate::config::address::Address;
use crate::config::{CertificatePaths, Member, ZoneConfig};

/// The configuration of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// The name of the cluster, which must be a DNS label.
    pub cluster: String,
    /// The name of this node.
    pub node: Member,
    /// The UDP address to listen on. The default follows from [`NodeConfig::address`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// The data directory. It is created if it does not exist.
    pub data: PathBuf,
    /// The paths of the certificates and the private key.
    pub certificates: CertificatePaths,
    /// The initial members of the cluster and their addresses. This node must be one of them,
    /// unless `join` is set. A joining node may add later members if `settings` lists the initial ones.
    pub members: BTreeMap<Member, Address>,
    /// The join configuration, if this node is not an initial member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<JoinConfig>,
    /// The protocol settings. Their `members` field can be omitted.
    #[serde(default)]
    pub settings: ClusterConfig,
    /// An optional file that contains a [`crate::config::Correction`] for this machine's wall clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_correction: Option<PathBuf>,
    /// The log filter: error, warn, info, debug, trace, or directives per module. `RUST_LOG`
    /// overrides it.
    #[serde(default = "default_log")]
    pub log: String,
    /// The zones, which must be the same on every node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<ZoneConfig>,
    /// The zone in which the operator expects this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// An alias of `settings.near_neighbors`. Parsing moves the value there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near_neighbors: Option<u8>,
}

/// The configuration of a node that joins a running cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JoinConfig {
    /// The address at which other nodes reach this node.
    pub address: Address,
    /// The dead node that this node replaces. By default, the node is added to the ring.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<Member>,
}

pub(crate) fn default_log() -> String {
    "info".to_owned()
}
