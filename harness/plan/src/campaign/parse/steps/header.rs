//! The sections of a campaign whose meaning changes if it has `steps`.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;

use hearsay_faults::reading::{Fields, Key, Mistake, Node, Place, Reader, Value};
use hearsay_workloads::{COMMAND, DELETE_RANGE, Expectation, Level, MEMBERSHIP, Setting, WorkloadSpec};

use super::super::subject::subject_expectations;
use super::{entries, entry, map, walk};
use crate::campaign::keys::PHASES_KEYS;
use crate::script::{Operation, STEPS, Step, Task, nominal_ms, starts_workload, verbs};
use crate::subject::{self, Direction, standard_workloads};
use crate::{Phases, Subject};

/// The keys of a workload that also apply to the operations of steps. The others describe generated operations.
const KEYS_OF_STEPS: [&str; 12] = [
    "read_level",
    "write_level",
    "read_primaries",
    "write_primaries",
    "client_timeout",
    "value_bytes",
    "isolation",
    "lease",
    "page",
    "max_staleness",
    "max_stale_reads",
    "success_in_faults",
];

/// Adds the `workload` that a scenario omits, and the keys that only a background workload would need.
pub(in crate::campaign) fn with_implied_workload<'a>(root: &'a Node, directory: &Path) -> Cow<'a, Node> {
    let mut root = with_workload(root, directory);
    let Some(steps) = entry(&root, STEPS) else { return root };
    let place = steps.place;
    let mut has_switch = false;
    walk(steps, 1, &mut |name, _, _| has_switch |= name == "workload");

    if !has_switch && let Some(keys) = keys_at(root.to_mut(), &["workload", "broadcast"]) {
        for name in ["clients", "rate"] {
            let default = (Key { place, name: name.to_owned() }, Node { place, value: Value::Integer(1) });
            keys.extend(keys.iter().all(|(key, _)| key.name != name).then_some(default));
        }
    }
    root
}

/// Returns the entries of the map at a path.
fn keys_at<'a>(node: &'a mut Node, path: &[&str]) -> Option<&'a mut Vec<(Key, Node)>> {
    let Value::Map(entries) = &mut node.value else { return None };
    let [name, rest @ ..] = path else { return Some(entries) };
    keys_at(&mut entries.iter_mut().find(|(key, _)| key.name == *name)?.1, rest)
}

/// The default workload is the first that has all operations of the steps. The subject's own workloads come first.
fn with_workload<'a>(root: &'a Node, directory: &Path) -> Cow<'a, Node> {
    let (Some(steps), None) = (entry(root, STEPS), entry(root, "workload")) else { return Cow::Borrowed(root) };
    let mut used = Vec::new();
    walk(steps, 1, &mut |name, _, _| used.extend(verbs::all().find(|verb| *verb == name)));
    let subject = match entry(root, "subject").map(|node| &node.value) {
        Some(Value::Text(name)) => subject::load(name, directory).ok(),
        _ => None,
    };

    let promised = subject.iter().flat_map(standard_workloads);
    let candidates = promised.chain(verbs::WORKLOADS.iter().map(|(name, _)| *name));
    let missing = |workload: &&str| used.iter().filter(|verb| verbs::arguments(workload, verb).is_none()).count();
    let name = candidates.min_by_key(missing).expect("there are workloads");

    let place = steps.place;
    let workload = (Key { place, name: "workload".to_owned() }, map(place, [(name, map(place, []))]));
    Cow::Owned(Node { place: root.place, value: Value::Map([entries(root), &[workload]].concat()) })
}

/// Refuses the sections and the keys that have no effect on these steps, and adapts the workload to them.
pub(in crate::campaign::parse) fn check_other_sections(
    fields: &Fields<'_>,
    steps: &[Step],
    workload: &mut WorkloadSpec,
    reader: &mut Reader,
) {
    let mut refuse = |place: Place, message: String, help: &str| reader.note(Mistake::new(place, message).help(help));
    for (name, help) in [("faults", "write each fault as a step"), ("swarm", "use --matrix to vary the settings")] {
        if let Some(node) = fields.get(name) {
            refuse(node.place, format!("a campaign cannot have both `steps` and `{name}`"), help);
        }
    }
    let Some(node) = fields.get("workload") else { return };
    if workload.name() == "maelstrom" {
        refuse(node.place, "Maelstrom nodes cannot run steps".to_owned(), "use `faults` instead");
    }

    let has_removal = steps.iter().filter_map(Step::operation).any(|operation| operation.verb == "remove");
    let has_range_delete = steps.iter().filter_map(Step::operation).any(|operation| operation.verb == DELETE_RANGE);
    if starts_workload(steps) {
        if has_range_delete && workload.load().settings.get(Setting::RangeDeletes).unwrap_or(0) == 0 {
            let message = "a step deletes a range, but the workload deletes only single keys".to_owned();
            refuse(node.place, message, "add `range_deletes: 10` to the workload");
        }
        if has_removal && workload.load().mix.delete == 0 {
            let message = "a step removes an element, but the workload has a set that only grows".to_owned();
            refuse(node.place, message, "add `remove` to `mix`");
        }
        return;
    }

    // The mix determines the models of a set.
    workload.load_mut().mix.delete = has_removal.into();
    if has_range_delete {
        workload.load_mut().settings.set(Setting::RangeDeletes, 100);
    }
    let keys = entries(node).iter().flat_map(|(_, keys)| entries(keys)).map(|(key, _)| key);
    // An implied key has the position of the steps.
    let keys = keys.filter(|key| fields.get(STEPS).is_none_or(|steps| steps.place != key.place));
    for key in
        keys.filter(|key| !KEYS_OF_STEPS.contains(&&*key.name) && !["custom", COMMAND].contains(&workload.name()))
    {
        let message = format!("`{}` has no effect, because no step starts the workload", key.name);
        refuse(key.place, message, "add the step `workload: start` to run it in the background, or remove the key");
    }
}

/// Reads `phases`, of which a scenario has only `converge_within`.
pub(in crate::campaign::parse) fn read_phases(
    node: Option<&Node>,
    given: (&[Step], Place),
    reader: &mut Reader,
) -> Option<Phases> {
    let (steps, place) = given;
    let empty = map(place, []);
    let fields = reader.section(node.unwrap_or(&empty), "phases", PHASES_KEYS)?;
    for name in ["warmup", "faults", "healed"] {
        if let Some(node) = fields.get(name) {
            let error =
                Mistake::new(node.place, format!("`phases.{name}` has no effect, because the steps set the pace"));
            reader.note(error.help("use a step such as `wait: 2s` instead"));
        }
    }
    let converge_within_ms = fields.number("converge_within", reader)?;
    Some(Phases { warmup_ms: 0, faults_ms: nominal_ms(steps), healed_ms: 0, converge_within_ms })
}

/// Reads `expect`. A scenario checks only the models that it names, and its own steps.
pub(in crate::campaign::parse) fn read_expectations(
    fields: &Fields<'_>,
    steps: &[Step],
    workload: &WorkloadSpec,
    subject: Option<&Subject>,
    reader: &mut Reader,
) -> Option<BTreeMap<String, Expectation>> {
    let has_programs = workload.command().is_some_and(|spec| spec.programs().next().is_some());
    let main_checker = workload.main_checker().filter(|checker| *checker != COMMAND || has_programs);
    let is_unnamed = |checker: &str| fields.get("expect").is_some_and(|node| entry(node, checker).is_none());
    let main_checker = main_checker.filter(|checker| *checker != MEMBERSHIP || !is_unnamed(checker));
    let has_lower_level = steps.iter().filter_map(Step::operation).any(|it| may_lower_level(it, workload, subject));
    let has_checks = steps.iter().any(Step::is_check);

    // The history lacks the changes of a command, so a model could take a correct read for a violation.
    let is_history_complete = !steps.iter().any(|step| matches!(&step.task, Task::Command(it) if !it.is_check));
    let has_history = steps.iter().any(|step| step.operation().is_some()) || starts_workload(steps);
    let keeps_promises = subject.is_some_and(|it| it.promises.contains_key(workload.name()));
    // The replicas must agree in the end, whatever the levels of the operations.
    let is_kept = |model: &str| !has_lower_level || ["convergence", "eventual"].contains(&model);
    let keeps_promises = keeps_promises
        && (!has_lower_level
            || subject.is_some_and(|it| it.promised_checkers(workload.name()).into_keys().any(is_kept)));

    let mut expect = match (fields.get("expect"), subject) {
        (Some(node), _) => read_named(node, workload, subject, reader)?,
        (None, _) if main_checker.is_some() => BTreeMap::new(),
        (None, _) if has_checks && !(keeps_promises && has_history && is_history_complete) => BTreeMap::new(),
        (None, Some(subject)) if (keeps_promises || !has_lower_level) && subject.client.exists() => {
            let mut promised = subject_expectations(subject, (workload, fields.get("workload")?), reader)?;
            promised.retain(|model, _| is_kept(model));
            promised
        }
        (None, _) if workload.load().success_in_faults_percent.is_some() => BTreeMap::new(),
        (None, _) => {
            let error = Mistake::new(fields.get(STEPS)?.place, "the scenario checks nothing");
            let help = "name a model, as in `expect: {convergence: holds}`, or add a `check` step or `returns`";
            reader.note(error.help(help));
            return None;
        }
    };
    for checker in main_checker.into_iter().chain([STEPS]) {
        expect.entry(checker.to_owned()).or_insert(Expectation::Holds);
    }
    if expect[STEPS] == Expectation::Violated && !has_checks {
        let error = Mistake::new(fields.get("expect")?.place, "no step can violate `steps`");
        reader.note(error.help("add a `check` step, `returns`, or an `outcome` such as `refused`"));
    }
    Some(expect)
}

/// Returns whether the level of an operation may be below that of the workload, for which the promises are made.
fn may_lower_level(operation: &Operation, workload: &WorkloadSpec, subject: Option<&Subject>) -> bool {
    let Some(name) = &operation.level else { return false };
    let is_read = verbs::is_read(&operation.verb, &operation.action);
    let direction = if is_read { Direction::Read } else { Direction::Write };
    if subject.is_some_and(|subject| !subject.levels.names(direction).is_empty()) {
        return true;
    }
    let usual = if is_read { workload.read_level() } else { workload.write_level() };
    let is_sufficient = |level| level == Level::All || level == usual || (level, usual) == (Level::Quorum, Level::One);
    !name.parse().is_ok_and(is_sufficient)
}

fn read_named(
    node: &Node,
    workload: &WorkloadSpec,
    subject: Option<&Subject>,
    reader: &mut Reader,
) -> Option<BTreeMap<String, Expectation>> {
    let named = reader.map(node, "expect", "a map from models to verdicts, such as {convergence: holds}")?;
    let models = Vec::from_iter(named.iter().filter(|(key, _)| key.name != STEPS).cloned());
    let mut expect = BTreeMap::new();
    if !models.is_empty() {
        let models = Node { place: node.place, value: Value::Map(models) };
        expect = super::super::read_expectations(&models, Some(workload), subject.is_some(), subject, reader)?;
        expect.retain(|model, _| entry(node, model).is_some());
    }
    if let Some(verdict) = entry(node, STEPS) {
        expect.insert(STEPS.to_owned(), reader.word(verdict, STEPS, "holds, violated, any", |it| it.parse().ok())?);
    }
    Some(expect)
}
