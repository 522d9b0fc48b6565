//! The hello message, which is the first frame that each side sends on a peer connection.

use hearsay_core::{ClusterConfig, NodeId, codec};
use serde::{Deserialize, Serialize};

/// The sender's identity and configuration. The codec adds the protocol version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The name of the cluster.
    pub(crate) cluster: String,
    /// The sender's ID.
    pub(crate) node: NodeId,
    /// A random number that identifies the sender's current process.
    pub(crate) incarnation: u64,
    /// A digest of the sender's cluster configuration.
    pub(crate) config_digest: [u8; 32],
}

/// Returns a digest of the configuration that does not depend on the order of the members. It
/// omits the settings that nodes can change one at a time.
pub(crate) fn config_digest(config: &ClusterConfig) -> [u8; 32] {
    blake3::derive_key("hearsay 2026-11 cluster configuration", &codec::encode(&config.shared()))
}

impl Hello {
    /// Checks a peer's hello against this node's hello and the ID in the peer's certificate.
    ///
    /// # Errors
    /// Returns an error if the node ID, the cluster name or the configuration does not match.
    pub(crate) fn check(&self, theirs: &Hello, certified: NodeId) -> Result<(), String> {
        if theirs.node != certified {
            return Err(format!(
                "the peer claims to be {}, but its certificate was issued to {certified}",
                theirs.node
            ));
        }
        if theirs.cluster != self.cluster {
            return Err(format!(
                "the peer belongs to cluster {:?}, but this node belongs to {:?}",
                theirs.cluster, self.cluster
            ));
        }
        if theirs.config_digest != self.config_digest {
            return Err(format!(
                "the cluster configurations differ; give {} and {} the same members and settings, including zones",
                self.node, theirs.node
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes reject a peer whose digest differs from theirs, so a change would prevent a rolling upgrade.
    #[test]
    fn the_digest_of_the_default_configuration_is_fixed() {
        let digest = blake3::Hash::from(config_digest(&ClusterConfig::default()));
        assert_eq!(digest.to_string(), "572de90968d6e7d679bbbea6d0053bb2eda356a3fa74fbaaa3659dd2d5c3eb52");
    }

    #[test]
    fn nodes_may_differ_in_their_near_neighbors_and_their_retention() {
        let changed = ClusterConfig { near_neighbors: 2, broadcast_retention_kib: 1, ..ClusterConfig::default() };
        assert_eq!(config_digest(&changed), config_digest(&ClusterConfig::default()));
    }

    #[test]
    fn a_hello_is_refused_for_id_cluster_and_configuration() {
        let digest = config_digest(&ClusterConfig::default());
        let own = Hello { cluster: "demo".into(), node: NodeId(1), incarnation: 1, config_digest: digest };
        let good = Hello { node: NodeId(2), incarnation: 9, ..own.clone() };
        assert_eq!(own.check(&good, NodeId(2)), Ok(()));
        assert!(own.check(&good, NodeId(3)).unwrap_err().contains("certificate was issued to n3"));
        let other = Hello { cluster: "other".into(), ..good.clone() };
        assert!(own.check(&other, NodeId(2)).unwrap_err().contains("\"other\""));
        let config = ClusterConfig { vnodes: 9, ..ClusterConfig::default() };
        let other = Hello { config_digest: config_digest(&config), ..good };
        assert!(own.check(&other, NodeId(2)).unwrap_err().contains("give n1 and n2 the same"));
    }
}
