//! An index of the writes and deletes of one key. Times are positions in the recording.

use std::collections::BTreeMap;

use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

/// A write or delete that may have taken effect.
#[derive(Clone, Copy)]
pub(super) struct Change<'o, 'r> {
    pub(super) operation: &'o PairedOperation<'r>,
    /// The written value, or `None` for a delete.
    pub(super) value: Option<&'r Datum>,
}

impl Change<'_, '_> {
    pub(super) fn is_acknowledged_before(&self, position: u32) -> bool {
        self.operation.is_ok() && self.operation.ended < Some(position)
    }

    fn end(&self) -> u32 {
        self.operation.ended.unwrap_or(u32::MAX)
    }
}

/// The changes of one key.
pub(super) struct KeyChanges<'o, 'r> {
    /// In the order of their invocations.
    pub(super) all: Vec<Change<'o, 'r>>,
    /// For each value, the changes that ended no earlier than all those that began before them.
    latest: BTreeMap<Option<&'r Datum>, Vec<Change<'o, 'r>>>,
}

impl<'o, 'r> KeyChanges<'o, 'r> {
    pub(super) fn new(mut all: Vec<Change<'o, 'r>>) -> KeyChanges<'o, 'r> {
        all.sort_by_key(|change| change.operation.began);
        let mut latest: BTreeMap<_, Vec<Change<'_, '_>>> = BTreeMap::new();
        for change in &all {
            let same = latest.entry(change.value).or_default();
            if same.last().is_none_or(|last| last.end() <= change.end()) {
                same.push(*change);
            }
        }
        KeyChanges { all, latest }
    }

    /// Returns the change that ended last, among the changes to `value` that began before `position`.
    pub(super) fn last_to_end(&self, value: Option<&Datum>, position: u32) -> Option<Change<'o, 'r>> {
        let latest: &BTreeMap<Option<&Datum>, _> = &self.latest;
        let same: &Vec<Change<'o, 'r>> = latest.get(&value)?;
        same[..same.partition_point(|change| change.operation.began < position)].last().copied()
    }

    /// Returns the changes that began after `after` and were acknowledged before `before`.
    pub(super) fn between(&self, after: u32, before: u32) -> impl Iterator<Item = &Change<'o, 'r>> {
        self.acknowledged_from(self.all.partition_point(|change| change.operation.began <= after), before)
    }

    /// Finds a write acknowledged before `began` that no delete can have removed by `ended`.
    pub(super) fn surviving_write(&self, began: u32, ended: u32) -> Option<&Change<'o, 'r>> {
        let deleted = self.last_to_end(None, ended).map(|delete| delete.end());
        let first = self.all.partition_point(|change| Some(change.operation.began) <= deleted);
        self.acknowledged_from(first, began).find(|change| change.value.is_some())
    }

    fn acknowledged_from(&self, first: usize, before: u32) -> impl Iterator<Item = &Change<'o, 'r>> {
        let begun = self.all[first..].iter().take_while(move |change| change.operation.began < before);
        begun.filter(move |change| change.is_acknowledged_before(before))
    }
}
