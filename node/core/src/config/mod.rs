//! The cluster configuration that the protocols use. `table.rs` declares every setting.
//!
//! The *coordinator* is the node that executes a client's request. A *hint* is a write that a node
//! stores for an unreachable replica. A *Merkle exchange* finds and repairs differences between two
//! replicas by comparing hash trees. `dcc` is the conflict policy `Conflict::Dcc`, under which a
//! *dot* is the unique ID of a write. `hyparview` is the protocol that limits each node to a few
//! gossip neighbors, its *active view*.

mod choices;
pub(crate) mod dissemination;
mod migrate;
pub(crate) mod options;
pub(crate) mod settings;
mod table;
pub(crate) mod zones;

use alloc::collections::BTreeSet;
use alloc::format;

pub use self::choices::{Conflict, Detection, Hints, ReadRepair, Reconciliation, TombstoneExpiry};
use self::dissemination::{MembershipKind, validate_near_neighbors};
pub use self::table::{ClusterConfig, SETTINGS};
use crate::common::types::NodeId;

impl ClusterConfig {
    /// The maximum number of members.
    pub const MEMBERS_MAX: usize = 10_000;
    /// The maximum number of replicas per key.
    pub const REPLICATION_MAX: u8 = 9;
    /// The maximum number of tokens per node.
    pub const VNODES_MAX: u16 = 256;
    /// The maximum depth of a Merkle tree.
    pub const MERKLE_DEPTH_MAX: u8 = 16;
    /// The maximum value of `hints_bytes_max`.
    pub const HINTS_BYTES_MAX: u64 = 1 << 32;
    /// Highest `phi_threshold`.
    pub const PHI_THRESHOLD_MAX: u8 = 32;

    /// The largest cluster in which every node watches every other node and keeps all links open.
    const FULL_MESH_MAX: usize = 50;
    /// The largest cluster in which `detection: timeout` selects heartbeats even with `hyparview`.
    const REGULAR_HEARTBEATS_MAX: usize = 25;
    /// With `hyparview`, the number of peers that can each receive a heartbeat every
    /// `heartbeat_interval_ms`.
    const PEERS_AT_FULL_RATE: u64 = 8;

    /// Returns the size of the active view, or `None` if views are not partial.
    fn partial_view(&self) -> Option<usize> {
        let layer = self.dissemination.as_ref()?;
        (layer.membership == MembershipKind::HyParView).then_some(layer.hyparview.active_max)
    }

    /// Returns whether each node in a cluster of this size watches all other nodes and keeps its
    /// links to them open.
    pub fn is_full_mesh(&self, members: usize) -> bool {
        let max =
            if self.partial_view().is_some() { 1 + Self::PEERS_AT_FULL_RATE as usize } else { Self::FULL_MESH_MAX };
        members <= max
    }

    /// Returns whether the cluster is so large that nodes avoid opening links to non-neighbors and
    /// broadcasting routine events.
    pub(crate) fn is_large(&self) -> bool {
        self.members.len() > Self::FULL_MESH_MAX
    }

    /// Returns whether a node probes its quiet peers in turn, instead of all of them in every interval.
    pub(crate) fn rotates_probes(&self) -> bool {
        let members = self.members.len();
        match self.detection {
            Detection::Timeout => members > Self::REGULAR_HEARTBEATS_MAX && !self.is_full_mesh(members),
            Detection::Probes | Detection::Swim => true,
            Detection::Heartbeats | Detection::Phi => false,
        }
    }

    /// Returns whether the nodes store hints or fallback writes for other nodes.
    pub fn stores_hints(&self) -> bool {
        self.sloppy || self.hints != Hints::None
    }

    /// Returns the configuration for a cluster without an operator, such as that of a test. No node of such a cluster
    /// stops in order to be rebuilt, so tombstones wait for an absent replica without a limit.
    #[must_use]
    pub fn unattended(mut self) -> ClusterConfig {
        if self.tombstone_expiry == TombstoneExpiry::Guarded {
            self.tombstone_expiry = TombstoneExpiry::Repaired;
        }
        self
    }

    /// Returns the configuration that all nodes must share. The settings in which they may differ
    /// have their default values.
    #[must_use]
    pub fn shared(&self) -> ClusterConfig {
        let mut shared = self.clone();
        shared.members.sort_unstable();
        for setting in SETTINGS.iter().filter(|setting| setting.may_differ) {
            setting.set(&mut shared, setting.default.text()).expect("the default is valid");
        }
        shared
    }

    /// Returns the effective heartbeat interval and timeout in milliseconds, which are equal on
    /// every node. With `hyparview`, the interval grows with the number of peers that can share
    /// ranges with a node or be in its active view. A node therefore sends as many heartbeats in a
    /// large cluster as in a small one.
    pub fn heartbeats_ms(&self) -> (u64, u64) {
        let interval_ms = self.heartbeat_interval_ms;
        let timeout_ms = self.heartbeat_timeout_ms;
        let Some(active) = self.partial_view() else { return (interval_ms, timeout_ms) };
        // An upper bound on the number of peers that share a range with one node.
        let sharing = 2 * u64::from(self.replication.saturating_sub(1)) * u64::from(self.vnodes);
        let peers = (sharing + active as u64).min(self.members.len() as u64 - 1).max(Self::PEERS_AT_FULL_RATE);
        let interval_ms = interval_ms.saturating_mul(peers) / Self::PEERS_AT_FULL_RATE;
        (interval_ms, timeout_ms.max(interval_ms.saturating_mul(3)))
    }

    /// Checks every condition that the protocols rely on.
    ///
    /// # Errors
    /// Returns an error that describes the first invalid setting and how to fix it.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let check = |valid: bool, message: &dyn Fn() -> alloc::string::String| {
            if valid { Ok(()) } else { Err(ConfigError(message())) }
        };

        if let Some(dissemination) = &self.dissemination {
            dissemination.validate()?;
        }

        let members = self.members.len();
        check(members > 0, &|| "members is empty\nhelp: list at least one node".into())?;
        check(members <= Self::MEMBERS_MAX, &|| {
            format!(
                "members lists {members} nodes, but the limit is {}\nhelp: make the cluster smaller",
                Self::MEMBERS_MAX
            )
        })?;
        let mut seen = BTreeSet::new();
        for member in &self.members {
            check(member.0 > 0, &|| "members lists n0, but nodes are numbered from 1\nhelp: renumber the node".into())?;
            check(seen.insert(*member), &|| format!("members lists {member} twice\nhelp: remove the duplicate"))?;
        }

        SETTINGS.iter().try_for_each(|setting| setting.validate(self))?;
        validate_near_neighbors(self.dissemination.as_ref(), self.near_neighbors)?;

        let replication = self.replication;
        check(usize::from(replication) <= members, &|| {
            format!(
                "replication is {replication}, but the cluster has {members} initial members\n\
                 help: lower replication; nodes that joined later do not count"
            )
        })?;

        check(self.heartbeat_timeout_ms >= self.heartbeat_interval_ms.saturating_mul(2), &|| {
            format!(
                "heartbeat_timeout_ms is {}, less than twice heartbeat_interval_ms ({}), so one late heartbeat \
                 would mark a peer down\n\
                 help: raise it to at least {}",
                self.heartbeat_timeout_ms,
                self.heartbeat_interval_ms,
                self.heartbeat_interval_ms.saturating_mul(2)
            )
        })?;

        // If a tombstone expired while its delete was in flight, the last replicas would discard
        // it.
        check(self.tombstone_grace_ms >= self.request_timeout_ms, &|| {
            format!(
                "tombstone_grace_ms is {}, less than request_timeout_ms ({}), so a delete could expire before it is \
                 written\n\
                 help: raise tombstone_grace_ms",
                self.tombstone_grace_ms, self.request_timeout_ms
            )
        })
    }

    /// Runs [`ClusterConfig::validate`] and checks that `identity` is a member.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or does not list `identity`.
    pub fn validate_for(&self, identity: NodeId) -> Result<(), ConfigError> {
        self.validate()?;
        if self.members.contains(&identity) {
            return Ok(());
        }
        Err(not_a_member_error(identity))
    }
}

pub(crate) fn not_a_member_error(identity: NodeId) -> ConfigError {
    ConfigError(format!("{identity} is not in the list of members\nhelp: add it, or start the node with another ID"))
}

/// An invalid configuration. The text describes the problem and how to fix it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(pub alloc::string::String);

#[cfg(test)]
mod tests {
    use super::dissemination::DisseminationConfig;
    use super::*;

    fn valid() -> ClusterConfig {
        ClusterConfig { members: (1..=5).map(NodeId).collect(), ..ClusterConfig::default() }
    }

    #[test]
    fn defaults_with_members_are_valid() {
        assert_eq!(valid().validate_for(NodeId(5)), Ok(()));
    }

    #[test]
    fn over_partial_views_heartbeats_do_not_grow_with_the_cluster() {
        let config_with = |members: u16, membership| {
            let dissemination = Some(DisseminationConfig { membership, ..DisseminationConfig::default() });
            ClusterConfig { members: (1..=members).map(NodeId).collect(), dissemination, ..ClusterConfig::default() }
        };
        let timings =
            [5, 9, 17, 33, 10_000].map(|members| config_with(members, MembershipKind::HyParView).heartbeats_ms());
        assert_eq!(timings, [(250, 1_500), (250, 1_500), (500, 1_500), (1_000, 3_000), (1_156, 3_468)]);
        assert_eq!(config_with(10_000, MembershipKind::Full).heartbeats_ms(), (250, 1_500));
        let meshes = [9, 10, 50, 51].map(|members| {
            [MembershipKind::HyParView, MembershipKind::Full]
                .map(|kind| config_with(members, kind).is_full_mesh(members.into()))
        });
        assert_eq!(meshes, [[true, true], [false, true], [false, true], [false, false]]);
    }

    #[test]
    fn every_invalid_setting_is_reported_with_a_fix() {
        type Corruption = fn(&mut ClusterConfig);
        let table: &[(Corruption, &str)] = &[
            (|c| c.members.clear(), "list at least one node"),
            (|c| c.members = (1..=10_001).map(NodeId).collect(), "the limit is 10000"),
            (|c| c.members.push(NodeId(0)), "numbered from 1"),
            (|c| c.members.push(NodeId(3)), "lists n3 twice"),
            (|c| c.replication = 0, "from 1 to 9"),
            (|c| c.replication = 10, "from 1 to 9"),
            (|c| c.replication = 6, "lower replication; nodes that joined later do not count"),
            (|c| c.vnodes = 0, "from 1 to 256"),
            (|c| c.merkle_depth = 17, "from 0 to 16"),
            (|c| c.merkle_fan_out = 3, "choose 2, 4, 8 or 16"),
            (|c| c.near_neighbors = 1, "does not use HyParView"),
            (|c| c.broadcast_retention_kib = 0, "from 1 to 65536"),
            (|c| c.requests_max = 0, "from 1 to"),
            (|c| c.dot_log_max = 0, "dot_log_max is 0"),
            (|c| c.request_timeout_ms = 0, "request_timeout_ms is 0"),
            (|c| c.repair_patience_ms = 0, "repair_timeout_ms is 0"),
            (|c| c.heartbeat_interval_ms = 0, "heartbeat_interval_ms is 0"),
            (|c| c.heartbeat_timeout_ms = 300, "raise it to at least 500"),
            (|c| c.tombstone_grace_ms = 10, "raise tombstone_grace_ms"),
            (|c| c.hints_bytes_max = 0, "hints_bytes_max is 0"),
            (|c| c.hint_replay_per_s = 0, "hint_replay_per_s is 0"),
            (|c| c.speculative_delay_ms = Some(0), "speculative_delay_ms is 0"),
            (|c| c.speculative_percentile = Some(100), "from 50 to 99"),
            (|c| c.phi_threshold = 0, "from 1 to 32"),
            (|c| c.members.retain(|id| id.0 != 1), "n1 is not in the list of members"),
        ];

        for (corrupt, expected) in table {
            let mut config = valid();
            corrupt(&mut config);
            let error = config.validate_for(NodeId(1)).expect_err(expected);
            assert!(error.0.contains(expected), "{error} should say: {expected}");
        }
    }
}
