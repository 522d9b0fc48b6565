//! Generates a plan from a campaign and a seed, deterministically.
//!
//! A *spare* is a node that is not a member initially and can join later.

use hearsay_core::NodeId;

use super::file::FORMAT;
use super::ring::redirect_operations_to_members;
use super::schedule::generate_faults;
use super::{Plan, PlannedOperation};
use crate::campaign::Campaign;

/// Generates every operation and fault of a run of `campaign` with `seed`. Equal inputs give equal
/// plans.
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    let nodes = campaign.nodes();
    let spares = campaign.faults.as_ref().map_or(0, |schedule| schedule.spares);
    let generated = campaign.workload.generate(nodes + spares, campaign.phases.load_ms(), seed);
    let operations = generated.into_iter().map(|operation| PlannedOperation {
        at_ms: operation.at_ms,
        client: operation.client,
        node: NodeId(operation.node + 1),
        action: operation.action,
    });
    let faults = campaign.faults.as_ref();
    let mut plan = Plan {
        format: FORMAT,
        campaign: campaign.name.clone(),
        seed,
        drawn: Vec::new(),
        subject: campaign.subject.clone(),
        cluster: campaign.cluster.clone(),
        disk: campaign.disk,
        disk_failure: campaign.disk_failure,
        spares,
        workload: campaign.workload.clone(),
        phases: campaign.phases,
        expect: campaign.expect.clone(),
        limits: campaign.limits.clone(),
        planted: None,
        at_leader: faults.is_some_and(|schedule| schedule.at_leader),
        faults: faults.map_or_else(Vec::new, |schedule| generate_faults(schedule, &campaign.phases, nodes, seed)),
        operations: operations.collect(),
    };
    redirect_operations_to_members(&mut plan);
    let problems = plan.validate();
    assert!(problems.is_empty(), "campaign {} with seed {seed} gives a bad plan: {problems:#?}", campaign.name);
    plan
}
