//! Parses the keys with which a campaign configures its subject: `parameters`, `cluster.roles` and
//! the named levels of the workload.

use hearsay_faults::reading::{Mistake, Node, Reader, Value, join};
use hearsay_workloads::{Level, WorkloadSpec};

use crate::bounds::PROCESSES_MAX;
use crate::diagnostic::Diagnostic;
use crate::subject::{Direction, Subject, scalar_text};

/// Sets the subject's parameters. `text` is the campaign file.
pub(super) fn read_parameters(node: &Node, text: &str, subject: Option<&mut Subject>, reader: &mut Reader) {
    let Some(subject) = subject else {
        let error = Mistake::new(node.place, "`parameters` needs a `subject` that declares them");
        return reader.note(error.help("remove `parameters`; the settings of Hearsay's own node are under `cluster`"));
    };

    let entries = reader.map(node, "parameters", "a map from the subject's parameters to values");
    for (key, value) in entries.unwrap_or_default() {
        if !subject.parameters.contains_key(&key.name) {
            let known: Vec<&str> = subject.parameters.keys().map(String::as_str).collect();
            let error =
                Mistake::new(key.place, format!("the subject {} has no parameter `{}`", subject.name, key.name));
            match known.as_slice() {
                [] => reader.note(error.help("declare it under `parameters` in the subject file")),
                _ => reader.note_nearest(error.allowed(join(known.iter().copied())), &key.name, &known),
            }
            continue;
        }

        let Some(spelled) = scalar_text(value, text) else {
            reader.wrong_type(value, &key.name, "a string, a number or a boolean");
            continue;
        };
        subject.parameters.insert(key.name.clone(), spelled);
    }

    subject.mark_secrets_in_use();
    subject.conceal_password();
    for problem in subject.problems() {
        reader.note(Diagnostic::from_message(&problem).at(node.place));
    }
}

/// Sets the number of nodes of some roles.
pub(super) fn read_role_sizes(node: &Node, subject: &mut Subject, reader: &mut Reader) {
    for (key, value) in reader.map(node, "roles", "a map from roles to numbers of nodes").unwrap_or_default() {
        let size = reader.number(value, &key.name, 1..=PROCESSES_MAX.into());
        if let Some((_, role)) = subject.roles.iter_mut().find(|(name, _)| *name == key.name) {
            role.nodes = size.unwrap_or(role.nodes);
            continue;
        }
        let error = Mistake::new(key.place, format!("the subject {} has no role `{}`", subject.name, key.name));
        match subject.roles.names().as_slice() {
            [] => reader.note(error.help("set `cluster.nodes` instead")),
            known => reader.note_nearest(error.allowed(join(known.iter().copied())), &key.name, known),
        }
    }
    subject.count_nodes_of_roles();
    if subject.nodes > PROCESSES_MAX {
        let message = format!("the roles have {} nodes in total, but the limit is {PROCESSES_MAX}", subject.nodes);
        reader.note(Mistake::new(node.place, message).help("use fewer nodes"));
    } else if reader.mistakes.is_empty() {
        for problem in &subject.problems() {
            reader.note(Diagnostic::from_message(problem).at(node.place));
        }
    }
}

/// Selects the named levels that a `workload` section specifies. Returns the section without those
/// keys, because the workload's parser knows only the standard levels.
pub(super) fn take_named_levels(workload: &Node, subject: Option<&mut Subject>, reader: &mut Reader) -> Node {
    let mut workload = workload.clone();
    let (Some(subject), Value::Map(kinds)) = (subject, &mut workload.value) else { return workload };
    let Some((_, Node { value: Value::Map(keys), .. })) = kinds.first_mut() else { return workload };
    for direction in Direction::BOTH {
        let names = subject.levels.names(direction);
        let position = keys.iter().position(|(key, _)| key.name == direction.key());
        let Some(position) = position else { continue };
        if names.is_empty() {
            continue;
        }
        let (_, value) = keys.remove(position);
        let listed = |name: &str| names.contains(&name).then(|| name.to_owned());
        if let Some(name) = reader.word(&value, direction.key(), &join(names.iter().copied()), listed) {
            subject.levels.select(direction, name);
        }
    }
    workload
}

/// Sets the workload's standard level to the default wherever a named level replaces it. Workloads
/// without level keys would otherwise have another level, which a plan must not combine with a name.
pub(super) fn use_default_levels(workload: &mut WorkloadSpec, subject: &Subject) {
    let load = workload.load_mut();
    for (direction, level) in Direction::BOTH.into_iter().zip([&mut load.read_level, &mut load.write_level]) {
        if subject.levels.selected(direction).is_some() {
            *level = Level::Quorum;
        }
    }
}
