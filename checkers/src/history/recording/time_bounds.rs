//! Operations under the loosest and under the tightest order in real time that their times allow ([`crate::history::recording::interpretation`]).
//!
//! One operation was before another of another process only if it ended more than the error of the clocks before that began.
//! So its end is put later by that error; what began at that very moment still overlaps it. Under the tight bound an operation
//! ends before the next one of its process begins, which orders it before others too: that is more than is known, and keeps
//! sessions. Afterwards positions are no positions in the recording any more, but they have the same meaning: one operation was
//! before another if its end is at a smaller one than the other's beginning.

use std::collections::BTreeMap;

use super::Record;
use super::interpretation::{Bound, Reading};
use super::pairing::RecordedOperation;
use crate::history::event::ProcessId;

/// When something begins or ends: a time, whether that is after what begins then, and a number to tell them apart.
type Moment = (u64, bool, u64);

/// Puts the beginnings and ends of operations, which stand in the order of their beginnings, where the bound has them.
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
    let mut moments: Vec<(Moment, u32, bool)> = Vec::with_capacity(all.len() * 2);
    // Of each client, when its next operation begins.
    let mut next: BTreeMap<ProcessId, Moment> = BTreeMap::new();
    for (at, operation) in all.iter().enumerate().rev() {
        let number = at as u64 * 2;
        let mut began = time_of(if is_loose { operation.earliest } else { operation.began });
        let following = if is_loose { None } else { next.get(&operation.client()).copied() };
        if let Some((time, ..)) = following {
            // A clock that went back: the order of the process counts.
            began = began.min(time);
        }
        moments.push(((began, false, number + 1), at as u32, false));
        if let Some(ended) = operation.ended {
            let ended = time_of(ended).max(began).saturating_add(reading.clock_error);
            let mut moment = (ended, true, number);
            if let Some((time, after, number)) = following {
                moment = moment.min((time, after, number - 1));
            }
            moments.push((moment, at as u32, true));
        }
        if !is_loose {
            next.insert(operation.client(), (began, false, number + 1));
        }
    }
    moments.sort_unstable();
    for (position, (_, at, is_end)) in (0..).zip(moments) {
        let operation = &mut all[at as usize];
        if is_end { operation.ended = Some(position) } else { operation.began = position }
    }
}
