//! Reads of `null` that several deletes could explain: an order of the versions in which each of them saw one.
//!
//! The version graph ([`crate::registers::versions::graph`]) takes such a read as a version of its own, which keeps every violation
//! certain and misses those that follow from several such reads together. So where the graph shows none, an order of the
//! versions that fits it is made, and the reads are gone through once more with it: each read of `null` takes the oldest
//! delete (or the initial version) that it may be of, which leaves the most room for what comes later. If all fit, the
//! model holds. A few orders by time are tried; if none fits, another one might: what is linearizable ([`crate::search`]) has one.
//! Where clocks were off, time says little of a delete that nobody saw for certain. So at last an order is repaired: a delete is
//! moved to where a read lacks one, again and again.
//!
//! O(n log n) for each order. Left out: the search through all orders, which has no such bound.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Node, Version, VersionGraph, Visit};
use crate::checker::guarantee::Guarantee;
use crate::history::event::{Function, OpIndex, Operation};
use crate::util::partial_order::some_order;

/// Deletes that are moved, at most, before a key is given up.
const MOVES_MAX: usize = 200;
/// The same in operations that are gone through again: each move is a pass over the key.
const MOVE_VISITS_MAX: usize = 2_000_000;

/// Whether an order of the versions was found in which every read has a version. True without such reads.
pub(crate) fn are_explained(graph: &VersionGraph<'_>, promise: Guarantee, real_time_writes: bool) -> bool {
    let is_some_delete = |node: &Node| matches!(node.version, Version::SomeDelete(_));
    if !graph.nodes.iter().any(is_some_delete) {
        return true;
    }
    let firsts: [&dyn Fn(&Node) -> u64; 4] =
        [&or_begun, &|node| node.begun, &|node| node.settled, &|node| u64::midpoint(node.begun, or_begun(node))];
    firsts.iter().any(|first| {
        let first: Vec<u64> = graph.nodes.iter().map(first).collect();
        Ordered::by(&first, graph, promise, real_time_writes).is_some_and(|ordered| ordered.explain().is_ok())
    })
}

/// The same where no order by time will do.
pub(crate) fn are_explained_by_moves(graph: &VersionGraph<'_>, promise: Guarantee, real_time_writes: bool) -> bool {
    let mut first: Vec<u64> = graph.nodes.iter().map(or_begun).collect();
    // How often each delete was moved for each read: taking turns keeps two reads from pulling at one delete for ever.
    let mut moves = BTreeMap::<(OpIndex, u32), u32>::new();
    for _ in 0..MOVES_MAX.min(MOVE_VISITS_MAX / graph.visits.len().max(1)) {
        let Some(ordered) = Ordered::by(&first, graph, promise, real_time_writes) else { return false };
        let Lack { read, floor, seen } = match ordered.explain() {
            Ok(()) => return true,
            Err(Some(lack)) => lack,
            Err(None) => return false,
        };
        let possible = ordered.deletes.iter().filter(|delete| may_be_of(read, delete.operation));
        let Some(delete) = possible.min_by_key(|delete| {
            let moved = moves.get(&(read.index, delete.node)).copied().unwrap_or(0);
            (moved, seen.contains(&delete.place), std::cmp::Reverse(delete.operation.invoked))
        }) else {
            return false;
        };
        *moves.entry((read.index, delete.node)).or_insert(0) += 1;
        first = ordered.place.iter().map(|place| 2 * place).collect();
        first[delete.node as usize] = 2 * floor + 1;
    }
    false
}

fn or_begun(node: &Node) -> u64 {
    if node.settled == u64::MAX { node.begun } else { node.settled }
}

/// Whether a read of `null` can have seen this delete, whatever the order of the versions.
fn may_be_of(read: &Operation, delete: &Operation) -> bool {
    let is_own_later = delete.process == read.process && delete.index > read.index;
    delete.invoked <= read.completed.expect("reads that are ok are complete") && !is_own_later
}

/// A read of `null` that finds no delete, or none early enough for what follows it.
struct Lack<'g> {
    read: &'g Operation,
    /// The place behind which it needs one.
    floor: u64,
    /// Places of the deletes that other such reads have taken.
    seen: BTreeSet<u64>,
}

struct Delete<'g> {
    place: u64,
    node: u32,
    operation: &'g Operation,
}

/// A graph whose versions have places.
struct Ordered<'g> {
    graph: &'g VersionGraph<'g>,
    promise: Guarantee,
    /// Of each node; the initial version has 0.
    place: Vec<u64>,
    /// By place.
    deletes: Vec<Delete<'g>>,
    /// Changes by beginning: when each began, and the lowest place of those from there on. Empty where that orders nothing.
    begun: Vec<(u64, u64)>,
}

impl<'g> Ordered<'g> {
    /// Of the versions that may come next always the one whose `first` is lowest. `None`: the graph has a cycle.
    fn by(
        first: &[u64],
        graph: &'g VersionGraph<'g>,
        promise: Guarantee,
        real_time_writes: bool,
    ) -> Option<Ordered<'g>> {
        let order = some_order(graph.nodes.len(), &graph.families, first)?;
        let mut place = vec![0; graph.nodes.len()];
        for (at, node) in (1..).zip(order) {
            place[node as usize] = at;
        }
        let (mut deletes, mut begun) = (Vec::new(), Vec::new());
        for ((at, node), place) in (0..).zip(&graph.nodes).zip(&mut place) {
            match node.version {
                Version::Initial => *place = 0,
                Version::Deleted(delete) => {
                    deletes.push(Delete { place: *place, node: at, operation: graph.history.operation(delete) })
                }
                Version::Written(_) | Version::SomeDelete(_) => {}
            }
            if real_time_writes && matches!(node.version, Version::Written(_) | Version::Deleted(_)) {
                begun.push((node.begun, *place));
            }
        }
        deletes.sort_by_cached_key(|delete| delete.place);
        begun.sort_unstable();
        for at in (1..begun.len()).rev() {
            begun[at - 1].1 = begun[at - 1].1.min(begun[at].1);
        }
        Some(Ordered { graph, promise, place, deletes, begun })
    }

    /// Finds each read a version that is not behind what it must not be behind. The error names the read of `null` that is to blame, if one is.
    fn explain(&self) -> Result<(), Option<Lack<'g>>> {
        let mut visits: Vec<&Visit> = self.graph.visits.iter().collect();
        let operation = |visit: &Visit| self.graph.history.operation(visit.operation);
        if self.promise.real_time {
            visits.sort_by_cached_key(|visit| (operation(visit).invoked, visit.operation));
        }
        // What is over, by its end, and the newest place of what was over before the visit that is looked at.
        let mut ends = BTreeMap::<u64, u64>::new();
        let mut over = 0;
        let mut of_session = BTreeMap::new();
        // By the place of a delete: the first read that went forward to it, and from where.
        let mut taken = BTreeMap::<u64, (&Operation, u64)>::new();
        let lack =
            |(read, floor), taken: &BTreeMap<u64, _>| Lack { read, floor, seen: taken.keys().copied().collect() };
        for visit in visits {
            let op = operation(visit);
            let is_read = op.f == Function::Read;
            while let Some(first) = ends.first_entry().filter(|first| *first.key() < op.invoked) {
                over = over.max(first.remove());
            }
            let floor_of_session = of_session.entry(visit.process).or_insert(0);
            let floor = over.max(*floor_of_session);
            let place = match self.graph.nodes[visit.node as usize].version {
                Version::SomeDelete(_) => {
                    let place = self.oldest(op, floor).ok_or_else(|| Some(lack((op, floor), &taken)))?;
                    taken.entry(place).or_insert((op, floor));
                    place
                }
                _ => self.place[visit.node as usize],
            };
            if self.promise.session.is_bound(is_read) && place < floor {
                return Err(taken.get(&floor).map(|blamed| lack(*blamed, &taken)));
            }
            if self.promise.session.binds(is_read) {
                *floor_of_session = (*floor_of_session).max(place);
                if let Some(end) = op.completed.filter(|_| self.promise.real_time) {
                    let newest = ends.entry(end).or_insert(0);
                    *newest = place.max(*newest);
                }
            }
        }
        Ok(())
    }

    /// The place of the oldest version that a read of `null` may be of.
    fn oldest(&self, read: &Operation, floor: u64) -> Option<u64> {
        if floor == 0 {
            return Some(0);
        }
        let done = read.completed.expect("reads that are ok are complete");
        // A version that was seen is older than all that began after that.
        let later = self.begun.partition_point(|(begun, _)| *begun <= done);
        let limit = self.begun.get(later).map_or(u64::MAX, |(_, place)| *place);
        let from = self.deletes.partition_point(|delete| delete.place < floor);
        let mut found = self.deletes[from..].iter().take_while(|delete| delete.place < limit);
        found.find(|delete| may_be_of(read, delete.operation)).map(|delete| delete.place)
    }
}
