//! The state that all nodes of a cluster share: the validated configuration and its ring.
//!
//! A simulator builds it once for all nodes. A ring of ten thousand members takes about a megabyte
//! and dominates the startup time.

use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::common::types::NodeId;
use crate::config::zones::ZoneReplication;
use crate::config::{ClusterConfig, ConfigError};
use crate::ring::Ring;
use crate::ring::topology::Topology;
use crate::storage::metadata::map::MetadataMap;
use crate::storage::metadata::members::Member;

/// A validated configuration and its ring. Clones share the data.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) config: Arc<ClusterConfig>,
    pub(super) ring: Arc<Ring>,
    /// The topology of the founding members.
    pub(super) topology: Topology,
    pub(super) fingerprint: [u8; 32],
    /// The initial metadata, which is empty if dissemination is disabled.
    pub(super) metadata: MetadataMap,
}

impl Cluster {
    /// Builds a cluster from a configuration.
    ///
    /// # Errors
    /// Returns the errors of [`ClusterConfig::validate`].
    pub fn new(config: ClusterConfig) -> Result<Cluster, ConfigError> {
        config.validate()?;
        let ring = Arc::new(Ring::new(&config.members, config.vnodes, config.replication));
        let topology = Topology::of_founders(&config.members, ring.clone());
        let fingerprint = ring_fingerprint(&config);
        let members = if config.dissemination.is_some() { &config.members[..] } else { &[] };
        let metadata = MetadataMap::configured(members.iter().map(|node| Member::configured(*node, config.vnodes)));
        Ok(Cluster { config: Arc::new(config), ring, topology, fingerprint, metadata })
    }

    /// Returns the configuration.
    pub fn config(&self) -> &ClusterConfig {
        &self.config
    }

    /// Places the replicas of each key by zone.
    ///
    /// # Errors
    /// Returns an error if the replication of the zones is invalid.
    pub fn with_zones(self, zones: ZoneReplication) -> Result<Cluster, ConfigError> {
        if **self.topology.zones() == zones {
            return Ok(self);
        }
        let config = &self.config;
        let members = self.topology.members().clone();
        zones.check_against(config)?;
        let fingerprint = zones.extend_digest(ring_fingerprint(config));
        let topology = Topology::in_zones(members, &config.members, config.vnodes, config.replication, zones.into());
        Ok(Cluster { ring: topology.natural().clone(), topology, fingerprint, ..self })
    }

    /// Returns the zones.
    pub fn zones(&self) -> &ZoneReplication {
        self.topology.zones()
    }

    /// Returns the ring of the founding members.
    pub fn ring(&self) -> &Ring {
        &self.ring
    }
}

/// Hashes the settings that determine which node replicates which key.
pub(super) fn ring_fingerprint(config: &ClusterConfig) -> [u8; 32] {
    let mut members: Vec<NodeId> = config.members.clone();
    members.sort_unstable();
    let mut hasher = blake3::Hasher::new();
    hasher.update(b"hearsay ring");
    hasher.update(&config.vnodes.to_be_bytes());
    hasher.update(&[config.replication]);
    for member in members {
        hasher.update(&member.0.to_be_bytes());
    }
    *hasher.finalize().as_bytes()
}
