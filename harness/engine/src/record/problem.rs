//! The problems of a run other than the verdicts of its models.

use serde::{Deserialize, Serialize};

use crate::exit::Outcome;

/// A problem other than a verdict that prevents the outcome `as expected`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The machine-readable kind.
    pub kind: ProblemKind,
    /// The description for the user.
    pub message: String,
    /// The time at which the problem arose, in nanoseconds since the start of the run. A problem of the entire run has
    /// none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
    /// The ID of the fault that the problem concerns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
}

impl Problem {
    /// Creates a problem of the entire run.
    pub fn new(kind: ProblemKind, message: impl Into<String>) -> Problem {
        Problem { kind, message: message.into(), time: None, fault: None }
    }

    /// Sets the time at which the problem arose.
    #[must_use]
    pub fn at(self, time: u64) -> Problem {
        Problem { time: Some(time), ..self }
    }

    /// Sets the fault that the problem concerns.
    #[must_use]
    pub fn of_fault(self, id: &str) -> Problem {
        Problem { fault: Some(id.to_owned()), ..self }
    }

    /// Returns whether the problem is known to have arisen at or after the time of a `cause`.
    pub(crate) fn follows(&self, cause: Option<u64>) -> bool {
        self.time.zip(cause).is_some_and(|(time, cause)| time >= cause)
    }
}

/// Kinds of problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    /// There is no evidence that a planned fault took effect.
    FaultDidNotBite,
    /// The recovery from a fault could not be verified.
    HealNotProven,
    /// A node exited unexpectedly.
    NodeDied,
    /// The cluster did not become ready in time, or could not be queried.
    Cluster,
    /// Required coverage probes were not hit.
    MarksNotHit,
    /// No operation ever succeeded.
    NothingRan,
    /// The harness failed.
    Harness,
    /// The harness was terminated before it could check the run.
    DidNotEnd,
    /// Every operation of one kind failed or was indeterminate.
    OperationNeverSucceeded,
    /// A Maelstrom node printed an invalid message, or did not reply as its protocol requires.
    ProtocolError,
    /// A sidecar process of a node exited with an error.
    SidecarFailed,
    /// The harness could not execute a node's `sync` or `syncfs` calls, which may explain a failure.
    SyncNotHonored,
}

impl ProblemKind {
    /// Returns the outcome that this kind of problem implies.
    pub fn outcome(self) -> Outcome {
        match self {
            ProblemKind::NodeDied => Outcome::Violation,
            ProblemKind::NothingRan => Outcome::NothingRan,
            ProblemKind::Cluster | ProblemKind::Harness => Outcome::HarnessFailed,
            _ => Outcome::Unknown,
        }
    }
}
