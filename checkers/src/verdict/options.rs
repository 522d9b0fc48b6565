//! What a caller may choose about the judging.

use serde::{Deserialize, Serialize};

use super::allowed_anomalies::Allowed;
use super::budget::Budget;
use super::witness::Orders;
use crate::history::recording::interpretation::NilReads;

/// Assumptions that can be switched, and bounds. The defaults fit a cluster whose nodes share one clock.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CheckOptions {
    /// Whether a write (or delete) that was finished, or seen by a read, before another one began is older than it. True
    /// for last-write-wins while the clocks of the nodes agree; with skewed clocks the later write may lose.
    pub real_time_writes: bool,
    /// Whether a write or delete replaces only what its client has seen, and leaves other values beside it: then nothing follows from
    /// which of two writes came later, but what nobody can have seen is there.
    pub siblings: bool,
    /// Whether replicas may have removed tombstones by the time the final state was looked at: then a replica without an
    /// entry equals one with a tombstone.
    pub tombstones_collected: bool,
    /// Nanoseconds after the end of a fault in which a read still counts as close to it, in the evidence.
    pub fault_aftermath: u64,
    /// What the availability checker expects.
    pub availability: AvailabilityBounds,
    /// What is expected of other data types than registers.
    pub data: DataOptions,
    /// What broadcasts may cost.
    pub gossip: GossipBounds,
    /// Longest staleness that is allowed, milliseconds; `None`: it is measured only.
    pub staleness_ms_max: Option<f64>,
    /// How much work a model may do whose work can explode; beyond it the verdict is `unknown`, with the reason.
    pub budget: Budget,
    /// Threads that may judge keys side by side, where a model judges each key by itself. Verdicts are the same to the bit.
    pub threads: u64,
    /// How transactions are judged.
    pub transactions: TransactionOptions,
    /// What an ok read of nil says; `None`: what the tool whose format the history has takes it for.
    pub nil_reads: Option<NilReads>,
    /// Nanoseconds by which the clocks of two clients may differ: an operation was before another one of another process only if
    /// it ended more than that before that one began. 0: all clients have one clock.
    #[serde(skip_serializing_if = "is_zero")]
    pub clock_error: u64,
    /// Functions that the model does not know and that neither change nor read the data. Their operations are skipped.
    pub ignored_functions: Vec<String>,
    /// Where models that order operations put the orders that they find; [`crate::linearizations`] sets it.
    #[serde(skip)]
    pub orders: Option<Orders>,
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
        }
    }
}

/// Expected availability. Shares are of all operations begun, 0 to 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AvailabilityBounds {
    /// Least share of successes in every phase without faults (`warmup`, `healed`, `final-reads`).
    pub success_share_calm_min: f64,
    /// Least share of successes in the phase with faults; `None`: not judged.
    pub success_share_faults_min: Option<f64>,
    /// Longest time without any success while operations are begun, milliseconds; `None`: not judged.
    pub outage_ms_max: Option<u64>,
    /// Fewest operations in a phase that is judged; below, nothing is said about it.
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

/// What is expected of banks, sets and views.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DataOptions {
    /// Total of all balances of a bank; `None`: that of its first read.
    pub bank_total: Option<i64>,
    /// Whether balances may be negative.
    pub bank_negative_balances: bool,
    /// Whether a set that is read all the time must be linearizable, so that a stale read breaks it.
    pub set_linearizable: bool,
    /// Whether an element that nobody added breaks `set-full`; `None`: not in Jepsen's formats, whose checker looks only at what
    /// was added, and in others.
    pub set_full_unexpected: Option<bool>,
    /// How many may hold a semaphore at once; `None`: the history has to say.
    pub semaphore_permits: Option<u64>,
    /// Most peers in an active view.
    pub view_active_max: u64,
    /// Most peers in a passive view.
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

/// What broadcasts may cost, in percent of the deliveries of all nodes; `None`: it is counted, not judged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GossipBounds {
    /// Payloads received that were known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duplicates_percent: Option<u32>,
    /// Broadcasts asked for that the tree did not bring.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grafts_percent: Option<u32>,
    /// Messages without a payload.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_percent: Option<u32>,
    /// Neighbours put out for others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evictions_percent: Option<u32>,
    /// Incarnations that members raised because of what others said of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incarnations_percent: Option<u32>,
    /// Entries in tables at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_percent: Option<u32>,
}

impl GossipBounds {
    /// Whether nothing is bounded.
    pub fn is_none(&self) -> bool {
        *self == GossipBounds::default()
    }
}

/// What a caller may choose.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TransactionOptions {
    /// Steps that the search for an order of the transactions may take, where one is needed (registers at consistent view
    /// and above): about a million a second.
    pub search_steps_max: u64,
    /// Anomalies that the database has on purpose: no level forbids them then.
    pub allow: Allowed,
    /// Whether commit numbers of the history ([`crate::history::recording::Record::version`]) are used and checked.
    pub versions: bool,
}

impl Default for TransactionOptions {
    fn default() -> TransactionOptions {
        TransactionOptions { search_steps_max: 2_000_000, allow: Allowed::default(), versions: true }
    }
}
