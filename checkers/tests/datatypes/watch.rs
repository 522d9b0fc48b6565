//! Compares the `watch` model with a search through all write orders, on small random histories.

use std::collections::BTreeMap;

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Judgement, Reason, applicable, dsl, judge};
use proptest::prelude::*;

use crate::soak;

/// The positions of a write in the history. An indeterminate write has no end.
#[derive(Clone, Copy, Debug)]
struct Write {
    began: usize,
    ended: Option<usize>,
}

#[derive(Clone, Debug)]
struct Watch {
    began: usize,
    ended: usize,
    process: u8,
    is_final: bool,
    /// The indices of the writes that the watch saw.
    log: Vec<usize>,
}

#[derive(Clone, Debug, Default)]
struct Generated {
    lines: Vec<String>,
    writes: Vec<Write>,
    watches: Vec<Watch>,
}

/// Generates two writers and two watchers. Watchers see the writes in acknowledgment order, unless
/// a step makes them skip one or see a write that is still in flight.
fn generated(steps: &[(u8, u8)]) -> Generated {
    let mut generated = Generated::default();
    let mut open: BTreeMap<u8, (usize, usize)> = BTreeMap::new();
    let mut truth: Vec<usize> = Vec::new();
    let mut places: BTreeMap<u8, usize> = BTreeMap::new();

    for (process, choice) in steps {
        let now = generated.lines.len();
        let is_writer = *process < 2;
        match open.remove(process) {
            None if is_writer && generated.writes.len() == 5 => {}
            None if is_writer => {
                let write = generated.writes.len();
                open.insert(*process, (now, write));
                generated.writes.push(Write { began: now, ended: None });
                generated.lines.push(format!("{process} :invoke :write {write}"));
            }
            None => {
                open.insert(*process, (now, 0));
                generated
                    .lines
                    .push(format!("{process} :invoke :{} nil", if *choice == 0 { "final-watch" } else { "watch" }));
            }
            Some((_, write)) if is_writer => {
                truth.push(write);
                generated.writes[write].ended = Some(now);
                generated.lines.push(format!("{process} :ok :write {write}"));
            }
            Some((began, _)) => {
                let place = places.entry(*process).or_insert(usize::from(*choice == 9));
                let mut log: Vec<usize> = truth.iter().copied().skip(*place).take(usize::from(*choice % 4)).collect();
                *place += log.len();
                match choice {
                    // The watcher sees a write before it is acknowledged.
                    5 => log.extend(open.iter().find(|(writer, _)| **writer < 2).map(|(_, (_, write))| *write)),
                    6 => *place += 1,
                    7 => log.reverse(),
                    _ => {}
                }

                let is_final = generated.lines[began].contains("final");
                let f = if is_final { "final-watch" } else { "watch" };
                generated.lines.push(format!("{process} :ok :{f} {log:?}").replace(',', ""));
                generated.watches.push(Watch { began, ended: now, process: *process, is_final, log });
            }
        }
    }
    generated
}

/// Whether some order of the writes explains every watch.
fn has_order(generated: &Generated) -> bool {
    let seen_at = |write: usize| {
        generated.watches.iter().filter(|watch| watch.log.contains(&write)).map(|watch| watch.ended).min()
    };
    let applied_by = |write: usize| generated.writes[write].ended.into_iter().chain(seen_at(write)).min();
    let applied: Vec<usize> = (0..generated.writes.len()).filter(|write| applied_by(*write).is_some()).collect();
    let mut logs: BTreeMap<u8, Vec<usize>> = BTreeMap::new();
    let mut ends: Vec<(usize, usize)> = Vec::new();
    for watch in &generated.watches {
        let log = logs.entry(watch.process).or_default();
        log.extend(&watch.log);
        if watch.is_final {
            ends.extend(log.last().map(|last| (*last, watch.began)));
        }
    }
    let fits = |order: &[usize]| {
        let in_time = |at: usize| {
            order[at + 1..].iter().all(|later| applied_by(*later).unwrap() >= generated.writes[order[at]].began)
        };
        let is_run = |log: &Vec<usize>| log.is_empty() || order.windows(log.len()).any(|run| run == log);
        let is_end = |(last, began): &(usize, usize)| {
            let place = order.iter().position(|write| write == last).unwrap();
            order[place + 1..].iter().all(|later| applied_by(*later).unwrap() >= *began)
        };
        (0..order.len()).all(in_time) && logs.values().all(is_run) && ends.iter().all(is_end)
    };
    any_order(&mut applied.clone(), 0, &fits)
}

fn any_order(order: &mut Vec<usize>, from: usize, fits: &dyn Fn(&[usize]) -> bool) -> bool {
    if from == order.len() {
        return fits(order);
    }
    (from..order.len()).any(|at| {
        order.swap(from, at);
        let found = any_order(order, from + 1, fits);
        order.swap(from, at);
        found
    })
}

fn verdict(lines: &[String]) -> hearsay_checkers::Verdict {
    let case = dsl::case(&lines.join("\n")).unwrap();
    judge(&case, &["watch"], &CheckOptions::default()).unwrap().remove(0)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: soak::cases(4_000), ..ProptestConfig::default() })]

    #[test]
    fn violated_exactly_when_no_order_exists(steps in proptest::collection::vec((0..4_u8, 0..10_u8), 4..24)) {
        let generated = generated(&steps);
        prop_assume!(!generated.watches.is_empty());
        let verdict = verdict(&generated.lines);
        let expected = has_order(&generated);
        prop_assert_eq!(verdict.judgement != Judgement::Violated, expected, "{}\n{:#?}", generated.lines.join("\n"), verdict);
        if verdict.judgement == Judgement::Unknown {
            prop_assert_eq!(verdict.reason(), Some(Reason::NothingToJudge));
        }
    }
}

#[test]
fn random_histories_include_valid_and_invalid_ones() {
    let mut counts = [0_u32; 2];
    let mut state = 7_u64;
    for _ in 0..2_000 {
        let steps: Vec<(u8, u8)> = (0..20)
            .map(|_| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                ((state >> 33) as u8 % 4, (state >> 45) as u8 % 10)
            })
            .collect();
        counts[usize::from(has_order(&generated(&steps)))] += 1;
    }
    assert!(counts.iter().all(|count| *count > 200), "{counts:?}");
}

#[test]
fn checks_edn_and_json_files() {
    let edn = "{:type :invoke, :f :write, :value 0, :process 0, :time 1, :index 0}\n\
               {:type :ok, :f :write, :value 0, :process 0, :time 2, :index 1}\n\
               {:type :invoke, :f :write, :value 1, :process 0, :time 3, :index 2}\n\
               {:type :ok, :f :write, :value 1, :process 0, :time 4, :index 3}\n\
               {:type :invoke, :f :final-watch, :value nil, :process 5, :time 5, :index 4}\n\
               {:type :ok, :f :final-watch, :value {:revision 7, :events [], :log (0 1)}, :process 5, :time 6, :index 5}\n";
    let json = r#"{"type":"invoke","f":"write","value":0,"process":0}
{"type":"ok","f":"write","value":0,"process":0}
{"type":"invoke","f":"write","value":1,"process":0}
{"type":"ok","f":"write","value":1,"process":0}
{"type":"invoke","f":"final-watch","value":null,"process":5}
{"type":"ok","f":"final-watch","value":[0,1],"process":5}
"#;
    for (complete, truncated) in [(edn, edn.replace("(0 1)", "(0)")), (json, json.replace("[0,1]", "[0]"))] {
        let judgement = |file: &str| {
            let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
            let case = Case { recording: Some(recording), ..Case::default() };
            judge(&case, &["watch"], &CheckOptions::default()).unwrap()[0].judgement
        };
        assert_eq!((judgement(complete), judgement(&truncated)), (Judgement::Holds, Judgement::Violated), "{complete}");
    }
}

#[test]
fn is_selected_for_histories_with_watches() {
    let lines = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :watch nil\n1 :ok :watch {:revision 5, :log [1]}";
    let case = dsl::case(lines).unwrap();
    assert_eq!(applicable(case.recording.as_ref().unwrap()), ["watch"]);
}
