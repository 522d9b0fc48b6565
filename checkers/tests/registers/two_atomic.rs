//! Compares the zone algorithm for 2-atomicity with the search, which is itself tested against
//! brute force. The histories have stale reads, many concurrent clients, tied times and
//! indeterminate writes, and are too long for brute force.

#[allow(dead_code, reason = "each test uses a part of it")]
use crate::support::clients::text;
use hearsay_checkers::search::{Called, Ended, LastVersions, Limits, RegisterCall, linearize};
use hearsay_checkers::{
    Budget, Case, CheckOptions, Event, EventType, Function, Judgement, Outcome, ProcessId, RunHistory, StopFn, judge,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::soak;

/// A generated operation: client, function selector, pause, duration, effect time, staleness
/// selector and outcome selector.
type Step = (usize, u8, u64, u64, u64, usize, u8);

#[derive(Clone, Copy, Debug)]
struct Shape {
    clients: usize,
    /// The exclusive upper bound of a pause. `length` bounds the duration of an operation.
    pause: u64,
    length: u64,
    /// The number of writes per 20 operations.
    writes: u8,
    /// One in this many reads may be stale.
    old_one_in: usize,
    /// The number of indeterminate writes per 20 writes.
    lost: u8,
}

fn shapes() -> impl Strategy<Value = Shape> {
    let fields = (2..7_usize, 1..12_u64, 1..40_u64, 2..19_u8, 1..6_usize, prop_oneof![2 => Just(0_u8), 1 => 1..12_u8]);
    fields.prop_map(|(clients, pause, length, writes, old_one_in, lost)| Shape {
        clients,
        pause,
        length,
        writes,
        old_one_in,
        lost,
    })
}

fn steps(length: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..6_usize, 0..20_u8, 0..1_000_u64, 0..1_000_u64, 0..1_000_u64, 0..64_usize, 0..20_u8);
    proptest::collection::vec(step, 2..length)
}

/// Builds a single-key history. Each operation has its own session, so only times order the
/// operations.
fn history(shape: Shape, steps: &[Step]) -> RunHistory {
    let mut clocks = vec![0; shape.clients];
    // The effect time, invocation time, completion time and index of each step.
    let mut spans = Vec::new();
    for (at, (client, _, pause, length, place, ..)) in steps.iter().copied().enumerate() {
        let clock = &mut clocks[client % shape.clients];
        let begin = *clock + pause % shape.pause;
        let end = begin + length % shape.length;
        *clock = end;
        spans.push((begin + place % (end - begin + 1), begin, end, at));
    }
    spans.sort_unstable();

    let mut versions: Vec<Option<u64>> = vec![None];
    let mut events = Vec::new();
    for (_, begin, end, at) in spans {
        let (_, selector, .., back, outcome) = steps[at];
        let is_write = selector < shape.writes;
        let (f, kind, value) = if is_write {
            let value = Some(at as u64 + 1);
            let kind = match outcome {
                19 => EventType::Fail,
                lost if lost < shape.lost => EventType::Info,
                _ => EventType::Ok,
            };
            // Half of the indeterminate writes take effect.
            if kind == EventType::Ok || (kind == EventType::Info && back % 2 == 0) {
                versions.push(value);
            }
            (Function::Write, kind, value)
        } else {
            let back = if back % shape.old_one_in == 0 { [1, 1, 2, 2, 2, 3, 3, 0][back % 8] } else { 0 };
            (Function::Read, EventType::Ok, versions[versions.len().saturating_sub(1 + back)])
        };

        let event = |time, kind, value| Event {
            index: 0,
            time,
            kind,
            process: ProcessId(at as u64),
            f,
            key: "k".to_owned(),
            value,
            items: None,
            node: None,
            error: None,
        };
        events.push((begin, false, at, event(begin, EventType::Invoke, if is_write { value } else { None })));
        events.push((end, true, at, event(end, kind, value)));
    }

    events.sort_by_key(|(time, is_end, at, _)| (*time, *is_end, *at));
    let events = events.into_iter().zip(0..).map(|((.., event), index)| Event { index, ..event });
    RunHistory::from_events(events.collect::<Vec<_>>()).unwrap()
}

fn calls(history: &RunHistory) -> Vec<Called<RegisterCall>> {
    let reads = history.operations.iter().filter(|op| op.f == Function::Read);
    let read: Vec<Option<u64>> = reads.map(|op| op.value).collect();
    let ops = history.operations.iter();
    let happened =
        ops.filter(|op| op.outcome == Outcome::Ok || (op.outcome == Outcome::Info && read.contains(&op.value)));
    let call = |op: &hearsay_checkers::Operation| {
        let value = op.value.unwrap_or(0) as u32;
        let call = if op.f == Function::Read { RegisterCall::Read(value) } else { RegisterCall::Write(value) };
        Called { call, began: op.invoked, ended: op.completed, optional: false }
    };
    happened.map(call).collect()
}

/// Asserts that the checker matches the search. `seen` counts violated, holding and inconclusive
/// searches.
fn agree(shape: Shape, steps: &[Step], seen: &mut [u32; 3]) -> Result<(), TestCaseError> {
    let history = history(shape, steps);
    let calls = calls(&history);
    let budget = Budget { steps_max: 3_000_000, ..Budget::default() };
    let expected = match linearize(&LastVersions { versions: 2 }, &[vec![0]], &calls, Limits { budget: &budget }) {
        Ended::Linearizable => true,
        Ended::Impossible(_) => false,
        Ended::Unknown(_) => {
            seen[2] += 1;
            return Ok(());
        }
    };
    seen[usize::from(expected)] += 1;
    let case = Case { history: history.clone(), ..Case::default() };
    let verdict = judge(&case, &["two-atomic"], &CheckOptions::default()).unwrap().remove(0);
    let message = format!("{}: {:#?}\n{}", verdict.judgement, verdict.explanation, text(&history));
    match verdict.judgement {
        Judgement::Holds => prop_assert!(expected, "no order, but {message}"),
        Judgement::Violated => prop_assert!(!expected && !verdict.operations.is_empty(), "an order, but {message}"),
        Judgement::Unknown => {
            prop_assert!(expected && verdict.explanation[0].starts_with("No operation could"), "{message}");
        }
    }
    Ok(())
}

fn run(cases: u32, length: usize) -> [u32; 3] {
    let mut seen = [0; 3];
    let mut runner =
        TestRunner::new(Config { cases: soak::cases(cases), failure_persistence: None, ..Config::default() });
    let counted = std::cell::RefCell::new(&mut seen);
    if let Err(error) =
        runner.run(&(shapes(), steps(length)), |(shape, steps)| agree(shape, &steps, &mut counted.borrow_mut()))
    {
        panic!("{error}");
    }
    println!("violated, held, not found out by the search: {seen:?}");
    seen
}

#[test]
fn zones_agree_with_the_search_on_short_histories() {
    let seen = run(5_000, 14);
    assert!(soak::is_quick() || seen[0] > 250 && seen[1] > 500 && seen[2] < 12, "{seen:?}");
}

#[test]
fn zones_agree_with_the_search_on_longer_histories() {
    let seen = run(800, 90);
    assert!(soak::is_quick() || seen[0] > 80 && seen[1] > 30, "{seen:?}");
}

/// With twenty clients the search is infeasible, but the zones still give a small counterexample.
#[test]
fn long_concurrent_histories_get_small_counterexamples() {
    let mut rng_state = 7_u64;
    let mut below = |bound: u64| {
        rng_state = rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (rng_state >> 33) % bound
    };
    let shape = Shape { clients: 20, pause: 200, length: 900, writes: 10, old_one_in: 1, lost: 1 };
    let mut steps: Vec<Step> = (0..20_000)
        .map(|at| (at % 20, below(20) as u8, below(1_000), below(1_000), below(1_000), 7, below(19) as u8))
        .collect();
    let check = |steps: &[Step]| {
        let case = Case { history: history(shape, steps), ..Case::default() };
        judge(&case, &["two-atomic"], &CheckOptions::default()).unwrap().remove(0)
    };
    let verdict = check(&steps);
    assert_eq!(verdict.judgement, Judgement::Holds, "{:?}", verdict.explanation);
    // Make every 50th read three versions stale.
    for at in (0..20_000).step_by(50) {
        steps[at].5 = 5;
    }
    let verdict = check(&steps);
    assert_eq!(verdict.judgement, Judgement::Violated, "{:?}", verdict.explanation);
    assert!((2..=9).contains(&verdict.operations.len()), "{:#?}", verdict.explanation);
}

#[test]
fn exhausted_budget_gives_unknown_with_reason() {
    let case = hearsay_checkers::dsl::case("p1 w x=1 [0..10]\np1 w x=2 [20..30]\np2 r x=1 [40..50]").unwrap();
    let check = |budget: Budget| {
        let options = CheckOptions { budget, ..CheckOptions::default() };
        let verdict = judge(&case, &["two-atomic"], &options).unwrap().remove(0);
        (verdict.judgement, verdict.explanation.join(" "))
    };
    assert_eq!(check(Budget { steps_max: 3, ..Budget::default() }).0, Judgement::Holds);
    let unknown = |why: &str| (Judgement::Unknown, format!("Key x: {why}"));
    let steps = Budget { steps_max: 2, ..Budget::default() };
    assert_eq!(
        check(steps),
        unknown(
            "The search reached its limit of 2 steps. Raise `budget.steps_max` with `--options` (`--budget` only limits \
         the time), or set a shorter `key_life` in the campaign so that each key has fewer operations."
        )
    );
    let stop = Budget { stop: Some(StopFn::new(|| true)), ..Budget::default() };
    assert_eq!(
        check(stop),
        unknown(
            "The check reached its time limit. Allow more time with `--budget`, or set a shorter `key_life` in the \
         campaign so that each key has fewer operations."
        )
    );
}
