//! Checks linearizability against a custom model, using the search in [`crate::search`].
//!
//! A [`Model`] gives the initial state of an object and the effect of each operation. Each key is
//! checked separately. The built-in lock and container models use the same trait, and
//! `examples/stack.rs` is a template.
//!
//! [`AnyOf`] adapts a model that has several possible next states. `CheckOptions::orders`
//! receives the linearization. If the search exceeds its budget, the verdict is `unknown`. For a
//! stack or queue, the search tries likely orders first and then all orders, which may be too many
//! if the container holds many elements.
//!
//! ```
//! use hearsay_checkers::import::{ImportOptions, read_recording};
//! use hearsay_checkers::model::{Call, Model, judge_model};
//! use hearsay_checkers::{Case, CheckOptions, Judgement};
//!
//! /// A door that can only be opened when it is closed.
//! struct Door;
//!
//! impl Model for Door {
//!     type State = bool;
//!     fn initial(&self) -> bool {
//!         false
//!     }
//!     fn step(&self, is_open: &bool, call: &Call) -> Option<bool> {
//!         match &*call.f {
//!             "open" if !is_open => Some(true),
//!             "close" if *is_open => Some(false),
//!             _ => None,
//!         }
//!     }
//! }
//!
//! let opened = |process| format!("{process} :invoke :open nil\n{process} :ok :open nil\n");
//! let file = opened(0) + &opened(1);
//! let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
//! let case = Case { recording: Some(recording), ..Case::default() };
//! let verdict = judge_model("door", &Door, &case, &CheckOptions::default());
//! assert_eq!(verdict.judgement, Judgement::Violated);
//! ```

mod heuristic;
mod nondeterministic;

use std::collections::BTreeMap;
use std::fmt;
use std::hash::Hash;

use super::check::{ObjectResult, PriorCounts, check_object, check_objects};
use super::counterexample::Core;
use super::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use super::objects::{Cited, Object};
use crate::checker::case::Case;
use crate::checker::{clock_error, per_key};
use crate::verdict::Verdict;
use crate::verdict::budget::Budget;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason, no_real_time};
use crate::verdict::witness::Orders;
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::pairing::RecordedOperation;

pub use nondeterministic::{AnyOf, NondeterministicModel};

/// The limits on the number of partial orders that the search tracks at once. They are tried in
/// turn before an exhaustive search. A small limit is enough for many histories, and any order that
/// such a search finds is valid.
const WIDTHS: [usize; 3] = [16, 64, 256];
/// The maximum number of completed calls, up to the failed call, for which a counterexample is
/// minimized.
const EXPLAINED_CALLS_MAX: usize = 1_000;

/// An operation, as it is passed to a model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Call {
    /// The process that invoked the operation.
    pub process: Process,
    /// The function name, such as `push`.
    pub f: Text,
    /// The key, if the history has keys.
    pub key: Option<Datum>,
    /// The value of the invocation.
    pub argument: Datum,
    /// The value of the completion, or `None` if the operation is indeterminate.
    pub result: Option<Datum>,
}

/// A data type, specified by a pure step function.
pub trait Model: Sync {
    /// The state of the object.
    type State: Clone + Eq + Hash;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Returns the state after `call`, or `None` if the call's result is impossible in `state`. An
    /// indeterminate call may have had any result.
    fn step(&self, state: &Self::State, call: &Call) -> Option<Self::State>;

    /// Returns the object that the call applies to. Each object is checked separately. The default
    /// is the key in the history.
    fn key(&self, call: &Call) -> Option<Datum> {
        call.key.clone()
    }

    /// Returns true if the call never changes the state, such as a `peek`. The search is faster for
    /// such calls because it need not try each position. The default is false.
    fn only_reads(&self, call: &Call) -> bool {
        let _ = call;
        false
    }

    /// Returns an error message if the model has stopped working. The results of its steps are then
    /// discarded and the verdict is `unknown`. This is meant for models that call an external
    /// program.
    fn failure(&self) -> Option<String> {
        None
    }

    /// Describes the call for an explanation, such as `pushed 3`. The text follows the process
    /// name.
    fn describe(&self, call: &Call) -> String {
        call.to_string()
    }
}

impl Call {
    /// Converts a recorded operation to a call.
    pub fn of(operation: &RecordedOperation<'_>) -> Call {
        Call {
            process: operation.process().clone(),
            f: Text::clone(operation.f_text()),
            key: operation.key().cloned(),
            argument: operation.argument().clone(),
            result: operation.result().cloned(),
        }
    }

    pub(crate) fn of_paired(operation: &PairedOperation<'_>) -> Call {
        Call {
            process: operation.process().clone(),
            f: Text::clone(operation.f_text()),
            key: operation.key().cloned(),
            argument: operation.argument().clone(),
            result: operation.result().cloned(),
        }
    }
}

/// Formats a call such as `called cas [1 2], which returned true`.
impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "called {}", self.f)?;
        if !self.argument.is_nil() {
            write!(f, " {}", self.argument)?;
        }
        match &self.result {
            Some(result) if !result.is_nil() && *result != self.argument => write!(f, ", which returned {result}"),
            _ => Ok(()),
        }
    }
}

/// Adapts a `Model` to the `SequentialModel` trait of the search.
struct ModelAdapter<'m, M>(&'m M);

impl<M: Model> SequentialModel for ModelAdapter<'_, M> {
    type State = M::State;
    type Call = Call;

    fn step(&self, state: &M::State, call: &Call) -> Option<M::State> {
        let after = self.0.step(state, call)?;
        assert!(
            !self.0.only_reads(call) || after == *state,
            "`only_reads` returns true for `{}`, but `step` changes the state\nhelp: fix the model's \
             `only_reads` or `step`",
            call.f
        );
        Some(after)
    }

    fn effect(&self, call: &Call) -> Effect {
        if self.0.only_reads(call) { Effect::Observes } else { Effect::Changes }
    }

    fn is_same(&self, a: &Call, b: &Call) -> bool {
        a == b
    }
}

/// Checks whether the history of `case` is linearizable under `model`. `name` is the model's name
/// in the verdict.
///
/// The verdict is `unknown` if the budget runs out, or if the allowed
/// clock error could explain the violation.
pub fn judge_model<M: Model>(name: &str, model: &M, case: &Case, options: &CheckOptions) -> Verdict {
    judge_history(name, model, &case.to_history(), options)
}

/// Like [`judge_model`], for a history that is already built.
pub(crate) fn judge_history<M: Model>(name: &str, model: &M, history: &History<'_>, options: &CheckOptions) -> Verdict {
    clock_error::check_with_clock_error(name, history, options, |history| {
        check_as_recorded(name, model, history, options)
    })
}

/// Checks the model against the recorded intervals, without allowing for clock error.
pub(crate) fn check_as_recorded<M: Model>(
    name: &str,
    model: &M,
    history: &History<'_>,
    options: &CheckOptions,
) -> Verdict {
    let verdict = Verdict::new(name);
    if !history.has_real_time() {
        return verdict.inconclusive(no_real_time());
    }
    if let Err(why) = per_key::require_operations(history) {
        return verdict.inconclusive(why);
    }

    let mut objects: BTreeMap<Option<Datum>, Object<Vec<Called<Call>>>> = BTreeMap::new();
    for operation in history.operations().filter(|operation| operation.outcome != Outcome::Fail) {
        let call = Call::of_paired(&operation);
        let object = objects.entry(model.key(&call)).or_insert_with_key(|key| Object {
            key: key.as_ref().map(ToString::to_string),
            calls: Vec::new(),
            operations: Vec::new(),
        });
        object.operations.push(Cited::of(&operation));
        let began = u64::from(operation.began);
        let ended = operation.ended.map(u64::from);
        object.calls.push(Called { call, began, ended, optional: false });
    }

    let objects: Vec<_> = objects.into_values().collect();
    let describe = |number| {
        let call = Call::of_paired(&history.operation(number));
        format!("{} {}", call.process, model.describe(&call))
    };
    check_objects(&objects, &describe, verdict, options, Kind::NotLinearizable, PriorCounts::default(), |object| {
        (check_calls(model, object, &options.budget, options.orders.as_ref()), count_observations(&object.calls), None)
    })
}

/// Checks one object with increasingly wide searches, and finally with an exhaustive search.
fn check_calls<M: Model>(
    model: &M,
    object: &Object<Vec<Called<Call>>>,
    budget: &Budget,
    orders: Option<&Orders>,
) -> ObjectResult {
    let adapter = ModelAdapter(model);
    let initial = [model.initial()];
    let calls = &object.calls;
    let turns = heuristic::turns(&adapter, &initial[0], calls);
    let model_failure = || model.failure().map(|why| ObjectResult::Unknown(Inconclusive::new(Reason::GaveUp, why)));

    let mut found = Ended::Linearizable;
    for width in WIDTHS.into_iter().chain([usize::MAX]) {
        let hints = SearchHints { width, turns: &turns, records_order: orders.is_some(), ..SearchHints::default() };
        let explored = explore(&adapter, &initial, calls, Limits { budget }, hints);
        if let Some(unknown) = model_failure() {
            return unknown;
        }
        if explored.ended == Ended::Linearizable {
            if let Some(orders) = orders {
                orders.add(&adapter, &initial[0], object, &explored);
            }
            return ObjectResult::Holds;
        }
        found = explored.ended;
        if !explored.narrowed {
            break;
        }
    }

    let failed = match found {
        Ended::Impossible(failed) => failed,
        Ended::Unknown(why) => return ObjectResult::Unknown(why),
        Ended::Linearizable => unreachable!("a linearizable result was returned above"),
    };
    if let Some(orders) = orders {
        orders.add_longest(&adapter, &initial[0], object, budget);
    }

    // Minimize the counterexample if it is small enough. Otherwise report all calls that began
    // before the failed call ended.
    let end = calls[failed].ended.expect("an operation that cannot be linearized has completed");
    let (needed, others): (Vec<usize>, Vec<usize>) = (0..calls.len())
        .filter(|at| calls[*at].began <= end)
        .partition(|at| calls[*at].ended.is_some_and(|ended| ended <= end));
    if needed.len() <= EXPLAINED_CALLS_MAX
        && let result @ ObjectResult::Violated { .. } = check_object(&adapter, &initial, None, calls, None, budget)
        && model_failure().is_none()
    {
        return result;
    }
    ObjectResult::Violated { failed, core: Core { needed, others, is_cut_short: true, ..Core::default() } }
}

/// Counts the completed calls that started after another call had completed. Only their results are
/// evidence.
fn count_observations(calls: &[Called<Call>]) -> u64 {
    let Some(first) = calls.iter().filter_map(|call| call.ended).min() else { return 0 };
    calls.iter().filter(|call| call.ended.is_some() && call.began > first).count() as u64
}
