//! Rewrites explanations so that they use the process names and times of the input file.
//!
//! Models identify clients by number. Named processes, anonymous operations and processes that
//! continued after an indeterminate operation get numbers from [`SYNTHETIC_PROCESS_BASE`] up, which
//! must not appear in an explanation. Register models that run on positions print each position as
//! one millisecond. This module replaces it with the record's time, or with its line if the history
//! has no times. Unix times are shown relative to the first one.

use super::register_models::find_register_model;
use crate::checker::case::Case;
use crate::history::event::{History, OpIndex, Operation, ProcessId};
use crate::history::recording::clients::SYNTHETIC_PROCESS_BASE;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::{Clock, SESSION_PROCESS_BASE, TEXT_VALUE_DIGITS};
use crate::util::text::{self, UNIX_TIME_MIN};
use crate::verdict::Verdict;

/// The meaning of the times that a model printed.
#[derive(Clone, Copy, Debug)]
enum TimeMeaning {
    Nanoseconds,
    /// Positions in the recording.
    Positions,
    /// The times are meaningless. Use the time of the next operation that the sentence names.
    Removed,
    /// The times come from a history whose completions were delayed by a clock error.
    Widened,
}

/// Rewrites the process names and times in the explanations of one case.
pub(crate) struct Relabeler<'c> {
    case: &'c Case,
    /// The original history, before its times were widened or removed.
    history: &'c History,
    operations: Option<Vec<RecordedOperation<'c>>>,
    /// The meaning of the times in the explanations.
    times: TimeMeaning,
    /// The time to show as zero, in nanoseconds.
    start: u64,
}

/// Returns the time to show as zero: the first second if the times are Unix times, otherwise 0.
pub(crate) fn time_origin(case: &Case, history: &History) -> u64 {
    let first = case.recording.iter().flat_map(|recording| &recording.records).find_map(|record| record.time);
    if first.is_some_and(|first| first < UNIX_TIME_MIN) {
        return 0;
    }
    let recorded = case.recording.iter().flat_map(|recording| &recording.records).filter_map(|record| record.time);
    let registers = case.registers.iter().filter(|registers| registers.clock == Clock::Nanoseconds);
    let compact = registers.flat_map(|registers| &registers.ops).map(|op| op.invoked);
    let start = recorded.chain(history.operations.iter().map(|operation| operation.invoked)).chain(compact).min();
    start.filter(|start| *start >= UNIX_TIME_MIN).map_or(0, |start| start / 1_000_000_000 * 1_000_000_000)
}

impl<'c> Relabeler<'c> {
    /// Creates a relabeler for the verdicts of `checker` on this case.
    pub(crate) fn new(case: &'c Case, checker: &str) -> Relabeler<'c> {
        let recorded = case.recording.is_some() && case.history.operations.is_empty();
        let positions = case.registers.as_ref().map_or(recorded, |registers| registers.clock == Clock::Positions);
        let times = if positions && find_register_model(checker).is_some() {
            TimeMeaning::Positions
        } else {
            TimeMeaning::Nanoseconds
        };
        Relabeler { case, history: &case.history, operations: None, times, start: 0 }
    }

    /// Declares that the case was derived from `history` by delaying completions, and possibly by
    /// giving each operation its own process.
    pub(crate) fn with_widened_times(self, history: &'c History) -> Relabeler<'c> {
        let times = if history.operations.is_empty() { self.times } else { TimeMeaning::Widened };
        Relabeler { history, times, ..self }
    }

    /// Declares that the case was derived from `history` by removing its times.
    pub(crate) fn with_removed_times(self, history: &'c History) -> Relabeler<'c> {
        Relabeler { history, times: TimeMeaning::Removed, ..self }
    }

    /// Rewrites the explanation of a verdict.
    pub(crate) fn verdict(mut self, verdict: &mut Verdict) {
        let is_time = |letters: &[u8]| letters[0].is_ascii_digit() && letters[1..] == *b" s";
        let needs_rewrite =
            |sentence: &String| sentence.contains("rocess ") || sentence.as_bytes().windows(3).any(is_time);
        if verdict.explanation.iter().any(needs_rewrite) {
            self.start = time_origin(self.case, self.history);
            for sentence in &mut verdict.explanation {
                let named = self.names(sentence);
                *sentence = self.times(&named, &verdict.operations);
            }
        }
        // Values come last, because their text could look like a process or a time.
        if verdict.explanation.iter().any(|sentence| sentence.contains(TEXT_VALUE_DIGITS))
            && let Ok(registers) = self.case.registers()
        {
            for sentence in &mut verdict.explanation {
                *sentence = registers.restore_texts(sentence);
            }
        }
    }

    /// Returns the operations of the recording, which are paired on first use.
    fn operations(&mut self) -> &[RecordedOperation<'c>] {
        let case = self.case;
        self.operations.get_or_insert_with(|| {
            let operations = case.recording.as_ref().and_then(|recording| recording.operations().ok());
            operations.map(|operations| operations.all).unwrap_or_default()
        })
    }

    /// Returns the display name of a client.
    fn display_name(&mut self, mut process: ProcessId) -> String {
        if let Some(session) = process.0.checked_sub(SESSION_PROCESS_BASE)
            && let Ok(registers) = self.case.registers()
            && let Some(op) = registers.ops.iter().find(|op| u64::from(op.session) == session)
        {
            process = op.process;
        }
        let Some(code) = process.0.checked_sub(SYNTHETIC_PROCESS_BASE) else { return process.to_string() };
        if !self.history.operations.is_empty() {
            let operation = usize::try_from(code).ok().and_then(|code| self.history.operations.get(code));
            let needs_rewrite = matches!(self.times, TimeMeaning::Widened);
            return match operation {
                Some(operation) if needs_rewrite => operation.process.to_string(),
                _ => process.to_string(),
            };
        }
        let found = self.operations().iter().find(|operation| operation.client() == process);
        found.map_or_else(|| process.to_string(), |operation| operation.process().to_string())
    }

    /// Replaces the synthetic process numbers in a sentence with display names.
    pub(crate) fn names(&mut self, sentence: &str) -> String {
        let mut rewritten = String::new();
        let mut rest = sentence;
        while let Some(at) = rest.find("rocess ").filter(|at| *at > 0) {
            let digits = &rest[at + 7..];
            let end = digits.find(|character: char| !character.is_ascii_digit()).unwrap_or(digits.len());
            match digits[..end].parse() {
                Ok(number) if number >= SYNTHETIC_PROCESS_BASE && rest[..at].ends_with(['p', 'P']) => {
                    let name = self.display_name(ProcessId(number));
                    rewritten.push_str(&rest[..at - 1]);
                    // A name keeps its case, even at the start of a sentence.
                    let is_first = rest[..at].ends_with('P') && (name == "a client" || name.starts_with("process "));
                    rewritten.push_str(&if is_first { text::capitalized(&name) } else { name });
                }
                _ => rewritten.push_str(&rest[..at + 7 + end]),
            }
            rest = &digits[end..];
        }
        rewritten + rest
    }

    /// Rewrites every time in a sentence. `involved` has the operations that the verdict cites.
    fn times(&mut self, sentence: &str, involved: &[OpIndex]) -> String {
        if matches!(self.times, TimeMeaning::Nanoseconds) && self.start == 0 {
            return sentence.to_owned();
        }

        let tokens: Vec<&str> = sentence.split(' ').collect();
        let mut rewritten = String::with_capacity(sentence.len());
        let mut at = 0;
        while at < tokens.len() {
            // Match `12.301 s`, optionally followed by punctuation.
            let end = tokens.get(at + 1).and_then(|unit| unit.strip_prefix('s'));
            let end = end.filter(|end| end.chars().all(|character| matches!(character, ',' | '.' | ';' | ':' | ')')));
            let time = end.and_then(|_| parse_milliseconds(tokens[at]));
            let time = time.and_then(|milliseconds| self.replace_time(milliseconds, &tokens[at + 2..], involved));

            if at > 0 {
                rewritten.push(' ');
            }
            match (time, end) {
                (Some(time), Some(end)) => {
                    rewritten.push_str(&time);
                    rewritten.push_str(end);
                    at += 2;
                }
                _ => {
                    rewritten.push_str(tokens[at]);
                    at += 1;
                }
            }
        }
        rewritten
    }

    /// Returns the replacement for a time, or `None` to keep it. `rest` has the words that follow
    /// it.
    fn replace_time(&mut self, milliseconds: u64, rest: &[&str], involved: &[OpIndex]) -> Option<String> {
        let start = self.start;
        let format_relative = |time: u64| text::format_seconds(time.saturating_sub(start));
        match self.times {
            TimeMeaning::Nanoseconds => (start > 0).then(|| format_relative(milliseconds * 1_000_000)),
            TimeMeaning::Positions => Some(self.describe_position(milliseconds)),
            TimeMeaning::Widened => {
                let is_match = |time: u64| time / 1_000_000 == milliseconds;
                let later = self.case.history.operations.iter().zip(&self.history.operations);
                let mut later = later.filter(|(_, operation)| involved.contains(&operation.index));
                let ended = later.find(|(later, _)| later.completed.is_some_and(is_match) && !is_match(later.invoked));
                Some(format_relative(
                    ended.and_then(|(_, operation)| operation.completed).unwrap_or(milliseconds * 1_000_000),
                ))
            }
            TimeMeaning::Removed => {
                let at = rest.iter().position(|word| *word == "(op")?;
                let index = rest.get(at + 1)?.trim_end_matches(|character: char| !character.is_ascii_digit());
                let index = OpIndex(index.parse().ok()?);
                let has_index = |operation: &&Operation| operation.index == index;
                if let Some(operation) = self.history.operations.iter().find(has_index) {
                    return Some(format_relative(operation.completed.unwrap_or(operation.invoked)));
                }
                let operation = self.operations().iter().find(|operation| operation.index() == index)?;
                Some(format_event_time(operation, false, start))
            }
        }
    }

    /// Describes the start or end of an operation at this position.
    fn describe_position(&mut self, position: u64) -> String {
        let start = self.start;
        let is_match = |at: u32| u64::from(at) == position;
        let is_at_position =
            |operation: &&RecordedOperation<'_>| is_match(operation.began) || operation.ended.is_some_and(is_match);
        match self.operations().iter().find(is_at_position) {
            Some(operation) => format_event_time(operation, is_match(operation.began), start),
            None => format!("record {}", position + 1),
        }
    }
}

/// Formats the start or end time of an operation, or its line if it has no time.
fn format_event_time(operation: &RecordedOperation<'_>, begins: bool, start: u64) -> String {
    let (time, record) = match operation.completion {
        Some(completion) if !begins => (operation.ended_at().or(completion.time), completion),
        _ => (operation.invoked_at(), operation.invocation),
    };
    match time {
        Some(time) => text::format_seconds(time.saturating_sub(start)),
        None if record.line > 0 => format!("line {}", record.line),
        None => format!("record {}", record.index + 1),
    }
}

/// Parses seconds such as `12.301` into milliseconds.
fn parse_milliseconds(text: &str) -> Option<u64> {
    let (seconds, decimals) = text.split_once('.').filter(|(_, decimals)| decimals.len() == 3)?;
    seconds.parse::<u64>().ok()?.checked_mul(1_000)?.checked_add(decimals.parse().ok()?)
}
