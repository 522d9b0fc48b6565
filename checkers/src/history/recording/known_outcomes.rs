//! What happened to requests that failed or were never answered, told afterwards, such as from a write-ahead log.
//!
//! ```text
//! # found in the log of n2
//! op 12 took effect
//! op 13 did not take effect
//! ```
//!
//! Operations have the numbers that explanations give them. One that took effect did so between its invocation and its end; one
//! that is open, before the history ended. What it returned stays unknown, so an open read that took effect says nothing, and
//! neither does a transaction that reads: those stay as they are.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use super::datum::Datum;
use super::interpretation::Reading;
use super::pairing::RecordedOperation;
use super::{Record, Recording};
use crate::history::event::{EventType, Outcome};
use crate::util::text::counted;

/// Functions whose result is not what they were asked for.
const ANSWERED: [&str; 12] =
    ["read", "r", "get", "scan", "dequeue", "drain", "poll", "pop", "peek", "take", "generate", "send"];

/// A line that can't be true of a recording, or that says nothing.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {problem}")]
pub struct KnownError {
    /// Line of the text, from 1.
    pub line: u32,
    /// What is wrong and what was expected, as a sentence without its end.
    pub problem: String,
}

/// What is known of operations: by the number of each whether it took effect, and the line that says so.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Known {
    operations: BTreeMap<u64, (bool, u32)>,
}

impl Known {
    /// Reads what is known: one operation a line, `#` begins a comment.
    ///
    /// ```
    /// use hearsay_checkers::record::Known;
    ///
    /// assert!(Known::parse("op 12 took effect  # see the log\nop 13 did not take effect\n").is_ok());
    /// assert_eq!(Known::parse("op 12 maybe").unwrap_err().line, 1);
    /// ```
    ///
    /// # Errors
    /// The first line that says nothing known, or the contrary of one before.
    pub fn parse(text: &str) -> Result<Known, KnownError> {
        let mut known = Known::default();
        for (line, words) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let words = words.split('#').next().unwrap_or_default().trim().trim_end_matches('.').to_lowercase();
            let words: Vec<&str> = words.split([' ', '\t', ':']).filter(|word| !word.is_empty()).collect();
            let (number, said) = match words.as_slice() {
                [] => continue,
                ["op", number, said @ ..] | [number, said @ ..] => (*number, said),
            };
            let took_effect = match said {
                ["took", "effect"] => Some(true),
                ["did", "not", "take", "effect"] | ["didn't", "take", "effect"] => Some(false),
                _ => None,
            };
            let (Ok(number), Some(took_effect)) = (number.parse::<u64>(), took_effect) else {
                let problem = format!(
                    "cannot parse `{}`\nhelp: write `op 12 took effect` or `op 12 did not take effect`",
                    words.join(" ")
                );
                return Err(KnownError { line, problem });
            };
            let (before, at) = *known.operations.entry(number).or_insert((took_effect, line));
            if before != took_effect {
                let problem =
                    format!("line {at} says the opposite about op {number}\nhelp: remove the line that is wrong");
                return Err(KnownError { line, problem });
            }
        }
        Ok(known)
    }
}

impl Recording {
    /// Takes what is known of its operations into account from now on; a note says so. Nothing that was known before counts any
    /// more.
    ///
    /// # Errors
    /// The first line of what is known that can't be true: there is no such operation, or it is acknowledged and said not to have
    /// taken effect. Then the recording is as it was.
    pub fn know(&mut self, known: &Known) -> Result<(), KnownError> {
        let before = std::mem::take(&mut self.reading.known);
        let positions = match self.positions(known) {
            Ok(positions) => positions,
            Err(error) => {
                self.reading.known = before;
                return Err(error);
            }
        };
        let took = positions.values().filter(|took_effect| **took_effect).count() as u64;
        let told = counted(positions.len() as u64, "operation");
        if !positions.is_empty() {
            self.notes.push(format!(
                "--known gives the outcome of {told} that failed or stayed indeterminate: {took} took effect, and {} did not.",
                positions.len() as u64 - took
            ));
        }
        self.reading.known = positions;
        Ok(())
    }

    /// Where the invocations are of the operations of which something new is known, and whether they took effect.
    fn positions(&self, known: &Known) -> Result<BTreeMap<u32, bool>, KnownError> {
        let operations = self.operations().map_err(|error| KnownError { line: 0, problem: error.to_string() })?;
        let by_index: BTreeMap<u64, &RecordedOperation<'_>> =
            operations.all.iter().map(|operation| (operation.index().0, operation)).collect();
        let invocations = (0..).zip(&self.records).filter(|(_, record)| record.kind == EventType::Invoke);
        let places: BTreeMap<u64, u32> = invocations.map(|(position, record)| (record.index, position)).collect();
        let mut positions = BTreeMap::new();
        let mut lines: Vec<_> = known.operations.iter().collect();
        lines.sort_by_cached_key(|(_, (_, line))| *line);
        for (number, &(took_effect, line)) in lines {
            let wrong = |problem| Err(KnownError { line, problem });
            let Some(operation) = by_index.get(number) else {
                let ends = |operation: &&&RecordedOperation<'_>| {
                    operation.completion.is_some_and(|completion| completion.index == *number)
                };
                return wrong(match by_index.values().find(ends) {
                    Some(operation) => {
                        format!(
                            "{number} is the completion of {}\nhelp: use the index of the invocation",
                            operation.index()
                        )
                    }
                    None => format!(
                        "the history has no op {number}\nhelp: use the number that explanations show, which is the `index` of an \
                         invocation"
                    ),
                });
            };
            if operation.is_ok() && !took_effect {
                let end = operation.completion.map_or(0, |completion| completion.line);
                return wrong(format!(
                    "op {number} took effect, because line {end} of the history acknowledges it\nhelp: remove this line"
                ));
            }
            if let Some(place) = places.get(number).filter(|_| !operation.is_ok()) {
                positions.insert(*place, took_effect);
            }
        }
        Ok(positions)
    }
}

/// Puts what is known into the operations, which stand in the order of their invocations. `codes`: numbers of clients in use.
pub(super) fn apply<'r>(all: &mut [RecordedOperation<'r>], records: &'r [Record], reading: &Reading, mut codes: u32) {
    let answered: BTreeSet<&str> = all
        .iter()
        .filter(|operation| {
            operation.result().is_some_and(|result| !result.is_nil() && result != operation.argument())
                && writes_only(operation.argument()).is_none()
        })
        .map(|operation| operation.f())
        .chain(ANSWERED)
        .collect();
    for operation in all.iter_mut().filter(|operation| operation.invocation.kind == EventType::Invoke) {
        let Some(took_effect) = reading.known.get(&operation.began) else { continue };
        let is_open = operation.outcome == Outcome::Info;
        if *took_effect {
            if !writes_only(operation.argument()).unwrap_or_else(|| !answered.contains(operation.f())) {
                // That it failed is wrong; what it returned is not known.
                (operation.outcome, operation.ended) = (Outcome::Info, None);
                continue;
            }
            operation.outcome = Outcome::Ok;
            operation.completion = Some(operation.invocation);
        } else {
            operation.outcome = Outcome::Fail;
        }
        if is_open {
            // Its process went on, so it is no part of that session any more.
            operation.ended = Some(records.len() as u32);
            codes += 1;
            operation.code = codes;
        }
    }
}

/// Whether a transaction has no reads; `None`: it is none.
fn writes_only(value: &Datum) -> Option<bool> {
    let function = |item: &Datum| match item.as_list() {
        Some([f, _, _]) => f.as_name().map(str::to_owned),
        _ => None,
    };
    let functions: Option<Vec<String>> =
        value.as_list().filter(|items| !items.is_empty())?.iter().map(function).collect();
    Some(functions?.iter().all(|f| matches!(f.as_str(), "append" | "w" | "write")))
}
