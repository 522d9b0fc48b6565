//! Generates a plan from a campaign and a seed, deterministically.
//!
//! A *spare* is a node that is not a member initially and can join later.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_workloads::{Expectation, Setting, WorkloadSpec};

use super::PlannedOperation;
use super::file::FORMAT;
use super::ring::Coordinators;
use super::routing::{route_through_outsiders, route_to_home_zones, route_to_replicas, set_large_cluster_defaults};
use super::schedule::{
    Generated, add_bare_quorums, add_interruptions, generate_faults, generate_scripted, isolate_restored_nodes,
};
use crate::Plan;
use crate::campaign::{Campaign, expects_convergence, keeps_preload};
use crate::preload::{PRELOAD, Preload};

/// Generates every operation and fault of a run of `campaign` with `seed`. Equal inputs give equal
/// plans.
pub fn make_plan(campaign: &Campaign, seed: u64) -> Plan {
    let plan = unchecked_plan(campaign, seed);
    let problems = plan.validate();
    assert!(problems.is_empty(), "campaign {} with seed {seed} gives a bad plan: {problems:#?}", campaign.name);
    plan
}

/// Works like [`make_plan`], but the steps of the campaign may be invalid.
pub(crate) fn unchecked_plan(campaign: &Campaign, seed: u64) -> Plan {
    let nodes = campaign.nodes();
    let schedule = campaign.faults.as_ref();
    let (spares, generated) = match (&campaign.script, schedule) {
        (Some(script), _) => (script.spares, generate_scripted(script, campaign, seed)),
        (None, Some(schedule)) => (schedule.spares, generate_faults(schedule, campaign, seed)),
        (None, None) => (0, Generated::default()),
    };
    let Generated { faults, leader_faults, triggers } = generated;
    let has_free_targets =
        schedule.is_some_and(|schedule| schedule.kinds.iter().all(|kind| kind.target.is_none() && kind.when.is_none()));
    let at_leader = has_free_targets && schedule.is_some_and(|schedule| schedule.at_leader);

    let mut plan = Plan {
        format: FORMAT,
        campaign: campaign.name.clone(),
        seed,
        drawn: Vec::new(),
        varied: campaign.varied.clone(),
        subject: campaign.subject.clone(),
        cluster: campaign.cluster.clone(),
        zones: campaign.zones.clone(),
        disk: campaign.disk,
        disk_failure: campaign.disk_failure,
        spares,
        workload: campaign.workload.clone(),
        preload: None,
        phases: campaign.phases,
        expect: campaign.expect.clone(),
        secondary_models: campaign.secondary_models.clone(),
        exemptions: campaign.script.as_ref().map(|script| script.exemptions.clone()).unwrap_or_default(),
        waives_read_evidence: false,
        limits: campaign.limits.clone(),
        log_patterns: campaign.log_patterns.clone(),
        planted: None,
        at_leader,
        leader_faults: if at_leader { Vec::new() } else { leader_faults },
        faults,
        optional_faults: schedule.map(|schedule| schedule.optional.clone()).unwrap_or_default(),
        lasting_fault: None,
        lost_nodes: Vec::new(),
        triggers,
        interruptions: BTreeMap::new(),
        bare_quorums: Default::default(),
        waits: Vec::new(),
        record_events: false,
        calibration: None,
        speed: None,
        steps: campaign.script.iter().flat_map(|script| script.steps.clone()).collect(),
        operations: Vec::new(),
    };

    plan.zones.add_spares((nodes + 1..=nodes + spares).map(NodeId), &plan.ring_changes());
    if plan.checks_logs() {
        plan.expect.entry(crate::FORBIDDEN_LOGS.to_owned()).or_insert(Expectation::Holds);
    }
    add_preload(&mut plan, campaign);
    if plan.is_scenario() {
        plan.lasting_fault = campaign.script.as_ref().and_then(|script| script.lasting_fault.clone());
        set_large_cluster_defaults(&mut plan);
        plan.fit_to_steps();
        return plan;
    }

    plan.operations = generate_operations(&plan, &plan.workload, plan.phases.load_ms());
    if has_free_targets {
        crate::loaded_targets::aim_at_loaded_nodes(&mut plan);
        crate::role_targets::aim_at_every_role(&mut plan);
    }
    set_large_cluster_defaults(&mut plan);
    route_operations(&mut plan);

    isolate_restored_nodes(&mut plan, campaign);
    add_interruptions(&mut plan, campaign);
    add_bare_quorums(&mut plan, campaign);
    plan.add_lasting_fault(campaign);
    plan
}

/// Adds the campaign's preload. By default, its keys change only if the system must keep those changes.
fn add_preload(plan: &mut Plan, campaign: &Campaign) {
    let Some(mut preload) = campaign.preload.filter(|preload| preload.keys > 0) else { return };
    let has_fixed_keys = plan.subject.is_some() && Preload::follows(&plan.workload);
    // The steps of a scenario may lose any write on purpose.
    if has_fixed_keys || plan.is_scenario() || !(plan.expect.contains_key(PRELOAD) || keeps_preload(campaign, true)) {
        preload.changes.get_or_insert(0);
    }
    let holds = plan.subject.is_some() || keeps_preload(campaign, preload.changes != Some(0));
    plan.expect.entry(PRELOAD.to_owned()).or_insert(if holds { Expectation::Holds } else { Expectation::Any });
    plan.preload = Some(preload);
}

/// Makes the standard campaign of a subject write as many keys as it can in a short time, if its promises
/// require every node to keep them. Does nothing for any other campaign.
pub(crate) fn add_standard_preload(plan: &mut Plan, campaign: &Campaign, name_or_path: &str) {
    const KEYS_MAX: u32 = 100_000;
    const BYTES_MAX: u32 = 16 << 20;
    const WITHIN_MS: u64 = 2_000;

    let load = plan.workload.load();
    let value_bytes = u32::try_from(load.value_bytes).unwrap_or(u32::MAX);
    let preload = Preload {
        keys: KEYS_MAX.min(BYTES_MAX / value_bytes.max(1)),
        value_bytes,
        within_ms: Some(WITHIN_MS),
        ..Preload::default()
    };
    // A system that is tested with one key may ignore its name.
    let has_registers = matches!(plan.workload.name(), "register" | "cas") && load.keys > 1;
    if campaign.preload.is_none()
        && has_registers
        && (Preload::is_strict(&plan.expect) || expects_convergence(&plan.expect))
        && preload.problem(plan.subject.as_ref(), &plan.workload).is_none()
        && crate::campaign::load::is_standard(name_or_path)
    {
        plan.preload = Some(preload);
        plan.expect.insert(PRELOAD.to_owned(), Expectation::Holds);
    }
}

impl Plan {
    /// Replaces the operations by `load_ms` of the workload, which follow the planned changes of the members.
    pub fn generate_operations(&mut self, load_ms: u64) {
        self.operations = generate_operations(self, &self.workload, load_ms);
        route_operations(self);
    }
}

/// Generates `load_ms` of a workload for the nodes and the seed of a plan.
pub(crate) fn generate_operations(plan: &Plan, workload: &WorkloadSpec, load_ms: u64) -> Vec<PlannedOperation> {
    let nodes = (1..=u16::MAX).map(NodeId).take(plan.cluster.members.len() + usize::from(plan.spares));
    let servers: Vec<NodeId> = nodes.filter(|node| plan.serves_clients(*node)).collect();
    let server_count = u16::try_from(servers.len()).expect("the number of nodes fits in a u16");
    let mut workload = workload.clone();
    // The seeds of Hearsay's own node keep their operations, because its regression tests depend on them.
    let has_siblings =
        matches!(workload, WorkloadSpec::Register(_)) && plan.subject.is_some() && plan.abilities().keeps_siblings;
    let settings = &mut workload.load_mut().settings;
    if has_siblings {
        settings.set(Setting::Siblings, 1);
    }
    if plan.is_scenario() && settings.get(Setting::FirstValue).is_none() {
        settings.set(Setting::FirstValue, crate::script::VALUE_MAX + 1);
    }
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
    // The members of a scenario change at times that only the run knows.
    if let Some(coordinators) = Coordinators::of(plan)
        && !plan.is_scenario()
    {
        for operation in &mut plan.operations {
            coordinators.redirect(operation.at_ms, &mut operation.node);
        }
    }
}
