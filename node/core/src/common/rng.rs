//! Random number streams. Each node has one seed, and each protocol derives a named ChaCha stream
//! from it, so that sampling in one protocol does not affect another.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::hash::hash_of;

/// Returns the stream called `name` for `seed`.
pub(crate) fn sub_stream(seed: &[u8; 32], name: &str) -> ChaCha8Rng {
    ChaCha8Rng::from_seed(hash_of(&[seed, name.as_bytes()]))
}

#[cfg(test)]
mod tests {
    use rand::Rng;

    use super::*;

    #[test]
    fn streams_differ_by_name_and_by_seed_and_repeat() {
        let sample = |seed: u8, name: &str| sub_stream(&[seed; 32], name).next_u64();
        assert_eq!(sample(1, "reads"), sample(1, "reads"));
        assert_ne!(sample(1, "reads"), sample(1, "sync"));
        assert_ne!(sample(1, "reads"), sample(2, "reads"));
    }
}
