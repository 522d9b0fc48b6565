//! Derives the outcome of a run from its verdicts, expectations and problems.

use hearsay_checkers::{Judgement, Verdict};
use hearsay_workloads::Expectation;

use super::JudgedVerdict;
use crate::exit::Outcome;
use crate::record::Problem;

/// Returns the outcome of comparing a verdict with its expectation.
pub fn required_outcome(expectation: Expectation, verdict: &Verdict) -> Outcome {
    match (expectation, verdict.judgement) {
        (Expectation::Any, _) => Outcome::AsExpected,
        (_, Judgement::Unknown) => Outcome::Unknown,
        (Expectation::Holds, Judgement::Holds) | (Expectation::Violated, Judgement::Violated) => Outcome::AsExpected,
        (Expectation::Holds, Judgement::Violated) if verdict.liveness => Outcome::NotConverged,
        (Expectation::Holds, Judgement::Violated) => Outcome::Violation,
        // The campaign is designed to violate this model, so the harness has missed the violation.
        (Expectation::Violated, Judgement::Holds) => Outcome::Violation,
    }
}

impl JudgedVerdict {
    /// Compares a verdict with its expectation.
    pub(crate) fn new(expectation: Expectation, verdict: Verdict) -> JudgedVerdict {
        JudgedVerdict { expectation, outcome: required_outcome(expectation, &verdict), verdict }
    }
}

/// Returns the worst outcome among the verdicts and problems.
pub fn outcome_of(verdicts: &[JudgedVerdict], problems: &[Problem]) -> Outcome {
    let judged = verdicts.iter().map(|judged| judged.outcome);
    let others = problems.iter().map(|problem| problem.kind.outcome());
    // A run that checked nothing is not a pass.
    judged.chain(others).max().unwrap_or(Outcome::Unknown)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::ProblemKind;
    use super::*;

    fn verdict(judgement: Judgement, liveness: bool) -> Verdict {
        Verdict {
            checker: "convergence".to_owned(),
            judgement,
            liveness,
            explanation: Vec::new(),
            operations: Vec::new(),
            violations: 0,
            evidence: BTreeMap::new(),
            kinds: Vec::new(),
            assumptions: Vec::new(),
        }
    }

    #[test]
    fn every_expectation_against_every_judgement() {
        use Expectation as E;
        use Judgement as J;
        use Outcome as O;
        let table = [
            (E::Holds, J::Holds, O::AsExpected),
            (E::Holds, J::Violated, O::Violation),
            (E::Holds, J::Unknown, O::Unknown),
            (E::Violated, J::Holds, O::Violation),
            (E::Violated, J::Violated, O::AsExpected),
            (E::Violated, J::Unknown, O::Unknown),
            (E::Any, J::Holds, O::AsExpected),
            (E::Any, J::Violated, O::AsExpected),
            (E::Any, J::Unknown, O::AsExpected),
        ];
        for (expectation, judgement, outcome) in table {
            let found = required_outcome(expectation, &verdict(judgement, false));
            assert_eq!(found, outcome, "{expectation:?} {judgement:?}");
        }
        assert_eq!(required_outcome(E::Holds, &verdict(J::Violated, true)), O::NotConverged);
        assert_eq!(required_outcome(E::Violated, &verdict(J::Violated, true)), O::AsExpected);
    }

    #[test]
    fn a_violation_outranks_an_ineffective_fault() {
        let judged = |outcome| JudgedVerdict {
            expectation: Expectation::Holds,
            outcome,
            verdict: verdict(Judgement::Violated, false),
        };
        let ineffective = Problem::new(ProblemKind::FaultDidNotBite, String::new());
        assert_eq!(outcome_of(&[judged(Outcome::Violation)], std::slice::from_ref(&ineffective)), Outcome::Violation);
        assert_eq!(outcome_of(&[judged(Outcome::AsExpected)], &[ineffective]), Outcome::Unknown);
        assert_eq!(outcome_of(&[judged(Outcome::AsExpected)], &[]), Outcome::AsExpected);
    }
}
