//! The initiator's state of one Merkle session, in which two replicas compare the hash trees of
//! their shared key ranges. A *question* is a request to the other replica, the *responder*. A
//! *page* lists the keys and digests of a leaf or a part of a leaf. The state consists of the
//! position in the trees and the question in flight.
//!
//! ```text
//! next_question: values wanted? -> Values
//!                leaves enough for a question, or no nodes left to descend? -> Leaves
//!                differing nodes? -> Nodes (their descendants)
//!                shared ranges left? -> Nodes (roots)
//!                nothing -> finished
//! apply_answer:  NodesDiffer -> queue the differing inner nodes and leaves
//!                LeavesReply -> merge the received values; queue the wanted keys and the
//!                               remainders of truncated pages
//!                ValuesAck   -> continue
//! ```
//!
//! The traversal is depth first, so a session stores at most one question's worth of nodes per
//! level.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

use super::pages::{
    LEAF_ENTRIES_MAX, LEAF_PAGES_MAX, LeafSpan, NODES_MAX, PAYLOAD_MAX, VERSIONS_MAX, is_storable, key_size,
    version_size,
};
use super::rateless::session::RatelessSession;
use super::rateless::{Malformed, RatelessCounters, Statistics};
use super::values::{digest_if_stored, take_wanted_values};
use super::{SessionReport, SyncCounters, SyncHost};
use crate::api::peer::{LeafEntry, LeafPage, Resume, SyncMessage, TreeNode};
use crate::common::collect::by_insertion;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Time};
use crate::planted;
use crate::ring::RangeId;
use crate::storage::table::{Record, Table};

/// The number of moved keys from which a session counts as a *transfer* of entire ranges.
pub(super) const TRANSFER_KEYS_MIN: u64 = 2_048;

/// A session that this node initiated.
#[derive(Debug)]
pub(super) struct Session {
    /// The time at which the question in flight times out.
    pub(super) deadline: Time,
    /// Whether a request waits for this session.
    pub(super) requested: bool,
    /// The statistics so far.
    pub(super) report: SessionReport,
    /// Whether the rate limit is delaying the next question.
    pub(super) is_throttled: bool,
    /// The payload bytes in both directions that have not been charged against the rate limit yet.
    pub(super) bytes_moved: u64,
    /// Whether the session compares full digests. It is `false` if the rateless phase ended with
    /// different fingerprints and no Merkle exchange checks its result.
    pub(super) is_confirmed: bool,
    /// The rateless phase, while it is in progress.
    rateless: Option<Box<RatelessSession>>,
    /// The ranges whose trees are compared, ascending.
    ranges: Vec<RangeId>,
    /// How many of the ranges' roots were asked about.
    ranges_asked: usize,
    /// The ranges that either phase found to differ.
    differing_ranges: BTreeSet<RangeId>,
    /// Inner nodes found to differ, the deepest last.
    nodes: Vec<TreeNode>,
    /// Whether the order of `nodes` has been shuffled.
    is_shuffled: bool,
    /// The uncompared remainders of the differing leaves.
    leaves: VecDeque<LeafRemainder>,
    /// Keys that the responder wants.
    wanted: VecDeque<Key>,
    /// The question in flight and its number.
    asked: Option<(u64, PendingQuestion)>,
}

/// A leaf, without the keys up to `after` if some were compared already.
#[derive(Debug)]
struct LeafRemainder {
    range: RangeId,
    leaf: u32,
    after: Option<Key>,
}

/// The subject of the question in flight, which is needed to validate its answer.
#[derive(Debug)]
enum PendingQuestion {
    Nodes(Vec<TreeNode>),
    Leaves(Vec<LeafSpan>),
    Values,
}

/// The next step of a session.
pub(super) enum Next<V> {
    /// Send this to the responder.
    Ask(SyncMessage<V>),
    /// All shared ranges are compared and repaired.
    Finished,
}

impl Session {
    /// Creates a session over the shared `ranges`. `is_rateless` makes it begin with rateless set
    /// reconciliation.
    pub(super) fn new(peer: NodeId, ranges: Vec<RangeId>, requested: bool, is_rateless: bool) -> Session {
        Session {
            deadline: Time(0),
            requested,
            report: SessionReport::new(peer),
            is_throttled: false,
            bytes_moved: 0,
            is_confirmed: true,
            rateless: is_rateless.then(|| Box::new(RatelessSession::new(ranges.clone()))),
            ranges,
            ranges_asked: 0,
            differing_ranges: BTreeSet::new(),
            nodes: Vec::new(),
            is_shuffled: false,
            leaves: VecDeque::new(),
            wanted: VecDeque::new(),
            asked: None,
        }
    }

    /// Builds the next question of the rateless phase. Returns `None` if that phase is over, after
    /// which the trees of the remaining ranges are compared. `must_confirm` makes every range remain
    /// whose fingerprints still differ.
    pub(super) fn next_rateless_question<H: SyncHost>(
        &mut self,
        question: u64,
        must_confirm: bool,
        host: &H,
        sync: &mut SyncCounters,
        rateless: &mut RatelessCounters,
    ) -> Option<SyncMessage<H::Stored>> {
        let statistics = &mut Statistics {
            report: &mut self.report,
            bytes_moved: &mut self.bytes_moved,
            differing_ranges: &mut self.differing_ranges,
            sync,
            rateless,
        };
        let message = self.rateless.as_mut()?.next_question(question, host, statistics);
        if message.is_none() {
            (self.ranges, self.is_confirmed) = self.rateless.take()?.finish(must_confirm, host.table_ref(), statistics);
        }
        message
    }

    /// Builds the next question, with the number `question`, or reports that the session has
    /// finished. `levels` is the number of tree levels to descend at once.
    pub(super) fn next_question<H: SyncHost>(
        &mut self,
        question: u64,
        levels: u8,
        host: &mut H,
        counters: &mut SyncCounters,
    ) -> Next<H::Stored> {
        assert!(self.asked.is_none(), "a second question while one is in flight");

        self.shuffle_transfer(question);
        let entries = take_wanted_values(&mut self.wanted, host, &mut counters.marks);
        let table = host.table();
        let (asked, message) = if !entries.is_empty() {
            if !self.wanted.is_empty() {
                counters.marks.hit(CoverageProbe::ValuesInPieces);
            }
            let bytes: usize = entries.iter().map(|(key, version)| version_size(key, version)).sum();
            self.bytes_moved += bytes as u64;
            counters.keys_sent += entries.len() as u64;
            self.report.keys_sent += entries.len() as u64;
            (PendingQuestion::Values, SyncMessage::Values { question, entries })
        } else if !self.leaves.is_empty() && (self.leaves.len() >= LEAF_PAGES_MAX || self.nodes.is_empty()) {
            let (spans, pages) = self.take_leaf_pages(table);
            if spans.iter().any(|span| span.until.is_some()) {
                counters.marks.hit(CoverageProbe::LeafInPages);
            }
            (PendingQuestion::Leaves(spans), SyncMessage::Leaves { question, pages })
        } else {
            let nodes = if self.nodes.is_empty() { self.roots() } else { self.descendants(table, levels) };
            if nodes.is_empty() {
                return Next::Finished;
            }
            let with_hash = |node: TreeNode| {
                let hash = table.node_hash(RangeId(node.range), node.level, node.position);
                (node, hash.expect("the walk stays inside the trees of owned ranges"))
            };
            let message = SyncMessage::Nodes { question, nodes: nodes.iter().copied().map(with_hash).collect() };
            (PendingQuestion::Nodes(nodes), message)
        };

        self.asked = Some((question, asked));
        self.report.rounds += 1;
        Next::Ask(message)
    }

    /// Applies an answer if it is valid and matches the question in flight, and returns whether it
    /// did. Any other answer changes nothing.
    ///
    /// # Errors
    /// Returns an error for a malformed reply in the rateless phase. The session can continue.
    pub(super) fn apply_answer<H: SyncHost>(
        &mut self,
        message: SyncMessage<H::Stored>,
        host: &mut H,
        sync: &mut SyncCounters,
        rateless: &mut RatelessCounters,
    ) -> Result<bool, Malformed> {
        let Some(phase) = &mut self.rateless else { return Ok(self.apply_merkle_answer(message, host, sync)) };
        let statistics = &mut Statistics {
            report: &mut self.report,
            bytes_moved: &mut self.bytes_moved,
            differing_ranges: &mut self.differing_ranges,
            sync,
            rateless,
        };
        phase.apply_answer(message, host, statistics)
    }

    fn apply_merkle_answer<H: SyncHost>(
        &mut self,
        message: SyncMessage<H::Stored>,
        host: &mut H,
        counters: &mut SyncCounters,
    ) -> bool {
        let taken = match (message, &self.asked) {
            (SyncMessage::NodesDiffer { question, differ }, Some((awaited, PendingQuestion::Nodes(nodes))))
                if question == *awaited =>
            {
                let roots = nodes.iter().filter(|node| node.level == 0).count() as u64;
                let nodes = select_nodes(nodes, &differ);
                nodes.map(|nodes| {
                    self.report.ranges_compared += roots;
                    self.queue_differing_nodes(nodes, host.table().depth(), counters);
                })
            }
            (
                SyncMessage::LeavesReply { question, push, want, resume },
                Some((awaited, PendingQuestion::Leaves(spans))),
            ) if question == *awaited => {
                let valid = is_valid_reply(spans, &push, &want, resume.as_ref(), host.table());
                let spans = valid.then(|| spans.clone());
                spans.map(|spans| {
                    self.report.keys_received += push.len() as u64;
                    counters.keys_received += push.len() as u64;
                    self.bytes_moved +=
                        push.iter().map(|(key, version)| version_size(key, version) as u64).sum::<u64>();

                    for (key, version) in push {
                        let theirs = H::JOINS.then(|| (key.clone(), digest_if_stored(&key, &version)));
                        counters.keys_applied += u64::from(host.merge(key, version));
                        // If the join differs from the responder's record, it must be sent back.
                        let more = theirs.filter(|(key, digest)| host.table_ref().digest(key) != *digest);
                        self.wanted.extend(more.map(|(key, _)| key));
                    }

                    self.wanted.extend(want);
                    let stops = planted!(host.table_ref().planted(), MerklePageEndSkipped);
                    self.requeue_unfinished_leaves(spans, resume, stops, counters);
                })
            }
            (SyncMessage::ValuesAck { question }, Some((awaited, PendingQuestion::Values))) if question == *awaited => {
                Some(())
            }
            _ => None,
        };

        if taken.is_some() {
            self.asked = None;
        }
        taken.is_some()
    }

    /// Returns the ranges in which differences remain to be repaired, with repetitions.
    #[cfg(feature = "planted-bugs")]
    pub(super) fn unfinished_ranges(&self) -> impl Iterator<Item = RangeId> {
        self.nodes.iter().map(|node| RangeId(node.range)).chain(self.leaves.iter().map(|rest| rest.range))
    }

    /// Gives a transfer its own order of subtrees. An empty node has sessions with several peers, which would
    /// otherwise all send the same keys at the same time.
    fn shuffle_transfer(&mut self, seed: u64) {
        if !self.is_shuffled && self.report.keys_received + self.report.keys_sent >= TRANSFER_KEYS_MIN {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            for level in self.nodes.chunk_by_mut(|a, b| a.level == b.level) {
                level.shuffle(&mut rng);
            }
            self.is_shuffled = true;
        }
    }

    /// Returns the roots of the next ranges.
    fn roots(&mut self) -> Vec<TreeNode> {
        let end = self.ranges.len().min(self.ranges_asked + NODES_MAX);
        let ranges = &self.ranges[self.ranges_asked..end];
        self.ranges_asked = end;
        ranges.iter().map(|range| TreeNode { range: range.0, level: 0, position: 0 }).collect()
    }

    /// Returns the descendants, `levels` further down, of as many differing nodes as fit in one
    /// question.
    fn descendants(&mut self, table: &Table<impl Record>, levels: u8) -> Vec<TreeNode> {
        let depth = table.depth();
        let skipped = u32::from(planted!(table.planted(), MerkleLastChildSkipped));
        let mut descendants = Vec::new();
        while let Some(&TreeNode { range, level, position }) = self.nodes.last() {
            let below = depth.min(level + levels);
            let width = 1 << (below - level);
            if descendants.len() + width as usize > NODES_MAX {
                break;
            }
            self.nodes.pop();
            let first = position * width;
            descendants.extend((first..first + width - skipped).map(|position| TreeNode {
                range,
                level: below,
                position,
            }));
        }
        descendants
    }

    /// Returns the pages of as many leaves as fit in one question.
    fn take_leaf_pages(&mut self, table: &Table<impl Record>) -> (Vec<LeafSpan>, Vec<LeafPage>) {
        let mut spans = Vec::new();
        let mut pages = Vec::new();
        let mut entries_left = LEAF_ENTRIES_MAX;
        let mut bytes = 0;
        while pages.len() < LEAF_PAGES_MAX && entries_left > 0 && bytes < PAYLOAD_MAX {
            let Some(rest) = self.leaves.pop_front() else { break };

            let mut entries = Vec::new();
            let mut items = table.leaf(rest.range, rest.leaf, rest.after.as_ref()).peekable();
            while entries_left > 0 && bytes < PAYLOAD_MAX {
                let Some(item) = items.next() else { break };
                entries_left -= 1;
                bytes += key_size(item.key);
                entries.push(LeafEntry { key: item.key.clone(), stamp: item.version.stamp(), digest: item.digest });
            }

            // A truncated page ends with its last key. The outer loop's condition ensures that it
            // has at least one.
            let until = items.peek().and(entries.last()).map(|entry| entry.key.clone());
            let span = LeafSpan { range: rest.range, leaf: rest.leaf, after: rest.after, until };
            pages.push(LeafPage {
                range: span.range.0,
                leaf: span.leaf,
                after: span.after.clone(),
                until: span.until.clone(),
                entries,
            });
            spans.push(span);
        }
        (spans, pages)
    }

    /// Queues the differing tree nodes: leaves for a comparison of their keys, and inner nodes for
    /// further descent.
    fn queue_differing_nodes(&mut self, nodes: Vec<TreeNode>, depth: u8, counters: &mut SyncCounters) {
        let is_new_root = |node: &&TreeNode| node.level == 0 && self.differing_ranges.insert(RangeId(node.range));
        let roots = nodes.iter().filter(is_new_root).count() as u64;
        self.report.ranges_differing += roots;
        counters.ranges_differing += roots;
        for node in nodes {
            if node.level == depth {
                self.leaves.push_back(LeafRemainder { range: RangeId(node.range), leaf: node.position, after: None });
            } else {
                self.nodes.push(node);
            }
        }
    }

    /// Counts the leaves that were compared completely, and queues the remainders of the others.
    /// `resume` is the position at which the responder truncated its answer. Only a planted bug
    /// sets `stops_at_page_end`.
    fn requeue_unfinished_leaves(
        &mut self,
        spans: Vec<LeafSpan>,
        resume: Option<Resume>,
        stops_at_page_end: bool,
        counters: &mut SyncCounters,
    ) {
        let resume = resume.unwrap_or(Resume { page: spans.len() as u32, after: None });
        // Iterate in reverse, because the remainders are pushed to the front of the queue.
        for (index, LeafSpan { range, leaf, after, until }) in (0..).zip(spans).collect::<Vec<_>>().into_iter().rev() {
            let after = match index {
                _ if index > resume.page => after,
                _ if index == resume.page => resume.after.clone().or(after),
                _ if until.is_some() && !stops_at_page_end => until,
                _ => {
                    self.report.leaves_compared += 1;
                    counters.leaves_compared += 1;
                    continue;
                }
            };
            self.leaves.push_front(LeafRemainder { range, leaf, after });
        }
    }
}

/// Returns the nodes at `positions`, or `None` if the positions are out of order or out of bounds.
fn select_nodes(nodes: &[TreeNode], positions: &[u32]) -> Option<Vec<TreeNode>> {
    if !positions.is_sorted_by(|a, b| a < b) {
        return None;
    }
    positions.iter().map(|&position| nodes.get(position as usize).copied()).collect()
}

/// Returns whether the entire answer lies within the requested pages and makes progress.
fn is_valid_reply<V: Record>(
    spans: &[LeafSpan],
    push: &[(Key, V)],
    want: &[Key],
    resume: Option<&Resume>,
    table: &Table<V>,
) -> bool {
    let by_leaf: BTreeMap<(RangeId, u32), &LeafSpan> =
        by_insertion(spans.iter().map(|span| ((span.range, span.leaf), span)));
    let was_asked = |key: &Key| {
        let span = table.leaf_of(key).and_then(|leaf| by_leaf.get(&leaf));
        span.is_some_and(|span| (span.after.is_none() && span.until.is_none()) || span.contains(table, key))
    };

    let advances = resume.is_none_or(|resume| match (spans.get(resume.page as usize), &resume.after) {
        (None, _) => false,
        (Some(span), Some(after)) => span.contains(table, after),
        (Some(_), None) => resume.page > 0,
    });

    push.len() <= VERSIONS_MAX
        && want.len() <= LEAF_ENTRIES_MAX
        && push.iter().all(|(key, version)| is_storable(key, version) && was_asked(key))
        && want.iter().all(was_asked)
        && advances
}
