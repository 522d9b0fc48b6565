//! Compares the operations of a recording with the operations that a model understands.
//!
//! Every model has a [`Vocabulary`]: the functions that it knows, with the shape of each argument
//! and result. An operation *fits* if the model takes all of it into account. A result that the
//! model would ignore does not fit, because it might reveal an anomaly, or show that the function
//! means something else in this workload.
//!
//! `applicable` selects a model only if every operation fits. If the user names a model,
//! `selection::preparation` runs it on the operations that fit, and
//! `selection::unrecognized` decides what that verdict says about the complete history.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::shape::{Shape, is_composite};
use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

/// The number of characters of a value that a message quotes.
const QUOTED_MAX: usize = 60;

/// The operations that a model understands.
///
/// Each vocabulary is a `static`, so its address identifies it. The address of its signatures does
/// not, because the compiler may copy or merge constants.
#[derive(Debug)]
pub struct Vocabulary {
    /// The functions. The first signature that matches an operation applies.
    pub(crate) signatures: &'static [Signature],
    /// Finds operations that match their signature but conflict with the rest of the history, such
    /// as a read that returns rows when clients only write numbers.
    pub(crate) conflicts: fn(Operations<'_>) -> Vec<Conflict>,
    /// Whether the verdict depends on how the history ends, so that a later operation can undo a
    /// violation.
    pub(crate) depends_on_end: bool,
    /// The vocabulary from which this one takes its functions, if there is one.
    pub(crate) base: Option<&'static Vocabulary>,
}

/// The operations among which a vocabulary looks for conflicts.
#[derive(Clone, Copy)]
pub(crate) enum Operations<'h> {
    All(&'h History<'h>),
    Only(PairedOperation<'h>),
}

impl<'h> Operations<'h> {
    pub(crate) fn iter(self) -> impl Iterator<Item = PairedOperation<'h>> {
        let count = if let Operations::All(history) = self { history.operations().len() as u32 } else { 1 };
        (0..count).map(move |number| match self {
            Operations::All(history) => history.operation(number),
            Operations::Only(operation) => operation,
        })
    }
}

/// The position of an operation, and a clause that says why the model cannot use its value.
pub(crate) type Conflict = (usize, &'static str);

/// A function that a model understands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Signature {
    pub(crate) matches: fn(&PairedOperation<'_>) -> bool,
    pub(crate) argument: Shape,
    pub(crate) result: Shape,
}

impl Signature {
    /// A function whose values the model validates itself.
    pub(crate) const fn any(matches: fn(&PairedOperation<'_>) -> bool) -> Signature {
        Signature { matches, argument: Shape::Any, result: Shape::Any }
    }
}

/// The reason why an operation does not fit.
#[derive(Clone, Copy, Debug)]
pub enum Problem {
    /// The model does not know the function.
    Function,
    /// The argument does not have this shape.
    Argument(Shape),
    /// The result does not have this shape.
    Result(Shape),
    /// See `Vocabulary::conflicts`.
    Conflict(&'static str),
}

/// An operation that does not fit a model.
#[derive(Clone, Copy, Debug)]
pub struct Mismatch<'r> {
    /// The operation.
    pub operation: PairedOperation<'r>,
    /// The reason why it does not fit.
    pub problem: Problem,
}

impl Vocabulary {
    /// A vocabulary that consists of signatures only.
    pub(crate) const fn of(signatures: &'static [Signature]) -> Vocabulary {
        Vocabulary { signatures, conflicts: |_| Vec::new(), depends_on_end: false, base: None }
    }

    /// Returns a vocabulary with the same functions, for a model that depends on how the history ends.
    pub(crate) const fn depending_on_end(&'static self) -> Vocabulary {
        Vocabulary { depends_on_end: true, base: Some(self), ..*self }
    }

    /// Whether both vocabularies take their functions from the same declaration.
    pub(crate) fn shares_functions_with(&'static self, other: &'static Vocabulary) -> bool {
        std::ptr::eq(self.base.unwrap_or(self), other.base.unwrap_or(other))
    }

    /// Whether the model knows the function of the operation.
    pub(crate) fn knows(&self, operation: &PairedOperation<'_>) -> bool {
        self.signatures.iter().any(|signature| (signature.matches)(operation))
    }

    /// Returns the operations that do not fit, in their original order.
    pub(crate) fn mismatches<'h>(&'static self, history: &'h History<'_>) -> Vec<Mismatch<'h>> {
        Mismatch::all(history, &self.problems(history))
    }

    /// Returns the number and the problem of each operation that does not fit, in their original order.
    pub(crate) fn problems(&'static self, history: &History<'_>) -> Vec<(u32, Problem)> {
        let address = std::ptr::from_ref(self).addr();
        if history.cache.vocabulary.get() == Some(&address) {
            return Vec::new();
        }

        let problems =
            history.operations().enumerate().filter_map(|(at, operation)| Some((at, self.problem(&operation)?)));
        let mut problems: BTreeMap<usize, Problem> = problems.collect();
        accept_constants(history, &mut problems);
        for (at, clause) in (self.conflicts)(Operations::All(history)) {
            problems.entry(at).or_insert(Problem::Conflict(clause));
        }
        if problems.is_empty() {
            history.cache.vocabulary.get_or_init(|| address);
        }
        problems.into_iter().map(|(at, problem)| (at as u32, problem)).collect()
    }

    /// Whether the operation would fit as the only operation of a history. This does not apply
    /// `accept_constants`, which needs all operations.
    pub fn fits_alone(&self, operation: &PairedOperation<'_>) -> bool {
        self.problem(operation).is_none() && (self.conflicts)(Operations::Only(*operation)).is_empty()
    }

    /// Returns the reason why an operation does not match its signature, if it does not.
    fn problem(&self, operation: &PairedOperation<'_>) -> Option<Problem> {
        let Some(signature) = self.signatures.iter().find(|signature| (signature.matches)(operation)) else {
            return Some(Problem::Function);
        };
        if operation.outcome == Outcome::Fail {
            return None;
        }
        // Without an invocation, the only value of a query is its result.
        let is_result = matches!(signature.argument, Shape::Nothing) && !has_invocation(operation);
        if !is_result && !signature.argument.accepts(operation.argument(), operation) {
            return Some(Problem::Argument(signature.argument));
        }
        let result = operation.result()?;
        (!signature.result.accepts(result, operation)).then_some(Problem::Result(signature.result))
    }
}

/// Whether the file has a separate record for the start of the operation.
pub(crate) fn has_invocation(operation: &PairedOperation<'_>) -> bool {
    operation.invocation().kind() == EventType::Invoke
}

/// Removes the problems of values that carry no information because they never vary: a placeholder
/// that every read passes, such as `0`, and a status that every write returns, such as `200`.
fn accept_constants(history: &History<'_>, problems: &mut BTreeMap<usize, Problem>) {
    let candidates = problems.iter().filter_map(|(at, problem)| match problem {
        Problem::Argument(Shape::Nothing) => Some((history.operation(*at as u32).f(), true)),
        Problem::Result(Shape::Acknowledgement) => Some((history.operation(*at as u32).f(), false)),
        _ => None,
    });
    for (f, is_argument) in candidates.collect::<BTreeSet<_>>() {
        let calls = history.operations().filter(|operation| operation.f() == f);
        let calls: Vec<_> = calls.filter(|call| call.is_ok()).collect();
        if if is_argument { is_placeholder(&calls) } else { is_status(&calls) } {
            problems.retain(|at, problem| {
                let is_same_kind = match problem {
                    Problem::Argument(Shape::Nothing) => is_argument,
                    Problem::Result(Shape::Acknowledgement) => !is_argument,
                    _ => false,
                };
                !is_same_kind || history.operation(*at as u32).f() != f
            });
        }
    }
}

/// Whether all calls pass one scalar that does not select what they return.
fn is_placeholder(calls: &[PairedOperation<'_>]) -> bool {
    let Some(argument) = calls.first().map(|call| call.argument()) else { return false };
    let is_scalar_or_named = |call: &PairedOperation<'_>| !is_composite(call.value()) || argument.as_name().is_some();
    !is_composite(argument)
        && calls.iter().all(|call| call.argument() == argument)
        && calls.iter().all(is_scalar_or_named)
        && calls.iter().any(|call| call.value() != argument)
}

/// Whether several calls all return one value that does not look like a refusal.
fn is_status(calls: &[PairedOperation<'_>]) -> bool {
    let [first, _, ..] = calls else { return false };
    let is_refusal =
        matches!(first.value(), Datum::Bool(false) | Datum::Int(..=0)) || first.value().as_name().is_some();
    !is_refusal && calls.iter().all(|call| call.value() == first.value())
}

impl<'h> Mismatch<'h> {
    /// Looks up the operations in the result of [`Vocabulary::problems`].
    pub(crate) fn all(history: &'h History<'_>, problems: &[(u32, Problem)]) -> Vec<Mismatch<'h>> {
        problems.iter().map(|&(number, problem)| Mismatch { operation: history.operation(number), problem }).collect()
    }

    /// The record that shows the problem.
    fn record(&self) -> EventView<'_> {
        match self.problem {
            Problem::Function | Problem::Argument(_) => self.operation.invocation(),
            Problem::Result(_) | Problem::Conflict(_) => match self.operation.completion() {
                Some(completion) if self.operation.is_ok() => completion,
                _ => self.operation.invocation(),
            },
        }
    }

    /// Formats the location as `line 7`, or as `op 6` if the history does not come from a file.
    pub fn location(&self) -> String {
        match self.record().line() {
            0 => format!("op {}", self.record().index()),
            line => format!("line {line}"),
        }
    }

    /// A clause that says what does not fit.
    pub(crate) fn reason(&self) -> String {
        let f = self.operation.f();
        let value = quoted(self.record().value());
        match self.problem {
            Problem::Function => format!("the model has no function `{f}`"),
            Problem::Argument(shape) => {
                format!("`{f}` has the argument {value}, but the model expects {}", shape.description())
            }
            Problem::Result(shape) => format!("`{f}` returned {value}, but the model expects {}", shape.description()),
            Problem::Conflict(clause) => format!("`{f}` has the value {value}, but {clause}"),
        }
    }

    /// Converts the mismatch to its public form.
    pub(crate) fn misfit(&self, model: &'static str) -> Misfit {
        Misfit { model, line: self.record().line(), reason: self.reason() }
    }
}

/// Formats a value for a message, truncated to [`QUOTED_MAX`] characters.
fn quoted(value: &Datum) -> String {
    let text = value.to_string();
    match text.char_indices().nth(QUOTED_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

/// The model that comes closest to a history that no model fits, and the first operation that it
/// does not understand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// The name of the model.
    pub model: &'static str,
    /// The line of the operation, starting at 1, or 0 if the history does not come from a file.
    pub line: u32,
    /// A clause that says what does not fit, such as "the model has no function `upsert`".
    pub reason: String,
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Misfit { model, line, reason } = self;
        match line {
            0 => write!(f, "The closest model is `{model}`, but an operation does not fit: {reason}."),
            _ => write!(f, "The closest model is `{model}`, but line {line} does not fit: {reason}."),
        }
    }
}

/// The function name in lower case without separators, so that `tryLock` and `try-lock` are equal.
pub(crate) fn normalized_name(operation: &PairedOperation<'_>) -> String {
    operation.f().chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

pub(crate) fn is_one_of(operation: &PairedOperation<'_>, names: &str) -> bool {
    let name = normalized_name(operation);
    names.split_ascii_whitespace().any(|known| known == name)
}
