//! Classifies the end of a process by its exit code and its events.

use std::time::{Duration, Instant, UNIX_EPOCH};

use hearsay_engine::facts::{Ending, FailedTest, TestResults};

use super::commands::Invocation;
use super::events::{Event, Events, Kind};
use super::table::{OnSignal, Runner};

/// The exit codes that runners use both for a failed test and for their own errors.
const AMBIGUOUS_CODES: [i32; 2] = [1, 101];
const FAILED_TESTS_MAX: usize = 1_000;

/// A process that has ended.
pub(in crate::programs) struct Ended<'a> {
    pub(in crate::programs) ending: Ending,
    /// Whether Hearsay sent it SIGTERM.
    pub(in crate::programs) is_signalled: bool,
    pub(in crate::programs) is_check: bool,
    pub(in crate::programs) output: &'a str,
    /// The output without the standard error, if the two were kept apart.
    pub(in crate::programs) standard_output: &'a str,
    pub(in crate::programs) violation_codes: &'a [u8],
    pub(in crate::programs) load_began: Instant,
}

impl Ended<'_> {
    /// `runners` must have reported results. If a runtime `lacks_hook`, its reports in the output count instead.
    pub(super) fn classify(
        &self,
        runners: &[Runner],
        events: &Events,
        lacks_hook: bool,
    ) -> (Ending, Option<TestResults>) {
        let has_results = events.has(Kind::Suite) || events.has(Kind::Load);
        let is_cut_short =
            self.ending == Ending::Stopped && runners.iter().any(|it| it.on_signal == OnSignal::LosesResults);
        let tests = (has_results || !runners.is_empty()).then(|| self.results(events));
        let answers_signal = |code| runners.iter().any(|runner| runner.on_signal == OnSignal::Exits(code));
        let ending = match self.ending {
            Ending::Exited(code) if self.is_signalled && answers_signal(code) => Ending::Stopped,
            ref other => other.clone(),
        };

        let ending = match (&ending, &events.last_exit) {
            _ if events.has(Kind::Failed) => ending,
            _ if is_cut_short => Ending::Error(
                "SIGTERM ended it before it reported its results. Raise `timeout`, or shorten the tests".to_owned(),
            ),
            (Ending::Exited(1), Some(exit)) if exit.kind == Kind::Asserted => ending,
            // A wrapper such as `make` replaces the exit code.
            (Ending::Exited(2..), Some(exit)) if exit.kind == Kind::Asserted && self.lists(1) => {
                Ending::WorkerFailed(exit.message.clone())
            }
            (Ending::Exited(0), Some(exit)) if self.is_check && exit.kind != Kind::Exited => Ending::Error(format!(
                "it exited with code 0, but its last process died of {}",
                first_line(&exit.message)
            )),
            _ if tests.is_some()
                && let Some(error) = self.runner_error(&ending, runners, events) =>
            {
                Ending::Error(error)
            }
            (Ending::Exited(1), Some(exit)) if exit.kind == Kind::Crashed => {
                Ending::Error(first_line(&exit.message).to_owned())
            }
            // A load generator that reports its thresholds after SIGTERM has finished its test.
            (Ending::Stopped, _) if events.has(Kind::Load) && events.has(Kind::Passed) => Ending::Exited(0),
            _ if lacks_hook => ending.with_crash_report(self.output).with_thread_reports(self.output),
            _ => ending,
        };

        let workers = events.of(Kind::WorkerFailed).chain(events.of(Kind::WorkerCrashed));
        let workers = Vec::from_iter(workers.map(|event| (event.message.clone(), event.kind == Kind::WorkerFailed)));
        (ending.with_dead_workers(&workers), tests)
    }

    /// Returns the ending of a program that `go run` or `cargo run` has tried to build and start, if it differs.
    pub(super) fn behind_build_tool(&self, command: &Invocation) -> Option<Ending> {
        let last = self.output.lines().next_back()?;
        let not_built = || Ending::Error(format!("`{} run` failed: {last}", command.program));
        match (command.program.as_str(), command.operands().first()?.as_str(), &self.ending) {
            ("go", "run", Ending::Exited(1)) if !self.is_signalled => Some(
                last.rsplit_once("exit status ")
                    .and_then(|(_, code)| code.parse().ok())
                    .map_or_else(not_built, Ending::Exited),
            ),
            ("cargo", "run", Ending::Exited(101)) => last.starts_with("error: could not ").then(not_built),
            _ => None,
        }
    }

    fn results(&self, events: &Events) -> TestResults {
        let load_began = UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(self.load_began.elapsed());
        let failure = |event: &Event| {
            let time = event.time.and_then(|time| Duration::try_from_secs_f64(time).ok()?.checked_sub(load_began));
            FailedTest::new(&event.name, &event.message, time.map(|time| time.as_nanos() as u64))
        };
        // A campaign can declare that the failures of its runner are not violations.
        let is_excluded =
            matches!(self.ending, Ending::Exited(code) if AMBIGUOUS_CODES.contains(&code) && !self.lists(code));
        // Locust's own test is that no request fails.
        let has_only_successes = events.has(Kind::RequestPassed) && !events.has(Kind::RequestFailed);
        TestResults {
            passed: events.of(Kind::Passed).count() as u64 + events.unnamed_passes + u64::from(has_only_successes),
            skipped: events.of(Kind::Skipped).count() as u64 + events.unnamed_skips,
            failed: if is_excluded {
                Vec::new()
            } else {
                events.of(Kind::Failed).take(FAILED_TESTS_MAX).map(failure).collect()
            },
            generates_load: events.has(Kind::Load) && !events.has(Kind::Suite),
        }
    }

    /// Returns the reason why a runner without a failed test has no complete result.
    fn runner_error(&self, ending: &Ending, runners: &[Runner], events: &Events) -> Option<String> {
        let code = match *ending {
            Ending::Exited(code) if self.lists(code) && !AMBIGUOUS_CODES.contains(&code) => return None,
            Ending::Exited(code) => code,
            Ending::Stopped => 0,
            _ => return None,
        };
        if let Some(error) = events.of(Kind::Broken).chain(events.of(Kind::Error)).next() {
            let test = if error.name.is_empty() { String::new() } else { format!("`{}`: ", error.name) };
            return Some(test + first_line(&error.message));
        }

        // A script can go on after its tests, and a load generator can choose its exit code.
        let is_script = runners.iter().all(|runner| runner.is_in_script);
        let has_own_code = events.has(Kind::RequestPassed) || (is_script && events.has(Kind::Passed));
        let is_silent = !events.has(Kind::Suite) && !events.has(Kind::Load);
        let key = self.results_key();
        if code != 0 {
            let crash = events.of(Kind::Crashed).next().map(|crash| format!(" ({})", first_line(&crash.message)));
            (!has_own_code)
                .then(|| format!("it exited with code {code}, but no test failed{}", crash.unwrap_or_default()))
        } else if !self.is_signalled && events.has_unfinished() {
            Some("it exited before its tests had finished".to_owned())
        } else if is_silent && self.is_signalled {
            Some("SIGTERM ended it before it reported a test. Set `stop: wait` or `repeat: true`".to_owned())
        } else if is_silent {
            Some(format!(
                "it reported no test, as a cached build does. If it did run tests, name the source of its results in \
                 `{key}`. If it needs none, set `{key}: exit-code`"
            ))
        } else {
            (events.has(Kind::RequestFailed) && !events.has(Kind::RequestPassed))
                .then(|| "every request failed".to_owned())
        }
    }

    /// Returns the reason why a runner without a summary has no result.
    pub(super) fn missing_summary(&self, program: &str) -> String {
        format!(
            "`{program}` printed no summary, so it may have exited early or loaded no tests. If it has a custom \
             formatter, let it write JUnit XML to `{{junit}}`, or set `{}: exit-code`",
            self.results_key()
        )
    }

    fn results_key(&self) -> &'static str {
        if self.is_check { "check_results" } else { "run_results" }
    }

    fn lists(&self, code: i32) -> bool {
        self.violation_codes.iter().any(|listed| i32::from(*listed) == code)
    }
}

fn first_line(message: &str) -> &str {
    message.trim().lines().next().unwrap_or_default().trim_end_matches('.')
}
