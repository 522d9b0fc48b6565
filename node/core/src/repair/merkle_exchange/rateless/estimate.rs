//! Estimates the number of differing buckets from samples of two replicas' coded symbols.
//!
//! The protocol could request symbols until they decode, but each request costs a round trip. The
//! estimate lets it request nearly the right number at once.
//!
//! Symbol `i` contains none of `d` differing buckets with probability `(i / (i + 2))^d`. The
//! estimate is the `d` for which the expected number of equal samples is the observed number. Its
//! standard error is about 9%.

use super::SKETCH_SYMBOLS;

/// The number of samples between an index and its double.
const SAMPLES_PER_OCTAVE: usize = 64;
/// The probability that different symbols have equal one-byte samples.
const FALSE_MATCH: f64 = 1.0 / 256.0;

/// Returns the indexes of the sampled symbols.
pub(super) fn sample_indexes(capacity: usize) -> impl Iterator<Item = usize> + Clone {
    let next = |&index: &usize| Some(index + ((1 << index.ilog2()) / SAMPLES_PER_OCTAVE).max(1));
    core::iter::successors(Some(SKETCH_SYMBOLS), next).take_while(move |&index| index < capacity)
}

/// Returns the estimated number of differing buckets if `equal` samples match. The result is at
/// most `2 * capacity`.
pub(super) fn estimate_difference(capacity: usize, equal: usize) -> usize {
    let expected_equal = |difference: usize| -> f64 {
        let empty = sample_indexes(capacity).map(|index| power(index as f64 / (index + 2) as f64, difference));
        empty.map(|empty| empty + (1.0 - empty) * FALSE_MATCH).sum()
    };
    // The expectation falls as the difference grows, so a binary search finds the match.
    let mut low = 0;
    let mut high = 2 * capacity;
    while low < high {
        let middle = low.midpoint(high);
        if expected_equal(middle) > equal as f64 {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    low
}

/// Raises `base` to a power by multiplication alone, which gives the same result on every machine.
fn power(base: f64, exponent: usize) -> f64 {
    let bits = (0..usize::BITS - exponent.leading_zeros()).rev();
    bits.fold(1.0, |result, bit| if exponent >> bit & 1 == 1 { result * result * base } else { result * result })
}
