//! Finds the first event in which two simulated runs differ.
//!
//! The simulations run in parallel and stream their events in chunks. The differing events are
//! described from those chunks and not from a replay, so the output is accurate even if neither run
//! is reproducible.

use std::collections::VecDeque;
use std::fmt::Write;
use std::path::Path;
use std::sync::mpsc::Receiver;
use std::thread;

use hearsay_plan::Plan;
use hearsay_sim::{Events, LoggedEvent, Settings, Simulated, Watch, simulate_with};

use super::event_file::{EventFile, EventsError, EventsHeader, write_events};
use super::labels::seconds;

/// The maximum number of lines shown per event.
const LINES_MAX: usize = 12;
/// The maximum number of characters shown per line.
const LINE_MAX: usize = 240;

/// The point at which two runs diverge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The index of the differing event, which is also the number of equal events.
    pub position: u64,
    /// The event of the first run, or `None` if that run has ended.
    pub first: Option<LoggedEvent>,
    /// The event of the second run, or `None` if that run has ended.
    pub second: Option<LoggedEvent>,
    /// The last event that both share.
    pub before: Option<LoggedEvent>,
}

/// Simulates both plans in parallel. Returns both runs and their first difference, if any.
pub fn run_both(first: (&Plan, Settings), second: (&Plan, Settings)) -> ([Simulated; 2], Option<Difference>) {
    thread::scope(|scope| {
        let (events, receivers): (Vec<_>, Vec<_>) = (0..2).map(|_| Events::channel(0..u64::MAX)).unzip();
        let runs: Vec<_> = [first, second]
            .into_iter()
            .zip(events)
            .map(|((plan, settings), events)| {
                let watch = Watch { events: Some(events), ..Watch::default() };
                scope.spawn(move || simulate_with(plan, settings, watch))
            })
            .collect();
        let mut streams = receivers.into_iter().map(Stream::new);
        let one = streams.next().expect("two streams");
        let other = streams.next().expect("two streams");
        // This drops the receivers. The simulations then finish without reporting events.
        let difference = first_difference(one, other);
        let mut simulated =
            runs.into_iter().map(|run| run.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        let both = [simulated.next().expect("two runs"), simulated.next().expect("two runs")];
        (both, difference)
    })
}

/// Simulates a plan and writes its events to a file.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn record_events(
    plan: &Plan,
    settings: Settings,
    path: &Path,
    header: &EventsHeader,
) -> Result<Simulated, EventsError> {
    thread::scope(|scope| {
        let (events, receiver) = Events::channel(0..0);
        let watch = Watch { events: Some(events), ..Watch::default() };
        let run = scope.spawn(move || simulate_with(plan, settings, watch));
        let written = write_events(path, header, Stream::new(receiver));
        let simulated = run.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        written.map(|_| simulated)
    })
}

/// An iterator over the events that a simulation sends in chunks.
pub(super) struct Stream {
    receiver: Receiver<Vec<LoggedEvent>>,
    chunk: VecDeque<LoggedEvent>,
}

impl Stream {
    pub(super) fn new(receiver: Receiver<Vec<LoggedEvent>>) -> Stream {
        Stream { receiver, chunk: VecDeque::new() }
    }
}

impl Iterator for Stream {
    type Item = LoggedEvent;

    fn next(&mut self) -> Option<LoggedEvent> {
        while self.chunk.is_empty() {
            self.chunk = self.receiver.recv().ok()?.into();
        }
        self.chunk.pop_front()
    }
}

/// Returns the first difference between two event streams. Descriptions are not compared, because a
/// stream may lack them.
pub(super) fn first_difference(
    mut first: impl Iterator<Item = LoggedEvent>,
    mut second: impl Iterator<Item = LoggedEvent>,
) -> Option<Difference> {
    let mut before = None;
    for position in 0.. {
        let pair = (first.next(), second.next());
        match pair {
            (None, None) => return None,
            (Some(one), Some(other)) if is_same(&one, &other) => before = Some(one),
            (first, second) => return Some(Difference { position, first, second, before }),
        }
    }
    unreachable!("no run has that many events")
}

pub(super) fn is_same(one: &LoggedEvent, other: &LoggedEvent) -> bool {
    let parts = |event: &LoggedEvent| (event.time, event.sequence, event.node, event.digest);
    parts(one) == parts(other)
}

impl Difference {
    /// Renders the difference as text. `names` are the names of the two runs.
    pub fn render(&self, names: [&str; 2]) -> String {
        let mut out = String::new();
        let written = self.write(&mut out, names);
        written.expect("writing to a String cannot fail");
        out
    }

    /// Renders only the event of the first run.
    pub fn render_first(&self) -> String {
        let mut out = String::new();
        let written = self.first.iter().try_for_each(|event| write_event(&mut out, event));
        written.expect("writing to a String cannot fail");
        out
    }

    fn write(&self, out: &mut String, names: [&str; 2]) -> std::fmt::Result {
        writeln!(out, "the first {} events are equal", self.position)?;
        if let Some(before) = &self.before {
            writeln!(out, "\nlast common event")?;
            write_event(out, before)?;
        }
        for (name, event) in names.into_iter().zip([&self.first, &self.second]) {
            writeln!(out, "\nfirst differing event in {name}")?;
            match event {
                Some(event) => write_event(out, event)?,
                None => writeln!(out, "  none: the run has ended")?,
            }
        }
        Ok(())
    }
}

/// Writes an event and its description, indented.
pub(super) fn write_event(out: &mut String, event: &LoggedEvent) -> std::fmt::Result {
    let LoggedEvent { time, sequence, node, digest, words } = event;
    let place = node.map_or("clients and faults".to_owned(), |node| node.to_string());
    writeln!(
        out,
        "  {} s of virtual time, sequence {sequence}, {place}, digest {:08x}",
        seconds(*time),
        *digest as u32
    )?;
    for line in words.iter().take(LINES_MAX) {
        let shown: String = line.trim_end().chars().take(LINE_MAX).collect();
        let dots = if shown.len() < line.trim_end().len() { " ..." } else { "" };
        writeln!(out, "    {shown}{dots}")?;
    }
    match words.len().checked_sub(LINES_MAX) {
        Some(more) if more > 0 => writeln!(out, "    and {more} more lines"),
        _ => Ok(()),
    }
}

/// Returns the first difference between two event files.
///
/// # Errors
/// Returns an error if either file is unreadable or truncated.
pub fn both_files(first: &mut EventFile, second: &mut EventFile) -> Result<Option<Difference>, EventsError> {
    let mut before = None;
    for position in 0.. {
        match (first.next_event()?, second.next_event()?) {
            (None, None) => return Ok(None),
            (Some(one), Some(other)) if is_same(&one, &other) => before = Some(one),
            (first, second) => return Ok(Some(Difference { position, first, second, before })),
        }
    }
    unreachable!("no file has that many events")
}

/// Simulates the plan and returns the event at `position` with its description, or `None` if the
/// run ends earlier.
pub fn words_at(plan: &Plan, settings: Settings, position: u64) -> Option<LoggedEvent> {
    thread::scope(|scope| {
        let (events, receiver) = Events::channel(position..position + 1);
        let watch = Watch { events: Some(events), ..Watch::default() };
        scope.spawn(move || simulate_with(plan, settings, watch));
        // The simulation finishes without reporting further events.
        Stream::new(receiver).nth(usize::try_from(position).unwrap_or(usize::MAX))
    })
}
