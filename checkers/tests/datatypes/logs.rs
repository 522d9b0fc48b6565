//! Compares the `comments` and `log` models with naive implementations on small random histories,
//! and tests the forms in which such histories are written.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::record::{Datum, Process, Record, Recording};
use hearsay_checkers::{Case, CheckOptions, EventType, Judgement, Verdict, applicable, judge};
use proptest::prelude::*;

fn verdict_of(model: &str, recording: Recording) -> Verdict {
    let case = Case { recording: Some(recording), ..Case::default() };
    judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0)
}

fn read(text: &str) -> Recording {
    read_recording(text.as_bytes(), &ImportOptions::default()).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// A source of random choices that returns 0 once it is exhausted.
struct Dice<'d>(std::slice::Iter<'d, u32>);

impl Dice<'_> {
    fn below(&mut self, limit: u32) -> u32 {
        self.0.next().map_or(0, |number| number % limit)
    }
}

fn add(records: &mut Vec<Record>, kind: EventType, process: usize, f: &str, value: Datum) -> u32 {
    let mut record = Record::new(kind, Process::Client(process as u64), f, value);
    record.index = records.len() as u64;
    records.push(record);
    records.len() as u32 - 1
}

/// A write of an element, or a read of several.
struct Comment {
    wrote: Option<i64>,
    read: Vec<i64>,
    kind: EventType,
    began: u32,
    ended: u32,
}

/// Generates three clients that write numbers, some of them twice, and read most of the elements.
fn comments(dice: &[u32]) -> (Recording, Vec<Comment>) {
    let mut dice = Dice(dice.iter());
    let mut records = Vec::new();
    let mut all = Vec::new();
    let mut there = Vec::new();
    let mut next = 0;
    let mut open: [Option<(u32, Option<i64>)>; 3] = [None; 3];

    for _ in 0..30 {
        let process = dice.below(3) as usize;
        let Some((began, wrote)) = open[process].take() else {
            let wrote = (dice.below(3) > 0).then(|| if dice.below(6) == 0 { 0 } else { next });
            next += i64::from(wrote.is_some());
            let f = if wrote.is_some() { "write" } else { "read" };
            let argument = wrote.map_or(Datum::Nil, Datum::Int);
            open[process] = Some((add(&mut records, EventType::Invoke, process, f, argument), wrote));
            continue;
        };

        let kind =
            [EventType::Ok, EventType::Ok, EventType::Ok, EventType::Info, EventType::Fail][dice.below(5) as usize];
        let mut read: Vec<i64> = Vec::new();
        match wrote {
            Some(value) => {
                there.push(value);
                add(&mut records, kind, process, "write", Datum::Int(value));
            }
            None => {
                read = there.iter().copied().filter(|_| dice.below(6) > 0).collect();
                add(&mut records, kind, process, "read", Datum::numbers(read.clone()));
            }
        }
        all.push(Comment { wrote, read, kind, began, ended: records.len() as u32 - 1 });
    }

    for (began, wrote) in open.into_iter().flatten() {
        all.push(Comment { wrote, read: Vec::new(), kind: EventType::Info, began, ended: u32::MAX });
    }
    (Recording { records, ..Recording::default() }, all)
}

/// Counts the reads that contain a later write without an earlier one, and those that could have.
fn later_without_earlier(all: &[Comment]) -> (u64, u64) {
    let writes_of = |value: i64| all.iter().filter(move |comment| comment.wrote == Some(value));
    // Whether the first element was acknowledged before the second could have been written.
    let before = |first: i64, other: i64| {
        writes_of(first).filter(|write| write.kind == EventType::Ok).any(|write| {
            let may_have: Vec<&Comment> = writes_of(other).filter(|write| write.kind != EventType::Fail).collect();
            let may_have = if may_have.is_empty() { writes_of(other).collect() } else { may_have };
            may_have.iter().all(|later| write.ended < later.began)
        })
    };
    let values: BTreeSet<i64> = all.iter().filter_map(|comment| comment.wrote).collect();
    let reads = || all.iter().filter(|comment| comment.wrote.is_none() && comment.kind == EventType::Ok);
    let count = |lacks: &dyn Fn(&Comment, i64) -> bool| {
        let predicate = |read: &&Comment| {
            values.iter().any(|first| lacks(read, *first) && read.read.iter().any(|other| before(*first, *other)))
        };
        reads().filter(predicate).count() as u64
    };
    (count(&|read, first| !read.read.contains(&first)), count(&|_, _| true))
}

/// One occurrence of a message in a send or a poll.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Occurrence {
    is_send: bool,
    key: i64,
    offset: Option<i64>,
    value: i64,
}

/// An operation on a log.
#[derive(Clone, Debug)]
struct Operation {
    process: usize,
    /// The keys that this operation assigns to its process.
    assigns: Option<Vec<i64>>,
    occurrences: Vec<Occurrence>,
    kind: EventType,
    began: u32,
    ended: u32,
}

fn micro_operations(occurrences: &[Occurrence], returned: bool) -> Datum {
    let micro_operation = |occurrence: &Occurrence| {
        let pair = |value| Datum::List(vec![occurrence.offset.map_or(Datum::Nil, Datum::Int), value]);
        let key = Datum::Int(occurrence.key);
        let value = Datum::Int(occurrence.value);
        Datum::List(match (occurrence.is_send, returned) {
            (true, true) => vec![Datum::keyword("send"), key, pair(value)],
            (true, false) => vec![Datum::keyword("send"), key, value],
            (false, true) => vec![Datum::keyword("poll"), Datum::Map(vec![(key, Datum::List(vec![pair(value)]))])],
            (false, false) => vec![Datum::keyword("poll")],
        })
    };
    Datum::List(occurrences.iter().map(micro_operation).collect())
}

/// Generates three clients of two logs that follow the rules except for occasional faults.
fn log(dice: &[u32], fault_rarity: u32) -> (Recording, Vec<Operation>) {
    let mut dice = Dice(dice.iter());
    let mut records = Vec::new();
    let mut all = Vec::new();
    let mut next = 0;
    let mut logs: [Vec<(i64, i64)>; 2] = [Vec::new(), Vec::new()];
    let mut cursors = [[0_usize; 2]; 3];
    let mut open: [Option<Operation>; 3] = [None, None, None];

    for _ in 0..36 {
        let process = dice.below(3) as usize;
        let Some(mut operation) = open[process].take() else {
            let mut operation = Operation {
                process,
                assigns: None,
                occurrences: Vec::new(),
                kind: EventType::Info,
                began: 0,
                ended: u32::MAX,
            };
            if dice.below(12) == 0 {
                let keys = vec![i64::from(dice.below(2))];
                let value = Datum::numbers(keys.clone());
                operation.assigns = Some(keys);
                operation.began = add(&mut records, EventType::Invoke, process, "assign", value);
            } else {
                for _ in 0..=dice.below(3) {
                    let is_send = dice.below(2) == 0;
                    let key = i64::from(dice.below(2));
                    let value = if dice.below(fault_rarity * 4) == 1 { 0 } else { next };
                    next += i64::from(is_send);
                    operation.occurrences.push(Occurrence { is_send, key, offset: None, value });
                }
                let value = micro_operations(&operation.occurrences, false);
                operation.began = add(&mut records, EventType::Invoke, process, "txn", value);
            }
            open[process] = Some(operation);
            continue;
        };

        operation.kind = [EventType::Ok, EventType::Ok, EventType::Ok, EventType::Ok, EventType::Info, EventType::Fail]
            [dice.below(6) as usize];
        if let Some(keys) = &operation.assigns {
            for (key, cursor) in cursors[process].iter_mut().enumerate() {
                *cursor = if keys.contains(&(key as i64)) { *cursor } else { 0 };
            }
            operation.ended = add(&mut records, operation.kind, process, "assign", Datum::numbers(keys.clone()));
        } else {
            let before = cursors[process];
            // The operation's own messages are not committed yet.
            let there = [logs[0].len(), logs[1].len()];
            let mut occurrences = Vec::new();
            for request in &operation.occurrences {
                let log = &mut logs[request.key as usize];
                let cursor = &mut cursors[process][request.key as usize];
                if request.is_send {
                    let offset = log.last().map_or(0, |(offset, _)| offset + 1 + i64::from(dice.below(4) == 0));
                    let offset = if dice.below(fault_rarity) == 1 { offset - 1 } else { offset };
                    if operation.kind != EventType::Fail || dice.below(fault_rarity) == 1 {
                        log.push((offset, request.value));
                    }
                    occurrences.push(Occurrence { offset: (dice.below(5) > 0).then_some(offset), ..*request });
                } else {
                    *cursor += usize::from(dice.below(fault_rarity) == 1);
                    let visible = if dice.below(fault_rarity) == 1 { log.len() } else { there[request.key as usize] };
                    if let Some((offset, value)) = log[..visible].get(*cursor) {
                        // Occasionally return a value that has not been sent yet.
                        let value = if dice.below(fault_rarity) == 1 { next } else { *value };
                        occurrences.push(Occurrence { offset: Some(*offset), value, ..*request });
                        *cursor += usize::from(dice.below(fault_rarity) != 1);
                    }
                }
            }

            if operation.kind != EventType::Ok {
                cursors[process] = before;
            }
            operation.occurrences = occurrences;
            let value = micro_operations(&operation.occurrences, true);
            operation.ended = add(&mut records, operation.kind, process, "txn", value);
        }

        if operation.kind == EventType::Info {
            operation.ended = u32::MAX;
        }
        all.push(operation);
    }

    for mut operation in open.into_iter().flatten() {
        operation.occurrences.retain(|occurrence| occurrence.is_send);
        all.push(operation);
    }
    all.sort_by_key(|operation| operation.began);
    (Recording { records, ..Recording::default() }, all)
}

/// A direct, unoptimized implementation of each rule.
struct Rules<'a> {
    all: &'a [Operation],
    /// The messages at each offset of each key.
    logs: BTreeMap<i64, BTreeMap<i64, BTreeSet<i64>>>,
}

impl<'a> Rules<'a> {
    fn new(all: &'a [Operation]) -> Rules<'a> {
        let mut rules = Rules { all, logs: BTreeMap::new() };
        for operation in all {
            let committed = rules.is_committed(operation);
            for occurrence in operation.occurrences.iter().filter(|occurrence| !occurrence.is_send || committed) {
                if let Some(offset) = occurrence.offset {
                    rules.logs.entry(occurrence.key).or_default().entry(offset).or_default().insert(occurrence.value);
                }
            }
        }
        rules
    }

    fn occurs(&self, is_send: bool, message: (i64, i64), kinds: &[EventType]) -> bool {
        let (key, value) = message;
        let is_match =
            |occurrence: &Occurrence| (occurrence.is_send, occurrence.key, occurrence.value) == (is_send, key, value);
        self.all.iter().any(|operation| kinds.contains(&operation.kind) && operation.occurrences.iter().any(is_match))
    }

    /// Counts the sends of a message among these operations that did not fail.
    fn sends(&self, message: (i64, i64), among: &[Operation]) -> usize {
        let occurrences = among
            .iter()
            .filter(|operation| operation.kind != EventType::Fail)
            .flat_map(|operation| &operation.occurrences);
        occurrences.filter(|occurrence| occurrence.is_send && (occurrence.key, occurrence.value) == message).count()
    }

    fn is_polled(&self, message: (i64, i64)) -> bool {
        self.occurs(false, message, &[EventType::Ok])
    }

    fn is_committed(&self, operation: &Operation) -> bool {
        let is_seen =
            |occurrence: &Occurrence| occurrence.is_send && self.is_polled((occurrence.key, occurrence.value));
        operation.kind == EventType::Ok
            || (operation.kind == EventType::Info && operation.occurrences.iter().any(is_seen))
    }

    fn offsets(&self, message: (i64, i64)) -> Vec<i64> {
        let (key, value) = message;
        let log = self.logs.get(&key).into_iter().flatten();
        log.filter(|(_, values)| values.contains(&value)).map(|(offset, _)| *offset).collect()
    }

    fn place(&self, occurrence: &Occurrence) -> Option<i64> {
        let offsets = self.offsets((occurrence.key, occurrence.value));
        let offset = match (occurrence.offset, offsets.as_slice()) {
            (Some(offset), known) => known.contains(&offset).then_some(offset)?,
            (None, [only]) => *only,
            _ => return None,
        };
        Some(self.logs[&occurrence.key].range(..offset).count() as i64)
    }

    fn messages(&self) -> BTreeSet<(i64, i64)> {
        self.all
            .iter()
            .flat_map(|operation| &operation.occurrences)
            .map(|occurrence| (occurrence.key, occurrence.value))
            .collect()
    }

    fn count(&self, predicate: impl Fn((i64, i64)) -> bool) -> u64 {
        self.messages().into_iter().filter(|message| predicate(*message)).count() as u64
    }

    /// Returns the place differences of consecutive messages, within operations and between them.
    fn deltas(&self, is_send: bool) -> (Vec<i64>, Vec<i64>) {
        let mut within = Vec::new();
        let mut between = Vec::new();
        for (at, operation) in self.all.iter().enumerate() {
            for key in 0..2 {
                let occurrences_in = |operation: &Operation| -> Vec<Occurrence> {
                    let occurrences = operation.occurrences.iter().copied();
                    occurrences.filter(|occurrence| (occurrence.is_send, occurrence.key) == (is_send, key)).collect()
                };
                let delta = |previous: &Occurrence, next: &Occurrence| Some(self.place(next)? - self.place(previous)?);
                let own = occurrences_in(operation);
                within.extend(own.windows(2).filter_map(|pair| delta(&pair[0], &pair[1])));

                if is_send && operation.kind == EventType::Fail {
                    continue;
                }
                let Some(first) = own.first() else { continue };
                // Search back to the last successful use of the key, or to where the client lost
                // its position.
                for before in self.all[..at].iter().rev().filter(|before| before.process == operation.process) {
                    let loses = match &before.assigns {
                        Some(keys) => before.kind != EventType::Fail && !keys.contains(&key),
                        None => !is_send && before.kind == EventType::Info,
                    };
                    let last = if before.kind == EventType::Ok { occurrences_in(before).last().copied() } else { None };
                    if loses || last.is_some() {
                        if !loses {
                            between.extend(last.and_then(|last| delta(&last, first)));
                        }
                        break;
                    }
                }
            }
        }
        (within, between)
    }

    /// Whether the sender-to-poller edges and the real-time edges form a cycle.
    fn has_cycle(&self) -> bool {
        let senders = |occurrence: &Occurrence| -> Vec<usize> {
            let sent = Occurrence { is_send: true, ..*occurrence };
            let is_match = |other: &Occurrence| (other.is_send, other.key, other.value) == (true, sent.key, sent.value);
            let all = self.all.iter().enumerate().filter(|(_, operation)| operation.kind != EventType::Fail);
            all.filter(|(_, operation)| operation.occurrences.iter().any(is_match)).map(|(at, _)| at).collect()
        };
        let count = self.all.len();
        let mut before = vec![vec![false; count]; count];
        for (to, operation) in self.all.iter().enumerate() {
            for occurrence in operation.occurrences.iter().filter(|occurrence| !occurrence.is_send) {
                if let [from] = senders(occurrence)[..] {
                    before[from][to] |= from != to;
                }
            }
            for (from, other) in self.all.iter().enumerate() {
                before[from][to] |= other.ended < operation.began;
            }
        }
        for over in 0..count {
            for from in 0..count {
                for to in 0..count {
                    before[from][to] |= before[from][over] && before[over][to];
                }
            }
        }
        (0..count).any(|at| before[at][at])
    }

    fn found(&self) -> BTreeMap<&'static str, u64> {
        let any = [EventType::Ok, EventType::Info, EventType::Fail];
        let may_be = [EventType::Ok, EventType::Info];
        let is_sent = |message| self.occurs(true, message, &any);
        let is_lost = |(key, value): (i64, i64)| {
            let sent = Occurrence { is_send: true, key, offset: None, value };
            let is_match = |occurrence: &Occurrence| Occurrence { offset: None, ..*occurrence } == sent;
            let committed = self
                .all
                .iter()
                .any(|operation| self.is_committed(operation) && operation.occurrences.iter().any(is_match));
            let polled = self.messages().into_iter().filter(|message| message.0 == key && self.is_polled(*message));
            let farthest = polled.filter_map(|message| self.offsets(message).first().copied()).max();
            let last = self.offsets((key, value)).last().copied();
            committed && !self.is_polled((key, value)) && last.is_some() && last <= farthest
        };

        let is_unexpected = |message: (i64, i64)| {
            let sent = self.messages().into_iter().filter(|other| other.0 == message.0 && is_sent(*other));
            let begin = sent.filter_map(|message| self.offsets(message).first().copied()).min();
            let last = self.offsets(message).last().copied();
            self.is_polled(message) && !is_sent(message) && begin.is_some() && last >= begin
        };

        let own = |operation: &&Operation| {
            let is_own = |occurrence: &Occurrence| {
                let message = (occurrence.key, occurrence.value);
                let is_sent =
                    operation.occurrences.iter().any(|sent| sent.is_send && (sent.key, sent.value) == message);
                let own = std::slice::from_ref(*operation);
                !occurrence.is_send && is_sent && self.sends(message, own) == self.sends(message, self.all)
            };
            operation.occurrences.iter().any(is_own)
        };

        let (polls_within, polls) = self.deltas(false);
        let (sends_within, sends) = self.deltas(true);
        let back = |deltas: &[i64]| deltas.iter().filter(|delta| **delta < 1).count() as u64;
        let skip = |deltas: &[i64]| deltas.iter().filter(|delta| **delta > 1).count() as u64;
        let several = self.logs.values().flat_map(BTreeMap::values).filter(|values| values.len() > 1);
        BTreeMap::from([
            ("inconsistent_offsets", several.count() as u64),
            ("lost_write", self.count(is_lost)),
            ("duplicate", self.count(|message| self.offsets(message).len() > self.sends(message, self.all).max(1))),
            (
                "g1a",
                self.count(|message| {
                    self.is_polled(message) && is_sent(message) && !self.occurs(true, message, &may_be)
                }),
            ),
            ("unexpected", self.count(is_unexpected)),
            ("precommitted_read", self.all.iter().filter(own).count() as u64),
            ("int_nonmonotonic_poll", back(&polls_within)),
            ("int_poll_skip", skip(&polls_within)),
            ("nonmonotonic_poll", back(&polls)),
            ("poll_skip", skip(&polls)),
            ("int_nonmonotonic_send", back(&sends_within)),
            ("nonmonotonic_send", back(&sends)),
            ("int_send_skip", skip(&sends_within)),
            ("unseen", self.count(|message| self.occurs(true, message, &[EventType::Ok]) && !self.is_polled(message))),
        ])
    }
}

#[test]
fn random_histories_cover_every_kind() {
    let mut state = 1_u64;
    let mut dice = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as u32
    };
    let mut seen: BTreeMap<String, u32> = BTreeMap::new();
    for round in 0..300 {
        let dice: Vec<u32> = (0..400).map(|_| dice()).collect();
        let verdicts =
            [verdict_of("comments", comments(&dice).0), verdict_of("log", log(&dice, [4, 30, 1_000_000][round % 3]).0)];
        for verdict in verdicts {
            *seen.entry(format!("{} {}", verdict.checker, verdict.judgement)).or_default() += 1;
            for kind in verdict.kinds {
                *seen.entry(kind.kind).or_default() += 1;
            }
        }
    }
    // Expect three results and one kind for comments, and two results and thirteen kinds for logs.
    assert!(seen.len() >= 19, "{seen:?}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn comments_match_their_definition(dice in proptest::collection::vec(any::<u32>(), 0..200)) {
        let (recording, all) = comments(&dice);
        let verdict = verdict_of("comments", recording.clone());
        let (breaking, asked) = later_without_earlier(&all);
        let expected = match (breaking, asked) {
            (1.., _) => Judgement::Violated,
            (0, 0) => Judgement::Unknown,
            (0, _) => Judgement::Holds,
        };
        prop_assert_eq!((verdict.judgement, verdict.violations), (expected, breaking), "{:#?}\n{:?}", recording, verdict);
    }

    #[test]
    fn logs_match_their_rules(
        dice in proptest::collection::vec(any::<u32>(), 0..400),
        fault_rarity in prop_oneof![Just(4_u32), Just(30), Just(1_000_000)],
    ) {
        let (recording, all) = log(&dice, fault_rarity);
        let verdict = verdict_of("log", recording);
        let rules = Rules::new(&all);
        let expected = rules.found();
        for (kind, count) in &expected {
            prop_assert_eq!(verdict.evidence[*kind], *count as f64, "{}\n{:#?}\n{:?}", kind, all, verdict);
        }
        let has_cycle = rules.has_cycle();
        prop_assert_eq!(verdict.evidence["g1c"] > 0.0, has_cycle, "{:#?}\n{:?}", all, verdict);
        let broken = has_cycle || expected.iter().any(|(kind, count)| *count > 0 && !["unseen", "int_send_skip"].contains(kind));
        prop_assert_eq!(verdict.judgement == Judgement::Violated, broken, "{:#?}\n{:?}", all, verdict);
    }
}

/// Example histories, each with its selected models and the expected kinds of violations.
const SHAPES: &[(&str, &[&str], &str)] = &[
    (
        // Jepsen's comments, and a single log of lines.
        "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n\
         {:process 0 :type :invoke :f :write :value 2}\n{:process 0 :type :ok :f :write :value 2}\n\
         {:process 1 :type :invoke :f :read :value nil}\n{:process 1 :type :ok :f :read :value #{2}}\n",
        &["set", "set-full", "comments"],
        "causal-reverse",
    ),
    (
        // JSON map keys are strings.
        r#"{"process":0,"type":"invoke","f":"send","value":[["send",5,10],["send",5,11]]}
{"process":0,"type":"ok","f":"send","value":[["send",5,[0,10]],["send",5,[1,11]]]}
{"process":1,"type":"invoke","f":"poll","value":[["poll"]]}
{"process":1,"type":"ok","f":"poll","value":[["poll",{"5":[[1,11]]}]]}
"#,
        &["log"],
        "lost-write",
    ),
    (
        // The key is a separate field, and completions have only offsets.
        r#"{"process":0,"type":"invoke","f":"send","key":"k","value":"a"}
{"process":0,"type":"ok","f":"send","key":"k","value":7}
{"process":0,"type":"invoke","f":"send","key":"k","value":"b"}
{"process":0,"type":"ok","f":"send","key":"k","value":{"offset":8,"value":"b"}}
{"process":1,"type":"invoke","f":"poll","key":"k","value":null}
{"process":1,"type":"ok","f":"poll","key":"k","value":[{"offset":7,"value":"a"},{"offset":9,"value":"b"}]}
"#,
        &["log"],
        "duplicate int-poll-skip",
    ),
    (
        // The key is in the value, and polls return messages by key.
        "{:process 0 :type :invoke :f :send :value [:k 1]}\n{:process 0 :type :ok :f :send :value [:k [0 1]]}\n\
         {:process 0 :type :invoke :f :send :value [:k 2]}\n{:process 0 :type :ok :f :send :value [:k [1 2]]}\n\
         {:process 1 :type :invoke :f :poll :value nil}\n{:process 1 :type :ok :f :poll :value {:k [[0 1] [1 3]]}}\n",
        &["log"],
        "inconsistent-offsets lost-write unexpected",
    ),
    (
        // A poll's argument may be a timeout. The poll then resumes where the last one ended.
        "{:process 0 :type :invoke :f :send :value :a}\n{:process 0 :type :ok :f :send :value 0}\n\
         {:process 0 :type :invoke :f :send :value :b}\n{:process 0 :type :ok :f :send :value 1}\n\
         {:process 0 :type :invoke :f :send :value :c}\n{:process 0 :type :ok :f :send :value 2}\n\
         {:process 1 :type :invoke :f :poll :value 0}\n{:process 1 :type :ok :f :poll :value [[0 :a]]}\n\
         {:process 1 :type :invoke :f :poll :value 0}\n{:process 1 :type :ok :f :poll :value [[2 :c]]}\n",
        &["log"],
        "lost-write poll-skip",
    ),
    (
        // Appends return only offsets, reads return the entire log, and one value is appended
        // twice.
        "{:process 0 :type :invoke :f :append :value :a}\n{:process 0 :type :ok :f :append :value 0}\n\
         {:process 0 :type :invoke :f :append :value :a}\n{:process 0 :type :ok :f :append :value 1}\n\
         {:process 1 :type :invoke :f :read :value nil}\n{:process 1 :type :ok :f :read :value [[0 :a] [1 :a]]}\n\
         {:process 1 :type :invoke :f :read :value nil}\n{:process 1 :type :ok :f :read :value [[0 :a] [1 :a]]}\n",
        &["log"],
        "",
    ),
    (
        // A read from a chosen offset does not skip the earlier messages.
        "{:process 0 :type :invoke :f :append :value :a}\n{:process 0 :type :ok :f :append :value [0 :a]}\n\
         {:process 0 :type :invoke :f :append :value :b}\n{:process 0 :type :ok :f :append :value [1 :b]}\n\
         {:process 1 :type :invoke :f :read :value 1}\n{:process 1 :type :ok :f :read :value [[1 :b]]}\n\
         {:process 1 :type :invoke :f :read :value 1}\n{:process 1 :type :ok :f :read :value [[1 :b]]}\n",
        &["log"],
        "",
    ),
];

#[test]
fn logs_and_comments_are_recognized_by_shape() {
    for (text, models, kinds) in SHAPES {
        let recording = read(text);
        assert_eq!(applicable(&recording), *models, "{text}");
        // A history of single writes also selects the set models.
        let verdict = verdict_of(models.last().unwrap(), recording);
        let found: Vec<&str> = verdict.kinds.iter().map(|kind| kind.kind.as_str()).collect();
        assert_eq!(found.join(" "), *kinds, "{text}\n{verdict:#?}");
        assert_ne!(verdict.judgement, Judgement::Unknown, "{text}\n{verdict:#?}");
    }
}

#[test]
fn other_workloads_do_not_select_the_log_model() {
    let others = [
        "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n0 :ok :read 1\n",
        "0 :invoke :write [1 2]\n0 :ok :write [1 2]\n0 :invoke :read nil\n0 :ok :read [1 2]\n0 :invoke :cas [1 2]\n",
        "0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n0 :ok :read #{1}\n",
        "0 :invoke :append \"a\"\n0 :ok :append \"a\"\n0 :invoke :get nil\n0 :ok :get \"a\"\n",
        "0 :invoke :txn [[:append 1 2] [:r 1 nil]]\n0 :ok :txn [[:append 1 2] [:r 1 [2]]]\n",
        "0 :invoke :txn [[:w 1 2]]\n0 :ok :txn [[:w 1 2]]\n1 :invoke :txn [[:r 1 nil]]\n1 :ok :txn [[:r 1 2]]\n",
        "0 :invoke :read [[:r 0 nil] [:r 1 nil]]\n0 :ok :read [[:r 0 1] [:r 1 1]]\n0 :invoke :write [[:w 0 1]]\n",
        "0 :invoke :enqueue 1\n0 :ok :enqueue 1\n0 :invoke :dequeue nil\n0 :ok :dequeue 1\n",
        "0 :invoke :produce 1\n0 :ok :produce 1\n0 :invoke :consume nil\n0 :ok :consume [1 2]\n",
        "0 :invoke :transfer {:from 0 :to 1}\n0 :ok :transfer {:from 0 :to 1}\n0 :invoke :read nil\n0 :ok :read {0 1}\n",
    ];
    for text in others {
        let models = applicable(&read(text));
        assert!(!models.contains(&"log") && !models.contains(&"comments"), "{models:?}\n{text}");
    }
}

#[test]
fn an_unrecognized_operation_is_reported_with_its_line() {
    let text = "0 :invoke :send [[:send :x 1]]\n0 :ok :send [[:send :x [0 1]]]\n\
                1 :invoke :poll [[:poll]]\n1 :ok :poll [[:poll {:x [[:first 1]]}]]\n";
    let verdict = verdict_of("log", read(text));
    assert_eq!(verdict.judgement, Judgement::Unknown);
    let explanation = &verdict.explanation[0];
    assert!(explanation.contains("line 4") && explanation.contains("invalid offset :first"), "{explanation}");
}

#[test]
fn comments_scale_to_a_hundred_thousand_writes() {
    let mut records = Vec::new();
    for value in 0..100_000_i64 {
        add(&mut records, EventType::Invoke, 0, "write", Datum::Int(value));
        add(&mut records, EventType::Ok, 0, "write", Datum::Int(value));
        if value % 100 == 99 {
            // The read returns only the newest element and lacks all earlier ones.
            add(&mut records, EventType::Invoke, 1, "read", Datum::Nil);
            add(&mut records, EventType::Ok, 1, "read", Datum::numbers((value - 2_000).max(0)..=value));
        }
    }
    let verdict = verdict_of("comments", Recording { records, ..Recording::default() });
    assert_eq!((verdict.judgement, verdict.violations), (Judgement::Violated, 980));
    assert_eq!(verdict.operations.len(), 3);
}
