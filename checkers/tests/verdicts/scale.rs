//! Tests that the checkers decide large histories. Only searches count their steps, so the benchmarks
//! measure the cost of the other algorithms.

use hearsay_checkers::{
    Case, CheckOptions, Event, EventType, FinalEntry, FinalState, Function, Judgement, Operation, ProcessId,
    RunHistory, checkers, read_jsonl,
};

use crate::soak;

/// A minimal random number generator. The tests only need an even spread.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// Generates overlapping operations on atomic registers. With `deletes`, 10% of changes are
/// deletes.
fn events(operations: u64, keys: u64, clients: u64, deletes: bool) -> (Vec<Event>, Vec<Option<u64>>) {
    let mut random = Random(7);
    let mut registers = vec![None; keys as usize];
    let mut open: Vec<Option<(u64, Function, Option<u64>)>> = vec![None; clients as usize];
    let mut events: Vec<Event> = Vec::new();
    let mut begun = 0;
    let mut time = 0;

    while begun < operations || open.iter().any(Option::is_some) {
        time += 1 + random.below(20_000);
        let client = random.below(clients);
        let event = |kind, f, key: u64, value| Event {
            index: events.len() as u64,
            time,
            kind,
            process: ProcessId(client),
            f,
            key: format!("k{key}"),
            value,
            items: None,
            node: Some(format!("n{}", client % 5 + 1)),
            error: None,
        };

        let next = match open[client as usize].take() {
            None if begun == operations => continue,
            None => {
                begun += 1;
                let key = random.below(keys);
                let f = match random.below(20) {
                    0 if deletes => Function::Delete,
                    0..10 => Function::Write,
                    _ => Function::Read,
                };
                let value = (f == Function::Write).then_some(begun);
                open[client as usize] = Some((key, f, value));
                event(EventType::Invoke, f, key, value)
            }
            // Each operation takes effect at its end.
            Some((key, Function::Read, _)) => event(EventType::Ok, Function::Read, key, registers[key as usize]),
            Some((key, f, value)) => {
                registers[key as usize] = value;
                event(EventType::Ok, f, key, value)
            }
        };
        events.push(next);
    }
    (events, registers)
}

fn is_decided_within_a_linear_budget(operations: u64, keys: u64, clients: u64, deletes: bool) {
    let (events, registers) = events(operations, keys, clients, deletes);
    let mut text = Vec::new();
    for event in &events {
        event.write_json_line(&mut text);
    }
    let history = read_jsonl(text.as_slice()).unwrap();
    assert_eq!(history, RunHistory::from_events(events).unwrap());

    let entries = registers.iter().zip(0..).flat_map(|(value, key)| {
        let entry = move |node: &str| FinalEntry {
            node: node.into(),
            key: format!("k{key}"),
            value: *value,
            stamp: 0,
            content: None,
        };
        ["n1", "n2", "n3"].map(entry)
    });
    let final_state = FinalState {
        replication: 3,
        converged_after: Some(1),
        deadline: 1,
        entries: entries.collect(),
        unreachable: Vec::new(),
        nodes: Vec::new(),
    };
    let mut case = Case { history, final_state: Some(final_state), ..Case::default() };

    // A search that exceeds these budgets returns `unknown`.
    let mut linear = CheckOptions::default();
    linear.budget.steps_max = 100 * operations;
    linear.budget.memory_bytes_max = 1_000 * operations;

    for checker in checkers() {
        let verdict = check(checker.name, &case, &linear);
        // Models for which this history has no evidence are unknown.
        let known: &[Judgement] =
            if HOLD.contains(&checker.name) { &[Judgement::Holds] } else { &[Judgement::Holds, Judgement::Unknown] };
        assert!(known.contains(&verdict.judgement), "{verdict:#?}");
    }

    // Make every hundredth read very stale. All must be found, and the explanation must stay short.
    let mut older: std::collections::BTreeMap<String, u64> = std::collections::BTreeMap::new();
    let mut reads = 0;
    for operation in &mut case.history.operations {
        let first = |operation: &Operation| if operation.f == Function::Write { operation.value } else { None };
        if let Some(value) = first(operation) {
            older.entry(operation.key.clone()).or_insert(value);
        } else if operation.f == Function::Read {
            reads += 1;
            if reads % 100 == 0
                && let Some(value) = older.get(&operation.key)
            {
                operation.value = Some(*value);
            }
        }
    }

    for name in ["monotonic-reads", "monotonic-quorum-reads", "linearizable"] {
        let verdict = check(name, &case, &CheckOptions::default());
        assert_eq!(verdict.judgement, Judgement::Violated);
        assert!(verdict.violations > reads / 200 && verdict.operations.len() <= 4, "{verdict:#?}");
    }

    // Without real-time order between writes, only session reads order them, so cycles are longer.
    let options = CheckOptions { real_time_writes: false, ..CheckOptions::default() };
    let verdict = check("monotonic-reads", &case, &options);
    assert_eq!(verdict.judgement, Judgement::Violated);
}

/// The models for which a register history with a final state has enough evidence.
const HOLD: &[&str] = &[
    "monotonic-reads",
    "monotonic-quorum-reads",
    "read-your-writes",
    "monotonic-writes",
    "writes-follow-reads",
    "pram",
    "causal-convergence",
    "sequential",
    "regular",
    "safe",
    "linearizable",
    "convergence",
    "acknowledged-writes",
];

#[test]
fn one_key() {
    is_decided_within_a_linear_budget(soak::seeds(100_000), 1, 5, false);
}

#[test]
fn one_key_with_deletes() {
    is_decided_within_a_linear_budget(soak::seeds(100_000), 1, 5, true);
}

#[test]
fn a_hundred_keys() {
    is_decided_within_a_linear_budget(soak::seeds(200_000), 100, 20, false);
}

/// Simulates a minute of a cluster under faults: 5% of operations time out and end their session,
/// and 5% of changes are deletes. The read number `stale` returns the previous version.
fn under_faults(operations: u64, stale: Option<u64>) -> Case {
    let mut random = Random(5);
    let keys = 420;
    let clients = 40;
    let mut versions: Vec<Vec<Option<u64>>> = vec![Vec::new(); keys];
    let mut processes: Vec<u64> = (0..clients).collect();
    let mut open: Vec<Option<(Function, usize, Option<u64>)>> = vec![None; clients as usize];
    let mut events: Vec<Event> = Vec::new();
    let mut begun = 0;
    let mut reads = 0;

    while begun < operations || open.iter().any(Option::is_some) {
        let client = random.below(clients) as usize;
        let (kind, (f, key, value)) = match open[client].take() {
            None if begun == operations => continue,
            None => {
                begun += 1;
                let f = match random.below(40) {
                    0 => Function::Delete,
                    1..18 => Function::Write,
                    _ => Function::Read,
                };
                let key = random.below(keys as u64) as usize;
                open[client] = Some((f, key, (f == Function::Write).then_some(begun)));
                (EventType::Invoke, open[client].unwrap())
            }
            Some((f, key, value)) if random.below(100) < 5 => {
                if f != Function::Read && random.below(2) == 0 {
                    versions[key].push(value);
                }
                (EventType::Info, (f, key, value))
            }
            Some((Function::Read, key, _)) => {
                let mut newest = versions[key].iter().rev().filter(|version| version.is_some());
                let older = if versions[key].last() == Some(&None) { None } else { newest.nth(1).copied().flatten() };
                reads += u64::from(older.is_some());
                let is_stale = older.is_some() && stale == Some(reads);
                let read = if is_stale { older } else { versions[key].last().copied().flatten() };
                (EventType::Ok, (Function::Read, key, read))
            }
            Some((f, key, value)) => {
                versions[key].push(value);
                (EventType::Ok, (f, key, value))
            }
        };

        let index = events.len() as u64;
        let time = 1_000 * events.len() as u64;
        let process = ProcessId(processes[client]);
        let key = format!("k{key}");
        events.push(Event { index, time, kind, process, f, key, value, node: None, error: None, items: None });
        if kind == EventType::Info {
            processes[client] += clients;
        }
    }
    Case { history: RunHistory::from_events(events).unwrap(), ..Case::default() }
}

#[test]
fn session_models_scale_to_a_thousand_sessions() {
    let case = under_faults(28_000, None);
    let sessions: std::collections::BTreeSet<u64> = case.history.operations.iter().map(|op| op.process.0).collect();
    assert!(sessions.len() > 1_000, "{} sessions", sessions.len());
    for model in ["pram", "causal", "causal-convergence", "causal-memory", "monotonic-writes", "writes-follow-reads"] {
        let verdict = check(model, &case, &CheckOptions::default());
        assert_eq!(verdict.judgement, Judgement::Holds, "{model}: {:?}", verdict.explanation);
    }
    let stale = under_faults(28_000, Some(5_000));
    for model in ["linearizable", "monotonic-quorum-reads"] {
        let verdict = check(model, &stale, &CheckOptions::default());
        assert_eq!(verdict.judgement, Judgement::Violated, "{model}: {:?}", verdict.explanation);
    }
}

#[test]
fn verdicts_are_the_same_with_one_thread_and_with_many() {
    for stale in [None, Some(2_000)] {
        let case = under_faults(10_000, stale);
        let mut equal = case.clone();
        // Repeat values on some keys, so that the search runs too.
        for operation in equal.history.operations.iter_mut().filter(|operation| operation.key.ends_with('7')) {
            operation.value = operation.value.map(|value| value % 7);
        }
        for (case, model) in
            [(&case, "linearizable"), (&equal, "linearizable"), (&case, "monotonic-reads"), (&case, "sequential")]
        {
            let verdict_with = |threads| {
                let options = CheckOptions { threads, ..CheckOptions::default() };
                check(model, case, &options)
            };
            let single_threaded = verdict_with(1);
            for threads in [2, 5, 64] {
                assert_eq!(
                    format!("{single_threaded:?}"),
                    format!("{:?}", verdict_with(threads)),
                    "{model} with {threads} threads"
                );
            }
        }
    }
}

fn check(model: &str, case: &Case, options: &CheckOptions) -> hearsay_checkers::Verdict {
    hearsay_checkers::judge(case, &[model], options).unwrap().remove(0)
}

/// Returns a sequential history of `count` operations on ten keys, with a new process after every
/// twenty. If `stale` is set, that read returns the value that its own process has overwritten.
fn short_sessions(count: u64, stale: Option<u64>, as_transactions: bool) -> Case {
    let mut text = String::new();
    for number in 0..count {
        let key = number / 4 % 10;
        let is_read = number % 4 == 3;
        let value = number - u64::from(is_read) - u64::from(stale == Some(number));
        let f = if is_read { "read" } else { "write" };
        for kind in ["invoke", "ok"] {
            let value = if is_read && kind == "invoke" { "nil".to_owned() } else { value.to_string() };
            let operation = if as_transactions {
                format!(":txn, :value [[:{} {key} {value}]]", &f[..1])
            } else {
                format!(":{f}, :value [{key} {value}]")
            };
            text += &format!("{{:process {}, :type :{kind}, :f {operation}}}\n", number / 20);
        }
    }
    let recording = hearsay_checkers::import::read_recording(text.as_bytes(), &Default::default()).unwrap();
    Case { recording: Some(recording), ..Case::default() }
}

#[test]
fn a_causal_violation_is_found_without_clocks_for_every_session() {
    // The clocks of all operations would take 115 MB.
    let mut options = CheckOptions::default();
    options.budget.memory_bytes_max = 40_000_000;
    // The first read is next to the border between two windows.
    for stale in [8_195, 23_999] {
        let case = short_sessions(24_000, Some(stale), false);
        for model in ["causal", "causal-convergence", "causal-memory", "pram"] {
            let verdict = check(model, &case, &options);
            assert_eq!(verdict.judgement, Judgement::Violated, "{verdict:#?}");
            assert!(verdict.operations.iter().any(|operation| operation.0 == 2 * stale), "{verdict:#?}");
        }
    }
}

#[test]
fn transactions_of_many_short_sessions_are_decided() {
    for (stale, expected) in [(None, Judgement::Holds), (Some(2_503), Judgement::Violated)] {
        let case = short_sessions(4_000, stale, true);
        for model in ["strict-serializable", "strong-snapshot-isolation", "transactional-causal"] {
            assert_eq!(check(model, &case, &CheckOptions::default()).judgement, expected, "{model}");
        }
    }
}
