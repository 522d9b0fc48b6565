//! Decides whether an acknowledged change replaced an earlier one. A *change* is a write or a delete.
//!
//! Real time, versions and polls can each prove that. Other changes are concurrent, and either may win.

use super::facts::Facts;
use crate::checker::case::FinalEntry;
use hearsay_history::by_key::{Origin, RunKey};
use hearsay_history::event::{Function, Operation};
use hearsay_history::util::text::format_seconds;

/// A change that may have produced a stored value, or the absence of a value.
pub(super) struct Source<'h> {
    change: &'h Operation,
    /// The time by which the change had certainly taken effect, or `u64::MAX`.
    visible_at: u64,
    /// The operation that acknowledged or read the change at that time.
    pub(super) observer: &'h Operation,
    version: Option<u64>,
}

/// The reason why a change is older than another.
pub(super) enum Proof {
    RealTime,
    Versions(u64, u64),
    /// The timestamp of the older change shows when it took effect.
    Timestamp,
    /// A clause that describes what the polls saw.
    Polls(&'static str),
}

/// The knowledge that polls of the replicas give about one key.
pub(crate) trait Polls {
    /// Returns a clause that explains how `later` is known to have replaced `earlier`.
    fn replacement(&self, earlier: &Operation, later: &Operation) -> Option<&'static str>;

    /// Returns whether the system may bring the value of a write back.
    fn may_return(&self, write: &Operation) -> bool;
}

/// The knowledge about the order of the changes to one key.
#[derive(Clone, Copy)]
pub(crate) struct WriteOrder<'a> {
    pub(crate) facts: &'a Facts<'a>,
    /// Whether the later of two changes must win even if clocks are wrong.
    pub(crate) requires_real_time: bool,
    /// The stored entries, whose stamps are the versions of indeterminate changes.
    pub(crate) entries: &'a [&'a FinalEntry],
    /// Whether every delete that took effect last has a tombstone in `entries`.
    pub(crate) has_all_tombstones: bool,
    pub(crate) polls: Option<&'a dyn Polls>,
}

impl<'a> WriteOrder<'a> {
    pub(crate) fn new(facts: &'a Facts<'a>) -> WriteOrder<'a> {
        WriteOrder { facts, requires_real_time: false, entries: &[], has_all_tombstones: false, polls: None }
    }

    /// Returns the changes that can explain a value, newest first, or `None` if no client wrote it.
    /// `visibility` is the result of [`RunKey::write_visibility_times`].
    pub(super) fn sources<'h>(
        &self,
        key: &RunKey<'h>,
        visibility: &[(u64, u32)],
        value: Option<u64>,
    ) -> Option<Vec<Source<'h>>> {
        let version = |operation: &Operation| self.facts.semantics.versions.get(operation.index);
        let stamp = self.entries.iter().filter(|entry| entry.value == value).map(|entry| entry.stamp).max();
        if let Some(value) = value {
            let (write, (visible_at, observer)) = match key.origin(value, u64::MAX) {
                Origin::Written(at) => (key.writes[at as usize], visibility[at as usize]),
                // A write that was wrongly reported as failed can displace an acknowledged write.
                Origin::FailedWrite(write) => {
                    let reads = key.reads.iter().filter(|read| key.operation(**read).value == Some(value));
                    let ends = reads.filter_map(|read| Some((key.operation(*read).completed?, *read)));
                    (write, ends.min().unwrap_or((u64::MAX, write)))
                }
                _ => return None,
            };
            let change = key.operation(write);
            let observer = key.operation(observer);
            let version = version(change).or(version(observer)).or(stamp);
            return Some(vec![Source { change, visible_at, observer, version }]);
        }

        let tombstone = if self.has_all_tombstones { stamp } else { None };
        let indeterminate = tombstone.map(|stamp| self.newest_indeterminate_delete(key, stamp));
        let deletes = key.deletes.iter().map(|delete| key.operation(*delete)).map(|change| Source {
            change,
            visible_at: change.acknowledged().unwrap_or(u64::MAX),
            observer: change,
            version: version(change).or(indeterminate),
        });
        let mut deletes: Vec<_> = deletes.collect();
        deletes.sort_by_key(|delete| std::cmp::Reverse(delete.visible_at));
        Some(deletes)
    }

    /// Returns the highest version that an indeterminate delete can have, given the final tombstone.
    fn newest_indeterminate_delete(&self, key: &RunKey<'_>, tombstone: u64) -> u64 {
        let versions = &self.facts.semantics.versions;
        let nulls = key.reads.iter().map(|read| key.operation(*read)).filter(|read| read.value.is_none());
        let seen = nulls.filter_map(|read| versions.get(read.index)).chain([tombstone]).collect();
        let deletes: Vec<_> = key.deletes.iter().map(|delete| key.operation(*delete).index).collect();
        versions.newest_indeterminate(&deletes, seen).map_or(tombstone, |newest| newest.min(tombstone))
    }

    /// Returns the proof that the acknowledged change `later` replaced `earlier`, if there is one.
    pub(super) fn replaces(&self, later: &Operation, earlier: &Source<'_>) -> Option<Proof> {
        let semantics = self.facts.semantics;
        let versions = earlier.version.zip(semantics.versions.get(later.index));
        let is_stamped_before = |version| semantics.is_stamped_before(earlier.change.index, version, later.index);
        let clocks_agree = || self.facts.precedes(earlier.change, earlier.visible_at, later);
        let is_in_real_time = earlier.visible_at < later.invoked
            && (self.requires_real_time || (semantics.real_time_writes && clocks_agree()));

        let proof = match versions {
            _ if later.value == earlier.change.value => return None,
            _ if is_in_real_time => Proof::RealTime,
            Some((old, new)) if old < new => Proof::Versions(old, new),
            Some((old, _)) if is_stamped_before(old) => Proof::Timestamp,
            Some((old, new)) if old > new => return None,
            _ => Proof::Polls(self.polls?.replacement(earlier.change, later)?),
        };
        Some(proof)
    }

    /// Returns whether a replaced change may become visible again.
    pub(super) fn may_return(&self, source: &Source<'_>) -> bool {
        source.change.f == Function::Write && self.polls.is_some_and(|polls| polls.may_return(source.change))
    }
}

impl Source<'_> {
    /// Returns a clause that explains why this change is the older one.
    pub(super) fn describe(&self, proof: &Proof) -> String {
        let name = self.change.value.map_or_else(|| "the last delete".to_owned(), |value| value.to_string());
        let Operation { f, process, index, .. } = self.observer;
        let time = format_seconds(self.visible_at);
        match (proof, f) {
            (Proof::RealTime, Function::Delete) => format!("{name} had been acknowledged by {time}"),
            (Proof::RealTime, Function::Read) => format!("{name} is older: {process} had read it by {time} ({index})"),
            (Proof::RealTime, _) => format!("{name} is older: {process} had written it by {time} ({index})"),
            (Proof::Versions(old, new), _) => format!("{name} is older: its version {old} is less than {new}"),
            (Proof::Timestamp, _) => format!("{name} is older: its timestamp shows that it had been written"),
            (Proof::Polls(clause), _) => format!("{name} is older: {clause}"),
        }
    }
}
