//! Random choices among peers.

use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// Returns a random item, or `None` if `items` is empty.
pub(super) fn pick<T: Copy>(rng: &mut ChaCha8Rng, items: &[T]) -> Option<T> {
    if items.is_empty() { None } else { Some(items[rng.random_range(0..items.len())]) }
}

/// Returns up to `count` distinct items in random order.
pub(super) fn sample<T: Copy>(rng: &mut ChaCha8Rng, items: &[T], count: usize) -> Vec<T> {
    let mut rest = items.to_vec();
    let count = count.min(rest.len());
    for index in 0..count {
        let other = rng.random_range(index..rest.len());
        rest.swap(index, other);
    }
    rest.truncate(count);
    rest
}
