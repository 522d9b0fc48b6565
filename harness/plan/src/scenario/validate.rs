//! The rules for the steps of a plan. The parser of scenarios reports the same problems, with their lines.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_faults::link::LinkScope;
use hearsay_faults::reading::{DURATION_MAX_MS, join};
use hearsay_faults::{Event, Fault};
use hearsay_workloads::{Action, DELETE_RANGE, LEVELS_ALLOWED, Level, WRITE_LEVELS_ALLOWED};

use crate::campaign::Campaign;
use crate::diagnostic::Diagnostic;
use crate::make::unchecked_plan;
use crate::script::{
    CLIENTS_MAX, Condition, Inspection, NodeChoice, Operation, STEPS_MAX, Step, Task, VALUE_MAX, verbs,
};
use crate::subject::{Deletes, Direction, Subject};
use crate::validate::describe_conflict;
use crate::{Plan, PlannedFault, Preload};

type Check = Result<(), Diagnostic>;

fn require(holds: bool, message: impl FnOnce() -> String, help: &str) -> Check {
    if holds { Ok(()) } else { Err(Diagnostic::new(message(), help)) }
}

fn check_json(returns: Option<&str>) -> Check {
    let is_valid = returns.is_none_or(|json| serde_json::from_str::<serde_json::Value>(json).is_ok());
    require(is_valid, || "`returns` is not JSON".to_owned(), "generate the plan again from its scenario")
}

impl Campaign {
    /// Returns each invalid step with its position. If all are valid, returns the other problems of the plan.
    pub(crate) fn step_problems(&self) -> Vec<(Option<usize>, Diagnostic)> {
        let plan = unchecked_plan(self, 0);
        let problems = plan.step_problems().into_iter().chain(plan.impossible_results());
        let of_steps = Vec::from_iter(problems.map(|(index, problem)| (Some(index), problem)));
        if !of_steps.is_empty() {
            return of_steps;
        }
        // A problem of a fault begins with its ID.
        let step_of = |problem: &str| {
            let id = problem.split([' ', ':']).next()?;
            plan.steps.iter().position(|step| matches!(&step.task, Task::Inject { fault, .. } if fault == id))
        };
        plan.validate().iter().map(|problem| (step_of(problem), Diagnostic::from_message(problem))).collect()
    }
}

impl Plan {
    /// Returns each invalid step with its position.
    pub(crate) fn step_problems(&self) -> Vec<(usize, Diagnostic)> {
        if self.steps.len() > STEPS_MAX {
            let message = format!("the scenario has more than {STEPS_MAX} steps");
            return vec![(STEPS_MAX, Diagnostic::new(message, "use a background workload for large loads"))];
        }
        let mut state = State {
            plan: self,
            faults: self.faults.iter().map(|planned| (planned.id.as_str(), planned)).collect(),
            injected: BTreeSet::new(),
            active: Vec::new(),
            backups: BTreeSet::new(),
            members: self.cluster.members.iter().copied().collect(),
            written: BTreeSet::new(),
            latest: BTreeMap::new(),
            labels: BTreeSet::new(),
            is_workload_running: false,
        };
        let problems = self.steps.iter().enumerate().filter_map(|(index, step)| Some((index, state.take(step).err()?)));
        let mut problems = Vec::from_iter(problems);

        if let Some(unused) = self.faults.iter().find(|planned| !state.injected.contains(&planned.id.as_str())) {
            problems.push((0, Diagnostic::new(format!("no step injects {}", unused.id), "remove that fault")));
        }
        problems
    }
}

/// The effects of the steps so far.
struct State<'a> {
    plan: &'a Plan,
    faults: BTreeMap<&'a str, &'a PlannedFault>,
    injected: BTreeSet<&'a str>,
    active: Vec<&'a PlannedFault>,
    backups: BTreeSet<&'a str>,
    members: BTreeSet<NodeId>,
    written: BTreeSet<(&'a str, u64)>,
    /// The latest operation of each client.
    latest: BTreeMap<&'a str, &'a Operation>,
    /// The background commands that have not been canceled.
    labels: BTreeSet<&'a str>,
    is_workload_running: bool,
}

impl<'a> State<'a> {
    fn take(&mut self, step: &'a Step) -> Check {
        let longest_ms = step.within_ms.unwrap_or(0).max(step.nominal_ms());
        require(longest_ms <= DURATION_MAX_MS, || "the step waits for more than an hour".to_owned(), "shorten it")?;
        let choice = step.node_choice().map_or(Ok(()), |choice| self.check_choice(choice));

        let task = match &step.task {
            Task::Operation(operation) => self.send(operation),
            Task::Inject { fault, .. } => self.inject(fault),
            Task::Heal { faults } => faults.iter().try_for_each(|fault| self.heal(fault)),
            Task::Backup { fault } => {
                self.backups.insert(fault);
                self.fault(fault).map(drop)
            }
            Task::Command(command) => require(
                self.plan.subject.as_ref().is_some_and(|subject| subject.faults.contains_key(&command.name)),
                || format!("the subject has no command `{}`", command.name),
                "generate the plan again from its scenario",
            )
            .and(require(
                command.label.as_deref().is_none_or(|label| self.labels.insert(label)),
                || "an earlier background command has the same name".to_owned(),
                "cancel that command first, or choose another name",
            )),
            Task::Cancel { command } => require(
                self.labels.remove(&command.as_str()),
                || format!("no background command has the name `{command}` at this step"),
                "name the command in its own step, as in `run: {command: ./load.sh, as: load}`",
            ),
            Task::Inspect(inspection) => self.check_inspection(inspection),
            Task::Configure { parameters, .. } => require(
                self.plan
                    .subject
                    .as_ref()
                    .is_some_and(|it| parameters.keys().all(|name| it.parameters.contains_key(name))),
                || "the subject lacks one of these parameters".to_owned(),
                "declare it under `parameters` in the subject file",
            ),
            Task::Repair { node } => self.check_member(*node).and(require(
                self.plan.subject.as_ref().is_none_or(|subject| subject.for_node(*node).repair_command().is_some()),
                || format!("the subject has no repair command for {node}"),
                "add the command under `faults` in the subject file, with `purpose: repair`",
            )),
            Task::Workload { runs } => self.switch_workload(*runs),
            Task::Sleep { .. } => Ok(()),
            Task::Await { condition } => self.check_condition(condition),
        };
        choice.and(task)
    }

    fn fault(&self, id: &str) -> Result<&'a PlannedFault, Diagnostic> {
        let unknown = || Diagnostic::new(format!("the plan has no fault {id}"), "remove the step");
        self.faults.get(&id).copied().ok_or_else(unknown)
    }

    fn check_member(&self, node: NodeId) -> Check {
        let members = || Vec::from_iter(self.members.iter().take(10).map(NodeId::to_string)).join(", ");
        let help = format!("name a member, such as {}", members());
        require(self.members.contains(&node), || format!("{node} is not a member of the cluster at this step"), &help)
    }

    fn check_leader(&self) -> Check {
        require(
            self.plan.subject.as_ref().is_some_and(Subject::can_name_leader),
            || "this step needs a system that can name its leader".to_owned(),
            "name a node such as n1, or add a `leader` key to the subject file",
        )
    }

    fn check_choice(&self, choice: &NodeChoice) -> Check {
        match choice {
            // A replaced node may still serve requests.
            NodeChoice::Node(node) if self.active.iter().any(|it| returning_node(&it.fault) == Some(*node)) => Ok(()),
            NodeChoice::Node(node) => self.check_member(*node),
            NodeChoice::Leader | NodeChoice::Follower => self.check_leader(),
            NodeChoice::Fault(id) => require(
                self.injected.contains(&id.as_str()) && self.fault(id)?.fault.aimed_nodes().len() == 1,
                || "the name does not stand for an earlier fault on a single node".to_owned(),
                "name a node such as n1",
            ),
        }
    }

    fn inject(&mut self, id: &'a str) -> Check {
        let planned = self.fault(id)?;
        require(self.injected.insert(id), || format!("{id} is injected twice"), "remove one of the steps")?;
        let has_moving_target = |id: &String| self.plan.leader_faults.contains(id);
        let fixed = self.active.iter().filter(|other| !has_moving_target(&other.id) && !has_moving_target(&planned.id));
        let conflict = fixed.into_iter().find_map(|other| conflict(other, planned));

        // The remaining nodes must recover from a fault that is never healed, so it does not count as active.
        if self.plan.lasting_fault.as_deref() == Some(id) {
            let message = || "a fault that is never healed cannot begin while another fault is active".to_owned();
            require(self.active.is_empty(), message, "add a `heal` step before this step")?;
        } else if !crate::script::ends_at_once(&planned.fault, self.plan.subject.as_ref()) {
            self.active.push(planned);
        }
        planned.fault.processes().into_iter().try_for_each(|node| match planned.fault.changes_ring() {
            true => Ok(()),
            false => self.check_member(node),
        })?;
        if let Some(change) = planned.fault.ring_change() {
            change.leaving_node().into_iter().try_for_each(|node| self.check_member(node))?;
            if let Some(node) = change.leaving_node() {
                self.members.remove(&node);
            }
            self.members.extend(change.joining_node());
        }
        require(
            planned.fault.backup_age_ms().is_none() || self.backups.contains(&id),
            || "the node has no backup to restore".to_owned(),
            "add an earlier step such as `backup: n1`; each backup can be restored once",
        )?;
        conflict.map_or(Ok(()), |message| Err(Diagnostic::new(message, "heal the earlier fault first")))
    }

    fn heal(&mut self, id: &str) -> Check {
        let position = self.active.iter().position(|planned| planned.id == id);
        let healed = position.map(|position| self.active.remove(position));
        require(healed.is_some(), || format!("{id} is not active at this step"), "remove the step")
    }

    fn switch_workload(&mut self, runs: bool) -> Check {
        require(
            self.plan.workload.command().is_none(),
            || "the drivers of the `command` workload run during all steps".to_owned(),
            "remove the step",
        )?;
        let state = if runs { "already runs" } else { "does not run" };
        let has_changed = std::mem::replace(&mut self.is_workload_running, runs) != runs;
        require(has_changed, || format!("the workload {state} at this step"), "remove the step")
    }

    fn check_condition(&self, condition: &Condition) -> Check {
        match condition {
            Condition::Converged { nodes } => {
                nodes.iter().try_for_each(|node| self.check_member(*node))?;
                self.check_comparison()
            }
            Condition::Recovered => require(
                self.active.is_empty(),
                || format!("the cluster cannot recover while `{}` is active", self.active[0].fault.name()),
                "heal all faults first",
            ),
            Condition::Leader => self.check_leader(),
            Condition::Finished => Ok(()),
            Condition::Log { pattern, .. } => {
                let matcher = Event::Log(pattern.clone()).matcher();
                matcher.map(drop).map_err(|error| Diagnostic::new(error.message, error.help))
            }
            Condition::Operations { .. } => require(
                self.is_workload_running,
                || "the workload does not run at this step".to_owned(),
                "add the step `workload: start` before it",
            ),
        }
    }

    /// Checks that `wait: converged` has something to compare.
    fn check_comparison(&self) -> Check {
        const ALTERNATIVE: &str = "wait for a time, or repeat a command with `run: {command: ..., within: 30s}`";
        let plan = self.plan;
        let workload = self.plan.workload.name();
        if matches!(workload, "broadcast" | "membership") {
            return Ok(());
        }
        if let Some(subject) = &plan.subject {
            let message = || format!("Hearsay cannot compare the nodes in the `{workload}` workload");
            require(matches!(workload, "register" | "cas" | "set" | "counter"), message, ALTERNATIVE)?;
            let is_routed = match subject.client.built_in() {
                Some("redis-sentinel") => true,
                Some("nats") => plan.cluster.members.len() > 1 && !plan.uses_model("eventual"),
                _ => false,
            };
            let message = || "this client reads from the leader, so it cannot compare the nodes".to_owned();
            require(!is_routed, message, ALTERNATIVE)?;
        }

        let has_keys = plan.steps.iter().any(|step| step.operation().is_some() || step.inspected_key().is_some());
        let has_other_keys = !self.is_workload_running && (plan.subject.is_none() || plan.runs_workload());
        require(
            has_keys || has_other_keys,
            || "no step names a key that the nodes could be compared on".to_owned(),
            "read or write a key in a step, or stop the background workload first",
        )
    }

    fn send(&mut self, operation: &'a Operation) -> Check {
        let Operation { client, verb, action, via, .. } = operation;
        let workload = &self.plan.workload;
        let subject = self.plan.subject.as_ref();
        let previous = self.latest.insert(client, operation);
        require(
            self.latest.len() <= CLIENTS_MAX,
            || format!("the steps have more than {CLIENTS_MAX} clients"),
            "reuse the names of clients, or add `wait: finished` after concurrent operations",
        )?;
        require(
            verbs::arguments(workload.name(), verb).is_some() && workload.allows(action),
            || format!("`{action}` does not belong to the `{}` workload", workload.name()),
            "check the operation against docs/reference/steps.md",
        )?;
        if let NodeChoice::Node(node) = via {
            let message = || format!("the role of {node} serves no clients");
            require(self.plan.serves_clients(*node), message, "name another node in `via`")?;
        }
        match (verb.as_str(), subject) {
            (DELETE_RANGE, None) => {
                return Err(Diagnostic::new("Hearsay's own node cannot delete a range".to_owned(), "use `delete`"));
            }
            ("delete" | DELETE_RANGE, Some(subject)) if subject.deletes() == Some(Deletes::Unsupported) => {
                return Err(Diagnostic::new("the subject has `deletes: unsupported`".to_owned(), "remove the step"));
            }
            ("update", Some(_)) => {
                return Err(Diagnostic::new("the clients of a subject have no `update`".to_owned(), "use `add`"));
            }
            _ => {}
        }
        check_lock_order(previous, operation)?;
        self.check_preloaded_keys(action)?;
        check_json(operation.returns.as_deref())?;
        operation.level.iter().try_for_each(|level| self.check_level(level, operation))?;
        self.check_values(action)
    }

    fn check_preloaded_keys(&self, action: &Action) -> Check {
        let workload = &self.plan.workload;
        if let Action::Scan { key, .. } = action {
            return require(
                self.plan.preload.is_none() || !Preload::has_prefix(key),
                || "the scan would return preloaded keys, whose writes are not in the history".to_owned(),
                "scan another prefix, or read the preloaded keys one by one",
            );
        }
        if let Action::Call(call) = action
            && call.name == DELETE_RANGE
        {
            let is_apart =
                call.key.as_bytes() > Preload::END.as_bytes() || call.value.as_str() < Some(&Preload::key(0));
            return require(
                self.plan.preload.is_none() || is_apart,
                || "the range includes preloaded keys".to_owned(),
                "choose another range, or delete the preloaded keys one by one",
            );
        }
        let has_same_type = matches!(workload.name(), "register" | "scan" | "cas")
            || (self.plan.subject.is_some() && Preload::follows(workload));
        require(
            has_same_type || !workload.keys(action).into_iter().any(|key| self.plan.is_preloaded(key)),
            || format!("the preloaded keys are registers, so the `{}` workload cannot use them", workload.name()),
            "use another key, or the `register` workload",
        )
    }

    fn check_inspection(&self, Inspection { via, key, returns }: &Inspection) -> Check {
        let name = if key.is_some() { "read-local" } else { "view" };
        if let NodeChoice::Node(node) = via {
            let message = || format!("the role of {node} serves no clients");
            require(self.plan.serves_clients(*node), message, "name another node in `via`")?;
        }
        match &self.plan.subject {
            Some(subject) => require(
                subject.client.is_user_defined(),
                || format!("`{name}` needs a client program"),
                "ask the node with a `check` step",
            )?,
            None => require(
                key.is_none() || matches!(self.plan.workload.name(), "register" | "scan"),
                || "`read-local` reads a register".to_owned(),
                "use the `register` workload, or `wait: converged`",
            )?,
        }
        check_json(returns.as_deref())
    }

    fn check_values(&mut self, action: &'a Action) -> Check {
        let workload = &self.plan.workload;
        let in_transaction = workload.steps(action).iter().filter_map(|step| step[1].as_str().zip(step[2].as_u64()));
        for (key, value) in in_transaction.chain(workload.unique_value(action).map(|value| (action.key(), value))) {
            require(value <= VALUE_MAX, || format!("the value {value} is above {VALUE_MAX}"), "use a smaller value")?;
            require(
                self.written.insert((key, value)),
                || format!("an earlier step writes {value} to {key}, so a read could not be matched to its write"),
                "use another value",
            )?;
        }
        Ok(())
    }

    fn check_level(&self, name: &str, operation: &Operation) -> Check {
        let is_read = match (&self.plan.workload, &operation.action) {
            (hearsay_workloads::WorkloadSpec::Custom(custom), Action::Call(call)) => {
                custom.operation(&call.name).is_some_and(|operation| operation.read_only)
            }
            _ => verbs::is_read(&operation.verb, &operation.action),
        };
        let subject = self.plan.subject.as_ref();
        let direction = if is_read { Direction::Read } else { Direction::Write };
        let named = subject.map(|subject| subject.levels.names(direction)).unwrap_or_default();
        let invalid = |allowed: &str| Diagnostic::new(format!("`level` cannot be `{name}`"), &format!("use {allowed}"));
        if !named.is_empty() {
            return if named.contains(&name) { Ok(()) } else { Err(invalid(&format!("one of {}", join(named)))) };
        }

        let level = name.parse::<Level>().ok().filter(|level| *level != Level::Any || !is_read);
        let level = level.ok_or_else(|| invalid(if is_read { LEVELS_ALLOWED } else { WRITE_LEVELS_ALLOWED }))?;
        let has_zones =
            if subject.is_some() { !self.plan.zones.is_empty() } else { !self.plan.zones.factors().is_empty() };
        let replication = self.plan.cluster.replication;
        require(
            !level.counts_zones() || has_zones,
            || format!("the level `{level}` needs zones with replicas"),
            "add `zones`, or use the level `one` or `quorum`",
        )?;
        require(
            level.exceeds(replication).is_none(),
            || format!("the level `{level}` needs more than the {replication} replicas of a key"),
            "lower the level",
        )?;
        match subject.and_then(|subject| subject.client.built_in()) {
            Some("etcd") if is_read && matches!(level, Level::One | Level::Quorum) => Ok(()),
            Some(client) => {
                let message = format!("the `{client}` client has no level `{level}` for this operation");
                Err(Diagnostic::new(message, "remove `level`"))
            }
            None => Ok(()),
        }
    }
}

fn returning_node(fault: &Fault) -> Option<NodeId> {
    if let Fault::ReplaceAndReturn { node, .. } = fault { Some(*node) } else { None }
}

/// A client that holds a lock always releases it with its next operation.
fn check_lock_order(previous: Option<&Operation>, operation: &Operation) -> Check {
    let held = previous.filter(|it| it.verb == "acquire" && !it.outcome.excludes_success());
    match (operation.verb.as_str(), held) {
        ("release", held) => require(
            held.is_some_and(|it| it.outcome.needs_success() && it.action.key() == operation.action.key()),
            || format!("the client `{}` does not certainly hold this lock", operation.client),
            "let its previous operation acquire the lock",
        ),
        ("acquire", Some(_)) => Err(Diagnostic::new(
            format!("the client `{}` may still hold a lock", operation.client),
            "release that lock first, or name another `client`",
        )),
        _ => Ok(()),
    }
}

/// Describes why two faults cannot be active together. Unlike a random schedule, steps may overlap partitions,
/// and may endanger data on purpose.
pub fn conflict(earlier: &PlannedFault, later: &PlannedFault) -> Option<String> {
    let one = &earlier.fault;
    let other = &later.fault;
    let has_random_links = |fault: &Fault| {
        matches!(fault, Fault::Links { scope, .. } | Fault::NarrowLinks { scope, .. }
            if [LinkScope::OneNode, LinkScope::RandomPairs].contains(scope))
    };
    let shares_node = one.processes().iter().any(|node| other.processes().contains(node));
    match [one.kind(), other.kind()] {
        ["partition", "partition"] => None,
        _ if other.takes_over(one) => None,
        ["links", "links"] if has_random_links(one) || has_random_links(other) => {
            Some("two `links` faults overlap, and one of them chooses its links at random".to_owned())
        }
        _ if shares_node || one.same_kind(other) && one.pairs().is_some() || other.is_procedure() => {
            describe_conflict(earlier, later)
        }
        _ => None,
    }
}
