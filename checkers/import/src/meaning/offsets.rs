//! Moves offsets from their own field into the results of sends and polls, where the `log` model
//! expects them.

use std::collections::BTreeMap;

use super::edits::Edits;
use crate::fields::marks::Mark;
use crate::fields::synonyms::{IN_LOGS, standard_name};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

pub(super) fn attach<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let name = |operation: &RecordedOperation<'_>| standard_name(IN_LOGS, operation.f());
    let (sends, polls): (Vec<&RecordedOperation<'r>>, Vec<_>) =
        operations.iter().filter(|operation| name(operation).is_some()).partition(|send| name(send) == Some("send"));
    let sent: BTreeMap<_, _> =
        sends.iter().filter_map(|send| Some(((send.key(), send.argument()), Mark::Offset.of(send)?))).collect();
    let mut polled_keys = BTreeMap::new();

    for poll in polls {
        let Some((result, completion)) = poll.result().zip(poll.completion) else { continue };
        let is_one = result.as_list().is_none() || sent.contains_key(&(poll.key(), result));
        let values = match result.as_list() {
            Some(values) if !is_one => values,
            _ => std::slice::from_ref(result),
        };
        let has_offsets =
            !is_one && values.iter().any(|value| value.as_list().is_some() || value.get("offset").is_some());
        let is_by_key = result.entries().is_some() && Mark::Offset.of(poll).is_none();
        if result.is_nil() || has_offsets || is_by_key {
            continue;
        }

        // One offset for a batch could be its first, its last or the next one, so the sends decide.
        let offsets =
            Mark::Offset.of(poll).and_then(|all| if is_one { Some(std::slice::from_ref(all)) } else { all.as_list() });
        let offset = |at: usize| {
            let own = offsets.filter(|offsets| offsets.len() == values.len()).map(|offsets| &offsets[at]);
            own.or(sent.get(&(poll.key(), &values[at])).copied()).cloned().unwrap_or(Datum::Nil)
        };
        let messages = values.iter().enumerate().map(|(at, value)| Datum::List(vec![offset(at), value.clone()]));
        edits.record(completion).value = Datum::List(messages.collect());
        polled_keys.extend(values.iter().map(|value| (value, poll.key())));

        // Without an argument, a fetch would have to return the entire log.
        let is_partial = name(poll) == Some("fetch") && Mark::Offset.of(poll).is_some() && !values.is_empty();
        if is_partial && poll.argument().is_nil() {
            edits.record(poll.invocation).value = offset(0);
        }
    }

    for send in sends {
        if send.is_ok()
            && let Some((offset, completion)) = Mark::Offset.of(send).zip(send.completion)
        {
            edits.record(completion).value = Datum::Map(vec![(Datum::keyword("offset"), offset.clone())]);
        }

        // A producer learns the partition from the acknowledgment, if it gets one.
        let is_unknown = |part: &Datum| matches!(part, Datum::Nil | Datum::Int(-1));
        if send.key().is_none_or(|key| key.as_list().unwrap_or(std::slice::from_ref(key)).iter().any(is_unknown)) {
            let acknowledged = match send.completion {
                Some(record) if send.is_ok() => record.key.as_ref(),
                _ => None,
            };
            if let Some(key) = acknowledged.or(polled_keys.get(send.argument()).copied().flatten()) {
                edits.record(send.invocation).key = Some(key.clone());
            }
        }
    }
}
