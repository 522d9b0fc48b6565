//! The released test for writes that have stopped. Runs use the model `recovery` instead.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_checkers::Case;
use hearsay_plan::internal::Plan;
use hearsay_workloads::DataType;

use crate::record::{ProblemKind, Span, is_write, seconds, spans};
use crate::report::Problem;

/// The number of failures from which the cluster, or one node, counts as stalled.
const FAILURES_MIN: u64 = 10;
const REFUSALS_MIN: usize = 4;
/// A node that refuses writes for this long is not merely rejoining its cluster.
const STUCK_NS: u64 = 10_000_000_000;
/// The writes that have no condition.
const UNCONDITIONAL: [&str; 9] = ["txn", "write", "add", "append", "w", "transfer", "enqueue", "send", "generate"];

/// If the cluster or one node stopped accepting writes for good, returns the time of its last
/// successful write in nanoseconds, and the problem that reports it.
#[inline]
pub fn stalled_writes(plan: &hearsay_plan::v2::Plan, case: &Case) -> Option<(u64, Problem)> {
    let plan = &Plan::from(plan);
    let operations = spans(case);
    let writes = Vec::from_iter(operations.iter().filter(|span| is_write(plan, span)));
    let (last_success, message) = stalled_cluster(plan, case, &writes).or_else(|| stuck_node(case, &writes))?;
    Some((last_success, Problem { kind: ProblemKind::OperationNeverSucceeded, message }))
}

/// Finds that writes succeeded only before the first fault, although many came after the last.
/// A paced plan waits for writes after its last fault, so one of those must succeed.
fn stalled_cluster(plan: &Plan, case: &Case, writes: &[&Span<'_>]) -> Option<(u64, String)> {
    let first = case.faults.iter().map(|fault| fault.from).min()?;
    let last = case.faults.iter().map(|fault| fault.to).max()?;
    let last_success = writes.iter().filter(|span| span.is_ok()).map(|span| span.time.end).max()?;
    let failures = writes.iter().filter(|span| span.time.start > last).count() as u64;

    // A lock whose release was lost refuses every acquire.
    let is_awaited = plan.is_paced() && plan.workload.data_type() != Some(DataType::Lock);
    let (limit, moment) = if is_awaited { (last, "the last fault ended") } else { (first, "the first fault") };
    let time = seconds(last_success);
    let message = format!("no write succeeded after {time}, which is before {moment}; the history has their errors");
    (last_success < limit && failures >= FAILURES_MIN).then_some((last_success, message))
}

/// Finds a node that stopped accepting writes for good, although every node accepted them before the
/// first fault. Reads verify a recovery, so they do not reveal such a node.
fn stuck_node(case: &Case, writes: &[&Span<'_>]) -> Option<(u64, String)> {
    let first = case.faults.iter().map(|fault| fault.from).min()?;
    let healed = case.phases.iter().find(|phase| phase.name == "healed")?;
    let plain = Vec::from_iter(writes.iter().copied().filter(|span| UNCONDITIONAL.contains(&span.f)));
    let (node, last_success) = find_stuck_node(&plain, first..healed.from)?;
    let time = seconds(last_success);
    let message = format!(
        "no write through {node} succeeded after {time}, although other nodes accepted writes; the history has the errors"
    );
    Some((last_success, message))
}

/// Returns a node that still refuses writes after the period of the `faults`, with the time of its last success.
fn find_stuck_node<'a>(writes: &[&Span<'a>], faults: Range<u64>) -> Option<(&'a str, u64)> {
    let mut nodes: BTreeMap<&str, Vec<&Span<'_>>> = BTreeMap::new();
    for span in writes {
        nodes.entry(span.node?).or_default().push(span);
    }

    // If only some nodes accept writes, another node may have taken over.
    let accepted_early = |spans: &Vec<&Span<'_>>| spans.iter().any(|span| span.is_ok() && span.time.end < faults.start);
    if !nodes.values().all(accepted_early) || !writes.iter().any(|span| span.is_ok() && span.time.start >= faults.end) {
        return None;
    }

    nodes.into_iter().find_map(|(node, spans)| {
        let last_success = spans.iter().filter(|span| span.is_ok()).map(|span| span.time.end).max()?;
        let refusals = spans.iter().filter(|span| span.time.start >= faults.end.max(last_success + STUCK_NS));
        (refusals.count() >= REFUSALS_MIN).then_some((node, last_success))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(time: u64, node: &str, is_ok: bool) -> Span<'_> {
        let outcome = if is_ok { hearsay_checkers::Outcome::Ok } else { hearsay_checkers::Outcome::Fail };
        let index = hearsay_checkers::OpIndex(0);
        Span {
            index,
            f: "write",
            key: None,
            time: time..time,
            node: Some(node),
            process: None,
            outcome,
            error: None,
            steps: &[],
        }
    }

    #[test]
    fn a_node_is_stuck_only_if_it_alone_refuses_writes_for_a_long_time() {
        const STEP_NS: u64 = STUCK_NS / 100;
        let stuck = |succeeds: fn(u64, &str) -> bool| {
            let span = |step: u64| {
                let node = ["n1", "n2"][step as usize % 2];
                write(step * STEP_NS, node, succeeds(step, node))
            };
            find_stuck_node(&Vec::from_iter(&Vec::from_iter((0..300).map(span))), 10 * STEP_NS..280 * STEP_NS)
                .map(|(node, _)| node)
        };

        assert_eq!(stuck(|step, node| step < 50 || node == "n1"), Some("n2"));
        assert_eq!(stuck(|step, node| step < 250 || node == "n1"), None, "n2 may still be rejoining");
        assert_eq!(stuck(|step, node| !(50..295).contains(&step) || node == "n1"), None, "n2 recovered");
        assert_eq!(stuck(|step, node| (step < 50) == (node == "n1")), None, "the leader changed");
    }
}
