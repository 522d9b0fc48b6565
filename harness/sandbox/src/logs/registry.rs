//! The open logs of this process, and the one thread that empties their pipes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf, absolute};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use hearsay_engine::store::log_times::ProcessEvent;
use nix::poll::{PollFd, PollFlags, poll};

use super::limited_file::LimitedFile;
use super::log::Log;

/// The longest time until the thread notices a new log, in milliseconds.
const REFRESH_MS: u8 = 20;
/// The pause while all logs are quiet. Without it, every line would wake the thread.
const PAUSE: Duration = Duration::from_millis(2);

static REGISTRY: Mutex<Registry> = Mutex::new(Registry { logs: BTreeMap::new(), has_thread: false });

struct Registry {
    logs: BTreeMap<PathBuf, Arc<Log>>,
    has_thread: bool,
}

/// Returns a descriptor for the standard output or standard error of a process.
///
/// # Errors
/// Returns an error if the log cannot be opened.
pub fn writer(log: &Path) -> io::Result<File> {
    open(log)?.writer()
}

/// Ends the incomplete line that a killed process may have left, appends `heading`, and returns the
/// position after it.
///
/// # Errors
/// Returns an error if the log cannot be opened.
pub fn begin_section(log: &Path, heading: &str) -> io::Result<u64> {
    Ok(open(log)?.begin_section(heading))
}

/// Returns about the last `limit` bytes in a range of positions. The log need not be open.
///
/// # Errors
/// Returns an error if the file cannot be read.
pub fn read_end(log: &Path, range: Range<u64>, limit: u64) -> io::Result<String> {
    let bytes = match find(log) {
        Some(log) => log.read_end(range, limit)?,
        None => LimitedFile::new(File::open(log)?, 0)?.read_end(range, limit)?,
    };

    let text = String::from_utf8_lossy(&bytes);
    Ok(match text.split_once('\n') {
        // The first line is most likely incomplete.
        Some((_, rest)) if bytes.len() as u64 >= limit && !rest.is_empty() => rest.to_owned(),
        _ => text.into_owned(),
    })
}

/// Returns the position at the end of an open log.
pub(crate) fn position(log: &Path) -> u64 {
    find(log).map_or(0, |log| log.position())
}

/// Records a start or an exit of the process that writes to an open log.
pub(crate) fn record_event(log: &Path, time: Instant, event: ProcessEvent) {
    if let Some(log) = find(log) {
        log.record_event(time, event);
    }
}

/// Returns a log, and opens it if necessary.
pub(crate) fn open(path: &Path) -> io::Result<Arc<Log>> {
    let path = absolute(path)?;
    let mut registry = registry();
    if let Some(log) = registry.logs.get(&path) {
        return Ok(Arc::clone(log));
    }

    if !registry.has_thread {
        thread::Builder::new().name("logs".to_owned()).spawn(drain_pipes)?;
        registry.has_thread = true;
    }

    let log = Arc::new(Log::create(&path)?);
    registry.logs.insert(path, Arc::clone(&log));
    Ok(log)
}

/// Closes the logs in a directory. Returns for each whether the size limit omitted any output, or
/// why its file is incomplete.
pub(crate) fn close_all(directory: &Path) -> Vec<(PathBuf, io::Result<bool>)> {
    let Ok(directory) = absolute(directory) else { return Vec::new() };
    let logs: Vec<_> = registry().logs.extract_if(.., |path, _| path.starts_with(&directory)).collect();
    logs.into_iter().map(|(path, log)| (path, log.close())).collect()
}

fn find(path: &Path) -> Option<Arc<Log>> {
    registry().logs.get(&absolute(path).ok()?).cloned()
}

fn registry() -> MutexGuard<'static, Registry> {
    REGISTRY.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Empties the pipes until no log is open.
fn drain_pipes() {
    loop {
        let mut registry = registry();
        if registry.logs.is_empty() {
            registry.has_thread = false;
            return;
        }
        let logs: Vec<Arc<Log>> = registry.logs.values().cloned().collect();
        drop(registry);

        let mut pipes: Vec<_> = logs.iter().map(|log| PollFd::new(log.reader.as_fd(), PollFlags::POLLIN)).collect();
        // If a signal interrupts the call, the next round repeats it.
        let _ = poll(&mut pipes, REFRESH_MS);

        let mut is_busy = false;
        for (log, _) in logs.iter().zip(&pipes).filter(|(_, pipe)| pipe.any() == Some(true)) {
            is_busy |= log.drain();
        }
        if !is_busy {
            thread::sleep(PAUSE); // poll
        }
    }
}
