//! A line on stderr every half minute where nobody sees a live one: services that run commands take a silent one for hung.

use std::io::IsTerminal;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use super::args::RunArgs;
use crate::cli::output::{Verbosity, print_stderr, verbosity};

/// Between two lines.
const INTERVAL: Duration = Duration::from_secs(30);

/// Says that the work goes on, until it is dropped.
pub(crate) struct Heartbeat {
    state: Arc<Mutex<String>>,
    /// Its end ends the thread. `None`: there is a terminal, or nothing is to be said.
    _alive: Option<mpsc::Sender<()>>,
}

impl Heartbeat {
    /// For work of this name.
    pub(crate) fn new(name: &str) -> Heartbeat {
        if std::io::stderr().is_terminal() || verbosity() == Verbosity::Quiet {
            return Heartbeat { state: Arc::default(), _alive: None };
        }
        Heartbeat::every(INTERVAL, name, print_stderr)
    }

    fn every(interval: Duration, name: &str, say: impl Fn(&str) + Send + 'static) -> Heartbeat {
        let (alive, ended) = mpsc::channel::<()>();
        let state = Arc::new(Mutex::new(String::new()));
        let (name, shared, began) = (name.to_owned(), Arc::clone(&state), Instant::now());
        thread::spawn(move || {
            while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let state = shared.lock().expect("the lock is not poisoned").clone();
                let state = if state.is_empty() { state } else { format!(", {state}") };
                say(&format!("{name} is still running: {:.0} s{state}", began.elapsed().as_secs_f64()));
            }
        });
        Heartbeat { state, _alive: Some(alive) }
    }

    /// How far the work is.
    pub(crate) fn set(&self, state: String) {
        *self.state.lock().expect("the lock is not poisoned") = state;
    }
}

impl RunArgs {
    /// The sign of life of a run that is alone, or the only one of its campaign; of many seeds, one process gives it for all.
    pub(crate) fn heartbeat_alone(&self, campaign: &str) -> Option<Heartbeat> {
        let is_one_of_many = self.end_with.is_some() && self.night.hand_over.is_none();
        (!is_one_of_many).then(|| Heartbeat::new(campaign))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_says_how_far_the_work_is_until_it_is_dropped() {
        let (sender, said) = mpsc::channel();
        let beat = Heartbeat::every(Duration::from_millis(1), "quickstart", move |line| {
            let _ = sender.send(line.to_owned());
        });
        beat.set("3 runs".to_owned());
        let line = said.iter().find(|line| line.contains("3 runs")).expect("it goes on");
        assert!(line.starts_with("quickstart is still running: 0 s, "), "{line}");
        drop(beat);
        // Ends because the thread does.
        said.iter().for_each(drop);
    }
}
