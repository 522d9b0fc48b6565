//! Checks that no node exited unexpectedly. Histories do not record exits, so the verdict is
//! derived from the run's problems.

use hearsay_checkers::{Judgement, KindCount, Verdict};
use hearsay_workloads::RESTARTS;

use crate::record::problem::{Problem, ProblemKind};

pub(super) fn check(problems: &[Problem]) -> Verdict {
    let exits = problems.iter().filter(|problem| problem.kind == ProblemKind::NodeDied);
    let mut verdict =
        Verdict { explanation: exits.map(|problem| problem.message.clone()).collect(), ..Verdict::new(RESTARTS) };
    let count = verdict.explanation.len() as u64;
    verdict.evidence.insert("ended_by_itself".to_owned(), count as f64);
    if count == 0 {
        return Verdict {
            judgement: Judgement::Holds,
            explanation: vec!["No node exited unexpectedly.".to_owned()],
            ..verdict
        };
    }
    let kinds = vec![KindCount { kind: "ended-by-itself".to_owned(), count }];
    Verdict { judgement: Judgement::Violated, violations: count, kinds, ..verdict }
}
