//! Replays the polls of a run, and dates the differences between its nodes.

use std::collections::BTreeMap;

use hearsay_checkers::Outcome;
use hearsay_checkers::gossip::{Difference, Differences, State, Update};
use hearsay_plan::Plan;

use crate::judgment::Run;
use crate::record::is_write;
use crate::schedule::Topic;
use crate::schedule::polls::setup;

/// A change of a key.
struct Change {
    invoked: u64,
    /// The time by which this change and all earlier ones had taken effect. An indeterminate change has no such time.
    settled: u64,
}

/// The nodes and their differences after some of the polls.
pub(super) struct Replay<'a> {
    pub(super) state: State,
    pub(super) differences: Differences,
    has_collections: bool,
    /// The changes of each key, in the order of their invocations.
    changes: BTreeMap<&'a str, Vec<Change>>,
}

impl<'a> Replay<'a> {
    /// Starts before the first poll.
    pub(super) fn of(run: &'a Run<'_>, plan: &Plan) -> Replay<'a> {
        let mut changes = BTreeMap::<_, Vec<Change>>::new();
        for span in run.spans().iter().filter(|span| span.outcome != Outcome::Fail && is_write(plan, span)) {
            let earlier = changes.entry(span.key.unwrap_or_default()).or_default();
            let ended = if span.is_ok() { span.time.end } else { u64::MAX };
            let settled = earlier.last().map_or(ended, |change| change.settled.max(ended));
            earlier.push(Change { invoked: span.time.start, settled });
        }

        let topic = Topic::from_plan(plan);
        let mut differences = Differences::default();
        if topic == Some(Topic::Deliveries) {
            differences.note_publishes(run.case);
        }
        let has_collections = topic == Some(Topic::Collections);
        Replay { state: State::new(setup(plan)), differences, has_collections, changes }
    }

    pub(super) fn apply(&mut self, update: &Update) {
        self.state.apply(update);
        self.differences.follow(&self.state, update);
    }

    /// Returns the time by which all changes of a key before `time` had taken effect.
    pub(super) fn settled(&self, key: &str, time: u64) -> u64 {
        let changes = self.changes.get(key).map_or(&[][..], Vec::as_slice);
        let earlier = &changes[..changes.partition_point(|change| change.invoked <= time)];
        earlier.last().map_or(u64::MAX, |change| change.settled)
    }

    /// Returns the start of a difference that the polls have shown `since` some time. A set or a counter is not polled
    /// all the time, but its replicas have had to agree since its last change.
    pub(super) fn start_of(&self, difference: &Difference, since: u64, now: u64) -> u64 {
        match difference.key() {
            Some(key) if self.has_collections => since.min(self.settled(key, now)),
            _ => since,
        }
    }
}
