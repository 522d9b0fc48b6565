//! The dependency graph of transactions, and its strongly connected components (Tarjan, Depth-first
//! search and linear graph algorithms, 1972).
//!
//! Nodes below [`Graph::transactions`] are transactions, and the others are *time nodes*. A
//! transaction points to the time node of its completion. A time node points to the next time node
//! and to the transactions that start after it ([`crate::transactions::graph::precedence`]).
//! Real-time order thus needs only a linear number of edges.
//!
//! Some isolation levels forbid only cycles with a certain pattern of rw edges (see `RW`). A `Rule`
//! is a two-state automaton that recognizes such a pattern. Its state is called the *phase*.
//! Components are computed over pairs of a node and a phase, so they contain only the cycles that
//! match the pattern. A `mask` is a set of edge kinds as bits.

pub(crate) mod cycles;
pub(crate) mod precedence;

/// A write dependency: `to` wrote a later version of a key than `from`.
pub(crate) const WW: u8 = 1;
/// A read dependency: `to` read a version that `from` wrote.
pub(crate) const WR: u8 = 2;
/// An anti-dependency: `from` read a version that `to` overwrote.
pub(crate) const RW: u8 = 4;
/// `to` follows `from` in its session.
pub(crate) const SESSION: u8 = 8;
/// An edge from a transaction to the time node of its completion.
pub(crate) const TIME: u8 = 16;
/// An edge that leaves a node that is not a transaction, such as a time node. It continues the
/// preceding edge and adds no length.
pub(crate) const PASS: u8 = 32;
/// A flag on [`WW`] or [`RW`]: `origin` is the index of an inferred version order instead of a key.
pub(crate) const INFERRED: u8 = 64;

/// A dependency edge, whose `kind` is one of the constants above.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    pub from: u32,
    pub to: u32,
    pub(crate) kind: u8,
    /// The key that causes the dependency, unless [`INFERRED`] is set.
    pub(crate) origin: u32,
}

/// An outgoing edge in an adjacency list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Arc {
    pub(crate) to: u32,
    pub(crate) origin: u32,
    pub(crate) kind: u8,
}

/// A restriction on the sequence of edge kinds in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Every path is allowed.
    Any,
    /// An rw edge must not directly follow an rw edge.
    Nonadjacent,
    /// An rw edge must not directly follow a ww or rw edge.
    Prefix,
}

impl Rule {
    /// Returns the number of automaton states.
    pub(crate) fn phases(self) -> u32 {
        if self == Rule::Any { 1 } else { 2 }
    }

    /// Returns the state after an edge, or `None` if the edge is not allowed. State 1 forbids an rw
    /// edge.
    pub(crate) fn step(self, phase: u32, kind: u8) -> Option<u32> {
        if kind & PASS != 0 {
            return Some(phase);
        }
        match self {
            Rule::Any => Some(0),
            Rule::Nonadjacent | Rule::Prefix if kind & RW != 0 => (phase == 0).then_some(1),
            Rule::Nonadjacent => Some(0),
            Rule::Prefix => Some(u32::from(kind & WW != 0)),
        }
    }
}

/// A graph whose edges are stored in one vector, grouped by source node.
#[derive(Debug)]
pub(crate) struct Graph {
    /// The number of nodes that are transactions.
    pub(crate) transactions: u32,
    /// The index in `arcs` at which the outgoing edges of each node start.
    offsets: Vec<u32>,
    arcs: Vec<Arc>,
}

impl Graph {
    /// Builds the graph from lists of edges. The edges of each node stay in their given order.
    pub(crate) fn new(transactions: u32, nodes: u32, parts: &[&[Edge]]) -> Graph {
        let count: usize = parts.iter().map(|edges| edges.len()).sum();
        assert!(u32::try_from(count).is_ok(), "too many edges to index: {count}");
        let mut offsets = vec![0_u32; nodes as usize + 1];
        for edge in parts.iter().copied().flatten() {
            offsets[edge.from as usize + 1] += 1;
        }
        for at in 1..offsets.len() {
            offsets[at] += offsets[at - 1];
        }
        let mut next = offsets.clone();
        let mut arcs = vec![Arc { to: 0, origin: 0, kind: 0 }; count];
        for edge in parts.iter().copied().flatten() {
            let at = &mut next[edge.from as usize];
            arcs[*at as usize] = Arc { to: edge.to, origin: edge.origin, kind: edge.kind };
            *at += 1;
        }
        Graph { transactions, offsets, arcs }
    }

    pub(crate) fn nodes(&self) -> u32 {
        self.offsets.len() as u32 - 1
    }

    pub(crate) fn outgoing(&self, node: u32) -> &[Arc] {
        &self.arcs[self.offsets[node as usize] as usize..self.offsets[node as usize + 1] as usize]
    }

    /// Returns the nontrivial strongly connected components of the (node, state) pairs, using the
    /// edge kinds in `mask`.
    pub(crate) fn components(&self, mask: u8, rule: Rule) -> Components {
        Tarjan::new(self, mask, rule).run()
    }

    /// Returns the length of the longest path to each node, using the edge kinds in `mask`. Nodes
    /// on or after a cycle get `u32::MAX`. A node can reach only nodes with a greater depth or with
    /// `u32::MAX`.
    pub(crate) fn depths(&self, mask: u8) -> Vec<u32> {
        let nodes = self.nodes();
        let mut in_degree = vec![0_u32; nodes as usize];
        for node in 0..nodes {
            for arc in self.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
                in_degree[arc.to as usize] += 1;
            }
        }
        let mut depths = vec![0_u32; nodes as usize];
        let mut ready: Vec<u32> = (0..nodes).filter(|node| in_degree[*node as usize] == 0).collect();
        while let Some(node) = ready.pop() {
            for arc in self.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
                let to = arc.to as usize;
                depths[to] = depths[to].max(depths[node as usize] + 1);
                in_degree[to] -= 1;
                if in_degree[to] == 0 {
                    ready.push(arc.to);
                }
            }
        }
        for node in 0..nodes as usize {
            if in_degree[node] > 0 {
                depths[node] = u32::MAX;
            }
        }
        depths
    }
}

/// The strongly connected components that have more than one member.
#[derive(Debug)]
pub(crate) struct Components {
    /// The rule that the cycles obey.
    pub(crate) rule: Rule,
    /// The kinds of edge that the cycles may use.
    pub(crate) mask: u8,
    /// For each state (`node * phases + phase`), its component's index plus 1, or 0 if it is in no
    /// cycle.
    component_of: Vec<u32>,
    /// The states of each component. Smaller components come first.
    pub(crate) members: Vec<Vec<u32>>,
}

impl Components {
    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns true if both states are in the same component.
    pub(crate) fn same_component(&self, first: u32, other: u32) -> bool {
        let component = self.component_of[first as usize];
        component != 0 && component == self.component_of[other as usize]
    }
}

/// Tarjan's algorithm with an explicit stack, because a long history would overflow the call stack.
struct Tarjan<'a> {
    graph: &'a Graph,
    mask: u8,
    rule: Rule,
    phases: u32,
    /// The one-based discovery index of each state, or 0 if it is unvisited.
    discovered: Vec<u32>,
    /// The low-link value of each state, or `DONE` once its component is complete.
    low: Vec<u32>,
    /// The visited states that are not yet assigned to a component.
    stack: Vec<u32>,
    /// The search path, as each state and the index of its next edge.
    path: Vec<(u32, u32)>,
    /// The number of states visited so far.
    count: u32,
    /// The components found so far that have more than one member.
    members: Vec<Vec<u32>>,
}

const DONE: u32 = u32::MAX;

impl<'a> Tarjan<'a> {
    fn new(graph: &'a Graph, mask: u8, rule: Rule) -> Tarjan<'a> {
        let phases = rule.phases();
        let states = graph.nodes() as usize * phases as usize;
        Tarjan {
            graph,
            mask: mask | if mask & TIME != 0 { PASS } else { 0 },
            rule,
            phases,
            discovered: vec![0; states],
            low: vec![0; states],
            stack: Vec::new(),
            path: Vec::new(),
            count: 0,
            members: Vec::new(),
        }
    }

    fn run(mut self) -> Components {
        // Most edges lead to later transactions, so starting at the end keeps each search short.
        for state in (0..self.discovered.len() as u32).rev() {
            if self.discovered[state as usize] == 0 {
                self.search(state);
            }
        }
        self.members.sort_by_cached_key(|members| (members.len() as u64, u64::from(members[0])));
        let mut component_of = vec![0; if self.members.is_empty() { 0 } else { self.discovered.len() }];
        for (number, members) in self.members.iter().enumerate() {
            for state in members {
                component_of[*state as usize] = number as u32 + 1;
            }
        }
        Components { rule: self.rule, mask: self.mask, component_of, members: self.members }
    }

    /// Visits a state for the first time.
    fn discover(&mut self, state: u32) {
        self.count += 1;
        self.discovered[state as usize] = self.count;
        self.low[state as usize] = self.count;
        self.stack.push(state);
        self.path.push((state, 0));
    }

    /// Runs a depth-first search from an unvisited state.
    fn search(&mut self, root: u32) {
        self.discover(root);
        while let Some(&(state, _)) = self.path.last() {
            match self.next_unvisited() {
                Some(to) => self.discover(to),
                None => self.leave(state),
            }
        }
    }

    /// Follows the remaining edges of the last state on the path until one leads to an unvisited state.
    fn next_unvisited(&mut self) -> Option<u32> {
        let (state, next) = self.path.last_mut()?;
        let (node, phase) = if self.rule == Rule::Any { (*state, 0) } else { (*state / 2, *state % 2) };

        for arc in &self.graph.outgoing(node)[*next as usize..] {
            *next += 1;
            if arc.kind & self.mask == 0 {
                continue;
            }
            let Some(phase) = self.rule.step(phase, arc.kind) else { continue };
            let to = arc.to * self.phases + phase;
            if self.low[to as usize] == DONE {
                continue;
            }
            if self.discovered[to as usize] == 0 {
                return Some(to);
            }
            self.low[*state as usize] = self.low[*state as usize].min(self.discovered[to as usize]);
        }
        None
    }

    /// Finishes a state whose edges are all explored. If it is the root of a component, removes
    /// that component from the stack.
    fn leave(&mut self, state: u32) {
        self.path.pop();
        let low = self.low[state as usize];
        if let Some((parent, _)) = self.path.last() {
            self.low[*parent as usize] = self.low[*parent as usize].min(low);
        }
        if low != self.discovered[state as usize] {
            return;
        }
        let from = self.stack.iter().rposition(|member| *member == state).expect("the node is still on the stack");
        let members = &mut self.stack[from..];
        for member in &*members {
            self.low[*member as usize] = DONE;
        }
        if members.len() > 1 {
            members.sort_unstable();
            self.members.push(members.to_vec());
        }
        self.stack.truncate(from);
    }
}

#[cfg(test)]
mod tests {
    use super::{Edge, Graph, RW, Rule, TIME, WR, WW};

    fn graph(nodes: u32, edges: &[(u32, u32, u8)]) -> Graph {
        let edges: Vec<Edge> =
            edges.iter().map(|(from, to, kind)| Edge { from: *from, to: *to, kind: *kind, origin: 0 }).collect();
        Graph::new(nodes, nodes, &[&edges])
    }

    #[test]
    fn components_use_only_masked_edges() {
        let graph = graph(5, &[(0, 1, WW), (1, 2, WR), (2, 0, RW), (3, 4, WW), (4, 3, WW)]);
        assert_eq!(graph.components(WW | WR, Rule::Any).members, [[3, 4]]);
        assert_eq!(graph.components(WW | WR | RW, Rule::Any).members, [vec![3, 4], vec![0, 1, 2]]);
        assert_eq!(graph.components(WR | TIME, Rule::Any).members, [[0; 0]; 0]);
        assert_eq!(graph.depths(WW | WR), [0, 1, 2, u32::MAX, u32::MAX]);
    }

    #[test]
    fn rules_exclude_cycles_by_rw_position() {
        let skew = graph(2, &[(0, 1, RW), (1, 0, RW)]);
        assert!(skew.components(RW, Rule::Nonadjacent).is_empty());
        assert!(!skew.components(RW, Rule::Any).is_empty());
        let fork = graph(4, &[(0, 1, RW), (1, 2, WR), (2, 3, RW), (3, 0, WR)]);
        assert!(!fork.components(WR | RW, Rule::Nonadjacent).is_empty());
        assert!(!fork.components(WR | RW, Rule::Prefix).is_empty());
        let lost = graph(2, &[(0, 1, RW), (1, 0, WW)]);
        assert!(!lost.components(WW | RW, Rule::Nonadjacent).is_empty());
        assert!(lost.components(WW | RW, Rule::Prefix).is_empty());
    }
}
