//! Tracks ring membership over a plan. Assigns nodes to ring changes, and restricts faults and
//! operations to current members.
//!
//! The *ring* is the consistent hash ring that assigns keys to members. A *founder* is an initial
//! member, and a *spare* is a node that can join later.
//!
//! Faults are sampled independently of each other. If a plan changes the ring, all of its faults
//! are therefore revisited in order of start time, while the membership is tracked:
//!
//! ```text
//! spare  --join-----> member
//! spare  --replace--> member
//! member --retire---> leaving, until the planned end of the change --> gone
//! member --replace--> gone
//! ```
//!
//! A single-node crash or pause during a ring change targets the changing node with probability
//! 1/2. Plans without spare nodes and ring changes are not modified.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_core::ring::topology::{MemberMap, Phase, RingMember, Topology};
use hearsay_workloads::stream;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{Endpoint, PartitionShape};
use crate::campaign::NODES_MAX;
use crate::targets::{Cluster, count};
use crate::{Fault, Plan, PlannedFault, Zones};
use hearsay_faults::{RingChange, draw_blocked};

/// The time after its start during which a spare node gets no client requests, in milliseconds.
const STARTUP_MS: u64 = 500;

/// The time that a node should be free of faults before it is removed from the ring, in
/// milliseconds.
const UPTIME_BEFORE_LEAVE_MS: u64 = 1_500;

/// The time after a node's fault during which other faults avoid the node if they can, in
/// milliseconds.
const FAULT_COOLDOWN_MS: u64 = 500;

/// The planned ring membership at one point in time.
#[derive(Clone, Debug)]
pub(super) struct Members {
    /// The current members, including nodes that are still joining.
    present: BTreeSet<NodeId>,
    /// The spare nodes that have not joined yet.
    spares: BTreeSet<NodeId>,
    /// The retiring nodes, each with the end time of its change.
    leaving: BTreeMap<NodeId, u64>,
    /// The nodes that are joining or retiring, each with the start and end time of its change.
    changing: BTreeMap<NodeId, (u64, u64)>,
}

impl Members {
    /// Returns the initial membership. The spares are numbered after the members.
    pub(super) fn at_start(members: u16, spares: u16) -> Members {
        Members {
            present: (1..=members).map(NodeId).collect(),
            spares: (members + 1..=members + spares).map(NodeId).collect(),
            leaving: BTreeMap::new(),
            changing: BTreeMap::new(),
        }
    }

    /// Applies a ring change. Returns `None` if the change is impossible.
    pub(super) fn change(&mut self, planned: &PlannedFault) -> Option<()> {
        let at_ms = planned.at_ms;
        let until_ms = planned.until_ms();
        match planned.fault.ring_change() {
            Some(RingChange::Join(node)) => {
                self.spares.remove(&node).then_some(())?;
                self.present.insert(node);
                self.changing.insert(node, (at_ms, until_ms));
            }
            Some(RingChange::Retire(node)) => {
                self.present.remove(&node).then_some(())?;
                self.leaving.insert(node, until_ms);
                // A retiring node may be gone soon, so faults may target it without the startup
                // delay.
                self.changing.insert(node, (at_ms.saturating_sub(STARTUP_MS), until_ms));
            }
            Some(RingChange::Replace { node, by }) => {
                (self.present.contains(&node) && self.spares.remove(&by)).then_some(())?;
                self.present.remove(&node);
                self.present.insert(by);
                self.changing.insert(by, (at_ms, until_ms));
            }
            None => {}
        }
        Some(())
    }

    /// Returns whether a fault that starts at `at_ms` may target this node's process.
    pub(super) fn can_target(&self, node: NodeId, at_ms: u64) -> bool {
        self.present.contains(&node) || self.leaving.get(&node).is_some_and(|until_ms| at_ms < *until_ms)
    }

    /// Returns the members, including nodes that are still joining.
    pub(super) fn present(&self) -> impl Iterator<Item = NodeId> {
        self.present.iter().copied()
    }

    /// Returns the number of members, including nodes that are still joining.
    pub(super) fn count(&self) -> usize {
        self.present.len()
    }

    /// Forgets the ring changes that have ended by `at_ms`.
    fn forget_finished_changes(&mut self, at_ms: u64) {
        self.leaving.retain(|_, until_ms| at_ms < *until_ms);
        self.changing.retain(|_, (_, until_ms)| at_ms < *until_ms);
    }
}

/// Assigns nodes to every ring change and retargets the other faults to current members. Drops the
/// faults for which no node is available. `follows_zone` marks the faults that aim at a zone.
pub(super) fn assign_members(
    faults: &mut Vec<PlannedFault>,
    follows_zone: &[bool],
    cluster: &Cluster<'_>,
    spares: u16,
    seed: u64,
) {
    let founders = count(&cluster.members);
    let is_subject = cluster.subject.is_some();
    let mut retired = Vec::new();
    let mut members = Members::at_start(founders, spares);
    let mut assigned: Vec<PlannedFault> = Vec::with_capacity(faults.len());
    let mut zones = cluster.zones.clone();
    let mut between_zones = Vec::new();
    for ((index, mut planned), &follows_zone) in (0..).zip(std::mem::take(faults)).zip(follows_zone) {
        let mut rng = stream(seed, "fault-member", index);
        members.forget_finished_changes(planned.at_ms);

        let at_ms = planned.at_ms;
        // The nodes that another fault affects now, or did within the last `margin_ms`.
        let busy_nodes = |margin_ms: u64| -> BTreeSet<NodeId> {
            let active = assigned.iter().filter(|other| other.until_ms() + margin_ms > at_ms);
            active.flat_map(|other| other.fault.processes()).collect()
        };
        // A node that has just restarted cannot be stopped yet, so it stays reserved briefly after
        // a fault.
        let busy = busy_nodes(FAULT_COOLDOWN_MS);
        let retires = matches!(planned.fault.ring_change(), Some(RingChange::Retire(_)));
        let is_needed = |node: NodeId| retires && cluster.zones.surplus(node, &retired) == 0;
        let free = |margin_ms: u64| -> Vec<NodeId> {
            let busy = busy_nodes(margin_ms);
            let is_free_founder = |node: &&NodeId| node.0 <= founders && !busy.contains(node) && !is_needed(**node);
            members.present.iter().filter(is_free_founder).copied().collect()
        };
        // Prefer founders without a recent fault, because a node that has just restarted cannot be
        // asked to leave yet.
        let free = Some(free(UPTIME_BEFORE_LEAVE_MS)).filter(|free| !free.is_empty()).unwrap_or_else(|| free(0));

        if let Some(change) = planned.fault.ring_change() {
            // Drop the change if other faults occupy all nodes that could leave.
            if change.leaving_node().is_some() && free.is_empty() {
                continue;
            }
            let leaving = change.leaving_node().and_then(|_| free.choose(&mut rng).copied());
            if retires {
                retired.extend(leaving);
            }
            let joining = change.joining_node().map(|_| first_spare(&members.spares));
            planned.fault.set_ring_change(match change {
                RingChange::Join(node) => RingChange::Join(joining.unwrap_or(node)),
                RingChange::Retire(node) => RingChange::Retire(leaving.unwrap_or(node)),
                RingChange::Replace { node, by } => {
                    RingChange::Replace { node: leaving.unwrap_or(node), by: joining.unwrap_or(by) }
                }
            });
            zones.add_spares(joining.into_iter(), planned.fault.ring_change().as_slice());
            members.change(&planned).expect("the campaign was checked: there are nodes for its changes of the ring");
            assigned.push(planned);
            continue;
        }

        match &mut planned.fault {
            Fault::Partition { .. } | Fault::Links { .. } if follows_zone => between_zones.push(assigned.len()),
            fault if follows_zone => {
                let available = &members.present - &busy_nodes(0);
                if !aim_within_zone(fault, cluster.zones, &zones, &available, &mut rng) {
                    continue;
                }
            }
            Fault::Partition { shape, blocked } => {
                let Some(pairs) = partition_members(*shape, &members, &mut rng) else { continue };
                *blocked = pairs;
            }
            // The last member has no links to other nodes.
            fault @ Fault::Links { .. } if is_subject && members.count() == 1 && !affects_clients(fault) => continue,
            fault if fault.pairs().is_some() => move_links_to_members(fault, &members.present),
            fault => {
                let mut available: Vec<NodeId> =
                    members.present.iter().filter(|node| !busy.contains(node)).copied().collect();
                let wanted = fault.processes();
                if available.len() < wanted.len() {
                    let currently_busy = busy_nodes(0);
                    available = members.present.iter().filter(|node| !currently_busy.contains(node)).copied().collect();
                }

                let changing_node = members
                    .changing
                    .iter()
                    .find(|(node, (from_ms, _))| !busy.contains(node) && at_ms >= from_ms + STARTUP_MS);
                let changing_node = changing_node.map(|(node, _)| *node);
                let targets_changing_node = wanted.len() == 1
                    && matches!(fault, Fault::Crash { .. } | Fault::Pause { .. })
                    && rng.random_range(0..2) == 0;
                let targets = match changing_node {
                    Some(changing_node) if targets_changing_node => vec![changing_node],
                    // The nodes that joined later move too, because they announce their addresses in another way.
                    _ if matches!(fault, Fault::AddressChange { .. }) => {
                        let count = if wanted.len() == usize::from(founders) { available.len() } else { wanted.len() };
                        BTreeSet::from_iter(available.sample(&mut rng, count).copied()).into_iter().collect()
                    }
                    _ => {
                        let mut targets: Vec<NodeId> =
                            wanted.iter().filter(|node| available.contains(node)).copied().collect();
                        available.retain(|node| !targets.contains(node));
                        let more = wanted.len() - targets.len();
                        targets.extend(available.sample(&mut rng, more).copied());
                        targets.sort_unstable();
                        targets
                    }
                };

                // Drop the fault if other faults occupy all remaining members.
                if targets.is_empty() && !wanted.is_empty() {
                    continue;
                }
                fault.set_processes(&targets);
            }
        }

        assigned.push(planned);
    }

    // A node that joins during such a fault must not bridge the zones.
    for position in between_zones {
        if let Fault::Partition { blocked: links, .. } | Fault::Links { impaired: links, .. } =
            &mut assigned[position].fault
        {
            *links = zones.widen(links);
        }
    }
    *faults = assigned;
}

/// Moves a fault on processes to the `available` nodes of its zone. A fault on all initial members of the zone
/// affects all of them. Returns `false` if there are none.
fn aim_within_zone(
    fault: &mut Fault,
    initial: &Zones,
    current: &Zones,
    available: &BTreeSet<NodeId>,
    rng: &mut impl rand::Rng,
) -> bool {
    let wanted = fault.processes();
    let Some(zone) = wanted.first().and_then(|node| initial.index_of(*node)) else { return true };
    let local = Vec::from_iter(current.list[zone].nodes.iter().copied().filter(|node| available.contains(node)));
    let count = if wanted.len() == initial.list[zone].nodes.len() { local.len() } else { wanted.len() };
    let mut targets = Vec::from_iter(local.sample(rng, count).copied());
    targets.sort_unstable();
    fault.set_processes(&targets);
    !targets.is_empty()
}

/// Returns the blocked pairs of a partition, or `None` if too few members remain for its shape.
fn partition_members(
    shape: PartitionShape,
    members: &Members,
    rng: &mut impl rand::Rng,
) -> Option<Vec<(Endpoint, Endpoint)>> {
    let mut available: Vec<NodeId> = members.present.iter().copied().collect();
    let isolates_one_node =
        matches!(shape, PartitionShape::IsolateOne | PartitionShape::OneWay | PartitionShape::Clients);
    if !isolates_one_node {
        available.extend(members.leaving.keys());
    }
    let count = u16::try_from(available.len()).expect("the node count is in range");
    if count < shape.nodes_min() {
        return None;
    }

    let node = |end: Endpoint| match end {
        Endpoint::Node(position) => Endpoint::Node(available[usize::from(position.0) - 1]),
        Endpoint::Clients => Endpoint::Clients,
    };
    let pairs = draw_blocked(shape, count, rng).into_iter();
    Some(pairs.map(|(from, to)| (node(from), node(to))).collect())
}

/// Moves a link fault from nodes that have left to members, if none of its links exists anymore.
fn move_links_to_members(fault: &mut Fault, members: &BTreeSet<NodeId>) {
    let pairs = fault.pairs().map_or(&[][..], |pairs| pairs.pairs);
    let node = |end: Endpoint| if let Endpoint::Node(node) = end { Some(node) } else { None };
    let ends = |&(from, to): &(Endpoint, Endpoint)| node(from).into_iter().chain(node(to));
    if pairs.iter().any(|pair| ends(pair).all(|node| members.contains(&node))) {
        return;
    }

    let first: BTreeSet<NodeId> = pairs.iter().take(1).flat_map(ends).collect();
    for (gone, member) in first.difference(members).zip(members.difference(&first)) {
        fault.exchange(*gone, *member);
    }
}

fn affects_clients(fault: &Fault) -> bool {
    fault.pairs().is_some_and(|affected| affected.pairs.iter().any(|(from, _)| *from == Endpoint::Clients))
}

fn first_spare(spares: &BTreeSet<NodeId>) -> NodeId {
    *spares.first().expect("the campaign was checked: there are enough spare nodes")
}

/// The nodes that take requests at each time of a plan. A retiring node takes them until the midpoint of
/// its change.
#[derive(Debug)]
pub struct Coordinators {
    available_from: BTreeMap<u64, Vec<NodeId>>,
    zones: Zones,
}

impl Coordinators {
    /// Returns `None` if all nodes take requests all the time.
    pub fn of(plan: &Plan) -> Option<Coordinators> {
        if plan.spares == 0 && !plan.faults.iter().any(|planned| planned.fault.changes_ring()) {
            return None;
        }

        // Each event is (time in milliseconds, node, whether the node starts or stops taking requests).
        let mut events: Vec<(u64, NodeId, bool)> = Vec::new();
        for planned in &plan.faults {
            let at_ms = planned.at_ms;
            match planned.fault.ring_change() {
                Some(RingChange::Join(node)) => events.push((at_ms + STARTUP_MS, node, true)),
                Some(RingChange::Retire(node)) => events.push((at_ms + planned.duration_ms / 2, node, false)),
                Some(RingChange::Replace { node, by }) => {
                    // A returning node hands over only the keys that it stores.
                    let returns = matches!(planned.fault, Fault::ReplaceAndReturn { .. })
                        && !plan.workload.kind().is_fully_replicated();
                    let gone_ms = if returns { planned.until_ms() } else { at_ms };
                    events.extend([(gone_ms, node, false), (at_ms + STARTUP_MS, by, true)]);
                }
                None => {}
            }
        }
        events.sort_unstable();

        let mut current: BTreeSet<NodeId> = plan.cluster.members.iter().copied().collect();
        let mut available_from = BTreeMap::from([(0, Vec::from_iter(current.clone()))]);
        for (at_ms, node, becomes_available) in events {
            if becomes_available {
                current.insert(node);
            } else {
                current.remove(&node);
            }
            available_from.insert(at_ms, Vec::from_iter(current.clone()));
        }

        Some(Coordinators { available_from, zones: plan.zones.clone() })
    }

    /// Replaces a node that is unavailable at `at_ms` with another of its zone. While the only node of a
    /// zone is being replaced, there is no other, so its operations fail.
    pub fn redirect(&self, at_ms: u64, node: &mut NodeId) {
        let (_, available) = self.available_from.range(..=at_ms).next_back().expect("time 0 has members");
        if available.binary_search(node).is_err() {
            let zone = self.zones.index_of(*node);
            let local = Vec::from_iter(available.iter().filter(|other| self.zones.index_of(**other) == zone));
            if !local.is_empty() {
                *node = *local[usize::from(node.0) % local.len()];
            }
        }
    }
}

/// Returns the ring members after all changes of a plan, in ascending order.
pub fn members_at_end(plan: &Plan) -> Vec<NodeId> {
    let spares: u16 = plan.spares;
    let mut members = Members::at_start(u16::try_from(plan.cluster.members.len()).unwrap_or(u16::MAX - spares), spares);
    for planned in &plan.faults {
        // An unvalidated plan may contain an impossible change. Stop there.
        if members.change(planned).is_none() {
            break;
        }
    }
    members.present.into_iter().collect()
}

/// Returns the ring after all changes of a plan. A replacement node takes over the tokens of the
/// node that it replaces.
pub fn topology_at_end(plan: &Plan) -> Topology {
    topology_at(plan, u64::MAX)
}

/// Returns the ring after the changes that are planned to have ended by `at_ms`. It stops at the first change
/// that has not ended, because later changes may depend on it.
pub fn topology_at(plan: &Plan, at_ms: u64) -> Topology {
    let founder = |node: &NodeId| (*node, RingMember::founder());
    let mut members: MemberMap = plan.cluster.members.iter().map(founder).collect();
    for planned in &plan.faults {
        let Some(change) = planned.fault.ring_change() else { continue };
        if planned.until_ms() > at_ms {
            break;
        }
        let gone = change.leaving_node();
        let new = change.joining_node().map(|node| (node, change.leaving_node()));
        if let Some(member) = gone.and_then(|node| members.get_mut(&node)) {
            member.phase = Phase::Left;
        }
        members.extend(new.map(|(node, replaces)| (node, RingMember { replaces, ..RingMember::founder() })));
    }
    plan.topology_of(members)
}

/// Returns one message for each impossible ring change and for each fault that targets a
/// non-member.
pub(super) fn problems(plan: &Plan) -> Vec<String> {
    let mut problems = Vec::new();
    if plan.spares == 0 && !plan.faults.iter().any(|planned| planned.fault.changes_ring()) {
        return problems;
    }
    let Ok(founders) = u16::try_from(plan.cluster.members.len()) else { return problems };
    if founders.checked_add(plan.spares).is_none_or(|all| all > NODES_MAX) {
        problems.push(format!("{founders} nodes and {} spares exceed the maximum of {NODES_MAX}", plan.spares));
        return problems;
    }

    let mut members = Members::at_start(founders, plan.spares);
    for (position, planned) in plan.faults.iter().enumerate() {
        let id = &planned.id;
        let at_ms = planned.at_ms;
        if planned.fault.changes_ring() {
            let leaving = planned.fault.ring_change().and_then(RingChange::leaving_node);
            // A step may replace a node that is down.
            let is_taken_over = |other: &Fault| plan.is_scenario() && planned.fault.takes_over(other);
            let active = plan.faults[..position].iter().filter(|it| it.until_ms() > at_ms && !is_taken_over(&it.fault));
            if let Some((node, other)) = leaving.and_then(|node| {
                active.into_iter().find(|other| other.fault.processes().contains(&node)).map(|other| (node, other))
            }) {
                problems.push(format!(
                    "{id} removes {node} from the ring while {} ({}) is active on it",
                    other.id,
                    other.fault.name()
                ));
            }

            if members.change(planned).is_none() {
                problems.push(format!(
                    "{id} ({}): a joining node must be a spare, and a leaving node must be a member",
                    planned.fault.name()
                ));
            }
            if members.count() == 0
                || (plan.subject.is_none() && members.count() < usize::from(plan.cluster.replication))
            {
                problems.push(format!(
                    "{id} leaves only {} members for {} replicas",
                    members.count(),
                    plan.cluster.replication
                ));
            }
            continue;
        }

        for node in planned.fault.processes().into_iter().filter(|node| !members.can_target(*node, at_ms)) {
            problems.push(format!("{id} ({}): {node} is not a member of the ring at that time", planned.fault.name()));
        }
    }

    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::load;
    use crate::make_plan;

    fn n(number: u16) -> NodeId {
        NodeId(number)
    }

    #[test]
    fn ring_changes_and_faults_target_valid_nodes() {
        let campaign = load("ring-changes").expect("it ships");
        let mut faults_on_spares = 0;
        for seed in 0..crate::soak::seeds(100) {
            let plan = make_plan(&campaign, seed);
            assert_eq!(plan.spares, 2, "seed {seed}");
            assert_eq!(plan.validate(), [""; 0], "seed {seed}");
            let members = members_at_end(&plan);
            let topology = topology_at_end(&plan);
            assert_eq!(topology.natural().members().collect::<Vec<_>>(), members, "seed {seed}");
            assert!(members.contains(&n(6)) && members.contains(&n(7)), "seed {seed}: {members:?}");
            let is_spare = |node: &NodeId| node.0 > 5;
            faults_on_spares +=
                plan.faults.iter().filter(|planned| planned.fault.processes().iter().any(is_spare)).count();
            let at_spares = plan.operations.iter().filter(|operation| is_spare(&operation.node)).count();
            assert!(at_spares > 100, "seed {seed}: {at_spares} operations at nodes that joined");
        }
        assert!(
            faults_on_spares as u64 > crate::soak::seeds(50),
            "only {faults_on_spares} faults took a node that joined"
        );
    }

    #[test]
    fn a_plan_that_targets_non_members_is_rejected() {
        let plan = make_plan(&load("ring-changes").expect("it ships"), 1);
        let problems_with = |faults: &[(u64, u64, Fault)]| {
            let mut plan = plan.clone();
            let planned = |(index, (at_ms, duration_ms, fault)): (usize, &(u64, u64, Fault))| PlannedFault {
                id: format!("f{index}"),
                at_ms: plan.phases.faults_from_ms() + at_ms,
                duration_ms: *duration_ms,
                fault: fault.clone(),
            };
            plan.faults = faults.iter().enumerate().map(planned).collect();
            plan.validate()
        };

        let crash = |node| Fault::Crash { nodes: vec![n(node)] };
        assert_eq!(problems_with(&[(0, 900, Fault::Join { node: n(6) }), (100, 100, crash(6))]), [""; 0]);
        assert_eq!(problems_with(&[(0, 900, Fault::Retire { node: n(2) }), (100, 100, crash(2))]), [""; 0]);

        for (faults, expected) in [
            (vec![(0, 900, crash(6))], "n6 is not a member of the ring at that time"),
            (vec![(0, 900, Fault::Retire { node: n(2) }), (900, 100, crash(2))], "n2 is not a member"),
            (vec![(0, 900, Fault::Replace { node: n(2), by: n(6) }), (100, 100, crash(2))], "n2 is not a member"),
            (vec![(0, 900, Fault::Join { node: n(2) })], "must be a spare"),
            (vec![(0, 900, Fault::Retire { node: n(7) })], "a leaving node must be a member"),
            (vec![(0, 900, crash(2)), (100, 100, Fault::Retire { node: n(2) })], "removes n2 from the ring while f0"),
            (
                vec![
                    (0, 900, Fault::Retire { node: n(1) }),
                    (900, 100, Fault::Retire { node: n(2) }),
                    (1_000, 100, Fault::Retire { node: n(3) }),
                ],
                "leaves only 2 members for 3 replicas",
            ),
        ] {
            let problems = problems_with(&faults);
            assert!(problems.iter().any(|problem| problem.contains(expected)), "{expected}: {problems:?}");
        }
    }

    #[test]
    fn a_replacement_takes_over_the_tokens() {
        let mut plan = make_plan(&load("ring-changes").expect("it ships"), 1);
        let before = Topology::new(
            plan.cluster.members.iter().map(|node| (*node, RingMember::founder())).collect(),
            &plan.cluster.members,
            plan.cluster.vnodes,
            plan.cluster.replication,
        );
        plan.faults.retain(|planned| matches!(planned.fault, Fault::Replace { .. }));
        let Fault::Replace { node, by } = plan.faults[0].fault else { panic!("every plan has one") };
        let after = topology_at_end(&plan);
        assert_eq!(after.natural().owned_ranges(by), before.natural().owned_ranges(node));
        assert!(after.natural().owned_ranges(node).is_empty());
    }
}
