//! The dependency graph of register operations, with searches for cycles and shortest paths.
//!
//! The nodes are operations. A *session edge* leads to a later operation of the same client, and a
//! *reads-from edge* leads from a write to a read that returned its value. [`Overwrite`] edges
//! order two writes.

use super::vector_clocks::{SessionOrder, read_from};
use crate::registers::reads_from::{Graph, NONE};

/// An edge that orders version `older` before `newer`, because `read` returned `newer` while
/// `older` was visible to it. All fields are nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Overwrite {
    pub(crate) older: u32,
    pub(crate) newer: u32,
    pub(crate) read: u32,
}

/// The reason why one node precedes another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EdgeKind {
    Session,
    ReadFrom,
    Overwrite(Overwrite),
}

/// An edge, given by its target node and its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    pub to: u32,
    pub(crate) kind: EdgeKind,
}

/// The outgoing edges of all nodes, stored in one vector and grouped by source node.
pub(crate) struct EdgeGraph<'g> {
    /// The index in `edges` at which the outgoing edges of each node start.
    starts: Vec<u32>,
    edges: Vec<Edge>,
    nodes: std::marker::PhantomData<&'g ()>,
}

impl<'g> EdgeGraph<'g> {
    /// Builds the graph with the reads-from edges of all sessions.
    pub(crate) fn new(graph: &'g Graph<'_>, session_order: &SessionOrder, overwrites: &[Overwrite]) -> EdgeGraph<'g> {
        EdgeGraph::seen_by(None, graph, session_order, overwrites)
    }

    /// Builds the graph. If `reader` is given, only the reads of that session add reads-from edges.
    pub(crate) fn seen_by(
        reader: Option<u32>,
        graph: &'g Graph<'_>,
        session_order: &SessionOrder,
        overwrites: &[Overwrite],
    ) -> EdgeGraph<'g> {
        let count = graph.nodes.len();
        let session = (0..count as u32).map(|node| (session_order.before[node as usize], node, EdgeKind::Session));
        let counts = |node: &u32| reader.is_none_or(|session| graph.nodes[*node as usize].session == session);
        let read = (0..count as u32).filter(counts).map(|node| (read_from(graph, node), node, EdgeKind::ReadFrom));
        let overwritten = overwrites.iter().map(|edge| (edge.older, edge.newer, EdgeKind::Overwrite(*edge)));
        let edges = || session.clone().chain(read.clone()).chain(overwritten.clone()).filter(|edge| edge.0 != NONE);
        // Group the edges by source with a counting sort.
        let mut starts = vec![0_u32; count + 2];
        edges().for_each(|(from, _, _)| starts[from as usize + 2] += 1);
        for at in 1..starts.len() {
            starts[at] += starts[at - 1];
        }
        let mut all = vec![Edge { to: NONE, kind: EdgeKind::Session }; starts[count + 1] as usize];
        for (from, to, kind) in edges() {
            let next_slot = &mut starts[from as usize + 1];
            all[*next_slot as usize] = Edge { to, kind };
            *next_slot += 1;
        }
        EdgeGraph { starts, edges: all, nodes: std::marker::PhantomData }
    }

    fn successors(&self, node: u32) -> &[Edge] {
        &self.edges[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }

    /// Returns a short path from `from` to `to`, by a breadth-first search in which session edges
    /// are free. The path has at least one edge, so equal endpoints give a cycle.
    pub(crate) fn shortest(&self, from: u32, to: u32) -> Option<Vec<Edge>> {
        let mut predecessors: Vec<Option<(u32, Edge)>> = vec![None; self.starts.len() - 2];
        let mut current_layer = vec![from];
        while !current_layer.is_empty() {
            let mut next_layer = Vec::new();
            while let Some(node) = current_layer.pop() {
                for edge in self.successors(node) {
                    if predecessors[edge.to as usize].is_some() {
                        continue;
                    }
                    predecessors[edge.to as usize] = Some((node, *edge));
                    if edge.to == to {
                        return Some(trace_back(&predecessors, from, to));
                    }
                    if edge.kind == EdgeKind::Session { current_layer.push(edge.to) } else { next_layer.push(edge.to) }
                }
            }
            next_layer.reverse();
            current_layer = next_layer;
        }
        None
    }

    /// Returns the nodes that a topological sort cannot remove: those on or after a cycle. The
    /// result is empty if the graph is acyclic.
    pub(crate) fn unsortable_nodes(&self) -> Vec<u32> {
        let count = self.starts.len() - 2;
        let mut in_degree = vec![0_u32; count];
        for edge in &self.edges {
            in_degree[edge.to as usize] += 1;
        }
        let mut ready: Vec<u32> = (0..count as u32).filter(|node| in_degree[*node as usize] == 0).collect();
        let mut taken = 0;
        while let Some(node) = ready.pop() {
            taken += 1;
            for edge in self.successors(node) {
                in_degree[edge.to as usize] -= 1;
                if in_degree[edge.to as usize] == 0 {
                    ready.push(edge.to);
                }
            }
        }
        if taken == count {
            return Vec::new();
        }
        (0..count as u32).filter(|node| in_degree[*node as usize] > 0).collect()
    }
}

/// The state of a node in a depth-first search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum VisitState {
    /// The search has not reached the node.
    New,
    /// The node is on the current path.
    Open,
    /// The node is fully explored, or is not part of the search.
    Done,
}

impl EdgeGraph<'_> {
    /// Returns the edges of a cycle among the result of `unsortable_nodes`.
    pub(crate) fn some_cycle(&self, unsorted: &[u32]) -> Vec<Edge> {
        let mut states = vec![VisitState::Done; self.starts.len() - 2];
        for node in unsorted {
            states[*node as usize] = VisitState::New;
        }
        for start in unsorted {
            if states[*start as usize] != VisitState::New {
                continue;
            }

            // Each stack entry is the edge into an open node and the number of its edges explored
            // so far.
            let mut path = vec![(Edge { to: *start, kind: EdgeKind::Session }, 0)];
            states[*start as usize] = VisitState::Open;
            while let Some((edge, taken)) = path.last_mut() {
                let node = edge.to;
                let Some(next) = self.successors(node).get(*taken).copied() else {
                    states[node as usize] = VisitState::Done;
                    path.pop();
                    continue;
                };
                *taken += 1;
                match states[next.to as usize] {
                    VisitState::Done => {}
                    VisitState::New => {
                        states[next.to as usize] = VisitState::Open;
                        path.push((next, 0));
                    }
                    VisitState::Open => {
                        let from =
                            path.iter().position(|(edge, _)| edge.to == next.to).expect("open nodes are on the path");
                        let mut cycle: Vec<Edge> = path[from + 1..].iter().map(|(edge, _)| *edge).collect();
                        cycle.push(next);
                        return cycle;
                    }
                }
            }
        }
        panic!("the remaining nodes contain a cycle");
    }
}

/// Reconstructs the path from `from` to `to` by following the predecessor links backwards.
fn trace_back(predecessors: &[Option<(u32, Edge)>], from: u32, to: u32) -> Vec<Edge> {
    let mut path = Vec::new();
    let mut node = to;
    loop {
        let (before, edge) = predecessors[node as usize].expect("every node on the path was visited");
        path.push(edge);
        node = before;
        if node == from {
            path.reverse();
            return path;
        }
    }
}
