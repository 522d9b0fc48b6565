//! The released report, whose verdicts include the unavailable faults and the measured staleness.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, Phase};
use serde::{Deserialize, Serialize};

use crate::exit::Outcome;
use crate::internal as current;
use crate::internal::Results;
use crate::record::spans::{Span, spans};
use crate::report::legacy::mention_overload;
use crate::report::operations::count_by_phase;
use crate::report::{FaultReport, JudgedVerdict, PhaseOperations, Problem, Simulation, VersionSpan, stored};

/// The complete result of a run or a check, which is stored as `verdict.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunReport {
    /// The overall outcome.
    pub outcome: Outcome,
    /// The exit code of the outcome.
    pub exit_code: u8,
    /// The name of the campaign.
    pub campaign: String,
    /// The seed of the plan.
    pub seed: u64,
    /// The commit from which Hearsay was built.
    pub commit: String,
    /// The bug that was planted in the nodes, which is the presumed cause of any violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted: Option<String>,
    /// A one-line description of the cluster and the workload.
    pub about: String,
    /// The directory that holds the run's files.
    pub directory: String,
    /// The command that repeats the run.
    pub replay: String,
    /// Whether the run was interrupted.
    pub interrupted: bool,
    /// Circumstances that weaken the run's evidence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The details of a simulated run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub simulation: Option<Simulation>,
    /// The phases that ran.
    pub phases: Vec<Phase>,
    /// The faults, in plan order.
    pub faults: Vec<FaultReport>,
    /// The versions that each node ran, if the plan has an upgrade.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<VersionSpan>,
    /// The operation statistics of each phase.
    pub operations: Vec<PhaseOperations>,
    /// Planned operations that were not started because they were overdue.
    pub operations_skipped: u64,
    /// Planned operations that were still waiting when the workload ended.
    pub operations_remaining: u64,
    /// The checkers' verdicts.
    pub verdicts: Vec<JudgedVerdict>,
    /// The remaining differences and their likely causes, if the cluster did not converge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<String>,
    /// The hit count of each coverage probe that was hit, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, u64>,
    /// The problems other than verdicts.
    pub problems: Vec<Problem>,
}

impl RunReport {
    /// Returns the verdicts without the [measurements](JudgedVerdict::is_measurement).
    pub fn checks(&self) -> impl Iterator<Item = &JudgedVerdict> {
        self.verdicts.iter().filter(|judged| !judged.is_measurement())
    }

    /// Applies a change to the current form of the report.
    #[doc(hidden)]
    pub fn update<T>(&mut self, change: impl FnOnce(&mut current::RunReport) -> T) -> T {
        let mut report = current::RunReport::from(&*self);
        let result = change(&mut report);
        *self = report.into();
        result
    }
}

impl From<RunReport> for current::RunReport {
    #[inline]
    fn from(value: RunReport) -> Self {
        let RunReport {
            outcome,
            exit_code,
            campaign,
            seed,
            commit,
            planted,
            about,
            directory,
            replay,
            interrupted,
            notes,
            simulation,
            phases,
            faults,
            versions,
            operations,
            operations_skipped,
            operations_remaining,
            verdicts,
            pending,
            marks,
            problems,
        } = value;
        let Results { verdicts, unavailable, staleness, coverage, rules } = verdicts.into();
        current::RunReport {
            rules,
            overloaded: mention_overload(&notes),
            outcome,
            exit_code,
            campaign,
            seed,
            commit,
            planted,
            about,
            directory,
            replay,
            interrupted,
            notes,
            simulation,
            phases,
            faults,
            versions,
            operations,
            operations_skipped,
            operations_remaining,
            verdicts,
            pending,
            marks,
            problems,
            unavailable,
            staleness,
            coverage,
            operations_prevented: Default::default(),
            roles: Default::default(),
            steps: Vec::new(),
            recoveries: Vec::new(),
            onsets: Vec::new(),
        }
    }
}

impl From<&RunReport> for current::RunReport {
    #[inline]
    fn from(released: &RunReport) -> Self {
        released.clone().into()
    }
}

impl From<current::RunReport> for RunReport {
    #[inline]
    fn from(value: current::RunReport) -> Self {
        let current::RunReport {
            outcome,
            exit_code,
            campaign,
            seed,
            commit,
            planted,
            about,
            directory,
            replay,
            interrupted,
            notes,
            simulation,
            phases,
            faults,
            versions,
            operations,
            operations_skipped,
            operations_remaining,
            verdicts,
            pending,
            marks,
            problems,
            unavailable,
            staleness,
            coverage,
            operations_prevented: _,
            roles: _,
            steps: _,
            recoveries: _,
            onsets: _,
            rules,
            overloaded: _,
        } = value;
        let verdicts = Results { verdicts, unavailable, staleness, coverage, rules }.into();
        RunReport {
            outcome,
            exit_code,
            campaign,
            seed,
            commit,
            planted,
            about,
            directory,
            replay,
            interrupted,
            notes,
            simulation,
            phases,
            faults,
            versions,
            operations,
            operations_skipped,
            operations_remaining,
            verdicts,
            pending,
            marks,
            problems,
        }
    }
}

impl JudgedVerdict {
    /// Returns whether this entry only carries figures, and is not the result of a check.
    #[inline]
    pub fn is_measurement(&self) -> bool {
        stored::is_measurement(self)
    }
}

/// Returns the worst outcome among the verdicts and problems.
#[inline]
pub fn outcome_of(verdicts: &[JudgedVerdict], problems: &[Problem]) -> Outcome {
    let checks = Vec::from_iter(verdicts.iter().filter(|judged| !judged.is_measurement()).cloned());
    current::outcome_of(&checks, problems)
}

/// Applies [`operations_by_phase`] to the case's history, or to its recording if the history is
/// empty.
#[inline]
pub fn operations_of_case(case: &Case, phases: &[Phase]) -> Vec<PhaseOperations> {
    count_by_phase(&spans(case), phases)
}

/// Counts each operation in the phase of its invocation. An operation that was invoked between two
/// phases counts toward the earlier one.
#[inline]
pub fn operations_by_phase(history: &hearsay_checkers::History, phases: &[Phase]) -> Vec<PhaseOperations> {
    count_by_phase(&Vec::from_iter(history.operations.iter().map(Span::of_register)), phases)
}
