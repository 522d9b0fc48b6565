//! Adjusts the start and end of each operation to allow for imprecise timestamps.
//!
//! The clocks of two processes may differ by up to the *clock error*, so the true order of
//! operations is not fully known. The history is therefore checked under two *bounds*. A loose bound
//! assumes only the order that is certain, so a violation under it is definite. The tight bound may
//! assume more order than is known, so a model that holds under it definitely holds.
//!
//! An operation certainly precedes an operation of another process only if it ended more than the
//! clock error before the other began. Each end is therefore delayed by that error. An operation
//! that begins at exactly the delayed time still overlaps. Under the tight bound, an end is never
//! delayed past the start of the next operation of the same process, so each process stays
//! sequential.
//!
//! The adjusted starts and ends are ranks in the new order. They are no longer the positions of
//! events, but they can be compared in the same way.

use std::collections::BTreeMap;

use super::History;
use super::columns::NONE;
use super::event::ProcessId;
use super::registers::Clock;

/// The amount of real-time order that a check assumes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Bound {
    /// The recorded order, with all clocks assumed to agree.
    #[default]
    Recorded,
    /// Assumes at least as much order as really existed. The end of each operation is delayed by
    /// the clock error, but not past the start of the next operation of its process.
    Tight,
    /// Assumes only order that certainly existed. The end of each operation is delayed by the full
    /// clock error, so operations of one process may overlap. This is for models that do not derive
    /// process order from times.
    Late,
    /// Like `Late`, but each operation gets its own client. This is for all other models.
    Loose,
}

/// The sort key of a start or end. It consists of the time, a flag that sorts an end after the
/// starts at the same time, and a tie-breaker.
type EventKey = (u64, bool, u64);

impl<'r> History<'r> {
    /// Returns a copy whose operations start and end as `bound` assumes. `clock_error` is in nanoseconds.
    pub fn with_bound(&self, bound: Bound, clock_error: u64) -> History<'r> {
        let mut copy = self.copy();
        if !self.has_real_time() {
            return copy;
        }
        copy.source.bound = (bound, clock_error);
        let is_loose = bound != Bound::Tight;
        if bound == Bound::Loose {
            // Give each operation its own client, so that no process order remains.
            for (code, pair) in (1..).zip(&mut copy.pairs) {
                pair.code = code;
            }
        }

        if clock_error > 0 || (self.source.reading.tied && is_loose) {
            copy.rank_by_time(is_loose, clock_error);
        } else if is_loose {
            // The recorded order is exact, and the events may have no times at all. Only an operation
            // whose invocation is ambiguous has to move, to its earliest possible start.
            for pair in &mut copy.pairs {
                pair.began = pair.earliest;
            }
        }
        copy.pairs.sort_by_key(|pair| pair.began);
        copy
    }

    fn rank_by_time(&mut self, is_loose: bool, clock_error: u64) {
        let events = self.columns.len();
        let time_of =
            |position: u32| if position < events { self.labels().time(position).unwrap_or(0) } else { u64::MAX };
        // Each entry has a sort key, the number of its operation, and whether it is the end.
        let mut ranked: Vec<(EventKey, u32, bool)> = Vec::with_capacity(self.pairs.len() * 2);
        // The start of each client's next operation.
        let mut next_starts: BTreeMap<ProcessId, EventKey> = BTreeMap::new();
        for (operation, pair) in self.operations().zip(&self.pairs).rev() {
            let number = u64::from(operation.number) * 2;
            let mut began = time_of(if is_loose { pair.earliest } else { pair.began });
            let next_start = if is_loose { None } else { next_starts.get(&operation.client()).copied() };
            if let Some((time, ..)) = next_start {
                // If the clock went backwards, process order takes precedence.
                began = began.min(time);
            }
            ranked.push(((began, false, number + 1), operation.number, false));

            if pair.ended != NONE {
                let ended = time_of(pair.ended).max(began).saturating_add(clock_error);
                let mut end_key = (ended, true, number);
                if let Some((time, after, number)) = next_start {
                    end_key = end_key.min((time, after, number - 1));
                }
                ranked.push((end_key, operation.number, true));
            }
            if !is_loose {
                next_starts.insert(operation.client(), (began, false, number + 1));
            }
        }

        ranked.sort_unstable();
        for (rank, (_, number, is_end)) in (0..).zip(ranked) {
            let pair = &mut self.pairs[number as usize];
            if is_end { pair.ended = rank } else { pair.began = rank }
        }
        self.source.clock = Clock::Positions;
    }
}
