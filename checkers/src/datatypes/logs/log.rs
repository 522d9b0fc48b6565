//! Checks a log with offsets by Kafka's rules (Jepsen's `tests.kafka`). Producers append messages
//! to the log of a key, and consumers poll them in offset order.
//!
//! | Kind | Meaning |
//! |---|---|
//! | `inconsistent-offsets` | One offset holds several messages. |
//! | `lost-write` | A committed message was never polled, but a later one was. |
//! | `duplicate` | A message has more offsets than sends. |
//! | `G1a` | A message was polled although its send failed. |
//! | `unexpected` | A message was polled but never sent. |
//! | `precommitted-read` | An operation polled its own uncommitted message. |
//! | `int-nonmonotonic-poll`, `int-poll-skip` | One operation went back or skipped a message. |
//! | `nonmonotonic-poll`, `poll-skip` | A process did so between two operations. |
//! | `int-nonmonotonic-send`, `nonmonotonic-send` | Sends were stored out of order. |
//! | `G1c` | Operations polled from each other, or from the future. |
//! | `unseen` | A final poll from the start missed an acknowledged message. |
//!
//! As in Jepsen, these findings are counted but are not violations:
//!
//! - `unseen`, unless a consumer rewound (`:seek-to-beginning?`) and polled to the end.
//! - `int-send-skip`: other messages lie between the sends of one operation.
//! - `poll-skip` and `nonmonotonic-poll` if consumers subscribe to topics, because the system may
//!   reassign their keys at any time.
//!
//! Jepsen's checker aborts with an error instead of reporting `unexpected`. Messages below the
//! first sent offset are assumed to predate the test.
//!
//! [`crate::datatypes::logs::offsets`] determines commits and positions, and
//! [`crate::datatypes::logs::sessions`] checks per-process order. The verdict is unknown if no
//! message appears in two operations, or if an operation cannot be parsed.

use std::collections::{BTreeMap, BTreeSet};

use super::cycles::{self, PollCycle};
use super::messages::{self, Action, Messages, Occurrence, Start, Step};
use super::offsets::{Order, Slot, Status};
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

/// The `log` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "log",
    meaning: "A Kafka-style log: each message has one offset and each offset one message, committed messages are \
        not lost, and consumers poll them in offset order without skipping any.",
    source: "Kingsbury, Jepsen: tests.kafka; Kreps et al., Kafka, 2011",
    domain: Domain::Exclusive { applies: applies, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

/// Whether clients send and poll messages, or receive offsets for their appends.
fn applies(workload: &Workload<'_>) -> bool {
    let (recording, any) = (workload.recording, |is_match: fn(&str) -> bool| workload.has_any(is_match));
    if any(|f| matches!(f, "send" | "poll" | "txn")) {
        let mut records = recording.client_records();
        if records.any(|record| messages::micro_operations(&record.value).is_some()) {
            return true;
        }
    }
    if any(|f| matches!(f, "poll" | "consume" | "fetch")) {
        let mut polled =
            recording.client_records().filter(|record| record.kind == EventType::Ok && messages::polls(&record.f));
        return any(messages::sends) && polled.any(|record| messages::shows_offsets(&record.value));
    }
    if !any(messages::sends) || !workload.has_only(|f| messages::sends(f) || f == "read") {
        return false;
    }
    let Ok(operations) = recording.operations() else { return false };
    let mut appended =
        operations.all.iter().filter(|operation| messages::sends(operation.f()) && operation.is_ok()).peekable();
    let shows =
        || recording.client_records().any(|record| &*record.f == "read" && messages::shows_offsets(&record.value));
    let is_number =
        |append: &RecordedOperation<'_>| matches!(append.value(), Datum::Int(_)) && append.value() != append.argument();
    appended.peek().is_some()
        && (appended.clone().all(|append| messages::has_offset(append.argument(), append.value()))
            || (appended.all(is_number) && shows()))
}

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    let verdict = Verdict::new(CHECKER.name);
    let operations = match case.recorded_operations() {
        Ok(operations) => operations,
        Err(why) => return verdict.inconclusive(why),
    };
    match Messages::read(&operations.all) {
        Ok(messages) => check_log(&messages, verdict),
        Err(problem) => verdict.unknown(Reason::Malformed, problem),
    }
}

fn check_log(messages: &Messages<'_, '_>, mut verdict: Verdict) -> Verdict {
    let order = Order::new(messages);
    let log = Log { messages, order: &order };
    let sessions = Sessions::new(messages, &order);
    let by_topic = messages.steps.iter().any(|step| matches!(step.action, Action::Assign { by_topic: true, .. }));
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
        ("G1c", log.cycles_found(), true),
        ("int-send-skip", log.jumps(&sessions.sends_within.skip, "sent"), false),
        ("unseen", unseen, is_awaited),
    ];
    log.evidence(&mut verdict);
    verdict.assumptions.push("Consumers start at the beginning of a log unless a poll specifies an offset.".to_owned());
    let mut allowed = Vec::new();
    for (kind, findings, is_violation) in findings {
        verdict.count(kind.to_lowercase().replace('-', "_"), findings.count);
        match findings.example {
            Some(example) if is_violation => {
                verdict.violations += findings.count;
                verdict.found(kind, findings.count);
                example.steps.iter().for_each(|step| verdict.involve(messages.steps[*step].operation.index()));
                let all = if findings.count > 1 { format!(" ({} occurrences)", findings.count) } else { String::new() };
                verdict.explanation.push(format!("{kind}{all}: {}", example.sentence));
            }
            _ if findings.count > 0 => allowed.push(format!("{kind} ({})", findings.count)),
            _ => {}
        }
    }
    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        // An unseen message may still arrive. Every other finding violates safety.
        verdict.liveness = verdict.kinds.iter().all(|kind| kind.kind == "unseen");
        return verdict;
    }
    let (polled, compared) = (log.count(|status| status.polled), log.moved_twice());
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

/// The number of occurrences of one kind of finding, and an example.
#[derive(Default)]
struct Findings {
    count: u64,
    example: Option<Example>,
}

/// The explanation of one finding, and the steps involved.
struct Example {
    sentence: String,
    steps: Vec<usize>,
}

struct Log<'l, 'o, 'r> {
    messages: &'l Messages<'o, 'r>,
    order: &'l Order,
}

impl Log<'_, '_, '_> {
    fn count(&self, predicate: impl Fn(&Status) -> bool) -> u64 {
        self.order.statuses.iter().filter(|status| predicate(status)).count() as u64
    }

    fn evidence(&self, verdict: &mut Verdict) {
        verdict.count("keys", self.messages.keys() as u64);
        verdict.count("messages", self.messages.all.len() as u64);
        verdict.count("acknowledged", self.count(|status| status.sent));
        verdict.count("polled", self.count(|status| status.polled));
    }

    /// Counts the messages that appear in at least two operations.
    fn moved_twice(&self) -> u64 {
        let mut first = vec![usize::MAX; self.messages.all.len()];
        let mut twice = BTreeSet::new();
        for (at, step) in self.messages.steps.iter().enumerate() {
            for occurrence in self.messages.occurrences_of(step) {
                let first = &mut first[occurrence.message as usize];
                if *first == usize::MAX {
                    *first = at;
                } else if *first != at {
                    twice.insert(occurrence.message);
                }
            }
        }
        twice.len() as u64
    }

    /// Counts the messages that match `predicate`, and explains the first.
    fn matching(&self, predicate: impl Fn(u32) -> bool, example: impl Fn(u32) -> Example) -> Findings {
        let mut all = (0..self.messages.all.len() as u32).filter(|message| predicate(*message));
        let first = all.next();
        Findings { count: first.map_or(0, |_| 1 + all.count() as u64), example: first.map(example) }
    }

    /// Returns the index of the first step that sent or polled a message matching the predicate.
    fn witness(&self, is_match: impl Fn(&Step<'_, '_>, &Occurrence) -> bool) -> Option<usize> {
        let steps = self.messages.steps.iter();
        steps
            .enumerate()
            .find(|(_, step)| self.messages.occurrences_of(step).iter().any(|occurrence| is_match(step, occurrence)))
            .map(|(at, _)| at)
    }

    fn label(&self, step: usize) -> String {
        per_key::operation_label(self.messages.steps[step].operation)
    }

    /// Formats a slot as `c at offset 3`.
    fn at(&self, slot: &Slot) -> String {
        format!("{} at offset {}", self.messages.value(slot.message), slot.offset)
    }

    /// Returns a clause such as `process 0 (op 3) sent 641 at offset 537`, and the step that sent
    /// or polled the message at that slot.
    fn describe_slot(&self, slot: &Slot) -> (String, Option<usize>) {
        let is_match =
            |occurrence: &Occurrence| occurrence.message == slot.message && occurrence.offset == Some(slot.offset);
        let sent = self.witness(|step, occurrence| {
            occurrence.is_send && step.operation.outcome != Outcome::Fail && is_match(occurrence)
        });
        let step = sent.or_else(|| self.witness(|_, occurrence| is_match(occurrence)));
        let action = if sent.is_some() { "sent" } else { "polled" };
        let label = step.map_or_else(String::new, |step| self.label(step));
        (format!("{label} {action} {}", self.at(slot)), step)
    }

    fn inconsistent_offsets(&self) -> Findings {
        let same = |a: &Slot, b: &Slot| (a.key, a.offset) == (b.key, b.offset);
        let mut several = self.order.slots.chunk_by(same).filter(|slots| slots.len() > 1);
        let Some(first) = several.next() else { return Findings::default() };
        let ((one, by), (other, by_other)) = (self.describe_slot(&first[0]), self.describe_slot(&first[1]));
        let key = self.messages.of_key(first[0].key);
        let sentence = format!("Offset {}{key} holds {} messages: {one}, and {other}.", first[0].offset, first.len());
        let example = Example { sentence, steps: by.into_iter().chain(by_other).collect() };
        Findings { count: 1 + several.count() as u64, example: Some(example) }
    }

    fn duplicates(&self) -> Findings {
        self.matching(
            |message| {
                let sends = self.order.statuses[message as usize].sends;
                self.order.slots_of(message).is_some_and(|(.., count)| count > sends.max(1))
            },
            |message| {
                let (first, last, count) = self.order.slots_of(message).expect("it has several");
                let ((one, by), (other, by_other)) = (self.describe_slot(first), self.describe_slot(last));
                let (value, key) = (self.messages.value(message), self.messages.of_key(first.key));
                let sentence = format!("Message {value}{key} appears at {count} offsets: {one}, and {other}.");
                Example { sentence, steps: by.into_iter().chain(by_other).collect() }
            },
        )
    }

    /// Returns, for each key, the first slot of the farthest polled message. Keys on which polls
    /// chose their offsets have none, because such polls may skip messages.
    fn farthest(&self) -> Vec<Option<&Slot>> {
        let mut farthest: Vec<Option<&Slot>> = vec![None; self.messages.keys()];
        for (status, message) in self.order.statuses.iter().zip(0..) {
            if let (true, Some((first, ..))) = (status.polled, self.order.slots_of(message)) {
                let of_key = &mut farthest[first.key as usize];
                if of_key.is_none_or(|known| known.place < first.place) {
                    *of_key = Some(first);
                }
            }
        }
        for step in &self.messages.steps {
            if matches!(step.action, Action::Move(Start::Asked(_) | Start::Chosen)) {
                for occurrence in self.messages.occurrences_of(step) {
                    farthest[self.messages.key_of(occurrence.message) as usize] = None;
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
        self.matching(
            |message| {
                let status = &self.order.statuses[message as usize];
                status.committed && !status.polled && passed(message).is_some()
            },
            |message| {
                let (_, last, _) = self.order.slots_of(message).expect("it has a place");
                let beyond = passed(message).expect("a consumer polled a later message");
                let sent = |step: &Step<'_, '_>, occurrence: &Occurrence| {
                    occurrence.is_send && occurrence.message == message && step.operation.outcome != Outcome::Fail
                };
                let polled = |step: &Step<'_, '_>, occurrence: &Occurrence| {
                    !occurrence.is_send && occurrence.message == beyond.message && step.operation.is_ok()
                };
                let sender = self.witness(sent).expect("a committed message was sent");
                let reader = self.witness(polled).expect("it was polled");
                let sentence = format!(
                    "{} sent {}{}, but no consumer polled it, although {} polled {}.",
                    capitalized(&self.label(sender)),
                    self.at(last),
                    self.messages.of_key(last.key),
                    self.label(reader),
                    self.at(beyond)
                );
                Example { sentence, steps: vec![sender, reader] }
            },
        )
    }

    /// Returns a clause such as `Process 1 (op 3) polled 2 on key x`, and the step, for the first
    /// successful poll of a message.
    fn reader(&self, message: u32) -> (String, usize) {
        let polled = |step: &Step<'_, '_>, occurrence: &Occurrence| {
            !occurrence.is_send && occurrence.message == message && step.operation.is_ok()
        };
        let step = self.witness(polled).expect("it was polled");
        let key = self.messages.of_key(self.messages.key_of(message));
        (format!("{} polled {}{key}", capitalized(&self.label(step)), self.messages.value(message)), step)
    }

    fn aborted_reads(&self) -> Findings {
        let is_aborted = |message: u32| {
            let status = &self.order.statuses[message as usize];
            status.polled && status.failed && !status.sent && !status.maybe_sent
        };
        self.matching(is_aborted, |message| {
            let (polled, reader) = self.reader(message);
            let sender = self
                .witness(|_, occurrence| occurrence.is_send && occurrence.message == message)
                .expect("its send failed");
            let sentence = format!("{polled}, but the send of that message by {} had failed.", self.label(sender));
            Example { sentence, steps: vec![sender, reader] }
        })
    }

    fn unexpected(&self) -> Findings {
        // The lowest offset of a sent message on each key. Lower offsets predate the test.
        let mut begins: Vec<Option<i64>> = vec![None; self.messages.keys()];
        let is_sent = |message: u32| {
            let status = &self.order.statuses[message as usize];
            status.sent || status.maybe_sent || status.failed
        };
        for slot in self.order.slots.iter().filter(|slot| is_sent(slot.message)) {
            begins[slot.key as usize].get_or_insert(slot.offset);
        }
        let is_unexpected = |message: u32| {
            let slot = self.order.slots_of(message);
            self.order.statuses[message as usize].polled
                && !is_sent(message)
                && slot.is_some_and(|(_, last, _)| begins[last.key as usize].is_some_and(|begin| last.offset >= begin))
        };
        self.matching(is_unexpected, |message| {
            let (polled, reader) = self.reader(message);
            Example { sentence: format!("{polled}, which was never sent."), steps: vec![reader] }
        })
    }

    fn precommitted_reads(&self) -> Findings {
        let mut found = Findings::default();
        for (at, step) in self.messages.steps.iter().enumerate() {
            let occurrences = self.messages.occurrences_of(step);
            let mut sent: BTreeMap<u32, u32> = BTreeMap::new();
            for own in occurrences.iter().filter(|occurrence| occurrence.is_send) {
                *sent.entry(own.message).or_default() += u32::from(step.operation.outcome != Outcome::Fail);
            }
            // If another operation also sent the message, the poll may have returned that copy.
            let is_own = |occurrence: &&Occurrence| {
                !occurrence.is_send
                    && sent.get(&occurrence.message) == Some(&self.order.statuses[occurrence.message as usize].sends)
            };
            if let Some(own) = occurrences.iter().find(is_own) {
                found.count += 1;
                found.example.get_or_insert_with(|| {
                    let (value, key) =
                        (self.messages.value(own.message), self.messages.of_key(self.messages.key_of(own.message)));
                    let label = capitalized(&self.label(at));
                    let sentence = format!(
                        "{label} polled {value}{key}, which the same operation had sent but not yet committed."
                    );
                    Example { sentence, steps: vec![at] }
                });
            }
        }
        found
    }

    /// Finds acknowledged messages that were never polled. If a final reader should have seen some
    /// of them, returns only those, and true.
    fn unseen(&self) -> (Findings, bool) {
        let all = Findings { count: self.count(|status| status.sent && !status.polled), example: None };
        let last_readers = self.last_readers();
        if all.count == 0 || last_readers.is_empty() {
            return (all, false);
        }
        // The first acknowledged sender of each message.
        let mut senders: Vec<Option<usize>> = vec![None; self.messages.all.len()];
        for (at, step) in self.messages.steps.iter().enumerate().filter(|(_, step)| step.operation.is_ok()) {
            for occurrence in self.messages.occurrences_of(step).iter().filter(|occurrence| occurrence.is_send) {
                senders[occurrence.message as usize].get_or_insert(at);
            }
        }
        let missed_by = |message: u32| {
            let reader = *last_readers.get(&self.messages.key_of(message))?;
            let sender = senders[message as usize].filter(|_| !self.order.statuses[message as usize].polled)?;
            let operation = |step: usize| self.messages.steps[step].operation;
            (operation(sender).ended < Some(operation(reader).began)).then_some((sender, reader))
        };
        let missed = self.matching(
            |message| missed_by(message).is_some(),
            |message| {
                let (sender, reader) = missed_by(message).expect("it was missed");
                let sentence = format!(
                    "{} sent {}{}. Later, {} rewound to the beginning and polled to the end of the log, but \
                     never received that message.",
                    capitalized(&self.label(sender)),
                    self.messages.value(message),
                    self.messages.of_key(self.messages.key_of(message)),
                    self.label(reader)
                );
                Example { sentence, steps: vec![sender, reader] }
            },
        );
        if missed.count == 0 { (all, false) } else { (missed, true) }
    }

    /// Returns, for each key, the last rewind by a process that then polled to the end of the log.
    fn last_readers(&self) -> BTreeMap<u32, usize> {
        // A consumer that has just started may return nothing although the log has messages.
        const EMPTY_POLLS_MIN: usize = 3;
        // For each process: the step that rewound, whether the process received a message since
        // then, and the number of empty polls since its last message.
        let mut began: BTreeMap<&Process, (usize, bool, usize)> = BTreeMap::new();
        for (at, step) in self.messages.steps.iter().enumerate().filter(|(_, step)| step.operation.is_ok()) {
            match &step.action {
                Action::Assign { rewinds: true, .. } => {
                    began.insert(step.operation.process(), (at, false, 0));
                }
                Action::Assign { .. } | Action::Crash => {
                    began.remove(step.operation.process());
                }
                Action::Move(_) => {
                    if let Some((_, polled, empty_polls)) = began.get_mut(step.operation.process()) {
                        *empty_polls = if step.occurrences.is_empty() { *empty_polls + 1 } else { 0 };
                        *polled |= !step.occurrences.is_empty();
                    }
                }
            }
        }
        let mut readers = BTreeMap::new();
        let done = began.into_values().filter(|&(_, polled, empty)| empty >= if polled { 1 } else { EMPTY_POLLS_MIN });
        let mut done: Vec<usize> = done.map(|(at, ..)| at).collect();
        done.sort_unstable();
        for at in done {
            if let Action::Assign { keys, .. } = &self.messages.steps[at].action {
                readers.extend(keys.iter().map(|key| (*key, at)));
            }
        }
        readers
    }

    fn cycles_found(&self) -> Findings {
        let Some(PollCycle { steps, messages, count }) = cycles::find(self.messages, self.order) else {
            return Findings::default();
        };
        let polled = |at: usize| {
            let next = steps[(at + 1) % steps.len()];
            match messages[at] {
                Some(message) => {
                    let (value, key) = (self.messages.value(message), self.messages.key_of(message));
                    let (key, label) = (self.messages.of_key(key), self.label(next));
                    format!("{label} polled {value}{key}, which {} sent", self.label(steps[at]))
                }
                None => format!("{} completed before {} began", self.label(steps[at]), self.label(next)),
            }
        };
        let all: Vec<String> = (0..steps.len()).map(polled).collect();
        let sentence =
            format!("{}. These dependencies form a cycle, so no valid order exists.", capitalized(&all.join("; ")));
        Findings { count, example: Some(Example { sentence, steps }) }
    }

    /// Explains consecutive messages of an operation or process that went backwards or skipped one.
    fn jumps(&self, found: &Found, action: &str) -> Findings {
        let example = |jump: &Jump| {
            let (first, then) = jump.steps;
            let index = self.messages.steps[then].operation.index();
            let next = if first == then { String::new() } else { format!(" ({index})") };
            let (label, key) = (capitalized(&self.label(first)), self.messages.of_key(jump.before.key));
            let between = self.order.between(&jump.before, &jump.after);
            let passed = between.map_or_else(String::new, |slot| format!(", skipping {}", self.at(slot)));
            let (before, after) = (self.at(&jump.before), self.at(&jump.after));
            let sentence = format!("{label} {action} {before}{key}, then {action} {after}{next}{passed}.");
            Example { sentence, steps: if first == then { vec![first] } else { vec![first, then] } }
        };
        Findings { count: found.count, example: found.first.as_ref().map(example) }
    }
}
