//! Prints results, errors and progress, according to `--quiet`, `--verbose` and `--json`.

use std::io::{ErrorKind, IsTerminal, Write};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Instant;

use hearsay_engine::RunReport;
use hearsay_engine::exit::{EXIT_USAGE, Outcome};
use hearsay_plan::subject::Secret;
use hearsay_report::{Layout, escape, verdict_line};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Prints clap's help or error. Colors are omitted if the message may quote an unsafe argument.
pub(crate) fn usage_error(error: &clap::Error) -> ExitCode {
    let is_unsafe = |argument: &str| argument.contains('\n') || escape::text(argument) != argument;
    if error.use_stderr() && std::env::args_os().any(|argument| is_unsafe(&argument.to_string_lossy())) {
        print_stderr(error.to_string().trim_end());
    } else {
        // If printing fails, there is no other channel to report that on.
        let _ = error.print();
    }
    if !error.use_stderr() {
        return ExitCode::SUCCESS;
    }
    print_json_error("bad-usage", error, EXIT_USAGE);
    ExitCode::from(EXIT_USAGE)
}

/// Set if writing a result failed. The command must then not exit successfully.
static RESULTS_LOST: AtomicBool = AtomicBool::new(false);

/// Whether writing a result to stdout has failed.
pub(crate) fn results_lost() -> bool {
    RESULTS_LOST.load(Ordering::Relaxed)
}

/// The amount of output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verbosity {
    Quiet,
    Normal,
    Verbose,
}

static VERBOSITY: OnceLock<Verbosity> = OnceLock::new();

pub(crate) fn set_verbosity(level: Verbosity) {
    let _ = VERBOSITY.set(level);
}

pub(crate) fn verbosity() -> Verbosity {
    VERBOSITY.get().copied().unwrap_or(Verbosity::Normal)
}

/// The flag that gives a child process the verbosity of this one.
pub(crate) fn verbosity_flag() -> Option<&'static str> {
    match verbosity() {
        Verbosity::Quiet => Some("--quiet"),
        Verbosity::Normal => None,
        Verbosity::Verbose => Some("--verbose"),
    }
}

/// Prints text that accompanies a result, unless `--quiet` or `--json` is given.
pub(crate) fn announce(text: &str) {
    if verbosity() != Verbosity::Quiet && !JSON.load(Ordering::Relaxed) {
        print(text);
    }
}

/// Prints a result whose last line is the verdict. With `--quiet`, prints only that line.
pub(crate) fn print_result(text: &str) {
    match verbosity() {
        Verbosity::Quiet => print(&format!("{}\n", text.trim_end().lines().last().unwrap_or_default())),
        Verbosity::Normal | Verbosity::Verbose => print(text),
    }
}

/// Like [`announce`], for prose that is wrapped to the width of the terminal.
pub(crate) fn announce_wrapped(text: &str) {
    announce(&Layout::terminal().wrap(text));
}

/// Prints a summary at the width of the terminal, or as one line with `--quiet`.
pub(crate) fn print_summary(text: &str) {
    match verbosity() {
        Verbosity::Quiet => print(&one_line(text)),
        Verbosity::Normal | Verbosity::Verbose => print(&Layout::terminal().wrap(text)),
    }
}

/// The last line of a summary, followed by the `evidence:` and `replay:` lines that precede it.
fn one_line(summary: &str) -> String {
    let mut lines = summary.trim_end().lines().rev();
    let last = lines.next().unwrap_or_default();
    let mut parts: Vec<&str> =
        lines.take_while(|line| line.starts_with("evidence: ") || line.starts_with("replay: ")).collect();
    parts.push(last);
    parts.reverse();
    parts.join("; ") + "\n"
}

/// Prints the report of a run whose heading was already announced. The default is an overview, unless `is_detailed`.
pub(crate) fn print_report(report: &RunReport, is_detailed: bool) {
    print(&match verbosity() {
        Verbosity::Quiet => verdict_line(report),
        Verbosity::Normal if !is_detailed => Layout::terminal().overview(report),
        level => Layout::terminal().details(report, level == Verbosity::Verbose),
    });
}

/// The time at which this process last printed anything.
static LAST_OUTPUT: Mutex<Option<Instant>> = Mutex::new(None);

/// Returns the time at which this process last printed anything.
pub(crate) fn last_output() -> Option<Instant> {
    *LAST_OUTPUT.lock().unwrap_or_else(PoisonError::into_inner)
}

fn note_output() {
    *LAST_OUTPUT.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
}

/// Prints to stdout, with control characters and workflow commands escaped.
pub(crate) fn print(text: &str) {
    print_verbatim(&escape::text(text));
}

/// Prints text that is already safe, such as an annotation. A closed pipe (`| head`) is not an
/// error.
pub(crate) fn print_verbatim(text: &str) {
    note_output();
    let mut out = std::io::stdout().lock();
    check_printed(out.write_all(text.as_bytes()).and_then(|()| out.flush()));
}

/// Returns whether a write to stdout succeeded, and reports any error other than a closed pipe.
pub(crate) fn check_printed(written: std::io::Result<()>) -> bool {
    let Err(error) = written else { return true };
    if error.kind() != ErrorKind::BrokenPipe {
        print_error(&format!("cannot write the results to standard output: {error}"));
        RESULTS_LOST.store(true, Ordering::Relaxed);
    }
    false
}

pub(crate) fn print_json<T: serde::Serialize>(value: &T) {
    let json = serde_json::to_string(value).expect("reports always serialize");
    print_verbatim(&(escape::json(&json) + "\n"));
}

/// Prints a line to stderr, with control characters and workflow commands escaped.
pub(crate) fn print_stderr(line: &str) {
    note_output();
    // If stderr is closed, there is no other channel to report that on.
    let _ = std::io::stderr().write_all((escape::text(line) + "\n").as_bytes());
}

/// Prints an error to stderr. The caller chooses the exit code.
pub(crate) fn print_error(error: &dyn std::fmt::Display) {
    print_stderr(&format!("error: {}", without_secrets(error)));
}

/// Prints a warning to stderr.
pub(crate) fn warn(warning: &dyn std::fmt::Display) {
    print_stderr(&format!("warning: {}", without_secrets(warning)));
}

/// Redacts a diagnostic, which may quote an option or a line of a campaign.
fn without_secrets(diagnostic: &dyn std::fmt::Display) -> String {
    Secret::redact_all(&diagnostic.to_string())
}

/// Whether `--json` was given.
static JSON: AtomicBool = AtomicBool::new(false);

pub(crate) fn set_json(json: bool) {
    JSON.store(json, Ordering::Relaxed);
}

/// The JSON object that `--json` prints if the command fails before it has a result.
#[derive(serde::Serialize)]
struct JsonError<'a> {
    outcome: &'a str,
    exit_code: u8,
    error: String,
}

fn print_json_error(outcome: &str, error: &dyn std::fmt::Display, exit_code: u8) {
    if JSON.load(Ordering::Relaxed) {
        print_json(&JsonError { outcome, exit_code, error: without_secrets(error) });
    }
}

/// Reports an error in the command line or in an input file, and returns exit code 64.
pub(crate) fn report_usage_error(error: &dyn std::fmt::Display) -> ExitCode {
    print_error(error);
    print_json_error("bad-usage", error, EXIT_USAGE);
    ExitCode::from(EXIT_USAGE)
}

/// Reports that the command has too little evidence for a result, and returns exit code 2.
pub(crate) fn report_unknown(error: &dyn std::fmt::Display) -> ExitCode {
    print_error(error);
    print_json_error("unknown", error, Outcome::Unknown.exit_code());
    ExitCode::from(Outcome::Unknown.exit_code())
}

/// Reports a failure of Hearsay itself, and returns exit code 70.
pub(crate) fn failed(error: &dyn std::fmt::Display) -> ExitCode {
    print_error(error);
    hearsay_batch::record_failure(error);
    let exit_code = Outcome::HarnessFailed.exit_code();
    print_json_error("harness-failed", error, exit_code);
    ExitCode::from(exit_code)
}

/// Returns the exit code of `outcome`, or at least 70 after printing the error if its results were
/// not saved.
pub(crate) fn exit_after(saved: Result<(), impl std::fmt::Display>, outcome: Outcome) -> ExitCode {
    match saved {
        Ok(()) => ExitCode::from(outcome.exit_code()),
        Err(error) => {
            print_error(&error);
            ExitCode::from(outcome.max(Outcome::HarnessFailed).exit_code())
        }
    }
}

/// Returns a progress bar on standard error, which is hidden unless that is a terminal.
pub(crate) fn progress_bar(count: Option<u64>) -> ProgressBar {
    let template = if count.is_some() { "{spinner} {pos} of {len} runs, {msg}" } else { "{spinner} {pos} runs, {msg}" };
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    ProgressBar::with_draw_target(count, progress_target()).with_style(style)
}

/// Progress is drawn on stderr if that is a terminal and `--quiet` is not given.
pub(crate) fn progress_target() -> ProgressDrawTarget {
    if std::io::stderr().is_terminal() && verbosity() != Verbosity::Quiet {
        ProgressDrawTarget::stderr()
    } else {
        ProgressDrawTarget::hidden()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quiet_summary_is_its_verdict_with_the_evidence_and_the_replay_command() {
        assert_eq!(one_line("2 runs\nevidence: a\nreplay: b\nverdict: c\n"), "verdict: c; evidence: a; replay: b\n");
        assert_eq!(one_line("replay: b\n2 runs\nverdict: c\n"), "verdict: c\n");
    }
}
