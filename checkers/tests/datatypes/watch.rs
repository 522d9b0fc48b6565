//! The model `watch` against all orders of the writes, on small random histories.

use std::collections::BTreeMap;

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Judgement, Reason, applicable, dsl, judge};
use proptest::prelude::*;

use crate::soak;

/// A write, by positions in the history; `None`: indeterminate.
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
    /// Numbers of the writes seen.
    log: Vec<usize>,
}

#[derive(Clone, Debug, Default)]
struct Made {
    lines: Vec<String>,
    writes: Vec<Write>,
    watches: Vec<Watch>,
}

/// Two clients write and two watch. What those see is what was written in the order of the acknowledgements, unless a step says
/// to leave one out or to see the last one of another client.
fn made(steps: &[(u8, u8)]) -> Made {
    let mut made = Made::default();
    let mut open: BTreeMap<u8, (usize, usize)> = BTreeMap::new();
    let mut truth: Vec<usize> = Vec::new();
    let mut places: BTreeMap<u8, usize> = BTreeMap::new();
    for (process, choice) in steps {
        let now = made.lines.len();
        let is_writer = *process < 2;
        match open.remove(process) {
            None if is_writer && made.writes.len() == 5 => {}
            None if is_writer => {
                let write = made.writes.len();
                open.insert(*process, (now, write));
                made.writes.push(Write { began: now, ended: None });
                made.lines.push(format!("{process} :invoke :write {write}"));
            }
            None => {
                open.insert(*process, (now, 0));
                made.lines
                    .push(format!("{process} :invoke :{} nil", if *choice == 0 { "final-watch" } else { "watch" }));
            }
            Some((_, write)) if is_writer => {
                truth.push(write);
                made.writes[write].ended = Some(now);
                made.lines.push(format!("{process} :ok :write {write}"));
            }
            Some((began, _)) => {
                let place = places.entry(*process).or_insert(usize::from(*choice == 9));
                let mut log: Vec<usize> = truth.iter().copied().skip(*place).take(usize::from(*choice % 4)).collect();
                *place += log.len();
                match choice {
                    // Seen before it was acknowledged.
                    5 => log.extend(open.iter().find(|(writer, _)| **writer < 2).map(|(_, (_, write))| *write)),
                    6 => *place += 1,
                    7 => log.reverse(),
                    _ => {}
                }
                let is_final = made.lines[began].contains("final");
                let f = if is_final { "final-watch" } else { "watch" };
                made.lines.push(format!("{process} :ok :{f} {log:?}").replace(',', ""));
                made.watches.push(Watch { began, ended: now, process: *process, is_final, log });
            }
        }
    }
    made
}

/// Whether some order of the writes explains all that was seen.
fn has_order(made: &Made) -> bool {
    let seen_at = |write: usize| made.watches.iter().filter(|it| it.log.contains(&write)).map(|it| it.ended).min();
    let over = |write: usize| made.writes[write].ended.into_iter().chain(seen_at(write)).min();
    let there: Vec<usize> = (0..made.writes.len()).filter(|write| over(*write).is_some()).collect();
    let mut logs: BTreeMap<u8, Vec<usize>> = BTreeMap::new();
    let mut ends: Vec<(usize, usize)> = Vec::new();
    for watch in &made.watches {
        let log = logs.entry(watch.process).or_default();
        log.extend(&watch.log);
        ends.extend(log.last().filter(|_| watch.is_final).map(|last| (*last, watch.began)));
    }
    let fits = |order: &[usize]| {
        let in_time =
            |at: usize| order[at + 1..].iter().all(|later| over(*later).unwrap() >= made.writes[order[at]].began);
        let is_run = |log: &Vec<usize>| log.is_empty() || order.windows(log.len()).any(|run| run == log);
        let is_end = |(last, began): &(usize, usize)| {
            let place = order.iter().position(|write| write == last).unwrap();
            order[place + 1..].iter().all(|later| over(*later).unwrap() >= *began)
        };
        (0..order.len()).all(in_time) && logs.values().all(is_run) && ends.iter().all(is_end)
    };
    any_order(&mut there.clone(), 0, &fits)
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
    fn it_is_violated_exactly_where_no_order_explains_it(steps in proptest::collection::vec((0..4_u8, 0..10_u8), 4..24)) {
        let made = made(&steps);
        prop_assume!(!made.watches.is_empty());
        let verdict = verdict(&made.lines);
        let expected = has_order(&made);
        prop_assert_eq!(verdict.judgement != Judgement::Violated, expected, "{}\n{:#?}", made.lines.join("\n"), verdict);
        if verdict.judgement == Judgement::Unknown {
            prop_assert_eq!(verdict.reason(), Some(Reason::NothingToJudge));
        }
    }
}

#[test]
fn the_random_histories_are_good_and_bad() {
    let mut counts = [0_u32; 2];
    let mut state = 7_u64;
    for _ in 0..2_000 {
        let steps: Vec<(u8, u8)> = (0..20)
            .map(|_| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                ((state >> 33) as u8 % 4, (state >> 45) as u8 % 10)
            })
            .collect();
        counts[usize::from(has_order(&made(&steps)))] += 1;
    }
    assert!(counts.iter().all(|count| *count > 200), "{counts:?}");
}

#[test]
fn it_judges_files_of_jepsen_and_json_lines() {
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
    for (whole, cut) in [(edn, edn.replace("(0 1)", "(0)")), (json, json.replace("[0,1]", "[0]"))] {
        let judgement = |file: &str| {
            let recording = read_recording(file.as_bytes(), &ImportOptions::default()).unwrap();
            let case = Case { recording: Some(recording), ..Case::default() };
            judge(&case, &["watch"], &CheckOptions::default()).unwrap()[0].judgement
        };
        assert_eq!((judgement(whole), judgement(&cut)), (Judgement::Holds, Judgement::Violated), "{whole}");
    }
}

#[test]
fn it_is_asked_by_itself_of_histories_with_watches() {
    let lines = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :watch nil\n1 :ok :watch {:revision 5, :log [1]}";
    let case = dsl::case(lines).unwrap();
    assert_eq!(applicable(case.recording.as_ref().unwrap()), ["watch"]);
}
