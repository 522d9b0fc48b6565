//! Shows the waits of a run the differences that the polls have seen.

use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;

use hearsay_checkers::gossip::{Difference, Differences, Node};
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Action, WorkloadSpec};

use super::Observer;

/// The number of differences that a wait follows at once.
const PREFERRED_MAX: usize = 32;

/// The knowledge about one difference.
pub(crate) struct Sighting {
    /// The period for which the difference is known to have lasted.
    pub(crate) time: Range<u64>,
    /// Whether the difference ends only after the cluster has given up a node.
    pub(crate) awaits_failover: bool,
}

pub(super) fn start(plan: &Plan) -> Differences {
    let mut differences = Differences::default();
    note_publishes(&mut differences, plan, &plan.operations);
    differences
}

/// A publish begins no earlier than planned, so the planned times make no node owe too much.
pub(super) fn note_publishes(differences: &mut Differences, plan: &Plan, operations: &[PlannedOperation]) {
    if !matches!(plan.workload, WorkloadSpec::Broadcast(_)) {
        return;
    }
    for operation in operations {
        if let Action::Add { value, .. } = operation.action {
            differences.note_publish(value, Node(operation.node.0), operation.at_ms * NS_PER_MS);
        }
    }
}

impl Observer<'_> {
    /// Returns the differences that no active fault explains, if they have not changed since `time` or a second poll
    /// has confirmed them. The nodes are not polled at the same instant, so a busy key always seems to differ.
    pub(crate) fn seen_differences(&self, time: Option<u64>) -> BTreeSet<Difference> {
        let state = self.state.borrow();
        let differences = self.differences.borrow();
        let is_seen = |(difference, since): &(&Difference, u64)| {
            differences
                .unexplained_until(&state, difference)
                .is_some_and(|until| until > *since || Some(*since) <= time)
        };
        differences.ages(&state).filter(is_seen).map(|(difference, _)| difference.clone()).collect()
    }

    /// Returns the differences that have not changed since `time`.
    pub(crate) fn differences_since(&self, time: u64) -> BTreeSet<Difference> {
        let state = self.state.borrow();
        let differences = self.differences.borrow();
        differences.ages(&state).filter(|(_, since)| *since <= time).map(|(difference, _)| difference.clone()).collect()
    }

    /// Adds the keys of some differences to the polls, and returns those differences. `selects` also gets the time
    /// since which a difference has not changed.
    pub(crate) fn prefer_differences(&self, selects: impl Fn(&Difference, u64) -> bool) -> Vec<Sighting> {
        let state = self.state.borrow();
        let differences = self.differences.borrow();
        let ages = differences.ages(&state).filter(|(difference, since)| selects(difference, *since));
        let selected = Vec::from_iter(ages.take(PREFERRED_MAX));
        self.preferred.replace(selected.iter().filter_map(|(difference, _)| difference.key()).map(Rc::from).collect());

        let sighting = |(difference, since): (&Difference, u64)| Sighting {
            time: since..difference.confirmed_until(&state),
            awaits_failover: difference.awaits_failover(&state),
        };
        selected.into_iter().map(sighting).collect()
    }

    /// Returns the latest time at which a restarted or new member began to answer, or 0.
    pub(crate) fn latest_return(&self) -> u64 {
        self.state.borrow().latest_return()
    }
}
