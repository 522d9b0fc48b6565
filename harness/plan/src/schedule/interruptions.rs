//! Adds a fault to each change of a subject's members and to its maintenance commands.
//!
//! An interruption lies within the time that the plan reserves for the change or the command, which overlaps no other
//! fault. It is of a kind that the campaign lists.

use hearsay_core::NodeId;
use hearsay_faults::{PartitionShape, RingChange, Size, Variant};
use hearsay_workloads::stream;
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

use crate::campaign::{Campaign, FAULTS_MAX};
use crate::ring::Members;
use crate::subject::Purpose;
use crate::targets::Cluster;
use crate::{Fault, Interruption, Plan, PlannedFault, Subject};

/// The time for which a member is already away when a node joins.
const HEAD_START_MS: u64 = 300;
const LENGTH_MAX_MS: u64 = 2_500;

/// Adds the interruptions, if the campaign asks for them.
pub(crate) fn add_interruptions(plan: &mut Plan, campaign: &Campaign) {
    let Some(schedule) = campaign.faults.as_ref().filter(|schedule| schedule.has_interruptions) else { return };
    let Some(subject) = &campaign.subject else { return };
    let cluster = Cluster::new(campaign.nodes() + plan.spares, Some(subject), &campaign.zones);
    let mut members = Members::at_start(campaign.nodes(), plan.spares);
    let mut added: Vec<(PlannedFault, Interruption)> = Vec::new();

    for (position, planned) in plan.faults.iter().enumerate().take_while(|_| plan.faults.len() < FAULTS_MAX / 2) {
        let rng = &mut stream(plan.seed, "interruption", position as u64);
        let earlier = &plan.faults[..position];
        members.change(planned);
        let mut changed = planned.fault.processes();
        changed.extend(planned.fault.ring_change().and_then(RingChange::joining_node));
        let bystanders = Vec::from_iter(members.present().filter(|node| !changed.contains(node)));

        let (node, timing) = match planned.fault.ring_change() {
            Some(_) if bystanders.len() < 2 => continue,
            Some(change) => (bystanders.choose(rng), Timing::of_change(planned, change, earlier, subject, rng)),
            None if plan.purpose_of(&planned.fault) == Purpose::Fault => continue,
            // The first run of a command measures its duration.
            None if earlier.iter().all(|other| other.fault.title() != planned.fault.title()) => continue,
            None => {
                let involves_peers = plan.purpose_of(&planned.fault) == Purpose::Repair && !bystanders.is_empty();
                let nodes = if involves_peers && rng.random() { &bystanders } else { &changed };
                (nodes.choose(rng), Timing::during_command(planned, rng))
            }
        };

        let Some(&node) = node else { continue };
        let mut faults = candidates(node, &cluster, rng);
        faults.retain(|fault| {
            let is_listed = schedule.kinds.iter().flat_map(|kind| &kind.variants).any(|it| is_kind_of(*it, fault));
            let is_own_restart = fault.restarts() && changed.contains(&node);
            is_listed
                && !(fault.restarts() && subject.is_in_memory())
                && (is_own_restart || fault.kind() != "power-cut")
        });
        // A command that works on a node's own files can suffer only from a restart.
        if changed.contains(&node) && faults.iter().any(Fault::restarts) {
            faults.retain(Fault::restarts);
        }
        let Some(fault) = faults.choose(rng) else { continue };

        let duration_ms = (planned.until_ms() - timing.at_ms).saturating_sub(1).clamp(1, LENGTH_MAX_MS);
        let fault = PlannedFault::new(format!("{}-during", planned.id), timing.at_ms, duration_ms, fault.clone());
        added.push((fault, Interruption { of: planned.id.clone(), after_percent: timing.after_percent }));
    }

    for (fault, interruption) in added {
        plan.interruptions.insert(fault.id.clone(), interruption);
        plan.faults.push(fault);
    }
    plan.faults.sort_by_key(|planned| planned.at_ms);
}

/// The start of an interruption.
struct Timing {
    at_ms: u64,
    after_percent: Option<u8>,
}

impl Timing {
    fn during_command(planned: &PlannedFault, rng: &mut impl Rng) -> Timing {
        Timing { at_ms: planned.at_ms + 1, after_percent: Some(rng.random_range(10..=90)) }
    }

    fn of_change(
        planned: &PlannedFault,
        change: RingChange,
        earlier: &[PlannedFault],
        subject: &Subject,
        rng: &mut impl Rng,
    ) -> Timing {
        // The commands that add a member may refuse to do so while another one is away.
        let has_commands = subject.rejoin.as_ref().is_some_and(|rejoin| !rejoin.before.is_empty());
        let free_from_ms = earlier.iter().map(PlannedFault::until_ms).max();
        let has_room = free_from_ms.is_some_and(|from_ms| from_ms + 2 * HEAD_START_MS < planned.at_ms);
        let at_ms = match change {
            RingChange::Retire(_) => return Timing::during_command(planned, rng),
            RingChange::Join(_) if !has_commands && has_room && rng.random_ratio(2, 3) => planned.at_ms - HEAD_START_MS,
            _ => planned.at_ms + planned.duration_ms * rng.random_range(5..=30) / 100,
        };
        Timing { at_ms, after_percent: None }
    }
}

/// Returns a fault of each kind that takes one node out of service.
fn candidates(node: NodeId, cluster: &Cluster<'_>, rng: &mut impl Rng) -> Vec<Fault> {
    let one = Size::Count(1);
    let mut faults = Vec::new();
    for variant in [Variant::Crash(one), Variant::PowerCut(one), Variant::Pause(one)] {
        let mut fault = variant.draw(1, rng);
        fault.set_processes(&[node]);
        faults.push(fault);
    }
    if cluster.members.len() > 1 {
        let shape = PartitionShape::IsolateOne;
        faults.push(Fault::Partition { shape, blocked: cluster.separate(&[node], shape) });
    }
    faults
}

fn is_kind_of(variant: Variant, fault: &Fault) -> bool {
    matches!(
        (variant, fault),
        (Variant::Crash(_), Fault::Crash { .. })
            | (Variant::PowerCut(_), Fault::PowerCut { .. })
            | (Variant::Pause(_), Fault::Pause { .. })
            | (Variant::Partition(_), Fault::Partition { .. })
    )
}

impl Plan {
    /// Returns whether one of two faults is meant to interrupt the other.
    pub fn is_interruption(&self, one: &PlannedFault, other: &PlannedFault) -> bool {
        let interrupts = |fault: &PlannedFault, target: &PlannedFault| {
            self.interruptions.get(&fault.id).is_some_and(|interruption| interruption.of == target.id)
        };
        interrupts(one, other) || interrupts(other, one)
    }
}
