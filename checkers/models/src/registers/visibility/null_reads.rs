//! Finds the source of the `null` reads of keys that have deletes.
//!
//! Such a read returned the initial value or the result of some delete. The initial value is impossible
//! once a value is visible to the read. A delete is impossible if it began after the read, if it follows
//! the read causally, or if a value that is visible to the read has overwritten it. A read with only one
//! possible source is *matched* to it, which can make more versions visible to other reads. If few
//! choices remain, the check tries all of them.

use std::cmp::Reverse;

use super::vector_clocks::{ByKey, Clocks, SessionEdges, SessionOrder, topological_order};
use crate::registers::reads_from::{Graph, INITIAL, NONE, UNKNOWN, begun_after, begun_later};
use crate::verdict::budget::Budget;
use hearsay_history::event::Function;

/// The number of times that the matches may extend the visible versions. Each round computes all clocks.
const ROUNDS_MAX: usize = 4;
/// The number of combinations of sources that are tried. Each needs a complete check.
const COMBINATIONS_MAX: usize = 256;

/// Matches the reads that have only one possible source. A read without a possible source is matched to an
/// impossible one, so that the check of the model reports it.
pub(super) fn match_null_reads(graph: &mut Graph<'_>, edges: SessionEdges, budget: &Budget) {
    if graph.unknown_reads == 0 || graph.duplicate_writes.is_some() || !graph.impossible.is_empty() {
        return;
    }
    let sessions = SessionOrder::new(graph, edges);
    if graph.nodes.len() as u64 * sessions.chains() as u64 * 4 > budget.memory_bytes_max {
        return;
    }

    let mut deletes = vec![Vec::new(); graph.registers.keys.len()];
    for node in (0..graph.nodes.len() as u32).filter(|node| graph.op(*node).f == Function::Delete) {
        deletes[graph.op(node).key as usize].push((sessions.chain[node as usize], node));
    }
    let deletes: Vec<Vec<Vec<u32>>> = deletes.into_iter().map(by_chain).collect();
    // With `AfterReads`, a value becomes visible only by being read.
    let shows_value =
        |node: u32| graph.nodes[node as usize].is_read == (edges == SessionEdges::AfterReads) && !graph.op(node).absent;
    let values = ByKey::new(graph, &sessions, shows_value);

    for _ in 0..ROUNDS_MAX {
        let Ok(order) = topological_order(graph, &sessions) else { return };
        let clocks = Clocks::new(graph, &sessions, &order);
        let sources = Sources { graph, sessions: &sessions, clocks: &clocks, values: &values, deletes: &deletes };
        let unmatched = (0..graph.nodes.len() as u32).filter(|node| graph.nodes[*node as usize].version == UNKNOWN);
        let matches: Vec<_> =
            unmatched.take_while(|_| !budget.is_over()).filter_map(|read| Some((read, sources.only(read)?))).collect();

        graph.unknown_reads -= matches.len() as u64;
        for &(read, source) in &matches {
            graph.nodes[read as usize].version = source;
        }
        if graph.unknown_reads == 0 || matches.iter().all(|(_, source)| *source == INITIAL) {
            return;
        }
    }
}

/// Returns whether every choice of sources for the unmatched reads violates the model, although the other
/// reads do not. Each unmatched read then keeps its latest source.
pub(super) fn refute_all_sources(graph: &mut Graph<'_>, is_violated: impl Fn(&Graph<'_>) -> bool) -> bool {
    if graph.unknown_reads == 0 || graph.duplicate_writes.is_some() || !graph.impossible.is_empty() {
        return false;
    }
    let mut choices = Vec::new();
    let mut combinations = 1;
    let nodes = || (0..graph.nodes.len() as u32).rev();
    for read in nodes().filter(|node| graph.nodes[*node as usize].version == UNKNOWN) {
        let is_source = |node: &u32| {
            let op = graph.op(*node);
            let read = graph.op(read);
            op.f == Function::Delete && op.key == read.key && !begun_later(graph.registers, op, read)
        };
        let sources: Vec<u32> = nodes().filter(is_source).chain([INITIAL]).collect();
        combinations *= sources.len();
        choices.push((read as usize, sources));
        if combinations.max(choices.len()) > COMBINATIONS_MAX {
            return false;
        }
    }

    let is_refuted = !is_violated(graph)
        && (0..combinations).all(|mut number| {
            for (read, sources) in &choices {
                graph.nodes[*read].version = sources[number % sources.len()];
                number /= sources.len();
            }
            is_violated(graph)
        });
    for (read, sources) in choices {
        graph.nodes[read].version = if is_refuted { sources[0] } else { UNKNOWN };
    }
    is_refuted
}

/// Groups the deletes of a key by their chain. The chain with the latest delete comes first.
fn by_chain(mut deletes: Vec<(u32, u32)>) -> Vec<Vec<u32>> {
    deletes.sort_by(Ord::cmp);
    let chains = deletes.chunk_by(|a, b| a.0 == b.0).map(|chain| chain.iter().map(|(_, node)| *node).collect());
    let mut chains: Vec<Vec<u32>> = chains.collect();
    chains.sort_by_key(|chain| Reverse(chain.last().copied()));
    chains
}

struct Sources<'a> {
    graph: &'a Graph<'a>,
    sessions: &'a SessionOrder,
    clocks: &'a Clocks,
    values: &'a ByKey,
    /// The deletes of each key, by chain. Deletes without a chain form one group.
    deletes: &'a [Vec<Vec<u32>>],
}

impl Sources<'_> {
    /// Returns the version that a read must have returned, or `None` if several are possible.
    fn only(&self, read: u32) -> Option<u32> {
        let Sources { graph, sessions, clocks, .. } = *self;
        let op = graph.op(read);
        let row = clocks.row(read);
        let last_value = |group| self.values.last(group, row[group.chain as usize]);
        let mut visible: Vec<u32> = self.values.groups(op.key).iter().filter_map(last_value).collect();
        visible.sort_unstable();
        visible.reverse();

        let has_chain = |delete: u32| sessions.chain[delete as usize] != NONE;
        let is_overwritten =
            |delete: u32| has_chain(delete) && visible.iter().any(|value| clocks.is_visible(sessions, delete, *value));
        let is_later = |delete: u32| {
            begun_later(graph.registers, graph.op(delete), op) || clocks.is_visible(sessions, read, delete)
        };
        let ends_prefix = |delete| {
            if has_chain(delete) { is_later(delete) } else { begun_after(graph.registers, graph.op(delete), op) }
        };

        let mut possible = visible.is_empty().then_some(INITIAL);
        let mut impossible = INITIAL;
        for chain in &self.deletes[op.key as usize] {
            // Nodes are in the order of invocation, and an overwritten delete has only overwritten predecessors.
            let begun = &chain[..chain.partition_point(|delete| !ends_prefix(*delete))];
            for &delete in begun.iter().rev().filter(|delete| !is_later(**delete)) {
                if is_overwritten(delete) {
                    impossible = if impossible == INITIAL { delete } else { impossible };
                    break;
                }
                if possible.replace(delete).is_some() {
                    return None;
                }
            }
        }
        Some(possible.unwrap_or(impossible))
    }
}
