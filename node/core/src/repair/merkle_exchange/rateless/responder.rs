//! The stateless responder of rateless set reconciliation. It answers each request from its current
//! table.
//!
//! Invariant: a request is validated completely before it has any effect. An invalid request gets
//! no answer.

use alloc::vec::Vec;

use super::estimate::sample_indexes;
use super::{RatelessCounters, SKETCH_SYMBOLS, age_code, opening_fingerprint, ranges_of};
use crate::api::peer::SyncMessage;
use crate::api::peer::rateless::{DifferingBucket, RangeGroup, RatelessReply, RatelessRequest};
use crate::common::types::Key;
use crate::repair::merkle_exchange::pages::{PAYLOAD_MAX, VERSIONS_MAX, version_size};
use crate::repair::merkle_exchange::responder::merge_values;
use crate::repair::merkle_exchange::{SyncCounters, SyncHost};
use crate::ring::RangeId;
use crate::storage::symbols::{BUCKET_MAX, Symbol};
use crate::storage::table::{Record, Table};

/// Answers the opening request of a session. Returns `None` if `message` is another message or the
/// table has no symbols, so that the Merkle exchange answers it.
pub(crate) fn answer_opening<V: Record>(
    message: &SyncMessage<V>,
    shared: &[RangeId],
    table: &Table<V>,
    counters: &mut RatelessCounters,
) -> Option<SyncMessage<V>> {
    let &SyncMessage::Nodes { question, ref nodes } = message else { return None };
    if table.symbol_capacity() == 0 {
        return None;
    }
    let theirs = opening_fingerprint(nodes)?;
    let mine = table.summary(shared).fingerprint;
    Some(if mine == theirs {
        SyncMessage::NodesDiffer { question, differ: Vec::new() }
    } else {
        SyncMessage::RatelessReply { question, fingerprint: mine.to_be_bytes(), reply: sketch(shared, table, counters) }
    })
}

/// Answers a request from a peer that shares the sorted ranges `shared` with this node. Returns
/// `None` if the request is invalid.
pub(crate) fn answer<H: SyncHost>(
    question: u64,
    group: RangeGroup,
    request: RatelessRequest<H::Stored>,
    shared: &[RangeId],
    host: &mut H,
    sync_counters: &mut SyncCounters,
    counters: &mut RatelessCounters,
) -> Option<SyncMessage<H::Stored>> {
    let capacity = host.table_ref().symbol_capacity();
    if capacity == 0 {
        return None;
    }
    let ranges = ranges_of(shared, group)?;

    let reply = match request {
        RatelessRequest::Sketch => sketch(ranges, host.table_ref(), counters),
        RatelessRequest::Symbols { begin, end } => {
            let span = Some(begin as usize..end as usize).filter(|span| !span.is_empty() && span.end <= capacity)?;
            RatelessReply::Symbols(encode_symbols(host.table_ref().symbols(ranges, span), counters))
        }
        RatelessRequest::Repair { entries, newest, buckets } => {
            let buckets = decode_buckets(&buckets)?;
            let with_values = entries.iter().filter(|(_, record)| H::JOINS && !record.is_absent());
            let received: Vec<Key> = with_values.map(|(key, _)| key.clone()).collect();
            merge_values(entries, ranges, host, sync_counters)?;
            let deleted = find_deleted(received, host);
            let (answered, push) = answer_buckets(&buckets, newest, ranges, host);
            sync_counters.keys_sent += (push.len() + deleted.len()) as u64;
            RatelessReply::Repaired { answered, push, deleted }
        }
    };

    let fingerprint = host.table_ref().summary(ranges).fingerprint.to_be_bytes();
    Some(SyncMessage::RatelessReply { question, fingerprint, reply })
}

fn sketch<V: Record>(ranges: &[RangeId], table: &Table<V>, counters: &mut RatelessCounters) -> RatelessReply<V> {
    let samples = table.symbols(ranges, sample_indexes(table.symbol_capacity()));
    RatelessReply::Sketch {
        keys: table.summary(ranges).keys,
        symbols: encode_symbols(table.symbols(ranges, 0..SKETCH_SYMBOLS), counters),
        samples: samples.into_iter().map(Symbol::sample).collect(),
    }
}

fn encode_symbols(symbols: Vec<Symbol>, counters: &mut RatelessCounters) -> Vec<u8> {
    counters.symbols_sent += symbols.len() as u64;
    symbols.into_iter().flat_map(Symbol::to_bytes).collect()
}

/// Returns each bucket with its age code, or `None` if the list is too long, repeats a bucket or
/// goes past the last bucket.
fn decode_buckets(list: &[DifferingBucket]) -> Option<Vec<(u32, u16)>> {
    if list.len() > VERSIONS_MAX || list.iter().skip(1).any(|entry| entry.gap == 0) {
        return None;
    }
    let mut bucket = 0_u32;
    let decode = |entry: &DifferingBucket| {
        bucket = bucket.checked_add(entry.gap).filter(|&bucket| bucket <= BUCKET_MAX)?;
        Some((bucket, u16::from_be_bytes(entry.age)))
    };
    list.iter().map(decode).collect()
}

/// Returns the records of the `received` keys that are still absent after the merge, as far as they
/// fit in a message. A deleted key is in no bucket, so the initiator learns of the delete only here.
fn find_deleted<H: SyncHost>(received: Vec<Key>, host: &H) -> Vec<(Key, H::Stored)> {
    let absent = received.into_iter().filter(|key| host.table_ref().get(key).is_none());
    let mut bytes = 0;
    let fits = |(key, record): &(Key, H::Stored)| {
        bytes += version_size(key, record);
        bytes <= PAYLOAD_MAX
    };
    absent.filter_map(|key| host.outgoing(&key).map(|record| (key, record))).take_while(fits).collect()
}

/// Collects the records of as many complete buckets as fit in a message. Returns the number of
/// those buckets and their records.
fn answer_buckets<H: SyncHost>(
    buckets: &[(u32, u16)],
    newest: u64,
    ranges: &[RangeId],
    host: &H,
) -> (u32, Vec<(Key, H::Stored)>) {
    let mut push = Vec::new();
    let mut bytes = 0;
    for (answered, &(bucket, their_age)) in (0..).zip(buckets) {
        let items: Vec<_> = host.table_ref().bucket(ranges, bucket).take(VERSIONS_MAX + 1).collect();
        if matches!(&items[..], [only] if age_code(newest, only.version.stamp()) > their_age) {
            continue;
        }

        let complete = push.len();
        for item in items {
            let Some(record) = host.outgoing(item.key) else { continue };
            bytes += version_size(item.key, &record);
            if bytes > PAYLOAD_MAX || push.len() == VERSIONS_MAX {
                push.truncate(complete);
                return (answered, push);
            }
            push.push((item.key.clone(), record));
        }
    }
    (buckets.len() as u32, push)
}
