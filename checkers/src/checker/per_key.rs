//! What the models of other data types than registers share: operations of a recording, key by key, and words for them.
//!
//! A recording with keys ([`crate::history::recording::Recording::split_keys`]) is judged key by key, as Jepsen's independent tests
//! are: violated if one key is, else unknown if one is, else it holds. An idle key, with nothing acknowledged that the model
//! says anything of, leaves the others their verdict and is counted. Order is that of the recording, not of its clocks.

use std::collections::BTreeMap;

use super::case::Case;
use crate::history::recording::Recording;
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;
use crate::util::text::{self, counted};
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};

/// Elements named in a sentence; the rest is counted.
const NAMED_MAX: usize = 5;

/// Evidence of a key of which nothing was acknowledged that the model says anything of: each model knows for itself. What it can't
/// read is no such key.
pub(crate) const IDLE_KEYS: &str = "idle_keys";

/// Whether a verdict is unknown for no other reason than that the history has nothing in it that the model could judge, or that
/// could break it: such a verdict takes nothing from what other models found, and where no model found anything, nothing is known.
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

/// Judges each key of a case's recording by `check`, which gets the operations in the order of their beginnings and a
/// verdict without a judgement, and ends it.
pub(crate) fn check_each_key(
    name: &str,
    case: &Case,
    check: impl Fn(&[RecordedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    check_each_key_filtered(name, case, |_| true, &check)
}

/// The same, of the operations whose function `counts`.
pub(crate) fn check_each_key_filtered(
    name: &str,
    case: &Case,
    counts: fn(&str) -> bool,
    check: &dyn Fn(&[RecordedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    let verdict = Verdict::new(name);
    let operations = match case.recorded_operations() {
        Ok(operations) => operations,
        Err(why) => return verdict.inconclusive(why),
    };
    let mut keys: BTreeMap<Option<&Datum>, Vec<RecordedOperation<'_>>> = BTreeMap::new();
    for operation in operations.all.into_iter().filter(|operation| counts(operation.f())) {
        keys.entry(operation.key()).or_default().push(operation);
    }
    if keys.len() <= 1 {
        let only = keys.into_values().next().unwrap_or_default();
        return check(&only, verdict);
    }
    let of_keys = keys.iter().map(|(key, operations)| {
        let of_key = check(operations, Verdict::new(name));
        let is_idle = of_key.judgement == Judgement::Unknown && of_key.evidence.contains_key(IDLE_KEYS);
        (*key, is_idle, of_key)
    });
    let (idle, judged): (Vec<_>, Vec<_>) = of_keys.partition(|(_, is_idle, _)| *is_idle);
    let (idle_keys, of_keys) = if judged.is_empty() { (0, idle) } else { (idle.len() as u64, judged) };
    let mut verdict = combine(verdict, of_keys.into_iter().map(|(key, _, of_key)| (key, of_key)).collect());
    if idle_keys > 0 {
        verdict.count(IDLE_KEYS, idle_keys);
        let keys = counted(idle_keys, "key");
        verdict
            .explanation
            .push(format!("Skipped {keys} with no acknowledged operation that could violate the model."));
    }
    verdict
}

/// One verdict over all keys. The explanation is that of the first key with the worst judgement.
fn combine(mut verdict: Verdict, of_keys: Vec<(Option<&Datum>, Verdict)>) -> Verdict {
    let count = |judgement| of_keys.iter().filter(|(_, of_key)| of_key.judgement == judgement).count() as u64;
    let (violated, unknown) = (count(Judgement::Violated), count(Judgement::Unknown));
    let worst = match (violated, unknown) {
        (1.., _) => Judgement::Violated,
        (0, 1..) => Judgement::Unknown,
        (0, 0) => Judgement::Holds,
    };
    let keys = of_keys.len() as u64;
    // A key that has nothing to judge takes nothing from what is said of the others.
    let reasons = || of_keys.iter().filter_map(|(_, of_key)| of_key.reason());
    let reason = reasons().find(|reason| !reason.is_vacuous()).or_else(|| reasons().next());
    let mut told = false;
    for (key, of_key) in of_keys {
        verdict.add_evidence(of_key.evidence);
        verdict.violations += of_key.violations;
        if of_key.judgement == worst && !told {
            told = true;
            let key = key.map_or_else(|| "Without a key".to_owned(), |key| format!("Key {key}"));
            verdict.explanation = of_key.explanation;
            if let Some(first) = verdict.explanation.first_mut() {
                let all = if worst == Judgement::Holds {
                    format!("The model holds for all {keys} keys. ")
                } else {
                    String::new()
                };
                *first = format!("{all}{key}: {first}");
            }
            verdict.operations = of_key.operations;
            verdict.liveness = of_key.liveness;
            let mut kinds = of_key.kinds;
            kinds.append(&mut verdict.kinds);
            verdict.kinds.clear();
            kinds.into_iter().for_each(|kind| verdict.found(&kind.kind, kind.count));
            verdict.assumptions = of_key.assumptions;
        } else {
            of_key.kinds.into_iter().for_each(|kind| verdict.found(&kind.kind, kind.count));
        }
    }
    verdict.count("keys", keys);
    if let Some(reason) = reason.filter(|_| worst == Judgement::Unknown) {
        verdict.count(reason.name(), 1);
    }
    let of = |count: u64, what: &str| format!("{count} of {keys} keys {what}.");
    verdict.explanation.extend(match worst {
        Judgement::Violated => {
            Some(of(violated, if violated == 1 { "violates the model" } else { "violate the model" }))
        }
        Judgement::Unknown => Some(of(unknown, "could not be checked")),
        Judgement::Holds => None,
    });
    verdict.judgement = worst;
    verdict
}

/// Names of functions that occur in client operations.
pub(crate) fn function_names(recording: &Recording) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    for record in recording.client_records() {
        if !names.contains(&record.f.as_ref()) && names.len() < 64 {
            names.push(&record.f);
        }
    }
    names
}

/// `process 3 (op 912)`, or with a time `process 3 at 12.301 s (op 912)`.
pub(crate) fn operation_label(operation: &RecordedOperation<'_>) -> String {
    let at = operation.invoked_at().map_or_else(String::new, |time| format!(" at {}", text::format_seconds(time)));
    format!("{}{at} ({})", operation.process(), operation.index())
}

/// `1, 2, 3 and 4 more`.
pub(crate) fn abbreviated_list<'d>(elements: impl IntoIterator<Item = &'d Datum>) -> String {
    let mut elements = elements.into_iter();
    let named: Vec<String> = elements.by_ref().take(NAMED_MAX).map(ToString::to_string).collect();
    match elements.count() {
        0 => text::listed(&named),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

/// Milliseconds between two times, if both are known.
pub(crate) fn ms_between(from: Option<u64>, to: Option<u64>) -> Option<f64> {
    Some(to?.saturating_sub(from?) as f64 / 1e6)
}

/// Writes median, 99th percentile and maximum of latencies in milliseconds as evidence.
pub(crate) fn record_distribution(verdict: &mut Verdict, name: &str, mut latencies: Vec<f64>) {
    latencies.sort_by(f64::total_cmp);
    for (percent, suffix) in [(50, "p50_ms"), (99, "p99_ms"), (100, "max_ms")] {
        let rank = (latencies.len() * percent).div_ceil(100).max(1);
        if let Some(latency) = latencies.get(rank - 1) {
            verdict.measure(format!("{name}_{suffix}"), *latency);
        }
    }
}
