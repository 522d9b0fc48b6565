//! The progress bar of `hearsay check`, which appears on a terminal once a check has taken two
//! seconds.
//!
//! The checkers have no clock and report nothing while they run. A separate thread therefore draws
//! the bar from the read position of the history's files. When nothing remains to be read, it shows
//! only the elapsed time, because the duration of a search cannot be predicted.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hearsay_inputs::history_file::ReadProgress;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::cli::output::progress_target;

/// A check that ends within this time shows no progress.
const DELAY: Duration = Duration::from_secs(2);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

const READING: &str = "{spinner} reading [{bar:30}] {decimal_bytes} of {decimal_total_bytes}, {elapsed}";
const CHECKING: &str = "{spinner} checking, {elapsed}";

/// Shows progress until it is dropped, which erases the bar. Drop it before printing anything.
pub(crate) struct Progress {
    /// The channel to the drawing thread, and that thread. `None` if progress is not shown.
    drawer: Option<(Sender<Vec<ReadProgress>>, JoinHandle<()>)>,
}

impl Progress {
    /// Starts the clock of the check.
    pub(crate) fn start() -> Progress {
        if progress_target().is_hidden() {
            return Progress { drawer: None };
        }
        let (sender, receiver) = mpsc::channel();
        let draw = move || {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
            let mut files = Vec::new();
            loop {
                match receiver.recv_timeout(REDRAW_INTERVAL) {
                    Ok(opened) => files = opened,
                    Err(RecvTimeoutError::Timeout) if bar.elapsed() < DELAY => {}
                    Err(RecvTimeoutError::Timeout) => redraw(&bar, &files),
                    Err(RecvTimeoutError::Disconnected) => return bar.finish_and_clear(),
                }
            }
        };
        // If the thread cannot start, the check runs without a bar.
        Progress { drawer: thread::Builder::new().spawn(draw).ok().map(|thread| (sender, thread)) }
    }

    /// Shows how much of these files has been read.
    pub(crate) fn follow(&self, files: Vec<ReadProgress>) {
        if let Some((sender, _)) = &self.drawer {
            // Sending fails only if the thread has ended, and the check does not depend on it.
            let _ = sender.send(files);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.drawer.take() {
            drop(sender);
            let _ = thread.join();
        }
    }
}

fn redraw(bar: &ProgressBar, files: &[ReadProgress]) {
    let read = files.iter().map(ReadProgress::bytes_read).sum();
    let total = files.iter().map(ReadProgress::bytes).sum();
    let template = if read < total { READING } else { CHECKING };
    bar.set_style(ProgressStyle::with_template(template).expect("the template is valid").progress_chars("=> "));
    if bar.is_hidden() {
        bar.set_draw_target(progress_target());
    }
    bar.update(|state| {
        state.set_len(total);
        state.set_pos(read);
    });
}
