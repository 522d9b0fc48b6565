//! The coded symbols of a rateless invertible Bloom lookup table (IBLT).
//!
//! Source: Yang, Gilad and Alizadeh, *Practical Rateless Set Reconciliation* (SIGCOMM 2024). A set
//! is encoded as an endless sequence of symbols, and each item is added to symbol `i` with
//! probability `1 / (1 + i/2)`. The sequences of two sets can be subtracted, which leaves the
//! sequence of their difference. About 1.35 symbols per differing item are enough to decode it.
//!
//! The paper's symbols hold a sum of items, a checksum and a count, so an overwritten key would be
//! two differences: its old version and its new version. Here, an overwritten key is one
//! difference:
//!
//! - An item is a *bucket*, which is the upper 32 bits of a key's token. The bucket alone selects
//!   the symbols. Few buckets contain more than one key.
//! - A record has a 32-bit *weight*, which is taken from its digest.
//! - A symbol holds the sums of `weight`, `weight * bucket` and `weight * bucket^2` modulo a prime.
//!
//! If the sums `[a, b, c]` contain a single bucket, then `a * c = b * b` and the bucket is `b / a`.
//! The equation never holds for two buckets. For more, it holds with a probability near 2^-31.
//!
//! The index sequence, the weights and the symbols are part of the wire format.

use alloc::vec;
use alloc::vec::Vec;

use crate::common::hash::{Digest, first_bytes};
use crate::ring::Token;

/// The modulus of all sums, which is the largest prime below 2^32.
const PRIME: u64 = (1 << 32) - 5;
/// The greatest bucket. It also covers the few tokens whose upper bits are not below [`PRIME`].
pub(crate) const BUCKET_MAX: u32 = (PRIME - 1) as u32;
/// The maximum number of symbols that a range stores.
pub(crate) const CAPACITY_MAX: usize = 1 << 15;
/// The minimum number of symbols that a range stores.
const CAPACITY_MIN: usize = 1 << 10;

/// Returns the number of symbols that each range stores. More tokens per node mean more and smaller
/// ranges, so the total stays near 3 MiB times the replication factor.
pub(crate) fn capacity_for(vnodes: u16) -> usize {
    ((1 << 18) / usize::from(vnodes).next_power_of_two()).clamp(CAPACITY_MIN, CAPACITY_MAX)
}

/// Returns the bucket that contains `token`.
pub(crate) fn bucket_of(token: Token) -> u32 {
    ((token.0 >> 32) as u32).min(BUCKET_MAX)
}

/// Returns the tokens `begin..end` of `bucket`.
pub(crate) fn tokens_of(bucket: u32) -> (u128, u128) {
    let end = if bucket >= BUCKET_MAX { 1 << 32 } else { u128::from(bucket) + 1 };
    (u128::from(bucket) << 32, end << 32)
}

/// Returns the weight of a record. It is never 0, which is the weight of an absent record.
pub(crate) fn weight_of(digest: &Digest) -> u32 {
    u32::from_be_bytes(first_bytes(digest)) % BUCKET_MAX + 1
}

fn add(a: u32, b: u32) -> u32 {
    let sum = u64::from(a) + u64::from(b);
    (if sum >= PRIME { sum - PRIME } else { sum }) as u32
}

fn negate(a: u32) -> u32 {
    if a == 0 { 0 } else { PRIME as u32 - a }
}

fn multiply(a: u32, b: u32) -> u32 {
    (u64::from(a) * u64::from(b) % PRIME) as u32
}

/// Returns `1 / a`, which is `a^(PRIME - 2)` by Fermat's little theorem.
fn invert(a: u32) -> u32 {
    (0..32).rev().fold(1, |power, bit| {
        let squared = multiply(power, power);
        if (PRIME - 2) >> bit & 1 == 1 { multiply(squared, a) } else { squared }
    })
}

/// A coded symbol. Each of its three sums is below [`PRIME`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Symbol([u32; 3]);

impl Symbol {
    /// The size of a symbol on the wire.
    pub(crate) const BYTES: usize = 12;
    /// The symbol that contains nothing.
    pub(crate) const ZERO: Symbol = Symbol([0; 3]);

    /// Returns the symbol that contains only `bucket`.
    pub(crate) fn of(bucket: u32, weight: u32) -> Symbol {
        let weighted = multiply(weight, bucket);
        Symbol([weight, weighted, multiply(weighted, bucket)])
    }

    pub(crate) fn plus(self, other: Symbol) -> Symbol {
        Symbol([add(self.0[0], other.0[0]), add(self.0[1], other.0[1]), add(self.0[2], other.0[2])])
    }

    pub(crate) fn minus(self, other: Symbol) -> Symbol {
        self.plus(Symbol(other.0.map(negate)))
    }

    /// Returns the bucket of a symbol that contains exactly one.
    pub(crate) fn single_bucket(self) -> Option<u32> {
        let [a, b, c] = self.0;
        (a != 0 && multiply(a, c) == multiply(b, b)).then(|| multiply(b, invert(a)))
    }

    /// Returns a one-byte hash of the symbol.
    pub(crate) fn sample(self) -> u8 {
        self.0[0] as u8
    }

    pub(crate) fn to_bytes(self) -> [u8; Symbol::BYTES] {
        first_bytes(self.0.map(u32::to_be_bytes).as_flattened())
    }

    /// Decodes a symbol. Returns `None` if a sum is out of range.
    pub(crate) fn from_bytes(bytes: &[u8; Symbol::BYTES]) -> Option<Symbol> {
        let sums = [0, 4, 8].map(|offset| u32::from_be_bytes(first_bytes(&bytes[offset..])));
        sums.iter().all(|&sum| u64::from(sum) < PRIME).then_some(Symbol(sums))
    }
}

/// The values of `1 / sqrt(u) - 1` for 1,024 evenly spaced `u` between 0 and 1, scaled by 2^16.
/// The table replaces a floating-point square root, which `no_std` lacks.
static GAP_FACTORS: [u32; 1024] = {
    let mut factors = [0; 1024];
    let mut step = 0;
    while step < factors.len() {
        factors[step] = ((1_u64 << 43) / (2 * step as u64 + 1)).isqrt() as u32 - (1 << 16);
        step += 1;
    }
    factors
};

/// Returns the indexes below `end` of the symbols that contain `bucket`, in ascending order.
///
/// The first index is always 0. The gap after index `i` is `(i + 1.5) * (1 / sqrt(u) - 1)`, rounded
/// up, for a uniform `u`. There are about `2 * ln(end)` indexes.
pub(crate) fn indexes(bucket: u32, end: usize) -> impl Iterator<Item = usize> {
    let mut state = u64::from(bucket);
    let next = move |&index: &u64| {
        // SplitMix64, without the last step, which does not affect the upper bits.
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let random = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let factor = u64::from(GAP_FACTORS[(random >> 54) as usize]);
        Some(index + 1 + (((2 * index + 3) * factor) >> 17))
    };
    core::iter::successors(Some(0), next).take_while(move |&index| index < end as u64).map(|index| index as usize)
}

/// A summary of some records that does not depend on the order of their changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The sum of the records' 128-bit digests. Equal fingerprints mean equal records.
    pub(crate) fingerprint: u128,
    /// The number of records.
    pub(crate) keys: u64,
}

impl Summary {
    pub(crate) fn plus(self, other: Summary) -> Summary {
        Summary {
            fingerprint: self.fingerprint.wrapping_add(other.fingerprint),
            keys: self.keys.wrapping_add(other.keys),
        }
    }
}

/// The first symbols of one range, which every write updates.
#[derive(Clone, Debug)]
pub(crate) struct SymbolPrefix {
    /// The symbols. Plain arrays let the allocator provide zeroed pages on demand.
    symbols: Vec<[u32; 3]>,
    summary: Summary,
}

impl SymbolPrefix {
    /// Returns the first `capacity` symbols of an empty range.
    pub(crate) fn new(capacity: usize) -> SymbolPrefix {
        SymbolPrefix { symbols: vec![[0; 3]; capacity], summary: Summary::default() }
    }

    /// Replaces the digest `before` of the key at `token` with `after`. `None` means that the key
    /// is absent.
    pub(crate) fn change(&mut self, token: Token, before: Option<&Digest>, after: Option<&Digest>) {
        let number = |digest: Option<&Digest>| digest.map_or(0, |digest| u128::from_be_bytes(*digest));
        self.summary = self.summary.plus(Summary {
            fingerprint: number(after).wrapping_sub(number(before)),
            keys: u64::from(after.is_some()).wrapping_sub(u64::from(before.is_some())),
        });
        let bucket = bucket_of(token);
        let change = Symbol::of(bucket, add(after.map_or(0, weight_of), negate(before.map_or(0, weight_of))));
        for index in indexes(bucket, self.symbols.len()) {
            self.symbols[index] = Symbol(self.symbols[index]).plus(change).0;
        }
    }

    pub(crate) fn summary(&self) -> Summary {
        self.summary
    }

    /// Returns the symbol at `index`, which must be below the capacity.
    pub(crate) fn symbol(&self, index: usize) -> Symbol {
        Symbol(self.symbols[index])
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_symbol_reveals_a_single_bucket_but_never_one_of_two(
            buckets in [0..=BUCKET_MAX, 0..=BUCKET_MAX],
            weights in [1..=BUCKET_MAX, 1..=BUCKET_MAX],
        ) {
            let [first, second] = [0, 1].map(|index| Symbol::of(buckets[index], weights[index]));
            prop_assert_eq!(first.single_bucket(), Some(buckets[0]));
            prop_assert_eq!(Symbol::ZERO.minus(second).single_bucket(), Some(buckets[1]));
            prop_assert_eq!(first.plus(second).minus(second), first);
            prop_assert_eq!(Symbol::from_bytes(&first.to_bytes()), Some(first));
            prop_assert!(buckets[0] == buckets[1] || first.plus(second).single_bucket().is_none());
        }
    }

    #[test]
    fn the_buckets_cover_all_tokens() {
        for token in [0, (1 << 32) - 1, 1 << 32, (PRIME << 32) - 1, PRIME << 32, u64::MAX] {
            let bucket = bucket_of(Token(token));
            let (begin, end) = tokens_of(bucket);
            assert!((begin..end).contains(&u128::from(token)), "{token:x}");
            assert_eq!(Symbol::of(bucket, 7).single_bucket(), Some(bucket));
        }
    }

    #[test]
    fn buckets_are_added_to_symbols_with_the_probabilities_of_the_paper() {
        const BUCKETS: u32 = 40_000;
        let mut counts = [0_u32; 1024];
        for index in (0..BUCKETS).flat_map(|bucket| indexes(bucket, 1024)) {
            counts[index] += 1;
        }
        assert_eq!(counts[0], BUCKETS);
        for octave in 0..10 {
            let span = 1_usize << octave..2 << octave;
            let expected: f64 = span.clone().map(|index| f64::from(BUCKETS) / (1.0 + index as f64 / 2.0)).sum();
            let ratio = f64::from(counts[span].iter().sum::<u32>()) / expected;
            assert!((0.95..1.05).contains(&ratio), "octave {octave}: {ratio}");
        }
    }

    #[test]
    fn the_capacity_shrinks_as_the_ranges_multiply() {
        assert_eq!([1, 8, 9, 256].map(capacity_for), [32_768, 32_768, 16_384, 1_024]);
    }
}
