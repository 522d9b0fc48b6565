//! Compares the final reads of a run with its acknowledged writes.
//!
//! Most isolation levels allow a read of any old state, and a bank that forgets a transfer keeps its
//! total. These models therefore hold for a system that loses every commit. A run repeats its final
//! reads until the data appears or a deadline passes, so only the last successful final read of each
//! key at each node counts.

mod balances;
mod streams;
mod transactions;

use crate::checker::case::Case;
use crate::checker::per_key::operation_label;
use crate::verdict::kind::Kind;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::OpIndex;
use hearsay_history::operation::PairedOperation;

/// The name of the phase in which a run makes its final reads.
const FINAL_READS: &str = "final-reads";

/// The disagreement between the final reads of one key and its acknowledged writes.
struct Loss {
    kind: Kind,
    /// The number of violations on the key.
    count: u64,
    /// Whether some node has the data, so that the others could still receive it.
    is_recoverable: bool,
    explanation: Vec<String>,
    operations: Vec<OpIndex>,
}

/// The kinds of violation that [`lost_writes`] reports.
pub const LOSS_KINDS: [Kind; 2] = [Kind::Lost, Kind::WrongBalance];

/// Returns a violated verdict if the final reads of a run lack acknowledged transactions, log messages
/// or watched writes (kind `lost`), or transfers (kind `wrong-balance`). The violation is one of
/// liveness if some node still has the data.
///
/// `None` is not a pass. It is also the result if the case has no phase `final-reads`, or if no final
/// read of a key succeeded.
///
/// ```
/// let run = "{:process 0, :time 1, :type :invoke, :f :txn, :value [[:append 1 7]]}
/// {:process 0, :time 2, :type :ok, :f :txn, :value [[:append 1 7]]}
/// {:process 1, :time 5000000, :type :invoke, :f :txn, :value [[:r 1 nil]]}
/// {:process 1, :time 6000000, :type :ok, :f :txn, :value [[:r 1 []]]}
/// phase final-reads [5..9]";
/// let verdict = hearsay_checkers::lost_writes(&hearsay_checkers::dsl::case(run).unwrap()).unwrap();
/// assert_eq!(verdict.kinds[0].kind, "lost");
/// ```
pub fn lost_writes(case: &Case) -> Option<Verdict> {
    let from = case.phases.iter().find(|phase| phase.name == FINAL_READS)?.from;
    let history = case.to_history();
    let operations: Vec<_> = history.operations().collect();
    let final_reads: Vec<_> =
        operations.iter().filter(|operation| operation.is_ok() && operation.invoked_at() >= Some(from)).collect();

    let mut losses = transactions::find_losses(&operations, &final_reads);
    losses.extend(balances::find_losses(&operations, &final_reads));
    losses.extend(streams::find_lost_messages(&operations, from));
    losses.extend(streams::find_lost_events(&operations, &final_reads));
    losses.sort_by_key(|loss| loss.is_recoverable);
    let first = losses.first()?;

    let mut verdict = Verdict::new("lost-writes");
    verdict.judgement = Judgement::Violated;
    verdict.liveness = first.is_recoverable;
    verdict.explanation.clone_from(&first.explanation);
    verdict.operations.clone_from(&first.operations);
    for loss in &losses {
        verdict.found(loss.kind, loss.count);
        verdict.violations += loss.count;
    }

    if first.is_recoverable {
        verdict.explanation.push("Another node has the data, so the nodes did not converge.".to_owned());
    }
    if losses.len() > 1 {
        verdict.explanation.push(format!("The final reads of {} keys are wrong.", losses.len()));
    }
    Some(verdict)
}

/// Returns whether the final polls of a run reached the end of the logs at one or more nodes.
pub fn has_complete_final_polls(case: &Case) -> bool {
    let Some(phase) = case.phases.iter().find(|phase| phase.name == FINAL_READS) else { return false };
    let history = case.to_history();
    !streams::complete_polls(&history.operations().collect::<Vec<_>>(), phase.from).is_empty()
}

/// Formats a read as `final read at n1 by process 3 (op 912)`.
fn final_read_label(read: &PairedOperation<'_>) -> String {
    let node = read.invocation().node().map_or_else(String::new, |node| format!(" at {node}"));
    format!("final read{node} by {}", operation_label(read))
}

/// Whether a write was acknowledged before a read began.
fn is_acknowledged_before(write: &PairedOperation<'_>, read: &PairedOperation<'_>) -> bool {
    write.is_ok() && write.ended.is_some_and(|ended| ended < read.began)
}
