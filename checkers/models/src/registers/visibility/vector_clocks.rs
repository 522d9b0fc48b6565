//! Computes the nodes that are visible to each node, with vector clocks in one topological pass.
//! The nodes are register operations. A *session edge* leads to a later operation of the same
//! client, and a *reads-from edge* leads from a write to a read of its value. A node is *visible*
//! to every node that it reaches through these edges.
//!
//! A *chain* is a sequence of nodes that session edges order totally. The visible nodes of a chain
//! form a prefix, so one counter per chain describes them. Time and memory are proportional to
//! nodes times chains, and the caller checks this against the budget.

use std::collections::BTreeMap;

use hearsay_support::raise_each;

use crate::registers::reads_from::{Graph, INITIAL, NONE, UNKNOWN};
use hearsay_history::event::Outcome;

/// The session edges that make versions visible, in addition to reads-from edges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionEdges {
    /// All session edges, which gives the causal order.
    Everything,
    /// Write-to-write and read-to-read edges, for monotonic writes with monotonic readers.
    WritesAndReads,
    /// Read-to-read and read-to-write edges, for writes follow reads with monotonic readers.
    AfterReads,
}

/// The session edges of a history, grouped into chains.
#[derive(Debug)]
pub(crate) struct SessionOrder {
    /// The session predecessor of each node, or [`NONE`].
    pub(crate) before: Vec<u32>,
    /// The chain of each node. A node with chain [`NONE`] becomes visible only through reads of it.
    pub(crate) chain: Vec<u32>,
    /// The zero-based position of each node in its chain.
    pub(crate) position: Vec<u32>,
    /// The number of nodes in each chain.
    pub(crate) lengths: Vec<u32>,
    /// The indeterminate changes that directly follow a node but are not in its chain, because the
    /// session continued without waiting for them.
    pub(crate) branches: BTreeMap<u32, Vec<u32>>,
}

impl SessionOrder {
    /// Builds the chains from the session edges that the model counts.
    pub(crate) fn new(graph: &Graph<'_>, session_edges: SessionEdges) -> SessionOrder {
        let count = graph.nodes.len();
        let sessions = graph.registers.sessions as usize;
        let mut session_order = SessionOrder {
            before: vec![NONE; count],
            chain: vec![NONE; count],
            position: vec![0; count],
            lengths: Vec::new(),
            branches: BTreeMap::new(),
        };

        // For each session, the chain and last node of its reads and of its writes.
        let mut reads = vec![(NONE, NONE); sessions];
        let mut writes = vec![(NONE, NONE); sessions];
        let mut last = vec![0; sessions];
        for (at, node) in graph.nodes.iter().enumerate() {
            last[node.session as usize] = at;
        }
        for (at, node) in graph.nodes.iter().enumerate() {
            let session = node.session as usize;
            let mut branch;
            let mut tail = match (session_edges, node.is_read) {
                (SessionEdges::Everything, _) | (_, true) => &mut reads[session],
                (SessionEdges::WritesAndReads, false) => &mut writes[session],
                (SessionEdges::AfterReads, false) => {
                    session_order.before[at] = reads[session].1;
                    continue;
                }
            };

            if !node.is_read && at != last[session] && graph.op(at as u32).outcome == Outcome::Info {
                session_order.branches.entry(tail.1).or_default().push(at as u32);
                branch = (NONE, tail.1);
                tail = &mut branch;
            }
            if tail.0 == NONE {
                tail.0 = session_order.lengths.len() as u32;
                session_order.lengths.push(0);
            }
            let length = &mut session_order.lengths[tail.0 as usize];
            session_order.before[at] = tail.1;
            session_order.chain[at] = tail.0;
            session_order.position[at] = *length;
            *length += 1;
            tail.1 = at as u32;
        }
        session_order
    }

    /// Returns the number of chains.
    pub(crate) fn chains(&self) -> usize {
        self.lengths.len()
    }
}

/// Sorts the nodes so that every session edge and reads-from edge points forward. If that is
/// impossible, the error lists the nodes of a cycle.
pub(crate) fn topological_order(graph: &Graph<'_>, session_order: &SessionOrder) -> Result<Vec<u32>, Vec<u32>> {
    topological_order_near(graph, session_order, &Vec::from_iter(0..graph.nodes.len() as u32), &[])
}

/// Like [`topological_order`], but changes the `preferred` order only by moving predecessors up. `further` has sorted
/// pairs of a node and a further predecessor.
pub(super) fn topological_order_near(
    graph: &Graph<'_>,
    session_order: &SessionOrder,
    preferred: &[u32],
    further: &[(u32, u32)],
) -> Result<Vec<u32>, Vec<u32>> {
    // The states of a node in the depth-first search: not reached, on the path, and sorted.
    const NEW: u8 = 0;
    const OPEN: u8 = 1;
    const DONE: u8 = 2;

    let count = graph.nodes.len();
    let mut state = vec![NEW; count];
    let mut order = Vec::with_capacity(count);
    let mut path: Vec<u32> = Vec::new();
    // For each node, the first of its pairs in `further` that the search has not followed.
    let mut unfollowed = vec![further.len() as u32; if further.is_empty() { 0 } else { count }];
    for (at, (node, _)) in further.iter().enumerate().rev() {
        unfollowed[*node as usize] = at as u32;
    }
    for &start in preferred {
        if state[start as usize] == DONE {
            continue;
        }

        path.push(start);
        while let Some(node) = path.last().copied() {
            state[node as usize] = OPEN;
            let predecessors = [session_order.before[node as usize], read_from(graph, node)];
            let follow = || {
                let at = unfollowed.get_mut(node as usize)?;
                let (_, before) = further.get(*at as usize).filter(|(after, _)| *after == node)?;
                *at += 1;
                Some(*before)
            };
            let mut predecessors = predecessors.into_iter().chain(std::iter::from_fn(follow));
            match predecessors.find(|before| *before != NONE && state[*before as usize] != DONE) {
                None => {
                    state[node as usize] = DONE;
                    order.push(node);
                    path.pop();
                }
                Some(before) if state[before as usize] == OPEN => {
                    let from = path.iter().position(|open| *open == before).expect("an open node is on the path");
                    let mut cycle = path.split_off(from);
                    cycle.reverse();
                    return Err(cycle);
                }
                Some(before) => path.push(before),
            }
        }
    }
    Ok(order)
}

/// Returns the node of the write whose value `node` read. Returns [`NONE`] if `node` is not a read,
/// or read the initial version or an unknown version.
pub(crate) fn read_from(graph: &Graph<'_>, node: u32) -> u32 {
    let reader = &graph.nodes[node as usize];
    if reader.is_read && reader.version != INITIAL && reader.version != UNKNOWN { reader.version } else { NONE }
}

/// A vector clock for each node, which counts the visible nodes of each chain, including the node
/// itself.
#[derive(Debug)]
pub(crate) struct Clocks {
    /// The number of entries in each clock, one per chain.
    pub(crate) width: usize,
    /// The clocks of all nodes, one after another.
    rows: Vec<u32>,
}

impl Clocks {
    /// Computes the clocks. `order` is a topological order of the nodes.
    pub(crate) fn new(graph: &Graph<'_>, session_order: &SessionOrder, order: &[u32]) -> Clocks {
        let width = session_order.chains().max(1);
        let mut clocks = Clocks { width, rows: vec![0; graph.nodes.len() * width] };
        for node in order.iter().copied() {
            for before in [session_order.before[node as usize], read_from(graph, node)] {
                if before != NONE {
                    clocks.merge_clock(node, before);
                }
            }
            let chain = session_order.chain[node as usize];
            if chain != NONE {
                clocks.rows[node as usize * width + chain as usize] = session_order.position[node as usize] + 1;
            }
        }
        clocks
    }

    /// Returns the vector clock of a node.
    pub(crate) fn row(&self, node: u32) -> &[u32] {
        &self.rows[node as usize * self.width..][..self.width]
    }

    /// Merges the clock of `before` into the clock of `node` by taking the maximum of each entry.
    fn merge_clock(&mut self, node: u32, before: u32) {
        let node = node as usize * self.width;
        let before = before as usize * self.width;
        let (into, from) = if node > before {
            let (low, high) = self.rows.split_at_mut(node);
            (&mut high[..self.width], &low[before..before + self.width])
        } else {
            let (low, high) = self.rows.split_at_mut(before);
            (&mut low[node..node + self.width], &high[..self.width])
        };
        raise_each(into, from);
    }

    /// Returns true if `a` is visible to `b`. Node `a` must be in a chain.
    pub(crate) fn is_visible(&self, session_order: &SessionOrder, a: u32, b: u32) -> bool {
        let chain = session_order.chain[a as usize];
        assert!(chain != NONE, "the node belongs to a chain");
        self.row(b)[chain as usize] > session_order.position[a as usize]
    }
}

/// An index of nodes by key and chain, for finding the last visible node.
#[derive(Debug)]
pub(crate) struct ByKey {
    /// The start of each key's range in `groups`, followed by the total length.
    keys: Vec<u32>,
    groups: Vec<Group>,
    /// The chain position and node of each member, sorted by key, chain and position.
    members: Vec<(u32, u32)>,
}

/// The nodes of one chain on one key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Group {
    pub(crate) chain: u32,
    /// The start of the group's range in `ByKey::members`. `to` is the exclusive end.
    from: u32,
    to: u32,
}

impl ByKey {
    /// Indexes the nodes that are in a chain and that `include` accepts.
    pub(crate) fn new(graph: &Graph<'_>, session_order: &SessionOrder, include: impl Fn(u32) -> bool) -> ByKey {
        let nodes =
            (0..graph.nodes.len() as u32).filter(|node| session_order.chain[*node as usize] != NONE && include(*node));
        let mut sorted: Vec<(u64, u32)> = nodes
            .map(|node| {
                let key = graph.nodes[node as usize].key;
                let chain = session_order.chain[node as usize];
                (u64::from(key) << 32 | u64::from(chain), node)
            })
            .collect();
        // The nodes of a chain are already in order, and the sort is stable.
        sorted.sort_by_cached_key(|(sort_key, _)| *sort_key);
        let mut by_key = ByKey { keys: Vec::new(), groups: Vec::new(), members: Vec::with_capacity(sorted.len()) };
        let mut last = None;
        for (sort_key, node) in sorted {
            let key = (sort_key >> 32) as usize;
            let chain = sort_key as u32;
            let from = by_key.members.len() as u32;
            if last != Some(sort_key) {
                while by_key.keys.len() <= key {
                    by_key.keys.push(by_key.groups.len() as u32);
                }
                by_key.groups.push(Group { chain, from, to: from });
                last = Some(sort_key);
            }
            by_key.members.push((session_order.position[node as usize], node));
            by_key.groups.last_mut().expect("an entry was just pushed").to = from + 1;
        }
        by_key.keys.resize(graph.registers.keys.len() + 1, by_key.groups.len() as u32);
        by_key
    }

    /// Returns one group for each chain that has nodes on the key.
    pub(crate) fn groups(&self, key: u32) -> &[Group] {
        &self.groups[self.keys[key as usize] as usize..self.keys[key as usize + 1] as usize]
    }

    /// The last node of a group among the first `visible` nodes of its chain.
    pub(crate) fn last(&self, group: &Group, visible: u32) -> Option<u32> {
        let members = &self.members[group.from as usize..group.to as usize];
        if members.first().is_none_or(|first| first.0 >= visible) {
            return None;
        }

        // The operations on a key are usually spread evenly over the chain, so guess the position
        // by interpolation. Then take growing steps from the guess until the answer lies between
        // `low` and `high`, and finish with a binary search.
        let chain_end = u64::from(members[members.len() - 1].0) + 1;
        let guess = (members.len() as u64 * u64::from(visible) / chain_end).min(members.len() as u64 - 1) as usize;
        let mut low = 0;
        let mut high = members.len();
        let mut step = 4;
        if members[guess].0 < visible {
            low = guess;
            while low + step < high {
                if members[low + step].0 >= visible {
                    high = low + step;
                    break;
                }
                low += step;
                step *= 4;
            }
        } else {
            high = guess;
            while high > step {
                if members[high - step].0 < visible {
                    low = high - step;
                    break;
                }
                high -= step;
                step *= 4;
            }
        }

        let within = members[low..high].partition_point(|member| member.0 < visible);
        Some(members[low + within - 1].1)
    }
}
