//! Detects operations that polled each other's messages in a cycle, or polled a message from the
//! future (Elle's G1c, with real time).
//!
//! An operation polls a message after the sender commits and before it commits itself. Commit times
//! must therefore increase along sender-to-poller edges, and lie within their operations. Such
//! times exist if the edges have no cycle and no operation ends before the latest start among its
//! predecessors. One topological sort checks both (Kahn, *Topological sorting of large networks*,
//! 1962). A message that several operations sent creates no edge.

use std::collections::BTreeSet;

use super::messages::Messages;
use super::offsets::Order;
use crate::history::event::Outcome;

/// A cycle of operations, each of which must precede the next.
pub(super) struct PollCycle {
    /// The indices of the steps.
    pub(super) steps: Vec<usize>,
    /// For each step, the message that the next step polled from it, or `None` for a real-time
    /// edge.
    pub(super) messages: Vec<Option<u32>>,
    /// The number of operations that end too early, plus one if there is any cycle of polls alone.
    pub(super) count: u64,
}

/// `from` sent the message, `to` polled it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    from: usize,
    to: usize,
    message: u32,
}

/// Returns a short cycle, if there is one.
pub(super) fn find(messages: &Messages<'_, '_>, order: &Order) -> Option<PollCycle> {
    let edges = edges(messages, order);
    let leaving = |from: usize| &edges[edges.partition_point(|edge| edge.from < from)..];
    let leaving = |from: usize| leaving(from).iter().take_while(move |edge| edge.from == from);
    let steps = messages.steps.len();
    let mut in_degree = vec![0_u32; steps];
    edges.iter().for_each(|edge| in_degree[edge.to] += 1);
    // For each step, the latest start among it and its predecessors, and the edge that leads there.
    let began = |step: usize| messages.steps[step].operation.began;
    let mut after: Vec<(u32, Option<Edge>)> = (0..steps).map(|step| (began(step), None)).collect();
    let mut ready: Vec<usize> = (0..steps).filter(|step| in_degree[*step] == 0).collect();
    let (mut early, mut best): (u64, Option<Vec<Edge>>) = (0, None);
    while let Some(step) = ready.pop() {
        if messages.steps[step].operation.ended.is_some_and(|ended| ended < after[step].0) {
            early += 1;
            let path = path_to(step, &after);
            if best.as_ref().is_none_or(|best| path.len() < best.len()) {
                best = Some(path);
            }
            // Reset the bound so that successors are checked independently of this violation.
            after[step] = (began(step), None);
        }
        for edge in leaving(step) {
            if after[step].0 > after[edge.to].0 {
                after[edge.to] = (after[step].0, Some(*edge));
            }
            in_degree[edge.to] -= 1;
            if in_degree[edge.to] == 0 {
                ready.push(edge.to);
            }
        }
    }
    let poll_cycle = poll_cycle(&edges, &in_degree);
    let count = early + u64::from(poll_cycle.is_some());
    let is_poll_cycle = poll_cycle.is_some();
    let path = poll_cycle.or(best)?;
    let mut steps: Vec<usize> = path.iter().map(|edge| edge.from).collect();
    let mut messages: Vec<Option<u32>> = path.iter().map(|edge| Some(edge.message)).collect();
    if !is_poll_cycle {
        steps.extend(path.last().map(|edge| edge.to));
        messages.push(None);
    }
    Some(PollCycle { steps, messages, count })
}

/// Returns the sorted sender-to-poller edges, one per pair of steps.
fn edges(messages: &Messages<'_, '_>, order: &Order) -> Vec<Edge> {
    const NO_SENDER: usize = usize::MAX;
    const SEVERAL: usize = usize::MAX - 1;
    let mut senders = vec![NO_SENDER; order.statuses.len()];
    for (at, step) in messages.steps.iter().enumerate().filter(|(_, step)| step.operation.outcome != Outcome::Fail) {
        for occurrence in messages.occurrences_of(step).iter().filter(|occurrence| occurrence.is_send) {
            let sender = &mut senders[occurrence.message as usize];
            *sender = if *sender == NO_SENDER || *sender == at { at } else { SEVERAL };
        }
    }
    let mut edges = Vec::new();
    for (to, step) in messages.steps.iter().enumerate() {
        for occurrence in messages.occurrences_of(step).iter().filter(|occurrence| !occurrence.is_send) {
            let from = senders[occurrence.message as usize];
            if from < SEVERAL && from != to {
                edges.push(Edge { from, to, message: occurrence.message });
            }
        }
    }
    edges.sort_unstable();
    edges.dedup_by_key(|edge| (edge.from, edge.to));
    edges
}

/// Returns the path from the predecessor with the latest start to this step.
fn path_to(step: usize, after: &[(u32, Option<Edge>)]) -> Vec<Edge> {
    let mut path = Vec::new();
    let mut at = step;
    while let Some(edge) = after[at].1 {
        path.push(edge);
        at = edge.from;
    }
    path.reverse();
    path
}

/// Finds a cycle among the steps that the topological sort left, preferring one of length two.
fn poll_cycle(edges: &[Edge], in_degree: &[u32]) -> Option<Vec<Edge>> {
    let remaining: Vec<Edge> =
        edges.iter().copied().filter(|edge| in_degree[edge.from] > 0 && in_degree[edge.to] > 0).collect();
    let between =
        |from: usize, to: usize| remaining.binary_search_by_key(&(from, to), |edge| (edge.from, edge.to)).ok();
    if let Some((edge, back)) = remaining.iter().find_map(|edge| Some((*edge, remaining[between(edge.to, edge.from)?])))
    {
        return Some(vec![edge, back]);
    }
    // Every remaining step has a remaining predecessor, so walking backwards reaches a cycle.
    let mut before = vec![None; in_degree.len()];
    remaining.iter().for_each(|edge| before[edge.to] = Some(*edge));
    let (mut path, mut seen): (Vec<Edge>, BTreeSet<usize>) = (Vec::new(), BTreeSet::new());
    let mut at = remaining.first()?.to;
    while seen.insert(at) {
        let edge = before[at]?;
        path.push(edge);
        at = edge.from;
    }
    // The walk may have started outside the cycle.
    let begins = path.iter().position(|edge| edge.to == at)?;
    path.drain(..begins);
    path.reverse();
    Some(path)
}
