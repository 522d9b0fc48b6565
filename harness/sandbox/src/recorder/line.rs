//! The client events that the recorder writes to a run's history file, one JSON object per line.

use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_checkers::{Event, EventType, ReportedVersions, export};
use hearsay_engine::Completion;

/// A client's event, which becomes one line of the history.
#[derive(Clone, Debug, PartialEq)]
pub enum Line {
    /// An event of a client of Hearsay's own nodes.
    Event(Event),
    /// An event of a client of any system, with an arbitrary value.
    Record(Box<Record>),
}

impl From<Event> for Line {
    fn from(event: Event) -> Line {
        Line::Event(event)
    }
}

impl From<Record> for Line {
    fn from(record: Record) -> Line {
        Line::Record(Box::new(record))
    }
}

impl Line {
    /// Returns the line of a register event and its version, which only a record can hold.
    pub(crate) fn with_version(event: Event, version: Option<u64>) -> Line {
        let (Some(version), None, Ok(value)) = (version, &event.error, event.value.map(i64::try_from).transpose())
        else {
            return event.into();
        };
        let mut record = Record::new(
            event.kind,
            Process::Client(event.process.0),
            event.f.as_str(),
            value.map_or(Datum::Nil, Datum::Int),
        );
        ReportedVersions::attach(version, &mut record);
        Record { key: Some(Datum::text(&event.key)), node: event.node.map(Into::into), ..record }.into()
    }

    /// Returns the type of the event.
    pub fn kind(&self) -> EventType {
        match self {
            Line::Event(event) => event.kind,
            Line::Record(record) => record.kind,
        }
    }

    /// Returns the event's key. For a transaction, this is the key of its first operation.
    pub fn key(&self) -> &str {
        match self {
            Line::Event(event) => &event.key,
            Line::Record(record) => match &record.key {
                Some(key) => key.as_name(),
                None => first_key(record),
            }
            .unwrap_or_default(),
        }
    }

    /// Returns whether the event acknowledges a change.
    pub(super) fn acknowledges(&self) -> bool {
        let is_read = match self {
            Line::Event(event) => event.f.is_read(),
            Line::Record(record) => record.f.as_ref() == "read" || is_read_only_transaction(record),
        };
        self.kind() == EventType::Ok && !is_read
    }

    /// Returns the parts of a completion that show whether the cluster serves.
    pub(crate) fn summary(&self) -> Completion<'_> {
        let (kind, error) = match self {
            Line::Event(event) => (event.f.as_str(), event.error.as_deref()),
            Line::Record(record) => {
                let kind = if is_read_only_transaction(record) { "read" } else { &record.f };
                (kind, record.error.as_deref().and_then(Datum::as_name))
            }
        };
        Completion { kind, key: self.key(), result: self.kind(), error }
    }

    /// Sets the event's position in the history and its time in nanoseconds.
    pub(super) fn stamp(&mut self, index: u64, time: u64) {
        match self {
            Line::Event(event) => {
                event.index = index;
                event.time = time;
            }
            Line::Record(record) => {
                record.index = index;
                record.time = Some(time);
            }
        }
    }

    /// Appends the event to `lines` as one line of JSON.
    pub(super) fn write(&self, lines: &mut Vec<u8>) {
        match self {
            Line::Event(event) => event.write_json_line(lines),
            Line::Record(record) => export::append_json_line(record, lines),
        }
    }
}

/// Returns the key of a transaction's first operation, which has the form `[function, key, value]`.
fn first_key(record: &Record) -> Option<&str> {
    record.value.as_list()?.first()?.as_list()?.get(1)?.as_name()
}

fn is_read_only_transaction(record: &Record) -> bool {
    let steps = if record.f.as_ref() == "txn" { record.value.as_list() } else { None };
    steps.is_some_and(|steps| steps.iter().filter_map(|step| step.as_list()?.first()?.as_name()).all(|f| f == "r"))
}
