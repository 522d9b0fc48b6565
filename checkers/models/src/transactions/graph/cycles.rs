//! Finds and classifies forbidden dependency cycles.
//!
//! Strongly connected components show whether a forbidden cycle exists. [`find_any`] then extracts
//! one, and [`crate::transactions::isolation::shortest_cycle`] finds a short one to report.
//! Components cannot count edges, so [`one_rw`] searches for a return path from each rw edge.
//! [`find_named`] searches for a specific anomaly, as Elle does. Both stop when their step budget
//! runs out.
//!
//! Invariant: a returned cycle contains each transaction at most once.
//!
//! An edge between two transactions is *ww* if the second wrote a later version of a key, *wr* if
//! the second read a write of the first, and *rw* if the first read a version that the second
//! overwrote. A *class* is the set of cycles that an isolation level forbids. The *scope* of a
//! level is the order that it guarantees in addition: none, the order within each session (the
//! transactions of one client), or real time. A *walk* is a path that may repeat nodes, and a
//! `mask` is a set of edge kinds as bits.

use std::collections::{BTreeMap, VecDeque};

use super::{Components, Graph, INFERRED, PASS, RW, Rule, SESSION, TIME, WR, WW};
use crate::transactions::budget::StepBudget;
use crate::transactions::level::Cycles;
use crate::verdict::anomaly::{Anomaly, Scope};

/// The maximum number of edges to visit in the search for one named anomaly.
pub(crate) const NAMED_STEPS_MAX: u64 = 20_000_000;

/// The maximum number of edges to visit in the search for a cycle with one rw edge.
pub(crate) const ONE_RW_STEPS_MAX: u64 = 400_000_000;

/// One edge of a cycle, between transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// The kind of dependency, such as `WW`, possibly with the `INFERRED` flag.
    pub(crate) kind: u8,
    /// The key that causes the dependency, or the index of the inferred order.
    pub(crate) origin: u32,
}

impl Step {
    /// Returns the kind without the `INFERRED` flag.
    pub(crate) fn base(self) -> u8 {
        self.kind & !INFERRED
    }

    /// Returns the weakest scope that includes this edge.
    pub(crate) fn scope(self) -> Scope {
        match self.base() {
            TIME => Scope::RealTime,
            SESSION => Scope::Session,
            _ => Scope::Plain,
        }
    }

    /// Returns the name of the edge kind.
    pub(crate) fn label(self) -> &'static str {
        match self.base() {
            WW => "ww",
            WR => "wr",
            RW => "rw",
            SESSION => "process",
            _ => "realtime",
        }
    }
}

/// Returns the mask of the edge kinds that a scope adds to the data dependencies.
pub(crate) fn scope_mask(scope: Scope) -> u8 {
    match scope {
        Scope::Plain => 0,
        Scope::Session => SESSION,
        Scope::RealTime => SESSION | TIME | PASS,
    }
}

/// Returns the anomaly that a cycle represents.
pub(crate) fn classify(cycle: &[Step]) -> Anomaly {
    let has = |kind: u8| cycle.iter().any(|step| step.base() == kind);
    let scope = match (has(TIME), has(SESSION)) {
        (true, _) => Scope::RealTime,
        (false, true) => Scope::Session,
        (false, false) => Scope::Plain,
    };
    match cycle.iter().filter(|step| step.base() == RW).count() {
        0 if has(WR) => Anomaly::G1c(scope),
        0 => Anomaly::G0(scope),
        1 => Anomaly::GSingle(scope),
        _ if is_in_class(Cycles::Nonadjacent, cycle) => Anomaly::GNonadjacent(scope),
        _ => Anomaly::G2Item(scope),
    }
}

/// Rotates a cycle for readability. A sole rw edge goes last. Otherwise a sole session or real-time
/// edge goes first, or else the earliest transaction.
pub(crate) fn rotated(mut cycle: Vec<Step>) -> Vec<Step> {
    let only = |kinds: u8| {
        let mut places = cycle.iter().enumerate().filter(|(_, step)| step.base() & kinds != 0).map(|(at, _)| at);
        let first = places.next()?;
        if places.next().is_some() { None } else { Some(first) }
    };
    let first = || cycle.iter().enumerate().min_by_key(|(_, step)| step.from).map_or(0, |(at, _)| at);
    let from = only(RW).map(|at| at + 1).or_else(|| only(TIME | SESSION)).unwrap_or_else(first);
    let length = cycle.len();
    cycle.rotate_left(from % length);
    cycle
}

/// Returns true if the cycle belongs to the class.
pub(crate) fn is_in_class(class: Cycles, cycle: &[Step]) -> bool {
    let pairs =
        || cycle.iter().zip(cycle.iter().cycle().skip(1)).map(|(previous, next)| (previous.base(), next.base()));
    let reads = cycle.iter().filter(|step| step.base() == RW).count();
    match class {
        Cycles::Writes => cycle.iter().all(|step| step.base() & (RW | WR) == 0),
        Cycles::Deps | Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal => reads == 0,
        Cycles::OneRw => reads <= 1,
        Cycles::Prefix => pairs().all(|(previous, next)| next != RW || previous & (WW | RW) == 0),
        Cycles::Nonadjacent => pairs().all(|(previous, next)| previous & next & RW == 0),
        Cycles::Any => true,
    }
}

/// Reduces a closed walk to a simple cycle that satisfies `accept`, by splitting it at repeated
/// transactions.
pub(crate) fn simple_cycle(mut walk: Vec<Step>, accept: &dyn Fn(&[Step]) -> bool) -> Option<Vec<Step>> {
    'again: loop {
        let mut at_node = BTreeMap::new();
        for (at, step) in walk.iter().enumerate() {
            if let Some(before) = at_node.insert(step.from, at) {
                let inner = walk[before..at].to_vec();
                let outer = [&walk[..before], &walk[at..]].concat();
                let mut parts = [inner, outer];
                parts.sort_by_key(Vec::len);
                walk = parts.into_iter().find(|part| accept(part))?;
                continue 'again;
            }
        }
        return accept(&walk).then_some(walk);
    }
}

/// A breadth-first search over (node, state) pairs, in which `PASS` edges have length 0 and all
/// other edges have length 1. The state summarizes the edge kinds of the walk so far.
struct Search<'a, 'b> {
    graph: &'a Graph,
    mask: u8,
    states: u32,
    /// For each pair, the round in which it was last reached and its distance in that round.
    visited: Vec<(u32, u32)>,
    /// For each pair, its predecessor and the index of the edge from there.
    parent: Vec<(u32, u32)>,
    /// The number of searches so far. It lets each search reuse `visited` without clearing it.
    rounds: u32,
    step_budget: StepBudget<'b>,
}

impl<'a, 'b> Search<'a, 'b> {
    fn new(graph: &'a Graph, mask: u8, states: u32, step_budget: StepBudget<'b>) -> Search<'a, 'b> {
        let size = graph.nodes() as usize * states as usize;
        Search { graph, mask, states, visited: vec![(0, 0); size], parent: vec![(0, 0); size], rounds: 0, step_budget }
    }

    /// Returns the shortest walk from a start pair to a goal, as (node, edge index) pairs. `step`
    /// returns the state after an edge, or `None` if the edge is not allowed. `may_visit` restricts
    /// the intermediate pairs.
    fn walk(
        &mut self,
        node: u32,
        state: u32,
        is_goal: &dyn Fn(u32, u32) -> bool,
        step: &dyn Fn(u32, u8) -> Option<u32>,
        may_visit: &dyn Fn(u32, u32) -> bool,
    ) -> Option<Vec<(u32, u32)>> {
        self.rounds += 1;
        let start = node * self.states + state;
        self.visited[start as usize] = (self.rounds, 0);
        let mut queue = VecDeque::from([(start, 0)]);
        // The best goal so far: its predecessor, the edge from there, and the distance.
        let mut end: Option<(u32, u32, u32)> = None;

        while let Some((vertex, length)) = queue.pop_front() {
            if end.is_some_and(|(_, _, shortest)| shortest <= length) {
                break;
            }
            if self.visited[vertex as usize].1 != length {
                continue;
            }
            let node = vertex / self.states;
            let state = vertex % self.states;
            if !self.step_budget.spend(self.graph.outgoing(node).len() as u64 + 1) {
                return None;
            }

            for (at, arc) in (0_u32..).zip(self.graph.outgoing(node)) {
                if arc.kind & self.mask == 0 {
                    continue;
                }
                let Some(next) = step(state, arc.kind) else { continue };
                let length = length + u32::from(arc.kind & PASS == 0);
                if is_goal(arc.to, next) && end.is_none_or(|(_, _, shortest)| length < shortest) {
                    end = Some((vertex, at, length));
                }

                let to = arc.to * self.states + next;
                let (round, before) = self.visited[to as usize];
                if (round == self.rounds && before <= length) || !may_visit(arc.to, next) {
                    continue;
                }
                self.visited[to as usize] = (self.rounds, length);
                self.parent[to as usize] = (vertex, at);
                if arc.kind & PASS != 0 { queue.push_front((to, length)) } else { queue.push_back((to, length)) }
            }
        }

        let (mut vertex, at, _) = end?;
        let mut walk = vec![(vertex / self.states, at)];
        while vertex != start {
            let (before, at) = self.parent[vertex as usize];
            walk.push((before / self.states, at));
            vertex = before;
        }
        walk.reverse();
        Some(walk)
    }

    /// Converts a walk to edges between transactions, by contracting the time nodes.
    fn steps(&self, walk: &[(u32, u32)]) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::with_capacity(walk.len());
        for (node, at) in walk {
            let arc = self.graph.outgoing(*node)[*at as usize];
            if arc.kind & PASS == 0 {
                steps.push(Step { from: *node, to: arc.to, kind: arc.kind, origin: arc.origin });
            } else if let Some(last) = steps.last_mut() {
                last.to = arc.to;
            }
        }
        steps
    }
}

/// Returns some cycle of the class. `components` must be nonempty and computed for that class.
pub(crate) fn find_any(graph: &Graph, components: &Components, class: Cycles) -> Vec<Step> {
    let phases = components.rule.phases();
    let mut search = Search::new(graph, components.mask, phases, StepBudget::unlimited());
    let rule = components.rule;
    let transactions = components.members.iter().flatten().filter(|start| **start / phases < graph.transactions);
    let mut found = transactions.filter_map(|start| {
        let walk = search.walk(
            start / phases,
            start % phases,
            &|node, phase| node * phases + phase == *start,
            &|phase, kind| rule.step(phase, kind),
            &|node, phase| components.same_component(*start, node * phases + phase),
        );
        simple_cycle(search.steps(&walk?), &|part| is_in_class(class, part))
    });
    found.next().expect("a component has a cycle")
}

/// Returns the shortest path from one transaction to another.
pub(crate) fn path(graph: &Graph, mask: u8, from: u32, to: u32) -> Option<Vec<Step>> {
    let mut search = Search::new(graph, mask, 1, StepBudget::unlimited());
    let walk = search.walk(from, 0, &|node, _| node == to, &|_, _| Some(0), &|_, _| true)?;
    Some(search.steps(&walk))
}

/// The result of a search for a cycle with exactly one rw edge.
pub(crate) enum OneRw {
    None,
    Found(Vec<Step>),
    /// The step budget ran out.
    Unknown,
}

/// Searches for a cycle with exactly one rw edge. The graph must be acyclic without rw edges, and
/// `components` must be computed over all edges.
pub(crate) fn one_rw(graph: &Graph, components: &Components, step_budget: StepBudget<'_>) -> OneRw {
    if components.is_empty() {
        return OneRw::None;
    }
    let mask = components.mask & !RW;
    let depths = graph.depths(mask);
    let mut search = Search::new(graph, mask, 1, step_budget);
    for from in components.members.iter().flatten().copied().filter(|node| *node < graph.transactions) {
        for (at, arc) in (0_u32..).zip(graph.outgoing(from)) {
            // The return path has no rw edges, and the depth grows along every such path. So it can
            // exist only if the target is less deep than the source.
            let may_close = depths[arc.to as usize] < depths[from as usize];
            if arc.kind & RW == 0 || !components.same_component(from, arc.to) || !may_close {
                continue;
            }
            let walk = search.walk(arc.to, 0, &|node, _| node == from, &|_, _| Some(0), &|node, _| {
                depths[node as usize] < depths[from as usize]
            });
            if let Some(mut walk) = walk {
                walk.insert(0, (from, at));
                return OneRw::Found(search.steps(&walk));
            }
            if search.step_budget.is_over() {
                return OneRw::Unknown;
            }
        }
    }
    OneRw::None
}

// The state bits with which the search for a named anomaly summarizes its walk.
/// The walk contains a wr edge.
const SEEN_WR: u32 = 1;
/// The walk contains the session or real-time edge that the scope requires.
const SEEN_SCOPE: u32 = 2;
/// The last edge of the walk is an rw edge.
const AFTER_RW: u32 = 4;
/// The walk contains an rw edge after its first edge.
const MANY_RW: u32 = 8;
/// The walk contains two rw edges in a row.
const ADJACENT: u32 = 16;
/// The number of combinations of these bits.
const STATES: u32 = 32;

/// Returns a short cycle that is exactly this anomaly. `components` must be computed over all edges
/// of its scope. `None` may also mean that the step budget ran out.
pub(crate) fn find_named(
    graph: &Graph,
    components: &Components,
    anomaly: Anomaly,
    step_budget: StepBudget<'_>,
) -> Option<Vec<Step>> {
    let (Anomaly::G0(scope)
    | Anomaly::G1c(scope)
    | Anomaly::GSingle(scope)
    | Anomaly::GNonadjacent(scope)
    | Anomaly::G2Item(scope)) = anomaly
    else {
        return None;
    };

    let scope_edge = match scope {
        Scope::Plain => 0,
        Scope::Session => SESSION,
        Scope::RealTime => TIME,
    };
    // Start from the rarest kind of edge that the anomaly requires.
    let (first, deps) = match anomaly {
        Anomaly::G0(Scope::Plain) => (WW, WW),
        Anomaly::G0(_) => (scope_edge, WW),
        Anomaly::G1c(Scope::Plain) => (WR, WW | WR),
        Anomaly::G1c(_) => (scope_edge, WW | WR),
        Anomaly::GSingle(_) => (RW, WW | WR),
        _ => (RW, WW | WR | RW),
    };

    let step = |state: u32, kind: u8| {
        let kind = kind & !INFERRED;
        if kind & PASS != 0 {
            return Some(state);
        }
        let mut next = state & !AFTER_RW;
        next |= if kind == WR { SEEN_WR } else { 0 };
        next |= if kind == scope_edge { SEEN_SCOPE } else { 0 };
        if kind == RW {
            next |= AFTER_RW | MANY_RW;
            next |= if state & AFTER_RW != 0 { ADJACENT } else { 0 };
            let is_allowed = anomaly != Anomaly::GNonadjacent(scope) || next & ADJACENT == 0;
            return is_allowed.then_some(next);
        }
        Some(next)
    };

    let is_done = |state: u32| {
        let scope_seen = scope == Scope::Plain || state & SEEN_SCOPE != 0;
        scope_seen
            && match anomaly {
                Anomaly::G1c(_) => state & SEEN_WR != 0,
                Anomaly::GNonadjacent(_) => state & MANY_RW != 0 && state & AFTER_RW == 0,
                Anomaly::G2Item(_) => state & MANY_RW != 0 && state & (AFTER_RW | ADJACENT) != 0,
                _ => true,
            }
    };

    let mut search = Search::new(graph, (deps | scope_mask(scope)) & components.mask, STATES, step_budget);
    let mut best: Option<Vec<Step>> = None;
    for members in &components.members {
        for from in members.iter().copied().filter(|node| *node < graph.transactions) {
            for (at, arc) in (0_u32..).zip(graph.outgoing(from)) {
                let kind = arc.kind & !INFERRED;
                if kind != first || !components.same_component(from, arc.to) {
                    continue;
                }

                let start = match kind {
                    RW => AFTER_RW,
                    WR => SEEN_WR,
                    _ => 0,
                };
                let start = start | if kind == scope_edge { SEEN_SCOPE } else { 0 };
                let goal = |node: u32, state: u32| node == from && is_done(state);
                let walk = search.walk(arc.to, start, &goal, &step, &|node, _| components.same_component(from, node));
                let cycle = walk.and_then(|mut walk| {
                    walk.insert(0, (from, at));
                    simple_cycle(search.steps(&walk), &|part| part.len() > 1 && classify(part) == anomaly)
                });

                if let Some(cycle) = cycle
                    && best.as_ref().is_none_or(|best| cycle.len() < best.len())
                {
                    best = Some(cycle);
                }
                if search.step_budget.is_over() || best.as_ref().is_some_and(|best| best.len() == 2) {
                    return best;
                }
            }
        }
    }
    best
}

/// Returns the path rule under which components detect the class.
pub(crate) fn rule(class: Cycles) -> Rule {
    match class {
        Cycles::Nonadjacent => Rule::Nonadjacent,
        Cycles::Prefix => Rule::Prefix,
        _ => Rule::Any,
    }
}

/// Returns the mask of the edge kinds that cycles of a class may contain.
pub(crate) fn class_mask(class: Cycles, scope: Scope) -> u8 {
    let deps = match class {
        Cycles::Writes => WW,
        Cycles::Deps | Cycles::CommittedReads | Cycles::AtomicReads | Cycles::Causal => WW | WR,
        Cycles::OneRw | Cycles::Prefix | Cycles::Nonadjacent | Cycles::Any => WW | WR | RW,
    };
    deps | scope_mask(scope)
}

#[cfg(test)]
mod tests {
    use super::{Step, is_in_class, simple_cycle};
    use crate::transactions::graph::{RW, SESSION, WR, WW};
    use crate::transactions::level::Cycles;

    /// Builds a closed walk from nodes and the kinds of their outgoing edges.
    fn walk(edges: &[(u32, u8)]) -> Vec<Step> {
        let to = edges.iter().cycle().skip(1).map(|(to, _)| *to);
        edges.iter().zip(to).map(|((from, kind), to)| Step { from: *from, to, kind: *kind, origin: 0 }).collect()
    }

    fn is_of(class: Cycles, kinds: &[u8]) -> bool {
        let edges: Vec<(u32, u8)> = (0..).zip(kinds.iter().copied()).collect();
        is_in_class(class, &walk(&edges))
    }

    #[test]
    fn each_class_accepts_only_its_cycles() {
        assert!(is_of(Cycles::OneRw, &[WW, RW]) && !is_of(Cycles::OneRw, &[RW, WW, RW]));
        assert!(is_of(Cycles::Nonadjacent, &[RW, WW, RW, WR]) && !is_of(Cycles::Nonadjacent, &[RW, WW, RW]));
        assert!(is_of(Cycles::Prefix, &[RW, WR, RW, SESSION]) && !is_of(Cycles::Prefix, &[RW, WR, RW, WW]));
        assert!(!is_of(Cycles::Prefix, &[RW, RW]) && is_of(Cycles::Any, &[RW, RW]));
        assert!(is_of(Cycles::Deps, &[WW, WR]) && !is_of(Cycles::Deps, &[WW, RW]));
        assert!(is_of(Cycles::Writes, &[WW, SESSION]) && !is_of(Cycles::Writes, &[WW, WR]));
    }

    #[test]
    fn simple_cycle_extracts_the_loop_of_the_class() {
        // The walk visits 1 twice. Its shorter loop has adjacent rw edges, and its longer loop does
        // not.
        let figure_eight = walk(&[(1, RW), (2, RW), (1, WR), (3, RW), (4, WR)]);
        let extract = |class: Cycles| simple_cycle(figure_eight.clone(), &|part| is_in_class(class, part));
        assert_eq!(extract(Cycles::Nonadjacent), Some(walk(&[(1, WR), (3, RW), (4, WR)])));
        assert_eq!(extract(Cycles::Any), Some(walk(&[(1, RW), (2, RW)])));
        assert_eq!(extract(Cycles::Deps), None);
    }
}
