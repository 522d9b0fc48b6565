//! Decides whether the reported assertions held.
//!
//! An *invariant* (`always`, `unreachable`) fails a run. A *goal* (`sometimes`, `reachable`, or an
//! `always` that must be evaluated) never does, because another run of the batch may reach it.

use hearsay_checkers::{Judgement, Verdict};
use hearsay_support::counted;
use hearsay_workloads::ASSERTIONS;

use super::programs::{Failure, unknown, violated};
use crate::record::facts::assertions::FailedAssertion;
use crate::record::{Assertions, seconds};
use crate::report::JudgedVerdict;

/// The prefix of a goal's name in the evidence of a verdict and in the checks of a batch.
pub const GOAL_PREFIX: &str = "reached: ";

impl Assertions {
    /// Returns a note that names the goals that the run did not reach.
    pub(crate) fn note(&self) -> Option<String> {
        const NAMED_MAX: usize = 10;
        let missed = self.by_message.iter().filter(|(_, assertion)| assertion.reached == Some(false));
        let names = Vec::from_iter(missed.clone().take(NAMED_MAX).map(|(message, _)| format!("`{message}`")));
        let count = missed.count();
        let names = names.join(", ");
        let rest = if count > NAMED_MAX { ", and others in facts.json" } else { "" };
        (count > 0).then(|| format!("this run left {} untested: {names}{rest}", counted(count as u64, "assertion")))
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let failures = self.by_message.iter().filter_map(|(message, assertion)| {
            let FailedAssertion { source, time, location, details } = assertion.first_failure.as_ref()?;
            let mut explanation = format!("The assertion `{message}` failed in {source} at {}.", seconds(*time));
            explanation.extend(location.iter().map(|location| format!("\nlocation: {location}")));
            explanation.extend(details.iter().map(|details| format!("\ndetails: {details}")));
            Some(Failure { kind: message.clone(), time: *time, explanation })
        });

        let mut verdict = violated(ASSERTIONS, failures.collect()).unwrap_or_else(|| match &self.error {
            Some(error) => unknown(ASSERTIONS, vec![format!("Some assertions could not be read, because {error}")]),
            None if self.is_empty() => {
                let reason = "No process reported an assertion. Check that the SDK is enabled in your build.";
                unknown(ASSERTIONS, vec![reason.to_owned()])
            }
            None => {
                let count = counted(self.by_message.len() as u64, "assertion");
                Verdict::new(ASSERTIONS)
                    .because(Judgement::Holds, format!("The processes reported {count} and no failure."))
            }
        });
        verdict.evidence.extend(self.by_message.iter().filter_map(|(message, assertion)| {
            Some((format!("{GOAL_PREFIX}{message}"), f64::from(assertion.reached?)))
        }));
        verdict
    }
}

/// Returns the name of each goal of a run, including [`GOAL_PREFIX`], and whether the run reached it.
pub fn goals(verdicts: &[JudgedVerdict]) -> impl Iterator<Item = (&str, bool)> {
    let verdicts = verdicts.iter().map(|judged| &judged.verdict).filter(|verdict| verdict.checker == ASSERTIONS);
    let goals = verdicts.flat_map(|verdict| &verdict.evidence).filter(|(name, _)| name.starts_with(GOAL_PREFIX));
    goals.map(|(name, reached)| (name.as_str(), *reached > 0.0))
}
