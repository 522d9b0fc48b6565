//! The keys under `cluster` in a campaign file.

use hearsay_core::ClusterConfig;
use hearsay_faults::key;
use hearsay_faults::reading::{KeySpec, Shape};

use crate::bounds::{NODES_MAX, PROCESSES_MAX};

pub(in crate::campaign) const YEAR_MS: u64 = 365 * 86_400_000;

pub(super) const NODES: Shape = Shape::Integer(1, NODES_MAX as u64);
pub(super) const REPLICATION: Shape = Shape::Integer(1, ClusterConfig::REPLICATION_MAX as u64);
pub(super) const VNODES: Shape = Shape::Integer(1, ClusterConfig::VNODES_MAX as u64);
pub(super) const MERKLE_DEPTH: Shape = Shape::Integer(0, ClusterConfig::MERKLE_DEPTH_MAX as u64);
pub(super) const REQUESTS: Shape = Shape::Integer(1, 1_000_000);
pub(super) const READ_REPAIR: Shape = Shape::Word(&["blocking", "async", "none"]);
pub(super) const HINTS: Shape = Shape::Word(&["none", "coordinator"]);
pub(super) const HINTS_BYTES: Shape = Shape::Integer(1, ClusterConfig::HINTS_BYTES_MAX);
pub(super) const RECONCILIATION: Shape = Shape::Word(&["merkle", "rateless"]);
pub(super) const UP_TO_A_YEAR: Shape = Shape::Duration(1, YEAR_MS);

/// The keys under `cluster` in a campaign that has a subject.
pub(in crate::campaign) const SUBJECT_CLUSTER_KEYS: &[KeySpec] = &[
    key!("nodes", Shape::Integer(1, PROCESSES_MAX as u64), derived "the subject's `nodes`", "The number of nodes."),
    key!("roles", Shape::Dictionary("role", &Shape::Integer(1, PROCESSES_MAX as u64)), unset "the subject's sizes",
        "The number of nodes of some of the subject's roles, such as `{replica: 4}`. It replaces `nodes`."),
    key!("arguments", Shape::List(&Shape::Scalar), unset "no extra arguments",
        "Arguments to append to the commands that start a node, such as `[--snapshot-count=100]`."),
];

/// The keys under `cluster` in a campaign for Hearsay's own node.
pub(in crate::campaign) const CLUSTER_KEYS: &[KeySpec] = &[
    key!("nodes", NODES, required, "The number of nodes. More than 250 can only be simulated."),
    key!("replication", REPLICATION, derived "3, or `nodes` if that is smaller",
        "The number of replicas of each key (N)."),
    key!("vnodes", VNODES, default "8",
        "The number of ring tokens (virtual nodes) per node. From 125 to 250 nodes, the default is 4."),
    key!("read_repair", READ_REPAIR, default "blocking",
        "What a coordinator does when replicas disagree: repair them before it responds (`blocking`), repair them \
         afterwards (`async`), or leave them (`none`)."),
    key!("request_timeout", Shape::duration_from(1), default "1s",
        "How long a coordinator works on one client request."),
    key!("repair_timeout", Shape::duration_from(1), default "200ms",
        "How long blocking read repair waits for a replica before it tries other replicas.")
    .formerly("repair_patience"),
    key!("requests_max", REQUESTS, default "4096",
        "The maximum number of requests in flight at one coordinator. Further requests are rejected."),
    key!("heartbeat_interval", Shape::duration_from(10), derived "250ms",
        "The interval between heartbeats to each peer. From 50 nodes on, the default is 250ms for every 25 nodes, up \
         to 2500ms. With HyParView, it is 750ms from 125 to 250 nodes and otherwise 250ms. A node of a \
         large cluster probes its quiet peers in turn instead."),
    key!("heartbeat_timeout", Shape::duration_from(10), derived "1500ms, or three default intervals if that is longer",
        "How long a peer may be silent before it is marked down. It must be at least twice `heartbeat_interval`."),
    key!("merkle_interval", Shape::duration_from(0), default "2s",
        "The interval between the Merkle exchanges that a node starts. `0s` disables them."),
    key!("merkle_depth", MERKLE_DEPTH, default "13",
        "The depth of the Merkle tree of each range. A tree has 2^depth leaves."),
    key!("merkle_fan_out", Shape::Word(&["2", "4", "8", "16"]), default "16",
        "How many descendants of a differing tree node are compared in one round trip."),
    key!("merkle_bytes_per_s", Shape::Integer(0, 1_000_000_000_000), default "0",
        "The rate limit for the Merkle exchanges of a node, in bytes per second. `0` means unlimited."),
    key!("reconciliation", RECONCILIATION, default "merkle",
        "How anti-entropy finds differing keys: with Merkle trees (`merkle`), or with rateless set reconciliation \
         (`rateless`), whose cost depends only on the difference. `merkle_interval` and `merkle_bytes_per_s` apply \
         to both."),
    key!("conflict", Shape::Word(&["lww", "dcc"]), default "lww",
        "How concurrent writes are resolved: last write wins (`lww`), or dotted causal containers keep them as \
         siblings (`dcc`)."),
    key!("exchange_interval", Shape::duration_from(0), default "500ms",
        "With `dcc`, the interval between the version vector exchanges that a node starts. `0s` disables them."),
    key!("dot_log_max", Shape::Integer(1, 100_000_000), default "1000000",
        "With `dcc`, the maximum number of dots that a node logs for peers that may lack them."),
    key!("tombstone_grace", UP_TO_A_YEAR, default "10d",
        "The age at which the tombstone of a deleted key is removed. It must be at least `request_timeout`."),
    key!("hints", HINTS, default "none", "Hinted handoff: which node stores a write for an unreachable replica."),
    key!("sloppy", Shape::Boolean, default "false",
        "Sloppy quorums: whether the next nodes on the ring act as fallback replicas for unreachable ones."),
    key!("hint_window", UP_TO_A_YEAR, default "3h",
        "No new hints are stored for a node that has been unreachable for longer than this."),
    key!("hints_bytes", HINTS_BYTES, default "33554432",
        "The maximum size of the hints that a node stores for one other node, in bytes."),
    key!("hint_replay", Shape::Integer(1, 1_000_000), default "40000",
        "The maximum number of hints per second that a node delivers to one other node."),
    key!("speculative_delay", Shape::duration_from(1), unset "the value of `repair_timeout`",
        "How long a read waits for a replica before it also asks another one."),
    key!("speculative_percentile", Shape::Integer(50, 99), unset "only `speculative_delay` applies",
        "Ask another replica once a read is slower than this percentile of recent reads, at the latest after \
         `speculative_delay`."),
    key!("detection", Shape::Word(&["timeout", "phi"]), default "timeout",
        "The failure detector: a fixed timeout, or phi accrual."),
    key!("digest_reads", Shape::Boolean, default "true",
        "Whether all replicas but one answer a read with a digest instead of the value."),
    key!("phi_threshold", Shape::Integer(1, ClusterConfig::PHI_THRESHOLD_MAX as u64), default "8",
        "With `detection: phi`, the suspicion level at which a peer is marked down."),
    key!("dissemination", Shape::Map(DISSEMINATION_KEYS), unset "disabled",
        "The gossip layer, which spreads broadcasts and cluster metadata."),
];

/// The keys under `cluster.dissemination`.
pub(in crate::campaign) const DISSEMINATION_KEYS: &[KeySpec] = &[
    key!("protocol", Shape::Word(&["direct", "periodic", "rumor", "tree", "plumtree"]), default "plumtree",
        "The broadcast protocol. `direct` and `tree` require `membership: full`."),
    key!("membership", Shape::Word(&["full", "hyparview"]), default "hyparview",
        "Whether a node gossips with all members (`full`) or with a partial view of them (`hyparview`)."),
    key!("exchange_interval", Shape::duration_from(0), default "2s",
        "The interval between the digest exchanges that a node starts. `0s` disables them for broadcasts."),
    key!("active_view", Shape::Integer(1, 64), default "5", "With `hyparview`, the number of neighbors of a node."),
    key!("probe_interval", Shape::duration_from(1), default "10s",
        "With `hyparview`, the initial delay before a node retries lost peers. The delay grows with each attempt."),
    key!("shuffle_interval", Shape::duration_from(1), default "10s",
        "With `hyparview`, the interval between shuffles."),
];
