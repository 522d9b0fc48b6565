//! A recording of any system, as it was written down: one [`Record`] per event, its values kept as data ([`Datum`]).
//!
//! The way of a foreign history: a file -> [`crate::formats::import`] -> [`Recording`] -> [`RecordedOperation`](crate::history::recording::pairing::RecordedOperation)s (an invocation and
//! its completion) -> what a family of models needs (registers, transactions, sets, queues, ...). The shapes follow
//! Jepsen's histories (`jepsen.history`).
//!
//! Invariants: records stand in the order of the recording, and that order is the real-time order (clocks of a foreign
//! file may be missing or coarse); positions count from 0. Values mean nothing here: what `[:append 5 1]` or
//! `[3 4]` says is for the models.

mod anonymous;
pub(crate) mod clients;
pub(crate) mod datum;
pub(crate) mod format;
pub(crate) mod interpretation;
pub(crate) mod keyed;
mod known_outcomes;
pub(crate) mod names;
pub(crate) mod pairing;
mod time_bounds;
mod versioned;

use super::event::{EventType, OpIndex};
use clients::{Clients, LazyClients};
use format::Format;
use keyed::KeyedDetector;

pub use datum::{Datum, Text};
pub use interpretation::Reading;
pub use known_outcomes::{Known, KnownError};
pub use names::Names;
pub use pairing::{Operations, PairingError, RecordedOperation};

/// Who did it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Process {
    /// A client: one sequential process.
    Client(u64),
    /// A process with a name: a client, such as `client-a`, if it begins and ends operations. The records of others, such as
    /// `nemesis`, are no operations of the history.
    Named(Text),
    /// The record says nothing of its process: nothing is known of the order of its operations but time.
    Unnamed,
}

impl Process {
    /// Whether its records are operations on the system, by the process alone: of one with a name only the recording knows
    /// ([`Recording::client_records`]).
    pub fn is_client(&self) -> bool {
        !matches!(self, Process::Named(_))
    }
}

impl std::fmt::Display for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Process::Client(number) => write!(f, "process {number}"),
            // A number that no client of ours could have.
            Process::Named(name) if name.parse::<i64>().is_ok() => write!(f, "process {name}"),
            Process::Named(name) => f.write_str(name),
            Process::Unnamed => f.write_str("a client"),
        }
    }
}

/// One event: an operation begins or ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// What the file calls it (`:index`); its position where the file has none.
    pub index: u64,
    /// Nanoseconds since some start; `None`: the file does not say.
    pub time: Option<u64>,
    /// Line of the file on which it begins, from 1; 0 where there is no file.
    pub line: u32,
    /// What happened.
    pub kind: EventType,
    /// Who did it.
    pub process: Process,
    /// What is done, such as `read`, `cas` or `txn`; without the colon of a keyword.
    pub f: Text,
    /// The key, where the format has one apart from the value.
    pub key: Option<Datum>,
    /// The value: an argument or a result.
    pub value: Datum,
    /// The node that was asked, such as `n3`.
    pub node: Option<Text>,
    /// What went wrong.
    pub error: Option<Box<Datum>>,
    /// The version that the system gave to what was written or read: a revision or commit number, which grows.
    pub version: Option<u64>,
    /// Other fields that a model looks at, as a map: `:rebalance-log` and `:seek-to-beginning?` of a log's consumers.
    pub details: Option<Box<Datum>>,
}

impl Record {
    /// A record that says no more than this; the rest can be set.
    pub fn new(kind: EventType, process: Process, f: &str, value: Datum) -> Record {
        Record {
            index: 0,
            time: None,
            line: 0,
            kind,
            process,
            f: f.into(),
            key: None,
            value,
            node: None,
            error: None,
            version: None,
            details: None,
        }
    }

    /// Takes a value `[key value]` apart, if it is one.
    pub(crate) fn split_key(&mut self) -> bool {
        match keyed::take_apart(std::mem::replace(&mut self.value, Datum::Nil)) {
            Ok((key, value)) => {
                (self.key, self.value) = (Some(key), value);
                true
            }
            Err(value) => {
                self.value = value;
                false
            }
        }
    }

    /// Its index, as models name operations.
    pub fn op_index(&self) -> OpIndex {
        OpIndex(self.index)
    }
}

/// All that a file said.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recording {
    /// The records, in the order of the recording.
    pub records: Vec<Record>,
    /// What a reader of the verdicts should know about the file, in sentences: what was cut off, left out, assumed.
    pub notes: Vec<String>,
    /// The format that it came in; `None`: it was made in memory.
    pub format: Option<Format>,
    /// The order of the records says nothing about time: the format only has the order of each session. All operations of
    /// different processes count as concurrent then.
    pub no_real_time: bool,
    /// How the records are to be taken, beyond what they say.
    pub reading: Reading,
}

impl Recording {
    /// The client operations, in the order of their beginnings.
    ///
    /// # Errors
    /// A record that does not fit the ones before: two operations of one process under way at once, or a completion of
    /// another function than its invocation.
    pub fn operations(&self) -> Result<Operations<'_>, PairingError> {
        pairing::pair(self)
    }

    /// Records of clients.
    pub fn client_records(&self) -> impl Iterator<Item = &Record> {
        let clients = LazyClients::new(&self.records);
        self.records.iter().filter(move |record| clients.has(&record.process))
    }

    /// The same without the records that `is_kept` refuses.
    pub(crate) fn only(&self, is_kept: impl Fn(&Record) -> bool) -> Recording {
        let (mut records, mut reading) = (Vec::new(), self.reading.clone());
        reading.known.clear();
        for (record, position) in self.records.iter().zip(0_u32..).filter(|(record, _)| is_kept(record)) {
            if let Some(known) = self.reading.known.get(&position) {
                reading.known.insert(records.len() as u32, *known);
            }
            records.push(record.clone());
        }
        Recording { records, reading, notes: self.notes.clone(), ..*self }
    }

    /// Whether every operation says which process did it; without that there are no sessions to judge.
    pub fn has_sessions(&self) -> bool {
        self.records.iter().all(|record| record.process != Process::Unnamed || record.kind == EventType::Info)
    }

    /// Whether every client record has a time.
    pub fn has_times(&self) -> bool {
        self.client_records().all(|record| record.time.is_some())
    }

    /// Whether client values are pairs `[key value]`, as Jepsen's independent tests write them: by all that is asked for and
    /// returned. Pairs alone are no proof: compare-and-set has pairs too.
    pub fn looks_keyed(&self) -> bool {
        let mut pairs = KeyedDetector::default();
        // Most histories that are not keyed say so in their first records.
        self.client_records().all(|record| pairs.see(record)) && pairs.are_keyed()
    }

    /// Takes each `[key value]` apart: the key goes to [`Record::key`]. A completion whose value is no pair (an error, or
    /// nothing) keeps its value; its operation has the key of its invocation. A note says what was done.
    pub fn split_keys(&mut self) {
        let (mut split, mut others) = (0_u64, 0_u64);
        let clients = Clients::of(&self.records);
        for record in self.records.iter_mut().filter(|record| clients.has(&record.process) && record.key.is_none()) {
            match record.split_key() {
                true => split += 1,
                false => others += u64::from(record.kind == EventType::Ok),
            }
        }
        self.notes.extend(split_notes(split, others));
    }
}

/// What to say of pairs of a key and a value that were taken apart, and of completions that were none.
pub(crate) fn split_notes(split: u64, others: u64) -> Vec<String> {
    let mut notes = Vec::new();
    if split > 0 {
        notes.push(
            "The values are [key value] pairs, so each key is checked separately. `--keyed no` turns this off."
                .to_owned(),
        );
    }
    if split > 0 && others > 0 {
        let completions = if others == 1 { "1 completion is".to_owned() } else { format!("{others} completions are") };
        notes.push(format!(
            "{completions} not a pair, so the key comes from the invocation. If that is wrong, use `--keyed no`."
        ));
    }
    notes
}
