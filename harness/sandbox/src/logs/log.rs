//! One open log: its pipe, and the steps from that pipe to the file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, PipeReader, PipeWriter, Read};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;

use hearsay_engine::store::log_times::ProcessEvent;
use hearsay_plan::subject::Secret;
use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::gate::{Gate, PendingWrite};
use super::limited_file::{HEAD_BYTES, LimitedFile};
use super::redactor::Redactor;
use super::times::{Times, log_time};

const CHUNK_BYTES: usize = 16 << 10;
/// The capacity of the pipe of a busy log. Other pipes stay small, because the kernel limits the
/// total for each user.
const PIPE_BYTES: usize = 1 << 20;

/// A function that gets all output of a log, before redaction.
type Follower = Box<dyn FnMut(&[u8]) + Send>;

/// An open log.
pub(crate) struct Log {
    pub(super) reader: PipeReader,
    writer: PipeWriter,
    state: Mutex<State>,
    gate: OnceLock<Gate>,
    /// Decides when a write through the gate returns.
    on_write: OnceLock<Box<dyn Fn(PendingWrite) + Send + Sync>>,
}

struct State {
    followers: BTreeMap<&'static str, Follower>,
    redactor: Redactor,
    file: LimitedFile,
    times: Times,
    is_within_line: bool,
    /// A file of events, and the position of the log when each of its lines was first seen.
    events: Option<(PathBuf, Vec<u64>)>,
}

impl Log {
    pub(super) fn create(path: &Path) -> io::Result<Log> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let file = LimitedFile::new(File::options().create(true).read(true).append(true).open(path)?, HEAD_BYTES)?;

        let (reader, writer) = io::pipe()?;
        fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;

        let redactor = Redactor::new(&Secret::all_in_use());
        let times = Times::open(path);
        let state = State { followers: BTreeMap::new(), redactor, file, times, is_within_line: false, events: None };
        Ok(Log { reader, writer, state: Mutex::new(state), gate: OnceLock::new(), on_write: OnceLock::new() })
    }

    /// Gives future writers a [`Gate`] at `directory` instead of the pipe.
    pub(crate) fn mount_gate(self: &Arc<Log>, directory: &Path) -> io::Result<()> {
        let _ = self.gate.set(Gate::mount(directory, Arc::downgrade(self))?);
        Ok(())
    }

    /// Passes each write through the gate to `hold`, after the followers have seen its output.
    pub(crate) fn on_write(&self, hold: impl Fn(PendingWrite) + Send + Sync + 'static) {
        let _ = self.on_write.set(Box::new(hold));
    }

    pub(super) fn write_through(&self, bytes: &[u8], write: PendingWrite) {
        self.current().append(bytes);
        if let Some(hold) = self.on_write.get() {
            hold(write);
        }
    }

    /// Passes all further output to `follower`, or removes the follower with this name.
    pub(crate) fn follow(&self, name: &'static str, follower: Option<Follower>) {
        match follower {
            Some(follower) => self.current().followers.insert(name, follower),
            None => self.current().followers.remove(name),
        };
    }

    /// Notes the position of the log whenever a line is added to `events`, which must be empty.
    pub(crate) fn track_events(&self, events: &Path) {
        self.current().events = Some((events.to_owned(), Vec::new()));
    }

    /// Returns a position at or shortly after the tracked event with this index.
    pub(crate) fn position_of_event(&self, index: usize) -> Option<u64> {
        self.current().events.as_ref()?.1.get(index).copied()
    }

    pub(super) fn writer(&self) -> io::Result<File> {
        // Duplicates of a descriptor would all become non-blocking if one process asked for that.
        let pipe = || format!("/proc/self/fd/{}", self.writer.as_raw_fd()).into();
        File::options().write(true).open(self.gate.get().map_or_else(pipe, Gate::file))
    }

    pub(super) fn begin_section(&self, heading: &str) -> u64 {
        let mut state = self.current();
        if state.is_within_line {
            state.append(b"\n");
        }
        state.append(heading.as_bytes());
        state.file.position()
    }

    pub(super) fn record_event(&self, time: Instant, event: ProcessEvent) {
        let state = &mut *self.current();
        state.times.stamp(&state.file, log_time(time), Some(event));
    }

    pub(super) fn position(&self) -> u64 {
        self.current().file.position()
    }

    pub(super) fn read_end(&self, range: Range<u64>, limit: u64) -> io::Result<Vec<u8>> {
        let state = self.current();
        let mut bytes = state.file.read_end(range.clone(), limit)?;
        if range.end >= state.file.position() {
            bytes.extend(state.redactor.rest());
        }
        Ok(bytes)
    }

    /// Completes the file, and returns whether the size limit omitted any output.
    pub(super) fn close(&self) -> io::Result<bool> {
        let state = &mut *self.current();
        let rest = state.redactor.rest();
        state.file.append(&rest);

        // If the store is nearly full, the output matters more than its times.
        let closed = state.file.close();
        state.times.close(&state.file);
        closed.map(|()| state.file.has_gaps())
    }

    /// Processes the output that is in the pipe, and returns whether there was much of it.
    pub(super) fn drain(&self) -> bool {
        let mut state = self.lock();
        // The events are counted first, so that the output that preceded them is in the pipe.
        let events = state.events.as_ref().and_then(|(path, _)| fs::read_to_string(path).ok());
        let events = events.map_or(0, |text| text.lines().count());

        // The bound keeps a process that never stops writing from holding up the other logs.
        let mut chunk = [0; CHUNK_BYTES];
        let mut total = 0;
        while total < PIPE_BYTES
            && let Ok(count @ 1..) = (&self.reader).read(&mut chunk)
        {
            state.append(&chunk[..count]);
            total += count;
        }

        let position = state.file.position();
        if let Some((_, positions)) = &mut state.events {
            positions.resize(events.max(positions.len()), position);
        }

        let is_busy = total >= CHUNK_BYTES;
        if is_busy {
            // A pipe that cannot grow still works.
            let _ = fcntl(&self.reader, FcntlArg::F_SETPIPE_SZ(PIPE_BYTES as i32));
        }
        is_busy
    }

    /// Returns the state after all output so far.
    fn current(&self) -> MutexGuard<'_, State> {
        self.drain();
        self.lock()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn append(&mut self, bytes: &[u8]) {
        let Some((&last, others)) = bytes.split_last() else { return };
        // A line has the time of its first byte.
        if !self.is_within_line || others.contains(&b'\n') {
            self.times.stamp(&self.file, log_time(Instant::now()), None);
        }
        self.is_within_line = last != b'\n';

        for follower in self.followers.values_mut() {
            follower(bytes);
        }
        self.file.append(&self.redactor.push(bytes));
    }
}
