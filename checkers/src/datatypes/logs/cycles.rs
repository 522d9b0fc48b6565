//! Operations that polled each other's messages in a circle, or a message from the future (Elle's G1c, with real time).
//!
//! Who polls a message does so after it was committed, and commits later itself. So commits have moments that rise along
//! "polled what that one sent", each within its operation. Such moments exist if the operations form no circle and none
//! ends before the latest beginning that it follows. One pass in that order finds both (Kahn, Topological sorting of large
//! networks, 1962). Where several operations sent a message nothing follows from it.

use std::collections::BTreeSet;

use super::messages::Messages;
use super::offsets::Order;
use crate::history::event::Outcome;

/// Operations of which each is before the next, and the last before the first.
pub(super) struct PollCycle {
    /// Numbers of steps.
    pub(super) steps: Vec<usize>,
    /// For each the message that the next one polled from it; `None`: it had ended before the next one began.
    pub(super) messages: Vec<Option<u32>>,
    /// Operations that end too early, and one for all circles without time.
    pub(super) count: u64,
}

/// `from` sent the message, `to` polled it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    from: usize,
    to: usize,
    message: u32,
}

/// The clearest circle.
pub(super) fn find(messages: &Messages<'_, '_>, order: &Order) -> Option<PollCycle> {
    let edges = edges(messages, order);
    let leaving = |from: usize| &edges[edges.partition_point(|edge| edge.from < from)..];
    let leaving = |from: usize| leaving(from).iter().take_while(move |edge| edge.from == from);
    let steps = messages.steps.len();
    let mut missing = vec![0_u32; steps];
    edges.iter().for_each(|edge| missing[edge.to] += 1);
    // The latest beginning that each follows, and the edge by which it does.
    let began = |step: usize| messages.steps[step].operation.began;
    let mut after: Vec<(u32, Option<Edge>)> = (0..steps).map(|step| (began(step), None)).collect();
    let mut ready: Vec<usize> = (0..steps).filter(|step| missing[*step] == 0).collect();
    let (mut early, mut best): (u64, Option<Vec<Edge>>) = (0, None);
    while let Some(step) = ready.pop() {
        if messages.steps[step].operation.ended.is_some_and(|ended| ended < after[step].0) {
            early += 1;
            let way = way_to(step, &after);
            if best.as_ref().is_none_or(|best| way.len() < best.len()) {
                best = Some(way);
            }
            // What follows is judged by itself.
            after[step] = (began(step), None);
        }
        for edge in leaving(step) {
            if after[step].0 > after[edge.to].0 {
                after[edge.to] = (after[step].0, Some(*edge));
            }
            missing[edge.to] -= 1;
            if missing[edge.to] == 0 {
                ready.push(edge.to);
            }
        }
    }
    let closed = closed(&edges, &missing);
    let count = early + u64::from(closed.is_some());
    let is_closed = closed.is_some();
    let way = closed.or(best)?;
    let mut steps: Vec<usize> = way.iter().map(|edge| edge.from).collect();
    let mut messages: Vec<Option<u32>> = way.iter().map(|edge| Some(edge.message)).collect();
    if !is_closed {
        steps.extend(way.last().map(|edge| edge.to));
        messages.push(None);
    }
    Some(PollCycle { steps, messages, count })
}

/// Who polled from whom, each pair once, sorted.
fn edges(messages: &Messages<'_, '_>, order: &Order) -> Vec<Edge> {
    const NOBODY: usize = usize::MAX;
    const SEVERAL: usize = usize::MAX - 1;
    let mut senders = vec![NOBODY; order.fates.len()];
    for (at, step) in messages.steps.iter().enumerate().filter(|(_, step)| step.operation.outcome != Outcome::Fail) {
        for moved in messages.moved_by(step).iter().filter(|moved| moved.is_send) {
            let sender = &mut senders[moved.message as usize];
            *sender = if *sender == NOBODY || *sender == at { at } else { SEVERAL };
        }
    }
    let mut edges = Vec::new();
    for (to, step) in messages.steps.iter().enumerate() {
        for moved in messages.moved_by(step).iter().filter(|moved| !moved.is_send) {
            let from = senders[moved.message as usize];
            if from < SEVERAL && from != to {
                edges.push(Edge { from, to, message: moved.message });
            }
        }
    }
    edges.sort_unstable();
    edges.dedup_by_key(|edge| (edge.from, edge.to));
    edges
}

/// The edges from the beginning that a step follows up to it.
fn way_to(step: usize, after: &[(u32, Option<Edge>)]) -> Vec<Edge> {
    let mut way = Vec::new();
    let mut at = step;
    while let Some(edge) = after[at].1 {
        way.push(edge);
        at = edge.from;
    }
    way.reverse();
    way
}

/// A circle of edges alone, among the steps that still miss one before them: of two steps if there is one.
fn closed(edges: &[Edge], missing: &[u32]) -> Option<Vec<Edge>> {
    let left: Vec<Edge> = edges.iter().copied().filter(|edge| missing[edge.from] > 0 && missing[edge.to] > 0).collect();
    let between = |from: usize, to: usize| left.binary_search_by_key(&(from, to), |edge| (edge.from, edge.to)).ok();
    if let Some((edge, back)) = left.iter().find_map(|edge| Some((*edge, left[between(edge.to, edge.from)?]))) {
        return Some(vec![edge, back]);
    }
    // Each of them has one before it that is left, too: going back closes a circle.
    let mut before = vec![None; missing.len()];
    left.iter().for_each(|edge| before[edge.to] = Some(*edge));
    let (mut way, mut seen): (Vec<Edge>, BTreeSet<usize>) = (Vec::new(), BTreeSet::new());
    let mut at = left.first()?.to;
    while seen.insert(at) {
        let edge = before[at]?;
        way.push(edge);
        at = edge.from;
    }
    // The walk may have begun beside the circle.
    let begins = way.iter().position(|edge| edge.to == at)?;
    way.drain(..begins);
    way.reverse();
    Some(way)
}
