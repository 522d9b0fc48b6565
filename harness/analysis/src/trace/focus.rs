//! Selects the operations, keys and time span that a trace shows.

use std::collections::BTreeSet;

use hearsay_checkers::{Case, Function, Judgement, OpIndex, Operation, RunHistory};
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::JudgedVerdict;
use hearsay_workloads::Expectation;

use super::labels::seconds;

/// The maximum number of operations shown for one violation.
const OPERATIONS_MAX: usize = 16;
/// If a violation's keys have at most this many operations, all of them are shown.
const RELATED_MAX: usize = 8;

/// The subject of a trace, as given with `--around`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Around {
    /// An operation by its index in the history.
    Operation(u64),
    /// All activity on a key.
    Key(String),
    /// The operations that the first violation names.
    FirstViolation,
}

impl Around {
    /// Parses a command-line value: `3204`, `op 3204`, or the name of a key.
    pub fn parse(text: &str) -> Around {
        let number = text.strip_prefix("op").map_or(text, str::trim_start);
        match number.parse() {
            Ok(index) => Around::Operation(index),
            Err(_) => Around::Key(text.to_owned()),
        }
    }
}

/// The part of a run that a trace shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Focus {
    /// The operations, by invocation index.
    pub operations: BTreeSet<OpIndex>,
    /// The keys of the operations.
    pub keys: BTreeSet<String>,
    /// The start and end, in nanoseconds since the start of the run.
    pub span: (u64, u64),
    /// Whether to show all activity on the keys within the span, not only that of the operations.
    pub everything: bool,
    /// Lines that explain why these operations were selected.
    pub why: Vec<String>,
}

/// Why nothing can be shown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FocusError {
    /// There is no such operation.
    #[error(
        "the history has no operation {0}\nhelp: use the index of the operation's invocation, as verdicts print it{1}"
    )]
    NoOperation(u64, String),
    /// No operation uses the key.
    #[error("no operation in the history uses the key {0}\nhelp: {1}")]
    NoKey(String, String),
    /// No operation uses the key within the time window.
    #[error(
        "no operation uses {key} between {from} s and {to} s\n\
         help: set --at between {first} s and {last} s, when the first and last operations on that key \
         start"
    )]
    NothingThere {
        /// The key.
        key: String,
        /// The start of the window.
        from: String,
        /// The end of the window.
        to: String,
        /// The time of the first invocation on the key.
        first: String,
        /// The time of the last invocation on the key.
        last: String,
    },
    /// There is no violation to show.
    #[error(
        "the run has no violation to trace\n\
         help: select an operation or a key with --around, as in `--around 12` or `--around k7`"
    )]
    NoViolation,
    /// The violation names neither an operation nor a key.
    #[error("the violation does not name an operation: {0}\nhelp: select a key with --around, as in `--around k7`")]
    NothingNamed(String),
}

/// Resolves `around` to a focus. With `window`, the focus covers all activity on the keys for that
/// long before and after the operations, or around the time `at` if it is given. `timeout` is the
/// client timeout. All times are in nanoseconds.
///
/// # Errors
/// Returns an error if the run has no matching operation, key or violation.
pub fn find_focus(
    around: &Around,
    at: Option<u64>,
    window: Option<u64>,
    case: &Case,
    report: &RunReport,
    timeout: u64,
) -> Result<Focus, FocusError> {
    let operations = &case.history.operations;
    let find = |index: u64| operations.iter().find(|operation| operation.index == OpIndex(index));
    let ended = |operation: &Operation| operation.completed.unwrap_or(operation.invoked + timeout);

    let (named, why) = match around {
        Around::Operation(index) => {
            let operation = find(*index).ok_or_else(|| {
                let near = operations.iter().rev().find(|operation| operation.index.0 < *index);
                let near = near.map_or(String::new(), |near| format!("; the previous operation is {}", near.index.0));
                FocusError::NoOperation(*index, near)
            })?;
            (vec![operation], Vec::new())
        }
        Around::Key(key) => {
            let key_operations: Vec<&Operation> = operations.iter().filter(|operation| operation.key == *key).collect();
            if key_operations.is_empty() {
                let known: BTreeSet<&str> = operations.iter().map(|operation| operation.key.as_str()).collect();
                let examples: Vec<&str> = known.iter().take(5).copied().collect();
                let known = format!("the history has {} keys, such as {}", known.len(), examples.join(", "));
                return Err(FocusError::NoKey(key.clone(), known));
            }
            (key_operations, Vec::new())
        }
        Around::FirstViolation => {
            let verdict = first_violation(report).ok_or(FocusError::NoViolation)?;
            let explanation_text = verdict.verdict.explanation.join(" ");
            let mut named: Vec<&Operation> =
                verdict.verdict.operations.iter().filter_map(|index| find(index.0)).take(OPERATIONS_MAX).collect();

            if named.is_empty() {
                let tokens: BTreeSet<&str> =
                    explanation_text.split(|c: char| !(c.is_ascii_alphanumeric() || "-_/.".contains(c))).collect();
                named.extend(operations.iter().filter(|operation| tokens.contains(operation.key.as_str())));
                let key = named.first().map(|operation| operation.key.clone());
                named.retain(|operation| Some(&operation.key) == key.as_ref());
            }
            if named.is_empty() {
                return Err(FocusError::NothingNamed(explanation_text));
            }

            let keys: BTreeSet<&str> = named.iter().map(|operation| operation.key.as_str()).collect();
            let last = named.iter().map(|&operation| ended(operation)).max().unwrap_or_default();
            let is_related =
                |operation: &&Operation| keys.contains(operation.key.as_str()) && operation.invoked <= last;
            let related: Vec<&Operation> = operations.iter().filter(is_related).collect();
            // In a shrunk plan, operations that the verdict does not name matter too.
            if related.len() <= RELATED_MAX {
                named = related;
            }

            let mut why = vec![format!("{}: {}", verdict.verdict.checker, verdict.verdict.judgement)];
            why.extend(verdict.verdict.explanation.iter().map(|sentence| format!("  {sentence}")));
            (named, why)
        }
    };

    let first = named.iter().map(|operation| operation.invoked).min().unwrap_or_default();
    let last = named.iter().map(|&operation| ended(operation)).max().unwrap_or_default();
    let margin = window.unwrap_or_default();
    let span = match at {
        Some(at) => (at.saturating_sub(margin), at.saturating_add(margin)),
        None => (first.saturating_sub(margin), last.saturating_add(margin)),
    };

    let is_key_trace = matches!(around, Around::Key(_));
    let is_in_span =
        |operation: &&&Operation| !is_key_trace || (operation.invoked <= span.1 && ended(operation) >= span.0);
    let shown: BTreeSet<OpIndex> = named.iter().filter(is_in_span).map(|operation| operation.index).collect();
    if let Around::Key(key) = around
        && shown.is_empty()
    {
        let from = seconds(span.0);
        let to = seconds(span.1);
        let last = named.iter().map(|operation| operation.invoked).max().unwrap_or_default();
        let key = key.clone();
        let first = seconds(first);
        let last = seconds(last);
        return Err(FocusError::NothingThere { key, from, to, first, last });
    }

    Ok(Focus {
        operations: shown,
        keys: named.iter().map(|operation| operation.key.clone()).collect(),
        span,
        everything: is_key_trace || window.is_some(),
        why,
    })
}

/// Finds the operation of `history` that corresponds to `of`. `client` identifies the client of an operation.
pub(super) fn counterpart<'a>(
    of: &Operation,
    history: &'a RunHistory,
    client: impl Fn(&Operation) -> u64,
) -> Option<&'a Operation> {
    let same = |other: &&Operation| {
        other.f == of.f
            && other.key == of.key
            && client(other) == client(of)
            && (of.f == Function::Read || other.value == of.value)
    };
    history.operations.iter().filter(same).min_by_key(|other| other.invoked.abs_diff(of.invoked))
}

/// Picks the violation to trace: unexpected ones first, then expected ones, then those whose
/// expectation is `any`.
fn first_violation(report: &RunReport) -> Option<&JudgedVerdict> {
    let violated = report.verdicts.iter().filter(|judged| judged.verdict.judgement == Judgement::Violated);
    violated.min_by_key(|judged| (judged.outcome == Outcome::AsExpected, judged.expectation == Expectation::Any))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_operations_and_all_else_is_a_key() {
        assert_eq!(Around::parse("3204"), Around::Operation(3204));
        assert_eq!(Around::parse("op 3204"), Around::Operation(3204));
        assert_eq!(Around::parse("op3204"), Around::Operation(3204));
        assert_eq!(Around::parse("k7"), Around::Key("k7".to_owned()));
        assert_eq!(Around::parse("operator"), Around::Key("operator".to_owned()));
    }
}
