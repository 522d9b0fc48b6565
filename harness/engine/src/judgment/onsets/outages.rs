//! Finds the beginning of an outage that `recovery` could confirm only after later faults.

use std::collections::BTreeSet;

use hearsay_checkers::{Kind, Verdict};

use super::{Located, moment};
use crate::judgment::Run;
use crate::record::Span;
use crate::report::Onset;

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
        _ => kind == Kind::NoService,
    };

    let earlier = || alike().filter(is_affected).filter(|span| span.time.start < damaged);
    let last_success = earlier().filter(|span| span.is_ok()).map(|span| span.time.start).max();
    let first = earlier().find(|span| Some(span.time.start) > last_success)?;
    let blamed = run.case.faults.iter().filter(|fault| fault.to <= damaged).max_by_key(|fault| fault.to)?;
    let onset = Onset { from: last_success.unwrap_or(first.time.start), to: first.time.end, ..Onset::default() };
    let sentence = format!("The failures are older than {}: they began at {}.", blamed.id, moment(first.time.start));
    (first.time.end < blamed.from).then(|| Located::described(onset, sentence))
}
