//! The input of a checker: a history, and the observations that were made around it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::history::event::{History, Operation, ProcessId};
use crate::history::recording::Recording;
use crate::history::recording::pairing::Operations;
use crate::history::registers::{Clock, OPEN, Registers, SESSION_PROCESS_BASE, TEXT_VALUES};
use crate::history::transactions::TransactionHistory;
use crate::util::text::capitalized;
use crate::verdict::Verdict;
use crate::verdict::reason::{Inconclusive, Reason};

/// The input of a check: the history, and observations of the cluster that produced it.
#[derive(Clone, Debug, Default)]
pub struct Case {
    /// The operations that clients performed.
    pub history: History,
    /// The final contents of every node, if they were read.
    pub final_state: Option<FinalState>,
    /// The phases of the run, in order. Empty for imported histories.
    pub phases: Vec<Phase>,
    /// The intervals in which faults were active.
    pub faults: Vec<FaultWindow>,
    /// The transactions, for a history of transactions.
    pub transactions: Option<TransactionHistory>,
    /// The records with arbitrary values, which models of data types other than registers use.
    pub recording: Option<Recording>,
    /// The register operations in compact form. If set, they take precedence over the other forms.
    pub registers: Option<Registers>,
}

/// The reason why a case has no operations that a register model can check.
#[derive(Clone, Debug)]
pub(crate) struct NoRegisters(pub(crate) Inconclusive);

impl NoRegisters {
    fn not_applicable(message: impl Into<String>) -> NoRegisters {
        NoRegisters(Inconclusive::new(Reason::NotApplicable, message))
    }

    fn collections() -> NoRegisters {
        NoRegisters::not_applicable("The history has set or counter operations, not register operations.")
    }

    pub(crate) fn verdict(&self, checker: &str) -> Verdict {
        Verdict::new(checker).inconclusive(self.0.clone())
    }
}

impl Case {
    /// Whether the history comes from a run instead of an imported file.
    pub(crate) fn is_run(&self) -> bool {
        !self.phases.is_empty()
    }

    /// Pairs the records of the recording into operations.
    pub(crate) fn recorded_operations(&self) -> Result<Operations<'_>, Inconclusive> {
        let Some(recording) = &self.recording else {
            let message = "This model needs a history of general operations and values, and the input has none.";
            return Err(Inconclusive::new(Reason::NotApplicable, message));
        };
        recording.operations().map_err(|error| {
            let problem = capitalized(&error.to_string());
            Inconclusive::new(Reason::Malformed, format!("{problem}, so the history cannot be checked."))
        })
    }

    /// Returns the register operations from the first form that is present: the compact form, the
    /// history, or the recording.
    pub(crate) fn registers(&self) -> Result<Cow<'_, Registers>, NoRegisters> {
        match (&self.registers, &self.recording) {
            (Some(registers), _) => Ok(Cow::Borrowed(registers)),
            _ if self.history.has_collections => Err(NoRegisters::collections()),
            (None, Some(recording)) if self.history.operations.is_empty() => {
                let registers = Registers::from_recording(recording);
                registers.map(Cow::Owned).map_err(|reason| {
                    NoRegisters::not_applicable(format!(
                        "The history does not consist of register operations: {reason}."
                    ))
                })
            }
            (None, _) => Ok(Cow::Owned(Registers::from_history(&self.history))),
        }
    }

    /// Returns the history with named keys. If the case has none, builds it from the registers.
    pub(crate) fn named_history(&self) -> Result<Cow<'_, History>, NoRegisters> {
        if self.history.has_collections {
            return Err(NoRegisters::collections());
        }
        if !self.history.operations.is_empty() || (self.recording.is_none() && self.registers.is_none()) {
            return Ok(Cow::Borrowed(&self.history));
        }
        self.registers()?.named().map(Cow::Owned).map_err(NoRegisters)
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

/// The nanoseconds that one position of a recording represents in a [`History`]. The scale lets a
/// position be recovered from the time that an explanation prints.
const NANOS_PER_POSITION: u64 = 1_000_000;

impl Registers {
    /// Converts the operations to a history, and maps text values to numbers starting at [`TEXT_VALUES`].
    pub(crate) fn named(&self) -> Result<History, Inconclusive> {
        let first_value = if self.values.is_some() { TEXT_VALUES } else { 0 };
        if self.clock == Clock::Nothing {
            return Err(Inconclusive::new(
                Reason::NoRealTime,
                "The history has no real-time order, which this model requires.",
            ));
        }

        // A process that continues after an indeterminate operation starts a new session.
        let unit = if self.clock == Clock::Positions { NANOS_PER_POSITION } else { 1 };
        let mut process_of = vec![None; self.sessions as usize];
        let mut used_processes = BTreeSet::new();
        let operations = self.ops.iter().map(|op| {
            let process = *process_of[op.session as usize].get_or_insert_with(|| {
                if used_processes.insert(op.process) {
                    op.process
                } else {
                    ProcessId(SESSION_PROCESS_BASE + u64::from(op.session))
                }
            });
            Operation {
                index: op.index,
                process,
                f: op.f,
                key: self.key_of(op).to_owned(),
                value: op.value().map(|value| first_value + value),
                invoked: op.invoked * unit,
                completed: (op.completed != OPEN).then(|| op.completed * unit),
                outcome: op.outcome,
                node: None,
                siblings: Box::default(),
                error: None,
            }
        });
        let operations = operations.collect();
        Ok(History { operations, has_collections: false, notes: self.notes.clone() })
    }
}
