//! Replays the polls, to see how long the differences between the nodes lasted.

use std::collections::BTreeSet;

use hearsay_checkers::Kind;
use hearsay_checkers::gossip::{Differences, State, Update};

use super::replay::Replay;
use super::{Calm, Damage, Doubt, Examination};
use crate::record::{Observation, SECOND};
use crate::report::Elapsed;
use crate::schedule::polls::{DIFFERENCE_AGE_MIN, setup};
use crate::schedule::{Topic, checks_agreement};

/// The kinds of violation to which the campaign's `converge_within` applies.
pub(super) const CONVERGENCE_KINDS: [Kind; 3] = [Kind::ReplicasDiffer, Kind::MissingMember, Kind::FormerMember];

/// The percentage of lost time above which the repairs of sets and counters may fall behind.
const STARVED_PERCENT: u64 = 10;

/// The longest time after its last confirmation for which a difference is assumed to have lasted.
const POLL_DELAY_MAX: u64 = SECOND;

/// The time for which the views must stay correct. A later mistake does not belong to the recovery.
const AGREEMENT_MIN: u64 = 10 * SECOND;

/// Returns the first difference that outlasted its limit, or else one that the delays of the machine leave in doubt.
pub(super) fn examine<'a>(examination: &Examination<'_, 'a>) -> Option<Damage<'a>> {
    let Examination { run, plan, limit, agreement_limit, .. } = *examination;
    let shortest = limit.min(agreement_limit.unwrap_or(limit));
    // The first fault can also hide a difference, by restarting its node or by cutting that node off for good.
    let first = run.case.faults.iter().min_by_key(|fault| fault.from)?;
    let warmup = Calm { fault: first, time: 0..first.from, is_last: false };
    let calms = std::iter::once(&warmup).chain(&examination.calms);
    let mut long = Vec::from_iter(calms.filter(|calm| calm.time.end - calm.time.start > shortest));
    let has_collections = Topic::from_plan(plan) == Some(Topic::Collections);
    if has_collections && run.facts.recovery.as_ref().is_some_and(|facts| !facts.neighbors_of_lost.is_empty()) {
        // A lost replica may have answered these polls, which are ordinary reads. The final reads decide.
        long.retain(|calm| !calm.is_last);
    }
    let last = long.last()?;
    if !is_compared(examination) {
        return None;
    }

    let delays = &run.records.delays;
    let mut replay = Replay::of(run, plan);
    let mut doubtful = None;
    for observation in run.records.observations.iter().take_while(|it| it.time() < last.time.end) {
        replay.apply(&observation.for_checkers());
        let Replay { state, differences, .. } = &replay;

        let Observation::Answer { time, .. } = observation else { continue };
        let Some(calm) = long.iter().find(|calm| (calm.time.start + shortest..calm.time.end).contains(time)) else {
            continue;
        };
        for (difference, since) in differences.ages(state) {
            let start = calm.time.start.max(replay.start_of(difference, since, *time));
            if *time <= start + shortest {
                continue;
            }
            let damage = |doubt| Damage {
                fault: calm.fault,
                kind: difference.kind(state),
                clause: difference.describe(state),
                error: None,
                operation: None,
                since: start,
                until: *time,
                differed_at: (since < calm.fault.from).then_some(since),
                doubt,
            };
            let confirmed = difference.confirmed_until(state);
            let is_late = agreement_limit.is_some_and(|limit| {
                let serving = start.max(state.latest_return());
                !difference.awaits_failover(state) && examination.after(serving, limit) < confirmed
            });
            // A short limit leaves no time for the reaction to a delay, such as a reconnection.
            let recent = confirmed.saturating_sub(shortest)..confirmed;
            let is_disturbed = || delays.disturb(&recent) || delays.may_have_triggered(recent.start);

            if differences.spans_gap(difference) && delays.lost(start..*time) > 0 {
                if is_late || *time > start + limit {
                    doubtful.get_or_insert_with(|| damage(Some(Doubt::Delays)));
                }
            } else if examination.deadline(start) < confirmed || (is_late && !is_disturbed()) {
                // The polls of entire sets add to the load of a starved node, whose repairs may then never keep up.
                if !has_collections || !delays.covers(start..confirmed, STARVED_PERCENT) {
                    return Some(damage(None));
                }
                doubtful.get_or_insert_with(|| damage(Some(Doubt::Delays)));
            } else if is_late {
                doubtful.get_or_insert_with(|| damage(Some(Doubt::Delays)));
            }
        }
    }
    doubtful
}

/// Returns whether the nodes must agree between the faults. Messages, sets and counters count only if the faults
/// have waited for them.
fn is_compared(Examination { run, plan, .. }: &Examination<'_, '_>) -> bool {
    let follows_differences = run.facts.recovery.as_ref().is_some_and(|facts| facts.follows_differences);
    checks_agreement(plan)
        && (follows_differences || matches!(Topic::from_plan(plan), Some(Topic::Views | Topic::Replicas)))
}

/// Returns whether the polls after the workload show a difference.
pub(super) fn differs_at_end(examination @ Examination { run, plan, .. }: &Examination<'_, '_>) -> bool {
    if !is_compared(examination) || Topic::from_plan(plan) == Some(Topic::Collections) {
        return false;
    }
    let mut replay = Replay::of(run, plan);
    for observation in &run.records.observations {
        replay.apply(&observation.for_checkers());
    }
    replay.differences.ages(&replay.state).next().is_some()
}

/// Returns for each calm period the time until the polls showed a lasting agreement, unless they showed nothing.
pub(super) fn times(examination: &Examination<'_, '_>) -> Vec<Option<Elapsed>> {
    let Examination { run, plan, ref calms, .. } = *examination;
    let topic = Topic::from_plan(plan);
    if matches!(topic, None | Some(Topic::Deliveries | Topic::Collections)) {
        return vec![None; calms.len()];
    }
    let has_views = topic == Some(Topic::Views);
    let mut state = State::new(setup(plan));
    let mut differences = Differences::default();
    let mut observations = run.records.observations.iter().peekable();

    let mut last_faults = run.records.observations.iter().rfind(|it| matches!(it, Observation::Faults { .. }));

    let time_of = |calm: &Calm<'_>| {
        // The run chooses the lost nodes later, but they are lost from the start.
        let is_lasting = calm.is_last && !plan.lost_nodes.is_empty();
        let mut answered = BTreeSet::new();
        // The time at which every node had answered. Replicas that differ only later have received new writes.
        let mut surveyed = None;
        let mut confirmed = calm.time.start;
        let mut agreed_at = None;
        let mut elapsed = None;
        while let Some(observation) = observations.next_if(|it| it.time() < calm.time.end) {
            let update = observation.for_checkers();
            let is_after_loss = is_lasting && observation.time() >= calm.time.start;
            let loss = last_faults.take_if(|_| is_after_loss).map(Observation::for_checkers);
            let is_superseded = is_after_loss && matches!(update, Update::Faults { .. });
            for update in loss.iter().chain((!is_superseded).then_some(&update)) {
                state.apply(update);
                differences.follow(&state, update);
            }

            let Update::Answer { time, node, .. } = update else { continue };
            let has_relapsed = |agreed_at: u64| {
                let mut wrong = differences.ages(&state).filter(|(_, since)| *since <= agreed_at + AGREEMENT_MIN);
                wrong.any(|(view, since)| {
                    let confirmed = view.confirmed_until(&state);
                    confirmed >= since + DIFFERENCE_AGE_MIN && !run.records.delays.disturb(&(since..since + 1))
                })
            };
            if time < calm.time.start || agreed_at.is_some_and(|agreed_at| !(has_views && has_relapsed(agreed_at))) {
                continue;
            }
            answered.insert(node);
            if surveyed.is_none() && state.all_members(|member| answered.contains(&member)) {
                surveyed = Some(time);
            }
            let is_old = |since: u64| has_views || surveyed.is_none_or(|surveyed| since <= surveyed);
            let old = differences.ages(&state).filter(|(_, since)| is_old(*since));
            let latest = old.map(|(difference, _)| difference.confirmed_until(&state)).max();
            confirmed = confirmed.max(latest.unwrap_or(0));
            // Slow polls see the end of a difference long after it.
            agreed_at = (surveyed.is_some() && latest.is_none()).then(|| time.min(confirmed + POLL_DELAY_MAX));
            elapsed = Some(Elapsed::new(agreed_at.unwrap_or(confirmed) - calm.time.start, agreed_at.is_some()));
        }
        elapsed
    };
    calms.iter().map(time_of).collect()
}
