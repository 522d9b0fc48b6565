//! Explains a cycle of dependencies between transactions in sentences: the transactions, the reason
//! for each edge, and the contradiction.
//!
//! A `Step` is one edge of the cycle. An edge between two transactions is *ww* if the second wrote
//! a later version of a key, *wr* if the second read a write of the first, and *rw* if the first
//! read a version that the second overwrote.
//!
//! An *inferred order* says that one writer of a key precedes another. It is inferred when a reader
//! could see the `earlier` writer but read from the `later` one. Its *visibility path* is the chain
//! of edges that shows why the reader could see the earlier writer.

use std::collections::BTreeMap;

use crate::transactions::finding::edge_sentence;
use crate::transactions::graph::cycles::Step;
use crate::transactions::graph::{INFERRED, RW, SESSION, TIME, WR, WW};
use crate::transactions::inference::axioms::Inferred;
use crate::transactions::inference::findings::{key_text, transaction_name, transaction_text};
use crate::transactions::inference::lists::Lists;
use hearsay_history::transactions::notation::list_text;
use hearsay_history::transactions::{Key, MicroOp, TransactionHistory, TransactionId, Value};
use hearsay_history::util::text::capitalized;

/// The data that is needed to explain edges.
pub(crate) struct Reasons<'a> {
    pub(crate) history: &'a TransactionHistory,
    /// The known order of the writers of each key.
    pub(crate) lists: &'a Lists,
    /// Whether each key holds a list.
    pub(crate) is_list: &'a [bool],
    /// The inferred orders. The `origin` of an inferred edge is an index into this list.
    pub(crate) inferred: &'a [Inferred],
    /// The visibility path of each inferred order, keyed by its earlier writer and its reader.
    pub(crate) paths: BTreeMap<(u32, u32), Vec<Step>>,
}

/// The maximum length of a visibility path that is explained.
const PATH_MAX: usize = 5;

/// The number of edges that are explained at each end of a long cycle. The others are only counted.
const STEPS_SHOWN: usize = 6;

impl Reasons<'_> {
    /// Returns the sentences that explain a cycle.
    pub(crate) fn cycle(&self, cycle: &[Step]) -> Vec<String> {
        let is_printed =
            |at: usize| cycle.len() <= 2 * STEPS_SHOWN || at < STEPS_SHOWN || at + STEPS_SHOWN >= cycle.len();
        let shown = || cycle.iter().enumerate().filter(|(at, _)| is_printed(*at)).map(|(_, step)| step);
        let mut mentioned: Vec<u32> = shown().map(|step| step.from).collect();
        let mut visibility_paths: Vec<&[Step]> = Vec::new();
        for step in shown().filter(|step| step.kind & INFERRED != 0) {
            let inference = self.inferred[step.origin as usize];
            let path = self.paths.get(&(inference.earlier, inference.reader)).map_or(&[][..], Vec::as_slice);
            if (1..=PATH_MAX).contains(&path.len()) && !visibility_paths.contains(&path) {
                visibility_paths.push(path);
                mentioned.extend(path.iter().flat_map(|step| [step.from, step.to]));
            }
            mentioned.extend([inference.earlier, inference.reader]);
        }

        let mut sentences = self.contents(&mentioned);
        for step in visibility_paths.into_iter().flatten() {
            sentences.push(self.follows(*step));
        }

        for (at, step) in cycle.iter().enumerate().filter(|(at, _)| is_printed(*at)) {
            let from = self.name(step.from);
            let to = self.name(step.to);
            let why = self.why(*step);
            if at > 0 && !is_printed(at - 1) {
                let between = cycle.len() - 2 * STEPS_SHOWN;
                sentences.push(format!("The chain continues through {between} more transactions to {from}."));
            }
            sentences.push(edge_sentence(&from, &to, &why, at + 1 == cycle.len()));
        }
        sentences
    }

    /// Explains a read of the initial state by a transaction to which a write was visible.
    pub(crate) fn read_before(&self, inference: Inferred) -> Vec<String> {
        let path = self.paths.get(&(inference.earlier, inference.reader)).map_or(&[][..], Vec::as_slice);
        let path = if path.len() <= PATH_MAX { path } else { &[] };
        let mut mentioned = vec![inference.earlier, inference.reader];
        mentioned.extend(path.iter().map(|step| step.to));
        let mut sentences = self.contents(&mentioned);
        sentences.extend(path.iter().map(|step| self.follows(*step)));
        let reader = self.name(inference.reader);
        let earlier = self.name(inference.earlier);
        let missed = self.writes(inference.earlier, inference.key).first().copied();
        let wrote = if self.is_list[inference.key as usize] { "appended to" } else { "written" };
        let last = format!(
            "but {reader} read {}, as if {earlier} had not {wrote} it.",
            self.read(inference.reader, inference.key, missed, false)
        );
        sentences.push(capitalized(&last));
        sentences
    }

    /// Describes each distinct transaction.
    fn contents(&self, transactions: &[u32]) -> Vec<String> {
        let mut mentioned: Vec<u32> = Vec::new();
        for transaction in transactions {
            if !mentioned.contains(transaction) {
                mentioned.push(*transaction);
            }
        }
        mentioned.into_iter().map(|transaction| transaction_text(self.history, TransactionId(transaction))).collect()
    }

    /// Returns the sentence for one edge of a visibility path.
    fn follows(&self, step: Step) -> String {
        let from = self.name(step.from);
        let to = self.name(step.to);
        capitalized(&format!("{to} follows {from}, because {}.", self.why(step)))
    }

    fn name(&self, transaction: u32) -> String {
        transaction_name(self.history, TransactionId(transaction))
    }

    fn key(&self, key: u32) -> String {
        key_text(self.history, Key(key))
    }

    /// Returns the reason for an edge, as a clause.
    pub(crate) fn why(&self, step: Step) -> String {
        let from = self.name(step.from);
        let to = self.name(step.to);
        if step.kind & INFERRED != 0 {
            return self.why_inferred(step);
        }

        let is_list = self.is_list.get(step.origin as usize).copied().unwrap_or_default();
        match step.base() {
            SESSION => {
                let process = self.history.process(self.history.transaction(TransactionId(step.from)));
                format!("{process} finished {from} before it started {to}")
            }
            TIME => format!("{from} completed before {to} started"),
            WR => {
                // If the transaction wrote the key several times, cite the last write that was
                // read.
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
                // This is a ww edge. Cite the commit numbers, unless a read shows the order.
                let key = self.key(step.origin);
                let first = self.value(self.writes(step.from, step.origin).last().copied());
                let second = self.value(self.writes(step.to, step.origin).first().copied());
                let is_shown = is_list && !self.lists.unseen[step.origin as usize].contains(&step.from);
                if let Some(earlier) = self.version(step.from)
                    && let Some(later) = self.version(step.to)
                    && !is_shown
                {
                    let first = self.wrote(step.from, step.origin);
                    let second = self.wrote(step.to, step.origin);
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

    /// Returns the commit number of a transaction, if the history has one.
    fn version(&self, transaction: u32) -> Option<u64> {
        self.history.version(TransactionId(transaction))
    }

    /// Returns the reason for an edge that comes from an inferred order, as a clause.
    fn why_inferred(&self, step: Step) -> String {
        let inference = self.inferred[step.origin as usize];
        let earlier = self.name(inference.earlier);
        let later = self.name(inference.later);
        let reader = self.name(inference.reader);
        let first = self.wrote(inference.earlier, inference.key);
        let second = self.wrote(inference.later, inference.key);
        let later_value = self.writes(inference.later, inference.key).last().copied();
        let order = if inference.reader == inference.later {
            format!("{later} {second} and follows {earlier}, which {first}")
        } else {
            let read = self.read(inference.reader, inference.key, later_value, true);
            format!("{reader} follows {earlier}, which {first}, but read {read} from {later}")
        };
        if step.base() == WW {
            return order;
        }
        let from = self.name(step.from);
        let read = self.read(step.from, inference.key, later_value, false);
        let value = self.value(later_value);
        if inference.reader == inference.later {
            format!("{from} read {read}, and {later}, which follows {earlier}, overwrote it with {value}")
        } else {
            format!("{from} read {read} from {earlier}, and {later} wrote {value} later: {order}")
        }
    }

    /// Returns the values that a transaction wrote to a key, in order.
    fn writes(&self, transaction: u32, key: u32) -> Vec<Value> {
        let operations = self.history.operations(TransactionId(transaction)).iter();
        let values = operations.filter_map(|operation| match operation {
            MicroOp::Append(written_key, value) | MicroOp::Write(written_key, value) if written_key.0 == key => {
                Some(*value)
            }
            _ => None,
        });
        values.collect()
    }

    /// Describes a transaction's last write to a key, such as `appended 2 to x` or `wrote x = 2`.
    fn wrote(&self, transaction: u32, key: u32) -> String {
        let value = self.value(self.writes(transaction, key).last().copied());
        let name = self.key(key);
        if self.is_list[key as usize] {
            format!("appended {value} to {name}")
        } else {
            format!("wrote {name} = {value}")
        }
    }

    /// Formats a value, or returns the word `value` if it is unknown.
    fn value(&self, value: Option<Value>) -> String {
        value.map_or_else(|| "value".to_owned(), |value| self.history.value_text(value))
    }

    /// Returns the text of each read of a key in a transaction, and whether the read contains
    /// `value`.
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

    /// Returns true if some read of the key in this transaction returned or contained the value.
    fn has_read(&self, transaction: u32, key: u32, value: Value) -> bool {
        self.reads(transaction, key, Some(value)).any(|(_, has)| has)
    }

    /// Describes a read, such as `x = [1, 2]`. Prefers the first read that contains `value` if
    /// `has` is true, or that lacks it otherwise.
    fn read(&self, transaction: u32, key: u32, value: Option<Value>, has: bool) -> String {
        let mut reads = self.reads(transaction, key, value);
        let first = reads.next();
        let fits = first.clone().into_iter().chain(reads).find(|(_, contains_value)| *contains_value == has);
        let text = fits.or(first).map_or_else(|| "nothing".to_owned(), |(text, _)| text);
        format!("{} = {text}", self.key(key))
    }
}
