//! Digest reads: collects the answers to one read and decides the next step. This module has no
//! side effects. The `read`, `repair` and `speculative_retry` modules act on its decisions.
//!
//! A read asks one replica for the *full* value and the others for a *digest* (hash) of it, until R
//! replicas, the read quorum, have answered. If the answers disagree, the read fetches the full
//! values and *joins* (merges) them. A *fallback* is a node that substitutes for an unreachable
//! *primary* replica.
//!
//! [`difference`] joins the answers for one key and reports how each replica differs from the
//! result. Cassandra calls this the merge listener. Reads and scans share it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::LazyCell;

use crate::api::level::{Level, ReadOptions};
use crate::api::peer::ReadAnswer;
use crate::common::types::{Key, NodeId, NodeMap};
use crate::coordination::zone_quorum::ZoneQuorum;
use crate::planted;
use crate::planted::Planted;
use crate::storage::joinable::Joinable;

/// The state of a contacted replica's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::coordination) enum Answer<V> {
    /// A digest was requested and has not arrived.
    DigestAsked,
    /// The value was requested and has not arrived.
    FullAsked,
    Given(ReadAnswer<V>),
}

/// The progress of a blocking read repair.
#[derive(Debug)]
pub(in crate::coordination) struct Repair<V> {
    /// The merged value that the replicas must store.
    pub(in crate::coordination) joined: V,
    /// The replicas that have stored the joined value durably.
    pub(in crate::coordination) holders: BTreeSet<NodeId>,
    /// The replicas to which the joined value was sent.
    pub(in crate::coordination) sent: BTreeSet<NodeId>,
}

/// The state of a read in flight.
#[derive(Debug)]
pub(in crate::coordination) struct ReadState<V> {
    /// The required number of answers (R).
    pub(in crate::coordination) needed: usize,
    /// The number of required answers that must come from primary replicas.
    pub(in crate::coordination) primaries: usize,
    /// Maps each available fallback to the replica that it substitutes for.
    pub(in crate::coordination) fallbacks: NodeMap<NodeId>,
    pub(in crate::coordination) zones: ZoneQuorum,
    /// Whether a speculative retry has happened.
    pub(in crate::coordination) retried: bool,
    /// Replicas that may still be contacted, in this read's order.
    pub(in crate::coordination) uncontacted: Vec<NodeId>,
    pub(in crate::coordination) answers: NodeMap<Answer<V>>,
    /// Whether the first answers disagreed, so that only full answers count.
    pub(in crate::coordination) merging: bool,
    pub(in crate::coordination) repair: Option<Repair<V>>,
    pub(in crate::coordination) planted: Planted,
}

/// The next step of a read, given the answers so far.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::coordination) enum Step<V> {
    Wait,
    /// Ask these replicas for the full value.
    AskFull(Vec<NodeId>),
    /// The answers agree.
    Agreed(V),
    /// The answers disagreed and have been joined.
    Merged(Difference<V>),
}

/// The join of R full answers, and how each replica compares with it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::coordination) struct Difference<V> {
    pub(in crate::coordination) joined: V,
    /// The replicas whose answer equals the join.
    pub(in crate::coordination) holders: BTreeSet<NodeId>,
    /// The replicas that returned an older state.
    pub(in crate::coordination) older: Vec<NodeId>,
    /// The replicas that have nothing for the key, although others do.
    pub(in crate::coordination) absent: Vec<NodeId>,
}

/// Joins the answers for one key and compares each replica's answer with the join.
pub(in crate::coordination) fn difference<'a, V: Joinable + 'a>(
    answered: impl Iterator<Item = (NodeId, &'a V)> + Clone,
    planted: Planted,
) -> Difference<V> {
    let mut answers = answered.clone().map(|(_, answer)| answer);
    let mut joined = answers.next().cloned().unwrap_or_default();
    // Skip the join if all answers agree.
    if answers.clone().any(|answer| answer.differs(&joined)) {
        for answer in answers {
            joined.join(answer);
        }
    }
    if planted!(planted, OldestWins) {
        joined = answered.clone().map(|(_, answer)| answer).find(|a| a.differs(&joined)).cloned().unwrap_or(joined);
    }

    let mut difference = Difference { joined, ..Difference::default() };
    for (node, answer) in answered {
        if !answer.differs(&difference.joined) {
            difference.holders.insert(node);
        } else if *answer == V::default() {
            difference.absent.push(node);
        } else {
            difference.older.push(node);
        }
    }
    difference
}

impl<V: Joinable> Difference<V> {
    /// Returns the replicas that need a repair. If the join is an expired tombstone (`is_expired`),
    /// it must not spread, so replicas that have nothing count as holders.
    pub(in crate::coordination) fn take_stale_replicas(&mut self, is_expired: bool) -> Vec<NodeId> {
        if self.joined == V::default() {
            return Vec::new(); // There is nothing to send.
        }
        let mut lacking = core::mem::take(&mut self.older);
        let absent = core::mem::take(&mut self.absent);
        if is_expired {
            self.holders.extend(absent)
        } else {
            lacking.extend(absent)
        }
        lacking
    }
}

impl<V: Joinable> ReadState<V> {
    /// Records an answer. Returns `false` if the replica was not asked or has already answered.
    pub(in crate::coordination) fn note(&mut self, from: NodeId, answer: ReadAnswer<V>) -> bool {
        match (self.answers.get_mut(&from), &answer) {
            // This digest answers an earlier request. The full value is still to come.
            (Some(Answer::FullAsked), ReadAnswer::Digest(_)) => {}
            (Some(state @ (Answer::DigestAsked | Answer::FullAsked)), _) => *state = Answer::Given(answer),
            _ => return false,
        }
        true
    }

    /// Decides the next step from the answers so far.
    pub(in crate::coordination) fn step(&mut self, key: &Key) -> Step<V> {
        let full_answers = self.full_answers().count();
        let is_digest = |answer: &Answer<V>| matches!(answer, Answer::Given(ReadAnswer::Digest(_)));
        let digests = self.nodes_where(is_digest).count();
        let double_counted =
            usize::from(planted!(self.planted, SpeculativeCountsTwice) && self.retried && full_answers > 0);
        let is_full = |answer: &Answer<V>| matches!(answer, Answer::Given(ReadAnswer::Full(_)));

        if !self.merging {
            let has_answered = |answer: &Answer<V>| is_full(answer) || is_digest(answer);
            if full_answers + digests + double_counted < self.needed
                || self.count_primaries_where(has_answered) < self.primaries
                || !self.zones.is_met(self.answered())
            {
                return Step::Wait;
            }

            let Some(first) = self.first_full() else {
                // The replica asked for the value is silent or has not caught up.
                let asked = self.answers.values().any(|answer| *answer == Answer::FullAsked);
                return if asked { Step::Wait } else { self.ask_full(self.nodes_where(is_digest).take(1).collect()) };
            };
            if self.all_agree(key, first) || planted!(self.planted, DigestMismatchIgnored) {
                return Step::Agreed(first.clone());
            }
            self.merging = true;
        }

        if full_answers + double_counted < self.needed
            || self.count_primaries_where(is_full) < self.primaries
            || !self.zones.is_met(self.nodes_where(is_full))
        {
            return if digests == 0 { Step::Wait } else { self.ask_full(self.nodes_where(is_digest).collect()) };
        }
        Step::Merged(difference(self.full_answers(), self.planted))
    }

    /// Returns the full answers in node order.
    fn full_answers(&self) -> impl Iterator<Item = (NodeId, &V)> + Clone {
        self.answers.iter().filter_map(|(node, answer)| match answer {
            Answer::Given(ReadAnswer::Full(value)) => Some((*node, value)),
            _ => None,
        })
    }

    pub(in crate::coordination) fn first_full(&self) -> Option<&V> {
        self.full_answers().next().map(|(_, value)| value)
    }

    /// Returns the replicas that have sent a value or a digest.
    fn answered(&self) -> impl Iterator<Item = NodeId> + Clone {
        self.nodes_where(|answer| matches!(answer, Answer::Given(ReadAnswer::Digest(_) | ReadAnswer::Full(_))))
    }

    /// Returns whether enough replicas in the zone of `node` were asked, and whether enough have answered.
    pub(in crate::coordination) fn zone_progress(&self, node: NodeId) -> (bool, bool) {
        let asked = self.nodes_where(|answer| !matches!(answer, Answer::Given(ReadAnswer::CatchingUp)));
        (!self.zones.wants(node, asked), !self.zones.wants(node, self.answered()))
    }

    fn nodes_where(&self, predicate: impl Fn(&Answer<V>) -> bool + Clone) -> impl Iterator<Item = NodeId> + Clone {
        self.answers.iter().filter(move |(_, answer)| predicate(answer)).map(|(node, _)| *node)
    }

    /// Counts the primary replicas whose answer matches the predicate.
    fn count_primaries_where(&self, predicate: impl Fn(&Answer<V>) -> bool + Clone) -> usize {
        self.nodes_where(predicate).filter(|node| !self.fallbacks.contains_key(node)).count()
    }

    /// Returns whether every value and digest received so far matches `value`.
    fn all_agree(&self, key: &Key, value: &V) -> bool {
        let digest = LazyCell::new(|| value.digest(key, self.planted));
        self.answers.values().all(|answer| match answer {
            Answer::Given(ReadAnswer::Full(other)) => !other.differs(value),
            Answer::Given(ReadAnswer::Digest(other)) => *other == *digest,
            Answer::DigestAsked | Answer::FullAsked | Answer::Given(ReadAnswer::CatchingUp) => true,
        })
    }

    /// Marks `nodes` as asked for the full value, and returns the step that asks them.
    fn ask_full(&mut self, nodes: Vec<NodeId>) -> Step<V> {
        for node in &nodes {
            self.answers.insert(*node, Answer::FullAsked);
        }
        Step::AskFull(nodes)
    }

    /// Returns the replica that a contacted node answers for, which is the node itself unless it is
    /// a fallback.
    pub(in crate::coordination) fn owner(&self, node: NodeId) -> NodeId {
        self.fallbacks.get(&node).copied().unwrap_or(node)
    }

    /// Counts the answers that have arrived or may still arrive. Replicas that are down may return
    /// before the deadline, but replicas that are catching up are excluded.
    pub(in crate::coordination) fn possible_answers(&self) -> usize {
        let catching_up = |answer: &Answer<V>| *answer == Answer::Given(ReadAnswer::CatchingUp);
        self.answers.len() - self.nodes_where(catching_up).count() + self.uncontacted.len()
    }

    /// Returns the contacted replicas that have not answered.
    pub(in crate::coordination) fn silent(&self) -> Vec<NodeId> {
        self.nodes_where(|answer| matches!(answer, Answer::DigestAsked | Answer::FullAsked)).collect()
    }

    /// Returns whether `holders` satisfy the read's level, including its primary replicas.
    pub(in crate::coordination) fn is_quorum(&self, holders: &BTreeSet<NodeId>) -> bool {
        let primaries = holders.iter().filter(|node| !self.fallbacks.contains_key(node));
        holders.len() >= self.needed
            && primaries.count() >= self.primaries
            && self.zones.is_met(holders.iter().copied())
    }

    /// Returns the options with which to restart this read.
    pub(in crate::coordination) fn options(&self) -> ReadOptions {
        let level = |count| self.zones.level().unwrap_or(Level::of(count));
        ReadOptions { level: level(self.needed), primaries: (self.primaries > 0).then(|| level(self.primaries)) }
    }

    pub(in crate::coordination) fn timeout_message(&self) -> String {
        if let Some(repair) = &self.repair {
            let holders = self.zones.shortfall(repair.holders.iter().copied());
            let holders = holders.unwrap_or_else(|| format!("{} of {}", repair.holders.len(), self.needed));
            return format!("the replicas disagreed and {holders} came to hold the newest version");
        }
        let answers = self.zones.shortfall(self.answered());
        answers.unwrap_or_else(|| format!("{} of {} replicas", self.answered().count(), self.needed))
            + " answered the read"
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::common::types::{Value, Version, WallTime};
    use crate::storage::causal::{ActorId, Dot, VersionVector};
    use crate::storage::joinable::{Register, Siblings};
    use crate::storage::table::version_digest;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const C: NodeId = NodeId(3);

    fn key() -> Key {
        Key(b"k".to_vec())
    }
    fn version(stamp: u64) -> Version {
        Version { stamp: WallTime(stamp), value: Some(Value(vec![7])) }
    }
    fn full(stamp: u64) -> ReadAnswer<Register> {
        ReadAnswer::Full(Some(version(stamp)))
    }
    fn digest(stamp: u64) -> ReadAnswer<Register> {
        ReadAnswer::Digest(version_digest(&key(), Some(&version(stamp))))
    }
    /// Returns a read with R = 2 that asked A for the value and B for the digest.
    fn work() -> ReadState<Register> {
        ReadState {
            needed: 2,
            primaries: 0,
            fallbacks: NodeMap::new(),
            zones: ZoneQuorum::default(),
            retried: false,
            uncontacted: vec![C],
            answers: NodeMap::from_iter([(A, Answer::FullAsked), (B, Answer::DigestAsked)]),
            merging: false,
            repair: None,
            planted: Planted::NONE,
        }
    }

    /// Records each answer, and asserts that it is accepted and leads to the expected step.
    fn check(work: &mut ReadState<Register>, rows: Vec<(NodeId, ReadAnswer<Register>, Step<Register>)>) {
        for (line, (from, answer, expected)) in rows.into_iter().enumerate() {
            assert!(work.note(from, answer), "row {line}");
            assert_eq!(work.step(&key()), expected, "row {line}");
        }
    }

    #[test]
    fn equal_answers_agree_in_any_order() {
        check(&mut work(), vec![(A, full(5), Step::Wait), (B, digest(5), Step::Agreed(Some(version(5))))]);
        check(&mut work(), vec![(B, digest(5), Step::Wait), (A, full(5), Step::Agreed(Some(version(5))))]);
        let nothing = ReadAnswer::Digest(version_digest(&key(), None));
        check(&mut work(), vec![(B, nothing, Step::Wait), (A, ReadAnswer::Full(None), Step::Agreed(None))]);
    }

    #[test]
    fn a_fallback_replica_counts_toward_the_level_and_never_as_a_primary() {
        let with_fallback = || {
            let mut work = ReadState { primaries: 2, fallbacks: NodeMap::from_iter([(B, NodeId(4))]), ..work() };
            work.answers.insert(C, Answer::DigestAsked);
            work
        };
        assert_eq!(with_fallback().options().primaries, Some(Level::of(2)));
        assert!(with_fallback().is_quorum(&[A, C].into()) && !with_fallback().is_quorum(&[A, B].into()));
        let agreed = Step::Agreed(Some(version(5)));
        check(&mut with_fallback(), vec![(A, full(5), Step::Wait), (B, digest(5), Step::Wait), (C, digest(5), agreed)]);
        // After a mismatch, the read needs full values from two primaries.
        let ask = Step::AskFull(vec![B, C]);
        let rows =
            vec![(A, full(5), Step::Wait), (B, digest(5), Step::Wait), (C, digest(6), ask), (B, full(5), Step::Wait)];
        let mut work = with_fallback();
        check(&mut work, rows);
        assert!(work.note(C, full(6)));
        assert!(matches!(work.step(&key()), Step::Merged(Difference { joined, .. }) if joined == Some(version(6))));
    }

    #[test]
    fn a_mismatch_asks_for_versions_and_names_the_stale() {
        let merged = Step::Merged(Difference {
            joined: Some(version(6)),
            holders: BTreeSet::from([B]),
            older: vec![A],
            absent: vec![],
        });
        check(
            &mut work(),
            vec![(A, full(5), Step::Wait), (B, digest(6), Step::AskFull(vec![B])), (B, full(6), merged)],
        );
    }

    #[test]
    fn a_transient_mismatch_needs_no_repair() {
        let merged = Step::Merged(Difference {
            joined: Some(version(5)),
            holders: BTreeSet::from([A, B]),
            ..Difference::default()
        });
        check(
            &mut work(),
            vec![(A, full(5), Step::Wait), (B, digest(4), Step::AskFull(vec![B])), (B, full(5), merged)],
        );
    }

    #[test]
    fn the_version_is_asked_elsewhere_when_its_replica_has_not_caught_up() {
        let mut work = work();
        work.answers.insert(C, Answer::DigestAsked);
        check(
            &mut work,
            vec![
                (A, ReadAnswer::CatchingUp, Step::Wait),
                (B, digest(5), Step::Wait),
                (C, digest(5), Step::AskFull(vec![B])),
                (B, full(5), Step::Agreed(Some(version(5)))),
            ],
        );
    }

    #[test]
    fn unsolicited_and_duplicate_answers_do_not_count() {
        let mut work = work();
        assert!(!work.note(C, full(9)));
        assert!(work.note(A, full(5)));
        assert!(!work.note(A, full(6)), "a second answer");
        assert_eq!(work.step(&key()), Step::Wait);
    }

    #[test]
    fn a_late_digest_does_not_replace_the_version_that_was_asked_for() {
        let mut work = work();
        work.answers.insert(B, Answer::FullAsked);
        assert!(work.note(B, digest(5)));
        assert!(work.note(A, full(5)));
        assert_eq!(work.step(&key()), Step::Wait);
        assert!(work.note(B, full(5)));
        assert_eq!(work.step(&key()), Step::Agreed(Some(version(5))));
    }
    /// A and B have the same values, but only B knows that C's extra value was deleted.
    #[test]
    fn a_delete_known_to_one_replica_wins() {
        let by = |node| Dot { actor: ActorId::of_store(node, 1), counter: 1 };
        let value = |byte| Some(Value(vec![byte]));
        let mut a = Siblings::default();
        a.write(&VersionVector::default(), by(A), value(1));
        let mut c = a.clone();
        c.write(&VersionVector::default(), by(C), value(2));
        let mut b = c.clone();
        let mut seen = VersionVector::default();
        seen.raise(by(C).actor, 1);
        b.write(&seen, by(B), None);
        let mut found = difference([(A, &a), (B, &b), (C, &c)].into_iter(), Planted::NONE);
        assert_eq!(found.joined.values(), a.values());
        assert_eq!(found.take_stale_replicas(false), [C]);
    }
}
