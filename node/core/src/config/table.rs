//! The table of the node's settings. It defines the keys of a node's file and of a campaign, their
//! defaults and ranges, the cluster options and the reference pages.
//!
//! Nodes compare a digest of the serialized settings. A new row therefore goes at the end, and is not
//! serialized while it has its default value.

use alloc::vec::Vec;

use super::dissemination::DisseminationConfig;
use super::settings::SettingDefault::{Derived, Unset, Value};
use super::settings::SettingValues::{self, Boolean, Dissemination, Integer, Members, Milliseconds, Word};
use super::settings::{Setting, SettingType, is_default, is_true, settings};
use super::{Conflict, Detection, Hints, ReadRepair, Reconciliation, TombstoneExpiry};
use crate::common::types::NodeId;

const ANY_MS: SettingValues = Milliseconds(0, u64::MAX);
const POSITIVE_MS: SettingValues = Milliseconds(1, u64::MAX);
const POSITIVE_U32: SettingValues = Integer(1, u32::MAX as u64);
const FROM_10_MS: SettingValues = Milliseconds(10, u64::MAX);
const UP_TO_A_YEAR: SettingValues = Milliseconds(1, 365 * 86_400_000);

settings! {
    /// The numbers of the initial members. Only a joining node needs it, in order to list later
    /// members in the top-level `members` too.
    members: Vec<NodeId> = Unset("the top-level `members`"), Members,
        campaign "nodes" = Unset("required");

    /// The number of replicas of each key (N). It cannot exceed the number of initial members.
    replication: u8 = Value("3"), Integer(1, ClusterConfig::REPLICATION_MAX as u64),
        campaign "replication" = Derived("3, or `nodes` if that is smaller");

    /// The number of ring tokens (virtual nodes) per node. In a campaign with 125 to 250 nodes, the
    /// default is 4.
    vnodes: u16 = Value("8"), Integer(1, ClusterConfig::VNODES_MAX as u64),
        campaign "vnodes" = Value("8");

    /// What a coordinator does when replicas disagree: repair them before it responds (`blocking`),
    /// repair them afterwards (`async`), or leave them (`none`).
    read_repair: ReadRepair = Value("blocking"), Word(&["blocking", "async", "none"]),
        campaign "read_repair" = Value("blocking"), is_option: true;

    /// How long a coordinator works on one client request.
    request_timeout_ms: u64 = Value("1000"), POSITIVE_MS,
        campaign "request_timeout" = Value("1s"), is_option: true;

    /// How long blocking read repair waits for a replica before it tries other replicas.
    #[serde(alias = "repair_timeout_ms")]
    repair_patience_ms: u64 = Value("200"), POSITIVE_MS,
        campaign "repair_timeout" = Value("200ms"), campaign_alias: Some("repair_patience"),
        preferred_name: Some("repair_timeout_ms"), is_option: true;

    /// The maximum number of requests in flight at one coordinator. Further requests are rejected as
    /// overloaded.
    requests_max: u32 = Value("4096"), POSITIVE_U32,
        campaign "requests_max" = Value("4096"), campaign_values: Some(Integer(1, 1_000_000));

    /// The interval between heartbeats to each connected peer. With HyParView, the interval grows in
    /// proportion once a node may have more than 8 peers. In a campaign with 50 nodes or more, the default is
    /// 250ms for every 25 nodes, up to 2500ms. With HyParView, it is 750ms from 125 to 250 nodes and
    /// otherwise 250ms.
    heartbeat_interval_ms: u64 = Value("250"), POSITIVE_MS,
        campaign "heartbeat_interval" = Derived("250ms"), campaign_values: Some(FROM_10_MS);

    /// How long a peer may be silent before it is marked down. It must be at least twice the heartbeat
    /// interval.
    heartbeat_timeout_ms: u64 = Value("1500"), Milliseconds(2, u64::MAX),
        campaign "heartbeat_timeout" = Derived("1500ms, or three default intervals if that is longer"),
        campaign_values: Some(FROM_10_MS);

    /// The interval between the Merkle exchanges that a node starts. Zero disables the schedule; a
    /// node can still catch up.
    merkle_interval_ms: u64 = Value("2000"), ANY_MS,
        campaign "merkle_interval" = Value("2s"), is_option: true;

    /// The depth of the Merkle tree of each range. A tree has 2^depth leaves.
    merkle_depth: u8 = Value("13"), Integer(0, ClusterConfig::MERKLE_DEPTH_MAX as u64),
        campaign "merkle_depth" = Value("13");

    /// How many descendants of a differing tree node are compared at once. A higher value needs fewer
    /// round trips but more hashes.
    merkle_fan_out: u8 = Value("16"), Word(&["2", "4", "8", "16"]),
        campaign "merkle_fan_out" = Value("16");

    /// The rate limit for the Merkle exchanges of a node, in bytes of keys and values per second. `0`
    /// means unlimited.
    merkle_bytes_per_s: u64 = Value("0"), Integer(0, u64::MAX),
        campaign "merkle_bytes_per_s" = Value("0"), campaign_values: Some(Integer(0, 1_000_000_000_000));

    /// The age on the wall clock at which the tombstone of a deleted key expires. It must be at
    /// least the request timeout. The default is 10 days.
    tombstone_grace_ms: u64 = Value("864000000"), POSITIVE_MS,
        campaign "tombstone_grace" = Value("10d"), campaign_values: Some(UP_TO_A_YEAR);

    /// The gossip layer, which spreads broadcasts and cluster metadata.
    dissemination: Option<DisseminationConfig> = Unset("disabled"), Dissemination,
        campaign "dissemination" = Unset("disabled");

    /// Hinted handoff: which node stores a write for an unreachable replica. A hint counts only toward
    /// the write level `any`.
    hints: Hints = Value("none"), Word(&["none", "coordinator"]),
        campaign "hints" = Value("none");

    /// Sloppy quorums: whether the next nodes on the ring act as fallback replicas for those marked down.
    sloppy: bool = Value("false"), Boolean,
        campaign "sloppy" = Value("false");

    /// No new hints are stored for a node that has been unreachable for longer than this, on the wall clock.
    /// The default is 3 hours.
    hint_window_ms: u64 = Value("10800000"), ANY_MS,
        campaign "hint_window" = Value("3h"), campaign_values: Some(UP_TO_A_YEAR), is_option: true;

    /// The maximum size of the hints and fallback copies that a node stores for one other node, in bytes.
    hints_bytes_max: u64 = Value("33554432"), Integer(1, ClusterConfig::HINTS_BYTES_MAX),
        campaign "hints_bytes" = Value("33554432");

    /// The maximum number of hints per second that a node delivers to one other node.
    hint_replay_per_s: u32 = Value("40000"), POSITIVE_U32,
        campaign "hint_replay" = Value("40000"), campaign_values: Some(Integer(1, 1_000_000)), is_option: true;

    /// How long a read waits for a replica before it also asks another one. An empty cluster option
    /// removes the value.
    speculative_delay_ms: Option<u64> = Unset("the value of `repair_timeout_ms`"), POSITIVE_MS,
        campaign "speculative_delay" = Unset("the value of `repair_timeout`"), is_option: true;

    /// Ask another replica once a read is slower than this percentile of recent reads, at the latest
    /// after the speculative delay.
    speculative_percentile: Option<u8> = Unset("only `speculative_delay_ms` applies"), Integer(50, 99),
        campaign "speculative_percentile" = Unset("only `speculative_delay` applies");

    /// The failure detector. `heartbeats` contacts all watched peers in each interval, and `probes`
    /// contacts the quiet peers in turn. Both use the fixed timeout, and `timeout` chooses between them
    /// by the size of the cluster. `phi` is phi accrual. `swim` probes one peer in each interval, and asks
    /// other peers before it marks one down. In a campaign with 20 to 50 nodes, the default is `swim`,
    /// except with HyParView, sloppy quorums or the `membership` workload.
    detection: Detection = Value("timeout"), Word(&["timeout", "phi", "heartbeats", "probes", "swim"]),
        campaign "detection" = Value("timeout");

    /// With `detection: phi`, the suspicion level at which a peer is marked down. The probability of a
    /// false alarm is 10^-phi.
    phi_threshold: u8 = Value("8"), Integer(1, ClusterConfig::PHI_THRESHOLD_MAX as u64),
        campaign "phi_threshold" = Value("8");

    /// How concurrent writes are resolved: last write wins (`lww`), or dotted causal containers keep
    /// them as siblings (`dcc`).
    conflict: Conflict = Value("lww"), Word(&["lww", "dcc"]),
        campaign "conflict" = Value("lww");

    /// With `dcc`, the interval between the version vector exchanges that a node starts. Zero disables them.
    exchange_interval_ms: u64 = Value("500"), ANY_MS,
        campaign "exchange_interval" = Value("500ms");

    /// With `dcc`, the maximum number of dots that a node logs for peers that may lack them. Merkle
    /// exchanges repair the rest.
    dot_log_max: u32 = Value("1000000"), POSITIVE_U32,
        campaign "dot_log_max" = Value("1000000"), campaign_values: Some(Integer(1, 100_000_000));

    /// Whether all replicas but one answer a read with a digest instead of the value.
    #[serde(skip_serializing_if = "is_true")]
    digest_reads: bool = Value("true"), Boolean,
        campaign "digest_reads" = Value("true");

    /// How anti-entropy finds differing keys: with Merkle trees (`merkle`), or with rateless set
    /// reconciliation (`rateless`), whose cost depends only on the difference. Two nodes use `rateless`
    /// only if both select it. The interval and the rate limit of Merkle exchanges apply to both methods.
    #[serde(skip_serializing_if = "is_default")]
    reconciliation: Reconciliation = Value("merkle"), Word(&["merkle", "rateless"]),
        campaign "reconciliation" = Value("merkle"), may_differ: true;

    /// How many of its HyParView neighbors a node chooses by round-trip time. It must be less than the
    /// size of the active view.
    #[serde(skip_serializing_if = "is_default")]
    near_neighbors: u8 = Value("0"), Integer(0, 63),
        campaign "near_neighbors" = Value("0"), may_differ: true;

    /// With `dissemination`, limits the broadcasts that a node keeps for peers that missed them. With
    /// the value N, a node keeps at most N KiB and at most N broadcasts.
    #[serde(skip_serializing_if = "is_default_retention")]
    broadcast_retention_kib: u32 = Value("4096"), Integer(1, 65_536),
        campaign "broadcast_retention_kib" = Value("4096"), is_option: true, may_differ: true;

    /// When an expired tombstone is removed: at once (`timed`), which lets deleted keys return, or after a
    /// repair of all other replicas (`repaired`). `guarded` also gives up on one node that has been absent
    /// for the grace period, and stops a node whose data is older than a removed tombstone. A campaign has
    /// no operator who could rebuild that node, so it treats `guarded` as `repaired`.
    #[serde(skip_serializing_if = "is_default")]
    tombstone_expiry: TombstoneExpiry = Value("guarded"), Word(&["guarded", "repaired", "timed"]),
        campaign "tombstone_expiry" = Value("guarded"), may_differ: true;

    /// With `lww`, whether a write gets a later timestamp or fails if a wrong clock would order it
    /// before an earlier write.
    #[serde(skip_serializing_if = "is_true")]
    skew_protection: bool = Value("true"), Boolean,
        campaign "skew_protection" = Value("true"), may_differ: true;
}

fn is_default_retention(kib: &u32) -> bool {
    *kib == ClusterConfig::default().broadcast_retention_kib
}
