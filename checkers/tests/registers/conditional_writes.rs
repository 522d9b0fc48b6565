//! Compares the check of conditional writes with a search of all orders.

use hearsay_checkers::import::{Reading, Settings};
use hearsay_checkers::{Case, CheckOptions, Judgement, judge};
use proptest::prelude::*;

#[derive(Clone, Copy, Debug)]
enum Call {
    Get,
    Put,
    Delete,
    Cas(u8),
    IfAbsent,
    IfPresent,
    IfVersion(u8),
}

/// The value, or 0 for an absent key, and the number of writes since the key was created.
type State = (u8, u8);

#[derive(Clone, Debug)]
struct Operation {
    call: Call,
    /// The state that the operation read or wrote.
    state: State,
    start: usize,
    end: usize,
    /// Whether the condition was true, or `None` after a timeout.
    is_applied: Option<bool>,
}

/// Returns the state after a call, or `None` if its condition is false.
fn step(state @ (current, version): State, call: Call, value: u8) -> Option<State> {
    let is_met = match call {
        Call::Get => return Some(state),
        Call::Delete => return Some((0, 0)),
        Call::Put => true,
        Call::Cas(expected) => current == expected,
        Call::IfAbsent => current == 0,
        Call::IfPresent => current != 0,
        Call::IfVersion(expected) => version == expected,
    };
    is_met.then_some((value, version + 1))
}

fn has_order(state: State, rest: &[Operation]) -> bool {
    let Some(deadline) = rest.iter().filter(|it| it.is_applied.is_some()).map(|it| it.end).min() else { return true };
    rest.iter().enumerate().filter(|(_, it)| it.start < deadline).any(|(at, it)| {
        let next = step(state, it.call, it.state.0);
        let is_explained =
            it.is_applied.is_none_or(|is_applied| next.map(|it| it.0) == is_applied.then_some(it.state.0));
        is_explained && has_order(next.unwrap_or(state), &[&rest[..at], &rest[at + 1..]].concat())
    })
}

/// Generates overlapping operations of a correct store.
fn operations(has_versions: bool) -> impl Strategy<Value = Vec<Operation>> {
    let choices = (0..6 + usize::from(has_versions), 1..4_u8, 1..4_u8, 0..15_usize, 0..15_usize, 0..6);
    prop::collection::vec(choices, 2..9).prop_map(|choices| {
        let mut current = (0, 0);
        let execute = |(at, (kind, value, expected, before, after, luck)): (usize, (usize, _, _, usize, usize, _))| {
            use Call::{Cas, Delete, Get, IfAbsent, IfPresent, IfVersion, Put};
            let call = [Get, Put, Delete, Cas(expected), IfAbsent, IfPresent, IfVersion(expected)][kind];
            let next = step(current, call, value);
            current = next.unwrap_or(current);
            let start = 20 * at + 100 - 2 * before;
            let end = 20 * at + 101 + 2 * after;
            Operation {
                call,
                state: next.unwrap_or((value, 0)),
                start,
                end,
                is_applied: (luck > 0).then_some(next.is_some()),
            }
        };
        choices.into_iter().enumerate().map(execute).collect()
    })
}

fn is_violated(operations: &[Operation], has_versions: bool) -> bool {
    let mut log = "client,op,value,expected,expected_version,version,status,start,end\n".to_owned();
    let cell = |number: u8| if number == 0 { String::new() } else { number.to_string() };
    for (client, Operation { call, state, start, end, is_applied }) in operations.iter().enumerate() {
        let (f, expected, expected_version) = match *call {
            Call::Get => ("get", 0, 0),
            Call::Put => ("put", 0, 0),
            Call::Delete => ("delete", 0, 0),
            Call::Cas(expected) => ("cas", expected, 0),
            Call::IfAbsent => ("put-if-absent", 0, 0),
            Call::IfPresent => ("put-if-present", 0, 0),
            Call::IfVersion(expected) => ("put", 0, expected),
        };
        let status = match (is_applied, call) {
            (None, _) => 504,
            (Some(true), _) => 200,
            (Some(false), Call::IfPresent) => 404,
            (Some(false), _) => 412,
        };
        let cells = [state.0, expected, expected_version, state.1 * u8::from(has_versions)].map(cell).join(",");
        log += &format!("{client},{f},{cells},{status},{start},{end}\n");
    }

    let mut settings = Settings::default();
    let mut reading = Reading::default();
    reading.assume("initial", &["empty"]).unwrap();
    settings.use_reading(reading);
    settings.interpret_for_built_in_models(&[]);
    let recording = settings.read(&mut [("", &mut log.as_bytes())]).recording.expect(&log);
    let case = Case { recording: Some(recording), ..Case::default() };
    judge(&case, &["linearizable"], &CheckOptions::default()).unwrap()[0].judgement == Judgement::Violated
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_wrong_answer_is_found_exactly_if_no_order_explains_it(mut operations in operations(false), skip in 0..3_usize) {
        let mut conditional = operations.iter_mut().filter(|it| !matches!(it.call, Call::Get | Call::Put | Call::Delete));
        if let Some(wrong) = conditional.nth(skip) {
            wrong.is_applied = wrong.is_applied.map(|is_applied| !is_applied);
        }
        prop_assert_eq!(is_violated(&operations, false), !has_order((0, 0), &operations));
    }

    #[test]
    fn a_correct_store_with_versions_is_never_blamed(operations in operations(true)) {
        prop_assert!(!is_violated(&operations, true));
    }
}
