//! Adjusts operations to the loosest or tightest real-time order that their timestamps allow. See
//! [`crate::history::recording::interpretation`].
//!
//! An operation precedes one of another process only if it ended more than the clock error before
//! the other began. Each end is therefore delayed by that error, and an operation that begins at
//! exactly that time still overlaps it. Under the tight bound, an operation also ends before the
//! next one of its process begins. That assumes more order than is known, but preserves sessions.
//!
//! The resulting positions no longer index the recording, but they compare in the same way.

use std::collections::BTreeMap;

use super::Record;
use super::interpretation::{Bound, Reading};
use super::pairing::RecordedOperation;
use crate::history::event::ProcessId;

/// The sort key of a start or end: the time, whether it follows starts at that time, and a
/// tie-breaker.
type EventKey = (u64, bool, u64);

/// Moves the starts and ends of the operations according to the bound. The operations must be in
/// invocation order.
pub(super) fn apply(all: &mut [RecordedOperation<'_>], records: &[Record], reading: &Reading) {
    let is_loose = reading.bound != Bound::Tight;
    if reading.bound == Bound::Loose {
        (1..).zip(all.iter_mut()).for_each(|(code, operation)| operation.code = code);
    }
    if reading.clock_error == 0 && !reading.tied {
        // There may be no times.
        if is_loose {
            all.iter_mut().for_each(|operation| operation.began = operation.earliest);
        }
        return;
    }
    if reading.clock_error == 0 && !is_loose {
        return;
    }
    let time_of = |position: u32| records.get(position as usize).map_or(u64::MAX, |record| record.time.unwrap_or(0));
    // Each entry has a sort key, the index of its operation, and whether it is the end.
    let mut events: Vec<(EventKey, u32, bool)> = Vec::with_capacity(all.len() * 2);
    // The start of each client's next operation.
    let mut next_starts: BTreeMap<ProcessId, EventKey> = BTreeMap::new();
    for (at, operation) in all.iter().enumerate().rev() {
        let number = at as u64 * 2;
        let mut began = time_of(if is_loose { operation.earliest } else { operation.began });
        let next_start = if is_loose { None } else { next_starts.get(&operation.client()).copied() };
        if let Some((time, ..)) = next_start {
            // If the clock went backwards, process order takes precedence.
            began = began.min(time);
        }
        events.push(((began, false, number + 1), at as u32, false));
        if let Some(ended) = operation.ended {
            let ended = time_of(ended).max(began).saturating_add(reading.clock_error);
            let mut end_key = (ended, true, number);
            if let Some((time, after, number)) = next_start {
                end_key = end_key.min((time, after, number - 1));
            }
            events.push((end_key, at as u32, true));
        }
        if !is_loose {
            next_starts.insert(operation.client(), (began, false, number + 1));
        }
    }
    events.sort_unstable();
    for (position, (_, at, is_end)) in (0..).zip(events) {
        let operation = &mut all[at as usize];
        if is_end { operation.ended = Some(position) } else { operation.began = position }
    }
}
