//! Compares the session, causal, regular and safe checkers with brute-force implementations of
//! their definitions, on small random histories of two keys. The reference shares only types with
//! the checkers.

use crate::support::clients::{self, Clients, SINGLE, text};
use hearsay_checkers::{
    Case, CheckOptions, Event, EventType, Function, Judgement, Operation, Outcome, REGISTER_MODELS, RunHistory, find,
    judge,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::soak;

const MODELS: [&str; 9] = [
    "monotonic-writes",
    "writes-follow-reads",
    "pram",
    "causal",
    "causal-convergence",
    "causal-memory",
    "sequential",
    "regular",
    "safe",
];
/// The register models that are tested in `definitions.rs`, `duplicate_writes.rs` and
/// `search/linearize.rs`.
const ELSEWHERE: [&str; 6] =
    ["read-your-writes", "monotonic-reads", "monotonic-quorum-reads", "linearizable", "two-atomic", "staleness"];
const WRITES_MAX: usize = 5;

/// A history in which each read is matched to its write.
struct Reference<'h> {
    ops: Vec<&'h Operation>,
    /// For each read, the index in `ops` of its write. `None` for reads of the initial version and
    /// for writes.
    from: Vec<Option<usize>>,
}

impl<'h> Reference<'h> {
    /// Returns `None` if a read returned a value that had not been written.
    fn new(history: &'h RunHistory) -> Option<Reference<'h>> {
        let counts = |op: &&Operation| match op.f {
            Function::Read => op.outcome == Outcome::Ok,
            _ => op.outcome != Outcome::Fail,
        };
        let ops: Vec<&Operation> = history.operations.iter().filter(counts).collect();
        let mut from = Vec::new();
        for op in &ops {
            let value = if op.f == Function::Read { op.value } else { None };
            let Some(value) = value else {
                from.push(None);
                continue;
            };
            let write = ops.iter().position(|write| {
                let same = write.f == Function::Write && write.key == op.key && write.value == Some(value);
                let later = write.process == op.process && write.index > op.index;
                same && write.invoked <= op.completed.unwrap() && !later
            })?;
            from.push(Some(write));
        }
        Some(Reference { ops, from })
    }

    fn is_read(&self, at: usize) -> bool {
        self.ops[at].f == Function::Read
    }

    fn in_session(&self, a: usize, b: usize) -> bool {
        self.ops[a].process == self.ops[b].process && a < b
    }

    /// The transitive closure of a relation.
    fn closure(&self, direct: impl Fn(usize, usize) -> bool) -> Vec<Vec<bool>> {
        let count = self.ops.len();
        let mut reach: Vec<Vec<bool>> = (0..count).map(|a| (0..count).map(|b| direct(a, b)).collect()).collect();
        for middle in 0..count {
            for a in 0..count {
                for b in 0..count {
                    reach[a][b] |= reach[a][middle] && reach[middle][b];
                }
            }
        }
        reach
    }

    /// Returns true if some order of `chosen` respects `before` and has each `checked` read return
    /// the latest write of its key.
    fn some_order(
        &self,
        chosen: &[usize],
        before: &dyn Fn(usize, usize) -> bool,
        checked: &dyn Fn(usize) -> bool,
    ) -> bool {
        fn next(
            reference: &Reference<'_>,
            remaining: &mut Vec<usize>,
            latest: &mut Vec<(String, usize)>,
            before: &dyn Fn(usize, usize) -> bool,
            checked: &dyn Fn(usize) -> bool,
        ) -> bool {
            if remaining.is_empty() {
                return true;
            }

            for place in 0..remaining.len() {
                let at = remaining[place];
                if remaining.iter().any(|other| *other != at && before(*other, at)) {
                    continue;
                }
                let key = &reference.ops[at].key;
                let held = latest.iter().rev().find(|(other_key, _)| other_key == key).map(|(_, write)| *write);
                if reference.is_read(at) && checked(at) && held != reference.from[at] {
                    continue;
                }

                remaining.remove(place);
                if !reference.is_read(at) {
                    latest.push((key.clone(), at));
                }
                let found = next(reference, remaining, latest, before, checked);
                if !reference.is_read(at) {
                    latest.pop();
                }
                remaining.insert(place, at);
                if found {
                    return true;
                }
            }
            false
        }

        next(self, &mut chosen.to_vec(), &mut Vec::new(), before, checked)
    }

    /// Returns true if some order of all writes respects `must_precede` and has each read return
    /// its latest visible write.
    fn converges(&self, must_precede: &dyn Fn(usize, usize) -> bool, visible: &dyn Fn(usize, usize) -> bool) -> bool {
        let writes: Vec<usize> = (0..self.ops.len()).filter(|at| !self.is_read(*at)).collect();
        let mut order = Vec::new();
        self.some_arbitration(&writes, &mut order, must_precede, visible)
    }

    fn some_arbitration(
        &self,
        writes: &[usize],
        order: &mut Vec<usize>,
        must_precede: &dyn Fn(usize, usize) -> bool,
        visible: &dyn Fn(usize, usize) -> bool,
    ) -> bool {
        if order.len() == writes.len() {
            return (0..self.ops.len()).filter(|at| self.is_read(*at)).all(|read| {
                let sees = |write: &&usize| self.ops[**write].key == self.ops[read].key && visible(**write, read);
                order.iter().rev().find(sees).copied() == self.from[read]
            });
        }
        for write in writes {
            let early = |other: &usize| !order.contains(other) && other != write && must_precede(*other, *write);
            if order.contains(write) || writes.iter().any(early) {
                continue;
            }
            order.push(*write);
            if self.some_arbitration(writes, order, must_precede, visible) {
                return true;
            }
            order.pop();
        }
        false
    }

    fn holds(&self, model: &str) -> bool {
        let count = self.ops.len();
        let all: Vec<usize> = (0..count).collect();
        let returned = |write: usize, read: usize| self.from[read] == Some(write);
        let causal = self.closure(|a, b| self.in_session(a, b) || returned(a, b));
        let acyclic = (0..count).all(|at| !causal[at][at]);
        let last_of_sessions = || all.iter().filter(|at| !all.iter().any(|other| self.in_session(**at, *other)));

        match model {
            "causal" => {
                acyclic
                    && all.iter().all(|at| {
                        let mut past: Vec<usize> = all.iter().filter(|other| causal[**other][*at]).copied().collect();
                        past.push(*at);
                        self.some_order(&past, &|a, b| causal[a][b], &|read| read == *at)
                    })
            }
            "causal-convergence" => acyclic && self.converges(&|a, b| causal[a][b], &|a, b| causal[a][b]),
            "causal-memory" => {
                acyclic
                    && last_of_sessions().all(|last| {
                        let mut past: Vec<usize> = all.iter().filter(|other| causal[**other][*last]).copied().collect();
                        past.push(*last);
                        // Reads of other sessions only add order, which `causal` already contains.
                        past.retain(|at| !self.is_read(*at) || self.ops[*at].process == self.ops[*last].process);
                        self.some_order(&past, &|a, b| causal[a][b], &|_| true)
                    })
            }
            "pram" => last_of_sessions().all(|last| {
                let own = |at: usize| self.ops[at].process == self.ops[*last].process;
                let chosen: Vec<usize> = all.iter().filter(|at| !self.is_read(**at) || own(**at)).copied().collect();
                self.some_order(&chosen, &|a, b| self.in_session(a, b), &|_| true)
            }),
            "monotonic-writes" => {
                let writes = |a: usize, b: usize| self.in_session(a, b) && !self.is_read(a) && !self.is_read(b);
                let reads = |a: usize, b: usize| self.in_session(a, b) && self.is_read(a) && self.is_read(b);
                let visible = self.closure(|a, b| writes(a, b) || reads(a, b) || returned(a, b));
                self.converges(&writes, &|a, b| visible[a][b])
            }
            "writes-follow-reads" => {
                let after = |a: usize, b: usize| self.in_session(a, b) && self.is_read(a);
                let visible = self.closure(|a, b| after(a, b) || returned(a, b));
                self.converges(&|a, b| visible[a][b], &|a, b| visible[a][b])
            }
            "sequential" => ["x", "y"].into_iter().all(|key| {
                let chosen: Vec<usize> = all.iter().filter(|at| self.ops[**at].key == key).copied().collect();
                self.some_order(&chosen, &|a, b| self.in_session(a, b), &|_| true)
            }),
            "regular" | "safe" => all.iter().filter(|at| self.is_read(**at)).all(|read| self.is_fresh(model, *read)),
            _ => panic!("no reference for {model}"),
        }
    }

    /// Checks one read by trying every real-time order of it and the writes of its key.
    fn is_fresh(&self, model: &str, read: usize) -> bool {
        let writes: Vec<usize> =
            (0..self.ops.len()).filter(|at| !self.is_read(*at) && self.ops[*at].key == self.ops[read].key).collect();
        let precedes = |a: usize, b: usize| {
            self.ops[a].outcome == Outcome::Ok && self.ops[a].completed.unwrap() < self.ops[b].invoked
        };
        if model == "safe" && writes.iter().any(|write| !precedes(*write, read) && !precedes(read, *write)) {
            return true;
        }
        let mut chosen = writes;
        chosen.push(read);
        self.some_order(&chosen, &precedes, &|_| true)
    }
}

/// A generated operation: process, key, function selector, pause, duration, outcome selector and
/// read selector.
type Step = (u64, u8, u8, u64, u64, u8, usize);

fn steps(length: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..3_u64, 0..2_u8, 0..10_u8, 0..4_u64, 0..8_u64, 0..24_u8, 0..8_usize);
    (proptest::collection::vec(step, length), 0..6_u8).prop_map(|(mut steps, shape)| {
        for step in &mut steps {
            // In two of six histories, times are compressed so that they tie within and across
            // sessions.
            if shape == 1 || shape == 2 {
                step.3 /= 3;
                step.4 /= 5;
            }
            // In two of six histories, a fifth of the operations are indeterminate.
            if (shape == 2 || shape == 3) && step.5 % 5 == 0 {
                step.5 = 0;
            }
            // In one of six histories, each session has a single operation.
            if shape == 4 {
                step.0 += SINGLE;
            }
        }
        steps
    })
}

/// Builds a history of the keys x and y. A read returns null or an earlier value of its key, or
/// rarely a value that may belong to the other key.
fn history(steps: &[Step]) -> RunHistory {
    RunHistory::from_events(events(steps)).expect("a generated history is well formed")
}

fn events(steps: &[Step]) -> Vec<Event> {
    let mut clients = Clients::new(3);
    let mut written: Vec<(u8, u64)> = Vec::new();
    for (client, key, selector, pause, length, outcome, returned) in steps.iter().copied() {
        let f = if selector < 4 && written.len() < WRITES_MAX { Function::Write } else { Function::Read };
        let kind = match outcome {
            0 => EventType::Info,
            1 => EventType::Fail,
            _ => EventType::Ok,
        };
        let value = match f {
            Function::Write => {
                written.push((key, written.len() as u64 + 1));
                Some(written.len() as u64)
            }
            _ => {
                let own: Vec<u64> =
                    written.iter().filter(|(written_key, _)| *written_key == key).map(|(_, value)| *value).collect();
                own.len().checked_sub(returned / 2 + 1).map(|at| own[at]).or((outcome == 23).then_some(3))
            }
        };
        let key = if key == 0 { "x" } else { "y" };
        clients.take(&clients::Step { client, pause, length, f, key, value, kind });
    }
    clients.events()
}

/// Builds the history of two atomic registers, in which each operation takes effect at the middle
/// of its interval.
fn atomic(steps: &[Step]) -> RunHistory {
    let mut history = history(steps);
    let mut moments: Vec<(u64, usize)> = history
        .operations
        .iter()
        .enumerate()
        .filter(|(_, op)| op.outcome != Outcome::Fail)
        .map(|(at, op)| ((op.invoked + op.completed.unwrap_or(op.invoked + 5)) / 2, at))
        .collect();
    moments.sort_unstable();
    let mut held = std::collections::BTreeMap::new();
    for (_, at) in moments {
        let operation = &mut history.operations[at];
        match operation.f {
            Function::Read if operation.outcome == Outcome::Ok => operation.value = held.get(&operation.key).copied(),
            Function::Read => {}
            _ => {
                held.insert(operation.key.clone(), operation.value.unwrap());
            }
        }
    }
    history
}

/// Simulates one replica per session, to which the writes of other sessions are delivered late but
/// in FIFO order. The history satisfies PRAM and often nothing stronger.
fn delivered_in_order(steps: &[Step]) -> RunHistory {
    // Single-operation sessions would make the reference too slow and would see no delayed writes.
    let steps: Vec<Step> = steps
        .iter()
        .map(|step| {
            let mut step = *step;
            step.0 %= SINGLE;
            step
        })
        .collect();
    let mut history = history(&steps);
    history.operations.retain(|op| op.f == Function::Read || op.outcome == Outcome::Ok);

    let processes: Vec<u64> = history.operations.iter().map(|op| op.process.0).collect();
    let mut copies = std::collections::BTreeMap::<(u64, String), u64>::new();
    let mut delivered = std::collections::BTreeMap::<(u64, u64), usize>::new();
    let mut written = std::collections::BTreeMap::<u64, Vec<(String, u64)>>::new();
    for (at, step) in (0..history.operations.len()).zip(steps.iter().cycle()) {
        let process = history.operations[at].process.0;
        for from in processes.iter().filter(|from| **from != process) {
            // Some links are slow, so that a write can first become visible through a third
            // session.
            let slow = (process * 2 + from) % 3 == 1;
            let wanted = if slow { usize::from(step.6 == 7) * 3 } else { 2 };
            let delivered = delivered.entry((process, *from)).or_default();
            for (key, value) in written.get(from).into_iter().flatten().skip(*delivered).take(wanted) {
                copies.insert((process, key.clone()), *value);
                *delivered += 1;
            }
        }

        let operation = &mut history.operations[at];
        // Operations do not overlap, so no read returns a later write.
        operation.invoked = operation.index.0 * 10;
        operation.completed = operation.completed.map(|_| operation.index.0 * 10 + 1);
        let place = (process, operation.key.clone());
        match operation.f {
            Function::Read if operation.outcome == Outcome::Ok => operation.value = copies.get(&place).copied(),
            Function::Read => {}
            _ => {
                copies.insert(place, operation.value.unwrap());
                written.entry(process).or_default().push((operation.key.clone(), operation.value.unwrap()));
            }
        }
    }
    history
}

#[test]
fn fifo_replication_satisfies_pram_and_matches_reference() {
    let mut seen = [[0; 2]; MODELS.len()];
    run(1_500, &steps(14..26), |steps| {
        let history = delivered_in_order(&steps);
        let verdict = verdict_of("pram", &history);
        prop_assert!(verdict.judgement != Judgement::Violated, "{:#?}\n{}", verdict, text(&history));
        MODELS.into_iter().zip(&mut seen).try_for_each(|(model, seen)| agree(model, &history, seen))
    });
    println!("violated, held: {seen:?}");
    let causal = &seen[3..6];
    assert!(soak::is_quick() || causal.iter().all(|[violated, held]| *violated > 9 && *held > 9), "{seen:?}");
}

fn verdict_of(model: &str, history: &RunHistory) -> hearsay_checkers::Verdict {
    let case = Case { history: history.clone(), ..Case::default() };
    let verdict = judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0);
    assert_eq!(verdict.judgement == Judgement::Violated, verdict.violations > 0, "{verdict:?}");
    verdict
}

fn model_holds(model: &str, history: &RunHistory) -> bool {
    Reference::new(history)
        .map_or(model == "safe" && safe_without_thin_air(history), |reference| reference.holds(model))
}

/// Decides the safe model for a history with reads of unwritten values, which are allowed only
/// during a write.
fn safe_without_thin_air(history: &RunHistory) -> bool {
    let mut valid_part = history.clone();
    let is_impossible = |op: &Operation| {
        let mut alone = history.clone();
        alone.operations.retain(|other| other.f != Function::Read || other.index == op.index);
        op.f == Function::Read && Reference::new(&alone).is_none()
    };
    let impossible_reads: Vec<Operation> = history.operations.iter().filter(|op| is_impossible(op)).cloned().collect();
    let overlapped = impossible_reads.iter().all(|read| {
        history.operations.iter().any(|write| {
            let precedes = |a: &Operation, b: &Operation| a.outcome == Outcome::Ok && a.completed.unwrap() < b.invoked;
            let is_write = write.f == Function::Write && write.outcome != Outcome::Fail && write.key == read.key;
            is_write && !precedes(write, read) && !precedes(read, write)
        })
    });
    valid_part.operations.retain(|op| !impossible_reads.iter().any(|read| read.index == op.index));
    overlapped && Reference::new(&valid_part).is_none_or(|reference| reference.holds("safe"))
}

/// Asserts that the checker matches the reference, and that the reads in its explanation are enough
/// to violate the model.
fn agree(model: &str, history: &RunHistory, seen: &mut [u32; 2]) -> Result<(), TestCaseError> {
    let holds = model_holds(model, history);
    let verdict = verdict_of(model, history);
    prop_assert_eq!(
        verdict.judgement != Judgement::Violated,
        holds,
        "{}: {:#?}\n{}",
        model,
        verdict.explanation,
        text(history)
    );
    seen[usize::from(holds)] += 1;
    if !holds {
        let mut named = history.clone();
        named.operations.retain(|op| op.f != Function::Read || verdict.operations.contains(&op.index));
        prop_assert!(!model_holds(model, &named), "{}: {:#?}\n{}", model, verdict, text(history));
    }
    Ok(())
}

fn run<S: Strategy>(cases: u32, strategy: &S, mut property: impl FnMut(S::Value) -> Result<(), TestCaseError>) {
    let mut runner =
        TestRunner::new(Config { cases: soak::cases(cases), failure_persistence: None, ..Config::default() });
    let property = std::cell::RefCell::new(&mut property);
    if let Err(error) = runner.run(strategy, |value| (property.borrow_mut())(value)) {
        panic!("{error}");
    }
}

/// Returns whether the definition holds for some choice of the deletes that the `null` reads observed.
/// `history` has a write of a unique value for each delete.
fn holds_with_some_deletes(model: &str, history: &mut RunHistory, deletes: &[Operation], nulls: &[usize]) -> bool {
    let Some((&null, rest)) = nulls.split_first() else { return model_holds(model, history) };
    let key = history.operations[null].key.clone();
    let mut sources = deletes.iter().filter(|delete| delete.key == key).map(|delete| delete.value).chain([None]);
    sources.any(|source| {
        history.operations[null].value = source;
        holds_with_some_deletes(model, history, deletes, rest)
    })
}

#[test]
fn models_across_keys_agree_with_their_definitions_on_deletes() {
    let mut violated = 0;
    let mut missed = 0;
    run(5_000, &(steps(4..11), any::<u8>()), |(steps, mask)| {
        let mut written = history(&steps);
        let is_deleted = |value: Option<u64>| value.is_some_and(|value| mask >> value & 1 == 1);
        let is_delete = |op: &&Operation| op.f == Function::Write && is_deleted(op.value);
        let deletes: Vec<Operation> = written.operations.iter().filter(is_delete).cloned().collect();
        let mut deleted = written.clone();
        for op in deleted.operations.iter_mut().filter(|op| is_deleted(op.value)) {
            op.f = if op.f == Function::Write { Function::Delete } else { op.f };
            op.value = None;
        }
        let is_null = |op: &Operation| op.f == Function::Read && op.outcome == Outcome::Ok && op.value.is_none();
        let nulls: Vec<usize> = (0..written.operations.len()).filter(|at| is_null(&deleted.operations[*at])).collect();

        for model in &MODELS[..6] {
            let holds = holds_with_some_deletes(model, &mut written, &deletes, &nulls);
            let verdict = verdict_of(model, &deleted);
            let is_flagged = verdict.judgement == Judgement::Violated;
            prop_assert!(!(holds && is_flagged), "{model}: {verdict:?}\n{}", text(&deleted));
            violated += u32::from(!holds && !deletes.is_empty());
            missed += u32::from(!holds && !is_flagged);
        }
        Ok(())
    });
    assert!(violated > 50 && missed == 0, "{missed} of {violated} violations were missed");
}

#[test]
fn every_model_agrees_with_its_definition() {
    let mut seen = [[0; 2]; MODELS.len()];
    run(3_000, &steps(2..13), |steps| {
        let history = history(&steps);
        MODELS.into_iter().zip(&mut seen).try_for_each(|(model, seen)| agree(model, &history, seen))
    });
    println!("violated, held: {seen:?}");
    assert!(
        soak::is_quick() || seen.iter().flatten().all(|count| *count > 55),
        "both answers must be common: {seen:?}"
    );
}

/// Applies a random mutation to a valid history.
fn mutate(history: &mut RunHistory, kind: u8, at: prop::sample::Index, other: prop::sample::Index) {
    let indices_of = |f: Function| -> Vec<usize> {
        let all = history.operations.iter().enumerate();
        all.filter(|(_, op)| op.f == f && op.outcome == Outcome::Ok).map(|(at, _)| at).collect()
    };
    let reads = indices_of(Function::Read);
    let writes = indices_of(Function::Write);

    match kind {
        // Swap the values of two reads of one key.
        0 if !reads.is_empty() => {
            let a = reads[at.index(reads.len())];
            let b = reads[other.index(reads.len())];
            if history.operations[a].key == history.operations[b].key {
                let value = history.operations[a].value;
                history.operations[a].value = history.operations[b].value;
                history.operations[b].value = value;
            }
        }
        // Turn a write into a failed write.
        1 if !writes.is_empty() => history.operations[writes[at.index(writes.len())]].outcome = Outcome::Fail,
        // Swap two consecutive operations of a session.
        _ if !reads.is_empty() => {
            let a = reads[at.index(reads.len())];
            let process = history.operations[a].process;
            let later = (a + 1..history.operations.len()).find(|b| history.operations[*b].process == process);
            if let Some(b) = later.filter(|b| history.operations[*b].outcome == Outcome::Ok) {
                let first = history.operations[a].clone();
                let second = history.operations[b].clone();
                for (place, from) in [(a, second), (b, first)] {
                    let operation = &mut history.operations[place];
                    operation.f = from.f;
                    operation.key = from.key;
                    operation.value = from.value;
                }
            }
        }
        _ => {}
    }
}

#[test]
fn atomic_registers_satisfy_every_model_and_mutations_are_detected() {
    let strategy = (steps(2..16), 0..3_u8, any::<prop::sample::Index>(), any::<prop::sample::Index>());
    let mut broken = [0_u32; MODELS.len()];
    run(2_000, &strategy, |(steps, kind, at, other)| {
        let mut history = atomic(&steps);
        for model in MODELS {
            let verdict = verdict_of(model, &history);
            prop_assert!(verdict.judgement != Judgement::Violated, "{}: {:#?}\n{}", model, verdict, text(&history));
        }
        mutate(&mut history, kind, at, other);
        for (model, broken) in MODELS.into_iter().zip(&mut broken) {
            let mut seen = [0; 2];
            agree(model, &history, &mut seen)?;
            *broken += seen[0];
        }
        Ok(())
    });
    println!("broken by mutations: {broken:?}");
    assert!(
        soak::is_quick() || broken.iter().all(|count| *count > 33),
        "mutations must often break each model: {broken:?}"
    );
}

/// The read of 3 completes at the instant at which its write starts. Each register alone has a
/// valid order, but both together do not.
#[test]
fn a_read_that_ends_when_its_write_begins_may_close_a_cycle_over_two_registers() {
    let history =
        "p1 w x=1 [0..1]\np2 r x=3 [0..0]\np2 w y=2 [0..1]\np0 r y=2 [0..0]\np0 w x=3 [0..0]\np1 r x=1 [1..1]";
    let history = hearsay_checkers::dsl::history(history).unwrap();
    for model in ["causal", "causal-convergence", "causal-memory"] {
        assert!(!model_holds(model, &history), "{model}");
        assert_eq!(verdict_of(model, &history).judgement, Judgement::Violated, "{model}");
    }
}

#[test]
fn every_register_model_has_a_checker_and_a_reference() {
    let mut registered: Vec<&str> = REGISTER_MODELS.iter().map(|model| model.name).collect();
    assert!(registered.iter().all(|name| find(name).is_some()), "{registered:?}");
    let mut with_reference = [&MODELS[..], &ELSEWHERE].concat();
    registered.sort_unstable();
    with_reference.sort_unstable();
    assert_eq!(registered, with_reference);
}
