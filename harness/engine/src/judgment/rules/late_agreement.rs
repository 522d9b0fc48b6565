//! The rule for polls that are too slow to show an agreement by its deadline.

use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_support::NS_PER_MS;

use crate::judgment::Run;
use crate::record::{Observation, seconds};
use crate::schedule::Topic;

/// The deciding poll begins at the deadline. It may take this long, or a tenth of `converge_within`.
const POLL_TIME_MIN: u64 = 1_000 * NS_PER_MS;

/// Refuses a pass if the polls first showed the agreement after its deadline, because a repair may then have been late.
/// The default deadline is no requirement of the user. It only ends the wait for nodes that still differ.
pub(super) fn late_agreement(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let plan = run.plan.filter(|plan| plan.phases.limits_differences)?;
    if verdict.judgement != Judgement::Holds || !Topic::from_plan(plan)?.checkers().contains(&verdict.checker.as_str())
    {
        return None;
    }

    let (began, agreed) = wait_for_agreement(&run.records.observations)?;
    let limit = plan.phases.converge_within_ms * NS_PER_MS;
    let took = agreed.checked_sub(began)? - run.records.delays.lost(began..agreed);
    if took <= limit + POLL_TIME_MIN.max(limit / 10) {
        return None;
    }

    let sentence = format!(
        "The polls first showed the agreement {} after the workload, so a repair may have missed the limit of {}. \
         Raise `phases.converge_within`, or use fewer keys.",
        seconds(took),
        seconds(limit)
    );
    Some(verdict.clone().unknown(Reason::NotObserved, sentence))
}

/// Returns the start of the wait for an agreement, and the time of the last answer that changed the state before the
/// nodes agreed.
fn wait_for_agreement(observations: &[Observation]) -> Option<(u64, u64)> {
    let mut last_round = 0;
    let mut last_change = 0;
    let mut has_agreed = false;
    for observation in observations {
        match observation {
            Observation::Answer { time, asked, added, removed, .. } => {
                last_round = *asked;
                if !has_agreed && (!added.is_empty() || !removed.is_empty()) {
                    last_change = *time;
                }
            }
            Observation::Deadline { .. } => has_agreed = true,
            Observation::End { waited, .. } => return Some((last_round.saturating_sub(*waited), last_change)),
            _ => {}
        }
    }
    None
}
