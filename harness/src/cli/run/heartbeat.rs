//! Prints a progress line every 30 seconds if standard error is not a terminal. CI services treat a
//! silent command as hung.

use std::io::IsTerminal;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use super::args::RunArgs;
use crate::cli::output::{Verbosity, print_stderr, verbosity};

/// The interval between lines.
const INTERVAL: Duration = Duration::from_secs(30);

/// Prints progress lines until it is dropped.
pub(crate) struct Heartbeat {
    state: Arc<Mutex<String>>,
    /// Dropping the sender stops the thread. `None` on a terminal or with `--quiet`.
    _alive: Option<mpsc::Sender<()>>,
}

impl Heartbeat {
    /// Starts a heartbeat for the task `name`.
    pub(crate) fn new(name: &str) -> Heartbeat {
        if std::io::stderr().is_terminal() || verbosity() == Verbosity::Quiet {
            return Heartbeat { state: Arc::default(), _alive: None };
        }
        Heartbeat::every(INTERVAL, name, print_stderr)
    }

    fn every(interval: Duration, name: &str, print_line: impl Fn(&str) + Send + 'static) -> Heartbeat {
        let (alive, ended) = mpsc::channel::<()>();
        let state = Arc::new(Mutex::new(String::new()));
        let (name, shared, began) = (name.to_owned(), Arc::clone(&state), Instant::now());
        thread::spawn(move || {
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let state = shared.lock().expect("the lock is not poisoned").clone();
                let state = if state.is_empty() { state } else { format!(", {state}") };
                print_line(&format!("{name} is still running: {:.0} s{state}", began.elapsed().as_secs_f64()));
            }
        });
        Heartbeat { state, _alive: Some(alive) }
    }

    /// Sets the progress text.
    pub(crate) fn set(&self, state: String) {
        *self.state.lock().expect("the lock is not poisoned") = state;
    }
}

impl RunArgs {
    /// Starts a heartbeat for a single run. Returns `None` for one seed of many, whose parent
    /// process has the heartbeat.
    pub(crate) fn single_run_heartbeat(&self, campaign: &str) -> Option<Heartbeat> {
        let is_one_of_many = self.end_with.is_some() && self.batch.hand_over.is_none();
        (!is_one_of_many).then(|| Heartbeat::new(campaign))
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
