//! Derives the expected verdicts of a campaign from the guarantees that its cluster provides under
//! its faults.

use std::collections::BTreeMap;

use hearsay_core::ClusterConfig;
use hearsay_faults::{Fault, RingChange, Variant};
use hearsay_workloads::{Expectation, WorkloadSpec, stream};

use super::types::{Campaign, FaultSchedule, Phases};
use crate::Zones;
use crate::promises::{ClientZones, Configuration, Promise, Scenario, Standing};

/// A checker that runs only on request. It checks the strongest model that remains when reads see
/// all acknowledged writes but may go backward.
const REGULAR: &str = "regular";
/// The value of `expect` that selects [`all_guarantees`].
pub(super) const ALL_GUARANTEES: &str = "all-guarantees";

/// Returns the default expectation for each checker of the workload. A model must hold if the
/// cluster guarantees it under these faults.
pub fn expected(
    cluster: &ClusterConfig,
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> BTreeMap<String, Expectation> {
    expected_in_zones((cluster, &Zones::default()), workload, faults, phases)
}

/// Works like [`expected`] for a cluster that may have zones.
pub(crate) fn expected_in_zones(
    cluster: (&ClusterConfig, &Zones),
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> BTreeMap<String, Expectation> {
    let promised = promised(cluster, workload, faults, phases);
    let holds = |model: &str| promised.iter().any(|promise| promise.model == model);
    let expectation = |model: &str| if holds(model) { Expectation::Holds } else { Expectation::Any };
    let mut expect: BTreeMap<String, Expectation> =
        workload.checkers().iter().map(|checker| ((*checker).to_owned(), expectation(checker))).collect();
    let can_check_regular = workload.checkers_on_demand().contains(&REGULAR);
    if can_check_regular && holds(REGULAR) && !holds("linearizable") {
        expect.insert(REGULAR.to_owned(), Expectation::Holds);
    }
    if workload.load().settings.bounds_staleness() {
        expect.insert(hearsay_workloads::STALENESS.to_owned(), Expectation::Holds);
    }
    if let Some(availability) = expect.get_mut("availability")
        && workload.load().success_in_faults_percent.is_some()
    {
        *availability = Expectation::Holds;
    }
    expect
}

/// Returns the default expectations, and also expects each guaranteed model that runs only on request.
pub(super) fn all_guarantees(
    cluster: (&ClusterConfig, &Zones),
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> BTreeMap<String, Expectation> {
    let on_demand = workload.checkers_on_demand();
    let models = promised(cluster, workload, faults, phases).into_iter().map(|promise| promise.model);
    let further = models.filter(|model| on_demand.contains(model)).map(|model| (model.to_owned(), Expectation::Holds));
    expected_in_zones(cluster, workload, faults, phases).into_iter().chain(further).collect()
}

/// Returns the models that the cluster guarantees, but that the campaign neither names nor expects by default. Models
/// that a stronger guarantee implies are omitted.
pub fn expects_less(campaign: &Campaign) -> Vec<Promise> {
    let Campaign { cluster, workload, faults, phases, expect, .. } = campaign;
    if campaign.subject.is_some() || campaign.script.is_some() {
        return Vec::new();
    }
    let promised = promised((cluster, &campaign.zones), workload, faults.as_ref(), phases);
    let expects = |model: &str| expect.get(model) == Some(&Expectation::Holds) || campaign.fixed_models.contains(model);
    let is_promised = |model: &str| promised.iter().any(|promise| promise.model == model);
    let is_implied = |model: &str| match model {
        "linearizable" | "scans" | "convergence" | "acknowledged-writes" => false,
        "monotonic-reads" => is_promised("monotonic-quorum-reads"),
        _ => is_promised("linearizable"),
    };
    let is_omitted = |promise: &&Promise| {
        workload.checkers().contains(&promise.model) && !expects(promise.model) && !is_implied(promise.model)
    };
    promised.iter().filter(is_omitted).cloned().collect()
}

/// Returns whether the system guarantees that every replica ends with the preloaded keys, and with their
/// overwrites and deletes if it `has_changes`.
pub(crate) fn keeps_preload(campaign: &Campaign, has_changes: bool) -> bool {
    let Campaign { cluster, zones, faults, phases, expect, .. } = campaign;
    if campaign.subject.is_some() {
        return crate::preload::Preload::is_strict(expect) || super::types::expects_convergence(expect);
    }
    let mut workload = campaign.workload.clone();
    let load = workload.load_mut();
    load.mix.delete = has_changes.into();
    if !has_changes {
        load.write_level = hearsay_workloads::Level::All;
    }
    let promised = promised((cluster, zones), &workload, faults.as_ref(), phases);
    let holds = |model: &str| promised.iter().any(|promise| promise.model == model);
    holds("convergence") && (!has_changes || holds("acknowledged-writes"))
}

/// Returns the guarantees that hold under these faults.
fn promised(
    topology: (&ClusterConfig, &Zones),
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> Vec<Promise> {
    let (cluster, zones) = topology;
    let configuration = Configuration::of_load(cluster, workload.load());
    let mut scenario = match faults {
        Some(schedule) => with_faults(Scenario::new(cluster, configuration), schedule, phases),
        None => configuration.into(),
    };
    scenario.zones = zones.factors();
    scenario.clients = match zones.with_clients()[..] {
        _ if zones.failover_ms.is_some() && faults.is_some() => ClientZones::Move,
        [zone] => ClientZones::One(zone),
        _ => ClientZones::Stay,
    };
    scenario.deletes = workload.load().mix.delete > 0;

    if workload.kind() == hearsay_workloads::DataKind::Broadcast && faults.is_some() {
        // The digest exchange repairs only the broadcasts that the nodes still retain.
        let count = phases.load_ms() * u64::from(workload.rate_per_s()) / 1000;
        let exchanges = cluster.dissemination.as_ref().is_some_and(|layer| layer.exchange.interval_ms > 0);
        scenario.configuration.compares &= exchanges && count < u64::from(cluster.broadcast_retention_kib);
    }
    scenario.promises().into_iter().filter(|promise| promise.standing != Standing::NotPromised).collect()
}

/// Adds the worst effects that the schedule can have with any seed.
fn with_faults(mut scenario: Scenario, schedule: &FaultSchedule, phases: &Phases) -> Scenario {
    scenario.configuration.lost_disks |= !schedule.lasting.is_empty();
    // One sample of each fault variant is enough to learn its effects.
    for variant in schedule.kinds.iter().flat_map(|kind| &kind.variants) {
        let fault = variant.draw(scenario.configuration.nodes, &mut stream(0, "fault-sample", 0));
        let is_replaced = matches!(fault.ring_change(), Some(RingChange::Replace { .. }));
        scenario.configuration.lost_disks |= is_replaced || !fault.empties().is_empty();
        scenario.ring_changes |= fault.changes_ring();
        scenario.returning_nodes |= matches!(fault, Fault::ReplaceAndReturn { .. });
        if let Variant::Restore(age) = variant {
            // No backup is older than the workload.
            scenario.backup_age_ms = scenario.backup_age_ms.max(age.max_ms.min(phases.faults_until_ms()));
        }
    }

    // A replica may lack a write from the first fault to the last. Without anti-entropy, it may lack
    // the write until the run ends.
    let unrepaired_ms = if scenario.configuration.compares { 0 } else { phases.healed_ms + phases.converge_within_ms };
    let delays_ms = schedule.kinds.iter().flat_map(|kind| &kind.variants).map(|variant| match variant {
        Variant::AddressChange(.., dns_delay) => dns_delay.max_ms * schedule.most_faults(phases.faults_ms),
        _ => 0,
    });
    scenario.configuration.outage_ms = phases.faults_ms.saturating_add(unrepaired_ms + delays_ms.max().unwrap_or(0));
    scenario.skew_ms = largest_skew_ms(schedule);
    scenario
}

/// Returns the difference between the fastest and the slowest wall clock that the schedule allows.
fn largest_skew_ms(schedule: &FaultSchedule) -> u64 {
    let mut slowest_ns = 0;
    let mut fastest_ns = 0;
    for kind in &schedule.kinds {
        let drift_ns = |ppb: i64| ppb.saturating_mul(kind.duration.max_ms as i64) / 1000;
        for variant in &kind.variants {
            if let Variant::Clock { offset_ns, drift_ppb, .. } = variant {
                slowest_ns = i64::min(slowest_ns, offset_ns.0 + drift_ns(drift_ppb.0.min(0)));
                fastest_ns = i64::max(fastest_ns, offset_ns.1 + drift_ns(drift_ppb.1.max(0)));
            }
        }
    }
    fastest_ns.abs_diff(slowest_ns).div_ceil(1_000_000)
}
