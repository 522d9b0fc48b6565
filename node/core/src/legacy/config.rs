//! The released configuration of a cluster. It holds the settings of release 0.1.1.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::config::SETTINGS;
use crate::config::dissemination::DisseminationConfig;
use crate::config::options::unknown_option;
use crate::config::settings::{is_default, is_true};
use crate::membership::links::limits;
use crate::{ConfigError, Conflict, Hints, NodeId, ReadRepair, Reconciliation, ZoneReplication, config as current};

/// The method by which a node decides that a peer is down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Detection {
    /// A fixed timeout.
    #[default]
    Timeout,
    /// Phi accrual: the timeout adapts to the peer's earlier heartbeats.
    Phi,
}

/// The configuration of a cluster. Durations are in milliseconds on the monotonic clock, unless a
/// field specifies the wall clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterConfig {
    /// Every member, this node included.
    pub members: Vec<NodeId>,
    /// Replicas of each key (N).
    pub replication: u8,
    /// Tokens of each node on the ring.
    pub vnodes: u16,
    /// Read repair.
    pub read_repair: ReadRepair,
    /// The timeout for a client request at its coordinator.
    pub request_timeout_ms: u64,
    /// How long blocking read repair waits before it turns to replicas that were not contacted yet.
    #[serde(alias = "repair_timeout_ms")]
    pub repair_patience_ms: u64,
    /// The maximum number of client requests in flight at one coordinator. Further requests are
    /// refused as overloaded.
    pub requests_max: u32,
    /// The interval between heartbeats to each linked peer. In a large cluster, a node keeps links
    /// only to peers that share a range with it or were used recently, so the load depends on
    /// `vnodes` and `replication` rather than on the cluster size. With `hyparview`, the interval
    /// grows with the number of peers: see [`ClusterConfig::heartbeats_ms`].
    pub heartbeat_interval_ms: u64,
    /// The silence after which a peer is marked down.
    pub heartbeat_timeout_ms: u64,
    /// The interval between Merkle exchanges that this node starts. 0 disables scheduled exchanges,
    /// but not catching up.
    pub merkle_interval_ms: u64,
    /// Each owned range has a Merkle tree of 2^depth leaves.
    pub merkle_depth: u8,
    /// The number of descendants of a differing tree node that one Merkle request covers: 2, 4, 8
    /// or 16. Higher values need fewer round trips but send more hashes.
    pub merkle_fan_out: u8,
    /// The maximum bytes of keys and values per second that a node's Merkle exchanges transfer. 0
    /// means unlimited.
    pub merkle_bytes_per_s: u64,
    /// Age in milliseconds of the wall clock at which a tombstone is removed.
    pub tombstone_grace_ms: u64,
    /// The settings for broadcasts. `None` disables dissemination.
    pub dissemination: Option<DisseminationConfig>,
    /// Hinted handoff.
    pub hints: Hints,
    /// Whether quorums are sloppy. The next nodes on the ring then act as fallbacks for replicas
    /// that are marked down, count toward consistency levels, and hand over their copies when the
    /// replicas return.
    pub sloppy: bool,
    /// The time, in wall clock milliseconds, after which no new hints are stored for an unreachable
    /// node.
    pub hint_window_ms: u64,
    /// The maximum bytes of hints and fallback copies that a node stores for one peer.
    pub hints_bytes_max: u64,
    /// The maximum number of hints per second that a node delivers to one peer.
    pub hint_replay_per_s: u32,
    /// The time that a read waits for a replica before it asks another one. If it is `None`,
    /// `repair_patience_ms` applies.
    pub speculative_delay_ms: Option<u64>,
    /// Sets the speculative delay to this percentile (50 to 99) of the node's recent read
    /// latencies, capped at the fixed delay. `None` uses the fixed delay.
    pub speculative_percentile: Option<u8>,
    /// Failure detection.
    pub detection: Detection,
    /// The suspicion level at which `detection: phi` marks a peer down. The probability of a false
    /// positive is 10^-phi.
    pub phi_threshold: u8,
    /// The policy for concurrent writes.
    pub conflict: Conflict,
    /// Under `dcc`, the interval between exchanges of bitmap version vectors that this node starts.
    /// 0 disables them.
    pub exchange_interval_ms: u64,
    /// Under `dcc`, the maximum number of dots that a node logs for neighbors that may lack them.
    /// Merkle exchanges repair the dots that are dropped.
    pub dot_log_max: u32,
    /// Whether a read requests only digests from all replicas but one. Disable it to compare with
    /// reads that fetch the full version from every replica.
    #[serde(skip_serializing_if = "is_true")]
    pub digest_reads: bool,
    /// The method by which anti-entropy finds differing keys. Nodes may differ in this setting, and
    /// two nodes use `rateless` only if both select it. `merkle_interval_ms` and
    /// `merkle_bytes_per_s` apply to both methods.
    #[serde(skip_serializing_if = "is_default")]
    pub reconciliation: Reconciliation,
}

impl Default for ClusterConfig {
    #[inline]
    fn default() -> ClusterConfig {
        current::ClusterConfig::default().try_into().expect("the defaults use no later setting")
    }
}

impl From<ClusterConfig> for current::ClusterConfig {
    #[inline]
    fn from(value: ClusterConfig) -> Self {
        let ClusterConfig {
            members,
            replication,
            vnodes,
            read_repair,
            request_timeout_ms,
            repair_patience_ms,
            requests_max,
            heartbeat_interval_ms,
            heartbeat_timeout_ms,
            merkle_interval_ms,
            merkle_depth,
            merkle_fan_out,
            merkle_bytes_per_s,
            tombstone_grace_ms,
            dissemination,
            hints,
            sloppy,
            hint_window_ms,
            hints_bytes_max,
            hint_replay_per_s,
            speculative_delay_ms,
            speculative_percentile,
            detection,
            phi_threshold,
            conflict,
            exchange_interval_ms,
            dot_log_max,
            digest_reads,
            reconciliation,
        } = value;
        let detection = match detection {
            Detection::Timeout => current::Detection::Timeout,
            Detection::Phi => current::Detection::Phi,
        };
        current::ClusterConfig {
            members,
            replication,
            vnodes,
            read_repair,
            request_timeout_ms,
            repair_patience_ms,
            requests_max,
            heartbeat_interval_ms,
            heartbeat_timeout_ms,
            merkle_interval_ms,
            merkle_depth,
            merkle_fan_out,
            merkle_bytes_per_s,
            tombstone_grace_ms,
            dissemination,
            hints,
            sloppy,
            hint_window_ms,
            hints_bytes_max,
            hint_replay_per_s,
            speculative_delay_ms,
            speculative_percentile,
            detection,
            phi_threshold,
            conflict,
            exchange_interval_ms,
            dot_log_max,
            digest_reads,
            reconciliation,
            ..Default::default()
        }
    }
}

impl From<&ClusterConfig> for current::ClusterConfig {
    #[inline]
    fn from(released: &ClusterConfig) -> Self {
        released.clone().into()
    }
}

impl TryFrom<current::ClusterConfig> for ClusterConfig {
    type Error = ConfigError;

    #[inline]
    fn try_from(config: current::ClusterConfig) -> Result<Self, ConfigError> {
        let released = ClusterConfig {
            members: config.members.clone(),
            replication: config.replication,
            vnodes: config.vnodes,
            read_repair: config.read_repair,
            request_timeout_ms: config.request_timeout_ms,
            repair_patience_ms: config.repair_patience_ms,
            requests_max: config.requests_max,
            heartbeat_interval_ms: config.heartbeat_interval_ms,
            heartbeat_timeout_ms: config.heartbeat_timeout_ms,
            merkle_interval_ms: config.merkle_interval_ms,
            merkle_depth: config.merkle_depth,
            merkle_fan_out: config.merkle_fan_out,
            merkle_bytes_per_s: config.merkle_bytes_per_s,
            tombstone_grace_ms: config.tombstone_grace_ms,
            dissemination: config.dissemination.clone(),
            hints: config.hints,
            sloppy: config.sloppy,
            hint_window_ms: config.hint_window_ms,
            hints_bytes_max: config.hints_bytes_max,
            hint_replay_per_s: config.hint_replay_per_s,
            speculative_delay_ms: config.speculative_delay_ms,
            speculative_percentile: config.speculative_percentile,
            detection: if config.detection == current::Detection::Phi { Detection::Phi } else { Detection::Timeout },
            phi_threshold: config.phi_threshold,
            conflict: config.conflict,
            exchange_interval_ms: config.exchange_interval_ms,
            dot_log_max: config.dot_log_max,
            digest_reads: config.digest_reads,
            reconciliation: config.reconciliation,
        };

        let restored = current::ClusterConfig::from(&released);
        match SETTINGS.iter().find(|setting| setting.differs(&config, &restored)) {
            None => Ok(released),
            Some(setting) => {
                Err(ConfigError(format!("the type `ClusterConfig` cannot hold this value of `{}`", setting.key())))
            }
        }
    }
}

impl ClusterConfig {
    /// The maximum number of members.
    pub const MEMBERS_MAX: usize = current::ClusterConfig::MEMBERS_MAX;
    /// The maximum number of replicas per key.
    pub const REPLICATION_MAX: u8 = current::ClusterConfig::REPLICATION_MAX;
    /// The maximum number of tokens per node.
    pub const VNODES_MAX: u16 = current::ClusterConfig::VNODES_MAX;
    /// The maximum depth of a Merkle tree.
    pub const MERKLE_DEPTH_MAX: u8 = current::ClusterConfig::MERKLE_DEPTH_MAX;
    /// The maximum value of `hints_bytes_max`.
    pub const HINTS_BYTES_MAX: u64 = current::ClusterConfig::HINTS_BYTES_MAX;
    /// Highest `phi_threshold`.
    pub const PHI_THRESHOLD_MAX: u8 = current::ClusterConfig::PHI_THRESHOLD_MAX;

    /// The name of each option, with a description of its allowed values.
    pub const OPTIONS: [(&'static str, &'static str); 7] = [
        ("hint_replay_per_s", "a number above 0"),
        ("hint_window_ms", "a number"),
        ("merkle_interval_ms", "a number; 0 disables scheduled exchanges"),
        ("read_repair", "blocking, async or none"),
        ("repair_patience_ms", "a number above 0"),
        ("request_timeout_ms", "a number above 0"),
        ("speculative_delay_ms", "a number above 0, or an empty value"),
    ];

    /// Returns whether `name` is one of [`ClusterConfig::OPTIONS`].
    #[inline]
    pub fn is_option(name: &str) -> bool {
        ClusterConfig::OPTIONS.iter().any(|(option, _)| *option == name)
    }

    /// Returns whether each node in a cluster of this size watches all other nodes and keeps its
    /// links to them open.
    #[inline]
    pub fn is_full_mesh(&self, members: usize) -> bool {
        current::ClusterConfig::from(self).is_full_mesh(members)
    }

    /// Returns the effective heartbeat interval and timeout in milliseconds, which are equal on
    /// every node. With `hyparview`, the interval grows with the number of peers that can share
    /// ranges with a node or be in its active view. A node therefore sends as many heartbeats in a
    /// large cluster as in a small one.
    #[inline]
    pub fn heartbeats_ms(&self) -> (u64, u64) {
        current::ClusterConfig::from(self).heartbeats_ms()
    }

    /// Checks every condition that the protocols rely on.
    ///
    /// # Errors
    /// Returns an error that describes the first invalid setting and how to fix it.
    #[inline]
    pub fn validate(&self) -> Result<(), ConfigError> {
        current::ClusterConfig::from(self).validate()
    }

    /// Runs `ClusterConfig::validate` and checks that `identity` is a member.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or does not list `identity`.
    #[inline]
    pub fn validate_for(&self, identity: NodeId) -> Result<(), ConfigError> {
        current::ClusterConfig::from(self).validate_for(identity)
    }

    /// Returns a copy of the configuration with one option changed.
    ///
    /// # Errors
    /// Returns an error if the option is unknown or the value is invalid.
    #[inline]
    pub fn with_option(&self, name: &str, value: &str) -> Result<ClusterConfig, ConfigError> {
        if !ClusterConfig::is_option(name) {
            return Err(unknown_option(name, &ClusterConfig::OPTIONS.map(|(option, _)| option)));
        }
        current::ClusterConfig::from(self).with_option(name, value)?.try_into()
    }

    /// Applies the options in order. Returns the new configuration and an error message for each
    /// option that was rejected.
    #[inline]
    pub fn with_options<'a>(&self, options: impl Iterator<Item = (&'a str, &'a str)>) -> (ClusterConfig, Vec<String>) {
        let options = options.filter(|(name, _)| ClusterConfig::is_option(name));
        let (config, errors) = current::ClusterConfig::from(self).with_options(options);
        (config.try_into().expect("the options change only released settings"), errors)
    }
}

impl ZoneReplication {
    /// Checks that the zones fit the members and the replication factor of `config`.
    ///
    /// # Errors
    /// Returns an error that describes the first mismatch and how to fix it.
    #[inline]
    pub fn validate(&self, config: &ClusterConfig) -> Result<(), ConfigError> {
        self.check_against(&config.into())
    }
}

/// Returns the silence after which a link between two nodes is considered dead.
///
/// Heartbeats are rare in a large cluster, so its links last for the heartbeat timeout. Otherwise a short
/// stall would end thousands of links, and their handshakes would cause the next stall. With rotating probes,
/// a link can be quiet for longer, and the failure detector closes it instead.
#[inline]
pub fn link_idle_timeout_ms(config: &ClusterConfig) -> u64 {
    limits::idle_timeout_ms(&config.into())
}

/// Returns the silence after which the dialing side of a link sends a keep-alive.
#[inline]
pub fn link_keep_alive_ms(config: &ClusterConfig) -> u64 {
    limits::keep_alive_ms(&config.into())
}
