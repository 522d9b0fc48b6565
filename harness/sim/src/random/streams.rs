//! Named streams of random numbers, one for each purpose and object.
//!
//! Using one stream does not shift any other. If a fault is removed from a plan, the links that it
//! never touched keep their latencies.

use std::sync::LazyLock;

use blake3::hazmat::{ContextKey, HasherExt, hash_derive_key_context};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

/// Derives the seed for `purpose` and the object that the numbers in `object` identify.
pub(crate) fn sub_seed(seed: u64, purpose: &str, object: &[u64]) -> [u8; 32] {
    static CONTEXT: LazyLock<ContextKey> =
        LazyLock::new(|| hash_derive_key_context("hearsay 2026-11 simulator stream"));
    let mut hasher = blake3::Hasher::new_from_context_key(&CONTEXT);
    hasher.update(&seed.to_le_bytes());
    hasher.update(&[u8::try_from(purpose.len()).expect("purposes are short constants")]);
    hasher.update(purpose.as_bytes());
    for number in object {
        hasher.update(&number.to_le_bytes());
    }
    *hasher.finalize().as_bytes()
}

/// Returns the stream for `purpose` and the object that the numbers in `object` identify.
pub(crate) fn stream(seed: u64, purpose: &str, object: &[u64]) -> ChaCha8Rng {
    ChaCha8Rng::from_seed(sub_seed(seed, purpose, object))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sub_seed_depends_on_the_seed_the_purpose_and_the_object() {
        let first = sub_seed(1, "link", &[2, 3]);
        assert_eq!(first, sub_seed(1, "link", &[2, 3]));
        for other in [sub_seed(2, "link", &[2, 3]), sub_seed(1, "disk", &[2, 3]), sub_seed(1, "link", &[3, 2])] {
            assert_ne!(first, other);
        }
    }
}
