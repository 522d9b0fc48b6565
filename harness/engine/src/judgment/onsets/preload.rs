//! Finds the suspects for wrong preloaded keys, which no client reads before the end of a run.

use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedFault};

use super::{Located, at_end, moment};
use crate::judgment::Run;
use crate::record::{Defect, Findings};
use crate::report::Onset;
use crate::schedule::may_stop_nodes;

/// Locates the most serious defect of the keys.
pub(super) fn locate(run: &Run<'_>, plan: &Plan) -> Option<Located> {
    let (defect, findings) = run.facts.preload.as_ref()?.check.as_ref()?.findings.first_key_value()?;
    let whole_run = Onset { from: 0, ..at_end(run).onset };
    if plan.faults.is_empty() {
        return None;
    }
    if *defect == Defect::Lost {
        return locate_loss(plan, findings, whole_run);
    }
    let Some((first, last)) = findings.changes else {
        let sentence =
            "The keys went wrong at an unknown time of the run, because no client reads them before its end.";
        return Some(Located::described(whole_run, sentence.to_owned()));
    };

    // A replica has either missed the changes, or lost them in a later fault.
    let is_active = |time: u64| run.case.faults.iter().filter(move |fault| (fault.from..=fault.to).contains(&time));
    let stops_nodes = |id: &str| plan.faults.iter().any(|it| it.id == id && may_stop_nodes(plan, &it.fault));
    let later = run.case.faults.iter().filter(|fault| fault.from > last && stops_nodes(&fault.id));
    let suspects = is_active(first).chain(is_active(last)).chain(later.min_by_key(|fault| fault.from));
    let faults = Vec::from_iter(suspects.map(|fault| fault.id.clone()));
    let sentence = format!(
        "The missing changes were made from {} to {}. Only the faults at those two times and the next restart count here.",
        moment(first),
        moment(last)
    );
    Some(Located::described(Onset { faults, from: first, ..whole_run }, sentence))
}

/// Only a fault that stops a node or moves its data can lose an old key. If the keys are missing only on nodes that had to
/// copy their data, those copies are the suspects.
fn locate_loss(plan: &Plan, findings: &Findings, whole_run: Onset) -> Option<Located> {
    let refills = |planned: &PlannedFault, node: u16| {
        let joined = planned.fault.ring_change().and_then(|change| change.joining_node());
        joined == Some(NodeId(node)) || planned.fault.erased_nodes().contains(&NodeId(node))
    };
    let nodes = || findings.counts.keys().copied();
    let were_all_refilled = nodes().all(|node| plan.faults.iter().any(|planned| refills(planned, node)));
    let is_suspect = |planned: &&PlannedFault| match were_all_refilled {
        true => nodes().any(|node| refills(planned, node)),
        false => may_stop_nodes(plan, &planned.fault),
    };
    let faults = Vec::from_iter(plan.faults.iter().filter(is_suspect).map(|planned| planned.id.clone()));
    let sentence = match were_all_refilled {
        true => {
            "The keys are missing only on nodes that had to copy their data. Only the faults that caused this count here."
        }
        false => {
            "The keys were lost at an unknown time of the run. Only faults that stop a node or move data count here."
        }
    };
    (!faults.is_empty()).then(|| Located::described(Onset { faults, ..whole_run }, sentence.to_owned()))
}
