//! Arranges the faults so that no restart and no early repair can hide a bug in a system's
//! anti-entropy.

use hearsay_faults::PartitionShape;

use super::{Placed, SampledFault, Timeline, shortened};
use crate::campaign::{Campaign, FaultSchedule};
use crate::targets::Cluster;
use crate::{Endpoint, FAULTS_MAX, Fault, PacketChoice, Plan, PlannedFault, Variant};

/// The time for which a restored node is cut off from its peers.
const ISOLATION_MS: u64 = 2_000;
/// The time that must remain for its repair before the next fault.
const REPAIR_MIN_MS: u64 = 2_000;

/// Returns whether a fault is a partition between nodes.
pub fn separates_nodes(fault: &Fault) -> bool {
    !fault.may_separate_nodes()
        && matches!(fault, Fault::Partition { blocked, .. } | Fault::FilteredPartition { blocked, .. }
        if blocked.iter().any(|(from, to)| *from != Endpoint::Clients && *to != Endpoint::Clients))
}

/// Puts a restart of some nodes after the restarts of all nodes. Those would erase its damage, and no wait can come
/// between two faults that overlap.
pub(super) fn restart_some_nodes_last(required: &mut [SampledFault], nodes: u16) {
    let restarts = |sampled: &SampledFault| sampled.fault.restarts() && sampled.triggered.is_none();
    let hits_all = |sampled: &SampledFault| sampled.fault.processes().len() >= nodes.into();
    let last = required.iter().rposition(restarts).filter(|last| hits_all(&required[*last]));
    let partial = required.iter().rposition(|it| restarts(it) && !hits_all(it) && it.fault.empties().is_empty());
    if let Some((last, partial)) = last.zip(partial) {
        required.swap(last, partial);
    }
}

/// Makes a long partition the last fault unless one follows the last restart, because many systems repair
/// everything when a node starts. The first `required` faults must stay, and others make room.
pub(super) fn end_with_partition(
    timeline: &mut Timeline,
    schedule: &FaultSchedule,
    campaign: &Campaign,
    required: usize,
) {
    // Hearsay's nodes are compared only at the end, so their history must prove that a replica missed a write. That is
    // most likely for an isolated node.
    let isolates = |fault: &Fault| matches!(fault, Fault::Partition { shape: PartitionShape::IsolateOne, .. });
    let can_isolate = campaign.subject.is_none() && timeline.placed.iter().any(|it| isolates(&it.fault));
    let is_suitable = if can_isolate { isolates } else { separates_nodes };
    let Some(position) = timeline.placed.iter().rposition(|placed| is_suitable(&placed.fault)) else { return };
    let restarts = timeline.placed.iter().filter(|placed| placed.fault.restarts() || placed.fault.changes_ring());
    let Some(restarted_ms) = restarts.map(|restart| restart.until_ms).max() else { return };
    let is_sufficient = |(placed, sampled): (&Placed, &SampledFault)| {
        let is_long = 2 * sampled.length_ms >= sampled.duration.min_ms + sampled.duration.max_ms;
        is_suitable(&placed.fault) && placed.from_ms > restarted_ms && is_long
    };
    let has_triggers = timeline.placed.iter().any(|placed| placed.triggered.is_some());
    if has_triggers || timeline.placed.iter().zip(&timeline.samples).any(is_sufficient) {
        return;
    }

    let mut others = timeline.samples.clone();
    let partition = others.remove(position);
    let last = SampledFault { is_last: true, length_ms: partition.duration.max_ms, ..partition };
    let required = required - usize::from(position < required);
    let fewer = (required..=others.len()).rev().map(|count| (count, 100));
    for (count, percent) in fewer.chain([80, 60, 40, 20, 0].map(|percent| (required, percent))) {
        let mut attempt = Timeline::new(schedule, &campaign.phases, schedule.at_once);
        if others[..count].iter().chain([&last]).all(|sampled| attempt.place(&shortened(sampled, schedule, percent))) {
            *timeline = attempt;
            return;
        }
    }
}

/// Cuts every second restored node of a subject off from its peers as it starts, if the campaign has
/// partitions. The node then takes writes before it has caught up, as it does behind a slow link.
pub(crate) fn isolate_restored_nodes(plan: &mut Plan, campaign: &Campaign) {
    let kinds = campaign.faults.iter().flat_map(|schedule| &schedule.kinds);
    let mut variants = kinds.filter(|kind| kind.packets == PacketChoice::All).flat_map(|kind| &kind.variants);
    let has_partitions = variants.any(|variant| matches!(variant, Variant::Partition(_)));
    if plan.subject.is_none() || campaign.nodes() < 2 || !has_partitions || plan.at_leader {
        return;
    }

    let cluster = Cluster::new(campaign.nodes() + plan.spares, campaign.subject.as_ref(), &campaign.zones);
    let restores = plan.faults.iter().enumerate().filter(|(_, planned)| planned.backup_ms().is_some());
    let isolations = restores.step_by(2).filter_map(|(position, restore)| {
        let next = plan.faults.get(position + 1);
        let free_ms = next.map_or(plan.phases.faults_until_ms(), |next| next.at_ms).checked_sub(restore.until_ms())?;
        let shape = PartitionShape::IsolateOne;
        let fault = Fault::Partition { shape, blocked: cluster.separate(&restore.fault.processes(), shape) };
        let isolation = PlannedFault::new(format!("{}-cut", restore.id), restore.until_ms(), ISOLATION_MS, fault);
        (free_ms >= ISOLATION_MS + REPAIR_MIN_MS && !plan.leader_faults.contains(&restore.id))
            .then_some((position + 1, isolation))
    });

    let isolations: Vec<_> = isolations.take(FAULTS_MAX - plan.faults.len()).collect();
    for (position, isolation) in isolations.into_iter().rev() {
        plan.faults.insert(position, isolation);
    }
}

#[cfg(test)]
mod tests {
    use crate::campaign::parse;
    use crate::{Plan, make_plan};

    fn plans(kinds: &str) -> impl Iterator<Item = Plan> {
        let text = format!(
            "campaign: test\nsubject: couchdb\nworkload: {{register: {{rate: 1}}}}\nphases: {{faults: 40s}}\n\
             faults: {{between: 1s, max_concurrent: 2, kinds: [partition: {{shapes: halves, for: [1s, 5s]}}, {kinds}]}}\n\
             expect: {{convergence: holds}}\n"
        );
        let campaign = parse("test.yaml", &text).unwrap_or_else(|errors| panic!("{errors}"));
        (0..50).map(move |seed| make_plan(&campaign, seed))
    }

    #[test]
    fn a_partition_follows_the_last_restart() {
        for plan in plans("crash: {nodes: [one, all], for: 2s, at_least: 3}") {
            let of_kind = |kind| plan.faults.iter().filter(move |planned| planned.fault.kind() == kind);
            let restarted_ms = of_kind("crash").map(|crash| crash.until_ms()).max().unwrap();
            assert!(of_kind("partition").any(|partition| partition.at_ms > restarted_ms), "{:#?}", plan.faults);
            assert!(of_kind("crash").count() >= 3);
        }
    }

    #[test]
    fn one_of_two_restored_nodes_starts_without_its_peers() {
        for plan in plans("restore: {age: 1s, for: 100ms, quiet: 5s, at_least: 2, weight: 0}") {
            let isolated = Vec::from_iter(plan.faults.windows(2).filter(|pair| pair[1].id.ends_with("-cut")));
            let [[restore, partition]] = isolated[..] else { panic!("{:#?}", plan.faults) };
            assert_eq!((restore.fault.kind(), restore.until_ms()), ("restore", partition.at_ms));
        }
    }
}
