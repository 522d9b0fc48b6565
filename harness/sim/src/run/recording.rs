//! Records the history of a simulated run: the invocations and completions of client operations.
//!
//! *World time* counts nanoseconds from the start of the simulation. Times in the history count
//! from the start of the workload. The *run hash* is a digest of all events, which shows whether
//! two runs were identical.

use std::collections::BTreeSet;
use std::io::Write;

use hearsay_checkers::{Event as HistoryEvent, EventType, HistoryBuilder, HistoryError, ReportedVersions};
use hearsay_engine::final_reads::needs_final_read;

use crate::world::World;

/// The approximate size of one operation's history lines. Preallocating halves the memory touched.
const LINE_BYTES_PER_OPERATION: usize = 256;

/// The history recorded so far, and the run's clock, which is zero at the start of the workload.
#[derive(Debug)]
pub(crate) struct Recording {
    /// The world time at which the workload started.
    start: u64,
    /// The number of events recorded so far.
    events: u64,
    /// The history, or the error for the first event that made it malformed.
    pub(crate) history: Result<HistoryBuilder, HistoryError>,
    /// The history as JSON lines.
    pub(crate) lines: Vec<u8>,
    /// The keys that need final reads.
    pub(crate) needed_keys: BTreeSet<String>,
    acknowledged_writes: u64,
}

impl Recording {
    /// Creates an empty recording for a run that starts at world time `start` and has about
    /// `operations` operations.
    pub(crate) fn starting_at(start: u64, operations: usize) -> Recording {
        let history = Ok(HistoryBuilder::with_capacity(operations));
        let lines = Vec::with_capacity(LINE_BYTES_PER_OPERATION * operations);
        Recording { start, events: 0, history, lines, needed_keys: BTreeSet::new(), acknowledged_writes: 0 }
    }

    /// Returns the number of writes and deletes acknowledged so far.
    pub(crate) fn acknowledged_writes(&self) -> u64 {
        self.acknowledged_writes
    }

    /// Converts a world time to nanoseconds since the start of the run.
    pub(crate) fn time(&self, world_time: u64) -> u64 {
        world_time - self.start
    }

    /// Converts a time since the start of the run to a world time.
    pub(crate) fn world_time(&self, time: u64) -> u64 {
        self.start.saturating_add(time)
    }

    /// Adds a version to the line of the latest event.
    pub(crate) fn add_version(&mut self, version: u64) {
        self.lines.truncate(self.lines.len() - "}\n".len());
        writeln!(self.lines, ",\"{}\":{version}}}", ReportedVersions::FIELD).expect("the line is written to memory");
    }

    /// Assigns an index and a time to `event`, and adds it to the history and the run hash.
    pub(crate) fn record(&mut self, world: &mut World, mut event: HistoryEvent) {
        event.index = self.events;
        self.events += 1;
        event.time = self.time(world.now());
        let begin = self.lines.len();
        event.write_json_line(&mut self.lines);
        self.acknowledged_writes += u64::from(event.kind == EventType::Ok && !event.f.is_read());
        if event.kind != EventType::Invoke
            && needs_final_read(event.f, event.kind == EventType::Ok)
            && !self.needed_keys.contains(&event.key)
        {
            self.needed_keys.insert(event.key.clone());
        }
        let now = world.now();
        world.hash.line(now, &self.lines[begin..]);
        world.hash.trace(|trace| trace.history(now, &event));
        if let Ok(history) = &mut self.history
            && let Err(error) = history.push(event)
        {
            self.history = Err(error);
        }
    }
}
