//! Generates and schedules the faults of a plan.
//!
//! The required faults (`at_least`) are placed first, in random order. Random faults are then added
//! until no more fit. Every fault is healed, and a gap has passed, before the fault phase ends.
//!
//! Invariants:
//!
//! - Faults start in the order of their IDs.
//! - At most `at_once` faults are active together. They differ in kind and in their processes.
//! - A wipe overlaps no other fault, and has its quiet time before and after it.
//! - An upgrade or a `replace-and-return` overlaps no other fault.
//! - With `interruptions`, a subject's command overlaps only the fault that is meant to hit it ([`interruptions`]).
//! - The rounds of [`bare_quorums`] come first, and overlap no other fault.
//! - A fault with a trigger overlaps only the crash that provokes its event.
//! - A fault on connections meets neither a subject's commands nor a query for the leader.
//! - No partition lies entirely inside a fault that stops all of its senders.
//! - Background faults run concurrently with all others ([`background`]), unless they have a quiet
//!   time. They then overlap no other fault.
//! - If the replicas must converge, a partition follows its last restart where possible ([`repairs`]).
//!
//! The length, gap, targets and order of a fault come from random streams that are keyed by its
//! variant and occurrence number. Removing a kind from the campaign therefore leaves the other
//! faults unchanged, except that they move closer together.

mod background;
mod bare_quorums;
mod interruptions;
mod repairs;
mod scripted;
mod triggered;

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_faults::kind::FAULT_MIN_MS;
use hearsay_faults::{ActiveFaults, Endpoint, Target, Trigger};
use hearsay_workloads::stream;
use rand::{Rng, RngExt};

use super::Phases;
use super::ring::assign_members;
use crate::bounds::bare_quorums_ms;
use crate::campaign::{Campaign, FAULTS_MAX, FaultKind, FaultSchedule, Span, Variant, expects_convergence};
use crate::targets::Cluster;
use crate::{Fault, PacketChoice, PlannedFault};
pub(crate) use bare_quorums::add_bare_quorums;
pub(crate) use interruptions::add_interruptions;
pub(crate) use repairs::isolate_restored_nodes;
pub use repairs::separates_nodes;
pub(crate) use scripted::generate_scripted;
use triggered::{Triggered, sample_trigger};

/// The fault phase counts as full after this many consecutive random faults fail to fit.
const MISSES_MAX: u32 = 16;

/// The parts of a plan that describe its faults.
#[derive(Default)]
pub(crate) struct Generated {
    pub(super) faults: Vec<PlannedFault>,
    pub(super) leader_faults: Vec<String>,
    pub(super) triggers: BTreeMap<String, Trigger>,
}

impl Campaign {
    /// Returns the nodes among which one of the campaign's faults chooses its targets.
    pub fn fault_candidates(&self, kind: &FaultKind, variant: Variant) -> Vec<NodeId> {
        self.targets().candidates(kind, variant)
    }

    fn targets(&self) -> Cluster<'_> {
        Cluster::new(self.nodes(), self.subject.as_ref(), &self.zones)
    }
}

/// Returns all faults of a run, sorted by start time.
pub(super) fn generate_faults(schedule: &FaultSchedule, campaign: &Campaign, seed: u64) -> Generated {
    let phases = &campaign.phases;
    let mut sampler = FaultSampler { cluster: campaign.targets(), seed, occurrences: BTreeMap::new() };
    let mut all = background::place_background(schedule, phases, &mut sampler);
    let schedule = &schedule.only(false);
    let mut required = sample_required(schedule, &mut sampler);
    if campaign.subject.is_some() && expects_convergence(&campaign.expect) {
        repairs::restart_some_nodes_last(&mut required, campaign.nodes());
    }
    let mut timeline = place_required(schedule, phases, &required);
    fill(schedule, &mut sampler, &mut timeline, (FAULTS_MAX - all.len()) / schedule.faults_per_entry());
    if expects_convergence(&campaign.expect) {
        repairs::end_with_partition(&mut timeline, schedule, campaign, required.len());
    }
    background::move_out_of_outages(&mut all, &timeline);
    all.append(&mut timeline.placed);
    let crashes: Vec<Placed> = all.iter_mut().filter_map(Placed::take_provoking_crash).collect();
    all.extend(crashes);
    all.sort_by_key(|placed| placed.from_ms);

    let id = |position: usize| format!("f{}", position + 1);
    let at_leader = all.iter().enumerate().filter(|(_, placed)| placed.at_leader).map(|(position, _)| id(position));
    let leader_faults = at_leader.collect();
    let trigger = |(position, placed): (usize, &mut Placed)| Some((id(position), placed.triggered.take()?.trigger));
    let triggers = all.iter_mut().enumerate().filter_map(trigger).collect();

    let follows_zone: Vec<bool> = all.iter().map(|placed| placed.follows_zone).collect();
    let mut packets: BTreeMap<_, _> =
        all.iter().enumerate().map(|(position, placed)| (id(position), placed.packets.clone())).collect();
    let placed = all.into_iter().enumerate();
    let planned = placed.map(|(position, placed)| PlannedFault {
        id: id(position),
        at_ms: placed.from_ms,
        duration_ms: placed.until_ms - placed.from_ms,
        fault: placed.fault,
    });
    let mut planned: Vec<PlannedFault> = planned.collect();

    if schedule.spares > 0 || planned.iter().any(|planned| planned.fault.changes_ring()) {
        assign_members(&mut planned, &follows_zone, &sampler.cluster, schedule.spares, seed);
    }
    let limit = |planned: PlannedFault| PlannedFault {
        fault: planned.fault.limited_to(packets.remove(&planned.id).unwrap_or_default()),
        ..planned
    };
    Generated { faults: planned.into_iter().map(limit).collect(), leader_faults, triggers }
}

/// A sampled fault that has no start time yet.
#[derive(Clone)]
struct SampledFault {
    fault: Fault,
    packets: PacketChoice,
    follows_zone: bool,
    at_leader: bool,
    triggered: Option<Triggered>,
    /// Whether membership changes overlap no other fault. A subject's commands may wait for a quorum,
    /// and no fault is healed while they run.
    isolates_changes: bool,
    /// Whether custom faults overlap no other fault, which leaves room for their interruptions.
    isolates_commands: bool,
    /// Whether the fault starts after all earlier faults have ended.
    is_last: bool,
    duration: Span,
    quiet_ms: u64,
    /// The length, sampled from `duration`.
    length_ms: u64,
    /// The gap before the fault.
    gap_ms: u64,
    /// A random sort key that orders the required faults.
    order: u64,
}

/// Samples faults and counts the occurrences of each variant.
struct FaultSampler<'a> {
    cluster: Cluster<'a>,
    seed: u64,
    /// The number of samples so far, keyed by variant code.
    occurrences: BTreeMap<u64, u64>,
}

impl FaultSampler<'_> {
    fn draw(&mut self, schedule: &FaultSchedule, kind: &FaultKind, variant: Variant) -> SampledFault {
        let occurrence = self.occurrences.entry(variant.code()).or_default();
        let index = variant.code() << 32 | *occurrence;
        *occurrence += 1;

        let mut targets = stream(self.seed, "fault-target", index);
        let fault = self.cluster.sample(kind, variant, &mut targets);
        SampledFault {
            triggered: sample_trigger(schedule, kind, variant, &fault, &self.cluster, &mut targets),
            fault,
            packets: kind.packets.clone(),
            follows_zone: self.cluster.follows_zone(kind),
            at_leader: kind.target.as_ref().map_or(schedule.at_leader, |target| *target == Target::Leader),
            isolates_changes: self.cluster.subject.is_some(),
            isolates_commands: schedule.has_interruptions,
            is_last: false,
            duration: kind.duration,
            quiet_ms: kind.quiet_ms,
            length_ms: sample_span(kind.duration, &mut stream(self.seed, "fault-length", index)),
            gap_ms: sample_span(schedule.between, &mut stream(self.seed, "fault-gap", index)),
            order: stream(self.seed, "fault-order", index).next_u64(),
        }
    }
}

fn sample_span(span: Span, rng: &mut impl Rng) -> u64 {
    rng.random_range(span.min_ms..=span.max_ms)
}

/// Samples the required faults and returns them in random order.
fn sample_required(schedule: &FaultSchedule, sampler: &mut FaultSampler<'_>) -> Vec<SampledFault> {
    let mut required = Vec::new();
    for kind in &schedule.kinds {
        // Shuffle the variants, because `at_least` may be too small to include all of them.
        let mut rotation = kind.variants.clone();
        rotation.sort_by_key(|variant| stream(sampler.seed, "fault-turn", variant.code()).next_u64());
        let rotation = rotation.iter().cycle().take(usize::try_from(kind.at_least).expect("a small number"));
        required.extend(rotation.map(|variant| sampler.draw(schedule, kind, *variant)));
    }
    // A wait for a trigger delays all later faults, which may then no longer fit.
    required.sort_by_key(|sampled| (sampled.triggered.is_some(), sampled.order));
    required
}

/// Places the required faults, and shrinks their lengths and gaps toward the minimums until all
/// fit. Campaign validation ensures that they fit one after another at the minimums.
fn place_required(schedule: &FaultSchedule, phases: &Phases, required: &[SampledFault]) -> Timeline {
    let attempts = [100, 80, 60, 40, 20, 0].map(|percent| (schedule.at_once, percent));
    for (at_once, percent) in attempts.into_iter().chain([(1, 0)]) {
        let mut timeline = Timeline::new(schedule, phases, at_once);
        let all_fit = required.iter().all(|sampled| timeline.place(&shortened(sampled, schedule, percent)));
        if all_fit {
            timeline.at_once = schedule.at_once;
            return timeline;
        }
    }
    unreachable!("the campaign was checked: its required faults fit into {} ms", phases.faults_ms);
}

/// Returns a copy whose length and gap keep only `percent` of their excess over the minimum.
fn shortened(sampled: &SampledFault, schedule: &FaultSchedule, percent: u64) -> SampledFault {
    let scale = |value_ms: u64, min_ms: u64| min_ms + (value_ms - min_ms) * percent / 100;
    SampledFault {
        length_ms: scale(sampled.length_ms, sampled.duration.min_ms),
        gap_ms: scale(sampled.gap_ms, schedule.between.min_ms),
        ..sampled.clone()
    }
}

/// Fills the rest of the phase with random faults.
fn fill(schedule: &FaultSchedule, sampler: &mut FaultSampler<'_>, timeline: &mut Timeline, faults_max: usize) {
    let total: u64 = schedule.kinds.iter().map(|kind| u64::from(kind.weight)).sum();
    let mut misses = 0;
    let mut choices = 0;
    while total > 0 && misses < MISSES_MAX && timeline.placed.len() < faults_max {
        let mut choice = stream(sampler.seed, "fault-choice", choices);
        choices += 1;
        let mut at = choice.random_range(0..total);
        let kind = schedule.kinds.iter().find(|kind| {
            let weight = u64::from(kind.weight);
            let found = at < weight;
            at = at.saturating_sub(weight);
            found
        });
        let kind = kind.expect("the weights sum up to the total");
        let variant = kind.variants[choice.random_range(0..kind.variants.len())];
        let sampled = sampler.draw(schedule, kind, variant);
        let fits = timeline.place(&sampled) || timeline.place(&shortened(&sampled, schedule, 0));
        misses = if fits { 0 } else { misses + 1 };
    }
}

/// A fault with its start and end time.
struct Placed {
    from_ms: u64,
    until_ms: u64,
    quiet_ms: u64,
    fault: Fault,
    packets: PacketChoice,
    follows_zone: bool,
    at_leader: bool,
    triggered: Option<Triggered>,
}

impl Placed {
    fn new(sampled: SampledFault, from_ms: u64) -> Placed {
        let SampledFault { fault, packets, follows_zone, at_leader, triggered, quiet_ms, length_ms, .. } = sampled;
        Placed { from_ms, until_ms: from_ms + length_ms, quiet_ms, fault, packets, follows_zone, at_leader, triggered }
    }

    /// Returns the crash that provokes the event of this fault. That crash takes over the aim at the
    /// leader, because the fault itself follows the event.
    fn take_provoking_crash(&mut self) -> Option<Placed> {
        let triggered = self.triggered.as_mut()?;
        Some(Placed {
            fault: triggered.crash.take()?,
            from_ms: self.from_ms - if triggered.is_failover { 1 } else { FAULT_MIN_MS },
            until_ms: self.from_ms + u64::from(triggered.is_failover),
            quiet_ms: 0,
            packets: PacketChoice::All,
            follows_zone: false,
            at_leader: std::mem::take(&mut self.at_leader) || triggered.is_failover,
            triggered: None,
        })
    }
}

/// The faults placed in the fault phase so far, sorted by start time.
struct Timeline {
    placed: Vec<Placed>,
    /// The sample of each placed fault.
    samples: Vec<SampledFault>,
    at_once: u32,
    from_ms: u64,
    until_ms: u64,
    gap_min_ms: u64,
}

impl Timeline {
    fn new(schedule: &FaultSchedule, phases: &Phases, at_once: u32) -> Timeline {
        Timeline {
            placed: Vec::new(),
            samples: Vec::new(),
            at_once,
            from_ms: phases.faults_from_ms() + bare_quorums_ms(schedule.bare_quorums),
            until_ms: phases.faults_until_ms(),
            gap_min_ms: schedule.between.min_ms,
        }
    }

    /// Places a fault as early as the rules allow after the start of the previous fault. Returns
    /// `false` if it does not fit.
    fn place(&mut self, sampled: &SampledFault) -> bool {
        let start_of_last = self.placed.last().map_or(self.from_ms, |last| last.from_ms);
        let mut from_ms = start_of_last + sampled.gap_ms;
        // Each iteration waits for at least one more fault to heal, so the loop terminates.
        while let Some(later_ms) = self.earliest_retry_time(sampled, from_ms) {
            assert!(later_ms > from_ms, "a retry must be scheduled later");
            from_ms = later_ms;
        }
        from_ms = from_ms.max(self.from_ms + sampled.quiet_ms);
        let until_ms = from_ms + sampled.length_ms;
        if until_ms + self.gap_min_ms.max(sampled.quiet_ms) > self.until_ms {
            return false;
        }
        self.placed.push(Placed::new(sampled.clone(), from_ms));
        self.samples.push(sampled.clone());
        true
    }

    /// Returns the earliest time worth trying next, or `None` if the fault may start at `from_ms`.
    fn earliest_retry_time(&self, sampled: &SampledFault, from_ms: u64) -> Option<u64> {
        let clear_ms = |placed: &Placed| placed.until_ms + sampled.gap_ms.max(placed.quiet_ms).max(sampled.quiet_ms);
        let near: Vec<&Placed> = self.placed.iter().filter(|placed| clear_ms(placed) > from_ms).collect();
        let excluded = near.iter().filter(|placed| {
            exclude_each_other(&placed.fault, &sampled.fault)
                || sampled.is_last
                || placed.fault.is_background()
                || sampled.fault.is_background()
                || (placed.fault.disrupts_connections() && (sampled.at_leader || runs_commands(&sampled.fault)))
                || (sampled.fault.disrupts_connections() && runs_commands(&placed.fault))
                || placed.triggered.is_some()
                || sampled.triggered.is_some()
                || (sampled.isolates_commands && (is_custom(&placed.fault) || is_custom(&sampled.fault)))
                || (sampled.isolates_changes && (placed.fault.changes_ring() || sampled.fault.changes_ring()))
                || (from_ms + sampled.length_ms <= placed.until_ms && silences(&placed.fault, &sampled.fault))
        });
        let after_excluded = excluded.map(|placed| clear_ms(placed)).max();
        let is_full = near.len() >= usize::try_from(self.at_once).expect("a small number");
        let after_first = if is_full { near.iter().map(|placed| clear_ms(placed)).min() } else { None };
        after_excluded.max(after_first)
    }
}

/// Returns whether a fault may run commands of the subject, which connect to the nodes.
fn runs_commands(fault: &Fault) -> bool {
    matches!(fault, Fault::Custom { .. } | Fault::Leave { .. })
}

fn is_custom(fault: &Fault) -> bool {
    matches!(fault, Fault::Custom { .. })
}

/// Returns whether `outage` stops every node whose packets `network` would affect.
fn silences(outage: &Fault, network: &Fault) -> bool {
    let Some(affected) = network.pairs() else { return false };
    let absent = ActiveFaults::combined([outage]).absent;
    affected.pairs.iter().all(|(from, _)| matches!(from, Endpoint::Node(node) if absent.contains(node)))
}

/// Returns whether two faults must not be active at the same time.
pub(super) fn exclude_each_other(first: &Fault, other: &Fault) -> bool {
    if first.is_background() || other.is_background() {
        return first.same_kind(other);
    }
    if [first, other].into_iter().any(|fault| fault.is_procedure() || matches!(fault, Fault::ReplaceAndReturn { .. })) {
        return true;
    }
    let shares_process = first.processes().iter().any(|node| other.processes().contains(node));
    first.same_kind(other) || !first.empties().is_empty() || !other.empties().is_empty() || shares_process
}
