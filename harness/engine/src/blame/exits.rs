//! Classifies the exit statuses of nodes.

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

/// The ways in which a process can end, in ascending order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Exit {
    /// The program chose to exit, or was asked to.
    Deliberate,
    /// The program did not catch an exception, which may be an ordinary error such as a timeout.
    Exception,
    /// The program panicked or aborted.
    Abort,
    /// The program executed an invalid instruction or memory access.
    Bug,
}

impl Exit {
    /// Classifies a status such as `exit status: 1` or `signal: 11 (SIGSEGV)`. The excerpt of the log
    /// matters only if a language runtime reports a crash in it.
    fn of_status<'a>(status: &str, log: impl FnOnce() -> &'a str) -> Exit {
        let number_after = |prefix: &str| -> Option<u32> {
            status.strip_prefix(prefix)?.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
        };
        let code = number_after("exit status: ");

        match number_after("signal: ").or_else(|| code?.checked_sub(SIGNAL_BASE)) {
            Some(signal) if BUG_SIGNALS.contains(&signal) => Exit::Bug,
            Some(signal) if ABORT_SIGNALS.contains(&signal) => Exit::Abort,
            _ if code == Some(PANICKED) => Exit::Abort,
            _ if code == Some(GO_PANICKED) => Exit::of_go_log(log()),
            _ if code == Some(FAILED) && has_uncaught_exception(log()) => Exit::Exception,
            _ => Exit::Deliberate,
        }
    }

    /// The Go runtime handles every crash itself, including the signals, and reports it in a fixed format.
    fn of_go_log(log: &str) -> Exit {
        let has_line = |starts: &[&str]| log.lines().any(|line| starts.iter().any(|start| line.starts_with(start)));
        let has_stack_trace = has_line(&["goroutine "]) || log.contains(".go:");

        if has_stack_trace && has_line(&["[signal SIGSEGV: ", "SIGSEGV: ", "SIGILL: ", "SIGFPE: "]) {
            Exit::Bug
        } else if has_stack_trace && has_line(&["panic: ", "fatal error: ", "SIGABRT: ", "SIGBUS: "]) {
            Exit::Abort
        } else {
            Exit::Deliberate
        }
    }

    /// Classifies the report of an unexpected exit. Its first parenthesis holds the status, and an
    /// excerpt of the log follows.
    pub(super) fn of_message(message: &str) -> Exit {
        message.split_once('(').map_or(Exit::Abort, |(_, status)| Exit::of_status(status, || message))
    }
}

/// Returns whether Java, Node.js or Python reports that an exception ended the main thread.
fn has_uncaught_exception(log: &str) -> bool {
    let is_java = log.lines().any(|line| line.starts_with("Exception in thread \"main\" "));
    let is_node = log.contains("\n    at ") && log.lines().any(|line| line.starts_with("Node.js v"));

    // The traceback of an exception that a function caught starts in that function.
    let is_python = log.rsplit_once("Traceback (most recent call last):\n").is_some_and(|(_, traceback)| {
        let outermost = traceback.lines().next().unwrap_or_default();
        (outermost.ends_with(", in <module>") || outermost.ends_with(", in _run_module_as_main"))
            && !PYTHON_STOPS.iter().any(|name| traceback.contains(name))
    });

    is_java || is_node || is_python
}

/// Returns whether an exit status is a failure even if a fault allows the node to exit or abort.
pub fn is_bug<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    Exit::of_status(status, log) == Exit::Bug
}

/// Returns whether an exit status, as the standard library prints it, is a failure even if the
/// node was asked to stop. `log` returns an excerpt of the log, and is called only if the status is ambiguous.
pub fn is_crash<'a>(status: &str, log: impl FnOnce() -> &'a str) -> bool {
    Exit::of_status(status, log) > Exit::Deliberate
}

#[cfg(test)]
mod tests {
    use super::is_crash;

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
}
