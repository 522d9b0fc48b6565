//! Checks the sessions of a run against the order of writes that is known without inference: from
//! the versions that the system reported, and from real time if the system orders writes by it.
//!
//! The other checks ask whether *some* order explains the reads, so they miss a read that goes back
//! between two concurrent writes. This check can only add violations. Two results of `null` never
//! conflict, because no client can tell them apart.

use std::collections::{BTreeMap, BTreeSet};

use super::reads_from::{Graph, INITIAL, UNKNOWN};
use super::visibility::cycles::{EdgeGraph, EdgeKind, Overwrite};
use super::visibility::vector_clocks::{ByKey, Clocks, SessionEdges, SessionOrder, topological_order};
use crate::checker::guarantee::Guarantee;
use crate::checker::semantics::Semantics;
use crate::verdict::kind::Kind;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::Function;
use hearsay_history::registers::{OPEN, Registers};
use hearsay_history::util::hash::PairMap;
use hearsay_history::util::text::capitalized;

/// The bounds on the position of one operation's version in the order of its key.
#[derive(Clone, Copy)]
struct Bounds {
    /// The lowest and the highest possible reported version.
    version: (u64, u64),
    /// The lowest and the highest possible timestamp.
    time: (u64, u64),
    /// Whether the version can only be the initial value.
    is_initial: bool,
}

impl Bounds {
    const INITIAL: Bounds = Bounds { version: (0, 0), time: (0, 0), is_initial: true };
    const UNKNOWN: Bounds = Bounds { version: (0, u64::MAX), time: (0, u64::MAX), is_initial: false };
}

/// An operation whose version is older than that of an operation which it must reflect, as nodes.
#[derive(Clone, Copy)]
pub(crate) struct Inversion {
    seen: u32,
    later: u32,
}

/// The operations of a history, with the bounds of their versions.
pub(crate) struct KnownOrder<'h> {
    graph: Graph<'h>,
    bounds: Vec<Bounds>,
    semantics: &'h Semantics,
}

impl<'h> KnownOrder<'h> {
    /// Returns `None` if the reads cannot be matched to their writes.
    pub(crate) fn new(registers: &'h Registers, semantics: &'h Semantics) -> Option<KnownOrder<'h>> {
        let graph = Graph::new(registers);
        if graph.duplicate_writes.is_some() || !graph.impossible.is_empty() {
            return None;
        }
        let mut order = KnownOrder { bounds: vec![Bounds::UNKNOWN; graph.nodes.len()], graph, semantics };
        order.bound_writes(semantics);
        // A subject's client may retry a delete, and so give it several versions.
        if semantics.start_version.is_some() {
            order.bound_indeterminate_deletes(semantics);
        }
        order.bound_null_reads(semantics);
        order.raise_null_reads(semantics);
        order.bound_expired_tombstones(semantics);
        Some(order)
    }

    /// Bounds each write and delete, and each read that returned a value.
    fn bound_writes(&mut self, semantics: &Semantics) {
        let matched = || (0..).zip(&self.graph.nodes).filter(|(_, node)| ![INITIAL, UNKNOWN].contains(&node.version));
        let mut reported: Vec<Option<(u64, u64)>> = vec![None; self.bounds.len()];
        let mut visible_at = vec![OPEN; self.bounds.len()];
        for (at, node) in matched() {
            let op = self.graph.op(at);
            let write = node.version as usize;
            visible_at[write] = visible_at[write].min(op.completed);
            // A write that the client retried can have several versions.
            if let Some(version) = semantics.versions.get(op.index) {
                let (lowest, highest) = reported[write].unwrap_or((version, version));
                reported[write] = Some((lowest.min(version), highest.max(version)));
            }
        }
        for (at, node) in matched() {
            let bounds = &mut self.bounds[at as usize];
            let write = node.version as usize;
            bounds.version = reported[write].unwrap_or(bounds.version);
            if semantics.real_time_writes {
                let earliest = semantics.earliest(self.graph.op(node.version).invoked, Some(visible_at[write]));
                bounds.time = (earliest, semantics.latest(visible_at[write]));
            }
        }
    }

    /// Bounds the deletes without a version by the versions of the tombstones that reads returned.
    fn bound_indeterminate_deletes(&mut self, semantics: &Semantics) {
        let ops = || (0..self.graph.nodes.len() as u32).map(|at| self.graph.op(at));
        let mut keys = vec![(Vec::new(), BTreeSet::new()); self.graph.registers.keys.len()];
        for op in ops().filter(|op| op.absent) {
            let (deletes, seen) = &mut keys[op.key as usize];
            deletes.extend((op.f == Function::Delete).then_some(op.index));
            seen.extend(semantics.versions.get(op.index));
        }
        let newest = keys.into_iter().map(|(deletes, seen)| semantics.versions.newest_indeterminate(&deletes, seen));
        let newest: Vec<Option<u64>> = newest.collect();

        for (op, bounds) in ops().zip(&mut self.bounds) {
            if op.f == Function::Delete && bounds.version.1 == u64::MAX {
                bounds.version.1 = newest[op.key as usize].unwrap_or(u64::MAX);
            }
        }
    }

    /// If versions are timestamps, returns the highest timestamp that the start of the run can have.
    fn latest_start_version(&self) -> Option<u64> {
        let semantics = self.semantics;
        let lowest = self.semantics.start_version?;
        let changes = (0..self.bounds.len() as u32).map(|at| self.graph.op(at)).filter(|op| op.is_change());
        let starts = changes.filter_map(|op| {
            let earliest = Some(semantics.earliest(op.invoked, Some(op.completed))).filter(|time| *time > 0)?;
            semantics.versions.get(op.index)?.checked_sub(earliest)
        });
        starts.min().map(|start| start.max(lowest))
    }

    /// Bounds each `null` read by its reported version, and by the deletes that began before it ended.
    fn bound_null_reads(&mut self, semantics: &Semantics) {
        // For each key, the start of each delete, with bounds that also cover the earlier deletes.
        let mut deletes: Vec<Vec<(u64, Bounds)>> = vec![Vec::new(); self.graph.registers.keys.len()];
        // For each key, the lowest timestamp of each delete, with the highest version up to that timestamp.
        let mut by_age: Vec<Vec<(u64, u64)>> = vec![Vec::new(); deletes.len()];
        let mut by_version = BTreeMap::new();
        let start = self.latest_start_version();
        for at in (0..self.bounds.len() as u32).filter(|at| self.graph.op(*at).f == Function::Delete) {
            let op = self.graph.op(at);
            let own = self.bounds[at as usize];
            let earlier = deletes[op.key as usize].last().map_or(Bounds::INITIAL, |(_, bounds)| *bounds);
            let version = (0, own.version.1.max(earlier.version.1));
            let time = (0, own.time.1.max(earlier.time.1));
            deletes[op.key as usize].push((op.invoked, Bounds { version, time, is_initial: false }));
            let stamp =
                semantics.versions.get(op.index).zip(start).map(|(version, start)| version.saturating_sub(start));
            let stamp = stamp.unwrap_or_else(|| semantics.earliest(op.invoked, Some(op.completed)));
            by_age[op.key as usize].push((stamp, own.version.1));
            if let Some(version) = semantics.versions.get(op.index) {
                by_version.entry((op.key, version)).and_modify(|only| *only = None).or_insert(Some(at));
            }
        }

        for deletes in &mut by_age {
            deletes.sort_unstable();
            for at in 1..deletes.len() {
                deletes[at].1 = deletes[at].1.max(deletes[at - 1].1);
            }
        }

        let behind = semantics.clock_faults.iter().map(|fault| fault.behind).max().unwrap_or(0);
        for at in 0..self.bounds.len() {
            let op = self.graph.op(at as u32);
            if !op.is_read() || !op.absent {
                continue;
            }
            let deletes = &deletes[op.key as usize];
            let begun = &deletes[..deletes.partition_point(|(invoked, _)| *invoked <= op.completed)];
            self.bounds[at] = begun.last().map_or(Bounds::INITIAL, |(_, bounds)| *bounds);
            // Version 0 stands for a missing entry, which may be a tombstone that was collected.
            if let Some(version) = semantics.versions.get(op.index).filter(|version| *version > 0 && !begun.is_empty())
            {
                self.bounds[at].version = (version, version);
                let delete = by_version.get(&(op.key, version)).copied().flatten();
                self.graph.nodes[at].version =
                    delete.filter(|delete| self.graph.op(*delete).invoked < op.completed).unwrap_or(UNKNOWN);
            } else {
                // A slow clock can stamp a tombstone whose age a fast clock then measures.
                let by_age = &by_age[op.key as usize];
                let now = semantics.latest(op.completed);
                // The timestamp 0 stands for every time before the run.
                let age = |stamp: u64| if stamp == 0 { now.saturating_add(behind) } else { now.saturating_sub(stamp) };
                let is_expired = |stamp: u64| age(stamp) >= semantics.tombstone_lifetime;
                let expired = by_age[..by_age.partition_point(|(stamp, _)| is_expired(*stamp))].last();
                self.bounds[at].version.1 = expired.map_or(0, |(_, version)| self.bounds[at].version.1.min(*version));
            }
        }
    }

    /// Gives each `null` read without a version a lower bound: the oldest delete that is as new as the
    /// earlier reads of its session. Only the models that include monotonic reads use this bound.
    fn raise_null_reads(&mut self, semantics: &Semantics) {
        let deletes = (0..self.bounds.len() as u32).map(|at| self.graph.op(at)).filter(|op| op.absent);
        let deletes: BTreeSet<_> = deletes.filter_map(|op| Some((op.key, semantics.versions.get(op.index)?))).collect();

        let mut floors = PairMap::default();
        for (at, node) in (0..).zip(&self.graph.nodes).filter(|(_, node)| node.is_read) {
            let op = self.graph.op(at);
            let (lowest, highest) = &mut self.bounds[at as usize].version;
            let floor = floors.get_or_insert(node.session.into(), op.key.into(), 0);
            // If a delete has no version, the read has no upper bound, and that delete may explain it.
            if op.absent && *lowest == 0 && *highest < u64::MAX && (1..=*highest).contains(floor) {
                *lowest =
                    deletes.range((op.key, *floor)..=(op.key, *highest)).next().map_or(0, |(_, version)| *version);
            }
            *floor = (*floor).max(*lowest);
        }
    }

    /// Bounds each `null` read that found no entry. Whichever delete it observed, that delete was old
    /// enough for its tombstone to have expired.
    fn bound_expired_tombstones(&mut self, semantics: &Semantics) {
        let Some(start) = self.latest_start_version() else { return };
        for (at, bounds) in (0..).zip(&mut self.bounds) {
            let op = self.graph.op(at);
            if op.is_read() && op.absent && bounds.version.1 == u64::MAX {
                let now = start.saturating_add(semantics.latest(op.completed));
                bounds.version.1 = now.saturating_sub(semantics.tombstone_lifetime);
            }
        }
    }

    /// Compares an operation with the operations that it must reflect.
    fn inversion(&self, seen: impl Iterator<Item = u32> + Clone, later: u32) -> Option<Inversion> {
        let older = self.bounds[later as usize];
        let is_null = |node: &u32| self.graph.op(*node).absent;
        // A `null` is as good as the newest `null` that the session knows.
        let nulls = seen.clone().filter(|seen| is_null(seen) && is_null(&later));
        let version = nulls.map(|null| self.bounds[null as usize].version.0).fold(older.version.1, u64::max);
        let version = version.saturating_sub(u64::from(self.semantics.deletes_lose_ties && is_null(&later)));
        let is_newer = |newer: Bounds| older.is_initial || version < newer.version.0 || older.time.1 < newer.time.0;
        let mut others = seen.filter(|seen| !is_null(seen) || !is_null(&later));
        others
            .find(|seen| {
                is_newer(self.bounds[*seen as usize]) || self.is_backdated(*seen, later) || self.wins_tie(*seen, later)
            })
            .map(|seen| Inversion { seen, later })
    }

    /// Returns whether the version of `first` would be newer than that of `second` if its timestamp were correct.
    fn is_backdated(&self, first: u32, second: u32) -> bool {
        let change = |node: u32| {
            let change = self.graph.nodes[node as usize].version;
            (![INITIAL, UNKNOWN].contains(&change)).then(|| self.graph.op(change).index)
        };
        let newer = self.bounds[first as usize].version;
        let older = self.bounds[second as usize].version;
        let is_reversed = |(first, second)| self.semantics.is_stamped_before(second, older.1, first);
        newer.1 <= older.1 && change(first).zip(change(second)).is_some_and(is_reversed)
    }

    /// Returns whether two values have the same version, and the first is the greater. The system compares
    /// bytes, so only numbers of equal length are certain to keep their order.
    fn wins_tie(&self, first: u32, second: u32) -> bool {
        let winner = self.graph.op(first);
        let loser = self.graph.op(second);
        let is_tie = self.bounds[first as usize].version.0 == self.bounds[second as usize].version.1;
        is_tie
            && self.semantics.deletes_lose_ties
            && !winner.absent
            && !loser.absent
            && winner.value() != loser.value()
            && {
                let [winner, loser] = [winner, loser].map(|op| self.graph.registers.text_of(op.value()));
                winner.len() == loser.len() && winner > loser
            }
    }

    /// Finds the reads whose reported version violates a guarantee about single keys.
    pub(crate) fn inversions_by_key(&self, guarantee: Guarantee) -> Vec<Inversion> {
        // The binding operation with the highest version, by session, key and absence of a value. The
        // session `None` stands for all completed operations.
        let owner = |session: Option<u32>| session.map_or(u64::MAX, u64::from);
        let slot = |key: u32, absent: bool| u64::from(key) << 1 | u64::from(absent);
        let mut floors = PairMap::default();
        let raise = |floors: &mut PairMap<u32>, session, at: u32| {
            let op = self.graph.op(at);
            let floor = floors.get_or_insert(owner(session), slot(op.key, op.absent), at);
            *floor = std::cmp::max_by_key(*floor, at, |node| self.bounds[*node as usize].version.0);
        };
        let mut in_flight = BTreeMap::<(u64, u32), u32>::new();
        let mut found = Vec::new();
        for (at, node) in (0..).zip(&self.graph.nodes) {
            let op = self.graph.op(at);
            while let Some(completed) = in_flight.first_entry().filter(|entry| entry.key().0 < op.invoked) {
                raise(&mut floors, None, completed.remove());
            }
            if node.is_read {
                let floor = |session, absent| floors.get(owner(session), slot(node.key, absent));
                let own = Some(node.session);
                let binding = [floor(own, false), floor(own, true), floor(None, false), floor(None, true)];
                found.extend(self.inversion(binding.iter().flatten().copied(), at));
            }
            if guarantee.session.binds(node.is_read) && op.completed != OPEN {
                raise(&mut floors, Some(node.session), at);
                in_flight.extend(guarantee.real_time.then_some(((op.completed, at), at)));
            }
        }
        found
    }

    /// Finds the operations whose version is older than a version that is visible to them. Returns
    /// `None` if the vector clocks would exceed the memory limit.
    pub(crate) fn visible_inversions(&self, edges: SessionEdges, memory_bytes_max: u64) -> Option<Vec<Inversion>> {
        let graph = &self.graph;
        let sessions = SessionOrder::new(&self.graph, edges);
        if graph.nodes.len() as u64 * sessions.chains() as u64 * 4 > memory_bytes_max {
            return None;
        }
        // The model's own check reports a causal cycle.
        let Ok(sorted) = topological_order(graph, &sessions) else { return Some(Vec::new()) };
        let clocks = Clocks::new(graph, &sessions, &sorted);
        let is_identified = |node: u32| self.bounds[node as usize].version.0 > 0 || !graph.nodes[node as usize].is_read;
        let indexes = [
            ByKey::new(graph, &sessions, |node| !graph.op(node).absent),
            ByKey::new(graph, &sessions, |node| graph.op(node).absent && is_identified(node)),
        ];

        let inversion = |at: u32| {
            let groups =
                indexes.iter().flat_map(|index| index.groups(graph.op(at).key).iter().map(move |group| (index, group)));
            let last_visible = groups.filter_map(|(index, group)| match group.chain == sessions.chain[at as usize] {
                true => index.last(group, sessions.position[at as usize]),
                false => index.last(group, clocks.row(at)[group.chain as usize]),
            });
            self.inversion(last_visible, at)
        };
        Some((0..graph.nodes.len() as u32).filter_map(inversion).collect())
    }

    /// Makes the verdict a violation if the sessions and the versions of several keys form a cycle.
    pub(crate) fn check_order_across_keys(&self, edges: SessionEdges, mut verdict: Verdict) -> Verdict {
        let version = |node: u32| self.bounds[node as usize].version;
        let wins_ties = |node: u32| self.semantics.deletes_lose_ties && !self.graph.op(node).absent;
        let is_versioned = |node: &u32| self.graph.op(*node).is_change() && version(*node).1 < u64::MAX;
        let mut changes: Vec<u32> = (0..self.bounds.len() as u32).filter(is_versioned).collect();
        changes.sort_by_key(|node| (self.graph.op(*node).key, version(*node), wins_ties(*node)));
        let mut overwrites = Vec::new();
        for key in changes.chunk_by(|a, b| self.graph.op(*a).key == self.graph.op(*b).key) {
            // Each group is a value, or the deletes between two values.
            let groups: Vec<_> = key.chunk_by(|a, b| self.graph.op(*a).absent && self.graph.op(*b).absent).collect();
            for (&older, next) in groups.windows(2).flat_map(|pair| pair[0].iter().map(|older| (older, pair[1]))) {
                let next = next
                    .iter()
                    .filter(|newer| (version(older).1, wins_ties(older)) < (version(**newer).0, wins_ties(**newer)));
                overwrites.extend(next.map(|&newer| Overwrite { older, newer, read: newer }));
            }
        }

        let graph = EdgeGraph::new(&self.graph, &SessionOrder::new(&self.graph, edges), &overwrites);
        let unsorted = graph.unsortable_nodes();
        if unsorted.is_empty() {
            return verdict;
        }
        let start = graph.some_cycle(&unsorted)[0].to;
        verdict.explanation.clear();
        for edge in graph.shortest(start, start).expect("the node is on a cycle") {
            let EdgeKind::Overwrite(Overwrite { older, newer, .. }) = edge.kind else { continue };
            let key = self.graph.registers.key_of(self.graph.op(older));
            let first = self.describe(older);
            let second = self.describe(newer);
            verdict.explanation.push(format!("Key {key}: {first}, and {second} with a newer version."));
            for node in [older, newer] {
                verdict.involve(self.graph.op(node).index);
            }
        }
        verdict.violations = 1;
        verdict.found(Kind::Contradiction, 1);
        verdict.because(Judgement::Violated, "Together with the order of the sessions, these versions form a cycle.")
    }

    /// Makes the verdict a violation if there are inversions, and explains the first.
    pub(crate) fn report(&self, inversions: &[Inversion], mut verdict: Verdict) -> Verdict {
        let Some(&Inversion { seen, later }) = inversions.first() else { return verdict };
        for inversion in inversions {
            verdict
                .found(if self.graph.op(inversion.later).is_read() { Kind::StaleRead } else { Kind::Contradiction }, 1);
        }
        verdict.violations = inversions.len() as u64;
        if let Some(stale) = verdict.evidence.get_mut("reads_stale") {
            *stale = inversions.len() as f64;
        }

        let first = self.graph.op(seen);
        let second = self.graph.op(later);
        verdict.operations = vec![first.index, second.index];
        let relation = match first.session == second.session {
            true => "in the same session",
            false => "which this model orders after the first operation",
        };
        verdict.explanation = vec![
            format!("Key {}: {}.", self.graph.registers.key_of(first), self.describe(seen)),
            format!("{}, {relation}.", capitalized(&self.describe(later))),
        ];
        for write in [seen, later].map(|node| self.graph.nodes[node as usize].version) {
            if ![INITIAL, UNKNOWN].contains(&write) {
                verdict.involve(self.graph.op(write).index);
            }
        }

        let newer = self.bounds[seen as usize];
        let older = self.bounds[later as usize];
        let reason = if older.is_initial {
            "it is the initial value, because no delete had begun".to_owned()
        } else if older.version.1 == 0 && second.absent {
            "it is the initial value, because the system reported no tombstone".to_owned()
        } else if self.wins_tie(seen, later) {
            "both have the same version, and then the greater value wins".to_owned()
        } else if self.is_backdated(seen, later) && older.time.1 >= newer.time.0 {
            "its timestamp is lower than any correct timestamp of the first value".to_owned()
        } else if older.time.1 >= newer.time.0 {
            let bound = if older.version.0 == older.version.1 { "" } else { "at most " };
            let or_greater = if newer.version.0 == newer.version.1 { "" } else { " or greater" };
            format!(
                "the system reported version {}{or_greater} for the first, and {bound}{} for the second",
                newer.version.0, older.version.1
            )
        } else {
            "it had taken effect before the write of the first value began".to_owned()
        };
        verdict.because(Judgement::Violated, format!("The second value is the older of the two: {reason}."))
    }

    fn describe(&self, node: u32) -> String {
        let op = self.graph.op(node);
        let action = match op.f {
            Function::Read => format!("read {}", self.graph.registers.text_of(op.value())),
            Function::Delete => "deleted the key".to_owned(),
            _ => format!("wrote {}", self.graph.registers.text_of(op.value())),
        };
        format!("{} {action} at {} ({})", self.graph.registers.process(op), self.graph.registers.start(op), op.index)
    }
}
