//! Makes a restarted node the only witness of the latest writes, so that the other replicas cannot hide what it lost.
//!
//! `#` means that the nodes are down.
//!
//! ```text
//! one minority      ##################
//! restarted node         ^       #####
//! other minority         ^           ##############
//!                        maintenance
//! ```
//!
//! The further faults lie within the quiet time around the restart.

use hearsay_core::NodeId;
use hearsay_faults::kind::FAULT_MIN_MS;
use hearsay_faults::{FaultName, Size, Variant};
use hearsay_workloads::stream;
use rand::seq::SliceRandom;

use crate::bounds::BARE_QUORUM_QUIET_MS;
use crate::campaign::{Campaign, FAULTS_MAX, FaultSchedule};
use crate::ring::Members;
use crate::subject::Purpose;
use crate::targets::restarted_node;
use crate::{Fault, Plan, PlannedFault, Subject};

/// The time between the added outages and any other fault.
const GAP_MS: u64 = 1_000;
/// The time for which each minority is down while the restarted node runs. Two restarts in a row share their quiet time.
const OUTAGE_MS: u64 = (BARE_QUORUM_QUIET_MS - GAP_MS) / 2;
/// The time at which the maintenance commands begin, within the first outage.
const COMMANDS_FROM_MS: u64 = 2_000;
const COMMANDS_MAX: usize = 2;
/// The delay of each sync while the commands run. It gives writes the time to meet a command in the middle of its work.
const SYNC_MS: u64 = 150;
/// The time for which a power cut first blocks the syncs. It gives reads the time to find a write that is not durable.
const HOLD_MS: u64 = 300;
/// The number of faults that one restart can need.
const ADDED_MAX: usize = 3 + COMMANDS_MAX;

/// Adds the outages to each restart of a single node that has room for them, if the campaign asks for that.
pub(crate) fn add_bare_quorums(plan: &mut Plan, campaign: &Campaign) {
    let Some(schedule) = campaign.faults.as_ref().filter(|schedule| schedule.has_bare_quorums) else { return };
    let Some(subject) = &campaign.subject else { return };
    let mut commands = maintenance_commands(schedule, subject);
    commands.shuffle(&mut stream(plan.seed, "quorum-commands", 0));
    let commands_each = commands.len().min(COMMANDS_MAX);
    let mut commands = commands.into_iter().cycle();
    let has_slow_disks =
        schedule.kinds.iter().flat_map(|kind| &kind.variants).any(|it| matches!(it, Variant::SlowDisk(..)));

    let mut members = Members::at_start(campaign.nodes(), plan.spares);
    let mut added: Vec<PlannedFault> = Vec::new();
    let mut restarts = Vec::new();
    for (position, restart) in plan.faults.iter().enumerate() {
        members.change(restart);
        let Some(node) = restarted_node(&restart.fault) else { continue };
        let mut peers = Vec::from_iter(members.present().filter(|peer| *peer != node));
        let minority = peers.len() / 2;
        let has_space = plan.faults.len() + added.len() + ADDED_MAX < FAULTS_MAX;
        if minority == 0 || !has_space || !has_fixed_node_and_time(plan, restart) || !has_room(plan, &added, restart) {
            continue;
        }

        restarts.push(position);
        peers.shuffle(&mut stream(plan.seed, "bare-quorum", position as u64));
        let lagging = peers.split_off(peers.len() - minority);
        let from_ms = restart.at_ms - OUTAGE_MS;
        let id = |part: &str| format!("{}-{part}", restart.id);
        added.push(PlannedFault::new(id("before"), from_ms, restart.until_ms() - from_ms, crash(&lagging)));
        added.push(PlannedFault::new(id("after"), restart.until_ms() - 1, OUTAGE_MS, crash(&peers[..minority])));

        peers.push(node);
        peers.sort();
        if has_slow_disks && commands_each > 0 {
            let slow = Fault::SlowDisk { nodes: peers.clone(), sync_ms: SYNC_MS };
            let duration_ms = (2 * COMMANDS_MAX as u64 + 1) * FAULT_MIN_MS;
            added.push(PlannedFault::new(id("slow"), from_ms + COMMANDS_FROM_MS - FAULT_MIN_MS, duration_ms, slow));
        }
        for (turn, name) in (0..).zip(commands.by_ref().take(commands_each)) {
            let mut command = Variant::Custom(name, Size::Count(1)).draw(1, &mut stream(0, "fault-sample", 0));
            command.set_processes(&peers);
            let at_ms = from_ms + COMMANDS_FROM_MS + 2 * turn * FAULT_MIN_MS;
            added.push(PlannedFault::new(id(&format!("command{}", turn + 1)), at_ms, FAULT_MIN_MS, command));
        }
    }
    for position in restarts {
        if let Fault::PowerCut { hold_ms, .. } = &mut plan.faults[position].fault {
            *hold_ms = HOLD_MS;
        }
    }
    plan.faults.append(&mut added);
    plan.faults.sort_by_key(|planned| planned.at_ms);
}

/// Returns the campaign's commands that may run on any node. A repair would wait for the nodes that are down.
fn maintenance_commands(schedule: &FaultSchedule, subject: &Subject) -> Vec<FaultName> {
    let mut names = Vec::new();
    for variant in schedule.kinds.iter().filter(|kind| kind.target.is_none()).flat_map(|kind| &kind.variants) {
        if let Variant::Custom(name, _) = variant
            && subject.purpose_of(name.as_str()) == Purpose::Maintenance
            && !names.contains(name)
        {
            names.push(*name);
        }
    }
    names
}

fn has_fixed_node_and_time(plan: &Plan, restart: &PlannedFault) -> bool {
    !plan.at_leader && !plan.leader_faults.contains(&restart.id) && !plan.triggers.contains_key(&restart.id)
}

fn has_room(plan: &Plan, added: &[PlannedFault], restart: &PlannedFault) -> bool {
    let margin_ms = OUTAGE_MS + GAP_MS;
    let until_ms = restart.until_ms() + margin_ms;
    let is_in_phase =
        plan.phases.faults_from_ms() + margin_ms <= restart.at_ms && until_ms <= plan.phases.faults_until_ms();
    let mut others = plan.faults.iter().chain(added).filter(|other| other.id != restart.id);
    is_in_phase
        && others.all(|other| {
            until_ms <= other.at_ms || other.until_ms() + margin_ms <= restart.at_ms || other.fault.is_background()
        })
}

fn crash(nodes: &[NodeId]) -> Fault {
    let mut nodes = nodes.to_vec();
    nodes.sort();
    Fault::Crash { nodes }
}
