//! The results of the user's own programs: the drivers and checks of the `command` workload, and
//! the assertions that they and the nodes report.
//!
//! ```text
//! exits.rs       the verdict `command`
//!   traffic.rs   the packets that a pass needs
//! assertions.rs  the verdict `assertions`, and the untested assertions
//! history.rs     the histories that the programs wrote, and the verdicts of the built-in models
//! ```

mod assertions;
mod exits;
pub(crate) mod history;
#[cfg(test)]
mod tests;
mod traffic;

use hearsay_checkers::{Judgement, KindCount, Reason, Verdict};
use hearsay_support::internal::OrderBy;

pub use assertions::{GOAL_PREFIX, expected_verdicts, goals};
pub(crate) use exits::judge_exits;
pub use history::store_history;

use crate::forbidden_logs::MATCH_TIMES;

#[cfg(not(without_legacy))]
pub use crate::legacy::queries::expectations_of;

/// A failure that a program reported.
struct Failure {
    kind: String,
    /// The nanoseconds since the start of the workload.
    time: u64,
    explanation: String,
}

/// Returns the time in nanoseconds at which a program first failed or reported a failed assertion.
pub fn failure_time(verdict: &Verdict) -> Option<u64> {
    crate::forbidden_logs::first_match_time(verdict)
}

fn holds(checker: &str, explanation: Vec<String>) -> Verdict {
    Verdict { judgement: Judgement::Holds, explanation, ..Verdict::new(checker) }
}

fn unknown(checker: &str, explanation: Vec<String>) -> Verdict {
    let evidence = [(Reason::NotObserved.name().to_owned(), 1.0)].into();
    Verdict { judgement: Judgement::Unknown, evidence, ..holds(checker, explanation) }
}

/// Returns a violation that explains the first failure of each kind, or `None` without failures.
fn violated(checker: &str, mut failures: Vec<Failure>) -> Option<Verdict> {
    const EXPLAINED_MAX: usize = 10;
    failures.order_by_key(|failure| failure.time);
    let evidence = [(MATCH_TIMES[0].to_owned(), failures.first()?.time as f64 / 1e6)].into();
    let violations = failures.len() as u64;
    let mut verdict = Verdict { judgement: Judgement::Violated, violations, evidence, ..holds(checker, Vec::new()) };

    for Failure { kind, explanation, .. } in failures {
        if let Some(known) = verdict.kinds.iter_mut().find(|known| known.kind == kind) {
            known.count += 1;
        } else {
            verdict.kinds.push(KindCount { kind, count: 1 });
            verdict.explanation.push(explanation);
        }
    }
    verdict.explanation.truncate(EXPLAINED_MAX);
    Some(verdict)
}

fn seconds(nanoseconds: u64) -> String {
    format!("{:.1} s", nanoseconds as f64 / 1e9)
}
