//! Computes the happened-before relation of one session, for causal memory and PRAM. A *session* is
//! the sequence of operations of one client, and is also called a *chain* here. A *change* is a
//! write or delete, and the nodes of the graph are operations.
//!
//! A change is *visible* to a session if a path of session order and reads-from edges (from a write
//! to a read of its value) leads from the change into the session. The session needs one order of
//! its own operations and its visible changes. In that order, each of its reads must return the
//! latest write of its key.
//!
//! Suppose that a read of the session returned write `w`, and that another write `v` of the key
//! precedes the read. Then `v` must precede `w`, which is recorded as an *overwrite edge*. A new
//! edge can put further writes before a read, so the rule is repeated until it adds nothing. The
//! result is the relation HB of Bouajjani et al. (2017).
//!
//! The session's operations are processed in order. Each node gets a vector clock when it becomes
//! visible. The clock counts, for each chain, the operations that precede the node. After each new
//! edge, the clocks are propagated until none grows.
//!
//! Every added edge is forced, so a cycle is a violation (CyclicHB). A read of the initial version
//! after a write of its key is also a violation (WriteHBInitRead). PRAM uses the same algorithm,
//! but only the session's own reads add reads-from edges.

use hearsay_support::{is_any_less, raise_each};

use super::cycles::Overwrite;
use super::vector_clocks::{ByKey, SessionOrder, read_from};
use crate::registers::reads_from::{Graph, INITIAL, NONE, UNKNOWN};

/// A violation in the view of one session.
#[derive(Debug)]
pub(crate) enum ViewViolation {
    /// The overwrite `edge` closes a cycle. `others` are the earlier overwrite edges, which the
    /// cycle may use.
    Cycle { edge: Overwrite, others: Vec<Overwrite> },
    /// `read` returned the initial version although `change` precedes it.
    InitialRead { change: u32, read: u32, others: Vec<Overwrite> },
}

/// The error for an exhausted step budget.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OutOfSteps;

/// The indexes that the views of all sessions share.
pub(crate) struct Views<'g, 'h> {
    pub(crate) graph: &'g Graph<'h>,
    pub(crate) session_order: &'g SessionOrder,
    /// The changes, grouped by key and chain.
    pub(crate) changes: &'g ByKey,
    /// The nodes of each chain.
    pub(crate) chains: &'g [Vec<u32>],
    /// Whether the reads of other sessions add edges. This is true for causal memory and false for
    /// PRAM.
    pub(crate) others_read: bool,
}

/// The operations that are visible to one session, with their happened-before relation.
struct View<'v, 'g, 'h> {
    shared: &'v Views<'g, 'h>,
    /// The chain of the session that is being checked.
    chain: u32,
    /// The number of entries in a vector clock, one per chain.
    width: usize,
    /// The index of each node's vector clock in `rows`, in units of `width`, or [`NONE`] if the
    /// node is not visible yet.
    row_of: Vec<u32>,
    /// The vector clocks of the visible nodes, one after another.
    rows: Vec<u32>,
    /// The nodes that are visible so far.
    visible: Vec<u32>,
    /// The overwrite edges, in the order in which they were derived.
    overwrites: Vec<Overwrite>,
    /// The head of each node's list of outgoing overwrite edges. `next_from` holds the links.
    first_from: Vec<u32>,
    next_from: Vec<u32>,
    /// The head of each change's list of visible readers. `next_reader` holds the links.
    first_reader: Vec<u32>,
    next_reader: Vec<u32>,
    steps_left: u64,
}

/// Checks the given chains in turn, and returns the first violation with its chain.
pub(crate) fn check_views(
    views: &Views<'_, '_>,
    chains: &mut dyn Iterator<Item = u32>,
    steps_max: &mut u64,
) -> Result<Option<(u32, ViewViolation)>, OutOfSteps> {
    let count = views.graph.nodes.len();
    let mut view = View {
        shared: views,
        chain: 0,
        width: views.session_order.chains(),
        row_of: vec![NONE; count],
        rows: Vec::new(),
        visible: Vec::new(),
        overwrites: Vec::new(),
        first_from: vec![NONE; count],
        next_from: Vec::new(),
        first_reader: vec![NONE; count],
        next_reader: vec![NONE; count],
        steps_left: *steps_max,
    };
    for chain in chains {
        let found = view.check_session(chain)?;
        *steps_max = view.steps_left;
        if let Some(found) = found {
            return Ok(Some((chain, found)));
        }
    }
    Ok(None)
}

impl View<'_, '_, '_> {
    /// Resets the view, and then checks the operations of one session in order.
    fn check_session(&mut self, chain: u32) -> Result<Option<ViewViolation>, OutOfSteps> {
        for node in self.visible.drain(..) {
            self.row_of[node as usize] = NONE;
            self.first_from[node as usize] = NONE;
            self.first_reader[node as usize] = NONE;
            self.next_reader[node as usize] = NONE;
        }
        self.rows.clear();
        self.overwrites.clear();
        self.next_from.clear();
        self.chain = chain;
        for at in 0..self.shared.chains[chain as usize].len() {
            let node = self.shared.chains[chain as usize][at];
            self.make_visible(node)?;
            if self.shared.graph.nodes[node as usize].is_read {
                // A growing clock can affect earlier reads, which are then checked again.
                let mut reads_to_check = vec![node];
                while let Some(read) = reads_to_check.pop() {
                    if let Some(found) = self.check_read(read, &mut reads_to_check)? {
                        return Ok(Some(found));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Deducts from the step budget.
    fn spend_steps(&mut self, steps: usize) -> Result<(), OutOfSteps> {
        self.steps_left = self.steps_left.checked_sub(steps as u64).ok_or(OutOfSteps)?;
        Ok(())
    }

    /// Returns the change that a node read, or `NONE` if that edge does not count in this view.
    fn source(&self, node: u32) -> u32 {
        let counts = self.shared.others_read || self.shared.session_order.chain[node as usize] == self.chain;
        if counts { read_from(self.shared.graph, node) } else { NONE }
    }

    /// Makes a node and all of its predecessors visible.
    fn make_visible(&mut self, node: u32) -> Result<(), OutOfSteps> {
        let mut path = vec![node];
        while let Some(node) = path.last().copied() {
            if self.row_of[node as usize] != NONE {
                path.pop();
                continue;
            }
            let predecessors = [self.shared.session_order.before[node as usize], self.source(node)];
            if let Some(before) =
                predecessors.into_iter().find(|before| *before != NONE && self.row_of[*before as usize] == NONE)
            {
                path.push(before);
                continue;
            }

            path.pop();
            self.spend_steps(self.width)?;
            let row = self.rows.len();
            self.row_of[node as usize] = (row / self.width) as u32;
            self.visible.push(node);
            match predecessors[0] {
                NONE => self.rows.resize(row + self.width, 0),
                before => {
                    let from = self.row_of[before as usize] as usize * self.width;
                    self.rows.extend_from_within(from..from + self.width);
                }
            }

            if predecessors[1] != NONE {
                self.merge_clock(node, predecessors[1]);
                self.next_reader[node as usize] = self.first_reader[predecessors[1] as usize];
                self.first_reader[predecessors[1] as usize] = node;
            }
            self.rows[row + self.shared.session_order.chain[node as usize] as usize] =
                self.shared.session_order.position[node as usize] + 1;
        }
        Ok(())
    }

    /// Returns the number of operations of `chain` that happened before or at `node`.
    fn clock(&self, node: u32, chain: u32) -> u32 {
        self.rows[self.row_of[node as usize] as usize * self.width + chain as usize]
    }

    /// Returns true if node `a` happened before node `b`, or is `b`.
    fn comes_before(&self, a: u32, b: u32) -> bool {
        self.clock(b, self.shared.session_order.chain[a as usize]) > self.shared.session_order.position[a as usize]
    }

    /// Merges the clock of `before` into the clock of `node`, and returns true if it grew.
    fn merge_clock(&mut self, node: u32, before: u32) -> bool {
        let row = |node: u32| {
            let start = self.row_of[node as usize] as usize * self.width;
            start..start + self.width
        };
        let rows = [row(node), row(before)];
        let grew = is_any_less(&self.rows[rows[0].clone()], &self.rows[rows[1].clone()]);
        if grew {
            let [own, other] = self.rows.get_disjoint_mut(rows).expect("different clocks are in different rows");
            raise_each(own, other);
        }
        grew
    }

    /// Orders every write of the key that precedes the read before the write that the read
    /// returned.
    fn check_read(&mut self, read: u32, reads_to_check: &mut Vec<u32>) -> Result<Option<ViewViolation>, OutOfSteps> {
        let node = self.shared.graph.nodes[read as usize];
        if node.version == UNKNOWN {
            return Ok(None);
        }
        let groups = self.shared.changes.groups(node.key);
        self.spend_steps(groups.len())?;
        for group in groups {
            let visible = self.clock(read, group.chain);
            let Some(change) = self.shared.changes.last(group, visible) else { continue };
            if node.version == INITIAL {
                let others = self.overwrites.clone();
                return Ok(Some(ViewViolation::InitialRead { change, read, others }));
            }
            if change == node.version || self.comes_before(change, node.version) {
                continue;
            }
            let edge = Overwrite { older: change, newer: node.version, read };
            if self.comes_before(node.version, change) {
                return Ok(Some(ViewViolation::Cycle { edge, others: self.overwrites.clone() }));
            }
            self.add_overwrite(edge, reads_to_check)?;
        }
        Ok(None)
    }

    /// Adds an overwrite edge and propagates the clocks. Queues the affected reads in
    /// `reads_to_check`.
    fn add_overwrite(&mut self, edge: Overwrite, reads_to_check: &mut Vec<u32>) -> Result<(), OutOfSteps> {
        self.next_from.push(self.first_from[edge.older as usize]);
        self.first_from[edge.older as usize] = self.overwrites.len() as u32;
        self.overwrites.push(edge);

        let mut pending_edges = vec![(edge.older, edge.newer)];
        while let Some((from, to)) = pending_edges.pop() {
            self.spend_steps(self.width)?;
            if !self.merge_clock(to, from) {
                continue;
            }

            let node = self.shared.graph.nodes[to as usize];
            let chain = self.shared.session_order.chain[to as usize];
            if node.is_read && chain == self.chain {
                reads_to_check.push(to);
            }

            // The clock grew, so pass it on to all successors: the next operation of the chain, the
            // readers, and the targets of overwrite edges.
            let after =
                self.shared.chains[chain as usize].get(self.shared.session_order.position[to as usize] as usize + 1);
            if let Some(after) = after.copied()
                && self.row_of[after as usize] != NONE
            {
                pending_edges.push((to, after));
            }
            let branches = self.shared.session_order.branches.get(&to).into_iter().flatten();
            pending_edges.extend(branches.filter(|node| self.row_of[**node as usize] != NONE).map(|node| (to, *node)));
            let mut reader = self.first_reader[to as usize];
            while reader != NONE {
                pending_edges.push((to, reader));
                reader = self.next_reader[reader as usize];
            }
            let mut other = self.first_from[to as usize];
            while other != NONE {
                pending_edges.push((to, self.overwrites[other as usize].newer));
                other = self.next_from[other as usize];
            }
        }
        Ok(())
    }
}
