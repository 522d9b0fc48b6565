//! Applies outcomes of failed or indeterminate operations that were determined afterwards, for
//! example from a write-ahead log.
//!
//! ```text
//! # found in the log of n2
//! op 12 took effect
//! op 13 did not take effect
//! ```
//!
//! The numbers are the ones that explanations show. An operation that took effect did so between
//! its invocation and its completion, or before the end of the history if it is indeterminate. Its
//! result stays unknown, so reads and transactions that read remain indeterminate.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;

use super::datum::Datum;
use super::interpretation::Reading;
use super::pairing::RecordedOperation;
use super::{Record, Recording};
use crate::event::{EventType, Outcome};
use crate::util::text::counted;

/// Functions whose result differs from their argument.
const FUNCTIONS_WITH_RESULTS: [&str; 12] =
    ["read", "r", "get", "scan", "dequeue", "drain", "poll", "pop", "peek", "take", "generate", "send"];

/// A line of known outcomes that is invalid or contradicts the recording.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {problem}")]
pub struct KnownError {
    /// The line number, starting at 1.
    pub line: u32,
    /// The problem and what was expected, as a sentence without a final period.
    pub problem: String,
}

/// The outcomes of operations that were determined after the history was recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Known {
    /// For each operation number: whether it took effect, and the line that states it.
    operations: BTreeMap<u64, (bool, u32)>,
}

impl Known {
    /// Parses known outcomes, one operation per line. `#` starts a comment.
    ///
    /// ```
    /// use hearsay_history::recording::Known;
    ///
    /// assert!(Known::parse("op 12 took effect  # see the log\nop 13 did not take effect\n").is_ok());
    /// assert_eq!(Known::parse("op 12 maybe").unwrap_err().line, 1);
    /// ```
    ///
    /// # Errors
    /// Returns an error for the first line that is invalid or contradicts an earlier line.
    pub fn parse(text: &str) -> Result<Known, KnownError> {
        let mut known = Known::default();
        for (line, tokens) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let tokens = tokens.split('#').next().unwrap_or_default().trim().trim_end_matches('.').to_lowercase();
            let tokens: Vec<&str> = tokens.split([' ', '\t', ':']).filter(|word| !word.is_empty()).collect();
            let (number, statement) = match tokens.as_slice() {
                [] => continue,
                ["op", number, statement @ ..] | [number, statement @ ..] => (*number, statement),
            };

            let took_effect = match statement {
                ["took", "effect"] => Some(true),
                ["did", "not", "take", "effect"] | ["didn't", "take", "effect"] => Some(false),
                _ => None,
            };
            let (Ok(number), Some(took_effect)) = (number.parse::<u64>(), took_effect) else {
                let problem = format!(
                    "cannot parse `{}`\nhelp: write `op 12 took effect` or `op 12 did not take effect`",
                    tokens.join(" ")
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
    /// Applies known outcomes to the recording and adds a note. They replace any earlier ones.
    ///
    /// # Errors
    /// Returns an error for the first line that names a nonexistent operation, or states that an
    /// acknowledged operation did not take effect. The recording is then unchanged.
    pub fn know(&mut self, known: &Known) -> Result<(), KnownError> {
        let before = std::mem::take(&mut self.reading.known);
        let positions = match self.positions(known) {
            Ok(positions) => positions,
            Err(error) => {
                self.reading.known = before;
                return Err(error);
            }
        };
        let effective_count = positions.values().filter(|took_effect| **took_effect).count() as u64;
        let description = counted(positions.len() as u64, "operation");
        if !positions.is_empty() {
            self.notes.push(format!(
                "--known gives the outcome of {description} that failed or stayed indeterminate: {effective_count} took effect, and {} did not.",
                positions.len() as u64 - effective_count
            ));
        }
        self.reading.known = positions;
        Ok(())
    }

    /// Maps the invocation position of each operation with a newly known outcome to whether it took
    /// effect.
    fn positions(&self, known: &Known) -> Result<BTreeMap<u32, bool>, KnownError> {
        let operations = self.operations().map_err(|error| KnownError { line: 0, problem: error.to_string() })?;
        let by_index: BTreeMap<u64, &RecordedOperation<'_>> =
            operations.all.iter().map(|operation| (operation.index().0, operation)).collect();
        let invocations = (0..).zip(&self.records).filter(|(_, record)| record.kind == EventType::Invoke);
        let positions_by_index: BTreeMap<u64, u32> =
            invocations.map(|(position, record)| (record.index, position)).collect();

        let mut positions = BTreeMap::new();
        let mut lines: Vec<_> = known.operations.iter().collect();
        lines.sort_by_key(|(_, (_, line))| *line);
        for (number, &(took_effect, line)) in lines {
            let reject = |problem| Err(KnownError { line, problem });
            let Some(operation) = by_index.get(number) else {
                let ends = |operation: &&&RecordedOperation<'_>| {
                    operation.completion.is_some_and(|completion| completion.index == *number)
                };
                return reject(match by_index.values().find(ends) {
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
                return reject(format!(
                    "op {number} took effect, because line {end} of the history acknowledges it\nhelp: remove this line"
                ));
            }
            if !operation.is_ok()
                && let Some(invocation_position) = positions_by_index.get(number)
            {
                positions.insert(*invocation_position, took_effect);
            }
        }
        Ok(positions)
    }
}

/// Applies the known outcomes to the operations, which must be in invocation order.
///
/// `codes` is the number of synthetic client numbers in use. An indeterminate operation that gets a
/// definite outcome is moved to a new synthetic client.
pub(super) fn apply<'r>(all: &mut [RecordedOperation<'r>], records: &'r [Record], reading: &Reading, mut codes: u32) {
    // The functions that return information: those that are known to, and those that returned
    // something other than their argument in this history.
    let have_results: BTreeSet<&str> = all
        .iter()
        .filter(|operation| {
            operation.result().is_some_and(|result| !result.is_nil() && result != operation.argument())
                && writes_only(operation.argument()).is_none()
        })
        .map(|operation| operation.f())
        .chain(FUNCTIONS_WITH_RESULTS)
        .collect();

    for operation in all.iter_mut().filter(|operation| operation.invocation.kind == EventType::Invoke) {
        let Some(took_effect) = reading.known.get(&operation.began) else { continue };
        let was_indeterminate = operation.outcome == Outcome::Info;
        if *took_effect {
            // An operation can count as successful only if it has no result to check.
            if !writes_only(operation.argument()).unwrap_or_else(|| !have_results.contains(operation.f())) {
                // The operation did not fail, but its result is unknown.
                operation.outcome = Outcome::Info;
                operation.ended = None;
                continue;
            }
            operation.outcome = Outcome::Ok;
            operation.completion = Some(operation.invocation);
        } else {
            operation.outcome = Outcome::Fail;
        }

        if was_indeterminate {
            // Its process continued, so the operation is no longer part of that session.
            operation.ended = Some(records.len() as u32);
            codes += 1;
            operation.code = codes;
        }
    }
}

/// Whether a transaction has no reads, or `None` if the value is not a transaction.
fn writes_only(value: &Datum) -> Option<bool> {
    let function = |item: &Datum| match item.as_list() {
        Some([f, _, _]) => f.as_name().map(str::to_owned),
        _ => None,
    };
    let functions: Option<Vec<String>> =
        value.as_list().filter(|items| !items.is_empty())?.iter().map(function).collect();
    Some(functions?.iter().all(|f| matches!(f.as_str(), "append" | "w" | "write")))
}
