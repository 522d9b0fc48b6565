//! Stores the events of a history in columns, with numbers in place of names, keys and values.
//!
//! An event is identified by its *position*, which starts at 0. It takes about 30 bytes, plus its
//! value if that is a collection or occurs for the first time.

use std::borrow::Cow;
use std::sync::Arc;

use fixedbitset::FixedBitSet;

use super::event::{EventType, OpIndex};
use super::labels::Labels;
use super::recording::clients::{Clients, ProcessNumbers};
use super::recording::datum::{Datum, Text};
use super::recording::intern::ValueInterner;
use super::recording::{Process, Record};
use crate::util::hash::Interner;

/// Marks the absence of a position, a key, a node or remarks.
pub(crate) const NONE: u32 = u32::MAX;
/// The bit that marks the number of a value in [`Columns::borrowed`].
const BORROWED: u32 = 1 << 31;

/// The number of names that are recognized by their addresses.
const SHARED_NAMES_MAX: usize = 8;

/// The fields that most events lack.
#[derive(Clone, Debug)]
struct Remarks {
    error: Option<Box<Datum>>,
    version: Option<u64>,
    details: Option<Box<Datum>>,
}

/// The names of functions or nodes.
#[derive(Clone, Debug, Default)]
struct NameTable {
    numbers: Interner,
    names: Vec<Text>,
}

impl NameTable {
    #[inline]
    fn number(&mut self, name: &str) -> u32 {
        let number = self.numbers.number(name);
        if number as usize == self.names.len() {
            self.names.push(name.into());
        }
        number
    }

    /// Like [`NameTable::number`], but faster if the records of a file share the texts of their few names.
    #[inline]
    fn number_of_shared(&mut self, name: &Text) -> u32 {
        if let Some(number) = self.names.iter().take(SHARED_NAMES_MAX).position(|known| Text::ptr_eq(known, name)) {
            return number as u32;
        }
        let number = self.number(name);
        self.names[number as usize] = name.clone();
        number
    }
}

/// The events of a history. Large values may be borrowed from its source.
#[derive(Clone, Debug, Default)]
pub struct Columns<'r> {
    pub(super) labels: Arc<Labels>,
    pub(super) kinds: Vec<EventType>,
    functions: Vec<u32>,
    keys: Vec<u32>,
    values: Vec<u32>,
    /// These two columns end with the last event that has an entry.
    nodes: Vec<u32>,
    remark_numbers: Vec<u32>,
    /// The events of operations that were removed.
    pub(super) removed: FixedBitSet,
    /// Whether each process of the labels is a client.
    pub(super) is_client: Vec<bool>,
    function_names: NameTable,
    node_names: NameTable,
    data: ValueInterner,
    borrowed: Vec<&'r Datum>,
    remarks: Vec<Remarks>,
}

impl<'r> Columns<'r> {
    pub(crate) fn len(&self) -> u32 {
        self.kinds.len() as u32
    }

    #[inline]
    pub(crate) fn event(&self, position: u32) -> EventView<'_> {
        EventView { columns: self, position }
    }

    pub(super) fn has_versions(&self) -> bool {
        self.remarks.iter().any(|remarks| remarks.version.is_some())
    }

    pub(super) fn distinct_values(&self) -> impl Iterator<Item = &Datum> {
        self.data.values().iter().chain(self.borrowed.iter().copied())
    }

    pub(super) fn has_remarks(&self) -> bool {
        !self.remarks.is_empty()
    }

    /// Returns the names of the functions, indexed by [`EventView::function_number`].
    pub(crate) fn function_names(&self) -> &[Text] {
        &self.function_names.names
    }

    /// Returns a bound on the numbers of keys.
    pub(crate) fn key_numbers(&self) -> usize {
        self.data.values().len()
    }

    /// Replaces the function of an event.
    pub fn set_function(&mut self, position: u32, f: &str) {
        self.functions[position as usize] = self.function_names.number(f);
    }

    /// Replaces the key of an event.
    pub fn set_key(&mut self, position: u32, key: &Datum) {
        self.keys[position as usize] = self.data.number(key);
    }

    pub(crate) fn set_value(&mut self, position: u32, value: &Datum) {
        self.values[position as usize] = self.data.number(value);
    }

    #[inline]
    fn store(&mut self, value: Cow<'r, Datum>) -> u32 {
        // The pair of a compare-and-set repeats, whereas other collections rarely do.
        let is_shared = match &*value {
            Datum::List(items) => matches!(items[..], [] | [Datum::Int(_) | Datum::Nil, Datum::Int(_) | Datum::Nil]),
            Datum::Set(_) | Datum::Map(_) | Datum::Tagged(..) => false,
            _ => true,
        };
        match value {
            _ if is_shared => self.data.number(&value),
            Cow::Owned(value) => self.data.push(value),
            Cow::Borrowed(value) => {
                self.borrowed.push(value);
                BORROWED | (self.borrowed.len() as u32 - 1)
            }
        }
    }
}

/// One event of a history: an operation begins or ends, or a node or the nemesis reports something.
/// The methods return the fields of a [`Record`].
#[derive(Clone, Copy)]
pub struct EventView<'h> {
    columns: &'h Columns<'h>,
    /// The place of the event in its history, starting at 0.
    pub position: u32,
}

impl std::fmt::Debug for EventView<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "event {}", self.index())
    }
}

impl<'h> EventView<'h> {
    /// Returns the index that the source gave the event.
    #[inline]
    pub fn index(self) -> u64 {
        self.columns.labels.index(self.position)
    }

    /// Returns the index as a reference to an operation.
    pub fn op_index(self) -> OpIndex {
        OpIndex(self.index())
    }

    /// Returns the time in nanoseconds, if the event has one.
    #[inline]
    pub fn time(self) -> Option<u64> {
        self.columns.labels.time(self.position)
    }

    /// Returns the line in the file, or 0 if there is no file.
    #[inline]
    pub fn line(self) -> u32 {
        self.columns.labels.line(self.position)
    }

    /// Returns whether the event is an invocation or a completion, and with which outcome.
    #[inline]
    pub fn kind(self) -> EventType {
        self.columns.kinds[self.position as usize]
    }

    /// Returns the process, as the source names it.
    #[inline]
    pub fn process(self) -> &'h Process {
        self.columns.labels.process(self.position)
    }

    #[inline]
    pub(crate) fn is_of_client(self) -> bool {
        self.columns.is_client[self.columns.labels.process_numbers[self.position as usize] as usize]
    }

    /// Returns the name of the function.
    #[inline]
    pub fn f(self) -> &'h str {
        self.f_text()
    }

    #[inline]
    pub(crate) fn f_text(self) -> &'h Text {
        &self.columns.function_names.names[self.function_number()]
    }

    #[inline]
    pub(crate) fn function_number(self) -> usize {
        self.columns.functions[self.position as usize] as usize
    }

    /// Returns the key, if the event has one.
    #[inline]
    pub fn key(self) -> Option<&'h Datum> {
        Some(self.columns.data.datum(self.key_number()?))
    }

    /// Returns a number that equal keys share.
    #[inline]
    pub fn key_number(self) -> Option<u32> {
        Some(self.columns.keys[self.position as usize]).filter(|number| *number != NONE)
    }

    /// Returns the argument of an invocation, or the result of a completion.
    #[inline]
    pub fn value(self) -> &'h Datum {
        let number = self.columns.values[self.position as usize];
        if number & BORROWED == 0 {
            self.columns.data.datum(number)
        } else {
            self.columns.borrowed[(number ^ BORROWED) as usize]
        }
    }

    /// Returns the node that served the operation, if the event names one.
    pub fn node(self) -> Option<&'h Text> {
        self.columns.node_names.names.get(*self.columns.nodes.get(self.position as usize)? as usize)
    }

    /// Returns the error, if the event has one.
    pub fn error(self) -> Option<&'h Datum> {
        self.remarks()?.error.as_deref()
    }

    /// Returns the version that the system reported, if there is one.
    pub fn version(self) -> Option<u64> {
        self.remarks()?.version
    }

    /// Returns the further fields of the event, if it has any.
    pub fn details(self) -> Option<&'h Datum> {
        self.remarks()?.details.as_deref()
    }

    #[inline]
    fn remarks(self) -> Option<&'h Remarks> {
        self.columns.remarks.get(*self.columns.remark_numbers.get(self.position as usize)? as usize)
    }
}

/// The fields of a new event, except for its value and its remarks.
pub(crate) struct NewEvent<'e> {
    pub(crate) index: u64,
    pub(crate) time: Option<u64>,
    pub(crate) line: u32,
    pub(crate) kind: EventType,
    pub(crate) process: &'e Process,
    pub(crate) f: &'e Text,
    pub(crate) key: Option<&'e Datum>,
    pub(crate) node: Option<&'e str>,
}

impl<'e> NewEvent<'e> {
    #[inline]
    fn of(record: &'e Record) -> NewEvent<'e> {
        let Record { index, time, line, kind, .. } = *record;
        let key = record.key.as_ref();
        NewEvent { index, time, line, kind, process: &record.process, f: &record.f, key, node: record.node.as_deref() }
    }
}

/// Collects events in the order of their positions.
#[derive(Default)]
pub(crate) struct ColumnsBuilder<'r> {
    columns: Columns<'r>,
    labels: Labels,
    process_numbers: ProcessNumbers,
    unnamed_number: Option<u32>,
    remark_bytes: usize,
}

impl<'r> ColumnsBuilder<'r> {
    /// Creates a builder for about this many events. The estimate affects only speed and memory.
    pub(crate) fn expecting(events: usize) -> ColumnsBuilder<'r> {
        let mut builder = ColumnsBuilder::default();
        let columns = &mut builder.columns;
        columns.data = ValueInterner::expecting(events);
        columns.kinds.reserve(events);
        for column in [&mut columns.functions, &mut columns.keys, &mut columns.values] {
            column.reserve(events);
        }
        builder.labels.reserve(events);
        builder
    }

    /// Adds an event, and returns its position.
    #[inline]
    pub(crate) fn push(&mut self, event: &NewEvent<'_>, value: Cow<'r, Datum>) -> u32 {
        let position = self.columns.len();
        assert!(position < BORROWED, "a history of 2^31 events or more is not supported");
        let process_number = self.process_number(event.process);
        self.labels.push(event.index, event.time, event.line, process_number);

        let columns = &mut self.columns;
        columns.kinds.push(event.kind);
        columns.functions.push(columns.function_names.number_of_shared(event.f));
        columns.keys.push(event.key.map_or(NONE, |key| columns.data.number(key)));
        let value = columns.store(value);
        columns.values.push(value);
        if let Some(node) = event.node {
            columns.nodes.resize(position as usize, NONE);
            columns.nodes.push(columns.node_names.number(node));
        }
        position
    }

    /// Adds a record whose value stays where it is.
    pub(crate) fn push_borrowed(&mut self, record: &'r Record) -> u32 {
        let position = self.push(&NewEvent::of(record), Cow::Borrowed(&record.value));
        self.add_remarks(record);
        position
    }

    /// Adds a record, and takes its value.
    #[inline]
    pub(crate) fn push_owned(&mut self, record: &mut Record) -> u32 {
        let value = std::mem::replace(&mut record.value, Datum::Nil);
        let position = self.push(&NewEvent::of(record), Cow::Owned(value));
        self.add_remarks(record);
        position
    }

    /// Gives the last event the remarks of a record.
    #[inline]
    fn add_remarks(&mut self, record: &Record) {
        if record.error.is_none() && record.version.is_none() && record.details.is_none() {
            return;
        }
        let columns = &mut self.columns;
        columns.remark_numbers.resize(columns.kinds.len() - 1, NONE);
        columns.remark_numbers.push(columns.remarks.len() as u32);
        let details = record.details.clone();
        columns.remarks.push(Remarks { error: record.error.clone(), version: record.version, details });
        self.remark_bytes += size_of::<Remarks>() + record.remark_bytes();
    }

    #[inline]
    fn process_number(&mut self, process: &Process) -> u32 {
        let numbers = &mut self.process_numbers;
        let number = match numbers.of(process) {
            Some(number) => number,
            None => *self.unnamed_number.get_or_insert_with(|| numbers.unused()),
        };
        if number as usize == self.labels.processes.len() {
            self.labels.processes.push(process.clone());
        }
        number
    }

    /// Returns the number of an earlier event's function. See [`EventView::function_number`].
    #[inline]
    pub(super) fn function_number(&self, position: u32) -> u32 {
        self.columns.functions[position as usize]
    }

    /// The memory in use.
    pub(crate) fn bytes(&self) -> usize {
        let columns = &self.columns;
        let numbers = 3 * columns.kinds.len() + columns.nodes.len() + columns.remark_numbers.len();
        columns.kinds.len() + 4 * numbers + columns.data.bytes() + self.labels.bytes() + self.remark_bytes
    }

    pub(crate) fn finish(self) -> Columns<'r> {
        let ColumnsBuilder { mut columns, mut labels, .. } = self;
        labels.remove_epoch();
        columns.labels = Arc::new(labels);

        let processes = &columns.labels.processes;
        let events = (0..columns.len()).map(|position| columns.event(position));
        let clients = Clients::among(processes, events.map(|event| (event.process(), event.f(), event.kind())));
        columns.is_client = processes.iter().map(|process| clients.has(process)).collect();
        columns
    }
}
