//! Finds the differences between the nodes that a run has seen, but could not judge.
//!
//! A step of a scenario, and a fault that is meant to hit a recovery, do not wait for an agreement. If such a fault
//! stops a node, the restart may cure a difference that would have lasted forever. The run cannot tell that from a slow
//! repair, unless the subject declares its `repair_interval` or has repaired a difference of a similar age by itself.
//!
//! The rounds of bare quorums do not count. They keep the replicas apart on purpose, and they precede all other faults, so
//! they can erase only their own differences.

use std::collections::BTreeMap;

use hearsay_checkers::FaultWindow;
use hearsay_checkers::gossip::Difference;
use hearsay_plan::Subject;
use hearsay_support::NS_PER_MS;

use super::Examination;
use super::replay::Replay;
use crate::record::{Observation, seconds};
use crate::schedule::may_stop_nodes;
use crate::schedule::polls::DIFFERENCE_AGE_MIN;

/// The multiple of a usual repair time that a correct system may need. One round of repairs can fail.
const USUAL_FACTOR: u64 = 2;

/// The longest period for which a difference has lasted between connected nodes, without a change of the faults.
#[derive(Clone, Copy)]
struct Exposure {
    /// The time since which the polls have shown the difference unchanged.
    since: u64,
    from: u64,
    /// The length without the delays of the machine.
    length: u64,
    /// Whether the difference is a part of a node's catch-up after its start.
    precedes_return: bool,
}

/// The oldest difference that existed when a fault stopped a node.
struct Erasure<'a> {
    fault: &'a FaultWindow,
    length: u64,
    clause: String,
}

/// The differences between connected nodes, after some of the polls.
struct Exposures<'r, 'a> {
    examination: &'r Examination<'r, 'a>,
    replay: Replay<'r>,
    open: BTreeMap<Difference, Exposure>,
    /// The time of the latest change of the faults.
    changed: u64,
    /// The longest exposure that has ended without the help of a fault or a client.
    longest_repair: u64,
}

impl<'a> Exposures<'_, 'a> {
    fn follow(&mut self, observation: &Observation) {
        self.replay.apply(&observation.for_checkers());
        match observation {
            Observation::Faults { time, .. } => self.changed = *time,
            Observation::Answer { time, .. } => self.update(*time),
            _ => {}
        }
    }

    fn update(&mut self, now: u64) {
        let Replay { state, differences, .. } = &self.replay;
        let mut ended = std::mem::take(&mut self.open);
        for (difference, since) in differences.ages(state) {
            let earlier = ended.remove(difference).filter(|exposure| exposure.since == since);
            let current = differences.unexplained_periods(state, difference).into_iter().map(|period| {
                let until = period.end;
                let start = self.replay.start_of(difference, since.max(period.start), now);
                let from = start.max(self.changed).max(state.latest_return());
                let length = until.saturating_sub(from) - self.examination.run.records.delays.lost(from..until);
                Exposure { since, from, length, precedes_return: start <= state.latest_return() }
            });
            if let Some(longest) = earlier.into_iter().chain(current).max_by_key(|exposure| exposure.length) {
                self.open.insert(difference.clone(), longest);
            }
        }

        for (difference, exposure) in ended {
            let is_overwritten = match &difference {
                Difference::Values(key) => self.replay.settled(key, now) > exposure.from,
                _ => false,
            };
            if exposure.from >= self.changed && !is_overwritten {
                self.longest_repair = self.longest_repair.max(exposure.length);
            }
        }
    }

    /// Returns the oldest difference at the start of a fault. To interrupt the catch-up of a node is a test of its own.
    fn erased_by(&self, fault: &'a FaultWindow) -> Option<Erasure<'a>> {
        let open = self.open.iter().filter(|(_, exposure)| !exposure.precedes_return);
        let (difference, exposure) = open.max_by_key(|(_, exposure)| exposure.length)?;
        Some(Erasure { fault, length: exposure.length, clause: difference.describe(&self.replay.state) })
    }
}

/// Returns the reason why the run may have missed a lasting difference, if there is one.
pub(super) fn examine(examination: &Examination<'_, '_>) -> Option<String> {
    let Examination { run, plan, .. } = *examination;
    let facts = run.facts.recovery.as_ref().filter(|facts| facts.follows_differences)?;
    if let Some(time) = facts.gave_up_at {
        return Some(format!(
            "At {}, the run gave up its wait for the nodes to agree, but the polls did not prove that a difference \
             outlasted the limit. A later fault may have erased it.",
            seconds(time)
        ));
    }

    let may_erase = |window: &&FaultWindow| {
        let planned = plan.faults.iter().find(|planned| planned.id == window.id);
        let is_excused = facts.awaited.contains(&window.id) || plan.bare_quorums.contains(&window.id);
        planned.is_some_and(|planned| may_stop_nodes(plan, &planned.fault)) && !is_excused
    };
    let mut faults = Vec::from_iter(run.case.faults.iter().filter(may_erase));
    if faults.is_empty() || plan.abilities().reports_status {
        return None;
    }
    faults.sort_by_key(|fault| fault.from);

    let replay = Replay::of(run, plan);
    let mut exposures = Exposures { examination, replay, open: BTreeMap::new(), changed: 0, longest_repair: 0 };
    let mut observations = run.records.observations.iter().peekable();
    let mut erasures = Vec::new();
    for fault in faults {
        while let Some(observation) = observations.next_if(|observation| observation.time() <= fault.from) {
            exposures.follow(observation);
        }
        erasures.extend(exposures.erased_by(fault));
    }
    let oldest = erasures.into_iter().max_by_key(|erasure| erasure.length);
    let Erasure { fault, length, clause } = oldest.filter(|erasure| erasure.length >= DIFFERENCE_AGE_MIN)?;

    for observation in observations {
        exposures.follow(observation);
    }
    let repair_interval = plan.subject.as_ref().and_then(Subject::repair_interval_ms).unwrap_or(0) * NS_PER_MS;
    if length <= USUAL_FACTOR * repair_interval.max(exposures.longest_repair) {
        return None;
    }
    let help = match plan.is_scenario() {
        true => "Add the step `wait: converged` before that fault",
        false => "Run the campaign without the triggers and the short gaps of its faults",
    };
    Some(format!(
        "{} ({}) may have erased a lasting difference: {clause} after {} between connected nodes. {help}, or set the \
         subject's `repair_interval` if its repairs take that long.",
        fault.id,
        fault.name,
        seconds(length)
    ))
}
