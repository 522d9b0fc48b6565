//! The table of the top-level keys of a node's configuration file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

use hearsay_core::ClusterConfig;
use serde::{Deserialize, Serialize};

use crate::{CertificatePaths, JoinConfig, Member, ZoneConfig};

/// Declares the configuration types and their parser. [`NodeConfig`] cannot gain a field, so a new
/// key goes under `optional`, with `#[doc(hidden)]` unless it is meant to be public API.
macro_rules! keys {
    (
        basic { $($(#[$basic_meta:meta])+ $basic:ident: $basic_type:ty,)+ }
        optional { $($(#[$optional_meta:meta])+ $optional:ident: $optional_type:ty,)+ }
    ) => {
        /// The configuration of one node. A file with zones needs [`NodeFile`].
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct NodeConfig {
            $($(#[$basic_meta])+ pub $basic: $basic_type,)+
        }

        /// The configuration of one node, with its zones.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize)]
        #[non_exhaustive]
        pub struct NodeFile {
            /// The keys of release 0.1.0.
            #[serde(flatten)]
            pub config: NodeConfig,
            $($(#[$optional_meta])+ #[serde(skip_serializing_if = "is_default")] pub $optional: $optional_type,)+
        }

        impl From<NodeConfig> for NodeFile {
            fn from(config: NodeConfig) -> NodeFile {
                NodeFile { config, $($optional: Default::default(),)+ }
            }
        }

        /// The keys as they are parsed. With `#[serde(flatten)]`, errors would lose their positions.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(crate) struct Keys {
            $($(#[$basic_meta])+ $basic: $basic_type,)+
            $($(#[$optional_meta])+ #[serde(default)] $optional: $optional_type,)+
            zone: Option<String>,
        }

        impl Keys {
            /// Returns the configuration, and the zone in which the operator expects the node.
            pub(crate) fn split(self) -> (NodeFile, Option<String>) {
                let config = NodeConfig { $($basic: self.$basic,)+ };
                (NodeFile { config, $($optional: self.$optional,)+ }, self.zone)
            }
        }
    };
}

keys! {
    basic {
        /// The name of the cluster, which must be a DNS label.
        cluster: String,
        /// The name of this node.
        node: Member,
        /// The UDP address to listen on. The default is [`NodeConfig::address`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        listen: Option<SocketAddr>,
        /// The data directory. It is created if it does not exist.
        data: PathBuf,
        /// The paths of the certificates and the private key.
        certificates: CertificatePaths,
        /// The initial members of the cluster and their addresses. This node must be one of them,
        /// unless `join` is set. A joining node may add later members if `settings` lists the initial ones.
        members: BTreeMap<Member, SocketAddr>,
        /// The join configuration, if this node is not an initial member.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        join: Option<JoinConfig>,
        /// The protocol settings. Their `members` field can be omitted.
        #[serde(default)]
        settings: ClusterConfig,
        /// An optional file that contains a [`crate::Correction`] for this machine's wall clock.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clock_correction: Option<PathBuf>,
        /// The log filter: error, warn, info, debug, trace, or directives per module. `RUST_LOG`
        /// overrides it.
        #[serde(default = "default_log")]
        log: String,
    }
    optional {
        /// The zones, which must be the same on every node.
        zones: Vec<ZoneConfig>,
        /// The number of gossip neighbors that the node chooses by round-trip time.
        near_neighbors: u8,
    }
}

fn default_log() -> String {
    "info".to_owned()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
