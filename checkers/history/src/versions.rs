//! The versions that a system reported with the results of operations. In `history.jsonl`, they are
//! the `reported_version` fields of completions. Of two values of a key, the newer has the greater
//! version. Unlike the revisions in the `version` field of an imported history, they need not be unique.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};

use serde::Deserialize;

use super::event::{EventType, OpIndex, ProcessId};
use super::jsonl::parse_line;
use super::recording::Record;
use super::recording::datum::Datum;

/// The version that each successful operation read or wrote, where the system reported it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportedVersions(BTreeMap<OpIndex, u64>);

#[derive(Deserialize)]
struct Fields {
    index: u64,
    #[serde(rename = "type")]
    kind: EventType,
    process: ProcessId,
    #[serde(rename = "reported_version")]
    version: Option<u64>,
}

impl ReportedVersions {
    /// The name of the field in a history.
    pub const FIELD: &str = "reported_version";

    /// Adds the field to a record that has no other details.
    pub fn attach(version: u64, record: &mut Record) {
        let entry = (Datum::keyword(Self::FIELD), Datum::unsigned(version));
        record.details = Some(Box::new(Datum::Map(vec![entry])));
    }

    /// Reads the versions in a run's history. Malformed lines are skipped, because the reader of the
    /// operations reports them.
    ///
    /// # Errors
    /// Returns an error if the input cannot be read.
    pub fn read(history: &mut dyn BufRead) -> io::Result<ReportedVersions> {
        let mut invocations = BTreeMap::new();
        let mut versions = Vec::new();
        let mut text = Vec::new();
        while history.read_until(b'\n', &mut text)? > 0 {
            let fields = parse_line(&text).map(|(line, _)| Fields {
                index: line.index,
                kind: line.kind,
                process: line.process,
                version: line.version,
            });
            match fields.or_else(|| serde_json::from_slice(&text).ok()) {
                Some(Fields { kind: EventType::Invoke, process, index, .. }) => {
                    invocations.insert(process, OpIndex(index));
                }
                Some(Fields { kind: EventType::Ok, process, version, .. }) => {
                    versions.extend(invocations.remove(&process).zip(version));
                }
                _ => {}
            }
            text.clear();
        }
        Ok(versions.into_iter().collect())
    }

    /// Returns the version of an operation.
    pub fn get(&self, operation: OpIndex) -> Option<u64> {
        self.0.get(&operation).copied()
    }

    /// Returns the highest version of a key's indeterminate `deletes`, if the versions of the tombstones
    /// that were `seen` account for all of them. Each delete must have at most one version.
    pub fn newest_indeterminate(&self, deletes: &[OpIndex], mut seen: BTreeSet<u64>) -> Option<u64> {
        let reported: Vec<u64> = deletes.iter().filter_map(|delete| self.get(*delete)).collect();
        for version in &reported {
            seen.remove(version);
        }
        if seen.len() + reported.len() >= deletes.len() { seen.last().copied() } else { None }
    }

    /// Returns whether no operation has a version.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl FromIterator<(OpIndex, u64)> for ReportedVersions {
    fn from_iter<I: IntoIterator<Item = (OpIndex, u64)>>(versions: I) -> ReportedVersions {
        ReportedVersions(versions.into_iter().collect())
    }
}
