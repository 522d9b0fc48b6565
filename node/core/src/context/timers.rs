//! The timers of a node, ordered by time. This gives the node a single next deadline without
//! scanning the requests in flight. Anti-entropy has its own timers, and the replica reports the
//! earlier of the two deadlines.

use alloc::collections::BTreeSet;

use crate::api::peer::OperationId;
use crate::common::types::{NodeId, Time};

/// The action to take when a timer fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// Send heartbeats and mark silent peers down.
    Heartbeat,
    /// Remove some expired tombstones.
    Sweep,
    /// Deliver the hints for a node, or check again whether it is reachable.
    HandOff(NodeId),
    /// Handle the missing acknowledgments of a write that was already answered.
    Unacknowledged(OperationId),
    /// A client request waited long enough for the replicas asked so far.
    Retry(OperationId),
    /// Fail a client request that has timed out.
    RequestTimeout(OperationId),
    /// Give up repairs on demand that are overdue.
    Repair,
    /// Exchange bitmap version vectors with the next neighbour.
    Exchange,
    /// Report to the cluster that a peer is still marked down.
    Suspicion(NodeId),
    /// Refuse the removal of a member if too few members have consented.
    Removal,
}

/// The pending timers. Timers with equal times fire in the order of [`Timer`].
#[derive(Debug, Default)]
pub(crate) struct Timers {
    by_time: BTreeSet<(Time, Timer)>,
    /// The time of the earliest timer, cached because drivers request it after every input.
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
