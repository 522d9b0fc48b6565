//! Merges the pages that replicas return for one scan of a key range. This module has no side
//! effects. R is the read quorum, and a *preference list* is the list of replicas of one range of
//! the ring.
//!
//! Each contacted node returns its entries from a start key up to its limit, including tombstones.
//! The node then *covers* the range up to its last entry. A key is *decided* when R of its replicas
//! cover it, and their answers are merged as in a read. The *frontier* is the first position that
//! is not decided.
//!
//! This provides *short-read protection*. Nothing is known about a replica beyond the last row of a
//! truncated page, so it does not count there until it is asked again, even if other replicas'
//! tombstones shadow all of its rows.
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::api::peer::ScanAnswer;
use crate::common::collect::{by_insertion, heapsort, sorted_distinct};
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, NodeId, NodeMap};
use crate::coordination::read::digests::{Difference, difference};
use crate::coordination::zone_quorum::ZoneQuorum;
use crate::planted;
use crate::planted::Planted;
use crate::storage::joinable::Joinable;

/// The part of the range that a node's pages cover.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::coordination) enum Covered {
    /// Up to this bound, exclusive.
    Below(KeyBound),
    /// To the end of the range.
    All,
}

impl Covered {
    /// Returns whether the key is covered.
    fn covers(&self, key: &Key) -> bool {
        match self {
            Covered::Below(bound) => key.0 < bound.0,
            Covered::All => true,
        }
    }
}

/// The scan's state for one contacted node.
#[derive(Debug)]
struct NodePages<V> {
    /// The node's entries that are not decided yet.
    entries: BTreeMap<Key, V>,
    covered: Covered,
    /// The start of the outstanding page request.
    asked: Option<KeyBound>,
    /// Whether the node is catching up, in which case it does not count.
    catching_up: bool,
}

/// The pages of one scan.
#[derive(Debug)]
pub(in crate::coordination) struct ScanPages<V> {
    range: KeyRange,
    /// The required number of answers per key (R).
    needed: usize,
    pub(super) zones: ZoneQuorum,
    /// The distinct preference lists of the ring, or their parts in each zone, with the answers that each needs.
    lists: Vec<(Vec<NodeId>, usize)>,
    nodes: NodeMap<NodePages<V>>,
    /// The part of the range that is decided.
    decided: Covered,
    planted: Planted,
}

impl<V: Joinable> ScanPages<V> {
    pub(in crate::coordination) fn new(
        range: KeyRange,
        needed: usize,
        zones: ZoneQuorum,
        lists: Vec<Vec<NodeId>>,
        planted: Planted,
    ) -> ScanPages<V> {
        let decided = Covered::Below(range.from.clone());
        let lists = sorted_distinct(lists.iter().flat_map(|list| zones.groups(list, needed)));
        ScanPages { range, needed, zones, lists, nodes: NodeMap::new(), decided, planted }
    }

    /// Selects enough `candidates`, in order of preference, for R answers per key. Returns `None`
    /// if there are too few.
    pub(in crate::coordination) fn choose(&self, candidates: &[NodeId]) -> Option<Vec<NodeId>> {
        let mut chosen: Vec<NodeId> = Vec::new();
        for (list, needed) in &self.lists {
            let already_chosen = list.iter().filter(|node| chosen.contains(node)).count();
            let further = candidates.iter().filter(|node| list.contains(node) && !chosen.contains(node));
            let further: Vec<NodeId> = further.take(needed.saturating_sub(already_chosen)).copied().collect();
            if already_chosen + further.len() < *needed {
                return None;
            }
            chosen.extend(further);
        }
        Some(chosen)
    }

    pub(in crate::coordination) fn is_contacted(&self, node: NodeId) -> bool {
        self.nodes.contains_key(&node)
    }

    /// Adds a node to the scan and returns the range to request from it.
    pub(in crate::coordination) fn contact(&mut self, node: NodeId) -> KeyRange {
        let from = match &self.decided {
            Covered::Below(bound) => bound.clone(),
            Covered::All => self.range.from.clone(),
        };
        let pages = NodePages {
            entries: BTreeMap::new(),
            covered: Covered::Below(from.clone()),
            asked: Some(from.clone()),
            catching_up: false,
        };
        self.nodes.insert(node, pages);
        KeyRange { from, to: self.range.to.clone() }
    }

    /// Records a page. Returns `false` if it is malformed or matches no outstanding request.
    pub(in crate::coordination) fn note(&mut self, node: NodeId, from: &KeyBound, answer: ScanAnswer<V>) -> bool {
        let range = &self.range;
        let Some(pages) = self.nodes.get_mut(&node).filter(|pages| pages.asked.as_ref() == Some(from)) else {
            return false;
        };

        match answer {
            ScanAnswer::CatchingUp => pages.catching_up = true,
            ScanAnswer::Page { entries, more } => {
                let inside = entries.iter().all(|(key, _)| key.0 >= from.0 && range.contains(key));
                if !inside || !entries.is_sorted_by(|(a, _), (b, _)| a < b) || (more && entries.is_empty()) {
                    return false;
                }
                let more = more && !planted!(self.planted, NoShortReadProtection);
                // `KeyBound::behind` returns the first position after the key.
                let last = if more { entries.last().map(|(key, _)| KeyBound::behind(key)) } else { None };
                pages.covered = last.map_or(Covered::All, Covered::Below);
                // Drop the entries of a late page that other replicas have already decided.
                pages.entries.extend(entries.into_iter().filter(|(key, _)| !self.decided.covers(key)));
            }
        }

        pages.asked = None;
        true
    }

    /// Returns the first position that is not decided.
    fn frontier(&self) -> Covered {
        let coverage_of_list = |(list, needed): &(Vec<NodeId>, usize)| {
            let answers = list.iter().filter_map(|node| self.nodes.get(node)).filter(|pages| !pages.catching_up);
            let mut covered: Vec<&Covered> = answers.map(|pages| &pages.covered).collect();
            heapsort(&mut covered);
            // At least R nodes of the list cover the range up to the R-th highest bound.
            let index = covered.len().checked_sub(*needed);
            index.map_or(self.decided.clone(), |index| covered[index].clone())
        };
        self.lists.iter().map(coverage_of_list).min().expect("a ring has ranges").max(self.decided.clone())
    }

    /// Decides the keys up to the frontier in order, by merging the answers of the replicas that
    /// cover each key. Stops after the first key for which `is_page_full` returns `true`.
    pub(in crate::coordination) fn decide(
        &mut self,
        replicas: impl Fn(&Key) -> Vec<NodeId>,
        mut is_page_full: impl FnMut(&Key, &Difference<V>) -> bool,
    ) -> Vec<(Key, Difference<V>)> {
        let absent = V::default();
        let mut frontier = self.frontier();
        let keys = self.nodes.values().flat_map(|pages| pages.entries.keys());
        let keys: BTreeSet<Key> = by_insertion(keys.filter(|key| frontier.covers(key)).cloned());

        let mut all = Vec::new();
        for key in keys {
            let answers: Vec<(NodeId, &V)> = replicas(&key)
                .into_iter()
                .filter_map(|node| Some((node, self.nodes.get(&node)?)))
                .filter(|(_, pages)| !pages.catching_up && pages.covered.covers(&key))
                .map(|(node, pages)| (node, pages.entries.get(&key).unwrap_or(&absent)))
                .collect();

            let difference = difference(answers.into_iter(), self.planted);
            let stop = is_page_full(&key, &difference);
            let behind = KeyBound::behind(&key);
            all.push((key, difference));
            if stop {
                frontier = Covered::Below(behind);
                break;
            }
        }

        for (_, pages) in &mut self.nodes {
            pages.entries.retain(|key, _| !frontier.covers(key));
        }
        self.decided = frontier;
        all
    }

    /// Returns the start of the client's next page, or `None` if the entire range is decided.
    pub(in crate::coordination) fn next(&self) -> Option<KeyBound> {
        match &self.decided {
            Covered::Below(bound) => Some(bound.clone()),
            Covered::All => None,
        }
    }

    /// Returns the nodes whose truncated pages hold back the frontier, and the range to request
    /// from each.
    pub(in crate::coordination) fn ask_again(&mut self) -> Vec<(NodeId, KeyRange)> {
        let mut asks = Vec::new();
        for (node, pages) in &mut self.nodes {
            let Covered::Below(bound) = &pages.covered else { continue };
            if pages.asked.is_none() && !pages.catching_up && pages.covered <= self.decided {
                // Other replicas may have decided keys beyond this node's coverage.
                let from = match &self.decided {
                    Covered::Below(decided) => decided.clone().max(bound.clone()),
                    Covered::All => continue,
                };
                pages.asked = Some(from.clone());
                pages.covered = Covered::Below(from.clone());
                asks.push((*node, KeyRange { from, to: self.range.to.clone() }));
            }
        }
        asks
    }

    pub(in crate::coordination) fn needed(&self) -> usize {
        self.needed
    }

    /// Counts the nodes that have answered and are not catching up.
    pub(in crate::coordination) fn answered(&self) -> usize {
        self.nodes.values().filter(|pages| pages.asked.is_none() && !pages.catching_up).count()
    }

    pub(in crate::coordination) fn contacted(&self) -> usize {
        self.nodes.len()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::common::types::{Value, Version, WallTime};
    use crate::storage::joinable::Register;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    fn key(name: &str) -> Key {
        Key(name.as_bytes().to_vec())
    }
    fn bound(name: &str) -> KeyBound {
        KeyBound(name.as_bytes().to_vec())
    }
    /// Parses an entry. `a5` is a value for key `a` with timestamp 5, and `a-5` is a tombstone.
    fn entry(text: &str) -> (Key, Register) {
        let (name, rest) = text.split_at(1);
        let value = (!rest.starts_with('-')).then(|| Value(vec![1]));
        let stamp = rest.trim_start_matches('-').parse().expect("a stamp");
        (key(name), Some(Version { stamp: WallTime(stamp), value }))
    }
    fn page(entries: &[&str], more: bool) -> ScanAnswer<Register> {
        ScanAnswer::Page { entries: entries.iter().map(|text| entry(text)).collect(), more }
    }
    /// Returns a scan with R = 2 that has contacted A and B.
    fn pages() -> ScanPages<Register> {
        let mut pages = ScanPages::new(KeyRange::default(), 2, ZoneQuorum::default(), vec![vec![A, B]], Planted::NONE);
        for node in [A, B] {
            assert_eq!(pages.contact(node), KeyRange::default());
        }
        pages
    }
    fn decide(pages: &mut ScanPages<Register>) -> Vec<(Key, u64)> {
        let decided = pages.decide(|_| vec![A, B], |_, _| false);
        let newest = |(key, difference): (Key, Difference<Register>)| {
            (key, difference.joined.expect("a replica stores the key").stamp.0)
        };
        decided.into_iter().map(newest).collect()
    }

    #[test]
    fn nothing_is_decided_behind_the_last_row_of_a_replica_that_reached_its_limit() {
        let mut pages = pages();
        // B deleted A's first two keys. A reached its limit before `c`, which only A holds.
        assert!(pages.note(A, &bound(""), page(&["a1", "b1"], true)));
        assert_eq!(decide(&mut pages), []);
        assert!(pages.note(B, &bound(""), page(&["a-2", "b-2", "d4"], false)));
        assert_eq!(decide(&mut pages), [(key("a"), 2), (key("b"), 2)]);
        assert_eq!(pages.next(), Some(bound("b\0")));
        let ask = (A, KeyRange { from: bound("b\0"), to: None });
        assert_eq!(pages.ask_again(), [ask]);
        assert_eq!(pages.ask_again(), [], "a request is in flight");
        assert!(pages.note(A, &bound("b\0"), page(&["c3"], false)));
        assert_eq!(decide(&mut pages), [(key("c"), 3), (key("d"), 4)]);
        assert_eq!(pages.next(), None);
    }

    #[test]
    fn a_late_answer_does_not_reopen_decided_rows() {
        let c = NodeId(3);
        let lists = vec![vec![A, B, c]];
        let mut pages = ScanPages::new(KeyRange::default(), 2, ZoneQuorum::default(), lists, Planted::NONE);
        for node in [A, B, c] {
            pages.contact(node);
        }
        for node in [A, B] {
            assert!(pages.note(node, &bound(""), page(&["a1", "b1"], true)));
        }
        assert_eq!(decide(&mut pages), [(key("a"), 1), (key("b"), 1)]);
        assert!(pages.note(c, &bound(""), page(&["a1", "b1", "c1"], false)));
        assert_eq!(decide(&mut pages), [], "a and b have been returned");
        pages.ask_again();
        assert!(pages.note(A, &bound("b\0"), page(&["c1"], false)));
        assert_eq!(decide(&mut pages), [(key("c"), 1)]);
        assert_eq!(pages.next(), None);
    }

    #[test]
    fn a_replica_that_is_catching_up_decides_nothing() {
        let mut pages = pages();
        assert!(pages.note(A, &bound(""), page(&["a1"], false)));
        assert!(pages.note(B, &bound(""), ScanAnswer::CatchingUp));
        assert_eq!(decide(&mut pages), []);
        assert_eq!(pages.ask_again(), []);
    }

    #[test]
    fn unsolicited_and_malformed_pages_are_rejected() {
        let mut pages = pages();
        assert!(!pages.note(NodeId(9), &bound(""), page(&[], false)), "not contacted");
        assert!(!pages.note(A, &bound("x"), page(&[], false)), "the page answers another request");
        assert!(!pages.note(A, &bound(""), page(&["b1", "a1"], false)), "out of order");
        assert!(!pages.note(A, &bound(""), page(&[], true)), "no progress");
        assert!(pages.note(A, &bound(""), page(&["a1"], false)));
        assert!(!pages.note(A, &bound(""), page(&["a1"], false)), "a second answer");
    }

    #[test]
    fn a_scan_selects_few_nodes_that_cover_every_list() {
        let lists = Vec::from([[1, 2, 3], [2, 3, 4], [3, 4, 1], [4, 1, 2]].map(|list| list.map(NodeId).to_vec()));
        let pages =
            ScanPages::<Register>::new(KeyRange::default(), 2, ZoneQuorum::default(), lists.clone(), Planted::NONE);
        let all = [1, 2, 3, 4].map(NodeId);
        let chosen = pages.choose(&all).expect("enough");
        assert!(chosen.len() <= 3, "{chosen:?}");
        assert!(lists.iter().all(|list| list.iter().filter(|node| chosen.contains(node)).count() >= 2));
        assert_eq!(pages.choose(&all[..2]), None);
    }

    #[test]
    fn a_full_page_ends_after_its_last_row() {
        let mut pages = pages();
        for node in [A, B] {
            assert!(pages.note(node, &bound(""), page(&["a1", "b1", "c1"], false)));
        }
        let decided = pages.decide(|_| vec![A, B], |decided, _| *decided == key("b"));
        assert_eq!(decided.len(), 2);
        assert_eq!(pages.next(), Some(bound("b\0")));
    }
}
