//! The sections of a campaign whose meaning changes if it has `steps`.

use std::borrow::Cow;
use std::path::Path;

use hearsay_faults::reading::{Fields, Key, Mistake, Node, Place, Reader, Value};
use hearsay_workloads::{COMMAND, DELETE_RANGE, Setting, WorkloadSpec};

use super::{entries, entry, map, walk};
use crate::Phases;
use crate::campaign::keys::PHASES_KEYS;
use crate::script::{STEPS, Step, nominal_ms, starts_workload, verbs};
use crate::subject::{self, standard_workloads};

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
    let converge_within_ms = crate::campaign::parse::read_converge_within(&fields, reader)?;
    let limits_differences = fields.get("converge_within").is_some();
    Some(Phases { warmup_ms: 0, faults_ms: nominal_ms(steps), healed_ms: 0, converge_within_ms, limits_differences })
}
