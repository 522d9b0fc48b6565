//! Replays the operations of each calm period, and examines the outages that lasted.

use std::collections::BTreeMap;
use std::ops::Range;

use hearsay_core::NodeId;

use super::shortfall::{Proof, Shortfall};
use super::{Calm, Damage, Doubt, Examination, unread_keys};
use crate::record::{Attempt, Baseline, CONFIRMATION, SECOND, Service, Span};
use crate::report::Elapsed;

/// An outage at the end of a run that is shorter than this says nothing about the recovery.
const LAST_OUTAGE_MIN: u64 = 2 * SECOND;
/// A fault can fail requests this long before its injection is complete.
const INJECTION_MAX: u64 = SECOND / 2;

/// The results of the replay.
#[derive(Default)]
pub(super) struct Outages<'a> {
    pub(super) damages: Vec<Damage<'a>>,
    /// For each calm period, the time until the clients were served, unless no operation ended in it.
    pub(super) times: Vec<Option<Elapsed>>,
}

pub(super) fn attempt_of<'a>(span: &Span<'a>) -> Attempt<'a> {
    // The name of a node may be followed by its incarnation.
    let digits = span.node.and_then(|name| name.strip_prefix('n')?.split(|it: char| !it.is_ascii_digit()).next());
    let node = NodeId(digits.and_then(|digits| digits.parse().ok()).unwrap_or(0));
    Attempt {
        kind: span.kind(),
        node,
        key: span.key.unwrap_or_default(),
        time: span.time.clone(),
        outcome: span.outcome,
        error: span.error,
    }
}

pub(super) fn examine<'a>(examination: &Examination<'_, 'a>) -> Outages<'a> {
    let Examination { run, plan, .. } = *examination;
    let mut spans = run.workload_spans();
    let lost_at = examination.calms.last().map_or(0, |calm| calm.time.start);
    spans.retain(|span| span.time.end < lost_at || !run.facts.may_refuse(attempt_of(span).node));
    spans.sort_by_key(|span| span.time.end);
    let warmup_end = run.warmup_end();

    let mut service = Service::new(plan);
    let ending_in = |time: Range<u64>| {
        let position = |time| spans.partition_point(|span| span.time.end < time);
        &spans[position(time.start)..position(time.end)]
    };
    for span in ending_in(0..warmup_end) {
        service.add(&attempt_of(span));
    }

    let mut found = Outages::default();
    let mut replayed_until = warmup_end;
    for calm in &examination.calms {
        service.restart(None);
        for span in ending_in(replayed_until.min(calm.time.start)..calm.time.start) {
            service.add(&attempt_of(span));
        }
        replayed_until = calm.time.end;
        let spans = ending_in(calm.time.clone());
        service.restart(Some(calm.time.start));
        let ended = |span: &&Span<'a>| Some((span.kind().to_owned(), service.add(&attempt_of(span))?));
        let mut outages = Vec::from_iter(spans.iter().filter_map(ended));
        outages.extend(service.outages().map(|(kind, since)| (kind.to_owned(), since..calm.time.end)));

        let mut elapsed = first_service(calm, spans);
        for (kind, time) in outages {
            let Some(baseline) = service.baseline(&kind) else { continue };
            let first = spans.partition_point(|span| span.time.end < time.start);
            let during = spans[first..].iter().take_while(|span| span.time.end <= time.end);
            let spans =
                Vec::from_iter(during.filter(|span| span.kind() == kind && span.time.start >= time.start).copied());
            let outage = Outage { examination, calm, baseline, time, spans, excuses_delays: true };
            elapsed = elapsed.max(outage.length());
            // An excused failure proves no violation, but it does not show a recovery either.
            let doubtful = |damage| Damage { doubt: Some(Doubt::Delays), ..damage };
            let damage = outage.damage().or_else(|| Outage { excuses_delays: false, ..outage }.damage().map(doubtful));
            found.damages.extend(damage);
        }
        found.times.push(elapsed);
    }
    found.damages.extend(unread_keys::examine(examination, &service));
    found
}

pub(super) fn most_frequent_error<'r, 'a: 'r>(failures: impl Iterator<Item = &'r Span<'a>>) -> Option<&'a str> {
    let mut errors: BTreeMap<&str, u64> = BTreeMap::new();
    for error in failures.filter_map(|span| span.error) {
        *errors.entry(error).or_default() += 1;
    }
    errors.into_iter().max_by_key(|(_, count)| *count).map(|(error, _)| error)
}

/// Returns the time until an operation had succeeded, and so had the operations that were waiting at that moment.
fn first_service(calm: &Calm<'_>, spans: &[&Span<'_>]) -> Option<Elapsed> {
    let successes = || spans.iter().filter(|span| span.is_ok());
    let Some(first) = successes().next() else {
        return Some(Elapsed::new(spans.last()?.time.end - calm.time.start, false));
    };
    let waiting = successes().filter(|span| span.time.start <= first.time.end);
    Some(Elapsed::new(waiting.map(|span| span.time.end).max()? - calm.time.start, true))
}

/// A period in which one kind of operation was suspected to fail.
struct Outage<'e, 'r, 'a> {
    examination: &'e Examination<'r, 'a>,
    calm: &'e Calm<'a>,
    baseline: &'e Baseline,
    time: Range<u64>,
    spans: Vec<&'r Span<'a>>,
    /// Whether the failures that a delay of the machine can explain are ignored.
    excuses_delays: bool,
}

impl<'a> Outage<'_, '_, 'a> {
    /// Returns the time from the heal to the success after the last failure, if the failures were an outage.
    fn length(&self) -> Option<Elapsed> {
        let Range { start: healed, end } = self.calm.time;
        let is_served = |span: &&&Span<'_>| self.baseline.is_served(&attempt_of(span));
        let before_next_fault = |span: &&&Span<'_>| self.calm.is_last || span.time.end + INJECTION_MAX < end;
        let last = self.spans.iter().filter(before_next_fault).rfind(|span| !is_served(span))?;
        let success = self.spans.iter().filter(is_served).find(|span| span.time.start > last.time.start);
        let has_ended = self.time.end < end || last.time.end + INJECTION_MAX + SECOND < end;
        let until = success.map_or(last.time.end, |span| span.time.end);

        // Some failures may be usual, and a single later failure is no outage.
        let follows_heal = self.time.start < healed + LAST_OUTAGE_MIN && self.baseline.total.failures == 0;
        let is_proven = || self.shortfall(self.time.start..last.time.start + 1, Proof::Strong).is_some();
        (follows_heal || is_proven()).then(|| Elapsed::new(until - healed, has_ended))
    }

    fn damage(&self) -> Option<Damage<'a>> {
        let Range { start, end } = self.time;
        let limit = self.examination.limit;
        let reaches_end = self.calm.is_last && end == self.calm.time.end && end - start >= LAST_OUTAGE_MIN;
        if end - start < limit && !reaches_end {
            return None;
        }

        let deadline = self.examination.deadline(start);
        let until = end.min(deadline + CONFIRMATION);
        let from = start.midpoint(end.min(deadline));
        let shortfall = self.shortfall(from..until, Proof::Strong)?;
        let is_overdue = self.shortfall(deadline..until, Proof::Weak).is_some();
        // A suspicion lasts longer than the failures that raised it.
        let last_moments = until.saturating_sub(LAST_OUTAGE_MIN)..until;
        let is_unchanged =
            self.attempts(last_moments.clone()).next().is_none() || self.shortfall(last_moments, Proof::Weak).is_some();
        if !(is_overdue || (end == self.calm.time.end && is_unchanged)) {
            return None;
        }

        let failures = self.attempts(from..until).filter(|span| shortfall.includes(&attempt_of(span), self.baseline));
        Some(Damage {
            fault: self.calm.fault,
            kind: shortfall.kind(),
            clause: shortfall.describe(self.spans.first()?.kind()),
            error: most_frequent_error(failures.clone()),
            operation: failures.clone().next().map(|span| span.index),
            since: start,
            until,
            differed_at: None,
            doubt: (!is_overdue).then_some(Doubt::Brief),
        })
    }

    /// Returns the operations that began in a period, without the excused failures.
    fn attempts(&self, period: Range<u64>) -> impl Iterator<Item = &Span<'a>> + Clone {
        let delays = &self.examination.run.records.delays;
        let is_excused = move |span: &Span<'_>| self.excuses_delays && !span.is_ok() && delays.disturb(&span.time);
        self.spans.iter().copied().filter(move |span| period.contains(&span.time.start) && !is_excused(span))
    }

    fn shortfall(&self, period: Range<u64>, proof: Proof) -> Option<Shortfall<'a>> {
        Shortfall::find(&Vec::from_iter(self.attempts(period).map(attempt_of)), self.baseline, proof)
    }
}
