//! Cuts a long history into short ones in which a violation is cheap to find.
//!
//! The vector clocks of a history grow with its operations times its sessions, and every indeterminate
//! operation starts a session. A violation, however, usually involves operations that are close in
//! time. A *window* consists of consecutive operations and the writes that they read. It has a subset
//! of the edges of the history, so each of its violations is a violation of the history.

use crate::registers::reads_from::{Graph, UNKNOWN};
use hearsay_history::event::Function;
use hearsay_history::registers::Registers;

/// The minimum number of operations by which one window follows another. Each window is twice as long.
const STRIDE_MIN: usize = 4_096;
/// The size of the vector clocks, in entries, from which windows save time.
const CLOCK_ENTRIES_MIN: usize = 1 << 22;

/// Returns overlapping windows in the order of the history, or none if the history is small.
pub(super) fn windows(graph: &Graph<'_>) -> impl Iterator<Item = Registers> {
    let registers = graph.registers;
    let nodes = graph.nodes.len();
    // Each window has tables with an entry for every key and every session.
    let stride = STRIDE_MIN.max(registers.keys.len()).max(registers.sessions as usize);
    let is_large = nodes > 4 * stride && nodes * registers.sessions as usize > CLOCK_ENTRIES_MIN;
    let end = if is_large && graph.impossible.is_empty() { nodes - stride } else { 0 };
    // A read of null could stem from a delete outside the window.
    let has_deletes = end > 0 && registers.ops.iter().any(|op| op.f == Function::Delete);

    (0..end).step_by(stride).map(move |start| {
        let inside = start as u32..nodes.min(start + 2 * stride) as u32;
        let inside = inside.filter(|node| !(has_deletes && graph.op(*node).absent));
        let mut members: Vec<u32> = inside.flat_map(|node| [node, graph.nodes[node as usize].version]).collect();
        members.retain(|node| *node < UNKNOWN);
        members.sort_unstable();
        members.dedup();
        registers.with_ops(members.into_iter().map(|node| *graph.op(node)).collect())
    })
}
