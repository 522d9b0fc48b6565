//! A history from any system: one [`Record`] per event, with arbitrary values ([`Datum`]).
//!
//! `hearsay_import` reads a file into a [`Recording`], and pairs its records into
//! [`RecordedOperation`]s to interpret them. The models check the [`History`](super::History) that
//! is built from the result. The types follow `jepsen.history`.
//!
//! The order of the records is the real-time order, because the timestamps of an imported file may
//! be missing or coarse. Positions start at 0. Values such as `[:append 5 1]` are interpreted by
//! the models, not by this module.

pub mod alternatives;
mod anonymous;
pub mod clients;
pub mod conditions;
pub mod datum;
pub mod format;
pub mod intern;
pub mod interpretation;
pub mod keyed;
mod known_outcomes;
pub mod names;
pub mod pairing;
mod size;
mod versioned;

use super::event::{EventType, OpIndex};
use clients::{Clients, LazyClients};
use format::Format;
use keyed::KeyedDetector;

pub use conditions::Refusal;
pub use datum::{Datum, Text};
pub use interpretation::Reading;
pub use known_outcomes::{Known, KnownError};
pub use names::Names;
pub use pairing::{Operations, PairingError, RecordedOperation};

/// The process that produced a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Process {
    /// A client: one sequential process.
    Client(u64),
    /// A named process, such as `client-a`. It is a client if it invokes or completes operations.
    /// Records of other named processes, such as `nemesis`, are not operations of the history.
    Named(Text),
    /// The record has no process, so its operation is ordered only by time.
    Unnamed,
}

impl Process {
    /// Whether the process is a client regardless of context. Named processes return false; use
    /// [`Recording::client_records`] to classify them.
    pub fn is_client(&self) -> bool {
        !matches!(self, Process::Named(_))
    }
}

impl std::fmt::Display for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Process::Client(number) => write!(f, "process {number}"),
            // A number that does not fit in `Process::Client`.
            Process::Named(name) if name.parse::<i64>().is_ok() => write!(f, "process {name}"),
            Process::Named(name) => f.write_str(name),
            Process::Unnamed => f.write_str("a client"),
        }
    }
}

/// One event: an operation begins or ends.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The index in the file (`:index`), or the record's position if the file has none.
    pub index: u64,
    /// The time in nanoseconds since an arbitrary origin, if the file has one.
    pub time: Option<u64>,
    /// The line on which the record begins, starting at 1, or 0 if there is no file.
    pub line: u32,
    /// Whether the record starts the operation, or how it completes it.
    pub kind: EventType,
    /// The process that produced the record.
    pub process: Process,
    /// The function, such as `read`, `cas` or `txn`, without a keyword's colon.
    pub f: Text,
    /// The key, if the format stores it separately from the value.
    pub key: Option<Datum>,
    /// The value: an argument or a result.
    pub value: Datum,
    /// The node that received the request, such as `n3`.
    pub node: Option<Text>,
    /// The error, if there was one.
    pub error: Option<Box<Datum>>,
    /// The increasing revision or commit number that the system assigned to the value.
    pub version: Option<u64>,
    /// A map of other fields that models use, such as a log consumer's `:rebalance-log` and
    /// `:seek-to-beginning?`.
    pub details: Option<Box<Datum>>,
}

impl Record {
    /// Creates a record with default values for the remaining fields.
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

    /// Moves the record out, and leaves one without a key, a value or remarks.
    pub fn take(&mut self) -> Record {
        Record {
            process: self.process.clone(),
            f: self.f.clone(),
            key: self.key.take(),
            value: std::mem::replace(&mut self.value, Datum::Nil),
            node: self.node.take(),
            error: self.error.take(),
            details: self.details.take(),
            ..*self
        }
    }

    /// Splits a `[key value]` pair into the two fields. Returns whether the value had a key.
    #[inline]
    pub fn split_key(&mut self) -> bool {
        if let Datum::List(items) = &mut self.value
            && let [key, value] = &mut items[..]
        {
            self.key = Some(std::mem::replace(key, Datum::Nil));
            self.value = std::mem::replace(value, Datum::Nil);
            return true;
        }
        match keyed::split_pair(&self.f, std::mem::replace(&mut self.value, Datum::Nil)) {
            Ok((key, value)) => {
                self.key = Some(key);
                self.value = value;
                true
            }
            Err(value) => {
                self.value = value;
                false
            }
        }
    }

    /// Adds or replaces an entry of the details.
    pub fn set_detail(&mut self, name: Datum, value: Datum) {
        self.retain_details(|other| *other != name);
        if let Datum::Map(entries) =
            &mut **self.details.get_or_insert_with(|| Box::new(Datum::Map(Vec::with_capacity(1))))
        {
            entries.insert(entries.partition_point(|(other, _)| *other < name), (name, value));
        }
    }

    /// Removes the details whose names `keeps` rejects.
    pub fn retain_details(&mut self, keeps: impl Fn(&Datum) -> bool) {
        let Some(Datum::Map(entries)) = self.details.as_deref_mut() else { return };
        entries.retain(|(name, _)| keeps(name));
        if entries.is_empty() {
            self.details = None;
        }
    }

    /// Returns the index by which models refer to the operation.
    pub fn op_index(&self) -> OpIndex {
        OpIndex(self.index)
    }
}

/// The contents of a history file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Recording {
    /// The records, in the order of the recording.
    pub records: Vec<Record>,
    /// Remarks to show with the verdicts: what was truncated, skipped or assumed.
    pub notes: Vec<String>,
    /// The source format, or `None` if the recording was built in memory.
    pub format: Option<Format>,
    /// Whether the format records only the order within each session. If so, all operations of
    /// different processes are treated as concurrent.
    pub no_real_time: bool,
    /// The settings with which the records are interpreted.
    pub reading: Reading,
}

impl Recording {
    /// Returns the client operations in invocation order.
    ///
    /// # Errors
    /// Returns an error if a process has two operations in flight, or if a completion has a
    /// different function than its invocation.
    pub fn operations(&self) -> Result<Operations<'_>, PairingError> {
        pairing::pair(self)
    }

    /// Returns the records of client processes.
    pub fn client_records(&self) -> impl Iterator<Item = &Record> {
        let clients = LazyClients::new(&self.records);
        self.records.iter().filter(move |record| clients.has(&record.process))
    }

    /// Returns the distinct function names of client operations, up to 64 of them.
    pub fn function_names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = Vec::new();
        for record in self.client_records() {
            // Imported records share their names, so comparing addresses usually avoids comparing text.
            let is_known = names.iter().any(|name| std::ptr::eq(*name, &*record.f)) || names.contains(&&*record.f);
            if !is_known && names.len() < 64 {
                names.push(&record.f);
            }
        }
        names
    }

    /// Whether every operation has a process, which session guarantees require.
    pub fn has_sessions(&self) -> bool {
        self.records.iter().all(|record| record.process != Process::Unnamed || record.kind == EventType::Info)
    }

    /// Whether every client record has a time.
    pub fn has_times(&self) -> bool {
        self.client_records().all(|record| record.time.is_some())
    }

    /// Whether client values are `[key value]` pairs, as in Jepsen's independent tests. This
    /// examines all arguments and results, because compare-and-set also uses pairs.
    pub fn looks_keyed(&self) -> bool {
        let mut detector = KeyedDetector::default();
        // Most histories that are not keyed stop this scan within a few records.
        self.client_records().all(|record| detector.see(record)) && detector.are_keyed()
    }

    /// Splits each `[key value]` pair, moves the key to [`Record::key`] and adds a note. A
    /// completion whose value is not a pair keeps its value, and its operation uses the key of the
    /// invocation.
    pub fn split_keys(&mut self) {
        let mut split = 0_u64;
        let mut others = 0_u64;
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

/// Returns the notes about `split` pairs that were split and `others` completions that were not
/// pairs.
pub fn split_notes(split: u64, others: u64) -> Vec<String> {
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
