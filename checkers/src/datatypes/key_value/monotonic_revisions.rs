//! Checks that a store's revision never decreases. The revision is the logical clock on which
//! watches, fencing tokens and comparisons depend.
//!
//! A `revision` operation returns an integer that must not be less than that of any operation that
//! completed before it began. Other operations only advance the revision. The verdict is unknown if
//! no request began after an increase was observed.

use crate::checker::case::Case;
use crate::checker::per_key::{self, IDLE_KEYS, operation_label};
use crate::checker::{Checker, Domain, TimeOrder};
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::{capitalized, counted};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The `monotonic-revisions` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-revisions",
    meaning: "The store's revision number never decreases: no request returns a lower revision than a request \
        that completed before it began.",
    source: "etcd, issue 17780, 2024: revision decreasing after panic during compaction",
    domain: Domain::Exclusive {
        applies: |workload| workload.has("revision") && !workload.has("read"),
        compatible: &[],
    },
    order: TimeOrder::Needed,
    check,
};

fn check(case: &Case, _options: &CheckOptions) -> Verdict {
    per_key::check_each_key_filtered(CHECKER.name, case, |f| f == "revision", &check_key)
}

/// Compares each revision with the highest revision that was returned before its request began.
fn check_key(operations: &[RecordedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let mut revisions = Vec::new();
    for operation in operations.iter().filter(|operation| operation.is_ok()) {
        let Some(revision) = operation.value().as_int() else {
            let (who, value) = (capitalized(&operation_label(operation)), operation.value());
            return verdict
                .unknown(Reason::Malformed, format!("{who} received the revision {value}, which is not an integer."));
        };
        revisions.push((revision, operation));
    }
    let Some(lowest) = revisions.iter().map(|(revision, _)| *revision).min() else {
        verdict.count(IDLE_KEYS, 1);
        return verdict
            .unknown(Reason::NothingToJudge, "No operation returned a revision, so there is nothing to check.");
    };
    let mut by_end = revisions.clone();
    by_end.sort_by_cached_key(|(_, operation)| operation.ended.map(u64::from));
    let mut by_end = by_end.into_iter().peekable();
    let (mut highest, mut first_violation, mut constrained_requests) = (None, None, 0);
    for (revision, operation) in revisions {
        while let Some(completed) = by_end.next_if(|(_, other)| other.ended < Some(operation.began)) {
            highest = highest.into_iter().chain([completed]).max_by_key(|(revision, _)| *revision);
        }
        let Some(before) = highest.filter(|(highest, _)| *highest > lowest) else { continue };
        constrained_requests += 1;
        if revision < before.0 {
            verdict.violations += 1;
            first_violation.get_or_insert([before, (revision, operation)]);
        }
    }
    verdict.count("revisions_at_risk", constrained_requests);
    if let Some(both @ [(from, _), (to, _)]) = first_violation {
        verdict.found("revision-went-back", verdict.violations);
        for (revision, operation) in both {
            verdict.involve(operation.index());
            verdict
                .explanation
                .push(format!("{} received revision {revision}.", capitalized(&operation_label(operation))));
        }
        let message = format!(
            "The first request completed before the second began, so the revision decreased from {from} to {to}."
        );
        return verdict.because(Judgement::Violated, message);
    }
    match constrained_requests {
        0 => verdict.unknown(
            Reason::NothingToJudge,
            "No request for the revision began after an increase had been observed, so a decrease could not be \
             detected.",
        ),
        _ => verdict.because(
            Judgement::Holds,
            format!(
                "{} could have returned a decreased revision, and none did.",
                counted(constrained_requests, "request")
            ),
        ),
    }
}
