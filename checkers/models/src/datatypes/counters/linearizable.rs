//! Checks the linearizability of a counter, which clients may also set, reset or delete.
//!
//! Those three operations are *assignments*. The periods between them are first checked without a
//! search. That decides a key whose adds have one amount and never overlap an assignment. On other
//! keys it finds most violations, and the search decides the rest.

use std::collections::BTreeMap;

use super::counter::{self, CHECKER, assigned, change, is_assignment};
use super::increments::{self, Convention};
use crate::checker::read_results::is_read;
use crate::checker::{final_reads, per_key};
use crate::search::check::{ObjectResult, PriorCounts, check_object, check_objects};
use crate::search::frontier::{Called, Effect, Ended, Limits, SearchHints, SequentialModel, explore};
use crate::search::model::Call;
use crate::search::objects::{Cited, Object};
use crate::verdict::figure::Figure;
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::util::text::{capitalized, counted};

/// A period is left to the search if more earlier adds than this may take effect in it.
const CARRIED_ADDS_MAX: usize = 1_024;
/// The number of partial orders that the first, incomplete search tracks.
const WIDTH: usize = 16;

/// Checks each key. `totals` is the meaning of the results of adds, if they have one.
pub(super) fn check(history: &History<'_>, totals: Option<Convention>, options: &CheckOptions) -> Verdict {
    per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        final_reads::require_success(operations, check_key(operations, totals, options, verdict))
    })
}

fn amount(operation: &PairedOperation<'_>) -> Option<i64> {
    change(operation.f(), operation.argument())
}

fn check_key(
    operations: &[PairedOperation<'_>],
    totals: Option<Convention>,
    options: &CheckOptions,
    mut verdict: Verdict,
) -> Verdict {
    let mut operations = operations.to_vec();
    operations.retain(|op| op.is_ok() || (op.outcome == Outcome::Info && !is_read(op.f())));
    operations.sort_by_key(|op| op.began);

    let grows = |op: &PairedOperation<'_>| amount(op).is_none_or(|amount| amount >= 0) && Condition::of(op).is_none();
    let model = Counter { totals, only_grows: operations.iter().all(grows) };
    let Some(steps) = operations.iter().map(|op| model.parse(op)).collect::<Option<Vec<_>>>() else {
        return verdict.unknown(Reason::Malformed, "An operation on the counter has a value that is not an integer.");
    };
    let results = steps.iter().filter(|step| matches!(step, Step::Read(_) | Step::Add(_, Some(_)))).count() as u64;
    if results == 0 {
        verdict.count(per_key::IDLE_KEYS, 1);
        return verdict.unknown(Reason::NothingToJudge, "No operation returned the value of the counter.");
    }

    // The periods take a conditional assignment for a plain one.
    let creates_first = matches!(steps[0], Step::Swap(None, _));
    let has_conditions = steps.iter().skip(creates_first.into()).any(|step| matches!(step, Step::Swap(..)));

    match check_periods(&operations, &model) {
        Finding::Violated(violated) => *violated,
        Finding::Holds if !has_conditions => {
            verdict.count(Figure::ReadsJudged, results);
            let results = counted(results, "result");
            verdict.because(Judgement::Holds, format!("Checked {results}: one order explains every value."))
        }
        Finding::Holds | Finding::Undecided => search(&operations, steps, &model, results, options),
    }
}

/// The result of a check without a search.
enum Finding {
    Holds,
    Violated(Box<Verdict>),
    Undecided,
}

/// Checks each period between assignments. An operation that may lie outside its period counts as
/// indeterminate there, which can hide a violation but cannot cause one.
fn check_periods(operations: &[PairedOperation<'_>], model: &Counter) -> Finding {
    let end = |op: &PairedOperation<'_>| op.ended.unwrap_or(u32::MAX);
    let mut periods = operations.chunk_by(|_, next| !is_assignment(next.f())).peekable();
    let mut open = Vec::new();
    let mut assigned_until = None;
    let mut is_exact = true;

    while let Some(period) = periods.next() {
        let assignment = period.first().filter(|first| is_assignment(first.f()));
        let next = periods.peek().map(|next| next[0].began);
        open.retain(|earlier| end(earlier) >= period[0].began);
        if open.len() > CARRIED_ADDS_MAX {
            return Finding::Undecided;
        }
        open.extend(&period[usize::from(assignment.is_some())..]);

        let has_known_start = assigned_until < Some(period[0].began);
        assigned_until = assigned_until.max(assignment.map(end));
        if !has_known_start {
            is_exact = false;
            continue;
        }

        let mut relaxed = open.clone();
        for op in &mut relaxed {
            if Some(op.began) <= assigned_until || next.is_some_and(|next| end(op) >= next) {
                op.outcome = Outcome::Info;
                op.ended = None;
                is_exact = false;
            }
        }

        let assigned = assignment.and_then(|op| assigned(op).as_int());
        match check_period(&relaxed, assigned, model) {
            Finding::Holds => {}
            Finding::Undecided => is_exact = false,
            Finding::Violated(mut verdict) => {
                if let Some(assignment) = assignment {
                    let who = capitalized(&per_key::operation_label(assignment));
                    verdict.explanation.insert(0, format!("{who} set the counter to {}.", assigned.unwrap_or(0)));
                    verdict.operations.insert(0, assignment.index());
                }
                return Finding::Violated(verdict);
            }
        }
    }
    if is_exact { Finding::Holds } else { Finding::Undecided }
}

/// Checks the adds and reads of a counter that starts with the `assigned` value, or else is absent.
fn check_period(operations: &[PairedOperation<'_>], assigned: Option<i64>, model: &Counter) -> Finding {
    let initial = model.start(assigned).value;
    let verdict = Verdict::new(CHECKER.name);
    let amounts = || operations.iter().filter_map(amount).filter(|amount| *amount != 0);
    let finds_nothing = operations.iter().any(|op| is_read(op.f()) && op.is_ok() && op.value().is_nil());

    let (verdict, is_exact) = match model.totals {
        Some(totals) if increments::all_add_one(operations) => {
            (increments::check_by_position(operations, verdict, Convention { initial, ..totals }), true)
        }
        Some(totals) if totals.initial != 0 && finds_nothing => return Finding::Undecided,
        totals => {
            let bounds = counter::check_key(operations, initial, verdict);
            let first = amounts().next().unwrap_or(1);
            let is_monotonic = amounts().all(|amount| amount.signum() == first.signum());
            let conflict = (is_monotonic && bounds.judgement != Judgement::Violated)
                .then(|| find_conflicting_reads(operations, initial, first.signum().into()));
            (conflict.flatten().unwrap_or(bounds), totals.is_none() && amounts().all(|amount| amount == first))
        }
    };
    match verdict.judgement {
        Judgement::Violated => Finding::Violated(Box::new(verdict)),
        _ if is_exact && !(finds_nothing && assigned.is_some()) => Finding::Holds,
        _ => Finding::Undecided,
    }
}

/// Finds a read that lacks an add that an earlier read included. All adds must have the sign
/// `direction`, and all reads must be within their bounds.
///
/// Each add takes effect as late as possible: when it completes, or when a completing read needs it
/// and no other add completes sooner. An add may take effect in parts, so the test is exact only if
/// all amounts are equal.
fn find_conflicting_reads(operations: &[PairedOperation<'_>], initial: i128, direction: i128) -> Option<Verdict> {
    let mut events = Vec::new();
    for (at, op) in operations.iter().enumerate() {
        events.push((op.began, false, at));
        events.extend(op.ended.map(|ended| (ended, true, at)));
    }
    events.sort_unstable();

    // `progress` is the least distance from the initial value. `witness` last raised it by a read.
    let mut progress = 0;
    let mut witness = None;
    let mut pending: BTreeMap<(u32, usize), i128> = BTreeMap::new();
    for (position, is_end, at) in events {
        let op = &operations[at];
        let seen = op.result().and_then(counter::total).map(|value| (i128::from(value) - initial) * direction);
        match (amount(op), seen, is_end) {
            (Some(amount), _, false) => {
                pending.insert((op.ended.unwrap_or(u32::MAX), at), i128::from(amount).abs());
            }
            (Some(_), _, true) => progress += pending.remove(&(position, at)).unwrap_or(0),
            (None, Some(seen), false) if seen < progress => {
                let mut verdict = Verdict { violations: 1, ..Verdict::new(CHECKER.name) };
                verdict.found(Kind::StaleRead, 1);
                for read in witness.into_iter().chain([op]) {
                    let who = capitalized(&per_key::operation_label(read));
                    verdict.explanation.push(format!("{who} read {}.", read.value()));
                    verdict.involve(read.index());
                }
                let reached = initial + progress * direction;
                let reason = format!(
                    "The counter had reached {reached} before the second read started, and no operation moves it back."
                );
                return Some(verdict.because(Judgement::Violated, reason));
            }
            (None, Some(seen), true) => {
                while progress < seen
                    && let Some((add, amount)) = pending.pop_first()
                {
                    let part = amount.min(seen - progress);
                    pending.extend((part < amount).then_some((add, amount - part)));
                    progress += part;
                    witness = Some(op);
                }
            }
            (None, ..) => {}
        }
    }
    None
}

fn search(
    operations: &[PairedOperation<'_>],
    steps: Vec<Step>,
    model: &Counter,
    results: u64,
    options: &CheckOptions,
) -> Verdict {
    let cited = (0..).zip(operations).map(|(number, op)| Cited { number, index: op.index() });
    let mut object = Object { key: None, calls: Vec::new(), operations: cited.collect() };
    for (op, call) in operations.iter().zip(steps) {
        object.calls.push(Called { call, began: op.began.into(), ended: op.ended.map(u64::from), optional: false });
    }

    let initial = [model.start(None)];
    let budget = &options.budget;
    let verdict = Verdict::new(CHECKER.name);
    let describe = |number: u32| {
        let call = Call::of_paired(&operations[number as usize]);
        format!("{} {call}", call.process)
    };
    check_objects(&[object], &describe, verdict, options, Kind::NotLinearizable, PriorCounts::default(), |object| {
        let hints = SearchHints { width: WIDTH, ..SearchHints::default() };
        let result = match explore(model, &initial, &object.calls, Limits { budget }, hints).ended {
            Ended::Linearizable => ObjectResult::Holds,
            Ended::Unknown(why) => ObjectResult::Unknown(why),
            Ended::Impossible(_) => check_object(model, &initial, None, &object.calls, None, budget),
        };
        (result, results, None)
    })
}

/// The sequential specification.
struct Counter {
    totals: Option<Convention>,
    only_grows: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    value: i128,
    /// Whether a client stored a value, so that a read must find the counter.
    is_stored: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// A read, whose result is `None` if it did not find the counter.
    Read(Option<i64>),
    /// An amount, and the total that the add returned.
    Add(i64, Option<i64>),
    Assign(State),
    /// An assignment that requires a value, or an absent counter.
    Swap(Option<i64>, State),
}

impl Counter {
    fn start(&self, assigned: Option<i64>) -> State {
        let absent = self.totals.map_or(0, |totals| totals.initial);
        State { value: assigned.map_or(absent, i128::from), is_stored: assigned.is_some() }
    }

    fn parse(&self, op: &PairedOperation<'_>) -> Option<Step> {
        match op.f() {
            f if is_read(f) => counter::total(op.value()).map(|_| Step::Read(op.value().as_int())),
            f if is_assignment(f) => {
                let state = counter::total(assigned(op)).map(|_| self.start(assigned(op).as_int()))?;
                Some(match Condition::of(op) {
                    Some(Condition::Value(expected)) => Step::Swap(expected.as_int(), state),
                    _ => Step::Assign(state),
                })
            }
            _ => Some(Step::Add(amount(op)?, self.totals.and_then(|_| op.result()?.as_int()))),
        }
    }
}

impl SequentialModel for Counter {
    type State = State;
    type Call = Step;

    fn step(&self, state: &State, call: &Step) -> Option<State> {
        match *call {
            Step::Read(None) => (*state == self.start(None)).then_some(*state),
            Step::Read(Some(value)) => (state.value == value.into()).then_some(*state),
            Step::Add(amount, total) => {
                let value = state.value + i128::from(amount);
                let returned = if self.totals.is_some_and(|it| it.returns_previous) { state.value } else { value };
                total.is_none_or(|total| returned == total.into()).then_some(State { value, ..*state })
            }
            Step::Assign(state) => Some(state),
            Step::Swap(expected, new) => self.step(state, &Step::Read(expected)).and(Some(new)),
        }
    }

    fn effect(&self, call: &Step) -> Effect {
        match call {
            Step::Read(_) => Effect::Observes,
            Step::Add(..) | Step::Swap(..) => Effect::Changes,
            Step::Assign(_) => Effect::Overwrites,
        }
    }

    fn is_same(&self, a: &Step, b: &Step) -> bool {
        a == b
    }

    fn may_still_fit(&self, state: &State, call: &Step) -> bool {
        !matches!(call, Step::Read(Some(value)) if self.only_grows && state.value > i128::from(*value))
    }
}
