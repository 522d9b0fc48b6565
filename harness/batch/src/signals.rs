//! Handles the signals that interrupt a command: SIGINT, SIGTERM and SIGHUP.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use hearsay_engine::exit::Outcome;
use nix::sys::signal::SigSet;

use crate::BatchError;

/// Blocks the signals that end a run, for this thread and those it starts. An ignored SIGHUP stays ignored.
pub fn block_signals() -> Result<SigSet, BatchError> {
    let signals = hearsay_machine::signals::interrupts();
    signals.thread_block().map_err(BatchError::Signals)?;
    Ok(signals)
}

/// Handles signals and returns a flag that records an interruption. The first signal sets `stop`,
/// so that work in progress can finish. The second exits the process. Threads that already exist
/// are not covered.
pub fn watch_signals(stop: Arc<AtomicBool>) -> Result<Arc<AtomicBool>, BatchError> {
    let interrupted = Arc::default();
    watch_signals_in_stages(vec![vec![Arc::clone(&interrupted), stop]])?;
    Ok(interrupted)
}

/// Like [`watch_signals`], but each signal sets the flags of the next stage. A signal after the last
/// stage exits the process.
pub fn watch_signals_in_stages(stages: Vec<Vec<Arc<AtomicBool>>>) -> Result<(), BatchError> {
    let signals = block_signals()?;
    let mut stages = stages.into_iter();
    // Lives as long as the process; the other threads inherit the blocked signals.
    thread::spawn(move || {
        for _ in hearsay_machine::signals::distinct(signals) {
            let Some(flags) = stages.next() else {
                hearsay_machine::signals::propagate_ctrl_c();
                std::process::exit(i32::from(Outcome::HarnessFailed.exit_code()));
            };
            for flag in &flags {
                flag.store(true, Ordering::Relaxed);
            }
        }
    });
    Ok(())
}
