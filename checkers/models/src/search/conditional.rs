//! Checks the conditions and the refusals of writes for linearizability or sequential consistency.
//!
//! The faster register checks take a conditional write for a plain write, and skip failed
//! operations. Their violations are therefore certain, and this search confirms their other verdicts
//! on the keys that have conditions.

use std::collections::{BTreeMap, BTreeSet};

use fixedbitset::FixedBitSet;

use super::check::{ObjectResult, PriorCounts, check_object, check_objects};
use super::counterexample::{Core, Why};
use super::frontier::{Called, Effect, Ended, Limits, SequentialModel, linearize};
use super::objects::{Cited, Object, brief, version};
use super::specs::conditional::{ConditionalCall, ConditionalRegister, NIL, State};
use crate::checker::per_key::has_nothing_to_judge;
use crate::verdict::budget::Budget;
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{Function, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::conditions::{Condition, Refusal, has_condition};
use hearsay_history::recording::datum::Datum;

/// The first attempt lets an indeterminate write take effect only during this many further calls.
const PROMPT_CALLS: usize = 64;
/// The maximum number of values from which a counterexample may start.
const ANY_STATE_MAX: u32 = 64;
/// The number of calls that the search for a sequential order may examine.
const SESSION_STEPS_MAX: u64 = 50_000_000;
/// The cost of storing a state in that search.
const STATE_STEPS: usize = 128;

/// The order that the calls must respect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    RealTime,
    Sessions,
}

/// The calls on one key.
pub(crate) struct Register {
    pub(crate) model: ConditionalRegister,
    pub(crate) initial: Vec<State>,
    pub(crate) calls: Vec<Called<ConditionalCall>>,
    /// For each call, the last earlier call of its client that has a known outcome.
    predecessors: Vec<Option<usize>>,
    values: u32,
}

/// Completes a `verdict` that disregards conditions and refusals.
pub(crate) fn confirm(mut verdict: Verdict, history: &History<'_>, order: Order, options: &CheckOptions) -> Verdict {
    if verdict.judgement == Judgement::Violated || (!history.has_real_time() && order == Order::RealTime) {
        return verdict;
    }
    let registers = registers(history);
    if registers.is_empty() {
        return verdict;
    }

    let parallelism = options.threads.clamp(1, registers.len() as u64);
    let budget = Budget { memory_bytes_max: options.budget.memory_bytes_max / parallelism, ..options.budget.clone() };
    let check = |Object { calls: register, .. }: &Object<Register>| {
        // A linearization respects the sessions too, and is much quicker to find.
        let linearized = history.has_real_time().then(|| register.check(&budget));
        let result = linearized.filter(|result| order == Order::RealTime || *result == ObjectResult::Holds);
        (result.unwrap_or_else(|| register.check_sessions(&budget)), register.observations(), None)
    };
    let kind = if order == Order::RealTime { Kind::NotLinearizable } else { Kind::NotSequential };
    let begun = Verdict { assumptions: verdict.assumptions.clone(), ..Verdict::new(&verdict.checker) };
    let describe = |number| describe(&history.operation(number));
    let found = check_objects(&registers, &describe, begun, options, kind, PriorCounts::default(), check);

    let decides = match found.judgement {
        Judgement::Holds => has_nothing_to_judge(&verdict),
        _ => !has_nothing_to_judge(&found),
    };
    if decides {
        verdict = found;
    }
    let calls = registers.iter().flat_map(|object| &object.calls.calls);
    verdict.count(
        Figure::RefusalsJudged,
        calls.filter(|it| matches!(it.call, ConditionalCall::Refused(_))).count() as u64,
    );
    verdict
}

impl Register {
    fn check(&self, budget: &Budget) -> ObjectResult {
        if let Some([first, failed]) = self.lost_update() {
            let sentence = "Only one write can replace a version.".to_owned();
            let why = Some(Why { kind: Kind::LostUpdate, sentence });
            return ObjectResult::Violated {
                failed,
                core: Core { needed: vec![first, failed], why, ..Core::default() },
            };
        }

        // Most indeterminate writes take effect soon or never. That assumption keeps the search
        // small, and any order that it finds is valid.
        let mut prompt = self.calls.clone();
        for (call, later) in prompt.iter_mut().zip(self.calls.iter().skip(PROMPT_CALLS)) {
            if call.ended.is_none() {
                call.ended = Some(later.began);
                call.optional = true;
            }
        }
        if prompt.iter().any(|call| call.optional)
            && linearize(&self.model, &self.initial, &prompt, Limits { budget }) == Ended::Linearizable
        {
            return ObjectResult::Holds;
        }

        let has_few_states = !self.model.has_versions && self.values <= ANY_STATE_MAX;
        let states: Option<Vec<State>> = has_few_states.then(|| (0..self.values).map(State::with).collect());
        check_object(&self.model, &self.initial, states.as_deref(), &self.calls, None, budget)
    }

    /// Searches depth first for an order that respects only the sessions.
    fn check_sessions(&self, budget: &Budget) -> ObjectResult {
        let count = self.calls.len();
        let mut open: Vec<_> = self.initial.iter().map(|state| (*state, FixedBitSet::with_capacity(count))).collect();
        let mut visited = BTreeSet::new();
        let mut stuck = 0;

        while let Some((state, done)) = open.pop() {
            let Some(missing) = done.zeroes().find(|at| self.calls[*at].ended.is_some()) else {
                return ObjectResult::Holds;
            };
            stuck = stuck.max(missing);
            if (visited.len() * (count + STATE_STEPS)) as u64 > budget.steps_max.min(SESSION_STEPS_MAX)
                || budget.is_over()
            {
                let reason = "The conditional writes are not linearizable, and the search for another order gave up.";
                return ObjectResult::Unknown(Inconclusive::new(Reason::Undecided, reason));
            }

            let ready = done.zeroes().filter(|at| self.predecessors[*at].is_none_or(|earlier| done[earlier]));
            let steps: Vec<_> =
                ready.filter_map(|at| Some((at, self.model.step(&state, &self.calls[at].call)?))).collect();
            // An observation that is possible now rules nothing out, so it needs no alternatives.
            let observation = steps.iter().find(|(at, _)| self.model.effect(&self.calls[*at].call) == Effect::Observes);
            for &(at, next) in observation.map_or(&steps[..], std::slice::from_ref).iter().rev() {
                let mut done = done.clone();
                done.insert(at);
                if visited.insert((next, done.clone())) {
                    open.push((next, done));
                }
            }
        }

        let sentence = "No order that respects the sessions explains this result and those before it.".to_owned();
        let why = Some(Why { kind: Kind::NotSequential, sentence });
        ObjectResult::Violated { failed: stuck, core: Core { needed: vec![stuck], why, ..Core::default() } }
    }

    /// Finds, without a search, two writes that replaced the same version of a key that no client
    /// deleted.
    fn lost_update(&self) -> Option<[usize; 2]> {
        let mut writes = vec![0_usize; self.values as usize];
        for call in &self.calls {
            if let ConditionalCall::Write { value, .. } = call.call {
                writes[value as usize] += 1;
            }
        }

        let mut replaced = BTreeMap::new();
        let mut completed =
            self.calls.iter().enumerate().filter(|(_, it)| it.ended.is_some() && writes[NIL as usize] == 0);
        completed.find_map(|(at, call)| match call.call {
            ConditionalCall::Write { condition: Some(Condition::Version(expected @ 1..)), value, version }
                if version.map_or(writes[value as usize] == 1, |version| version != expected) =>
            {
                Some([replaced.insert(expected, at)?, at])
            }
            _ => None,
        })
    }

    /// Counts the calls that observed the key after a write had completed.
    fn observations(&self) -> u64 {
        let writes = self.calls.iter().filter(|call| matches!(call.call, ConditionalCall::Write { .. }));
        let first = writes.filter_map(|call| call.ended).min().unwrap_or(u64::MAX);
        let later = self.calls.iter().filter(|call| call.began > first && call.ended.is_some());
        later.filter(|call| !matches!(call.call, ConditionalCall::Write { condition: None, .. })).count() as u64
    }
}

/// Returns the registers that have a condition or a refusal.
pub(crate) fn registers(history: &History<'_>) -> Vec<Object<Register>> {
    if !history.has_remarks() || !history.operations().any(|operation| has_condition(&operation)) {
        return Vec::new();
    }

    let mut keys: BTreeMap<Option<&Datum>, Vec<PairedOperation<'_>>> = BTreeMap::new();
    for operation in history.operations() {
        let matters = match operation.outcome {
            Outcome::Ok => true,
            Outcome::Fail => condition(&operation).is_some(),
            Outcome::Info => !is_read(&operation),
        };
        if matters {
            keys.entry(operation.key()).or_default().push(operation);
        }
    }
    keys.retain(|_, operations| {
        operations.iter().any(|it| it.outcome == Outcome::Fail || has_condition(it))
            && operations.iter().all(|it| is_read(it) || stored(it).is_some())
    });

    let object = |(key, operations): (Option<&Datum>, Vec<_>)| Object {
        key: key.map(ToString::to_string),
        calls: register(&operations, history.may_start_at_zero()),
        operations: operations.iter().map(Cited::of).collect(),
    };
    keys.into_iter().map(object).collect()
}

fn is_read(operation: &PairedOperation<'_>) -> bool {
    Function::of_register(operation.f()) == Some(Function::Read)
}

/// Returns the value that a write, a delete or a compare-and-set leaves in its key.
fn stored<'r>(operation: &PairedOperation<'r>) -> Option<&'r Datum> {
    match Function::of_register(operation.f()) {
        Some(Function::Write) => Some(operation.argument()),
        Some(Function::Delete) => Some(&Datum::Nil),
        _ => Condition::of(operation).and(operation.argument().items())?.last(),
    }
}

/// Returns the condition that a write requires, or that a failed write is known to have found false.
fn condition<'r>(operation: &PairedOperation<'r>) -> Option<Condition<&'r Datum>> {
    match (operation.outcome, Refusal::of(operation)) {
        (Outcome::Fail, None) => None,
        (_, Some(Refusal::Absent)) => Some(Condition::Present),
        _ => Condition::of(operation),
    }
}

fn register(operations: &[PairedOperation<'_>], may_start_at_zero: bool) -> Register {
    let has_versions = operations.iter().any(|it| matches!(condition(it), Some(Condition::Version(_))));

    // All values that nothing reads or expects share one number, which makes their writes equivalent.
    let mut numbers = BTreeMap::from_iter([(&Datum::Nil, NIL)]);
    let mut first_reads = BTreeMap::new();
    let mut writes: BTreeMap<&Datum, usize> = BTreeMap::new();
    for operation in operations {
        let expected = if let Some(Condition::Value(value)) = condition(operation) { Some(value) } else { None };
        let read = if is_read(operation) { operation.result() } else { None };
        let written = if operation.outcome == Outcome::Fail { None } else { stored(operation) };
        let versioned = if has_versions && operation.is_ok() { written } else { None };
        for value in [read, expected, versioned].into_iter().flatten() {
            let next = numbers.len() as u32;
            numbers.entry(value).or_insert(next);
        }
        if let Some(value) = read {
            first_reads.entry(value).or_insert(operation);
        }
        if let Some(value) = written {
            *writes.entry(value).or_default() += 1;
        }
    }
    let number = |value: &Datum| numbers.get(value).copied().unwrap_or(numbers.len() as u32);
    let zero = if may_start_at_zero { numbers.get(&Datum::Int(0)).copied() } else { None };

    // If only one write can have stored a value, a read of it shows that write's version and effect.
    let witness = |write: &PairedOperation<'_>| {
        let value = stored(write).filter(|value| !value.is_nil() && Some(number(value)) != zero)?;
        if writes.get(value) == Some(&1) { first_reads.get(value).copied() } else { None }
    };
    let version_of = |write: &PairedOperation<'_>| version(write).or_else(|| version(witness(write)?));
    let unversioned = operations.iter().filter(|it| it.outcome != Outcome::Fail && version_of(it).is_none());
    let unversioned: BTreeSet<&Datum> = unversioned.filter_map(stored).filter(|value| !value.is_nil()).collect();

    let call = |operation: &PairedOperation<'_>| {
        let condition = condition(operation).map(|condition| match condition {
            Condition::Value(value) => Condition::Value(number(value)),
            Condition::Present => Condition::Present,
            Condition::Version(version) => Condition::Version(version),
        });
        let call = match (stored(operation), condition) {
            (_, Some(condition)) if operation.outcome == Outcome::Fail => ConditionalCall::Refused(condition),
            (Some(value), _) => {
                let version = if has_versions { version_of(operation) } else { None };
                ConditionalCall::Write { condition, value: number(value), version }
            }
            (None, _) => {
                let version =
                    if has_versions && unversioned.contains(operation.value()) { version(operation) } else { None };
                ConditionalCall::Read { value: number(operation.value()), version }
            }
        };
        let ended = operation.ended.or_else(|| witness(operation)?.ended.filter(|ended| *ended > operation.began));
        Called { call, began: operation.began.into(), ended: ended.map(u64::from), optional: false }
    };

    let mut latest = BTreeMap::new();
    let predecessor = |(at, operation): (usize, &PairedOperation<'_>)| match operation.outcome {
        Outcome::Info => latest.get(&operation.client()).copied(),
        Outcome::Ok | Outcome::Fail => latest.insert(operation.client(), at),
    };

    Register {
        predecessors: operations.iter().enumerate().map(predecessor).collect(),
        model: ConditionalRegister { has_versions },
        initial: [NIL].into_iter().chain(zero).map(State::with).collect(),
        calls: operations.iter().map(call).collect(),
        values: numbers.len() as u32 + 1,
    }
}

fn describe(operation: &PairedOperation<'_>) -> String {
    let is_refused = operation.outcome == Outcome::Fail;
    let verb = match (stored(operation), is_refused) {
        (None, _) => format!("read {}", brief(operation.value())),
        (Some(Datum::Nil), false) => "deleted the key".to_owned(),
        (Some(Datum::Nil), true) => "could not delete the key".to_owned(),
        (Some(value), false) => format!("wrote {}", brief(value)),
        (Some(value), true) => format!("could not write {}", brief(value)),
    };
    let version = version(operation).map(|version| format!(" as version {version}")).unwrap_or_default();

    let link = if is_refused { "and was told that" } else { "on the condition that" };
    let not = if is_refused { "not " } else { "" };
    let clause = match (condition(operation), is_refused) {
        (None, _) => String::new(),
        (Some(Condition::Present), false) | (Some(Condition::Value(Datum::Nil)), true) => {
            format!(" {link} the key existed")
        }
        (Some(Condition::Present | Condition::Value(Datum::Nil)), _) => format!(" {link} the key was absent"),
        (Some(Condition::Value(value)), _) => format!(" {link} the value was {not}{}", brief(value)),
        (Some(Condition::Version(version)), _) => format!(" {link} the version was {not}{version}"),
    };
    format!("{} {verb}{version}{clause}", operation.process())
}
