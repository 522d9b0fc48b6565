//! Ways to build and sort collections that compile to less code than `collect` and `sort`.
//!
//! Each `collect` into an ordered map compiles its own copy of the standard sort.

use alloc::collections::BinaryHeap;
use alloc::vec::Vec;

use super::types::{NodeId, NodeMap};

/// Builds a `BTreeMap` or a `BTreeSet` by inserting one item at a time.
pub(crate) fn by_insertion<T, C: Default + Extend<T>>(items: impl IntoIterator<Item = T>) -> C {
    let mut collection = C::default();
    collection.extend(items);
    collection
}

/// Builds a map of a few nodes. The last entry of a node wins.
pub(crate) fn node_map<V>(entries: impl Iterator<Item = (NodeId, V)>) -> NodeMap<V> {
    let mut map = NodeMap::with_capacity(entries.size_hint().0);
    for (node, value) in entries {
        map.insert(node, value);
    }
    map
}

/// Returns the distinct items in ascending order. It replaces a set that never changes.
pub(crate) fn sorted_distinct<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.collect();
    heapsort(&mut items);
    items.dedup();
    items
}

/// Sorts like `sort_unstable`, with much less code. It is slower for long lists.
pub(crate) fn heapsort<T: Ord>(items: &mut Vec<T>) {
    *items = BinaryHeap::from(core::mem::take(items)).into_sorted_vec();
}

/// Sorts nodes like `sort_by_key`: nodes with equal keys stay in their order.
pub(crate) fn sort_nodes_by<K: Ord>(nodes: &mut [NodeId], key: impl Fn(&NodeId) -> K) {
    let mut ranked: Vec<_> = nodes.iter().enumerate().map(|(at, node)| (key(node), at, *node)).collect();
    heapsort(&mut ranked);
    for (slot, (_, _, node)) in nodes.iter_mut().zip(ranked) {
        *slot = node;
    }
}
