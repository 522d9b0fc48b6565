//! The released ways to start and drive a replica.

use alloc::boxed::Box;

use super::cluster::Cluster;
use super::config::ClusterConfig;
use super::io::{Input, Output};
use super::planted::Planted;
use crate::common::types::{NodeId, Now};
use crate::config::ConfigError;
use crate::planted as current;
use crate::replica::{Joining, Replica};
use crate::storage::batch::RecoveredState;

impl Replica {
    /// Starts a node. The driver must choose an `incarnation` that is unique among this node's
    /// starts. `seed` determines every random choice. The initial output may contain writes and
    /// messages.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid, or if the store is unreadable or belongs
    /// to another node.
    #[inline]
    pub fn boot(
        config: ClusterConfig,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        Replica::boot_with(
            &Cluster::new(config)?,
            None,
            current::Planted::NONE,
            identity,
            incarnation,
            recovered,
            seed,
            now,
        )
    }

    /// Works like [`Replica::boot`], with a shared [`Cluster`] and a planted bug. A node that the
    /// configuration does not list needs `joining`.
    ///
    /// # Errors
    /// Returns the same errors as [`Replica::boot`].
    #[allow(clippy::too_many_arguments)] // The signature is released.
    #[inline]
    pub fn boot_with(
        cluster: &Cluster,
        joining: Option<Joining>,
        any_planted: current::Planted,
        identity: NodeId,
        incarnation: u64,
        recovered: RecoveredState,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, Output), ConfigError> {
        let (mut replica, output) =
            Replica::start(&cluster.current, joining, any_planted, identity, incarnation, recovered, seed, now)?;
        replica.trust_own_epoch();
        Ok((replica, Output::from_current(output)))
    }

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

    /// Handles one input. The caller must execute the returned output.
    #[inline]
    pub fn handle(&mut self, now: Now, input: Input) -> Output {
        Output::from_current(self.step(now, input.into_current()))
    }

    /// Works like [`Replica::handle`], but fills the caller's empty `output`.
    #[inline]
    pub fn handle_into(&mut self, now: Now, input: Input, output: &mut Box<Output>) {
        **output = self.handle(now, input);
    }

    /// Returns the planted bug, if any.
    #[inline]
    pub fn planted(&self) -> Planted {
        self.planted_bug().frozen()
    }
}
