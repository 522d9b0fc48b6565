//! The results of `--matrix`: one [`Configuration`] per combination of settings, with one [`Cell`]
//! per model.
//!
//! A tally records only unexpected results. A matrix records every verdict, including violations of
//! models that a configuration does not promise. The matrices of several shards can be added.

mod html;
mod operations;
mod stale_reads;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use hearsay_checkers::Judgement;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::JudgedVerdict;
use hearsay_engine::{Elapsed, RunReport};
use hearsay_workloads::Expectation;
use serde::{Deserialize, Serialize};

use self::stale_reads::StaleReads;
use super::Example;
use super::tally::EXPLANATION_CHARS_MAX;
use crate::batch::tally::BatchTally;

pub(super) use html::render_matrix;
pub use operations::Operations;
pub(super) use table::{Entry, Table};

/// The results of all configurations. A batch without `--matrix` has an empty matrix.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Matrix {
    /// The rows of the table.
    pub configurations: Vec<Configuration>,
}

/// The results of one campaign with one combination of settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Configuration {
    /// The name of the configuration's tally, which consists of the campaign and the settings.
    pub name: String,
    /// The campaign's name.
    pub campaign: String,
    /// The command that runs the configuration, without a seed.
    pub command: String,
    /// The value of each axis.
    pub settings: Vec<Setting>,
    /// The outcome of the configuration's tally.
    pub outcome: Outcome,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs during which the machine was overloaded.
    pub overloaded: u64,
    /// The verdicts of each model, by name.
    pub models: BTreeMap<String, Cell>,
    /// The clients' operations in all runs.
    pub operations: Operations,
    /// The stale reads in all runs, if the workload has registers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    staleness: Option<StaleReads>,
    /// The longest time from a heal until the clients were served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time_to_service: Option<Elapsed>,
    /// The longest time from a heal until the views or the replicas agreed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time_to_agreement: Option<Elapsed>,
}

/// The value of one axis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// The key, as the user wrote it.
    pub key: String,
    /// The value, as the user wrote it.
    pub value: String,
}

/// The verdicts of one model in one configuration. The numbers count runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    /// The model held.
    pub holds: u64,
    /// The model was violated.
    pub violated: u64,
    /// The evidence was insufficient, or the run was interrupted before a violation was found.
    pub unknown: u64,
    /// The model was expected to hold.
    pub promised: u64,
    /// The model was expected to hold, but was violated.
    pub violated_although_promised: u64,
    /// The model was expected to be violated, but held.
    pub expected_violation_missed: u64,
    /// The violation with the lowest seed. A violation of a promise takes precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counterexample: Option<Example>,
}

impl Matrix {
    /// Returns whether there are no configurations.
    pub fn is_empty(&self) -> bool {
        self.configurations.is_empty()
    }

    /// Adds the results of another shard.
    pub fn add(&mut self, other: Matrix) {
        for other in other.configurations {
            match self.configurations.iter_mut().find(|own| own.name == other.name && own.command == other.command) {
                Some(own) => own.add(other),
                None => self.configurations.push(other),
            }
        }
    }

    /// Copies each configuration's outcome and number of runs from its tally.
    pub fn copy_outcomes(&mut self, batch: &BatchTally) {
        for row in &mut self.configurations {
            let tally = batch.campaigns.iter().find(|tally| tally.campaign == row.name && tally.command == row.command);
            if let Some(tally) = tally {
                row.outcome = tally.outcome;
                row.runs = tally.runs();
            }
        }
    }

    /// Summarizes the batch, whose tallies are configurations unless the matrix is empty.
    pub(super) fn headline(&self, batch: &BatchTally) -> String {
        batch.headline(if self.is_empty() { "campaign" } else { "configuration" })
    }

    /// Renders the table and its legend as text. If the table is wider than `width`, its columns
    /// continue in further blocks.
    pub fn text(&self, width: Option<usize>) -> String {
        Table::of(self).text(width)
    }
}

impl Configuration {
    /// Creates a configuration without runs. `settings` yields the key and value of each axis.
    pub fn new<'a>(
        name: &str,
        campaign: &str,
        command: &str,
        settings: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Configuration {
        let setting = |(key, value): (&str, &str)| Setting { key: key.to_owned(), value: value.to_owned() };
        Configuration {
            name: name.to_owned(),
            campaign: campaign.to_owned(),
            command: command.to_owned(),
            settings: settings.into_iter().map(setting).collect(),
            outcome: Outcome::NothingRan,
            runs: 0,
            overloaded: 0,
            models: BTreeMap::new(),
            operations: Operations::default(),
            staleness: None,
            time_to_service: None,
            time_to_agreement: None,
        }
    }

    /// Counts the verdicts and the operations of a run.
    pub fn record_run(&mut self, report: &RunReport, operations: &Operations) {
        self.runs += 1;
        self.overloaded += u64::from(report.overloaded);
        self.operations.add(operations);
        self.operations.add_prevented(report.operations_prevented);
        if let Some(counts) = StaleReads::counts_of(report) {
            self.staleness.get_or_insert_default().add(&counts);
        }
        for times in &report.recoveries {
            self.time_to_service = self.time_to_service.max(times.service);
            self.time_to_agreement = self.time_to_agreement.max(times.agreement());
        }
        let replay = format!("{} --seed {}", self.command, report.seed);
        for judged in &report.verdicts {
            self.models.entry(judged.verdict.checker.clone()).or_default().add(Cell::of(judged, report, &replay));
        }
    }

    fn add(&mut self, other: Configuration) {
        self.outcome = self.outcome.max(other.outcome);
        self.runs += other.runs;
        self.overloaded += other.overloaded;
        self.operations.add(&other.operations);
        self.time_to_service = self.time_to_service.max(other.time_to_service);
        self.time_to_agreement = self.time_to_agreement.max(other.time_to_agreement);
        if let Some(other) = &other.staleness {
            self.staleness.get_or_insert_default().add(&other.counts);
        }
        for (model, cell) in other.models {
            self.models.entry(model).or_default().add(cell);
        }
    }
}

impl Cell {
    /// Returns the cell of a single run.
    fn of(judged: &JudgedVerdict, report: &RunReport, replay: &str) -> Cell {
        let is_violated = judged.verdict.judgement == Judgement::Violated;
        let holds = judged.verdict.judgement == Judgement::Holds && !report.interrupted;
        let is_promised = judged.expectation == Expectation::Holds;
        Cell {
            holds: holds.into(),
            violated: is_violated.into(),
            unknown: (!holds && !is_violated).into(),
            promised: is_promised.into(),
            violated_although_promised: (is_promised && is_violated).into(),
            expected_violation_missed: (holds && judged.expectation == Expectation::Violated).into(),
            counterexample: is_violated.then(|| Example {
                faults: report.faults.len(),
                seed: Some(report.seed),
                said: judged.verdict.explanation.join("\n").chars().take(EXPLANATION_CHARS_MAX).collect(),
                replay: replay.to_owned(),
                directory: report.directory.clone(),
            }),
        }
    }

    fn add(&mut self, other: Cell) {
        let rank = |cell: &Cell| {
            let seed = cell.counterexample.as_ref().map(|example| example.seed);
            (seed.is_none(), cell.violated_although_promised == 0, seed)
        };
        if rank(&other) < rank(self) {
            self.counterexample = other.counterexample;
        }
        self.holds += other.holds;
        self.violated += other.violated;
        self.unknown += other.unknown;
        self.promised += other.promised;
        self.violated_although_promised += other.violated_although_promised;
        self.expected_violation_missed += other.expected_violation_missed;
    }
}
