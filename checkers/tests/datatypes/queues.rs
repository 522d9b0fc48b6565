//! Compares the stack and priority queue models with a brute-force search on small histories. Also
//! tests model selection, and that large histories need no search.

use crate::support::brute_force::{System, corrupt, has_order, lines, run, verdict};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::record::{Datum, Recording};
use hearsay_checkers::{Budget, CheckOptions, Judgement, applicable};
use proptest::prelude::*;

use crate::soak;

/// A correct stack or priority queue.
struct Container {
    elements: Vec<i64>,
    is_stack: bool,
    /// Whether elements repeat.
    repeats: bool,
    /// Whether clients peek.
    peeks: bool,
    /// The number of pushes that were requested.
    pushes: std::cell::Cell<i64>,
}

impl Container {
    fn next(&self) -> Option<usize> {
        if self.is_stack {
            self.elements.len().checked_sub(1)
        } else {
            (0..self.elements.len()).min_by_key(|at| self.elements[*at])
        }
    }
}

impl System for Container {
    fn ask(&self, _: u64, choice: u8) -> (&'static str, Datum) {
        match choice % 8 {
            0..4 => {
                let number = self.pushes.get();
                self.pushes.set(number + 1);
                // Scramble the order of the elements.
                let number = if self.repeats { number % 2 } else { number * 5 % 11 };
                ("push", Datum::Int(number))
            }
            4 if self.peeks => ("peek", Datum::Nil),
            _ => ("pop", Datum::Nil),
        }
    }

    fn act(&mut self, _: u64, f: &str, argument: &Datum) -> Option<Datum> {
        let next = self.next();
        match (f, next) {
            ("push", _) => {
                self.elements.push(argument.as_int()?);
                Some(argument.clone())
            }
            (_, None) => Some(Datum::Nil),
            ("peek", Some(at)) => Some(Datum::Int(self.elements[at])),
            (_, Some(at)) => Some(Datum::Int(self.elements.remove(at))),
        }
    }
}

/// Searches for an order in which each operation returns the container's next element.
fn has_valid_order(recording: &Recording, is_stack: bool) -> bool {
    let operations = recording.operations().unwrap().all;
    has_order(&operations, Vec::new(), &|elements: &Vec<i64>, operation| {
        let mut after = elements.clone();
        if operation.f() == "push" {
            after.push(operation.argument().as_int().unwrap());
            if !is_stack {
                after.sort_unstable_by(|a, b| b.cmp(a));
            }
            return vec![after];
        }
        let next = if operation.f() == "pop" { after.pop() } else { after.last().copied() };
        let seen = operation.result().map(Datum::as_int);
        if seen.is_none_or(|seen| seen == next) { vec![after] } else { Vec::new() }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(3_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn containers_match_their_definition(
        choices in proptest::collection::vec(any::<u8>(), 0..42),
        changes in prop_oneof![Just(Vec::new()), proptest::collection::vec((0_usize..64, any::<u8>()), 1..4)],
        clients in 2_u64..5, is_stack: bool, repeats in 0_u8..4, peeks in 0_u8..4,
    ) {
        let container = Container {
            elements: Vec::new(), is_stack, repeats: repeats == 0, peeks: peeks == 0, pushes: std::cell::Cell::new(0),
        };
        let mut recording = run(container, clients, &choices, true);
        corrupt(&mut recording, &changes, &|number| Datum::Int(i64::from(number) % 11));
        let verdict = verdict(&recording, if is_stack { "stack" } else { "priority-queue" }, &CheckOptions::default());
        let has_result = recording.operations().unwrap().all.iter().any(|operation| operation.f() != "push" && operation.is_ok());
        // The search reports a history without evidence as unknown.
        let lacks_evidence = verdict.explanation[0].starts_with("No operation could have returned anything else");
        let expected = match has_valid_order(&recording, is_stack) {
            false => Judgement::Violated,
            true if !has_result || lacks_evidence => Judgement::Unknown,
            true => Judgement::Holds,
        };
        prop_assert_eq!(verdict.judgement, expected, "{:?}\n{}", verdict.explanation, lines(&recording));
    }
}

fn read(lines: &str) -> Recording {
    read_recording(lines.as_bytes(), &ImportOptions::default()).unwrap()
}

fn ok(process: usize, f: &str, argument: &str, result: &str) -> String {
    format!("{process} :invoke :{f} {argument}\n{process} :ok :{f} {result}\n")
}

#[test]
fn each_history_selects_the_right_model() {
    let cases = [
        (ok(0, "push", "1", "1") + &ok(0, "pop", "nil", "1"), "stack"),
        (ok(0, "push", "1", "1") + &ok(0, "pop", "nil", ":empty") + &ok(0, "peek", "nil", "1"), "stack"),
        (ok(0, "insert", "1", "1") + &ok(0, "delete-min", "nil", "1"), "priority-queue"),
        (ok(0, "add", "[3 \"a\"]", "nil") + &ok(0, "extractMin", "nil", "\"a\""), "priority-queue"),
        (ok(0, "enqueue", "{:priority 3, :value 9}", "nil") + &ok(0, "dequeue", "nil", "9"), "priority-queue"),
        (ok(0, "enqueue", "1", "1") + &ok(0, "dequeue", "nil", "1"), "queue"),
        (ok(0, "enqueue", "[1 2]", "[1 2]") + &ok(0, "dequeue", "nil", "[1 2]"), "queue"),
        (ok(0, "add", "1", "1") + &ok(0, "read", "nil", "[1]"), "set"),
    ];
    for (lines, model) in cases {
        assert_eq!(applicable(&read(&lines))[0], model, "{lines}");
    }
}

/// Generates alternating insertions and removals, with more insertions at first.
fn large_recording(operations: usize, is_stack: bool) -> Recording {
    let mut text = String::new();
    let mut elements = std::collections::BTreeMap::new();
    for turn in 0..operations {
        // Generate scattered, unique priorities.
        let element = turn * 48_271 % 2_147_483_647;
        if turn < operations / 2 && turn % 3 < 2 || elements.is_empty() {
            elements.insert(if is_stack { turn } else { element }, element);
            text += &ok(turn % 10, "push", &element.to_string(), "nil");
        } else {
            let next = if is_stack { elements.pop_last() } else { elements.pop_first() };
            text += &ok(turn % 10, "pop", "nil", &next.unwrap().1.to_string());
        }
    }
    read(&text)
}

#[test]
fn a_hundred_thousand_operations_need_no_search() {
    // Any search would exhaust this budget.
    let options = CheckOptions { budget: Budget { steps_max: 1, ..Budget::default() }, ..CheckOptions::default() };
    for (is_stack, model, other) in [(true, "stack", "priority-queue"), (false, "priority-queue", "stack")] {
        let recording = large_recording(100_000, is_stack);
        assert_eq!(verdict(&recording, model, &options).judgement, Judgement::Holds, "{model}");
        let other_verdict = verdict(&recording, other, &options);
        assert_eq!(other_verdict.judgement, Judgement::Violated, "{other}");
        assert!(other_verdict.explanation.len() <= 6, "{:?}", other_verdict.explanation);
    }
}
