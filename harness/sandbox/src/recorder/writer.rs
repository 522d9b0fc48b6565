//! The recorder's writer thread, which writes the buffered events in batches.

use std::fs::File;
use std::io::Write;

use super::{FLUSH_INTERVAL, RecorderError, Shared, Summary};

/// Writes events until the recording finishes or fails. After a failed write, the file is truncated
/// to the end of the last complete batch.
pub(super) fn write_events(shared: &Shared, mut file: File) -> Result<Summary, RecorderError> {
    let mut summary = Summary { events: 0, bytes: 0 };
    let mut batch = Vec::new();
    let mut lines = Vec::new();
    loop {
        let finished = {
            let mut buffer = shared.lock();
            // Wait even if events are buffered, because large writes are cheaper than many small
            // ones.
            if !buffer.finished && buffer.failure.is_none() {
                let waited = shared.wake.wait_timeout(buffer, FLUSH_INTERVAL);
                buffer = waited.expect("the buffer lock is not poisoned").0;
            }
            std::mem::swap(&mut buffer.events, &mut batch);
            buffer.finished || buffer.failure.is_some()
        };

        lines.clear();
        for event in &batch {
            event.write(&mut lines);
        }
        if let Err(error) = file.write_all(&lines) {
            // Best effort: readers accept a torn last line as well.
            let _ = file.set_len(summary.bytes);
            let error = RecorderError::Write { path: shared.path.clone(), reason: error.to_string() };
            let mut buffer = shared.lock();
            shared.stop(&mut buffer, error.clone());
            buffer.events = Vec::new();
            return Err(error);
        }

        summary.events += batch.len() as u64;
        summary.bytes += lines.len() as u64;
        shared.lock().written = summary.events;
        shared.progressed.notify_all();
        let idle = batch.is_empty();
        batch.clear();
        if finished && idle {
            return match shared.lock().failure.clone() {
                Some(error) => Err(error),
                None => Ok(summary),
            };
        }
    }
}
