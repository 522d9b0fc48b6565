//! Finds the shortest forbidden cycle of dependencies between transactions, so that a violation is
//! easy to read. A *class* is the set of cycles that an isolation level forbids. A *scope* says
//! whether cycles may also use session edges or real-time edges.
//!
//! An edge between two transactions is *ww* if the second wrote a later version of a key, *wr* if
//! the second read a write of the first, and *rw* if the first read a version that the second
//! overwrote.
//!
//! A writer precedes all later writers of its key, and a transaction precedes all later
//! transactions of its session. Storing these edges would take quadratic space. Instead, each such
//! sequence gets a *chain* of *helper nodes*. Each helper node leads to one transaction and to the
//! next helper node. These edges are *free*: they add nothing to the length of a cycle.
//!
//! Some classes restrict the number or position of rw edges. A small automaton tracks this
//! restriction, so the searches run on pairs of a node and an automaton state.
//!
//! Invariants: a returned cycle is simple and belongs to the requested class. Among equally short
//! cycles, a weaker scope is preferred. If the budget runs out, the result may be a longer cycle or
//! none.

use crate::transactions::budget::StepBudget;
use crate::transactions::graph::cycles::{Step, classify, is_in_class, scope_mask, simple_cycle};
use crate::transactions::graph::{Edge, Graph, INFERRED, PASS, RW, Rule, SESSION, TIME, WR, WW};
use crate::transactions::inference::commit_order;
use crate::transactions::inference::lists::{self, Lists};
use crate::transactions::inference::observations::Observed;
use crate::transactions::level::Cycles;
use crate::verdict::anomaly::Scope;
use hearsay_history::event::Outcome;
use hearsay_history::transactions::TransactionHistory;

/// The base limit on the number of edges that the search for a short cycle visits.
pub(crate) const STEPS_MAX: u64 = 40_000_000;

/// The limits on the cycle length. The search tries each in turn, because short searches are cheap.
const LENGTHS: [u32; 5] = [2, 3, 5, 9, u32::MAX];

/// The dependency graph, with version orders and sessions as chains of helper nodes.
pub(crate) struct Proof<'a> {
    history: &'a TransactionHistory,
    graph: Graph,
    /// The committed transactions, sorted by completion time.
    by_completion: Vec<u32>,
    /// The index of each transaction in `by_completion`, or `u32::MAX`.
    completion_ranks: Vec<u32>,
}

impl<'a> Proof<'a> {
    /// Builds the graph. `others` are the edges that belong to no chain, such as register reads and
    /// inferred orders.
    pub(crate) fn new(
        history: &'a TransactionHistory,
        observed: &Observed,
        lists: &Lists,
        scope: Scope,
        others: &[&[Edge]],
    ) -> Proof<'a> {
        let mut chains = Chains { nodes: history.transactions().len() as u32, edges: Vec::new() };
        let mut reads = observed.list_reads.clone();
        reads.sort_by_cached_key(|read| read.key);
        let mut reads = reads.iter().peekable();
        let mut first_nodes = Vec::with_capacity(history.key_count());
        for key in 0..history.key_count() as u32 {
            let order = &lists.writers[key as usize];
            let unseen = &lists.unseen[key as usize];
            let first = chains.versions(key, order, unseen);
            first_nodes.push(first);

            // For each prefix length of the list, the number of writers that the prefix shows.
            let seen =
                if observed.is_list[key as usize] { lists::runs(history, observed, lists, key).1 } else { Vec::new() };
            let longest = history.list(lists.longest[key as usize]);
            while let Some(read) = reads.next_if(|read| read.key == key) {
                let list = history.list(read.list);
                if longest.starts_with(list) {
                    let from = lists::last_writer(history, observed, read);
                    chains.edges.extend(from.map(|from| Edge { from, to: read.reader, kind: WR, origin: key }));
                    let to = first + seen[list.len()];
                    chains.edges.push(Edge { from: read.reader, to, kind: RW, origin: key });
                }
            }
        }

        // Add the rw edges of the registers whose writers are ordered by commit numbers.
        let is_numbered = |key: u32| observed.is_ordered[key as usize] && !observed.is_list[key as usize];
        if history.has_versions() {
            for (id, _) in history.iter() {
                for read in observed.reads.of(id.0).iter().filter(|read| is_numbered(read.key)) {
                    let seen = commit_order::seen(history, &lists.writers[read.key as usize], read.from) as u32;
                    let to = first_nodes[read.key as usize] + seen;
                    chains.edges.push(Edge { from: id.0, to, kind: RW, origin: read.key });
                }
            }
        }

        if scope != Scope::Plain {
            chains.sessions(history, &observed.participates);
        }
        let mut parts = vec![chains.edges.as_slice()];
        parts.extend(others);
        let graph = Graph::new(history.transactions().len() as u32, chains.nodes, &parts);

        let mut by_completion = Vec::new();
        let mut completion_ranks = Vec::new();
        if scope == Scope::RealTime {
            let ended = history.iter().filter(|(_, t)| t.outcome == Outcome::Ok && t.completed.is_some());
            by_completion = ended.map(|(id, _)| id.0).collect();
            by_completion.sort_by_cached_key(|id| history.transactions()[*id as usize].completed.unwrap_or_default());
            completion_ranks = vec![u32::MAX; history.transactions().len()];
            for (rank, id) in (0..).zip(&by_completion) {
                completion_ranks[*id as usize] = rank;
            }
        }
        Proof { history, graph, by_completion, completion_ranks }
    }

    /// Returns the shortest cycle of the class.
    pub(crate) fn shortest(&self, class: Cycles, scope: Scope, step_budget: &mut StepBudget<'_>) -> Option<Vec<Step>> {
        let mut best = if scope == Scope::RealTime { self.shortest_real_time_cycle(class, step_budget) } else { None };
        let scopes = [Scope::Plain, Scope::Session];
        let scopes = &scopes[..if scope == Scope::Plain { 1 } else { 2 }];
        let components = |scope: &Scope| {
            let mask = mask(class) | (scope_mask(*scope) & SESSION) | PASS;
            (*scope, mask, self.graph.components(mask, Rule::Any))
        };
        let parts: Vec<_> = scopes.iter().map(components).filter(|(_, _, components)| !components.is_empty()).collect();

        let mut walks = WalkSearch::new(&self.graph, class);
        for length in LENGTHS {
            for (scope, mask, components) in &parts {
                walks.mask = *mask;
                for start in components.members.iter().flatten().filter(|node| **node < self.graph.transactions) {
                    let max = length.min(best.as_ref().map_or(u32::MAX, |best| best.len() as u32));
                    for state in 0..if class == Cycles::OneRw { 1 } else { walks.states } {
                        let may_end = |end: u32| class == Cycles::OneRw || end <= state;
                        let found = walks.shortest(*start, state, *start, max, &may_end, step_budget);
                        let found = found
                            .and_then(|walk| simple_cycle(walk, &|part| part.len() > 1 && is_in_class(class, part)));
                        best = more_readable(best, found);
                    }
                    if step_budget.is_over() {
                        return best;
                    }
                }
                if best.as_ref().is_some_and(|best| best.len() as u32 <= length && is_within_scope(best, *scope)) {
                    return best;
                }
            }
            if best.as_ref().is_some_and(|best| best.len() as u32 <= length) {
                return best;
            }
        }
        best
    }

    /// Returns the shortest cycle that contains a real-time edge.
    ///
    /// Such a cycle is a path from a transaction to another one that completed before the first was
    /// invoked. Each round extends the paths by one edge, and tracks only the earliest completion
    /// that each node reaches.
    fn shortest_real_time_cycle(&self, class: Cycles, step_budget: &mut StepBudget<'_>) -> Option<Vec<Step>> {
        let transactions = self.graph.transactions;
        let nodes = self.graph.nodes();
        let states = states(class);
        let mask = mask(class) | SESSION | PASS;
        let state_index = |node: u32, state: u32| (node * states + state) as usize;

        // For each node and state, the rank of the earliest completion that it reaches.
        let mut earliest = vec![u32::MAX; nodes as usize * states as usize];
        for (node, completion) in (0_u32..).zip(&self.completion_ranks) {
            for state in 0..states {
                earliest[state_index(node, state)] = *completion;
            }
        }

        for steps in 1_u32.. {
            if !step_budget.spend(u64::from(nodes) * u64::from(states)) {
                return None;
            }

            let mut next = earliest.clone();
            // Helper nodes lead at no cost to transactions and higher helper nodes, so process them
            // in reverse.
            for node in (transactions..nodes).rev() {
                for state in 0..states {
                    let first = self.graph.outgoing(node).iter().map(|arc| next[state_index(arc.to, state)]).min();
                    next[state_index(node, state)] = first.unwrap_or(u32::MAX);
                }
            }

            for node in 0..transactions {
                for state in 0..states {
                    let mut first = earliest[state_index(node, state)];
                    for arc in self.graph.outgoing(node).iter().filter(|arc| arc.kind & mask != 0) {
                        let Some(to) = step(class, state, arc.kind) else { continue };
                        let source = if arc.to < transactions { &earliest } else { &next };
                        first = first.min(source[state_index(arc.to, to)]);
                    }
                    next[state_index(node, state)] = first;
                }
            }

            let has_ended_before = |node: u32| {
                let completed = self.by_completion.get(next[state_index(node, 0)] as usize);
                let completed = completed.and_then(|id| self.history.transactions()[*id as usize].completed);
                completed.is_some_and(|completed| completed < self.history.transactions()[node as usize].invoked)
            };
            if let Some(from) = (0..transactions).find(|node| has_ended_before(*node)) {
                let to = self.by_completion[next[state_index(from, 0)] as usize];
                let mut walks = WalkSearch::new(&self.graph, class);
                walks.mask = mask;
                // The path is known to exist, and finding it takes linear time.
                let mut cycle = walks.shortest(from, 0, to, steps, &|_| true, &mut StepBudget::unlimited())?;
                cycle.push(Step { from: to, to: from, kind: TIME, origin: 0 });
                return simple_cycle(cycle, &|part| part.len() > 1 && is_in_class(class, part));
            }

            if next == earliest {
                return None;
            }
            earliest = next;
        }
        None
    }
}

/// Returns true if the cycle needs no edges beyond `scope`. The scope of an inferred edge is not
/// known yet, so such edges do not qualify.
fn is_within_scope(cycle: &[Step], scope: Scope) -> bool {
    cycle.iter().all(|step| step.kind & INFERRED == 0 && step.scope() <= scope)
}

/// Returns the more readable cycle: the shorter one, then the one with fewer inferred ww edges,
/// then the one with the weaker scope.
fn more_readable(first: Option<Vec<Step>>, other: Option<Vec<Step>>) -> Option<Vec<Step>> {
    let rank = |cycle: &Vec<Step>| {
        let versions = cycle.iter().filter(|step| step.kind & INFERRED != 0 && step.base() == WW).count();
        let inferred = cycle.iter().filter(|step| step.kind & INFERRED != 0).count();
        (cycle.len(), versions, cycle.iter().map(|step| step.scope()).max(), classify(cycle), inferred)
    };
    first.into_iter().chain(other).min_by_key(rank)
}

/// Returns the mask of the dependency kinds that a class includes.
fn mask(class: Cycles) -> u8 {
    match class {
        Cycles::Writes => WW,
        Cycles::Deps | Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal => WW | WR,
        Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent | Cycles::Any => WW | WR | RW,
    }
}

/// Returns the number of automaton states of a class. A lower state allows every edge that a higher
/// state allows.
fn states(class: Cycles) -> u32 {
    match class {
        Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent => 2,
        _ => 1,
    }
}

/// Advances the automaton that recognizes the class's cycles over an edge of `kind`. Returns
/// `None` if the class does not allow that edge in this state.
fn step(class: Cycles, state: u32, kind: u8) -> Option<u32> {
    match class {
        Cycles::OneRw if kind & RW != 0 => (state == 0).then_some(1),
        Cycles::OneRw => Some(state),
        Cycles::Prefix => Rule::Prefix.step(state, kind),
        Cycles::Nonadjacent => Rule::Nonadjacent.step(state, kind),
        _ => Some(0),
    }
}

/// A builder for chains of helper nodes.
struct Chains {
    /// The number of nodes so far, which is also the ID of the next helper node.
    nodes: u32,
    edges: Vec<Edge>,
}

impl Chains {
    /// Adds an edge along a chain, which does not count toward the length of a cycle.
    fn add_free_edge(&mut self, from: u32, to: u32) {
        self.edges.push(Edge { from, to, kind: PASS, origin: 0 });
    }

    /// Adds the chain of a key's versions and returns its first node. The last node leads to all
    /// unobserved writers.
    fn versions(&mut self, key: u32, order: &[u32], unseen: &[u32]) -> u32 {
        let first = self.nodes;
        for (at, writer) in (first..).zip(order) {
            self.add_free_edge(at, *writer);
            self.add_free_edge(at, at + 1);
            self.edges.push(Edge { from: *writer, to: at + 1, kind: WW, origin: key });
        }
        self.nodes += order.len() as u32 + 1;
        for writer in unseen {
            self.add_free_edge(self.nodes - 1, *writer);
        }
        first
    }

    /// Adds a chain for each session. No transaction follows an indeterminate transaction.
    fn sessions(&mut self, history: &TransactionHistory, participates: &[bool]) {
        let mut by_session: Vec<Vec<u32>> = vec![Vec::new(); history.session_count()];
        for (id, transaction) in history.iter().filter(|(id, _)| participates[id.0 as usize]) {
            by_session[transaction.session as usize].push(id.0);
        }
        for session in by_session.iter().filter(|session| session.len() > 1) {
            for (at, transaction) in (self.nodes..).zip(session) {
                self.add_free_edge(at, *transaction);
                self.add_free_edge(at, at + 1);
                if history.transactions()[*transaction as usize].outcome == Outcome::Ok {
                    self.edges.push(Edge { from: *transaction, to: at + 1, kind: SESSION, origin: 0 });
                }
            }
            self.nodes += session.len() as u32 + 1;
        }
    }
}

/// A breadth-first search for shortest walks, in which edges along chains have length 0 and all
/// other edges have length 1.
struct WalkSearch<'a> {
    graph: &'a Graph,
    class: Cycles,
    /// The number of automaton states.
    states: u32,
    /// The edge kinds that a walk may use.
    mask: u8,
    /// For each node and state, the last search that reached it and its distance in that search.
    visited: Vec<(u32, u32)>,
    /// For each node and state, its predecessor and the index of the edge from there.
    parents: Vec<(u32, u32)>,
    /// The number of the current search.
    walk: u32,
}

impl<'a> WalkSearch<'a> {
    fn new(graph: &'a Graph, class: Cycles) -> WalkSearch<'a> {
        let states = states(class);
        let size = graph.nodes() as usize * states as usize;
        WalkSearch { graph, class, states, mask: 0, visited: vec![(0, 0); size], parents: vec![(0, 0); size], walk: 0 }
    }

    /// Returns the shortest walk of at most `max` steps from a node and state to `to`. A closed
    /// walk has at least two steps.
    fn shortest(
        &mut self,
        from: u32,
        state: u32,
        to: u32,
        max: u32,
        may_end: &dyn Fn(u32) -> bool,
        step_budget: &mut StepBudget<'_>,
    ) -> Option<Vec<Step>> {
        self.walk += 1;
        let start = from * self.states + state;
        self.visited[start as usize] = (self.walk, 0);
        let mut current = vec![start];
        let mut later = Vec::new();
        // The best goal so far: its predecessor, the edge from there, and the distance.
        let mut end: Option<(u32, u32, u32)> = None;

        for length in 0..=max {
            while let Some(state_index) = current.pop() {
                if self.visited[state_index as usize] != (self.walk, length) {
                    continue;
                }
                let node = state_index / self.states;
                let state = state_index % self.states;
                let arcs = self.graph.outgoing(node);
                if !step_budget.spend(arcs.len() as u64 + 1) {
                    return None;
                }

                for (at, arc) in (0_u32..).zip(arcs).filter(|(_, arc)| arc.kind & self.mask != 0) {
                    let is_free = arc.kind & PASS != 0;
                    if length == max && !is_free {
                        continue;
                    }
                    let Some(next) = step(self.class, state, arc.kind) else { continue };
                    let length = length + u32::from(!is_free);
                    let is_end = arc.to == to && may_end(next) && (from != to || length > 1);
                    if is_end && end.is_none_or(|(_, _, shortest)| length < shortest) {
                        end = Some((state_index, at, length));
                    }

                    let next = arc.to * self.states + next;
                    let visited = self.visited[next as usize];
                    if visited.0 == self.walk && visited.1 <= length {
                        continue;
                    }
                    self.visited[next as usize] = (self.walk, length);
                    self.parents[next as usize] = (state_index, at);
                    if is_free { current.push(next) } else { later.push(next) }
                }
            }

            if let Some((state_index, at, _)) = end.filter(|(_, _, shortest)| *shortest <= length + 1) {
                return Some(self.steps(start, state_index, at));
            }
            if later.is_empty() {
                return None;
            }
            // Visit the nodes in order of discovery.
            later.reverse();
            current = std::mem::take(&mut later);
        }
        None
    }

    /// Converts a walk to edges between transactions, by contracting the helper nodes.
    fn steps(&self, start: u32, mut state_index: u32, mut at: u32) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        let mut to = self.graph.outgoing(state_index / self.states)[at as usize].to;
        loop {
            let node = state_index / self.states;
            let arc = self.graph.outgoing(node)[at as usize];
            if arc.kind & PASS == 0 {
                steps.push(Step { from: node, to, kind: arc.kind, origin: arc.origin });
                to = node;
            }
            if state_index == start {
                break;
            }
            (state_index, at) = self.parents[state_index as usize];
        }
        steps.reverse();
        steps
    }
}
