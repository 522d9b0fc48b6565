//! Decides whether the delays of the machine overlap a failure and are long enough to explain it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use hearsay_checkers::{CheckOptions, Judgement, Kind, OpIndex, Outcome, Verdict};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{DataType, LIMITS, Setting};

use super::failure::Failure;
use super::parts::{check_again, early_excess, record_without};
use crate::judgment::models::forbidden_logs::{MATCH_SUFFIX, first_match_time};
use crate::judgment::{Run, prevented_operations};
use crate::record::{BACKLOG_MAX, REACTION_MAX, SECOND, Severity, Span, TIMER_MIN, load_end};
use crate::schedule::load::availability;

/// Returns whether the delays can cause this failure in a correct system. A problem has no `verdict`.
pub(super) fn delays_explain(run: &Run<'_>, plan: &Plan, failure: Failure, verdict: Option<&Verdict>) -> bool {
    let delays = &run.records.delays;
    let workload = 0..Some(load_end(run.case)).filter(|end| *end > 0).unwrap_or(delays.ended);
    match failure {
        Failure::WrongResult | Failure::Exit(Severity::Abort | Severity::Bug) => false,
        Failure::Exit(_) => !plan.abilities().never_quits && delays.may_have_triggered(delays.ended),
        Failure::LogLine => verdict.filter(|verdict| first_match_time(verdict).is_some()).is_some_and(|verdict| {
            let mut times_ms = verdict.evidence.iter().filter(|(name, _)| name.ends_with(MATCH_SUFFIX));
            times_ms.all(|(_, time_ms)| delays.may_have_triggered((time_ms * 1e6) as u64))
        }),
        Failure::MissingData if delays.lacks_times() => delays.overload.is_some_and(|it| it.final_wait_starved),
        _ if delays.lacks_times() => true,
        // These deadlines were already extended by the lost time.
        Failure::Undetected => false,
        Failure::MissingData | Failure::NotConverged => delays.extension_exhausted,
        Failure::Unavailable => explains_failed_operations(run, plan),
        Failure::Lease if has_holds(plan) => !expired_holds(run, plan).is_empty(),
        Failure::Lease => verdict.is_some_and(|verdict| {
            let involved = run.spans().iter().filter(|span| verdict.operations.contains(&span.index));
            let from = involved.clone().map(|span| span.time.start).min().unwrap_or(0);
            may_expire(run, plan, from..involved.map(|span| span.time.end).max().unwrap_or(delays.ended))
        }),
        // One expired timer can change a count by any amount.
        Failure::Count | Failure::Lag => delays.lost(0..delays.ended) >= TIMER_MIN,
        Failure::NotReady => delays.covers(0..delays.ended, 50),
        Failure::NothingRan => delays.covers(workload, 50),
        Failure::ViolationNotFound => delays.covers(workload, 10),
    }
}

/// Returns a violation of the same model that the delays cannot explain, among the operations before `end`.
pub(super) fn undelayed_violation(run: &Run<'_>, failure: Failure, verdict: &Verdict, end: u64) -> Option<Verdict> {
    let plan = run.plan?;
    if run.records.delays.lacks_times() {
        return None;
    }
    let model = verdict.checker.as_str();
    let remaining = match failure {
        Failure::Lag => undelayed_lag(run, model, end, true).or_else(|| undelayed_lag(run, model, end, false)),
        Failure::Lease if has_holds(plan) => {
            check_again(run, record_without(run, end, &expired_holds(run, plan))?, model, run.options(model))
        }
        Failure::Count if model == LIMITS => early_excess(run, verdict, end),
        _ => None,
    }?;
    // A stored verdict has the sentence already.
    let sentence = "The machine delayed the run, but those delays cannot explain this.";
    Some(if remaining.explanation.iter().any(|it| it == sentence) {
        remaining
    } else {
        remaining.because(Judgement::Violated, sentence)
    })
}

/// Returns whether each client alternates between `acquire` and `release`. The user's programs need not do that.
fn has_holds(plan: &Plan) -> bool {
    plan.workload.data_type() == Some(DataType::Lock)
}

/// Returns the operations of each hold of a lock that a delay can have ended, from its `acquire` to its `release`.
fn expired_holds(run: &Run<'_>, plan: &Plan) -> BTreeSet<OpIndex> {
    let mut operations = Vec::from_iter(run.spans());
    operations.sort_by_key(|span| (span.process, span.key));
    let is_expired = |hold: &&[&Span<'_>]| {
        let release = hold.iter().find(|span| span.f == "release" && span.outcome != Outcome::Fail);
        may_expire(run, plan, hold[0].time.start..release.map_or(run.records.delays.ended, |span| span.time.end))
    };
    let holds =
        operations.chunk_by(|one, next| (one.process, one.key) == (next.process, next.key) && next.f != "acquire");
    holds.filter(is_expired).flatten().map(|span| span.index).collect()
}

/// Checks the bounds on staleness without the reads that may lack a delayed write. With `is_strict`, any delay counts.
/// Otherwise only a long delay does, and the bound on the age grows by the short ones.
fn undelayed_lag(run: &Run<'_>, model: &str, end: u64, is_strict: bool) -> Option<Verdict> {
    let delays = &run.records.delays;
    let options = run.options(model);
    let bound = options.staleness_ms_max.map_or(SECOND, |bound_ms| (bound_ms * 1e6) as u64);
    let mut slack = 0;
    // For each key, the periods in which a read may lack a delayed write. A later write ends such a period.
    let mut doubtful: BTreeMap<_, Vec<Range<u64>>> = BTreeMap::new();
    for write in run.spans().iter().filter(|span| span.f != "read" && span.outcome != Outcome::Fail) {
        let due = write.time.start..write.time.end + bound;
        let lost = delays.lost(due.start.saturating_sub(BACKLOG_MAX)..due.end);
        let periods = doubtful.entry(write.key).or_default();
        let open = periods.last_mut().filter(|period| period.end == u64::MAX);
        match (delays.disturb(&due) || delays.may_have_triggered(due.start) || (is_strict && lost > 0), open) {
            (true, None) => periods.push(due.start..u64::MAX),
            (false, Some(period)) if write.is_ok() => period.end = due.end,
            _ => {}
        }
        slack = slack.max(if periods.last().is_some_and(|it| it.end == u64::MAX) { 0 } else { lost });
    }

    let is_doubtful = |read: &&Span<'_>| {
        let periods = doubtful.get(&read.key).map_or(&[][..], Vec::as_slice);
        let begun = periods.partition_point(|period| period.start <= read.time.end);
        periods[..begun].last().is_some_and(|period| read.time.start <= period.end)
    };
    let omitted: BTreeSet<_> =
        run.spans().iter().filter(|it| it.f == "read").filter(is_doubtful).map(|it| it.index).collect();
    let staleness_ms_max = options.staleness_ms_max.map(|bound_ms| bound_ms + (slack / NS_PER_MS) as f64);
    let verdict =
        check_again(run, record_without(run, end, &omitted)?, model, CheckOptions { staleness_ms_max, ..options })?;
    (is_strict || verdict.has(Kind::TooStale)).then_some(verdict)
}

/// Returns whether every phase has its required success rate if the delayed operations count as
/// successful.
fn explains_failed_operations(run: &Run<'_>, plan: &Plan) -> bool {
    let bounds = availability(plan);
    let prevented = prevented_operations(run);
    let delays = &run.records.delays;
    run.case.phases.iter().all(|phase| {
        let required = match phase.name.as_str() {
            "faults" => bounds.success_share_faults_min.unwrap_or(0.0),
            _ => bounds.success_share_calm_min,
        };
        let in_phase = || run.spans().iter().filter(|operation| (phase.from..phase.to).contains(&operation.time.start));
        let prevented = || prevented.iter().filter(|prevented| (phase.from..phase.to).contains(&prevented.due));
        let all = in_phase().count() + prevented().count();
        let good = in_phase().filter(|span| span.is_ok() || delays.disturb(&span.time)).count()
            + prevented().filter(|prevented| delays.disturb(&prevented.blocker)).count();
        let missing = (bounds.operations_min as usize).saturating_sub(all);
        (missing > 0 && phase.name != "faults") || (good + missing) as f64 >= required * (all + missing) as f64
    })
}

/// Returns whether a lease or a session can have expired shortly before or during a period.
fn may_expire(run: &Run<'_>, plan: &Plan, period: Range<u64>) -> bool {
    // The requests of the holder use a part of the lease too, so half of its margin is enough.
    let settings = &plan.workload.load().settings;
    let margin_ms =
        settings.get(Setting::Lease).map(|lease| lease.saturating_sub(settings.get(Setting::Hold).unwrap_or(0)));
    let needed = margin_ms.map_or(TIMER_MIN, |margin_ms| margin_ms * NS_PER_MS / 2);
    run.records.delays.lost(period.start.saturating_sub(REACTION_MAX)..period.end) > needed
}
