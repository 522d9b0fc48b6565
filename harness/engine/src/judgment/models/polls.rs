//! Checks the models that rest on the polls of the nodes.

use hearsay_checkers::gossip::{CONVERGENCE, Changes, Setup, State, broadcast, membership, replicas};
use hearsay_checkers::{Case, Properties, Semantics, Verdict};
use hearsay_plan::Plan;

use crate::judgment::Run;
use crate::record::{Observation, Records, facts_of};
use crate::schedule::Topic;
use crate::schedule::polls::setup;

pub(super) const MEMBERSHIP_PROPERTIES: Properties = Properties {
    checks_values: false,
    counts: &[("failures", "undetected-failure"), ("heals", "incomplete-view")],
    ..Properties::DEFAULT
};

/// Returns the verdict of a model, unless the run has no polls for it.
pub(crate) fn check(run: &Run<'_>, model: &str, semantics: &Semantics) -> Option<Verdict> {
    check_case(run, run.case, model, semantics)
}

/// Works like [`check`], with another history than the run's.
pub(crate) fn check_case(run: &Run<'_>, case: &Case, model: &str, semantics: &Semantics) -> Option<Verdict> {
    let plan = run.plan?;
    let topic = Topic::from_plan(plan).filter(|topic| topic.checkers().contains(&model))?;
    if topic == Topic::Views {
        let updates = run.records.observations.iter().map(Observation::for_checkers);
        return Some(membership::check(delayed_setup(plan, run.records), updates));
    }

    let state = polled_state(plan, run.records);
    let changes = Changes::with_losses(case, run.facts.unreplicated(), &state);
    match topic {
        Topic::Replicas => Some(replicas::check_with(&state, &changes, &facts_of(plan, case, run.records, semantics))),
        // A run waits for the nodes to have the same messages only if its plan checks that.
        _ if model == CONVERGENCE => {
            plan.expect.contains_key(model).then(|| broadcast::check_convergence(&state, &changes))
        }
        _ => Some(broadcast::check_delivery(&state, &changes)),
    }
}

fn delayed_setup(plan: &Plan, records: &Records) -> Setup {
    let mut setup = setup(plan);
    setup.delays = Some(Box::new(records.delays.clone()));
    setup
}

/// Returns the state of the nodes after all polls of a run.
pub(crate) fn polled_state(plan: &Plan, records: &Records) -> State {
    let mut state = State::new(delayed_setup(plan, records));
    for observation in &records.observations {
        state.apply(&observation.for_checkers());
    }
    state
}
