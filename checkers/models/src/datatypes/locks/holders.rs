//! Determines which owners (clients) definitely hold a lock at each moment, exactly and in
//! near-linear time. A lock has a number of *permits*: one for a mutex, or several for a semaphore.
//!
//! An acquire takes effect by its end, and a release no earlier than its start, so the owner
//! *definitely holds* the lock in between. If the definitely held permits never exceed the limit,
//! the order with acquires at their ends and releases at their starts explains the history.
//! Otherwise no order does.
//!
//! An indeterminate operation (one whose outcome is unknown) may take effect at any time after its
//! start, or never. If the operations of an owner do not overlap, these rules apply:
//!
//! - An indeterminate release ends one hold when that helps, unless a later successful release
//!   shows that it had not taken effect.
//! - An indeterminate acquire has no effect unless a later successful release needs it. The lock
//!   was then held briefly during that release ([`BriefHold`]), and must have been available.
//! - An owner with unused operations of both kinds may have released and reacquired the lock during
//!   a hold. A second analysis therefore assumes that a release took effect if its owner then tried
//!   to acquire. If that does not explain the history, only the search
//!   ([`crate::datatypes::locks::search`]) can decide. It also decides if an owner's operations overlap.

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
    fn blocked_permits(&self, held: u64) -> u64 {
        if self.is_exclusive { held.min(1) } else { held }
    }
}

/// A violation. The numbers are indices of lock operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// An acquire succeeded while other owners held all permits.
    OverLimit { by: usize, holders: Vec<Holder> },
    /// An owner acquired a non-reentrant lock that it already held.
    AcquiredTwice { since: usize, again: usize },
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
    /// The number of permits that the owner held.
    pub(super) held: u64,
}

/// The result of analyzing one lock.
#[derive(Clone, Debug, Default)]
pub(super) struct Analysis {
    /// The first few violations. Empty if an order explains the history.
    pub(super) examples: Vec<Violation>,
    /// The total number of violations.
    pub(super) violations: u64,
    /// The maximum number of permits that were definitely held at once.
    pub(super) held_max: u64,
    /// Whether this analysis is inconclusive, so that the search must decide.
    pub(super) needs_search: bool,
}

/// The maximum number of violations to retain.
const EXAMPLES_MAX: usize = 8;

/// A change in the number of permits that an owner definitely holds.
#[derive(Clone, Copy, Debug)]
struct Change {
    /// The position in the history at which the change happens.
    at: u64,
    owner: u32,
    /// The number of permits that the owner holds after the change.
    held: u64,
    /// The index of the operation that caused the change.
    by: usize,
}

/// Permits that were held for at least an instant between two times.
#[derive(Clone, Copy, Debug)]
struct BriefHold {
    after: u64,
    /// The number of permits that the hold denies to other owners.
    before: u64,
    blocked_permits: u64,
    /// The index of the operation during which the permits were held.
    by: usize,
}

/// The holds and violations that are collected from each owner's operations separately.
#[derive(Default)]
struct OwnerHolds {
    changes: Vec<Change>,
    brief_holds: Vec<BriefHold>,
    examples: Vec<Violation>,
    /// Whether operations of one owner overlap.
    overlaps: bool,
    /// Whether an owner may have released and reacquired the lock during a hold.
    may_reacquire: bool,
    /// Whether an indeterminate release takes effect at once if the next operation of its owner is an acquire. The
    /// analysis can then only prove that the rules hold.
    releases_eagerly: bool,
}

/// Determines whether some order of the operations on one lock satisfies its rules.
pub(super) fn analyze(lock_ops: &LockOperations<'_, '_>, rules: Rules) -> Analysis {
    let analysis = analyze_holds(lock_ops, rules, OwnerHolds::default());
    if !analysis.needs_search {
        return analysis;
    }
    let eager = analyze_holds(lock_ops, rules, OwnerHolds { releases_eagerly: true, ..OwnerHolds::default() });
    if eager.needs_search || eager.violations > 0 { analysis } else { eager }
}

fn analyze_holds(lock_ops: &LockOperations<'_, '_>, rules: Rules, mut owner_holds: OwnerHolds) -> Analysis {
    let mut by_owner: Vec<Vec<usize>> = vec![Vec::new(); lock_ops.owners.len()];
    for (at, op) in lock_ops.all.iter().enumerate() {
        by_owner[op.owner as usize].push(at);
    }
    for indices in &by_owner {
        owner_holds.add_owner(&lock_ops.all, indices, rules);
    }

    // At equal times releases sort first, so holds that only touch do not overlap.
    let OwnerHolds { mut changes, brief_holds, examples, overlaps, may_reacquire, .. } = owner_holds;
    changes.sort_by_key(|change| (change.at, lock_ops.all[change.by].acquires, change.by));
    let mut analysis = Analysis { violations: examples.len() as u64, examples, held_max: 0, needs_search: overlaps };
    analysis.examples.truncate(EXAMPLES_MAX);

    // For each owner: the number of permits held, and the acquire that began the hold.
    let mut held: Vec<(u64, usize)> = vec![(0, 0); lock_ops.owners.len()];
    let mut total = 0;
    let mut totals = Vec::with_capacity(changes.len());
    for (position, change) in changes.iter().enumerate() {
        let (before, since) = held[change.owner as usize];
        held[change.owner as usize] = (change.held, if before == 0 { change.by } else { since });
        total = total - rules.blocked_permits(before) + rules.blocked_permits(change.held);
        totals.push((change.at, total));
        analysis.held_max = analysis.held_max.max(total);
        if total > rules.permits && rules.blocked_permits(change.held) > rules.blocked_permits(before) {
            analysis.violations += 1;
            if analysis.examples.len() < EXAMPLES_MAX {
                analysis.examples.push(over_limit_violation(change, &held, &changes[position..]));
            }
        }
    }

    for hold in brief_holds {
        let first = totals.partition_point(|(at, _)| *at <= hold.after);
        let initial_total = if first == 0 { 0 } else { totals[first - 1].1 };
        let later = totals[first..].iter().take_while(|(at, _)| *at < hold.before).map(|(_, total)| *total);
        if std::iter::once(initial_total).chain(later).any(|total| total + hold.blocked_permits <= rules.permits) {
            continue;
        }

        analysis.violations += 1;
        if analysis.examples.len() < EXAMPLES_MAX {
            let next = changes.partition_point(|change| change.at <= hold.after);
            let mut held_at_start = vec![(0, 0); lock_ops.owners.len()];
            for change in &changes[..next] {
                let (before, since) = held_at_start[change.owner as usize];
                held_at_start[change.owner as usize] = (change.held, if before == 0 { change.by } else { since });
            }
            let by = Change { at: hold.after, owner: lock_ops.all[hold.by].owner, held: 0, by: hold.by };
            analysis.examples.push(over_limit_violation(&by, &held_at_start, &changes[next..]));
        }
    }

    analysis.needs_search |= may_reacquire && analysis.violations > 0;
    analysis
}

/// Builds the violation for an acquire, listing the other owners that held the lock.
fn over_limit_violation(change: &Change, held: &[(u64, usize)], later: &[Change]) -> Violation {
    let others = held.iter().enumerate().filter(|(owner, (held, _))| *held > 0 && *owner != change.owner as usize);
    let holders = others.map(|(owner, (held, since))| {
        let ends = later.iter().find(|change| change.owner as usize == owner && change.held == 0);
        Holder { since: *since, until: ends.map(|change| change.by), held: *held }
    });
    Violation::OverLimit { by: change.by, holders: holders.collect() }
}

impl OwnerHolds {
    /// Adds the holds of one owner.
    fn add_owner(&mut self, all: &[LockOperation<'_, '_>], indices: &[usize], rules: Rules) {
        // The time, balance and index of each operation that took effect.
        let mut balances: Vec<(u64, u64, usize)> = Vec::with_capacity(indices.len());
        let mut balance = 0_u64;
        let mut ended = 0_u64;
        // The indeterminate operations, oldest first.
        let mut acquires: Vec<usize> = Vec::new();
        let mut releases: Vec<usize> = Vec::new();
        let mut next_acquire = 0;
        let mut next_release = 0;
        // The number of indeterminate acquires that precede the owner's latest successful release.
        let mut acquires_before_release = 0;

        for (place, at) in indices.iter().enumerate() {
            let op = &all[*at];
            self.overlaps |= ended > op.began();
            let Some(end) = op.ended() else {
                let precedes_acquire = indices.get(place + 1).is_some_and(|next| all[*next].acquires);
                if self.releases_eagerly && !op.acquires && precedes_acquire && balance >= op.permits {
                    balance -= op.permits;
                    balances.push((op.began(), balance, *at));
                    continue;
                }
                (if op.acquires { &mut acquires } else { &mut releases }).push(*at);
                continue;
            };
            ended = end;

            if op.acquires {
                if !rules.is_reentrant && balance > 0 {
                    let Some(release) = releases.get(next_release) else {
                        let since =
                            balances.iter().rev().find(|(.., by)| all[*by].acquires).map_or(*at, |(.., by)| *by);
                        self.examples.push(Violation::AcquiredTwice { since, again: *at });
                        continue;
                    };
                    next_release += 1;
                    match balances.last_mut() {
                        // The release was in flight when the lock was acquired, so it can apply at
                        // once.
                        Some((time, held, _)) if *time >= all[*release].began() => *held = 0,
                        _ => balances.push((all[*release].began(), 0, *release)),
                    }
                    balance = 0;
                }

                balance += op.permits;
                balances.push((end, balance, *at));
            } else if balance >= op.permits {
                balance -= op.permits;
                balances.push((op.began(), balance, *at));
                acquires_before_release = acquires.len();
            } else {
                let mut available = balance;
                while available < op.permits && next_acquire < acquires.len() {
                    available += all[acquires[next_acquire]].permits;
                    next_acquire += 1;
                }
                acquires_before_release = acquires.len();
                if available < op.permits {
                    self.examples.push(Violation::NotHeld { release: *at });
                    continue;
                }

                let blocked_permits = rules.blocked_permits(available - balance);
                self.brief_holds.push(BriefHold { after: op.began(), before: end, blocked_permits, by: *at });
                balance = available - op.permits;
                balances.push((end, balance, *at));
            }
        }

        let unused = &releases[next_release..];
        // An indeterminate acquire matters only if a successful release follows it.
        self.may_reacquire |= !unused.is_empty() && acquires_before_release > next_acquire;
        self.add_holds(all, &balances, unused, rules);
    }

    /// Records the definite holds between the points. Each unused indeterminate release takes
    /// effect as early as later operations allow.
    fn add_holds(
        &mut self,
        all: &[LockOperation<'_, '_>],
        balances: &[(u64, u64, usize)],
        unused: &[usize],
        rules: Rules,
    ) {
        let mut min_later_balance = vec![0; balances.len()];
        let mut minimum = u64::MAX;
        for (position, (_, balance, _)) in balances.iter().enumerate().rev() {
            minimum = minimum.min(*balance);
            min_later_balance[position] = minimum;
        }

        let mut unused = unused.iter().peekable();
        let mut released_permits = 0_u64;
        let mut held = 0_u64;
        for (position, (time, balance, by)) in balances.iter().enumerate() {
            let owner = all[*by].owner;
            while let Some(release) = unused.next_if(|release| all[**release].began() <= *time) {
                released_permits += all[*release].permits;
            }
            let before = held;
            held = balance - released_permits.min(min_later_balance[position]);
            if held != before {
                self.changes.push(Change { at: *time, owner, held, by: *by });
            }

            let op = &all[*by];
            // Some permits were released immediately, but were still held for an instant.
            let is_short = rules.blocked_permits(held) < rules.blocked_permits(before + op.permits);
            if op.acquires
                && is_short
                && let Some(end) = op.ended()
            {
                let blocked_permits = rules.blocked_permits(op.permits);
                self.brief_holds.push(BriefHold { after: op.began(), before: end, blocked_permits, by: *by });
            }

            let next = balances.get(position + 1).map_or(u64::MAX, |(time, ..)| *time);
            while let Some(release) = unused.next_if(|release| all[**release].began() < next) {
                released_permits += all[*release].permits;
                let now = balance - released_permits.min(min_later_balance[position]);
                if now != held {
                    held = now;
                    self.changes.push(Change { at: all[*release].began(), owner, held, by: *release });
                }
            }
        }
    }
}
