//! Checks a semaphore whose permits are acquired and released one or several at a time.
//!
//! The number of permits comes from [`crate::DataOptions::semaphore_permits`], or from the value of
//! an `init` or `create` operation. Without either, the verdict is unknown and reports the most
//! permits held at once. If the values name owners, each owner may release only its own permits.
//! Otherwise any process may release any permit.
//!
//! An indeterminate release of several permits is treated as if each could be released separately.
//! This can miss a violation but never reports a false one.

use super::check::check_locks;
use super::holders::{Rules, analyze};
use super::operations::{self, LockOperations, ValueRole, acquires, find_field, matches_name};
use crate::checker::context::Context;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, Properties, TimeOrder};
use crate::verdict::Verdict;
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

/// The `semaphore` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "semaphore",
    meaning: "The number of permits held at any time never exceeds the number that the semaphore has, and only \
        acquired permits are released.",
    source: "Dijkstra, Cooperating sequential processes, 1965; Kingsbury, Jepsen: hazelcast (CP semaphore), 2019",
    domain: Domain::Exclusive { vocabulary: &super::mutex::OPERATIONS, applies, compatible: &[] },
    order: TimeOrder::Needed,
    properties: Properties::LOCK,
    check,
};

fn applies(workload: &Workload<'_>) -> bool {
    operations::applies(workload.history) && has_permits(workload.history)
}

fn check(history: &History<'_>, context: &Context<'_>) -> Verdict {
    let declared = declared_permits(history);
    check_locks(
        CHECKER.name,
        history,
        context,
        |_: &[PairedOperation<'_>], lock_ops: &LockOperations<'_, '_>, verdict| {
            let rules = |permits| Rules { is_exclusive: false, is_reentrant: true, permits };
            if let Some(permits) = context.options.data.semaphore_permits.or(declared) {
                verdict.count("permits", permits);
                return Ok(rules(permits));
            }
            let held = analyze(lock_ops, rules(u64::MAX)).held_max;
            verdict.count("held_max", held);
            Err(format!(
                "The history does not state how many permits the semaphore has; the most that were definitely held \
             at once is {held}. Record the number in an `init` operation, or set `data.semaphore_permits` in \
             `--options`."
            ))
        },
    )
}

/// Returns the number of permits that an `init` or `create` operation declares.
fn declared_permits(history: &History<'_>) -> Option<u64> {
    let mut records =
        history.client_events().filter(|record| matches_name(record.f(), "init") || matches_name(record.f(), "create"));
    let declared = |value: &Datum| find_field(value, &["permits", "count"]).unwrap_or(value).as_int();
    records.find_map(|record| declared(record.value())).and_then(|permits| u64::try_from(permits).ok())
}

/// Whether a recording declares a number of permits, or acquires permits explicitly.
fn has_permits(history: &History<'_>) -> bool {
    let counts = |value: &Datum| find_field(value, &["permits"]).is_some();
    let named = |f: &str| acquires(f).is_some() && f.to_ascii_lowercase().contains("permit");
    declared_permits(history).is_some()
        || ValueRole::of(history) == ValueRole::Permits
        || history.client_events().any(|record| named(record.f()) || counts(record.value()))
}
