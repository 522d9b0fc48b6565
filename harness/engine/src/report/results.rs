//! The results of checking a run, without its description.

use serde::Serialize;

use super::types::RunReport;
use super::{AppliedRule, Coverage, JudgedVerdict, RuleEffect, StalenessMeasurement, outcome_of};
use crate::exit::Outcome;
use crate::record::{Problem, UnavailableFaults};

/// The name of the rule that [`RunReport::require_faults`] applies.
pub(crate) const UNAVAILABLE_FAULT: &str = "unavailable-fault";

/// The fields of a [`RunReport`] that JSON combines in the list `verdicts`.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(into = "Vec<JudgedVerdict>")]
pub struct Results {
    /// The checkers' verdicts.
    pub verdicts: Vec<JudgedVerdict>,
    /// The kinds of faults that the machine could not inject.
    pub unavailable: UnavailableFaults,
    /// The staleness of the reads, if the campaign does not check the `staleness` model.
    pub staleness: Option<StalenessMeasurement>,
    /// The account of what the run tested, which has its own field in JSON.
    pub coverage: Coverage,
    /// The rules that applied, which have their own field too.
    pub rules: Vec<AppliedRule>,
}

impl Results {
    /// Returns the outcome of a run with these results and problems.
    pub fn outcome(&self, problems: &[Problem]) -> Outcome {
        outcome_of(&self.verdicts, problems).max(self.unavailable.outcome())
    }

    /// Returns the staleness of the reads, whether it was checked or only measured.
    pub fn any_staleness(&self) -> Option<StalenessMeasurement> {
        self.staleness.clone().or_else(|| StalenessMeasurement::of_model(self.verdicts.iter().map(|it| &it.verdict)))
    }
}

impl RunReport {
    /// Returns a copy of the results.
    pub fn results(&self) -> Results {
        let RunReport { verdicts, unavailable, staleness, coverage, rules, .. } = self.clone();
        Results { verdicts, unavailable, staleness, coverage, rules }
    }

    /// Makes the outcome `unknown` if a kind of fault was unavailable. A worse outcome remains.
    pub fn require_faults(&mut self) {
        self.unavailable.are_required = true;
        let rule = AppliedRule { rule: UNAVAILABLE_FAULT.to_owned(), effect: RuleEffect::RefusesPass, model: None };
        self.rules.extend((!self.unavailable.kinds.is_empty() && !self.rules.contains(&rule)).then_some(rule));
        self.outcome = self.outcome.max(self.unavailable.outcome());
        self.exit_code = self.outcome.exit_code();
    }
}
