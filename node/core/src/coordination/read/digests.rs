//! Digest reads: the answers of one read and what follows from them. A pure judge without effects; what is done about it is in `read`,
//! `read_repair` and `speculative_retry`.
//!
//! The *merge listener* is [`difference`]: of any number of answers about one key it makes their join and says for each replica how
//! its answer differs. Reads of keys and scans share it.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::LazyCell;

use crate::api::client::{Level, ReadOptions};
use crate::api::peer::ReadAnswer;
use crate::common::types::{Key, NodeId, NodeMap};
use crate::planted;
use crate::planted::Planted;
use crate::storage::joinable::Joinable;

/// What a contacted replica said.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::coordination) enum Answer<V> {
    /// Nothing yet; a digest was asked for.
    DigestAsked,
    /// Nothing yet; the value was asked for.
    FullAsked,
    Given(ReadAnswer<V>),
}

/// Writing the join of the answers to replicas that lack some of it.
#[derive(Debug)]
pub(in crate::coordination) struct Repair<V> {
    pub(in crate::coordination) joined: V,
    /// Hold it durably.
    pub(in crate::coordination) holders: BTreeSet<NodeId>,
    /// Were sent it.
    pub(in crate::coordination) sent: BTreeSet<NodeId>,
}

/// A read in work.
#[derive(Debug)]
pub(in crate::coordination) struct ReadWork<V> {
    pub(in crate::coordination) needed: usize,
    /// Of these, replicas of the key itself.
    pub(in crate::coordination) primaries: usize,
    /// Fallback replicas that may be or were contacted, with the replicas in whose place they answer.
    pub(in crate::coordination) fallbacks: NodeMap<NodeId>,
    /// A further replica was asked, or the silent again.
    pub(in crate::coordination) retried: bool,
    /// Replicas that may still be contacted, in this read's order.
    pub(in crate::coordination) uncontacted: Vec<NodeId>,
    pub(in crate::coordination) answers: NodeMap<Answer<V>>,
    /// The first answers did not agree: only full answers help.
    pub(in crate::coordination) merging: bool,
    pub(in crate::coordination) repair: Option<Repair<V>>,
    pub(in crate::coordination) planted: Planted,
}

/// What to do with the answers so far.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::coordination) enum Step<V> {
    Wait,
    /// Ask these for the value itself.
    AskFull(Vec<NodeId>),
    /// The answers agree.
    Agreed(V),
    /// Their join, and the difference of each replica to it.
    Merged(Difference<V>),
}

/// What the merge of R full answers found.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::coordination) struct Difference<V> {
    pub(in crate::coordination) joined: V,
    /// Answered as much.
    pub(in crate::coordination) holders: BTreeSet<NodeId>,
    /// Answered something older.
    pub(in crate::coordination) older: Vec<NodeId>,
    /// Answered that they know nothing, where others know something.
    pub(in crate::coordination) absent: Vec<NodeId>,
}

/// The merge listener: what each replica answered about one key against the join of the answers.
pub(in crate::coordination) fn difference<'a, V: Joinable + 'a>(
    answered: impl Iterator<Item = (NodeId, &'a V)> + Clone,
    planted: Planted,
) -> Difference<V> {
    let mut answers = answered.clone().map(|(_, answer)| answer);
    let mut joined = answers.next().cloned().unwrap_or_default();
    // Where they agree there is nothing to join.
    if answers.clone().any(|answer| answer.differs(&joined)) {
        answers.for_each(|answer| joined.join(answer));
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
    /// Who lacks some of the join and is to be sent it, each exactly that. Of what is gone, knowing nothing is as good, and it must
    /// not spread: those that know nothing hold it as well as they ever will.
    pub(in crate::coordination) fn lacking(&mut self, is_gone: bool) -> Vec<NodeId> {
        if self.joined == V::default() {
            return Vec::new(); // There is nothing to send.
        }
        let mut lacking = core::mem::take(&mut self.older);
        let absent = core::mem::take(&mut self.absent);
        if is_gone {
            self.holders.extend(absent)
        } else {
            lacking.extend(absent)
        }
        lacking
    }
}

impl<V: Joinable> ReadWork<V> {
    /// Notes an answer; false when this replica was not asked, or has answered before.
    pub(in crate::coordination) fn note(&mut self, from: NodeId, answer: ReadAnswer<V>) -> bool {
        match (self.answers.get_mut(&from), &answer) {
            // A digest that was asked for before the value was: the value is still to come.
            (Some(Answer::FullAsked), ReadAnswer::Digest(_)) => {}
            (Some(state @ (Answer::DigestAsked | Answer::FullAsked)), _) => *state = Answer::Given(answer),
            _ => return false,
        }
        true
    }

    /// Judges the answers so far.
    pub(in crate::coordination) fn step(&mut self, key: &Key) -> Step<V> {
        let fulls = self.fulls().count();
        let is_digest = |answer: &Answer<V>| matches!(answer, Answer::Given(ReadAnswer::Digest(_)));
        let digests = self.nodes_that(is_digest).count();
        let twice = usize::from(planted!(self.planted, SpeculativeCountsTwice) && self.retried && fulls > 0);
        let is_full = |answer: &Answer<V>| matches!(answer, Answer::Given(ReadAnswer::Full(_)));
        if !self.merging {
            let told = |answer: &Answer<V>| is_full(answer) || is_digest(answer);
            if fulls + digests + twice < self.needed || self.primaries_that(told) < self.primaries {
                return Step::Wait;
            }
            let Some(first) = self.first_full() else {
                // The replica asked for the value is silent or has not caught up.
                let asked = self.answers.values().any(|answer| *answer == Answer::FullAsked);
                return if asked { Step::Wait } else { self.ask_full(self.nodes_that(is_digest).take(1).collect()) };
            };
            if self.all_agree(key, first) || planted!(self.planted, DigestMismatchIgnored) {
                return Step::Agreed(first.clone());
            }
            self.merging = true;
        }
        if fulls + twice < self.needed || self.primaries_that(is_full) < self.primaries {
            return if digests == 0 { Step::Wait } else { self.ask_full(self.nodes_that(is_digest).collect()) };
        }
        Step::Merged(difference(self.fulls(), self.planted))
    }

    /// The full answers, in the order of the nodes.
    fn fulls(&self) -> impl Iterator<Item = (NodeId, &V)> + Clone {
        self.answers.iter().filter_map(|(node, answer)| match answer {
            Answer::Given(ReadAnswer::Full(value)) => Some((*node, value)),
            _ => None,
        })
    }

    pub(in crate::coordination) fn first_full(&self) -> Option<&V> {
        self.fulls().next().map(|(_, value)| value)
    }

    fn nodes_that(&self, is: impl Fn(&Answer<V>) -> bool) -> impl Iterator<Item = NodeId> {
        self.answers.iter().filter(move |(_, answer)| is(answer)).map(|(node, _)| *node)
    }

    /// Replicas of the key itself whose answer is such.
    fn primaries_that(&self, is: impl Fn(&Answer<V>) -> bool) -> usize {
        self.nodes_that(is).filter(|node| !self.fallbacks.contains_key(node)).count()
    }

    fn all_agree(&self, key: &Key, value: &V) -> bool {
        let digest = LazyCell::new(|| value.digest(key, self.planted));
        self.answers.values().all(|answer| match answer {
            Answer::Given(ReadAnswer::Full(other)) => !other.differs(value),
            Answer::Given(ReadAnswer::Digest(other)) => *other == *digest,
            Answer::DigestAsked | Answer::FullAsked | Answer::Given(ReadAnswer::CatchingUp) => true,
        })
    }

    fn ask_full(&mut self, nodes: Vec<NodeId>) -> Step<V> {
        self.answers.extend(nodes.iter().map(|node| (*node, Answer::FullAsked)));
        Step::AskFull(nodes)
    }

    /// The replica that a contacted node answers for: itself, or the one in whose place it is asked.
    pub(in crate::coordination) fn owner(&self, node: NodeId) -> NodeId {
        self.fallbacks.get(&node).copied().unwrap_or(node)
    }

    /// Answers that count or may still come. Replicas held for dead now may come back before the deadline, those that are catching up
    /// will not.
    pub(in crate::coordination) fn hopeful(&self) -> usize {
        let catching_up = |answer: &Answer<V>| *answer == Answer::Given(ReadAnswer::CatchingUp);
        self.answers.len() - self.nodes_that(catching_up).count() + self.uncontacted.len()
    }

    /// Contacted replicas that have said nothing yet.
    pub(in crate::coordination) fn silent(&self) -> Vec<NodeId> {
        self.nodes_that(|answer| matches!(answer, Answer::DigestAsked | Answer::FullAsked)).collect()
    }

    /// What it was asked with.
    pub(in crate::coordination) fn options(&self) -> ReadOptions {
        let primaries = (self.primaries > 0).then(|| Level::of(self.primaries));
        ReadOptions { level: Level::of(self.needed), primaries }
    }

    pub(in crate::coordination) fn timeout_message(&self) -> String {
        if let Some(repair) = &self.repair {
            let holders = repair.holders.len();
            return format!("the replicas disagreed and {holders} of {} came to hold the newest version", self.needed);
        }
        let answered =
            self.nodes_that(|answer| matches!(answer, Answer::Given(ReadAnswer::Digest(_) | ReadAnswer::Full(_))));
        format!("{} of {} replicas answered the read", answered.count(), self.needed)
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
    /// R = 2: the version asked of A, the digest of B.
    fn work() -> ReadWork<Register> {
        ReadWork {
            needed: 2,
            primaries: 0,
            fallbacks: NodeMap::new(),
            retried: false,
            uncontacted: vec![C],
            answers: NodeMap::from_iter([(A, Answer::FullAsked), (B, Answer::DigestAsked)]),
            merging: false,
            repair: None,
            planted: Planted::NONE,
        }
    }

    /// Feeds (from, answer) rows; each must be taken, and the step after it is compared.
    fn check(work: &mut ReadWork<Register>, rows: Vec<(NodeId, ReadAnswer<Register>, Step<Register>)>) {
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
            let mut work = ReadWork { primaries: 2, fallbacks: NodeMap::from_iter([(B, NodeId(4))]), ..work() };
            work.answers.insert(C, Answer::DigestAsked);
            work
        };
        assert_eq!(with_fallback().options().primaries, Some(Level::of(2)));
        let agreed = Step::Agreed(Some(version(5)));
        check(&mut with_fallback(), vec![(A, full(5), Step::Wait), (B, digest(5), Step::Wait), (C, digest(5), agreed)]);
        // Where they differ, it takes the values of two primaries.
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
    fn a_mismatch_that_is_gone_when_the_version_comes_names_nobody() {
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
    fn who_was_not_asked_or_answered_before_does_not_count() {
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
    /// A and B answer the same values, and only B knows that what C has besides is removed.
    #[test]
    fn what_one_replica_knows_to_be_removed_stays_away() {
        let by = |node| Dot { actor: ActorId::of_store(node, 1), counter: 1 };
        let value = |byte| Some(Value(vec![byte]));
        let mut a = Siblings::default();
        a.write(&VersionVector::default(), by(A), value(1));
        let mut c = a.clone();
        c.write(&VersionVector::default(), by(C), value(2));
        let (mut b, mut seen) = (c.clone(), VersionVector::default());
        seen.raise(by(C).actor, 1);
        b.write(&seen, by(B), None);
        let mut found = difference([(A, &a), (B, &b), (C, &c)].into_iter(), Planted::NONE);
        assert_eq!(found.joined.values(), a.values());
        assert_eq!(found.lacking(false), [C]);
    }
}
