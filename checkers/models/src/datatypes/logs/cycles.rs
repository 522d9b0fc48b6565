//! Detects dependency cycles in the history of a Kafka-style log (Elle's G1c anomaly, extended with
//! real time). Either operations polled each other's messages, or an operation polled a message
//! whose send had not yet begun.
//!
//! A *step* is one client operation, identified by its index in `Messages::steps`. The steps form a
//! graph with an edge from the sender of each message to each step that polled it.
//!
//! A message is polled after its sender commits and before the polling step commits. Commit times
//! must therefore increase along every edge, and each must lie between the start and the end of its
//! step. Such times exist if the graph has no cycle and no step ends before one of its direct or
//! indirect predecessors starts. One topological sort checks both conditions (Kahn, *Topological
//! sorting of large networks*, 1962). A message that several steps sent creates no edge.

use std::collections::BTreeSet;

use super::messages::Messages;
use super::offsets::Order;
use hearsay_history::event::Outcome;

/// A cycle of operations, each of which must precede the next.
pub(super) struct PollCycle {
    /// The indices of the steps.
    pub(super) steps: Vec<usize>,
    /// For each step, the message that the next step polled from it. `None` means that the step
    /// completed before the next step began.
    pub(super) messages: Vec<Option<u32>>,
    /// The number of steps that ended before a predecessor started, plus one if the poll edges
    /// alone form a cycle.
    pub(super) count: u64,
}

/// A dependency between two steps: step `from` sent `message`, and step `to` polled it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    from: usize,
    to: usize,
    message: u32,
}

/// Returns a short dependency cycle, if there is one. A cycle of poll edges is preferred to a cycle
/// that needs a real-time edge.
pub(super) fn find_cycle(messages: &Messages, order: &Order) -> Option<PollCycle> {
    let edges = build_edges(messages, order);
    let steps = messages.steps.len();
    // The index in `edges` of each step's first outgoing edge, or the end if the step has none.
    let mut first_edge = vec![edges.len(); steps];
    for (at, edge) in edges.iter().enumerate().rev() {
        first_edge[edge.from] = at;
    }
    let outgoing_edges = |from: usize| edges[first_edge[from]..].iter().take_while(move |edge| edge.from == from);

    let mut in_degree = vec![0_u32; steps];
    for edge in &edges {
        in_degree[edge.to] += 1;
    }
    // For each step, the latest start among it and its predecessors, and the edge that leads there.
    let began = |step: usize| messages.steps[step].operation.began;
    let mut latest_start: Vec<(u32, Option<&Edge>)> = (0..steps).map(|step| (began(step), None)).collect();
    let mut ready: Vec<usize> = (0..steps).filter(|step| in_degree[*step] == 0).collect();

    let mut ended_too_early: u64 = 0;
    let mut shortest_path: Option<Vec<Edge>> = None;
    while let Some(step) = ready.pop() {
        if messages.steps[step].operation.ended.is_some_and(|ended| ended < latest_start[step].0) {
            ended_too_early += 1;
            let path = path_from_latest_start(step, &latest_start);
            if shortest_path.as_ref().is_none_or(|shortest_path| path.len() < shortest_path.len()) {
                shortest_path = Some(path);
            }
            // Reset the bound so that successors are checked independently of this violation.
            latest_start[step] = (began(step), None);
        }

        for edge in outgoing_edges(step) {
            if latest_start[step].0 > latest_start[edge.to].0 {
                latest_start[edge.to] = (latest_start[step].0, Some(edge));
            }
            in_degree[edge.to] -= 1;
            if in_degree[edge.to] == 0 {
                ready.push(edge.to);
            }
        }
    }

    let poll_cycle = find_poll_cycle(&edges, &in_degree);
    let count = ended_too_early + u64::from(poll_cycle.is_some());
    let is_poll_cycle = poll_cycle.is_some();
    let path = poll_cycle.or(shortest_path)?;
    let mut steps: Vec<usize> = path.iter().map(|edge| edge.from).collect();
    let mut messages: Vec<Option<u32>> = path.iter().map(|edge| Some(edge.message)).collect();
    if !is_poll_cycle {
        steps.extend(path.last().map(|edge| edge.to));
        messages.push(None);
    }
    Some(PollCycle { steps, messages, count })
}

/// Returns the sorted sender-to-poller edges, one per pair of steps.
fn build_edges(messages: &Messages, order: &Order) -> Vec<Edge> {
    const NO_SENDER: usize = usize::MAX;
    // Sentinel values in `senders`, which maps each message to the step that sent it.
    const SEVERAL_SENDERS: usize = usize::MAX - 1;
    let mut senders = vec![NO_SENDER; order.statuses.len()];
    for (at, step) in messages.steps.iter().enumerate().filter(|(_, step)| step.operation.outcome != Outcome::Fail) {
        for occurrence in messages.occurrences_of(step).iter().filter(|occurrence| occurrence.is_send) {
            let sender = &mut senders[occurrence.message as usize];
            *sender = if *sender == NO_SENDER || *sender == at { at } else { SEVERAL_SENDERS };
        }
    }
    let mut edges = Vec::with_capacity(messages.occurrences.iter().filter(|occurrence| !occurrence.is_send).count());
    for (to, step) in messages.steps.iter().enumerate() {
        for occurrence in messages.occurrences_of(step).iter().filter(|occurrence| !occurrence.is_send) {
            let from = senders[occurrence.message as usize];
            if from < SEVERAL_SENDERS && from != to {
                edges.push(Edge { from, to, message: occurrence.message });
            }
        }
    }
    edges.sort_unstable();
    edges.dedup_by_key(|edge| (edge.from, edge.to));
    edges
}

/// Returns the path from the predecessor with the latest start to this step.
fn path_from_latest_start(step: usize, latest_start: &[(u32, Option<&Edge>)]) -> Vec<Edge> {
    let mut path = Vec::new();
    let mut at = step;
    while let Some(&edge) = latest_start[at].1 {
        path.push(edge);
        at = edge.from;
    }
    path.reverse();
    path
}

/// Finds a cycle among the steps that the topological sort could not order, which are those with a
/// nonzero `in_degree`. A cycle of length two is preferred.
fn find_poll_cycle(edges: &[Edge], in_degree: &[u32]) -> Option<Vec<Edge>> {
    let remaining: Vec<Edge> =
        edges.iter().copied().filter(|edge| in_degree[edge.from] > 0 && in_degree[edge.to] > 0).collect();
    let find_edge =
        |from: usize, to: usize| remaining.binary_search_by_key(&(from, to), |edge| (edge.from, edge.to)).ok();
    if let Some((edge, back)) =
        remaining.iter().find_map(|edge| Some((*edge, remaining[find_edge(edge.to, edge.from)?])))
    {
        return Some(vec![edge, back]);
    }
    // Every remaining step has a remaining predecessor, so walking backwards reaches a cycle.
    let mut incoming_edge = vec![None; in_degree.len()];
    for edge in &remaining {
        incoming_edge[edge.to] = Some(*edge);
    }
    let mut path: Vec<Edge> = Vec::new();
    let mut seen: BTreeSet<usize> = BTreeSet::new();
    let mut at = remaining.first()?.to;
    while seen.insert(at) {
        let edge = incoming_edge[at]?;
        path.push(edge);
        at = edge.from;
    }
    // The walk may have started outside the cycle.
    let cycle_start = path.iter().position(|edge| edge.to == at)?;
    path.drain(..cycle_start);
    path.reverse();
    Some(path)
}
