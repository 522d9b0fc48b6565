//! Checks a history key by key, and formats operations for explanations. The models of data types
//! other than registers share this code.
//!
//! As in Jepsen's independent tests, a history with keys is violated if any key is violated,
//! otherwise unknown if any key is unknown, and otherwise holds. An idle key has no acknowledged
//! operation that the model constrains. It is counted but does not affect the verdict. Operations
//! are ordered by their positions in the history, not by their timestamps.

use super::context::Context;
use crate::verdict::combine::Vacuous;
use crate::verdict::reason::{Inconclusive, Reason};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::History;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::summary::OperationSummary;
use hearsay_history::util::text::{self, counted};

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

/// Returns an error if the history has no operations that a model could check.
pub(crate) fn require_operations(history: &History<'_>) -> Result<(), Inconclusive> {
    if history.has_only_transactions() {
        return Err(Inconclusive::new(Reason::NotApplicable, "This model does not check transactions."));
    }
    let Some(error) = &history.source.pairing_error else { return Ok(()) };
    let problem = text::capitalized(&error.to_string());
    Err(Inconclusive::new(Reason::Malformed, format!("{problem}, so the history cannot be checked.")))
}

/// Returns the operations of a history, or the reason why it has none.
pub(crate) fn all_operations<'h>(history: &'h History<'_>) -> Result<Vec<PairedOperation<'h>>, Inconclusive> {
    require_operations(history).map(|()| history.operations().collect())
}

/// Runs `check` on each key of a history. `check` receives the key's operations in
/// invocation order and an empty verdict, which it completes.
pub(crate) fn check_each_key(
    name: &str,
    history: &History<'_>,
    check: impl Fn(&[PairedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    check_each_key_filtered(name, history, |_| true, &check)
}

/// Like [`check_each_key`], but in a run, a key with nothing to judge is idle if `is_idle` accepts
/// its operations. A run retires its keys, so some of them get very few operations.
pub(crate) fn check_each_short_lived_key(
    name: &str,
    history: &History<'_>,
    context: &Context<'_>,
    is_idle: fn(&[PairedOperation<'_>]) -> bool,
    check: impl Fn(&[PairedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    check_each_key(name, history, |operations, verdict| {
        let mut verdict = check(operations, verdict);
        if context.is_run() && verdict.reason() == Some(Reason::NothingToJudge) && is_idle(operations) {
            verdict.count(IDLE_KEYS, 1);
        }
        verdict
    })
}

/// Like [`check_each_key`], but only for operations whose function passes `includes`.
pub(crate) fn check_each_key_filtered(
    name: &str,
    history: &History<'_>,
    includes: fn(&str) -> bool,
    check: &dyn Fn(&[PairedOperation<'_>], Verdict) -> Verdict,
) -> Verdict {
    if let Err(reason) = require_operations(history) {
        return Verdict::new(name).inconclusive(reason);
    }
    let mut keys = history.by_key();
    for (_, numbers) in &mut keys {
        numbers.retain(|number| includes(history.operation(*number).f()));
    }
    keys.retain(|(_, numbers)| !numbers.is_empty());
    let check_key = |numbers: &[u32]| {
        let operations: Vec<_> = numbers.iter().map(|number| history.operation(*number)).collect();
        check(&operations, Verdict::new(name))
    };
    if keys.len() < 2 {
        return check_key(keys.first().map_or(&[], |(_, numbers)| numbers));
    }

    let key_verdicts = keys.iter().map(|(key, numbers)| (*key, check_key(numbers)));
    let is_idle =
        |verdict: &Verdict| verdict.judgement == Judgement::Unknown && verdict.evidence.contains_key(IDLE_KEYS);
    let (idle, checked): (Vec<_>, Vec<_>) = key_verdicts.partition(|(_, verdict)| is_idle(verdict));
    if checked.is_empty() {
        return combine_keys(idle);
    }

    let mut verdict = combine_keys(checked);
    if !idle.is_empty() {
        verdict.count(IDLE_KEYS, idle.len() as u64);
        let keys = counted(idle.len() as u64, "key");
        verdict
            .explanation
            .push(format!("Skipped {keys} with no acknowledged operation that could violate the model."));
    }
    verdict
}

/// Combines the verdicts of keys, and says which key the explanation is about.
fn combine_keys(key_verdicts: Vec<(Option<&Datum>, Verdict)>) -> Verdict {
    let keys = key_verdicts.len() as u64;
    let judgements: Vec<Judgement> = key_verdicts.iter().map(|(_, verdict)| verdict.judgement).collect();
    let name_key = |(key, mut verdict): (Option<&Datum>, Verdict)| {
        if let Some(first) = verdict.explanation.first_mut() {
            *first = key.map_or_else(|| format!("Without a key: {first}"), |key| format!("Key {key}: {first}"));
        }
        verdict
    };
    let mut verdict = Verdict::combine(key_verdicts.into_iter().map(name_key).collect(), Vacuous::Undecided);
    verdict.count("keys", keys);

    let count = judgements.iter().filter(|judgement| **judgement == verdict.judgement).count();
    let predicate = match verdict.judgement {
        Judgement::Violated if count == 1 => "violates the model",
        Judgement::Violated => "violate the model",
        Judgement::Unknown => "could not be checked",
        Judgement::Holds => {
            if let Some(first) = verdict.explanation.first_mut() {
                first.insert_str(0, &format!("The model holds for all {keys} keys. "));
            }
            return verdict;
        }
    };
    verdict.explanation.push(format!("{count} of {keys} keys {predicate}."));
    verdict
}

/// Formats an operation as `process 3 (op 912)` or `process 3 at 12.301 s (op 912)`.
pub(crate) fn operation_label(operation: &PairedOperation<'_>) -> String {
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
