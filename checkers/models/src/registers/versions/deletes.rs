//! Looks for a version order that matches each ambiguous `null` read to a delete.
//!
//! A *version* is the state that one write or delete produced. A `null` read is *ambiguous* if it
//! may have observed any of several deletes. The version graph
//! ([`crate::registers::versions::graph`]) gives each such read its own version. That never causes
//! a false violation, but it misses violations that involve several such reads. So if the graph is
//! acyclic, this module picks a topological order and replays the reads against it. Each `null`
//! read is matched to the oldest possible delete or the initial version, because that choice leaves
//! the most options for later reads. A read's *floor* is the position of the oldest version that it
//! may return. If every read is valid, the order proves the guarantee.
//!
//! A failure proves nothing, because only a few time-based orders are tried. Under clock skew,
//! times say little about the position of an unobserved delete. A last attempt therefore repairs an
//! order by repeatedly moving a delete to where a read needs one. Each order costs O(n log n).

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Node, Version, VersionGraph, Visit};
use crate::checker::guarantee::Guarantee;
use hearsay_history::event::{Function, OpIndex};
use hearsay_history::registers::RegisterOp;
use hearsay_history::util::partial_order::some_order;

/// The maximum number of delete moves per key.
const MOVES_MAX: usize = 200;
/// The maximum number of operations to replay during moves. Each move replays the whole key.
const MOVE_VISITS_MAX: usize = 2_000_000;

/// Returns true if a time-based version order explains every read, or if no read is ambiguous.
pub(crate) fn explains_reads_by_time_order(graph: &VersionGraph<'_>, guarantee: Guarantee) -> bool {
    let is_some_delete = |node: &Node| matches!(node.version, Version::SomeDelete(_));
    if !graph.nodes.iter().any(is_some_delete) {
        return true;
    }
    // The times by which to sort: when a version took effect (or began, if that is unknown), when
    // it began, when it took effect, and the midpoint of the first two.
    let priorities: [&dyn Fn(&Node) -> u64; 4] =
        [&visible_or_begun, &|node| node.begun, &|node| node.visible_at, &|node| {
            u64::midpoint(node.begun, visible_or_begun(node))
        }];
    priorities.iter().any(|priority| {
        let priority: Vec<u64> = graph.nodes.iter().map(priority).collect();
        OrderedGraph::sort_by_priority(&priority, graph, guarantee).is_some_and(|ordered| ordered.replay().is_ok())
    })
}

/// Returns true if moving deletes produces a version order that explains every read.
pub(crate) fn explains_reads_by_moving_deletes(graph: &VersionGraph<'_>, guarantee: Guarantee) -> bool {
    move_deletes(graph, guarantee, graph.nodes.iter().map(visible_or_begun).collect())
}

/// Returns true if the order of the reported versions explains every read, possibly after moving deletes.
pub(crate) fn explains_reads_by_reported_versions(graph: &VersionGraph<'_>, guarantee: Guarantee) -> bool {
    let version = |position: u32| graph.semantics.versions.get(graph.history.operation(position).index);
    let mut changes: Vec<(usize, &Node)> = graph.nodes.iter().enumerate().collect();
    changes.sort_by_key(|(_, node)| node.begun);

    // A change without a version starts next to the change that began before it.
    let mut priority = vec![0; graph.nodes.len()];
    let mut previous = 0;
    for (at, node) in changes {
        if let Version::Written(change) | Version::Deleted(change) = node.version {
            previous = version(change).or(version(node.visible_by)).unwrap_or(previous);
            priority[at] = previous;
        }
    }
    move_deletes(graph, guarantee, priority)
}

/// Repairs the order that `priority` suggests, and returns whether it then explains every read.
fn move_deletes(graph: &VersionGraph<'_>, guarantee: Guarantee, mut priority: Vec<u64>) -> bool {
    // Count the moves per read and delete. Rotating through the deletes stops two reads from
    // competing for the same one forever.
    let mut moves = BTreeMap::<(OpIndex, u32), u32>::new();
    for _ in 0..(MOVE_VISITS_MAX / graph.visits.len().max(1)).clamp(1, MOVES_MAX) {
        let Some(ordered) = OrderedGraph::sort_by_priority(&priority, graph, guarantee) else {
            return false;
        };
        let MissingDelete { read, floor, seen } = match ordered.replay() {
            Ok(()) => return true,
            Err(Some(missing)) => missing,
            Err(None) => return false,
        };

        let possible = ordered.deletes.iter().filter(|delete| may_observe(read, delete.operation));
        let Some(delete) = possible.min_by_key(|delete| {
            let moved = moves.get(&(read.index, delete.node)).copied().unwrap_or(0);
            (moved, seen.contains(&delete.position), std::cmp::Reverse(delete.operation.invoked))
        }) else {
            return false;
        };
        *moves.entry((read.index, delete.node)).or_insert(0) += 1;

        // Keep the current order, but ask for the delete to come directly after the floor. Doubling
        // the positions leaves a gap for it.
        priority = ordered.position.iter().map(|position| 2 * position).collect();
        priority[delete.node as usize] = 2 * floor + 1;
    }
    false
}

/// Returns the position of an ambiguous read that keeps the order by time from explaining an acyclic
/// graph, or `None` if that order explains every read.
pub(super) fn unexplained_read(graph: &VersionGraph<'_>, guarantee: Guarantee) -> Option<u32> {
    let priority: Vec<u64> = graph.nodes.iter().map(visible_or_begun).collect();
    let ordered = OrderedGraph::sort_by_priority(&priority, graph, guarantee).expect("the graph is acyclic");
    let blamed = ordered.replay().err()?.map(|missing| missing.read.index);
    graph.nodes.iter().find_map(|node| match node.version {
        Version::SomeDelete(read) if blamed.is_none_or(|index| index == graph.history.operation(read).index) => {
            Some(read)
        }
        _ => None,
    })
}

/// Returns the time by which a version had taken effect, or its start if that time is unknown.
fn visible_or_begun(node: &Node) -> u64 {
    if node.visible_at == u64::MAX { node.begun } else { node.visible_at }
}

/// Returns true if timing and session order allow a `null` read to have observed this delete.
pub(super) fn may_observe(read: &RegisterOp, delete: &RegisterOp) -> bool {
    let is_own_later = delete.process == read.process && delete.index > read.index;
    delete.invoked <= read.ended().expect("successful reads are complete") && !is_own_later
}

/// A `null` read for which no delete exists, or none that is early enough for later reads.
struct MissingDelete<'g> {
    read: &'g RegisterOp,
    /// The position after which the read needs a delete.
    floor: u64,
    /// The positions of the deletes that other `null` reads observed.
    seen: BTreeSet<u64>,
}

/// A delete with its position in the version order and its node in the graph.
struct Delete<'g> {
    position: u64,
    node: u32,
    operation: &'g RegisterOp,
}

/// A version graph with a total order of its versions.
struct OrderedGraph<'g> {
    graph: &'g VersionGraph<'g>,
    guarantee: Guarantee,
    /// The position of each node. The initial version has position 0.
    position: Vec<u64>,
    /// The deletes, sorted by position.
    deletes: Vec<Delete<'g>>,
    /// One entry for each write or delete, sorted by its lowest timestamp. An entry holds that time, and
    /// the lowest position among this and all later entries. The list is empty if writes are not
    /// ordered by real time.
    begun: Vec<(u64, u64)>,
}

impl<'g> OrderedGraph<'g> {
    /// Sorts the graph topologically, preferring nodes with a low `priority`. Returns `None` if the
    /// graph has a cycle.
    fn sort_by_priority(
        priority: &[u64],
        graph: &'g VersionGraph<'g>,
        guarantee: Guarantee,
    ) -> Option<OrderedGraph<'g>> {
        let order = some_order(graph.nodes.len(), &graph.families, priority)?;
        let mut position = vec![0; graph.nodes.len()];
        for (at, node) in (1..).zip(order) {
            position[node as usize] = at;
        }

        let mut deletes = Vec::new();
        let mut begun = Vec::new();
        for ((at, node), position) in (0..).zip(&graph.nodes).zip(&mut position) {
            match node.version {
                Version::Initial => *position = 0,
                Version::Deleted(delete) => {
                    deletes.push(Delete { position: *position, node: at, operation: graph.history.operation(delete) })
                }
                Version::Written(_) | Version::SomeDelete(_) => {}
            }
            if graph.semantics.real_time_writes && matches!(node.version, Version::Written(_) | Version::Deleted(_)) {
                begun.push((node.earliest, *position));
            }
        }

        deletes.sort_by_cached_key(|delete| delete.position);
        begun.sort_unstable();
        for at in (1..begun.len()).rev() {
            begun[at - 1].1 = begun[at - 1].1.min(begun[at].1);
        }
        Some(OrderedGraph { graph, guarantee, position, deletes, begun })
    }

    /// Replays the operations, and checks that none observes a version older than the guarantee
    /// allows. The error names the `null` read that is responsible, if any.
    fn replay(&self) -> Result<(), Option<MissingDelete<'g>>> {
        let mut visits: Vec<&Visit> = self.graph.visits.iter().collect();
        let operation = |visit: &Visit| self.graph.history.operation(visit.operation);
        if self.guarantee.real_time {
            visits.sort_by_cached_key(|visit| (operation(visit).invoked, u64::from(visit.operation)));
        }

        // `ends` maps completion times to positions. `completed_floor` is the newest position among
        // the operations that completed before the current one.
        let mut ends = BTreeMap::<u64, u64>::new();
        let mut completed_floor = 0;
        let mut session_floors = BTreeMap::new();
        // For each delete position, the first read that advanced to it and that read's floor.
        let mut first_observers = BTreeMap::<u64, (&RegisterOp, u64)>::new();
        let missing = |(read, floor), first_observers: &BTreeMap<u64, _>| MissingDelete {
            read,
            floor,
            seen: first_observers.keys().copied().collect(),
        };

        for visit in visits {
            let op = operation(visit);
            let is_read = op.f == Function::Read;
            while let Some(first) = ends.first_entry().filter(|first| *first.key() < op.invoked) {
                completed_floor = completed_floor.max(first.remove());
            }
            let session_floor = session_floors.entry(visit.session).or_insert(0);
            let floor = completed_floor.max(*session_floor);

            let position = match self.graph.nodes[visit.node as usize].version {
                Version::SomeDelete(_) => {
                    let position = self
                        .oldest_observable(op, floor)
                        .ok_or_else(|| Some(missing((op, floor), &first_observers)))?;
                    first_observers.entry(position).or_insert((op, floor));
                    position
                }
                _ => self.position[visit.node as usize],
            };

            // `is_bound`: earlier operations constrain this one. `binds`: it constrains later ones.
            if self.guarantee.session.is_bound(is_read) && position < floor {
                return Err(first_observers.get(&floor).map(|blamed| missing(*blamed, &first_observers)));
            }
            if self.graph.binds(visit.operation) {
                *session_floor = (*session_floor).max(position);
                if self.guarantee.real_time
                    && let Some(end) = op.ended()
                {
                    let newest = ends.entry(end).or_insert(0);
                    *newest = position.max(*newest);
                }
            }
        }
        Ok(())
    }

    /// Returns the position of the oldest version at or after `floor` that a `null` read can have
    /// observed.
    fn oldest_observable(&self, read: &RegisterOp, floor: u64) -> Option<u64> {
        if floor == 0 {
            return Some(0);
        }
        let done = read.ended().expect("successful reads are complete");
        // An observed version is older than every change that started after the observation.
        let later = self.begun.partition_point(|(begun, _)| *begun <= self.graph.semantics.latest(done));
        let limit = self.begun.get(later).map_or(u64::MAX, |(_, position)| *position);
        let from = self.deletes.partition_point(|delete| delete.position < floor);
        let mut found = self.deletes[from..].iter().take_while(|delete| delete.position < limit);
        found.find(|delete| may_observe(read, delete.operation)).map(|delete| delete.position)
    }
}
