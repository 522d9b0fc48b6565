//! The timers of a node: a table by time, so that the whole machine has one next deadline and nothing ever scans the
//! requests in work. (Anti-entropy keeps its own; the replica takes the earlier of both.)

use alloc::collections::BTreeSet;

use crate::api::peer::OperationId;
use crate::common::types::{NodeId, Time};

/// What is to be done at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// Send heartbeats, judge the silent.
    Heartbeat,
    /// Remove some expired tombstones.
    Sweep,
    /// Hand over what is kept for a node, or look again whether it can be reached.
    HandOff(NodeId),
    /// A write that was answered is missing acknowledgements still.
    Unacknowledged(OperationId),
    /// A client request waited long enough for the replicas asked so far.
    Retry(OperationId),
    /// A client request is given up.
    RequestTimeout(OperationId),
    /// Give up repairs on demand that are overdue.
    Repair,
    /// Exchange bitmap version vectors with the next neighbour.
    Exchange,
    /// Tell the cluster of a peer that is still held for dead.
    Suspicion(NodeId),
}

/// Timers by time. Two timers of one time go off in the order of [`Timer`].
#[derive(Debug, Default)]
pub(crate) struct Timers {
    by_time: BTreeSet<(Time, Timer)>,
    /// The time of the first, which drivers ask for after every input.
    next: Option<Time>,
}

impl Timers {
    pub(crate) fn set(&mut self, at: Time, timer: Timer) {
        self.by_time.insert((at, timer));
        self.next = Some(self.next.map_or(at, |next| next.min(at)));
    }

    pub(crate) fn clear(&mut self, at: Time, timer: Timer) {
        self.by_time.remove(&(at, timer));
        self.next = self.by_time.first().map(|(at, _)| *at);
    }

    /// Takes the first timer that is due.
    pub(crate) fn take_due(&mut self, now: Time) -> Option<Timer> {
        let &(at, timer) = self.by_time.first().filter(|(at, _)| *at <= now)?;
        self.clear(at, timer);
        Some(timer)
    }

    pub(crate) fn next(&self) -> Option<Time> {
        self.next
    }

    /// How many timers are set.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.by_time.len()
    }
}
