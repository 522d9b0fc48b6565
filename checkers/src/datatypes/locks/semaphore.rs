//! A number of permits that are acquired and given back, one or several at a time.
//!
//! How many there are is an option ([`crate::DataOptions::semaphore_permits`]), or what the history says: the value of an `init` or
//! `create`. Without either, nothing can be too much: the verdict is unknown, and says how many were held at once. Where the
//! values name owners, each gives back what it holds; otherwise anybody may give back what anybody acquired, as semaphores have it.
//! An indeterminate release of several permits counts as if each could come back by itself, which finds too little and never too much.

use super::check::judge;
use super::holders::{Rules, judge as find};
use super::operations::{self, LockOperations, Named, acquires, entry, is_called};
use crate::checker::case::Case;
use crate::checker::workload::Workload;
use crate::checker::{Checker, Domain, TimeOrder};
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::verdict::Verdict;
use crate::verdict::options::CheckOptions;

/// The checker.
pub(crate) const CHECKER: Checker = Checker {
    name: "semaphore",
    meaning: "The number of permits held at any time never exceeds the number that the semaphore has, and only \
        acquired permits are released.",
    source: "Dijkstra, Cooperating sequential processes, 1965; Kingsbury, Jepsen: hazelcast (CP semaphore), 2019",
    domain: Domain::Exclusive { applies: is_about, compatible: &[] },
    order: TimeOrder::Needed,
    check,
};

fn is_about(seen: &Workload<'_>) -> bool {
    operations::is_about(seen.recording) && has_permits(seen.recording)
}

/// Judges a case.
fn check(case: &Case, options: &CheckOptions) -> Verdict {
    let said = case.recording.as_ref().and_then(permits_said);
    judge(CHECKER.name, case, options, |_: &[RecordedOperation<'_>], deeds: &LockOperations<'_, '_>, verdict| {
        let rules = |permits| Rules { is_exclusive: false, is_reentrant: true, permits };
        if let Some(permits) = options.data.semaphore_permits.or(said) {
            verdict.count("permits", permits);
            return Ok(rules(permits));
        }
        let held = find(deeds, rules(u64::MAX)).held_max;
        verdict.count("held_max", held);
        Err(format!(
            "The history does not state how many permits the semaphore has; the most that were definitely held \
             at once is {held}. Record the number in an `init` operation, or set `data.semaphore_permits` in \
             `--options`."
        ))
    })
}

/// The number of permits that a history names.
fn permits_said(recording: &Recording) -> Option<u64> {
    let mut records =
        recording.client_records().filter(|record| is_called(&record.f, "init") || is_called(&record.f, "create"));
    let said = |value: &Datum| entry(value, &["permits", "count"]).unwrap_or(value).as_int();
    records.find_map(|record| said(&record.value)).and_then(|permits| u64::try_from(permits).ok())
}

/// Whether a recording is about permits: it says how many there are, or how many are acquired.
fn has_permits(recording: &Recording) -> bool {
    let counts = |value: &Datum| entry(value, &["permits"]).is_some();
    let named = |f: &str| acquires(f).is_some() && f.to_ascii_lowercase().contains("permit");
    permits_said(recording).is_some()
        || Named::of(recording) == Named::Permits
        || recording.client_records().any(|record| named(&record.f) || counts(&record.value))
}
