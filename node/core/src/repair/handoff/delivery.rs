//! The state machine that delivers hints, with batching, rate limiting and backoff.
//! [`super::placement`] connects it to the rest of the node.
//!
//! A *hint* is a write that this node stores for an unreachable replica, the hint's *owner*. For
//! each owner with pending hints, [`Timer::HandOff`] triggers delivery attempts. At most one batch
//! per owner is in flight.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::transfer::Transfer;
use crate::api::peer::OperationId;
use crate::common::types::{Key, NodeId, NodeMap, Time};
use crate::config::ClusterConfig;
use crate::context::NodeContext;
use crate::context::timers::Timer;
use crate::planted;
use crate::storage::hints::content::HintContent;
use crate::storage::hints::queue::{HintKind, HintOutcome, HintQueues};

/// The maximum number of hints in a batch.
const BATCH_RECORDS: usize = 256;
/// The maximum size of a batch in bytes, unless a single hint is larger.
const BATCH_BYTES: u64 = 256 << 10;
/// The interval for checking whether an unreachable owner has returned without a link event.
const POLL_INTERVAL_MS: u64 = 1_000;
/// The maximum backoff after unacknowledged batches.
const BACK_OFF_MAX_MS: u64 = 60_000;

/// The result of a delivery attempt for one owner.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DeliveryAction {
    /// There is nothing to send yet.
    Wait,
    /// Send these hints to the owner and call [`HintedHandoff::on_sent`].
    Send(Vec<(Key, HintContent)>),
    /// The owner is unreachable and these hints are pending. The number counts the consecutive
    /// failed attempts to transfer them to other members.
    OwnerUnreachable(Vec<(Key, HintContent)>, usize),
    /// No hints remain for the owner.
    Done,
}

/// Hints that were sent to their owner in one message and are not acknowledged yet.
#[derive(Debug)]
struct Batch {
    operation: OperationId,
    entries: Vec<(Key, HintContent)>,
    sent_at: Time,
}

/// The state of the delivery to one owner.
#[derive(Debug, Default)]
struct DeliveryState {
    in_flight: Option<Batch>,
    /// The number of consecutive unacknowledged batches.
    failures: u32,
    /// The number of consecutive transfers to other members that did not complete.
    failed_transfers: usize,
    /// The time for which the owner's timer is set.
    next_attempt_at: Option<Time>,
}

/// The hints that a node stores for other nodes, and the state of their delivery.
#[derive(Debug)]
pub(crate) struct HintedHandoff {
    pub(super) queues: HintQueues,
    owners: NodeMap<DeliveryState>,
    /// The hints in flight to other members because this node is leaving.
    pub(super) transfers: BTreeMap<OperationId, Transfer>,
    /// Whether any transfer has succeeded in this view.
    pub(super) has_transferred: bool,
}

/// Returns the delay in milliseconds after `failures` consecutive unacknowledged batches.
fn back_off_ms(timeout_ms: u64, failures: u32) -> u64 {
    timeout_ms.saturating_mul(1 << failures.min(16)).min(BACK_OFF_MAX_MS)
}

impl HintedHandoff {
    pub(crate) fn new(queues: HintQueues) -> HintedHandoff {
        HintedHandoff { queues, owners: NodeMap::new(), transfers: BTreeMap::new(), has_transferred: false }
    }

    /// Returns the stored hints.
    pub(crate) fn queues(&self) -> &HintQueues {
        &self.queues
    }

    /// Applies options that were changed at run time.
    pub(crate) fn reconfigure(&mut self, config: &ClusterConfig) {
        self.queues.set_window(config.hint_window_ms);
    }

    /// Stores a hint and schedules its delivery. `immediately` skips the initial delay.
    pub(super) fn enqueue(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        key: &Key,
        content: HintContent,
        kind: HintKind,
        immediately: bool,
    ) -> HintOutcome {
        let wall = cx.now.wall;
        let put = self.queues.put(owner, key, content, kind, wall, &mut cx.output.durable, &mut cx.counters);
        if put == HintOutcome::Kept && !self.owners.contains_key(&owner) {
            self.schedule_attempt(cx, owner, if immediately { 0 } else { POLL_INTERVAL_MS });
        }
        put
    }

    /// Restarts the delivery of all stored hints. Batches in flight are forgotten, because they
    /// were sent in another view.
    pub(super) fn restart_delivery(&mut self, cx: &mut NodeContext) {
        self.transfers.clear();
        for (owner, state) in core::mem::take(&mut self.owners) {
            if let Some(at) = state.next_attempt_at {
                cx.timers.clear(at, Timer::HandOff(owner));
            }
        }
        for owner in self.queues.pending().map(|(owner, ..)| owner).collect::<Vec<_>>() {
            self.schedule_attempt(cx, owner, POLL_INTERVAL_MS);
        }
    }

    /// Sets the timer of `owner` to fire in `ms` milliseconds, replacing any earlier setting.
    pub(super) fn schedule_attempt(&mut self, cx: &mut NodeContext, owner: NodeId, ms: u64) {
        let at = cx.now.time.plus_ms(ms);
        if let Some(former) = self.owners.entry(owner).or_default().next_attempt_at.replace(at) {
            cx.timers.clear(former, Timer::HandOff(owner));
        }
        cx.timers.set(at, Timer::HandOff(owner));
    }

    /// Returns whether the last batch for `owner` timed out without an acknowledgment.
    pub(super) fn last_batch_timed_out(&self, owner: NodeId) -> bool {
        self.owners.get(&owner).is_some_and(|state| state.failures > 0)
    }

    /// Makes the next timeout for `owner` count as the first.
    pub(super) fn reset_back_off(&mut self, owner: NodeId) {
        if let Some(state) = self.owners.get_mut(&owner) {
            state.failures = 0;
        }
    }

    /// Brings the next delivery forward, because a link to `owner` came up.
    pub(crate) fn on_linked(&mut self, cx: &mut NodeContext, owner: NodeId) {
        self.queues.mark_reachable(owner);
        let Some(state) = self.owners.get(&owner).filter(|state| state.in_flight.is_none()) else { return };
        // A link that reconnects repeatedly must not cancel the backoff.
        let wait_ms = if state.failures == 0 { 0 } else { cx.config.request_timeout_ms };
        if state.next_attempt_at.is_none_or(|at| at > cx.now.time.plus_ms(wait_ms)) {
            self.schedule_attempt(cx, owner, wait_ms);
        }
    }

    /// Handles the timer of `owner`: either a batch has timed out, or the next batch may be sent.
    pub(super) fn attempt_delivery(&mut self, cx: &mut NodeContext, owner: NodeId, is_dead: bool) -> DeliveryAction {
        let has_transfer_failed = self.give_up_transfers(owner);
        let Some(state) = self.owners.get_mut(&owner) else { return DeliveryAction::Wait };
        state.next_attempt_at = None;
        state.failed_transfers = if has_transfer_failed { state.failed_transfers + 1 } else { 0 };
        let failed_transfers = state.failed_transfers;

        if state.in_flight.take().is_some() {
            state.failures += 1;
            cx.counters.hints_replay_timeouts += 1;
            let wait_ms = back_off_ms(cx.config.request_timeout_ms, state.failures);
            self.schedule_attempt(cx, owner, wait_ms);
            return DeliveryAction::Wait;
        }

        if self.queues.is_empty(owner) {
            self.owners.remove(&owner);
            self.queues.mark_reachable(owner);
            return DeliveryAction::Done;
        }

        let entries = self.queues.batch(owner, BATCH_RECORDS, BATCH_BYTES, cx.now.wall);
        if entries.is_empty() || is_dead {
            // The sweep removes expired hints.
            self.schedule_attempt(cx, owner, POLL_INTERVAL_MS);
            return if entries.is_empty() {
                DeliveryAction::Wait
            } else {
                DeliveryAction::OwnerUnreachable(entries, failed_transfers)
            };
        }
        DeliveryAction::Send(entries)
    }

    /// Records a batch that was sent as `operation`.
    pub(crate) fn on_sent(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        operation: OperationId,
        entries: Vec<(Key, HintContent)>,
    ) {
        if planted!(cx.planted, HintRemovedUnsent) {
            for (key, content) in &entries {
                self.queues.remove(owner, key, content, &mut cx.output.durable);
            }
        }
        let sent_at = cx.now.time;
        let timeout_ms = cx.config.request_timeout_ms;
        self.schedule_attempt(cx, owner, timeout_ms);
        let state = self.owners.get_mut(&owner).expect("an attempt was just scheduled");
        state.in_flight = Some(Batch { operation, entries, sent_at });
    }

    /// Handles the acknowledgment of a batch. `rejected` lists the entries that the owner does not
    /// replicate. Returns whether the operation was the batch in flight.
    pub(crate) fn on_acknowledged(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        operation: OperationId,
        rejected: &[u32],
    ) -> bool {
        let Some(state) = self.owners.get_mut(&owner) else { return false };
        let Some(batch) = state.in_flight.take_if(|batch| batch.operation == operation) else { return false };
        state.failures = 0;
        self.queues.mark_reachable(owner);

        for (index, (key, content)) in batch.entries.iter().enumerate() {
            // A hint for a key that its owner does not replicate is dropped. Nodes with different
            // rings refuse each other, so no other node could receive it.
            let is_rejected = rejected.iter().any(|rejected| *rejected as usize == index);
            if self.queues.remove(owner, key, content, &mut cx.output.durable).is_some() && !is_rejected {
                cx.counters.hints_replayed += 1;
            }
        }

        // The rate limit allots time to this batch, measured from when it was sent.
        let pace_ms = (batch.entries.len() as u64 * 1_000).div_ceil(u64::from(cx.config.hint_replay_per_s));
        let passed_ms = cx.now.time.since_ms(batch.sent_at);
        self.schedule_attempt(cx, owner, pace_ms.saturating_sub(passed_ms));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::types::Now;
    use crate::common::types::{Value, Version, WallTime};
    use crate::planted::Planted;

    const OWNER: NodeId = NodeId(2);
    const MS: u64 = 1_000_000;

    /// The state machine in isolation, with a simulated clock.
    struct Fixture {
        handoff: HintedHandoff,
        node: NodeContext,
        ms: u64,
    }

    impl Fixture {
        fn new() -> Fixture {
            let config =
                ClusterConfig { request_timeout_ms: 1_000, hint_replay_per_s: 100, ..ClusterConfig::default() };
            let handoff = HintedHandoff::new(HintQueues::new(1 << 20, 60_000, 600_000, Planted::NONE));
            let (output, timers, counters) = Default::default();
            let config = config.into();
            let identity = NodeId(1);
            let now = Now { time: Time(0), wall: WallTime(0) };
            let node =
                NodeContext { config, identity, planted: Planted::NONE, now, output, timers, incarnation: 1, counters };
            Fixture { handoff, node, ms: 0 }
        }

        fn with<T>(&mut self, call: impl FnOnce(&mut HintedHandoff, &mut NodeContext) -> T) -> T {
            self.node.now = Now { time: Time(self.ms * MS), wall: WallTime(self.ms * MS) };
            call(&mut self.handoff, &mut self.node)
        }

        fn enqueue(&mut self, name: u8) {
            let version = Version { stamp: WallTime(1), value: Some(Value(Vec::new())) };
            let content = HintContent::Version(version);
            assert_eq!(
                self.with(|handoff, cx| handoff.enqueue(
                    cx,
                    OWNER,
                    &Key([name].into()),
                    content,
                    HintKind::Hint,
                    false
                )),
                HintOutcome::Kept
            );
        }

        /// Advances to the next delivery attempt. Returns its time and the number of hints sent.
        fn attempt(&mut self, is_dead: bool) -> (u64, Option<usize>) {
            self.ms = self.node.timers.next().expect("an attempt is scheduled").0 / MS;
            assert_eq!(self.node.timers.take_due(Time(self.ms * MS)), Some(Timer::HandOff(OWNER)));
            let attempt = self.with(|handoff, cx| handoff.attempt_delivery(cx, OWNER, is_dead));
            let DeliveryAction::Send(entries) = attempt else { return (self.ms, None) };
            let count = entries.len();
            let id = OperationId(self.ms);
            self.with(|handoff, cx| handoff.on_sent(cx, OWNER, id, entries));
            (self.ms, Some(count))
        }
    }

    #[test]
    fn batch_is_sent_when_the_owner_returns_and_removed_when_acknowledged() {
        let mut fixture = Fixture::new();
        for name in 0..50 {
            fixture.enqueue(name);
        }
        assert_eq!(fixture.attempt(true), (1_000, None));
        assert_eq!(fixture.attempt(false), (2_000, Some(50)));
        assert!(!fixture.with(|handoff, cx| handoff.on_acknowledged(cx, OWNER, OperationId(9), &[])), "another");
        assert!(fixture.with(|handoff, cx| handoff.on_acknowledged(cx, OWNER, OperationId(2_000), &[3])));
        assert_eq!(fixture.node.counters.hints_replayed, 49);
        assert_eq!(fixture.attempt(false), (2_500, None), "the rate is 100 per second");
        assert_eq!(fixture.node.timers.next(), None);
    }

    #[test]
    fn the_wait_doubles_while_nothing_is_acknowledged_and_a_new_link_shortens_it_once() {
        let mut fixture = Fixture::new();
        fixture.enqueue(1);
        fixture.with(|handoff, cx| handoff.on_linked(cx, OWNER));
        let attempts: Vec<_> = (0..5).map(|_| fixture.attempt(false)).collect();
        assert_eq!(attempts, [(0, Some(1)), (1_000, None), (3_000, Some(1)), (4_000, None), (8_000, Some(1))]);
        fixture.attempt(false);
        fixture.with(|handoff, cx| handoff.on_linked(cx, OWNER));
        assert_eq!(fixture.attempt(false), (10_000, Some(1)));
    }

    #[test]
    fn backoff_is_capped() {
        assert_eq!(back_off_ms(1_000, 6), BACK_OFF_MAX_MS);
        assert_eq!(back_off_ms(u64::MAX, u32::MAX), BACK_OFF_MAX_MS);
    }
}
