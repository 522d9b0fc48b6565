//! Coordinates writes and deletes. The coordinator builds an update ([`Policy::write`]), sends it
//! to every replica that is not marked down, and counts distinct acknowledgements.
//!
//! A *hint* is a write that a node stores for an unreachable replica. A *fallback* is a node that
//! substitutes for an unreachable replica. A *view* is one version of the member list.
//!
//! If the coordinator is a replica, its own copy counts immediately. Outputs are released only
//! after their durable parts are stored, so the client cannot see the response earlier.
//!
//! With a sloppy quorum, a fallback receives the write for each replica that is down, and counts
//! toward the level. If hints are enabled, the coordinator stores one for each replica that is down
//! without a fallback or has not acknowledged by the deadline. A hint counts only for level `any`,
//! and is durable before the response is sent.
//!
//! During a ring change, writes also go to the key's pending owners, whose acknowledgements do not
//! count (see [`crate::ring::topology`]). If the view changes, the same update is sent to the
//! replicas of the new view.
//!
//! A write is also repeated if a replica may have lost it (see [`super::crash_vectors`]), or if
//! a wrong clock made all replicas reject it (see [`order`]).
//! Writes are not retried otherwise. Hints, anti-entropy and read repair update silent replicas.

pub(super) mod deferred;
pub(super) mod forwarding;
pub(super) mod order;
pub(super) mod proxy_actors;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use self::order::Order;
use super::admission::{AdmittedWrite, ReachableReplicas, RequiredAcks, unavailable};
use super::context::Context;
use super::fallback::choose_fallbacks;
use super::policy::{ClientWrite, DataMessage, Policy, send_data};
use super::zone_quorum::ZoneQuorum;
use super::{Coordinator, Operation, Requester, StartResult, Work};
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::level::{Level, WriteOptions};
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, NodeMap, Time, Value, Version};
use crate::config::Hints;
use crate::context::timers::Timer;
use crate::coordination::admission::RequestedLevels;
use crate::planted;
use crate::storage::hints::content::HintContent;
use crate::storage::hints::queue::{HintKind, HintOutcome};
use crate::storage::joinable::Siblings;

/// The limit on completed writes that await acknowledgements, as a multiple of `requests_max`.
/// Beyond it, hints are stored immediately.
const UNACKNOWLEDGED_PER_REQUEST: usize = 4;

/// The state of a write in flight.
#[derive(Debug)]
pub(super) struct WriteState<P: Policy> {
    needed: RequiredAcks,
    zones: ZoneQuorum,
    /// Maps each recipient to the replica that it represents.
    asked: NodeMap<NodeId>,
    acknowledged: BTreeSet<NodeId>,
    /// The pending owners of the key, which also received the write.
    pending: Vec<NodeId>,
    order: Order,
    pub(super) update: P::Update,
}

/// A write that was answered, and the replicas that have not acknowledged it.
#[derive(Debug)]
pub(super) struct Unacknowledged<P: Policy> {
    pub(super) key: Key,
    pub(super) update: P::Update,
    /// Maps each silent recipient to the replica that it represents.
    pub(super) waiting: NodeMap<NodeId>,
    deadline: Time,
}

/// The effect of an acknowledgement on a write in flight.
#[derive(Debug, PartialEq, Eq)]
enum AckOutcome {
    /// The level is reached.
    Reached,
    /// More acknowledgements are needed.
    Waiting,
    /// The sender was not asked, or has already acknowledged.
    Unexpected,
}

impl<P: Policy> WriteState<P> {
    /// Counts an acknowledgement, and returns whether the write has reached its consistency level.
    fn on_acknowledged(&mut self, from: NodeId) -> AckOutcome {
        if !self.asked.contains_key(&from) || !self.acknowledged.insert(from) {
            return if self.pending.contains(&from) { AckOutcome::Waiting } else { AckOutcome::Unexpected };
        }
        let primary_acks = self.acknowledged.iter().filter(|node| self.asked.get(node) == Some(node)).count();
        let is_reached = self.acknowledged.len() >= self.needed.all && primary_acks >= self.needed.primaries;
        if is_reached && self.zones.is_met(self.zone_acks()) { AckOutcome::Reached } else { AckOutcome::Waiting }
    }

    /// Returns the acknowledgements that count for their zones.
    fn zone_acks(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.acknowledged
            .iter()
            .copied()
            .filter(|node| self.needed.primaries == 0 || self.asked.get(node) == Some(node))
    }

    /// Maps each recipient that has not acknowledged to the replica that it represents.
    fn waiting(&self) -> NodeMap<NodeId> {
        let mut silent = self.asked.clone();
        silent.retain(|node, _| !self.acknowledged.contains(node));
        silent
    }

    /// Returns the replica that `node` represents, if `node` received the write and has not
    /// acknowledged it.
    fn unacknowledged(&self, node: NodeId) -> Option<NodeId> {
        self.waiting().get(&node).copied().or_else(|| self.pending.contains(&node).then_some(node))
    }

    pub(super) fn timeout_message(&self) -> String {
        if let Some(rejection) = self.order.rejection() {
            return format!("{rejection}, and another replica did not answer");
        }
        if let Some(shortfall) = self.zones.shortfall(self.zone_acks()) {
            return format!("{shortfall} acknowledged the write (it may still take effect)");
        }
        let of_primaries = if self.needed.primaries > 0 {
            format!(", {} of them replicas of the key themselves,", self.needed.primaries)
        } else {
            String::new()
        };
        format!(
            "{} of {} replicas{of_primaries} acknowledged the write (it may still take effect: read before you write again)",
            self.acknowledged.len(),
            self.needed.all
        )
    }
}

/// Returns the replicas that the waiting recipients represent.
fn owners(waiting: &NodeMap<NodeId>) -> BTreeSet<NodeId> {
    waiting.values().copied().collect()
}

impl Coordinator {
    /// Counts and starts a client's write.
    pub(super) fn coordinate_write<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        write: ClientWrite,
    ) {
        cx.node.counters.writes_coordinated += 1;
        let key = write.key.clone();
        if let Err(error) = self.begin_write::<P>(cx, requester, write) {
            self.answer(cx, requester, key, ClientResponse::Failed(error));
        }
    }

    /// Validates a write, checks that enough replicas are reachable, and passes it to the policy.
    fn begin_write<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        write: ClientWrite,
    ) -> StartResult {
        let length = write.value.as_ref().map_or(0, |value| value.0.len());
        if length > Value::LENGTH_MAX {
            let message = format!("the value has {length} bytes: choose one of at most {} bytes", Value::LENGTH_MAX);
            return Err(cx.node.counters.refuse(CoverageProbe::SizeRefused, message));
        }

        let WriteOptions { level, primaries, durable } = write.options;
        let admitted = self.admit(cx, &write.key, RequestedLevels { level, primaries, durable, is_write: true })?;
        let any = level == Level::Any && primaries.is_none() && durable.is_none();
        let zone_level = level.by_zone();
        let mut needed = RequiredAcks { all: admitted.needed, primaries: admitted.primaries, any, zone_level };
        let reach = classify_replicas(cx, &write.key, &admitted.replicas);

        if planted!(cx.node.planted, StandInCountsAsPrimary) {
            needed.primaries = 0;
        }
        let are_hints_counted = planted!(cx.node.planted, HintCounts) && cx.node.config.hints != Hints::None;
        if are_hints_counted || planted!(cx.node.planted, DeadReplicaCounts) {
            needed.all = needed.all.saturating_sub(reach.dead_without_fallback().len()).max(1);
        }

        check_reachable(cx, &reach, write.options, needed)?;
        P::write(self, cx, AdmittedWrite { requester, key: write.key, needed, reach }, write.value, &write.context)
    }

    /// Sends an update to the replicas or their fallbacks and waits for acknowledgements.
    /// `is_stored` means that this node's store already has the update.
    ///
    /// # Errors
    /// Returns an error if no node is reachable and no hint could be stored. Nothing was then
    /// stored or sent.
    pub(super) fn replicate<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        update: P::Update,
        is_stored: bool,
    ) -> StartResult {
        let order = Order::new(cx.node.now);
        self.replicate_in_order::<P>(cx, write, update, is_stored, order)
    }

    fn replicate_in_order<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        update: P::Update,
        is_stored: bool,
        mut order: Order,
    ) -> StartResult {
        let AdmittedWrite { requester, key, needed, reach } = write;
        // Hints go into the same output as the write, so they are durable before the response.
        let hinted = store_hints::<P>(cx, reach.dead_without_fallback(), &key, &update);
        let is_hinted = hinted > 0 || planted!(cx.node.planted, AnyWithoutHint);
        if reach.count() == 0 && !is_hinted {
            cx.node.counters.hit(CoverageProbe::WriteUnavailable);
            let level = if needed.any { Level::Any } else { Level::of(needed.all) };
            return Err(unavailable(cx, level, "", needed.all, 0));
        }

        // From here on nothing but `Written` or `Timeout` may be answered.
        if !reach.dead.is_empty() {
            cx.node.counters.hit(CoverageProbe::WriteSkipsDead);
        }
        let is_replica = reach.usable.contains(&cx.node.identity);
        if !is_replica {
            cx.node.counters.hit(CoverageProbe::WriteFromOutside);
        }

        let asked = reach.asked();
        let acknowledged = BTreeSet::new();
        let mut pending = cx.membership.pending_owners(&key);
        if planted!(cx.node.planted, PendingNotWritten) {
            pending.clear();
        }
        cx.node.counters.ring_pending_writes += pending.len() as u64;
        let to = asked.clone();
        let pending_owners = pending.clone();

        order.is_exposed |= is_replica || !pending.is_empty();
        let mut work = WriteState::<P> {
            needed,
            zones: needed.zones(cx),
            asked,
            acknowledged,
            pending,
            order,
            update: update.clone(),
        };
        if planted!(cx.node.planted, PendingCounts) {
            work.asked.extend(work.pending.drain(..).map(|node| (node, node)));
        }
        if planted!(cx.node.planted, ReplicaCountedTwice) && is_replica {
            work.acknowledged.insert(NodeId(0));
        }

        let id = self.start_operation(cx, requester, key.clone(), Work::Write(work));
        let mut own_copy_counts = is_replica && cx.membership.has_synced(&key);
        for (node, owner) in to {
            if node != cx.node.identity {
                send_update::<P>(cx, id, node, owner, key.clone(), update.clone());
            } else if owner != node {
                own_copy_counts =
                    cx.store_hint(owner, &key, update.clone().into(), HintKind::Fallback) == HintOutcome::Kept;
            }
        }

        for node in pending_owners {
            if node != cx.node.identity {
                send_update::<P>(cx, id, node, node, key.clone(), update.clone());
            } else {
                P::apply(cx, key.clone(), update.clone());
            }
        }
        if is_replica && !is_stored {
            P::apply(cx, key, update);
        }

        if own_copy_counts {
            self.on_write_ack::<P>(cx, cx.node.identity, id);
        }
        if needed.any && is_hinted && P::requests(self).work(id).is_some() {
            cx.node.counters.writes_hinted_only += 1;
            self.answer_write::<P>(cx, id);
        }
        Ok(())
    }

    /// Sends the same update to the current replicas again. Earlier replicas may have applied it,
    /// so any failure is reported as a timeout.
    pub(super) fn repeat_write<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        key: Key,
        write: WriteState<P>,
        cause: &str,
    ) {
        let restarted =
            AdmittedWrite { requester, key: key.clone(), needed: write.needed, reach: reachable_replicas(cx, &key) };
        let mut order = write.order;
        order.is_exposed = true;
        let result = self.replicate_in_order::<P>(cx, restarted, write.update, false, order);
        if let Err(ClientError { message, .. }) = result {
            let message = format!("{cause} meanwhile (the write may still take effect), and then: {message}");
            let error = cx.node.counters.error(ClientErrorKind::Timeout, message);
            self.answer(cx, requester, key, ClientResponse::Failed(error));
        }
    }

    /// Resends unacknowledged writes to a peer that has just reached the current view. Reads retry
    /// on their own.
    pub(super) fn resend_writes<P: Policy>(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let waiting = |(id, operation): (&OperationId, &mut Operation<P>)| match &mut operation.work {
            Work::Write(write) => {
                let owner = write.unacknowledged(peer)?;
                // The peer may reject the second copy after it has stored the first.
                write.order.is_exposed = true;
                Some((*id, owner, operation.key.clone(), write.update.clone()))
            }
            _ => None,
        };
        let operations = P::requests_mut(self).operations.iter_mut();
        for (id, owner, key, update) in operations.filter_map(waiting).collect::<Vec<_>>() {
            send_update::<P>(cx, id, peer, owner, key, update);
        }
    }

    /// Completes a write. If hints are enabled, the outstanding acknowledgements are still tracked.
    fn answer_write<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let limit = UNACKNOWLEDGED_PER_REQUEST * cx.node.config.requests_max as usize;
        let requests = P::requests_mut(self);
        let Some(Operation { key, deadline, work: Work::Write(write), .. }) = requests.operations.get(&id) else {
            unreachable!("only writes in flight are answered")
        };
        let written = P::written(&write.update);
        let waiting = (cx.node.config.hints != Hints::None).then(|| write.waiting());
        if let Some(waiting) = waiting.filter(|waiting| !waiting.is_empty()) {
            let key = key.clone();
            let update = write.update.clone();
            let deadline = *deadline;
            if requests.unacknowledged.len() < limit {
                requests.unacknowledged.insert(id, Unacknowledged { key, update, waiting, deadline });
                cx.node.timers.set(deadline, Timer::Unacknowledged(id));
            } else {
                store_hints::<P>(cx, owners(&waiting), &key, &update);
            }
        }
        self.finish::<P>(cx, id, written);
    }

    /// Handles an acknowledgement for a completed or unknown write.
    pub(super) fn on_late_acknowledgement<P: Policy>(&mut self, cx: &mut Context<'_>, from: NodeId, id: OperationId) {
        let requests = P::requests_mut(self);
        let Some(missed) = requests.unacknowledged.get_mut(&id) else {
            return cx.node.counters.note_late(CoverageProbe::AckLate);
        };
        if missed.waiting.remove(&from).is_none() {
            cx.node.counters.note_late(CoverageProbe::AckLate);
        }
        if missed.waiting.is_empty() {
            cx.node.timers.clear(missed.deadline, Timer::Unacknowledged(id));
            requests.unacknowledged.remove(&id);
        }
    }

    /// Stores hints for the replicas that did not acknowledge a completed write by its deadline.
    pub(super) fn on_unacknowledged<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let Some(missed) = P::requests_mut(self).unacknowledged.remove(&id) else { return };
        if !planted!(cx.node.planted, LateNotHinted) {
            store_hints::<P>(cx, owners(&missed.waiting), &missed.key, &missed.update);
        }
    }

    /// Removes and returns the completed writes that still await acknowledgements.
    pub(super) fn take_unacknowledged<P: Policy>(&mut self, cx: &mut Context<'_>) -> Vec<Unacknowledged<P>> {
        let missed = core::mem::take(&mut P::requests_mut(self).unacknowledged);
        for (id, missed) in &missed {
            cx.node.timers.clear(missed.deadline, Timer::Unacknowledged(*id));
        }
        missed.into_values().collect()
    }

    /// Stores hints for a write that timed out. Returns `true` if they satisfied level `any` and
    /// completed the write.
    pub(super) fn hint_timed_out<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) -> bool {
        let operation = P::requests(self).operations.get(&id);
        let Some(Operation { key, work: Work::Write(write), .. }) = operation else { return false };
        let key = key.clone();
        let update = write.update.clone();
        let needed = write.needed;
        let hinted = store_hints::<P>(cx, owners(&write.waiting()), &key, &update);
        let is_rejected = write.order.rejection().is_some();
        let is_reached = needed.any && !is_rejected && (hinted > 0 || planted!(cx.node.planted, AnyWithoutHint));
        if is_reached {
            cx.node.counters.writes_hinted_only += 1;
            self.finish::<P>(cx, id, P::written(&update));
        }
        is_reached
    }

    /// Resends a timed-out write with a new timestamp if it is still the stored version. Only a
    /// planted bug does this.
    pub(super) fn write_again(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let operation = self.registers.operations.get(&id);
        let Some(Operation { key, work: Work::Write(write), .. }) = operation else { return };
        let key = key.clone();
        let Version { stamp, value } = write.update.clone();
        let asked = write.asked.clone();
        if cx.storage.lww().table.get(&key).is_some_and(|stored| stored.stamp == stamp) {
            let version = Version { stamp: self.next_stamp(cx.node.now.wall), value };
            cx.merge_version(key.clone(), version.clone());
            for (node, owner) in asked.into_iter().filter(|(node, _)| *node != cx.node.identity).collect::<Vec<_>>() {
                send_update::<crate::storage::joinable::Register>(cx, id, node, owner, key.clone(), version.clone());
            }
        }
    }

    /// Counts an acknowledgement for a write in flight, and responds once the level is reached.
    pub(super) fn on_write_acknowledged<P: Policy>(&mut self, cx: &mut Context<'_>, from: NodeId, id: OperationId) {
        if self.handle_ack_after_rejection::<P>(cx, from, id) {
            return;
        }
        let operation = P::requests_mut(self).operations.get_mut(&id);
        let Some(Work::Write(write)) = operation.map(|operation| &mut operation.work) else { return };
        match write.on_acknowledged(from) {
            AckOutcome::Reached => self.answer_write::<P>(cx, id),
            AckOutcome::Waiting => {}
            AckOutcome::Unexpected => cx.node.counters.note_unexpected(CoverageProbe::AckUnexpected),
        }
    }

    /// Stores hints for unfinished writes of the previous view, which might otherwise never reach
    /// the current holders of their keys.
    pub(super) fn hint_unfinished_writes(&mut self, cx: &mut Context<'_>) {
        let missed = self.take_unacknowledged::<Siblings>(cx);
        // A node that retired has synchronized with the new holders, and an evicted node hands over its store.
        if !cx.membership.topology().is_member(cx.node.identity) {
            return;
        }

        let is_held = |key: &Key| cx.storage.causal().owns(key);
        let written = self.siblings.operations.values().filter_map(|operation| match &operation.work {
            Work::Write(write) if !is_held(&operation.key) => Some((&operation.key, &write.update)),
            _ => None,
        });
        let mut updates: Vec<(Vec<NodeId>, Key, HintContent)> = Vec::new();
        for (key, update) in written {
            let holders = cx.membership.topology().held().replicas(key);
            updates.push((holders.to_vec(), key.clone(), HintContent::ContainerUpdate(update.clone())));
        }
        for Unacknowledged { key, update, waiting, .. } in missed {
            let owners = waiting.values().copied().filter(|owner| *owner != cx.node.identity).collect();
            updates.push((owners, key, HintContent::ContainerUpdate(update)));
        }
        cx.handoff.store_unconditionally(cx.node, updates);
    }
}

/// Returns the replicas and fallbacks that a write of `key` can reach.
pub(super) fn reachable_replicas(cx: &Context<'_>, key: &Key) -> ReachableReplicas {
    classify_replicas(cx, key, cx.membership.ring().replicas(key))
}

/// Splits `replicas` into reachable and unreachable ones, and chooses fallbacks for the latter.
fn classify_replicas(cx: &Context<'_>, key: &Key, replicas: &[NodeId]) -> ReachableReplicas {
    let (usable, dead) = replicas.iter().partition(|node| cx.is_usable(**node));
    ReachableReplicas { usable, dead, fallbacks: choose_fallbacks(cx, key, replicas) }
}

/// Repeats [`check_reachable`] for a write that was admitted earlier or by another node.
fn check_reachable_again(cx: &mut Context<'_>, write: &AdmittedWrite) -> StartResult {
    let level = Level::of(write.needed.all);
    let primaries = Some(Level::of(write.needed.primaries));
    check_reachable(cx, &write.reach, WriteOptions { level, primaries, durable: None }, write.needed)
}

/// Returns an error unless enough nodes are reachable for a write.
fn check_reachable(
    cx: &mut Context<'_>,
    reach: &ReachableReplicas,
    options: WriteOptions,
    needed: RequiredAcks,
) -> StartResult {
    let fallbacks = if needed.primaries == 0 { &reach.fallbacks[..] } else { &[] };
    let fallbacks = fallbacks.iter().map(|fallback| fallback.node);
    let reachable = reach.usable.iter().copied().chain(fallbacks);
    needed.zones(cx).check_reachable(cx, reachable, CoverageProbe::WriteUnavailable)?;
    let hint_suffices = needed.any && cx.node.config.hints == Hints::Coordinator;
    let error = if reach.usable.len() < needed.primaries {
        let level = options.primaries.unwrap_or(options.level);
        unavailable(cx, level, "primary ", needed.primaries, reach.usable.len())
    } else if reach.count() < needed.all && !hint_suffices {
        unavailable(cx, options.level, "", needed.all, reach.count())
    } else {
        return Ok(());
    };
    cx.node.counters.hit(CoverageProbe::WriteUnavailable);
    Err(error)
}

/// Sends an update to a replica or its fallback.
pub(super) fn send_update<P: Policy>(
    cx: &mut Context<'_>,
    id: OperationId,
    to: NodeId,
    owner: NodeId,
    key: Key,
    update: P::Update,
) {
    send_data::<P>(cx, to, id, DataMessage::Write(Some(owner).filter(|owner| *owner != to), key, update));
}

/// Stores hints, if enabled, for replicas that missed a write. Returns the number of hints stored.
pub(super) fn store_hints<P: Policy>(
    cx: &mut Context<'_>,
    owners: impl IntoIterator<Item = NodeId>,
    key: &Key,
    update: &P::Update,
) -> usize {
    if cx.node.config.hints == Hints::None {
        return 0;
    }
    let planted = cx.node.planted;
    let others = owners.into_iter().filter(|owner| *owner != cx.node.identity).collect::<Vec<_>>();
    let mut is_stored = |owner: &NodeId| {
        P::hint(update, planted)
            .is_some_and(|hint| cx.store_hint(*owner, key, hint, HintKind::Hint) == HintOutcome::Kept)
    };
    others.iter().filter(|owner| is_stored(owner)).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::types::WallTime;
    use crate::storage::joinable::Register;

    fn work(all: usize, primaries: usize, asked: &[(u16, u16)]) -> WriteState<Register> {
        let asked = asked.iter().map(|&(node, owner)| (NodeId(node), NodeId(owner))).collect();
        let acknowledged = BTreeSet::new();
        let pending = Vec::new();
        let update = Version { stamp: WallTime(1), value: None };
        WriteState {
            needed: RequiredAcks { all, primaries, any: false, zone_level: None },
            zones: ZoneQuorum::default(),
            asked,
            acknowledged,
            pending,
            order: Order::default(),
            update,
        }
    }

    #[test]
    fn each_asked_replica_counts_once_and_others_never() {
        let mut write = work(2, 0, &[(1, 1), (2, 2), (3, 3)]);
        assert_eq!(write.on_acknowledged(NodeId(2)), AckOutcome::Waiting);
        assert_eq!(write.on_acknowledged(NodeId(2)), AckOutcome::Unexpected);
        assert_eq!(write.on_acknowledged(NodeId(9)), AckOutcome::Unexpected);
        assert_eq!(write.on_acknowledged(NodeId(1)), AckOutcome::Reached);
    }

    #[test]
    fn a_fallback_replica_counts_toward_w_and_not_toward_the_primaries() {
        let mut write = work(2, 0, &[(1, 1), (4, 2)]);
        assert_eq!(write.on_acknowledged(NodeId(4)), AckOutcome::Waiting);
        assert_eq!(write.on_acknowledged(NodeId(1)), AckOutcome::Reached);
        let mut write = work(2, 2, &[(1, 1), (4, 2), (3, 3)]);
        assert_eq!(write.on_acknowledged(NodeId(4)), AckOutcome::Waiting);
        assert_eq!(write.on_acknowledged(NodeId(1)), AckOutcome::Waiting);
        assert_eq!(write.waiting(), NodeMap::from_iter([(NodeId(3), NodeId(3))]));
        assert_eq!(write.on_acknowledged(NodeId(3)), AckOutcome::Reached);
    }
}
