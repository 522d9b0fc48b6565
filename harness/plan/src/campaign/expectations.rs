//! What a campaign may expect: the promise of its cluster, as far as its faults leave it.

use std::collections::BTreeMap;

use hearsay_core::ClusterConfig;
use hearsay_faults::{ActiveFaults, RingChange};
use hearsay_workloads::{Expectation, WorkloadSpec, stream};

use super::types::{Campaign, FaultSchedule, Phases};
use crate::promises::{Configuration, Promise, Standing, promises};

/// Judged only where somebody expects it: the strongest that is left when writes are seen, but reads may go backward.
const REGULAR: &str = "regular";

/// What each checker of the workload is expected to say where a campaign does not say it: what is promised under these faults has to hold.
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
    let is_judged = workload.checkers_on_demand().contains(&REGULAR);
    if is_judged && holds(REGULAR) && !holds("linearizable") {
        expect.insert(REGULAR.to_owned(), Expectation::Holds);
    }
    expect
}

/// What a campaign leaves out of its expectations though its cluster promises it: the strongest models, as the others follow.
pub fn expects_less(campaign: &Campaign) -> Vec<Promise> {
    let Campaign { cluster, workload, faults, phases, expect, .. } = campaign;
    if campaign.subject.is_some() {
        return Vec::new();
    }
    let promised = promised(cluster, workload, faults.as_ref(), phases);
    let expects = |model: &str| expect.get(model) == Some(&Expectation::Holds);
    let is_promised = |model: &str| promised.iter().any(|promise| promise.model == model);
    let follows = |model: &str| match model {
        "linearizable" | "scans" | "convergence" | "acknowledged-writes" => false,
        "monotonic-reads" => is_promised("monotonic-quorum-reads"),
        _ => is_promised("linearizable"),
    };
    let is_less = |promise: &&Promise| {
        workload.checkers().contains(&promise.model) && !expects(promise.model) && !follows(promise.model)
    };
    promised.iter().filter(is_less).cloned().collect()
}

/// What holds under these faults.
fn promised(
    cluster: &ClusterConfig,
    workload: &WorkloadSpec,
    faults: Option<&FaultSchedule>,
    phases: &Phases,
) -> Vec<Promise> {
    let mut configuration = Configuration::of_load(cluster, workload.load());
    // One of each kind says what they do.
    let variants = faults.iter().flat_map(|schedule| &schedule.kinds).flat_map(|kind| &kind.variants);
    let samples: Vec<_> =
        variants.map(|variant| variant.draw(configuration.nodes, &mut stream(0, "fault-sample", 0))).collect();
    let is_replaced = |change| matches!(change, Some(RingChange::Replace { .. }));
    configuration.lost_disks =
        samples.iter().any(|fault| !fault.empties().is_empty() || is_replaced(fault.ring_change()));
    configuration.sticky &= faults.is_none_or(|schedule| schedule.spares == 0);
    if workload.load().mix.delete > 0 && !samples.is_empty() {
        // It may lack a delete from the first fault to the last, and until it has compared itself with every other node.
        let round_ms = cluster.merkle_interval_ms.saturating_mul(u64::from(configuration.nodes));
        configuration.outage_ms = phases.faults_ms.saturating_add(round_ms);
    }
    // Where every node was a replica of every key, one that joins is the first that can be a fallback.
    configuration.nodes = configuration.nodes.saturating_add(faults.map_or(0, |schedule| schedule.spares));
    let clocks_agree = ActiveFaults::of(&samples).skewed.is_empty();
    let mut promises = promises(&configuration);
    promises.retain(|promise| match promise.standing {
        Standing::Promised => true,
        Standing::WhileClocksAgree => clocks_agree,
        Standing::NotPromised => false,
    });
    promises
}
