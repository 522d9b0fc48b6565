//! Finds the lines of a log that explain why its process exited.
//!
//! The cause of a crash is often far from the end of the log, because runtimes print stack traces
//! after it. The lines are therefore ranked by keywords. No verdict depends on that ranking.

use std::collections::BTreeSet;

use super::markers::{CRASH_MARKERS, FATAL_WORDS, PYTHON_TRACEBACK};

/// The number of final lines that are searched, which bounds the memory for very short lines.
const SEARCHED_LINES: usize = 2_000_000;
/// A log with at most this many lines is shown in full.
const SHORT_LOG_LINES: usize = 20;
/// The number of final lines in an excerpt.
const LAST_LINES: usize = 6;
/// The number of lines that are shown after a message, which may continue on them.
const FOLLOWING_LINES: usize = 3;
/// The number of different messages that are shown for each rank.
const MESSAGES_PER_RANK: usize = 2;
/// The maximum distance by which an ordinary error can precede the last crash message and be shown.
const NEARBY_LINES: usize = 20;
const LINE_CHARACTERS_MAX: usize = 600;

const ERROR_WORDS: &[&str] = &["error", "err", "exception", "failed", "failure", "cannot", "can't", "unable"];
/// The words that mark the cause of an exit, most specific first. Files of known findings name the
/// line that they select.
const CAUSE_WORDS: [&str; 6] = ["panic", "fatal", "assert", "exception", "error", "fail"];
const HARMLESS_LEVELS: [&str; 3] = ["WARN", "INFO", "DEBUG"];

/// How likely a line is to explain a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rank {
    Error,
    /// A fatal log message, or the line that introduces a stack trace.
    Fatal,
    Crash,
}

/// The output of a process that has exited.
#[derive(Debug)]
pub struct CrashLog<'a> {
    lines: Vec<&'a str>,
    /// The indexes of the best-ranked lines with their context, and of the last lines.
    relevant: BTreeSet<usize>,
}

impl<'a> CrashLog<'a> {
    /// Ranks the lines of `log`.
    pub fn new(log: &'a str) -> CrashLog<'a> {
        let mut lines: Vec<&str> =
            log.lines().rev().filter(|line| !line.trim().is_empty()).take(SEARCHED_LINES).collect();
        lines.reverse();

        let last_lines = if lines.len() <= SHORT_LOG_LINES { lines.len() } else { LAST_LINES };
        let mut relevant: BTreeSet<usize> = (lines.len() - last_lines..lines.len()).collect();
        for index in causes(&lines) {
            relevant.extend(index.saturating_sub(1)..lines.len().min(index + 1 + FOLLOWING_LINES));
            if lines[index].contains(PYTHON_TRACEBACK) {
                // Python prints the exception after the frames.
                let exception = (index + 1..lines.len()).find(|&later| !is_indented(lines[later]));
                relevant.extend(exception.into_iter().flat_map(|exception| exception.saturating_sub(2)..=exception));
            }
        }

        let single_gaps = relevant.iter().filter(|&index| relevant.contains(&(index + 2))).map(|index| index + 1);
        let single_gaps: Vec<usize> = single_gaps.chain(relevant.contains(&1).then_some(0)).collect();
        relevant.extend(single_gaps);
        CrashLog { lines, relevant }
    }

    /// Returns the relevant lines for a report.
    pub fn excerpt(&self) -> String {
        let mut text = Vec::new();
        let mut next = 0;
        for &index in &self.relevant {
            text.extend((index > next).then(|| format!("[{} lines omitted]", index - next)));
            text.push(shorten(self.lines[index]));
            next = index + 1;
        }
        text.join("\n")
    }

    /// Returns `count` consecutive lines that include the cause, or else the last lines.
    pub fn around_cause(&self, count: usize) -> &[&'a str] {
        let latest = self.lines.len().saturating_sub(count);
        let first = self.cause_index().map_or(latest, |index| index.saturating_sub(count / 2).min(latest));
        &self.lines[first..self.lines.len().min(first + count)]
    }

    /// Returns the one line that best explains the exit.
    pub(super) fn cause(&self) -> Option<String> {
        self.cause_index().map(|index| shorten(self.lines[index]))
    }

    fn cause_index(&self) -> Option<usize> {
        let line = |index: usize| shorten(self.lines[index]);
        let has = |index: usize, words: &[&str]| words.iter().any(|word| line(index).to_lowercase().contains(word));
        let is_warning = |index: usize| {
            self.relevant.contains(&index) && HARMLESS_LEVELS.iter().any(|level| line(index).contains(level))
        };
        // Java prints the exception of a warning on the next line.
        let is_harmless = |index| {
            is_warning(index) || (index > 0 && is_warning(index - 1) && !has(index, &["panic", "fatal", "error"]))
        };

        let candidates =
            || self.relevant.iter().copied().filter(|&index| !is_indented(self.lines[index]) && !is_harmless(index));
        CAUSE_WORDS.iter().find_map(|word| candidates().rfind(|&index| has(index, &[word])))
    }

    /// Returns the last message if it is an error or has a stack trace.
    pub(super) fn final_error(&self) -> Option<&'a str> {
        let index = self.lines.iter().rposition(|line| !is_indented(line))?;
        let previous = self.lines[..index].iter().rfind(|line| !is_indented(line));
        let ends_traceback = previous.is_some_and(|line| line.contains(PYTHON_TRACEBACK));
        let line = self.lines[index];
        let is_error = ends_traceback || rank(line, self.lines.get(index + 1)).is_some();
        (is_error && !HARMLESS_LEVELS.iter().any(|level| line.contains(level))).then_some(line)
    }
}

/// Returns the indexes of the lines that most likely explain a crash.
fn causes(lines: &[&str]) -> Vec<usize> {
    // The stack trace of a warning does not make it fatal.
    let next = |index: usize| if index > 0 && lines[index - 1].contains("WARN") { None } else { lines.get(index + 1) };
    let ranks: Vec<Option<Rank>> = (0..lines.len()).map(|index| rank(lines[index], next(index))).collect();
    let ranks = &ranks;
    let with_rank = |rank| (0..lines.len()).filter(move |&index| ranks[index] == Some(rank));
    let latest = |rank| {
        // Repetitions of a message differ only in numbers, such as the time.
        let mut seen = BTreeSet::new();
        let is_new = move |&index: &usize| seen.insert(lines[index].replace(|c: char| c.is_ascii_digit(), ""));
        with_rank(rank).rev().filter(is_new).take(MESSAGES_PER_RANK)
    };
    // One panic often causes others, so the first crash message matters too.
    let mut causes: Vec<usize> = with_rank(Rank::Crash).take(1).collect();
    causes.extend(latest(Rank::Crash).chain(latest(Rank::Fatal)));
    let earliest_error = causes.iter().max().map_or(0, |last| last.saturating_sub(NEARBY_LINES));
    causes.extend(latest(Rank::Error).filter(|&index| index >= earliest_error));
    causes
}

fn rank(line: &str, next: Option<&&str>) -> Option<Rank> {
    if is_stack_frame(line) {
        return None;
    }
    if CRASH_MARKERS.iter().any(|marker| line.contains(marker)) {
        return Some(Rank::Crash);
    }
    let has_any = |keywords: &[&str]| {
        let mut words = line.split(|c: char| !c.is_alphanumeric() && !"_'".contains(c));
        words.any(|word| keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword)))
    };
    // glog and etcd abbreviate the level, as in `F0102 15:04:05` and `15:04:05 C | message`.
    let is_glog_fatal = line.strip_prefix('F').and_then(|rest| rest.get(..4)?.parse::<u16>().ok()).is_some();
    let has_fatal_level = is_glog_fatal || line.contains(" C | ") || line.contains(r#""s":"F""#);
    let introduces_trace = next.is_some_and(|next| is_indented(next) && next.trim_start().starts_with("at "));
    if has_fatal_level || introduces_trace || has_any(FATAL_WORDS) {
        return Some(Rank::Fatal);
    }
    has_any(ERROR_WORDS).then_some(Rank::Error)
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Returns true for the lines of a stack trace, whose function names may contain any keyword.
fn is_stack_frame(line: &str) -> bool {
    let trimmed = line.trim_start();
    let is_numbered = trimmed.split_once(": ").is_some_and(|(number, _)| number.parse::<u32>().is_ok());
    let starts_like_frame = ["at ", "File \"", "/", "#", "@"].iter().any(|prefix| trimmed.starts_with(prefix));
    // Go prints calls such as `main.(*Log).Fatal(0x1, 0x2)` without indentation.
    let is_go_call =
        line.ends_with(')') && line.split_once('(').is_some_and(|(name, _)| !name.contains([' ', '\t', ':']));
    (is_indented(line) && (is_numbered || starts_like_frame)) || is_go_call || line.starts_with("goroutine ")
}

pub(super) fn shorten(line: &str) -> String {
    crate::record::truncated(line, LINE_CHARACTERS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpt(log: &str) -> String {
        CrashLog::new(log).excerpt()
    }

    /// Crash output as (text before the stack trace, one frame, text after it, expected lines).
    const CRASHES: &[(&str, &str, &str, &[&str])] = &[
        (
            "thread 'main' panicked at src/wal.rs:9:5:\nentry 4 is missing\nstack backtrace:",
            "  12: core::panic::unwind_safe::call\n             at /rustc/library/std/src/panic.rs:1:2",
            "note: Some details are omitted",
            &["src/wal.rs:9:5", "entry 4 is missing"],
        ),
        (
            "panic: tocommit(9) is out of range",
            "goroutine 7 [select]:\nlog.(*Logger).Panic(0x1, 0x2)\n\t/usr/lib/go/src/runtime/panic.go:884 +0x213",
            "",
            &["tocommit(9) is out of range"],
        ),
        ("fatal error: concurrent map writes", "main.run()\n\t/src/main.go:8", "", &["concurrent map writes"]),
        (
            "12:00:01 ERROR Unable to load database\njava.io.IOException: No snapshot found",
            "\tat org.example.Error.fatal(Log.java:1)",
            "Caused by: java.io.EOFException: short read\n\tat a.b(C.java:1)\n\tat a\n\tat a\n\tat a\n\tat a\n\tat a\n\tat a",
            &["Unable to load database", "No snapshot found", "short read"],
        ),
        (
            "Traceback (most recent call last):",
            "  File \"server.py\", line 3, in load\n    load()",
            "KeyError: 'term'\nclosing\nclosing\nclosing\nclosing\nclosing\nclosing\nclosing",
            &["KeyError: 'term'"],
        ),
        (
            "terminate called after throwing an instance of 'std::runtime_error'\n  what():  bad checksum",
            "./server(+0x1234)[0x55d0]",
            "",
            &["bad checksum"],
        ),
        ("server: wal.c:7: replay: Assertion `length > 0' failed.", "#1 0x55d0 in main", "", &["length > 0"]),
        ("F0102 15:04:05.1 7 tablet.cc:9] term went back", "    @ 0x55d0 Run()", "", &["term went back"]),
        ("Kernel pid terminated (application_controller) ({bad_return,db})", "  {db,start,2}", "", &["bad_return"]),
        (
            "12:00:01 [7] PANIC:  could not locate a valid checkpoint record",
            "12:00:02 [8] FATAL:  the database system is starting up",
            "12:00:03 [1] LOG:  database system is shut down",
            &["valid checkpoint record"],
        ),
        (
            "=== REDIS BUG REPORT START ===\n7:M # === ASSERTION FAILED ===\n7:M # ==> db.c:9 'de != NULL' is not true",
            "redis-server(aeMain+0x1d)[0x55d0]\nerrorstat_ERR:count=1",
            "=== REDIS BUG REPORT END ===",
            &["'de != NULL' is not true"],
        ),
        (
            "ERROR exiting\njava.io.EOFException\n\tat a",
            "WARN closing\njava.io.IOException\n\tat b\nWARN closing\njava.lang.NullPointerException\n\tat c",
            "",
            &["EOFException"],
        ),
        ("cannot open the manifest", "closing a file", "", &["cannot open the manifest"]),
    ];

    #[test]
    fn the_cause_is_found_before_thousands_of_other_lines() {
        for (message, frame, end, expected) in CRASHES {
            let noise: String = (0..200).map(|number| format!("request {number} failed\nserving\n")).collect();
            let log = format!("{noise}{message}\n{}{end}\n", format!("{frame}\n").repeat(2_000));
            let excerpt = excerpt(&log);
            assert!(expected.iter().all(|text| excerpt.contains(text)), "{expected:?} is missing in:\n{excerpt}");
            assert!(excerpt.lines().count() <= 40, "{excerpt}");
            assert_eq!(excerpt.lines().last(), log.trim_end().lines().last());
        }
    }

    #[test]
    fn short_logs_are_shown_in_full_and_long_lines_are_cut() {
        assert_eq!(excerpt(""), "");
        assert_eq!(excerpt("one\ntwo\n"), "one\ntwo");
        assert_eq!(excerpt(&"é".repeat(5_000)), format!("{} [...]", "é".repeat(LINE_CHARACTERS_MAX)));
    }
}
