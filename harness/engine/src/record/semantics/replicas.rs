//! Derives the [`Facts`] about the replicas of a run from its plan and its faults.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::{Facts, Outage};
use hearsay_checkers::{Case, Semantics};
use hearsay_core::Key;
use hearsay_faults::{ActiveFaults, Endpoint, Fault};
use hearsay_plan::subject::Deletes;
use hearsay_plan::{Plan, Preload, Subject, separates_nodes, topology_at_end};
use hearsay_support::NS_PER_MS;

use super::write_order::clocks_by_node;
use crate::record::Records;
use crate::schedule::{Load, all_nodes, keys_of, may_stop_nodes};

/// The shipped CouchDB client. A subject that runs it needs no `deletes` key.
const COUCHDB_CLIENT: &str = "{scripts}/couchdb.py";
/// The nanoseconds by which a backup can be late without delaying its restore.
const BACKUP_DELAY_MAX: u64 = 500 * NS_PER_MS;

pub(crate) fn facts_of<'a>(plan: &Plan, case: &Case, records: &Records, semantics: &'a Semantics) -> Facts<'a> {
    let mut facts = Facts::new(semantics);
    facts.client_timeout = plan.workload.client_timeout_ms().saturating_mul(NS_PER_MS);
    facts.client_slots = Some(Load::from_plan(plan).slots());
    facts.deletes_reveal_conflicts = plan.subject.as_ref().is_some_and(reveals_conflicts);
    facts.lost = plan.lost_nodes.iter().map(|node| node.0).collect();
    facts.requires_repair = plan.pass_criteria().coverage;
    if plan.workload.kind().is_fully_replicated() {
        return facts;
    }

    let mut skipped: BTreeMap<_, _> = plan.faults.iter().map(|planned| (&planned.id, &planned.fault)).collect();
    // A lost node is never repaired.
    for window in case.faults.iter().filter(|window| plan.lasting_fault.as_ref() != Some(&window.id)) {
        let Some(fault) = skipped.remove(&window.id) else { continue };
        // A fault that was aimed at run time may have hit other nodes than the plan names.
        let is_aimed =
            plan.at_leader || plan.leader_faults.contains(&window.id) || plan.triggers.contains_key(&window.id);
        let mut outage = if is_aimed { Outage::default() } else { outage(plan, fault) };
        outage.period = window.from..window.to;
        outage.separates = separates_nodes(fault);
        if may_stop_nodes(plan, fault) {
            // A subject's node may repair its peers when it starts.
            let started = fault.processes().into_iter().chain(fault.ring_change().and_then(|it| it.joining_node()));
            let nodes =
                if !plan.abilities().has_known_protocol || is_aimed { all_nodes(plan) } else { started.collect() };
            outage.catching_up = nodes.iter().map(|node| node.0).collect();
        }
        let planned_backup =
            |age_ms: u64| window.from.saturating_sub(age_ms.saturating_mul(NS_PER_MS)) + BACKUP_DELAY_MAX;
        let backup = records.facts.as_ref().and_then(|facts| Some(facts.backups.get(&window.id)?.end));
        outage.rolled_back_to = backup.or(fault.backup_age_ms().map(planned_backup));
        facts.outages.push(outage);
    }
    if plan.abilities().has_known_protocol && !skipped.values().any(|fault| fault.changes_ring()) {
        facts.owners = owners(plan, case);
    }
    facts.clocks = clocks_by_node(plan, case, semantics);
    facts
}

fn reveals_conflicts(subject: &Subject) -> bool {
    let mut arguments = subject.client.program().into_iter().flatten();
    match subject.deletes() {
        Some(deletes) => deletes == Deletes::RevealConflicts,
        None => arguments.any(|argument| argument == COUCHDB_CLIENT),
    }
}

fn outage(plan: &Plan, fault: &Fault) -> Outage {
    let mut outage = Outage::default();
    let active = ActiveFaults::combined([fault]);
    if fault.is_down_throughout() {
        outage.down = active.down.iter().map(|node| node.0).collect();
    }
    outage.emptied = fault.erased_nodes().iter().map(|node| node.0).collect();
    outage.joined = fault.ring_change().and_then(|change| change.joining_node()).map(|node| node.0);
    // A subject's client or node may route a request around a partition.
    if plan.abilities().has_known_protocol {
        for pair in active.blocked.iter() {
            if let (Endpoint::Node(from), Endpoint::Node(to)) = pair {
                outage.blocked.insert((from.0, to.0));
            }
        }
    }
    outage
}

/// Returns the replicas of each key after all ring changes, unless a node that should have left still
/// stores data. The report then names the ring change that failed.
fn owners(plan: &Plan, case: &Case) -> BTreeMap<String, BTreeSet<u16>> {
    let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
    let former: BTreeSet<String> = changes.filter_map(|change| Some(change.leaving_node()?.to_string())).collect();
    if case.final_state.iter().flat_map(|state| &state.entries).any(|entry| former.contains(&entry.node)) {
        return BTreeMap::new();
    }

    let topology = topology_at_end(plan);
    let with_owners = |key: String| {
        let owners = topology.natural().replicas(&Key(key.as_bytes().to_vec())).iter().map(|node| node.0).collect();
        (key, owners)
    };
    // The history also has the preloaded keys that steps only inspect, and the keys that were used after the planned end.
    let mut keys = keys_of(plan);
    keys.extend(plan.preloaded_step_keys().into_iter().map(Preload::key));
    let planned_end = plan.phases.load_ms() * NS_PER_MS;
    let late = case.history.operations.iter().rev().take_while(|operation| operation.invoked >= planned_end);
    keys.extend(late.filter(|operation| !operation.f.is_read()).map(|operation| operation.key.clone()));
    keys.into_iter().map(with_owners).collect()
}
