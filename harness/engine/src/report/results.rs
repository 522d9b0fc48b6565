//! The results of checking a run, without its description.

use hearsay_checkers::{STALENESS, Staleness, Verdict};
use serde::Serialize;

use super::expectations::outcome_of;
use super::types::RunReport;
use super::{AppliedRule, Coverage, JudgedVerdict, RuleEffect};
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

    /// Makes the outcome `unknown` if a kind of fault was unavailable, even an optional one. A worse outcome remains.
    pub fn require_faults(&mut self) {
        self.unavailable.are_required = true;
        let rule = AppliedRule { rule: UNAVAILABLE_FAULT.to_owned(), effect: RuleEffect::RefusesPass, model: None };
        self.rules.extend((!self.unavailable.kinds.is_empty() && !self.rules.contains(&rule)).then_some(rule));
        self.outcome = self.outcome.max(self.unavailable.outcome());
        self.exit_code = self.outcome.exit_code();
    }
}

/// The figures of staleness. They are not a check, and never affect the outcome of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct StalenessMeasurement {
    /// The figures, or the reason why there are none.
    pub figures: Result<Staleness, String>,
    /// The output of the checker, which `verdict.json` stores.
    pub(super) source: Verdict,
}

impl StalenessMeasurement {
    /// Decodes the output of the `staleness` checker.
    pub fn new(source: Verdict) -> StalenessMeasurement {
        let figures = Staleness::of(&source).ok_or_else(|| source.explanation.first().cloned().unwrap_or_default());
        StalenessMeasurement { figures, source }
    }

    /// Returns the figures of the `staleness` model, if one of the verdicts belongs to it.
    pub fn of_model<'a>(verdicts: impl IntoIterator<Item = &'a Verdict>) -> Option<StalenessMeasurement> {
        verdicts
            .into_iter()
            .find(|verdict| verdict.checker == STALENESS && !super::migrate::lacks_figures(verdict))
            .cloned()
            .map(Self::new)
    }
}
