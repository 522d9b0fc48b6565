//! The account of what several runs tested together.

use std::collections::BTreeMap;

use hearsay_engine::{RunReport, describe_opportunities};
use serde::{Deserialize, Serialize};

use super::recoveries::RecoveryTally;
use super::shapes::ShapeTally;
use crate::counted;
use crate::text::OPPORTUNITIES_HEADING;

/// The sum of the [coverage](hearsay_engine::Coverage) and the recovery times of some runs. It does not depend on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoverageTally {
    /// For each model, the number of opportunities for each kind of failure.
    opportunities: BTreeMap<String, BTreeMap<String, u64>>,
    /// The parts that some runs did not test, by title.
    untested: BTreeMap<String, Untested>,
    #[serde(default, skip_serializing_if = "ShapeTally::is_empty")]
    shapes: ShapeTally,
    #[serde(default, skip_serializing_if = "RecoveryTally::is_empty")]
    recoveries: RecoveryTally,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Untested {
    runs: u64,
    explanation: String,
}

impl CoverageTally {
    /// Counts a run.
    pub fn record(&mut self, report: &RunReport) {
        let coverage = &report.coverage;
        for covered in coverage.models.iter().filter(|covered| !covered.opportunities.is_empty()) {
            self.add_opportunities(&covered.model, &covered.opportunities);
        }
        self.shapes.record(coverage);
        self.recoveries.record(report);
        for (title, gap) in coverage.gaps() {
            self.add_untested(title, 1, &gap.explanation);
        }
    }

    pub(super) fn add(&mut self, other: &CoverageTally) {
        for (model, counts) in &other.opportunities {
            self.add_opportunities(model, counts);
        }
        self.shapes.add(&other.shapes);
        self.recoveries.add(&other.recoveries);
        for (title, part) in &other.untested {
            self.add_untested(title.clone(), part.runs, &part.explanation);
        }
    }

    fn add_opportunities(&mut self, model: &str, counts: &BTreeMap<String, u64>) {
        let sums = self.opportunities.entry(model.to_owned()).or_default();
        for (name, count) in counts {
            let sum = sums.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*count);
        }
    }

    fn add_untested(&mut self, title: String, runs: u64, explanation: &str) {
        let part = self.untested.entry(title).or_insert(Untested { runs: 0, explanation: explanation.to_owned() });
        part.runs = part.runs.saturating_add(runs);
        if explanation < part.explanation.as_str() {
            explanation.clone_into(&mut part.explanation);
        }
    }

    /// Returns whether the runs have shown nothing about their coverage.
    pub fn is_empty(&self) -> bool {
        self.opportunities.is_empty() && self.untested.is_empty() && self.shapes.is_empty()
    }

    /// Returns each model with a description of its opportunities.
    pub(super) fn opportunities(&self) -> impl Iterator<Item = (&str, String)> {
        self.opportunities.iter().map(|(model, counts)| (model.as_str(), describe_opportunities(counts)))
    }

    pub(super) fn untested_titles(&self) -> Vec<&str> {
        self.untested.keys().map(String::as_str).collect()
    }

    /// Returns a paragraph for each part that some of the `runs` of a campaign did not test.
    pub(super) fn gaps(&self, campaign: &str, runs: u64) -> Vec<String> {
        let all = counted(runs, "run");
        let describe = |(title, Untested { runs, explanation }): (&String, &Untested)| {
            format!("Not tested in {runs} of {all} of {campaign}: {title}. {explanation}")
        };
        self.untested.iter().map(describe).collect()
    }

    /// Renders the account of the `runs` of one campaign for a terminal.
    pub fn text(&self, campaign: &str, runs: u64, verbose: bool) -> String {
        let tested = if verbose { self.text_with(&self.gaps(campaign, runs)) } else { self.brief_text(runs) };
        self.sections_text(campaign) + &tested
    }

    /// Returns the headings and the lines that list the shapes of a campaign and its slow recoveries, if it has any.
    pub(super) fn sections(&self, campaign: &str) -> Vec<(String, Vec<String>)> {
        let mut sections = Vec::new();
        if !self.shapes.is_empty() {
            sections.push((format!("Shapes of {campaign}, with their runs"), self.shapes.lines()));
        }
        let outliers = self.recoveries.outliers();
        if !outliers.is_empty() {
            sections.push((format!("Unusually slow recoveries of {campaign}"), outliers));
        }
        sections
    }

    pub(super) fn sections_text(&self, campaign: &str) -> String {
        let render = |(heading, lines): (String, Vec<String>)| format!("\n{heading}\n  {}\n", lines.join("\n  "));
        self.sections(campaign).into_iter().map(render).collect()
    }

    /// Names the parts that some of the `runs` did not test.
    pub(super) fn brief_text(&self, runs: u64) -> String {
        let describe = |(title, part): (&String, &Untested)| {
            if part.runs >= runs { title.clone() } else { format!("{title} in {}", counted(part.runs, "run")) }
        };
        let parts = Vec::from_iter(self.untested.iter().map(describe));
        if parts.is_empty() { String::new() } else { format!("\nNot tested: {}.\n", parts.join("; ")) }
    }

    pub(super) fn text_with(&self, gaps: &[String]) -> String {
        let mut text = String::new();
        if !self.opportunities.is_empty() {
            text = format!("\n{OPPORTUNITIES_HEADING}\n");
            text.extend(self.opportunities().map(|(model, counts)| format!("  {model}: {counts}\n")));
        }
        text.extend(gaps.iter().map(|gap| format!("\n{gap}\n")));
        text
    }
}
