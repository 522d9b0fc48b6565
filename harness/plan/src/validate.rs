//! Validates a plan before it is executed, because users can edit plans.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::{NodeId, Planted};
use hearsay_workloads::{Level, OPERATIONS_MAX, RECOVERY, RESTARTS};

use super::Endpoint;
use super::schedule::exclude_each_other;
use crate::bounds::PHASE_MAX_MS;
use crate::campaign::{FAULTS_MAX, NODES_MAX, is_campaign_name, is_setting, keys_of_workload};
use crate::diagnostic::Diagnostic;
use crate::preload::PRELOAD;
use crate::script::STEPS;
use crate::subject::Direction;
use crate::{Plan, PlannedFault};
use hearsay_faults::Pairs;

/// The maximum number of problems to report. Further problems are only counted.
const PROBLEMS_MAX: usize = 20;

impl Plan {
    /// Returns one message for each problem that prevents the plan from being executed.
    pub fn validate(&self) -> Vec<String> {
        let mut problems = Problems::default();
        self.validate_cluster(&mut problems);
        self.validate_subject(&mut problems);
        for problem in self.log_patterns.problems() {
            problems.add(problem.one_line());
        }
        self.validate_planted(&mut problems);
        self.validate_phases(&mut problems);
        self.validate_settings(&mut problems);
        self.validate_preload(&mut problems);
        self.validate_expectations(&mut problems);
        self.validate_faults(&mut problems);
        self.validate_operations(&mut problems);
        self.validate_steps(&mut problems);
        problems.finish()
    }

    /// Returns the bug to plant in every node. There is none unless the plan names a bug that this
    /// build has.
    pub fn planted_bug(&self) -> Planted {
        self.planted.as_deref().and_then(Planted::named).unwrap_or_default()
    }

    /// Checks that this build contains the plan's planted bug, a bug that is enabled on purpose.
    fn validate_planted(&self, problems: &mut Problems) {
        if let Some(name) = self.planted.as_deref().filter(|name| Planted::named(name).is_none()) {
            problems.add(format!(
                "the plan uses the planted bug `{name}`, which this build lacks; build with `--features planted-bugs`"
            ));
        }
    }

    /// Returns the number of members and spares.
    fn nodes(&self) -> usize {
        self.cluster.members.len() + usize::from(self.spares)
    }

    fn has_node(&self, node: NodeId) -> bool {
        // `validate_cluster` checks that the nodes are numbered without gaps.
        (1..=self.nodes()).contains(&usize::from(node.0))
    }

    /// Checks the campaign name, the members, the cluster settings and the consistency levels.
    fn validate_cluster(&self, problems: &mut Problems) {
        if !is_campaign_name(&self.campaign) {
            problems
                .add(format!("invalid campaign name `{}`; use lowercase letters, digits and hyphens", self.campaign));
        }
        let members = &self.cluster.members;
        let expected = (1..=NODES_MAX).map(NodeId).take(members.len());
        if members.is_empty() || members.len() > usize::from(NODES_MAX) || !members.iter().copied().eq(expected) {
            problems.add(format!("cluster.members must be 1, 2, 3, ... up to at most {NODES_MAX}, without gaps"));
        }
        if let Err(error) = self.cluster.validate() {
            problems.add(Diagnostic::from(error).one_line());
        } else if let Some(problem) = self.zones.problem(&self.cluster, self.spares, &self.ring_changes()) {
            problems.add(problem);
        }
        let replication = self.cluster.replication;
        for (name, level) in [("read_level", self.workload.read_level()), ("write_level", self.workload.write_level())]
        {
            if level.counts_zones() {
                if self.subject.is_none() && self.zones.factors().is_empty() {
                    problems.add(format!("{name} {level} needs zones that have a replication"));
                }
            } else if let Some(needed) = level.exceeds(replication) {
                problems.add(format!("{name} {level} needs {needed} replicas, but the replication is {replication}"));
            }
        }
    }

    /// Checks that the cluster and the workload agree with the subject's roles and levels.
    fn validate_subject(&self, problems: &mut Problems) {
        let Some(subject) = &self.subject else { return };
        let programs =
            self.workload.command().into_iter().flat_map(|spec| spec.programs().map(move |program| (spec, program)));
        let of_programs = programs.flat_map(|(spec, program)| subject.program_problems(spec, "command", program));
        for problem in of_programs.chain(subject.missing_client(&self.workload)) {
            problems.add(Diagnostic::from_message(&problem).one_line());
        }

        if !subject.roles.is_empty()
            && let Some(node) =
                self.cluster.members.iter().find(|node| subject.role_of(**node).is_none_or(|(_, role)| role.job))
        {
            problems.add(format!("{node} has no role; raise `nodes` of one of the subject's roles"));
        }
        for (direction, level) in
            Direction::BOTH.into_iter().zip([self.workload.read_level(), self.workload.write_level()])
        {
            if subject.levels.selected(direction).is_some() && level != Level::Quorum {
                let key = direction.key();
                problems.add(format!("the workload's {key} has no effect on this subject; set subject.levels.{key}"));
            }
        }
    }

    /// Checks that the workload has each of its settings, and that the system can run it.
    fn validate_settings(&self, problems: &mut Problems) {
        let name = self.workload.name();
        let keys: Vec<_> = keys_of_workload(name).iter().copied().filter(is_setting).collect();
        for problem in self.workload.load().settings.problems(&keys) {
            problems.add(problem);
        }
        if (self.workload.data_type().is_some() || self.workload.command().is_some()) && self.subject.is_none() {
            problems.add(format!("the `{name}` workload needs a subject"));
        }
    }

    fn validate_preload(&self, problems: &mut Problems) {
        if self.preload.is_some_and(|preload| preload.keys > 0) != self.expect.contains_key(PRELOAD) {
            problems.add("`preload.keys` and `expect.preload` need each other; add or remove both".to_owned());
        }
        if let Some((message, help)) = self.preload.and_then(|it| it.problem(self.subject.as_ref(), &self.workload)) {
            problems.add(format!("{message}; {help}"));
        }
    }

    /// Checks the steps of a scenario, and that the rest of the plan agrees with them.
    fn validate_steps(&self, problems: &mut Problems) {
        if self.is_scenario() != self.expect.contains_key(STEPS) {
            problems.add("`steps` and `expect.steps` need each other; add or remove both".to_owned());
        }
        if !self.is_scenario() {
            return;
        }
        for (index, problem) in self.step_problems() {
            problems.add(format!("step {}: {}", index + 1, problem.one_line()));
        }
        if self.at_leader || !self.waits.is_empty() || (!self.runs_workload() && !self.operations.is_empty()) {
            problems.add("`at_leader`, `waits` and `operations` have no effect on these steps; remove them".to_owned());
        }
    }

    /// Checks that no phase exceeds the maximum length.
    fn validate_phases(&self, problems: &mut Problems) {
        let phases = &self.phases;
        let lengths = [
            ("warmup_ms", phases.warmup_ms),
            ("faults_ms", phases.faults_ms),
            ("healed_ms", phases.healed_ms),
            ("converge_within_ms", phases.converge_within_ms),
        ];
        for (name, length_ms) in lengths {
            if length_ms > PHASE_MAX_MS {
                problems.add(format!("phases.{name} {length_ms} is longer than 24 hours ({PHASE_MAX_MS})"));
            }
        }
    }

    /// Checks that every expected verdict names a checker of the workload.
    fn validate_expectations(&self, problems: &mut Problems) {
        let has_client_program = self.subject.as_ref().is_some_and(|subject| subject.client.is_user_defined());
        if self.workload.name() == "custom" && !has_client_program {
            problems.add("the `custom` workload needs a subject with a client program".to_owned());
        }
        if self.workload.load().settings.bounds_staleness() && !self.expect.contains_key(hearsay_workloads::STALENESS) {
            problems.add("the bound on staleness has no effect; add `staleness` to `expect`".to_owned());
        }
        let known = [
            self.workload.checkers(),
            &self.workload.checkers_on_demand(),
            &[RECOVERY, RESTARTS, hearsay_workloads::ASSERTIONS, crate::FORBIDDEN_LOGS, PRELOAD, STEPS],
        ]
        .concat();
        for checker in self.expect.keys().filter(|checker| !known.contains(&checker.as_str())) {
            problems.add(format!(
                "the `{}` workload has no model `{checker}`; allowed: {}",
                self.workload.name(),
                known.join(", ")
            ));
        }
    }

    /// Checks each fault, the order of the faults, and that overlapping faults are compatible.
    fn validate_faults(&self, problems: &mut Problems) {
        if self.faults.len() > FAULTS_MAX {
            problems.add(format!("the plan has {} faults, but the maximum is {FAULTS_MAX}", self.faults.len()));
            return;
        }

        let mut ids = BTreeSet::new();
        for fault in &self.faults {
            if !ids.insert(&fault.id) {
                problems.add(format!("two faults have the id {}", fault.id));
            }
            self.validate_fault(fault, problems);
        }

        for pair in self.faults.windows(2).filter(|pair| pair[0].at_ms > pair[1].at_ms) {
            problems.add(format!(
                "{} starts before {}, but is listed after it; sort faults by at_ms",
                pair[1].id, pair[0].id
            ));
        }
        for problem in
            super::ring::problems(self).into_iter().chain(self.trigger_problems()).chain(self.lasting_problem())
        {
            problems.add(problem);
        }

        // The faults are sorted by start time, so it suffices to compare each fault with the faults
        // that are active when it starts. Steps have their own rules, and a fault that is never healed ends all others.
        let mut active: Vec<&PlannedFault> = Vec::new();
        for fault in self.faults.iter().filter(|it| !self.is_scenario() && self.lasting_fault.as_ref() != Some(&it.id))
        {
            active.retain(|other| other.until_ms() > fault.at_ms);
            for other in active.iter().filter(|other| !self.is_interruption(other, fault)) {
                if let Some(problem) = describe_conflict(other, fault) {
                    problems.add(problem);
                }
            }
            active.push(fault);
        }
    }

    /// Checks one fault's ID, timing, targets and parameters.
    fn validate_fault(&self, fault: &PlannedFault, problems: &mut Problems) {
        let id = &fault.id;
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        if id.is_empty() || id.len() > 32 || !id.chars().all(is_allowed) {
            problems.add(format!("invalid fault id `{id}`; use 1 to 32 letters, digits and hyphens, such as f1"));
        }

        if fault.duration_ms == 0 {
            problems.add(format!("{id} has duration_ms 0; use at least 1"));
        }
        if fault.at_ms < self.phases.faults_from_ms() || fault.until_ms() > self.phases.faults_until_ms() {
            problems.add(format!(
                "{id} is active from {} to {} ms, outside the fault phase from {} to {} ms",
                fault.at_ms,
                fault.until_ms(),
                self.phases.faults_from_ms(),
                self.phases.faults_until_ms()
            ));
        }

        match fault.fault.pairs() {
            Some(pairs) => self.validate_pairs(id, &pairs, problems),
            None if !fault.fault.changes_ring() => validate_nodes(id, &fault.fault.processes(), problems),
            None => {}
        }
        for problem in fault.fault.problems(fault.duration_ms) {
            problems.add(format!("{id} {problem}"));
        }

        let targets = fault.fault.processes();
        let subject = self.subject.as_ref();
        if let Some((message, help)) = crate::subject_faults::problem(&fault.fault, &targets, subject) {
            problems.add(format!("{id}: {message}; {help}"));
        }
        if fault.fault.empties().len() > 1 {
            problems.add(format!("{id} empties several disks, but only one node may be catching up at a time"));
        }
        for node in fault.fault.processes().iter().filter(|node| !self.has_node(**node)) {
            problems.add(format!("{id} names {node}, but the nodes are n1 to n{}", self.nodes()));
        }
    }

    /// Checks the directed links that a fault affects. `does` is the verb for its effect, such as
    /// `block`.
    fn validate_pairs(&self, id: &str, Pairs { does, pairs, .. }: &Pairs<'_>, problems: &mut Problems) {
        if pairs.is_empty() {
            problems.add(format!("{id} {does}s no pair, so it would have no effect"));
        }
        let mut seen = BTreeSet::new();
        for (from, to) in *pairs {
            if !seen.insert((from, to)) {
                problems.add(format!("{id} {does}s {from} -> {to} twice"));
            }
            if from == to {
                problems.add(format!("{id} {does}s {from} from itself, but packets within a node cannot be {does}ed"));
            }
            for end in [from, to] {
                if let Endpoint::Node(node) = end
                    && !self.has_node(*node)
                {
                    problems.add(format!("{id} names {node}, but the nodes are n1 to n{}", self.nodes()));
                }
            }
        }
    }

    /// Checks the number and order of the operations, their clients, nodes and times, and that
    /// written values are unique.
    fn validate_operations(&self, problems: &mut Problems) {
        let count = u64::try_from(self.operations.len()).unwrap_or(u64::MAX);
        // The gaps between operations are jittered, so a plan can slightly exceed its rate.
        let max_count = OPERATIONS_MAX + OPERATIONS_MAX / 10;
        if (count == 0 && self.workload.command().is_none() && !self.is_scenario()) || count > max_count {
            problems.add(format!("the plan has {count} operations, but must have 1 to {max_count}"));
            return;
        }

        // A plan stores its arguments, but a probe or a final read generates one more.
        if let Some(message) = crate::argument_size::excess(&self.workload, 1) {
            problems.add(message);
        }

        let clients = self.workload.clients();
        let load_ms = self.phases.load_ms();
        let mut written: BTreeMap<u64, &super::PlannedOperation> = BTreeMap::new();
        let mut previous = None;
        for operation in &self.operations {
            if operation.client >= clients {
                problems.add(format!("`{operation}`: the clients are c0 to c{}", clients.saturating_sub(1)));
            }
            if !self.has_node(operation.node) {
                problems.add(format!("`{operation}`: the nodes are n1 to n{}", self.nodes()));
            }
            if operation.at_ms >= load_ms {
                problems.add(format!("`{operation}`: the workload ends at {load_ms} ms"));
            }
            let sort_key = (operation.client, operation.at_ms);
            if previous.is_some_and(|previous| previous > sort_key) {
                problems.add(format!("`{operation}` is out of order; sort operations by client, then time"));
            }
            previous = Some(sort_key);
            if !self.workload.allows(&operation.action) {
                problems.add(format!("`{operation}` does not belong to the `{}` workload", self.workload.name()));
            }
            let in_steps = self.workload.steps(&operation.action).iter().filter_map(|step| step[2].as_u64());
            let values = in_steps.chain(self.workload.unique_value(&operation.action));
            for other in values.filter_map(|value| written.insert(value, operation)) {
                problems.add(format!(
                    "`{operation}` and `{other}` write the same value, so the checkers could not distinguish them"
                ));
            }
        }
    }
}

/// Checks that a fault names at least one node and no node twice.
fn validate_nodes(id: &str, nodes: &[NodeId], problems: &mut Problems) {
    if nodes.is_empty() {
        problems.add(format!("{id} names no nodes"));
    }
    let distinct: BTreeSet<_> = nodes.iter().collect();
    if distinct.len() < nodes.len() {
        problems.add(format!("{id} names a node twice"));
    }
}

/// Returns an error message if two overlapping faults must not be active together.
pub(crate) fn describe_conflict(earlier: &PlannedFault, later: &PlannedFault) -> Option<String> {
    let one = &earlier.fault;
    let other = &later.fault;
    let shared = one.processes().into_iter().find(|node| other.processes().contains(node));
    let overlap_message = format!("{} ({}) and {} ({}) overlap", earlier.id, one.name(), later.id, other.name());
    if one.same_kind(other)
        && let Some(first) = one.pairs()
        && let Some(second) = other.pairs()
    {
        let known: BTreeSet<_> = first.pairs.iter().collect();
        let (from, to) = second.pairs.iter().find(|pair| known.contains(pair))?;
        return Some(format!("{overlap_message} and both {} {from} -> {to}: {}", first.does, first.alone));
    }
    match shared {
        // A command does not change the mode of a disk.
        _ if one.kind() == "slow-disk" && other.custom_name().is_some() => None,
        Some(node) => Some(format!("{overlap_message} and both affect {node}")),
        _ if exclude_each_other(one, other) && (one.is_procedure() || other.is_procedure()) => {
            Some(format!("{overlap_message}, but only `links` faults may be active during an upgrade"))
        }
        _ if exclude_each_other(one, other) && !(one.empties().is_empty() && other.empties().is_empty()) => {
            Some(format!("{overlap_message}, but no other fault may be active while a node that lost data catches up"))
        }
        _ => None,
    }
}

/// Collects up to `PROBLEMS_MAX` messages and counts the rest.
#[derive(Default)]
struct Problems {
    messages: Vec<String>,
    omitted: usize,
}

impl Problems {
    fn add(&mut self, problem: String) {
        if self.messages.len() < PROBLEMS_MAX {
            self.messages.push(problem);
        } else {
            self.omitted += 1;
        }
    }

    fn finish(mut self) -> Vec<String> {
        if self.omitted > 0 {
            self.messages.push(format!("and {} more", self.omitted));
        }
        self.messages
    }
}
