//! Seeded random histories: the summary of all models agrees with each model alone, and the special
//! checks for repeated values and for increments agree with a search through all orders.

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::Allowed;
use hearsay_checkers::{Case, CheckOptions, Judgement, has_nothing_to_judge, judge, strongest};

struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// A step of an operation: whether it writes, the key, and the value that it writes or returns (0
/// is nil).
type Step = (bool, u64, u64);

struct Operation {
    process: u64,
    start: u64,
    end: u64,
    is_ok: bool,
    steps: Vec<Step>,
}

/// Operations of three processes, with distinct times.
fn operations(random: &mut Random, mut steps: impl FnMut(&mut Random) -> Vec<Step>) -> Vec<Operation> {
    let mut clocks = [0; 3];
    let mut processes = [0, 1, 2];
    let count = 3 + random.below(4);
    let operation = |at: u64| {
        let client = random.below(3) as usize;
        let start = clocks[client] + 1 + random.below(4);
        let end = start + 1 + random.below(3);
        let process = processes[client];
        let is_ok = random.below(8) > 0;
        clocks[client] = end;
        processes[client] += if is_ok { 0 } else { 3 };
        Operation { process, start: start * 10 + at, end: end * 10 + at, is_ok, steps: steps(random) }
    };
    (0..count).map(operation).collect()
}

/// `format` returns the function and the value of an invocation (false) or of a successful
/// completion (true).
fn case(operations: &[Operation], format: impl Fn(&[Step], bool) -> String) -> (Case, String) {
    let mut events = Vec::new();
    for Operation { process, start, end, is_ok, steps } in operations {
        for (time, kind) in [(start, "invoke"), (end, if *is_ok { "ok" } else { "info" })] {
            let rest = format(steps, kind == "ok");
            events.push((time, format!("{{:time {time}, :process {process}, :type :{kind}, {rest}}}\n")));
        }
    }
    events.sort();
    let text: String = events.into_iter().map(|(_, line)| line).collect();
    let recording = read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
    (Case { recording: Some(recording), ..Case::default() }, text)
}

fn value(value: u64, is_known: bool) -> String {
    if is_known && value > 0 { value.to_string() } else { "nil".to_owned() }
}

fn transaction(steps: &[Step], is_ok: bool) -> String {
    let micro = |(writes, key, operand): &Step| {
        format!("[:{} {key} {}]", if *writes { "w" } else { "r" }, value(*operand, *writes || is_ok))
    };
    format!(":f :txn, :value [{}]", steps.iter().map(micro).collect::<String>())
}

/// Returns a generator of up to `length` steps, in which every write has a new value.
fn unique_steps(length: u64) -> impl FnMut(&mut Random) -> Vec<Step> {
    let mut written = [0; 2];
    move |random| {
        let count = 1 + random.below(length);
        let step = |_| {
            let writes = random.below(2) == 0;
            let key = random.below(3) / 2;
            let last = &mut written[key as usize];
            *last += u64::from(writes);
            (writes, key, if writes { *last } else { last.saturating_sub(random.below(3)) })
        };
        (0..count).map(step).collect()
    }
}

#[test]
fn the_summary_never_contradicts_a_single_model() {
    let mut violations = 0;
    for seed in 0..600 {
        let mut random = Random(seed);
        let mut options = CheckOptions::default();
        let (case, text) = if seed % 3 == 0 {
            if seed % 2 == 0 {
                options.transactions.allow = Allowed::parse(["G-single"]).unwrap();
            }
            case(&operations(&mut random, unique_steps(3)), transaction)
        } else {
            case(&operations(&mut random, unique_steps(1)), |steps, is_ok| {
                let (writes, key, operand) = steps[0];
                // Every other history has registers that start at 0 and are also set to 0.
                let operand = if seed % 2 == 0 && (writes || is_ok) {
                    operand.saturating_sub(1).to_string()
                } else {
                    value(operand, writes || is_ok)
                };
                format!(":f :{}, :value [{key} {operand}]", if writes { "write" } else { "read" })
            })
        };

        for standing in strongest(&case, &options).standings {
            let alone = judge(&case, &[standing.model], &options).unwrap()[0].judgement;
            violations += u64::from(alone == Judgement::Violated);
            let agrees = alone == standing.judgement || alone == Judgement::Unknown;
            assert!(agrees, "seed {seed}: {} is {} but {alone} alone\n{text}", standing.model, standing.judgement);
        }
    }

    assert!(violations > 500, "{violations}");
}

/// Whether the successful operations and some of the others have an order that respects `precedes`
/// and that `step` accepts.
fn has_order(
    waiting: &[&Operation],
    state: [u64; 2],
    precedes: fn(&Operation, &Operation) -> bool,
    step: fn(&mut [u64; 2], Step) -> bool,
) -> bool {
    let can_start = |at: usize| {
        let mut rest = waiting.to_vec();
        let mut state = state;
        let next = rest.remove(at);
        !rest.iter().any(|other| other.is_ok && precedes(other, next))
            && next.steps.iter().all(|access| step(&mut state, *access) || !next.is_ok)
            && has_order(&rest, state, precedes, step)
    };
    !waiting.iter().any(|operation| operation.is_ok) || (0..waiting.len()).any(can_start)
}

/// Asserts that the model agrees with the search, and returns whether an order exists.
fn assert_agrees(case_and_text: &(Case, String), model: &str, has_order: bool) -> bool {
    let (case, text) = case_and_text;
    let verdict = judge(case, &[model], &CheckOptions::default()).unwrap().remove(0);
    let expected = if has_order { Judgement::Holds } else { Judgement::Violated };
    assert!(verdict.judgement == expected || has_nothing_to_judge(&verdict), "{model}: {verdict:#?}\n{text}");
    has_order
}

#[test]
fn transactions_with_repeated_values_agree_with_all_orders() {
    let step: fn(&mut [u64; 2], Step) -> bool = |state, (writes, key, value)| {
        if writes {
            state[key as usize] = value;
        }
        state[key as usize] == value
    };
    let mut valid = 0;
    for seed in 0..400 {
        let mut operations = operations(&mut Random(seed), |random| {
            let step = |_| {
                let writes = random.below(3) > 0;
                (writes, random.below(2), if writes { 1 + random.below(2) } else { random.below(3) })
            };
            (0..2).map(step).collect()
        });
        for operation in &mut operations[..2] {
            operation.steps[0] = (true, 0, 1);
        }
        let case = case(&operations, transaction);
        let all = operations.iter().collect::<Vec<_>>();
        let in_session = |a: &Operation, b: &Operation| a.process == b.process && a.end < b.start;
        assert_agrees(&case, "serializable", has_order(&all, [0; 2], |_, _| false, step));
        assert_agrees(&case, "strong-session-serializable", has_order(&all, [0; 2], in_session, step));
        valid += u64::from(assert_agrees(
            &case,
            "strict-serializable",
            has_order(&all, [0; 2], |a, b| a.end < b.start, step),
        ));
    }
    assert!((50..350).contains(&valid), "{valid}");
}

#[test]
fn increments_agree_with_all_orders() {
    let step: fn(&mut [u64; 2], Step) -> bool = |state, (increments, _, value)| {
        state[0] += u64::from(increments);
        state[0] == value
    };
    let mut valid = 0;
    let mut broken = 0;
    for seed in 0..1_000 {
        let mut count = 0;
        let operations = operations(&mut Random(seed), |random| {
            let increments = count == 0 || random.below(3) > 0;
            count += u64::from(increments);
            vec![(increments, 0, count + u64::from(random.below(10) == 0))]
        });
        let (case, text) = case(&operations, |steps, is_ok| {
            format!(":f :{}, :value {}", if steps[0].0 { "inc" } else { "read" }, value(steps[0].2, is_ok))
        });
        if !operations.iter().any(|operation| operation.is_ok && operation.steps[0].0) {
            continue;
        }
        let has_order = has_order(&operations.iter().collect::<Vec<_>>(), [0; 2], |a, b| a.end < b.start, step);
        let judgement = judge(&case, &["counter"], &CheckOptions::default()).unwrap()[0].judgement;
        assert_eq!(judgement == Judgement::Holds, has_order, "seed {seed}: {judgement}\n{text}");
        valid += u64::from(has_order);
        broken += u64::from(judgement == Judgement::Violated);
    }
    assert!(valid > 50 && broken > 50, "{valid} valid, {broken} broken");
}
