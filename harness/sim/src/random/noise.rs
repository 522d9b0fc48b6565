//! Time-keyed randomness for links and disks.
//!
//! The numbers that an object gets at a given time depend only on the seed, the object and that
//! time, not on how many numbers it used before. If an operation is removed from a plan, the
//! remaining operations see the same delays wherever their times are unchanged, so the two runs
//! reconverge instead of diverging permanently.
//!
//! Several uses at the same time get different numbers, in the deterministic order of the events.
//! The generator is SplitMix64 (Steele, Lea and Flood, "Fast splittable pseudorandom number
//! generators", 2014), reseeded at each use. It is good enough for delays and cheaper than a stream
//! cipher.

use std::convert::Infallible;

use rand::rand_core::TryRng;

use crate::random::streams::sub_seed;

const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// A time-keyed random number generator for one object and one purpose.
#[derive(Debug)]
pub(crate) struct Noise {
    key: u64,
    moment: u64,
    /// The number of earlier uses at `moment`.
    repeats: u64,
    state: u64,
}

/// The SplitMix64 finalizer, which makes every output bit depend on every input bit.
fn mix(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

impl Noise {
    /// Creates the generator for `purpose` and the object that the numbers in `object` identify.
    pub(crate) fn new(seed: u64, purpose: &str, object: &[u64]) -> Noise {
        let sub_seed = sub_seed(seed, purpose, object);
        let key = u64::from_le_bytes(*sub_seed.first_chunk().expect("32 bytes"));
        Noise { key, moment: u64::MAX, repeats: 0, state: key }
    }

    /// Reseeds the generator for the virtual time `moment`.
    pub(crate) fn at(&mut self, moment: u64) -> &mut Noise {
        self.repeats = if self.moment == moment { self.repeats + 1 } else { 0 };
        self.moment = moment;
        self.state = mix(self.key ^ mix(moment.wrapping_add(GOLDEN))) ^ mix(self.repeats);
        self
    }
}

impl TryRng for Noise {
    type Error = Infallible;

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        self.state = self.state.wrapping_add(GOLDEN);
        Ok(mix(self.state))
    }

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.try_next_u64()? >> 32) as u32)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.try_next_u64()?.to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rand::Rng;

    use super::*;

    fn noise(link: u64) -> Noise {
        Noise::new(1, "test", &[link])
    }

    #[test]
    fn the_numbers_at_a_time_do_not_depend_on_earlier_use() {
        let mut idle = noise(7);
        let mut busy = noise(7);
        for moment in 0..100 {
            busy.at(moment).next_u64();
            busy.at(moment).next_u64();
        }
        assert_eq!(idle.at(1_000).next_u64(), busy.at(1_000).next_u64());
        assert_ne!(noise(8).at(1_000).next_u64(), noise(7).at(1_000).next_u64());
        let mut repeated = noise(7);
        assert_ne!(repeated.at(5).next_u64(), repeated.at(5).next_u64());
    }

    /// Each bit is set about half of the time, for repeated and for closely spaced times.
    #[test]
    fn the_bits_are_uniformly_distributed() {
        let mut noise = noise(7);
        let mut ones = [0_u32; 64];
        for draw in 0..20_000_u64 {
            let bits = noise.at(draw / 4 * 1_000).next_u64();
            for (bit, count) in ones.iter_mut().enumerate() {
                *count += (bits >> bit & 1) as u32;
            }
        }
        assert!(ones.iter().all(|count| (9_600..10_400).contains(count)), "{ones:?}");
    }
}
