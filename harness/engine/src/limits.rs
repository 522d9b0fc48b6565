//! Whether what the nodes counted is within the limits of the campaign. It finds mistakes that cost without harming a client, and those
//! that a second mechanism covers for.

use std::collections::BTreeMap;

use hearsay_checkers::{Judgement, KindCount, Verdict};
use hearsay_workloads::{Expectation, LIMITS};

use crate::report::{JudgedVerdict, required_outcome};

/// Judges sums of counters by their least and most. A counter that no node told of is not taken for 0: its name may be misspelt.
pub(super) fn judge_limits(limits: &BTreeMap<String, (u64, u64)>, counted: &BTreeMap<String, u64>) -> JudgedVerdict {
    let (mut broken, mut missing, mut kept) = (Vec::new(), Vec::new(), Vec::new());
    let (mut kinds, mut evidence) = (Vec::new(), BTreeMap::new());
    for (name, (least, most)) in limits {
        let Some(count) = counted.get(name) else {
            missing.push(format!("No node reported a counter named {name}. See metrics.jsonl for the valid names."));
            continue;
        };
        evidence.insert(name.clone(), *count as f64);
        let sentence = format!("The counter {name} totals {count}; the campaign allows {least} to {most}.");
        if (least..=most).contains(&count) {
            kept.push(sentence);
        } else {
            broken.push(sentence);
            let side = if count < least { "few" } else { "many" };
            kinds.push(KindCount { kind: format!("too-{side}-{}", name.replace('_', "-")), count: 1 });
        }
    }
    let (judgement, explanation) = match (broken.is_empty(), missing.is_empty()) {
        (false, _) => (Judgement::Violated, broken),
        (true, false) => (Judgement::Unknown, missing),
        (true, true) => (Judgement::Holds, kept),
    };
    let verdict = Verdict {
        checker: LIMITS.to_owned(),
        judgement,
        liveness: false,
        explanation,
        operations: Vec::new(),
        violations: kinds.len() as u64,
        evidence,
        kinds,
        assumptions: Vec::new(),
    };
    JudgedVerdict { expectation: Expectation::Holds, outcome: required_outcome(Expectation::Holds, &verdict), verdict }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Outcome::{AsExpected, Unknown, Violation};

    #[test]
    fn both_ends_are_allowed_and_what_nobody_counts_is_unknown() {
        let limits = [("hints_stored".to_owned(), (2, 5))].into();
        let judged = |name: &str, count| judge_limits(&limits, &[(name.to_owned(), count)].into()).outcome;
        assert_eq!(
            [1, 2, 5, 6].map(|count| judged("hints_stored", count)),
            [Violation, AsExpected, AsExpected, Violation]
        );
        assert_eq!(judged("hints_dropped", 3), Unknown);
    }
}
