//! Reads exit statuses, and the crash reports of language runtimes.

use serde::{Deserialize, Serialize};

/// The signals that only a bug in the program raises: SIGILL, SIGFPE and SIGSEGV.
const BUG_SIGNALS: [u32; 3] = [4, 8, 11];
/// The signals with which a program also dies of a failed system call: SIGTRAP, SIGABRT, SIGBUS and
/// SIGSYS.
const ABORT_SIGNALS: [u32; 4] = [5, 6, 7, 31];
/// A shell reports death by a signal as this number plus the signal's number.
const SIGNAL_BASE: u32 = 128;
/// The exit code of a Rust program that panicked.
const PANICKED: u32 = 101;
/// The exit code of a Go program that panicked. Other programs use it for ordinary errors.
const GO_PANICKED: u32 = 2;
/// The exit code of Python, Java and Node.js after an uncaught exception, and of most ordinary errors.
const FAILED: u32 = 1;
/// The exceptions with which a Python program obeys a request to stop.
const PYTHON_STOPS: [&str; 3] = ["KeyboardInterrupt", "SystemExit", "CancelledError"];
const PYTHON_TRACEBACK: &str = "Traceback (most recent call last):\n";
/// The lines between the traceback of a handled exception and that of its successor.
const PYTHON_CHAINS: [&str; 2] = [
    "During handling of the above exception, another exception occurred:",
    "The above exception was the direct cause of the following exception:",
];
const JAVA_LAUNCH_ERRORS: [&str; 3] =
    ["Error: Could not find or load main class", "Error: Unable to access jarfile", "Error: LinkageError"];
const THREAD_HEADING: &str = "Exception in thread ";
const JAVA_CAUSE: &str = "Caused by: ";
/// Parts of the stack frames in standard libraries, which many different crashes share.
const LIBRARY_FRAMES: [&str; 6] = ["/src/runtime/", "\truntime/", "/src/log/", "java.base/", "node:", "/lib/python3"];
/// The number of lines after a message in which its stack frames are sought.
const TRACE_LINES: usize = 30;
/// The number of lines after the heading of a worker's crash report in which its exception is sought.
const WORKER_REPORT_LINES: usize = 300;

/// The ways in which a process can end, in ascending order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Severity {
    /// The program chose to exit, or was asked to.
    Deliberate,
    /// The program did not catch an exception, which may be an ordinary error such as a timeout.
    Exception,
    /// The program panicked or aborted.
    Abort,
    /// The program executed an invalid instruction or memory access.
    Bug,
}

impl Severity {
    /// Classifies a status such as `exit status: 1` or `signal: 11 (SIGSEGV)`. The log
    /// matters only if a language runtime reports a crash in it.
    pub(super) fn of_status<'a>(status: &str, log: impl FnOnce() -> &'a str) -> Severity {
        let number_after = |prefix: &str| -> Option<u32> {
            status.strip_prefix(prefix)?.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
        };
        let code = number_after("exit status: ");

        match number_after("signal: ").or_else(|| code?.checked_sub(SIGNAL_BASE)) {
            Some(signal) if BUG_SIGNALS.contains(&signal) => Severity::Bug,
            Some(signal) if ABORT_SIGNALS.contains(&signal) => Severity::Abort,
            _ if code == Some(PANICKED) => Severity::Abort,
            _ if code == Some(GO_PANICKED) => Severity::of_go_log(log()),
            _ if code == Some(FAILED) && uncaught_exception(log()).is_some() => Severity::Exception,
            _ => Severity::Deliberate,
        }
    }

    /// The Go runtime handles every crash itself, including the signals, and reports it in a fixed format.
    fn of_go_log(log: &str) -> Severity {
        let has_line = |starts: &[&str]| log.lines().any(|line| starts.iter().any(|start| line.starts_with(start)));
        let has_stack_trace = has_line(&["goroutine "]) || log.contains(".go:");

        if has_stack_trace && has_line(&["[signal SIGSEGV: ", "SIGSEGV: ", "SIGILL: ", "SIGFPE: "]) {
            Severity::Bug
        } else if has_stack_trace && has_line(&["panic: ", "fatal error: ", "SIGABRT: ", "SIGBUS: "]) {
            Severity::Abort
        } else {
            Severity::Deliberate
        }
    }
}

/// Returns the exception that ended the main thread, if Java, Node.js or Python reports one.
fn uncaught_exception(log: &str) -> Option<&str> {
    let java = || log.lines().find_map(|line| line.strip_prefix("Exception in thread \"main\" "));
    let node = || {
        let (report, _) = log.rsplit_once("\nNode.js v")?;
        let lines: Vec<&str> = report.lines().collect();
        let is_frame = |line: &str| line.starts_with("    at ");
        lines.windows(2).rfind(|pair| !is_frame(pair[0]) && is_frame(pair[1])).map(|pair| pair[0])
    };

    // An exit handler or another thread can print further tracebacks after the fatal one.
    let python = || log.split(PYTHON_TRACEBACK).skip(1).filter_map(uncaught_python_exception).last();
    java().or_else(node).or_else(python)
}

/// Returns the error that a runtime reports at the very end of a program's output, unless it is a failed assertion.
pub(super) fn fatal_error(log: &str) -> Option<&str> {
    let last = log.trim_end().lines().next_back()?;
    if JAVA_LAUNCH_ERRORS.iter().any(|start| log.starts_with(start)) || last == "error: compilation failed" {
        return log.lines().next();
    }

    let exception = uncaught_exception(log)?;
    let is_at_end = last == exception || last.starts_with('\t') || last.starts_with("Node.js v");
    // Node.js prints the compared values between the name of the error and its stack frames.
    let has_assertion = is_assertion(exception)
        || root_cause(log, exception).is_some_and(is_assertion)
        || log.contains("code: 'ERR_ASSERTION'");
    (is_at_end && !has_assertion).then_some(exception)
}

/// Returns whether the first line of an exception names the exception of a failed assertion.
fn is_assertion(exception: &str) -> bool {
    exception.split(':').next().is_some_and(|name| name.contains("Assertion"))
}

/// Returns the exceptions that ended a thread of Java or Python, and whether each is a failed assertion.
pub(super) fn thread_exceptions(log: &str) -> Vec<(String, bool)> {
    let starts = log.match_indices(THREAD_HEADING).filter(|(start, _)| *start == 0 || log[..*start].ends_with('\n'));
    let exceptions = starts.filter_map(|(start, _)| {
        let mut report = log[start..].lines().take(WORKER_REPORT_LINES);
        let heading = report.next()?;
        let exception = if let Some((_, java)) = heading.split_once("\" ") {
            let trace = report.take_while(|line| line.starts_with('\t') || line.starts_with(JAVA_CAUSE));
            trace.filter_map(|line| line.strip_prefix(JAVA_CAUSE)).find(|cause| is_assertion(cause)).unwrap_or(java)
        } else {
            report.skip(1).find(|line| !line.starts_with(' ')).unwrap_or(heading)
        };
        Some((exception.to_owned(), is_assertion(exception)))
    });
    exceptions.collect()
}

/// Returns the exception in the text from the heading of a traceback to the next, unless it was handled.
fn uncaught_python_exception(traceback: &str) -> Option<&str> {
    // The traceback of an exception that a function caught starts in that function.
    let outermost = traceback.lines().next()?;
    let is_top_level = outermost.ends_with(", in <module>") || outermost.ends_with(", in _run_module_as_main");
    let is_replaced = PYTHON_CHAINS.iter().any(|link| traceback.trim_end().ends_with(link));

    // A report may omit some of the indented frames, and puts a note in brackets in their place.
    let exception = traceback.lines().find(|line| !line.starts_with([' ', '[']))?;
    let name = exception.split(':').next()?.rsplit('.').next()?;
    (is_top_level && !is_replaced && !PYTHON_STOPS.contains(&name)).then_some(exception)
}

/// Returns the message with which the runtime of Rust, Go, Java, Node.js or Python reports a crash in `log`.
pub(super) fn crash_message(log: &str) -> Option<&str> {
    // The message of a Rust panic is on the line after its location.
    let rust = || log.split_once("panicked at ")?.1.lines().nth(1);
    let is_go_report = |line: &&str| ["panic: ", "fatal error: "].iter().any(|start| line.starts_with(start));
    let go = || {
        let report = log.lines().find(is_go_report)?;
        (Severity::of_go_log(log) > Severity::Deliberate).then_some(report)
    };
    rust().or_else(go).or_else(|| uncaught_exception(log))
}

/// Returns the innermost exception that the last `message` in `log` wraps, in Python or Java.
pub(super) fn root_cause<'a>(log: &'a str, message: &str) -> Option<&'a str> {
    let (before, after) = log.rsplit_once(message)?;
    let is_in_trace = |line: &&str| line.starts_with([' ', '\t']) || line.starts_with(JAVA_CAUSE);
    let java = after.lines().skip(1).take_while(is_in_trace).filter_map(|line| line.strip_prefix(JAVA_CAUSE)).last();

    let is_wrapped = |traceback: &&str| PYTHON_CHAINS.iter().any(|link| traceback.trim_end().ends_with(link));
    let (_, frames) = before.rsplit_once(PYTHON_TRACEBACK).unwrap_or_default();
    let ends_traceback = frames.lines().all(|line| line.starts_with(' '));
    let python =
        if ends_traceback { before.rsplit(PYTHON_TRACEBACK).skip(1).take_while(is_wrapped).last() } else { None };
    java.or_else(|| python?.lines().find(|line| !line.starts_with(' ')))
}

/// Returns the place in the program that raised the last `message` in `log`, such as `wal.go:12`.
pub(super) fn crash_location(log: &str, message: &str) -> Option<String> {
    // Go reports a data race or a deadlock in whichever goroutine notices it.
    let (before, after) = log.rsplit_once(message)?;
    if message.starts_with("fatal error: ") {
        return None;
    }
    let is_indented = |line: &&str| line.starts_with([' ', '\t']);

    let rust = before.lines().next_back().and_then(|line| Some(line.split_once("panicked at ")?.1));
    let python = before.lines().rev().take_while(is_indented).filter(|line| line.starts_with("  File "));
    let others = after.lines().skip(1).take(TRACE_LINES).filter(is_indented);
    let is_own = |frame: &&str| frame.contains("-packages/") || !LIBRARY_FRAMES.iter().any(|part| frame.contains(part));

    rust.into_iter().chain(python).chain(others).filter(is_own).find_map(|frame| {
        frame.replace("\", line ", ":").split([' ', '\t', '/', '(', ')', '"', ',']).find_map(|word| {
            let mut parts = word.split(':');
            let file = parts.next()?;
            let line = parts.next()?.parse::<u32>().ok()?;
            file.contains(char::is_alphabetic).then(|| format!("{file}:{line}"))
        })
    })
}

/// Returns whether an exit status is a failure even if a fault allows the node to exit or abort.
pub fn is_bug<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    Severity::of_status(status, log) == Severity::Bug
}

/// Returns whether a process died of a signal such as SIGSEGV or SIGABRT. A panic does not count, because
/// many programs use it for ordinary errors.
pub fn is_fatal_signal<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    Severity::of_status(status, log) >= if has_code_of_panic(status) { Severity::Bug } else { Severity::Abort }
}

/// Returns whether an exit status and the end of the `log` show a panic of Rust or Go.
pub fn is_panic<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    has_code_of_panic(status) && Severity::of_status(status, log) >= Severity::Abort
}

fn has_code_of_panic(status: &str) -> bool {
    [PANICKED, GO_PANICKED].iter().any(|code| status == format!("exit status: {code}"))
}

/// Returns whether an exit status, as the standard library prints it, is a failure even if the
/// node was asked to stop. `log` returns the end of the log, and is called only if the status is ambiguous.
pub fn is_crash<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    Severity::of_status(status, log) > Severity::Deliberate
}

#[cfg(test)]
mod tests {
    use super::{crash_message, is_crash};

    #[test]
    fn only_an_exception_of_the_main_thread_is_a_crash() {
        for (log, expected) in [
            ("Exception in thread \"main\" java.lang.NullPointerException\n\tat A.main(A.java:3)", true),
            ("Exception in thread \"pool-1\" java.lang.NullPointerException\n\tat A.run(A.java:3)", false),
            ("TypeError: x is null\n    at stop (/a.js:1:2)\nNode.js v20.20.2", true),
            ("Error: closed\n    at stop (/a.js:1:2)", false),
            ("Traceback (most recent call last):\n  File \"a.py\", line 9, in <module>\nKeyError: 1", true),
            ("Traceback (most recent call last):\n  File \"a.py\", line 9, in serve\nKeyError: 1", false),
            ("Traceback (most recent call last):\n  File \"a.py\", line 9, in <module>\nKeyboardInterrupt", false),
        ] {
            assert_eq!(is_crash("exit status: 1", || log), expected, "{log}");
            assert!(!is_crash("exit status: 0", || log), "{log}");
        }
    }

    #[test]
    fn a_later_traceback_hides_no_crash_unless_it_replaces_the_exception() {
        let traceback = |function, exception| {
            format!("Traceback (most recent call last):\n  File \"a\", line 9, in {function}\n{exception}\n")
        };
        let crash = traceback("<module>", "KeyError: 'SystemExit'");
        let in_handler = format!("{crash}Exception ignored in atexit callback\n{}", traceback("<lambda>", "OSError"));
        assert_eq!(crash_message(&in_handler), Some("KeyError: 'SystemExit'"));

        let stop = traceback("<module>", "asyncio.exceptions.CancelledError");
        assert_eq!(crash_message(&format!("{crash}\n{}\n\n{stop}", super::PYTHON_CHAINS[0])), None);
    }

    #[test]
    fn each_runtime_names_its_crash() {
        for (log, expected) in [
            ("thread 'main' panicked at a.rs:1:2:\nno entry\nnote: more", Some("no entry")),
            ("panic: no entry\n\ngoroutine 1 [running]:\nmain.main()", Some("panic: no entry")),
            ("panic: is only a word here", None),
            ("Exception in thread \"main\" a.Gone: no entry\n\tat A.main(A.java:3)", Some("a.Gone: no entry")),
            (
                "Error: old\n    at a\nTypeError: no entry\n    at b\n    at c\n\nNode.js v20",
                Some("TypeError: no entry"),
            ),
        ] {
            assert_eq!(crash_message(log), expected, "{log}");
        }
    }
}
