//! Merges the verdicts for disjoint groups of keys.

use crate::util::text::counted;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// Merges the verdicts of a per-key model. The explanation comes from the first part with the worst
/// result. A part in which no read could have been stale does not weaken the others.
pub(crate) fn merge_verdicts(parts: Vec<Verdict>) -> Verdict {
    let count = parts.len() as u64;
    let is_vacuous = |part: &Verdict| part.reason() == Some(Reason::NothingToJudge);
    let first_with = |judgement| {
        parts
            .iter()
            .position(|part| part.judgement == judgement && (judgement != Judgement::Unknown || !is_vacuous(part)))
    };
    let worst = first_with(Judgement::Violated)
        .or_else(|| first_with(Judgement::Unknown))
        .or_else(|| first_with(Judgement::Holds))
        .unwrap_or(0);

    let mut verdict = parts[worst].clone();
    for (_, part) in parts.into_iter().enumerate().filter(|(at, _)| *at != worst) {
        verdict.add_evidence(part.evidence);
        verdict.violations += part.violations;
        for kind in part.kinds {
            verdict.found(&kind.kind, kind.count);
        }
        for assumption in part.assumptions {
            verdict.assume(assumption);
        }
    }

    if count > 1 && verdict.judgement == Judgement::Holds {
        let number = |name: &str| verdict.evidence.get(name).copied().unwrap_or_default() as u64;
        verdict.explanation = vec![format!(
            "Checked {}: {} could have been stale, and none was. The keys were checked in {}.",
            counted(number("reads_judged"), "read"),
            number("reads_possibly_stale"),
            counted(count, "part")
        )];
    }
    verdict
}
