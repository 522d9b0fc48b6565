//! Tests custom models and the linearizations that the search returns. Small histories are compared
//! with brute force (Wing and Gong), and large histories must finish within a step budget.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::linearization::Orders;
use hearsay_checkers::model::{AnyOf, Call, Model, NondeterministicModel, judge_model};
use hearsay_checkers::record::{Datum, Process, Record, Recording};
use hearsay_checkers::{Budget, Case, CheckOptions, EventType, Judgement, Linearization, OpIndex, linearizations};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

/// A combined register, queue, stack and set. The function name selects the behavior.
struct Anything;

impl Model for Anything {
    type State = Vec<Datum>;

    fn initial(&self) -> Vec<Datum> {
        Vec::new()
    }

    fn step(&self, state: &Vec<Datum>, call: &Call) -> Option<Vec<Datum>> {
        let mut after = state.clone();
        let returned = match &*call.f {
            "write" => {
                after = vec![call.argument.clone()];
                return Some(after);
            }
            "enqueue" | "push" => {
                after.push(call.argument.clone());
                return Some(after);
            }
            "add" => {
                if let Err(place) = after.binary_search(&call.argument) {
                    after.insert(place, call.argument.clone());
                }
                return Some(after);
            }
            "read" => after.last().cloned(),
            "contains" => Some(Datum::Bool(after.contains(&call.argument))),
            "dequeue" => (!after.is_empty()).then(|| after.remove(0)),
            "pop" => after.pop(),
            "cas" => {
                let [from, to] = call.argument.items().expect("a pair") else { panic!("a pair") };
                return (state.last() == Some(from)).then(|| vec![to.clone()]);
            }
            other => panic!("no function {other}"),
        };

        let returned = returned.unwrap_or(Datum::Nil);
        call.result.as_ref().is_none_or(|result| *result == returned).then_some(after)
    }
}

#[derive(Clone, Debug)]
struct Step {
    process: u64,
    f: &'static str,
    argument: Datum,
    result: Datum,
    kind: EventType,
    /// The number of other operations that may start before this one completes.
    overlap: u64,
}

/// Converts the steps to a recording in which operations of different processes overlap.
fn recording(steps: &[Step]) -> Recording {
    let mut records: Vec<Record> = Vec::new();
    let mut open: BTreeMap<u64, (Step, u64)> = BTreeMap::new();
    let end = |step: &Step, records: &mut Vec<Record>| {
        let value = if step.kind == EventType::Ok { step.result.clone() } else { step.argument.clone() };
        records.push(Record::new(step.kind, Process::Client(step.process), step.f, value));
    };

    let mut next_process = 100;
    for step in steps {
        let mut step = step.clone();
        let ending: Vec<u64> = open
            .iter()
            .filter(|(process, (_, remaining))| **process == step.process || *remaining == 0)
            .map(|(at, _)| *at)
            .collect();
        for process in ending {
            end(&open.remove(&process).expect("the operation is in flight").0, &mut records);
        }

        if step.kind == EventType::Info {
            // An indeterminate operation gets a fresh process.
            step.process = next_process;
            next_process += 1;
        }
        for (_, remaining) in open.values_mut() {
            *remaining = remaining.saturating_sub(1);
        }
        records.push(Record::new(EventType::Invoke, Process::Client(step.process), step.f, step.argument.clone()));
        open.insert(step.process, (step.clone(), step.overlap));
    }

    for (step, _) in open.values() {
        end(step, &mut records);
    }
    for (index, record) in (0..).zip(&mut records) {
        record.index = index;
    }
    Recording { records, ..Recording::default() }
}

/// Decides linearizability by trying every order.
fn has_order(recording: &Recording) -> bool {
    let operations = recording.operations().expect("the generated history is valid").all;
    let mut open = vec![(0_u32, Anything.initial())];
    let mut seen = BTreeSet::new();
    while let Some((done, state)) = open.pop() {
        if !seen.insert((done, state.clone())) {
            continue;
        }
        let remaining: Vec<usize> = (0..operations.len()).filter(|at| done >> at & 1 == 0).collect();
        if remaining.iter().all(|at| operations[*at].ended.is_none()) {
            return true;
        }
        for at in &remaining {
            let is_late = |other: &usize| operations[*other].ended.is_some_and(|ended| ended < operations[*at].began);
            if !remaining.iter().any(is_late)
                && let Some(after) = Anything.step(&state, &Call::of(&operations[*at]))
            {
                open.push((done | 1 << at, after));
            }
        }
    }
    false
}

/// Validates a linearization, and returns true if it omits no completed operation.
fn explains(recording: &Recording, found: &Linearization) -> bool {
    let operations = recording.operations().expect("the generated history is valid").all;
    let by_index: BTreeMap<OpIndex, _> = operations.iter().map(|operation| (operation.index(), operation)).collect();
    let mut state = Anything.initial();
    for (at, index) in found.order.iter().enumerate() {
        let operation = by_index[index];
        for before in &found.order[..at] {
            assert!(operation.ended.is_none_or(|ended| ended > by_index[before].began), "{found:?} breaks real time");
        }
        state = Anything.step(&state, &Call::of(operation)).expect("each operation returned a valid result");
    }
    let completed = operations.iter().filter(|operation| operation.ended.is_some());
    let places: Vec<usize> = completed
        .map(|operation| {
            let is_match = |index: &&OpIndex| **index == operation.index();
            found.order.iter().chain(&found.left_out).filter(is_match).count()
        })
        .collect();
    assert!(places.iter().all(|count| *count == 1), "{found:?} has each completed operation once");
    found.left_out.is_empty()
}

fn steps(functions: &'static [&'static str], unique: bool) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..4_u64, 0..functions.len(), 1..4_i64, 0..4_i64, 0..10_u8, 0..4_u64);
    proptest::collection::vec(step, 1..9).prop_map(move |steps| {
        let mut made = 0;
        let step = |(process, f, argument, result, kind, overlap): (u64, usize, i64, i64, u8, u64)| {
            made += 1;
            let f = functions[f];
            let number = |value: i64| if value == 0 { Datum::Nil } else { Datum::Int(value) };
            let argument = number(if unique { made } else { argument });
            let (argument, result) = match f {
                "read" | "dequeue" | "pop" => (Datum::Nil, number(result)),
                "contains" => (argument, Datum::Bool(result > 1)),
                "cas" => (Datum::List(vec![number(result.max(1)), argument.clone()]), Datum::Nil),
                _ => (argument.clone(), argument),
            };
            let result = if f == "cas" { argument.clone() } else { result };
            let kind = if kind == 0 { EventType::Info } else { EventType::Ok };
            Step { process, f, argument, result, kind, overlap }
        };
        steps.into_iter().map(step).collect()
    })
}

fn compare(functions: &'static [&'static str], unique: bool, find: impl Fn(&Case) -> Vec<Linearization>) {
    let mut runner = TestRunner::new_with_rng(
        Config { cases: 1_000, failure_persistence: None, ..Config::default() },
        proptest::test_runner::TestRng::deterministic_rng(proptest::test_runner::RngAlgorithm::ChaCha),
    );
    let mut with = std::cell::Cell::new(0);
    let mut without = std::cell::Cell::new(0);
    let outcome = runner.run(&steps(functions, unique), |steps| {
        let recording = recording(&steps);
        let case = Case { recording: Some(recording), ..Case::default() };
        let recording = case.recording.as_ref().expect("the case has a recording");
        let found = find(&case);
        prop_assert_eq!(found.len(), 1);
        let has_order = has_order(recording);
        prop_assert_eq!(explains(recording, &found[0]), has_order);
        let count = if has_order { &with } else { &without };
        count.set(count.get() + 1);
        Ok(())
    });
    outcome.unwrap_or_else(|error| panic!("{error}"));
    assert!(*with.get_mut() > 50 && *without.get_mut() > 50, "both kinds were tried: {with:?}, {without:?}");
}

fn model_linearizations(case: &Case) -> Vec<Linearization> {
    let orders = Orders::default();
    let options = CheckOptions { orders: Some(orders.clone()), ..CheckOptions::default() };
    judge_model("anything", &Anything, case, &options);
    orders.take()
}

fn register_linearizations(case: &Case) -> Vec<Linearization> {
    linearizations(case, "linearizable", &CheckOptions::default())
}

#[test]
fn register_linearizations_match_brute_force() {
    compare(&["read", "write"], true, register_linearizations);
    compare(&["read", "read", "write", "cas"], false, register_linearizations);
}

#[test]
fn model_linearizations_match_brute_force() {
    compare(&["enqueue", "dequeue"], true, model_linearizations);
    compare(&["push", "pop"], false, model_linearizations);
    compare(&["add", "contains"], false, model_linearizations);
}

/// Simulates constantly busy clients of a correct object.
fn busy(clients: u64, operations: u64, mut next: impl FnMut(u64, u64) -> (&'static str, Datum)) -> Recording {
    let mut state = Anything.initial();
    let mut rng_state = 1_u64;
    let mut random_below = |below: u64| {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) % below
    };

    let mut records = Vec::new();
    let mut in_flight: Vec<Option<(Call, bool)>> = vec![None; clients as usize];
    let mut begun = 0;
    while begun < operations || in_flight.iter().any(Option::is_some) {
        let client = random_below(clients);
        let process = Process::Client(client);
        match &mut in_flight[client as usize] {
            idle @ None if begun < operations => {
                begun += 1;
                let (f, argument) = next(begun, random_below(100));
                records.push(Record::new(EventType::Invoke, process.clone(), f, argument.clone()));
                *idle = Some((Call { process, f: f.into(), key: None, argument, result: None }, false));
            }
            None => {}
            Some((call, is_done @ false)) => {
                let results = state.iter().take(1).chain(state.last()).cloned();
                let results = results.chain([call.argument.clone(), Datum::Nil, Datum::Bool(true), Datum::Bool(false)]);
                for result in results {
                    call.result = Some(result);
                    if let Some(after) = Anything.step(&state, call) {
                        state = after;
                        break;
                    }
                }
                *is_done = true;
            }
            Some((call, true)) => {
                let result = if matches!(&*call.f, "write" | "push" | "enqueue" | "add") {
                    &call.argument
                } else {
                    call.result.as_ref().expect("the operation has completed")
                };
                records.push(Record::new(EventType::Ok, process, &call.f, result.clone()));
                in_flight[client as usize] = None;
            }
        }
    }

    for (index, record) in (0..).zip(&mut records) {
        record.index = index;
    }
    Recording { records, ..Recording::default() }
}

fn check_busy(recording: Recording) -> Judgement {
    let case = Case { recording: Some(recording), ..Case::default() };
    let budget = Budget { steps_max: 30_000_000, ..Budget::default() };
    let verdict = judge_model("anything", &Anything, &case, &CheckOptions { budget, ..CheckOptions::default() });
    println!("{:?}", verdict.explanation);
    verdict.judgement
}

#[test]
fn long_concurrent_histories_finish_within_budget() {
    let number = |value: u64| Datum::Int(value as i64);
    let queue = busy(5, 3_000, |at, roll| if roll < 45 { ("enqueue", number(at)) } else { ("dequeue", Datum::Nil) });
    assert_eq!(check_busy(queue), Judgement::Holds);
    let set = busy(5, 3_000, |at, roll| (if roll < 50 { "add" } else { "contains" }, number(at % 100)));
    assert_eq!(check_busy(set), Judgement::Holds);
    let stack = busy(5, 3_000, |at, roll| if roll < 35 { ("push", number(at)) } else { ("pop", Datum::Nil) });
    assert_eq!(check_busy(stack), Judgement::Holds);
}

#[test]
fn a_hundred_thousand_operations_on_one_register_have_an_order() {
    let register =
        busy(20, 100_000, |at, roll| if roll < 50 { ("write", Datum::Int(at as i64)) } else { ("read", Datum::Nil) });
    let case = Case { recording: Some(register), ..Case::default() };
    let found = linearizations(&case, "linearizable", &CheckOptions::default());
    assert_eq!((found.len(), found[0].order.len(), found[0].left_out.len()), (1, 100_000, 0));
}

#[test]
fn partial_linearization_omits_only_the_lost_write() {
    let step = |process, f, argument, result| Step { process, f, argument, result, kind: EventType::Ok, overlap: 0 };
    let mut steps =
        vec![step(0, "write", Datum::Int(1), Datum::Int(1)), step(1, "write", Datum::Int(2), Datum::Int(2))];
    steps.extend((0..10).map(|_| step(2, "read", Datum::Nil, Datum::Int(1))));
    let case = Case { recording: Some(recording(&steps)), ..Case::default() };
    let found = linearizations(&case, "linearizable", &CheckOptions::default());
    assert_eq!((found[0].order.len(), found[0].left_out.as_slice()), (11, &[OpIndex(2)][..]));
}

/// A coin that may show either side after a toss.
struct Coin;

impl NondeterministicModel for Coin {
    type State = Datum;

    fn initial(&self) -> Vec<Datum> {
        vec![Datum::text("heads")]
    }

    fn step(&self, state: &Datum, call: &Call) -> Vec<Datum> {
        match &*call.f {
            "toss" => vec![Datum::text("heads"), Datum::text("tails")],
            _ if call.result.as_ref().is_none_or(|seen| seen == state) => vec![state.clone()],
            _ => Vec::new(),
        }
    }

    fn describe(&self, call: &Call) -> String {
        call.result.as_ref().map_or_else(|| "tossed it".to_owned(), |side| format!("looked and saw {side}"))
    }
}

#[test]
fn nondeterministic_state_is_fixed_by_an_observation() {
    let check = |seen: [&str; 2]| {
        let mut steps = vec![Step {
            process: 0,
            f: "toss",
            argument: Datum::Nil,
            result: Datum::Nil,
            kind: EventType::Ok,
            overlap: 0,
        }];
        steps.extend(seen.map(|side| Step { f: "look", result: Datum::text(side), ..steps[0].clone() }));
        let case = Case { recording: Some(recording(&steps)), ..Case::default() };
        judge_model("coin", &AnyOf(Coin), &case, &CheckOptions::default())
    };
    assert_eq!(check(["tails", "tails"]).judgement, Judgement::Holds);
    let verdict = check(["tails", "heads"]);
    assert_eq!(verdict.judgement, Judgement::Violated);
    assert!(verdict.explanation.concat().contains("saw \"heads\""), "{:?}", verdict.explanation);
}

/// One client pops a value that another pushes later, according to a different clock.
#[test]
fn clock_error_applies_to_custom_models() {
    let at = |time: u64, kind: EventType, client: u64, f: &str, value: Datum| Record {
        time: Some(time),
        ..Record::new(kind, Process::Client(client), f, value)
    };
    let one = || Datum::Int(1);
    let records = vec![
        at(1, EventType::Invoke, 2, "push", Datum::Int(7)),
        at(2, EventType::Ok, 2, "push", Datum::Int(7)),
        at(20, EventType::Invoke, 1, "pop", Datum::Nil),
        at(21, EventType::Ok, 1, "pop", one()),
        at(30, EventType::Invoke, 2, "push", one()),
        at(31, EventType::Ok, 2, "push", one()),
    ];
    let check = |clock_error: u64, records: &[Record]| {
        let recording = Recording { records: records.to_vec(), ..Recording::default() };
        let case = Case { recording: Some(recording), ..Case::default() };
        judge_model("anything", &Anything, &case, &CheckOptions { clock_error, ..CheckOptions::default() })
    };
    let judgements = [0, 5, 9, 10].map(|clock_error| check(clock_error, &records).judgement);
    assert_eq!(judgements, [Judgement::Violated, Judgement::Violated, Judgement::Holds, Judgement::Holds]);
    assert!(check(10, &records).assumptions.iter().any(|assumption| assumption.contains("differ by at most 10 ns")));
    let untimed: Vec<Record> = records.into_iter().map(|record| Record { time: None, ..record }).collect();
    assert_eq!(check(10, &untimed).judgement, Judgement::Unknown);
}
