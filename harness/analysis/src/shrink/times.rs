//! Changes the times in a plan without changing the order of its events.

use std::collections::BTreeSet;

use hearsay_plan::{Fault, Plan};

/// Returns every time that occurs in the plan, including zero, in ascending order.
pub(super) fn instants(plan: &Plan) -> Vec<u64> {
    let operations = plan.operations.iter().map(|operation| operation.at_ms);
    let faults =
        plan.faults.iter().flat_map(|fault| [fault.at_ms, fault.until_ms()].into_iter().chain(fault.backup_ms()));
    let all: BTreeSet<u64> = operations.chain(faults).chain([0]).collect();
    all.into_iter().collect()
}

/// The time between each instant and the one before it.
pub(super) fn gaps(plan: &Plan) -> Vec<u64> {
    instants(plan).windows(2).map(|pair| pair[1] - pair[0]).collect()
}

/// Replaces the plan's gaps with `gaps` and fits the phases to the result.
pub(super) fn with_gaps(plan: &Plan, gaps: &[u64]) -> Plan {
    let before = instants(plan);
    assert_eq!(before.len(), gaps.len() + 1, "there must be one gap between each pair of instants");
    let mut after = vec![0];
    let mut now = 0;
    for gap in gaps {
        now += gap;
        after.push(now);
    }
    let moved = |time: u64| after[before.binary_search(&time).expect("the time occurs in the plan")];
    let mut plan = plan.clone();
    for operation in &mut plan.operations {
        operation.at_ms = moved(operation.at_ms);
    }
    for fault in &mut plan.faults {
        let backup_ms = fault.backup_ms().map(moved);
        let until_ms = moved(fault.until_ms());
        fault.at_ms = moved(fault.at_ms);
        if let Fault::Restore { age_ms, .. } = &mut fault.fault
            && let Some(backup_ms) = backup_ms
        {
            *age_ms = fault.at_ms - backup_ms;
        }
        fault.duration_ms = until_ms - fault.at_ms;
    }
    with_fitting_phases(plan)
}

/// Returns the plan with at least `least_ms` between consecutive event times.
pub fn with_more_time(plan: &Plan, least_ms: u64) -> Plan {
    let longer: Vec<u64> = gaps(plan).into_iter().map(|gap| gap.max(least_ms)).collect();
    with_gaps(plan, &longer)
}

/// Shortens the phases to the minimum that contains the plan's faults and operations.
pub(super) fn with_fitting_phases(mut plan: Plan) -> Plan {
    let load_ms = plan.operations.iter().map(|operation| operation.at_ms + 1).max().unwrap_or(0);
    let from_ms = plan.faults.iter().map(|fault| fault.at_ms).min();
    let until_ms = plan.faults.iter().map(|fault| fault.until_ms()).max();

    // The schedule stops while it waits, so the faults can end later than planned.
    plan.remove_unused_triggers();
    let waits_ms = plan.waits.iter().map(|wait| wait.within_ms);
    let waits_ms: u64 = waits_ms.chain(plan.triggers.values().map(|trigger| trigger.within_ms)).sum();
    let until_ms = until_ms.map(|until_ms| (until_ms + waits_ms).min(plan.phases.faults_until_ms()).max(until_ms));

    let phases = &mut plan.phases;
    match (from_ms, until_ms) {
        (Some(from_ms), Some(until_ms)) => {
            phases.warmup_ms = from_ms;
            phases.faults_ms = until_ms - from_ms;
            phases.healed_ms = load_ms.saturating_sub(until_ms);
        }
        _ => {
            phases.warmup_ms = load_ms;
            phases.faults_ms = 0;
            phases.healed_ms = 0;
        }
    }
    plan
}
