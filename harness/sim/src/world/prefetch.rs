//! Prefetches the memory that the next events will touch while the current event is handled.
//!
//! Thousands of nodes do not fit in the CPU cache, and without prefetching an event spends half of
//! its time on cache misses. Prefetching does not affect the behavior of a run.

use std::ops::{Deref, DerefMut};

use prefetch_index::prefetch_index;

use crate::connection::{Packet, Party};
use crate::world::node::Node;
use crate::world::{ConnectionEvent, Event, World, node_index};

/// The largest cluster that stays in the CPU cache without prefetching.
const CACHED_NODES_MAX: usize = 64;
/// The size of a cache line in bytes.
const CACHE_LINE: usize = 64;
/// The approximate prefix of a node, including the start of its replica, that a heartbeat touches.
const HEARTBEAT_BYTES: usize = std::mem::offset_of!(Node, replica) + 8 * CACHE_LINE;

/// A value that is aligned to a cache line and can be prefetched.
#[derive(Debug)]
#[repr(C, align(64))]
pub(crate) struct CacheAligned<T> {
    /// A zero-sized marker that provides the value's address as a byte slice.
    start: [u8; 0],
    value: T,
}

impl<T> CacheAligned<T> {
    pub(crate) fn new(value: T) -> CacheAligned<T> {
        CacheAligned { start: [], value }
    }

    /// Prefetches at most the first `bytes` bytes of the value.
    fn prefetch(&self, bytes: usize) {
        (0..bytes.min(size_of::<T>()))
            .step_by(CACHE_LINE)
            .for_each(|offset| prefetch_index(self.start.as_slice(), offset));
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
    /// Prefetches the nodes of the next event and the connections of the events after it. Two
    /// stages are needed because an event's node is known only from its connection.
    pub(crate) fn prefetch(&self) {
        if self.nodes.len() <= CACHED_NODES_MAX {
            return;
        }
        let [next, later @ ..] = self.queue.upcoming();
        match next {
            Some(Event::Deadline { node, .. }) => self.nodes[node_index(*node)].prefetch(HEARTBEAT_BYTES),
            Some(Event::Synced { node, .. }) => self.nodes[node_index(*node)].prefetch(usize::MAX),
            Some(Event::At(event)) => self.prefetch_ends(event),
            _ => {}
        }
        for event in later.into_iter().flatten() {
            if let Event::At(event) = event {
                self.connections.at(event.target().0).prefetch(usize::MAX);
            }
        }
    }

    /// Prefetches the node that handles `event`, and the process state of the node at the other
    /// end.
    fn prefetch_ends(&self, event: &ConnectionEvent) {
        let (id, side) = event.target();
        let Some(connection) = &**self.connections.at(id) else { return };
        let bytes = match event {
            ConnectionEvent::Packet { packet: Packet::Frame(..), .. } => usize::MAX,
            ConnectionEvent::Packet { packet: Packet::Datagram(..), .. } => HEARTBEAT_BYTES,
            _ => CACHE_LINE,
        };
        for (side, bytes) in [(side, bytes), (side.other(), CACHE_LINE)] {
            if let Party::Node(node) = connection.party(side) {
                self.nodes[node_index(node)].prefetch(bytes);
            }
        }
    }
}
