//! Running sums of a table's digests, with which a status needs no scan.

use super::{Digest, KEY_GROUPS, Record, Table};
use crate::common::hash::hash_of;
use crate::ring::{RangeId, Token};

/// The largest table that a quick digest scans.
const SCANNED_KEYS_MAX: usize = 1_000;

/// The sums of the digests in one range.
#[derive(Clone, Debug)]
pub(super) struct Checksums {
    total: u128,
    /// The sum of the first bytes in each group of keys.
    groups: [u8; KEY_GROUPS],
}

impl Default for Checksums {
    fn default() -> Checksums {
        Checksums { total: 0, groups: [0; KEY_GROUPS] }
    }
}

impl Checksums {
    pub(super) fn change(&mut self, token: Token, before: Option<&Digest>, after: Option<&Digest>) {
        let number = |digest: Option<&Digest>| digest.map_or(0, |digest| u128::from_le_bytes(*digest));
        let difference = number(after).wrapping_sub(number(before));
        self.total = self.total.wrapping_add(difference);
        let group = &mut self.groups[token.0 as usize % KEY_GROUPS];
        *group = group.wrapping_add(difference as u8);
    }
}

impl<V: Record> Table<V> {
    /// Returns one checksum byte per group of keys: the sum of the keys' digests, each multiplied
    /// by the weight of its range.
    pub fn weighted_digests(&self, weight: impl Fn(RangeId) -> u8) -> [u8; KEY_GROUPS] {
        let mut sums = [0_u8; KEY_GROUPS];
        for range in self.ranges.values() {
            let Some(checksums) = &range.checksums else { continue };
            let weight = weight(range.tokens.id());
            for (sum, group) in sums.iter_mut().zip(checksums.groups) {
                *sum = sum.wrapping_add(weight.wrapping_mul(group));
            }
        }
        sums
    }

    /// Returns a digest that is equal for equal tables. It is the [`Table::state_digest`] of a small table.
    pub(crate) fn quick_digest(&self) -> [u8; 32] {
        if self.len() <= SCANNED_KEYS_MAX {
            return self.state_digest();
        }
        let totals = self.ranges.values().filter_map(|range| Some(range.checksums.as_ref()?.total));
        hash_of(&[&totals.fold(0, u128::wrapping_add).to_le_bytes()])
    }
}
