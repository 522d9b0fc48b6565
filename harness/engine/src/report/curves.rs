//! Computes how far the nodes were from agreement over the course of a run.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::{Node, State, broadcast, membership, replicas};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;

use crate::record::Observation;
use crate::schedule::Topic;
use crate::schedule::polls::setup;

/// The maximum number of points of a curve.
const POINTS_MAX: u64 = 400;
/// The minimum time between two points.
const STEP_MIN_NS: u64 = 50 * NS_PER_MS;

/// A count over time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Curve {
    /// The title.
    pub name: &'static str,
    /// The time in nanoseconds since the start of the run, and the count at that time.
    pub points: Vec<(u64, u64)>,
}

impl Curve {
    /// Creates a curve from its title and its points.
    pub fn new(name: &'static str, points: Vec<(u64, u64)>) -> Curve {
        Curve { name, points }
    }
}

const FAILED: &str = "Failed nodes that are still in a view, summed over all views";
const MISSING: &str = "Reachable nodes that are missing from a view, summed over all views";
const UNDELIVERED: &str = "Messages that a running node lacks although another has them, summed over all nodes";

/// Returns the name and the current value of each curve. `failed` lists the peers that have failed for each node.
fn counts(topic: Topic, state: &State, failed: &BTreeSet<(Node, Node)>) -> Vec<(&'static str, usize)> {
    match topic {
        Topic::Views => [FAILED, MISSING].into_iter().zip(membership::view_errors(state, failed)).collect(),
        Topic::Deliveries => vec![(UNDELIVERED, broadcast::messages_missing(state))],
        Topic::Replicas => vec![("Keys whose running replicas differ", replicas::keys_differing(state))],
        Topic::Collections | Topic::PendingWork => Vec::new(),
    }
}

/// Returns the curves of a run, or none if its nodes were not polled.
pub fn curves(plan: &Plan, observations: &[Observation]) -> Vec<Curve> {
    let end = observations.last().map(Observation::time);
    let Some((topic, end)) = Topic::from_plan(plan).zip(end) else { return Vec::new() };
    let mut state = State::new(setup(plan));
    let mut failed = BTreeSet::new();
    let mut curves =
        Vec::from_iter(counts(topic, &state, &failed).iter().map(|(name, _)| Curve::new(name, Vec::new())));
    let mut remaining = observations.iter().peekable();
    let step = end.div_ceil(POINTS_MAX).max(STEP_MIN_NS);
    for time in (1..=end.div_ceil(step).max(1)).map(|point| end.min(point.saturating_mul(step))) {
        while let Some(observation) = remaining.next_if(|observation| observation.time() <= time) {
            state.apply(&observation.for_checkers());
            if topic == Topic::Views && matches!(observation, Observation::Faults { .. }) {
                failed = membership::failed_pairs(&state);
            }
        }
        for (curve, (_, count)) in curves.iter_mut().zip(counts(topic, &state, &failed)) {
            curve.points.push((time, count as u64));
        }
    }
    curves
}
