//! Orders the records of a file that has one row per operation.
//!
//! Only times order such operations. The order of the rows means nothing, so operations with equal
//! times overlap.

use super::sort::{Event, permute, resolve_ties};
use hearsay_history::event::EventType;
use hearsay_history::recording::clients::ProcessNumbers;
use hearsay_history::recording::{Process, Record};

/// The facts that order an operation.
#[derive(Clone, Copy, Debug)]
pub struct Interval {
    /// The time of the invocation.
    pub start: u64,
    /// The time of the completion.
    pub end: u64,
    /// The number of the process. The numbers count from 0 without gaps.
    pub process: Option<u32>,
    /// The type of the completion.
    pub kind: EventType,
}

impl Interval {
    /// Returns the interval between two records of a numbered process.
    pub fn new(invocation: &Record, completion: &Record, process: Option<u32>) -> Interval {
        Interval {
            start: invocation.time.unwrap_or(0),
            end: completion.time.unwrap_or(0),
            process,
            kind: completion.kind,
        }
    }
}

/// Returns the events in their order. Event `2 * n` starts interval `n`, and the next number ends it.
///
/// Also returns whether the order of some events with equal times had to be chosen arbitrarily.
pub fn schedule(intervals: &mut [Interval]) -> (Vec<u32>, bool) {
    let mut sorted: Vec<u32> = (0..intervals.len() as u32).collect();
    sorted.sort_by_cached_key(|at| (intervals[*at as usize].start, intervals[*at as usize].end));

    // A client may give up on an operation and log that only after it has started the next one.
    let processes = intervals.iter().filter_map(|interval| interval.process).max().map_or(0, |last| last + 1);
    let mut next_starts = vec![u64::MAX; processes as usize];
    for at in sorted.iter().rev() {
        let interval = &mut intervals[*at as usize];
        let Some(process) = interval.process else { continue };
        let next_start = std::mem::replace(&mut next_starts[process as usize], interval.start);
        if interval.kind == EventType::Info {
            interval.end = interval.end.min(next_start);
        }
    }

    // The starts are already in order, so only the ends are sorted, and then merged with them.
    let interval = |event: u32| &intervals[sorted[event as usize / 2] as usize];
    let count = sorted.len() as u32;
    let mut ends: Vec<(u64, u32)> = (0..count).map(|at| (interval(2 * at).end, 2 * at + 1)).collect();
    ends.sort_unstable();
    let mut ends = ends.into_iter().peekable();
    let mut events = Vec::with_capacity(2 * sorted.len());
    for start in (0..count).map(|at| (interval(2 * at).start, 2 * at)) {
        while let Some(end) = ends.next_if(|end| *end < start) {
            events.push(end);
        }
        events.push(start);
    }
    events.extend(ends);

    let tied = resolve_ties(&mut events, &|at| Event { process: interval(at).process, begins: at % 2 == 0 });
    (events.iter().map(|(_, event)| sorted[*event as usize / 2] * 2 + event % 2).collect(), tied)
}

/// Separates the consecutive operations of a process that overlap by at most the `error` of their rounded times.
/// The records come in pairs of an invocation and its completion.
pub(crate) fn remove_rounded_overlaps(records: &mut [Record], error: u64) {
    let mut numbers = ProcessNumbers::default();
    let mut last_of_process = Vec::new();
    let operations = records.as_chunks_mut::<2>().0;
    for at in 0..operations.len() {
        let Some(process) = numbers.of(&operations[at][0].process) else { continue };
        last_of_process.resize(numbers.count as usize, None);
        let Some(previous) = last_of_process[process as usize].replace(at) else { continue };
        let times = |at: usize| operations[at][0].time.zip(operations[at][1].time);
        let Some(((previous_start, previous_end), (start, end))) = times(previous).zip(times(at)) else { continue };
        if (1..=error).contains(&previous_end.saturating_sub(start)) {
            let boundary = start.max(previous_start);
            operations[previous][1].time = Some(boundary);
            operations[at][0].time = Some(boundary);
            operations[at][1].time = Some(end.max(boundary));
        }
    }
}

/// Sorts and numbers records that come in pairs of an invocation and its completion.
///
/// Returns whether the order of some records with equal times had to be chosen arbitrarily.
pub(crate) fn order(records: &mut [Record]) -> bool {
    let mut numbers = ProcessNumbers::default();
    let mut intervals = Vec::with_capacity(records.len() / 2);
    for [invocation, completion] in records.as_chunks().0 {
        intervals.push(Interval::new(invocation, completion, numbers.of(&invocation.process)));
    }
    let (events, tied) = schedule(&mut intervals);

    for (position, event) in (0..).zip(&events) {
        let at = *event as usize;
        records[at].index = position;
        if at % 2 == 1 {
            records[at].time = Some(intervals[at / 2].end);
            // Without a process, the shared index is the only link between a completion and its invocation.
            if records[at].process == Process::Unnamed {
                records[at].index = records[at - 1].index;
            }
        }
    }
    permute(records, events);
    tied
}
