//! Tracks the findings (unexpected results) of earlier batches of runs, so that the report of a
//! batch (a [`BatchTally`]) can list new findings first.
//!
//! A finding is identified by campaign, checker and kind. Problems with the execution of a batch,
//! such as an interruption, are not tracked. A known finding is new again if it follows a new kind of fault.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hearsay_engine::FAULT_INJECTION;
use hearsay_engine::exit::Outcome;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::causes::Causes;
use super::{Check, Finding, RUNS};
use crate::batch::tally::{BatchTally, CampaignTally};

/// The maximum number of findings. Beyond it, the least recently seen are dropped.
const FINDINGS_MAX: usize = 10_000;

/// The field of an entry that lists the kinds of faults which the finding has followed. [`KnownFinding`] keeps it among
/// the user's fields, because users edit it.
const AFTER_FAULTS: &str = "after_faults";

/// The findings of earlier batches, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFindings {
    /// One entry per campaign, checker and kind.
    pub findings: Vec<KnownFinding>,
}

/// A finding of an earlier batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFinding {
    /// The campaign that showed it.
    pub campaign: String,
    /// The checker, or the kind of problem.
    pub check: String,
    /// The kind of finding, such as `stale-read`.
    pub kind: String,
    /// The date on which it was first seen, such as `2026-12-23`.
    pub first: String,
    /// The date on which it was last seen.
    pub last: String,
    /// Fields that the user added, such as an issue number.
    #[serde(flatten)]
    pub notes: BTreeMap<String, Value>,
}

impl KnownFinding {
    fn name(&self) -> (&str, &str, &str) {
        (&self.campaign, &self.check, &self.kind)
    }

    /// Returns the kinds of faults that the finding has followed, or `None` if the field has another form.
    fn fault_kinds(&self) -> Option<BTreeSet<String>> {
        self.notes.get(AFTER_FAULTS).map_or(Some(BTreeSet::new()), |kinds| Deserialize::deserialize(kinds).ok())
    }

    /// Describes a run in which the finding followed none of its known kinds of faults.
    fn describe_new_cause(&self, causes: &Causes) -> Option<String> {
        let known = self.fault_kinds().filter(|kinds| !kinds.is_empty())?;
        let (faults, seed) = causes.unknown_to(&self.check, &self.kind, &known).next()?;
        let quoted = |kinds: &[String]| format!("`{}`", kinds.join("` or `"));
        Some(format!(
            "{}: {}: {} is known since {} after {}. With seed {seed} it followed {}, so it may be another bug.",
            self.campaign,
            self.check,
            self.kind,
            self.first,
            quoted(&Vec::from_iter(known.iter().cloned())),
            quoted(faults)
        ))
    }

    fn learn(&mut self, causes: &Causes) {
        let Some(known) = self.fault_kinds() else { return };
        let new = causes.unknown_to(&self.check, &self.kind, &known).flat_map(|(faults, _)| faults);
        let all = BTreeSet::from_iter(new.chain(&known).cloned());
        self.notes.extend((!all.is_empty()).then(|| (AFTER_FAULTS.to_owned(), Value::from_iter(all))));
    }
}

impl KnownFindings {
    /// Sets `known_since` on the batch's known findings, and adds a note that counts new and known
    /// ones.
    pub fn mark_findings(&self, batch: &mut BatchTally) {
        let mut new = 0;
        let mut known = 0;
        for tally in &mut batch.campaigns {
            let campaign = tally.campaign.clone();
            let causes = tally.causes.clone();
            for (check, kind, finding) in findings_mut(tally) {
                let earlier = self.findings.iter().find(|known| known.name() == (campaign.as_str(), check, kind));
                // A shard may have marked the finding already.
                let dates = finding.known_since.take().into_iter().chain(earlier.map(|known| known.first.clone()));
                let new_cause = earlier.and_then(|known| known.describe_new_cause(&causes));
                finding.known_since = if new_cause.is_none() { dates.min() } else { None };
                let note = new_cause.filter(|note| !batch.notes.contains(note));
                batch.notes.extend(note);
                if finding.known_since.is_some() {
                    known += 1;
                } else {
                    new += 1;
                }
            }
        }
        if new + known > 0 {
            batch.notes.push(format!("Findings: {new} new, {known} known from earlier batches."));
        }
    }

    /// Records the findings of a batch that ran on `date`.
    pub fn record(&mut self, batch: &BatchTally, date: &str) {
        for tally in &batch.campaigns {
            let campaign = &tally.campaign;
            for (check, kind, finding) in findings(tally) {
                let name = (campaign.as_str(), check, kind);
                if let Some(known) = self.findings.iter_mut().find(|known| known.name() == name) {
                    known.last = date.to_owned().max(std::mem::take(&mut known.last));
                    known.learn(&tally.causes);
                    continue;
                }
                let mut new = KnownFinding {
                    campaign: campaign.clone(),
                    check: check.to_owned(),
                    kind: kind.to_owned(),
                    first: finding.known_since.clone().unwrap_or_else(|| date.to_owned()),
                    last: date.to_owned(),
                    notes: BTreeMap::new(),
                };
                new.learn(&tally.causes);
                self.findings.push(new);
            }
        }
        if self.findings.len() > FINDINGS_MAX {
            self.findings.sort_by_key(|known| Reverse(known.last.clone()));
            self.findings.truncate(FINDINGS_MAX);
        }
        self.findings.sort_by(|a, b| a.name().cmp(&b.name()));
    }
}

/// Returns whether the findings of a check concern the system under test, and not the batch or its
/// machine.
fn is_tracked(check: &str) -> bool {
    ![RUNS, FAULT_INJECTION].contains(&check)
}

/// Returns the outcome of the findings that are not tracked because they can be effects of an interruption.
fn untracked_outcome(tally: &CampaignTally) -> Option<Outcome> {
    tally.problems.get(RUNS)?.findings.contains_key("interrupted").then_some(Outcome::Unknown)
}

/// Returns each tracked finding of a campaign as (check name, kind, finding).
fn findings(tally: &CampaignTally) -> impl Iterator<Item = (&str, &str, &Finding)> {
    let untracked = untracked_outcome(tally);
    let checks = tally.checkers.iter().chain(&tally.problems).filter(|(name, _)| is_tracked(name));
    let all = checks.flat_map(|(name, check)| {
        check.findings.iter().map(move |(kind, found)| (name.as_str(), kind.as_str(), found))
    });
    all.filter(move |(.., found)| Some(found.outcome) != untracked)
}

fn findings_mut(tally: &mut CampaignTally) -> impl Iterator<Item = (&str, &str, &mut Finding)> {
    let untracked = untracked_outcome(tally);
    let checks = tally.checkers.iter_mut().chain(&mut tally.problems).filter(|(name, _)| is_tracked(name));
    let all = checks.flat_map(|(name, Check { findings, .. })| {
        findings.iter_mut().map(move |(kind, found)| (name.as_str(), kind.as_str(), found))
    });
    all.filter(move |(.., found)| Some(found.outcome) != untracked)
}

#[cfg(test)]
mod tests {
    use super::super::tally::tests::failing;
    use super::*;

    fn batch(campaigns: &[&str]) -> BatchTally {
        BatchTally { campaigns: campaigns.iter().map(|name| failing(name, "")).collect(), ..BatchTally::default() }
    }

    #[test]
    fn a_finding_is_new_only_in_its_first_batch() {
        let mut known = KnownFindings::default();
        let mut first = batch(&["a"]);
        first.campaigns[0].record_missing_runs("interrupted", Outcome::Unknown, "it was interrupted");
        known.mark_findings(&mut first);
        assert_eq!(first.notes, ["Findings: 1 new, 0 known from earlier batches."]);
        known.record(&first, "2026-12-01");
        known.record(&batch(&["a"]), "2026-12-02");
        let expected = KnownFinding {
            campaign: "a".to_owned(),
            check: "monotonic-reads".to_owned(),
            kind: "stale-read".to_owned(),
            first: "2026-12-01".to_owned(),
            last: "2026-12-02".to_owned(),
            notes: BTreeMap::new(),
        };
        assert_eq!(known.findings, [expected]);
        let mut third = batch(&["a", "b"]);
        known.mark_findings(&mut third);
        assert_eq!(third.notes, ["Findings: 1 new, 1 known from earlier batches."]);
        let rows = third.rows();
        let since: Vec<_> = rows.iter().map(|row| (row.campaign.to_owned(), row.known_since())).collect();
        assert_eq!(since, [("b".to_owned(), None), ("a".to_owned(), Some("2026-12-01"))], "new ones come first");
    }

    #[test]
    fn the_least_recent_finding_is_dropped_at_the_limit() {
        let names: Vec<String> = (0..=FINDINGS_MAX).map(|n| format!("c{n}")).collect();
        let finding = |name: &String| KnownFinding {
            campaign: name.clone(),
            check: String::new(),
            kind: String::new(),
            first: "2026-12-01".to_owned(),
            last: if name == "c7" { "2026-12-01" } else { "2026-12-02" }.to_owned(),
            notes: BTreeMap::new(),
        };
        let mut known = KnownFindings { findings: names.iter().map(finding).collect() };
        known.record(&BatchTally::default(), "2026-12-03");
        assert_eq!(known.findings.len(), FINDINGS_MAX);
        assert!(!known.findings.iter().any(|known| known.campaign == "c7"));
    }
}
