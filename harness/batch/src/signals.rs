//! Handles the signals that interrupt a command: SIGINT, SIGTERM and SIGHUP.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use hearsay_engine::exit::Outcome;
use nix::sys::signal::{SigSet, Signal};

use crate::BatchError;

/// A second signal within this time is a duplicate of the first. The sandbox uses the same
/// interval.
const DUPLICATE_WITHIN: Duration = Duration::from_millis(500);

/// Blocks the signals that end a run, for this thread and those it starts.
pub fn block_signals() -> Result<SigSet, BatchError> {
    let signals: SigSet = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect();
    signals.thread_block().map_err(BatchError::Signals)?;
    Ok(signals)
}

/// Handles signals and returns a flag that records an interruption. The first signal sets `stop`,
/// so that work in progress can finish. The second exits the process. Threads that already exist
/// are not covered.
pub fn watch_signals(stop: Arc<AtomicBool>) -> Result<Arc<AtomicBool>, BatchError> {
    let signals = block_signals()?;
    let interrupted = Arc::new(AtomicBool::new(false));
    let was_interrupted = Arc::clone(&interrupted);
    // Lives as long as the process; the other threads inherit the blocked signals.
    thread::spawn(move || {
        let mut first: Option<Instant> = None;
        while signals.wait().is_ok() {
            // Ignore an immediate duplicate. `timeout`, for example, signals both the process and
            // its group.
            if first.is_some_and(|first| first.elapsed() < DUPLICATE_WITHIN) {
                continue;
            }
            first.get_or_insert_with(Instant::now);
            if was_interrupted.swap(true, Ordering::Relaxed) {
                std::process::exit(i32::from(Outcome::HarnessFailed.exit_code()));
            }
            stop.store(true, Ordering::Relaxed);
        }
    });
    Ok(interrupted)
}
