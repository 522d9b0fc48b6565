//! The last word on sentences: names in place of numbers that only the checkers know, and times that a reader can find.
//!
//! Models know a client by a number. Those whose process has a name or none, and those that went on after an indeterminate
//! operation, have numbers from [`SYNTHETIC_PROCESS_BASE`] on, which no explanation may show. Models of registers that were given positions
//! for times tell one position as a thousandth of a second: here that becomes the time of the record, or its line where the
//! history has no times. Unix times are told from the first one on.

use super::register_models::find_register_model;
use crate::checker::case::Case;
use crate::history::event::{History, OpIndex, Operation, ProcessId};
use crate::history::recording::clients::SYNTHETIC_PROCESS_BASE;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::registers::{Clock, SESSION_PROCESS_BASE, TEXT_VALUE_DIGITS};
use crate::util::text::{self, UNIX_TIME_MIN};
use crate::verdict::Verdict;

/// What the times in sentences are.
#[derive(Clone, Copy, Debug)]
enum Times {
    Nanoseconds,
    /// Positions in the recording.
    Positions,
    /// Nothing: the operation that is named next has one.
    Nothing,
    /// Those of a history whose ends are later than they were.
    Later,
}

/// Where names and times come from.
pub(crate) struct Relabeler<'c> {
    case: &'c Case,
    /// The history of this program as it was recorded.
    history: &'c History,
    operations: Option<Vec<RecordedOperation<'c>>>,
    times: Times,
    start: u64,
}

/// Unix times count from their first second here; others from where they do.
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
    /// For the verdicts of a checker on this case.
    pub(crate) fn new(case: &'c Case, checker: &str) -> Relabeler<'c> {
        let recorded = case.recording.is_some() && case.history.operations.is_empty();
        let positions = case.registers.as_ref().map_or(recorded, |registers| registers.clock == Clock::Positions);
        let times =
            if positions && find_register_model(checker).is_some() { Times::Positions } else { Times::Nanoseconds };
        Relabeler { case, history: &case.history, operations: None, times, start: 0 }
    }

    /// The case was made of this history, whose operations have other ends, and perhaps a process each.
    pub(crate) fn with_widened_times(self, history: &'c History) -> Relabeler<'c> {
        let times = if history.operations.is_empty() { self.times } else { Times::Later };
        Relabeler { history, times, ..self }
    }

    /// The case has no times any more; the history that it was made of has.
    pub(crate) fn with_removed_times(self, history: &'c History) -> Relabeler<'c> {
        Relabeler { history, times: Times::Nothing, ..self }
    }

    /// Tells a verdict anew.
    pub(crate) fn verdict(mut self, verdict: &mut Verdict) {
        let is_time = |letters: &[u8]| letters[0].is_ascii_digit() && letters[1..] == *b" s";
        let is_coded = |sentence: &String| sentence.contains("rocess ") || sentence.as_bytes().windows(3).any(is_time);
        if verdict.explanation.iter().any(is_coded) {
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
            verdict.explanation.iter_mut().for_each(|sentence| *sentence = registers.restore_texts(sentence));
        }
    }

    fn operations(&mut self) -> &[RecordedOperation<'c>] {
        let case = self.case;
        self.operations.get_or_insert_with(|| {
            let operations = case.recording.as_ref().and_then(|recording| recording.operations().ok());
            operations.map(|operations| operations.all).unwrap_or_default()
        })
    }

    /// What a reader calls the client of that number.
    fn name(&mut self, mut process: ProcessId) -> String {
        if let Some(session) = process.0.checked_sub(SESSION_PROCESS_BASE)
            && let Ok(registers) = self.case.registers()
            && let Some(op) = registers.ops.iter().find(|op| u64::from(op.session) == session)
        {
            process = op.process;
        }
        let Some(code) = process.0.checked_sub(SYNTHETIC_PROCESS_BASE) else { return process.to_string() };
        if !self.history.operations.is_empty() {
            let operation = usize::try_from(code).ok().and_then(|code| self.history.operations.get(code));
            let is_coded = matches!(self.times, Times::Later);
            return operation.filter(|_| is_coded).map_or(process, |operation| operation.process).to_string();
        }
        let found = self.operations().iter().find(|operation| operation.client() == process);
        found.map_or_else(|| process.to_string(), |operation| operation.process().to_string())
    }

    /// A sentence with the names of clients.
    pub(crate) fn names(&mut self, sentence: &str) -> String {
        let mut told = String::new();
        let mut rest = sentence;
        while let Some(at) = rest.find("rocess ").filter(|at| *at > 0) {
            let digits = &rest[at + 7..];
            let end = digits.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(digits.len());
            match digits[..end].parse() {
                Ok(number) if number >= SYNTHETIC_PROCESS_BASE && rest[..at].ends_with(['p', 'P']) => {
                    let name = self.name(ProcessId(number));
                    told.push_str(&rest[..at - 1]);
                    // A name stays as it is written, at the beginning of a sentence too.
                    let is_first = rest[..at].ends_with('P') && (name == "a client" || name.starts_with("process "));
                    told.push_str(&if is_first { text::capitalized(&name) } else { name });
                }
                _ => told.push_str(&rest[..at + 7 + end]),
            }
            rest = &digits[end..];
        }
        told + rest
    }

    fn times(&mut self, sentence: &str, named: &[OpIndex]) -> String {
        if matches!(self.times, Times::Nanoseconds) && self.start == 0 {
            return sentence.to_owned();
        }
        let words: Vec<&str> = sentence.split(' ').collect();
        let mut told = String::with_capacity(sentence.len());
        let mut at = 0;
        while at < words.len() {
            // `12.301 s`, perhaps with the end of a clause.
            let end = words.get(at + 1).and_then(|unit| unit.strip_prefix('s'));
            let end = end.filter(|end| end.chars().all(|letter| matches!(letter, ',' | '.' | ';' | ':' | ')')));
            let time = end.and_then(|_| milliseconds(words[at]));
            let time = time.and_then(|milliseconds| self.time(milliseconds, &words[at + 2..], named));
            if at > 0 {
                told.push(' ');
            }
            match (time, end) {
                (Some(time), Some(end)) => {
                    told.push_str(&time);
                    told.push_str(end);
                    at += 2;
                }
                _ => {
                    told.push_str(words[at]);
                    at += 1;
                }
            }
        }
        told
    }

    /// A time as a reader finds it; `None`: as it is. `rest`: the words after it.
    fn time(&mut self, milliseconds: u64, rest: &[&str], named: &[OpIndex]) -> Option<String> {
        let start = self.start;
        let since = |time: u64| text::format_seconds(time.saturating_sub(start));
        match self.times {
            Times::Nanoseconds => (start > 0).then(|| since(milliseconds * 1_000_000)),
            Times::Positions => Some(self.position(milliseconds)),
            Times::Later => {
                let is_it = |time: u64| time / 1_000_000 == milliseconds;
                let later = self.case.history.operations.iter().zip(&self.history.operations);
                let mut later = later.filter(|(_, operation)| named.contains(&operation.index));
                let ended = later.find(|(later, _)| later.completed.is_some_and(is_it) && !is_it(later.invoked));
                Some(since(ended.and_then(|(_, operation)| operation.completed).unwrap_or(milliseconds * 1_000_000)))
            }
            Times::Nothing => {
                let at = rest.iter().position(|word| *word == "(op")?;
                let index = rest.get(at + 1)?.trim_end_matches(|letter: char| !letter.is_ascii_digit());
                let index = OpIndex(index.parse().ok()?);
                let of_history = |operation: &&Operation| operation.index == index;
                if let Some(operation) = self.history.operations.iter().find(of_history) {
                    return Some(since(operation.completed.unwrap_or(operation.invoked)));
                }
                let operation = self.operations().iter().find(|operation| operation.index() == index)?;
                Some(place(operation, false, start))
            }
        }
    }

    /// When something began or ended at that position.
    fn position(&mut self, position: u64) -> String {
        let start = self.start;
        let is_it = |at: u32| u64::from(at) == position;
        let is_there =
            |operation: &&RecordedOperation<'_>| is_it(operation.began) || operation.ended.is_some_and(is_it);
        match self.operations().iter().find(is_there) {
            Some(operation) => place(operation, is_it(operation.began), start),
            None => format!("record {}", position + 1),
        }
    }
}

/// The time of the beginning or the end of an operation, or its line where there is none.
fn place(operation: &RecordedOperation<'_>, begins: bool, start: u64) -> String {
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

/// The thousandths of `12.301`.
fn milliseconds(text: &str) -> Option<u64> {
    let (seconds, decimals) = text.split_once('.').filter(|(_, decimals)| decimals.len() == 3)?;
    seconds.parse::<u64>().ok()?.checked_mul(1_000)?.checked_add(decimals.parse().ok()?)
}
