//! Named streams of random numbers.
//!
//! Each purpose has its own stream, so an extra sample for one purpose does not affect another. A
//! plan from which a fault is removed thus keeps its operations and the times and targets of its
//! other faults.

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::SeedableRng;

/// The maximum length of a purpose, in bytes.
const PURPOSE_LENGTH_MAX: usize = 16;

/// Returns the random stream for item `index` of `purpose`.
///
/// Distinct arguments give independent streams, because they are concatenated without hashing to
/// form the cipher's key.
///
/// # Panics
///
/// Panics if `purpose` is empty, longer than 16 bytes or not ASCII. Purposes are constants, so this
/// indicates a bug.
pub fn stream(seed: u64, purpose: &str, index: u64) -> ChaCha12Rng {
    assert!(
        !purpose.is_empty() && purpose.len() <= PURPOSE_LENGTH_MAX && purpose.is_ascii(),
        "the purpose `{purpose}` of a random stream has to be 1 to {PURPOSE_LENGTH_MAX} ASCII characters"
    );
    let mut key = [0; 32];
    key[..8].copy_from_slice(&seed.to_le_bytes());
    key[8..16].copy_from_slice(&index.to_le_bytes());
    key[16..16 + purpose.len()].copy_from_slice(purpose.as_bytes());
    ChaCha12Rng::from_seed(key)
}

#[cfg(test)]
mod tests {
    use rand::Rng;

    use super::*;

    #[test]
    fn each_argument_changes_the_stream() {
        let first = |seed, purpose, index| stream(seed, purpose, index).next_u64();
        assert_eq!(first(1, "gap", 2), first(1, "gap", 2));
        let others =
            [first(2, "gap", 2), first(1, "gaq", 2), first(1, "gap", 3), first(1, "ga", 2), first(1, "gapp", 2)];
        for other in others {
            assert_ne!(other, first(1, "gap", 2));
        }
    }

    #[test]
    #[should_panic(expected = "1 to 16 ASCII characters")]
    fn a_long_purpose_panics() {
        stream(1, "seventeen letters", 0);
    }
}
