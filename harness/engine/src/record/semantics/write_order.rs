//! Collects the facts of a run that show how its system ordered the writes of each key.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::Item;
use hearsay_checkers::{Case, ClockFault, Function, OpIndex, Operation, Outcome, Semantics, implies};
use hearsay_core::Conflict;
use hearsay_faults::{ActiveFaults, Fault};
use hearsay_plan::subject::WriteOrder;
use hearsay_plan::{Plan, PlannedFault};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::DataKind;

use crate::record::{Observation, final_reads_from};
use crate::schedule::all_nodes;

/// The longest injection of a clock fault. The recorded fault begins once the skew is confirmed.
const INJECTION_MAX: u64 = 10_000 * NS_PER_MS;
/// The time that a running node on a busy machine may need to notice that its clock was restored.
const RESTORED_WITHIN: u64 = 1_000 * NS_PER_MS;
/// The amount by which a node's timestamps can pass its clock, because each exceeds the previous one.
const INCREMENTS_MAX: u64 = NS_PER_MS;

/// Returns whether the later of two writes wins while the clocks agree.
pub(crate) fn orders_writes_by_time(plan: &Plan) -> bool {
    match &plan.subject {
        Some(_) if plan.abilities().keeps_siblings => false,
        Some(subject) => {
            let promised = subject.promised_models(plan.workload.name());
            // The model `scans` has no meaning in another order.
            subject.write_order() == WriteOrder::RealTime
                || promised.iter().any(|model| implies(model, "safe"))
                || plan.expect.contains_key("scans")
        }
        // Under `dcc`, a write replaces only the values that its client has read. Options are ordered
        // by version, not by time.
        None => plan.cluster.conflict == Conflict::Lww && plan.workload.kind() != DataKind::Options,
    }
}

/// Returns the period and the size of each clock fault that was injected.
pub(super) fn clock_faults(plan: &Plan, case: &Case) -> Vec<ClockFault> {
    let windows: BTreeMap<&str, _> = case.faults.iter().map(|window| (window.id.as_str(), window)).collect();
    let is_pause = |planned: &&PlannedFault| !ActiveFaults::combined([&planned.fault]).paused.is_empty();
    let pauses: Vec<_> =
        plan.faults.iter().filter(is_pause).filter_map(|pause| windows.get(pause.id.as_str())).collect();

    let clock_fault = |planned: &PlannedFault| {
        let Fault::Clock { clocks } = &planned.fault else { return None };
        let mut fault = ClockFault::default();
        (fault.from, fault.to) = match windows.get(planned.id.as_str()) {
            Some(window) => {
                // Only a paced plan starts a fault before its planned time.
                let planned_at = if plan.is_paced() { 0 } else { (planned.at_ms * NS_PER_MS).min(window.from) };
                let begun = pauses.iter().filter(|pause| pause.from <= window.to.saturating_add(RESTORED_WITHIN));
                let resumed = begun.map(|pause| pause.to).fold(window.to, u64::max);
                (planned_at.max(window.from.saturating_sub(INJECTION_MAX)), resumed.saturating_add(RESTORED_WITHIN))
            }
            // A run that crashed has not stored the times of its faults.
            None if case.phases.is_empty() => (0, u64::MAX),
            None => return None,
        };
        for clock in clocks {
            let drift = i128::from(clock.drift_ppb) * i128::from(fault.to.saturating_sub(fault.from)) / 1_000_000_000;
            for offset in [0, drift].map(|drift| i128::from(clock.offset_ns) + drift) {
                let size = if offset > 0 { &mut fault.ahead } else { &mut fault.behind };
                *size = u64::try_from(offset.abs() + i128::from(INCREMENTS_MAX)).unwrap_or(u64::MAX).max(*size);
            }
        }
        Some(fault)
    };
    plan.faults.iter().filter_map(clock_fault).collect()
}

/// Returns the clock faults that can reach the timestamps of each Hearsay node, if the run has stored their times.
pub(crate) fn clocks_by_node(plan: &Plan, case: &Case, semantics: &Semantics) -> Option<BTreeMap<u16, Semantics>> {
    if !plan.abilities().has_known_protocol || case.phases.is_empty() {
        return None;
    }
    // `semantics` lists the injected clock faults in the order of the plan.
    let injected: BTreeSet<_> = case.faults.iter().map(|window| &window.id).collect();
    let skews = plan.faults.iter().filter_map(|planned| match &planned.fault {
        Fault::Clock { clocks } if injected.contains(&planned.id) => Some(clocks),
        _ => None,
    });

    let mut by_node = BTreeMap::<u16, Semantics>::new();
    for (skews, fault) in skews.zip(&semantics.clock_faults) {
        for node in all_nodes(plan) {
            if skews.iter().any(|skew| skew.node == node) {
                by_node.entry(node.0).or_default().clock_faults.push(*fault);
            } else if plan.cluster.skew_protection {
                // The node raises its timestamps above those of a fast clock.
                by_node.entry(node.0).or_default().clock_faults.push(ClockFault { behind: 0, ..*fault });
            }
        }
    }
    Some(by_node)
}

/// Returns the lowest timestamp that a correct Hearsay node can have given to each write and delete.
pub(super) fn lowest_versions(plan: &Plan, case: &Case, semantics: &Semantics) -> Option<BTreeMap<OpIndex, u64>> {
    let start = semantics.start_version?;
    let clocks = clocks_by_node(plan, case, semantics)?;
    let restarts: BTreeSet<_> =
        plan.faults.iter().filter(|planned| planned.fault.restarts()).map(|planned| &planned.id).collect();
    let has_restart = |from, to| {
        case.faults.iter().any(|window| restarts.contains(&window.id) && from <= window.to && window.from <= to)
    };

    let mut first_uses = BTreeMap::new();
    let lowest = |change: &Operation| {
        let node = change.node.as_deref()?.strip_prefix('n')?.parse().ok()?;
        let end = change.acknowledged();
        let time = clocks.get(&node).map_or(change.invoked, |clock| clock.earliest(change.invoked, end));
        // The time 0 stands for every time before the run.
        let mut lowest = if time == 0 { 0 } else { start.saturating_add(time) };

        // One process never uses a timestamp twice, except that it raises those of each key separately.
        let scope = (plan.cluster.skew_protection && !clocks.is_empty()).then(|| change.key.clone());
        if let Some((version, end)) = semantics.versions.get(change.index).zip(end) {
            let (began, ended) = *first_uses.entry((node, scope, version)).or_insert((change.invoked, end));
            if ended < change.invoked && !has_restart(began, end) {
                lowest = lowest.max(version.saturating_add(1));
            }
        }
        Some((change.index, lowest))
    };
    let changes =
        case.history.operations.iter().filter(|change| matches!(change.f, Function::Write | Function::Delete));
    Some(changes.filter_map(lowest).collect())
}

/// Returns the values that a replica replaced between two polls. A node that restarted in between may
/// have lost the first value instead.
pub(super) fn replacements(observations: &[Observation]) -> BTreeMap<String, Vec<(u64, u64)>> {
    fn values(items: &[Item]) -> impl Iterator<Item = (&String, u64)> {
        items.iter().filter_map(|item| if let Item::Value(key, value) = item { Some((key, *value)) } else { None })
    }

    let mut replacements = BTreeMap::<String, Vec<_>>::new();
    let mut running = BTreeSet::new();
    let mut previous_faults = None;
    for observation in observations {
        match observation {
            Observation::Faults { faults, .. } => {
                for it in previous_faults.replace(faults).into_iter().chain([faults]) {
                    running.retain(|node| !it.other && !it.down.contains(node) && !it.restarting.contains(node));
                }
            }
            Observation::Answer { node, added, removed, .. } if !running.insert(*node) => {
                let removed: BTreeMap<_, _> = values(removed).collect();
                for (key, newer) in values(added) {
                    replacements.entry(key.clone()).or_default().extend(removed.get(key).map(|older| (*older, newer)));
                }
            }
            _ => {}
        }
    }
    replacements
}

/// Returns the value of each key whose final reads agree. After a lost disk, that value need not be
/// the newest.
pub(super) fn final_values(plan: &Plan, case: &Case) -> BTreeMap<String, u64> {
    let keeps_disks =
        plan.faults.iter().all(|planned| planned.fault.empties().is_empty() && !planned.fault.changes_ring());
    let Some(from) = final_reads_from(case) else { return BTreeMap::new() };
    if !keeps_disks {
        return BTreeMap::new();
    }
    let mut agreed = BTreeMap::new();
    let reads = case.history.operations.iter().filter(|it| it.f == Function::Read && it.outcome == Outcome::Ok);
    for read in reads.filter(|read| read.invoked >= from) {
        agreed.entry(&read.key).or_insert(read.value).take_if(|value| Some(*value) != read.value);
    }
    agreed.into_iter().filter_map(|(key, value)| Some((key.clone(), value?))).collect()
}
