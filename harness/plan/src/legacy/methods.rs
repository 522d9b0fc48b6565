//! The released methods that take the settings of a cluster.

use hearsay_core::{Cluster, ClusterConfig, ConfigError};
use hearsay_workloads::{Level, RegisterSpec};

use crate::Zones;
use crate::promises::{Configuration, Scenario};

impl Zones {
    /// Returns Hearsay's own cluster in these zones.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or does not fit the zones.
    #[inline]
    pub fn cluster(&self, config: &ClusterConfig) -> Result<Cluster, ConfigError> {
        Cluster::new(config.clone())?.with_zones(self.replication()?)?.with_near_neighbors(self.near_neighbors)
    }
}

impl Configuration {
    /// Returns the configuration for these levels in this cluster. It assumes that no disk is lost
    /// and that no outage exceeds the tombstone grace period.
    #[inline]
    pub fn new(cluster: &ClusterConfig, read: Level, write: Level) -> Configuration {
        Self::from_levels(&cluster.into(), read, write)
    }

    /// Returns the configuration like `Configuration::new`, with the levels and stickiness of a
    /// workload's clients.
    #[inline]
    pub fn of_load(cluster: &ClusterConfig, load: &RegisterSpec) -> Configuration {
        Self::from_load(&cluster.into(), load)
    }
}

impl Scenario {
    /// Returns the scenario for a configuration of `cluster`, with deletes and no further faults.
    #[inline]
    pub fn new(cluster: &ClusterConfig, configuration: Configuration) -> Scenario {
        Self::in_cluster(&cluster.into(), configuration)
    }
}
