//! Adjusts the start and end of each operation to allow for imprecise timestamps.
//!
//! The clocks of two processes may differ by up to the *clock error*, so the true order of
//! operations is not fully known. The history is therefore checked under two *bounds*
//! ([`crate::history::recording::interpretation`]). A loose bound assumes only the order that is
//! certain. The tight bound may assume more order than is known.
//!
//! An operation certainly precedes an operation of another process only if it ended more than the
//! clock error before the other began. Each end is therefore delayed by that error. An operation
//! that begins at exactly the delayed time still overlaps. Under the tight bound, an end is never
//! delayed past the start of the next operation of the same process, so each process stays
//! sequential.
//!
//! The adjusted starts and ends are ranks in the new order. They are no longer indices into the
//! list of records, but they can be compared in the same way.

use std::collections::BTreeMap;

use super::Record;
use super::interpretation::{Bound, Reading};
use super::pairing::RecordedOperation;
use crate::history::event::ProcessId;

/// The sort key of a start or end. It consists of the time, a flag that sorts an end after the
/// starts at the same time, and a tie-breaker.
type EventKey = (u64, bool, u64);

/// Moves the starts and ends of the operations according to the bound. The operations must be in
/// invocation order.
pub(super) fn apply(all: &mut [RecordedOperation<'_>], records: &[Record], reading: &Reading) {
    let is_loose = reading.bound != Bound::Tight;
    if reading.bound == Bound::Loose {
        // Give each operation its own client number (`code`), so that no process order remains.
        for (code, operation) in (1..).zip(all.iter_mut()) {
            operation.code = code;
        }
    }

    if reading.clock_error == 0 && !reading.tied {
        // The recorded order is exact, and the records may have no times at all. Only an operation
        // whose invocation is ambiguous has to move, to its earliest possible start.
        if is_loose {
            for operation in all.iter_mut() {
                operation.began = operation.earliest;
            }
        }
        return;
    }
    if reading.clock_error == 0 && !is_loose {
        // Only tied timestamps are in doubt, and the tight bound keeps their recorded order.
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
