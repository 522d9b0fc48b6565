//! Changes to a recording that are planned from its operations and then applied to its records.

use std::collections::BTreeMap;

use crate::history::event::EventType;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::{Record, Recording};

/// The planned changes to one recording.
pub(super) struct Edits<'r> {
    pub(super) recording: &'r Recording,
    /// New records by the position of the record that they replace.
    replaced: BTreeMap<usize, Record>,
    /// New records by the position of the record that they precede.
    pub(super) inserted: BTreeMap<usize, Vec<Record>>,
    /// The note that is added if anything changes.
    pub(super) note: &'static str,
    /// The reason why a violation would not be certain.
    pub(super) caveat: Option<String>,
}

/// Plans changes from the operations of a recording, which are in invocation order.
pub(super) type Step = for<'r> fn(&[RecordedOperation<'r>], &mut Edits<'r>);

impl Edits<'_> {
    /// Returns the position of a record that is borrowed from the recording.
    pub(super) fn position(&self, record: &Record) -> usize {
        (std::ptr::from_ref(record).addr() - self.recording.records.as_ptr().addr()) / size_of::<Record>()
    }

    pub(super) fn record(&mut self, record: &Record) -> &mut Record {
        self.replaced.entry(self.position(record)).or_insert_with(|| record.clone())
    }

    /// Gives both records of an operation another function and value.
    pub(super) fn replace(&mut self, operation: &RecordedOperation<'_>, f: &str, value: &Datum) {
        for record in operation.completion.into_iter().chain([operation.invocation]) {
            let record = self.record(record);
            (record.f, record.value, record.error, record.version) = (f.into(), value.clone(), None, None);
        }
    }

    pub(super) fn set_outcome(&mut self, operation: &RecordedOperation<'_>, kind: EventType) {
        if let Some(completion) = operation.completion {
            self.record(completion).kind = kind;
        }
    }
}

/// Runs a step. If the records cannot be paired, nothing changes, and the models report the error.
pub(super) fn apply(recording: &mut Recording, step: Step) {
    let mut edits = Edits { recording, replaced: BTreeMap::new(), inserted: BTreeMap::new(), note: "", caveat: None };
    step(&recording.operations().unwrap_or_default().all, &mut edits);
    let Edits { replaced, mut inserted, note, caveat, .. } = edits;

    if !note.is_empty() && replaced.len() + inserted.len() > 0 {
        recording.notes.push(note.to_owned());
    }
    recording.reading.caveat = recording.reading.caveat.take().or(caveat);
    for (position, record) in replaced {
        recording.records[position] = record;
    }

    if !inserted.is_empty() {
        let old = std::mem::take(&mut recording.records).into_iter().enumerate();
        let new = old.flat_map(|(position, record)| inserted.remove(&position).into_iter().flatten().chain([record]));
        recording.records = new.zip(0..).map(|(record, index)| Record { index, ..record }).collect();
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
