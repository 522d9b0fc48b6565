//! Shows the progress of a run on stderr: a live status line on a terminal, and otherwise one line
//! per phase.

use std::io::{IsTerminal, Write};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::recorder::{Counts, Recorder};

/// The interval between updates of the status line.
const REFRESH_INTERVAL: Duration = Duration::from_millis(200);

/// The interval between the lines about a long phase, if there is no terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(15);

/// The progress display. Clones share one status line.
#[derive(Clone, Debug)]
pub struct Progress {
    shared: Arc<Mutex<State>>,
    /// `None` when stderr is not a terminal.
    bar: Option<ProgressBar>,
    is_silent: bool,
}

#[derive(Debug, Default)]
struct State {
    phase: String,
    ends: Option<Instant>,
    /// The finished percentage of a phase that has no fixed duration, and the time at which it was shown.
    advance: Option<(u64, Instant)>,
    faults: Vec<(String, String)>,
    last: Option<(Instant, Counts)>,
    rate: f64,
}

impl Progress {
    /// Creates a display on stderr.
    pub fn new() -> Progress {
        let bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            bar.set_style(ProgressStyle::with_template("{spinner} {wide_msg}").expect("the template is valid"));
            bar
        });
        Progress { shared: Arc::default(), bar, is_silent: false }
    }

    /// Creates a display that shows nothing.
    pub fn silent() -> Progress {
        Progress { shared: Arc::default(), bar: None, is_silent: true }
    }

    /// Shows the start of a phase, with its duration if that is known.
    pub fn phase(&self, name: &str, duration: Option<Duration>) {
        let mut state = self.lock();
        state.phase = name.to_owned();
        state.advance = None;
        state.ends = duration.map(|duration| Instant::now() + duration);
        drop(state);
        match (&self.bar, duration) {
            (None, _) if self.is_silent => {}
            (Some(_), _) => self.render(None),
            (None, Some(duration)) => print_line(&format!("{name} ({:.0} s)", duration.as_secs_f64())),
            (None, None) => print_line(name),
        }
    }

    /// Shows how many items of the phase are done.
    pub(crate) fn advance(&self, done: u64, total: u64) {
        let percent = (100 * done / total.max(1)).min(100);
        let interval = if self.bar.is_some() { REFRESH_INTERVAL } else { LINE_INTERVAL };
        let mut state = self.lock();
        if state.ends.is_some() || state.advance.get_or_insert((percent, Instant::now())).1.elapsed() < interval {
            return;
        }
        state.advance = Some((percent, Instant::now()));
        if self.bar.is_none() && !self.is_silent {
            print_line(&format!("{}: {percent}%", state.phase));
        }
        drop(state);
        self.render(None);
    }

    /// Adds an active fault to the status line.
    pub fn fault_begins(&self, id: &str, name: &str) {
        self.lock().faults.push((id.to_owned(), name.to_owned()));
    }

    /// Removes a healed fault from the status line.
    pub fn fault_ends(&self, id: &str) {
        self.lock().faults.retain(|(active_id, _)| active_id != id);
    }

    /// Updates the status line periodically, if there is one. Never returns.
    pub async fn refresh(&self, recorder: &Recorder) -> std::convert::Infallible {
        if self.bar.is_none() {
            std::future::pending::<()>().await;
        }
        let mut ticks = tokio::time::interval(REFRESH_INTERVAL);
        loop {
            ticks.tick().await;
            self.render(Some(recorder.counts()));
        }
    }

    /// Returns the name of the current phase.
    pub fn status(&self) -> String {
        self.lock().phase.clone()
    }

    /// Removes the status line.
    pub fn clear(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }

    fn render(&self, counts: Option<Counts>) {
        let Some(bar) = &self.bar else { return };
        let line = self.lock().line(Instant::now(), counts);
        bar.set_message(line);
        bar.tick();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.shared.lock().expect("the display lock is not poisoned")
    }
}

/// Prints a line to stderr. Unlike `eprintln!`, it does not panic if the reader has gone away.
pub(crate) fn print_line(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}

impl Default for Progress {
    fn default() -> Progress {
        Progress::new()
    }
}

impl State {
    fn line(&mut self, now: Instant, counts: Option<Counts>) -> String {
        let mut parts = vec![self.phase.clone()];
        // A wait for the cluster can extend a phase.
        if let Some(ends) = self.ends.filter(|ends| now < *ends) {
            parts[0].push_str(&format!(", {:.0} s left", ends.saturating_duration_since(now).as_secs_f64()));
        }
        if let Some((percent, _)) = self.advance {
            return format!("{} [{:<20}] {percent}%", self.phase, "#".repeat(percent as usize / 5));
        }
        if !self.faults.is_empty() {
            let faults = self
                .faults
                .iter()
                .map(|(id, name)| format!("{} {}", id.escape_debug(), name.escape_debug()))
                .collect::<Vec<_>>();
            parts.push(faults.join(", "));
        }
        if let Some(counts) = counts {
            if let Some((since, before)) = self.last {
                let passed = now.saturating_duration_since(since).as_secs_f64();
                let current = (counts.ok - before.ok) as f64 / passed.max(1e-3);
                // Smoothed over about a second.
                self.rate += (current - self.rate) * (passed.min(1.0));
            }
            self.last = Some((now, counts));
            parts.push(format!("{:.0} ok/s, {} fail, {} info", self.rate, counts.fail, counts.info));
        }
        parts.join(" | ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_line_shows_phase_time_faults_and_rates() {
        let now = Instant::now();
        let mut state = State {
            phase: "faults".to_owned(),
            ends: Some(now + Duration::from_secs(30)),
            faults: vec![("f3".to_owned(), "partition halves".to_owned()), ("f4".to_owned(), "pause n2".to_owned())],
            ..State::default()
        };
        assert_eq!(state.line(now, None), "faults, 30 s left | f3 partition halves, f4 pause n2");
        let counts = Counts { invoked: 110, ok: 100, fail: 3, info: 7 };
        state.line(now, Some(counts));
        let later = Counts { invoked: 620, ok: 600, fail: 3, info: 12 };
        state.faults.clear();
        let line = state.line(now + Duration::from_secs(1), Some(later));
        assert_eq!(line, "faults, 29 s left | 500 ok/s, 3 fail, 12 info");
    }

    #[test]
    fn control_characters_in_fault_names_are_escaped() {
        let faults = vec![("f\u{1b}[2J".to_owned(), "pause\nn2".to_owned())];
        let mut state = State { phase: "faults".to_owned(), faults, ..State::default() };
        assert_eq!(state.line(Instant::now(), None), r"faults | f\u{1b}[2J pause\nn2");
    }
}
