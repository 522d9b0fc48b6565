//! Tests that the default models of a long history, which examine only a part of it, give the verdicts of complete checks.

use std::cell::Cell;
use std::fmt::Write;

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Judgement, judge, strongest};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

const OPERATIONS: usize = 7_000;

/// A client, a key, a choice of the function and the outcome, and the duration in half steps.
type Step = (usize, usize, u8, usize);

/// The step from which reads are wrong, the number of such steps, and the number of versions that they miss. A read that
/// misses none returns a value that no client wrote.
type Fault = (usize, usize, usize);

/// Returns the history of registers that are atomic outside the faults. The first key also has deletes if `has_deletes`.
fn history(steps: &[Step], keys: usize, faults: &[Fault], has_deletes: bool) -> Case {
    let mut versions = vec![vec!["nil".to_owned()]; keys];
    let mut processes = [0, 1, 2, 3, 4, 5];
    let mut busy_until = [0; 6];
    let mut events = Vec::new();
    for (at, &(client, key, choice, duration)) in steps.iter().enumerate() {
        if busy_until[client] >= 2 * at {
            continue;
        }
        busy_until[client] = 2 * (at + duration) + 1;

        let key = key % keys;
        let known = &mut versions[key];
        let fault = faults.iter().find(|(from, length, _)| (*from..from + length).contains(&at));
        let (f, value) = match (choice, fault) {
            (0..45, _) => ("write", at.to_string()),
            (45..48, _) if has_deletes && key == 0 => ("delete", "nil".to_owned()),
            (_, Some((.., 0))) => ("read", "-1".to_owned()),
            (_, Some((.., age))) => ("read", known[known.len().saturating_sub(1 + age)].clone()),
            (_, None) => ("read", known[known.len() - 1].clone()),
        };
        if f != "read" {
            known.push(value.clone());
        }

        let fields = format!(":process {}, :f :{f}, :key {key}", processes[client]);
        let outcome = if choice == 0 { "info" } else { "ok" };
        processes[client] += if choice == 0 { 6 } else { 0 };
        events.push((2 * at, format!(":type :invoke, {fields}, :value {}", if f == "read" { "nil" } else { &value })));
        events.push((busy_until[client], format!(":type :{outcome}, {fields}, :value {value}")));
    }

    events.sort();
    let mut text = String::new();
    for (index, (_, fields)) in events.iter().enumerate() {
        writeln!(text, "{{:index {index}, {fields}}}").unwrap();
    }
    Case { recording: Some(read_recording(text.as_bytes(), &ImportOptions::default()).unwrap()), ..Case::default() }
}

#[test]
fn the_focus_gives_the_verdicts_of_the_complete_history() {
    let steps = prop::collection::vec((0..6_usize, 0..12_usize, 0..100_u8, 0..3_usize), 2 * OPERATIONS);
    let fault = (0..2 * OPERATIONS, 2..30_usize, prop_oneof![1 => Just(0), 10 => 1..4_usize]);
    let inputs = (steps.no_shrink(), 1..12_usize, prop::collection::vec(fault, 1..3), prop::bool::weighted(0.2));
    let cases = hearsay_soak::cases(150);
    let by_key = Cell::new(0);
    let by_order = Cell::new(0);
    let violated = Cell::new(0);

    let mut runner = TestRunner::new(Config { cases, failure_persistence: None, ..Config::default() });
    let result = runner.run(&inputs, |(steps, keys, faults, has_deletes)| {
        let case = history(&steps, keys, &faults, has_deletes);
        let options = CheckOptions::default();
        for verdict in strongest(&case, &options).standings.into_iter().filter_map(|standing| standing.verdict) {
            let text = format!("{:?} {:?}", verdict.explanation, verdict.assumptions);
            let counter = match verdict.judgement {
                Judgement::Holds if text.contains("all others are linearizable") => &by_key,
                Judgement::Holds if text.contains("One order of all writes") => &by_order,
                Judgement::Violated if text.contains("The counts cover") => &violated,
                _ => continue,
            };
            counter.update(|count| count + 1);
            let complete = judge(&case, &[&verdict.checker], &options).unwrap().remove(0);
            prop_assert_eq!(complete.judgement, verdict.judgement, "{:?} {:?}", verdict, complete);
        }
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{:.2000}", error.to_string()));
    let counts = [by_key, by_order, violated].map(Cell::into_inner);
    assert!(counts.iter().all(|count| *count >= cases / 4), "{counts:?}");
}
