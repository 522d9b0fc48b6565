//! Completes the reports of earlier releases, which stored some values only as sentences. The constants are the
//! wording of those releases, and must not change.

use std::path::Path;

use hearsay_checkers::{Figure, Judgement, OpIndex, Staleness, Verdict};

use super::types::RunReport;
use crate::record::{Facts, NOTE_PREFIX};
use crate::store::{RunDirectory, StoreError};

const UNFIRED: &str = "untested: its trigger";

/// Fills in the fields that a stored report lacks.
pub(super) fn upgrade(report: &mut RunReport) {
    report.overloaded |= report.notes.iter().any(|note| note.starts_with(NOTE_PREFIX));
    for judged in &mut report.verdicts {
        add_edges(&mut judged.verdict);
    }
}

/// Derives the edges of a cycle from sentences like `Op 1 must come before op 4, because ...`.
fn add_edges(verdict: &mut Verdict) {
    if verdict.judgement != Judgement::Violated || !verdict.edges().is_empty() {
        return;
    }
    let index = |name: &str| name.rsplit(' ').next()?.parse().ok().map(OpIndex);
    for sentence in verdict.explanation.clone() {
        if let Some((before, rest)) = sentence.split_once(" must come before ")
            && let Some((after, _)) = rest.split_once(", because ")
            && let Some((from, to)) = index(before).zip(index(after))
        {
            verdict.add_edge(from, to, &sentence);
        }
    }
}

/// Returns whether a verdict of the `staleness` model counted reads, but stored no figures.
pub(super) fn lacks_figures(verdict: &Verdict) -> bool {
    verdict.figure(Figure::ReadsJudged) > Some(0.0) && Staleness::of(verdict).is_none()
}

impl Facts {
    /// Returns the facts of a stored run.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn load(run: &RunDirectory, report: &RunReport) -> Result<Facts, StoreError> {
        Ok(Facts::recorded(run)?.unwrap_or_else(|| infer_facts(report)))
    }

    /// Returns the facts of a run that has just ended, and is therefore where its report says.
    ///
    /// # Errors
    /// Returns an error if the file is unreadable or damaged.
    pub fn for_report(report: &RunReport) -> Result<Facts, StoreError> {
        match report.directory.as_str() {
            "" => Ok(infer_facts(report)),
            directory => Facts::load(&RunDirectory::open(Path::new(directory)), report),
        }
    }
}

fn infer_facts(report: &RunReport) -> Facts {
    let unfired = report.faults.iter().filter(|fault| fault.left_out && fault.bit_evidence.starts_with(UNFIRED));
    let verdicts = report.verdicts.iter().map(|judged| &judged.verdict);
    Facts {
        unfired_triggers: unfired.map(|fault| fault.id.clone()).collect(),
        ..Facts::infer(verdicts, &report.problems)
    }
}

#[cfg(test)]
mod tests {
    use hearsay_checkers::{CheckOptions, dsl, judge};

    use super::*;

    #[test]
    fn the_edges_of_a_cycle_are_recovered_from_its_sentences() {
        let skew = "p0 txn r(x)=[] append(y,1) [0..10]\np1 txn r(y)=[] append(x,1) [0..10]\n\
                    p2 txn r(x)=[1] r(y)=[1] [20..30]";
        let verdict = judge(&dsl::case(skew).unwrap(), &["serializable"], &CheckOptions::default()).unwrap().remove(0);
        let mut stored = verdict.clone();
        stored.evidence.clear();
        add_edges(&mut stored);
        assert_eq!(stored.edges().len(), 2);
        assert_eq!(stored.edges(), verdict.edges());
    }
}
