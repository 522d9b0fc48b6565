//! Reads the lines of a log together with the times at which they were captured.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::iter::{self, Peekable};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use hearsay_engine::store::log_times::{LogClock, Stamp, times_path};
use hearsay_engine::store::{RunDirectory, StoreError, plain_or_compressed};
use hearsay_engine::visible_text;
use hearsay_report::logs::{EntryKind, LogEntry};

use crate::json_lines::{self, Stream, unreadable};

/// A longer line is split, which bounds the memory for a log without line breaks.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// A file in a run's `logs` directory.
pub(super) struct LogFile {
    /// The file name without `.log`.
    pub(super) name: String,
    pub(super) is_empty: bool,
    path: PathBuf,
    /// The origin of the run's clock on the log's clock, or `None` if the log has no times.
    origin: Option<u64>,
    is_simulated: bool,
}

impl LogFile {
    /// Lists the logs of a run, with `n2` before `n10`.
    pub(super) fn all(run: &RunDirectory, is_simulated: bool) -> Result<Vec<LogFile>, StoreError> {
        let entries = match fs::read_dir(run.logs()).and_then(Iterator::collect) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            entries => entries.map_err(|error| unreadable(&run.logs(), error))?,
        };
        // If the workload never began, the logs' clock is the only one.
        let origin = LogClock::load(run)?.or((!plain_or_compressed(&run.history()).exists()).then_some(0));

        let describe = |entry: &fs::DirEntry| {
            let name = entry.file_name().to_string_lossy().strip_suffix(".log")?.to_owned();
            let path = entry.path();
            let is_empty = path.metadata().ok().filter(fs::Metadata::is_file)?.len() == 0;
            let has_times = origin.is_some() && (is_simulated || has_usable_times(run, &path));
            let origin = if has_times { origin } else { None };
            Some(LogFile { name, is_empty, path, origin, is_simulated })
        };
        let mut logs: Vec<LogFile> = entries.iter().filter_map(describe).collect();
        logs.sort_by(|a, b| (a.name.len(), &a.name).cmp(&(b.name.len(), &b.name)));
        Ok(logs)
    }

    pub(super) fn has_times(&self) -> bool {
        self.origin.is_some()
    }

    /// Converts a time of the log's clock to the run's clock.
    pub(super) fn run_time(&self, time: u64) -> Option<i64> {
        Some(time.wrapping_sub(self.origin?) as i64)
    }

    pub(super) fn stamps(&self) -> Stream<'static, Stamp> {
        if self.is_simulated || !self.has_times() {
            return Box::new(iter::empty());
        }
        let path = times_path(&self.path);
        json_lines::parse(Reopening::buffered(&path), path)
    }

    /// Returns the lines of the log, and the starts and exits of its process.
    pub(super) fn entries(&self) -> impl Iterator<Item = Result<LogEntry, StoreError>> {
        let file = Reopening::buffered(&self.path);
        let stamps = self.stamps().peekable();
        let mut reader = Reader { log: self, file, stamps, offset: 0, line: 1, time: None };
        iter::from_fn(move || reader.read().transpose())
    }
}

/// Returns whether a log has times. In a run that finished, a partial last record means that records were lost.
fn has_usable_times(run: &RunDirectory, log: &Path) -> bool {
    let last_byte = File::open(times_path(log)).and_then(|file| {
        let mut byte = [0];
        file.read_at(&mut byte, file.metadata()?.len().saturating_sub(1)).map(|_| byte[0])
    });
    last_byte.is_ok_and(|byte| byte == b'\n' || !run.verdict().exists())
}

struct Reader<'a> {
    log: &'a LogFile,
    file: BufReader<Reopening>,
    stamps: Peekable<Stream<'static, Stamp>>,
    offset: u64,
    line: u64,
    time: Option<i64>,
}

impl Reader<'_> {
    fn read(&mut self) -> Result<Option<LogEntry>, StoreError> {
        let log = self.log;
        let failed = |error| unreadable(&log.path, error);
        let has_ended = self.file.fill_buf().map_err(failed)?.is_empty();

        let reached = if has_ended { u64::MAX } else { self.offset };
        while let Some(stamp) = self.stamps.next_if(|next| !matches!(next, Ok(stamp) if stamp.offset > reached)) {
            let stamp = stamp?;
            self.time = log.run_time(stamp.time);
            if let Some(event) = stamp.process {
                return Ok(Some(LogEntry::new(self.time, EntryKind::Process, log.name.clone(), event.to_string())));
            }
        }
        if has_ended {
            return Ok(None);
        }

        let mut bytes = Vec::new();
        self.offset += (&mut self.file).take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes).map_err(failed)? as u64;
        let text = String::from_utf8_lossy(&bytes);
        let mut text = text.trim_end_matches(['\n', '\r']);
        if log.is_simulated
            && log.has_times()
            && let Some((time, rest)) = split_virtual_time(text)
        {
            self.time = log.run_time(time);
            text = rest;
        }

        let text = if text.contains('\x1b') { visible_text(text) } else { text.to_owned() };
        let mut entry = LogEntry::new(self.time, EntryKind::Log, log.name.clone(), text);
        entry.line = Some(self.line);
        self.line += u64::from(bytes.ends_with(b"\n"));
        Ok(Some(entry))
    }
}

/// Splits a simulated line after its time, which has nine decimals and is never skewed.
fn split_virtual_time(line: &str) -> Option<(u64, &str)> {
    let (time, rest) = line.split_once(' ')?;
    Some((time.replace('.', "").parse().ok()?, rest))
}

/// A file that is open only during a read. A run can have more logs than a process may keep open.
struct Reopening {
    path: PathBuf,
    offset: u64,
}

impl Reopening {
    fn buffered(path: &Path) -> BufReader<Reopening> {
        BufReader::new(Reopening { path: path.to_owned(), offset: 0 })
    }
}

impl Read for Reopening {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = File::open(&self.path)?.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}
