//! The progress of `hearsay check`: a bar on a terminal, and the first verdict while other models are still being checked.
//!
//! The checkers have no clock, so a separate thread decides what to show. The bar has the read position of the history's
//! files. After that it has the model and the elapsed time, because the duration of a search cannot be predicted.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hearsay_checkers::{CheckEvent, Judgement, Observer};
use hearsay_inputs::history_file::ReadProgress;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::check::CheckArgs;
use crate::cli::output::{Verbosity, print_stderr, progress_target, verbosity};

/// A check that ends within this time shows no bar.
const BAR_DELAY: Duration = Duration::from_secs(2);
/// The first verdict is not printed separately if the complete result follows within this time.
const VERDICT_DELAY: Duration = Duration::from_millis(500);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

const READING: &str = "{spinner} reading [{bar:30}] {decimal_bytes} of {decimal_total_bytes}, {elapsed}";
const CHECKING: &str = "{spinner} checking{msg}, {elapsed}";

/// A message to the thread that shows the progress.
enum Update {
    Files(Vec<ReadProgress>),
    Check(CheckEvent),
    Stop,
}

/// Shows progress until it is dropped, which erases the bar. Drop it before printing anything.
pub(crate) struct Progress {
    /// Sending fails only if the thread has ended, and the check does not depend on that thread.
    updates: Sender<Update>,
    thread: Option<JoinHandle<()>>,
}

impl Progress {
    /// Starts the clock of the check.
    pub(crate) fn start(shows_first_verdict: bool) -> Progress {
        let (updates, receiver) = mpsc::channel();
        let first = match verbosity() {
            Verbosity::Normal | Verbosity::Verbose if shows_first_verdict => FirstVerdict::Awaited,
            _ => FirstVerdict::Done,
        };
        let thread = thread::Builder::new().spawn(move || show(&receiver, first)).ok();
        Progress { updates, thread }
    }

    /// Shows how much of these files has been read.
    pub(crate) fn follow(&self, files: Vec<ReadProgress>) {
        let _ = self.updates.send(Update::Files(files));
    }

    /// Returns the arguments for a check that reports its models here.
    pub(crate) fn observe(&self, args: &CheckArgs) -> CheckArgs {
        let updates = self.updates.clone();
        let mut args = args.clone();
        args.models.observer = Observer::new(move |event| drop(updates.send(Update::Check(event))));
        args
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let _ = self.updates.send(Update::Stop);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// The state of the line with the first verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstVerdict {
    Awaited,
    Known { model: &'static str, judgement: Judgement, since: Instant },
    Done,
}

impl FirstVerdict {
    fn note(&mut self, model: &'static str, judgement: Judgement, now: Instant) {
        if *self == FirstVerdict::Awaited {
            *self = FirstVerdict::Known { model, judgement, since: now };
        }
    }

    /// Returns the line once, when it is due.
    fn take_line(&mut self, now: Instant) -> Option<String> {
        let FirstVerdict::Known { model, judgement, since } = *self else { return None };
        if now < since + VERDICT_DELAY {
            return None;
        }
        *self = FirstVerdict::Done;
        Some(format!("So far: {model} {judgement}. Other models are still being checked."))
    }
}

fn show(updates: &Receiver<Update>, mut first: FirstVerdict) {
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden());
    let mut files = Vec::new();
    let mut is_checking = false;
    loop {
        match updates.recv_timeout(REDRAW_INTERVAL) {
            Ok(Update::Files(opened)) => files = opened,
            Ok(Update::Check(CheckEvent::Began(model))) => {
                is_checking = true;
                bar.set_message(format!(" {model}"));
            }
            Ok(Update::Check(CheckEvent::Ended(model, judgement))) => {
                is_checking = false;
                first.note(model, judgement, Instant::now());
            }
            Err(RecvTimeoutError::Timeout) => {}
            Ok(Update::Stop) | Err(RecvTimeoutError::Disconnected) => return bar.finish_and_clear(),
        }

        if is_checking && let Some(line) = first.take_line(Instant::now()) {
            bar.suspend(|| print_stderr(&line));
        }
        if bar.elapsed() >= BAR_DELAY {
            redraw(&bar, &files);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_verdict_is_printed_and_only_if_the_check_continues() {
        let start = Instant::now();
        let mut first = FirstVerdict::Awaited;
        assert_eq!(first.take_line(start + VERDICT_DELAY), None);

        first.note("linearizable", Judgement::Violated, start);
        first.note("safe", Judgement::Holds, start);
        assert_eq!(first.take_line(start + VERDICT_DELAY / 2), None);
        assert!(first.take_line(start + VERDICT_DELAY).unwrap().starts_with("So far: linearizable violated."));

        first.note("regular", Judgement::Holds, start);
        assert_eq!(first.take_line(start + 2 * VERDICT_DELAY), None);
    }
}
