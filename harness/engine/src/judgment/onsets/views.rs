//! Finds the moment at which a view of the members became wrong for good.

use hearsay_checkers::gossip::{Difference, Differences, State, membership};
use hearsay_checkers::{Kind, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::Plan;

use super::{Located, moment};
use crate::judgment::Run;
use crate::record::{Observation, timelines};
use crate::report::Onset;
use crate::schedule::polls::setup;

/// Locates a failure that a node did not notice in time, or else the oldest error in the last views.
pub(super) fn locate(run: &Run<'_>, plan: &Plan, verdict: &Verdict) -> Option<Located> {
    if let Some(time) = membership::undetected_since(verdict) {
        return Some(Located::at(time));
    }

    let mut state = State::new(setup(plan));
    let mut differences = Differences::default();
    for update in run.records.observations.iter().map(Observation::for_checkers) {
        state.apply(&update);
        differences.follow(&state, &update);
    }
    let (&Difference::View(node, peer), to) = differences.ages(&state).min_by_key(|(_, since)| *since)? else {
        return None;
    };

    let timeline = timelines(&run.records.observations, &[None]).remove(&None)?;
    let polls = timeline.get(&NodeId(node.0))?.iter().flat_map(|period| &period.times);
    let from = polls.copied().rfind(|time| *time < to).unwrap_or(0);
    let sentence = format!(
        "The view of {node} was last right about {peer} at {}. It was first wrong at {}.",
        moment(from),
        moment(to)
    );
    Some(Located::described(Onset { node: Some(node.to_string()), from, to, ..Onset::default() }, sentence))
}

/// Locates the first false suspicion of a node that still has some after the time `damaged`, if it preceded the fault that
/// `recovery` blames.
pub(super) fn earlier_suspicion(run: &Run<'_>, plan: &Plan, verdict: &Verdict, damaged: u64) -> Option<Located> {
    if !verdict.kinds.first()?.is(Kind::MissingMember) {
        return None;
    }
    let blamed = run.case.faults.iter().filter(|fault| fault.to <= damaged).max_by_key(|fault| fault.to)?;
    let updates = run.records.observations.iter().map(Observation::for_checkers);
    let suspicions = membership::false_suspicions(setup(plan), updates);
    let (_, node) = suspicions.iter().find(|(time, _)| *time >= damaged)?;
    let &(time, _) = suspicions.iter().find(|(time, other)| other == node && *time < blamed.from)?;
    let sentence = format!("{node} had already dropped a healthy peer before {}, at {}.", blamed.id, moment(time));
    Some(Located { sentence: Some(sentence), ..Located::at(time) })
}
