//! The random choices of the search.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A stream of random choices that its seed determines on every machine.
pub(crate) struct Random(ChaCha8Rng);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        Random(ChaCha8Rng::seed_from_u64(seed))
    }

    pub(crate) fn number(&mut self) -> u64 {
        self.0.random()
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.0.random_range(0..end)
    }

    pub(crate) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns a number from `min` to `max`. Each binary order of magnitude is equally likely.
    pub(crate) fn logarithmic(&mut self, min: u64, max: u64) -> u64 {
        let lowest = 1 << self.0.random_range((min + 1).ilog2()..=(max + 1).ilog2());
        self.0.random_range(min.max(lowest - 1)..=max.min(2 * lowest - 2))
    }
}
