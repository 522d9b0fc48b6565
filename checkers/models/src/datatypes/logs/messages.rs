//! Parses the sends and polls of log clients from the forms that histories use.
//!
//! Jepsen's `tests.kafka` has the operations `send`, `poll` and `txn`, as well as `assign`,
//! `subscribe` and `crash`. The micro-operation `[:send key value]` completes as `[:send key
//! [offset value]]`, and `[:poll]` as `[:poll {key [[offset value] ..]}]`.
//!
//! Simpler logs send one message per `send`, `append` or `produce`, which returns the offset as
//! `3`, `[3 v]` or `{:offset 3 :value v}`. Their `poll`, `consume`, `fetch` or `read` returns
//! `[[offset value] ..]`, a list of maps, or such a list per key.
//!
//! Keys are compared as text, because JSON writes the map key 5 as `"5"`. A message is identified
//! by its key and value, so two sends of one value are one message. An operation without a
//! completion is parsed from its argument.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::checker::per_key;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::Process;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::hash::{Interner, Table, hash_pair};
use hearsay_history::util::text::capitalized;

/// One occurrence of a message in a send or a poll.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occurrence {
    pub(super) is_send: bool,
    /// The number that identifies the message, an index into [`Messages::all`].
    pub(super) message: u32,
    /// The offset, if the history has one.
    pub(super) offset: Option<i64>,
}

/// The position at which a poll starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Start {
    /// The poll continues after the process's previous poll.
    Cursor,
    /// The poll returns the entire log.
    Beginning,
    /// The poll starts at this offset.
    Offset(i64),
    /// The poll starts at a requested position that is not a number.
    NonNumeric,
}

/// The effect of an operation.
#[derive(Debug)]
pub(super) enum Action {
    /// The operation sent or polled messages.
    SendOrPoll(Start),
    /// The process polls exactly these keys from now on.
    Assign {
        keys: Box<[u32]>,
        /// Whether this is a subscription, whose keys the system may reassign at any time.
        is_subscription: bool,
        /// Whether the process restarts at the beginning of each log.
        rewinds: bool,
    },
    /// The process gets a new client.
    Crash,
}

/// One parsed client operation.
pub(super) struct Step {
    pub(super) operation: OperationSummary,
    pub(super) action: Action,
    /// The operation's range in [`Messages::occurrences`], in program order.
    pub(super) occurrences: Range<usize>,
    /// The keys that were assigned or revoked during the operation.
    pub(super) rebalanced: Box<[u32]>,
}

/// The parsed operations and messages of a log history.
#[derive(Default)]
pub struct Messages {
    pub(super) steps: Vec<Step>,
    pub(super) occurrences: Vec<Occurrence>,
    /// The key number and value number of each distinct message.
    pub(super) all: Vec<(u32, u32)>,
    /// For each value number, the first message with that value. Values are usually unique.
    first_with_value: Vec<u32>,
    /// A hash table of the indices into `all` that are not in `first_with_value`.
    table: Table,
    keys: Interner,
    values: ValueInterner,
}

/// Whether a function sends one message.
pub(super) fn is_send_function(f: &str) -> bool {
    matches!(f, "send" | "append" | "produce")
}

/// Whether a function polls.
pub(super) fn is_poll_function(f: &str) -> bool {
    matches!(f, "poll" | "consume" | "fetch" | "read")
}

/// Whether a send's result unambiguously contains an offset: `[3 v]` or `{:offset 3}` for `v`.
pub(super) fn has_offset(argument: &Datum, result: &Datum) -> bool {
    let is_pair = result != argument
        && result.as_list().is_some_and(|pair| matches!(pair, [Datum::Int(_), value] if value == argument));
    is_pair || result.get("offset").is_some_and(|offset| offset.as_int().is_some())
}

/// Whether a poll's result begins with a message and its offset.
pub(super) fn poll_has_offsets(result: &Datum) -> bool {
    let is_message = |item: &Datum| match item {
        Datum::List(pair) => matches!(pair.as_slice(), [Datum::Int(_), _]),
        item => item.get("offset").is_some_and(|offset| offset.as_int().is_some()),
    };
    let first = |list: &Datum| list.as_list().and_then(<[Datum]>::first).is_some_and(is_message);
    let is_one = result.entries().is_some() && is_message(result);
    is_one || first(result) || result.entries().into_iter().flatten().any(|(_, key_messages)| first(key_messages))
}

/// The micro-operations of a value, if it is a list of sends and polls.
#[inline]
pub fn micro_operations(value: &Datum) -> Option<&[Datum]> {
    let all = value.as_list()?;
    let is_one = |item: &Datum| matches!(item.as_list()?.first()?.as_name()?, "send" | "poll").then_some(());
    (!all.is_empty() && all.iter().all(|item| is_one(item).is_some())).then_some(all)
}

/// Returns the number of distinct polled messages of each key, or `None` if an operation is invalid.
pub(crate) fn polled_per_key(operations: &[PairedOperation<'_>]) -> Option<Vec<u64>> {
    let messages = Messages::read(operations).ok()?;
    let mut is_counted = vec![false; messages.all.len()];
    let mut counts = vec![0; messages.keys()];
    for occurrence in messages.occurrences.iter().filter(|occurrence| !occurrence.is_send) {
        let message = occurrence.message as usize;
        if !std::mem::replace(&mut is_counted[message], true) {
            counts[messages.all[message].0 as usize] += 1;
        }
    }
    Some(counts)
}

impl Messages {
    /// Parses all operations. An error describes the first one that is invalid.
    pub(super) fn read(operations: &[PairedOperation<'_>]) -> Result<Messages, String> {
        let mut messages = Messages::expecting(operations.len());
        messages.steps.reserve_exact(operations.len());
        let keyed_sends = sends_are_keyed(operations);
        operations.iter().try_for_each(|operation| messages.push(operation, keyed_sends))?;
        messages.resolve_poll_starts();
        Ok(messages)
    }

    /// Creates an empty history for about this many operations. The estimate affects only speed and
    /// memory.
    pub fn expecting(operations: usize) -> Messages {
        Messages { values: ValueInterner::expecting(operations), ..Messages::default() }
    }

    /// Parses the next operation in invocation order. `keyed_sends` is true if the argument of a
    /// send is a `[key value]` pair. Call [`Messages::resolve_poll_starts`] after the last operation.
    pub fn push(&mut self, operation: &PairedOperation<'_>, keyed_sends: bool) -> Result<(), String> {
        let from = self.occurrences.len();
        let action = self.parse_operation(operation, keyed_sends).map_err(|problem| {
            let line = operation.completion().unwrap_or(operation.invocation()).line();
            let line = if line == 0 { String::new() } else { format!(", line {line}") };
            format!("{}{line}: {problem}.", capitalized(&per_key::operation_label(operation)))
        })?;
        if let Some(action) = action {
            let occurrences = from..self.occurrences.len();
            let rebalanced = self.parse_rebalanced_keys(operation);
            self.steps.push(Step { operation: OperationSummary::of(operation), action, occurrences, rebalanced });
        }
        Ok(())
    }

    /// Returns the messages that a step sent or polled.
    #[inline]
    pub(super) fn occurrences_of(&self, step: &Step) -> &[Occurrence] {
        &self.occurrences[step.occurrences.clone()]
    }

    /// The key of a message, by number.
    pub(super) fn key_of(&self, message: u32) -> u32 {
        self.all[message as usize].0
    }

    /// Formats ` on key x`, or an empty string for a log without a key.
    pub(super) fn format_key_suffix(&self, key: u32) -> String {
        match &*self.keys.texts()[key as usize] {
            "" => String::new(),
            key => format!(" on key {key}"),
        }
    }

    /// The value of a message.
    pub(super) fn value(&self, message: u32) -> &Datum {
        self.values.datum(self.all[message as usize].1)
    }

    /// Returns the number of keys.
    pub(super) fn keys(&self) -> usize {
        self.keys.texts().len()
    }

    /// Returns the number of a key, and assigns one if the key is new. `None` is the unnamed log.
    fn key(&mut self, key: Option<&Datum>) -> u32 {
        match key {
            None => self.keys.number(""),
            Some(Datum::Int(key)) => self.keys.number(itoa::Buffer::new().format(*key)),
            Some(key) => match key.as_name() {
                Some(name) => self.keys.number(name),
                None => self.keys.number(&key.to_string()),
            },
        }
    }

    /// Records that the current operation sent or polled a message.
    fn add(&mut self, is_send: bool, key: u32, offset: Option<i64>, value: &Datum) {
        let message = (key, self.values.number(value));
        let all = &self.all;
        let new = self.all.len() as u32;
        let hash_of = |(key, value): (u32, u32)| hash_pair(u64::from(key), u64::from(value));
        let matches = |index: u32| all[index as usize] == message;
        let number = match self.first_with_value.get(message.1 as usize) {
            Some(&first) if matches(first) => first,
            Some(_) => self.table.find_or_insert(hash_of(message), new, matches, |index| hash_of(all[index as usize])),
            None => {
                // Values are numbered consecutively, so a new value has the next index.
                self.first_with_value.push(new);
                new
            }
        };
        if number == new {
            self.all.push(message);
        }
        self.occurrences.push(Occurrence { is_send, message: number, offset });
    }

    /// Parses one operation and records its messages. Returns `None` if the model ignores the
    /// operation.
    fn parse_operation(
        &mut self,
        operation: &PairedOperation<'_>,
        keyed_sends: bool,
    ) -> Result<Option<Action>, String> {
        let argument = operation.argument();
        // Failed and indeterminate results count too: a poll must never see uncommitted data.
        let result = operation.completion().map_or(argument, |record| record.value());
        match operation.f() {
            "assign" | "subscribe" => {
                let all = [result, argument].into_iter().find(|value| !value.is_nil()).unwrap_or(result);
                let keys = all.items().unwrap_or(std::slice::from_ref(all));
                let keys = keys.iter().filter(|key| !key.is_nil()).map(|key| self.key(Some(key))).collect();
                let details = operation.invocation().details();
                let rewinds = details.and_then(|details| details.get("seek-to-beginning?"));
                let rewinds = rewinds.is_some_and(|rewinds| *rewinds == Datum::Bool(true));
                Ok(Some(Action::Assign { keys, is_subscription: operation.f() == "subscribe", rewinds }))
            }
            "crash" => Ok(Some(Action::Crash)),
            f => {
                let invoked = micro_operations(argument);
                let is_blank = |result: &Datum| result.is_nil() || result.as_list().is_some_and(<[Datum]>::is_empty);
                if invoked.is_some() && operation.is_ok() && micro_operations(result).is_none() && !is_blank(result) {
                    return Err(format!(
                        "the operation returned {result}; expected [:send key [offset value]] or [:poll {{..}}]"
                    ));
                }
                if let Some(all) = micro_operations(result).or(invoked) {
                    for (at, item) in all.iter().enumerate() {
                        self.parse_micro_operation(item, invoked.and_then(|argument| argument.get(at)))?;
                    }
                    return Ok(Some(Action::SendOrPoll(Start::Cursor)));
                }

                if is_send_function(f) && !matches!(result, Datum::List(items) if items.is_empty()) {
                    self.parse_send(operation, result, keyed_sends)?;
                    return Ok(Some(Action::SendOrPoll(Start::Cursor)));
                }

                if !is_poll_function(f) && !matches!(f, "txn" | "send") {
                    return Ok(None);
                }
                if operation.is_ok() {
                    let key = operation.key().map(|key| self.key(Some(key)));
                    self.parse_poll_result(key, result)?;
                }
                Ok(Some(Action::SendOrPoll(match argument {
                    Datum::Nil if matches!(f, "read" | "fetch") => Start::Beginning,
                    Datum::Int(offset) => Start::Offset(*offset),
                    Datum::Nil | Datum::List(_) => Start::Cursor,
                    _ => Start::NonNumeric,
                })))
            }
        }
    }

    /// Parses one send or poll of a transaction. `argument` is the micro-operation as invoked.
    fn parse_micro_operation(&mut self, item: &Datum, argument: Option<&Datum>) -> Result<(), String> {
        match item.as_list().unwrap_or_default() {
            [f, key, result] if f.as_name() == Some("send") => {
                let argument = argument.and_then(Datum::as_list).and_then(|argument| argument.get(2));
                let (offset, value) = match (argument == Some(result), result) {
                    (false, Datum::List(pair)) if pair.len() == 2 => (parse_offset(&pair[0])?, &pair[1]),
                    _ => (None, result),
                };
                let key = self.key(Some(key));
                self.add(true, key, offset, value);
                Ok(())
            }
            [f] if f.as_name() == Some("poll") => Ok(()),
            [f, result] if f.as_name() == Some("poll") => self.parse_poll_result(None, result),
            _ => Err(format!(
                "invalid micro-operation {item}; expected [:send key value] or [:poll {{key [[offset value] \
                 ..]}}]"
            )),
        }
    }

    /// Parses a single send, whose result is an offset, a copy of the argument or an
    /// acknowledgment.
    fn parse_send(&mut self, operation: &PairedOperation<'_>, result: &Datum, keyed_sends: bool) -> Result<(), String> {
        let mut key = operation.key();
        let mut argument = operation.argument();
        let mut result = result;
        if keyed_sends && let Some([log_key, value]) = argument.as_list() {
            result = match result.as_list() {
                Some([same, rest]) if same == log_key => rest,
                _ => result,
            };
            key = Some(log_key);
            argument = value;
        }
        let offset = match result {
            _ if result == argument || !operation.is_ok() => None,
            Datum::Int(offset) => Some(*offset),
            Datum::Map(_) => result.get("offset").map_or(Ok(None), parse_offset)?,
            Datum::List(pair) if pair.len() == 2 && pair[1] == *argument => parse_offset(&pair[0])?,
            Datum::List(_) => {
                return Err(format!("the send of {argument} returned {result}; expected [offset {argument}]"));
            }
            _ => None,
        };
        let key = self.key(key);
        self.add(true, key, offset, argument);
        Ok(())
    }

    /// Parses a poll's result: messages by key, or the messages of one log.
    fn parse_poll_result(&mut self, key: Option<u32>, result: &Datum) -> Result<(), String> {
        let by_key =
            if result.get("offset").is_none_or(|offset| offset.as_int().is_none()) { result.entries() } else { None };
        if let Some(entries) = by_key {
            for (log_key, messages) in entries {
                let key = self.key(Some(log_key));
                self.parse_polled_messages(key, messages)?;
            }
            return Ok(());
        }
        let key = key.unwrap_or_else(|| self.key(None));
        match result {
            Datum::Map(_) => self.parse_polled_messages(key, result),
            Datum::List(_) | Datum::Nil => self.parse_polled_messages(key, result),
            other => Err(format!("the poll returned {other}; expected [[offset value] ..]")),
        }
    }

    /// Parses the messages that a poll returned for one key.
    fn parse_polled_messages(&mut self, key: u32, result: &Datum) -> Result<(), String> {
        let messages = match result {
            Datum::Nil => return Ok(()),
            Datum::List(messages) => messages.as_slice(),
            single => std::slice::from_ref(single),
        };
        for message in messages {
            match (message, message.get("offset"), message.get("value")) {
                (Datum::List(pair), ..) if pair.len() == 2 => self.add(false, key, parse_offset(&pair[0])?, &pair[1]),
                (_, Some(offset), Some(value)) => {
                    let key = message.get("key").map_or(key, |log_key| self.key(Some(log_key)));
                    self.add(false, key, parse_offset(offset)?, value);
                }
                _ => return Err(format!("the poll returned the entry {message}; expected [offset value]")),
            }
        }
        Ok(())
    }

    /// Returns the keys in the rebalance log, where Jepsen's clients record assignments and
    /// revocations.
    fn parse_rebalanced_keys(&mut self, operation: &PairedOperation<'_>) -> Box<[u32]> {
        let details = operation.completion().and_then(|record| record.details());
        let Some(events) = details.and_then(|details| details.get("rebalance-log")).and_then(Datum::items) else {
            return Box::default();
        };
        let keys = events.iter().filter_map(|event| event.get("keys")?.items()).flatten();
        keys.map(|key| self.key(Some(key))).collect()
    }

    /// Decides whether the numeric arguments of polls are start offsets. They are only if no poll
    /// returns a lower offset, and polls with the same argument begin with the same message.
    /// Otherwise they are limits or timeouts.
    pub fn resolve_poll_starts(&mut self) {
        let mut first_offsets: BTreeMap<(i64, u32), Option<i64>> = BTreeMap::new();
        let are_starts = self.steps.iter().all(|step| match step.action {
            Action::SendOrPoll(Start::Offset(start)) => self.occurrences_of(step).first().is_none_or(|first| {
                let expected_offset = first_offsets.entry((start, self.key_of(first.message))).or_insert(first.offset);
                first.offset >= Some(start) && *expected_offset == first.offset
            }),
            _ => true,
        });
        if !are_starts {
            for step in &mut self.steps {
                if matches!(step.action, Action::SendOrPoll(Start::Offset(_))) {
                    step.action = Action::SendOrPoll(Start::Cursor);
                }
            }
        }
    }

    /// Reserves space for this many operations.
    pub fn reserve(&mut self, operations: usize) {
        self.steps.reserve(operations);
        self.occurrences.reserve(operations);
        self.values.reserve(operations);
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        let messages = size_of_val(&*self.all) + size_of_val(&*self.first_with_value);
        size_of_val(&*self.steps) + size_of_val(&*self.occurrences) + messages + self.keys.bytes() + self.values.bytes()
    }
}

/// Parses an offset, which is an integer or nil.
fn parse_offset(offset: &Datum) -> Result<Option<i64>, String> {
    match offset {
        Datum::Nil => Ok(None),
        Datum::Int(offset) => Ok(Some(*offset)),
        other => Err(format!("invalid offset {other}; expected an integer")),
    }
}

/// Whether every single send has a `[key value]` argument, and polls return messages by key or never return.
fn sends_are_keyed(operations: &[PairedOperation<'_>]) -> bool {
    let mut argument = operations.iter().filter(|operation| is_send_function(operation.f())).peekable();
    let is_pair = |operation: &PairedOperation<'_>| {
        let pair = operation.argument().as_list();
        operation.key().is_none() && pair.is_some_and(|pair| pair.len() == 2 && pair[0].as_list().is_none())
    };
    let by_key = |operation: &PairedOperation<'_>| {
        is_poll_function(operation.f()) && operation.result().is_some_and(|result| result.entries().is_some())
    };
    let has_result = |operation: &PairedOperation<'_>| is_poll_function(operation.f()) && operation.result().is_some();
    let may_be_by_key = || operations.iter().any(by_key) || !operations.iter().any(has_result);
    argument.peek().is_some() && argument.all(is_pair) && may_be_by_key()
}

/// Whether a process is a single client whose operations are ordered.
pub(super) fn is_session(process: &Process) -> bool {
    *process != Process::Unnamed
}
