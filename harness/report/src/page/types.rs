//! The input of the HTML page.

use std::collections::BTreeMap;

use hearsay_checkers::Outcome;

use hearsay_engine::{ResourceSample, RunReport};

/// The content of a page. Only the report is required, because a crashed run may have little else.
#[derive(Clone, Debug)]
pub struct Page<'a> {
    /// Verdicts, faults, phases, notes.
    pub report: &'a RunReport,
    /// The operations, sorted by invocation time.
    pub operations: &'a [PageOperation],
    /// The number of clients, including final readers. After an indeterminate operation, a client
    /// continues with its process number increased by this value. With `None`, each process is a
    /// client.
    pub slots: Option<u64>,
    /// The nodes' metrics, sorted by time.
    pub samples: &'a [Sample],
    /// The resource usage of the nodes, sorted by time.
    pub resources: &'a [ResourceSample],
    /// The polled states around the violations.
    pub states: &'a [super::states::PolledStates<'a>],
    /// The result of `hearsay shrink`, if it was run.
    pub smaller: Option<SmallerPlan>,
    /// The diagram of the messages around the violation, if there is one.
    pub drawing: Option<Drawing>,
}

/// An operation as the page shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageOperation {
    /// The index by which verdicts name the operation.
    pub index: u64,
    /// Number of its process.
    pub process: u64,
    /// The function, such as `read`.
    pub f: String,
    /// The key, or empty if there is none.
    pub key: String,
    /// The value written or read, if known.
    pub value: Option<String>,
    /// The invocation time, in nanoseconds since the start of the run.
    pub invoked: u64,
    /// The time of the response or timeout, in nanoseconds. `None` if the history ends first.
    pub ended: Option<u64>,
    /// The outcome.
    pub outcome: Outcome,
    /// The node that received the request.
    pub node: Option<String>,
    /// The error of a failed or indeterminate operation.
    pub error: Option<String>,
}

/// The nodes' metrics at one time. `None` means that a metric is unavailable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// The estimated number of keys whose replicas differ.
    pub differing: Option<u64>,
    /// The number of distinct node states, if every node holds all keys. It is 1 when all are
    /// equal.
    pub states: Option<u64>,
    /// The number of hints that await delivery.
    pub hints: Option<u64>,
    /// The number of key replicas that have siblings.
    pub siblings: Option<u64>,
    /// Bytes per second since the previous sample, per link, or per node in a large cluster.
    pub sent: BTreeMap<String, u64>,
}

/// The result of shrinking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SmallerPlan {
    /// The content of `shrink.txt`.
    pub text: String,
    /// The command that runs the shrunk plan.
    pub replay: String,
}

/// A sequence diagram from `hearsay trace`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drawing {
    /// The SVG document.
    pub svg: Vec<u8>,
    /// Whether it shows the run of the [`SmallerPlan`], not the page's own.
    pub is_of_smaller: bool,
}
