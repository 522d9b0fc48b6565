//! The serializable types of a run's report.

use std::collections::BTreeMap;

use hearsay_checkers::{Phase, Verdict};
use hearsay_workloads::Expectation;
use serde::{Deserialize, Serialize};

use super::{Coverage, PhaseOperations, RecoveryTimes, StalenessMeasurement};
use crate::exit::Outcome;
use crate::record::{FaultReport, Problem, Simulation, StepReport, UnavailableFaults, VersionSpan};
use crate::schedule::NodeRoles;

/// The complete result of a run or a check, which is stored as `verdict.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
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
    /// The role of each node, if the subject has roles.
    #[serde(default, skip_serializing_if = "NodeRoles::is_empty")]
    pub roles: NodeRoles,
    /// The phases that ran.
    pub phases: Vec<Phase>,
    /// The faults, in plan order.
    pub faults: Vec<FaultReport>,
    /// The times of the recoveries from the faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recoveries: Vec<RecoveryTimes>,
    /// The results of the steps, if the campaign is a scenario.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub steps: Vec<StepReport>,
    /// The versions that each node ran, if the plan has an upgrade.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<VersionSpan>,
    /// The operation statistics of each phase.
    pub operations: Vec<PhaseOperations>,
    /// Planned operations that were not started because they were overdue.
    pub operations_skipped: u64,
    /// Planned operations that were still waiting when the workload ended.
    pub operations_remaining: u64,
    /// The skipped or remaining operations that an outage prevented.
    #[serde(default, skip_serializing_if = "PreventedOperations::is_zero")]
    pub operations_prevented: PreventedOperations,
    /// The account of what the run tested.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    pub coverage: Coverage,
    /// The checkers' verdicts.
    pub verdicts: Vec<JudgedVerdict>,
    /// The periods in which the violations arose. A model's first entry belongs to the kind that it explains first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub onsets: Vec<super::Onset>,
    /// The kinds of faults that the machine could not inject.
    #[serde(skip)]
    pub unavailable: UnavailableFaults,
    /// The staleness of the reads, if the campaign does not check the `staleness` model.
    #[serde(skip)]
    pub staleness: Option<StalenessMeasurement>,
    /// The remaining differences and their likely causes, if the cluster did not converge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<String>,
    /// The hit count of each coverage probe that was hit, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, u64>,
    /// The problems other than verdicts.
    pub problems: Vec<Problem>,
    /// The rules that changed a verdict or the outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<AppliedRule>,
    /// Whether the machine was overloaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overloaded: bool,
}

/// A rule that applied to a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedRule {
    /// The name of the rule.
    pub rule: String,
    /// The effect of the rule.
    pub effect: RuleEffect,
    /// The model whose verdict changed. Other rules concern the entire run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
}

impl std::fmt::Display for AppliedRule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "`{}` {}", self.rule, self.effect.words())?;
        self.model.iter().try_for_each(|model| write!(f, " ({model})"))
    }
}

/// The way in which a rule changes the verdict of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuleEffect {
    /// A failure is no longer attributed to the system, but the run cannot pass.
    WithdrawsFailure,
    /// The run cannot pass.
    RefusesPass,
    /// The run fails although the checker found no violation.
    AddsFailure,
    /// A requirement does not apply, so the run can pass.
    Exempts,
}

impl RuleEffect {
    /// Returns the text that reports and the manual show.
    pub fn words(self) -> &'static str {
        match self {
            RuleEffect::WithdrawsFailure => "withdraws a failure",
            RuleEffect::RefusesPass => "refuses a pass",
            RuleEffect::AddsFailure => "adds a failure",
            RuleEffect::Exempts => "grants an exemption",
        }
    }
}

/// The numbers of planned operations that never started, because an outage blocked their clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreventedOperations {
    /// All such operations of the fault phase.
    pub total: u64,
    /// The operations that were due while a fault was active.
    pub in_faults: u64,
}

impl PreventedOperations {
    fn is_zero(&self) -> bool {
        self.total == 0
    }
}

/// A verdict together with its expectation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JudgedVerdict {
    /// The expected verdict.
    pub expectation: Expectation,
    /// The outcome of comparing the verdict with the expectation.
    pub outcome: Outcome,
    /// The checker's verdict.
    pub verdict: Verdict,
}
