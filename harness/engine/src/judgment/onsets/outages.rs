//! Finds the beginning of an outage that `recovery` could confirm only after later faults.

use std::collections::BTreeSet;

use hearsay_checkers::{Kind, Verdict};

use super::{Located, moment};
use crate::judgment::Run;
use crate::record::Span;
use crate::report::Onset;

/// The chance that the damaged cluster has a series of successes which counts as healthy.
const MISTAKE_CHANCE: f64 = 0.01;

/// Locates failures that began before the last fault that was healed by the time `damaged`, and never ended.
pub(super) fn locate(run: &Run<'_>, verdict: &Verdict, damaged: u64) -> Option<Located> {
    let example = run.spans().iter().find(|span| verdict.operations.first() == Some(&span.index))?;
    let alike = || run.spans().iter().filter(|span| span.f == example.f);
    let later = || alike().filter(|span| span.time.start >= damaged);
    let served = BTreeSet::from_iter(later().filter(|span| span.is_ok()).map(|span| span.key));
    let unserved = BTreeSet::from_iter(later().map(|span| span.key).filter(|key| !served.contains(key)));
    let kind = verdict.kinds.first()?.known()?;
    let is_affected = |span: &&Span<'_>| match kind {
        Kind::UnavailableKey => unserved.contains(&span.key),
        Kind::UnavailableNode => span.node == example.node,
        _ => matches!(kind, Kind::NoService | Kind::LowSuccess),
    };

    let earlier = Vec::from_iter(alike().filter(is_affected).filter(|span| span.time.start < damaged));
    let streak = if kind == Kind::LowSuccess { unlikely_streak(&Vec::from_iter(later()), earlier.len())? } else { 1 };
    let successes = earlier.windows(streak).filter(|spans| spans.iter().all(|span| span.is_ok()));
    let last_success = successes.map(|spans| spans[streak - 1].time.start).max();
    let first = earlier.iter().find(|span| Some(span.time.start) > last_success)?;
    let blamed = run.case.faults.iter().filter(|fault| fault.to <= damaged).max_by_key(|fault| fault.to)?;
    let onset = Onset { from: last_success.unwrap_or(first.time.start), to: first.time.end, ..Onset::default() };
    let sentence = format!("The failures are older than {}: they began at {}.", blamed.id, moment(first.time.start));
    (first.time.end < blamed.from).then(|| Located::described(onset, sentence))
}

/// Returns the length of a series of successes that `count` operations would not have at the success rate of `damaged`.
fn unlikely_streak(damaged: &[&Span<'_>], count: usize) -> Option<usize> {
    let rate = damaged.iter().filter(|span| span.is_ok()).count() as f64 / damaged.len() as f64;
    (1..=count).find(|length| count as f64 * rate.powi(*length as i32) < MISTAKE_CHANCE)
}
