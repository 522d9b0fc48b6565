//! Proves a visibility model without vector clocks, whose size grows with the number of sessions.
//!
//! The proof is one order of all nodes. It extends the session and reads-from edges, and every change that is visible
//! to a read precedes the version that the read returned. The order starts as that of the completions. Only a read with a
//! newer version before it can contradict the order, and a search back from that read can stop at that version. Each
//! contradiction moves a change to an earlier place. The cost therefore depends on how stale the reads are.
//!
//! In the view of a session, a change also precedes everything that follows a version which has overwritten it. For PRAM
//! and causal memory, the search therefore treats all older versions as predecessors of those that the session read.
//!
//! A failure proves nothing, so the caller then runs the complete check.

use super::check::Model;
use super::vector_clocks::{SessionOrder, read_from, topological_order_near};
use crate::registers::reads_from::{Graph, INITIAL, NONE, UNKNOWN};

/// The number of times that the order may be corrected.
const ROUNDS_MAX: usize = 24;
/// The mean number of steps that the searches may take for each node. Vector clocks are cheaper beyond that.
const STEPS_PER_NODE_MAX: usize = 400;

/// Returns `true` if it finds an order that proves the model.
pub(crate) fn finds_common_order(graph: &Graph<'_>, sessions: &SessionOrder, model: Model) -> bool {
    let count = graph.nodes.len();
    let mut reads = Vec::from_iter((0..count as u32).filter(|node| {
        let node = graph.nodes[*node as usize];
        node.is_read && node.version != UNKNOWN
    }));
    let has_views = matches!(model, Model::Memory | Model::Pram);
    if has_views {
        reads.sort_by_key(|read| graph.nodes[*read as usize].session);
    }

    let mut order = Vec::from_iter(0..count as u32);
    // The change of an indeterminate operation moves up to its first read.
    order.sort_by_cached_key(|node| graph.op(*node).completed);
    let mut overwrites: Vec<(u32, u32)> = Vec::new();
    let mut search = Search {
        graph,
        sessions,
        model,
        versions: Versions::default(),
        read_by: vec![NONE; if has_views { count } else { 0 }],
        reached_by: Vec::new(),
        pending: Vec::new(),
        steps_left: count * STEPS_PER_NODE_MAX.min(4 * sessions.chains()),
    };

    for _ in 0..ROUNDS_MAX {
        let Ok(corrected) = topological_order_near(graph, sessions, &order, &overwrites) else { return false };
        order = corrected;
        search.versions = Versions::new(graph, &order);
        search.reached_by = vec![NONE; count];

        let known = overwrites.len();
        let session_of = |read: &u32| graph.nodes[*read as usize].session;
        for session in reads.chunk_by(|a, b| !has_views || session_of(a) == session_of(b)) {
            if search.find_contradictions(session, &mut overwrites).is_none() {
                return false;
            }
        }
        if overwrites.len() == known {
            return true;
        }
        overwrites.sort_unstable();
        overwrites.dedup();
    }
    false
}

/// The places of the nodes in an order, and the resulting order of each key's versions.
#[derive(Default)]
struct Versions {
    places: Vec<u32>,
    /// The first version of each key, or [`NONE`].
    first: Vec<u32>,
    /// The neighbors of each version among those of its key, or [`NONE`].
    previous: Vec<u32>,
    next: Vec<u32>,
}

impl Versions {
    fn new(graph: &Graph<'_>, order: &[u32]) -> Versions {
        let mut places = vec![0; order.len()];
        let mut first = vec![NONE; graph.registers.keys.len()];
        let mut previous = vec![NONE; order.len()];
        let mut next = vec![NONE; order.len()];
        for (place, &number) in order.iter().enumerate().rev() {
            places[number as usize] = place as u32;
            let node = graph.nodes[number as usize];
            if !node.is_read {
                let later = std::mem::replace(&mut first[node.key as usize], number);
                next[number as usize] = later;
                if later != NONE {
                    previous[later as usize] = number;
                }
            }
        }
        Versions { places, first, previous, next }
    }

    fn is_at_or_after(&self, node: u32, place: u32) -> bool {
        node != NONE && self.places[node as usize] >= place
    }
}

struct Search<'g, 'h> {
    graph: &'g Graph<'h>,
    sessions: &'g SessionOrder,
    model: Model,
    versions: Versions,
    /// For the models with views, the last session that was found to have read each version.
    read_by: Vec<u32>,
    /// The last read whose search reached each node.
    reached_by: Vec<u32>,
    pending: Vec<u32>,
    steps_left: usize,
}

impl Search<'_, '_> {
    fn session(&self, node: u32) -> u32 {
        self.graph.nodes[node as usize].session
    }

    /// Adds a pair of a version and a change that must precede it for each contradiction. Returns `None` to give up.
    fn find_contradictions(&mut self, reads: &[u32], overwrites: &mut Vec<(u32, u32)>) -> Option<()> {
        for &read in reads {
            let session = self.session(read);
            if let Some(reader) = self.read_by.get_mut(read_from(self.graph, read) as usize) {
                *reader = session;
            }
        }

        for &read in reads {
            let node = self.graph.nodes[read as usize];
            let newer = match node.version {
                INITIAL => self.versions.first[node.key as usize],
                version => self.versions.next[version as usize],
            };
            if newer == NONE || self.versions.places[newer as usize] > self.versions.places[read as usize] {
                continue;
            }

            let from = self.versions.places[newer as usize];
            self.pending.push(read);
            while let Some(number) = self.pending.pop() {
                let reached = self.graph.nodes[number as usize];
                if !reached.is_read && reached.key == node.key {
                    if node.version == INITIAL {
                        return None;
                    }
                    overwrites.push((node.version, number));
                }
                self.reach_predecessors(number, read, from)?;
            }
        }
        Some(())
    }

    /// Queues the predecessors of a node for the search of `read`, unless they lie before the place `from`.
    fn reach_predecessors(&mut self, node: u32, read: u32, from: u32) -> Option<()> {
        self.reach(self.sessions.before[node as usize], read, from)?;
        if self.model != Model::Pram || self.session(node) == self.session(read) {
            self.reach(read_from(self.graph, node), read, from)?;
        }
        if self.read_by.get(node as usize) == Some(&self.session(read)) {
            let mut older = self.versions.previous[node as usize];
            while self.versions.is_at_or_after(older, from) {
                self.reach(older, read, from)?;
                older = self.versions.previous[older as usize];
            }
        }
        Some(())
    }

    #[inline]
    fn reach(&mut self, node: u32, read: u32, from: u32) -> Option<()> {
        if self.versions.is_at_or_after(node, from) {
            self.steps_left = self.steps_left.checked_sub(1)?;
            if std::mem::replace(&mut self.reached_by[node as usize], read) != read {
                self.pending.push(node);
            }
        }
        Some(())
    }
}
