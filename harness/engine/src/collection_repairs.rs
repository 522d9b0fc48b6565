//! Counts the sets and counters that show that a subject repairs its replicas by itself.
//!
//! No run polls the replicas of a collection, so only the final reads show a repair. A key counts if its
//! last operation was an acknowledged add during a partition, and no node started afterward. If one did,
//! the key shows only that the nodes *catch up* when they start.

use hearsay_checkers::{Case, FaultWindow, Judgement, Reason, Verdict};
use hearsay_plan::internal::{Fault, Plan, separates_nodes};
use hearsay_support::internal::SortedMap;
use hearsay_workloads::internal::{Setting, WorkloadSpec};

use crate::ending::final_reads;
use crate::units::NS_PER_MS;

/// The time after an add in which its replication may be in flight.
const REPLICATION_LAG: u64 = 200 * NS_PER_MS;

/// Adds the counts to a pass of `eventual`. The pass is withdrawn if the run was planned to show a repair
/// after a partition, and shows none.
pub(crate) fn require_repairs(plan: &Plan, case: &Case, verdict: &mut Verdict) {
    let is_collection = matches!(plan.workload, WorkloadSpec::Set(_) | WorkloadSpec::Counter(_));
    if verdict.checker != "eventual"
        || verdict.judgement != Judgement::Holds
        || !is_collection
        || case.faults.is_empty()
    {
        return;
    }
    let Some(operations) = case.recording.as_ref().and_then(|recording| recording.operations().ok()) else { return };

    let faults: SortedMap<&String, &Fault> = plan.faults.iter().map(|planned| (&planned.id, &planned.fault)).collect();
    let windows = |selects: fn(&Fault) -> bool| {
        Vec::from_iter(case.faults.iter().filter(|window| faults.get(&window.id).is_some_and(|fault| selects(fault))))
    };
    let partitions = windows(separates_nodes);
    let restarts = windows(|fault| fault.restarts() || fault.changes_ring());
    let is_during = |windows: &[&FaultWindow], (from, to): (u64, u64)| {
        windows.iter().any(|window| window.from <= from && to + REPLICATION_LAG <= window.to)
    };

    let load_ended = case.phases.iter().find(|phase| phase.name == final_reads::PHASE).map(|phase| phase.from);
    let mut last_adds = SortedMap::new();
    let mut has_partitioned_add = false;
    for operation in operations.all.iter().filter(|operation| operation.invoked_at() < load_ended) {
        let add =
            operation.invoked_at().zip(operation.ended_at()).filter(|_| operation.f() == "add" && operation.is_ok());
        has_partitioned_add |= add.is_some_and(|add| is_during(&partitions, add));
        last_adds.insert(operation.key(), add);
    }

    let (mut repaired, mut caught_up) = (0, 0);
    for add in
        last_adds.into_values().flatten().filter(|add| is_during(&partitions, *add) || is_during(&restarts, *add))
    {
        *(if restarts.iter().any(|restart| restart.to >= add.0) { &mut caught_up } else { &mut repaired }) += 1;
    }
    verdict.evidence.insert("keys_repaired".to_owned(), f64::from(repaired));
    verdict.evidence.insert("keys_caught_up".to_owned(), f64::from(caught_up));

    // Earlier releases planned no cold keys for collections.
    let has_cold_keys = plan.workload.load().settings.get(Setting::ColdKeys) > Some(0);
    if repaired == 0 && has_partitioned_add && has_cold_keys {
        let reason = "A later add, read or restart can explain every repair, so the run did not test anti-entropy. \
            Lengthen the partitions, or raise `cold_keys` in the workload.";
        *verdict = verdict.clone().unknown(Reason::TooLittle, reason);
    }
}
