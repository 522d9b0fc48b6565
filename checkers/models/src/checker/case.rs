//! The input of a checker: a history, and the observations that were made around it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use hearsay_history::History;
use hearsay_history::event::RunHistory;
use hearsay_history::recording::Recording;
use hearsay_history::transactions::TransactionHistory;

/// The input of a check: a source of the history, and observations of the cluster that produced it.
#[derive(Clone, Debug, Default)]
pub struct Case {
    /// The log of a run. It has only numbers, so a run of another data type also needs `recording`.
    pub history: RunHistory,
    /// The final contents of every node, if they were read.
    pub final_state: Option<FinalState>,
    /// The phases of the run, in order. Empty for imported histories.
    pub phases: Vec<Phase>,
    /// The intervals in which faults were active.
    pub faults: Vec<FaultWindow>,
    /// Transactions that were read without their events.
    pub transactions: Option<TransactionHistory>,
    /// The records of an imported file, with arbitrary values.
    pub recording: Option<Recording>,
    /// A history that was built while its file was read.
    pub streamed: Option<History<'static>>,
}

impl Case {
    /// Whether the history comes from a run instead of an imported file.
    pub(crate) fn is_run(&self) -> bool {
        !self.phases.is_empty()
    }

    /// Returns the history with all of its values.
    pub(crate) fn to_history(&self) -> Cow<'_, History<'_>> {
        match (&self.streamed, &self.transactions, &self.recording) {
            (Some(history), ..) => Cow::Borrowed(history),
            (None, Some(transactions), _) => Cow::Owned(History::of_transactions(transactions)),
            (None, None, Some(recording)) => Cow::Owned(History::of(recording)),
            (None, None, None) => Cow::Owned(History::of_run(&self.history)),
        }
    }

    /// Returns the history for the register models. The log of a run takes precedence, because its
    /// times can be compared with those of the faults.
    pub(crate) fn to_register_history(&self) -> Cow<'_, History<'_>> {
        if self.history.operations.is_empty() { self.to_history() } else { Cow::Owned(History::of_run(&self.history)) }
    }
}

/// A phase of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phase {
    /// The name: `warmup`, `faults`, `healed` or `final-reads`.
    pub name: String,
    /// The start, in nanoseconds since the start of the run.
    pub from: u64,
    /// The end, in nanoseconds since the start of the run.
    pub to: u64,
}

/// The interval in which a fault was active.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultWindow {
    /// The fault's identifier, such as `f3`.
    pub id: String,
    /// The fault's description, such as `partition halves`.
    pub name: String,
    /// The start, in nanoseconds since the start of the run.
    pub from: u64,
    /// The end, in nanoseconds since the start of the run.
    pub to: u64,
}

/// The contents of every node after all faults were healed and the workload stopped.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FinalState {
    /// The number of replicas that each key must have.
    pub replication: u64,
    /// The nanoseconds from the end of the workload until all replicas were observed to be equal,
    /// or `None` if that did not happen before the deadline.
    pub converged_after: Option<u64>,
    /// The maximum time to wait for convergence, in nanoseconds.
    pub deadline: u64,
    /// Every entry of every node.
    pub entries: Vec<FinalEntry>,
    /// The nodes that could not be read, each with the reason.
    pub unreachable: Vec<String>,
    /// The final status of every node. Empty if it was not collected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<FinalNode>,
}

/// The status that a node reported at the end of a run. Counters cover only its last process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FinalNode {
    /// The node's name, such as `n3`.
    pub node: String,
    /// The number of hints that the node still stores for other nodes, if it reported that.
    pub hints_pending: Option<u64>,
    /// The total number of hints that the node has stored for other nodes.
    pub hints_kept: Option<u64>,
    /// The node's dot log, if it has one.
    pub dot_log: Option<DotLog>,
    /// The result of the second of two consecutive anti-entropy exchanges, or `None` if the
    /// exchange did not run or did not finish.
    pub second_exchange: Option<SecondExchange>,
    /// The node's broadcast counters, if the cluster uses broadcasts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gossip: Option<Gossip>,
}

/// A node's broadcast counters since its process started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Gossip {
    /// Broadcasts delivered, including the node's own.
    pub delivered: u64,
    /// Payloads received that the node already had.
    pub duplicates: u64,
    /// Broadcasts that the node requested because the tree did not deliver them.
    pub grafts: u64,
    /// Messages sent without a payload.
    pub control: u64,
    /// Neighbors evicted to make space for other peers.
    pub evictions: u64,
    /// The number of times the node raised its incarnation in response to other nodes' reports
    /// about it.
    pub incarnations: u64,
    /// Entries left in the node's tables, not counting its views and its broadcast archive.
    pub left: u64,
    /// Whether the node's tables contradict each other.
    pub flawed: bool,
}

/// The size of a node's dot log. A dot identifies one write, and the log holds the dots that other
/// replicas may lack.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DotLog {
    /// The number of dots in the log.
    pub dots: u64,
    /// The maximum number of dots that the log may hold.
    pub limit: u64,
    /// The number of dots that the node's process created or received.
    pub seen: u64,
    /// Dots dropped because the log was full.
    pub dropped: u64,
}

/// The result of the second of two consecutive anti-entropy exchanges with all neighbors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondExchange {
    /// The number of neighbors that took part.
    pub peers: u64,
    /// The number of neighbors with which the exchange did not finish.
    pub left_out: u64,
    /// Ranges compared.
    pub ranges_compared: u64,
    /// Ranges that differed.
    pub ranges_differing: u64,
    /// Keys sent and received.
    pub keys_moved: u64,
}

/// The value that one node stored under one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalEntry {
    /// The node's name, such as `n3`.
    pub node: String,
    /// The key.
    pub key: String,
    /// The value, or `None` for a tombstone.
    pub value: Option<u64>,
    /// The timestamp that the node reports. It is used only in explanations.
    pub stamp: u64,
    /// The stored content, if it is not a number. In that case `value` is a digest of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
}
