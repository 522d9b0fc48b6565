//! Checks how quickly and how completely gossip spreads, by polling each node for its local state.
//!
//! ```text
//! ../observer.rs  polls the nodes during the run, and afterward until they agree
//! observation.rs  the answers and the active faults, as stored in observations.jsonl
//! state.rs        replays observations
//! membership.rs, broadcast.rs, replicas.rs   one checker each; conclusion.rs makes the verdict
//! curves.rs       the figures over time, for the HTML report
//! ```
//!
//! Polls are not client operations, so they are not part of the history.
//!
//! Invariants:
//! - A model holds only if every polled node gave a valid answer in the last round.
//! - Disagreement is a violation only in a round that began at or after the deadline.

pub(crate) mod broadcast;
pub(crate) mod changes;
mod conclusion;
mod curves;
pub(crate) mod membership;
mod observation;
pub(crate) mod replicas;
pub(crate) mod state;

use std::collections::BTreeSet;

use hearsay_checkers::{Case, Verdict};
use hearsay_core::NodeId;
use hearsay_plan::Plan;
use hearsay_workloads::{MEMBERSHIP, WorkloadSpec};

pub use self::curves::{Curve, curves};
pub use self::observation::{Faults, Item, Observation, Reply, load_observations};

use self::changes::Changes;
use self::state::State;
use crate::blame::Delays;
use crate::non_members::all_nodes;

const BROADCAST: &str = "broadcast";
pub(crate) const CONVERGENCE: &str = "convergence";
pub(crate) const NS_PER_MS: u64 = 1_000_000;

/// The local state for which a run polls its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Topic {
    /// The members that a node considers alive.
    Views,
    /// The broadcast messages that a node has delivered.
    Deliveries,
    /// The values in a node's own replica.
    Replicas,
}

impl Topic {
    /// Returns the topic of a plan, or `None` if its nodes are not polled. Hearsay's own node
    /// reports its deliveries and replicas through its status and the final state instead.
    pub fn of(plan: &Plan) -> Option<Topic> {
        match &plan.workload {
            WorkloadSpec::Membership(_) => Some(Topic::Views),
            _ if plan.subject.is_none() => None,
            WorkloadSpec::Broadcast(_) => Some(Topic::Deliveries),
            WorkloadSpec::Register(_) if plan.expect.contains_key(CONVERGENCE) => Some(Topic::Replicas),
            _ => None,
        }
    }

    /// Returns the names of the checkers that use the polls of this topic.
    pub fn checkers(self) -> &'static [&'static str] {
        match self {
            Topic::Views => &[MEMBERSHIP],
            Topic::Deliveries => &[BROADCAST, CONVERGENCE],
            Topic::Replicas => &[CONVERGENCE],
        }
    }
}

/// Returns the nodes that a run polls, which are those that serve clients.
fn polled_nodes(plan: &Plan) -> BTreeSet<NodeId> {
    all_nodes(plan).into_iter().filter(|node| plan.serves_clients(*node)).collect()
}

/// Returns the verdicts of the checkers that use the polls of a run.
pub fn verdicts(plan: &Plan, case: &Case, observations: &[Observation]) -> Vec<Verdict> {
    verdicts_with(plan, case, observations, &Delays::default())
}

/// Returns the verdicts like [`verdicts`], with every deadline extended by the delays that overlap it.
pub fn verdicts_with(plan: &Plan, case: &Case, observations: &[Observation], delays: &Delays) -> Vec<Verdict> {
    let Some(topic) = Topic::of(plan) else { return Vec::new() };
    if topic == Topic::Views {
        return vec![membership::check(plan, observations, delays)];
    }
    let (mut state, changes) = (State::new(plan, topic), Changes::of(case));
    state.delays = delays.clone();
    observations.iter().for_each(|observation| state.apply(observation));
    match topic {
        Topic::Replicas => vec![replicas::check(&state, &changes)],
        // A run waits for the nodes to have the same messages only if its plan checks that.
        _ if !plan.expect.contains_key(CONVERGENCE) => vec![broadcast::check_delivery(&state, &changes)],
        _ => vec![broadcast::check_delivery(&state, &changes), broadcast::check_convergence(&state, &changes)],
    }
}

#[cfg(test)]
mod tests;
