//! Extracts from a history the operations that may have changed the nodes' state.

use crate::checker::case::Case;
use crate::history::event::{OpIndex, Outcome};
use crate::history::recording::datum::Datum;

/// A publish, a write or a delete.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) index: OpIndex,
    pub(crate) key: String,
    /// The message or the written value, or `None` for a delete.
    pub(crate) value: Option<u64>,
    /// The name of the node that received the request.
    pub(crate) node: String,
    pub(crate) invoked: u64,
    /// The time of the response, or of the invocation if the operation is indeterminate.
    pub(crate) ended: u64,
    pub(crate) outcome: Outcome,
}

/// The changes of a history, in the order of their invocations.
#[derive(Debug, Default)]
pub struct Changes(pub(crate) Vec<Change>);

impl Changes {
    /// Collects the changes of a case, whichever form its history has.
    pub fn of(case: &Case) -> Changes {
        let Some(recorded) = case.recording.as_ref().and_then(|recording| recording.operations().ok()) else {
            let changes = case.history.operations.iter().filter(|operation| !operation.f.is_read());
            let changes = changes.map(|operation| Change {
                index: operation.index,
                key: operation.key.clone(),
                value: operation.value,
                node: operation.node.clone().unwrap_or_default(),
                invoked: operation.invoked,
                ended: operation.completed.unwrap_or(operation.invoked),
                outcome: operation.outcome,
            });
            return Changes(changes.collect());
        };
        let changes = recorded.all.iter().filter(|operation| operation.f() != "read").map(|operation| Change {
            index: operation.index(),
            key: operation.key().and_then(Datum::as_name).unwrap_or_default().to_owned(),
            value: operation.argument().as_int().and_then(|value| u64::try_from(value).ok()),
            node: operation.invocation.node.as_ref().map(ToString::to_string).unwrap_or_default(),
            invoked: operation.invoked_at().unwrap_or(0),
            ended: operation.ended_at().or(operation.invoked_at()).unwrap_or(0),
            outcome: operation.outcome,
        });
        Changes(changes.collect())
    }

    /// Returns the time at which the last change that may have taken effect ended.
    pub(crate) fn end(&self) -> u64 {
        self.0.iter().filter(|change| change.outcome != Outcome::Fail).map(|change| change.ended).max().unwrap_or(0)
    }
}
