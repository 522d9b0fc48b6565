//! Checks a recording (a history with arbitrary operations and values) key by key, and formats
//! operations for explanations. The models of data types other than registers share this code.
//!
//! As in Jepsen's independent tests, a recording with keys ([`Recording::split_keys`]) is violated
//! if any key is violated, otherwise unknown if any key is unknown, and otherwise holds. An idle
//! key has no acknowledged operation that the model constrains. It is counted but does not affect
//! the verdict. Operations are ordered by their position in the recording, not by their timestamps.

use std::collections::BTreeMap;

use super::case::Case;
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::summary::OperationSummary;
use crate::util::text::{self, counted};
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// The maximum number of elements that a message lists. The rest are counted.
const LISTED_ELEMENTS_MAX: usize = 5;

/// The evidence entry with which a model marks a key as idle. A key whose operations the model
/// cannot parse is not idle.
pub(crate) const IDLE_KEYS: &str = "idle_keys";

/// Returns whether a verdict is unknown only because the history contains nothing that could
/// violate the model. Such a verdict does not weaken the verdicts of other models. If every verdict
/// is of this kind, the overall result is unknown.
///
/// ```
/// use hearsay_checkers::{CheckOptions, dsl, has_nothing_to_judge, judge};
///
/// let case = dsl::case("0 :invoke :dequeue nil\n0 :ok :dequeue nil").unwrap();
/// let verdicts = judge(&case, &["queue"], &CheckOptions::default()).unwrap();
/// assert!(has_nothing_to_judge(&verdicts[0]));
/// ```
pub fn has_nothing_to_judge(verdict: &Verdict) -> bool {
    verdict.reason().is_some_and(Reason::is_vacuous)
}

/// Runs `check` on each key of the case's recording. `check` receives the key's operations in
/// invocation order and an empty verdict, which it completes.
pub(crate) fn check_each_key(
    name: &str,
    case: &Case,
    check: impl Fn(&[RecordedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    check_each_key_filtered(name, case, |_| true, &check)
}

/// Like [`check_each_key`], but in a run, a key with nothing to judge is idle if `is_idle` accepts
/// its operations. A run retires its keys, so some of them get very few operations.
pub(crate) fn check_each_short_lived_key(
    name: &str,
    case: &Case,
    is_idle: fn(&[RecordedOperation<'_>]) -> bool,
    check: impl Fn(&[RecordedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    check_each_key(name, case, |operations, verdict| {
        let mut verdict = check(operations, verdict);
        if case.is_run() && verdict.reason() == Some(Reason::NothingToJudge) && is_idle(operations) {
            verdict.count(IDLE_KEYS, 1);
        }
        verdict
    })
}

/// Like [`check_each_key`], but only for operations whose function passes `includes`.
pub(crate) fn check_each_key_filtered(
    name: &str,
    case: &Case,
    includes: fn(&str) -> bool,
    check: &dyn Fn(&[RecordedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    let verdict = Verdict::new(name);
    let mut operations = match case.recorded_operations() {
        Ok(operations) => operations.all,
        Err(reason) => return verdict.inconclusive(reason),
    };
    operations.retain(|operation| includes(operation.f()));
    if operations.iter().all(|operation| operation.key() == operations[0].key()) {
        return check(&operations, verdict);
    }

    let mut keys: BTreeMap<Option<&Datum>, Vec<RecordedOperation<'_>>> = BTreeMap::new();
    for operation in operations {
        keys.entry(operation.key()).or_default().push(operation);
    }

    let key_verdicts = keys.iter().map(|(key, operations)| {
        let key_verdict = check(operations, Verdict::new(name));
        let is_idle = key_verdict.judgement == Judgement::Unknown && key_verdict.evidence.contains_key(IDLE_KEYS);
        (*key, is_idle, key_verdict)
    });
    let (idle, checked): (Vec<_>, Vec<_>) = key_verdicts.partition(|(_, is_idle, _)| *is_idle);
    let (idle_keys, key_verdicts) = if checked.is_empty() { (0, idle) } else { (idle.len() as u64, checked) };

    let mut verdict =
        merge_key_verdicts(verdict, key_verdicts.into_iter().map(|(key, _, key_verdict)| (key, key_verdict)).collect());
    if idle_keys > 0 {
        verdict.count(IDLE_KEYS, idle_keys);
        let keys = counted(idle_keys, "key");
        verdict
            .explanation
            .push(format!("Skipped {keys} with no acknowledged operation that could violate the model."));
    }
    verdict
}

/// Merges per-key verdicts. The explanation comes from the first key with the worst result.
fn merge_key_verdicts(mut verdict: Verdict, key_verdicts: Vec<(Option<&Datum>, Verdict)>) -> Verdict {
    let count =
        |judgement| key_verdicts.iter().filter(|(_, key_verdict)| key_verdict.judgement == judgement).count() as u64;
    let violated = count(Judgement::Violated);
    let unknown = count(Judgement::Unknown);
    let worst = match (violated, unknown) {
        (1.., _) => Judgement::Violated,
        (0, 1..) => Judgement::Unknown,
        (0, 0) => Judgement::Holds,
    };
    let keys = key_verdicts.len() as u64;

    // Prefer the reason of a key that had something to check.
    let reasons = || key_verdicts.iter().filter_map(|(_, key_verdict)| key_verdict.reason());
    let reason = reasons().find(|reason| !reason.is_vacuous()).or_else(|| reasons().next());

    let mut explained = false;
    for (key, key_verdict) in key_verdicts {
        verdict.add_evidence(key_verdict.evidence);
        verdict.violations += key_verdict.violations;
        if key_verdict.judgement == worst && !explained {
            explained = true;
            let key = key.map_or_else(|| "Without a key".to_owned(), |key| format!("Key {key}"));
            verdict.explanation = key_verdict.explanation;
            if let Some(first) = verdict.explanation.first_mut() {
                let all = if worst == Judgement::Holds {
                    format!("The model holds for all {keys} keys. ")
                } else {
                    String::new()
                };
                *first = format!("{all}{key}: {first}");
            }
            verdict.operations = key_verdict.operations;
            verdict.liveness = key_verdict.liveness;
            let mut kinds = key_verdict.kinds;
            kinds.append(&mut verdict.kinds);
            verdict.kinds.clear();
            for kind in kinds {
                verdict.found(&kind.kind, kind.count);
            }
            verdict.assumptions = key_verdict.assumptions;
        } else {
            for kind in key_verdict.kinds {
                verdict.found(&kind.kind, kind.count);
            }
        }
    }

    verdict.count("keys", keys);
    if worst == Judgement::Unknown
        && let Some(reason) = reason
    {
        verdict.count(reason.name(), 1);
    }

    let summary = |count: u64, predicate: &str| format!("{count} of {keys} keys {predicate}.");
    verdict.explanation.extend(match worst {
        Judgement::Violated => {
            Some(summary(violated, if violated == 1 { "violates the model" } else { "violate the model" }))
        }
        Judgement::Unknown => Some(summary(unknown, "could not be checked")),
        Judgement::Holds => None,
    });
    verdict.judgement = worst;
    verdict
}

/// Returns the distinct function names of client operations, up to 64 of them.
pub(crate) fn function_names(recording: &Recording) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    for record in recording.client_records() {
        // Imported records share their names, so comparing addresses usually avoids comparing text.
        let is_known = names.iter().any(|name| std::ptr::eq(*name, &*record.f)) || names.contains(&&*record.f);
        if !is_known && names.len() < 64 {
            names.push(&record.f);
        }
    }
    names
}

/// Formats an operation as `process 3 (op 912)` or `process 3 at 12.301 s (op 912)`.
pub(crate) fn operation_label(operation: &RecordedOperation<'_>) -> String {
    OperationSummary::of(operation).label()
}

/// Formats a list such as `1, 2, 3 and 4 more`.
pub(crate) fn abbreviated_list<'d>(elements: impl IntoIterator<Item = &'d Datum>) -> String {
    let mut elements = elements.into_iter();
    let named: Vec<String> = elements.by_ref().take(LISTED_ELEMENTS_MAX).map(ToString::to_string).collect();
    match elements.count() {
        0 => text::listed(&named),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

/// Milliseconds between two times, if both are known.
pub(crate) fn ms_between(from: Option<u64>, to: Option<u64>) -> Option<f64> {
    Some(to?.saturating_sub(from?) as f64 / 1e6)
}

/// Records the median, 99th percentile and maximum of latencies in milliseconds as evidence.
pub(crate) fn record_distribution(verdict: &mut Verdict, name: &str, mut latencies: Vec<f64>) {
    latencies.sort_by(f64::total_cmp);
    for (percent, suffix) in [(50, "p50_ms"), (99, "p99_ms"), (100, "max_ms")] {
        let rank = (latencies.len() * percent).div_ceil(100).max(1);
        if let Some(latency) = latencies.get(rank - 1) {
            verdict.measure(format!("{name}_{suffix}"), *latency);
        }
    }
}
