//! Withholds violations that the harness itself may have caused by not executing a `sync` call.

use hearsay_checkers::{Judgement, Reason};

use crate::exit::Outcome;
use crate::report::{JudgedVerdict, Problem, ProblemKind, required_outcome};

/// Turns violations and unexpected exits into `unknown` if the problems include
/// [`ProblemKind::SyncNotHonored`]. Lost data can only break a model, so that problem is removed if
/// nothing was violated.
pub fn withhold_violations(verdicts: &mut [JudgedVerdict], problems: &mut Vec<Problem>) {
    let is_cause = |problem: &Problem| problem.kind == ProblemKind::SyncNotHonored;
    let Some(cause) = problems.iter().find(|problem| is_cause(problem)).cloned() else { return };
    let mut is_relevant = false;
    for judged in verdicts.iter_mut().filter(|judged| judged.verdict.judgement == Judgement::Violated) {
        let verdict = &mut judged.verdict;
        verdict.judgement = Judgement::Unknown;
        verdict.explanation.insert(0, format!("The following may not be the system's fault: {}.", cause.message));
        verdict.evidence.insert(Reason::NotObserved.name().to_owned(), 1.0);
        (verdict.violations, verdict.liveness) = (0, false);
        verdict.kinds.clear();
        judged.outcome = required_outcome(judged.expectation, verdict);
        is_relevant |= judged.outcome != Outcome::AsExpected;
    }
    // A node that lost synced data may refuse to start.
    for problem in problems.iter_mut().filter(|problem| problem.kind == ProblemKind::NodeDied) {
        problem.kind = ProblemKind::SyncNotHonored;
        is_relevant = true;
    }
    // An earlier call may have withheld a verdict already.
    is_relevant |= problems.iter().filter(|problem| is_cause(problem)).count() > 1;
    if !is_relevant {
        problems.retain(|problem| !is_cause(problem));
    }
}
