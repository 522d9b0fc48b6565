//! Changes to a recording that are planned from its operations and then applied to its records.

use std::collections::BTreeMap;

use super::choices::{Choices, Source};
use hearsay_history::event::EventType;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::recording::{Record, Recording};

/// The context in which a step plans its changes.
pub(super) struct Edits<'r> {
    pub(super) recording: &'r Recording,
    pub(super) source: &'r Source,
    pub(super) choices: &'r mut Choices,
    pub(super) changes: Changes,
}

/// The planned changes to one recording.
#[derive(Default)]
pub(super) struct Changes {
    /// New records by the position of the record that they replace.
    replaced: BTreeMap<usize, Record>,
    /// New records by the position of the record that they precede.
    pub(super) inserted: BTreeMap<usize, Vec<Record>>,
    /// New records that precede all others.
    pub(super) prepended: Vec<Record>,
    /// The records with other processes, which replace all records.
    pub(super) regrouped: Option<Vec<Record>>,
    /// Whether the order of some of those records had to be chosen arbitrarily.
    pub(super) is_tied: bool,
    /// The new name of each function.
    pub(super) renamed: BTreeMap<Text, Text>,
    /// The notes that are added if anything changes.
    notes: Vec<String>,
    /// The reason why a violation would not be certain.
    pub(super) caveat: Option<String>,
    /// Whether the caveat also applies to a pass.
    pub(super) is_undecided: bool,
    /// The reason to withhold a pass, but not a violation.
    pub(super) unchecked: Option<String>,
    /// Whether a key without an initial write is known to start without a value.
    pub(super) starts_empty: bool,
    /// Whether the result of an increment is known to be the new total.
    pub(super) has_new_totals: bool,
}

/// Plans changes from the operations of a recording, which are in invocation order.
pub(super) type Step = for<'r> fn(&[RecordedOperation<'r>], &mut Edits<'r>);

impl Edits<'_> {
    /// Returns the position of a record that is borrowed from the recording.
    pub(super) fn position(&self, record: &Record) -> usize {
        (std::ptr::from_ref(record).addr() - self.recording.records.as_ptr().addr()) / size_of::<Record>()
    }

    pub(super) fn record(&mut self, record: &Record) -> &mut Record {
        self.changes.replaced.entry(self.position(record)).or_insert_with(|| record.clone())
    }

    /// Returns a copy of a record with the changes that are planned so far.
    pub(super) fn edited(&self, record: &Record) -> Record {
        self.changes.replaced.get(&self.position(record)).unwrap_or(record).clone()
    }

    /// Gives both records of an operation another function and value.
    pub(super) fn replace(&mut self, operation: &RecordedOperation<'_>, f: &str, value: &Datum) {
        for record in operation.completion.into_iter().chain([operation.invocation]) {
            let record = self.record(record);
            record.f = f.into();
            record.value = value.clone();
            record.error = None;
            record.version = None;
            Condition::detach(record);
        }
    }

    pub(super) fn rename(&mut self, operation: &RecordedOperation<'_>, f: &str) {
        for record in operation.completion.into_iter().chain([operation.invocation]) {
            self.record(record).f = f.into();
        }
    }

    pub(super) fn note(&mut self, note: &str) {
        if self.changes.notes.iter().all(|known| known != note) {
            self.changes.notes.push(note.to_owned());
        }
    }

    pub(super) fn set_outcome(&mut self, operation: &RecordedOperation<'_>, kind: EventType) {
        if let Some(completion) = operation.completion {
            self.record(completion).kind = kind;
        }
    }
}

/// Runs a step. If the records cannot be paired, nothing changes, and the models report the error.
pub(super) fn plan(recording: &Recording, step: Step, source: &Source, choices: &mut Choices) -> Changes {
    let mut edits = Edits { recording, source, choices, changes: Changes::default() };
    step(&recording.operations().unwrap_or_default().all, &mut edits);
    edits.changes
}

impl Changes {
    pub(super) fn apply(self, recording: &mut Recording) {
        let Changes {
            replaced,
            mut inserted,
            prepended,
            regrouped,
            is_tied,
            renamed,
            notes,
            caveat,
            is_undecided,
            unchecked,
            starts_empty,
            has_new_totals,
        } = self;
        if replaced.len() + inserted.len() + renamed.len() > 0 {
            recording.notes.extend(notes);
        }
        recording.reading.caveat = recording.reading.caveat.take().or(caveat);
        recording.reading.is_undecided |= is_undecided;
        recording.reading.unchecked = recording.reading.unchecked.take().or(unchecked);
        recording.reading.starts_empty |= starts_empty;
        recording.reading.has_new_totals |= has_new_totals;

        for (position, record) in replaced {
            recording.records[position] = record;
        }
        if let Some(records) = regrouped {
            recording.records = records;
            recording.reading.tied |= is_tied;
            recording.reading.has_other_sessions = true;
        }
        if !renamed.is_empty() || !prepended.is_empty() {
            for record in &mut recording.records {
                record.f = renamed.get(&record.f).unwrap_or(&record.f).clone();
                record.index = record.index.saturating_add(prepended.len() as u64);
            }
            recording
                .records
                .splice(0..0, prepended.into_iter().zip(0..).map(|(record, index)| Record { index, ..record }));
        }
        if !inserted.is_empty() {
            let old = std::mem::take(&mut recording.records).into_iter().enumerate();
            let new =
                old.flat_map(|(position, record)| inserted.remove(&position).into_iter().flatten().chain([record]));
            recording.records = new.zip(0..).map(|(record, index)| Record { index, ..record }).collect();
        }
    }
}

/// Groups operations by their key, in invocation order.
pub(super) fn by_key<'r>(operations: &[RecordedOperation<'r>]) -> impl Iterator<Item = Vec<RecordedOperation<'r>>> {
    let mut keys: BTreeMap<Option<&Datum>, Vec<RecordedOperation<'r>>> = BTreeMap::new();
    for operation in operations {
        keys.entry(operation.key()).or_default().push(*operation);
    }
    keys.into_values()
}
