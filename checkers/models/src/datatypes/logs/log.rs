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
//! | `int-nonmonotonic-poll`, `int-poll-skip` | The polls of one operation went back or skipped. |
//! | `nonmonotonic-poll`, `poll-skip` | Consecutive polls of a process went back or skipped. |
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
//! A *step* is one parsed client operation, and an *occurrence* is one message that a step sent or
//! polled. Messages and keys are identified by numbers. A *slot* is a message at an offset of a
//! key, and its *rank* is the number of known offsets below it on that key. A *jump* is a pair of
//! messages that a client handled consecutively but that are not consecutive in the log.
//!
//! `datatypes::logs::offsets` determines which messages committed and their slots, and
//! `datatypes::logs::sessions` finds the jumps. The verdict is unknown if no message
//! appears in two operations, or if an operation cannot be parsed.

use std::collections::BTreeMap;

use super::cycles::{self, PollCycle};
use super::messages::{self, Action, Messages, Occurrence, Start, Step};
use super::offsets::{Order, Slot, Status};
use super::sessions::{Jump, JumpTally, Sessions};
use crate::checker::context::Context;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Needs, Properties, TimeOrder, Timing};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{self, capitalized, counted};

/// The `log` model.
pub const CHECKER: Checker = Checker {
    name: "log",
    meaning: "A Kafka-style log: each message has one offset and each offset one message, committed messages are \
        not lost, and consumers poll them in offset order without skipping any.",
    source: "Kingsbury, Jepsen: tests.kafka; Kreps et al., Kafka, 2011",
    domain: Domain::Exclusive { vocabulary: &OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties {
        needs: Needs::FinalState,
        timing: Timing::Deadline(&[Kind::Lost, Kind::Unseen]),
        ..Properties::DEFAULT
    },
    check,
};

static OPERATIONS: Vocabulary = Vocabulary {
    depends_on_end: true,
    ..Vocabulary::of(&[Signature::any(|op| {
        matches!(op.f(), "send" | "append" | "produce" | "poll" | "consume" | "fetch" | "read" | "txn")
            || matches!(op.f(), "assign" | "subscribe" | "crash" | "debug-topic-partitions")
    })])
};

/// Whether clients send and poll messages, or receive offsets for their appends.
fn applies(workload: &Workload<'_>) -> bool {
    let history = workload.history;
    let any = |is_match: fn(&str) -> bool| workload.has_any(is_match);
    if any(|f| matches!(f, "send" | "poll" | "txn")) {
        let mut records = history.client_events();
        if records.any(|record| messages::micro_operations(record.value()).is_some()) {
            return true;
        }
    }

    if any(|f| matches!(f, "poll" | "consume" | "fetch")) {
        let mut polled = history
            .client_events()
            .filter(|record| record.kind() == EventType::Ok && messages::is_poll_function(record.f()));
        return any(messages::is_send_function) && polled.any(|record| messages::poll_has_offsets(record.value()));
    }

    if !any(messages::is_send_function) || !workload.has_only(|f| messages::is_send_function(f) || f == "read") {
        return false;
    }
    let operations: Vec<_> = history.operations().collect();
    let mut appended =
        operations.iter().filter(|operation| messages::is_send_function(operation.f()) && operation.is_ok()).peekable();
    let reads_have_offsets =
        || history.client_events().any(|record| record.f() == "read" && messages::poll_has_offsets(record.value()));
    let is_number =
        |append: &PairedOperation<'_>| matches!(append.value(), Datum::Int(_)) && append.value() != append.argument();
    appended.peek().is_some()
        && (appended.clone().all(|append| messages::has_offset(append.argument(), append.value()))
            || (appended.all(is_number) && reads_have_offsets()))
}

fn check(history: &History<'_>, _: &Context<'_>) -> Verdict {
    let verdict = Verdict::new(CHECKER.name);
    let operations = match crate::checker::per_key::all_operations(history) {
        Ok(operations) => operations,
        Err(why) => return verdict.inconclusive(why),
    };
    match Messages::read(&operations) {
        Ok(messages) => check_log(&messages, verdict),
        Err(problem) => verdict.unknown(Reason::Malformed, problem),
    }
}

/// Searches the parsed history for every kind of anomaly and records the result in `verdict`.
pub fn check_log(messages: &Messages, mut verdict: Verdict) -> Verdict {
    let order = Order::new(messages);
    let log = Log { messages, order: &order };
    let sessions = Sessions::new(messages, &order);
    let is_subscription =
        messages.steps.iter().any(|step| matches!(step.action, Action::Assign { is_subscription: true, .. }));
    let (unseen, unseen_is_violation) = log.find_unseen_messages();

    // Each row has the kind of anomaly, its findings, and whether they count as violations.
    let findings = [
        (Kind::InconsistentOffsets, log.find_inconsistent_offsets(), true),
        (Kind::LostWrite, log.find_lost_writes(), true),
        (Kind::Duplicate, log.find_duplicates(), true),
        (Kind::G1a, log.find_aborted_reads(), true),
        (Kind::Unexpected, log.find_unexpected_messages(), true),
        (Kind::PrecommittedRead, log.find_precommitted_reads(), true),
        (Kind::IntNonmonotonicPoll, log.explain_jumps(&sessions.polls_within.back, "polled"), true),
        (Kind::IntPollSkip, log.explain_jumps(&sessions.polls_within.skip, "polled"), true),
        (Kind::NonmonotonicPoll, log.explain_jumps(&sessions.polls.back, "polled"), !is_subscription),
        (Kind::PollSkip, log.explain_jumps(&sessions.polls.skip, "polled"), !is_subscription),
        (Kind::IntNonmonotonicSend, log.explain_jumps(&sessions.sends_within.back, "sent"), true),
        (Kind::NonmonotonicSend, log.explain_jumps(&sessions.sends.back, "sent"), true),
        (Kind::G1c, log.find_cycles(), true),
        (Kind::IntSendSkip, log.explain_jumps(&sessions.sends_within.skip, "sent"), false),
        (Kind::Unseen, unseen, unseen_is_violation),
    ];

    log.record_evidence(&mut verdict);
    verdict.assumptions.push("Consumers start at the beginning of a log unless a poll specifies an offset.".to_owned());
    let mut allowed = Vec::new();
    for (kind, findings, is_violation) in findings {
        verdict.count(kind.name().to_lowercase().replace('-', "_"), findings.count);
        match findings.example {
            Some(example) if is_violation => {
                verdict.violations += findings.count;
                verdict.found(kind, findings.count);
                for step in &example.steps {
                    verdict.involve(messages.steps[*step].operation.index);
                }
                let all = if findings.count > 1 { format!(" ({} occurrences)", findings.count) } else { String::new() };
                verdict.explanation.push(format!("{kind}{all}: {}", example.explanation));
            }
            _ if findings.count > 0 => allowed.push(format!("{kind} ({})", findings.count)),
            _ => {}
        }
    }

    if verdict.violations > 0 {
        verdict.judgement = Judgement::Violated;
        // An unseen message may still arrive. Every other finding violates safety.
        verdict.liveness = verdict.kinds.iter().all(|kind| kind.is(Kind::Unseen));
        return verdict;
    }

    let polled = log.count(|status| status.polled);
    let compared = log.count_messages_in_several_steps();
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
    explanation: String,
    steps: Vec<usize>,
}

/// A parsed history with the order of its messages. Each `find_*` method detects one anomaly.
struct Log<'l> {
    messages: &'l Messages,
    order: &'l Order,
}

impl Log<'_> {
    /// Counts the messages whose status matches `predicate`.
    fn count(&self, predicate: impl Fn(&Status) -> bool) -> u64 {
        self.order.statuses.iter().filter(|status| predicate(status)).count() as u64
    }

    /// Records the numbers of keys and messages as evidence.
    fn record_evidence(&self, verdict: &mut Verdict) {
        verdict.count("keys", self.messages.keys() as u64);
        verdict.count("messages", self.messages.all.len() as u64);
        verdict.count("acknowledged", self.count(|status| status.sent));
        verdict.count("polled", self.count(|status| status.polled));
    }

    /// Counts the messages that appear in at least two operations.
    fn count_messages_in_several_steps(&self) -> u64 {
        let mut first = vec![usize::MAX; self.messages.all.len()];
        let mut is_in_several = vec![false; self.messages.all.len()];
        for (at, step) in self.messages.steps.iter().enumerate() {
            for occurrence in self.messages.occurrences_of(step) {
                let first = &mut first[occurrence.message as usize];
                if *first == usize::MAX {
                    *first = at;
                } else if *first != at {
                    is_in_several[occurrence.message as usize] = true;
                }
            }
        }
        is_in_several.into_iter().map(u64::from).sum()
    }

    /// Counts the messages that match `predicate`, and explains the first.
    fn find_messages(&self, predicate: impl Fn(u32) -> bool, example: impl Fn(u32) -> Example) -> Findings {
        let mut all = (0..self.messages.all.len() as u32).filter(|message| predicate(*message));
        let first = all.next();
        Findings { count: first.map_or(0, |_| 1 + all.count() as u64), example: first.map(example) }
    }

    /// Returns the index of the first step that sent or polled a message matching the predicate.
    fn find_step(&self, is_match: impl Fn(&Step, &Occurrence) -> bool) -> Option<usize> {
        let steps = self.messages.steps.iter();
        steps
            .enumerate()
            .find(|(_, step)| self.messages.occurrences_of(step).iter().any(|occurrence| is_match(step, occurrence)))
            .map(|(at, _)| at)
    }

    /// Returns a label for a step, such as `process 0 (op 3)`.
    fn label(&self, step: usize) -> String {
        self.messages.steps[step].operation.label()
    }

    /// Formats a slot as `c at offset 3`.
    fn format_slot(&self, slot: &Slot) -> String {
        format!("{} at offset {}", self.messages.value(slot.message), slot.offset)
    }

    /// Returns a clause such as `process 0 (op 3) sent 641 at offset 537`, and the step that sent
    /// or polled the message at that slot.
    fn describe_slot(&self, slot: &Slot) -> (String, Option<usize>) {
        let is_match =
            |occurrence: &Occurrence| occurrence.message == slot.message && occurrence.offset == Some(slot.offset);
        let sent = self.find_step(|step, occurrence| {
            occurrence.is_send && step.operation.outcome != Outcome::Fail && is_match(occurrence)
        });
        let step = sent.or_else(|| self.find_step(|_, occurrence| is_match(occurrence)));
        let action = if sent.is_some() { "sent" } else { "polled" };
        let label = step.map_or_else(String::new, |step| self.label(step));
        (format!("{label} {action} {}", self.format_slot(slot)), step)
    }

    /// Finds offsets that hold more than one message.
    fn find_inconsistent_offsets(&self) -> Findings {
        let same = |a: &Slot, b: &Slot| (a.key, a.offset) == (b.key, b.offset);
        let mut several = self.order.slots.chunk_by(same).filter(|slots| slots.len() > 1);
        let Some(first) = several.next() else { return Findings::default() };
        let (first_description, first_step) = self.describe_slot(&first[0]);
        let (second_description, second_step) = self.describe_slot(&first[1]);
        let key = self.messages.format_key_suffix(first[0].key);
        let explanation = format!(
            "Offset {}{key} holds {} messages: {first_description}, and {second_description}.",
            first[0].offset,
            first.len()
        );
        let example = Example { explanation, steps: first_step.into_iter().chain(second_step).collect() };
        Findings { count: 1 + several.count() as u64, example: Some(example) }
    }

    /// Finds messages that appear at more offsets than they were sent.
    fn find_duplicates(&self) -> Findings {
        self.find_messages(
            |message| {
                let sends = self.order.statuses[message as usize].sends;
                self.order.slots_of(message).is_some_and(|(.., count)| count > sends.max(1))
            },
            |message| {
                let (first, last, count) = self.order.slots_of(message).expect("the message has several slots");
                let (first_description, first_step) = self.describe_slot(first);
                let (second_description, second_step) = self.describe_slot(last);
                let value = self.messages.value(message);
                let key = self.messages.format_key_suffix(first.key);
                let explanation = format!(
                    "Message {value}{key} appears at {count} offsets: {first_description}, and {second_description}."
                );
                Example { explanation, steps: first_step.into_iter().chain(second_step).collect() }
            },
        )
    }

    /// Returns, for each key, the first slot of the polled message that is farthest into the log.
    /// The entry is `None` if a poll of the key chose its own start offset, because such a poll may
    /// skip messages.
    fn farthest_polled_slots(&self) -> Vec<Option<&Slot>> {
        let mut farthest: Vec<Option<&Slot>> = vec![None; self.messages.keys()];
        for (status, message) in self.order.statuses.iter().zip(0..) {
            if status.polled
                && let Some((first, ..)) = self.order.slots_of(message)
            {
                let farthest_on_key = &mut farthest[first.key as usize];
                if farthest_on_key.is_none_or(|current| current.rank < first.rank) {
                    *farthest_on_key = Some(first);
                }
            }
        }
        for step in &self.messages.steps {
            if matches!(step.action, Action::SendOrPoll(Start::Offset(_) | Start::NonNumeric)) {
                for occurrence in self.messages.occurrences_of(step) {
                    farthest[self.messages.key_of(occurrence.message) as usize] = None;
                }
            }
        }
        farthest
    }

    /// Finds committed messages that were never polled although a later message of their key was.
    fn find_lost_writes(&self) -> Findings {
        let farthest = self.farthest_polled_slots();
        let later_polled_slot = |message: u32| {
            let (_, last, _) = self.order.slots_of(message)?;
            farthest[last.key as usize].filter(|farthest| last.rank <= farthest.rank)
        };

        self.find_messages(
            |message| {
                let status = &self.order.statuses[message as usize];
                status.committed && !status.polled && later_polled_slot(message).is_some()
            },
            |message| {
                let (_, last, _) = self.order.slots_of(message).expect("the message has a slot");
                let later_slot = later_polled_slot(message).expect("a consumer polled a later message");
                let sent = |step: &Step, occurrence: &Occurrence| {
                    occurrence.is_send && occurrence.message == message && step.operation.outcome != Outcome::Fail
                };
                let polled = |step: &Step, occurrence: &Occurrence| {
                    !occurrence.is_send && occurrence.message == later_slot.message && step.operation.is_ok()
                };
                let sender = self.find_step(sent).expect("a committed message was sent");
                let reader = self.find_step(polled).expect("the message was polled");

                let explanation = format!(
                    "{} sent {}{}, but no consumer polled it, although {} polled {}.",
                    capitalized(&self.label(sender)),
                    self.format_slot(last),
                    self.messages.format_key_suffix(last.key),
                    self.label(reader),
                    self.format_slot(later_slot)
                );
                Example { explanation, steps: vec![sender, reader] }
            },
        )
    }

    /// Returns a clause such as `Process 1 (op 3) polled 2 on key x`, and the step, for the first
    /// successful poll of a message.
    fn describe_first_poll(&self, message: u32) -> (String, usize) {
        let polled = |step: &Step, occurrence: &Occurrence| {
            !occurrence.is_send && occurrence.message == message && step.operation.is_ok()
        };
        let step = self.find_step(polled).expect("the message was polled");
        let key = self.messages.format_key_suffix(self.messages.key_of(message));
        (format!("{} polled {}{key}", capitalized(&self.label(step)), self.messages.value(message)), step)
    }

    /// Finds messages that were polled although all their sends failed (G1a).
    fn find_aborted_reads(&self) -> Findings {
        let is_aborted = |message: u32| {
            let status = &self.order.statuses[message as usize];
            status.polled && status.failed && !status.sent && !status.maybe_sent
        };
        self.find_messages(is_aborted, |message| {
            let (polled, reader) = self.describe_first_poll(message);
            let sender = self
                .find_step(|_, occurrence| occurrence.is_send && occurrence.message == message)
                .expect("the message has a failed send");
            let explanation = format!("{polled}, but the send of that message by {} had failed.", self.label(sender));
            Example { explanation, steps: vec![sender, reader] }
        })
    }

    /// Finds messages that were polled but never sent.
    fn find_unexpected_messages(&self) -> Findings {
        // The lowest offset of a sent message on each key. Lower offsets predate the test.
        let mut first_sent_offsets: Vec<Option<i64>> = vec![None; self.messages.keys()];
        let is_sent = |message: u32| {
            let status = &self.order.statuses[message as usize];
            status.sent || status.maybe_sent || status.failed
        };
        for slot in self.order.slots.iter().filter(|slot| is_sent(slot.message)) {
            first_sent_offsets[slot.key as usize].get_or_insert(slot.offset);
        }
        let is_unexpected = |message: u32| {
            let slot = self.order.slots_of(message);
            self.order.statuses[message as usize].polled
                && !is_sent(message)
                && slot.is_some_and(|(_, last, _)| {
                    first_sent_offsets[last.key as usize].is_some_and(|begin| last.offset >= begin)
                })
        };
        self.find_messages(is_unexpected, |message| {
            let (polled, reader) = self.describe_first_poll(message);
            Example { explanation: format!("{polled}, which was never sent."), steps: vec![reader] }
        })
    }

    /// Finds operations that polled a message that they had sent but not yet committed.
    fn find_precommitted_reads(&self) -> Findings {
        let mut found = Findings::default();
        for (at, step) in self.messages.steps.iter().enumerate() {
            let occurrences = self.messages.occurrences_of(step);
            if occurrences.iter().all(|occurrence| occurrence.is_send) {
                continue;
            }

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
                    let value = self.messages.value(own.message);
                    let key = self.messages.format_key_suffix(self.messages.key_of(own.message));
                    let label = capitalized(&self.label(at));
                    let explanation = format!(
                        "{label} polled {value}{key}, which the same operation had sent but not yet committed."
                    );
                    Example { explanation, steps: vec![at] }
                });
            }
        }
        found
    }

    /// Finds acknowledged messages that were never polled. The boolean is true if the findings are
    /// violations: a consumer that rewound and polled to the end should have received them. In that
    /// case, the findings include only the messages that such a consumer missed.
    fn find_unseen_messages(&self) -> (Findings, bool) {
        let all = Findings { count: self.count(|status| status.sent && !status.polled), example: None };
        let final_rewinds_by_key = self.final_rewinds_by_key();
        if all.count == 0 || final_rewinds_by_key.is_empty() {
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
            let reader = *final_rewinds_by_key.get(&self.messages.key_of(message))?;
            if self.order.statuses[message as usize].polled {
                return None;
            }
            let sender = senders[message as usize]?;
            let operation = |step: usize| &self.messages.steps[step].operation;
            (operation(sender).ended < Some(operation(reader).began)).then_some((sender, reader))
        };
        let missed = self.find_messages(
            |message| missed_by(message).is_some(),
            |message| {
                let (sender, reader) = missed_by(message).expect("the message was missed");
                let explanation = format!(
                    "{} sent {}{}. Later, {} rewound to the beginning and polled to the end of the log, but \
                     never received that message.",
                    capitalized(&self.label(sender)),
                    self.messages.value(message),
                    self.messages.format_key_suffix(self.messages.key_of(message)),
                    self.label(reader)
                );
                Example { explanation, steps: vec![sender, reader] }
            },
        );
        if missed.count == 0 { (all, false) } else { (missed, true) }
    }

    /// Returns, for each key, the last rewind by a process that then polled to the end of the log.
    fn final_rewinds_by_key(&self) -> BTreeMap<u32, usize> {
        // A consumer that has just started may return nothing although the log has messages.
        const EMPTY_POLLS_MIN: usize = 3;
        // For each process: the step that rewound, whether the process received a message since
        // then, and the number of empty polls since its last message.
        let mut rewinds_by_process: BTreeMap<&Process, (usize, bool, usize)> = BTreeMap::new();
        for (at, step) in self.messages.steps.iter().enumerate().filter(|(_, step)| step.operation.is_ok()) {
            match &step.action {
                Action::Assign { rewinds: true, .. } => {
                    rewinds_by_process.insert(&step.operation.process, (at, false, 0));
                }
                Action::Assign { .. } | Action::Crash => {
                    rewinds_by_process.remove(&step.operation.process);
                }
                Action::SendOrPoll(_) => {
                    if let Some((_, polled, empty_polls)) = rewinds_by_process.get_mut(&step.operation.process) {
                        *empty_polls = if step.occurrences.is_empty() { *empty_polls + 1 } else { 0 };
                        *polled |= !step.occurrences.is_empty();
                    }
                }
            }
        }

        let mut readers = BTreeMap::new();
        let done = rewinds_by_process
            .into_values()
            .filter(|&(_, polled, empty)| empty >= if polled { 1 } else { EMPTY_POLLS_MIN });
        let mut done: Vec<usize> = done.map(|(at, ..)| at).collect();
        done.sort_unstable();
        for at in done {
            if let Action::Assign { keys, .. } = &self.messages.steps[at].action {
                readers.extend(keys.iter().map(|key| (*key, at)));
            }
        }
        readers
    }

    /// Finds cycles of dependencies between senders and pollers (G1c).
    fn find_cycles(&self) -> Findings {
        let Some(PollCycle { steps, messages, count }) = cycles::find_cycle(self.messages, self.order) else {
            return Findings::default();
        };
        let polled = |at: usize| {
            let next = steps[(at + 1) % steps.len()];
            match messages[at] {
                Some(message) => {
                    let value = self.messages.value(message);
                    let key = self.messages.key_of(message);
                    let key = self.messages.format_key_suffix(key);
                    let label = self.label(next);
                    format!("{label} polled {value}{key}, which {} sent", self.label(steps[at]))
                }
                None => format!("{} completed before {} began", self.label(steps[at]), self.label(next)),
            }
        };
        let all: Vec<String> = (0..steps.len()).map(polled).collect();
        let explanation =
            format!("{}. These dependencies form a cycle, so no valid order exists.", capitalized(&all.join("; ")));
        Findings { count, example: Some(Example { explanation, steps }) }
    }

    /// Converts jumps into findings. `action` is the verb for the explanation, `polled` or `sent`.
    fn explain_jumps(&self, found: &JumpTally, action: &str) -> Findings {
        let example = |jump: &Jump| {
            let (first, then) = jump.steps;
            let index = self.messages.steps[then].operation.index;
            let next = if first == then { String::new() } else { format!(" ({index})") };
            let label = capitalized(&self.label(first));
            let key = self.messages.format_key_suffix(jump.before.key);
            let between = self.order.between(&jump.before, &jump.after);
            let skipped = between.map_or_else(String::new, |slot| format!(", skipping {}", self.format_slot(slot)));
            let before = self.format_slot(&jump.before);
            let after = self.format_slot(&jump.after);
            let explanation = format!("{label} {action} {before}{key}, then {action} {after}{next}{skipped}.");
            Example { explanation, steps: if first == then { vec![first] } else { vec![first, then] } }
        };
        Findings { count: found.count, example: found.first.as_ref().map(example) }
    }
}
