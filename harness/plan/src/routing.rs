//! Chooses the coordinator of each operation with zones or `routing: replicas`, and the defaults of large clusters.
//!
//! If every node coordinates every key, every pair of nodes needs a link, and a large cluster spends its
//! time on handshakes. Like a token-aware driver, a client therefore prefers the replicas of the key. Other
//! coordinators run other code, such as the forwarding of writes, so they keep a share of the operations.

use std::collections::BTreeMap;

use hearsay_core::{Key, NodeId};
use hearsay_workloads::{Action, Setting, stream};
use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::bounds::SMALL_CLUSTER_MAX;
use crate::campaign::keys_of_workload;
use crate::ring::topology_at;
use crate::{Plan, separates_nodes};

/// The default of `sessions` in a large cluster.
const SESSIONS: u64 = 8;
/// The share of the operations that do not prefer a replica.
const OUTSIDE_SHARE: f64 = 0.1;
/// The highest rate of operations through arbitrary nodes. Each may cost one handshake per replica.
const ARBITRARY_PER_S: f64 = 5.0;
/// The time before the end of a partition in which writes go through outsiders.
const PARTITION_END_MS: u64 = 1_000;
/// The number of such outsiders for each partition, and the most writes that they get together.
const OUTSIDERS: u64 = 3;
const OUTSIDER_WRITES_MAX: f64 = 100.0;

/// Stores the defaults of `routing` and `sessions` in the plan of a large cluster of Hearsay nodes.
pub(crate) fn set_large_cluster_defaults(plan: &mut Plan) {
    let has_routing = keys_of_workload(plan.workload.name()).iter().any(|key| key.name == "routing");
    if plan.subject.is_some() || !has_routing || plan.cluster.members.len() <= SMALL_CLUSTER_MAX {
        return;
    }

    let load = plan.workload.load_mut();
    if load.settings.routing().is_none() {
        load.settings.set_word("routing", "replicas");
    }
    // A campaign with one client may rely on the absence of concurrency.
    if load.settings.get(Setting::Sessions).is_none() && load.clients > 1 {
        load.settings.set(Setting::Sessions, SESSIONS);
    }
}

/// Assigns the clients to their zones in rotation, and gives each operation a node in the zone of its client.
pub(crate) fn route_to_home_zones(plan: &mut Plan) {
    let servers = |zone: usize| plan.zones.list[zone].nodes.iter().copied().filter(|node| plan.serves_clients(*node));
    let homes: Vec<Vec<NodeId>> = plan.zones.with_clients().into_iter().map(|zone| servers(zone).collect()).collect();
    if homes.is_empty() {
        return;
    }

    for operations in plan.operations.chunk_by_mut(|one, next| one.client == next.client) {
        let client = operations[0].client;
        let servers = &homes[client as usize % homes.len()];
        let mut rng = stream(plan.seed, "zone", client.into());
        let sticky =
            (client < plan.workload.load().sticky_clients).then(|| client as usize / homes.len() % servers.len());
        for operation in operations {
            operation.node = servers[sticky.unwrap_or_else(|| rng.random_range(0..servers.len()))];
        }
    }
}

/// Replaces the random coordinators of a plan with `routing: replicas`. Clients learn of a ring change at
/// its planned end.
pub(crate) fn route_to_replicas(plan: &mut Plan) {
    let load = plan.workload.load();
    if load.settings.routing() != Some("replicas") {
        return;
    }
    let changes = plan.faults.iter().filter(|planned| planned.fault.changes_ring());
    let times = changes.map(|planned| planned.until_ms()).chain([0]);
    let topologies: BTreeMap<_, _> = times.map(|at_ms| (at_ms, topology_at(plan, at_ms))).collect();
    let arbitrary_share = OUTSIDE_SHARE.min(ARBITRARY_PER_S / f64::from(load.rate_per_s));

    let by_client = plan.operations.chunk_by_mut(|one, next| one.client == next.client);
    for operations in by_client.filter(|operations| operations[0].client >= load.sticky_clients) {
        let mut rng = stream(plan.seed, "routing", u64::from(operations[0].client));
        for operation in operations.iter_mut().filter(|operation| !matches!(operation.action, Action::Scan { .. })) {
            let (_, topology) = topologies.range(..=operation.at_ms).next_back().expect("time 0 has a topology");
            let ring = topology.natural();
            let key = Key(operation.action.key().as_bytes().to_vec());
            let is_local = |node: &NodeId| plan.zones.index_of(*node) == plan.zones.index_of(operation.node);
            let replicas: Vec<NodeId> = ring.replicas(&key).iter().copied().filter(is_local).collect();
            let coordinator = match rng.random::<f64>() {
                sample if sample < arbitrary_share => None,
                sample if sample < OUTSIDE_SHARE => {
                    ring.walk(&key).filter(is_local).find(|node| !replicas.contains(node))
                }
                _ => replicas.choose(&mut rng).copied(),
            };
            operation.node = coordinator.unwrap_or(operation.node);
        }
    }
}

/// Sends the last writes of each partition through a few arbitrary nodes, if the plan has `routing: replicas`.
///
/// A replica has links to the other replicas, and they deliver its writes as soon as the partition ends. An
/// outsider cannot connect across the partition, so its write stays on a minority, where only some reads see it.
pub(crate) fn route_through_outsiders(plan: &mut Plan) {
    let load = plan.workload.load();
    if load.settings.routing() != Some("replicas") {
        return;
    }
    let sticky_clients = load.sticky_clients;
    let ends = plan.faults.iter().filter(|planned| separates_nodes(&planned.fault)).map(|planned| planned.until_ms());
    let mut writes: BTreeMap<u64, Vec<usize>> = ends.map(|end_ms| (end_ms, Vec::new())).collect();
    for (index, operation) in plan.operations.iter().enumerate() {
        let is_write = !matches!(operation.action, Action::Read { .. } | Action::Scan { .. });
        let mut ending = writes.range_mut(operation.at_ms + 1..=operation.at_ms + PARTITION_END_MS);
        if let Some((_, indices)) = ending.next()
            && is_write
            && operation.client >= sticky_clients
        {
            indices.push(index);
        }
    }

    for (end_ms, indices) in writes {
        let share = OUTSIDER_WRITES_MAX / indices.len() as f64;
        let mut rng = stream(plan.seed, "outsider-write", end_ms);
        for index in indices {
            let zone = plan.zones.index_of(plan.operations[index].node);
            let local = Vec::from_iter(plan.cluster.members.iter().filter(|node| plan.zones.index_of(**node) == zone));
            let mut choice = stream(plan.seed, "outsider", end_ms * OUTSIDERS + rng.random_range(0..OUTSIDERS));
            if let Some(&&outsider) = local.choose(&mut choice)
                && rng.random::<f64>() < share
            {
                plan.operations[index].node = outsider;
            }
        }
    }
}
