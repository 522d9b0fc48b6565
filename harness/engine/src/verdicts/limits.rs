//! Checks the nodes' counters against the campaign's `limits`.
//!
//! Limits find bugs that waste resources without affecting clients, and bugs that a second
//! mechanism masks.

use std::collections::BTreeMap;

use hearsay_checkers::{Judgement, KindCount, Verdict};
use hearsay_workloads::{Expectation, LIMITS};

use crate::report::{JudgedVerdict, required_outcome};

/// Checks each counter's total against its minimum and maximum. A counter that no node reported is
/// unknown rather than 0, because its name may be misspelled.
pub(super) fn judge_limits(limits: &BTreeMap<String, (u64, u64)>, totals: &BTreeMap<String, u64>) -> JudgedVerdict {
    let (mut violated, mut missing, mut satisfied) = (Vec::new(), Vec::new(), Vec::new());
    let (mut kinds, mut evidence) = (Vec::new(), BTreeMap::new());
    for (name, (min, max)) in limits {
        let Some(count) = totals.get(name) else {
            missing.push(format!("No node reported a counter named {name}. See metrics.jsonl for the valid names."));
            continue;
        };

        evidence.insert(name.clone(), *count as f64);
        let message = format!("The counter {name} totals {count}; the campaign allows {min} to {max}.");
        if (min..=max).contains(&count) {
            satisfied.push(message);
        } else {
            violated.push(message);
            let side = if count < min { "few" } else { "many" };
            kinds.push(KindCount { kind: format!("too-{side}-{}", name.replace('_', "-")), count: 1 });
        }
    }

    let (judgement, explanation) = match (violated.is_empty(), missing.is_empty()) {
        (false, _) => (Judgement::Violated, violated),
        (true, false) => (Judgement::Unknown, missing),
        (true, true) => (Judgement::Holds, satisfied),
    };
    let verdict =
        Verdict { judgement, explanation, violations: kinds.len() as u64, evidence, kinds, ..Verdict::new(LIMITS) };
    JudgedVerdict { expectation: Expectation::Holds, outcome: required_outcome(Expectation::Holds, &verdict), verdict }
}

#[cfg(test)]
mod tests {
    use crate::exit::Outcome::{AsExpected, Unknown, Violation};
    use crate::verdicts::limits::*;

    #[test]
    fn bounds_are_inclusive_and_an_unreported_counter_is_unknown() {
        let limits = [("hints_stored".to_owned(), (2, 5))].into();
        let outcome_for = |name: &str, count| judge_limits(&limits, &[(name.to_owned(), count)].into()).outcome;
        assert_eq!(
            [1, 2, 5, 6].map(|count| outcome_for("hints_stored", count)),
            [Violation, AsExpected, AsExpected, Violation]
        );
        assert_eq!(outcome_for("hints_dropped", 3), Unknown);
    }
}
