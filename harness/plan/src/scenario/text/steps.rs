//! Writes the steps of a plan in the syntax of a scenario.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use hearsay_faults::reading::show_ms;
use hearsay_faults::{Disk, Endpoint, Event, Fault, Pair, Trigger};
use serde_json::Value;

use super::{FlowMap, flow, list, one_or_more, serialized, string};
use crate::Plan;
use crate::script::verbs::{self, Arguments};
use crate::script::{
    Command, Condition, EXTRA_CLIENT, Inspection, IntendedOutcome, MAIN_CLIENT, NodeChoice, Operation, Step, Task,
    ends_at_once,
};
use crate::subject::RunOn;

const FINISHED: Task = Task::Await { condition: Condition::Finished };

/// Returns the entries under `steps`. An entry may have several lines.
pub(super) fn write(plan: &Plan) -> Vec<String> {
    let mut writer = Writer { plan, named: BTreeSet::new(), active: Vec::new(), is_brief: false };
    // The first pass finds the faults that later steps refer to by name.
    writer.entries();
    writer.active.clear();
    writer.entries()
}

pub(super) fn describe_each(plan: &Plan) -> Vec<String> {
    let mut writer = Writer { plan, named: BTreeSet::new(), active: Vec::new(), is_brief: true };
    plan.steps.iter().map(|step| writer.step(step, false)).collect()
}

struct Writer<'a> {
    plan: &'a Plan,
    /// The IDs of the faults that need `as`.
    named: BTreeSet<&'a str>,
    active: Vec<&'a str>,
    is_brief: bool,
}

impl<'a> Writer<'a> {
    fn entries(&mut self) -> Vec<String> {
        let mut entries = Vec::new();
        let mut rest = &self.plan.steps[..];
        while let [step, ..] = rest {
            let count = rest.iter().take_while(|step| !step.waits && step.operation().is_some()).count();
            if count > 1 && rest.get(count).is_some_and(|step| step.task == FINISHED) {
                let members: String =
                    rest[..count].iter().map(|step| format!("\n  - {}", self.step(step, true))).collect();
                entries.push(format!("concurrently:{members}"));
                rest = &rest[count + 1..];
            } else {
                entries.push(self.step(step, false));
                rest = &rest[1..];
                // The parser adds the heal of a fault whose node has lost its disk or its place.
                if let Task::Inject { fault, .. } = &step.task
                    && let Some(Task::Heal { faults }) = rest.first().map(|it| &it.task)
                    && let [earlier] = &faults[..]
                    && !self.fault(fault).holds_nodes()
                    && self.fault(fault).takes_over(self.fault(earlier))
                    && self.fault(earlier).processes().iter().all(|node| {
                        self.fault(fault).replaced_node() == Some(*node) || self.fault(fault).processes() == [*node]
                    })
                {
                    self.active.retain(|id| id != earlier);
                    rest = &rest[1..];
                }
            }
        }
        entries
    }

    fn step(&mut self, step: &'a Step, is_concurrent: bool) -> String {
        if let Some(NodeChoice::Fault(id)) = step.node_choice() {
            self.named.insert(id);
        }
        let mut keys = FlowMap::default();
        let (name, short_key) = match &step.task {
            Task::Operation(operation) => (self.operation(operation, step.waits, &mut keys), ""),
            Task::Inject { fault, target } => (self.inject(fault, target.as_ref(), &mut keys), "target"),
            Task::Heal { faults } => (self.heal(faults, &mut keys), "fault"),
            Task::Backup { fault } => return format!("backup: {}", one_or_more(&self.fault(fault).processes())),
            Task::Command(command) => (self.command(command, &mut keys), "command"),
            Task::Cancel { command } => return format!("cancel: {}", string(command)),
            Task::Inspect(Inspection { via, key, returns }) => {
                keys.add_some("key", key.as_deref().map(string));
                keys.add("via", via);
                keys.add_some("returns", returns.as_ref());
                (if key.is_some() { "read-local" } else { "view" }, "")
            }
            Task::Configure { target, parameters } => {
                keys.add("target", target);
                keys.add("parameters", flow(&serialized(parameters)));
                ("configure", "")
            }
            Task::Repair { node } => return format!("repair: {node}"),
            Task::Workload { runs } => return format!("workload: {}", if *runs { "start" } else { "stop" }),
            Task::Sleep { ms } => return format!("wait: {}", show_ms(*ms)),
            Task::Await { condition } => (wait(condition, &mut keys), "until"),
        };
        keys.add_some("within", step.within_ms.map(show_ms));
        let is_background = matches!(&step.task, Task::Command(command) if command.label.is_some());
        keys.add_some("wait", (!step.waits && !is_concurrent && !is_background).then_some(false));
        if keys.0.is_empty() { name.to_owned() } else { format!("{name}: {}", keys.shortened(short_key)) }
    }

    fn fault(&self, id: &str) -> &'a Fault {
        &self
            .plan
            .faults
            .iter()
            .find(|planned| planned.id == id)
            .expect("a valid plan has the faults of its steps")
            .fault
    }

    fn operation(&self, operation: &'a Operation, waits: bool, keys: &mut FlowMap) -> &'a str {
        let Operation { client, via, verb, action, level, outcome, returns } = operation;
        let value = verbs::value_of(action);
        let key = Some(action.key()).filter(|key| !key.is_empty()).map(string);
        match verbs::arguments(self.plan.workload.name(), verb).unwrap_or(Arguments::None) {
            Arguments::None => {}
            Arguments::Key => keys.add_some("key", key),
            Arguments::Value => keys.add("value", value),
            Arguments::KeyAndValue | Arguments::Call => {
                keys.add_some("key", key);
                keys.add("value", flow(&value));
            }
            Arguments::Comparison => {
                keys.add_some("key", key);
                keys.add("from", &value[0]);
                keys.add("to", &value[1]);
            }
            Arguments::Keys => {
                keys.add_some("key", key);
                keys.add("to", value);
            }
            Arguments::Range => {
                keys.add_some("key", key);
                keys.add("limit", value);
            }
            Arguments::Transaction => {
                let without_null =
                    |step: &Value| list(step.as_array().into_iter().flatten().filter(|it| !it.is_null()).map(flow));
                keys.add("ops", list(value.as_array().into_iter().flatten().map(without_null)));
            }
        }
        if let (hearsay_workloads::Action::Call(call), "call") = (action, verb.as_str()) {
            keys.add("name", string(&call.name));
        }

        keys.add_some("via", (verb != "release").then_some(via));
        let is_implied = if waits { client == MAIN_CLIENT } else { client.starts_with(EXTRA_CLIENT) };
        keys.add_some("client", (!is_implied).then(|| string(client)));
        keys.add_some("level", level.as_deref().map(string));
        keys.add_some("outcome", (*outcome != IntendedOutcome::Ok).then(|| flow(&serialized(outcome))));
        keys.add_some("returns", returns.as_ref());
        verb
    }

    fn inject(&mut self, id: &'a str, target: Option<&NodeChoice>, keys: &mut FlowMap) -> &'static str {
        let fault = self.fault(id);
        let is_lasting = self.plan.lasting_fault.as_deref() == Some(id);
        if !ends_at_once(fault, self.plan.subject.as_ref()) && !is_lasting {
            self.active.push(id);
        }
        let name = match self.parameters(fault) {
            Some(parameters) => {
                *keys = parameters;
                fault.kind()
            }
            None if self.is_brief => {
                let nodes = fault.aimed_nodes();
                keys.add_some("target", (!nodes.is_empty()).then(|| one_or_more(&nodes)));
                fault.kind()
            }
            None => {
                keys.add("plan", flow(&serialized(fault)));
                "fault"
            }
        };
        for (_, nodes) in keys.0.iter_mut().filter(|(key, _)| key == "target") {
            if let Some(target) = target {
                *nodes = target.to_string();
            }
        }
        keys.add_some("for", is_lasting.then_some("forever"));
        keys.add_some("when", self.plan.triggers.get(id).map(trigger));
        keys.add_some("as", self.named.contains(id).then_some(id));
        name
    }

    /// Returns the keys of a fault's own step, or `None` if they cannot describe it exactly.
    fn parameters(&self, fault: &Fault) -> Option<FlowMap> {
        let mut keys = FlowMap::default();
        let targets = fault.ring_change().map_or_else(|| fault.processes(), |it| Vec::from_iter(it.leaving_node()));
        keys.add_some("target", (!targets.is_empty()).then(|| one_or_more(&targets)));
        match fault {
            Fault::Partition { blocked, .. } => return self.partition(blocked),
            Fault::PowerCut { torn: false, .. } => keys.add("torn", false),
            Fault::SlowDisk { sync_ms, .. } => keys.add("sync", show_ms(*sync_ms)),
            Fault::FailingDisk { .. } => keys.add_some("mode", self.plan.disk_failure.map(|it| flow(&serialized(&it)))),
            Fault::Leave { join, .. } => keys.add_some("join", (*join == Disk::Empty).then_some("empty")),
            Fault::Custom { name, .. } => keys.add("name", string(name.as_str())),
            Fault::Crash { .. }
            | Fault::Pause { .. }
            | Fault::Wipe { .. }
            | Fault::FullDisk { .. }
            | Fault::Restore { .. } => {}
            _ if fault.changes_ring() => {}
            _ => return None,
        }
        Some(keys)
    }

    /// Describes a partition between two groups.
    fn partition(&self, blocked: &[Pair]) -> Option<FlowMap> {
        let &(first_from, first_to) = blocked.first()?;
        let mut one = BTreeSet::from_iter(blocked.iter().filter(|(_, to)| *to == first_to).map(|(from, _)| *from));
        let mut other = BTreeSet::from_iter(blocked.iter().filter(|(from, _)| *from == first_from).map(|(_, to)| *to));
        let outgoing = BTreeSet::from_iter(one.iter().flat_map(|from| other.iter().map(|to| (*from, *to))));
        let both = BTreeSet::from_iter(outgoing.iter().flat_map(|&(from, to)| [(from, to), (to, from)]));
        let blocked = BTreeSet::from_iter(blocked.iter().copied());
        let is_one_way = blocked == outgoing;
        if !one.is_disjoint(&other) || !(is_one_way || blocked == both) {
            return None;
        }
        if !is_one_way
            && (one.contains(&Endpoint::Clients) || (other.len() < one.len() && !other.contains(&Endpoint::Clients)))
        {
            std::mem::swap(&mut one, &mut other);
        }

        let nodes = |ends: &BTreeSet<Endpoint>| -> Option<Vec<NodeId>> {
            ends.iter().map(|end| if let Endpoint::Node(node) = end { Some(*node) } else { None }).collect()
        };
        let mut keys = FlowMap::default();
        keys.add("target", one_or_more(&nodes(&one)?));
        if !is_one_way && other.iter().eq([&Endpoint::Clients]) {
            keys.add("shapes", "clients");
            return Some(keys);
        }
        let other = nodes(&other)?;
        let is_rest = one.len() + other.len() == self.plan.cluster.members.len() + usize::from(self.plan.spares);
        keys.add_some("from", (!is_rest).then(|| one_or_more(&other)));
        keys.add_some("shapes", is_one_way.then_some("one-way"));
        Some(keys)
    }

    fn heal(&mut self, faults: &'a [String], keys: &mut FlowMap) -> &'static str {
        self.active.retain(|id| !faults.iter().any(|healed| healed == id));
        if !self.active.is_empty() {
            self.named.extend(faults.iter().map(String::as_str));
            keys.add("fault", one_or_more(faults));
        }
        "heal"
    }

    fn command(&self, command: &Command, keys: &mut FlowMap) -> &'static str {
        if let Some(stored) = self.plan.subject.as_ref().and_then(|subject| subject.faults.get(&command.name)) {
            let words = match &command.fill_in_round(&stored.inject)[..] {
                [shell, option, script] if shell == "sh" && option == "-c" => string(script),
                words => list(words.iter().map(|word| string(word))),
            };
            keys.add("command", words);
            keys.add_some("run_on", (stored.run_on == RunOn::Node).then_some("node"));
            let timeout_ms = stored.timeout.as_millis().try_into().unwrap_or(u64::MAX);
            keys.add_some("timeout", (!self.is_brief).then(|| show_ms(timeout_ms)));
        }
        keys.add("target", &command.target);
        keys.add_some("as", command.label.as_deref().map(string));
        keys.add_some("directory", (!self.is_brief).then(|| string(&command.directory.to_string_lossy())));
        if command.is_check { "check" } else { "run" }
    }
}

fn wait(condition: &Condition, keys: &mut FlowMap) -> &'static str {
    match condition {
        Condition::Converged { .. } => keys.add("until", "converged"),
        Condition::Recovered => keys.add("until", "recovered"),
        Condition::Leader => keys.add("until", "leader"),
        Condition::Finished => keys.add("until", "finished"),
        Condition::Log { pattern, .. } => keys.add("log", string(pattern)),
        Condition::Operations { count } => keys.add("operations", count),
    }
    if let Condition::Converged { nodes } | Condition::Log { nodes, .. } = condition {
        keys.add_some("target", (!nodes.is_empty()).then(|| one_or_more(nodes)));
    }
    "wait"
}

fn trigger(trigger: &Trigger) -> FlowMap {
    let mut keys = FlowMap::default();
    match &trigger.event {
        Event::Log(pattern) => keys.add("log", string(pattern)),
        Event::Before(file) | Event::After(file) => {
            let moment = if matches!(trigger.event, Event::Before(_)) { "before" } else { "after" };
            keys.add(moment, flow(&serialized(&file.operation)));
            keys.add("path", string(&file.path));
            keys.add_some("previous", file.previous.map(|previous| flow(&serialized(&previous))));
        }
        _ => keys.add("leader", "change"),
    }
    keys.add_some("occurrence", Some(trigger.occurrence).filter(|occurrence| *occurrence > 1));
    keys.add("within", show_ms(trigger.within_ms));
    keys.add_some("optional", trigger.is_optional.then_some(true));
    keys
}
