//! Compares linearizability and 2-atomicity with a brute-force search (Wing and Gong), on registers
//! with repeated values.
//!
//! The native histories have tied times, deletes and many indeterminate operations. The imported
//! histories have compare-and-set and come in three formats. The reference shares only types with
//! the checkers.

use std::collections::BTreeSet;

use crate::support::clients::{self, Clients, SINGLE, text};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{
    Case, CheckOptions, Event, EventType, Function, Judgement, NilReads, Outcome, RunHistory, judge,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::soak;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Call {
    Read(u64),
    Write(u64),
    CompareAndSet(u64, u64),
}

/// An operation with its recorded times.
#[derive(Clone, Copy, Debug)]
struct Op {
    process: u64,
    call: Call,
    began: u64,
    /// The completion time, or `None` if the operation may take effect at any later time or never.
    ended: Option<u64>,
}

/// Returns true if some order respects sessions and real time, and has each read return one of the
/// last `versions` values. `ops` must be sorted by invocation.
fn some_order(ops: &[Op], versions: usize, initial: u64) -> bool {
    fn next(ops: &[Op], versions: usize, done: u32, last: &[u64], dead_ends: &mut BTreeSet<(u32, Vec<u64>)>) -> bool {
        let is_remaining = |at: &usize| done & (1 << at) == 0;
        if (0..ops.len()).filter(is_remaining).all(|at| ops[at].ended.is_none()) {
            return true;
        }
        if !dead_ends.insert((done, last.to_vec())) {
            return false;
        }

        (0..ops.len()).filter(is_remaining).any(|at| {
            let op = &ops[at];
            let must_be_first = |other: usize| {
                let in_session = ops[other].process == op.process && other < at;
                ops[other].ended.is_some_and(|ended| ended < op.began || in_session)
            };
            if (0..ops.len()).filter(is_remaining).any(must_be_first) {
                return false;
            }

            let mut last = last.to_vec();
            match op.call {
                Call::Read(value) if !last.contains(&value) => return false,
                Call::CompareAndSet(from, _) if last.last() != Some(&from) => return false,
                Call::Read(_) => {}
                Call::Write(value) | Call::CompareAndSet(_, value) => {
                    last.push(value);
                    if last.len() > versions {
                        last.remove(0);
                    }
                }
            }
            next(ops, versions, done | (1 << at), &last, dead_ends)
        })
    }

    next(ops, versions, 0, &[initial], &mut BTreeSet::new())
}

/// A generated operation: client, function selector, two values, pause, duration and outcome
/// selector.
type Step = (u64, u8, u64, u64, u64, u64, u8);

fn steps(length: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..4_u64, 0..10_u8, 0..3_u64, 0..3_u64, 0..4_u64, 0..8_u64, 0..20_u8);
    (proptest::collection::vec(step, 2..length), 0..6_u8).prop_map(|(mut steps, shape)| {
        for step in &mut steps {
            if shape < 3 {
                // Compress times so that they tie within and across sessions.
                step.4 /= 3;
                step.5 /= 5;
            }
            if shape % 3 == 1 {
                step.6 %= 8;
            }
            if shape % 3 == 2 {
                step.0 += SINGLE;
            }
        }
        steps
    })
}

/// Builds the events of a single-key history. With `unique`, written values do not repeat. Value 0
/// is null, and writing it is a delete.
fn events(steps: &[Step], unique: bool) -> Vec<Event> {
    let mut clients = Clients::new(4);
    let mut written = 0;
    for (client, selector, value, _, pause, length, outcome) in steps.iter().copied() {
        let mut value = value;
        let f = if selector < 5 { Function::Write } else { Function::Read };
        if unique && f == Function::Write {
            written += 1;
            value = written;
        } else if unique {
            value = (written + 1).saturating_sub(value);
        }
        let f = if f == Function::Write && value == 0 { Function::Delete } else { f };
        let kind = match outcome {
            0 | 1 => EventType::Info,
            2 => EventType::Fail,
            _ => EventType::Ok,
        };
        let value = Some(value).filter(|value| *value > 0);
        clients.take(&clients::Step { client, pause, length, f, key: "k", value, kind });
    }
    clients.events()
}

fn ops(history: &RunHistory) -> Vec<Op> {
    let happened = history.operations.iter().filter(|op| match op.f {
        Function::Read => op.outcome == Outcome::Ok,
        _ => op.outcome != Outcome::Fail,
    });
    let op = |op: &hearsay_checkers::Operation| {
        let value = op.value.unwrap_or(0);
        let call = if op.f == Function::Read { Call::Read(value) } else { Call::Write(value) };
        Op { process: op.process.0, call, began: op.invoked, ended: op.completed }
    };
    happened.map(op).collect()
}

fn run<S: Strategy>(cases: u32, strategy: &S, mut property: impl FnMut(S::Value) -> Result<(), TestCaseError>) {
    let mut runner =
        TestRunner::new(Config { cases: soak::cases(cases), failure_persistence: None, ..Config::default() });
    let property = std::cell::RefCell::new(&mut property);
    if let Err(error) = runner.run(strategy, |value| (property.borrow_mut())(value)) {
        panic!("{error}");
    }
}

/// Asserts that the history gets the reference verdict. `seen` counts
/// violated, holding and unknown verdicts.
fn agree(model: &str, versions: usize, history: &RunHistory, seen: &mut [u32; 3]) -> Result<(), TestCaseError> {
    let expected = some_order(&ops(history), versions, 0);
    let case = Case { history: history.clone(), ..Case::default() };
    let verdict = judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0);
    let message = format!("{model} {}: {:#?}\n{}", verdict.judgement, verdict.explanation, text(history));
    match verdict.judgement {
        Judgement::Holds => prop_assert!(expected, "no order, but {message}"),
        Judgement::Violated => prop_assert!(!expected, "there is an order, but {message}"),
        Judgement::Unknown => {
            let reason = verdict.explanation.join(" ");
            let no_evidence = ["No operation could have", "none began after", "same moment"];
            prop_assert!(no_evidence.iter().any(|phrase| reason.contains(phrase)), "{message}");
            prop_assert!(expected || reason.contains("same moment"), "a violation is unknown: {message}");
        }
    }
    seen[match verdict.judgement {
        Judgement::Violated => 0,
        Judgement::Holds => 1,
        Judgement::Unknown => 2,
    }] += 1;
    Ok(())
}

#[test]
fn linearizability_with_repeated_values_matches_reference() {
    let mut seen = [0; 3];
    run(4_000, &(steps(12), any::<bool>()), |(steps, unique)| {
        agree("linearizable", 1, &RunHistory::from_events(events(&steps, unique)).unwrap(), &mut seen)
    });
    println!("violated, held, unknown: {seen:?}");
    assert!(soak::is_quick() || seen[0] > 1_000 && seen[1] > 300, "{seen:?}");
}

#[test]
fn two_atomicity_matches_reference() {
    let mut seen = [0; 3];
    run(4_000, &(steps(12), any::<bool>()), |(steps, unique)| {
        agree("two-atomic", 2, &RunHistory::from_events(events(&steps, unique)).unwrap(), &mut seen)
    });
    println!("violated, held, unknown: {seen:?}");
    assert!(soak::is_quick() || seen[0] > 300 && seen[1] > 300, "{seen:?}");
}

/// A history file in an external format, with its operations timed by line position.
struct ImportedFile {
    text: String,
    ops: Vec<Op>,
    initial_value: u64,
}

/// Generates a file. `format` is 0 for one EDN map per line, 1 for an EDN vector, and 2 for a
/// Jepsen log. With `zero`, the register starts at 0 and nil never appears.
fn imported(steps: &[Step], format: u8, zero: bool) -> ImportedFile {
    let mut open: Vec<Option<(usize, Step)>> = vec![None; 4];
    let mut processes = [0_u64, 1, 2, 3];
    let mut lines: Vec<String> = Vec::new();
    let mut ops: Vec<Option<Op>> = Vec::new();

    let datum = |value: u64| match value {
        0 if !zero => "nil".to_owned(),
        value => value.to_string(),
    };
    let line = |process: u64, kind: &str, f: &str, value: &str, lines: &mut Vec<String>| {
        lines.push(match format {
            2 => format!("INFO  jepsen.util - {process}\t:{kind}\t:{f}\t{value}"),
            _ => format!("{{:f :{f} :value {value}, :type :{kind} :process {process}}}"),
        });
    };

    for step in steps {
        let client = (step.0 % SINGLE) as usize;
        let began = lines.len() as u64;
        match open[client].take() {
            None => {
                let call = match step.1 {
                    0..4 => Call::Read(step.2),
                    4..7 => Call::Write(step.2),
                    _ => Call::CompareAndSet(step.2, step.3),
                };
                let (f, value) = match call {
                    Call::Read(_) => ("read", "nil".to_owned()),
                    Call::Write(value) => ("write", datum(value)),
                    Call::CompareAndSet(from, to) => ("cas", format!("[{} {}]", datum(from), datum(to))),
                };
                line(processes[client], "invoke", f, &value, &mut lines);
                open[client] = Some((ops.len(), *step));
                let is_read = matches!(call, Call::Read(_));
                // A read that never completes constrains nothing.
                ops.push((!is_read).then_some(Op { process: processes[client], call, began, ended: None }));
            }
            Some((at, begun)) => {
                let (f, value) = match begun.1 {
                    0..4 => ("read", datum(step.2)),
                    4..7 => ("write", datum(begun.2)),
                    _ => ("cas", format!("[{} {}]", datum(begun.2), datum(begun.3))),
                };
                let process = processes[client];
                match step.6 {
                    0 | 1 => {
                        line(process, "info", f, if begun.1 < 4 { "nil" } else { &value }, &mut lines);
                        processes[client] += 4;
                    }
                    2 => {
                        line(process, "fail", f, if begun.1 < 4 { "nil" } else { &value }, &mut lines);
                        ops[at] = None;
                    }
                    _ => {
                        line(process, "ok", f, &value, &mut lines);
                        let begun_at = ops[at].map_or(0, |op| op.began);
                        let op = Op { process, call: Call::Read(step.2), began: begun_at, ended: Some(began) };
                        ops[at] = Some(match ops[at] {
                            Some(pending) => Op { ended: Some(began), ..pending },
                            None => op,
                        });
                    }
                }
            }
        }
    }

    // Recover the invocation positions, which were not stored for reads.
    let mut begun = BTreeSet::new();
    for (at, text) in lines.iter().enumerate() {
        if text.contains("invoke") {
            begun.insert(at as u64);
        }
    }
    let all: Vec<Op> =
        ops.iter().zip(&begun).filter_map(|(op, began)| op.map(|op| Op { began: *began, ..op })).collect();

    let text = match format {
        1 => format!("[{}]\n", lines.join("\n ; a comment\n")),
        _ => lines.join("\n") + "\n",
    };
    ImportedFile { text, ops: all, initial_value: 0 }
}

#[test]
fn linearizability_of_imported_histories_matches_reference() {
    let mut seen = [0; 3];
    run(6_000, &(steps(22), 0..3_u8, any::<bool>()), |(steps, format, zero)| {
        let imported = imported(&steps, format, zero);
        // If nil never appears, the register may have started as nil or as 0.
        let expected = some_order(&imported.ops, 1, if zero { u64::MAX } else { imported.initial_value })
            || (zero && some_order(&imported.ops, 1, 0));

        let recording =
            read_recording(imported.text.as_bytes(), &ImportOptions { keyed: Some(false), ..ImportOptions::default() });
        let Ok(recording) = recording else {
            prop_assert!(imported.text.lines().count() < 2, "{:?}\n{}", recording.err(), imported.text);
            return Ok(());
        };

        let case = Case { recording: Some(recording), ..Case::default() };
        // The reference treats a nil read as a read of an absent value.
        let options = CheckOptions { nil_reads: Some(NilReads::Absent), ..CheckOptions::default() };
        let verdict = judge(&case, &["linearizable"], &options).unwrap().remove(0);
        let message = format!("{}: {:#?}\n{}", verdict.judgement, verdict.explanation, imported.text);
        match verdict.judgement {
            Judgement::Holds => prop_assert!(expected, "no order, but {message}"),
            Judgement::Violated => prop_assert!(!expected, "there is an order, but {message}"),
            Judgement::Unknown => prop_assert!(expected, "a violation is unknown: {message}"),
        }

        seen[match verdict.judgement {
            Judgement::Violated => 0,
            Judgement::Holds => 1,
            Judgement::Unknown => 2,
        }] += 1;
        Ok(())
    });

    println!("violated, held, unknown: {seen:?}");
    assert!(soak::is_quick() || seen[0] > 600 && seen[1] > 300, "{seen:?}");
}

#[test]
fn a_key_with_repeated_values_does_not_hide_an_undecided_key() {
    // Each of three reads of `a` needs its own delete. The concurrent writes make the search long.
    let mut undecided = "p1 d a [0..900]\np2 d a [0..900]\n".to_owned();
    for value in 100..124 {
        undecided += &format!("p{value} w a={value} [1..900]\np{} r a={value} [2..900]\n", value + 100);
    }
    for value in 1..=3 {
        let at = value * 100;
        undecided += &format!("p0 w a={value} [{at}..{}]\np0 r a=null [{}..{}]\n", at + 10, at + 20, at + 30);
    }
    let repeated = "p3 w b=1 [0..10]\np3 w b=2 [20..30]\np3 w b=1 [40..50]\np3 r b=1 [60..70]\n";

    let mut options = CheckOptions::default();
    options.budget.steps_max = 100_000;
    let check = |text: &str| {
        let case = hearsay_checkers::dsl::case(text).unwrap();
        judge(&case, &["linearizable"], &options).unwrap().remove(0).judgement
    };
    assert_eq!(check(repeated), Judgement::Holds);
    assert_eq!(check(&undecided), Judgement::Unknown);
    assert_eq!(check(&format!("{undecided}{repeated}")), Judgement::Unknown);
    assert_eq!(check(&format!("{undecided}{}", repeated.replace("r b=1", "r b=2"))), Judgement::Violated);
}
