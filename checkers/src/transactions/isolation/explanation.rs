//! Anomalies in sentences: the transactions, why each comes before the next, and the contradiction.

use std::collections::BTreeMap;

use crate::history::transactions::notation::list_text;
use crate::history::transactions::{Key, MicroOp, TransactionHistory, TransactionId, Value};
use crate::transactions::graph::cycles::Step;
use crate::transactions::graph::{INFERRED, RW, SESSION, TIME, WR, WW};
use crate::transactions::inference::axioms::Inferred;
use crate::transactions::inference::findings::{key_text, transaction_name, transaction_text};
use crate::transactions::inference::lists::Lists;
use crate::util::text::capitalized;

/// What the reasons for edges are looked up in.
pub(crate) struct Reasons<'a> {
    pub(crate) history: &'a TransactionHistory,
    pub(crate) lists: &'a Lists,
    pub(crate) is_list: &'a [bool],
    pub(crate) inferred: &'a [Inferred],
    /// How the reader of an inferred order follows the earlier writer, by both.
    pub(crate) paths: BTreeMap<(u32, u32), Vec<Step>>,
}

/// Longer ways from a writer to a reader are not told.
const PATH_MAX: usize = 5;

/// Steps of a cycle that are told at each end; those between them are counted.
const STEPS_TOLD: usize = 6;

impl Reasons<'_> {
    /// A cycle in sentences.
    pub(crate) fn cycle(&self, cycle: &[Step]) -> Vec<String> {
        let is_told = |at: usize| cycle.len() <= 2 * STEPS_TOLD || at < STEPS_TOLD || at + STEPS_TOLD >= cycle.len();
        let shown = || cycle.iter().enumerate().filter(|(at, _)| is_told(*at)).map(|(_, step)| step);
        let mut told: Vec<u32> = shown().map(|step| step.from).collect();
        let mut ways: Vec<&[Step]> = Vec::new();
        for step in shown().filter(|step| step.kind & INFERRED != 0) {
            let one = self.inferred[step.origin as usize];
            let way = self.paths.get(&(one.earlier, one.reader)).map_or(&[][..], Vec::as_slice);
            if (1..=PATH_MAX).contains(&way.len()) && !ways.contains(&way) {
                ways.push(way);
                told.extend(way.iter().flat_map(|step| [step.from, step.to]));
            }
            told.extend([one.earlier, one.reader]);
        }
        let mut sentences = self.contents(&told);
        for step in ways.into_iter().flatten() {
            sentences.push(self.follows(*step));
        }
        for (at, step) in cycle.iter().enumerate().filter(|(at, _)| is_told(*at)) {
            let (from, to) = (self.name(step.from), self.name(step.to));
            let why = self.why(*step);
            if at > 0 && !is_told(at - 1) {
                let between = cycle.len() - 2 * STEPS_TOLD;
                sentences.push(format!("The chain continues through {between} more transactions to {from}."));
            }
            sentences.push(if at + 1 == cycle.len() {
                format!("But {from} must come before {to}, because {why}: a contradiction.")
            } else {
                capitalized(&format!("{from} must come before {to}, because {why}."))
            });
        }
        sentences
    }

    /// A read of the state before all writes, by somebody who has seen one, in sentences.
    pub(crate) fn read_before(&self, one: Inferred) -> Vec<String> {
        let way = self.paths.get(&(one.earlier, one.reader)).map_or(&[][..], Vec::as_slice);
        let way = if way.len() <= PATH_MAX { way } else { &[] };
        let mut told = vec![one.earlier, one.reader];
        told.extend(way.iter().map(|step| step.to));
        let mut sentences = self.contents(&told);
        sentences.extend(way.iter().map(|step| self.follows(*step)));
        let (reader, earlier) = (self.name(one.reader), self.name(one.earlier));
        let missed = self.writes(one.earlier, one.key).first().copied();
        let wrote = if self.is_list[one.key as usize] { "appended to" } else { "written" };
        let last = format!(
            "but {reader} read {}, as if {earlier} had not {wrote} it.",
            self.read(one.reader, one.key, missed, false)
        );
        sentences.push(capitalized(&last));
        sentences
    }

    /// Each transaction once.
    fn contents(&self, transactions: &[u32]) -> Vec<String> {
        let mut told: Vec<u32> = Vec::new();
        for transaction in transactions {
            if !told.contains(transaction) {
                told.push(*transaction);
            }
        }
        told.into_iter().map(|transaction| transaction_text(self.history, TransactionId(transaction))).collect()
    }

    fn follows(&self, step: Step) -> String {
        let (from, to) = (self.name(step.from), self.name(step.to));
        capitalized(&format!("{to} follows {from}, because {}.", self.why(step)))
    }

    fn name(&self, transaction: u32) -> String {
        transaction_name(self.history, TransactionId(transaction))
    }

    fn key(&self, key: u32) -> String {
        key_text(self.history, Key(key))
    }

    /// Why an edge is there.
    pub(crate) fn why(&self, step: Step) -> String {
        let (from, to) = (self.name(step.from), self.name(step.to));
        if step.kind & INFERRED != 0 {
            return self.why_inferred(step);
        }
        let is_list = self.is_list.get(step.origin as usize).copied().unwrap_or_default();
        match step.base() {
            SESSION => {
                let process = self.history.transaction(TransactionId(step.from)).process;
                format!("{process} finished {from} before it started {to}")
            }
            TIME => format!("{from} completed before {to} started"),
            WR => {
                // Of several writes of one transaction the last one that was seen.
                let writes = self.writes(step.from, step.origin);
                let seen = writes.iter().rev().find(|value| self.has_read(step.to, step.origin, **value));
                let seen = seen.or(writes.last()).copied();
                let read = self.read(step.to, step.origin, seen, true);
                let verb = if is_list { "appended" } else { "wrote" };
                format!("{to} read {read}, and {from} {verb} {}", self.value(seen))
            }
            RW => {
                let writes = self.writes(step.to, step.origin);
                let missed = writes.iter().find(|value| !self.has_read(step.from, step.origin, **value)).copied();
                let read = self.read(step.from, step.origin, missed, false);
                let value = self.value(missed);
                if is_list {
                    format!("{from} read {read}, which lacks the element {value} that {to} appended")
                } else {
                    format!("{from} read {read}, and {to} overwrote it with {value}")
                }
            }
            _ => {
                let key = self.key(step.origin);
                let first = self.value(self.writes(step.from, step.origin).last().copied());
                let second = self.value(self.writes(step.to, step.origin).first().copied());
                let is_shown = is_list && !self.lists.unseen[step.origin as usize].contains(&step.from);
                if let (Some(earlier), Some(later), false) = (self.version(step.from), self.version(step.to), is_shown)
                {
                    let (first, second) = (self.wrote(step.from, step.origin), self.wrote(step.to, step.origin));
                    return format!("{from} {first} in commit {earlier}, and {to} {second} in commit {later}");
                }
                if self.lists.disputed.contains(&step.origin) {
                    return format!("{first} from {from} precedes {second} from {to} in every read of {key}");
                }
                let unseen = &self.lists.unseen[step.origin as usize];
                if unseen.contains(&step.from) && unseen.contains(&step.to) {
                    return format!(
                        "{from} appended {first} to {key} and read {key} without {second} from {to}, so {second} comes later"
                    );
                }
                if unseen.contains(&step.to) {
                    return format!(
                        "{from} appended {first} to {key}, and {second} from {to} comes later, since no read of {key} contains it"
                    );
                }
                format!("{to} appended {second} to {key} after {from} appended {first}")
            }
        }
    }

    /// The commit number that the history gives a transaction.
    fn version(&self, transaction: u32) -> Option<u64> {
        self.history.version(TransactionId(transaction))
    }

    fn why_inferred(&self, step: Step) -> String {
        let one = self.inferred[step.origin as usize];
        let (earlier, later, reader) = (self.name(one.earlier), self.name(one.later), self.name(one.reader));
        let (first, second) = (self.wrote(one.earlier, one.key), self.wrote(one.later, one.key));
        let of_later = self.writes(one.later, one.key).last().copied();
        let order = if one.reader == one.later {
            format!("{later} {second} and follows {earlier}, which {first}")
        } else {
            let read = self.read(one.reader, one.key, of_later, true);
            format!("{reader} follows {earlier}, which {first}, but read {read} from {later}")
        };
        if step.base() == WW {
            return order;
        }
        let from = self.name(step.from);
        let read = self.read(step.from, one.key, of_later, false);
        let value = self.value(of_later);
        if one.reader == one.later {
            format!("{from} read {read}, and {later}, which follows {earlier}, overwrote it with {value}")
        } else {
            format!("{from} read {read} from {earlier}, and {later} wrote {value} later: {order}")
        }
    }

    /// What a transaction wrote to a key, in its order.
    fn writes(&self, transaction: u32, key: u32) -> Vec<Value> {
        let operations = self.history.operations(TransactionId(transaction)).iter();
        let of_key = operations.filter_map(|operation| match operation {
            MicroOp::Append(of, value) | MicroOp::Write(of, value) if of.0 == key => Some(*value),
            _ => None,
        });
        of_key.collect()
    }

    /// `appended 2 to x`, `wrote x = 2`.
    fn wrote(&self, transaction: u32, key: u32) -> String {
        let value = self.value(self.writes(transaction, key).last().copied());
        let name = self.key(key);
        if self.is_list[key as usize] {
            format!("appended {value} to {name}")
        } else {
            format!("wrote {name} = {value}")
        }
    }

    fn value(&self, value: Option<Value>) -> String {
        value.map_or_else(|| "value".to_owned(), |value| self.history.value_text(value))
    }

    /// Reads of a key in a transaction: the text of each, and whether a value is in it.
    fn reads(&self, transaction: u32, key: u32, value: Option<Value>) -> impl Iterator<Item = (String, bool)> {
        let operations = self.history.operations(TransactionId(transaction)).iter();
        operations.filter(move |operation| operation.key().0 == key).filter_map(move |operation| match *operation {
            MicroOp::ReadList(_, list) => {
                let list = self.history.list(list);
                Some((list_text(self.history, list), value.is_some_and(|value| list.contains(&value))))
            }
            MicroOp::Read(_, read) => {
                let text = read.map_or_else(|| "null".to_owned(), |value| self.history.value_text(value));
                Some((text, read.is_some() && read == value))
            }
            _ => None,
        })
    }

    fn has_read(&self, transaction: u32, key: u32, value: Value) -> bool {
        self.reads(transaction, key, Some(value)).any(|(_, has)| has)
    }

    /// `x = [1, 2]`: what a transaction read of a key, of several reads the first that has a value, or lacks it.
    fn read(&self, transaction: u32, key: u32, value: Option<Value>, has: bool) -> String {
        let mut reads = self.reads(transaction, key, value);
        let first = reads.next();
        let fits = first.clone().into_iter().chain(reads).find(|(_, it_has)| *it_has == has);
        let text = fits.or(first).map_or_else(|| "nothing".to_owned(), |(text, _)| text);
        format!("{} = {text}", self.key(key))
    }
}
