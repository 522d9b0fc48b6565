//! Handing over: batches, pace, back-off. A state machine of its own; the node's part in it is in [`super::placement`].
//!
//! Each owner that something is kept for has its turns ([`Timer::HandOff`]). At most one batch is on its way to it.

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

/// Most records of a batch.
const BATCH_RECORDS: usize = 256;
/// Most bytes of a batch, unless a single record has more.
const BATCH_BYTES: u64 = 256 << 10;
/// Between two looks whether an owner that is out of reach has come back without a link going up.
const LOOK_AGAIN_MS: u64 = 1_000;
/// Longest wait after batches that were not acknowledged.
const BACK_OFF_MAX_MS: u64 = 60_000;

/// What follows from an owner's turn.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// Nothing now.
    Wait,
    /// These are to be sent to it ([`HintedHandoff::on_sent`]).
    Send(Vec<(Key, HintContent)>),
    /// It is out of reach, and these wait for it. So many times in a row others did not take what was to go on to them.
    Away(Vec<(Key, HintContent)>, usize),
    /// Nothing is kept for it any more.
    Done,
}

#[derive(Debug)]
struct Batch {
    operation: OperationId,
    entries: Vec<(Key, HintContent)>,
    sent: Time,
}

#[derive(Debug, Default)]
struct Owner {
    on_its_way: Option<Batch>,
    /// Batches in a row that were not acknowledged.
    failures: u32,
    /// Times in a row that others did not take all that was to go on to them.
    refusals: usize,
    next_turn: Option<Time>,
}

/// What is kept for others, and handing it over.
#[derive(Debug)]
pub(crate) struct HintedHandoff {
    pub(super) queues: HintQueues,
    owners: NodeMap<Owner>,
    /// What goes on to other members, because this node leaves.
    pub(super) transfers: BTreeMap<OperationId, Transfer>,
    /// Whether any of it has arrived in this view.
    pub(super) has_transferred: bool,
}

/// How long to wait after so many batches in a row were not acknowledged, in milliseconds.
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

    /// Keeps something for an owner and sees to it that it is handed over; `at_once`: without a first wait.
    pub(super) fn keep(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        key: &Key,
        (content, kind): (HintContent, HintKind),
        at_once: bool,
    ) -> HintOutcome {
        let wall = cx.now.wall;
        let put = self.queues.put(owner, key, content, kind, wall, &mut cx.output.durable, &mut cx.counters);
        if put == HintOutcome::Kept && !self.owners.contains_key(&owner) {
            self.next_turn_in(cx, owner, if at_once { 0 } else { LOOK_AGAIN_MS });
        }
        put
    }

    /// Begins with all that is kept. What is on its way was sent in another view.
    pub(super) fn begin(&mut self, cx: &mut NodeContext) {
        self.transfers.clear();
        for (owner, state) in core::mem::take(&mut self.owners) {
            if let Some(at) = state.next_turn {
                cx.timers.clear(at, Timer::HandOff(owner));
            }
        }
        for owner in self.queues.pending().map(|(owner, ..)| owner).collect::<Vec<_>>() {
            self.next_turn_in(cx, owner, LOOK_AGAIN_MS);
        }
    }

    pub(super) fn next_turn_in(&mut self, cx: &mut NodeContext, owner: NodeId, ms: u64) {
        let at = cx.now.time.plus_ms(ms);
        if let Some(former) = self.owners.entry(owner).or_default().next_turn.replace(at) {
            cx.timers.clear(former, Timer::HandOff(owner));
        }
        cx.timers.set(at, Timer::HandOff(owner));
    }

    /// Whether the last batch for an owner was not acknowledged.
    pub(super) fn was_silent(&self, owner: NodeId) -> bool {
        self.owners.get(&owner).is_some_and(|state| state.failures > 0)
    }

    /// A link to an owner came up: no need to wait.
    pub(crate) fn on_linked(&mut self, cx: &mut NodeContext, owner: NodeId) {
        self.queues.mark_reachable(owner);
        let Some(state) = self.owners.get(&owner).filter(|state| state.on_its_way.is_none()) else { return };
        // A link that comes up again and again must not undo the back-off.
        let wait_ms = if state.failures == 0 { 0 } else { cx.config.request_timeout_ms };
        if state.next_turn.is_none_or(|at| at > cx.now.time.plus_ms(wait_ms)) {
            self.next_turn_in(cx, owner, wait_ms);
        }
    }

    /// The turn of an owner has come: a batch was not acknowledged, or another may go.
    pub(super) fn take_turn(&mut self, cx: &mut NodeContext, owner: NodeId, is_dead: bool) -> Turn {
        let is_refused = self.give_up_transfers(owner);
        let Some(state) = self.owners.get_mut(&owner) else { return Turn::Wait };
        state.next_turn = None;
        state.refusals = if is_refused { state.refusals + 1 } else { 0 };
        let refusals = state.refusals;
        if state.on_its_way.take().is_some() {
            state.failures += 1;
            cx.counters.hints_replay_timeouts += 1;
            let wait_ms = back_off_ms(cx.config.request_timeout_ms, state.failures);
            self.next_turn_in(cx, owner, wait_ms);
            return Turn::Wait;
        }
        if self.queues.is_empty(owner) {
            self.owners.remove(&owner);
            self.queues.mark_reachable(owner);
            return Turn::Done;
        }
        let entries = self.queues.batch(owner, BATCH_RECORDS, BATCH_BYTES, cx.now.wall);
        if entries.is_empty() || is_dead {
            // The sweep takes the expired away.
            self.next_turn_in(cx, owner, LOOK_AGAIN_MS);
            return if entries.is_empty() { Turn::Wait } else { Turn::Away(entries, refusals) };
        }
        Turn::Send(entries)
    }

    /// A batch was sent under this name.
    pub(crate) fn on_sent(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        operation: OperationId,
        entries: Vec<(Key, HintContent)>,
    ) {
        if planted!(cx.planted, HintRemovedUnsent) {
            entries
                .iter()
                .for_each(|(key, content)| drop(self.queues.remove(owner, key, content, &mut cx.output.durable)));
        }
        let (sent, timeout_ms) = (cx.now.time, cx.config.request_timeout_ms);
        self.next_turn_in(cx, owner, timeout_ms);
        let state = self.owners.get_mut(&owner).expect("it has a turn");
        state.on_its_way = Some(Batch { operation, entries, sent });
    }

    /// An owner has merged a batch, all but the `foreign`; whether it was one of these.
    pub(crate) fn on_acknowledged(
        &mut self,
        cx: &mut NodeContext,
        owner: NodeId,
        operation: OperationId,
        foreign: &[u32],
    ) -> bool {
        let Some(state) = self.owners.get_mut(&owner) else { return false };
        let Some(batch) = state.on_its_way.take_if(|batch| batch.operation == operation) else { return false };
        state.failures = 0;
        self.queues.mark_reachable(owner);
        for (place, (key, content)) in batch.entries.iter().enumerate() {
            // A key that its owner does not replicate can't be handed over: nodes of another ring refuse each other, so
            // there is nobody to send it to instead.
            let is_foreign = foreign.iter().any(|foreign| *foreign as usize == place);
            if self.queues.remove(owner, key, content, &mut cx.output.durable).is_some() && !is_foreign {
                cx.counters.hints_replayed += 1;
            }
        }
        // The pace: as long as so many records may take, counted from their sending.
        let pace_ms = (batch.entries.len() as u64 * 1_000).div_ceil(u64::from(cx.config.hint_replay_per_s));
        let passed_ms = cx.now.time.since_ms(batch.sent);
        self.next_turn_in(cx, owner, pace_ms.saturating_sub(passed_ms));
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

    /// The machine alone, at some time.
    struct Alone {
        handoff: HintedHandoff,
        node: NodeContext,
        ms: u64,
    }

    impl Alone {
        fn new() -> Alone {
            let config =
                ClusterConfig { request_timeout_ms: 1_000, hint_replay_per_s: 100, ..ClusterConfig::default() };
            let handoff = HintedHandoff::new(HintQueues::new(1 << 20, 60_000, 600_000, Planted::NONE));
            let (output, timers, counters) = Default::default();
            let (config, identity, now) = (config.into(), NodeId(1), Now { time: Time(0), wall: WallTime(0) });
            let node =
                NodeContext { config, identity, planted: Planted::NONE, now, output, timers, incarnation: 1, counters };
            Alone { handoff, node, ms: 0 }
        }

        fn with<T>(&mut self, call: impl FnOnce(&mut HintedHandoff, &mut NodeContext) -> T) -> T {
            self.node.now = Now { time: Time(self.ms * MS), wall: WallTime(self.ms * MS) };
            call(&mut self.handoff, &mut self.node)
        }

        fn keep(&mut self, name: u8) {
            let version = Version { stamp: WallTime(1), value: Some(Value(Vec::new())) };
            let kept = (HintContent::Version(version), HintKind::Hint);
            assert_eq!(
                self.with(|handoff, cx| handoff.keep(cx, OWNER, &Key([name].into()), kept, false)),
                HintOutcome::Kept
            );
        }

        /// Waits for the next turn of the owner; when it came, and how many records are to be sent.
        fn turn(&mut self, is_dead: bool) -> (u64, Option<usize>) {
            self.ms = self.node.timers.next().expect("a turn").0 / MS;
            assert_eq!(self.node.timers.take_due(Time(self.ms * MS)), Some(Timer::HandOff(OWNER)));
            let turn = self.with(|handoff, cx| handoff.take_turn(cx, OWNER, is_dead));
            let Turn::Send(entries) = turn else { return (self.ms, None) };
            let (count, id) = (entries.len(), OperationId(self.ms));
            self.with(|handoff, cx| handoff.on_sent(cx, OWNER, id, entries));
            (self.ms, Some(count))
        }
    }

    #[test]
    fn a_batch_goes_when_its_owner_is_back_and_what_is_acknowledged_is_forgotten() {
        let mut alone = Alone::new();
        (0..50).for_each(|name| alone.keep(name));
        assert_eq!(alone.turn(true), (1_000, None));
        assert_eq!(alone.turn(false), (2_000, Some(50)));
        assert!(!alone.with(|handoff, cx| handoff.on_acknowledged(cx, OWNER, OperationId(9), &[])), "another");
        assert!(alone.with(|handoff, cx| handoff.on_acknowledged(cx, OWNER, OperationId(2_000), &[3])));
        assert_eq!(alone.node.counters.hints_replayed, 49);
        assert_eq!(alone.turn(false), (2_500, None), "at the pace of 100 a second");
        assert_eq!(alone.node.timers.next(), None);
    }

    #[test]
    fn the_wait_doubles_while_nothing_is_acknowledged_and_a_new_link_shortens_it_once() {
        let mut alone = Alone::new();
        alone.keep(1);
        alone.with(|handoff, cx| handoff.on_linked(cx, OWNER));
        let turns: Vec<_> = (0..5).map(|_| alone.turn(false)).collect();
        assert_eq!(turns, [(0, Some(1)), (1_000, None), (3_000, Some(1)), (4_000, None), (8_000, Some(1))]);
        alone.turn(false);
        alone.with(|handoff, cx| handoff.on_linked(cx, OWNER));
        assert_eq!(alone.turn(false), (10_000, Some(1)));
    }

    #[test]
    fn the_wait_has_a_limit() {
        assert_eq!(back_off_ms(1_000, 6), BACK_OFF_MAX_MS);
        assert_eq!(back_off_ms(u64::MAX, u32::MAX), BACK_OFF_MAX_MS);
    }
}
