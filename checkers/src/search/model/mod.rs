//! A model of one's own: a data type as a pure step function, judged for linearizability by the search of [`crate::search`].
//!
//! A model says what the object is at first and what each operation makes of it. Each key is judged by itself. The models of
//! locks and of containers are written with it, too, and `examples/stack.rs` is one to copy.
//!
//! [`AnyOf`] takes models of which several next states are possible. [`crate::CheckOptions::orders`] gets the order found.
//! What can't be ordered within the budget is `unknown`: of a stack or queue in which much lies at once the search looks at
//! likely orders first (`likely`), and then at all of them, which may be too many.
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
use super::objects::{Object, OperationLabel};
use crate::checker::case::Case;
use crate::checker::clock_error;
use crate::history::event::Outcome;
use crate::history::recording::Process;
use crate::history::recording::datum::{Datum, Text};
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text;
use crate::verdict::Verdict;
use crate::verdict::budget::Budget;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::witness::Orders;

pub use nondeterministic::{AnyOf, NondeterministicModel};

/// Ways that the search keeps at first, then. Many histories need no more, and one whose order is found so is explained.
const WIDTHS: [usize; 3] = [16, 64, 256];
/// Calls up to the one that has no place, of which the few are looked for that a violation rests on.
const EXPLAINED_CALLS_MAX: usize = 1_000;

/// What a model sees of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Call {
    /// Who did it.
    pub process: Process,
    /// What was done, such as `push`.
    pub f: Text,
    /// The key, where the history has keys.
    pub key: Option<Datum>,
    /// What was asked for: the value of the invocation.
    pub argument: Datum,
    /// What was returned: the value of the completion. `None`: not known, since the operation is indeterminate.
    pub result: Option<Datum>,
}

/// A data type: a pure step function.
pub trait Model: Sync {
    /// All that matters of what happened before.
    type State: Clone + Eq + Hash;

    /// The object before the first operation.
    fn initial(&self) -> Self::State;

    /// The object after an operation; `None` if it can't have returned what it did. An operation whose result is not known
    /// may have returned anything.
    fn step(&self, state: &Self::State, call: &Call) -> Option<Self::State>;

    /// The object that an operation is about; each is judged by itself. By default the key of the history.
    fn key(&self, call: &Call) -> Option<Datum> {
        call.key.clone()
    }

    /// Whether the operation leaves every state as it is, such as a `peek`. The search need not try when it took effect, then,
    /// and is faster. By default nothing is known.
    fn only_reads(&self, call: &Call) -> bool {
        let _ = call;
        false
    }

    /// Why the model can't answer any more, if so: what its steps say counts no more then, and the verdict is `unknown`. For
    /// models that ask somebody else.
    fn failure(&self) -> Option<String> {
        None
    }

    /// What an explanation says after the name of the process, such as `pushed 3`.
    fn describe(&self, call: &Call) -> String {
        call.to_string()
    }
}

impl Call {
    /// What a model sees of this operation.
    pub fn of(operation: &RecordedOperation<'_>) -> Call {
        Call {
            process: operation.process().clone(),
            f: Text::clone(operation.f_text()),
            key: operation.key().cloned(),
            argument: operation.argument().clone(),
            result: operation.result().cloned(),
        }
    }
}

/// Such as `did cas [1 2], which returned true`.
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

/// A model as the search asks for it: nothing is known of a call but what its step says.
struct Stepped<'m, M>(&'m M);

impl<M: Model> SequentialModel for Stepped<'_, M> {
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

/// Judges whether the recording of a case is linearizable by a model; `name` is what the verdict calls it. Beyond the budget,
/// or without a recording, it is unknown; so is what breaks the model only if clocks differ by less than they may.
pub fn judge_model<M: Model>(name: &str, model: &M, case: &Case, options: &CheckOptions) -> Verdict {
    clock_error::check_with_clock_error(name, case, options, |case| check_as_recorded(name, model, case, options))
}

/// The same, with intervals as they are.
pub(crate) fn check_as_recorded<M: Model>(name: &str, model: &M, case: &Case, options: &CheckOptions) -> Verdict {
    let verdict = Verdict::new(name);
    let Some(recording) = &case.recording else {
        return verdict.unknown(
            Reason::NotApplicable,
            "This model needs a history of general operations and values, and the input has none.",
        );
    };
    if recording.no_real_time {
        return verdict.unknown(Reason::NoRealTime, "The history has no real-time order, which this model requires.");
    }
    let operations = match recording.operations() {
        Ok(operations) => operations,
        Err(error) => {
            let problem = text::capitalized(&error.to_string());
            return verdict.unknown(Reason::Malformed, format!("{problem}, so the history cannot be checked."));
        }
    };
    let mut objects: BTreeMap<Option<Datum>, Object<Vec<Called<Call>>>> = BTreeMap::new();
    for operation in operations.all.iter().filter(|operation| operation.outcome != Outcome::Fail) {
        let call = Call::of(operation);
        let key = model.key(&call);
        let name = key.as_ref().map(ToString::to_string);
        let object = objects.entry(key).or_insert_with(|| Object { key: name, calls: Vec::new(), labels: Vec::new() });
        let process = operation.process().to_string();
        object.labels.push(OperationLabel { index: operation.index(), process, action: model.describe(&call) });
        let (began, ended) = (u64::from(operation.began), operation.ended.map(u64::from));
        object.calls.push(Called { call, began, ended, optional: false });
    }
    let objects: Vec<_> = objects.into_values().collect();
    check_objects(&objects, verdict, options, "not-linearizable", PriorCounts::default(), |object| {
        (judge_calls(model, object, &options.budget, options.orders.as_ref()), returned_later(&object.calls), None)
    })
}

/// Judges one object: with few ways first, those that are likely, and with all of them where that finds no order.
fn judge_calls<M: Model>(
    model: &M,
    object: &Object<Vec<Called<Call>>>,
    budget: &Budget,
    orders: Option<&Orders>,
) -> ObjectResult {
    let (stepped, initial, calls) = (Stepped(model), [model.initial()], &object.calls);
    let turns = heuristic::turns(&stepped, &initial[0], calls);
    let given_up = || model.failure().map(|why| ObjectResult::Unknown(Inconclusive::new(Reason::GaveUp, why)));
    let mut found = Ended::Linearizable;
    for width in WIDTHS.into_iter().chain([usize::MAX]) {
        let guide = SearchHints { width, turns: &turns, records_order: orders.is_some(), ..SearchHints::default() };
        let explored = explore(&stepped, &initial, calls, Limits { budget }, guide);
        if let Some(unknown) = given_up() {
            return unknown;
        }
        if explored.ended == Ended::Linearizable {
            if let Some(orders) = orders {
                orders.add(&stepped, &initial[0], object, &explored);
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
        orders.add_longest(&stepped, &initial[0], object, budget);
    }
    let end = calls[failed].ended.expect("an operation that cannot be linearized has completed");
    let (needed, others): (Vec<usize>, Vec<usize>) = (0..calls.len())
        .filter(|at| calls[*at].began <= end)
        .partition(|at| calls[*at].ended.is_some_and(|ended| ended <= end));
    if needed.len() <= EXPLAINED_CALLS_MAX
        && let judged @ ObjectResult::Violated { .. } = check_object(&stepped, &initial, None, calls, None, budget)
        && given_up().is_none()
    {
        return judged;
    }
    ObjectResult::Violated { failed, core: Core { needed, others, is_cut_short: true, ..Core::default() } }
}

/// Calls that returned, and began after another had: what they returned could have been wrong.
fn returned_later(calls: &[Called<Call>]) -> u64 {
    let Some(first) = calls.iter().filter_map(|call| call.ended).min() else { return 0 };
    calls.iter().filter(|call| call.ended.is_some() && call.began > first).count() as u64
}
