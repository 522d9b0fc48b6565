//! Checks that no node exited unexpectedly. Histories do not record exits, so the verdict is
//! derived from the run's problems.

use hearsay_checkers::{Judgement, KindCount, Verdict};
use hearsay_workloads::{Expectation, RESTARTS};

use crate::report::{JudgedVerdict, Problem, ProblemKind, required_outcome};

/// Removes the unexpected exits from `problems` and returns a verdict on them.
pub(super) fn judge_restarts(expectation: Expectation, problems: &mut Vec<Problem>) -> JudgedVerdict {
    let of_kind = |kind: ProblemKind| move |problem: &mut Problem| problem.kind == kind;
    let exits: Vec<Problem> = problems.extract_if(.., of_kind(ProblemKind::NodeDied)).collect();
    if !exits.is_empty() {
        // A dead node can neither be faulted nor recover, so these problems are only consequences.
        let is_consequence = |kind| matches!(kind, ProblemKind::FaultDidNotBite | ProblemKind::HealNotProven);
        problems.retain(|problem| !is_consequence(problem.kind));
    }
    let count = exits.len() as u64;
    let verdict = Verdict {
        judgement: if exits.is_empty() { Judgement::Holds } else { Judgement::Violated },
        explanation: match exits.is_empty() {
            true => vec!["No node exited unexpectedly.".to_owned()],
            false => exits.into_iter().map(|problem| problem.message).collect(),
        },
        violations: count,
        evidence: [("ended_by_itself".to_owned(), count as f64)].into(),
        kinds: (count > 0).then(|| KindCount { kind: "ended-by-itself".to_owned(), count }).into_iter().collect(),
        ..Verdict::new(RESTARTS)
    };
    JudgedVerdict { expectation, outcome: required_outcome(expectation, &verdict), verdict }
}

#[cfg(test)]
mod tests {
    use crate::exit::Outcome;
    use crate::report::expectations::outcome_of;
    use crate::verdicts::restarts::*;

    #[test]
    fn an_unexpected_exit_is_compared_with_the_expectation() {
        let problem = |kind| Problem { kind, message: "n1 exited unexpectedly".to_owned() };
        let table = [
            (Expectation::Violated, true, Outcome::AsExpected),
            (Expectation::Violated, false, Outcome::Violation),
            (Expectation::Holds, true, Outcome::Violation),
            (Expectation::Holds, false, Outcome::AsExpected),
        ];
        for (expectation, ends, outcome) in table {
            let mut problems = match ends {
                true => [ProblemKind::HealNotProven, ProblemKind::NodeDied, ProblemKind::FaultDidNotBite]
                    .map(problem)
                    .into(),
                false => Vec::new(),
            };
            let judged = judge_restarts(expectation, &mut problems);
            assert_eq!(outcome_of(&[judged], &problems), outcome, "{expectation} {ends}");
        }
        let mut problems = vec![problem(ProblemKind::HealNotProven)];
        let judged = judge_restarts(Expectation::Holds, &mut problems);
        assert_eq!(outcome_of(&[judged], &problems), Outcome::Unknown, "the outcome remains unknown");
    }
}
