//! Checks that streaming gives the same verdicts as checking in memory, or `unknown` if memory is
//! too small.

use std::fmt::Write as _;

use hearsay_checkers::import::{Format, ImportOptions, read_recording};
use hearsay_checkers::stream::{JudgeFileError, JudgedFile, JudgedForeign, OPERATION_BYTES, can_judge};
use hearsay_checkers::{
    Budget, Case, CheckOptions, Event, EventType, FaultWindow, Function, Judgement, ProcessId, Verdict, checkers,
    judge, read_jsonl,
};
use proptest::prelude::*;

use crate::soak;
use crate::support::files::stream;

/// Returns the register models that support streaming, except for staleness.
fn models() -> Vec<&'static str> {
    checkers().iter().map(|checker| checker.name).filter(|name| can_judge(name) && *name != "staleness").collect()
}

const KEYS: [&str; 3] = ["x", "y", "z"];

pub(super) fn text(mut events: Vec<Event>) -> Vec<u8> {
    let mut text = Vec::new();
    for (index, event) in (0..).zip(&mut events) {
        event.index = index;
        event.write_json_line(&mut text);
    }
    text
}

/// Simulates three clients on atomic registers, where each operation takes effect at its
/// completion. The reads numbered in `stale` return an older value. Each group of `at_once`
/// consecutive events shares a timestamp.
pub(super) fn history(steps: &[(usize, u8)], stale: &[usize], at_once: u64) -> Vec<Event> {
    let mut open: [Option<(Function, usize, Option<u64>)>; 3] = [None; 3];
    let mut versions: [Vec<Option<u64>>; 3] = Default::default();
    let mut processes = [0, 1, 2];
    let mut next = 0;
    let mut reads = 0;
    let mut events = Vec::new();

    for (client, choice) in steps {
        let (kind, (f, key, value)) = match open[*client].take() {
            None => {
                let f = if choice % 2 == 0 { Function::Write } else { Function::Read };
                next += u64::from(f == Function::Write);
                let begun = (f, usize::from(*choice) % 3, (f == Function::Write).then_some(next));
                open[*client] = Some(begun);
                (EventType::Invoke, begun)
            }
            Some((f, key, value)) if *choice == 30 => (EventType::Info, (f, key, value)),
            Some((f, key, value)) if *choice == 31 => (EventType::Fail, (f, key, value)),
            Some((Function::Read, key, _)) => {
                reads += 1;
                let back = usize::from(stale.contains(&reads));
                let read = versions[key].iter().rev().nth(back).copied().flatten();
                (EventType::Ok, (Function::Read, key, read))
            }
            Some((f, key, value)) => {
                versions[key].push(value);
                (EventType::Ok, (f, key, value))
            }
        };

        let time = 10 * (events.len() as u64 / at_once);
        let process = ProcessId(processes[*client]);
        let key = KEYS[key].to_owned();
        let node = None;
        let error = None;
        events.push(Event { index: 0, time, kind, process, f, key, value, items: None, node, error });
        if kind == EventType::Info {
            processes[*client] += 3;
        }
    }
    events
}

pub(super) fn steps(max: usize) -> impl Strategy<Value = Vec<(usize, u8)>> {
    proptest::collection::vec((0..3_usize, 0..32_u8), 0..max)
}

fn options(memory_bytes_max: u64) -> CheckOptions {
    CheckOptions { budget: Budget { memory_bytes_max, ..Budget::default() }, ..CheckOptions::default() }
}

fn in_memory(text: &[u8]) -> Vec<Verdict> {
    let case = Case { recording: Some(read_recording(text, &ImportOptions::default()).unwrap()), ..Case::default() };
    judge(&case, &models(), &CheckOptions::default()).unwrap()
}

fn check_json(text: &[u8], models: &[&str], options: &CheckOptions) -> Result<JudgedFile, JudgeFileError> {
    Ok(stream(text, ImportOptions::default(), models, options)?.judged)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(1_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn streaming_with_enough_memory_matches_in_memory_verdicts(steps in steps(80), stale in proptest::collection::vec(1..20_usize, 0..2), at_once in 1..6_u64) {
        let text = text(history(&steps, &stale, at_once));
        let streamed = check_json(&text, &models(), &CheckOptions::default()).unwrap();
        for (streamed, expected) in streamed.verdicts.iter().zip(in_memory(&text)) {
            // With tied times, the single pass counts less evidence, because it does not use
            // session order.
            if at_once == 1 {
                prop_assert_eq!(streamed, &expected, "{}", String::from_utf8_lossy(&text));
            }
            prop_assert_eq!(streamed.judgement, expected.judgement, "{}", String::from_utf8_lossy(&text));
            prop_assert_eq!(&streamed.operations, &expected.operations, "{}", String::from_utf8_lossy(&text));
        }
    }

    #[test]
    fn the_zone_test_gives_the_verdict_of_the_version_graph(steps in steps(80), stale in proptest::collection::vec(1..20_usize, 0..2), at_once in 1..6_u64) {
        let text = text(history(&steps, &stale, at_once));
        let case = Case { history: read_jsonl(text.as_slice()).unwrap(), ..Case::default() };
        // A fault rules out the zone test. This one is too late to change any count.
        let late_fault = FaultWindow { id: "f0".to_owned(), name: "kill".to_owned(), from: 1 << 60, to: 1 << 60 };
        let by_graph = Case { faults: vec![late_fault], ..case.clone() };
        let check = |case| judge(case, &["linearizable"], &CheckOptions::default()).unwrap();
        prop_assert_eq!(check(&case), check(&by_graph), "{}", String::from_utf8_lossy(&text));
    }

    #[test]
    fn streaming_with_little_memory_matches_or_is_unknown(steps in steps(80), stale in proptest::collection::vec(1..20_usize, 0..2), at_once in 1..6_u64, memory in 0..40_000_u64) {
        let text = text(history(&steps, &stale, at_once));
        let streamed = check_json(&text, &models(), &options(memory)).unwrap();
        for (streamed, expected) in streamed.verdicts.iter().zip(in_memory(&text)) {
            let is_fine = streamed.judgement == expected.judgement || streamed.judgement == Judgement::Unknown;
            prop_assert!(is_fine, "{:#?}\n{:#?}\n{}", streamed, expected, String::from_utf8_lossy(&text));
            prop_assert!(streamed.judgement != Judgement::Unknown || !streamed.explanation.is_empty());
        }
    }
}

/// Formats a history as Jepsen EDN, with a nemesis, comments, and processes that continue after an
/// indeterminate operation. The flags select key-value pairs, string values, and registers that
/// start at 0.
fn edn(events: &[Event], pairs: bool, strings: bool, zero: bool) -> String {
    let mut text = "; a recording\n{:process :nemesis, :type :info, :f :start, :value [:cut 1]}\n".to_owned();
    for event in events {
        let value = match event.value {
            Some(value) if strings => format!("\"v{value}\""),
            Some(value) => (value - u64::from(zero)).to_string(),
            None if zero && event.f == Function::Read && event.kind == EventType::Ok => "0".to_owned(),
            None => "nil".to_owned(),
        };
        let value = match (pairs, event.kind) {
            (true, EventType::Info) => ":timed-out".to_owned(),
            (true, _) => format!("[\"{}\" {value}]", event.key),
            (false, _) => format!("{value}, :key :{}", event.key),
        };
        let process = event.process.0 % 3;
        let kind = event.kind.as_str();
        let f = event.f.as_str();
        let _ = writeln!(text, "{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}");
    }
    text
}

fn check_edn(text: &str, import: ImportOptions, memory_bytes_max: u64) -> JudgedForeign {
    stream(text.as_bytes(), import, &models(), &options(memory_bytes_max)).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(1_000), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn streaming_imported_histories_matches_in_memory_verdicts(steps in steps(80), stale in proptest::collection::vec(1..20_usize, 0..2), form in (any::<bool>(), any::<bool>(), any::<bool>()), memory in 0..40_000_u64) {
        let (pairs, strings, zero) = form;
        let text = edn(&history(&steps, &stale, 1), pairs, strings, zero && !strings);
        let import = ImportOptions { format: Some(Format::Edn), keyed: pairs.then_some(true) };
        let recording = read_recording(text.as_bytes(), &import).unwrap();
        let notes = recording.notes.clone();
        let case = Case { recording: Some(recording), ..Case::default() };
        let unlimited = judge(&case, &models(), &CheckOptions::default()).unwrap();
        let streamed = check_edn(&text, import, 2 << 30);
        prop_assert!(notes.iter().all(|note| streamed.judged.notes.contains(note)), "{:?} {:?}", notes, streamed.judged.notes);
        for (streamed, unlimited) in streamed.judged.verdicts.iter().zip(&unlimited) {
            let both = (streamed.judgement, unlimited.judgement);
            // The two modes use different algorithms here, so either may be the only one to decide.
            let is_rechecked = streamed.assumptions.iter().any(|text| text.starts_with("A write of 0"));
            let may_differ = strings || is_rechecked || unlimited.checker == "linearizable";
            let is_one_unknown = may_differ && (both.0 == Judgement::Unknown || both.1 == Judgement::Unknown);
            prop_assert!(both.0 == both.1 || is_one_unknown, "{streamed:#?}\n{unlimited:#?}\n{text}");
            // The modes may name different reads, so only one of them may explain a 0 as a delete.
            let has_deletes = is_rechecked || unlimited.assumptions.iter().any(|text| text.starts_with("A write of 0"));
            if both == (Judgement::Violated, Judgement::Violated) && unlimited.checker != "linearizable" && !has_deletes {
                prop_assert_eq!(&streamed.assumptions, &unlimited.assumptions, "{}", text);
            }
        }
        for (limited, unlimited) in check_edn(&text, import, memory).judged.verdicts.iter().zip(&streamed.judged.verdicts) {
            let is_fine = limited.judgement == unlimited.judgement || limited.judgement == Judgement::Unknown;
            prop_assert!(is_fine, "{limited:#?}\n{unlimited:#?}\n{text}");
        }
    }
}

#[test]
fn a_read_of_zero_can_be_the_initial_value_while_zero_is_written() {
    let judgements = |steps: &str| {
        let record = |step: &str| {
            let [process, kind, f, value] = step.split(' ').collect::<Vec<_>>()[..] else { panic!("{step}") };
            format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
        };
        let text: String = steps.split("; ").map(record).collect();
        let recording = read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
        let case = Case { recording: Some(recording), ..Case::default() };
        let in_memory = judge(&case, &["read-your-writes"], &CheckOptions::default()).unwrap();
        let streamed = check_edn(&text, ImportOptions::default(), 2 << 30).judged.verdicts;
        let streamed = streamed.iter().find(|verdict| verdict.checker == "read-your-writes").unwrap();
        [in_memory[0].judgement, streamed.judgement]
    };

    // Process 2 reads the initial 0, writes 1, and reads the 0 of process 1.
    let correct = "2 invoke read nil; 1 invoke write 0; 2 ok read 0; 2 invoke write 1; 2 ok write 1; \
                   2 invoke read nil; 1 ok write 0; 2 ok read 0";
    assert_eq!(judgements(correct), [Judgement::Holds; 2]);

    // A stale read by another process makes the history nonlinearizable, but it is no evidence against this model.
    let stale = format!("{correct}; 1 invoke write 2; 1 ok write 2; 3 invoke read nil; 3 ok read 1");
    assert_eq!(judgements(&stale), [Judgement::Unknown; 2]);

    // A delete must not turn the return of an old 0 into a pass.
    let deleted = "1 invoke write 0; 1 ok write 0; 1 invoke write 1; 1 ok write 1; 1 invoke write nil; 1 ok write nil; \
                   1 invoke read nil; 1 ok read 0";
    assert!(!judgements(deleted).contains(&Judgement::Holds));

    let lost = format!("{correct}; 2 invoke write 2; 2 ok write 2; 2 invoke read nil; 2 ok read 0");
    assert_eq!(judgements(&lost), [Judgement::Violated; 2]);
}

#[test]
fn a_session_continues_after_a_timeout_on_a_key_of_another_part() {
    let operations = [
        (0, "ok", "write", "x", "1"),
        (0, "ok", "write", "x", "2"),
        (1, "ok", "read", "x", "2"),
        (1, "info", "read", "y", "nil"),
        (1, "ok", "read", "x", "1"),
        (1, "ok", "read", "x", "1"),
    ];
    let mut text = String::new();
    for (process, outcome, f, key, value) in operations {
        let argument = if f == "write" { value } else { "nil" };
        let _ = writeln!(text, "{{:process {process}, :type :invoke, :f :{f}, :value {argument}, :key :{key}}}");
        let _ = writeln!(text, "{{:process {process}, :type :{outcome}, :f :{f}, :value {value}, :key :{key}}}");
    }

    // The memory suffices for the five operations on x, but not for both keys.
    let judged = check_edn(&text, ImportOptions::default(), 5 * OPERATION_BYTES).judged;
    let verdict = judged.verdicts.iter().find(|verdict| verdict.checker == "sequential").unwrap();
    assert_eq!(verdict.judgement, Judgement::Violated, "{verdict:#?}");
}

#[test]
fn unsupported_records_give_unknown_with_reason_and_help() {
    let record = |process: &str, kind: &str, f: &str| format!("{{:process {process}, :type :{kind}, :f :{f}}}\n");
    for (text, why) in [
        (record("0", "invoke", "cas"), "Line 1: `cas` is not a register operation"),
        (record("0", "ok", "read"), "Line 1: process 0 completes read, which it never started."),
        (record("0", "invoke", "read :value 7"), "Line 1: this read has an argument"),
        (record("0", "invoke", "write :value 1") + &record("0", "ok", "write :value 2"), "Line 2: this write returns"),
        (record("nil", "invoke", "read"), "Line 1: the record has no process."),
        (record("0", "invoke", "read") + &record("0", "invoke", "read"), "Line 2: process 0 starts a read while"),
        (record("0", "invoke", "read") + &record("0", "ok", "write"), "Line 2: process 0 completes (ok) a write, but"),
    ] {
        let judged = check_edn(&text, ImportOptions::default(), 1_000_000).judged;
        for verdict in &judged.verdicts {
            let explanation = verdict.explanation.join(" ");
            assert_eq!(verdict.judgement, Judgement::Unknown);
            assert!(
                explanation.contains(why) && explanation.contains("the limit is 1.0 MB. Raise --memory"),
                "{explanation}"
            );
        }
        assert_eq!(judged.verdicts.len(), models().len());
    }
}

/// Builds a history of 3,000 operations on `keys` keys, with one stale read in the middle.
fn with_a_stale_read(keys: usize) -> Vec<u8> {
    let mut events = Vec::new();
    let mut last = [None; 3];
    for operation in 0..3_000_u64 {
        let key = operation as usize / 2 % keys;
        let f = if operation % 2 == 0 { Function::Write } else { Function::Read };
        let asked = (f == Function::Write).then_some(operation + 1);
        for kind in [EventType::Invoke, EventType::Ok] {
            if kind == EventType::Ok && asked.is_some() {
                last[key] = asked;
            }
            let is_result = f == Function::Read && kind == EventType::Ok;
            let value = if is_result && operation == 1_501 {
                Some(1)
            } else if is_result {
                last[key]
            } else {
                asked
            };
            let time = 10 * events.len() as u64;
            let process = ProcessId(operation % 5);
            let key = KEYS[key].to_owned();
            let node = None;
            let error = None;
            events.push(Event { index: 0, time, kind, process, f, key, value, items: None, node, error });
        }
    }
    text(events)
}

#[test]
fn violation_is_explained_when_its_key_exceeds_memory() {
    let text = with_a_stale_read(1);
    let streamed = check_json(&text, &["linearizable", "regular"], &options(100_000)).unwrap();
    let [linearizable, regular] = streamed.verdicts.as_slice() else { panic!("two verdicts") };
    assert_eq!(linearizable.judgement, Judgement::Violated);
    let explanation = linearizable.explanation.join("\n");
    assert!(
        explanation.contains("read 1") && explanation.contains("(op 3002)") && explanation.contains("first violation"),
        "{explanation}"
    );
    assert_eq!(linearizable.evidence["operations_judged"], 3_000.0);
    assert_eq!(regular.judgement, Judgement::Unknown);
    let explanation = regular.explanation.join("\n");
    assert!(explanation.contains("needs 2.1 MB for 3000 operations, but the limit is 100.0 kB"), "{explanation}");
    assert_eq!(streamed.operations, 3_000);
}

#[test]
fn keys_are_checked_in_batches_when_memory_is_short() {
    let text = with_a_stale_read(3);
    let models = ["linearizable", "regular", "causal"];
    let streamed = check_json(&text, &models, &options(1_000 * 700)).unwrap();
    let unlimited = check_json(&text, &models, &CheckOptions::default()).unwrap();
    assert_eq!((streamed.passes, unlimited.passes), (5, 3));
    for (in_parts, unlimited) in streamed.verdicts.iter().zip(&unlimited.verdicts).take(2) {
        assert_eq!(in_parts, unlimited);
        assert_eq!(in_parts.judgement, Judgement::Violated);
    }
    let causal = &streamed.verdicts[2];
    assert_eq!((causal.judgement, unlimited.verdicts[2].judgement), (Judgement::Unknown, Judgement::Violated));
    assert!(
        causal.explanation.join(" ").contains("the complete history needs 2.1 MB for 3000 operations"),
        "{causal:?}"
    );
}

#[test]
fn unsupported_models_and_malformed_input_are_reported() {
    let text = with_a_stale_read(1);
    let streamed = check_json(&text, &["convergence"], &CheckOptions::default()).unwrap();
    assert_eq!(streamed.verdicts[0].judgement, Judgement::Unknown);
    let error = check_json(b"{\"index\":0,]\n", &["linearizable"], &CheckOptions::default()).unwrap_err();
    assert!(error.to_string().starts_with("line 1, column"), "{error}");
    assert!(check_json(&text, &["strong"], &CheckOptions::default()).is_err());
}

#[test]
fn text_values_are_streamed_if_writes_do_not_return_them() {
    let text = "{:index 0, :type :invoke, :process 0, :f :write, :value \"a\"}
                {:index 1, :type :ok, :process 0, :f :write, :value nil}
                {:index 2, :type :invoke, :process 0, :f :read, :value nil}
                {:index 3, :type :ok, :process 0, :f :read, :value 7}\n";
    let streamed =
        stream(text.as_bytes(), ImportOptions::default(), &["linearizable"], &CheckOptions::default()).unwrap();
    assert_eq!(streamed.judged.verdicts[0].judgement, Judgement::Violated, "{streamed:?}");
}
