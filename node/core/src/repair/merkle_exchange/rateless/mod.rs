//! Rateless set reconciliation, which repairs two replicas at a cost that depends on their
//! difference and not on their size.
//!
//! It is the first phase of an anti-entropy session if both tables have coded symbols (see
//! [`crate::storage::symbols`], which also defines *buckets*). The Merkle exchange then compares
//! only the ranges that this phase could not repair. As in the Merkle exchange, the *initiator*
//! holds all state and the *responder* is stateless.
//!
//! ```text
//! fingerprint of all shared ranges -> equal: finished
//!   -> sketch: the first symbols, and samples from which the difference is estimated
//!   -> more symbols, until the differing buckets are decoded
//!   -> the records of those buckets, in both directions
//! ```
//!
//! **Mixed clusters.** The opening request is a valid Merkle request with a marker in place of a
//! root hash. A peer without symbols answers that the root
//! differs, and the session continues as a Merkle exchange. Such a peer never receives a message
//! that it cannot decode.
//!
//! **Concurrent writes.** There are no snapshots. A write that has reached both replicas cancels
//! out, and a write in flight is an ordinary difference. Every reply carries the responder's
//! fingerprint, which shows whether the difference has changed since the previous reply. If it has,
//! symbols from the two replies cannot be combined, and the initiator starts again at symbol 0.
//!
//! **Hash collisions.** Two versions of a key have the same 32-bit weight with probability 2^-32,
//! and the symbols then hide their difference. The 128-bit fingerprints do not. The Merkle exchange
//! takes over if the fingerprints differ and one of these conditions holds:
//! - The symbols are equal.
//! - The records have been exchanged, and another layer waits for the session. A requested session
//!   therefore gives the same guarantee under both protocols.
//! - The records have been exchanged, and the last [`UNCONFIRMED_SESSIONS_MAX`] sessions with the
//!   peer also ended with different fingerprints. Constant writes cannot hide a collision forever.

mod decoder;
mod estimate;
pub(super) mod responder;
pub(super) mod session;
mod transfer;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{SessionReport, SyncCounters};
use crate::api::peer::TreeNode;
use crate::api::peer::rateless::RangeGroup;
use crate::common::counters::counters;
use crate::common::hash::first_bytes;
use crate::ring::RangeId;
use crate::storage::merkle::Hash;

/// The number of consecutive sessions with a peer that may end with different fingerprints before
/// a Merkle exchange checks the result.
pub(super) const UNCONFIRMED_SESSIONS_MAX: u32 = 32;
/// The number of complete symbols in a sketch. They usually decode up to 8 differences.
const SKETCH_SYMBOLS: usize = 16;
/// The second half of the hash in an opening request.
const OPENING_MARKER: [u8; 16] = *b"rateless iblt v1";

counters! {
    /// Counters of rateless set reconciliation. A node reports them only if the protocol is on.
    pub(crate) struct RatelessCounters as "rateless_";
    /// Symbols sent as responder.
    symbols_sent,
    /// Differences that were decoded completely.
    decodings,
    /// Differing buckets that were decoded.
    buckets_decoded,
    /// Times that symbols were discarded because concurrent writes had changed the difference.
    restarts,
    /// Groups of ranges that were halved because their difference exceeded the stored symbols.
    splits,
    /// Fallbacks to the Merkle exchange because the peer does not use this protocol.
    fallbacks_unsupported,
    /// Fallbacks because most keys differed.
    fallbacks_mostly_different,
    /// Fallbacks because the symbols, the requests or the size of a bucket reached their limit.
    fallbacks_over_limit,
    /// Fallbacks because the fingerprints differed although the symbols were equal.
    fallbacks_collision,
    /// Merkle exchanges that checked a repair after which the fingerprints still differed.
    verifications,
    /// Malformed requests and replies.
    malformed,
}

/// The statistics that the rateless phase of a session updates.
pub(super) struct Statistics<'a> {
    pub(super) report: &'a mut SessionReport,
    /// The payload bytes that have not been charged against the rate limit yet.
    pub(super) bytes_moved: &'a mut u64,
    /// The ranges that the report counts as differing.
    pub(super) differing_ranges: &'a mut BTreeSet<RangeId>,
    pub(super) sync: &'a mut SyncCounters,
    pub(super) rateless: &'a mut RatelessCounters,
}

/// The description of a defect in a peer's reply.
pub(crate) type Malformed = &'static str;

/// Returns the tree nodes of the opening request, which carries the initiator's fingerprint.
fn opening(ranges: &[RangeId], fingerprint: u128) -> Vec<(TreeNode, Hash)> {
    let hash = first_bytes([fingerprint.to_be_bytes(), OPENING_MARKER].as_flattened());
    ranges.iter().take(1).map(|range| (TreeNode { range: range.0, level: 0, position: 0 }, hash)).collect()
}

/// Returns the fingerprint in an opening request, or `None` for an ordinary Merkle request.
fn opening_fingerprint(nodes: &[(TreeNode, Hash)]) -> Option<u128> {
    let [(_, hash)] = nodes else { return None };
    hash.ends_with(&OPENING_MARKER).then(|| u128::from_be_bytes(first_bytes(hash)))
}

/// Returns the ranges of `group`, or `None` if it is empty or out of bounds.
fn ranges_of(shared: &[RangeId], group: RangeGroup) -> Option<&[RangeId]> {
    shared.get(group.begin as usize..group.end as usize).filter(|ranges| !ranges.is_empty())
}

/// Rounds the age of a record to a floating-point number with a 10-bit mantissa. A greater code
/// means an older record. No age has the code `u16::MAX`.
fn age_code(newest: u64, stamp: u64) -> u16 {
    let age = newest.saturating_sub(stamp);
    let shift = (u64::BITS - age.leading_zeros()).saturating_sub(11);
    ((u64::from(shift) << 10) + (age >> shift)) as u16
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_codes_keep_the_order_of_ages_that_differ_by_a_thousandth() {
        let code = |age: u64| age_code(u64::MAX, u64::MAX - age);
        for age in (0..63).flat_map(|bit| [(1 << bit) - 1, 1 << bit, 3 << bit >> 1]) {
            assert!(code(age) <= code(age + 1) && code(age) < code(age + 1 + age / 1_000), "{age}");
        }
        assert!(code(u64::MAX) < u16::MAX);
        assert_eq!(age_code(5, 9), 0);
    }
}
