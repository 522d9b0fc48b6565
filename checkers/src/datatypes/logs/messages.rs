//! What clients of a log did, from the shapes in which histories write it down.
//!
//! Jepsen's `tests.kafka`: operations `send`, `poll` and `txn` with micro-operations `[:send key value]`, completed as
//! `[:send key [offset value]]`, and `[:poll]`, completed as `[:poll {key [[offset value] ..]}]`; beside them `assign`,
//! `subscribe` and `crash`. Simpler logs: one message a `send` (or `append`, `produce`), completed with its offset (`3`,
//! `[3 v]`, `{:offset 3 :value v}`), and a `poll` (or `consume`, `fetch`, `read`) that returns `[[offset value] ..]`, the
//! same as maps, or such a list by key.
//!
//! Keys are compared as text: JSON writes the number 5 as `"5"` where it is the key of a map. A message is a value of a key:
//! two sends of one value are one message. An operation of which nothing was returned counts as what it was asked for.

use std::collections::BTreeMap;
use std::ops::Range;

use super::intern::Numbered;
use crate::checker::per_key;
use crate::history::recording::Process;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::hash::{Interner, Table, hash_pair};
use crate::util::text::capitalized;

/// One message where an operation sent or polled it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moved {
    pub(super) is_send: bool,
    /// Number of the message.
    pub(super) message: u32,
    /// `None`: the history does not say.
    pub(super) offset: Option<i64>,
}

/// Where a poll begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum From {
    /// After what its process polled before.
    Cursor,
    /// It returns all that is there.
    Beginning,
    /// Where it was asked to.
    Asked(i64),
    /// Where it was asked to, in other words than a number.
    Chosen,
}

/// What an operation did.
#[derive(Debug)]
pub(super) enum Did {
    /// It sent and polled.
    Move(From),
    /// Its process polls these keys from now on, and no others.
    Assign {
        keys: Vec<u32>,
        /// By topic: the system may take keys away, and give them, at any time.
        by_topic: bool,
        /// From their beginnings.
        rewinds: bool,
    },
    /// Its process has a new client from now on.
    Crash,
}

/// One operation.
pub(super) struct Step<'o, 'r> {
    pub(super) operation: &'o RecordedOperation<'r>,
    pub(super) did: Did,
    /// Which of [`Messages::moved`] are its own, in its order.
    pub(super) moved: Range<usize>,
    /// Keys that were given or taken away meanwhile.
    pub(super) rebalanced: Vec<u32>,
}

/// All that happened to a log.
#[derive(Default)]
pub(super) struct Messages<'o, 'r> {
    pub(super) steps: Vec<Step<'o, 'r>>,
    pub(super) moved: Vec<Moved>,
    /// Key and value of each message.
    pub(super) all: Vec<(u32, u32)>,
    table: Table,
    keys: Interner,
    values: Numbered<'r>,
}

/// Whether a function sends one message.
pub(super) fn sends(f: &str) -> bool {
    matches!(f, "send" | "append" | "produce")
}

/// Whether a function polls.
pub(super) fn polls(f: &str) -> bool {
    matches!(f, "poll" | "consume" | "fetch" | "read")
}

/// Whether what a send returned holds an offset beyond doubt: `[3 v]` or `{:offset 3}` for `v`.
pub(super) fn has_offset(asked: &Datum, said: &Datum) -> bool {
    let is_pair =
        said != asked && said.as_list().is_some_and(|pair| matches!(pair, [Datum::Int(_), it] if it == asked));
    is_pair || said.get("offset").is_some_and(|offset| offset.as_int().is_some())
}

/// Whether what a poll returned begins with a message and its offset.
pub(super) fn shows_offsets(said: &Datum) -> bool {
    let is_message = |item: &Datum| match item {
        Datum::List(pair) => matches!(pair.as_slice(), [Datum::Int(_), _]),
        item => item.get("offset").is_some_and(|offset| offset.as_int().is_some()),
    };
    let first = |list: &Datum| list.as_list().and_then(<[Datum]>::first).is_some_and(is_message);
    let is_one = said.entries().is_some() && is_message(said);
    is_one || first(said) || said.entries().into_iter().flatten().any(|(_, of_key)| first(of_key))
}

/// The micro-operations of a value, if it is a list of sends and polls.
pub(super) fn micro_operations(value: &Datum) -> Option<&[Datum]> {
    let all = value.as_list()?;
    let is_one = |item: &Datum| matches!(item.as_list()?.first()?.as_name()?, "send" | "poll").then_some(());
    (!all.is_empty() && all.iter().all(|item| is_one(item).is_some())).then_some(all)
}

impl<'o, 'r> Messages<'o, 'r> {
    /// Reads all operations; or says which one is not understood.
    pub(super) fn read(operations: &'o [RecordedOperation<'r>]) -> Result<Messages<'o, 'r>, String> {
        let mut messages = Messages::default();
        let pairs = are_pairs(operations);
        for operation in operations {
            let from = messages.moved.len();
            let Some(did) = messages.operation(operation, pairs).map_err(|problem| {
                let line = operation.completion.unwrap_or(operation.invocation).line;
                let line = if line == 0 { String::new() } else { format!(", line {line}") };
                format!("{}{line}: {problem}.", capitalized(&per_key::operation_label(operation)))
            })?
            else {
                continue;
            };
            let rebalanced = messages.rebalanced(operation);
            let moved = from..messages.moved.len();
            messages.steps.push(Step { operation, did, moved, rebalanced });
        }
        messages.settle_starts();
        Ok(messages)
    }

    /// What an operation moved.
    pub(super) fn moved_by(&self, step: &Step<'_, '_>) -> &[Moved] {
        &self.moved[step.moved.clone()]
    }

    /// The key of a message, by number.
    pub(super) fn key_of(&self, message: u32) -> u32 {
        self.all[message as usize].0
    }

    /// ` of key x`, or nothing in a history of one log without a key.
    pub(super) fn of_key(&self, key: u32) -> String {
        match &*self.keys.texts()[key as usize] {
            "" => String::new(),
            key => format!(" on key {key}"),
        }
    }

    /// The value of a message.
    pub(super) fn value(&self, message: u32) -> &'r Datum {
        self.values.datum(self.all[message as usize].1)
    }

    /// How many keys there are.
    pub(super) fn keys(&self) -> usize {
        self.keys.texts().len()
    }

    fn key(&mut self, key: Option<&Datum>) -> u32 {
        match key {
            None => self.keys.number(""),
            Some(key) => match key.as_name() {
                Some(name) => self.keys.number(name),
                None => self.keys.number(&key.to_string()),
            },
        }
    }

    fn add(&mut self, is_send: bool, key: u32, offset: Option<i64>, value: &'r Datum) {
        let message = (key, self.values.number(value));
        let (all, new) = (&self.all, self.all.len() as u32);
        let hash_of = |(key, value): (u32, u32)| hash_pair(u64::from(key), u64::from(value));
        let is_it = |known: u32| all[known as usize] == message;
        let number = self.table.find_or_insert(hash_of(message), new, is_it, |known| hash_of(all[known as usize]));
        if number == new {
            self.all.push(message);
        }
        self.moved.push(Moved { is_send, message: number, offset });
    }

    fn operation(&mut self, operation: &RecordedOperation<'r>, pairs: bool) -> Result<Option<Did>, String> {
        let asked = operation.argument();
        // What failed and open operations returned counts, too: who polls is never to be shown what is not committed.
        let said = operation.completion.map_or(asked, |record| &record.value);
        match operation.f() {
            "assign" | "subscribe" => {
                let all = [said, asked].into_iter().find(|value| !value.is_nil()).unwrap_or(said);
                let keys = all.items().unwrap_or(std::slice::from_ref(all));
                let keys = keys.iter().filter(|key| !key.is_nil()).map(|key| self.key(Some(key))).collect();
                let details = operation.invocation.details.as_deref();
                let rewinds = details.and_then(|details| details.get("seek-to-beginning?"));
                let rewinds = rewinds.is_some_and(|rewinds| *rewinds == Datum::Bool(true));
                Ok(Some(Did::Assign { keys, by_topic: operation.f() == "subscribe", rewinds }))
            }
            "crash" => Ok(Some(Did::Crash)),
            f => {
                let invoked = micro_operations(asked);
                let is_silent = |said: &Datum| said.is_nil() || said.as_list().is_some_and(<[Datum]>::is_empty);
                if invoked.is_some() && operation.is_ok() && micro_operations(said).is_none() && !is_silent(said) {
                    return Err(format!(
                        "the operation returned {said}; expected [:send key [offset value]] or [:poll {{..}}]"
                    ));
                }
                if let Some(all) = micro_operations(said).or(invoked) {
                    for (at, item) in all.iter().enumerate() {
                        self.micro_operation(item, invoked.and_then(|asked| asked.get(at)))?;
                    }
                    return Ok(Some(Did::Move(From::Cursor)));
                }
                if sends(f) && !matches!(said, Datum::List(items) if items.is_empty()) {
                    self.send(operation, said, pairs)?;
                    return Ok(Some(Did::Move(From::Cursor)));
                }
                if !polls(f) && !matches!(f, "txn" | "send") {
                    return Ok(None);
                }
                if operation.is_ok() {
                    let key = operation.key().map(|key| self.key(Some(key)));
                    self.polled(key, said)?;
                }
                Ok(Some(Did::Move(match asked {
                    Datum::Nil if matches!(f, "read" | "fetch") => From::Beginning,
                    Datum::Int(offset) => From::Asked(*offset),
                    Datum::Nil | Datum::List(_) => From::Cursor,
                    _ => From::Chosen,
                })))
            }
        }
    }

    fn micro_operation(&mut self, item: &'r Datum, asked: Option<&'r Datum>) -> Result<(), String> {
        match item.as_list().unwrap_or_default() {
            [f, key, said] if f.as_name() == Some("send") => {
                let asked = asked.and_then(Datum::as_list).and_then(|asked| asked.get(2));
                let (offset, value) = match (asked == Some(said), said) {
                    (false, Datum::List(pair)) if pair.len() == 2 => (offset_of(&pair[0])?, &pair[1]),
                    _ => (None, said),
                };
                let key = self.key(Some(key));
                self.add(true, key, offset, value);
                Ok(())
            }
            [f] if f.as_name() == Some("poll") => Ok(()),
            [f, polled] if f.as_name() == Some("poll") => self.polled(None, polled),
            _ => Err(format!(
                "invalid micro-operation {item}; expected [:send key value] or [:poll {{key [[offset value] \
                 ..]}}]"
            )),
        }
    }

    /// One message and what came back: the offset in one of its forms, or what was sent, or anything.
    fn send(&mut self, operation: &RecordedOperation<'r>, said: &'r Datum, pairs: bool) -> Result<(), String> {
        let (mut key, mut asked, mut said) = (operation.key(), operation.argument(), said);
        if let (true, Some([of, value])) = (pairs, asked.as_list()) {
            said = match said.as_list() {
                Some([same, rest]) if same == of => rest,
                _ => said,
            };
            (key, asked) = (Some(of), value);
        }
        let offset = match said {
            _ if said == asked || !operation.is_ok() => None,
            Datum::Int(offset) => Some(*offset),
            Datum::Map(_) => said.get("offset").map_or(Ok(None), offset_of)?,
            Datum::List(pair) if pair.len() == 2 && pair[1] == *asked => offset_of(&pair[0])?,
            Datum::List(_) => return Err(format!("the send of {asked} returned {said}; expected [offset {asked}]")),
            _ => None,
        };
        let key = self.key(key);
        self.add(true, key, offset, asked);
        Ok(())
    }

    /// What a poll returned: messages by key, or of one log.
    fn polled(&mut self, key: Option<u32>, said: &'r Datum) -> Result<(), String> {
        let by_key = said.entries().filter(|_| said.get("offset").is_none_or(|offset| offset.as_int().is_none()));
        if let Some(entries) = by_key {
            for (of, messages) in entries {
                let key = self.key(Some(of));
                self.polled_of(key, messages)?;
            }
            return Ok(());
        }
        let key = key.unwrap_or_else(|| self.key(None));
        match said {
            Datum::Map(_) => self.polled_of(key, said),
            Datum::List(_) | Datum::Nil => self.polled_of(key, said),
            other => Err(format!("the poll returned {other}; expected [[offset value] ..]")),
        }
    }

    fn polled_of(&mut self, key: u32, said: &'r Datum) -> Result<(), String> {
        let messages = match said {
            Datum::Nil => return Ok(()),
            Datum::List(messages) => messages.as_slice(),
            one => std::slice::from_ref(one),
        };
        for message in messages {
            match (message, message.get("offset"), message.get("value")) {
                (Datum::List(pair), ..) if pair.len() == 2 => self.add(false, key, offset_of(&pair[0])?, &pair[1]),
                (_, Some(offset), Some(value)) => {
                    let key = message.get("key").map_or(key, |of| self.key(Some(of)));
                    self.add(false, key, offset_of(offset)?, value);
                }
                _ => return Err(format!("the poll returned the entry {message}; expected [offset value]")),
            }
        }
        Ok(())
    }

    /// Keys of the rebalance log: Jepsen's clients note there what their consumers were given and lost.
    fn rebalanced(&mut self, operation: &RecordedOperation<'r>) -> Vec<u32> {
        let details = operation.completion.and_then(|record| record.details.as_deref());
        let Some(events) = details.and_then(|details| details.get("rebalance-log")).and_then(Datum::items) else {
            return Vec::new();
        };
        let keys = events.iter().filter_map(|event| event.get("keys")?.items()).flatten();
        keys.map(|key| self.key(Some(key))).collect()
    }

    /// A number that a poll is asked for is the offset where it begins only if no poll returns less, and those that are
    /// asked for the same begin with the same message; else it is a limit or a timeout.
    fn settle_starts(&mut self) {
        let mut firsts: BTreeMap<(i64, u32), Option<i64>> = BTreeMap::new();
        let are_starts = self.steps.iter().all(|step| match step.did {
            Did::Move(From::Asked(start)) => self.moved_by(step).first().is_none_or(|first| {
                let of_start = firsts.entry((start, self.key_of(first.message))).or_insert(first.offset);
                first.offset >= Some(start) && *of_start == first.offset
            }),
            _ => true,
        });
        if !are_starts {
            for step in &mut self.steps {
                if matches!(step.did, Did::Move(From::Asked(_))) {
                    step.did = Did::Move(From::Cursor);
                }
            }
        }
    }
}

fn offset_of(offset: &Datum) -> Result<Option<i64>, String> {
    match offset {
        Datum::Nil => Ok(None),
        Datum::Int(offset) => Ok(Some(*offset)),
        other => Err(format!("invalid offset {other}; expected an integer")),
    }
}

/// Whether single sends name their key in the value, `[key value]`: all do, and polls return messages by key.
fn are_pairs(operations: &[RecordedOperation<'_>]) -> bool {
    let mut asked = operations.iter().filter(|operation| sends(operation.f())).peekable();
    let is_pair = |operation: &RecordedOperation<'_>| {
        let pair = operation.argument().as_list();
        operation.key().is_none() && pair.is_some_and(|pair| pair.len() == 2 && pair[0].as_list().is_none())
    };
    let by_key = |operation: &RecordedOperation<'_>| {
        polls(operation.f()) && operation.result().is_some_and(|said| said.entries().is_some())
    };
    asked.peek().is_some() && asked.all(is_pair) && operations.iter().any(by_key)
}

/// Whether a process is one client, whose operations have an order.
pub(super) fn is_session(process: &Process) -> bool {
    *process != Process::Unnamed
}
