//! Tests that a history gets the same verdicts as `history.jsonl` and as imported JSON, EDN and log
//! lines. Reads usually return the current value. Some operations are indeterminate, fail or
//! delete.

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Format, ImportOptions, read_recording};
use hearsay_checkers::stream::can_judge;
use hearsay_checkers::{
    Budget, Case, CheckOptions, Event, EventType, Function, Judgement, ProcessId, Reason, RunHistory, Verdict,
    checkers, judge,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::soak;

/// Returns the names of the register models.
fn models() -> Vec<&'static str> {
    checkers().iter().map(|checker| checker.name).filter(|name| can_judge(name) && *name != "staleness").collect()
}

/// A step: the client, the key, the function, the age of a read's value, and the outcome.
type Step = (usize, usize, u8, usize, u8);

/// Each step starts or completes an operation of its client. An event's time is its index.
fn events(steps: &[Step], deletes: bool) -> Vec<Event> {
    let mut open: [Option<(Function, usize, Option<u64>)>; 3] = [None; 3];
    let mut processes = [0, 1, 2];
    let mut versions: [Vec<Option<u64>>; 2] = [vec![None], vec![None]];
    let mut written = 0;
    let mut events = Vec::new();

    for (client, key, function_choice, back, end) in steps.iter().copied() {
        let (kind, (f, key, value)) = match open[client].take() {
            None => {
                let f = match function_choice {
                    0 if deletes => Function::Delete,
                    0..5 => Function::Write,
                    _ => Function::Read,
                };
                written += u64::from(f == Function::Write);
                let begun = (f, key, (f == Function::Write).then_some(written));
                open[client] = Some(begun);
                (EventType::Invoke, begun)
            }
            Some((f, key, value)) => {
                let kind = match end {
                    0 => EventType::Info,
                    1 => EventType::Fail,
                    _ => EventType::Ok,
                };
                let value = match f {
                    Function::Read if kind != EventType::Ok => None,
                    Function::Read => {
                        // Most reads return the newest version.
                        let back = back.saturating_sub(5).min(versions[key].len() - 1);
                        versions[key][versions[key].len() - 1 - back]
                    }
                    _ if kind == EventType::Fail => value,
                    _ => {
                        versions[key].push(value);
                        value
                    }
                };
                (kind, (f, key, value))
            }
        };

        let index = events.len() as u64;
        events.push(Event {
            index,
            time: index,
            kind,
            process: ProcessId(processes[client]),
            f,
            key: ["x", "y"][key].to_owned(),
            value,
            items: None,
            node: None,
            error: None,
        });
        if kind == EventType::Info {
            processes[client] += 3;
        }
    }
    events
}

/// Whether only the search for a sequential order, which needs all records, can decide the model.
fn needs_search(verdict: &Verdict) -> bool {
    verdict.checker == "sequential" && verdict.reason() == Some(Reason::Ambiguous)
}

#[test]
fn verdicts_do_not_depend_on_the_form() {
    let models = models();
    let step = (0..3_usize, 0..2_usize, 0..10_u8, 0..8_usize, 0..24_u8);
    let strategy = (proptest::collection::vec(step, 4..80), any::<bool>(), 0..60_000_u64);
    let counts = std::cell::RefCell::new(vec![[0_u32; 3]; models.len()]);

    let mut runner =
        TestRunner::new(Config { cases: soak::cases(500), failure_persistence: None, ..Config::default() });
    let outcome = runner.run(&strategy, |(steps, deletes, small_limit)| {
        let events = events(&steps, deletes);
        let mut lines = Vec::new();
        for event in &events {
            event.write_json_line(&mut lines);
        }
        let native = Case { history: RunHistory::from_events(events).unwrap(), ..Case::default() };
        let expected = judge(&native, &models, &CheckOptions::default()).unwrap();
        for (verdict, counts) in expected.iter().zip(&mut *counts.borrow_mut()) {
            counts[verdict.judgement as usize] += 1;
        }

        let json = ImportOptions { format: Some(Format::Json), keyed: None };
        let own = read_recording(lines.as_slice(), &json).unwrap();
        for form in ExportFormat::ALL {
            let mut text = Vec::new();
            write_recording(&own, form, &mut text).unwrap();
            let format = match form {
                ExportFormat::Jsonl => Format::Json,
                ExportFormat::Edn => Format::Edn,
                ExportFormat::Text => Format::Log,
            };
            // The text format can express keys only as key-value pairs.
            let keyed = (form == ExportFormat::Text).then_some(true);
            let read = read_recording(text.as_slice(), &ImportOptions { format: Some(format), keyed }).unwrap();
            let imported = Case { recording: Some(read), ..Case::default() };
            let in_memory = judge(&imported, &models, &CheckOptions::default()).unwrap();

            // Stream the file with ample memory and with almost none.
            for memory_bytes_max in [2 << 30, small_limit] {
                let budget = Budget { memory_bytes_max, ..Budget::default() };
                let options = CheckOptions { budget, ..CheckOptions::default() };
                let import = ImportOptions { format: None, keyed };
                let streamed = crate::support::files::stream(&text, import, &models, &options).unwrap();
                prop_assert_eq!(streamed.format, format);
                for (streamed, in_memory) in streamed.judged.verdicts.iter().zip(&in_memory) {
                    let both = [streamed.judgement, in_memory.judgement];
                    let may_be_unknown = memory_bytes_max == small_limit
                        || in_memory.checker == "linearizable"
                        || needs_search(streamed);
                    let is_same = both[0] == both[1] || (may_be_unknown && both[0] == Judgement::Unknown);
                    let text = String::from_utf8_lossy(&text);
                    prop_assert!(is_same, "{form:?} of {memory_bytes_max}: {streamed:#?}\n{in_memory:#?}\n{text}");
                    // If no read could be stale, the records are searched, which gives other evidence.
                    let was_searched = streamed.checker == "linearizable"
                        && streamed.evidence.get("reads_possibly_stale") == Some(&0.0);
                    if both[0] == Judgement::Holds && !was_searched {
                        prop_assert_eq!(&streamed.evidence, &in_memory.evidence, "{}", text);
                    }
                }
            }

            for (found, expected) in in_memory.iter().zip(&expected) {
                // The evidence may differ if values are ordered differently.
                let both = [found.judgement, expected.judgement];
                let is_same = both[0] == both[1]
                    || (!both.contains(&Judgement::Violated) && found.checker == "linearizable")
                    || needs_search(expected);
                let text = String::from_utf8_lossy(&text);
                prop_assert!(is_same, "{form:?} {}: {found:#?}\n{expected:#?}\n{text}", found.checker);
            }
        }
        Ok(())
    });

    if let Err(error) = outcome {
        panic!("{error}");
    }
    for (model, counts) in models.iter().zip(counts.take()) {
        println!("{model}: holds, violated, unknown: {counts:?}");
        let [holds, violated, _] = counts;
        assert!(
            soak::is_quick() || holds > 25 && violated > 25,
            "{model} almost always gives the same verdict: {counts:?}"
        );
    }
}

#[test]
fn a_converted_history_gets_the_same_verdicts() {
    for text in [
        // Names that are not keywords.
        "client,op,key,value,start,end\nclient 1,write,a b,007,1,2\nclient 1,write,a b,7,3,4\nc;2,read,a b,007,5,6\n",
        // Equal times whose order decides the verdict.
        "client,op,value,start,end\n0,write,1,1,2\n0,write,2,3,4\n1,read,1,4,4\n2,read,2,4,4\n2,read,1,4,5\n",
        // Overlapping reads without a process.
        "op,value,start,end\nwrite,1,10,20\nread,2,21,70\nwrite,2,30,40\nread,1,50,60\n",
        // Only some operations have a key.
        "client,op,key,value,start,end\n0,write,x,1,1,2\n0,write,,2,3,4\n1,read,x,1,5,6\n",
        // Versions that contradict real time.
        "client,op,value,version,start,end\n0,write,1,9,1,2\n0,write,2,5,3,4\n1,read,2,5,5,6\n",
        // Knossos treats the result of this read as unknown.
        "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n\
         {:process 1 :type :invoke :f :read :value nil}\n{:process 1 :type :ok :f :read :value nil}\n",
        // No order between sessions.
        "r(1,5,1,0)\nw(1,5,0,1)\nw(1,6,0,2)\nr(1,5,2,3)\n",
    ] {
        let verdicts = |bytes: &[u8]| {
            let recording = read_recording(bytes, &ImportOptions::default()).unwrap();
            let models = hearsay_checkers::applicable(&recording);
            let case = Case { recording: Some(recording.clone()), ..Case::default() };
            let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
            (recording, verdicts.into_iter().map(|verdict| (verdict.checker, verdict.judgement)).collect::<Vec<_>>())
        };

        let (recording, expected) = verdicts(text.as_bytes());
        assert!(!expected.is_empty(), "{text}");
        for format in ExportFormat::ALL {
            let mut converted = Vec::new();
            write_recording(&recording, format, &mut converted).unwrap();
            assert_eq!(verdicts(&converted).1, expected, "{}", String::from_utf8_lossy(&converted));
        }
    }
}
