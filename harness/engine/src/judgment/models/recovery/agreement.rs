//! Replays the polls, to see how long the differences between the nodes lasted.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::{Differences, State, Update};

use super::{Calm, Damage, Doubt, Examination};
use crate::record::{Observation, SECOND};
use crate::report::Elapsed;
use crate::schedule::polls::setup;
use crate::schedule::{Topic, checks_agreement};

/// The longest time after its last confirmation for which a difference is assumed to have lasted.
const POLL_DELAY_MAX: u64 = SECOND;

/// Returns the first difference that outlasted the limit, or else one that the delays of the machine leave in doubt.
pub(super) fn examine<'a>(examination: &Examination<'_, 'a>) -> Option<Damage<'a>> {
    let Examination { run, plan, limit, .. } = *examination;
    // The first fault can also hide a difference, by restarting its node or by cutting that node off for good.
    let first = run.case.faults.iter().min_by_key(|fault| fault.from)?;
    let warmup = Calm { fault: first, time: 0..first.from, is_last: false };
    let calms = std::iter::once(&warmup).chain(&examination.calms);
    let long = Vec::from_iter(calms.filter(|calm| calm.time.end - calm.time.start > limit));
    let last = long.last()?;
    if !checks_agreement(plan) {
        return None;
    }

    let mut state = State::new(setup(plan));
    let mut differences = Differences::new(Topic::from_plan(plan) == Some(Topic::Views));
    let mut doubtful = None;
    for observation in run.records.observations.iter().take_while(|it| it.time() < last.time.end) {
        let update = observation.for_checkers();
        state.apply(&update);
        differences.follow(&state, &update);

        let Observation::Answer { time, .. } = observation else { continue };
        let Some(calm) = long.iter().find(|calm| (calm.time.start + limit..calm.time.end).contains(time)) else {
            continue;
        };
        for (difference, since) in differences.ages(&state) {
            let start = calm.time.start.max(since);
            if *time <= start + limit {
                continue;
            }
            let spans_gap = differences.spans_gap(difference);
            let is_delayed = spans_gap && run.records.delays.lost(start..*time) > 0;
            let damage = |doubt| Damage {
                fault: calm.fault,
                kind: difference.kind(&state),
                clause: difference.describe(&state),
                error: None,
                operation: None,
                since: start,
                until: *time,
                differed_at: (since < calm.fault.from).then_some(since),
                doubt,
            };
            if is_delayed {
                doubtful.get_or_insert_with(|| damage(Some(Doubt::Delays)));
            } else if examination.deadline(start) < difference.confirmed_until(&state) {
                return Some(damage(None));
            }
        }
    }
    doubtful
}

/// Returns whether the last polls show a difference.
pub(super) fn differs_at_end(Examination { run, plan, .. }: &Examination<'_, '_>) -> bool {
    let mut state = State::new(setup(plan));
    let mut differences = Differences::new(Topic::from_plan(plan) == Some(Topic::Views));
    if checks_agreement(plan) {
        for update in run.records.observations.iter().map(Observation::for_checkers) {
            state.apply(&update);
            differences.follow(&state, &update);
        }
    }
    differences.ages(&state).next().is_some()
}

/// Returns for each calm period the time until the polls showed an agreement, unless they showed nothing.
pub(super) fn times(examination: &Examination<'_, '_>) -> Vec<Option<Elapsed>> {
    let Examination { run, plan, ref calms, .. } = *examination;
    let topic = Topic::from_plan(plan);
    if matches!(topic, None | Some(Topic::Deliveries)) {
        return vec![None; calms.len()];
    }
    let has_views = topic == Some(Topic::Views);
    let mut state = State::new(setup(plan));
    let mut differences = Differences::new(has_views);
    let mut observations = run.records.observations.iter().peekable();

    let mut last_faults = run.records.observations.iter().rfind(|it| matches!(it, Observation::Faults { .. }));

    let time_of = |calm: &Calm<'_>| {
        // The run chooses the lost nodes later, but they are lost from the start.
        let is_lasting = calm.is_last && !plan.lost_nodes.is_empty();
        let mut answered = BTreeSet::new();
        // The time at which every node had answered. Replicas that differ only later have received new writes.
        let mut surveyed = None;
        let mut confirmed = calm.time.start;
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
            if time < calm.time.start || elapsed.is_some_and(|it: Elapsed| it.reached) {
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
            elapsed = Some(match surveyed.is_some() && latest.is_none() {
                true => Elapsed::new(time.min(confirmed + POLL_DELAY_MAX) - calm.time.start, true),
                false => Elapsed::new(confirmed - calm.time.start, false),
            });
        }
        elapsed
    };
    calms.iter().map(time_of).collect()
}
