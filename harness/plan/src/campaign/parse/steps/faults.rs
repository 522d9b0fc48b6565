//! Parses the steps that inject faults, and `backup`.
//!
//! The parsers of campaigns read the parameters. Unlike in a campaign, the nodes in `target` are not candidates:
//! the fault affects all of them.

use hearsay_core::NodeId;
use hearsay_faults::reading::{DURATION_MAX_MS, Fields, Key, KeySpec, Mistake, Node, Place, Reader, Shape, Value};
use hearsay_faults::{Event, FAULT_SPECS, Fault, FaultKind, RingChange, Target, When, key};
use hearsay_workloads::stream;

use super::super::faults::{forever, read_kind};
use super::{Parser, WAIT, entries, entry, expanded, json_of, walk};
use crate::campaign::keys::SPARES_MAX;
use crate::campaign::types::{FaultSource, ScriptedFault};
use crate::script::{NodeChoice, Step, Task, ends_at_once};
use crate::targets::{Cluster, has_random_zone};

const TARGET: KeySpec = key!("target", Shape::Any("nodes"), unset "see the fault", "The nodes that the fault affects.");
const FOR: KeySpec = key!("for", Shape::duration_from(1), unset "until a `heal` step", "How long the fault lasts.");
const AS: KeySpec = key!("as", Shape::Scalar, unset "no name", "A name for the fault and its node in later steps.");
const EXACT_KEYS: &[KeySpec] = &[
    key!("plan", Shape::Any("fault"), required, "A fault in the form that it has in `plan.yaml`."),
    key!("when", Shape::Any("trigger"), unset "not set", "The event for which the fault waits."),
];

/// The keys of a campaign's faults that have no meaning in a step, each with the alternative.
const CAMPAIGN_ONLY: [(&str, &str); 5] = [
    ("nodes", "name the nodes in `target`"),
    ("age", "a `backup` step determines the age"),
    ("quiet", "add a `wait` step"),
    ("at_least", "use `repeat`"),
    ("weight", "remove the key"),
];
/// The kinds that change the members, and whether each needs a spare node.
const RING_KINDS: [(&str, bool); 4] =
    [("join", true), ("retire", false), ("replace", true), ("replace-and-return", true)];

/// Returns the number of nodes that join during the steps.
pub(super) fn count_spares(steps: &Node, reader: &mut Reader) -> Option<u16> {
    let mut spares = 0_u64;
    walk(steps, 1, &mut |name, _, times| spares += if RING_KINDS.contains(&(name, true)) { times } else { 0 });
    if spares > SPARES_MAX {
        let error = Mistake::new(steps.place, format!("the steps add {spares} nodes, but the limit is {SPARES_MAX}"));
        reader.note(error.help("use fewer `join` and `replace` steps"));
        return None;
    }
    u16::try_from(spares).ok()
}

fn text(place: Place, text: &str) -> Node {
    Node { place, value: Value::Text(text.to_owned()) }
}

/// Returns the keys of a kind of fault in a campaign.
fn campaign_keys(name: &str) -> &'static [KeySpec] {
    match FAULT_SPECS.iter().find(|spec| spec.name == name).map(|spec| spec.shape) {
        Some(Shape::Map(keys)) => keys,
        _ => EXACT_KEYS,
    }
}

/// Returns the keys of a kind of fault in a step.
fn step_keys(name: &str) -> Vec<KeySpec> {
    let is_kept =
        |key: &KeySpec| !["for", "target"].contains(&key.name) && CAMPAIGN_ONLY.iter().all(|it| it.0 != key.name);
    let target = (!["join", "fault"].contains(&name)).then_some(TARGET);
    target.into_iter().chain(campaign_keys(name).iter().copied().filter(is_kept)).chain([FOR, AS, WAIT]).collect()
}

impl Parser<'_> {
    pub(super) fn read_fault(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        let parameters = expanded(parameters, "target");
        for (given, _) in entries(&parameters) {
            if let Some((name, help)) = CAMPAIGN_ONLY.iter().find(|(name, _)| *name == given.name) {
                return self.refuse(
                    given.place,
                    format!("`{name}` applies only to random faults, not to a step"),
                    help,
                );
            }
        }
        let errors_before = self.reader.mistakes.len();
        let fields = self.reader.section(&parameters, &key.name, &step_keys(&key.name))?;
        let is_lasting = forever(&parameters).is_some();
        let duration_ms: Option<u64> = if is_lasting { None } else { fields.optional_number("for", self.reader)? };
        if self.lasting_place.is_some() {
            let help = "move this step before the fault with `for: forever`";
            return self.refuse(key.place, "a fault that is never healed must be the last fault", help);
        }
        if is_lasting && !self.active.is_empty() {
            let message = "a fault that is never healed cannot begin while another fault is active";
            return self.refuse(key.place, message, "add a `heal` step before this step");
        }
        self.lasting_place = is_lasting.then_some(key.place);
        let waits = self.read_waits(&fields)?;
        let name = fields.get("as").and_then(|node| self.read_fault_name(node));
        if self.reader.mistakes.len() > errors_before {
            return None;
        }

        let target = entry(&parameters, "target").and_then(|node| self.moving_node(node));
        // Degraded links also affect the nodes that join later.
        let members = (entry(&parameters, "target").is_none() && key.name != "links").then(|| self.members.clone());
        let (source, when) = match key.name.as_str() {
            "fault" => self.read_exact(key, &fields)?,
            name if RING_KINDS.iter().any(|(kind, _)| *kind == name) => {
                (self.read_ring_change(key, &parameters)?, None)
            }
            _ => self.read_parameters(key, &parameters, target.is_some(), members.as_deref())?,
        };
        let mut scripted = ScriptedFault { id: self.next_fault_id(), source, members, when };
        let fault = scripted.draw(&self.cluster(), 0);
        self.check_fault(key, &parameters, &fault, scripted.when.as_ref())?;

        let is_over = ends_at_once(&fault, self.context.subject.as_deref());
        let duration_node = if is_lasting { None } else { fields.get("for") };
        match (duration_node, fields.get("wait")) {
            (Some(node), _) if is_over => {
                return self.refuse(
                    node.place,
                    "`for` has no effect, because this fault has nothing to heal",
                    "remove `for`",
                );
            }
            (None, Some(node)) if !is_over => {
                let help = "remove `wait`, or move it to the `heal` step";
                return self.refuse(node.place, "`wait` has no effect, because the fault stays active", help);
            }
            _ => {}
        }

        if fault.kind() == "failing-disk" && target.is_none() {
            self.end_slow_disks(key, &fault.processes())?;
        }
        let emptied = if matches!(fault.kind(), "wipe" | "restore") { fault.empties().first().copied() } else { None };
        let node = emptied.or(fault.replaced_node()).map(NodeChoice::Node);
        let earlier = node.and_then(|node| self.single_out(key, target.as_ref().unwrap_or(&node)));
        // That may have added faults.
        scripted.id = self.next_fault_id();
        let id = scripted.id.clone();
        self.record_fault(scripted, &fault, name, target.is_some());
        self.push(key, Step { waits: waits || !is_over, ..Step::new(Task::Inject { fault: id.clone(), target }) })?;
        earlier.map_or(Some(()), |earlier| self.supersede(key, earlier))?;
        let Some(ms) = duration_ms else {
            self.active.extend((!is_over && !is_lasting).then_some(self.faults.len() - 1));
            return Some(());
        };
        self.push(key, Step::new(Task::Sleep { ms }))?;
        self.push(key, Step { waits, ..Step::new(Task::Heal { faults: vec![id] }) })
    }

    pub(super) fn next_fault_id(&self) -> String {
        format!("f{}", self.faults.len() + 1)
    }

    fn read_fault_name(&mut self, node: &Node) -> Option<String> {
        let name = self.read_name(node, "as")?;
        let is_free = matches!(NodeChoice::from(name.clone()), NodeChoice::Fault(_))
            && self.cluster().resolve(&name).is_none()
            && FAULT_SPECS.iter().all(|spec| spec.name != name);
        if is_free {
            Some(name)
        } else {
            self.refuse(node.place, format!("`{name}` already has a meaning"), "choose another name")
        }
    }

    /// Notes the effects of a fault on later steps and on the subject.
    fn record_fault(&mut self, scripted: ScriptedFault, fault: &Fault, name: Option<String>, has_moving_target: bool) {
        if let Fault::Restore { node, .. } = fault
            && let Some(position) = self.backups.iter().rposition(|(other, _)| other == node && !has_moving_target)
        {
            let (_, step) = self.backups.remove(position);
            self.steps[step].task = Task::Backup { fault: scripted.id.clone() };
        }
        if let Some(subject) = self.context.subject.as_deref_mut()
            && ["power-cut", "replace"].contains(&fault.kind())
        {
            subject.choose_silent_power_cuts(None);
        }
        self.moving.extend(has_moving_target.then_some(self.faults.len()));
        self.names.extend(name.map(|name| (name, self.faults.len())));
        self.faults.push(scripted);
    }

    /// Reads a fault with the parser of campaigns. The first member stands for a target that is not known yet.
    fn read_parameters(
        &mut self,
        key: &Key,
        parameters: &Node,
        has_moving_target: bool,
        members: Option<&[NodeId]>,
    ) -> Option<(FaultSource, Option<When>)> {
        let name = key.name.as_str();
        let place = parameters.place;
        let has_nodes_key = campaign_keys(name).iter().any(|key| key.name == "nodes");
        let has_default_target =
            matches!(name, "links" | "upgrade" | "lost-replies" | "connection-reset" | "connection-drop");
        let targets = match entry(parameters, "target") {
            Some(_) if has_moving_target => self.members.first().map(|node| vec![*node]),
            Some(node) => Some(self.read_nodes(node, "target")?),
            None if has_default_target || entry(parameters, "shapes").is_some() => None,
            None => {
                return self.refuse(
                    key.place,
                    format!("`{name}` needs a target"),
                    "add `target`, as in `{target: n1}`",
                );
            }
        };
        if let Some(node) = entry(parameters, "from")
            && has_moving_target
            && ["partition", "links"].contains(&name)
        {
            return self.refuse(
                node.place,
                "`from` needs fixed nodes in `target`",
                "remove `from`, or name the target",
            );
        }

        let own_keys = ["target", "for", "as", "wait"];
        let mut keys =
            Vec::from_iter(entries(parameters).iter().filter(|it| !own_keys.contains(&&*it.0.name)).cloned());
        let mut add = |name: &str, node: Node| keys.push((Key { place, name: name.to_owned() }, node));
        add("for", text(place, "1h"));
        if let Some(targets) = &targets {
            let place = entry(parameters, "target").map_or(place, |node| node.place);
            let names = targets.iter().map(|node| text(place, &node.to_string()));
            add("target", Node { place, value: Value::List(names.collect()) });
            has_nodes_key.then(|| add("nodes", text(place, "all")));
        }
        if name == "restore" {
            // The age of the backup is not known in advance.
            add("age", text(place, "1h"));
        }

        let item =
            Node { place: key.place, value: Value::Map(vec![(key.clone(), Node { place, value: Value::Map(keys) })]) };
        let reader = &mut Reader::default();
        let all = self.cluster();
        let cluster = Cluster { members: members.unwrap_or(&all.members).to_vec(), ..all };
        let kind = read_kind(&item, &cluster, reader).filter(|_| reader.mistakes.is_empty());
        self.reader.mistakes.append(&mut reader.mistakes);
        self.failing_disks.extend((name == "failing-disk").then_some(item));
        let kind = kind?;
        self.check_kind(key, &kind)?;
        let when = kind.when.clone();
        Some((FaultSource::Kind(kind), when))
    }

    fn check_kind(&mut self, key: &Key, kind: &FaultKind) -> Option<()> {
        if kind.variants.len() > 1 || has_random_zone(kind) {
            return self.refuse(
                key.place,
                "a step is a single fault, not a choice of faults",
                "give each key one value",
            );
        }
        let affected = self.cluster().sample(kind, kind.variants[0], &mut stream(0, "step-fault", 0)).processes();
        if matches!(&kind.target, Some(Target::Nodes(targets)) if (1..targets.len()).contains(&affected.len())) {
            return self.refuse(
                key.place,
                format!("`{}` affects only one node", key.name),
                "use one step for each node",
            );
        }
        Some(())
    }

    fn read_exact(&mut self, key: &Key, fields: &Fields<'_>) -> Option<(FaultSource, Option<When>)> {
        let node = fields.need("plan", self.reader)?;
        let when = fields.get("when").map(|node| When::read(node, self.reader));
        let fault = match serde_json::from_value::<Fault>(json_of(node)) {
            Ok(fault) if !fault.changes_ring() => fault,
            Ok(fault) => {
                let help = format!("write a `{}` step", fault.kind());
                return self.refuse(key.place, "a change of the members needs its own step", &help);
            }
            Err(error) => {
                return self.refuse(node.place, format!("invalid fault: {error}"), "copy it from a plan.yaml");
            }
        };
        Some((FaultSource::Exact(fault), when.map_or(Some(None), |when| when.map(Some))?))
    }

    fn read_ring_change(&mut self, key: &Key, parameters: &Node) -> Option<FaultSource> {
        let by = NodeId(self.context.nodes + self.joined + 1);
        let node = match (key.name.as_str(), entry(parameters, "target")) {
            ("join", _) => by,
            (_, Some(target)) => self.read_node(target, "target")?,
            (name, None) => {
                return self.refuse(key.place, format!("`{name}` needs a target"), "name a node such as n1");
            }
        };
        let fault = match key.name.as_str() {
            "join" => Fault::Join { node },
            "retire" => Fault::Retire { node },
            "replace" => Fault::Replace { node, by },
            _ => Fault::ReplaceAndReturn { node, by },
        };

        let change: RingChange = fault.ring_change()?;
        self.context.zones.add_spares(change.joining_node().into_iter(), &[change]);
        for members in self.context.zones.list.iter_mut().map(|zone| &mut zone.nodes).chain([&mut self.members]) {
            members.retain(|member| Some(*member) != change.leaving_node());
        }
        self.members.extend(change.joining_node());
        self.joined += u16::from(change.joining_node().is_some());
        Some(FaultSource::Exact(fault))
    }

    /// Checks that the system supports a fault and its trigger.
    fn check_fault(&mut self, key: &Key, parameters: &Node, fault: &Fault, when: Option<&When>) -> Option<()> {
        let subject = self.context.subject.as_deref();
        if let Some((message, help)) = crate::subject_faults::problem(fault, &fault.processes(), subject) {
            return self.refuse(key.place, message, &help);
        }
        if let Some(node) = entry(parameters, "drift")
            && subject.is_some()
        {
            return self.refuse(node.place, "the clocks of a subject cannot drift", "remove `drift`");
        }
        if let Some(problem) = fault.problems(DURATION_MAX_MS).pop() {
            return self.refuse(key.place, format!("the fault {problem}"), "see docs/reference/faults.md");
        }

        let (Some(when), Some(node)) = (when, entry(parameters, "when")) else { return Some(()) };
        if when.event == Event::LeaderChange {
            let help = "add `wait: leader`, and then use `target: leader`";
            return self.refuse(node.place, "a step cannot be triggered by a change of the leader", help);
        }
        if entry(node, "provoke").is_some() || when.occurrence.0 != when.occurrence.1 {
            let help = "name one `occurrence`, and cause the event with the preceding steps of `concurrently`";
            return self.refuse(node.place, "a step cannot have `provoke` or a range of occurrences", help);
        }
        Some(())
    }

    pub(super) fn read_backup(&mut self, key: &Key, parameters: &Node) -> Option<()> {
        let parameters = expanded(parameters, "target");
        let fields = self.reader.section(&parameters, "backup", &[TARGET])?;
        let target = fields.need("target", self.reader)?;
        let node = self.read_node(target, "backup")?;
        // The `restore` step fills in its fault.
        self.push(key, Step::new(Task::Backup { fault: String::new() }))?;
        self.backups.push((node, self.steps.len() - 1));
        Some(())
    }

    pub(super) fn report_unused_backups(&mut self) {
        if let Some(&(node, step)) = self.backups.first()
            && self.reader.mistakes.is_empty()
        {
            let help = format!("add a later step `restore: {node}`, or remove this step");
            self.refuse::<()>(self.places[step], "no step restores this backup", &help);
        }
    }
}
