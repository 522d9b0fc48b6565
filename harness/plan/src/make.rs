//! Generates a plan from a campaign and a seed, deterministically.
//!
//! A *spare* is a node that is not a member initially and can join later.

use hearsay_core::NodeId;

use super::PlannedOperation;
use super::file::FORMAT;
use super::ring::redirect_operations_to_members;
use super::routing::{route_to_home_zones, route_to_replicas, set_large_cluster_defaults};
use super::schedule::{Generated, generate_faults};
use crate::campaign::internal::Campaign;
use crate::internal::Plan;

/// Generates every operation and fault of a run of `campaign` with `seed`. Equal inputs give equal
/// plans.
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    let nodes = campaign.nodes();
    let spares = campaign.faults.as_ref().map_or(0, |schedule| schedule.spares);
    let serves_clients = |node: &NodeId| campaign.subject.as_ref().is_none_or(|subject| subject.serves_clients(*node));
    let servers: Vec<NodeId> = (1..=nodes + spares).map(NodeId).filter(serves_clients).collect();
    let server_count = u16::try_from(servers.len()).expect("the number of nodes fits in a u16");
    let generated = campaign.workload.generate(server_count, campaign.phases.load_ms(), seed);
    let operations = generated.into_iter().map(|operation| PlannedOperation {
        at_ms: operation.at_ms,
        client: operation.client,
        node: servers[usize::from(operation.node)],
        action: operation.action,
    });

    let schedule = campaign.faults.as_ref();
    let Generated { faults, leader_faults, triggers } =
        schedule.map(|schedule| generate_faults(schedule, campaign, seed)).unwrap_or_default();
    let has_free_targets =
        schedule.is_some_and(|schedule| schedule.kinds.iter().all(|kind| kind.target.is_none() && kind.when.is_none()));
    let at_leader = has_free_targets && schedule.is_some_and(|schedule| schedule.at_leader);

    let mut plan = Plan {
        format: FORMAT,
        campaign: campaign.name.clone(),
        seed,
        drawn: Vec::new(),
        subject: campaign.subject.clone(),
        cluster: campaign.cluster.clone(),
        zones: campaign.zones.clone(),
        disk: campaign.disk,
        disk_failure: campaign.disk_failure,
        spares,
        workload: campaign.workload.clone(),
        phases: campaign.phases,
        expect: campaign.expect.clone(),
        limits: campaign.limits.clone(),
        log_patterns: campaign.log_patterns.clone(),
        planted: None,
        at_leader,
        leader_faults: if at_leader { Vec::new() } else { leader_faults },
        faults,
        triggers,
        waits: Vec::new(),
        record_events: false,
        operations: operations.collect(),
    };

    plan.zones.add_spares((nodes + 1..=nodes + spares).map(NodeId), &plan.ring_changes());
    if plan.checks_logs() {
        plan.expect.entry(crate::FORBIDDEN_LOGS.to_owned()).or_insert(hearsay_workloads::Expectation::Holds);
    }
    if has_free_targets {
        crate::loaded_targets::aim_at_loaded_nodes(&mut plan);
    }
    set_large_cluster_defaults(&mut plan);
    route_to_home_zones(&mut plan);
    route_to_replicas(&mut plan);
    redirect_operations_to_members(&mut plan);

    let problems = plan.validate();
    assert!(problems.is_empty(), "campaign {} with seed {seed} gives a bad plan: {problems:#?}", campaign.name);
    plan
}
