//! Finds the keys that no final read could read. The workload may never have used such a key after the fault.

use std::collections::BTreeMap;

use hearsay_core::NodeId;

use super::outages::{attempt_of, most_frequent_error};
use super::shortfall::{FAILURES_MIN, Shortfall};
use super::{Damage, Doubt, Examination};
use crate::record::{ReplyError, Service, Span, final_reads_from};

/// `service` has seen the warm-up.
pub(super) fn examine<'a>(examination: &Examination<'_, 'a>, service: &Service) -> Option<Damage<'a>> {
    let Examination { run, plan, limit, .. } = *examination;
    // The replicas of Hearsay's own nodes are scanned instead.
    let from = final_reads_from(run.case)?;
    if plan.abilities().lists_entries {
        return None;
    }
    let fault = run.case.faults.iter().max_by_key(|fault| fault.to)?;

    // The reads of each key through all nodes together, and through single nodes.
    let mut reads: BTreeMap<(Option<NodeId>, &'a str), Vec<&Span<'a>>> = BTreeMap::new();
    for span in run.spans().iter().filter(|span| span.time.start >= from) {
        let attempt = attempt_of(span);
        let Some(baseline) = service.baseline(attempt.kind).filter(|it| it.covers_key(attempt.key)) else { continue };
        let must_serve = baseline.expects_every_key_everywhere() && !run.facts.may_refuse(attempt.node);
        let places = [None].into_iter().chain(must_serve.then_some(Some(attempt.node)));
        for place in places {
            reads.entry((place, attempt.key)).or_default().push(span);
        }
    }
    let is_failure = |span: &&Span<'a>| {
        let is_malformed = span.error_of(ReplyError::MalformedResult).is_some();
        !is_malformed && service.baseline(span.kind()).is_some_and(|baseline| !baseline.is_served(&attempt_of(span)))
    };
    reads.retain(|_, spans| spans.len() as u64 >= FAILURES_MIN && spans.iter().all(is_failure));

    let (place, _) = *reads.keys().next()?;
    reads.retain(|(other, _), _| *other == place);
    let failures = reads.values().flatten().copied();
    let first = failures.clone().min_by_key(|span| span.time.start)?;
    let undelayed = failures.clone().filter(|span| !run.records.delays.disturb(&span.time));
    let overdue = examination.deadline(fault.to).max(first.time.start + limit / 2);
    let until = failures.clone().map(|span| span.time.start).max()?;
    let doubt = match undelayed.map(|span| span.time.start).max() {
        Some(latest) if latest >= overdue => None,
        _ if until >= overdue => Some(Doubt::Delays),
        _ => Some(Doubt::Brief),
    };
    let shortfall = Shortfall::Keys(place, reads.keys().map(|(_, key)| *key).collect());
    Some(Damage {
        fault,
        kind: shortfall.kind(),
        clause: shortfall.describe(first.kind()),
        error: most_frequent_error(failures),
        operation: Some(first.index),
        since: first.time.start,
        until,
        differed_at: None,
        doubt,
    })
}
