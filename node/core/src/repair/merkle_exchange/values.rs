//! The handling of values that the Merkle exchange and the rateless phase share.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::SyncHost;
use super::pages::{PAYLOAD_MAX, VERSIONS_MAX, version_size};
use crate::common::coverage::{CoverageCounts, CoverageProbe};
use crate::common::hash::Digest;
use crate::common::types::Key;
use crate::storage::table::{Record, record_digest};

/// Takes as many of the requested versions as fit in a message, skipping those that no longer
/// exist.
pub(super) fn take_wanted_values<H: SyncHost>(
    wanted: &mut VecDeque<Key>,
    host: &H,
    marks: &mut CoverageCounts,
) -> Vec<(Key, H::Stored)> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    while bytes < PAYLOAD_MAX && entries.len() < VERSIONS_MAX {
        let Some(key) = wanted.pop_front() else { break };
        // A tombstone may have expired since.
        let Some(version) = host.outgoing(&key) else {
            marks.hit(CoverageProbe::WantedGone);
            continue;
        };
        bytes += version_size(&key, &version);
        entries.push((key, version));
    }
    entries
}

/// Returns the digest that a table would have for `key` if it stored exactly `record`.
pub(super) fn digest_if_stored<V: Record>(key: &Key, record: &V) -> Digest {
    record_digest(key, Some(record).filter(|record| !record.is_absent()))
}
