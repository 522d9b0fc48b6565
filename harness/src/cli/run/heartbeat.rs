//! Prints a progress line after a minute without output, if standard error is not a terminal. CI services treat a
//! silent command as hung.

use std::io::IsTerminal;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use super::args::RunArgs;
use crate::cli::output::{Verbosity, last_output, print_stderr, verbosity};

/// The time without output before the first line.
const INTERVAL: Duration = Duration::from_secs(60);
/// The later lines come after this multiple of the time.
const LATER_FACTOR: u32 = 3;

type Status = Box<dyn Fn() -> String + Send>;

/// Prints progress lines until it is dropped.
pub(crate) struct Heartbeat {
    status: Arc<Mutex<Option<Status>>>,
    /// Dropping the sender stops the thread. `None` on a terminal or with `--quiet`.
    _alive: Option<mpsc::Sender<()>>,
}

impl Heartbeat {
    /// Starts a heartbeat for the task `name`.
    pub(crate) fn new(name: &str) -> Heartbeat {
        if std::io::stderr().is_terminal() || verbosity() == Verbosity::Quiet {
            return Heartbeat { status: Arc::default(), _alive: None };
        }
        Heartbeat::every(INTERVAL, name, print_stderr)
    }

    fn every(first: Duration, name: &str, print_line: impl Fn(&str) + Send + 'static) -> Heartbeat {
        let (alive, ended) = mpsc::channel::<()>();
        let status: Arc<Mutex<Option<Status>>> = Arc::default();
        let shared = Arc::clone(&status);
        let name = name.to_owned();
        let began = Instant::now();
        thread::spawn(move || {
            let mut latest = began;
            let mut interval = first;
            while ended.recv_timeout(interval.saturating_sub(latest.elapsed())) == Err(RecvTimeoutError::Timeout) {
                latest = latest.max(last_output().unwrap_or(began));
                if latest.elapsed() >= interval {
                    let status = shared.lock().expect("the lock is not poisoned").as_ref().map(|status| status());
                    let status = status.map(|status| format!(", {status}")).unwrap_or_default();
                    print_line(&format!("{name} is still running: {:.0} s{status}", began.elapsed().as_secs_f64()));
                    latest = Instant::now();
                    interval = first * LATER_FACTOR;
                }
            }
        });
        Heartbeat { status, _alive: Some(alive) }
    }

    /// Sets the progress text.
    pub(crate) fn set(&self, text: String) {
        self.follow(move || text.clone());
    }

    /// Sets the function that returns the progress text.
    pub(crate) fn follow(&self, status: impl Fn() -> String + Send + 'static) {
        *self.status.lock().expect("the lock is not poisoned") = Some(Box::new(status));
    }
}

impl RunArgs {
    /// Starts a heartbeat for a single run. Returns `None` in a child process, whose parent has the heartbeat.
    pub(crate) fn single_run_heartbeat(&self, campaign: &str) -> Option<Heartbeat> {
        self.end_with.is_none().then(|| Heartbeat::new(campaign))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_reports_progress_until_it_is_dropped() {
        let (sender, lines) = mpsc::channel();
        let beat = Heartbeat::every(Duration::from_millis(1), "quickstart", move |line| {
            let _ = sender.send(line.to_owned());
        });
        beat.set("3 runs".to_owned());
        let line = lines.iter().find(|line| line.contains("3 runs")).expect("the heartbeat keeps reporting");
        assert!(line.starts_with("quickstart is still running: 0 s, "), "{line}");
        drop(beat);
        // The iterator ends when the thread exits.
        lines.iter().for_each(drop);
    }
}
