//! Compares the shortcuts for appends and versioned registers with brute force (Wing and Gong), and
//! tests their budgets. The reference shares no code with the checkers.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::search::{AppendCall, AppendModel, Called, Effect, Ended, Limits, SequentialModel, linearize};
use hearsay_checkers::{Budget, Case, CheckOptions, Judgement, StopFn, Verdict, judge};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::soak;

/// The prefixes of the messages for a history with too little evidence.
const NOTHING_SEEN: [&str; 2] = ["No operation could", "No read could"];

/// An operation with its result.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    Read(Vec<u8>),
    Put(Vec<u8>),
    Append(Vec<u8>),
    CompareAndSet(u8, u8),
}

#[derive(Clone, Debug)]
struct Op {
    process: usize,
    action: Action,
    version: Option<u64>,
    began: u64,
    /// The completion time, or `None` if the operation is indeterminate.
    ended: Option<u64>,
}

/// The value of an object and the lowest version that it can have.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    version: u64,
    value: Vec<u8>,
}

fn step(state: &State, op: &Op, with_versions: bool) -> Option<State> {
    let value = match &op.action {
        Action::Read(value) if *value == state.value => value.clone(),
        Action::Read(_) => return None,
        Action::Put(value) => value.clone(),
        Action::Append(part) => [&state.value[..], part].concat(),
        Action::CompareAndSet(from, to) if state.value == [*from] => vec![*to],
        Action::CompareAndSet(..) => return None,
    };
    let is_read = matches!(op.action, Action::Read(_));
    let reported = if with_versions { op.version } else { None };
    let version = match reported {
        Some(version) if version >= state.version + u64::from(!is_read) => version,
        Some(_) => return None,
        None => state.version + u64::from(!is_read),
    };
    Some(State { version, value })
}

/// Decides linearizability by trying every order that real time allows.
fn some_order(ops: &[Op], with_versions: bool) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = vec![(0_u32, State::default())];
    while let Some((done, state)) = open.pop() {
        let remaining = || (0..ops.len()).filter(|at| done >> at & 1 == 0);
        if remaining().all(|at| ops[at].ended.is_none()) {
            return true;
        }
        let first_end = remaining().filter_map(|at| ops[at].ended).min().unwrap_or(u64::MAX);
        for at in remaining().filter(|at| ops[*at].began <= first_end) {
            if let Some(after) = step(&state, &ops[at], with_versions) {
                let next = (done | 1 << at, after);
                if seen.insert(next.clone()) {
                    open.push(next);
                }
            }
        }
    }
    false
}

/// A generated operation: client, function selector, two values, pause, duration, effect time and
/// outcome selector.
type Step = (usize, u8, u8, u8, u64, u64, u64, u8);

fn steps(length: usize) -> impl Strategy<Value = Vec<Step>> {
    let step = (0..4_usize, 0..12_u8, 0..4_u8, 0..4_u8, 0..4_u64, 1..12_u64, 0..100_u64, 0..16_u8);
    proptest::collection::vec(step, 2..length)
}

/// Simulates the steps on a correct object. `gap` gives the amount by which a write raises the
/// version.
fn run(steps: &[Step], first: impl Fn(usize, &Step) -> Action, gap: impl Fn(&Step) -> u64) -> Vec<Op> {
    let mut clocks = [0_u64; 4];
    let mut ops: Vec<(u64, Op)> = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        // Give each event a distinct time.
        let began = (clocks[step.0] + step.4 + 1) * 64 + at as u64 * 2;
        clocks[step.0] += step.4 + 1 + step.5;
        let end = clocks[step.0] * 64 + at as u64 * 2 + 1;
        let action = first(at, step);
        let is_open = step.7 == 0 && !matches!(action, Action::Read(_));
        let op = Op { process: step.0, action, version: None, began, ended: (!is_open).then_some(end) };
        ops.push((began + (end - began) * step.6 / 100, op));
    }

    let mut order: Vec<usize> = (0..ops.len()).collect();
    order.sort_by_key(|at| (ops[*at].0, *at));
    let mut state = State::default();
    for at in order {
        let op = &mut ops[at].1;
        if matches!(op.action, Action::Read(_)) || step_value(&state, op).is_none() {
            op.action = Action::Read(state.value.clone());
            op.ended.get_or_insert(u64::MAX / 2 + at as u64);
            op.version = Some(state.version).filter(|version| *version > 0);
        } else if let Some(value) = step_value(&state, op) {
            state = State { version: state.version + gap(&steps[at]), value };
            // Omit some versions, as systems often do for the first write of a key.
            op.version = (op.ended.is_some() && steps[at].7 != 1).then_some(state.version);
        }
    }
    ops.into_iter().map(|(_, op)| op).collect()
}

fn step_value(state: &State, op: &Op) -> Option<Vec<u8>> {
    step(state, op, false).map(|after| after.value)
}

/// The notation of values in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Text,
    List,
    Register,
    /// Pairs of a version and a value, as in Jepsen's etcd tests.
    Pairs,
}

/// Formats the operations as Jepsen EDN.
fn file(ops: &[Op], shape: Shape) -> String {
    let datum = |value: &[u8]| match shape {
        Shape::Text => format!("{:?}", String::from_utf8(value.to_vec()).unwrap()),
        Shape::List => format!("[{}]", value.iter().map(u8::to_string).collect::<Vec<_>>().join(" ")),
        _ => value.first().map_or("nil".to_owned(), u8::to_string),
    };

    let mut lines: Vec<(u64, String)> = Vec::new();
    for (at, op) in ops.iter().enumerate() {
        let (f, asked, returned) = match &op.action {
            Action::Read(value) => ("read", "nil".to_owned(), datum(value)),
            Action::Put(value) => ("write", datum(value), datum(value)),
            Action::Append(part) if shape == Shape::List => ("append", part[0].to_string(), part[0].to_string()),
            Action::Append(part) => ("append", datum(part), datum(part)),
            Action::CompareAndSet(from, to) => ("cas", format!("[{from} {to}]"), format!("[{from} {to}]")),
        };

        // An operation that stays open gets its own process.
        let process = if op.ended.is_some_and(|end| end < u64::MAX / 2) { op.process } else { 10 + at };
        let version = op.version.map_or("nil".to_owned(), |version| version.to_string());
        let (asked, returned, version) = match shape {
            Shape::Pairs => (format!("[nil {asked}]"), format!("[{version} {returned}]"), String::new()),
            Shape::Register => (asked, returned, format!(", :version {version}")),
            _ => (asked, returned, String::new()),
        };

        lines.push((op.began, format!("{{:process {process}, :type :invoke, :f :{f}, :value {asked}}}")));
        if let Some(end) = op.ended {
            lines.push((end, format!("{{:process {process}, :type :ok, :f :{f}, :value {returned}{version}}}")));
        }
    }

    lines.sort();
    lines.into_iter().map(|(_, line)| line + "\n").collect()
}

fn verdict(file: &str, options: &CheckOptions) -> Verdict {
    let import = ImportOptions { keyed: Some(false), ..ImportOptions::default() };
    let recording = read_recording(file.as_bytes(), &import).unwrap_or_else(|error| panic!("{error}\n{file}"));
    let case = Case { recording: Some(recording), ..Case::default() };
    judge(&case, &["linearizable"], options).unwrap().remove(0)
}

fn describe(verdict: &Verdict, file: &str) -> String {
    format!("{}: {:#?}\n{file}", verdict.judgement, verdict.explanation)
}

fn try_all<S: Strategy>(cases: u32, strategy: &S, mut property: impl FnMut(S::Value) -> Result<(), TestCaseError>) {
    let mut runner =
        TestRunner::new(Config { cases: soak::cases(cases), failure_persistence: None, ..Config::default() });
    let property = std::cell::RefCell::new(&mut property);
    if let Err(error) = runner.run(strategy, |value| (property.borrow_mut())(value)) {
        panic!("{error}");
    }
}

#[test]
fn append_verdicts_match_brute_force() {
    let mut seen = [0_u32; 3];
    let mut without_search = 0;
    let strategy = (steps(9), 0..6_u8, any::<prop::sample::Index>(), any::<bool>());
    try_all(6_000, &strategy, |(steps, mutation, victim, is_list)| {
        let shape = if is_list { Shape::List } else { Shape::Text };
        // Generate unique parts, ambiguous parts (a, ab, b) and equal parts.
        let part = |at: usize, step: &Step| match (is_list, step.3) {
            (true, 0) => vec![1],
            (true, _) => vec![at as u8 + 2],
            (false, 0) => [&b"a"[..], b"ab", b"b", b"aa"][usize::from(step.2)].to_vec(),
            (false, _) => format!("{at}.").into_bytes(),
        };
        let mut ops = run(
            &steps,
            |at, step| match step.1 {
                0..4 => Action::Read(Vec::new()),
                4 if step.3 == 1 => Action::Put(part(at, step)),
                _ => Action::Append(part(at, step)),
            },
            |_| 1,
        );

        let at = victim.index(ops.len());
        match (&mut ops[at].action, mutation) {
            (Action::Read(value), 1) if !value.is_empty() => drop(value.pop()),
            (Action::Read(value), 2) if !value.is_empty() => drop(value.remove(0)),
            (Action::Read(value), 3) => value.push(if is_list { 1 } else { b'a' }),
            (Action::Read(value), 4) => value.reverse(),
            _ => {}
        }
        if !ops.iter().any(|op| matches!(op.action, Action::Append(_))) {
            // Without appends, the history is a register.
            return Ok(());
        }

        let file = file(&ops, shape);
        let expected = some_order(&ops, false);
        let verdict = verdict(&file, &CheckOptions::default());
        let message = describe(&verdict, &file);
        match verdict.judgement {
            Judgement::Holds => prop_assert!(expected, "no order, but {message}"),
            Judgement::Violated => prop_assert!(!expected, "there is an order, but {message}"),
            Judgement::Unknown => {
                prop_assert!(expected && NOTHING_SEEN.iter().any(|prefix| message.contains(prefix)), "{message}")
            }
        }
        prop_assert!(verdict.operations.len() <= 9, "{message}");

        without_search += u32::from(verdict.kinds.iter().any(|kind| kind.kind != "not-linearizable"));
        seen[verdict.judgement as usize] += 1;
        Ok(())
    });

    println!("held, violated, unknown: {seen:?}; {without_search} told without a search");
    assert!(soak::is_quick() || seen[0] > 300 && seen[1] > 300 && without_search > 200, "{seen:?}, {without_search}");
}

#[test]
fn versioned_register_verdicts_match_brute_force() {
    let mut seen = [0_u32; 3];
    let mut by_version = 0;
    let strategy = (steps(11), 0..5_u8, any::<prop::sample::Index>(), any::<bool>(), any::<bool>());
    try_all(8_000, &strategy, |(steps, mutation, victim, pairs, gaps)| {
        let shape = if pairs { Shape::Pairs } else { Shape::Register };
        let mut ops = run(
            &steps,
            |_, step| match step.1 {
                0..5 => Action::Read(Vec::new()),
                5..9 => Action::Put(vec![step.2 + 1]),
                _ => Action::CompareAndSet(step.2 + 1, step.3 + 1),
            },
            |step| if gaps { 1 + u64::from(step.2) } else { 1 },
        );

        let at = victim.index(ops.len());
        match mutation {
            1 if ops[at].version > Some(1) => ops[at].version = ops[at].version.map(|version| version - 1),
            2 if matches!(&ops[at].action, Action::Read(value) if !value.is_empty()) => {
                ops[at].action = Action::Read(vec![steps[0].3 + 1])
            }
            3 => ops[at].version = None,
            _ => {}
        }

        let file = file(&ops, shape);
        let with_versions = some_order(&ops, true);
        let by_value = some_order(&ops, false);
        let verdict = verdict(&file, &CheckOptions::default());
        let message = describe(&verdict, &file);
        match verdict.judgement {
            Judgement::Holds => prop_assert!(by_value, "no order, but {message}"),
            Judgement::Violated => prop_assert!(!with_versions, "there is an order, but {message}"),
            Judgement::Unknown => {
                let is_contradictory = !with_versions && message.contains("versions=ignored");
                prop_assert!(
                    by_value && (is_contradictory || NOTHING_SEEN.iter().any(|prefix| message.contains(prefix))),
                    "{message}"
                )
            }
        }
        prop_assert!(mutation != 0 || verdict.judgement != Judgement::Violated, "{message}");

        by_version += u32::from(verdict.evidence.get("keys_by_version") == Some(&1.0));
        seen[verdict.judgement as usize] += 1;
        Ok(())
    });

    println!("held, violated, unknown: {seen:?}; {by_version} by version");
    assert!(soak::is_quick() || seen[0] > 1_000 && seen[1] > 300 && by_version > 3_000, "{seen:?}, {by_version}");
}

/// Builds concurrent appends, followed by a read that lacks the last of them.
fn lost_append(appends: usize, list: bool) -> String {
    let mut file = String::new();
    let part = |at: usize| if list { at.to_string() } else { format!("\"a{at}\"") };
    for kind in ["invoke", "ok"] {
        for at in 0..appends {
            writeln!(file, "{{:process {at}, :type :{kind}, :f :append, :value {}}}", part(at)).unwrap();
        }
    }
    let read: Vec<String> = (0..appends - 1).map(|at| if list { at.to_string() } else { format!("a{at}") }).collect();
    let read = if list { format!("[{}]", read.join(" ")) } else { format!("{:?}", read.concat()) };
    file + &format!(
        "{{:process 0, :type :invoke, :f :read, :value nil}}\n{{:process 0, :type :ok, :f :read, :value {read}}}\n"
    )
}

#[test]
fn lost_append_is_explained_by_two_operations() {
    for (appends, is_list) in [(10, false), (12, false), (40, false), (12, true), (2_000, true)] {
        let verdict = verdict(&lost_append(appends, is_list), &CheckOptions::default());
        assert_eq!(verdict.judgement, Judgement::Violated, "{verdict:#?}");
        assert_eq!(verdict.kinds[0].kind, "lost-append");
        assert_eq!(verdict.operations.len(), 2, "{verdict:#?}");
        let last = if is_list { format!("appended {}", appends - 1) } else { format!("appended \"a{}\"", appends - 1) };
        assert!(verdict.explanation[0].contains(&last), "{verdict:#?}");
    }
}

#[test]
fn violation_stands_when_minimization_times_out() {
    // Concurrent compare-and-sets, followed by a read that no order of them explains.
    let mut file = String::new();
    for kind in ["invoke", "ok"] {
        for at in 0..9 {
            writeln!(file, "{{:process {at}, :type :{kind}, :f :cas, :value [{} {}]}}", at % 4, (at + 1) % 4).unwrap();
        }
    }
    file = "{:process 0, :type :invoke, :f :write, :value 0}\n{:process 0, :type :ok, :f :write, :value 0}\n"
        .to_owned()
        + &file
        + "{:process 0, :type :invoke, :f :read, :value nil}\n{:process 0, :type :ok, :f :read, :value 3}\n";

    let check = |deadline_checks: u64| {
        let asked = AtomicU64::new(0);
        let stop = StopFn::new(move || asked.fetch_add(1, Ordering::Relaxed) >= deadline_checks);
        verdict(
            &file,
            &CheckOptions { budget: Budget { stop: Some(stop), ..Budget::default() }, ..CheckOptions::default() },
        )
    };

    let mut was_violated = false;
    let mut cut_short_count = 0;
    for deadline_checks in 0..200 {
        let verdict = check(deadline_checks);
        let text = verdict.explanation.join(" ");
        if verdict.judgement == Judgement::Unknown {
            assert!(!was_violated && text.contains("time"), "{text}");
        } else {
            assert_eq!(verdict.judgement, Judgement::Violated, "{text}");
            was_violated = true;
            cut_short_count += u32::from(text.contains("exceeded its budget"));
        }
    }
    assert!(was_violated && cut_short_count > 0, "{cut_short_count}");
    assert!(!check(u64::MAX).explanation.join(" ").contains("budget"));
}

#[test]
fn large_states_respect_time_and_memory_limits() {
    // Concurrent puts and appends of long strings, which only the search can order.
    let mut file = String::new();
    for kind in ["invoke", "ok"] {
        for at in 0..12 {
            let f = if at == 0 { "write" } else { "append" };
            let text = format!("{at}").repeat(50_000);
            writeln!(file, "{{:process {at}, :type :{kind}, :f :{f}, :value \"{text}\"}}").unwrap();
        }
    }
    let all: String = (0..12).rev().map(|at| format!("{at}").repeat(50_000)).collect();
    let read = |value: &str| {
        format!(
            "{{:process 0, :type :invoke, :f :read, :value nil}}\n{{:process 0, :type :ok, :f :read, :value \"{value}\"}}\n"
        )
    };
    file += &read(&all[..all.len() - 50_000]);
    let within = |memory: u64, deadline_checks: u64| {
        let asked = AtomicU64::new(0);
        let stop = StopFn::new(move || asked.fetch_add(1, Ordering::Relaxed) >= deadline_checks);
        let budget = Budget { memory_bytes_max: memory, stop: Some(stop), ..Budget::default() };
        verdict(&file, &CheckOptions { budget, ..CheckOptions::default() })
    };
    let verdict = within(u64::MAX, 3);
    assert!(verdict.explanation.join(" ").contains("reached its time limit"), "{:?}", verdict.judgement);
    let verdict = within(5_000_000, u64::MAX);
    assert!(verdict.explanation.join(" ").contains("reached its memory limit of 5.0 MB"), "{:?}", verdict.judgement);
}

/// The append model, with a counter of its steps.
struct Counting(Arc<AtomicU64>);

impl SequentialModel for Counting {
    type State = Box<str>;
    type Call = AppendCall;

    fn step(&self, state: &Box<str>, call: &AppendCall) -> Option<Box<str>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        AppendModel.step(state, call)
    }

    fn effect(&self, call: &AppendCall) -> Effect {
        AppendModel.effect(call)
    }

    fn is_same(&self, a: &AppendCall, b: &AppendCall) -> bool {
        AppendModel.is_same(a, b)
    }
}

#[test]
fn larger_states_cause_more_frequent_deadline_checks() {
    for (letters, steps_max) in [(1, 200), (100_000, 8)] {
        let append = |at: u64| Called {
            call: AppendCall::Append(format!("{at}").repeat(letters).into()),
            began: at,
            ended: Some(100 + at),
            optional: false,
        };
        let calls: Vec<Called<AppendCall>> = (0..9).map(append).collect();
        let steps = Arc::new(AtomicU64::new(0));
        let longest = Arc::new(AtomicU64::new(0));
        let last = AtomicU64::new(0);
        let counted = Arc::clone(&steps);
        let most = Arc::clone(&longest);
        let deadline_checks = AtomicU64::new(0);
        let stop = StopFn::new(move || {
            let now = counted.load(Ordering::Relaxed);
            most.fetch_max(now - last.swap(now, Ordering::Relaxed), Ordering::Relaxed);
            deadline_checks.fetch_add(1, Ordering::Relaxed) > 100
        });
        let budget = Budget { stop: Some(stop), ..Budget::default() };
        let ended = linearize(&Counting(steps), &["".into()], &calls, Limits { budget: &budget });
        assert!(matches!(&ended, Ended::Unknown(why) if why.contains("reached its time limit")), "{ended:?}");
        let longest = longest.load(Ordering::Relaxed);
        assert!((1..=steps_max).contains(&longest), "{longest} steps without a deadline check, {letters} letters each");
    }
}

#[test]
fn large_versioned_histories_need_no_search() {
    // The history has 200,000 operations on one key, 20 concurrent clients and five values. 10% of
    // the writes are indeterminate.
    let mut random = 7_u64;
    let mut next = |below: u64| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (random >> 33) % below
    };

    let mut file = String::new();
    let mut value = 0_u64;
    let mut version = 0_u64;
    let mut process = 20_u64;
    let mut clients: Vec<u64> = (0..20).collect();
    for _ in 0..10_000 {
        let mut ended = Vec::new();
        for client in &mut clients {
            let is_read = next(2) == 0;
            let new = next(5);
            let asked = if is_read { "nil".to_owned() } else { new.to_string() };
            let f = if is_read { "read" } else { "write" };
            writeln!(file, "{{:process {client}, :type :invoke, :f :{f}, :value {asked}}}").unwrap();
            if !is_read && next(10) == 0 {
                // Half of the indeterminate writes take effect.
                if next(2) == 0 {
                    value = new;
                    version += 1;
                }
                *client = process;
                process += 1;
                continue;
            }

            if !is_read {
                value = new;
                version = version + 1 + next(3);
            }
            if version > 0 {
                ended.push(format!(
                    "{{:process {client}, :type :ok, :f :{f}, :value {value}, :mod_revision {version}}}\n"
                ));
            } else {
                ended.push(format!("{{:process {client}, :type :ok, :f :{f}, :value nil}}\n"));
            }
        }
        for line in ended {
            file.push_str(&line);
        }
    }

    let good = verdict(&file, &CheckOptions::default());
    assert_eq!(good.judgement, Judgement::Holds, "{good:#?}");
    assert_eq!(good.evidence["keys_by_version"], 1.0);

    // Add a final read that reports an old version.
    file += "{:process 1000000, :type :invoke, :f :read, :value nil}\n";
    file += &format!("{{:process 1000000, :type :ok, :f :read, :value {value}, :mod_revision {}}}\n", version - 9);
    let bad = verdict(&file, &CheckOptions::default());
    assert_eq!(bad.judgement, Judgement::Violated, "{bad:#?}");
    assert!(bad.operations.len() <= 3, "{bad:#?}");
}

#[test]
fn session_models_check_the_unique_values_of_a_key() {
    let repeated = "p1 w x=5 [0..1]\np2 w x=5 [0..1]\np1 w x=6 [2..3]\np1 w x=7 [4..5]\np3 r x=5 [8..9]\n";
    let check = |reads: &str| {
        let case = hearsay_checkers::dsl::case(&format!("{repeated}{reads}")).unwrap();
        judge(&case, &["monotonic-reads"], &CheckOptions::default()).unwrap().remove(0)
    };
    let stale = check("p3 r x=7 [10..11]\np3 r x=6 [12..13]");
    assert_eq!((stale.judgement, stale.kinds[0].kind.as_str()), (Judgement::Violated, "stale-read"), "{stale:#?}");
    // It is unknown which write of 5 the read observed.
    let unsure = check("p3 r x=7 [10..11]\np3 r x=5 [12..13]");
    assert_eq!(unsure.judgement, Judgement::Unknown, "{unsure:#?}");
    assert!(unsure.explanation[0].contains("written twice"), "{unsure:#?}");
}

#[test]
fn jepsen_etcd_register_workload_is_recognized() {
    let file = |last: &str| {
        let lines = [
            (0, "write", "[7 [nil 3]]", "[7 [1 3]]"),
            (1, "cas", "[7 [nil [3 4]]]", "[7 [2 [3 4]]]"),
            (2, "write", "[8 [nil 4]]", "[8 [nil 4]]"),
            (0, "write", "[7 [nil 3]]", "[7 [3 3]]"),
            (1, "read", "[7 [nil nil]]", last),
        ];
        let line = |(process, f, asked, returned): (u32, &str, &str, &str)| {
            let begin = |kind, value| format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n");
            begin("invoke", asked) + &begin("ok", returned)
        };
        lines.into_iter().map(line).collect::<String>()
    };

    let check = |last: &str| {
        let recording = read_recording(file(last).as_bytes(), &ImportOptions::default()).unwrap();
        let case = Case { recording: Some(recording), ..Case::default() };
        judge(&case, &["linearizable"], &CheckOptions::default()).unwrap().remove(0)
    };

    let good = check("[7 [3 3]]");
    assert_eq!(good.judgement, Judgement::Holds, "{good:#?}");

    // The value matches the newest version, but the version number shows that the read is stale.
    let stale = check("[7 [1 3]]");
    assert_eq!((stale.judgement, stale.kinds[0].kind.as_str()), (Judgement::Violated, "stale-read"), "{stale:#?}");
    assert_eq!(stale.operations.len(), 2);
    assert!(stale.explanation[0].starts_with("Key 7: process 1 changed 3 to 4 as version 2"), "{stale:#?}");

    let wrong = check("[7 [2 3]]");
    assert_eq!(wrong.kinds[0].kind, "version-of-two-values", "{wrong:#?}");
}
