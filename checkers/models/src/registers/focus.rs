//! Finds the part of a long history that decides the models which are weaker than linearizability.
//!
//! The *core* of a history consists of the operations on versions that are in conflict ([`super::zones`]), the reads that
//! no write can explain, and all operations on keys whose reads of `null` are ambiguous. The *focus* adds the operations
//! around the core, and the writes that they read. It is a history of its own:
//!
//! - It has a subset of the constraints of every model, so each of its violations is a violation of the history.
//! - A model that checks each key separately has a subset of the constraints of linearizability. Its violations are
//!   therefore within the core, and it holds if it holds in the focus.
//! - A model that spans keys holds if one order of all operations proves it ([`super::visibility::common_order`]).

use std::cell::OnceCell;

use hearsay_history::event::ProcessId;
use hearsay_history::registers::{Clock, Registers};

use super::reads_from::{Graph, INITIAL, Impossible, UNKNOWN};
use super::visibility::check::Model;
use super::visibility::common_order::finds_common_order;
use super::visibility::vector_clocks::{SessionEdges, SessionOrder};
use super::zones::zones_by_key;

/// The focus consists of blocks of this many events: those of the core, and their neighbors.
const BLOCK_EVENTS: u64 = 1_024;

/// The operations around the violations of linearizability.
pub(crate) struct Focus<'h> {
    /// The graph of the complete history.
    graph: Graph<'h>,
    pub(crate) registers: Registers,
    has_common_order: OnceCell<bool>,
}

impl<'h> Focus<'h> {
    /// Returns `None` if there is no core, or if the focus would have most of the operations. Real time must include the
    /// order of every session.
    pub(crate) fn of(registers: &'h Registers) -> Option<Focus<'h>> {
        let graph = Graph::new(registers);
        if registers.clock != Clock::Positions || graph.duplicate_writes.is_some() {
            return None;
        }
        let mut is_kept = core(&graph);
        if !is_kept.contains(&true) {
            return None;
        }

        add_neighbors(registers, &mut is_kept);
        for node in &graph.nodes {
            if node.is_read && node.version < UNKNOWN && is_kept[node.op as usize] {
                is_kept[graph.nodes[node.version as usize].op as usize] = true;
            }
        }
        let kept = registers.ops.iter().zip(is_kept).filter(|(_, is_kept)| *is_kept);
        let ops = Vec::from_iter(kept.map(|(op, _)| *op));
        if 2 * ops.len() > registers.ops.len() {
            return None;
        }
        let registers = registers.with_ops(ops).with_sessions(|op| ProcessId(op.session.into()));
        Some(Focus { graph, registers, has_common_order: OnceCell::new() })
    }

    /// Whether one order of all operations of the history proves every model that spans keys.
    pub(crate) fn has_common_order(&self) -> bool {
        let has_order = |graph: &Graph<'_>| {
            finds_common_order(graph, &SessionOrder::new(graph, SessionEdges::Everything), Model::Memory)
        };
        let is_matched = self.graph.impossible.is_empty() && self.graph.unknown_reads == 0;
        // The search fails much sooner in the focus.
        *self
            .has_common_order
            .get_or_init(|| is_matched && has_order(&Graph::new(&self.registers)) && has_order(&self.graph))
    }
}

/// Returns whether each operation belongs to the core.
fn core(graph: &Graph<'_>) -> Vec<bool> {
    let registers = graph.registers;
    let mut is_conflicting = vec![false; graph.nodes.len()];
    let mut has_initial_conflict = vec![false; registers.keys.len()];
    for (key, zones) in zones_by_key(registers, &graph.nodes, &[]).iter().enumerate() {
        for version in zones.conflicting_versions() {
            if version == INITIAL {
                has_initial_conflict[key] = true;
            } else {
                is_conflicting[version as usize] = true;
            }
        }
    }

    let mut is_core = vec![false; registers.ops.len()];
    let mut is_ambiguous = vec![false; registers.keys.len()];
    for node in &graph.nodes {
        is_core[node.op as usize] = match node.version {
            INITIAL => has_initial_conflict[node.key as usize],
            UNKNOWN => true,
            version => is_conflicting[version as usize],
        };
        is_ambiguous[node.key as usize] |= node.version == UNKNOWN && registers.ops[node.op as usize].absent;
    }
    for impossible in &graph.impossible {
        if let Impossible::FailedWrite { write, .. } | Impossible::LaterWrite { write, .. } = impossible {
            is_core[*write as usize] = true;
        }
    }
    for (op, is_core) in registers.ops.iter().zip(&mut is_core) {
        *is_core |= is_ambiguous[op.key as usize];
    }
    is_core
}

/// Marks the operations that overlap the blocks of the marked operations, or the neighbors of these blocks. An
/// indeterminate change overlaps all later blocks.
fn add_neighbors(registers: &Registers, is_kept: &mut [bool]) {
    let block = |time: u64| (time / BLOCK_EVENTS) as usize;
    let last = registers.ops.iter().map(|op| block(op.ended().unwrap_or(op.invoked))).max().unwrap_or(0);
    let mut is_marked = vec![false; last + 2];
    for (op, _) in registers.ops.iter().zip(&*is_kept).filter(|(_, is_kept)| **is_kept) {
        is_marked[block(op.invoked).saturating_sub(1)..=block(op.ended().unwrap_or(op.invoked)) + 1].fill(true);
    }

    // For each block, the first marked block from there on.
    let mut next_marked = vec![None; last + 3];
    for at in (0..is_marked.len()).rev() {
        next_marked[at] = if is_marked[at] { Some(at) } else { next_marked[at + 1] };
    }
    for (op, is_kept) in registers.ops.iter().zip(is_kept) {
        let matters = op.is_change() || op.ended().is_some();
        *is_kept |= matters && next_marked[block(op.invoked)].is_some_and(|next| next <= block(op.completed));
    }
}
