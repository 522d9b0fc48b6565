//! The message log, which detects duplicate broadcasts and retains recent ones for forwarding.
//!
//! A broadcast's ID consists of its *origin* (the node that published it), the *incarnation* that
//! identifies the origin's process, and a sequence number. For each origin and incarnation, a
//! sliding *window* tracks which sequence numbers were received. The payloads are held in an
//! *archive* that is bounded in size. *Transient* broadcasts also leave it after [`HELD_MS`], because another
//! protocol spreads their content.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use crate::api::peer::dissemination::{Message, MessageId, Payload};
use crate::common::types::{NodeId, Time};

/// The maximum number of tracked origins, counting each incarnation. The least recently heard
/// origin is evicted first.
pub(crate) const WINDOWS_MAX: usize = 16_384;
/// The width of a window in sequence numbers. Gaps that fall further behind are abandoned.
pub(crate) const SPAN: u64 = 4_096;
/// The maximum number of broadcasts in an archive of the default size.
pub(crate) const HELD_MAX: usize = 4_096;
/// The default size of the archive, in bytes.
#[cfg(test)]
pub(crate) const HELD_BYTES_MAX: usize = 4 << 20;
/// How long after its arrival a broadcast is part of every digest exchange, in milliseconds.
pub(crate) const HELD_MS: u64 = 60_000;
/// The number of hops after which a node no longer offers a transient broadcast. Each restarted node fetches
/// such a broadcast and holds it for another [`HELD_MS`], so frequent restarts would keep it alive forever.
const TRANSIENT_HOPS_MAX: u16 = 8;

/// The received sequence numbers of one origin and incarnation.
#[derive(Debug, Default)]
struct Window {
    /// Every lower sequence number was received or abandoned.
    base: u64,
    /// The received sequence numbers from `base` upward, in ascending order.
    above: Vec<u64>,
    /// The value of `MessageLog::uses` when this window was last used.
    used: u64,
}

/// A broadcast in the archive.
#[derive(Clone, Debug)]
pub struct Held {
    /// The payload.
    pub payload: Payload,
    /// The number of hops that it traveled to this node, which is 0 at its origin.
    pub round: u16,
    /// The peer that sent it, or `None` at its origin.
    pub from: Option<NodeId>,
    /// The time of arrival.
    pub at: Time,
}

/// The IDs of received broadcasts and the archive of recent payloads.
#[derive(Debug, Default)]
pub struct MessageLog {
    /// The window of each origin and incarnation.
    windows: BTreeMap<(NodeId, u64), Window>,
    /// Counts the uses of all windows, to find the least recently used one.
    uses: u64,
    /// The archive.
    held: BTreeMap<MessageId, Held>,
    /// The arrival time and ID of each archived broadcast, oldest first.
    order: VecDeque<(Time, MessageId)>,
    /// The total size of the archived payloads.
    bytes: usize,
    /// The size of the archive, unless it has the default size.
    retention_kib: Option<usize>,
    /// The first byte of the payloads of transient broadcasts.
    pub(super) transient_tag: Option<u8>,
    /// The entries of `order` that are transient.
    transient: VecDeque<(Time, MessageId)>,
    /// The number of abandoned broadcasts.
    pub(super) given_up: u64,
    /// The number of broadcasts evicted from the archive.
    pub(super) overflows: u64,
}

impl MessageLog {
    /// Returns whether a broadcast was already received or abandoned.
    pub fn is_known(&self, id: MessageId) -> bool {
        self.windows
            .get(&(id.origin, id.incarnation))
            .is_some_and(|window| id.sequence < window.base || window.above.binary_search(&id.sequence).is_ok())
    }

    /// Stores a broadcast that traveled `round` hops. Returns whether it was new.
    pub(super) fn take(&mut self, now: Time, message: &Message, round: u16, from: Option<NodeId>) -> bool {
        if !self.note(message.id) {
            return false;
        }
        let length = message.payload.0.len();
        self.held.insert(message.id, Held { payload: message.payload.clone(), round, from, at: now });
        self.order.push_back((now, message.id));
        if self.is_transient(&message.payload) {
            self.transient.push_back((now, message.id));
        }
        self.bytes += length;
        self.enforce_retention();
        true
    }

    fn is_transient(&self, payload: &Payload) -> bool {
        self.transient_tag.is_some_and(|tag| payload.0.first() == Some(&tag))
    }

    /// Returns whether this node offers a broadcast to the peers that have missed it.
    pub(super) fn is_offered(&self, id: MessageId) -> bool {
        self.held(id).is_some_and(|held| held.round < TRANSIENT_HOPS_MAX || !self.is_transient(&held.payload))
    }

    /// Records an ID in its window. Returns whether it was new.
    fn note(&mut self, id: MessageId) -> bool {
        let origin = (id.origin, id.incarnation);
        if !self.windows.contains_key(&origin) && self.windows.len() >= WINDOWS_MAX {
            let oldest = self.windows.iter().min_by_key(|(_, window)| window.used).map(|(origin, _)| *origin);
            self.windows.remove(&oldest.expect("the table is full"));
            self.given_up += 1;
        }

        self.uses += 1;
        let window = self.windows.entry(origin).or_default();
        window.used = self.uses;
        if id.sequence < window.base {
            return false;
        }
        let Err(position) = window.above.binary_search(&id.sequence) else { return false };
        window.above.insert(position, id.sequence);

        // Slide the window so that it spans at most `SPAN` numbers or a larger archive, and abandon older gaps.
        let lowest = id.sequence.saturating_sub(SPAN.max(self.retention_kib.unwrap_or(0) as u64) - 1);
        if lowest > window.base {
            let passed = window.above.partition_point(|sequence| *sequence < lowest);
            self.given_up += lowest - window.base - passed as u64;
            window.above.drain(..passed);
            window.base = lowest;
        }

        // Advance `base` past the numbers that were received without a gap.
        let mut next = window.base;
        let contiguous = window
            .above
            .iter()
            .take_while(|&&sequence| {
                sequence == {
                    next += 1;
                    next - 1
                }
            })
            .count();
        window.above.drain(..contiguous);
        window.base += contiguous as u64;
        true
    }

    /// Returns the archived broadcast with this ID.
    pub fn held(&self, id: MessageId) -> Option<&Held> {
        self.held.get(&id)
    }

    /// Returns an archived broadcast for forwarding, with its hop count incremented.
    pub(super) fn to_send(&self, id: MessageId) -> Option<(u16, Message)> {
        let held = self.held.get(&id)?;
        Some((held.round.saturating_add(1), Message { id, payload: held.payload.clone() }))
    }

    /// Returns the IDs of all archived broadcasts in order of arrival.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = MessageId> + '_ {
        self.order.iter().map(|(_, id)| *id)
    }

    /// Returns the IDs of up to `count` broadcasts that arrived at or after `since`, newest first.
    pub(super) fn recent(&self, since: Time, count: usize) -> impl Iterator<Item = MessageId> + '_ {
        self.order.iter().rev().take_while(move |(at, _)| *at >= since).take(count).map(|(_, id)| *id)
    }

    /// Sets the size of the archive.
    pub(super) fn set_retention(&mut self, kib: usize) {
        self.retention_kib = Some(kib);
        self.enforce_retention();
    }

    fn enforce_retention(&mut self) {
        let kib = self.retention_kib.unwrap_or(HELD_MAX);
        // The newest broadcast stays, because it may not have been forwarded yet.
        while self.held.len() > kib || (self.bytes > kib << 10 && self.held.len() > 1) {
            self.remove(0);
            self.overflows += 1;
        }
    }

    /// Removes the transient broadcasts that have expired.
    pub(super) fn expire(&mut self, now: Time) {
        while let Some(&oldest) = self.transient.front().filter(|(at, _)| now.since_ms(*at) >= HELD_MS) {
            let start = self.order.partition_point(|(at, _)| *at < oldest.0);
            let offset = self.order.range(start..).position(|entry| *entry == oldest);
            self.remove(start + offset.expect("every transient broadcast is archived"));
        }
    }

    /// Returns the time at which the oldest transient broadcast expires.
    pub(super) fn next_expiry(&self) -> Option<Time> {
        self.transient.front().map(|(at, _)| at.plus_ms(HELD_MS))
    }

    /// Removes the broadcast at this position in the order of arrival. No transient broadcast may precede it.
    fn remove(&mut self, position: usize) {
        let (_, id) = self.order.remove(position).expect("the position is in the archive");
        self.transient.pop_front_if(|(_, oldest)| *oldest == id);
        let held = self.held.remove(&id).expect("every broadcast in the order of arrival is archived");
        self.bytes -= held.payload.0.len();
    }

    /// Returns the number of tracked origins.
    pub fn windows(&self) -> usize {
        self.windows.len()
    }

    /// Returns the number of archived broadcasts and their total payload bytes.
    pub fn size(&self) -> (usize, usize) {
        (self.held.len(), self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use alloc::sync::Arc;
    use alloc::vec;

    use rand::RngExt;

    use super::*;
    use crate::common::rng::sub_stream;

    fn message(origin: u16, sequence: u64, length: usize) -> Message {
        let id = MessageId { origin: NodeId(origin), incarnation: 1, sequence };
        Message { id, payload: Payload(Arc::from(vec![0_u8; length])) }
    }

    #[test]
    fn each_broadcast_is_new_once_in_any_order() {
        let mut rng = sub_stream(&[1; 32], "log");
        let mut log = MessageLog::default();
        let mut seen = BTreeSet::new();
        for _ in 0..4_000 {
            let message = message(1, rng.random_range(0..1_000), 1);
            assert_eq!(log.is_known(message.id), seen.contains(&message.id));
            assert_eq!(log.take(Time(0), &message, 1, None), seen.insert(message.id));
        }
        for sequence in 0..1_000 {
            log.take(Time(0), &message(1, sequence, 1), 1, None);
        }
        let window = &log.windows[&(NodeId(1), 1)];
        assert!(window.base == 1_000 && window.above.is_empty(), "contiguous numbers take no memory: {window:?}");
        assert_eq!(log.given_up, 0);
    }

    #[test]
    fn a_gap_is_given_up_when_its_origin_is_far_ahead() {
        let mut log = MessageLog::default();
        for sequence in [0, 2, SPAN + 2] {
            assert!(log.take(Time(0), &message(1, sequence, 1), 1, None));
        }
        assert!(!log.take(Time(0), &message(1, 1, 1), 1, None), "too late");
        assert!(log.take(Time(0), &message(1, 3, 1), 1, None), "still in time");
        assert_eq!(log.given_up, 1);
        assert!(log.windows[&(NodeId(1), 1)].above.len() as u64 <= SPAN);
    }

    #[test]
    fn windows_and_archive_are_bounded() {
        let mut log = MessageLog::default();
        for origin in 1..=WINDOWS_MAX as u16 + 10 {
            log.take(Time(0), &message(origin, 0, 10), 1, None);
        }
        assert_eq!(log.windows(), WINDOWS_MAX);
        assert!(!log.is_known(message(1, 0, 0).id), "the least recently heard origin was evicted");
        assert_eq!(log.size().0, HELD_MAX);
        for sequence in 0..1_000 {
            log.take(Time(1), &message(40_000, sequence, Payload::LENGTH_MAX), 1, None);
        }
        assert!(log.size().1 <= HELD_BYTES_MAX);
        assert!(log.overflows > 0);
        log.set_retention(1);
        assert_eq!(log.size(), (1, Payload::LENGTH_MAX));
    }
}
