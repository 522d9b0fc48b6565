//! What a page is made of.

use std::collections::BTreeMap;

use hearsay_checkers::Outcome;

use hearsay_engine::report::RunReport;

/// All that a page shows. Only the report has to be there: a run that crashed has little else.
#[derive(Clone, Debug)]
pub struct Page<'a> {
    /// Verdicts, faults, phases, notes.
    pub report: &'a RunReport,
    /// What clients did, by their beginnings.
    pub operations: &'a [PageOperation],
    /// So many clients began, final readers among them. A client that got no answer goes on under its number plus this one;
    /// `None`: not known, each process is a client.
    pub slots: Option<u64>,
    /// What the nodes said of themselves, by time.
    pub samples: &'a [Sample],
    /// What `hearsay shrink` made of the plan, if somebody asked.
    pub smaller: Option<SmallerPlan>,
    /// The messages around the violation, where they are known.
    pub drawing: Option<Drawing>,
}

/// An operation as the page shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageOperation {
    /// What verdicts call it.
    pub index: u64,
    /// Number of its process.
    pub process: u64,
    /// Such as `read`.
    pub f: String,
    /// What it is about; empty: nothing that has a name.
    pub key: String,
    /// What was written, or read if it is known.
    pub value: Option<String>,
    /// Nanoseconds since the start of the run.
    pub invoked: u64,
    /// When the client had an answer or gave up, nanoseconds; `None`: the history ends before.
    pub ended: Option<u64>,
    /// How it ended.
    pub outcome: Outcome,
    /// The node that was asked.
    pub node: Option<String>,
    /// Why it failed or is unknown.
    pub error: Option<String>,
}

/// The nodes at one moment. `None`: nobody knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sample {
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// About how many keys differ between their replicas.
    pub differing: Option<u64>,
    /// How many different states the nodes hold, where each holds all keys: 1 when they are equal.
    pub states: Option<u64>,
    /// Writes that wait for a node that was away.
    pub hints: Option<u64>,
    /// Copies of keys that hold values written side by side.
    pub siblings: Option<u64>,
    /// Bytes a second that went over each link, or that each node sent where there are many, since the moment before.
    pub sent: BTreeMap<String, u64>,
}

/// The result of shrinking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SmallerPlan {
    /// As `shrink.txt` tells it.
    pub text: String,
    /// The command that runs it.
    pub replay: String,
}

/// What `hearsay trace` draws.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drawing {
    /// The picture.
    pub svg: Vec<u8>,
    /// Whether it shows the run of the [`SmallerPlan`], not the page's own.
    pub is_of_smaller: bool,
}
