//! Assigns the choices of a setting to the seeds of a standard campaign.
//!
//! One seed in ten is *plain* and keeps every default. The others take the choices of a setting in turn. Each turn has
//! a new random order, which is independent of the other settings. A few seeds therefore cover every choice, and many
//! seeds cover the pairs.

use hearsay_workloads::stream;
use rand::seq::SliceRandom;

/// The distance between two plain seeds.
const PERIOD: u64 = 10;
const VARIED_PER_PERIOD: u64 = PERIOD - 1;

/// Returns the plain seed that has the same digits as `seed`, apart from the last.
pub fn plain_seed(seed: u64) -> u64 {
    seed - seed % PERIOD + 1
}

pub(super) fn is_plain(seed: u64) -> bool {
    seed == plain_seed(seed)
}

/// Returns the index of a seed's choice among the `count` choices of a setting. A plain seed gets the first.
pub(super) fn choose(seed: u64, setting: &str, count: usize) -> usize {
    if is_plain(seed) {
        return 0;
    }
    let offset = seed.wrapping_sub(2);
    let position = offset / PERIOD * VARIED_PER_PERIOD + offset % PERIOD;

    // The turns begin again after a plain seed, so that the seeds which follow it cover a short list.
    let count = count as u64;
    let cycle = count.next_multiple_of(VARIED_PER_PERIOD);
    let slot = position % cycle;
    let turn = position - slot % count;

    let name = setting.bytes().fold(0_u64, |hash, byte| hash.wrapping_mul(257).wrapping_add(byte.into()));
    let mut order = Vec::from_iter(0..count as usize);
    order.shuffle(&mut stream(turn, "swarm-turn", name));
    order[(slot % count) as usize]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_seeds_after_a_plain_one_cover_every_choice() {
        for count in 1..=9 {
            for plain in [1, 31, 999_991] {
                let chosen = BTreeSet::from_iter((1..=count).map(|step| choose(plain + step, "any", count as usize)));
                assert_eq!(chosen.len() as u64, count);
            }
        }
        assert_eq!(BTreeSet::from_iter((1..=30).map(|seed| choose(seed, "long", 25))).len(), 25);
        assert!([0, u64::MAX].iter().all(|seed| choose(*seed, "any", 4) < 4));
    }

    #[test]
    fn a_night_covers_the_pairs() {
        let pairs = (1..=200).map(|seed| (choose(seed, "one", 9), choose(seed, "other", 3)));
        assert_eq!(BTreeSet::from_iter(pairs).len(), 27);
        let pairs = (1..=40).map(|seed| (choose(seed, "one", 2), choose(seed, "other", 2)));
        assert_eq!(BTreeSet::from_iter(pairs).len(), 4);
    }
}
