//! Finds that no write has succeeded since the faults. A refusal is a valid answer to an operation with a condition, but
//! a cluster that gives no other answer has not shown its recovery.

use hearsay_checkers::Kind;
use hearsay_workloads::DataType;

use super::{Damage, Doubt, Examination, outages};
use crate::record::{is_write, seconds};

/// The number of writes that must fail after the last fault.
const FAILURES_MIN: usize = 10;

pub(super) fn examine<'a>(examination: &Examination<'_, 'a>) -> Option<Damage<'a>> {
    let Examination { run, plan, .. } = *examination;
    let first_fault = run.case.faults.iter().map(|fault| fault.from).min()?;
    if !plan.runs_workload() {
        return None;
    }
    let fault = run.case.faults.iter().max_by_key(|fault| fault.to)?;
    let mut writes = run.workload_spans();
    writes.retain(|span| is_write(plan, span));
    let last_success = writes.iter().filter(|span| span.is_ok()).map(|span| span.time.end).max()?;
    writes.retain(|span| span.time.start > fault.to);

    // A paced plan waits for a write after each fault. But a lock whose release was lost refuses every acquire.
    let is_awaited = plan.is_paced() && plan.workload.data_type() != Some(DataType::Lock);
    let has_stopped = last_success < if is_awaited { fault.to } else { first_fault };
    (has_stopped && writes.len() >= FAILURES_MIN).then(|| Damage {
        fault,
        kind: Kind::NoService,
        clause: format!("no write had succeeded since {}", seconds(last_success)),
        error: outages::most_frequent_error(writes.iter().copied()),
        operation: Some(writes[0].index),
        since: fault.to,
        until: writes[writes.len() - 1].time.end,
        differed_at: None,
        doubt: Some(Doubt::Refusals),
    })
}
