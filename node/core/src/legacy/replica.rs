//! The released ways to start and drive a replica.

use super::planted::Planted;
use crate::api::io::Output;
use crate::common::types::{NodeId, Now};
use crate::config::{ClusterConfig, ConfigError};
use crate::replica::cluster::Cluster;
use crate::replica::{Joining, Replica};
use crate::storage::batch::RecoveredState;

impl Replica {
    /// Works like [`Replica::boot`], with a planted bug if the build supports them.
    ///
    /// # Errors
    /// Returns the same errors as [`Replica::boot`].
    #[inline]
    pub fn boot_planted(
        planted: Planted,
        config: ClusterConfig,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_in(&Cluster::new(config)?, planted, identity, incarnation, recovered, seed, now)
    }

    /// Works like [`Replica::boot_planted`], but shares an existing [`Cluster`] with other nodes.
    ///
    /// # Errors
    /// Returns an error if the node is not a member, or if the store is unreadable or belongs to
    /// another node.
    #[inline]
    pub fn boot_in(
        cluster: &Cluster,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_joining(cluster, None, planted, identity, incarnation, recovered, seed, now)
    }

    /// Works like [`Replica::boot_in`] for a node that the configuration does not list. The node
    /// joins on its first start and resumes on later starts.
    ///
    /// # Errors
    /// Returns the same errors as [`Replica::boot_in`].
    #[allow(clippy::too_many_arguments)] // The arguments of `boot_in`, plus `joining`.
    #[inline]
    pub fn boot_joining(
        cluster: &Cluster,
        joining: Option<Joining>,
        planted: Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_with(cluster, joining, planted.into(), identity, incarnation, recovered, seed, now)
    }

    /// Returns the planted bug, if any.
    #[inline]
    pub fn planted(&self) -> Planted {
        self.planted_bug().frozen()
    }
}
