//! Fetches from memory what the next events will touch, while the present one is handled.
//!
//! Thousands of nodes fit into no cache, and an event would spend half of its time waiting for one cache line after the other. Nothing here
//! changes what happens.

use std::ops::{Deref, DerefMut};

use prefetch_index::prefetch_index;

use super::connection::{Packet, Party};
use super::node::Node;
use super::world::{ConnectionEvent, Event, World, place};

/// Up to so many nodes stay in the processor's caches by themselves.
const CACHED_NODES_MAX: usize = 64;
/// Bytes of a cache line.
const LINE: usize = 64;
/// What heartbeats touch of a node, about: it stands first in it and in its replica.
const HEARTBEAT_BYTES: usize = std::mem::offset_of!(Node, replica) + 8 * LINE;

/// A value that begins with a cache line, and can be prefetched.
#[derive(Debug)]
#[repr(C, align(64))]
pub(super) struct CacheAligned<T> {
    /// Where it begins, as the address of bytes.
    start: [u8; 0],
    value: T,
}

impl<T> CacheAligned<T> {
    pub(super) fn new(value: T) -> CacheAligned<T> {
        CacheAligned { start: [], value }
    }

    /// Prefetches its first bytes, or all.
    fn prefetch(&self, bytes: usize) {
        (0..bytes.min(size_of::<T>())).step_by(LINE).for_each(|offset| prefetch_index(self.start.as_slice(), offset));
    }
}

impl<T> Deref for CacheAligned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for CacheAligned<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

impl World {
    /// In two steps, as only its connection tells which node an event is for.
    pub(super) fn prefetch(&self) {
        if self.nodes.len() <= CACHED_NODES_MAX {
            return;
        }
        let [next, behind @ ..] = self.queue.upcoming();
        match next {
            Some(Event::Deadline { node, .. }) => self.nodes[place(*node)].prefetch(HEARTBEAT_BYTES),
            Some(Event::Synced { node, .. }) => self.nodes[place(*node)].prefetch(usize::MAX),
            Some(Event::At(event)) => self.prefetch_ends(event),
            _ => {}
        }
        for event in behind.into_iter().flatten() {
            if let Event::At(event) = event {
                self.connections.at(event.place().0).prefetch(usize::MAX);
            }
        }
    }

    /// The node that is to handle a message, and whether the processes at both ends run.
    fn prefetch_ends(&self, event: &ConnectionEvent) {
        let (id, side) = event.place();
        let Some(connection) = &**self.connections.at(id) else { return };
        let bytes = match event {
            ConnectionEvent::Packet { packet: Packet::Frame(..), .. } => usize::MAX,
            ConnectionEvent::Packet { packet: Packet::Datagram(..), .. } => HEARTBEAT_BYTES,
            _ => LINE,
        };
        for (side, bytes) in [(side, bytes), (side.other(), LINE)] {
            if let Party::Node(node) = connection.party(side) {
                self.nodes[place(node)].prefetch(bytes);
            }
        }
    }
}
