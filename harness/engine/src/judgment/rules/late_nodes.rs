//! Exempts Hearsay's restarted and new nodes from the broadcasts that their protocol cannot resend.
//!
//! A node keeps its deliveries in memory. Only the periodic exchange sends it the earlier messages,
//! so a cluster without that exchange does not promise them.

use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_checkers::{Case, CheckOptions, EventType, Judgement, Verdict, judge};
use hearsay_plan::Plan;
use hearsay_workloads::DataKind;

use crate::judgment::Run;

const CHECKER: &str = "broadcast";
const ASSUMPTION: &str = "The periodic exchange is off, so a restarted or new node must deliver only the messages \
    that were published at least `converge_within` after its fault ended.";

/// Repeats a violated `broadcast` check with the times at which the late nodes must have joined.
pub(super) fn exempt_late_nodes(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let plan = run.plan?;
    if verdict.checker != CHECKER || verdict.judgement != Judgement::Violated {
        return None;
    }
    let lacks_exchange = plan.cluster.dissemination.as_ref().is_some_and(|layer| layer.exchange.interval_ms == 0);
    if !plan.abilities().has_known_protocol || plan.workload.kind() != DataKind::Broadcast || !lacks_exchange {
        return None;
    }

    let mut repeated = judge(&with_joins(plan, run.case)?, &[CHECKER], &CheckOptions::default()).ok()?.pop()?;
    repeated.assumptions.push(ASSUMPTION.to_owned());
    Some(repeated)
}

/// Adds a `joined` record for each fault that started a node. Returns `None` if no fault did.
fn with_joins(plan: &Plan, case: &Case) -> Option<Case> {
    let mut recording = case.recording.clone()?;
    let length = recording.records.len();

    for window in &case.faults {
        let fault = &plan.faults.iter().find(|planned| planned.id == window.id)?.fault;
        let restarted = if fault.restarts() { fault.processes() } else { Vec::new() };
        let started = restarted.into_iter().chain(fault.ring_change().and_then(|change| change.joining_node()));
        let names: Vec<Datum> = started.map(|node| Datum::text(&node.to_string())).collect();
        if !names.is_empty() {
            let record = Record::new(EventType::Info, Process::Named("nemesis".into()), "joined", Datum::List(names));
            let time = Some(window.to + plan.phases.converge_within_ms * 1_000_000);
            recording.records.push(Record { time, ..record });
        }
    }

    recording.records.sort_by_key(|record| record.time);
    (recording.records.len() > length).then(|| Case { recording: Some(recording), ..Case::default() })
}
