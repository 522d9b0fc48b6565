//! Classifies the end of a driver or a check of the `command` workload.

use hearsay_plan::subject::Secret;
use serde::{Deserialize, Serialize};

use super::runtimes::{fatal_error, thread_exceptions};

/// The number of lines of output in an explanation.
const QUOTED_LINES: usize = 20;
const QUOTED_LINE_CHARS_MAX: usize = 300;
/// The report of a fatal error lies within this many bytes of the end of the output.
const FATAL_REPORT_BYTES: usize = 64 << 10;

/// The way in which a program ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// It exited with this code.
    Exited(i32),
    /// The SIGTERM at the end of the workload ended it.
    Stopped,
    /// It was killed after its timeout.
    TimedOut,
    /// It was killed because the run ended early.
    Cancelled,
    /// One of its threads, child processes or tasks died of this failed assertion.
    WorkerFailed(String),
    /// It could not start, died of another signal, or did not catch an exception.
    Error(String),
}

impl Ending {
    /// Turns exit code 1 into an error if the output ends with a runtime's report of an uncaught exception,
    /// unless that exception is a failed assertion.
    #[must_use]
    pub fn with_crash_report(self, output: &str) -> Ending {
        let tail = &output[output.floor_char_boundary(output.len().saturating_sub(FATAL_REPORT_BYTES))..];
        match self {
            Ending::Exited(1) if let Some(error) = fatal_error(tail) => Ending::Error(error.to_owned()),
            other => other,
        }
    }

    /// Applies the reports in which Java or Python announces that an exception ended a thread.
    #[must_use]
    pub fn with_thread_reports(self, output: &str) -> Ending {
        self.with_dead_workers(&thread_exceptions(output))
    }

    /// Turns a success into a failure if workers died. Each exception comes with whether it is a failed assertion.
    #[must_use]
    pub fn with_dead_workers(self, exceptions: &[(String, bool)]) -> Ending {
        let decisive = exceptions.iter().find(|(_, is_assertion)| *is_assertion).or(exceptions.first());
        if !matches!(self, Ending::Exited(0) | Ending::Stopped) {
            return self;
        }
        match decisive {
            Some((failure, true)) => Ending::WorkerFailed(failure.clone()),
            Some((error, false)) => Ending::Error(format!("a worker did not catch {error}")),
            None => self,
        }
    }
}

/// The results that a test runner reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestResults {
    /// The number of tests that passed.
    pub passed: u64,
    /// The number of tests that were skipped.
    pub skipped: u64,
    /// The tests that failed.
    pub failed: Vec<FailedTest>,
    /// Whether the program is a load generator, which need not have tests.
    pub generates_load: bool,
}

/// A test that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedTest {
    pub(crate) name: String,
    pub(crate) message: String,
    pub(crate) time: Option<u64>,
}

impl FailedTest {
    /// Describes a test that failed `time` nanoseconds after the start of the workload, if the time is known.
    pub fn new(name: &str, message: &str, time: Option<u64>) -> FailedTest {
        let lines = message.trim().lines().filter(|line| !line.trim().is_empty()).take(QUOTED_LINES);
        FailedTest { name: storable(name), message: Vec::from_iter(lines.map(storable)).join("\n"), time }
    }
}

/// Returns a text as one short line without secrets.
fn storable(text: &str) -> String {
    let line = Secret::redact_all(text).replace('\t', "    ").replace(char::is_control, " ");
    line.chars().take(QUOTED_LINE_CHARS_MAX).collect()
}

/// The last process of a driver or a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramExit {
    /// The name of the program's log, such as `driver-1` or `check`.
    pub name: String,
    /// Whether the program is a check.
    pub is_check: bool,
    /// The number of processes that were started.
    pub starts: u64,
    /// The way in which the process ended.
    pub ending: Ending,
    /// The nanoseconds from the start of the workload to the end of the process.
    pub ended: u64,
    /// The time at which a process of the program last exited with code 0. A test runner must have run a test.
    pub succeeded: Option<u64>,
    /// The end of the output.
    pub output: String,
    /// The results of all processes, if the program is a test runner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tests: Option<TestResults>,
}

impl ProgramExit {
    /// Describes a program that has not started yet.
    pub fn new(name: String, is_check: bool) -> ProgramExit {
        let ending = Ending::Cancelled;
        ProgramExit { name, is_check, starts: 0, ending, ended: 0, succeeded: None, output: String::new(), tests: None }
    }

    /// Records the end of a process, and classifies a failure by the crash report in its output.
    pub fn record(&mut self, ending: Ending, time: u64, output: &str) {
        self.record_results(ending.with_crash_report(output).with_thread_reports(output), None, time, output);
    }

    /// Records the classified end of a process, and the results of its tests.
    pub fn record_results(&mut self, ending: Ending, tests: Option<TestResults>, time: u64, output: &str) {
        let mut lines = Vec::from_iter(output.trim_end().lines().rev().take(QUOTED_LINES).map(storable));
        lines.reverse();
        self.output = lines.join("\n");
        self.ended = time;
        self.ending = match ending {
            Ending::Error(error) => Ending::Error(storable(&error)),
            Ending::WorkerFailed(failure) => Ending::WorkerFailed(storable(&failure)),
            other => other,
        };

        if self.ending == Ending::Exited(0) && tests.as_ref().is_none_or(|it| it.passed > 0 && it.failed.is_empty()) {
            self.succeeded = Some(time);
        }
        if let Some(tests) = tests {
            let total = self.tests.get_or_insert_default();
            total.passed += tests.passed;
            total.skipped += tests.skipped;
            total.failed.extend(tests.failed);
            total.generates_load = tests.generates_load;
        }
    }

    /// Returns the tests that failed.
    pub fn failed_tests(&self) -> &[FailedTest] {
        self.tests.as_ref().map_or(&[], |tests| &tests.failed)
    }

    /// Returns the kind of a violation that the program reports without the name of a test.
    pub fn failure_kind(&self) -> String {
        format!("{}-failed", if self.is_check { &self.name } else { "driver" })
    }

    /// Returns the name of the history file of the last process.
    pub fn history_name(&self) -> String {
        if self.starts > 1 { format!("{}-start-{}", self.name, self.starts) } else { self.name.clone() }
    }

    pub(crate) fn quote(&self) -> String {
        match self.output.as_str() {
            "" => format!("`{}` printed nothing.", self.name),
            output => format!("The output is in logs/{}.log.\n{output}", self.name),
        }
    }
}
