//! Checks that a store's revision never decreases. The revision is the logical clock on which
//! watches, fencing tokens and comparisons depend.
//!
//! A `revision` operation returns an integer that must not be less than that of any operation that
//! completed before it began. Other operations only advance the revision. The verdict is unknown if
//! no request began after an increase was observed.
//!
//! An imported history may instead have the revision of each operation in a field of its own.

use std::collections::BTreeMap;

use crate::checker::context::Context;
use crate::checker::per_key::{self, IDLE_KEYS, operation_label};
use crate::checker::read_results::is_read;
use crate::checker::vocabulary::{Signature, Vocabulary};
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::kind::Kind;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::event::Function;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::{capitalized, counted};

/// The `monotonic-revisions` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "monotonic-revisions",
    meaning: "The store's revision number never decreases: no request returns a lower revision than a request \
        that completed before it began.",
    source: "etcd, issue 17780, 2024: revision decreasing after panic during compaction",
    domain: Domain::Exclusive {
        vocabulary: &OPERATIONS,
        applies: |workload| workload.has("revision") && !workload.has("read"),
        compatible: &[],
    },
    order: TimeOrder::Needed,
    properties: Properties::DEFAULT,
    check,
};

/// The model makes no assumption about what advances the revision, so every kind of write fits.
static OPERATIONS: Vocabulary = Vocabulary::of(&[Signature::any(|op| {
    matches!(op.f(), "revision" | "cas" | "txn") || Function::of_register(op.f()).is_some()
})]);

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let mut operations = per_key::all_operations(history).unwrap_or_default();
    let has_requests = operations.iter().any(|operation| operation.f() == "revision" && field(operation).is_none());
    operations.retain(|operation| field(operation).is_some());
    if context.is_run() || has_requests || operations.is_empty() {
        return per_key::check_each_key_filtered(CHECKER.name, history, |f| f == "revision", &check_key);
    }

    let each_key = per_key::check_each_key(CHECKER.name, history, |operations, verdict| {
        let numbered: Vec<_> = operations.iter().copied().filter(|operation| field(operation).is_some()).collect();
        let mut verdict = check_key(&numbered, verdict);
        if verdict.judgement == Judgement::Unknown {
            verdict.count(IDLE_KEYS, 1);
        }
        verdict
    });
    let store = check_key(&with_store_revisions(operations), Verdict::new(CHECKER.name));
    if each_key.judgement == Judgement::Violated || store.judgement == Judgement::Unknown { each_key } else { store }
}

/// Returns the revision in the field of a successful operation. Clients log 0 if they have none.
fn field(operation: &PairedOperation<'_>) -> Option<i64> {
    if !operation.is_ok() {
        return None;
    }
    let revision = operation.completion()?.version()?;
    i64::try_from(revision).ok().filter(|revision| *revision > 0)
}

/// Keeps the operations whose field has the revision of the store, and not that of their key.
fn with_store_revisions(mut operations: Vec<PairedOperation<'_>>) -> Vec<PairedOperation<'_>> {
    let writes = || operations.iter().filter(|operation| !is_read(operation.f()) && operation.f() != "revision");
    let first_revisions: BTreeMap<_, _> = writes().rev().map(|write| (write.key(), field(write))).collect();
    if first_revisions.len() > 1 && first_revisions.values().all(|revision| *revision == Some(1)) {
        return Vec::new();
    }

    // A read may report when its key last changed. It reports the store's revision if that revision
    // belongs to a write of another key.
    let keys: BTreeMap<_, _> = writes().map(|write| (field(write), write.key())).collect();
    let mut reads = operations.iter().filter(|operation| is_read(operation.f()));
    if !reads.any(|read| keys.get(&field(read)).is_some_and(|key| *key != read.key())) {
        operations.retain(|operation| !is_read(operation.f()));
    }
    operations
}

/// Compares each revision with the highest revision that was returned before its request began.
fn check_key(operations: &[PairedOperation<'_>], mut verdict: Verdict) -> Verdict {
    let mut revisions = Vec::new();
    for operation in operations.iter().filter(|operation| operation.is_ok()) {
        let requested = if operation.f() == "revision" { operation.result().and_then(Datum::as_int) } else { None };
        let Some(revision) = requested.or_else(|| field(operation)) else {
            let who = capitalized(&operation_label(operation));
            let value = operation.value();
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
    by_end.sort_by_key(|(_, operation)| operation.ended.map(u64::from));
    let mut by_end = by_end.into_iter().peekable();
    let mut highest = None;
    let mut first_violation = None;
    let mut constrained_requests = 0;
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
        verdict.found(Kind::RevisionWentBack, verdict.violations);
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
