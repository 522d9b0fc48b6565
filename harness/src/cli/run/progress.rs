//! The single progress display of runs that execute in parallel: a status line on a terminal, and a
//! line for each finished run.

use hearsay_batch::seeds::pool::Progress;
use hearsay_engine::exit::Outcome;
use indicatif::ProgressBar;

use super::heartbeat::Heartbeat;
use crate::cli::output::{Verbosity, announce, announce_wrapped, print_stderr, progress_bar, verbosity};

/// Shows the progress of a pool. Dropping it removes the status line.
pub(super) struct Display {
    bar: ProgressBar,
    heartbeat: Heartbeat,
    /// The name of each series, or nothing if there is only one.
    names: Vec<String>,
    /// Whether runs with the expected result get a line too.
    lists_all: bool,
    has_shown_interruption: bool,
}

impl Display {
    /// Creates the display. This starts a thread, so signals must already be blocked. `total` is
    /// the number of runs, if it is known.
    pub(super) fn new(task: &str, total: Option<u64>, names: Vec<String>, lists_all: bool) -> Display {
        let bar = progress_bar(total);
        let heartbeat = Heartbeat::new(task);
        Display { bar, heartbeat, names, lists_all, has_shown_interruption: false }
    }

    /// Omits the status line, because each run shows its own.
    #[cfg(sandbox)]
    pub(super) fn hide_status(&mut self) {
        self.bar = self.bar.length().map_or_else(ProgressBar::no_length, ProgressBar::new);
        self.bar.set_draw_target(indicatif::ProgressDrawTarget::hidden());
    }

    pub(super) fn update(&mut self, progress: &Progress<'_>) {
        if let Some(run) = progress.finished.as_ref().filter(|run| self.lists_all || run.outcome != Outcome::AsExpected)
        {
            let name = self.names.get(run.series).map_or(String::new(), |name| format!("{name}, "));
            let line = format!("{name}{}", run.description);
            // A pass stays on one line, however long its directory is.
            let print = if run.outcome == Outcome::AsExpected { announce } else { announce_wrapped };
            self.bar.suspend(|| print(&line));
        }
        if progress.interrupted && progress.running > 0 && !self.has_shown_interruption {
            self.has_shown_interruption = true;
            if verbosity() != Verbosity::Quiet {
                self.bar.suspend(|| print_stderr("stopping the runs in progress; press Ctrl-C again to kill them"));
            }
        }
        let summaries = || progress.series.iter().map(|series| series.summary());
        let runs: u64 = summaries().map(|summary| summary.runs()).sum();
        let unexpected: usize = summaries().map(|summary| summary.unexpected()).sum();
        let message = format!("{} running, {unexpected} not as expected", progress.running);
        let total = self.bar.length().map_or(String::new(), |total| format!(" of {total}"));
        self.heartbeat.set(format!("{runs}{total} runs, {message}"));
        self.bar.set_position(runs);
        self.bar.set_message(message);
        self.bar.tick();
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
