//! Decides which reads of an imported history show the final state of a key.
//!
//! A history can mark its final reads, with `:final? true` or with a function such as `final-read`.
//! Without marks, the times decide: a test waits after its last change and then reads every node.
//! A *reader* is the node that served a read, or the process if the history names no node.
//!
//! A run needs none of this, because it has a phase for its final reads.

use std::collections::BTreeMap;

use super::read_results::{is_final_read, is_read};
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::pairing::OperationFields;
use hearsay_history::summary::OperationSummary;

/// The shortest pause that counts as a wait for convergence.
const WAIT_NANOS_MIN: u64 = 1_000_000_000;

/// The explanation for a history whose final reads all failed or timed out.
pub(crate) const NONE_SUCCEEDED: &str = "No final read succeeded, and an earlier read does not show the final state.";

/// The relation of a read to the final state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finality {
    /// The read precedes the marked reads, or began in the first tenth of the wait.
    Early,
    /// The read began before the last change ended, or its reader was asked again.
    Intermediate,
    /// The read is its reader's last, but the history does not show that the test waited for it.
    Latest,
    /// The read is marked, or began in the last quarter of the wait.
    Final,
}

/// A read with any outcome.
#[derive(Clone, Copy)]
pub struct Attempt<'a> {
    /// The read.
    pub operation: &'a OperationSummary,
    /// The node that was asked, if the history names it.
    pub node: Option<&'a Text>,
    /// Whether the history marks the read as final.
    pub is_marked: bool,
}

/// The end of the changes to a key.
#[derive(Clone, Copy, Default)]
pub struct LastChange {
    /// The position of the last acknowledgment.
    pub position: Option<u32>,
    /// The last time at which a change began or was acknowledged.
    time: Option<u64>,
}

impl LastChange {
    /// Includes a change with any outcome.
    pub fn include(self, change: &OperationSummary, ended_at: Option<u64>) -> LastChange {
        LastChange {
            position: self.position.max(if change.is_ok() { change.ended } else { None }),
            time: self.time.max(change.invoked_at).max(if change.is_ok() { ended_at } else { None }),
        }
    }
}

/// Whether the history marks the operation as a final read.
pub fn is_marked<'r>(operation: &impl OperationFields<'r>) -> bool {
    let has_mark = || [operation.details(), operation.completion_details()].into_iter().flatten().any(has_final_mark);
    is_final_read(operation.f()) || (is_read(operation.f()) && has_mark())
}

/// Whether the details have a true field that marks their event as final, such as Maelstrom's `:final?`.
fn has_final_mark(details: &Datum) -> bool {
    let is_true = |word: &str| ["true", "yes", "1"].iter().any(|known| word.eq_ignore_ascii_case(known));

    let mut marks = ["final?", "final", "is_final"].into_iter().filter_map(|name| details.get(name));
    marks.any(|mark| matches!(mark, Datum::Bool(true) | Datum::Int(1)) || mark.as_name().is_some_and(is_true))
}

/// Returns the node that either record of the operation names.
pub fn node<'r>(operation: &impl OperationFields<'r>) -> Option<&'r Text> {
    operation.node()
}

/// Classifies the reads of one key, which must be in invocation order.
pub fn classify(reads: &[Attempt<'_>], last_change: LastChange) -> Vec<Finality> {
    let first_marked = reads.iter().position(|read| read.is_marked);
    let delay = |read: &Attempt<'_>| Some(read.operation.invoked_at?.saturating_sub(last_change.time?));
    let wait = reads.iter().filter_map(delay).max().filter(|wait| *wait >= WAIT_NANOS_MIN);

    let by_time = |(at, read): (usize, &Attempt<'_>)| match (first_marked, delay(read).zip(wait)) {
        _ if read.is_marked => Finality::Final,
        (Some(first), _) if at < first => Finality::Early,
        (None, Some((delay, wait))) if delay < wait / 10 => Finality::Early,
        _ if Some(read.operation.began) < last_change.position => Finality::Intermediate,
        (None, Some((delay, wait))) if delay >= wait - wait / 4 => Finality::Final,
        _ => Finality::Latest,
    };
    let mut all: Vec<Finality> = reads.iter().enumerate().map(by_time).collect();

    // For each reader that was asked later, this records whether it responded.
    let mut later: BTreeMap<(bool, Option<&Text>, Option<&Process>), bool> = BTreeMap::new();
    for (read, finality) in reads.iter().zip(&mut all).rev() {
        let process = &read.operation.process;
        let is_anonymous = read.node.is_none() && *process == Process::Unnamed;
        if matches!(finality, Finality::Early | Finality::Intermediate) || (read.is_marked && is_anonymous) {
            continue;
        }

        // Only a retry by the same process replaces a marked read.
        let reader = (read.is_marked, read.node, (read.is_marked || read.node.is_none()).then_some(process));
        if later.get(&reader).is_some_and(|responded| *responded || *finality == Finality::Latest) {
            *finality = Finality::Intermediate;
        }
        *later.entry(reader).or_default() |= read.operation.is_ok();
    }
    all
}

/// Turns `holds` into `unknown` if the key has marked reads, and no read succeeded from then on.
/// This suits a model that checks every read, whose violations stand without the final state.
pub(crate) fn require_success(operations: &[PairedOperation<'_>], verdict: Verdict) -> Verdict {
    let Some(first) = operations.iter().position(is_marked) else { return verdict };
    let succeeded = operations[first..].iter().any(|operation| is_read(operation.f()) && operation.is_ok());

    if succeeded || verdict.judgement != Judgement::Holds {
        return verdict;
    }
    verdict.unknown(Reason::NotObserved, NONE_SUCCEEDED)
}
