//! The stateless responder of a Merkle exchange, in which two replicas compare the hash trees of
//! their shared key ranges. The other replica, the *initiator*, sends requests called *questions*,
//! and the responder answers each from its current table. A *page* lists the initiator's keys,
//! timestamps and digests for a *span*, which is a leaf or a part of a leaf.
//!
//! Invariant: a question is validated completely before it has any effect. An invalid question gets
//! no answer.

use alloc::vec::Vec;

use super::pages::{
    LEAF_ENTRIES_MAX, LEAF_PAGES_MAX, LeafSpan, NODES_MAX, PAYLOAD_MAX, Position, VERSIONS_MAX, is_storable, position,
    version_size,
};
use super::{SyncCounters, SyncHost};
use crate::api::peer::{LeafEntry, LeafPage, Resume, SyncMessage, TreeNode};
use crate::common::coverage::CoverageProbe;
use crate::common::types::Key;
use crate::ring::{RangeId, Token};
use crate::storage::merkle::Hash;
use crate::storage::table::{LeafItem, Record, Table};

/// Answers a question from a peer that shares the sorted `ranges` with this node. Returns `None` if
/// the question is invalid.
pub(super) fn answer<H: SyncHost>(
    message: SyncMessage<H::Stored>,
    ranges: &[RangeId],
    host: &mut H,
    counters: &mut SyncCounters,
) -> Option<SyncMessage<H::Stored>> {
    match message {
        SyncMessage::Nodes { question, nodes } => {
            let differ = find_differing_nodes(&nodes, ranges, host.table())?;
            Some(SyncMessage::NodesDiffer { question, differ })
        }
        SyncMessage::Leaves { question, pages } => {
            let checked = check_pages(&pages, ranges, host.table())?;
            let LeavesAnswer { push, want, resume, tied } = compare_pages(&checked, &*host);
            if resume.is_some() {
                counters.marks.hit(CoverageProbe::LeavesReplyCut);
            }
            if tied {
                counters.marks.hit(CoverageProbe::SyncTie);
            }
            counters.keys_sent += push.len() as u64;
            Some(SyncMessage::LeavesReply { question, push, want, resume })
        }
        SyncMessage::Values { question, entries } => {
            merge_values(entries, ranges, host, counters)?;
            Some(SyncMessage::ValuesAck { question })
        }
        _ => None,
    }
}

/// Returns whether a question lists the roots of all shared `ranges`, and each equals this node's root.
pub(super) fn has_equal_roots<V: Record>(message: &SyncMessage<V>, ranges: &[RangeId], table: &mut Table<V>) -> bool {
    let SyncMessage::Nodes { nodes, .. } = message else { return false };
    nodes.iter().map(|(node, _)| (node.range, node.level)).eq(ranges.iter().map(|range| (range.0, 0)))
        && find_differing_nodes(nodes, ranges, table).is_some_and(|differ| differ.is_empty())
}

fn is_shared_range(ranges: &[RangeId], range: RangeId) -> bool {
    ranges.binary_search(&range).is_ok()
}

/// Returns the indexes of the tree nodes whose hashes differ here, or `None` if any is invalid.
fn find_differing_nodes(
    nodes: &[(TreeNode, Hash)],
    ranges: &[RangeId],
    table: &mut Table<impl Record>,
) -> Option<Vec<u32>> {
    if nodes.len() > NODES_MAX || !nodes.iter().all(|(node, _)| is_shared_range(ranges, RangeId(node.range))) {
        return None;
    }
    let mut differ = Vec::new();
    for (index, (node, hash)) in (0..).zip(nodes) {
        if table.node_hash(RangeId(node.range), node.level, node.position)? != *hash {
            differ.push(index);
        }
    }
    Some(differ)
}

/// A page that has passed validation.
struct CheckedPage<'a> {
    span: LeafSpan,
    /// The page's entries with their keys' tokens, in the table's order.
    entries: Vec<(Token, &'a LeafEntry)>,
}

/// Validates the pages of a question. They must respect the size limits and belong to shared
/// ranges, and their keys must be sorted and lie within their spans.
fn check_pages<'a>(
    pages: &'a [LeafPage],
    ranges: &[RangeId],
    table: &Table<impl Record>,
) -> Option<Vec<CheckedPage<'a>>> {
    let entries: usize = pages.iter().map(|page| page.entries.len()).sum();
    if pages.len() > LEAF_PAGES_MAX || entries > LEAF_ENTRIES_MAX {
        return None;
    }
    let check = |page: &'a LeafPage| {
        let span = LeafSpan::of_page(page, table).filter(|span| is_shared_range(ranges, span.range))?;
        let tokens = table.token_range(span.range)?;
        let entries: Vec<(Token, &LeafEntry)> =
            page.entries.iter().map(|entry| (Token::of_key(&entry.key), entry)).collect();
        let position_of = |&(token, entry): &(Token, &'a LeafEntry)| position(tokens, token, &entry.key);
        let in_span = entries.iter().all(|(_, entry)| span.contains(table, &entry.key));
        (in_span && entries.is_sorted_by(|a, b| position_of(a) < position_of(b)))
            .then_some(CheckedPage { span, entries })
    };
    pages.iter().map(check).collect()
}

/// The result of comparing the initiator's pages with this node's table.
struct LeavesAnswer<V> {
    /// The records to send to the initiator.
    push: Vec<(Key, V)>,
    /// The keys whose records the initiator should send.
    want: Vec<Key>,
    /// The position at which the comparison stopped because the answer was full.
    resume: Option<Resume>,
    /// Whether some key was both pushed and requested because its timestamps were equal.
    tied: bool,
}

/// Compares the initiator's pages with the same spans here, until the answer is full.
fn compare_pages<'a, H: SyncHost>(pages: &[CheckedPage<'_>], host: &'a H) -> LeavesAnswer<H::Stored> {
    let table = host.table_ref();
    let mut answer = LeavesAnswer { push: Vec::new(), want: Vec::new(), resume: None, tied: false };
    let mut pushed_bytes = 0;
    for (index, page) in (0..).zip(pages) {
        let span = &page.span;
        let tokens = table.token_range(span.range).expect("a checked page belongs to an owned range");
        let end = span.until.as_ref().map(|key| position(tokens, Token::of_key(key), key));
        let position_of = |item: &LeafItem<'a, H::Stored>| position(tokens, item.token, item.key);
        let in_span = |place: &Position<'_>| end.is_none_or(|end| *place <= end);

        let mut mine = table.leaf(span.range, span.leaf, span.after.as_ref()).peekable();
        let mut theirs = page.entries.iter().peekable();
        let mut answered_to: Option<&Key> = None;
        loop {
            let my_position = mine.peek().map(position_of).filter(in_span);
            let their_position = theirs.peek().map(|(token, entry)| position(tokens, *token, &entry.key));
            let (take_mine, take_theirs) = match (my_position, their_position) {
                (None, None) => break,
                (my_position, None) => (my_position.is_some(), false),
                (None, Some(_)) => (false, true),
                (Some(my_position), Some(their_position)) => {
                    (my_position <= their_position, their_position <= my_position)
                }
            };
            // Truncate only before taking a key, so that each answer holds at least one key and the
            // next answer starts after it.
            if (take_mine || H::JOINS)
                && !answer.push.is_empty()
                && (pushed_bytes >= PAYLOAD_MAX || answer.push.len() >= VERSIONS_MAX)
            {
                answer.resume = Some(Resume { page: index, after: answered_to.cloned() });
                return answer;
            }
            let my_item = if take_mine { mine.next() } else { None };
            let their_entry = if take_theirs { theirs.next() } else { None };
            let mut push = my_item.is_some();
            let mut want = their_entry.is_some();
            if let (Some(item), Some((_, entry))) = (&my_item, their_entry) {
                let differ = item.digest != entry.digest;
                let stamp = item.version.stamp();
                // With equal timestamps, the digests do not show which version wins, so both sides
                // send theirs.
                push = differ && stamp >= entry.stamp;
                want = differ && stamp <= entry.stamp;
                answer.tied |= push && want && !H::JOINS;
            }
            if H::JOINS {
                push = push || want;
                want = false;
            }
            let key = my_item.as_ref().map(|item| item.key).or(their_entry.map(|(_, entry)| &entry.key));
            if push
                && let Some(key) = key
                && let Some(version) = host.outgoing(key)
            {
                pushed_bytes += version_size(key, &version);
                answer.push.push((key.clone(), version));
            }
            if let Some((_, entry)) = their_entry
                && want
            {
                answer.want.push(entry.key.clone());
            }
            answered_to = key;
        }
    }
    answer
}

/// Merges the records that the initiator sent. If any is invalid, merges none and returns `None`.
pub(super) fn merge_values<H: SyncHost>(
    entries: Vec<(Key, H::Stored)>,
    ranges: &[RangeId],
    host: &mut H,
    counters: &mut SyncCounters,
) -> Option<()> {
    let table = host.table();
    let is_shared = |key: &Key| table.owned_range(key).is_some_and(|range| is_shared_range(ranges, range));
    let valid = entries.iter().all(|(key, version)| is_storable(key, version) && is_shared(key));
    if entries.len() > VERSIONS_MAX || !valid {
        return None;
    }
    counters.keys_received += entries.len() as u64;
    for (key, version) in entries {
        counters.keys_applied += u64::from(host.merge(key, version));
    }
    Some(())
}
