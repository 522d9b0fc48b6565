//! Parses the `steps` of a scenario.
//!
//! `repeat`, `concurrently` and a fault's `for` are shorthands, so a plan has only a flat list of steps. The rules
//! that concern several steps are those of plans, and [`report_problems`] gives their problems positions.

mod commands;
mod faults;
mod header;
mod heals;
mod nodes;
mod operations;
#[cfg(test)]
mod tests;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use hearsay_core::NodeId;
use hearsay_faults::reading::{Fields, Key, KeyDoc, KeySpec, Mistake, Node, Place, Reader, Shape, Value};
use hearsay_faults::{FAULT_KINDS, key};

pub(in crate::campaign) use self::header::with_implied_workload;
pub(super) use self::header::{check_other_sections, read_phases};
use crate::campaign::types::{Campaign, Script, ScriptedFault};
use crate::script::{Condition, NodeChoice, STEPS, STEPS_MAX, Step, Task, verbs};
use crate::targets::Cluster;
use crate::{FailureMode, Subject, Zones};

const STEPS_EXAMPLE: &str = "a list such as [{write: {key: x, via: n1}}, {crash: n1}, heal]";

const WAIT: KeySpec = key!("wait", Shape::Boolean, default "true", "Whether the next step waits for this one.");
const WITHIN: KeySpec =
    key!("within", Shape::duration_from(0), unset "see the step", "How long the step waits, or is repeated.");
const REPEAT_KEYS: &[KeySpec] = &[
    key!("times", Shape::Integer(1, STEPS_MAX as u64), required, "The number of repetitions."),
    key!("steps", Shape::Any("steps"), required, "The steps to repeat."),
];

/// The names of all steps.
static NAMES: LazyLock<Vec<KeyDoc>> = LazyLock::new(|| {
    let others = ["heal", "backup", "wait", "run", "check", "repair", "workload", "concurrently", "repeat", "fault"];
    let others = others.into_iter().chain(["cancel", "configure", "read-local", "view"]);
    let faults = FAULT_KINDS.iter().map(|(name, _)| *name);
    let mut seen = BTreeSet::new();
    verbs::all().chain(others).chain(faults).filter(|name| seen.insert(*name)).map(|name| (name, "")).collect()
});

/// The words that other tools use for steps, each with the help for its error.
const SYNONYMS: [(&str, &str); 9] = [
    ("kill", "write `crash: n1` to kill a node"),
    ("stop", "write `leave: n1` to shut a node down, `workload: stop` for the clients, or `cancel` for a command"),
    ("start", "write `heal: n1` to start a node again, or `workload: start` for the clients"),
    ("restart", "write `leave: {target: n1, for: 1s}`, or use `crash` for a restart without a shutdown"),
    ("resume", "write `heal: n1` to resume a node"),
    ("sleep", "write `wait: 2s`"),
    ("put", "write `write: {key: x, value: 1}`"),
    ("set", "write `write: {key: x, value: 1}`"),
    ("get", "write `read: x`"),
];

/// The system on which the steps run.
pub(super) struct Context<'a> {
    pub(super) nodes: u16,
    /// The parser adds the commands of the steps to the subject.
    pub(super) subject: Option<&'a mut Subject>,
    /// The parser keeps only the current members in the zones.
    pub(super) zones: Zones,
    pub(super) workload: &'static str,
    /// The directory of the scenario file.
    pub(super) directory: &'a Path,
    /// The text of that file.
    pub(super) text: &'a str,
}

/// Valid steps.
pub(super) struct Parsed {
    pub(super) script: Script,
    pub(super) disk_failure: Option<FailureMode>,
    /// The position of each step.
    pub(super) places: Vec<Place>,
    /// The position of the fault that is never healed.
    pub(super) lasting_place: Option<Place>,
}

/// Reads `steps`.
pub(super) fn read_steps(node: &Node, context: Context<'_>, reader: &mut Reader) -> Option<Parsed> {
    let errors_before = reader.mistakes.len();
    let spares = faults::count_spares(node, reader)?;
    let mut parser = Parser {
        members: (1..=context.nodes).map(NodeId).collect(),
        context,
        reader,
        spares,
        joined: 0,
        steps: Vec::new(),
        places: Vec::new(),
        faults: Vec::new(),
        failing_disks: Vec::new(),
        active: Vec::new(),
        superseded: Vec::new(),
        moving: BTreeSet::new(),
        names: BTreeMap::new(),
        backups: Vec::new(),
        last_value: 0,
        extra_clients: 0,
        round: None,
        is_concurrent: false,
        lasting_place: None,
    };
    parser.read_list(node, STEPS);
    parser.report_unused_backups();
    parser.report_unused_configuration();

    let Parser { steps, places, faults, failing_disks, lasting_place, .. } = parser;
    let lasting_fault = lasting_place.and(faults.last()).map(|fault| fault.id.clone());
    let kinds = map(node.place, [("kinds", Node { place: node.place, value: Value::List(failing_disks) })]);
    let disk_failure = crate::disk::read_failure_mode(Some(&kinds), reader);
    (reader.mistakes.len() == errors_before).then_some(Parsed {
        script: Script { steps, faults, spares, lasting_fault, exemptions: Default::default() },
        lasting_place,
        disk_failure,
        places,
    })
}

/// Reports the problems of the campaign's plan. `node` has the steps, and `places` their positions.
pub(super) fn report_problems(campaign: &Campaign, node: &Node, places: &[Place], reader: &mut Reader) {
    let mut reported = BTreeSet::new();
    for (index, problem) in campaign.step_problems() {
        let place = index.and_then(|index| places.get(index)).copied().unwrap_or(node.place);
        if index.is_none() || reported.insert((place.line, place.column)) {
            reader.note(problem.at(place));
        }
    }
}

/// Converts steps in their order.
struct Parser<'a> {
    context: Context<'a>,
    reader: &'a mut Reader,
    spares: u16,
    /// The number of spare nodes that have joined.
    joined: u16,
    members: Vec<NodeId>,
    steps: Vec<Step>,
    places: Vec<Place>,
    faults: Vec<ScriptedFault>,
    /// The steps that inject `failing-disk`.
    failing_disks: Vec<Node>,
    /// The indices of the faults that have not been healed.
    active: Vec<usize>,
    /// The index of each fault that a later fault on its node has ended, and the index of that successor. A `heal` of
    /// such a fault applies to the successor.
    superseded: Vec<(usize, usize)>,
    /// The indices of the faults whose targets only the run knows.
    moving: BTreeSet<usize>,
    /// The index of the fault with each name in `as`.
    names: BTreeMap<String, usize>,
    /// The node and the index of each `backup` step that has not been restored.
    backups: Vec<(NodeId, usize)>,
    /// The largest value that a step has written.
    last_value: u64,
    /// The number of unnamed clients whose operations may not have ended.
    extra_clients: usize,
    /// The number of the repetition, within `repeat`.
    round: Option<u64>,
    is_concurrent: bool,
    lasting_place: Option<Place>,
}

impl Parser<'_> {
    fn read_list(&mut self, node: &Node, name: &str) -> Option<()> {
        for item in self.reader.list(node, name, STEPS_EXAMPLE)? {
            _ = self.read_step(item);
        }
        Some(())
    }

    fn read_step(&mut self, item: &Node) -> Option<()> {
        let item = with_parameters(item);
        let subject = self.context.subject.as_deref();
        let is_repair = entry(&item, "repair").is_some() && subject.is_some_and(Subject::has_repair_command);
        if let Some(error) = crate::subject_faults::name_used_as_kind(&item, subject)
            && !is_repair
        {
            let name = entries(&item).first().map_or("", |(key, _)| &key.name);
            self.reader.note(error.help(format!("write `custom: {{name: {name}, target: n1}}`")));
            return None;
        }

        if let [(key, _)] = entries(&item)
            && let Some((word, help)) = SYNONYMS.iter().find(|(word, _)| *word == key.name)
        {
            return self.refuse(key.place, format!("unknown step `{word}`"), help);
        }

        let (key, parameters) = self.reader.choice(&item, "step", &NAMES)?;
        match key.name.as_str() {
            "repeat" => self.repeat(key, parameters),
            "concurrently" => self.read_concurrent(key, parameters),
            "heal" => self.read_heal(key, parameters),
            "backup" => self.read_backup(key, parameters),
            "wait" => self.read_wait(key, parameters),
            "run" | "check" => self.read_command(key, parameters),
            "cancel" => {
                let command = self.read_name(parameters, "cancel")?;
                self.push(key, Step::new(Task::Cancel { command }))
            }
            "configure" => self.read_configuration(key, parameters),
            "read-local" | "view" => self.read_inspection(key, parameters),
            "repair" => {
                let node = self.read_node(parameters, "repair")?;
                self.push(key, Step::new(Task::Repair { node }))
            }
            "workload" => {
                let parse = |word: &str| ["stop", "start"].iter().position(|known| *known == word);
                let runs = self.reader.word(parameters, "workload", "start, stop", parse)? == 1;
                self.push(key, Step::new(Task::Workload { runs }))
            }
            name if verbs::all().any(|verb| verb == name) => self.read_operation(key, parameters),
            _ => self.read_fault(key, parameters),
        }
    }

    fn push(&mut self, key: &Key, step: Step) -> Option<()> {
        if self.steps.len() == STEPS_MAX {
            let message = format!("the scenario has more than {STEPS_MAX} steps");
            return self.refuse(key.place, message, "for a large load, use `workload: start` or `preload`");
        }
        if step.task == (Task::Await { condition: Condition::Finished }) {
            self.extra_clients = 0;
        }
        // A key that `--set` has added is on no line of the file.
        let line = Some(key.place.line).filter(|line| *line <= u32::MAX.into());
        self.steps.push(Step { line, ..step });
        self.places.push(key.place);
        Some(())
    }

    fn refuse<T>(&mut self, place: Place, message: impl Into<String>, help: &str) -> Option<T> {
        self.reader.note(Mistake::new(place, message).help(help));
        None
    }

    fn repeat(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        if self.round.is_some() || self.is_concurrent {
            let message = "`repeat` cannot be inside `repeat` or `concurrently`";
            return self.refuse(key.place, message, "move it to the top level of `steps`");
        }
        let fields = self.reader.section(parameters, "repeat", REPEAT_KEYS)?;
        let times: Option<u64> = fields.number("times", self.reader);
        let steps = fields.need("steps", self.reader);

        let (times, steps) = times.zip(steps)?;
        let errors_before = self.reader.mistakes.len();
        for round in 1..=times {
            self.round = Some(round);
            self.read_list(steps, STEPS);
            if self.reader.mistakes.len() > errors_before {
                break;
            }
        }
        self.round = None;
        Some(())
    }

    /// Reads steps that start without waiting for each other, and adds a wait for all of them.
    fn read_concurrent(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        if self.is_concurrent {
            return self.refuse(key.place, "`concurrently` cannot be nested", "list all of the steps in one place");
        }
        let first = self.steps.len();
        self.is_concurrent = true;
        self.read_list(parameters, "concurrently");
        self.is_concurrent = false;

        // The other steps have to cause the event for which a fault waits.
        let has_trigger = |step: &Step| {
            let is_it = |id: &String| self.faults.iter().any(|fault| fault.id == *id && fault.when.is_some());
            matches!(&step.task, Task::Inject { fault, .. } if is_it(fault))
        };
        if let Some(index) = (first..self.steps.len().saturating_sub(1)).find(|at| has_trigger(&self.steps[*at])) {
            let message = "a fault with `when` delays the steps after it, so they cannot cause its event";
            return self.refuse(self.places[index], message, "make it the last step of `concurrently`, without `for`");
        }
        self.push(key, Step::new(Task::Await { condition: Condition::Finished }))
    }

    /// Reads the key `wait`.
    fn read_waits(&mut self, fields: &Fields<'_>) -> Option<bool> {
        match fields.get("wait") {
            Some(node) if self.is_concurrent => {
                self.refuse(node.place, "`wait` has no effect inside `concurrently`", "remove `wait`")
            }
            _ => Some(fields.flag("wait", self.reader)? && !self.is_concurrent),
        }
    }

    /// Returns all nodes of the run, including those that are not members at this step.
    fn cluster(&self) -> Cluster<'_> {
        Cluster::new(self.context.nodes + self.spares, self.context.subject.as_deref(), &self.context.zones)
    }

    /// Reads some nodes, roles or zones. A role or a zone stands for its current members.
    fn read_nodes(&mut self, node: &Node, name: &str) -> Option<Vec<NodeId>> {
        let reader = &mut Reader::default();
        let target = self.cluster().read(node, name, &[], reader);
        self.reader.mistakes.append(&mut reader.mistakes);
        match target? {
            hearsay_faults::Target::Nodes(mut nodes) => {
                let text = json_of(node).to_string();
                let is_named = |it: &NodeId| text.split(['"', ',', ' ']).any(|word| word == it.to_string());
                nodes.retain(|it| self.members.contains(it) || is_named(it));
                if nodes.is_empty() {
                    return self.refuse(node.place, format!("`{name}` has no member at this step"), "name other nodes");
                }
                Some(nodes)
            }
            hearsay_faults::Target::Any => Some(self.members.clone()),
            _ => self.refuse(node.place, format!("`{name}` needs fixed nodes"), "name them, as in [n1, n2]"),
        }
    }

    fn read_node(&mut self, node: &Node, name: &str) -> Option<NodeId> {
        match self.read_nodes(node, name)?[..] {
            [only] => Some(only),
            _ => self.refuse(node.place, format!("`{name}` needs a single node"), "name a node such as n1"),
        }
    }

    /// Returns the meaning of `leader`, `follower` or the name of a fault, unless a role has that name.
    fn moving_node(&self, node: &Node) -> Option<NodeChoice> {
        let Value::Text(word) = &node.value else { return None };
        match word.as_str() {
            word if self.cluster().groups().contains(&word) => None,
            "leader" => Some(NodeChoice::Leader),
            "follower" => Some(NodeChoice::Follower),
            _ => Some(NodeChoice::Fault(self.faults[*self.names.get(word)?].id.clone())),
        }
    }

    /// Reads a node that may be known only in the run. The default is the first member that serves clients.
    fn read_choice(&mut self, node: Option<&Node>, name: &str) -> Option<NodeChoice> {
        let Some(node) = node else {
            let cluster = self.cluster();
            let server = self.members.iter().find(|node| cluster.serves_clients(**node));
            return Some(NodeChoice::Node(server.copied().unwrap_or(NodeId(1))));
        };
        self.moving_node(node).or_else(|| self.read_node(node, name).map(NodeChoice::Node))
    }
}

fn map<const N: usize>(place: Place, entries: [(&str, Node); N]) -> Node {
    Node { place, value: Value::Map(entries.map(|(name, node)| (Key { place, name: name.to_owned() }, node)).into()) }
}

fn entries(node: &Node) -> &[(Key, Node)] {
    if let Value::Map(entries) = &node.value { entries } else { &[] }
}

pub(super) fn entry<'a>(node: &'a Node, name: &str) -> Option<&'a Node> {
    entries(node).iter().find(|(key, _)| key.name == name).map(|(_, value)| value)
}

/// Turns a step that is only a name, such as `heal`, into a map.
fn with_parameters(item: &Node) -> Node {
    match &item.value {
        Value::Text(name) => map(item.place, [(name, Node { place: item.place, value: Value::Null })]),
        _ => item.clone(),
    }
}

/// Turns the short form of a step's parameters, such as the `n1` of `crash: n1`, into a map with the key `name`.
fn expanded(parameters: &Node, name: &str) -> Node {
    match parameters.value {
        Value::Map(_) => parameters.clone(),
        Value::Null => map(parameters.place, []),
        _ => map(parameters.place, [(name, parameters.clone())]),
    }
}

/// Calls `visit` with the name and the parameters of each step, and with the number of its repetitions.
fn walk(steps: &Node, times: u64, visit: &mut dyn FnMut(&str, &Node, u64)) {
    let Value::List(items) = &steps.value else { return };
    for (key, parameters) in items.iter().flat_map(|item| entries(&with_parameters(item)).to_vec()) {
        match (key.name.as_str(), entry(&parameters, STEPS), entry(&parameters, "times")) {
            ("concurrently", ..) => walk(&parameters, times, visit),
            ("repeat", Some(steps), Some(count)) => {
                let count = Reader::default().number(count, "times", 1..=STEPS_MAX as u64).unwrap_or(1);
                walk(steps, times.saturating_mul(count), visit);
            }
            (name, ..) => visit(name, &parameters, times),
        }
    }
}

/// Converts the value of `returns`. Numbers may be quoted, as in all other keys.
fn result_of(node: &Node) -> serde_json::Value {
    match &node.value {
        Value::Text(text) if let Ok(number) = text.parse::<i64>() => number.into(),
        Value::List(items) => items.iter().map(result_of).collect(),
        Value::Map(entries) => entries.iter().map(|(key, value)| (key.name.clone(), result_of(value))).collect(),
        _ => json_of(node),
    }
}

fn json_of(node: &Node) -> serde_json::Value {
    match &node.value {
        Value::Null => serde_json::Value::Null,
        Value::Bool(flag) => (*flag).into(),
        Value::Integer(number) => serde_json::Number::from_i128(*number).map_or((*number as f64).into(), Into::into),
        Value::Float(number) => (*number).into(),
        Value::Text(text) => text.as_str().into(),
        Value::List(items) => items.iter().map(json_of).collect(),
        Value::Map(entries) => entries.iter().map(|(key, value)| (key.name.clone(), json_of(value))).collect(),
    }
}
