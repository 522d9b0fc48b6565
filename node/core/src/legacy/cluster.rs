//! The released form of a validated configuration.

use alloc::sync::Arc;

use crate::ring::Ring;
use crate::{ClusterConfig, ConfigError, NodeId, RecoveredState, WriteBatch, ZoneReplication, internal as current};

/// A validated configuration and its ring. Clones share the data.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub(super) current: current::Cluster,
    config: Arc<ClusterConfig>,
}

impl Cluster {
    /// Builds a cluster from a configuration.
    ///
    /// # Errors
    /// Returns the errors of `ClusterConfig::validate`.
    #[inline]
    pub fn new(config: ClusterConfig) -> Result<Cluster, ConfigError> {
        Ok(Cluster { current: current::Cluster::new((&config).into())?, config: Arc::new(config) })
    }

    /// Lets HyParView choose up to `count` neighbors by their measured round-trip time. The default
    /// is 0. The nodes of a cluster may differ in this setting.
    ///
    /// # Errors
    /// Returns an error if `count` is positive without HyParView, or leaves no random neighbor.
    #[inline]
    pub fn with_near_neighbors(self, count: u8) -> Result<Cluster, ConfigError> {
        let config = current::ClusterConfig { near_neighbors: count, ..self.current.config().clone() };
        Ok(Cluster { current: current::Cluster::new(config)?.with_zones(self.zones().clone())?, ..self })
    }

    /// Returns the configuration.
    #[inline]
    pub fn config(&self) -> &ClusterConfig {
        &self.config
    }

    /// Places the replicas of each key by zone.
    ///
    /// # Errors
    /// Returns the errors of `ZoneReplication::validate`.
    #[inline]
    pub fn with_zones(self, zones: ZoneReplication) -> Result<Cluster, ConfigError> {
        Ok(Cluster { current: self.current.with_zones(zones)?, ..self })
    }

    /// Returns the zones.
    #[inline]
    pub fn zones(&self) -> &ZoneReplication {
        self.current.zones()
    }

    /// Returns the ring of the founding members.
    #[inline]
    pub fn ring(&self) -> &Ring {
        self.current.ring()
    }

    /// Returns a number that identifies the settings which assign keys to nodes. A driver stores it, and
    /// passes it to `Cluster::adapt_store` at the next start.
    #[inline]
    pub fn placement(&self) -> u64 {
        self.current.placement()
    }

    /// Returns the changes that a store needs before `node` boots from it. `previous` is the
    /// `Cluster::placement` of the last start, if it was recorded. The driver must store the changes
    /// and the new placement atomically.
    ///
    /// # Errors
    /// Returns an error if the store is unreadable, or if the new placement could lose its data.
    #[inline]
    pub fn adapt_store(
        &self,
        node: NodeId,
        stored: &RecoveredState,
        previous: Option<u64>,
    ) -> Result<WriteBatch, ConfigError> {
        self.current.adapt_store(node, stored, previous)
    }
}
