//! Orders the records of a file that has one row per operation.
//!
//! Only times order such operations. The order of the rows means nothing, so operations with equal
//! times overlap.

use hearsay_support::internal::SortedMap;

use super::sort::{permute, sort_by_time};
use crate::history::event::EventType;
use crate::history::recording::{Process, Record};

/// Sorts and numbers records that come in pairs of an invocation and its completion.
///
/// Returns whether the order of some records with equal times had to be chosen arbitrarily.
pub(crate) fn order(records: &mut [Record]) -> bool {
    let mut pairs: Vec<u32> = (0..records.len() as u32).step_by(2).collect();
    pairs.sort_by_cached_key(|pair| (records[*pair as usize].time, records[*pair as usize + 1].time));
    permute(records, pairs.into_iter().flat_map(|pair| [pair, pair + 1]).collect());

    // A client may give up on an operation and log that only after it has started the next one.
    let mut next_starts: SortedMap<Process, Option<u64>> = SortedMap::new();
    for (number, [invocation, completion]) in records.as_chunks_mut().0.iter_mut().enumerate().rev() {
        (invocation.index, completion.index) = (number as u64, number as u64);
        if invocation.process != Process::Unnamed
            && let Some(next_start) = next_starts.insert(invocation.process.clone(), invocation.time)
            && completion.kind == EventType::Info
        {
            completion.time = completion.time.min(next_start);
        }
    }

    let tied = sort_by_time(records);
    // Without a process, the shared index is the only link between a completion and its invocation.
    let mut invocations = vec![0; records.len() / 2];
    for (position, record) in (0..).zip(records) {
        let invocation = &mut invocations[record.index as usize];
        if record.kind == EventType::Invoke {
            *invocation = position;
        }
        record.index = if record.process == Process::Unnamed { *invocation } else { position };
    }
    tied
}
