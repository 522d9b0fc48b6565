//! Replays the polls, and finds the first difference between the nodes that outlasted the limit.

use hearsay_checkers::gossip::{Differences, State};

use super::{Damage, Examination};
use crate::record::Observation;
use crate::schedule::polls::setup;
use crate::schedule::{Topic, checks_agreement};

pub(super) fn examine<'a>(examination: &Examination<'_, 'a>) -> Option<Damage<'a>> {
    let Examination { run, plan, limit, .. } = *examination;
    let long = Vec::from_iter(examination.calms.iter().filter(|calm| calm.time.end - calm.time.start > limit));
    let last = long.last().filter(|_| checks_agreement(plan))?;

    let mut state = State::new(setup(plan));
    let mut differences = Differences::new(Topic::from_plan(plan) == Some(Topic::Views));
    for observation in run.records.observations.iter().take_while(|it| it.time() < last.time.end) {
        let update = observation.for_checkers();
        state.apply(&update);
        differences.follow(&state, &update);

        let Observation::Answer { time, .. } = observation else { continue };
        let Some(calm) = long.iter().find(|calm| (calm.time.start + limit..calm.time.end).contains(time)) else {
            continue;
        };
        let overdue = differences.ages(&state).find(|(difference, since)| {
            let start = calm.time.start.max(*since);
            start + limit < *time && examination.deadline(start) < difference.confirmed_until(&state)
        });
        if let Some((difference, since)) = overdue {
            let kind = difference.kind(&state);
            let clause = difference.describe(&state);
            return Some(Damage {
                fault: calm.fault,
                kind,
                clause,
                error: None,
                operation: None,
                since: since.max(calm.time.start),
                until: *time,
                is_overdue: true,
            });
        }
    }
    None
}
