//! Who surely holds a lock when, exactly and in near-linear time.
//!
//! An acquire takes effect at its end at the latest and a release at its beginning at the earliest, so between the two an owner
//! *surely holds*, whatever the order was. If what is surely held at once is never too much, the order in which acquires take effect
//! at their ends and releases at their beginnings explains the history; if it is, nothing does.
//!
//! Indeterminate operations may take effect at any time from their beginning on, or never. Of one owner, one after the other:
//!
//! - an indeterminate release ends the hold when that helps, unless a later release that is `ok` shows that it had not. Each does so once;
//! - an indeterminate acquire did nothing, unless a later release that is `ok` needs it. Then the lock was held for a moment within that
//!   release ([`Moment`]), and must have been free then;
//! - an owner with both kinds left may have let go and come back in the middle of a hold. Only the search ([`crate::datatypes::locks::search`]) can tell
//!   then, and so it does where operations of one owner overlap.

use super::operations::{LockOperation, LockOperations};

/// What a lock allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    /// Whether owners count, and not what they hold: one at a time, whatever it holds.
    pub(super) is_exclusive: bool,
    /// Whether the holder may acquire it again.
    pub(super) is_reentrant: bool,
    /// How much may be held at once.
    pub(super) permits: u64,
}

impl Rules {
    /// What an owner takes from others by holding so much.
    fn weight(&self, held: u64) -> u64 {
        if self.is_exclusive { held.min(1) } else { held }
    }
}

/// Why no order explains the history. Positions of deeds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// Others held all of it when this one got it.
    Taken { by: usize, holders: Vec<Holder> },
    /// An owner got a lock again that it had not released.
    Twice { since: usize, again: usize },
    /// A release by an owner that held nothing, or not enough.
    NotHeld { release: usize },
}

/// Who surely held it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Holder {
    /// The acquire.
    pub(super) since: usize,
    /// The release that ended it.
    pub(super) until: Option<usize>,
    pub(super) held: u64,
}

/// What was found.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    /// In the order of time, a few of them; empty: the history is explained.
    pub(super) flaws: Vec<Flaw>,
    /// All of them.
    pub(super) violations: u64,
    /// Most that was surely held at once.
    pub(super) held_max: u64,
    /// Whether another order might explain what this one doesn't, or does: the search has to say.
    pub(super) is_unsure: bool,
}

/// Flaws that are kept.
const FLAWS_MAX: usize = 8;

/// An owner surely holds so much from this time on.
#[derive(Clone, Copy, Debug)]
struct Change {
    at: u64,
    owner: u32,
    held: u64,
    /// The deed that changed it.
    by: usize,
}

/// Something was held for a moment between two times.
#[derive(Clone, Copy, Debug)]
struct Moment {
    after: u64,
    before: u64,
    weight: u64,
    by: usize,
}

#[derive(Default)]
struct Holding {
    changes: Vec<Change>,
    moments: Vec<Moment>,
    flaws: Vec<Flaw>,
    /// Whether operations of one owner overlap.
    overlaps: bool,
    /// Whether an owner may have let go and come back in the middle of a hold.
    may_return: bool,
}

/// Finds out whether an order of the deeds on one lock keeps its rules.
pub(super) fn judge(deeds: &LockOperations<'_, '_>, rules: Rules) -> Found {
    let mut of_owners: Vec<Vec<usize>> = vec![Vec::new(); deeds.owners.len()];
    for (at, deed) in deeds.all.iter().enumerate() {
        of_owners[deed.owner as usize].push(at);
    }
    let mut holding = Holding::default();
    for of_owner in &of_owners {
        holding.add_owner(&deeds.all, of_owner, rules);
    }
    // At one time releases go first: what only touches does not overlap.
    let Holding { mut changes, moments, flaws, overlaps, may_return } = holding;
    changes.sort_by_key(|change| (change.at, deeds.all[change.by].acquires, change.by));
    let mut found = Found { violations: flaws.len() as u64, flaws, held_max: 0, is_unsure: overlaps };
    found.flaws.truncate(FLAWS_MAX);
    let mut held: Vec<(u64, usize)> = vec![(0, 0); deeds.owners.len()];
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
    for moment in moments {
        let first = totals.partition_point(|(at, _)| *at <= moment.after);
        let begins = if first == 0 { 0 } else { totals[first - 1].1 };
        let later = totals[first..].iter().take_while(|(at, _)| *at < moment.before).map(|(_, total)| *total);
        if std::iter::once(begins).chain(later).any(|total| total + moment.weight <= rules.permits) {
            continue;
        }
        found.violations += 1;
        if found.flaws.len() < FLAWS_MAX {
            let next = changes.partition_point(|change| change.at <= moment.after);
            let mut then = vec![(0, 0); deeds.owners.len()];
            for change in &changes[..next] {
                let (before, since) = then[change.owner as usize];
                then[change.owner as usize] = (change.held, if before == 0 { change.by } else { since });
            }
            let by = Change { at: moment.after, owner: deeds.all[moment.by].owner, held: 0, by: moment.by };
            found.flaws.push(taken(&by, &then, &changes[next..]));
        }
    }
    found.is_unsure |= may_return && found.violations > 0;
    found
}

/// What the others hold when something is taken all the same.
fn taken(change: &Change, held: &[(u64, usize)], later: &[Change]) -> Flaw {
    let others = held.iter().enumerate().filter(|(owner, (held, _))| *held > 0 && *owner != change.owner as usize);
    let holders = others.map(|(owner, (held, since))| {
        let ends = later.iter().find(|change| change.owner as usize == owner && change.held == 0);
        Holder { since: *since, until: ends.map(|change| change.by), held: *held }
    });
    Flaw::Taken { by: change.by, holders: holders.collect() }
}

impl Holding {
    /// Goes through what one owner did.
    fn add_owner(&mut self, all: &[LockOperation<'_, '_>], of_owner: &[usize], rules: Rules) {
        // What is held after each deed that took effect: time, amount, deed.
        let mut points: Vec<(u64, u64, usize)> = Vec::with_capacity(of_owner.len());
        let (mut balance, mut ended) = (0_u64, 0_u64);
        // Indeterminate ones that did nothing yet, oldest first.
        let (mut acquires, mut releases): (Vec<usize>, Vec<usize>) = (Vec::new(), Vec::new());
        let (mut next_acquire, mut next_release) = (0, 0);
        let mut came_back = 0;
        for at in of_owner {
            let deed = &all[*at];
            self.overlaps |= ended > deed.began();
            let Some(end) = deed.ended() else {
                (if deed.acquires { &mut acquires } else { &mut releases }).push(*at);
                continue;
            };
            ended = end;
            if deed.acquires {
                if !rules.is_reentrant && balance > 0 {
                    let Some(release) = releases.get(next_release) else {
                        let since = points.iter().rev().find(|(.., by)| all[*by].acquires).map_or(*at, |(.., by)| *by);
                        self.flaws.push(Flaw::Twice { since, again: *at });
                        continue;
                    };
                    next_release += 1;
                    match points.last_mut() {
                        // It was pending when the lock was acquired, and so gave it back at once.
                        Some((time, held, _)) if *time >= all[*release].began() => *held = 0,
                        _ => points.push((all[*release].began(), 0, *release)),
                    }
                    balance = 0;
                }
                balance += deed.permits;
                points.push((end, balance, *at));
            } else if balance >= deed.permits {
                balance -= deed.permits;
                points.push((deed.began(), balance, *at));
                came_back = acquires.len();
            } else {
                let mut got = balance;
                while got < deed.permits && next_acquire < acquires.len() {
                    got += all[acquires[next_acquire]].permits;
                    next_acquire += 1;
                }
                came_back = acquires.len();
                if got < deed.permits {
                    self.flaws.push(Flaw::NotHeld { release: *at });
                    continue;
                }
                let weight = rules.weight(got - balance);
                self.moments.push(Moment { after: deed.began(), before: end, weight, by: *at });
                balance = got - deed.permits;
                points.push((end, balance, *at));
            }
        }
        let left = &releases[next_release..];
        // An indeterminate acquire is of use only to a release after it.
        self.may_return |= !left.is_empty() && came_back > next_acquire;
        self.add_points(all, &points, left, rules);
    }

    /// What is surely held between the points, when the releases that are left take effect as soon as later ones allow it.
    fn add_points(
        &mut self,
        all: &[LockOperation<'_, '_>],
        points: &[(u64, u64, usize)],
        left: &[usize],
        rules: Rules,
    ) {
        let mut least_later = vec![0; points.len()];
        let mut least = u64::MAX;
        for (position, (_, balance, _)) in points.iter().enumerate().rev() {
            least = least.min(*balance);
            least_later[position] = least;
        }
        let (mut left, mut given_back, mut held) = (left.iter().peekable(), 0_u64, 0_u64);
        for (position, (time, balance, by)) in points.iter().enumerate() {
            let owner = all[*by].owner;
            while let Some(release) = left.next_if(|release| all[**release].began() <= *time) {
                given_back += all[*release].permits;
            }
            let before = held;
            held = balance - given_back.min(least_later[position]);
            if held != before {
                self.changes.push(Change { at: *time, owner, held, by: *by });
            }
            let deed = &all[*by];
            // Some was given back at once, and yet held for a moment.
            let is_short = rules.weight(held) < rules.weight(before + deed.permits);
            if let Some(end) = deed.ended().filter(|_| deed.acquires && is_short) {
                let weight = rules.weight(deed.permits);
                self.moments.push(Moment { after: deed.began(), before: end, weight, by: *by });
            }
            let next = points.get(position + 1).map_or(u64::MAX, |(time, ..)| *time);
            while let Some(release) = left.next_if(|release| all[**release].began() < next) {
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
