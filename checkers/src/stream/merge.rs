//! Verdicts on parts of the keys, put together.

use crate::util::text::counted;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// One verdict over all parts, for a model that judges each key by itself: the explanation is that of the first part with
/// the worst judgement. A part that could not have been stale takes nothing from what the others show.
pub(crate) fn together(parts: Vec<Verdict>) -> Verdict {
    let count = parts.len() as u64;
    let says_nothing = |part: &Verdict| part.reason() == Some(Reason::NothingToJudge);
    let of = |judgement| {
        parts
            .iter()
            .position(|part| part.judgement == judgement && (judgement != Judgement::Unknown || !says_nothing(part)))
    };
    let worst =
        of(Judgement::Violated).or_else(|| of(Judgement::Unknown)).or_else(|| of(Judgement::Holds)).unwrap_or(0);
    let mut verdict = parts[worst].clone();
    for (_, part) in parts.into_iter().enumerate().filter(|(at, _)| *at != worst) {
        verdict.add_evidence(part.evidence);
        verdict.violations += part.violations;
        part.kinds.into_iter().for_each(|kind| verdict.found(&kind.kind, kind.count));
        part.assumptions.into_iter().for_each(|assumption| verdict.assume(assumption));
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
