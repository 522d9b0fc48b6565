//! Completes the records that omit the facts of their invocations.

use crate::fields::functions;
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::clients::ByProcess;

/// Copies the function and the argument of each invocation to a completion that omits them.
pub(crate) fn fill_completions(records: &mut [Record]) {
    let mut open: ByProcess<'_, Option<usize>> = ByProcess::default();
    let mut incomplete = Vec::new();
    for (position, record) in records.iter().enumerate() {
        let Some(open) = open.of(&record.process) else { continue };
        if record.kind == EventType::Invoke {
            *open = Some(position);
        } else if let Some(invocation) = open.take()
            && (record.f.is_empty() || (record.value.is_nil() && functions::needs_value(&record.f)))
        {
            incomplete.push((invocation, position));
        }
    }
    for (invocation, completion) in incomplete {
        let f = records[invocation].f.clone();
        let argument = records[invocation].value.clone();
        let completion = &mut records[completion];
        if completion.value.is_nil() && functions::needs_value(&f) && &*f != "txn" {
            completion.value = argument;
        }
        if completion.f.is_empty() {
            completion.f = f;
        }
    }
}
