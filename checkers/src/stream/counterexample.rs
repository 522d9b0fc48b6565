//! Selects a counterexample for a key that does not fit in memory, from the operations on the
//! conflicting values.
//!
//! For each value, its writes and two reads suffice: the read that ended first, and the read that
//! began last. A violation among these operations is also a violation of the complete history.

use std::collections::{BTreeMap, BTreeSet};

use super::events::{Events, Processes};
use hearsay_history::event::{EventType, Function};

/// The maximum number of writes of a value that a counterexample can have.
const WRITES_MAX: usize = 64;

/// The positions at which the operations of interest on one value began.
#[derive(Default)]
struct Starts {
    writes: Vec<u64>,
    first_to_end: Option<u64>,
    last_to_begin: Option<u64>,
}

/// Returns the positions at which the operations of the counterexample begin. Returns `None` if a
/// value has too many writes.
pub(super) fn select<E: Events>(
    events: &mut E,
    key: &str,
    values: &[Option<u64>],
) -> Result<Option<BTreeSet<u64>>, E::Error> {
    let mut processes = Processes::default();
    let mut found: BTreeMap<Option<u64>, Starts> = values.iter().map(|value| (*value, Starts::default())).collect();
    events.read(|event| {
        let begun = if event.kind == EventType::Invoke { processes.begin(event, 0) } else { processes.end(event) };
        let Some(starts) = found.get_mut(&event.value).filter(|_| event.key == key) else { return };
        match (event.f, event.kind) {
            (Function::Read, EventType::Ok) => {
                starts.first_to_end.get_or_insert(begun.invoked);
                starts.last_to_begin = starts.last_to_begin.max(Some(begun.invoked));
            }
            (Function::Write | Function::Delete, EventType::Invoke) if starts.writes.len() <= WRITES_MAX => {
                starts.writes.push(begun.invoked);
            }
            _ => {}
        }
    })?;

    let is_complete = found.values().all(|starts| starts.writes.len() <= WRITES_MAX);
    let all = |starts: Starts| starts.writes.into_iter().chain(starts.first_to_end).chain(starts.last_to_begin);
    Ok(is_complete.then(|| found.into_values().flat_map(all).collect()))
}
