//! Checks the nodes' counters against the campaign's `limits`.
//!
//! Limits find bugs that waste resources without affecting clients, and bugs that a second
//! mechanism masks.

use std::collections::BTreeMap;

use hearsay_checkers::{Judgement, Verdict};
use hearsay_workloads::LIMITS;

use crate::judgment::Run;

pub(super) fn check(run: &Run<'_>) -> Option<Verdict> {
    Some(compare(&run.plan?.limits, &run.record.outcome.counted))
}

/// Checks each counter's total against its minimum and maximum. A counter that no node reported is
/// unknown rather than 0, because its name may be misspelled.
fn compare(limits: &BTreeMap<String, (u64, u64)>, totals: &BTreeMap<String, u64>) -> Verdict {
    let [mut violated, mut missing, mut satisfied] = [const { Vec::new() }; 3];
    let mut verdict = Verdict::new(LIMITS);
    for (name, (min, max)) in limits {
        let Some(count) = totals.get(name) else {
            missing.push(format!("No node reported a counter named {name}. See metrics.jsonl for the valid names."));
            continue;
        };

        verdict.count(name, *count);
        let message = format!("The counter {name} totals {count}; the campaign allows {min} to {max}.");
        if (min..=max).contains(&count) {
            satisfied.push(message);
        } else {
            violated.push(message);
            let side = if count < min { "few" } else { "many" };
            verdict.found(&format!("too-{side}-{}", name.replace('_', "-")), 1);
        }
    }

    let (judgement, explanation) = match (violated.is_empty(), missing.is_empty()) {
        (false, _) => (Judgement::Violated, violated),
        (true, false) => (Judgement::Unknown, missing),
        (true, true) => (Judgement::Holds, satisfied),
    };
    Verdict { judgement, explanation, violations: verdict.kinds.len() as u64, ..verdict }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_checkers::Judgement::{Holds, Unknown, Violated};

    #[test]
    fn bounds_are_inclusive_and_an_unreported_counter_is_unknown() {
        let limits = [("hints_stored".to_owned(), (2, 5))].into();
        let judgement_of = |name: &str, count| compare(&limits, &[(name.to_owned(), count)].into()).judgement;
        assert_eq!([1, 2, 5, 6].map(|count| judgement_of("hints_stored", count)), [Violated, Holds, Holds, Violated]);
        assert_eq!(judgement_of("hints_dropped", 3), Unknown);
    }
}
