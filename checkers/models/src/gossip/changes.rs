//! Extracts from a history the operations that may have changed the nodes' state.

use std::ops::Range;

use super::state::State;
use super::update::Item;
use crate::checker::case::Case;
use crate::cluster::final_state::final_reads_start;
use hearsay_history::event::{Function, OpIndex, Operation, Outcome, RunHistory};
use hearsay_history::recording::datum::Datum;

/// A publish, a write or a delete.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) index: OpIndex,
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
pub struct Changes {
    pub(crate) all: Vec<Change>,
    /// All operations, including the reads.
    pub(crate) history: RunHistory,
    /// The start of the final reads.
    pub(crate) final_reads: Option<u64>,
}

/// Returns the operations of a case, whichever form its history has.
fn operations(case: &Case) -> Vec<Operation> {
    let Some(recorded) = case.recording.as_ref().and_then(|recording| recording.operations().ok()) else {
        return case.history.operations.clone();
    };
    let number = |datum: &Datum| u64::try_from(datum.as_int()?).ok();
    let operations = recorded.all.iter().map(|operation| {
        let (f, datum) = match operation.f() {
            "read" => (Function::Read, operation.value()),
            "delete" => (Function::Delete, operation.argument()),
            _ => (Function::Write, operation.argument()),
        };
        let values: Vec<u64> = datum.items().unwrap_or(std::slice::from_ref(datum)).iter().filter_map(number).collect();
        // A read at a node that is not a replica has no result.
        let outcome = if f == Function::Read && datum.as_name().is_some() { Outcome::Fail } else { operation.outcome };
        let invoked = operation.invoked_at().unwrap_or(0);
        Operation {
            index: operation.index(),
            process: operation.client(),
            f,
            key: operation.key().and_then(Datum::as_name).unwrap_or_default().to_owned(),
            value: values.iter().max().copied(),
            invoked,
            completed: (outcome != Outcome::Info).then(|| operation.ended_at().unwrap_or(invoked)),
            outcome,
            node: operation.invocation.node.as_ref().map(ToString::to_string),
            error: None,
            siblings: if values.len() > 1 { values.into() } else { Box::default() },
        }
    });
    operations.collect()
}

impl Changes {
    /// Collects the changes of a case.
    pub fn of(case: &Case) -> Changes {
        Changes::converter(case, RunHistory { operations: operations(case), ..RunHistory::default() })
    }

    /// Works like [`Changes::of`]. A value of a period may have been lost with its only replica, even if a client has
    /// read it, unless the polls have seen it on a member.
    pub fn with_losses(case: &Case, period: Range<u64>, state: &State) -> Changes {
        let mut history = RunHistory { operations: operations(case), ..RunHistory::default() };
        let overlaps = |it: &&mut Operation| it.invoked < period.end && it.acknowledged() >= Some(period.start);
        for operation in history.operations.iter_mut().filter(overlaps) {
            let item = operation.value.map(|value| Item::Value(operation.key.clone(), value));
            if item.is_none_or(|item| state.members().all(|(_, known)| !known.first_seen.contains_key(&item))) {
                operation.outcome = Outcome::Info;
                operation.completed = None;
            }
        }
        Changes::converter(case, history)
    }

    fn converter(case: &Case, history: RunHistory) -> Changes {
        let changes = history.operations.iter().filter(|operation| !operation.f.is_read()).map(|operation| Change {
            index: operation.index,
            value: operation.value,
            node: operation.node.clone().unwrap_or_default(),
            invoked: operation.invoked,
            ended: operation.completed.unwrap_or(operation.invoked),
            outcome: operation.outcome,
        });
        Changes { all: changes.collect(), history, final_reads: final_reads_start(case) }
    }

    /// Returns the time at which the last change that may have taken effect ended.
    pub(crate) fn end(&self) -> u64 {
        self.all.iter().filter(|change| change.outcome != Outcome::Fail).map(|change| change.ended).max().unwrap_or(0)
    }
}
