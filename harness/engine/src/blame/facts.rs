//! The failures of the harness and its surroundings that an environment reports.
//!
//! A fact is stored as a [`Problem`], so that `hearsay check` reaches the same decision as the run.
//! The set of problem kinds is stable, so the beginning of the message identifies the fact.

use std::time::Duration;

use hearsay_core::NodeId;

use crate::report::{Problem, ProblemKind};

pub(super) const KILLED: &str = "Hearsay cut a shutdown short";
pub(super) const STORE_FULL: &str = "the store is full";
pub(super) const NOT_LAUNCHED: &str = "a node could not be launched";

/// An event for which the system under test is not responsible.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fact {
    /// A fault asked this node of a subject to shut down, and Hearsay killed it after this timeout.
    KilledAtStop(NodeId, Duration),
    /// The file system of the store had no space while the nodes ran. The text says where, and how
    /// to fix it.
    StoreFull(String),
    /// A node's program never ran, for example because `prepare` failed. The text names the node and
    /// the error.
    NotLaunched(String),
}

impl From<Fact> for Problem {
    fn from(fact: Fact) -> Problem {
        let (kind, message) = match fact {
            Fact::KilledAtStop(node, timeout) => (
                ProblemKind::DidNotEnd,
                format!(
                    "{KILLED}: it killed {node} after {:.1} s, which may have lost data; raise `stop_timeout` in the \
                     subject file",
                    timeout.as_secs_f64()
                ),
            ),
            Fact::StoreFull(details) => (ProblemKind::Harness, format!("{STORE_FULL}: {details}")),
            Fact::NotLaunched(details) => (ProblemKind::Harness, format!("{NOT_LAUNCHED}: {details}")),
        };
        Problem { kind, message }
    }
}
