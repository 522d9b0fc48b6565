//! A log with offsets by Kafka's rules (Jepsen's `tests.kafka`): producers append messages to the log of a key, consumers
//! poll them in the order of their offsets.
//!
//! | kind | what happened |
//! |---|---|
//! | `inconsistent-offsets` | one offset holds several messages |
//! | `lost-write` | nobody polled a committed message, though somebody polled beyond it |
//! | `duplicate` | one message stands at more offsets than it was sent times |
//! | `G1a` | a message was polled whose send had failed |
//! | `unexpected` | a message was polled that nobody sent |
//! | `precommitted-read` | an operation polled what it was still sending |
//! | `int-nonmonotonic-poll`, `int-poll-skip` | one operation polled backwards, or passed over a message |
//! | `nonmonotonic-poll`, `poll-skip` | the same from one operation of a process to the next |
//! | `int-nonmonotonic-send`, `nonmonotonic-send` | sends of one operation, or one process, stand in another order |
//! | `G1c` | operations polled from each other, or from the future: no order fits |
//! | `unseen` | an acknowledged message was never polled, though at the end somebody polled all from the start |
//!
//! As in Jepsen some things are counted and break nothing: messages that nobody polled yet (`unseen`), where no consumer
//! went to the beginning (`:seek-to-beginning?`) and on until nothing came, as Jepsen's last ones do; other messages among those of one operation (`int-send-skip`); and where consumers subscribe to topics,
//! `poll-skip` and `nonmonotonic-poll`, since the system may give their keys to others at any time. `unexpected` is not
//! Jepsen's, whose checker ends there with an error; messages below all that were sent were there before.
//!
//! What is committed, and where messages stand: [`crate::datatypes::logs::offsets`]. Processes: [`crate::datatypes::logs::sessions`]. Unknown: no message was
//! moved twice, or an operation is not understood.

use std::collections::{BTreeMap, BTreeSet};

use super::cycles::{self, PollCycle};
use super::messages::{self, Did, From, Messages, Moved, Step};
use super::offsets::{Fate, Order, Slot};
use super::sessions::{Found, Jump, Sessions};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder, per_key};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::Process;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::{self, capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "log",
    meaning: "A Kafka-style log: each message has one offset and each offset one message, committed messages are \
        not lost, and consumers poll them in offset order without skipping any.",
    source: "Kingsbury, Jepsen: tests.kafka; Kreps et al., Kafka, 2011",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Whether clients send messages and poll them, or get offsets for what they append.
fn is_about(seen: &Workload<'_>) -> bool {
    let (recording, any) = (seen.recording, |is_it: fn(&str) -> bool| seen.has_any(is_it));
    if any(|f| matches!(f, "send" | "poll" | "txn")) {
        let mut records = recording.client_records();
        if records.any(|record| messages::micro_operations(&record.value).is_some()) {
            return true;
        }
    }
    if any(|f| matches!(f, "poll" | "consume" | "fetch")) {
        let mut polled = recording.client_records().filter(|it| it.kind == EventType::Ok && messages::polls(&it.f));
        return any(messages::sends) && polled.any(|record| messages::shows_offsets(&record.value));
    }
    if !any(messages::sends) || !seen.has_only(|f| messages::sends(f) || f == "read") {
        return false;
    }
    let Ok(operations) = recording.operations() else { return false };
    let mut appended = operations.all.iter().filter(|it| messages::sends(it.f()) && it.is_ok()).peekable();
    let shows = || recording.client_records().any(|it| &*it.f == "read" && messages::shows_offsets(&it.value));
    let is_number =
        |append: &RecordedOperation<'_>| matches!(append.value(), Datum::Int(_)) && append.value() != append.argument();
    appended.peek().is_some()
        && (appended.clone().all(|append| messages::has_offset(append.argument(), append.value()))
            || (appended.all(is_number) && shows()))
}

/// Judges a case.
fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let verdict = Verdict::new(CHECKER.name);
    let operations = match case.recorded_operations() {
        Ok(operations) => operations,
        Err(why) => return verdict.inconclusive(why),
    };
    match Messages::read(&operations.all) {
        Ok(messages) => judge(&messages, verdict),
        Err(problem) => verdict.unknown(Reason::Malformed, problem),
    }
}

fn judge(messages: &Messages<'_, '_>, mut verdict: Verdict) -> Verdict {
    let order = Order::new(messages);
    let log = Log { messages, order: &order };
    let sessions = Sessions::new(messages, &order);
    let by_topic = messages.steps.iter().any(|step| matches!(step.did, Did::Assign { by_topic: true, .. }));
    let (unseen, is_awaited) = log.unseen();
    let findings = [
        ("inconsistent-offsets", log.inconsistent_offsets(), true),
        ("lost-write", log.lost_writes(), true),
        ("duplicate", log.duplicates(), true),
        ("G1a", log.aborted_reads(), true),
        ("unexpected", log.unexpected(), true),
        ("precommitted-read", log.precommitted_reads(), true),
        ("int-nonmonotonic-poll", log.jumps(&sessions.polls_within.back, "polled"), true),
        ("int-poll-skip", log.jumps(&sessions.polls_within.skip, "polled"), true),
        ("nonmonotonic-poll", log.jumps(&sessions.polls.back, "polled"), !by_topic),
        ("poll-skip", log.jumps(&sessions.polls.skip, "polled"), !by_topic),
        ("int-nonmonotonic-send", log.jumps(&sessions.sends_within.back, "sent"), true),
        ("nonmonotonic-send", log.jumps(&sessions.sends.back, "sent"), true),
        ("G1c", log.circle(), true),
        ("int-send-skip", log.jumps(&sessions.sends_within.skip, "sent"), false),
        ("unseen", unseen, is_awaited),
    ];
    log.evidence(&mut verdict);
    verdict.assumptions.push("Consumers start at the beginning of a log unless a poll specifies an offset.".to_owned());
    let mut allowed = Vec::new();
    for (kind, findings, breaks) in findings {
        verdict.count(kind.to_lowercase().replace('-', "_"), findings.count);
        match findings.told {
            Some(told) if breaks => {
                verdict.violations += findings.count;
                verdict.found(kind, findings.count);
                told.steps.iter().for_each(|step| verdict.involve(messages.steps[*step].operation.index()));
                let all = if findings.count > 1 { format!(" ({} occurrences)", findings.count) } else { String::new() };
                verdict.explanation.push(format!("{kind}{all}: {}", told.sentence));
            }
            _ if findings.count > 0 => allowed.push(format!("{kind} ({})", findings.count)),
            _ => {}
        }
    }
    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        // A message that nobody saw may still come; anything else is wrong for good.
        verdict.liveness = verdict.kinds.iter().all(|kind| kind.kind == "unseen");
        return verdict;
    }
    let (polled, compared) = (log.count(|fate| fate.polled), log.moved_twice());
    let mut verdict = match (polled, compared) {
        (0, _) => verdict.unknown(Reason::TooLittle, "No message was polled, so there is nothing to check."),
        (_, 0) => verdict.unknown(
            Reason::TooLittle,
            "No message appears in more than one operation, so there is nothing to compare.",
        ),
        _ => {
            let polled = counted(polled, "message");
            verdict
                .because(Judgement::Holds, format!("Consumers polled {polled}; none was lost, reordered or changed."))
        }
    };
    if !allowed.is_empty() {
        verdict.explanation.push(format!("Observed, but not counted as violations: {}.", text::listed(&allowed)));
    }
    verdict
}

/// How often something was found, and the clearest case.
#[derive(Default)]
struct Findings {
    count: u64,
    told: Option<Told>,
}

/// A case in words, and the steps that it is about.
struct Told {
    sentence: String,
    steps: Vec<usize>,
}

struct Log<'l, 'o, 'r> {
    messages: &'l Messages<'o, 'r>,
    order: &'l Order,
}

impl Log<'_, '_, '_> {
    fn count(&self, which: impl Fn(&Fate) -> bool) -> u64 {
        self.order.fates.iter().filter(|fate| which(fate)).count() as u64
    }

    fn evidence(&self, verdict: &mut Verdict) {
        verdict.count("keys", self.messages.keys() as u64);
        verdict.count("messages", self.messages.all.len() as u64);
        verdict.count("acknowledged", self.count(|fate| fate.sent));
        verdict.count("polled", self.count(|fate| fate.polled));
    }

    /// Messages that two operations tell of.
    fn moved_twice(&self) -> u64 {
        let mut first = vec![usize::MAX; self.messages.all.len()];
        let mut twice = BTreeSet::new();
        for (at, step) in self.messages.steps.iter().enumerate() {
            for moved in self.messages.moved_by(step) {
                let first = &mut first[moved.message as usize];
                if *first == usize::MAX {
                    *first = at;
                } else if *first != at {
                    twice.insert(moved.message);
                }
            }
        }
        twice.len() as u64
    }

    /// All messages that are so, the first of them in words.
    fn those(&self, which: impl Fn(u32) -> bool, told: impl Fn(u32) -> Told) -> Findings {
        let mut all = (0..self.messages.all.len() as u32).filter(|message| which(*message));
        let first = all.next();
        Findings { count: first.map_or(0, |_| 1 + all.count() as u64), told: first.map(told) }
    }

    /// The first step of which this is so for one that it moved.
    fn witness(&self, is_it: impl Fn(&Step<'_, '_>, &Moved) -> bool) -> Option<usize> {
        let steps = self.messages.steps.iter();
        steps
            .enumerate()
            .find(|(_, step)| self.messages.moved_by(step).iter().any(|moved| is_it(step, moved)))
            .map(|(at, _)| at)
    }

    fn who(&self, step: usize) -> String {
        per_key::operation_label(self.messages.steps[step].operation)
    }

    /// `c at offset 3`.
    fn at(&self, slot: &Slot) -> String {
        format!("{} at offset {}", self.messages.value(slot.message), slot.offset)
    }

    /// `process 0 (op 3) sent 641 at offset 537`, for who put it there or saw it there.
    fn stands(&self, slot: &Slot) -> (String, Option<usize>) {
        let is_it = |moved: &Moved| moved.message == slot.message && moved.offset == Some(slot.offset);
        let sent = self.witness(|step, moved| moved.is_send && step.operation.outcome != Outcome::Fail && is_it(moved));
        let step = sent.or_else(|| self.witness(|_, moved| is_it(moved)));
        let did = if sent.is_some() { "sent" } else { "polled" };
        let who = step.map_or_else(String::new, |step| self.who(step));
        (format!("{who} {did} {}", self.at(slot)), step)
    }

    fn inconsistent_offsets(&self) -> Findings {
        let same = |a: &Slot, b: &Slot| (a.key, a.offset) == (b.key, b.offset);
        let mut several = self.order.slots.chunk_by(same).filter(|slots| slots.len() > 1);
        let Some(first) = several.next() else { return Findings::default() };
        let ((one, by), (other, by_other)) = (self.stands(&first[0]), self.stands(&first[1]));
        let key = self.messages.of_key(first[0].key);
        let sentence = format!("Offset {}{key} holds {} messages: {one}, and {other}.", first[0].offset, first.len());
        let told = Told { sentence, steps: by.into_iter().chain(by_other).collect() };
        Findings { count: 1 + several.count() as u64, told: Some(told) }
    }

    fn duplicates(&self) -> Findings {
        self.those(
            |message| {
                let sends = self.order.fates[message as usize].sends;
                self.order.slots_of(message).is_some_and(|(.., count)| count > sends.max(1))
            },
            |message| {
                let (first, last, count) = self.order.slots_of(message).expect("it has several");
                let ((one, by), (other, by_other)) = (self.stands(first), self.stands(last));
                let (value, key) = (self.messages.value(message), self.messages.of_key(first.key));
                let sentence = format!("Message {value}{key} appears at {count} offsets: {one}, and {other}.");
                Told { sentence, steps: by.into_iter().chain(by_other).collect() }
            },
        )
    }

    /// Per key the message that was polled farthest, by its first place; none where polls chose their offsets, for they may
    /// leave out what they like.
    fn farthest(&self) -> Vec<Option<&Slot>> {
        let mut farthest: Vec<Option<&Slot>> = vec![None; self.messages.keys()];
        for (fate, message) in self.order.fates.iter().zip(0..) {
            if let (true, Some((first, ..))) = (fate.polled, self.order.slots_of(message)) {
                let of_key = &mut farthest[first.key as usize];
                if of_key.is_none_or(|known| known.place < first.place) {
                    *of_key = Some(first);
                }
            }
        }
        for step in &self.messages.steps {
            if matches!(step.did, Did::Move(From::Asked(_) | From::Chosen)) {
                for moved in self.messages.moved_by(step) {
                    farthest[self.messages.key_of(moved.message) as usize] = None;
                }
            }
        }
        farthest
    }

    fn lost_writes(&self) -> Findings {
        let farthest = self.farthest();
        let passed = |message: u32| {
            let (_, last, _) = self.order.slots_of(message)?;
            farthest[last.key as usize].filter(|farthest| last.place <= farthest.place)
        };
        self.those(
            |message| {
                let fate = &self.order.fates[message as usize];
                fate.committed && !fate.polled && passed(message).is_some()
            },
            |message| {
                let (_, last, _) = self.order.slots_of(message).expect("it has a place");
                let beyond = passed(message).expect("a consumer polled a later message");
                let sent = |step: &Step<'_, '_>, moved: &Moved| {
                    moved.is_send && moved.message == message && step.operation.outcome != Outcome::Fail
                };
                let polled = |step: &Step<'_, '_>, moved: &Moved| {
                    !moved.is_send && moved.message == beyond.message && step.operation.is_ok()
                };
                let sender = self.witness(sent).expect("a committed message was sent");
                let reader = self.witness(polled).expect("it was polled");
                let sentence = format!(
                    "{} sent {}{}, but no consumer polled it, although {} polled {}.",
                    capitalized(&self.who(sender)),
                    self.at(last),
                    self.messages.of_key(last.key),
                    self.who(reader),
                    self.at(beyond)
                );
                Told { sentence, steps: vec![sender, reader] }
            },
        )
    }

    /// `process 1 (op 3) polled 2 of key x`, and the step, for an ok poll of a message.
    fn reader(&self, message: u32) -> (String, usize) {
        let polled =
            |step: &Step<'_, '_>, moved: &Moved| !moved.is_send && moved.message == message && step.operation.is_ok();
        let step = self.witness(polled).expect("it was polled");
        let key = self.messages.of_key(self.messages.key_of(message));
        (format!("{} polled {}{key}", capitalized(&self.who(step)), self.messages.value(message)), step)
    }

    fn aborted_reads(&self) -> Findings {
        let is_aborted = |message: u32| {
            let fate = &self.order.fates[message as usize];
            fate.polled && fate.failed && !fate.sent && !fate.maybe_sent
        };
        self.those(is_aborted, |message| {
            let (polled, reader) = self.reader(message);
            let sender = self.witness(|_, moved| moved.is_send && moved.message == message).expect("its send failed");
            let sentence = format!("{polled}, but the send of that message by {} had failed.", self.who(sender));
            Told { sentence, steps: vec![sender, reader] }
        })
    }

    fn unexpected(&self) -> Findings {
        // Per key the lowest offset of a message that was sent: what is below was there before.
        let mut begins: Vec<Option<i64>> = vec![None; self.messages.keys()];
        let is_sent = |message: u32| {
            let fate = &self.order.fates[message as usize];
            fate.sent || fate.maybe_sent || fate.failed
        };
        for slot in self.order.slots.iter().filter(|slot| is_sent(slot.message)) {
            begins[slot.key as usize].get_or_insert(slot.offset);
        }
        let is_unexpected = |message: u32| {
            let slot = self.order.slots_of(message);
            self.order.fates[message as usize].polled
                && !is_sent(message)
                && slot.is_some_and(|(_, last, _)| begins[last.key as usize].is_some_and(|begin| last.offset >= begin))
        };
        self.those(is_unexpected, |message| {
            let (polled, reader) = self.reader(message);
            Told { sentence: format!("{polled}, which was never sent."), steps: vec![reader] }
        })
    }

    fn precommitted_reads(&self) -> Findings {
        let mut found = Findings::default();
        for (at, step) in self.messages.steps.iter().enumerate() {
            let moved = self.messages.moved_by(step);
            let mut sent: BTreeMap<u32, u32> = BTreeMap::new();
            for own in moved.iter().filter(|moved| moved.is_send) {
                *sent.entry(own.message).or_default() += u32::from(step.operation.outcome != Outcome::Fail);
            }
            // What another one sent, too, may be from there.
            let is_own = |moved: &&Moved| {
                !moved.is_send && sent.get(&moved.message) == Some(&self.order.fates[moved.message as usize].sends)
            };
            if let Some(own) = moved.iter().find(is_own) {
                found.count += 1;
                found.told.get_or_insert_with(|| {
                    let (value, key) =
                        (self.messages.value(own.message), self.messages.of_key(self.messages.key_of(own.message)));
                    let who = capitalized(&self.who(at));
                    let sentence =
                        format!("{who} polled {value}{key}, which the same operation had sent but not yet committed.");
                    Told { sentence, steps: vec![at] }
                });
            }
        }
        found
    }

    /// Acknowledged messages that nobody polled, and whether somebody should have: then only those count.
    fn unseen(&self) -> (Findings, bool) {
        let all = Findings { count: self.count(|fate| fate.sent && !fate.polled), told: None };
        let last_readers = self.last_readers();
        if all.count == 0 || last_readers.is_empty() {
            return (all, false);
        }
        // Who sent each message first, of those that were acknowledged.
        let mut senders: Vec<Option<usize>> = vec![None; self.messages.all.len()];
        for (at, step) in self.messages.steps.iter().enumerate().filter(|(_, step)| step.operation.is_ok()) {
            for moved in self.messages.moved_by(step).iter().filter(|moved| moved.is_send) {
                senders[moved.message as usize].get_or_insert(at);
            }
        }
        let missed_by = |message: u32| {
            let reader = *last_readers.get(&self.messages.key_of(message))?;
            let sender = senders[message as usize].filter(|_| !self.order.fates[message as usize].polled)?;
            let operation = |step: usize| self.messages.steps[step].operation;
            (operation(sender).ended < Some(operation(reader).began)).then_some((sender, reader))
        };
        let missed = self.those(
            |message| missed_by(message).is_some(),
            |message| {
                let (sender, reader) = missed_by(message).expect("it was missed");
                let sentence = format!(
                    "{} sent {}{}. Later, {} rewound to the beginning and polled to the end of the log, but \
                     never received that message.",
                    capitalized(&self.who(sender)),
                    self.messages.value(message),
                    self.messages.of_key(self.messages.key_of(message)),
                    self.who(reader)
                );
                Told { sentence, steps: vec![sender, reader] }
            },
        );
        if missed.count == 0 { (all, false) } else { (missed, true) }
    }

    /// Per key the last step that went to its beginning, of a process whose last poll then returned nothing.
    fn last_readers(&self) -> BTreeMap<u32, usize> {
        // A consumer that has just started may return nothing although the log has messages.
        const EMPTY_POLLS_MIN: usize = 3;
        // For each process: the step that rewound, whether the process received a message since
        // then, and the number of empty polls since its last message.
        let mut began: BTreeMap<&Process, (usize, bool, usize)> = BTreeMap::new();
        for (at, step) in self.messages.steps.iter().enumerate().filter(|(_, step)| step.operation.is_ok()) {
            match &step.did {
                Did::Assign { rewinds: true, .. } => {
                    began.insert(step.operation.process(), (at, false, 0));
                }
                Did::Assign { .. } | Did::Crash => {
                    began.remove(step.operation.process());
                }
                Did::Move(_) => {
                    if let Some((_, polled, empty_polls)) = began.get_mut(step.operation.process()) {
                        *empty_polls = if step.moved.is_empty() { *empty_polls + 1 } else { 0 };
                        *polled |= !step.moved.is_empty();
                    }
                }
            }
        }
        let mut readers = BTreeMap::new();
        let done = began.into_values().filter(|&(_, polled, empty)| empty >= if polled { 1 } else { EMPTY_POLLS_MIN });
        let mut done: Vec<usize> = done.map(|(at, ..)| at).collect();
        done.sort_unstable();
        for at in done {
            if let Did::Assign { keys, .. } = &self.messages.steps[at].did {
                readers.extend(keys.iter().map(|key| (*key, at)));
            }
        }
        readers
    }

    fn circle(&self) -> Findings {
        let Some(PollCycle { steps, messages, count }) = cycles::find(self.messages, self.order) else {
            return Findings::default();
        };
        let polled = |at: usize| {
            let next = steps[(at + 1) % steps.len()];
            match messages[at] {
                Some(message) => {
                    let (value, key) = (self.messages.value(message), self.messages.key_of(message));
                    let (key, who) = (self.messages.of_key(key), self.who(next));
                    format!("{who} polled {value}{key}, which {} sent", self.who(steps[at]))
                }
                None => format!("{} completed before {} began", self.who(steps[at]), self.who(next)),
            }
        };
        let all: Vec<String> = (0..steps.len()).map(polled).collect();
        let sentence =
            format!("{}. These dependencies form a cycle, so no valid order exists.", capitalized(&all.join("; ")));
        Findings { count, told: Some(Told { sentence, steps }) }
    }

    /// Two neighbours of an operation or a process that went back, or passed over something.
    fn jumps(&self, found: &Found, did: &str) -> Findings {
        let told = |jump: &Jump| {
            let (first, then) = jump.steps;
            let index = self.messages.steps[then].operation.index();
            let next = if first == then { String::new() } else { format!(" ({index})") };
            let (who, key) = (capitalized(&self.who(first)), self.messages.of_key(jump.before.key));
            let between = self.order.between(&jump.before, &jump.after);
            let passed = between.map_or_else(String::new, |slot| format!(", skipping {}", self.at(slot)));
            let (before, after) = (self.at(&jump.before), self.at(&jump.after));
            let sentence = format!("{who} {did} {before}{key}, then {did} {after}{next}{passed}.");
            Told { sentence, steps: if first == then { vec![first] } else { vec![first, then] } }
        };
        Findings { count: found.count, told: found.first.as_ref().map(told) }
    }
}
