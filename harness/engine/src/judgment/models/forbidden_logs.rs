//! Checks the nodes' logs for forbidden lines.
//!
//! Log lines have no timestamps that Hearsay understands. The environment therefore passes each
//! node's output to a [`LogChecker`] during the run, together with the time at which it appeared.
//!
//! Invariant: **the verdict is `holds` only if every byte of every log was checked.**

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hearsay_checkers::{Judgement, Properties, Reason, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::InvalidLogPattern;
use hearsay_plan::subject::Secret;
use hearsay_plan::subject::SecretError;
use hearsay_plan::{FORBIDDEN_LOGS, LogMatcher, Plan};
use hearsay_support::counted;

use crate::judgment::Run;
use crate::record::escape_controls;
use crate::schedule::{all_nodes, spread};

/// A longer line is not checked, which bounds the memory for a log without line breaks.
const LINE_BYTES_MAX: usize = 16 << 20;
/// The maximum number of lines, and of reasons for an incomplete check, in an explanation.
const SHOWN_MAX: usize = 5;
/// The number of bytes of a long line that are shown before and after the start of the match.
const SHOWN_BYTES: (usize, usize) = (200, 400);
/// The names in a verdict's evidence of the times of the first and the last forbidden line. A line
/// before the workload has the time 0.
pub(crate) const MATCH_TIMES: [&str; 2] = ["first_match_ms", "last_match_ms"];
/// The end of those names, and of the names of some times in between.
pub(crate) const MATCH_SUFFIX: &str = "_match_ms";
const SAMPLED_TIMES_MAX: usize = 16;

const ESCAPE: char = '\x1b';

pub(super) const PROPERTIES: Properties =
    Properties { counts: &[("lines_checked", "forbidden-line")], ..super::OF_EVENTS };

/// The reason why the logs of a plan cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum LogCheckError {
    /// A secret of the subject, which the findings must hide, is not available.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// A pattern is invalid.
    #[error(transparent)]
    Pattern(#[from] InvalidLogPattern),
}

/// Checks the logs of a run as they are written. All times are relative to one arbitrary instant.
#[derive(Debug)]
pub struct LogChecker {
    logs: BTreeMap<NodeId, Log>,
    pub(crate) findings: Findings,
}

/// The position in one node's log.
#[derive(Debug)]
struct Log {
    matcher: LogMatcher,
    /// The number of the current line in the file, starting at 1.
    line_number: u64,
    line: Vec<u8>,
    /// The time at which the current line began. It is `None` between two lines.
    line_began: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct Findings {
    patterns: BTreeSet<String>,
    lines_checked: u64,
    lines_allowed: u64,
    /// The first match and the number of matches for each node and pattern.
    matches: BTreeMap<(NodeId, String), (ForbiddenLine, u64)>,
    /// The time of the last match in each second that has any.
    match_times: BTreeMap<u64, Duration>,
    /// The first reason why each node's log was not checked completely.
    gaps: BTreeMap<NodeId, String>,
}

#[derive(Debug)]
struct ForbiddenLine {
    time: Duration,
    number: u64,
    text: String,
}

impl LogChecker {
    /// Creates a checker for a plan. The nodes' output starts at line `first_line` of their logs.
    ///
    /// # Errors
    /// Returns an error if a pattern is invalid or a secret of the subject cannot be found.
    pub fn from_plan(plan: &Plan, first_line: u64) -> Result<LogChecker, LogCheckError> {
        plan.subject.as_ref().map(|subject| subject.filled_in()).transpose()?;
        let mut logs = BTreeMap::new();
        let mut findings = Findings::default();
        // Nodes with the same patterns have consecutive numbers, and share a compiled matcher.
        let mut previous = None;
        for node in all_nodes(plan).into_iter().chain(plan.subject.iter().flat_map(|subject| subject.job_nodes())) {
            let patterns = plan.log_patterns_of(node);
            if patterns.forbidden.is_empty() {
                continue;
            }
            let matcher = match previous {
                Some((same, matcher)) if same == patterns => matcher,
                _ => patterns.matcher()?,
            };
            findings.patterns.extend(patterns.forbidden.iter().cloned());
            previous = Some((patterns, matcher.clone()));
            logs.insert(node, Log { matcher, line_number: first_line, line: Vec::new(), line_began: None });
        }
        Ok(LogChecker { logs, findings })
    }

    /// Returns the nodes whose logs must be checked.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.logs.keys().copied().collect()
    }

    /// Checks the next bytes of a node's log, which appeared at `time`.
    pub fn feed(&mut self, node: NodeId, bytes: &[u8], time: Duration) {
        let Some(log) = self.logs.get_mut(&node) else { return };
        for piece in bytes.split_inclusive(|&byte| byte == b'\n') {
            log.line_began.get_or_insert(time);
            if log.line.len() <= LINE_BYTES_MAX {
                log.line.extend_from_slice(piece);
            }
            if piece.ends_with(b"\n") {
                self.findings.end_line(node, log);
            }
        }
    }

    /// Makes the next bytes of a node's log count as its first line, after the file was truncated.
    pub fn rewind(&mut self, node: NodeId) {
        let Some(log) = self.logs.get_mut(&node) else { return };
        self.findings.end_line(node, log);
        log.line_number = 1;
    }

    /// Returns the verdict. `load_began` is the start of the workload, if it started, and
    /// `shutdown_began` is the time at which the nodes were asked to stop at the end of the run.
    pub fn finish(mut self, load_began: Option<Duration>, shutdown_began: Duration) -> Verdict {
        for (&node, log) in self.logs.iter_mut() {
            self.findings.end_line(node, log);
        }
        let describe_time = |time: Duration| match load_began {
            Some(began) if time < began => format!("{:.1} s before the workload began", (began - time).as_secs_f64()),
            Some(began) => {
                let phase = if time >= shutdown_began { ", during the final shutdown" } else { "" };
                format!("at {:.1} s{phase}", (time - began).as_secs_f64())
            }
            None => format!("{:.1} s after the cluster was started", time.as_secs_f64()),
        };
        let mut verdict = self.findings.verdict(self.logs.len() as u64, describe_time);

        let first_match = self.findings.matches.values().map(|(first, _)| first.time).min();
        let times = Vec::from_iter(self.findings.match_times.into_values());
        let ends = MATCH_TIMES.map(str::to_owned).into_iter().zip([first_match, times.last().copied()]);
        let sample = spread(&times[..times.len().saturating_sub(1)], SAMPLED_TIMES_MAX).into_iter().enumerate();
        for (name, time) in ends.chain(sample.map(|(at, time)| (format!("sample_{at}{MATCH_SUFFIX}"), Some(time)))) {
            let time = time.and_then(|time| Some(time.saturating_sub(load_began?)));
            verdict.evidence.extend(time.map(|time| (name, time.as_millis() as f64)));
        }
        verdict
    }
}

impl Findings {
    /// Records that part of a node's log cannot be checked. `reason` follows "The log of n1".
    pub(crate) fn add_gap(&mut self, node: NodeId, reason: String) {
        self.gaps.entry(node).or_insert(reason);
    }

    /// Checks the current line of a log, if there is one, and moves to the next line.
    fn end_line(&mut self, node: NodeId, log: &mut Log) {
        let Some(time) = log.line_began.take() else { return };
        let number = log.line_number;
        if log.line.len() > LINE_BYTES_MAX {
            let reason = format!("has a line of more than {} MiB (line {number})", LINE_BYTES_MAX >> 20);
            self.add_gap(node, reason);
        } else {
            self.lines_checked += 1;
            let line = String::from_utf8_lossy(&log.line);
            let line = line.trim_end_matches(['\n', '\r']);
            // A pattern may describe the visible text or the escape sequences.
            let visible = line.contains(ESCAPE).then(|| visible_text(line));
            let forms = || [line].into_iter().chain(visible.as_deref());

            match forms().find_map(|line| Some((line, log.matcher.find_forbidden(line)?))) {
                None => {}
                Some(_) if forms().any(|line| log.matcher.allows(line)) => self.lines_allowed += 1,
                Some((line, (pattern, offset))) => {
                    self.match_times.insert(time.as_secs(), time);
                    let first = || ForbiddenLine { time, number, text: excerpt(line, offset, Secret::redact_all) };
                    self.matches.entry((node, pattern.to_owned())).or_insert_with(|| (first(), 0)).1 += 1;
                }
            }
        }
        log.line.clear();
        log.line_number += 1;
    }

    fn verdict(&self, logs: u64, describe_time: impl Fn(Duration) -> String) -> Verdict {
        let mut verdict = Verdict::new(FORBIDDEN_LOGS);
        let redact = Secret::redact_all;

        let mut matches: Vec<_> = self.matches.iter().collect();
        matches.sort_by_key(|((node, _), (first, _))| (first.time, *node, first.number));
        for (position, ((node, pattern), (first, count))) in matches.into_iter().enumerate() {
            let pattern = redact(pattern);
            if position < SHOWN_MAX {
                let more = if *count > 1 { format!(", the first of {count}") } else { String::new() };
                let place = format!("{} (logs/{node}.log:{}{more})", describe_time(first.time), first.number);
                let text = &first.text;
                verdict.explanation.push(format!("{node} logged a line that matches `{pattern}` {place}: {text}"));
            }

            verdict.found_named(&kind_of(&pattern), *count);
            verdict.violations += count;
        }

        let gaps = self.gaps.iter().take(SHOWN_MAX).map(|(node, reason)| format!("The log of {node} {reason}."));
        verdict.count("lines_checked", self.lines_checked);
        verdict.count("lines_allowed", self.lines_allowed);

        if verdict.violations > 0 {
            verdict.judgement = Judgement::Violated;
        } else if self.gaps.is_empty() {
            let patterns: Vec<String> = self.patterns.iter().map(|pattern| format!("`{}`", redact(pattern))).collect();
            let exceptions = match self.lines_allowed {
                0 => String::new(),
                lines => format!(", except {} that `allowed_logs` permits", counted(lines, "line")),
            };
            let checked = format!("{} of output from {}", counted(self.lines_checked, "line"), counted(logs, "node"));
            let sentence = format!("Checked {checked}. No line matches {}{exceptions}.", patterns.join(" or "));
            verdict = verdict.because(Judgement::Holds, sentence);
        } else {
            verdict = verdict
                .unknown(Reason::NotObserved, "No forbidden line was found, but some output could not be checked.");
        }
        verdict.explanation.extend(gaps);
        verdict
    }
}

pub(super) fn check(run: &Run<'_>) -> Option<Verdict> {
    run.record.outcome.log_verdict.clone().or_else(|| Some(unchecked()))
}

/// Returns the verdict of a run whose logs were not checked.
pub(crate) fn unchecked() -> Verdict {
    let reason = "The logs are checked only by a real run that has `forbidden_logs` and finishes.";
    Verdict::new(FORBIDDEN_LOGS).unknown(Reason::NotObserved, reason)
}

/// Returns the node and the line number of the first forbidden line that a verdict reports.
pub fn first_match_line(verdict: &Verdict) -> Option<(&str, u64)> {
    let (node, rest) = verdict.explanation.first()?.split_once(' ')?;
    let (_, rest) = rest.split_once(&format!(" (logs/{node}.log:"))?;
    Some((node, rest.split([',', ')']).next()?.parse().ok()?))
}

/// Returns the time of the first forbidden line in nanoseconds, or 0 if it preceded the workload.
pub fn first_match_time(verdict: &Verdict) -> Option<u64> {
    verdict.evidence.get(MATCH_TIMES[0]).map(|time_ms| (time_ms * 1e6) as u64)
}

/// Removes a terminal's escape sequences (ECMA-48), such as colors and hyperlinks, from a line.
pub fn visible_text(line: &str) -> String {
    let mut pieces = line.split(ESCAPE).peekable();
    let mut text = pieces.next().unwrap_or_default().to_owned();
    while let Some(piece) = pieces.next() {
        let sequence_and_rest = match piece.split_at_checked(1) {
            Some(("[", rest)) => rest.split_once(|letter| ('@'..='~').contains(&letter)),
            // A command ends with a bell, or at the next escape character. Without an end, it is text.
            Some(("]", rest)) => rest.split_once('\x07').or(pieces.peek().is_none().then_some(("", rest))),
            _ => piece.split_once(|letter| !(' '..='/').contains(&letter)),
        };
        text.extend(sequence_and_rest.map(|(_, rest)| rest));
    }

    // Some terminals also switch the character set when they reset a color.
    text.replace(['\x0e', '\x0f'], "")
}

/// Names the kind of a violation after its pattern, so that shrinking preserves the pattern.
fn kind_of(pattern: &str) -> String {
    // Escapes such as `\b` are not words.
    let unescaped = pattern.split('\\').enumerate().map(|(index, part)| part.get(index.min(1)..).unwrap_or(part));
    let words = unescaped.flat_map(|part| part.split(|c: char| !c.is_ascii_alphanumeric()));
    let words: Vec<&str> = ["logged"].into_iter().chain(words.filter(|word| !word.is_empty()).take(8)).collect();
    words.join("-").to_ascii_lowercase()
}

/// Returns the part of a line around `offset`, without secrets and without control characters.
fn excerpt(line: &str, offset: usize, redact: impl Fn(&str) -> String) -> String {
    // Redaction comes first, because cutting the line could split a secret.
    let offset = redact(&line[..offset]).len();
    let line = redact(line);
    let from = line.floor_char_boundary(offset.saturating_sub(SHOWN_BYTES.0));
    let to = line.floor_char_boundary(offset + SHOWN_BYTES.1);
    let before = if from > 0 { "[...] " } else { "" };
    let after = if to < line.len() { " [...]" } else { "" };
    format!("{before}{}{after}", escape_controls(&line[from..to]))
}

#[cfg(test)]
mod tests {
    use hearsay_plan::{campaign, make_plan};

    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);

    fn checker() -> LogChecker {
        let mut plan = make_plan(&campaign::load("quickstart").unwrap(), 1);
        plan.log_patterns.forbidden = vec!["^panic".to_owned(), r"\bFATAL\b".to_owned(), "lost$".to_owned()];
        plan.log_patterns.allowed = vec!["starting up".to_owned()];
        LogChecker::from_plan(&plan, 1).unwrap()
    }

    fn finish(checker: LogChecker) -> Verdict {
        checker.finish(Some(Duration::from_secs(2)), Duration::from_secs(9))
    }

    #[test]
    fn a_line_is_reported_with_its_node_number_and_time() {
        let mut checker = checker();
        checker.feed(N2, b"no panic\nFATAL: starting up\npan", Duration::from_secs(3));
        checker.feed(N1, b"\xff data lost\r\n", Duration::from_secs(1));
        checker.feed(N2, b"ic: \x1b[2J\npanic again\n", Duration::from_secs(4));
        checker.feed(N1, b"FATAL without a line break", Duration::from_secs(10));
        let verdict = finish(checker);
        assert_eq!((verdict.judgement, verdict.violations), (Judgement::Violated, 4));
        assert_eq!(
            verdict.explanation,
            [
                "n1 logged a line that matches `lost$` 1.0 s before the workload began (logs/n1.log:1): \u{fffd} data lost",
                "n2 logged a line that matches `^panic` at 1.0 s (logs/n2.log:3, the first of 2): panic: \\u{1b}[2J",
                "n1 logged a line that matches `\\bFATAL\\b` at 8.0 s, during the final shutdown (logs/n1.log:2): FATAL \
                 without a line break",
            ]
        );
        let kinds: Vec<&str> = verdict.kinds.iter().map(|found| found.kind.as_str()).collect();
        assert_eq!(kinds, ["logged-lost", "logged-panic", "logged-fatal"]);
    }

    #[test]
    fn patterns_match_the_visible_text_of_a_colored_line() {
        for (line, judgement) in [
            ("\x1b[1;31mFATAL\x1b[0m checksum", Judgement::Violated),
            ("\x1b[38:5:9mdata lost\x1b(B\x1b[m", Judgement::Violated),
            ("\x1b]8;;file:a\x1b\\\x1b]0;title\x07panic", Judgement::Violated),
            ("\x1b[31mdata\x1b[m\x0f lost", Judgement::Violated),
            ("FATAL: \x1b[2mstarting\x1b[0m up", Judgement::Holds),
            ("\x1b[32mINFO\x1b[0m \x1bé \x1b[", Judgement::Holds),
        ] {
            let mut checker = checker();
            checker.feed(N1, line.as_bytes(), Duration::ZERO);
            assert_eq!(finish(checker).judgement, judgement, "{line:?}");
        }
    }

    #[test]
    fn unchecked_output_is_unknown_unless_a_forbidden_line_is_found() {
        let with_endless_line = |rest: &[u8]| {
            let mut checker = checker();
            for _ in 0..20 {
                checker.feed(N1, &[b'x'; 1 << 20], Duration::ZERO);
            }
            assert!(checker.logs[&N1].line.len() <= LINE_BYTES_MAX + (1 << 20));
            checker.feed(N1, rest, Duration::ZERO);
            finish(checker)
        };
        assert_eq!(finish(checker()).judgement, Judgement::Holds);
        assert_eq!(with_endless_line(b"").reason(), Some(Reason::NotObserved));
        assert_eq!(with_endless_line(b"\npanic\n").judgement, Judgement::Violated);
        assert_eq!(unchecked().reason(), Some(Reason::NotObserved));
    }

    #[test]
    fn an_excerpt_shows_the_match_and_no_part_of_the_password() {
        let password: Secret = serde_json::from_str("\"QQQQQQQ\"").unwrap();
        let line = format!("{0}FATAL{0}", "éQQQQQQQ".repeat(500));
        let text = excerpt(&line, line.find("FATAL").unwrap(), |text| password.redact(text));
        assert!(text.contains("FATAL") && !text.contains('Q') && text.len() < 620, "{text}");
    }
}
