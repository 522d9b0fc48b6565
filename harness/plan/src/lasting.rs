//! The fault that is never healed. It is the last fault of its plan.
//!
//! Such a fault leaves some *remaining* nodes, which are up and reach each other and the clients. The others are *lost*.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Needs, find};
use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Endpoint, Target};
use hearsay_workloads::{Expectation, Level, WorkloadSpec, stream};
use rand::Rng;
use rand::seq::IndexedRandom;

use crate::campaign::{Campaign, FaultKind, Swarm, Variant};
use crate::diagnostic::Diagnostic;
use crate::make::unchecked_plan;
use crate::swarm::level_choices;
use crate::targets::{Cluster, count};
use crate::zones::Zone;
use crate::{Fault, Plan, PlannedFault, members_at_end, separates_nodes};

/// The number of samples from which a fault is chosen, or by which the sizes of a variant are estimated.
const SAMPLES: u64 = 16;

/// A message and its help.
type Problem = (String, &'static str);

/// The reason why a system cannot be tested under a fault that is never healed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LastingError {
    /// The fault has another kind.
    #[error("only a `crash`, or a `partition` of all packets, can last until the end")]
    Kind,
    /// The workload cannot tell which messages were lost with their node.
    #[error("the `{0}` workload needs all nodes to return")]
    Workload(&'static str),
    /// The campaign expects such a model.
    #[error("the model `{0}` needs all nodes to return")]
    Model(&'static str),
    /// All servers are lost.
    #[error("no node that serves clients would remain")]
    NoServer,
    /// The remaining replicas cannot meet a level, or the lost ones can hold all copies.
    #[error("the level `{level}` cannot be guaranteed after the loss of {lost} of {replication} replicas")]
    Level {
        /// The name of the level.
        level: String,
        /// The largest number of lost replicas of a key.
        lost: usize,
        /// The number of replicas of a key.
        replication: u8,
    },
}

impl LastingError {
    fn help(&self) -> &'static str {
        match self {
            LastingError::Kind => "use one of these faults, or let this fault end",
            LastingError::Workload(_) => "use another workload, or let this fault end",
            LastingError::Model(_) => "remove the model from `expect`",
            LastingError::NoServer => "let the fault affect fewer nodes",
            LastingError::Level { .. } => {
                "lose fewer replicas, raise `replication`, or use a level that the remaining replicas can meet"
            }
        }
    }
}

/// Returns the members that a fault makes unusable. Of two nodes that cannot reach each other, the one with more
/// broken links is lost, or else the one with the lower `rank`.
pub fn lost_nodes<R: Ord>(fault: &Fault, members: &[NodeId], rank: impl Fn(NodeId) -> R) -> BTreeSet<NodeId> {
    let ActiveFaults { mut down, blocked, .. } = ActiveFaults::combined([fault]);
    let mut broken: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for pair in blocked {
        match pair {
            (Endpoint::Node(one), Endpoint::Node(other)) if members.contains(&one) && members.contains(&other) => {
                broken.entry(one).or_default().insert(other);
                broken.entry(other).or_default().insert(one);
            }
            (Endpoint::Node(node), Endpoint::Clients) | (Endpoint::Clients, Endpoint::Node(node)) => {
                _ = down.insert(node)
            }
            _ => {}
        }
    }

    let mut lost = down;
    loop {
        let counts = broken.iter().filter(|(node, _)| !lost.contains(node));
        let counts =
            counts.map(|(node, peers)| (peers.difference(&lost).count(), *node)).filter(|(count, _)| *count > 0);
        let Some((_, node)) = counts.max_by_key(|(count, node)| (*count, Reverse(rank(*node)))) else {
            break;
        };
        lost.insert(node);
    }
    lost.retain(|node| members.contains(node));
    lost
}

impl Plan {
    /// Returns the index of the fault that is never healed.
    pub fn lasting_index(&self) -> Option<usize> {
        let id = self.lasting_fault.as_ref()?;
        self.faults.iter().rposition(|planned| planned.id == *id)
    }

    /// Returns the ID in `lasting_fault` if the plan does not have that fault.
    pub(crate) fn unknown_lasting_fault(&self) -> Option<&str> {
        if self.lasting_index().is_none() { self.lasting_fault.as_deref() } else { None }
    }

    /// Checks that the system can be tested after a fault that is never healed.
    ///
    /// # Errors
    /// Returns the first reason why it cannot.
    pub fn can_outlive(&self, fault: &Fault) -> Result<(), LastingError> {
        let members = members_at_end(self);
        let lost = lost_nodes(fault, &members, |node| self.serves_clients(node));
        if !matches!(fault, Fault::Crash { .. } | Fault::Partition { .. }) {
            return Err(LastingError::Kind);
        }
        if self.workload.kind().is_fully_replicated() && !matches!(self.workload, WorkloadSpec::Membership(_)) {
            return Err(LastingError::Workload(self.workload.name()));
        }
        let must_hold = self.expect.iter().filter(|(_, expected)| **expected == Expectation::Holds);
        let mut checkers = must_hold.filter_map(|(model, _)| find(model));
        if let Some(checker) = checkers.find(|checker| checker.properties.needs == Needs::NodeStatus) {
            return Err(LastingError::Model(checker.name));
        }
        if members.iter().all(|node| lost.contains(node) || !self.serves_clients(*node)) {
            return Err(LastingError::NoServer);
        }

        // The guarantees of Hearsay's node allow for the loss of one copy of a value.
        if !self.abilities().has_known_protocol || self.workload.kind().is_fully_replicated() {
            return Ok(());
        }
        let load = self.workload.load();
        let mut levels =
            [load.read_level, load.write_level].into_iter().chain(load.read_primaries).chain(load.write_primaries);
        levels.try_for_each(|level| self.check_level(level, &lost))
    }

    /// Returns the lost and the total number of a key's replicas in each zone, or nothing if keys ignore zones.
    fn losses_by_zone(&self, lost: &BTreeSet<NodeId>) -> Vec<(usize, u8)> {
        let loss = |zone: &Zone| {
            let nodes = zone.nodes.iter().filter(|node| lost.contains(node)).count();
            zone.replication.map(|replication| (nodes.min(replication.into()), replication))
        };
        self.zones.list.iter().filter_map(loss).collect()
    }

    /// Checks that the remaining replicas of every key can meet a level, and keep a copy of its writes.
    fn check_level(&self, level: Level, lost: &BTreeSet<NodeId>) -> Result<(), LastingError> {
        let check = |needed: u8, lost: usize, replication: u8| {
            let is_unavailable = usize::from(needed) + lost > replication.into();
            let can_lose_all_copies = lost > 1 && usize::from(needed) <= lost;
            if is_unavailable || can_lose_all_copies {
                return Err(LastingError::Level { level: level.to_string(), lost, replication });
            }
            Ok(())
        };

        let zones = self.losses_by_zone(lost);
        if let Some(level) = level.by_zone() {
            let mut zones = zones.into_iter();
            return zones.try_for_each(|(lost, factor)| check(level.replicas(factor, true), lost, factor));
        }
        let replication = self.cluster.replication;
        let lost = if zones.is_empty() { lost.len() } else { zones.iter().map(|(lost, _)| lost).sum() };
        level.replicas(replication).map_or(Ok(()), |needed| check(needed, lost.min(replication.into()), replication))
    }

    /// Forgets the fault that is never healed if the plan no longer has it.
    pub fn remove_unused_lasting_fault(&mut self) {
        if self.lasting_index().is_none() {
            self.lasting_fault = None;
        }
    }

    /// Returns the problem of the fault that is never healed, in a plan that may have been edited.
    pub(crate) fn lasting_problem(&self) -> Option<String> {
        let index = self.lasting_index()?;
        let PlannedFault { id, fault, .. } = &self.faults[index];
        match self.can_outlive(fault) {
            _ if index + 1 < self.faults.len() => Some(format!("{id} is never healed, so it must be the last fault")),
            // The size of a fault can depend on the seed, and a run that skips the fault is `unknown`.
            Ok(()) | Err(LastingError::NoServer | LastingError::Level { .. }) => None,
            Err(error) => Some(format!("{id} is never healed, but {error}")),
        }
    }

    /// Returns the problem of the first of `faults` that cannot be the last fault of this plan.
    fn problem_of(&self, faults: &[Fault]) -> Option<Problem> {
        let members = members_at_end(self);
        // The steps of a scenario can promote any node, and so can the operator of a pair. If zones hold the replicas,
        // only the levels decide.
        let counts_replicas = !self.zones.factors().is_empty() && !self.workload.kind().is_fully_replicated();
        let needs_majority = !self.is_scenario() && !counts_replicas;
        faults.iter().find_map(|fault| {
            let lost = lost_nodes(fault, &members, |_| ()).len();
            let lacks_majority = needs_majority && lost > 1 && 2 * lost >= members.len();
            let (reason, help) = match self.can_outlive(fault) {
                Err(error) => (error.to_string(), error.help()),
                Ok(()) if lacks_majority => ("no majority would remain".to_owned(), "let the fault affect a minority"),
                Ok(()) => return None,
            };
            Some((format!("the fault `{}` cannot last until the end: {reason}", fault.title()), help))
        })
    }

    /// Samples a fault among the members that the other faults leave.
    fn sample_lasting(&self, kind: &FaultKind, variant: Variant, rng: &mut impl Rng) -> Fault {
        let members = members_at_end(self);
        let positions = Cluster::new(count(&members), self.subject.as_ref(), &self.zones);
        let mut fault = positions.sample(kind, variant, rng).limited_to(kind.packets.clone());
        for (position, member) in positions.members.into_iter().zip(members).rev() {
            fault.exchange(position, member);
        }
        fault
    }

    /// Returns whether a fault can take a node whose repair only the final reads would show. Such a node was cut off by
    /// the last partition.
    fn hides_repair(&self, fault: &Fault) -> bool {
        let partition = self.faults.iter().rfind(|planned| separates_nodes(&planned.fault));
        let Some(partition) = partition else { return false };
        if !self.expect.contains_key("eventual") {
            return false;
        }
        let members = members_at_end(self);
        let endangered = &lost_nodes(fault, &members, |node| node) | &lost_nodes(fault, &members, Reverse);
        !lost_nodes(&partition.fault, &members, |node| node).is_disjoint(&endangered)
    }

    /// Adds one of the campaign's `lasting` faults at the end of the fault phase.
    pub(crate) fn add_lasting_fault(&mut self, campaign: &Campaign) {
        let rng = &mut stream(self.seed, "lasting-fault", 0);
        let kinds = campaign.faults.as_ref().map_or(&[][..], |schedule| &schedule.lasting);
        let sample = |_| {
            let kind = kinds.choose(rng)?;
            Some((kind, self.sample_lasting(kind, *kind.variants.choose(rng)?, rng)))
        };
        let mut samples = Vec::from_iter((0..SAMPLES).map_while(sample));
        // The size of a fault can depend on the seed.
        if samples.iter().any(|(_, fault)| self.can_outlive(fault).is_ok()) {
            samples.retain(|(_, fault)| self.can_outlive(fault).is_ok());
        }
        let choice = samples.iter().find(|(_, fault)| !self.hides_repair(fault)).or(samples.first());
        let Some((kind, fault)) = choice.cloned() else { return };

        // The planner drops the faults that find no node, so the numbers can have gaps.
        let numbers = self.faults.iter().filter_map(|planned| planned.id.strip_prefix('f')?.parse::<usize>().ok());
        let id = format!("f{}", numbers.max().unwrap_or(0) + 1);
        let at_leader = campaign.faults.as_ref().is_some_and(|schedule| schedule.at_leader);
        if !self.at_leader && kind.target.as_ref().map_or(at_leader, |target| *target == Target::Leader) {
            self.leader_faults.push(id.clone());
        }
        self.faults.push(PlannedFault::new(id.clone(), self.phases.faults_until_ms() - 1, 1, fault));
        self.lasting_fault = Some(id);
    }
}

impl Campaign {
    /// Returns the problem of a fault that is never healed, if the campaign is valid otherwise. Every cluster and every
    /// level that `swarm` can select must outlive the fault.
    pub(crate) fn lasting_problem(&self) -> Option<Diagnostic> {
        let plan = unchecked_plan(self, 0);
        let faults = self.sample_lasting_faults(&plan);
        if let Some((message, help)) = plan.problem_of(&faults) {
            return Some(Diagnostic::new(message, help));
        }

        // The audit of the campaign refuses the sizes that zones determine.
        let nodes = self.swarm.nodes.filter(|_| self.zones.is_empty());
        // The share of a minority depends on whether the number of nodes is even.
        let sizes = nodes.map(|(lower, upper)| BTreeSet::from([lower, upper.min(lower + 1), upper]));
        sizes.unwrap_or([self.nodes()].into()).into_iter().find_map(|nodes| {
            let (settings, (message, _)) = self.swarm_problem(nodes)?;
            let help = format!("`swarm` allows {settings}; narrow its choices, or remove `faults.lasting`");
            Some(Diagnostic::new(message, &help))
        })
    }

    /// Returns the settings with which a cluster of `nodes` cannot outlive a fault, and the problem.
    fn swarm_problem(&self, nodes: u16) -> Option<(String, Problem)> {
        let Swarm { read_levels, write_levels, replication, .. } = &self.swarm;
        if self.swarm.nodes.is_none() && replication.is_none() && read_levels.is_empty() && write_levels.is_empty() {
            return None;
        }
        let replication = replication.filter(|_| self.zones.factors().is_empty());
        let (lower, upper) = replication.unwrap_or((self.cluster.replication, self.cluster.replication));
        let mut campaign = self.clone();
        campaign.cluster.members = (1..=nodes).map(NodeId).collect();
        campaign.cluster.replication = lower;
        let mut plan = unchecked_plan(&campaign, 0);
        let faults = self.sample_lasting_faults(&plan);

        for replication in (lower..=upper).filter(|replication| u16::from(*replication) <= nodes) {
            plan.cluster.replication = replication;
            for read in level_choices(read_levels, self.workload.read_level(), replication) {
                for write in level_choices(write_levels, self.workload.write_level(), replication) {
                    let load = plan.workload.load_mut();
                    load.read_level = read;
                    load.write_level = write;
                    if let Some(problem) = plan.problem_of(&faults) {
                        let size = format!("{nodes} nodes with replication {replication}");
                        return Some((format!("{size}, reads at {read} and writes at {write}"), problem));
                    }
                }
            }
        }
        None
    }

    /// Returns the fault of a plan that is never healed, and samples of the campaign's other choices.
    fn sample_lasting_faults(&self, plan: &Plan) -> Vec<Fault> {
        let mut faults = Vec::new();
        for kind in self.faults.iter().flat_map(|schedule| &schedule.lasting) {
            for variant in &kind.variants {
                let sample = |seed| plan.sample_lasting(kind, *variant, &mut stream(seed, "lasting-fault", 0));
                faults.extend((0..SAMPLES).map(sample));
            }
        }
        faults.extend(plan.lasting_index().map(|index| plan.faults[index].fault.clone()));
        faults.dedup();
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::parse;
    use crate::make_plan;

    const OWN: &str = "cluster: {nodes: 5, replication: 3}\nworkload: {register: {}}";

    fn plan(system: &str, rest: &str) -> Result<Plan, String> {
        let campaign = parse("c.yaml", &format!("campaign: c\n{system}\n{rest}")).map_err(|error| error.to_string())?;
        Ok(make_plan(&campaign, 1))
    }

    fn lasting(system: &str, fault: &str) -> Result<Plan, String> {
        plan(system, &format!("phases: {{warmup: 1s, faults: 1s}}\nfaults: {{lasting: [{fault}]}}"))
    }

    #[test]
    fn the_remaining_nodes_reach_each_other_and_the_clients() {
        let lost = |step: &str, preferred: u16| {
            let system = "subject: etcd\ncluster: {nodes: 5}\nworkload: {register: {}}";
            let plan = plan(system, &format!("steps: [{step}, read: {{key: x, via: n5}}]")).unwrap();
            let lost = lost_nodes(&plan.faults[0].fault, &plan.cluster.members, |node| node.0 == preferred);
            Vec::from_iter(lost.into_iter().map(|node| node.0))
        };
        assert_eq!(lost("crash: {target: [n1, n2], for: forever}", 1), [1, 2]);
        assert_eq!(lost("partition: {target: [n1, n2], for: forever}", 1), [1, 2]);
        assert_eq!(lost("partition: {target: n1, shapes: one-way, for: forever}", 1), [1]);
        assert_eq!(lost("partition: {target: n1, shapes: clients, for: forever}", 1), [1]);
        assert_eq!(lost("partition: {target: n1, from: n2, for: forever}", 1), [2]);
        assert_eq!(lost("partition: {target: n1, from: n2, for: forever}", 2), [1]);
    }

    #[test]
    fn a_stored_plan_names_only_a_fault_that_it_has() {
        let mut plan = lasting(OWN, "crash: {nodes: one}").unwrap();
        let load = |text: &str| Plan::from_yaml("plan.yaml".as_ref(), text).map_err(|error| error.to_string());
        let edited = plan.to_yaml().replace("lasting_fault: f1", "lasting_fault: f2");
        assert!(load(&edited).unwrap_err().contains("no fault has that ID"));

        plan.faults.clear();
        assert_eq!(load(&plan.to_yaml()).unwrap().lasting_fault, None);
    }

    #[test]
    fn a_zone_loses_no_more_replicas_than_it_holds() {
        let in_zones = |zones: &str, level: &str, fault: &str| {
            let load = format!("workload: {{register: {{read_level: {level}, write_level: {level}}}}}");
            lasting(&format!("cluster: {{nodes: 9}}\nzones: {{names: [east, west, north], {zones}}}\n{load}"), fault)
        };
        let zone = "crash: {target: east, nodes: all}";
        let uneven = "replication: 1, nodes: {east: [n1, n2, n3, n4, n5, n6, n7], west: [n8], north: [n9]}";
        in_zones(uneven, "quorum", zone).unwrap();
        in_zones("replication: 3", "quorum", zone).unwrap();
        in_zones("replication: 3", "local-quorum", "crash: {nodes: one}").unwrap();
        for (result, message) in [
            (in_zones("replication: 1", "all", zone), "loss of 1 of 3 replicas"),
            (in_zones("replication: 3", "local-quorum", zone), "loss of 3 of 3 replicas"),
            (in_zones("replication: 2", "each-quorum", "crash: {nodes: one}"), "loss of 1 of 2 replicas"),
        ] {
            assert!(result.as_ref().is_err_and(|error| error.contains(message)), "{message}: {:?}", result.err());
        }
    }

    #[test]
    fn every_choice_of_a_swarm_must_outlive_the_fault() {
        let swarm = |bounds: &str, fault: &str| lasting(&format!("{OWN}\nswarm: {{{bounds}}}"), fault);
        let one = "crash: {nodes: one}";
        swarm("nodes: [3, 7], replication: [3, 5], write_level: [one, quorum]", one).unwrap();
        for (result, message) in [
            (
                swarm("write_level: [quorum, all]", one),
                "`swarm` allows 5 nodes with replication 3, reads at quorum and writes at all",
            ),
            (swarm("read_level: [all]", one), "reads at all"),
            (swarm("replication: [2, 3]", one), "loss of 1 of 2 replicas"),
        ] {
            assert!(result.as_ref().is_err_and(|error| error.contains(message)), "{message}: {:?}", result.err());
        }
    }

    #[test]
    fn a_fault_that_the_system_cannot_outlive_is_refused() {
        assert_eq!(lasting(OWN, "crash: {nodes: one}").unwrap().lasting_index(), Some(0));
        let etcd = "subject: etcd\nworkload: {register: {}}";
        for (result, message) in [
            (lasting(OWN, "crash: {nodes: 2}"), "loss of 2 of 3 replicas"),
            (lasting(OWN, "pause: {nodes: one}"), "only a `crash`"),
            (lasting(OWN, "crash: {nodes: one, for: 1s}"), "`for` has no effect"),
            (lasting(etcd, "crash: {nodes: 2}"), "no majority"),
            (
                plan(OWN, "steps: [crash: {target: [n1, n2], for: forever}]\nexpect: {convergence: holds}"),
                "loss of 2 of 3 replicas",
            ),
            (plan(OWN, "steps: [crash: {target: n1, for: forever}, crash: n2]"), "must be the last fault"),
            (plan(OWN, "steps: [pause: n2, crash: {target: n1, for: forever}]"), "another fault is active"),
        ] {
            assert!(result.as_ref().is_err_and(|error| error.contains(message)), "{message}: {:?}", result.err());
        }
    }
}
