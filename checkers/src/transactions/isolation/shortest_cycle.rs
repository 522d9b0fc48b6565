//! The shortest cycle: the proof that a person reads.
//!
//! Whether something forbidden is there is found out on a graph whose edges lead from each version to the next
//! ([`crate::transactions::graph::cycles`]). Told by those, a read that misses the first of a thousand appends would take a thousand transactions.
//! Here every order is a chain of helper nodes beside the transactions: who stands in an order enters its chain at one step,
//! and goes on along it for nothing. So whatever comes *later* in the order of versions or in a session is one step away, and
//! the graph is still as long as the history.
//!
//! Real time takes no edges at all. Of a cycle with several edges of real time a part is a cycle with one (intervals: if A
//! ended before B began and C before D, then also A before D or C before B), so the shortest has at most one. For every
//! transaction the earliest completion that it leads to within n steps is computed, n = 1, 2, ..: if that is before its own
//! invocation, the cycle is closed.
//!
//! Invariants: a cycle that is returned is of the class that was asked for and meets no transaction twice; shorter ones come
//! first, of equally short ones those that need less of an order (none, sessions, real time). If the effort ends, nothing or
//! a longer one is returned.

use crate::history::event::Outcome;
use crate::history::transactions::TransactionHistory;
use crate::transactions::budget::Effort;
use crate::transactions::graph::cycles::{Step, classify, is_in_class, scope_mask, simple_cycle};
use crate::transactions::graph::{Edge, Graph, INFERRED, PASS, RW, Rule, SESSION, TIME, WR, WW};
use crate::transactions::inference::commit_order;
use crate::transactions::inference::lists::{self, Lists};
use crate::transactions::inference::observations::Observed;
use crate::transactions::level::Cycles;
use crate::verdict::anomaly::Scope;

/// Edges that are looked at for the sake of a short proof.
pub(crate) const STEPS_MAX: u64 = 40_000_000;

/// Lengths up to which cycles are looked for from every transaction, before longer ones are.
const LENGTHS: [u32; 5] = [2, 3, 5, 9, u32::MAX];

/// A history as a graph with chains.
pub(crate) struct Proof<'a> {
    history: &'a TransactionHistory,
    graph: Graph,
    /// Ok transactions by completion, and the place of each there; `u32::MAX`: none.
    by_completion: Vec<u32>,
    places: Vec<u32>,
}

impl<'a> Proof<'a> {
    /// `others` are edges that belong to no known order: reading from registers, and orders that were inferred.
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
            let (order, unseen) = (&lists.writers[key as usize], &lists.unseen[key as usize]);
            let first = chains.versions(key, order, unseen);
            first_nodes.push(first);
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
        let is_numbered = |key: u32| observed.is_ordered[key as usize] && !observed.is_list[key as usize];
        for (id, _) in history.iter().filter(|_| history.has_versions()) {
            for read in observed.reads.of(id.0).iter().filter(|read| is_numbered(read.key)) {
                let seen = commit_order::seen(history, &lists.writers[read.key as usize], read.from) as u32;
                let to = first_nodes[read.key as usize] + seen;
                chains.edges.push(Edge { from: id.0, to, kind: RW, origin: read.key });
            }
        }
        if scope != Scope::Plain {
            chains.sessions(history, &observed.participates);
        }
        let mut parts = vec![chains.edges.as_slice()];
        parts.extend(others);
        let graph = Graph::new(history.transactions().len() as u32, chains.nodes, &parts);
        let (mut by_completion, mut places) = (Vec::new(), Vec::new());
        if scope == Scope::RealTime {
            let ended = history.iter().filter(|(_, t)| t.outcome == Outcome::Ok && t.completed.is_some());
            by_completion = ended.map(|(id, _)| id.0).collect();
            by_completion.sort_by_cached_key(|id| history.transactions()[*id as usize].completed);
            places = vec![u32::MAX; history.transactions().len()];
            (0..).zip(&by_completion).for_each(|(place, id)| places[*id as usize] = place);
        }
        Proof { history, graph, by_completion, places }
    }

    /// The shortest cycle of the class.
    pub(crate) fn shortest(&self, class: Cycles, scope: Scope, effort: &mut Effort<'_>) -> Option<Vec<Step>> {
        let mut best = if scope == Scope::RealTime { self.in_time(class, effort) } else { None };
        let scopes = [Scope::Plain, Scope::Session];
        let scopes = &scopes[..if scope == Scope::Plain { 1 } else { 2 }];
        let components = |scope: &Scope| {
            let mask = mask(class) | (scope_mask(*scope) & SESSION) | PASS;
            (*scope, mask, self.graph.components(mask, Rule::Any))
        };
        let parts: Vec<_> = scopes.iter().map(components).filter(|(_, _, components)| !components.are_none()).collect();
        let mut walks = Walks::new(&self.graph, class);
        for length in LENGTHS {
            for (scope, mask, components) in &parts {
                walks.mask = *mask;
                for start in components.members.iter().flatten().filter(|node| **node < self.graph.transactions) {
                    let max = length.min(best.as_ref().map_or(u32::MAX, |best| best.len() as u32));
                    for state in 0..if class == Cycles::OneRw { 1 } else { walks.states } {
                        let may_end = |end: u32| class == Cycles::OneRw || end <= state;
                        let found = walks.shortest((*start, state), *start, max, &may_end, effort);
                        let found = found
                            .and_then(|walk| simple_cycle(walk, &|part| part.len() > 1 && is_in_class(class, part)));
                        best = nearer(best, found);
                    }
                    if effort.is_over() {
                        return best;
                    }
                }
                if best.as_ref().is_some_and(|best| best.len() as u32 <= length && is_of(best, *scope)) {
                    return best;
                }
            }
            if best.as_ref().is_some_and(|best| best.len() as u32 <= length) {
                return best;
            }
        }
        best
    }

    /// The shortest cycle with an edge of real time.
    fn in_time(&self, class: Cycles, effort: &mut Effort<'_>) -> Option<Vec<Step>> {
        let (transactions, nodes, states) = (self.graph.transactions, self.graph.nodes(), states(class));
        let mask = mask(class) | SESSION | PASS;
        let place = |node: u32, state: u32| (node * states + state) as usize;
        // Of each node and state: the place of the earliest completion that it leads to.
        let mut earliest = vec![u32::MAX; nodes as usize * states as usize];
        for (node, completion) in (0_u32..).zip(&self.places) {
            (0..states).for_each(|state| earliest[place(node, state)] = *completion);
        }
        for steps in 1_u32.. {
            if !effort.spend(u64::from(nodes) * u64::from(states)) {
                return None;
            }
            let mut next = earliest.clone();
            // Helper nodes lead to greater ones and to transactions, at no cost.
            for node in (transactions..nodes).rev() {
                for state in 0..states {
                    let first = self.graph.leaving(node).iter().map(|arc| next[place(arc.to, state)]).min();
                    next[place(node, state)] = first.unwrap_or(u32::MAX);
                }
            }
            for node in 0..transactions {
                for state in 0..states {
                    let mut first = earliest[place(node, state)];
                    for arc in self.graph.leaving(node).iter().filter(|arc| arc.kind & mask != 0) {
                        let Some(to) = step(class, state, arc.kind) else { continue };
                        let of = if arc.to < transactions { &earliest } else { &next };
                        first = first.min(of[place(arc.to, to)]);
                    }
                    next[place(node, state)] = first;
                }
            }
            let has_ended_before = |node: u32| {
                let completed = self.by_completion.get(next[place(node, 0)] as usize);
                let completed = completed.and_then(|id| self.history.transactions()[*id as usize].completed);
                completed.is_some_and(|completed| completed < self.history.transactions()[node as usize].invoked)
            };
            if let Some(from) = (0..transactions).find(|node| has_ended_before(*node)) {
                let to = self.by_completion[next[place(from, 0)] as usize];
                let mut walks = Walks::new(&self.graph, class);
                walks.mask = mask;
                // It is there, and one look at every edge finds it.
                let mut cycle = walks.shortest((from, 0), to, steps, &|_| true, &mut Effort::endless())?;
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

/// Whether a cycle needs no more order than the scope has. What an inferred order needs is found out when it is told.
fn is_of(cycle: &[Step], scope: Scope) -> bool {
    cycle.iter().all(|step| step.kind & INFERRED == 0 && step.scope() <= scope)
}

/// The better of two cycles: short, without orders that follow from what somebody else read, with little order.
fn nearer(one: Option<Vec<Step>>, other: Option<Vec<Step>>) -> Option<Vec<Step>> {
    let rank = |cycle: &Vec<Step>| {
        let versions = cycle.iter().filter(|step| step.kind & INFERRED != 0 && step.base() == WW).count();
        let inferred = cycle.iter().filter(|step| step.kind & INFERRED != 0).count();
        (cycle.len(), versions, cycle.iter().map(|step| step.scope()).max(), classify(cycle), inferred)
    };
    one.into_iter().chain(other).min_by_key(rank)
}

/// Kinds of dependencies that a class has.
fn mask(class: Cycles) -> u8 {
    match class {
        Cycles::Writes => WW,
        Cycles::Deps | Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal => WW | WR,
        Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent | Cycles::Any => WW | WR | RW,
    }
}

/// How much a walk has to remember. A state allows all that a greater one does.
fn states(class: Cycles) -> u32 {
    match class {
        Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent => 2,
        _ => 1,
    }
}

fn step(class: Cycles, state: u32, kind: u8) -> Option<u32> {
    match class {
        Cycles::OneRw if kind & RW != 0 => (state == 0).then_some(1),
        Cycles::OneRw => Some(state),
        Cycles::Prefix => Rule::Prefix.step(state, kind),
        Cycles::Nonadjacent => Rule::Nonadjacent.step(state, kind),
        _ => Some(0),
    }
}

/// Chains under construction.
struct Chains {
    nodes: u32,
    edges: Vec<Edge>,
}

impl Chains {
    fn pass(&mut self, from: u32, to: u32) {
        self.edges.push(Edge { from, to, kind: PASS, origin: 0 });
    }

    /// The chain of a key; gives its first node. The last one leads to all whose place behind the others is not known.
    fn versions(&mut self, key: u32, order: &[u32], unseen: &[u32]) -> u32 {
        let first = self.nodes;
        for (at, writer) in (first..).zip(order) {
            self.pass(at, *writer);
            self.pass(at, at + 1);
            self.edges.push(Edge { from: *writer, to: at + 1, kind: WW, origin: key });
        }
        self.nodes += order.len() as u32 + 1;
        unseen.iter().for_each(|writer| self.pass(self.nodes - 1, *writer));
        first
    }

    /// A chain for each session. Nothing follows an indeterminate transaction.
    fn sessions(&mut self, history: &TransactionHistory, took_part: &[bool]) {
        let mut by_session: Vec<Vec<u32>> = vec![Vec::new(); history.session_count()];
        for (id, transaction) in history.iter().filter(|(id, _)| took_part[id.0 as usize]) {
            by_session[transaction.session as usize].push(id.0);
        }
        for session in by_session.iter().filter(|session| session.len() > 1) {
            for (at, transaction) in (self.nodes..).zip(session) {
                self.pass(at, *transaction);
                self.pass(at, at + 1);
                if history.transactions()[*transaction as usize].outcome == Outcome::Ok {
                    self.edges.push(Edge { from: *transaction, to: at + 1, kind: SESSION, origin: 0 });
                }
            }
            self.nodes += session.len() as u32 + 1;
        }
    }
}

/// Walks by their lengths: breadth first, and along chains at no cost.
struct Walks<'a> {
    graph: &'a Graph,
    class: Cycles,
    states: u32,
    /// Kinds of edges that may be walked.
    mask: u8,
    /// Per node and state: the walk that met it last, and its length there.
    met: Vec<(u32, u32)>,
    /// From where that walk came, and by which edge.
    parents: Vec<(u32, u32)>,
    walk: u32,
}

impl<'a> Walks<'a> {
    fn new(graph: &'a Graph, class: Cycles) -> Walks<'a> {
        let states = states(class);
        let size = graph.nodes() as usize * states as usize;
        Walks { graph, class, states, mask: 0, met: vec![(0, 0); size], parents: vec![(0, 0); size], walk: 0 }
    }

    /// The shortest walk from a node and state to another node, of at most `max` steps; back to itself of at least two.
    fn shortest(
        &mut self,
        (from, state): (u32, u32),
        to: u32,
        max: u32,
        may_end: &dyn Fn(u32) -> bool,
        effort: &mut Effort<'_>,
    ) -> Option<Vec<Step>> {
        self.walk += 1;
        let start = from * self.states + state;
        self.met[start as usize] = (self.walk, 0);
        let (mut now, mut later) = (vec![start], Vec::new());
        // The place before the end, the edge from there, and the length.
        let mut end: Option<(u32, u32, u32)> = None;
        for length in 0..=max {
            while let Some(place) = now.pop() {
                if self.met[place as usize] != (self.walk, length) {
                    continue;
                }
                let (node, state) = (place / self.states, place % self.states);
                let arcs = self.graph.leaving(node);
                if !effort.spend(arcs.len() as u64 + 1) {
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
                        end = Some((place, at, length));
                    }
                    let next = arc.to * self.states + next;
                    let met = self.met[next as usize];
                    if met.0 == self.walk && met.1 <= length {
                        continue;
                    }
                    self.met[next as usize] = (self.walk, length);
                    self.parents[next as usize] = (place, at);
                    if is_free { now.push(next) } else { later.push(next) }
                }
            }
            if let Some((place, at, _)) = end.filter(|(_, _, shortest)| *shortest <= length + 1) {
                return Some(self.steps(start, place, at));
            }
            if later.is_empty() {
                return None;
            }
            // Those met first are looked at first.
            later.reverse();
            now = std::mem::take(&mut later);
        }
        None
    }

    /// The steps of a walk between transactions: an edge into a chain leads to where the chain is left.
    fn steps(&self, start: u32, mut place: u32, mut at: u32) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        let mut to = self.graph.leaving(place / self.states)[at as usize].to;
        loop {
            let node = place / self.states;
            let arc = self.graph.leaving(node)[at as usize];
            if arc.kind & PASS == 0 {
                steps.push(Step { from: node, to, kind: arc.kind, origin: arc.origin });
                to = node;
            }
            if place == start {
                break;
            }
            (place, at) = self.parents[place as usize];
        }
        steps.reverse();
        steps
    }
}
