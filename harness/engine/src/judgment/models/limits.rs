//! Checks the nodes' counters and the measurements of a run against the campaign's `limits`.
//!
//! Limits find bugs that waste resources without affecting clients, and bugs that a second
//! mechanism masks.

use hearsay_checkers::{Judgement, Verdict};
use hearsay_plan::Measure;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::LIMITS;

use super::recovery;
use crate::judgment::Run;
use crate::judgment::degradation::{Level, level};
use crate::report::RecoveryTimes;

/// A measured value.
pub(crate) struct Measurement {
    pub(crate) level: Level,
    /// Whether the real value is known to be no higher.
    is_complete: bool,
}

/// Returns the values of a measure. A time has one for each recovery.
pub(crate) fn measurements(run: &Run<'_>, measure: Measure) -> Vec<Measurement> {
    if !matches!(measure, Measure::TimeToService | Measure::TimeToAgreement) {
        return Vec::from_iter(level(run, measure).map(|level| Measurement { level, is_complete: true }));
    }
    let is_service = measure == Measure::TimeToService;
    let measurement = |times: RecoveryTimes| {
        let elapsed = if is_service { times.service } else { times.agreement() }?;
        let healed = run.case.faults.iter().find(|fault| fault.id == times.fault)?.to;
        let phrase = format!("the time to {} after {}", if is_service { "service" } else { "agreement" }, times.fault);
        let level = Level { value: elapsed.ms, phrase, time: healed..healed + elapsed.ms * NS_PER_MS };
        Some(Measurement { level, is_complete: elapsed.reached })
    };
    recovery::times(run).into_iter().filter_map(measurement).collect()
}

/// The result of one limit.
struct Finding {
    judgement: Judgement,
    sentence: String,
}

pub(super) fn check(run: &Run<'_>) -> Option<Verdict> {
    let mut verdict = Verdict::new(LIMITS);
    let findings = Vec::from_iter(run.plan?.limits.iter().map(|(name, bounds)| match Measure::named(name) {
        Some(measure) => check_measure(run, measure, bounds.1, &mut verdict),
        None => check_counter(name, run.record.outcome.counted.get(name).copied(), *bounds, &mut verdict),
    }));
    let has = |judgement: &Judgement| findings.iter().any(|finding| finding.judgement == *judgement);
    let judgement = [Judgement::Violated, Judgement::Unknown].into_iter().find(has).unwrap_or(Judgement::Holds);
    let sentences = Vec::from_iter(findings.into_iter().filter(|it| it.judgement == judgement).map(|it| it.sentence));
    // A table shows only the first paragraph of a pass.
    let explanation = if judgement == Judgement::Holds { vec![sentences.join(" ")] } else { sentences };
    Some(Verdict { judgement, explanation, violations: verdict.kinds.len() as u64, ..verdict })
}

/// A counter that no node reported is unknown rather than 0, because its name may be misspelled.
fn check_counter(name: &str, total: Option<u64>, bounds: (u64, u64), verdict: &mut Verdict) -> Finding {
    let (min, max) = bounds;
    let Some(count) = total else {
        let sentence = format!("No node reported a counter named {name}. See metrics.jsonl for the valid names.");
        return Finding { judgement: Judgement::Unknown, sentence };
    };
    verdict.count(name, count);
    let sentence = format!("The counter {name} totals {count}; the campaign allows {min} to {max}.");
    if (min..=max).contains(&count) {
        return Finding { judgement: Judgement::Holds, sentence };
    }
    let side = if count < min { "few" } else { "many" };
    verdict.found_named(&format!("too-{side}-{}", name.replace('_', "-")), 1);
    Finding { judgement: Judgement::Violated, sentence }
}

fn check_measure(run: &Run<'_>, measure: Measure, max: u64, verdict: &mut Verdict) -> Finding {
    let key = measure.key();
    let decisive = measurements(run, measure).into_iter().filter(|it| it.is_complete || it.level.value > max);
    let Some(Measurement { level, is_complete }) = decisive.max_by_key(|it| it.level.value) else {
        let sentence = format!("The run did not measure `{key}`. {}", requirement(measure));
        return Finding { judgement: Judgement::Unknown, sentence };
    };
    verdict.count(key, level.value);
    let value = format!("{}{}", if is_complete { "" } else { "more than " }, measure.show(level.value));
    let sentence = format!("`{key}` allows {}, and {} was {value}.", measure.show(max), level.phrase);
    if level.value <= max {
        return Finding { judgement: Judgement::Holds, sentence };
    }
    verdict.found_named(&format!("excess-{}", key.replace('_', "-")), 1);
    Finding { judgement: Judgement::Violated, sentence }
}

fn requirement(measure: Measure) -> &'static str {
    match measure {
        Measure::TimeToService => "That needs a fault, and recorded operations after its heal.",
        Measure::TimeToAgreement => "That needs a fault, and the polls of views or of a subject's registers.",
        Measure::Latency => "That needs more operations after the last fault, so raise `phases.healed`.",
        _ => "That needs real processes, and a workload that continues for 2 s after the last fault.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_checkers::Judgement::{Holds, Unknown, Violated};

    #[test]
    fn bounds_are_inclusive_and_an_unreported_counter_is_unknown() {
        let judgement_of = |total| check_counter("hints", total, (2, 5), &mut Verdict::new(LIMITS)).judgement;
        assert_eq!([1, 2, 5, 6].map(Some).map(judgement_of), [Violated, Holds, Holds, Violated]);
        assert_eq!(judgement_of(None), Unknown);
    }
}
