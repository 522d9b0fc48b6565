//! Whether nodes come back after faults, judged by the problems of a run: no history tells it.

use hearsay_checkers::{Judgement, KindCount, Verdict};
use hearsay_workloads::{Expectation, RESTARTS};

use crate::report::{JudgedVerdict, Problem, ProblemKind, required_outcome};

/// Takes the processes that ended by themselves out of the problems, and makes a verdict of them.
pub(super) fn judge_restarts(expectation: Expectation, problems: &mut Vec<Problem>) -> JudgedVerdict {
    let of_kind = |kind: ProblemKind| move |problem: &mut Problem| problem.kind == kind;
    let ended: Vec<Problem> = problems.extract_if(.., of_kind(ProblemKind::NodeDied)).collect();
    if !ended.is_empty() {
        // What is gone can't be broken, and nothing could prove any more that the faults were healed.
        let follows = |kind| matches!(kind, ProblemKind::FaultDidNotBite | ProblemKind::HealNotProven);
        problems.retain(|problem| !follows(problem.kind));
    }
    let count = ended.len() as u64;
    let verdict = Verdict {
        checker: RESTARTS.to_owned(),
        judgement: if ended.is_empty() { Judgement::Holds } else { Judgement::Violated },
        liveness: false,
        explanation: match ended.is_empty() {
            true => vec!["No node exited unexpectedly.".to_owned()],
            false => ended.into_iter().map(|problem| problem.message).collect(),
        },
        operations: Vec::new(),
        violations: count,
        evidence: [("ended_by_itself".to_owned(), count as f64)].into(),
        kinds: (count > 0).then(|| KindCount { kind: "ended-by-itself".to_owned(), count }).into_iter().collect(),
        assumptions: Vec::new(),
    };
    JudgedVerdict { expectation, outcome: required_outcome(expectation, &verdict), verdict }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Outcome;
    use crate::report::outcome_of;

    #[test]
    fn a_node_that_ends_is_what_the_campaign_says() {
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
        assert_eq!(outcome_of(&[judged], &problems), Outcome::Unknown, "what is not proven stays so");
    }
}
