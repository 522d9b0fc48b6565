//! Records when the output in a log was captured.
//!
//! The stamps for the head of a log are written at once, so they survive a crash of the harness.
//! Later stamps wait until the log is closed, because the size limit still moves their output.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Instant;

use hearsay_engine::store::log_times::{ProcessEvent, Stamp, times_path};

use super::limited_file::LimitedFile;
use crate::overload::nanoseconds;

/// Output shares a stamp for this long, so the cost does not grow with the number of lines.
const RESOLUTION_NS: u64 = 1_000_000;

static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Converts an instant to the logs' clock, which starts when this process stamps its first log.
pub(crate) fn log_time(instant: Instant) -> u64 {
    nanoseconds(instant.saturating_duration_since(*ORIGIN))
}

/// The `.times` file of an open log.
pub(super) struct Times {
    path: PathBuf,
    /// `None` after an error, which costs the log its times but does not affect the run.
    file: Option<File>,
    latest: Option<u64>,
    /// The unwritten stamps. Their offsets are still positions in the output.
    pending: Vec<Stamp>,
    pending_after_pruning: usize,
}

impl Times {
    pub(super) fn open(log: &Path) -> Times {
        let path = times_path(log);
        let file = File::options().create(true).append(true).open(&path).ok();
        Times { path, file, latest: None, pending: Vec::new(), pending_after_pruning: 0 }
    }

    /// Records the time of an event, or of the output that is about to be appended to `log`.
    pub(super) fn stamp(&mut self, log: &LimitedFile, time: u64, event: Option<ProcessEvent>) {
        if event.is_none() && self.latest.is_some_and(|latest| time < latest + RESOLUTION_NS) {
            return;
        }

        // The last output of a process may be captured after its exit, but must precede it.
        let time = time.max(self.latest.unwrap_or(0));
        self.latest = Some(time);

        let stamp = Stamp::new(time, log.position(), event);
        if log.is_written() {
            return self.write(&stamp);
        }

        self.pending.push(stamp);
        if self.pending.len() > 2 * self.pending_after_pruning {
            self.prune(log);
        }
    }

    /// Writes the pending stamps. `log` must not get further output.
    pub(super) fn close(&mut self, log: &LimitedFile) {
        self.prune(log);

        let offset_of = log.offsets();
        for stamp in std::mem::take(&mut self.pending) {
            self.write(&Stamp::new(stamp.time, offset_of(stamp.offset), stamp.process));
        }
    }

    /// Drops the stamps whose output was omitted entirely.
    fn prune(&mut self, log: &LimitedFile) {
        let offset_of = log.offsets();
        self.pending.reverse();
        self.pending
            .dedup_by(|stamp, later| stamp.process.is_none() && offset_of(stamp.offset) == offset_of(later.offset));
        self.pending.reverse();
        self.pending_after_pruning = self.pending.len();
    }

    fn write(&mut self, stamp: &Stamp) {
        let line = serde_json::to_string(stamp).expect("stamps always serialize") + "\n";
        if self.file.take_if(|file| file.write_all(line.as_bytes()).is_err()).is_some() {
            // An incomplete file would give all later lines a wrong time.
            let _ = fs::remove_file(&self.path);
        }
    }
}
