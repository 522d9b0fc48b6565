//! Keeps a wrong clock from ordering a write before an earlier write of its key under `lww`.
//!
//! A coordinator stamps a write later than every version of the key that it knows. A replica that still has a newer
//! version says so instead of acknowledging the write. Two write quorums overlap, so the coordinator hears of every
//! acknowledged write that its own write would lose to.
//!
//! It is correct to lose to a *concurrent* write, so the coordinator counts such an answer as an acknowledgment. It
//! suspects the clocks instead in three cases, none of which occurs while the clocks agree:
//!
//! - The replica stored the newer version before this write began.
//! - That version arrived before the time of its timestamp.
//! - The answer arrives before the time at which the replica sent it.
//!
//! If every replica that received the write has then rejected it, the coordinator repeats it with a later timestamp.
//! Otherwise the write fails as indeterminate, because a value with two timestamps could be read before and after
//! another write. The client's next attempt gets the later timestamp.
//!
//! A hint with the first timestamp does not prevent the repetition, or writes would fail for as long as a replica is
//! down. The repetition replaces that hint, and a read that overlaps the write's quorum prefers the newer version to it.
//!
//! A raised timestamp affects only its key, so that one wrong clock cannot move all timestamps into the future.
//!
//! Limitation: an earlier write looks concurrent if the coordinator's clock is behind the replica's by less than the
//! delay of the answer, and the replica stored that write less than one round trip before.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;

use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::peer::{NewerVersion, OperationId};
use crate::common::types::{Key, NodeId, Now, Time, WallTime};
use crate::coordination::context::Context;
use crate::coordination::policy::Policy;
use crate::coordination::{Coordinator, Operation, Work};
use crate::planted;
use crate::storage::joinable::Register;

/// The number of keys at which a coordinator forgets its floors. That costs each key one rejected attempt.
const FLOORS_MAX: usize = 1_024;
/// The time in which a floor advances by one nanosecond.
const FLOOR_STEP_NS: u64 = 1_000_000;

/// Estimates of the latest timestamps of the keys whose writes were rejected, as of the monotonic time 0.
///
/// An estimate advances by a nanosecond per millisecond. It thus overtakes the writes that other nodes coordinate
/// meanwhile, which add a nanosecond each. A faster one would exceed every clock, which the checkers assume impossible.
#[derive(Debug, Default)]
pub(in crate::coordination) struct Floors(BTreeMap<Key, WallTime>);

/// The knowledge of a write in flight about its place among the writes of its key.
#[derive(Clone, Debug, Default)]
pub(super) struct Order {
    /// The clocks at the moment when the write got its timestamp.
    began: Now,
    /// Whether a replica that is not going to reject the write may have stored it.
    pub(super) is_exposed: bool,
    /// Whether the timestamp is known to follow those of all earlier writes.
    is_settled: bool,
    /// The replicas that have rejected the write.
    rejected: BTreeSet<NodeId>,
    /// The latest timestamp that they have reported.
    newest: WallTime,
}

impl Floors {
    /// Records that `key` had the timestamp `stamp` at `time`.
    fn raise(&mut self, key: &Key, stamp: WallTime, time: Time) {
        if self.0.len() >= FLOORS_MAX && !self.0.contains_key(key) {
            self.0.clear();
        }
        let floor = self.0.entry(key.clone()).or_default();
        floor.0 = floor.0.max(stamp.0.saturating_sub(time.0 / FLOOR_STEP_NS));
    }

    fn at(&self, key: &Key, time: Time) -> Option<WallTime> {
        self.0.get(key).map(|floor| WallTime(floor.0.saturating_add(time.0 / FLOOR_STEP_NS)))
    }
}

impl Order {
    pub(super) fn new(began: Now) -> Order {
        Order { began, ..Order::default() }
    }

    /// Returns the error message of a write that a replica has rejected.
    pub(super) fn rejection(&self) -> Option<String> {
        let replica = self.rejected.first()?;
        Some(format!(
            "clock skew may have ordered the write before an earlier write, which {replica} has kept (it may still \
             take effect: write again, and correct the clocks)"
        ))
    }

    fn suspects_clocks(&self, newer: NewerVersion, now: Now, timeout_ms: u64) -> bool {
        let elapsed_ns = now.time.0.saturating_sub(self.began.time.0);
        let was_stored_before = newer.age_ns.is_none_or(|age_ns| age_ns > elapsed_ns);
        // The clock may have been corrected since it stamped the write.
        let wall = now.wall.min(WallTime(self.began.wall.0.saturating_add(elapsed_ns)));
        let is_behind = newer.wall.max(newer.stamp).is_ahead_of(wall);
        // A pause could hide any skew.
        let is_late = now.time.since_ms(self.began.time) > timeout_ms;
        was_stored_before || is_behind || is_late
    }
}

/// Returns whether this node protects the order of writes. The protection would hide some planted bugs.
fn is_protected(cx: &Context<'_>) -> bool {
    cx.node.config.skew_protection
        && !planted!(cx.node.planted, RestartReusesStamps)
        && !planted!(cx.node.planted, TieBrokenByArrival)
        && !planted!(cx.node.planted, DeleteKeepsStamp)
}

impl Coordinator {
    /// Returns `stamp`, or a later timestamp if this node knows a version of `key` that is not older.
    pub(in crate::coordination) fn follow_known_versions(
        &mut self,
        cx: &mut Context<'_>,
        key: &Key,
        stamp: WallTime,
    ) -> WallTime {
        if !is_protected(cx) {
            return stamp;
        }
        let stored = cx.storage.lww().version_since(key, stamp).map(|version| version.stamp);
        let floor = self.floors.at(key, cx.node.now.time);
        let Some(known) = stored.max(floor).filter(|known| *known >= stamp) else { return stamp };

        let raised = WallTime(known.0.saturating_add(1));
        if floor.is_some() {
            self.floors.raise(key, raised, cx.node.now.time);
        }
        cx.node.counters.writes_reordered += 1;
        raised
    }

    /// Handles a replica that has kept a newer version instead of a write or a read repair.
    pub(in crate::coordination) fn on_write_superseded(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
        newer: NewerVersion,
    ) {
        let Some(Operation { key, work: Work::Write(write), .. }) = self.registers.operations.get_mut(&id) else {
            return self.on_write_ack::<Register>(cx, from, id);
        };
        let order = &mut write.order;
        let is_suspect =
            !order.rejected.is_empty() || order.suspects_clocks(newer, cx.node.now, cx.node.config.request_timeout_ms);
        if !is_suspect || order.is_settled || !write.asked.contains_key(&from) || !is_protected(cx) {
            return self.on_write_ack::<Register>(cx, from, id);
        }

        order.rejected.insert(from);
        order.newest = order.newest.max(newer.stamp);
        self.floors.raise(key, newer.stamp, Time(cx.node.now.time.0.saturating_sub(newer.age_ns.unwrap_or(0))));
        let mut replicas = write.asked.iter().filter(|(node, owner)| node == owner).map(|(node, _)| node);
        if order.is_exposed || replicas.clone().any(|replica| write.acknowledged.contains(replica)) {
            self.fail_if_rejected::<Register>(cx, id);
        } else if replicas.all(|replica| order.rejected.contains(replica)) {
            self.restamp(cx, id);
        }
    }

    /// Handles an acknowledgment of a write that a replica has rejected, and returns whether one has. The
    /// acknowledgment of a fallback means only that it holds a hint.
    pub(super) fn handle_ack_after_rejection<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
    ) -> bool {
        let Some(Work::Write(write)) = P::requests(self).work(id) else { return false };
        let is_rejected = !write.order.rejected.is_empty();
        if is_rejected && write.asked.get(&from).is_none_or(|owner| *owner == from) {
            self.fail_if_rejected::<P>(cx, id);
        }
        is_rejected
    }

    /// Fails a write that some replica may have stored, if another has rejected it.
    fn fail_if_rejected<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let Some(Work::Write(write)) = P::requests(self).work(id) else { return };
        let Some(message) = write.order.rejection() else { return };
        cx.node.counters.writes_misordered += 1;
        self.finish::<P>(cx, id, ClientResponse::Failed(ClientError { kind: ClientErrorKind::Timeout, message }));
    }

    /// Repeats a write that no replica has stored, with a timestamp that follows those of all its replicas.
    fn restamp(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let operation = self.remove_operation::<Register>(cx, id);
        let Some(Operation { requester, key, work: Work::Write(mut write), .. }) = operation else { return };
        self.floors.raise(&key, write.order.newest, cx.node.now.time);
        write.update.stamp = self.follow_known_versions(cx, &key, write.update.stamp);
        write.order = Order { is_settled: true, ..Order::new(cx.node.now) };
        self.repeat_write(cx, requester, key, write, "clock skew was detected");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn only_a_wrong_clock_is_suspected() {
        let order = Order::new(Now { time: Time(0), wall: WallTime(100 * MS) });
        let now = Now { time: Time(4 * MS), wall: WallTime(104 * MS) };
        for (stamp_ms, age_ms, wall_ms, is_suspect) in [
            (101, Some(1), 103, false),
            (101, Some(5), 103, true),
            (101, None, 103, true),
            (101, Some(1), 105, true),
            (105, Some(1), 103, true),
        ] {
            let age_ns = age_ms.map(|age_ms| age_ms * MS);
            let newer = NewerVersion { stamp: WallTime(stamp_ms * MS), age_ns, wall: WallTime(wall_ms * MS) };
            assert_eq!(order.suspects_clocks(newer, now, 1_000), is_suspect, "{newer:?}");
            assert!(order.suspects_clocks(newer, now, 3), "the answer is late");
        }
    }

    #[test]
    fn a_floor_overtakes_the_writes_of_other_nodes() {
        let key = Key(alloc::vec![1]);
        let mut floors = Floors::default();
        floors.raise(&key, WallTime(1_000), Time(100 * MS));
        floors.raise(&key, WallTime(1_001), Time(200 * MS));
        assert_eq!(floors.at(&key, Time(300 * MS)), Some(WallTime(1_200)));
    }

    #[test]
    fn the_floors_are_bounded() {
        let mut floors = Floors::default();
        for number in 0..=FLOORS_MAX {
            floors.raise(&Key(number.to_be_bytes().to_vec()), WallTime(1), Time(0));
        }
        assert_eq!(floors.0.len(), 1);
    }
}
