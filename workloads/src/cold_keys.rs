//! Keys that no client reads after their last change, so that only anti-entropy can repair them.

use crate::contention::by_time;
use crate::register::{RegisterSpec, key_name, key_number};
use crate::settings::Setting;
use crate::{Action, GeneratedOperation};

/// An operation on a cold key.
#[derive(Clone, Copy)]
enum Step {
    Read,
    Write,
    Delete,
}

/// The client that sends a step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    Any,
    /// The client that sends the last step of the key.
    Last,
    /// Any other client, if there is one.
    Other,
}

/// Returns the steps of a key whose changes replace all earlier values.
fn steps_of_register(number: u64, has_deletes: bool) -> &'static [(Step, Sender)] {
    use Sender::Any;
    use Step::{Delete, Write};
    match (number % 6, has_deletes) {
        (1 | 3 | 5, true) => &[(Write, Any), (Delete, Any)],
        (4, true) => &[(Write, Any), (Delete, Any), (Write, Any)],
        (2, _) => &[(Write, Any), (Write, Any)],
        _ => &[(Write, Any)],
    }
}

/// Returns the steps of a key whose changes replace only the siblings that their client has read. The last change must
/// replace the value that precedes the read, and must leave the value that follows it.
fn steps_of_siblings(number: u64, has_deletes: bool) -> &'static [(Step, Sender)] {
    use Sender::{Last, Other};
    use Step::{Delete, Read, Write};
    match (number % 6, has_deletes) {
        (1 | 5, true) => &[(Write, Other), (Read, Last), (Delete, Last)],
        (3, true) => &[(Write, Other), (Read, Last), (Write, Other), (Delete, Last)],
        (2, _) => &[(Write, Other), (Read, Last), (Write, Last)],
        (4, _) => &[(Write, Other), (Read, Last), (Write, Other), (Write, Last)],
        _ => &[(Write, Last)],
    }
}

/// Adds `cold_keys` keys whose last changes are spread over the run. Each of their operations takes the time, the client
/// and the node of an existing operation.
pub(crate) fn add_cold_keys(spec: &RegisterSpec, operations: &mut Vec<GeneratedOperation>) {
    let Some(count @ 1..) = spec.settings.get(Setting::ColdKeys) else { return };
    let Some(last_key) = operations.iter().map(|operation| key_number(operation.action.key())).max() else { return };
    let steps_of = if spec.settings.get(Setting::Siblings).is_some() { steps_of_siblings } else { steps_of_register };
    let existing = by_time(operations);
    let mut added = Vec::new();
    for number in 0..count {
        let key = key_name(last_key + 1 + number);
        let last = (number * existing.len() as u64 / count) as usize;
        let steps = steps_of(number, spec.mix.delete > 0);
        for (index, &(step, sender)) in (1..).zip(steps) {
            // The long gaps let each change reach all replicas before the next one replaces it.
            let earliest = last * index / steps.len();
            let suits = |at: &usize| {
                sender == Sender::Any || (existing[*at].client == existing[last].client) == (sender == Sender::Last)
            };
            let position = (earliest..=last).find(suits).unwrap_or(earliest);
            let action = match step {
                Step::Read => Action::Read { key: key.clone() },
                Step::Write => Action::Write { key: key.clone(), value: 0 },
                Step::Delete => Action::Delete { key: key.clone() },
            };
            added.push(GeneratedOperation { action, ..*existing[position] });
        }
    }
    operations.extend(added);
    operations.sort_by_key(|operation| (operation.client, operation.at_ms));
}
