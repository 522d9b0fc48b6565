//! Moves the faults of a large cluster to nodes that store the workload's keys.
//!
//! A workload with 20 keys has data on at most 60 nodes at a time. A fault on any other node tests
//! little, and a disk fault there has no effect at all.

use std::collections::BTreeSet;

use hearsay_core::{ClusterConfig, Key, NodeId};
use hearsay_workloads::{Action, stream};
use rand::seq::IndexedRandom;

use crate::{Plan, PlannedFault};

/// The time around a fault during which no other fault moves to its nodes, in milliseconds.
const MARGIN_MS: u64 = 1_500;

/// Makes each fault on particular nodes include a replica of a key that is written during the fault.
/// For a restore, the write must fall between the backup and the fault.
pub(crate) fn aim_at_loaded_nodes(plan: &mut Plan) {
    // In a small cluster, every node coordinates many requests, so every node is a useful target. Only
    // a restore needs a replica there too.
    let is_small = plan.cluster.members.len() <= usize::from(ClusterConfig::REPLICATION_MAX);
    let needs_replica = |index: &usize| !is_small || plan.faults[*index].backup_ms().is_some();
    let indices: Vec<usize> = (0..plan.faults.len()).filter(needs_replica).collect();
    if indices.is_empty() || plan.subject.is_some() || plan.workload.kind().is_fully_replicated() {
        return;
    }

    let ring = plan.ring_of(&plan.cluster.members);
    let changes = plan.faults.iter().filter_map(|planned| planned.fault.ring_change());
    let changing: BTreeSet<NodeId> =
        changes.flat_map(|change| [change.leaving_node(), change.joining_node()]).flatten().collect();
    let writes = plan
        .operations
        .iter()
        .filter(|operation| !matches!(operation.action, Action::Read { .. } | Action::Scan { .. }));
    let mut writes: Vec<(u64, &str)> = writes.map(|write| (write.at_ms, write.action.key())).collect();
    writes.sort_unstable();

    for index in indices {
        let planned = &plan.faults[index];
        let position = |time_ms| writes.partition_point(|(at_ms, _)| *at_ms < time_ms);
        let (from_ms, until_ms) =
            planned.backup_ms().map_or((planned.at_ms, planned.until_ms()), |ms| (ms, planned.at_ms));
        let during = &writes[position(from_ms)..position(until_ms)];
        let mut loaded: BTreeSet<NodeId> =
            during.iter().flat_map(|(_, key)| ring.replicas(&Key(key.as_bytes().to_vec()))).copied().collect();

        let mut targets = planned.fault.processes();
        targets.extend(planned.fault.only_node());
        if targets.iter().any(|node| loaded.contains(node) || changing.contains(node)) {
            continue;
        }

        for node in
            plan.faults.iter().filter(|other| are_near(planned, other)).flat_map(|other| other.fault.processes())
        {
            loaded.remove(&node);
        }
        let candidates: Vec<NodeId> = loaded.difference(&changing).copied().collect();
        let chosen = candidates.choose(&mut stream(plan.seed, "fault-load", index as u64));
        if let Some(idle) = targets.first()
            && let Some(chosen) = chosen
        {
            plan.faults[index].fault.exchange(*idle, *chosen);
        }
    }
}

pub(crate) fn are_near(one: &PlannedFault, other: &PlannedFault) -> bool {
    one.at_ms < other.until_ms() + MARGIN_MS && other.at_ms < one.until_ms() + MARGIN_MS
}
