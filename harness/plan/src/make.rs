//! Generates a plan from a campaign and a seed, deterministically.
//!
//! A *spare* is a node that is not a member initially and can join later.

use hearsay_core::NodeId;
use hearsay_workloads::internal::WorkloadSpec;

use super::PlannedOperation;
use super::file::FORMAT;
use super::ring::Coordinators;
use super::routing::{route_through_outsiders, route_to_home_zones, route_to_replicas, set_large_cluster_defaults};
use super::schedule::{Generated, generate_faults, isolate_restored_nodes};
use crate::campaign::internal::Campaign;
use crate::internal::Plan;

/// Generates every operation and fault of a run of `campaign` with `seed`. Equal inputs give equal
/// plans.
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    let nodes = campaign.nodes();
    let spares = campaign.faults.as_ref().map_or(0, |schedule| schedule.spares);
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
        calibration: None,
        speed: None,
        operations: Vec::new(),
    };
    plan.operations = generate_operations(&plan, &plan.workload, plan.phases.load_ms());

    plan.zones.add_spares((nodes + 1..=nodes + spares).map(NodeId), &plan.ring_changes());
    if plan.checks_logs() {
        plan.expect.entry(crate::FORBIDDEN_LOGS.to_owned()).or_insert(hearsay_workloads::Expectation::Holds);
    }
    if has_free_targets {
        crate::loaded_targets::aim_at_loaded_nodes(&mut plan);
        crate::role_targets::aim_at_every_role(&mut plan);
    }
    set_large_cluster_defaults(&mut plan);
    route_operations(&mut plan);

    isolate_restored_nodes(&mut plan, campaign);

    let problems = plan.validate();
    assert!(problems.is_empty(), "campaign {} with seed {seed} gives a bad plan: {problems:#?}", campaign.name);
    plan
}

/// Generates `load_ms` of a workload for the nodes and the seed of a plan.
pub(crate) fn generate_operations(plan: &Plan, workload: &WorkloadSpec, load_ms: u64) -> Vec<PlannedOperation> {
    let nodes = (1..=u16::MAX).map(NodeId).take(plan.cluster.members.len() + usize::from(plan.spares));
    let servers: Vec<NodeId> = nodes.filter(|node| plan.serves_clients(*node)).collect();
    let server_count = u16::try_from(servers.len()).expect("the number of nodes fits in a u16");
    let operations =
        workload.generate(server_count, load_ms, plan.seed).into_iter().map(|operation| PlannedOperation {
            at_ms: operation.at_ms,
            client: operation.client,
            node: servers[usize::from(operation.node)],
            action: operation.action,
        });
    operations.collect()
}

/// Chooses the coordinator of each operation.
pub(crate) fn route_operations(plan: &mut Plan) {
    route_to_home_zones(plan);
    route_to_replicas(plan);
    route_through_outsiders(plan);
    if let Some(coordinators) = Coordinators::of(plan) {
        plan.operations.iter_mut().for_each(|operation| coordinators.redirect(operation.at_ms, &mut operation.node));
    }
}
