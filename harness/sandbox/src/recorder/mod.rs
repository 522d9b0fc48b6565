//! Records the events of all clients in a single order and writes them to disk during the run.
//!
//! An event gets its time and index under one lock, so file order equals time order. An invocation
//! is recorded before its request is sent, and a completion after its response arrives. The
//! recorded interval of an operation therefore contains the real one, and a history never implies a
//! real-time order that did not exist.
//!
//! Invariants:
//! - Times increase strictly, even if the clock is coarse or paused.
//! - Clients never wait for the disk. They append to a bounded buffer, which a writer thread
//!   empties at least every [`FLUSH_INTERVAL`].
//! - A full buffer or a failed write stops the recorder permanently, and later events are rejected.
//!   The file stays readable and ends with a complete line.
//! - A history with missing completions is still sound, because such operations are indeterminate.

mod line;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use hearsay_checkers::EventType;

pub use line::Line;

/// Events wait in memory for at most this long before they are handed to the kernel.
pub const FLUSH_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum number of buffered events. At 100,000 operations per second, this covers a disk
/// stall of more than a second.
pub const BUFFERED_EVENTS_MAX: usize = 1 << 18;

/// The reason why recording failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecorderError {
    /// The file could not be created or written.
    #[error(
        "the history {path} could not be written: {reason}\n\
         help: free some disk space, or choose another directory with --store"
    )]
    Write {
        /// The path of the history.
        path: PathBuf,
        /// The operating system's error message.
        reason: String,
    },
    /// The disk did not keep up with the clients.
    #[error(
        "the disk that holds {path} is too slow for this load: {BUFFERED_EVENTS_MAX} events were waiting to be \
         written\n\
         help: lower the campaign's rate, or choose another directory with --store"
    )]
    Overflow {
        /// The path of the history.
        path: PathBuf,
    },
}

/// The operation counts so far, for the progress display.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Operations that were invoked.
    pub invoked: u64,
    /// Operations that completed as `ok`.
    pub ok: u64,
    /// Operations that completed as `fail`.
    pub fail: u64,
    /// Operations that completed as `info`.
    pub info: u64,
}

/// The size of a finished history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Events in the file.
    pub events: u64,
    /// Bytes in the file.
    pub bytes: u64,
}

/// A handle for clients. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Recorder {
    shared: Arc<Shared>,
}

/// The handle of the writer thread, which finishes the recording.
#[derive(Debug)]
pub struct RecorderWriter {
    shared: Arc<Shared>,
    thread: std::thread::JoinHandle<Result<Summary, RecorderError>>,
}

/// The state that the clients share with the writer thread.
#[derive(Debug)]
struct Shared {
    path: PathBuf,
    start: Instant,
    buffer: Mutex<Buffer>,
    /// Wakes the writer thread before its flush interval has passed.
    wake: Condvar,
    /// Announces that a batch was written, or that the recorder has stopped.
    progressed: Condvar,
    /// The earliest time that the next event may have.
    next_time_min: AtomicU64,
    /// Announces the error that stopped the recorder.
    failed: tokio::sync::watch::Sender<Option<RecorderError>>,
    /// The number of events of each type, indexed by `count_index`.
    counts: [AtomicU64; 4],
    acknowledged_writes: AtomicU64,
}

/// The events that have not been written yet, and the recorder's status.
#[derive(Debug, Default)]
struct Buffer {
    events: Vec<Line>,
    next_index: u64,
    /// The number of events that the writer has handed to the kernel.
    written: u64,
    /// Whether the recording has ended, so that no more events arrive.
    finished: bool,
    failure: Option<RecorderError>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Buffer> {
        self.buffer.lock().expect("the buffer lock is not poisoned")
    }

    /// Stops the recorder permanently. Only the first error is kept.
    fn stop(&self, buffer: &mut Buffer, error: RecorderError) {
        if buffer.failure.is_none() {
            buffer.failure = Some(error.clone());
            self.failed.send_replace(Some(error));
            self.progressed.notify_all();
        }
    }
}

impl Recorder {
    /// Creates a history at `path` and starts its writer thread. Times are measured from `start`.
    ///
    /// # Errors
    /// Returns an error if the file already exists or cannot be created.
    pub fn create(path: &Path, start: Instant) -> Result<(Recorder, RecorderWriter), RecorderError> {
        let open = |path: &Path| std::fs::OpenOptions::new().write(true).create_new(true).open(path);
        let file =
            open(path).map_err(|error| RecorderError::Write { path: path.to_owned(), reason: error.to_string() })?;
        Ok(Recorder::with_file(file, path, start))
    }

    fn with_file(file: std::fs::File, path: &Path, start: Instant) -> (Recorder, RecorderWriter) {
        let shared = Arc::new(Shared {
            path: path.to_owned(),
            start,
            buffer: Mutex::default(),
            wake: Condvar::new(),
            progressed: Condvar::new(),
            next_time_min: AtomicU64::new(0),
            failed: tokio::sync::watch::Sender::new(None),
            counts: Default::default(),
            acknowledged_writes: AtomicU64::new(0),
        });
        let for_thread = Arc::clone(&shared);
        let thread = std::thread::spawn(move || writer::write_events(&for_thread, file));
        (Recorder { shared: Arc::clone(&shared) }, RecorderWriter { shared, thread })
    }

    /// Returns the start time of the run.
    pub fn start(&self) -> Instant {
        self.shared.start
    }

    /// Returns the nanoseconds since the start of the run.
    pub fn now(&self) -> u64 {
        let elapsed = tokio::time::Instant::from_std(self.shared.start).elapsed();
        let elapsed_ns = u64::try_from(elapsed.as_nanos()).expect("a run lasts less than 584 years");
        elapsed_ns.max(self.shared.next_time_min.load(Ordering::Relaxed))
    }

    /// Records an event without waiting for the disk. Overwrites its index and time, and returns
    /// the time.
    ///
    /// # Errors
    /// Returns an error if the recorder has stopped. The caller must then not send an invocation's
    /// request.
    pub fn record(&self, event: impl Into<Line>) -> Result<u64, RecorderError> {
        let mut event = event.into();
        let shared = &*self.shared;
        let kind = event.kind();
        let acknowledges = event.acknowledges();
        let mut buffer = shared.lock();
        if let Some(error) = &buffer.failure {
            return Err(error.clone());
        }
        if buffer.events.len() >= BUFFERED_EVENTS_MAX {
            let error = RecorderError::Overflow { path: shared.path.clone() };
            shared.stop(&mut buffer, error.clone());
            return Err(error);
        }
        assert!(!buffer.finished, "an event was recorded after the recording had been finished");
        let time = self.now();
        shared.next_time_min.store(time + 1, Ordering::Relaxed);
        event.stamp(buffer.next_index, time);
        buffer.next_index += 1;
        buffer.events.push(event);
        drop(buffer);
        shared.counts[count_index(kind)].fetch_add(1, Ordering::Relaxed);
        if acknowledges {
            shared.acknowledged_writes.fetch_add(1, Ordering::Relaxed);
        }
        Ok(time)
    }

    /// Blocks until the file contains every event that was recorded before this call. An asynchronous wait would
    /// let a paused clock advance by a time that depends on the disk.
    pub(crate) fn flush(&self) -> Result<(), RecorderError> {
        let mut buffer = self.shared.lock();
        let recorded = buffer.next_index;
        while buffer.written < recorded {
            if let Some(error) = &buffer.failure {
                return Err(error.clone());
            }
            self.shared.wake.notify_one();
            buffer = self.shared.progressed.wait(buffer).expect("the buffer lock is not poisoned");
        }
        Ok(())
    }

    /// Returns the operation counts so far.
    pub fn counts(&self) -> Counts {
        let [invoked, ok, fail, info] = [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info]
            .map(|kind| self.shared.counts[count_index(kind)].load(Ordering::Relaxed));
        Counts { invoked, ok, fail, info }
    }

    /// Returns the number of writes and deletes acknowledged so far.
    pub fn acknowledged_writes(&self) -> u64 {
        self.shared.acknowledged_writes.load(Ordering::Relaxed)
    }

    /// Waits until the recorder stops with an error, which may never happen.
    pub async fn failed(&self) -> RecorderError {
        let mut failed = self.shared.failed.subscribe();
        match failed.wait_for(Option::is_some).await {
            Ok(error) => error.clone().expect("`wait_for` ensured that the error is set"),
            Err(_) => unreachable!("the sender lives in `shared`, which this handle holds"),
        }
    }
}

/// Returns the index of an event type in `Shared::counts`.
fn count_index(kind: EventType) -> usize {
    match kind {
        EventType::Invoke => 0,
        EventType::Ok => 1,
        EventType::Fail => 2,
        EventType::Info => 3,
    }
}

impl RecorderWriter {
    /// Writes the remaining events and ends the recording. All clients must have stopped recording.
    ///
    /// # Errors
    /// Returns an error if the recorder failed earlier or the final write fails.
    pub fn finish(self) -> Result<Summary, RecorderError> {
        self.shared.lock().finished = true;
        self.shared.wake.notify_one();
        match self.thread.join() {
            Ok(result) => result,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
}

#[cfg(test)]
mod tests;
