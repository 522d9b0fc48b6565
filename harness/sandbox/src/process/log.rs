//! Reads the parts of a node's log that a report shows.

use std::ops::Range;
use std::path::Path;

use hearsay_engine::facts::CrashLog;

use crate::logs::read_end;

const TAIL_BYTES: u64 = 8 * 1024;
pub(super) const TAIL_LINES: usize = 40;
/// The size of the end of a log that is searched. It exceeds the size limit of a log.
const SEARCHED_BYTES: u64 = 64 << 20;

/// Returns the last lines of a file, at most 8 KiB. The result is empty if the file is unreadable.
pub fn log_tail(path: &Path) -> String {
    let text = read_end(path, 0..u64::MAX, TAIL_BYTES).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

/// Returns the lines in a byte range of a log that best explain why their process exited.
pub(super) fn crash_excerpt(path: &Path, range: Range<u64>) -> String {
    CrashLog::new(&read_range(path, range)).excerpt()
}

/// Returns a byte range of a log. The result is empty if the file is unreadable.
pub(super) fn read_range(path: &Path, range: Range<u64>) -> String {
    read_end(path, range, SEARCHED_BYTES).unwrap_or_default()
}
