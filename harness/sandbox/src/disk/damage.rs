//! Chooses the corruption for a `bit-rot` fault from a seed: flipped bits and a truncated file.
//!
//! Both FUSE disks and plain directories use this module. It does no I/O.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The number of flipped bits across all files. Stores contain unused space, so it takes many
/// flips to hit live data.
const FLIPS: usize = 24;
/// The maximum number of bytes that a truncation removes.
const TRUNCATION_MAX: u64 = 8 << 10;

/// One corruption of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Damage {
    /// The index of the file in the list of lengths.
    pub(crate) file: usize,
    pub(crate) kind: DamageKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DamageKind {
    /// Inverts one bit of the byte at `offset`.
    FlipBit {
        offset: u64,
        bit: u8,
    },
    Truncate {
        length: u64,
    },
}

impl Damage {
    /// Generates bit flips for files of these lengths. With a probability of 25%, the last element
    /// also truncates the longest file.
    pub(crate) fn generate(lengths: &[u64], seed: u64) -> Vec<Damage> {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let total: u64 = lengths.iter().sum();
        if total == 0 {
            return Vec::new();
        }
        let mut damages: Vec<Damage> = std::iter::repeat_with(|| {
            let mut offset = random.random_range(0..total);
            let bit = random.random_range(0..8);
            let mut file = 0;
            while offset >= lengths[file] {
                offset -= lengths[file];
                file += 1;
            }
            Damage { file, kind: DamageKind::FlipBit { offset, bit } }
        })
        .take(FLIPS)
        .collect();
        let removed = random.random_range(1..=TRUNCATION_MAX);
        if random.random_range(0..4) == 0
            && let Some((file, length)) = lengths.iter().enumerate().max_by_key(|(_, length)| **length)
        {
            damages.push(Damage { file, kind: DamageKind::Truncate { length: length.saturating_sub(removed) } });
        }
        damages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damages_lie_within_the_files() {
        let lengths = [0, 5, 4096, 0, 1];
        for seed in 0..200 {
            let damages = Damage::generate(&lengths, seed);
            assert!(damages.len() >= FLIPS);
            assert_eq!(damages, Damage::generate(&lengths, seed));
            for Damage { file, kind } in damages {
                match kind {
                    DamageKind::FlipBit { offset, bit } => assert!(offset < lengths[file] && bit < 8),
                    DamageKind::Truncate { length } => assert!(file == 2 && length < 4096),
                }
            }
        }
        assert!(Damage::generate(&[0, 0], 1).is_empty());
    }
}
