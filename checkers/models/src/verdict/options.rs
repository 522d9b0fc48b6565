//! The options that control a check.

use serde::{Deserialize, Serialize};

use super::allowed_anomalies::Allowed;
use super::budget::Budget;
use super::observer::Observer;
use super::witness::Orders;
use hearsay_history::recording::interpretation::NilReads;

/// The assumptions and limits of a check. The defaults suit a cluster whose nodes share one clock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CheckOptions {
    /// Whether a write or delete that completed, or was read, before another began is the older of
    /// the two. This holds for last-write-wins if node clocks agree. With skewed clocks, the later
    /// write may lose.
    pub real_time_writes: bool,
    /// Whether a write or delete replaces only the values that its client has seen, and keeps
    /// others as siblings. If so, real-time order between writes implies nothing, but a value that
    /// no client can have seen must survive.
    pub siblings: bool,
    /// Whether replicas may have removed tombstones before the final state was read. If so, a
    /// replica without an entry equals one with a tombstone.
    pub tombstones_collected: bool,
    /// The nanoseconds after a fault ends during which the evidence counts a read as near that
    /// fault.
    pub fault_aftermath: u64,
    /// The limits for the availability checker.
    pub availability: AvailabilityBounds,
    /// The options for data types other than registers.
    pub data: DataOptions,
    /// The limits on broadcast overhead.
    pub gossip: GossipBounds,
    /// The maximum allowed staleness in milliseconds. If `None`, staleness is only measured.
    pub staleness_ms_max: Option<f64>,
    /// The limits for expensive searches. If one is reached, the verdict is `unknown`.
    pub budget: Budget,
    /// The number of threads that may check independent keys in parallel. It does not affect
    /// verdicts.
    pub threads: u64,
    /// The options for transaction models.
    pub transactions: TransactionOptions,
    /// The meaning of a successful nil read. If `None`, it follows from the history's format.
    pub nil_reads: Option<NilReads>,
    /// The nanoseconds by which client clocks may differ, or 0 if all clients share a clock. An
    /// operation precedes one of another process only if it ended more than this before the other
    /// began.
    #[serde(skip_serializing_if = "is_zero")]
    pub clock_error: u64,
    /// Functions that the model does not know and that neither change nor read the data. Their
    /// operations are skipped.
    pub ignored_functions: Vec<String>,
    /// The collector for witness orders. `linearizations` sets it.
    #[serde(skip)]
    pub orders: Option<Orders>,
    /// The receiver of progress reports.
    #[serde(skip)]
    pub observer: Observer,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl Default for CheckOptions {
    fn default() -> CheckOptions {
        CheckOptions {
            real_time_writes: true,
            siblings: false,
            tombstones_collected: false,
            fault_aftermath: 2_000_000_000,
            availability: AvailabilityBounds::default(),
            data: DataOptions::default(),
            gossip: GossipBounds::default(),
            staleness_ms_max: None,
            budget: Budget::default(),
            threads: 1,
            transactions: TransactionOptions::default(),
            nil_reads: None,
            clock_error: 0,
            ignored_functions: Vec::new(),
            orders: None,
            observer: Observer::default(),
        }
    }
}

/// The required availability. Success rates are fractions of all invoked operations, from 0 to 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AvailabilityBounds {
    /// The minimum success rate in each phase without faults (`warmup`, `healed`, `final-reads`).
    pub success_share_calm_min: f64,
    /// The minimum success rate in the fault phase, or `None` for no minimum.
    pub success_share_faults_min: Option<f64>,
    /// The maximum milliseconds without a success while clients invoke operations, or `None` for no
    /// maximum.
    pub outage_ms_max: Option<u64>,
    /// The minimum number of operations in a phase. A phase with fewer is not checked.
    pub operations_min: u64,
}

impl Default for AvailabilityBounds {
    fn default() -> AvailabilityBounds {
        AvailabilityBounds {
            success_share_calm_min: 0.99,
            success_share_faults_min: None,
            outage_ms_max: None,
            operations_min: 20,
        }
    }
}

/// The options for banks, sets, semaphores and membership views.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DataOptions {
    /// The expected sum of a bank's balances. If `None`, the first read determines it.
    pub bank_total: Option<i64>,
    /// Whether balances may be negative.
    pub bank_negative_balances: bool,
    /// Whether a continuously read set must be linearizable, so that a stale read is a violation.
    pub set_linearizable: bool,
    /// Whether an element that was never added violates `set-full`. If `None`, it does except in
    /// Jepsen's formats, because Jepsen's checker examines only added elements.
    pub set_full_unexpected: Option<bool>,
    /// The number of permits of a semaphore. If `None`, the history must specify it.
    pub semaphore_permits: Option<u64>,
    /// The maximum number of peers in an active view.
    pub view_active_max: u64,
    /// The maximum number of peers in a passive view.
    pub view_passive_max: u64,
}

impl Default for DataOptions {
    fn default() -> DataOptions {
        DataOptions {
            bank_total: None,
            bank_negative_balances: false,
            set_linearizable: false,
            set_full_unexpected: None,
            semaphore_permits: None,
            view_active_max: 5,
            view_passive_max: 30,
        }
    }
}

/// Limits on broadcast overhead, as percentages of the deliveries of all nodes. A cost without a
/// limit is only counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GossipBounds {
    /// The limit on duplicate payloads received.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duplicates_percent: Option<u32>,
    /// The limit on requests for broadcasts that the tree did not deliver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grafts_percent: Option<u32>,
    /// The limit on messages without a payload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_percent: Option<u32>,
    /// The limit on neighbors evicted to make space for other peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evictions_percent: Option<u32>,
    /// The limit on incarnation increases in response to other nodes' reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incarnations_percent: Option<u32>,
    /// The limit on table entries left at the end of the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_percent: Option<u32>,
}

impl GossipBounds {
    /// Whether no limit is set.
    pub fn is_none(&self) -> bool {
        *self == GossipBounds::default()
    }
}

/// The options for transaction models.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TransactionOptions {
    /// The maximum number of steps in the search for a transaction order, which registers need at
    /// consistent view and above. The search takes about a million steps per second.
    pub search_steps_max: u64,
    /// The anomalies that the database allows by design. No level forbids them.
    pub allow: Allowed,
    /// Whether commit numbers of the history ([`hearsay_history::recording::Record::version`]) are
    /// used and checked.
    pub versions: bool,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions { search_steps_max: 2_000_000, allow: Allowed::default(), versions: true }
    }
}
