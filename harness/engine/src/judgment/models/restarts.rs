//! Checks that no node exited unexpectedly. Histories do not record exits, so the verdict is
//! derived from the run's problems.

use hearsay_checkers::{Judgement, Verdict};
use hearsay_workloads::RESTARTS;

use crate::judgment::Run;
use crate::record::ProblemKind;

pub(super) fn check(run: &Run<'_>) -> Verdict {
    let exits = run.record.outcome.problems.iter().filter(|problem| problem.kind == ProblemKind::NodeDied);
    let mut verdict = Verdict { violations: exits.clone().count() as u64, ..Verdict::new(RESTARTS) };
    verdict.count("ended_by_itself", verdict.violations);
    if verdict.violations == 0 {
        return verdict.because(Judgement::Holds, "No node exited unexpectedly.");
    }
    verdict.found("ended-by-itself", verdict.violations);
    exits.fold(verdict, |verdict, exit| verdict.because(Judgement::Violated, &exit.message))
}
