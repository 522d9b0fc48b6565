//! Derives the expected verdicts of a campaign from the guarantees that its cluster provides under
//! its faults.

use std::collections::BTreeMap;

use hearsay_core::ClusterConfig;
use hearsay_faults::{ActiveFaults, Fault, RingChange};
use hearsay_workloads::{Expectation, WorkloadSpec, stream};

use super::types::{Campaign, FaultSchedule, Phases};
use crate::promises::{Configuration, Promise, Standing, promises};

/// A checker that runs only on request. It checks the strongest model that remains when reads see
/// all acknowledged writes but may go backward.
const REGULAR: &str = "regular";

/// Returns the default expectation for each checker of the workload. A model must hold if the
/// cluster guarantees it under these faults.
pub fn expected(
    cluster: &ClusterConfig,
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
    expect
}

/// Returns the models that the cluster guarantees but the campaign does not expect to hold. Models
/// that a stronger guarantee implies are omitted.
pub fn expects_less(campaign: &Campaign) -> Vec<Promise> {
    let Campaign { cluster, workload, faults, phases, expect, .. } = campaign;
    if campaign.subject.is_some() {
        return Vec::new();
    }
    let promised = promised(cluster, workload, faults.as_ref(), phases);
    let expects = |model: &str| expect.get(model) == Some(&Expectation::Holds);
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

/// Returns the guarantees that hold under these faults.
fn promised(
    cluster: &ClusterConfig,
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> Vec<Promise> {
    let mut configuration = Configuration::of_load(cluster, workload.load());
    if workload.kind() == hearsay_workloads::DataKind::Broadcast && faults.is_some() {
        configuration.compares &= cluster.dissemination.as_ref().is_some_and(|layer| layer.exchange.interval_ms > 0);
    }

    // One sample of each fault variant is enough to learn its effects.
    let variants = faults.iter().flat_map(|schedule| &schedule.kinds).flat_map(|kind| &kind.variants);
    let samples: Vec<_> =
        variants.map(|variant| variant.draw(configuration.nodes, &mut stream(0, "fault-sample", 0))).collect();
    let is_replaced = |change| matches!(change, Some(RingChange::Replace { .. }));
    configuration.lost_disks =
        samples.iter().any(|fault| !fault.empties().is_empty() || is_replaced(fault.ring_change()));
    configuration.sticky &= faults.is_none_or(|schedule| schedule.spares == 0);
    if workload.load().mix.delete > 0 && !samples.is_empty() {
        // A replica may lack a delete from the first fault to the last, and then until it has run
        // anti-entropy with every other node.
        let round_ms = cluster.merkle_interval_ms.saturating_mul(u64::from(configuration.nodes));
        configuration.outage_ms = phases.faults_ms.saturating_add(round_ms);
    }
    // If every node was a replica of every key, a joining node is the first possible fallback
    // replica.
    configuration.nodes = configuration.nodes.saturating_add(faults.map_or(0, |schedule| schedule.spares));
    let clocks_agree = ActiveFaults::of(&samples).skewed.is_empty();
    let mut promises = promises(&configuration);
    promises.retain(|promise| match promise.standing {
        Standing::Promised => true,
        Standing::WhileClocksAgree => clocks_agree,
        Standing::NotPromised => false,
    });

    // A replaced node that returns answers alone from its old data, until it learns that it has left.
    let has_returning_node = samples.iter().any(|fault| matches!(fault, Fault::ReplaceAndReturn { .. }));
    if has_returning_node && workload.load().read_level.needed(cluster.replication) == 1 {
        promises.retain(|promise| matches!(promise.model, "convergence" | "acknowledged-writes" | "set"));
    }
    promises
}
