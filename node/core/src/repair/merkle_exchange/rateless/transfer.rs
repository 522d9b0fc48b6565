//! The initiator's side of exchanging the records in the differing buckets.
//!
//! The initiator lists the buckets with the ages of its records, and the responder returns its
//! records unless they are older. The initiator merges them. With its next request, it sends every
//! record of those buckets that still differs from the responder's. The same steps serve
//! last-write-wins versions and causal containers. Containers have no timestamps, so the responder
//! always returns them.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use super::{Malformed, Statistics, age_code};
use crate::api::peer::rateless::{DifferingBucket, RatelessRequest};
use crate::common::collect::by_insertion;
use crate::common::hash::Digest;
use crate::common::types::Key;
use crate::repair::merkle_exchange::SyncHost;
use crate::repair::merkle_exchange::pages::{VERSIONS_MAX, is_storable, version_size};
use crate::repair::merkle_exchange::values::{digest_if_stored, take_wanted_values};
use crate::ring::{RangeId, Token};
use crate::storage::symbols::bucket_of;
use crate::storage::table::Record;

/// The state of exchanging the records of one decoded difference.
#[derive(Debug)]
pub(super) struct Transfer {
    /// The buckets that the responder has not answered, in ascending order.
    buckets: VecDeque<u32>,
    /// The number of buckets in the request in flight.
    listed: usize,
    /// The maximum number of buckets in the next request. It follows the size of the last answer,
    /// so that large records do not cause the same buckets to be listed many times.
    page: usize,
    /// The keys whose records the responder needs.
    wanted: VecDeque<Key>,
    /// Under `dcc`, the keys of the records in the request in flight.
    sent: BTreeSet<Key>,
}

impl Transfer {
    pub(super) fn new(buckets: Vec<u32>) -> Transfer {
        let (wanted, sent) = Default::default();
        Transfer { buckets: buckets.into(), listed: 0, page: VERSIONS_MAX, wanted, sent }
    }

    /// Builds the next request, or returns `None` if all records have been exchanged.
    pub(super) fn next_request<H: SyncHost>(
        &mut self,
        ranges: &[RangeId],
        host: &H,
        statistics: &mut Statistics<'_>,
    ) -> Option<RatelessRequest<H::Stored>> {
        let entries = take_wanted_values(&mut self.wanted, host, &mut statistics.sync.marks);
        // New buckets wait for the wanted records, which bounds the length of that queue.
        self.listed = if self.wanted.is_empty() { self.buckets.len().min(self.page) } else { 0 };
        if entries.is_empty() && self.listed == 0 {
            return None;
        }
        let joined = if H::JOINS { &entries[..] } else { &[] };
        self.sent = by_insertion(joined.iter().map(|(key, _)| key.clone()));
        statistics.report.keys_sent += entries.len() as u64;
        statistics.sync.keys_sent += entries.len() as u64;
        *statistics.bytes_moved += entries.iter().map(|(key, record)| version_size(key, record) as u64).sum::<u64>();

        // A bucket has an age only if it contains exactly one record.
        let with_stamp = |&bucket: &u32| {
            let mut stamps = host.table_ref().bucket(ranges, bucket).map(|item| item.version.stamp());
            match (stamps.next(), stamps.next()) {
                (Some(only), None) => (bucket, Some(only)),
                _ => (bucket, None),
            }
        };
        let listed: Vec<(u32, Option<u64>)> = self.buckets.iter().take(self.listed).map(with_stamp).collect();
        let newest = listed.iter().filter_map(|(_, stamp)| *stamp).max().unwrap_or(0);
        let mut previous = 0;
        let encode = |(bucket, stamp): (u32, Option<u64>)| DifferingBucket {
            gap: bucket - core::mem::replace(&mut previous, bucket),
            age: stamp.map_or(u16::MAX, |stamp| age_code(newest, stamp)).to_be_bytes(),
        };
        Some(RatelessRequest::Repair { entries, newest, buckets: listed.into_iter().map(encode).collect() })
    }

    /// Merges the responder's records and queues the records that it needs. Returns `false` if the
    /// transfer cannot advance, because the next bucket does not fit in a message.
    ///
    /// # Errors
    /// Returns an error, and merges nothing, if the reply does not match the request.
    pub(super) fn apply_reply<H: SyncHost>(
        &mut self,
        answered: usize,
        [push, deleted]: [Vec<(Key, H::Stored)>; 2],
        ranges: &[RangeId],
        host: &mut H,
        statistics: &mut Statistics<'_>,
    ) -> Result<bool, Malformed> {
        let was_listed = |key: &Key| {
            let token = Token::of_key(key);
            host.table_ref().is_in_ranges(ranges, token)
                && self.buckets.binary_search(&bucket_of(token)).is_ok_and(|position| position < answered)
        };
        let is_valid = answered <= self.listed
            && push.len() <= VERSIONS_MAX
            && deleted.len() <= self.sent.len()
            && push.iter().all(|(key, record)| is_storable(key, record) && was_listed(key))
            && deleted.iter().all(|(key, record)| record.is_absent() && self.sent.contains(key));
        if !is_valid {
            return Err("the reply contains records that were not requested");
        }

        let theirs: BTreeMap<Key, Digest> =
            by_insertion(push.iter().map(|(key, record)| (key.clone(), digest_if_stored(key, record))));
        for (key, record) in push.into_iter().chain(deleted) {
            statistics.report.keys_received += 1;
            statistics.sync.keys_received += 1;
            *statistics.bytes_moved += version_size(&key, &record) as u64;
            statistics.sync.keys_applied += u64::from(host.merge(key, record));
        }

        let table = host.table_ref();
        let mut note_range = |token: Token| {
            if table.range_of(token).is_some_and(|range| statistics.differing_ranges.insert(range.id())) {
                statistics.report.ranges_differing += 1;
                statistics.sync.ranges_differing += 1;
            }
        };
        for bucket in self.buckets.drain(..answered) {
            for item in table.bucket(ranges, bucket).filter(|item| !theirs.contains_key(item.key)) {
                note_range(item.token);
                self.wanted.push_back(item.key.clone());
            }
        }
        for (key, digest) in theirs {
            let token = Token::of_key(&key);
            note_range(token);
            if table.digest_at(token, &key) != digest {
                self.wanted.push_back(key);
            }
        }
        if self.listed > 0 {
            self.page = (2 * answered).min(VERSIONS_MAX);
        }
        Ok(answered > 0 || self.listed == 0)
    }
}
