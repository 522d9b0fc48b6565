//! The replica's side of reads, writes and scans, which a *coordinator* node sends on behalf of a
//! client.
//!
//! A node normally serves its own data. If a request names an `owner`, the node acts as a
//! *fallback* for that unreachable replica: it stores writes as *hints* for later delivery, and
//! answers reads from those hints. The parameter `P` is the conflict policy, either `lww` (last
//! write wins) or `dcc` (dotted causal containers).

use alloc::vec::Vec;

use super::context::Context;
use super::crash_vectors::{send_answer, send_with_vector};
use super::policy::{DataMessage, Policy, send_data};
use crate::api::client::{ClientResponse, LocalEntry};
use crate::api::peer::{OperationId, PeerMessage, ReadAnswer, ScanAnswer};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::first_bytes;
use crate::common::key_range::KeyRange;
use crate::common::paging::first_page;
use crate::common::types::{Key, NodeId, Value, Version, WallTime, is_within_limits};
use crate::planted;
use crate::ring::Token;
use crate::storage::causal::{CausalStore, Update};
use crate::storage::hints::queue::{HintKind, HintOutcome};
use crate::storage::joinable::Siblings;
use crate::storage::table::Record;

/// The maximum number of key and value bytes in a response to a local scan.
const LOCAL_SCAN_BYTES: usize = 512 * 1024;

/// The maximum number of rows in a page, for both clients and replicas.
pub(super) const ROWS_MAX: u32 = 1_000;

/// Applies a coordinator's update, or stores it as a hint for `owner`.
pub(super) fn serve_write<P: Policy>(
    cx: &mut Context<'_>,
    from: NodeId,
    id: OperationId,
    owner: Option<NodeId>,
    key: Key,
    update: P::Update,
    in_flight: usize,
) {
    let mut newer = None;
    let should_ack = if let Some(owner) = owner {
        if !can_be_fallback_for(cx, owner, &key) || !P::is_valid_update(&update, cx, &key) {
            return cx.node.counters.note_invalid();
        }
        // If the hint queue is full, the write is not acknowledged and the coordinator continues
        // without it.
        cx.store_hint(owner, &key, update.into(), HintKind::Fallback) == HintOutcome::Kept
    } else {
        let is_owned = cx.storage.lww().table.owns(&key);
        if reject_if_not_owned(cx, &key, is_owned) {
            return;
        }

        newer = P::newer_version(cx, &key, &update);
        let is_dropped = planted!(cx.node.planted, DroppedButAcknowledged) && in_flight >= 4;
        if !is_dropped && !P::apply(cx, key.clone(), update) {
            return cx.node.counters.note_invalid();
        }
        // Answer even an outdated write. The newer state is durable before this output is released.
        may_acknowledge(cx, &key)
    };

    if !should_ack {
        return;
    }
    match newer {
        Some(newer) if cx.node.config.skew_protection && cx.membership.has_version_3(from) => {
            send_with_vector(cx, from, Some(&key), PeerMessage::WriteSuperseded { operation: id, newer });
        }
        _ => send_answer::<P>(cx, from, id, Some(&key), DataMessage::WriteAck),
    }
}

/// Answers a coordinator's read from the store, or from the hints held for `owner`.
pub(super) fn serve_read<P: Policy>(
    cx: &mut Context<'_>,
    from: NodeId,
    id: OperationId,
    owner: Option<NodeId>,
    key: &Key,
    digest_only: bool,
) {
    let answer = if let Some(owner) = owner {
        if !can_be_fallback_for(cx, owner, key) {
            return cx.node.counters.note_invalid();
        }

        cx.node.counters.stand_in_reads += 1;
        let hinted = P::hinted(cx, key);
        if digest_only { ReadAnswer::Digest(hinted.digest(key, cx.node.planted)) } else { ReadAnswer::Full(hinted) }
    } else {
        let token = Token::of_key(key);
        let is_served = serves_token(cx, token);
        if reject_if_not_owned(cx, key, is_served) {
            return;
        }

        if !cx.membership.can_serve_reads(key) {
            cx.node.counters.replica_reads_refused += 1;
            cx.node.counters.hit(CoverageProbe::ReadRefused);
            ReadAnswer::CatchingUp
        } else if digest_only {
            cx.node.counters.replica_digest_reads += 1;
            ReadAnswer::Digest(P::stored_digest(cx, token, key))
        } else {
            cx.node.counters.replica_reads += 1;
            ReadAnswer::Full(P::stored(cx, token, key))
        }
    };

    send_answer::<P>(cx, from, id, Some(key), DataMessage::ReadReply(answer));
}

/// Applies a batch of hints or scan repairs from a peer.
pub(super) fn serve_merge<P: Policy>(
    cx: &mut Context<'_>,
    from: NodeId,
    id: OperationId,
    entries: Vec<(Key, P::Update)>,
) {
    let mut rejected = Vec::new();
    let mut should_ack = true;
    for (index, (key, update)) in entries.into_iter().enumerate() {
        let is_owned = cx.storage.lww().table.owns(&key);
        if !reject_if_not_owned(cx, &key, is_owned) {
            // Scan repairs count like acknowledged writes, so they need a synchronized range too.
            // Only a policy whose scan pages include deletes sends scan repairs.
            should_ack &= !P::PAGES_INCLUDE_DELETES || may_acknowledge(cx, &key);
            if P::apply(cx, key, update) {
                continue;
            }
            cx.node.counters.note_invalid();
        }
        rejected.push(u32::try_from(index).expect("the frame size limits the number of entries"));
    }

    if should_ack {
        send_answer::<P>(cx, from, id, None, DataMessage::MergeAck(rejected));
    }
}

/// Merges the containers that an evicted node hands over under `dcc`. Only a settled store can
/// recognize the values that no member has, so the sender repeats the batch until then.
pub(super) fn serve_late_values(cx: &mut Context<'_>, from: NodeId, id: OperationId, updates: &[Update]) {
    let topology = cx.membership.topology();
    let is_blocked = planted!(cx.node.planted, WaitingLeaveBlocksHandover) && topology.is_changing();
    if topology.is_moving() || is_blocked || !cx.storage.causal().is_settled() {
        return;
    }

    let mut rejected = Vec::new();
    for (index, Update { key, container, .. }) in (0..).zip(updates) {
        let store = cx.storage.causal();
        if is_within_limits(key, None) && store.owns(key) && store.speaks_for(key) && container.is_valid_state(cx, key)
        {
            cx.storage.causal_mut().merge_late(key, container, &mut cx.node.output.durable);
        } else {
            cx.node.counters.note_invalid();
            rejected.push(index);
        }
    }
    send_data::<Siblings>(cx, from, id, DataMessage::MergeAck(rejected));
}

/// Answers a coordinator's request for a scan page.
pub(super) fn serve_scan<P: Policy>(cx: &mut Context<'_>, from: NodeId, id: OperationId, range: &KeyRange, limit: u32) {
    if !range.is_valid() || limit == 0 {
        return cx.node.counters.note_invalid();
    }
    let answer = scan_page::<P>(cx, range, limit);
    send_answer::<P>(cx, from, id, None, DataMessage::ScanReply(range.from.clone(), answer));
}

/// Returns the first page of this node's entries in a range.
pub(super) fn scan_page<P: Policy>(cx: &mut Context<'_>, range: &KeyRange, limit: u32) -> ScanAnswer<P::Record> {
    if !cx.membership.serves_all_ranges() {
        cx.node.counters.replica_reads_refused += 1;
        cx.node.counters.hit(CoverageProbe::ReadRefused);
        return ScanAnswer::CatchingUp;
    }
    cx.node.counters.replica_scans += 1;
    // During a ring change, skip keys for which this node is not a current replica.
    let is_own =
        |key: &Key| !cx.membership.topology().is_changing() || cx.membership.ring().is_replica(cx.node.identity, key);
    let own = P::entries(cx, range).filter(|(key, _)| is_own(key)).map(|(key, record)| (key.clone(), record));
    let limit = limit.min(ROWS_MAX) as usize;
    let (entries, more) =
        first_page(own, limit, P::PAGE_BYTES, |(key, record)| key.0.len() + record.payload_bytes() + 16);
    ScanAnswer::Page { entries, more }
}

/// Returns this node's entries after a key, without contacting other replicas.
pub(crate) fn local_scan(cx: &mut Context<'_>, after: Option<&Key>, limit: usize) -> ClientResponse {
    let bytes = |entry: &LocalEntry| entry.key.0.len() + entry.value.as_ref().map_or(0, |value| value.0.len()) + 16;
    let (entries, more) = if cx.storage.is_dcc() {
        first_page(causal_entries(cx.storage.causal(), after), limit, LOCAL_SCAN_BYTES, bytes)
    } else {
        first_page(cx.storage.lww().table.scan(after).map(lww_entry), limit, LOCAL_SCAN_BYTES, bytes)
    };
    if more && entries.len() < limit {
        cx.node.counters.hit(CoverageProbe::ScanCut);
    }
    ClientResponse::Entries { entries, more }
}

/// Returns whether a key is invalid or not owned by this node, and counts the message if so.
fn reject_if_not_owned(cx: &mut Context<'_>, key: &Key, is_owned: bool) -> bool {
    if !is_within_limits(key, None) {
        cx.node.counters.note_invalid();
    } else if !is_owned {
        cx.node.counters.note_not_owned();
    }
    !is_within_limits(key, None) || !is_owned
}

/// Returns whether this node can act as a fallback for `owner` on this key.
fn can_be_fallback_for(cx: &Context<'_>, owner: NodeId, key: &Key) -> bool {
    is_within_limits(key, None) && cx.membership.topology().held().is_replica(owner, key) && owner != cx.node.identity
}

/// Returns whether this node currently owns the token and may serve requests for it.
pub(super) fn serves_token(cx: &Context<'_>, token: Token) -> bool {
    let is_replica = || cx.membership.ring().replicas_at(token).contains(&cx.node.identity);
    cx.storage.lww().table.range_of(token).is_some() && (!cx.membership.topology().is_changing() || is_replica())
}

/// Returns whether an applied write may be acknowledged, which requires that the key's range is
/// synchronized.
fn may_acknowledge(cx: &mut Context<'_>, key: &Key) -> bool {
    if cx.membership.has_synced(key) || planted!(cx.node.planted, UnsureAcknowledges) {
        return true;
    }
    cx.node.counters.ring_writes_unsure += 1;
    cx.node.counters.hit(CoverageProbe::WriteUnsure);
    false
}

fn lww_entry(entry: (&Key, &Version)) -> LocalEntry {
    let (key, version) = entry;
    LocalEntry { key: key.clone(), stamp: version.stamp, value: version.value.clone() }
}

/// Returns the entries after `after` in key order. See [`LocalEntry`].
fn causal_entries(store: &CausalStore, after: Option<&Key>) -> impl Iterator<Item = LocalEntry> {
    store.table_ref().scan(after).map(|(key, container)| {
        let values: Vec<&[u8]> = container.values().iter().map(|(_, value)| value.0.as_slice()).collect();
        let stamp = WallTime(u64::from_be_bytes(first_bytes(&store.table_ref().digest(key))));
        LocalEntry { key: key.clone(), stamp, value: Some(Value(values.join(&b'\n'))) }
    })
}
