//! Sorts the records of a file into the order in which they happened.
//!
//! Logs of several clients are often concatenated. Records are ordered by `index` if every client
//! record has a unique one, otherwise by `time` if every record has one, and otherwise by file
//! position. An index is not an order if it restarts in each client's log, or if an invocation
//! shares it with its completion.
//!
//! A file that is already in order is scanned once and left unchanged. The records of a process
//! keep their order, so an invocation never follows its completion. Among records of different
//! processes with equal times, invocations come first, so the operations overlap. If the order
//! between processes cannot be determined, [`Recording::no_real_time`] is set.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use crate::fields::time::date;
use hearsay_history::event::EventType;
use hearsay_history::recording::clients::{ByProcess, Clients, LazyClients, ProcessNumbers};
use hearsay_history::recording::{Process, Record, Recording};
use hearsay_history::util::text::UNIX_TIME_MIN;

/// The ranges of positions whose records have an explicit index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Numbered {
    ranges: Vec<Range<u64>>,
    records: u64,
}

impl Numbered {
    /// Records whether the next record has an explicit index.
    pub(crate) fn see(&mut self, numbered: bool) {
        let at = self.records;
        self.records += 1;
        match self.ranges.last_mut() {
            _ if !numbered => {}
            Some(last) if last.end == at => last.end += 1,
            _ => self.ranges.push(at..at + 1),
        }
    }

    /// Forgets the records at these positions. Later records move up.
    pub(crate) fn remove(&mut self, removed: Range<u64>) {
        let shifted = |position: u64| position - (position.clamp(removed.start, removed.end) - removed.start);
        let mut ranges: Vec<Range<u64>> = Vec::new();
        for range in self.ranges.iter().map(|range| shifted(range.start)..shifted(range.end)) {
            match ranges.last_mut() {
                Some(last) if last.end == range.start => last.end = range.end,
                _ if range.is_empty() => {}
                _ => ranges.push(range),
            }
        }
        self.ranges = ranges;
        self.records = shifted(self.records);
    }

    /// Whether no record has an explicit index.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Whether every record has an explicit index.
    pub fn is_all(&self) -> bool {
        matches!(self.ranges.as_slice(), [only] if *only == (0..self.records))
    }
}

/// Tracks whether a sequence of records is in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct OrderTracker {
    clients: u64,
    timed: u64,
    index: Option<u64>,
    time: u64,
    /// The line of the first record whose index does not increase.
    index_falls: Option<u32>,
    /// The line of the first record whose time decreases.
    time_falls: Option<u32>,
}

impl OrderTracker {
    /// Examines the next client record.
    pub(crate) fn see(&mut self, record: &Record) {
        self.clients += 1;
        if self.index.is_some_and(|last| last >= record.index) {
            self.index_falls.get_or_insert(record.line);
        }
        self.index = Some(record.index);
        if let Some(time) = record.time {
            self.timed += 1;
            if time < self.time {
                self.time_falls.get_or_insert(record.line);
            }
            self.time = time;
        }
    }

    /// Whether some record has a time.
    pub(crate) fn is_timed(&self) -> bool {
        self.timed > 0
    }

    /// Returns the line of the first record that may be out of order. `numbered` says that every
    /// client record has an index.
    pub(crate) fn falls(&self, numbered: bool) -> Option<u32> {
        if numbered { self.index_falls } else { self.time_falls.or(self.index_falls) }
    }
}

/// Whether every record of a client has an index.
fn are_numbered(records: &[Record], clients: &Clients, numbered: &Numbered) -> bool {
    let mut from = 0;
    let gaps = numbered
        .ranges
        .iter()
        .map(|range| range.start..range.end)
        .chain(std::iter::once(records.len() as u64..u64::MAX));
    !numbered.is_empty()
        && gaps.into_iter().all(|range| {
            let place = |position: u64| usize::try_from(position).map_or(records.len(), |at| at.min(records.len()));
            let gap = place(from)..place(range.start);
            from = range.end;
            !records[gap].iter().any(|record| clients.has(&record.process))
        })
}

/// The meaning of a file's indices.
#[derive(Clone, Copy, PartialEq)]
enum Indices {
    /// Each event has a unique index, so the indices order the file.
    PerEvent,
    /// An invocation shares its index with its completion, so the indices only identify operations.
    PerOperation,
    /// The indices restart, or some records have none.
    Unusable,
}

fn indices(records: &[Record], clients: &Clients) -> Indices {
    let of_clients = records.iter().zip(0_u32..).filter(|(record, _)| clients.has(&record.process));
    let mut sorted: Vec<(u64, u32)> = of_clients.map(|(record, at)| (record.index, at)).collect();
    sorted.sort_unstable();
    let mut found = Indices::PerEvent;
    for same in sorted.chunk_by(|one, other| one.0 == other.0) {
        match same {
            [_] => {}
            [(_, one), (_, other)] => {
                let one = &records[*one as usize];
                let other = &records[*other as usize];
                let is_pair = one.process == other.process
                    && one.f == other.f
                    && (one.kind == EventType::Invoke) != (other.kind == EventType::Invoke);
                if !is_pair {
                    return Indices::Unusable;
                }
                found = Indices::PerOperation;
            }
            _ => return Indices::Unusable,
        }
    }
    found
}

const UNKNOWN_ORDER: &str = "so the order between processes is unknown";

/// Returns the note for a history whose first record has this Unix time.
pub fn origin_note(start: u64) -> Option<String> {
    date(start).map(|date| format!("Times are shown relative to {date}."))
}

/// Sorts the records, and adds notes about any reordering.
pub(crate) fn arrange(recording: &mut Recording, numbered: &Numbered) {
    if recording.no_real_time {
        return;
    }

    if recording.records.iter().find_map(|record| record.time).is_some_and(|time| time >= UNIX_TIME_MIN) {
        let start = recording.records.iter().filter_map(|record| record.time).min();
        recording.notes.extend(start.and_then(origin_note));
    }

    let mut order = OrderTracker::default();
    let clients = LazyClients::new(&recording.records);
    for record in recording.records.iter().filter(|record| clients.has(&record.process)) {
        order.see(record);
    }
    let clients = &clients.finish();

    let records = &mut recording.records;
    let all_numbered = are_numbered(records, clients, numbered);
    let indices = match order.index_falls {
        None if all_numbered => Indices::PerEvent,
        _ if numbered.is_empty() => Indices::PerOperation,
        _ if all_numbered => indices(records, clients),
        _ => Indices::Unusable,
    };
    recording.reading.paired_by_index = all_numbered && indices == Indices::PerOperation;

    if indices == Indices::PerEvent {
        if order.index_falls.is_some() {
            let mut keys = keys(records, |record| clients.has(&record.process).then_some(record.index));
            keys.sort_unstable();
            permute(records, keys.into_iter().map(|(_, at)| at).collect());
            recording.notes.push("The records were sorted by their index.".to_owned());
        }
        if order.time_falls.is_some() || order.index_falls.is_some() {
            recording.notes.extend(find_index_time_conflict(&recording.records, clients));
        }
        return;
    }

    let is_timed = order.timed == order.clients;
    match order.time_falls {
        Some(_) if is_timed => by_time(recording, clients),
        Some(line) => {
            recording.no_real_time = true;
            recording.notes.push(format!(
                "Line {line}: this record has an earlier time than the previous record, and some records have no \
                 time, {UNKNOWN_ORDER}."
            ));
        }
        None if indices == Indices::Unusable && !is_timed => {
            if let Some(line) = order.index_falls {
                recording.no_real_time = true;
                recording.notes.push(format!(
                    "Line {line}: the index restarts, and some records have no time, {UNKNOWN_ORDER}. Give each record a \
                     time or a unique index."
                ));
            }
        }
        None if order.timed == 0 && numbered.is_empty() => {
            let mut grouping = ClientGrouping::default();
            let of_clients = recording.records.iter().filter(|record| clients.has(&record.process));
            for record in of_clients {
                grouping.see(&record.process);
            }
            recording.notes.extend(grouping.note());
        }
        None => {}
    }

    // Explanations refer to operations by index, so indices must not be shared.
    let was_sorted = order.time_falls.is_some() && is_timed;
    let is_renumbered = match indices {
        _ if numbered.is_empty() => was_sorted,
        Indices::Unusable => order.index_falls.is_some(),
        _ => !indices_increase(&recording.records, clients),
    };
    if is_renumbered {
        recording.reading.paired_by_index = false;
        for (at, record) in (0..).zip(&mut recording.records) {
            record.index = at;
        }
        recording
            .notes
            .push("The records were renumbered in the order in which they are checked, starting at 0.".to_owned());
    }
}

/// The maximum number of clients that are tracked to detect grouping.
const GROUPED_CLIENTS_MAX: usize = 4096;
/// The note for a file that is grouped by client and has neither indices nor times.
const GROUPED_NOTE: &str = "The records are grouped by process and have neither an index nor a time, so they are checked in file \
                     order. If this file joins the logs of several clients, give each record an index or a time.";

/// Detects whether each client's records are contiguous, as in concatenated logs.
#[derive(Debug, Default)]
pub(crate) struct ClientGrouping {
    /// The number of records of each client so far.
    seen: BTreeMap<Process, u64>,
    last: Option<(Process, u64)>,
    /// The number of clients with at least two operations.
    busy_clients: u64,
    /// Whether the clients' records are interleaved, or there are too many clients to track.
    is_interleaved: bool,
}

impl ClientGrouping {
    /// Examines the next client record.
    pub(crate) fn see(&mut self, process: &Process) {
        if self.is_interleaved {
            return;
        }
        match &mut self.last {
            Some((last, count)) if last == process => *count += 1,
            last => {
                if let Some((last, count)) = last.replace((process.clone(), 1)) {
                    self.seen.insert(last, count);
                }
                self.is_interleaved = self.seen.contains_key(process) || self.seen.len() >= GROUPED_CLIENTS_MAX;
            }
        }
        // Four records are two operations.
        self.busy_clients += u64::from(self.last.as_ref().is_some_and(|(_, count)| *count == 4));
    }

    /// Returns a note if the records are grouped and several clients have more than one operation.
    pub(crate) fn note(&self) -> Option<String> {
        (!self.is_interleaved && self.busy_clients > 1).then(|| GROUPED_NOTE.to_owned())
    }
}

/// Whether the indices increase within each process, as the models assume.
fn indices_increase(records: &[Record], clients: &Clients) -> bool {
    let mut last: ByProcess<'_, Option<u64>> = ByProcess::default();
    let begun = |record: &&Record| record.kind == EventType::Invoke && clients.has(&record.process);
    records.iter().filter(begun).all(|record| {
        let before = last.of(&record.process).map(|last| last.replace(record.index));
        before.flatten() < Some(record.index)
    })
}

/// Returns each record's sort key and position. A record without a key inherits the previous one.
fn keys(records: &[Record], key: impl Fn(&Record) -> Option<u64>) -> Vec<(u64, u32)> {
    let mut last = 0;
    let with_last = |(record, at): (&Record, u32)| {
        last = key(record).unwrap_or(last);
        (last, at)
    };
    records.iter().zip(0..).map(with_last).collect()
}

/// Permutes the records in place into the given order of positions.
pub(crate) fn permute(records: &mut [Record], mut order: Vec<u32>) {
    for start in 0..order.len() {
        // Follow each cycle of the permutation, swapping one record into place at a time.
        let mut at = start;
        while order[at] as usize != start {
            let from = order[at] as usize;
            records.swap(at, from);
            order[at] = at as u32;
            at = from;
        }
        order[at] = at as u32;
    }
}

/// Sorts by time. If a process's clock went backwards, its records keep their file order and cannot
/// be compared with those of other processes.
fn by_time(recording: &mut Recording, clients: &Clients) {
    let records = &mut recording.records;
    if is_newest_first(records, clients) {
        records.reverse();
    }
    if let Some((line, before)) = find_backward_step(records, clients)
        && alternate(records, clients)
    {
        let back = format!(
            "Line {line}: the clock went backward: this record has an earlier time than line {before} of the same process"
        );
        let note = if is_one_log(records, clients) {
            format!("{back}. The records are checked in file order.")
        } else {
            recording.no_real_time = true;
            format!("{back}, {UNKNOWN_ORDER}. Give each record an index, or use a monotonic clock.")
        };
        recording.notes.push(note);
        return;
    }
    recording.reading.tied = sort_by_time(records);
    recording.notes.push("The records were sorted by their time.".to_owned());
}

/// Sorts records by time. Returns whether the order of some records with equal times had to be
/// chosen arbitrarily.
fn sort_by_time(records: &mut [Record]) -> bool {
    let mut order = keys(records, |record| record.time);
    order.sort_unstable();
    let mut numbers = ProcessNumbers::default();
    let events: Vec<Event> = records
        .iter()
        .map(|record| Event { process: numbers.of(&record.process), begins: record.kind == EventType::Invoke })
        .collect();
    let tied = resolve_ties(&mut order, &|at| events[at as usize]);
    permute(records, order.into_iter().map(|(_, at)| at).collect());
    tied
}

/// The facts that order a record among those with the same time.
#[derive(Clone, Copy)]
pub(super) struct Event {
    pub(super) process: Option<u32>,
    pub(super) begins: bool,
}

/// Orders the entries with equal times in a sorted list of times and positions. Returns whether some order
/// had to be chosen arbitrarily.
pub(super) fn resolve_ties(order: &mut [(u64, u32)], event: &dyn Fn(u32) -> Event) -> bool {
    let mut tied = false;
    for same in order.chunk_by_mut(|one, other| one.0 == other.0) {
        match *same {
            [_] => {}
            // Most ties are between two processes, and need no queues.
            [(_, first), (_, second)] if event(first).process != event(second).process => {
                if event(second).begins && !event(first).begins {
                    same.swap(0, 1);
                }
            }
            _ => tied |= invocations_first(event, same),
        }
    }
    tied
}

/// Orders records with equal times so that as many operations as possible overlap. Returns whether
/// some operations that may overlap still do not.
fn invocations_first(event: &dyn Fn(u32) -> Event, same: &mut [(u64, u32)]) -> bool {
    let time = same[0].0;
    let mut waiting: BTreeMap<(Option<u32>, u32), VecDeque<u32>> = BTreeMap::new();
    for (_, at) in same.iter() {
        let process = event(*at).process;
        // A record without a process is independent of all others.
        let own = if process.is_none() { at + 1 } else { 0 };
        waiting.entry((process, own)).or_default().push_back(*at);
    }
    let mut queues: Vec<VecDeque<u32>> = waiting.into_values().collect();
    let is_tied = queues.len() > 1;
    queues.sort_by_cached_key(|queue| queue[0]);

    let mut put = same.iter_mut();
    let mut place = |at: u32| *put.next().expect("every record has a position") = (time, at);
    let begins = |at: u32| event(at).begins;
    let mut ended = false;
    let mut tied = false;
    while !queues.is_empty() {
        for queue in &mut queues {
            if let Some(at) = queue.pop_front_if(|at| begins(*at)) {
                place(at);
                tied |= ended;
            }
        }
        for queue in &mut queues {
            if let Some(at) = queue.pop_front_if(|at| !begins(*at)) {
                place(at);
                ended = true;
            }
        }
        queues.retain(|queue| !queue.is_empty());
    }
    tied && is_tied
}

/// Returns the lines of the first two consecutive records of a process whose time decreases.
fn find_backward_step(records: &[Record], clients: &Clients) -> Option<(u32, u32)> {
    let mut last: ByProcess<'_, (u64, u32)> = ByProcess::default();
    records.iter().filter(|record| clients.has(&record.process)).find_map(|record| {
        let time = record.time?;
        let before = std::mem::replace(last.of(&record.process)?, (time, record.line));
        (time < before.0).then_some((record.line, before.1))
    })
}

/// Whether the file is in reverse order, as log viewers save it. This is detected from each
/// process's times or, if they are equal, from completions that precede their invocations.
fn is_newest_first(records: &[Record], clients: &Clients) -> bool {
    let mut last: ByProcess<'_, Option<u64>> = ByProcess::default();
    let mut back = 0_u64;
    let mut forth = 0_u64;
    for record in records.iter().filter(|record| clients.has(&record.process)) {
        let before = last.of(&record.process).and_then(|last| std::mem::replace(last, record.time));
        back += u64::from(before > record.time);
        forth += u64::from(before.is_some() && before < record.time);
    }
    if back == forth { !alternate(records, clients) } else { back > forth }
}

/// Whether invocations and completions alternate within each process.
fn alternate(records: &[Record], clients: &Clients) -> bool {
    let mut open: ByProcess<'_, bool> = ByProcess::default();
    records.iter().filter(|record| clients.has(&record.process)).all(|record| {
        let begins = record.kind == EventType::Invoke;
        open.of(&record.process).is_none_or(|open| std::mem::replace(open, begins) != begins)
    })
}

/// Whether a single recorder whose clock went backwards wrote the file. That is assumed if there is
/// one client, or if the time decreases once and several clients have records on both sides.
fn is_one_log(records: &[Record], clients: &Clients) -> bool {
    let of_clients: Vec<&Record> = records.iter().filter(|record| clients.has(&record.process)).collect();
    if of_clients.iter().all(|record| record.process == of_clients[0].process) {
        return true;
    }
    let mut falls = (1..of_clients.len()).filter(|at| of_clients[*at].time < of_clients[at - 1].time);
    let (Some(fall), None) = (falls.next(), falls.next()) else { return false };
    let mut before: ByProcess<'_, bool> = ByProcess::default();
    for record in &of_clients[..fall] {
        if let Some(seen) = before.of(&record.process) {
            *seen = true;
        }
    }
    let mut both = 0;
    for record in &of_clients[fall..] {
        both += u32::from(before.of(&record.process).is_some_and(std::mem::take));
    }
    both > 1
}

/// The state of a process while its records are visited in index order.
#[derive(Clone, Copy, Default)]
struct ProcessTimes {
    /// The time and line of its last record.
    last: (u64, u32),
    /// The latest start time, with its line, among the operations that completed before this
    /// process's current operation began.
    latest_completed: (u64, u32),
    began: u64,
}

/// Describes the first contradiction between the times and the indices: within one process, or two
/// operations that the times and the indices order in opposite ways. Small inversions between
/// processes are allowed, because each client takes its timestamp before the event reaches the
/// recorder.
fn find_index_time_conflict(records: &[Record], clients: &Clients) -> Option<String> {
    let mut processes: ByProcess<'_, ProcessTimes> = ByProcess::default();
    let mut latest_completed = (0, 0);
    for record in records.iter().filter(|record| clients.has(&record.process)) {
        let (Some(time), Some(process)) = (record.time, processes.of(&record.process)) else { continue };
        let before = if time < process.last.0 {
            process.last
        } else if record.kind != EventType::Invoke && time < process.latest_completed.0 {
            process.latest_completed
        } else {
            process.last = (time, record.line);
            if record.kind == EventType::Invoke {
                process.latest_completed = latest_completed;
                process.began = time;
            } else if process.began > latest_completed.0 {
                latest_completed = (process.began, record.line);
            }
            continue;
        };
        return Some(format!(
            "Line {}: this record follows line {} by its index but precedes it by its time. The index decides the \
             order. To order by time instead, add `--map index=`.",
            record.line, before.1
        ));
    }
    None
}
