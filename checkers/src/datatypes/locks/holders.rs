//! Determines who definitely holds a lock at each moment, exactly and in near-linear time.
//!
//! An acquire takes effect by its end, and a release no earlier than its start, so the owner
//! *definitely holds* the lock in between. If the definitely held permits never exceed the limit,
//! the order with acquires at their ends and releases at their starts explains the history.
//! Otherwise no order does.
//!
//! An indeterminate operation may take effect at any time after its start, or never. For the
//! sequential operations of one owner:
//!
//! - An indeterminate release ends one hold when that helps, unless a later successful release
//!   shows that it had not taken effect.
//! - An indeterminate acquire has no effect unless a later successful release needs it. The lock
//!   was then held briefly during that release ([`BriefHold`]), and must have been available.
//! - An owner with unused operations of both kinds may have released and reacquired the lock during
//!   a hold. Only the search ([`crate::datatypes::locks::search`]) can decide this case, or one in
//!   which an owner's operations overlap.

use super::operations::{LockOperation, LockOperations};

/// The rules of a kind of lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    /// Whether only one owner may hold the lock at a time, however often it acquired it.
    pub(super) is_exclusive: bool,
    /// Whether the holder may acquire it again.
    pub(super) is_reentrant: bool,
    /// The number of permits that may be held at once.
    pub(super) permits: u64,
}

impl Rules {
    /// Returns the number of permits that an owner with `held` acquires denies to others.
    fn weight(&self, held: u64) -> u64 {
        if self.is_exclusive { held.min(1) } else { held }
    }
}

/// A violation. The numbers are indices of lock operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// An acquire succeeded while other owners held all permits.
    Taken { by: usize, holders: Vec<Holder> },
    /// An owner acquired a non-reentrant lock that it already held.
    Twice { since: usize, again: usize },
    /// A release by an owner that held nothing, or not enough.
    NotHeld { release: usize },
}

/// An owner that definitely held the lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Holder {
    /// The acquire.
    pub(super) since: usize,
    /// The release that ended the hold, if there is one.
    pub(super) until: Option<usize>,
    pub(super) held: u64,
}

/// The result of analyzing one lock.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    /// The first few violations. Empty if an order explains the history.
    pub(super) flaws: Vec<Flaw>,
    /// The total number of violations.
    pub(super) violations: u64,
    /// The maximum number of permits that were definitely held at once.
    pub(super) held_max: u64,
    /// Whether this analysis is inconclusive, so that the search must decide.
    pub(super) is_unsure: bool,
}

/// The maximum number of violations to retain.
const FLAWS_MAX: usize = 8;

/// A change in the number of permits that an owner definitely holds.
#[derive(Clone, Copy, Debug)]
struct Change {
    at: u64,
    owner: u32,
    held: u64,
    /// The index of the operation that caused the change.
    by: usize,
}

/// Permits that were held for at least an instant between two times.
#[derive(Clone, Copy, Debug)]
struct BriefHold {
    after: u64,
    before: u64,
    weight: u64,
    by: usize,
}

#[derive(Default)]
struct Holding {
    changes: Vec<Change>,
    brief_holds: Vec<BriefHold>,
    flaws: Vec<Flaw>,
    /// Whether operations of one owner overlap.
    overlaps: bool,
    /// Whether an owner may have released and reacquired the lock during a hold.
    may_reacquire: bool,
}

/// Determines whether some order of the operations on one lock satisfies its rules.
pub(super) fn analyze(lock_ops: &LockOperations<'_, '_>, rules: Rules) -> Found {
    let mut by_owner: Vec<Vec<usize>> = vec![Vec::new(); lock_ops.owners.len()];
    for (at, op) in lock_ops.all.iter().enumerate() {
        by_owner[op.owner as usize].push(at);
    }
    let mut holding = Holding::default();
    for indices in &by_owner {
        holding.add_owner(&lock_ops.all, indices, rules);
    }
    // At equal times releases sort first, so holds that only touch do not overlap.
    let Holding { mut changes, brief_holds, flaws, overlaps, may_reacquire } = holding;
    changes.sort_by_key(|change| (change.at, lock_ops.all[change.by].acquires, change.by));
    let mut found = Found { violations: flaws.len() as u64, flaws, held_max: 0, is_unsure: overlaps };
    found.flaws.truncate(FLAWS_MAX);
    let mut held: Vec<(u64, usize)> = vec![(0, 0); lock_ops.owners.len()];
    let (mut total, mut totals) = (0, Vec::with_capacity(changes.len()));
    for (position, change) in changes.iter().enumerate() {
        let (before, since) = held[change.owner as usize];
        held[change.owner as usize] = (change.held, if before == 0 { change.by } else { since });
        total = total - rules.weight(before) + rules.weight(change.held);
        totals.push((change.at, total));
        found.held_max = found.held_max.max(total);
        if total > rules.permits && rules.weight(change.held) > rules.weight(before) {
            found.violations += 1;
            if found.flaws.len() < FLAWS_MAX {
                found.flaws.push(taken(change, &held, &changes[position..]));
            }
        }
    }
    for hold in brief_holds {
        let first = totals.partition_point(|(at, _)| *at <= hold.after);
        let begins = if first == 0 { 0 } else { totals[first - 1].1 };
        let later = totals[first..].iter().take_while(|(at, _)| *at < hold.before).map(|(_, total)| *total);
        if std::iter::once(begins).chain(later).any(|total| total + hold.weight <= rules.permits) {
            continue;
        }
        found.violations += 1;
        if found.flaws.len() < FLAWS_MAX {
            let next = changes.partition_point(|change| change.at <= hold.after);
            let mut then = vec![(0, 0); lock_ops.owners.len()];
            for change in &changes[..next] {
                let (before, since) = then[change.owner as usize];
                then[change.owner as usize] = (change.held, if before == 0 { change.by } else { since });
            }
            let by = Change { at: hold.after, owner: lock_ops.all[hold.by].owner, held: 0, by: hold.by };
            found.flaws.push(taken(&by, &then, &changes[next..]));
        }
    }
    found.is_unsure |= may_reacquire && found.violations > 0;
    found
}

/// Builds the violation for an acquire, listing the other owners that held the lock.
fn taken(change: &Change, held: &[(u64, usize)], later: &[Change]) -> Flaw {
    let others = held.iter().enumerate().filter(|(owner, (held, _))| *held > 0 && *owner != change.owner as usize);
    let holders = others.map(|(owner, (held, since))| {
        let ends = later.iter().find(|change| change.owner as usize == owner && change.held == 0);
        Holder { since: *since, until: ends.map(|change| change.by), held: *held }
    });
    Flaw::Taken { by: change.by, holders: holders.collect() }
}

impl Holding {
    /// Adds the holds of one owner.
    fn add_owner(&mut self, all: &[LockOperation<'_, '_>], indices: &[usize], rules: Rules) {
        // The time, balance and index of each operation that took effect.
        let mut points: Vec<(u64, u64, usize)> = Vec::with_capacity(indices.len());
        let (mut balance, mut ended) = (0_u64, 0_u64);
        // The indeterminate operations, oldest first.
        let (mut acquires, mut releases): (Vec<usize>, Vec<usize>) = (Vec::new(), Vec::new());
        let (mut next_acquire, mut next_release) = (0, 0);
        let mut came_back = 0;
        for at in indices {
            let op = &all[*at];
            self.overlaps |= ended > op.began();
            let Some(end) = op.ended() else {
                (if op.acquires { &mut acquires } else { &mut releases }).push(*at);
                continue;
            };
            ended = end;
            if op.acquires {
                if !rules.is_reentrant && balance > 0 {
                    let Some(release) = releases.get(next_release) else {
                        let since = points.iter().rev().find(|(.., by)| all[*by].acquires).map_or(*at, |(.., by)| *by);
                        self.flaws.push(Flaw::Twice { since, again: *at });
                        continue;
                    };
                    next_release += 1;
                    match points.last_mut() {
                        // The release was in flight when the lock was acquired, so it can apply at
                        // once.
                        Some((time, held, _)) if *time >= all[*release].began() => *held = 0,
                        _ => points.push((all[*release].began(), 0, *release)),
                    }
                    balance = 0;
                }
                balance += op.permits;
                points.push((end, balance, *at));
            } else if balance >= op.permits {
                balance -= op.permits;
                points.push((op.began(), balance, *at));
                came_back = acquires.len();
            } else {
                let mut got = balance;
                while got < op.permits && next_acquire < acquires.len() {
                    got += all[acquires[next_acquire]].permits;
                    next_acquire += 1;
                }
                came_back = acquires.len();
                if got < op.permits {
                    self.flaws.push(Flaw::NotHeld { release: *at });
                    continue;
                }
                let weight = rules.weight(got - balance);
                self.brief_holds.push(BriefHold { after: op.began(), before: end, weight, by: *at });
                balance = got - op.permits;
                points.push((end, balance, *at));
            }
        }
        let unused = &releases[next_release..];
        // An indeterminate acquire matters only if a successful release follows it.
        self.may_reacquire |= !unused.is_empty() && came_back > next_acquire;
        self.add_points(all, &points, unused, rules);
    }

    /// Records the definite holds between the points. Each unused indeterminate release takes
    /// effect as early as later operations allow.
    fn add_points(
        &mut self,
        all: &[LockOperation<'_, '_>],
        points: &[(u64, u64, usize)],
        unused: &[usize],
        rules: Rules,
    ) {
        let mut least_later = vec![0; points.len()];
        let mut least = u64::MAX;
        for (position, (_, balance, _)) in points.iter().enumerate().rev() {
            least = least.min(*balance);
            least_later[position] = least;
        }
        let (mut unused, mut given_back, mut held) = (unused.iter().peekable(), 0_u64, 0_u64);
        for (position, (time, balance, by)) in points.iter().enumerate() {
            let owner = all[*by].owner;
            while let Some(release) = unused.next_if(|release| all[**release].began() <= *time) {
                given_back += all[*release].permits;
            }
            let before = held;
            held = balance - given_back.min(least_later[position]);
            if held != before {
                self.changes.push(Change { at: *time, owner, held, by: *by });
            }
            let op = &all[*by];
            // Some permits were released immediately, but were still held for an instant.
            let is_short = rules.weight(held) < rules.weight(before + op.permits);
            if let Some(end) = op.ended().filter(|_| op.acquires && is_short) {
                let weight = rules.weight(op.permits);
                self.brief_holds.push(BriefHold { after: op.began(), before: end, weight, by: *by });
            }
            let next = points.get(position + 1).map_or(u64::MAX, |(time, ..)| *time);
            while let Some(release) = unused.next_if(|release| all[**release].began() < next) {
                given_back += all[*release].permits;
                let now = balance - given_back.min(least_later[position]);
                if now != held {
                    held = now;
                    self.changes.push(Change { at: all[*release].began(), owner, held, by: *release });
                }
            }
        }
    }
}
