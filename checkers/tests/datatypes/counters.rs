//! Compares the linearizability of counters with a brute-force search, and checks long histories.

use hearsay_checkers::record::{Datum, Recording};
use hearsay_checkers::{CheckOptions, EventType, Judgement, Reason};
use proptest::prelude::Rng as _;
use proptest::test_runner::{RngAlgorithm, TestRng};

use crate::soak;
use crate::support::brute_force::{System, has_order, lines, run, verdict};

/// A correct counter.
#[derive(Clone, Copy)]
struct Counter {
    value: i64,
    amounts: &'static [i64],
    has_assignments: bool,
    returns_totals: bool,
}

impl System for Counter {
    fn ask(&self, _: u64, choice: u8) -> (&'static str, Datum) {
        match choice % 9 {
            0 if self.has_assignments => ("write", Datum::Int(i64::from(choice % 4))),
            1 if self.has_assignments && choice.is_multiple_of(2) => ("delete", Datum::Nil),
            0..5 => ("increment", Datum::Int(self.amounts[usize::from(choice / 9) % self.amounts.len()])),
            _ => ("read", Datum::Nil),
        }
    }

    fn act(&mut self, _: u64, f: &str, argument: &Datum) -> Option<Datum> {
        self.value = argument.as_int().unwrap_or(0) + if matches!(f, "write" | "delete") { 0 } else { self.value };
        Some(if f == "read" || (f == "increment" && self.returns_totals) { Datum::Int(self.value) } else { Datum::Nil })
    }
}

fn record(counter: Counter, clients: u64, steps: usize, random: &mut TestRng) -> Recording {
    run(counter, clients, &(0..steps).map(|_| random.next_u32() as u8).collect::<Vec<_>>(), true)
}

fn results(recording: &mut Recording) -> impl Iterator<Item = &mut i64> {
    let completions = recording.records.iter_mut().filter(|record| record.kind == EventType::Ok);
    completions.filter_map(|record| if let Datum::Int(value) = &mut record.value { Some(value) } else { None })
}

#[test]
fn linearizable_counters_match_their_definition() {
    let mut random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let cases = soak::cases(30_000) as usize;
    let mut decided = [0, 0];
    for case in 0..cases {
        let amounts = [&[1][..], &[-2], &[0, 1, 2, 5], &[1, -1], &[3, -2, 1]][case % 5];
        let counter = Counter { value: 0, amounts, has_assignments: case % 2 == 0, returns_totals: case % 7 < 2 };
        let mut recording = record(counter, 1 + case as u64 % 3, 40, &mut random);
        for value in results(&mut recording) {
            *value += [amounts[0], -amounts[0], -1].get(random.next_u32() as usize % 20).unwrap_or(&0);
        }

        let operations = recording.operations().unwrap().all;
        let increments = || operations.iter().filter(|op| op.f() == "increment");
        let only_echoes = increments().all(|op| op.value() == op.argument());
        let is_valid = has_order(&operations, 0, &|value, op| {
            let mut counter = Counter { value: *value, ..counter };
            let result = counter.act(0, op.f(), op.argument());
            Vec::from_iter((!op.is_ok() || op.result() == result.as_ref()).then_some(counter.value))
        });

        let found = verdict(&recording, "linearizable", &CheckOptions::default());
        let has_other_convention = found.reason() == Some(Reason::Ambiguous)
            || found.assumptions.iter().any(|assumption| assumption.contains("previous value"));
        if only_echoes || found.reason() == Some(Reason::NothingToJudge) || (has_other_convention && !is_valid) {
            continue;
        }
        let expected = if is_valid { Judgement::Holds } else { Judgement::Violated };
        assert_eq!(found.judgement, expected, "{:?}\n{}", found.explanation, lines(&recording));
        decided[usize::from(is_valid)] += 1;
    }
    assert!(decided.iter().all(|count| *count > cases / 5), "{decided:?}");
}

#[test]
fn long_histories_with_many_timeouts_need_no_search() {
    let mut random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut options = CheckOptions::default();
    options.budget.steps_max = 0;

    for (amounts, correct) in [(&[1][..], Judgement::Holds), (&[1, 5], Judgement::Unknown)] {
        let counter = Counter { value: 0, amounts, has_assignments: false, returns_totals: false };
        let mut recording = record(counter, 10, 30_000, &mut random);
        assert_eq!(verdict(&recording, "linearizable", &options).judgement, correct);

        *results(&mut recording).last().unwrap() -= 200;
        assert_eq!(verdict(&recording, "counter", &options).judgement, Judgement::Holds);
        assert_eq!(verdict(&recording, "linearizable", &options).judgement, Judgement::Violated);
    }
}
