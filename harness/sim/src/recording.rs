//! The history of a simulated run while it is made.

use hearsay_checkers::{Event as HistoryEvent, EventType, HistoryBuilder, HistoryError};

use super::world::World;

/// What an operation takes in the history, about: growing it step by step would touch twice the memory.
const LINE_BYTES_PER_OPERATION: usize = 256;

/// The history while it is made, and the run's clock: zero at the start of the load.
#[derive(Debug)]
pub(super) struct Recording {
    start: u64,
    events: u64,
    /// Or why the first event that does not fit makes it none.
    pub(super) history: Result<HistoryBuilder, HistoryError>,
    pub(super) lines: Vec<u8>,
    acknowledged_writes: u64,
}

impl Recording {
    /// Nothing is recorded yet; the run begins at that time of the world, and has about so many operations.
    pub(super) fn starting_at(start: u64, operations: usize) -> Recording {
        let history = Ok(HistoryBuilder::with_capacity(operations));
        let lines = Vec::with_capacity(LINE_BYTES_PER_OPERATION * operations);
        Recording { start, events: 0, history, lines, acknowledged_writes: 0 }
    }

    /// Writes and deletes acknowledged so far.
    pub(super) fn acknowledged_writes(&self) -> u64 {
        self.acknowledged_writes
    }

    /// Nanoseconds since the start of the run.
    pub(super) fn time(&self, world_time: u64) -> u64 {
        world_time - self.start
    }

    /// The world's time at a time of the run.
    pub(super) fn world_time(&self, time: u64) -> u64 {
        self.start.saturating_add(time)
    }

    /// Gives an event its index and time.
    pub(super) fn record(&mut self, world: &mut World, mut event: HistoryEvent) {
        event.index = self.events;
        self.events += 1;
        event.time = self.time(world.now());
        let begin = self.lines.len();
        event.write_json_line(&mut self.lines);
        self.acknowledged_writes += u64::from(event.kind == EventType::Ok && !event.f.is_read());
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
