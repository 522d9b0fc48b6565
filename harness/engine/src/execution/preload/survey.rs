//! Compares the copies that one round of reads returns with the preloaded data. This module does no I/O.

use std::collections::BTreeMap;

use hearsay_core::NodeId;
use hearsay_plan::Preload;

use super::Data;
use crate::execution::FOREIGN_VALUE;
use crate::record::{Defect, Findings, PreloadCheck};

/// The number of copies with one defect that are described.
const EXAMPLES_MAX: usize = 5;

/// The kinds of answer that a round got for one key.
#[derive(Clone, Copy, Default)]
pub(super) struct Answers {
    pub(super) has_right: bool,
    pub(super) has_wrong: bool,
    /// Whether a node failed to answer.
    pub(super) has_gap: bool,
}

/// The state of one round.
pub(super) struct Survey {
    pub(super) answers: Vec<Answers>,
    /// For each key whose change is optional, the first node that was read and whether it has the change.
    first_copies: BTreeMap<u32, (NodeId, bool)>,
    pub(super) check: PreloadCheck,
}

impl Survey {
    pub(super) fn new(data: &Data, is_local: bool) -> Survey {
        Survey {
            answers: vec![Answers::default(); data.keys as usize],
            first_copies: BTreeMap::new(),
            check: PreloadCheck { keys: data.keys, is_local, ..PreloadCheck::default() },
        }
    }

    /// Examines the values that a replica has for a key, and compares them with those of the earlier replicas.
    pub(super) fn examine(&mut self, data: &Data, index: u32, node: NodeId, values: &[u64]) {
        let Some(is_changed) = self.examine_alone(data, index, node, values) else { return };
        if let Some(change) = data.changes.get(&index) {
            let (other, is_other_changed) = *self.first_copies.entry(index).or_insert((node, is_changed));
            if is_changed != is_other_changed {
                let verb = if is_changed { "has" } else { "lacks" };
                let describe = || format!("{verb} the {change}, unlike {other}");
                return self.report(Defect::ReplicasDiffer, index, node, describe);
            }
        }
        self.answers[index as usize].has_right = true;
    }

    /// Examines one copy of a key. Returns whether it has the key's change, or `None` if it is wrong.
    pub(super) fn examine_alone(&mut self, data: &Data, index: u32, node: NodeId, values: &[u64]) -> Option<bool> {
        if data.of_steps.contains(&index) {
            return Some(false);
        }
        let first = data.first_value(index);
        let change = data.changes.get(&index);
        let second = change.and_then(|change| data.changed_value(index, change.is_delete));
        if let Some(&value) = values.iter().find(|value| **value != first && Some(**value) != second) {
            self.report(Defect::Unwritten, index, node, || match value {
                FOREIGN_VALUE => "has a corrupt value".to_owned(),
                _ => format!("has {value}, which no successful write gave it; its preloaded value is {first}"),
            });
            return None;
        }
        if values.is_empty() && !change.is_some_and(|change| change.is_delete) {
            self.report(Defect::Lost, index, node, || format!("is missing; its preloaded value is {first}"));
            return None;
        }

        let is_changed =
            !values.contains(&first) || (data.allows_siblings && second.is_some_and(|it| values.contains(&it)));
        if let Some(change) = change.filter(|change| change.is_required && !is_changed) {
            let defect = if change.is_delete { Defect::Resurrected } else { Defect::Stale };
            self.report(defect, index, node, || format!("has its preloaded value despite an acknowledged {change}"));
            let changes = &mut self.check.findings.entry(defect).or_default().changes;
            let (first, last) = changes.unwrap_or((change.time, change.time));
            *changes = Some((first.min(change.time), last.max(change.time)));
            return None;
        }
        Some(is_changed)
    }

    /// Records a wrong copy. `describe` returns a predicate for it.
    pub(super) fn report(&mut self, defect: Defect, index: u32, node: NodeId, describe: impl FnOnce() -> String) {
        if let Some(answers) = self.answers.get_mut(index as usize) {
            answers.has_wrong = true;
        }
        let findings = self.check.findings.entry(defect).or_default();
        *findings.counts.entry(node.0).or_default() += 1;
        if findings.examples.len() < EXAMPLES_MAX {
            findings.examples.push(format!("On {node}, {} {}.", Preload::key(index), describe()));
        }
    }

    /// Returns the number of wrong copies and of keys that a node did not return.
    pub(super) fn open_count(&self) -> u64 {
        let wrong: u64 = self.check.findings.values().flat_map(|findings| findings.counts.values()).sum();
        wrong + self.answers.iter().filter(|answers| answers.has_gap).count() as u64
    }

    /// Returns whether another round could not change the verdict. A corrupt value counts even if it is repaired.
    pub(super) fn is_decided(&self) -> bool {
        let findings = &self.check.findings;
        findings.contains_key(&Defect::Unwritten) || (findings.is_empty() && !self.check.is_incomplete)
    }

    pub(super) fn finish(self) -> PreloadCheck {
        let is_permanent = self.answers.iter().any(|answers| answers.has_wrong && !answers.has_right);
        PreloadCheck { is_permanent, ..self.check }
    }

    /// Adds the wrong results of earlier reads to a final check that has found no such copies itself.
    pub(super) fn add_to(&self, check: &mut PreloadCheck) {
        for (defect, findings) in &self.check.findings {
            check.findings.entry(*defect).or_insert_with(|| {
                let note = "Ordinary reads returned these results, although the last round of the check did not.";
                let examples = findings.examples.iter().cloned().chain([note.to_owned()]).collect();
                Findings { examples, ..findings.clone() }
            });
            check.is_permanent = true;
        }
    }
}
