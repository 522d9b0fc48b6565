//! The peeling decoder, which recovers the differing buckets from the difference of two replicas'
//! coded symbols.
//!
//! A symbol that contains a single bucket reveals it. The decoder subtracts that bucket from all
//! its other symbols, which may leave single buckets in them too.
//!
//! Invariant: the decoder recovers at most one bucket per symbol, so its work is bounded for any
//! input.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::Malformed;
use crate::storage::symbols::{Symbol, indexes};

/// The state of decoding one difference.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    /// The symbols received so far, without the recovered buckets.
    symbols: Vec<Symbol>,
    /// The recovered buckets, each with the symbol that contains only that bucket.
    recovered: BTreeMap<u32, Symbol>,
}

impl Decoder {
    /// Returns the number of symbols received.
    pub(super) fn len(&self) -> usize {
        self.symbols.len()
    }

    /// Appends the next symbols of the difference, and recovers as many buckets as possible.
    ///
    /// # Errors
    /// Returns an error if the symbols do not encode any difference.
    pub(super) fn extend(&mut self, symbols: impl Iterator<Item = Symbol>) -> Result<(), Malformed> {
        let begin = self.symbols.len();
        self.symbols.extend(symbols);
        let end = self.symbols.len();
        for (&bucket, &single) in &self.recovered {
            for index in indexes(bucket, end).filter(|&index| index >= begin) {
                self.symbols[index] = self.symbols[index].minus(single);
            }
        }

        let mut candidates: Vec<usize> = (begin..end).collect();
        while let Some(candidate) = candidates.pop() {
            let single = self.symbols[candidate];
            let Some(bucket) = single.single_bucket() else { continue };
            // A mix of buckets can look like a single bucket, but rarely like one that belongs here.
            if indexes(bucket, candidate + 1).last() != Some(candidate) {
                continue;
            }
            if self.recovered.len() >= end || self.recovered.insert(bucket, single).is_some() {
                return Err("the coded symbols contradict each other");
            }

            for index in indexes(bucket, end) {
                self.symbols[index] = self.symbols[index].minus(single);
                candidates.push(index);
            }
        }
        Ok(())
    }

    /// Returns the differing buckets in ascending order, or `None` if more symbols are needed.
    pub(super) fn buckets(&self) -> Option<Vec<u32>> {
        self.symbols.iter().all(|symbol| *symbol == Symbol::ZERO).then(|| self.recovered.keys().copied().collect())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    /// Returns the first `length` symbols of `buckets`.
    fn encode(buckets: &[u32], length: usize) -> Vec<Symbol> {
        let mut symbols = vec![Symbol::ZERO; length];
        for &bucket in buckets {
            let single = Symbol::of(bucket, bucket.wrapping_mul(0x9e37_79b9) / 2 + 1);
            for index in indexes(bucket, length) {
                symbols[index] = symbols[index].plus(single);
            }
        }
        symbols
    }

    #[test]
    fn a_large_difference_needs_about_as_many_symbols_as_in_the_paper() {
        let buckets: Vec<u32> = (1..=5_000).map(|number| number * 858_001).collect();
        let mut decoder = Decoder::default();
        for batch in encode(&buckets, 10_000).chunks(50) {
            decoder.extend(batch.iter().copied()).unwrap();
            if decoder.buckets().is_some() {
                break;
            }
        }
        assert!((6_500..=7_100).contains(&decoder.len()), "{} symbols", decoder.len());
        assert_eq!(decoder.buckets(), Some(buckets));
    }

    /// Subtracting such a bucket makes it appear in its other symbols, and so on without end.
    #[test]
    fn a_bucket_that_is_missing_from_some_of_its_symbols_is_an_error() {
        let mut symbols = encode(&[77], 100);
        symbols[0] = Symbol::ZERO;
        assert!(Decoder::default().extend(symbols.into_iter()).is_err());
    }
}
