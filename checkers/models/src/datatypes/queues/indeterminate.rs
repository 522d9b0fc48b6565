//! Decides which elements the indeterminate removals of a stack or a priority queue have taken.
//!
//! An element that no completed removal returned may still have to leave the container, because it would block another
//! operation. The earliest indeterminate removals go to the elements with the earliest such deadlines.

use std::cmp::Reverse;

use super::interval_cover::Cover;
use super::lifetimes::{Elements, NEVER, begin, end};
use super::range_trees::MinTree;

/// A time before which the removal of some elements must begin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadline {
    /// The deadline applies to the elements with a lower rank.
    pub(super) rank: u64,
    /// It applies only if their insertion ended before this time.
    pub(super) inserted_before: u64,
    pub(super) time: u64,
}

impl Deadline {
    /// Returns the deadline of an operation that needs a gap in `cover` between two times, if there is one.
    pub(super) fn of_gap(rank: u64, cover: &Cover, after: u64, before: u64) -> Option<Deadline> {
        Some(Deadline {
            rank,
            inserted_before: cover.first_gap(after, before)? + 1,
            time: cover.last_gap(after, before)?,
        })
    }
}

impl Elements<'_, '_> {
    /// Assigns indeterminate removals to the elements that have a deadline, and returns `false` if there are not enough.
    /// `rank` gives the rank of a lifetime. The operations that found the container empty add further deadlines.
    pub(super) fn assign_indeterminate_removals(
        &mut self,
        mut deadlines: Vec<Deadline>,
        rank: impl Fn(usize) -> u64,
    ) -> bool {
        let mut cover = Cover::default();
        let mut remaining = Vec::new();
        for (at, lifetime) in self.lifetimes.iter().enumerate() {
            if lifetime.removed.is_none() {
                remaining.push((rank(at), at));
            } else if !self.found_empty.is_empty()
                && let Some(inside) = lifetime.inside()
            {
                cover.add(inside);
            }
        }
        deadlines
            .extend(self.found_empty.iter().filter_map(|it| Deadline::of_gap(u64::MAX, &cover, begin(it), end(it))));

        let mut open = Vec::from_iter(self.indeterminate_removals.iter().map(|removal| begin(removal)));
        open.sort_unstable_by_key(|began| Reverse(*began));
        let mut is_enough = true;
        for (deadline, at) in self.overdue(deadlines, remaining) {
            match open.pop_if(|began| *began < deadline) {
                Some(began) => self.lifetimes[at].removal = (began, NEVER),
                None => is_enough = false,
            }
        }
        is_enough
    }

    /// Returns the earliest deadline and the index of each `remaining` lifetime that has a deadline, in ascending order.
    fn overdue(&self, mut deadlines: Vec<Deadline>, mut remaining: Vec<(u64, usize)>) -> Vec<(u64, usize)> {
        deadlines.sort_unstable_by_key(|deadline| deadline.inserted_before);
        let mut by_rank = Vec::from_iter(0..deadlines.len());
        by_rank.sort_unstable_by_key(|at| deadlines[*at].rank);
        remaining.sort_unstable();

        // The tree has the deadlines of the ranks above the current one.
        let mut times = MinTree::new(deadlines.iter().map(|_| NEVER));
        let mut overdue = Vec::new();
        for (rank, lifetime) in remaining.into_iter().rev() {
            while let Some(at) = by_rank.pop_if(|at| deadlines[*at].rank > rank) {
                times.set(at, deadlines[at].time);
            }
            let inserted = self.lifetimes[lifetime].inside().map_or(NEVER, |(from, _)| from);
            let first = deadlines.partition_point(|deadline| deadline.inserted_before <= inserted);
            let time = if first < deadlines.len() { times.range_minimum(first, deadlines.len() - 1).0 } else { NEVER };
            if time != NEVER {
                overdue.push((time, lifetime));
            }
        }
        overdue.sort_unstable();
        overdue
    }

    /// Assumes that the earliest indeterminate removal took every remaining element. A violation
    /// that remains under this lenient assumption is definite.
    pub(super) fn assume_all_removed(&mut self) {
        let Some(first) = self.indeterminate_removals.iter().map(|removal| begin(removal)).min() else { return };
        for lifetime in self.lifetimes.iter_mut().filter(|lifetime| lifetime.removed.is_none()) {
            lifetime.removal = (first, NEVER);
        }
    }
}
