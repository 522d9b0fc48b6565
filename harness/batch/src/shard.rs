//! Assigns seeds to machines by remainder. Each seed belongs to exactly one shard, however many
//! seeds each machine finishes.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The maximum number of shards.
pub const SHARDS_MAX: u64 = 1_000;

/// Shard `number` out of `of`, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Shard {
    /// The number of shards.
    pub of: u64,
    /// The number of this shard.
    pub number: u64,
}

impl Shard {
    /// The single shard of an unsharded batch.
    pub const WHOLE: Shard = Shard { of: 1, number: 1 };
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

/// The text does not name a shard.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected K/N, such as 2/3, where K is from 1 to N and N is at most {SHARDS_MAX}")]
pub struct ShardError;

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Shard, ShardError> {
        let parts = text.split_once('/').and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        match parts {
            Some((number, of)) if (1..=of).contains(&number) && of <= SHARDS_MAX => Ok(Shard { of, number }),
            _ => Err(ShardError),
        }
    }
}

/// An arithmetic sequence of seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seeds {
    first: Option<u64>,
    step: u64,
    count: u64,
}

impl Seeds {
    /// Returns the shard's seeds among the `count` consecutive seeds from `first`.
    pub fn new(first: u64, count: u64, shard: Option<Shard>) -> Seeds {
        let Shard { of, number } = shard.unwrap_or(Shard::WHOLE);
        // A seed belongs to the shard whose number has the same remainder.
        let skipped = (number % of + of - first % of) % of;
        let count = if count > skipped { (count - skipped - 1) / of + 1 } else { 0 };
        Seeds { first: first.checked_add(skipped), step: of, count }
    }

    /// Returns the number of seeds, including any that would overflow a `u64`.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Returns the seed at the 0-based `index`, or `None` past the end.
    pub fn get(&self, index: u64) -> Option<u64> {
        let offset = index.checked_mul(self.step)?;
        if index >= self.count {
            return None;
        }
        self.first?.checked_add(offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(seeds: Seeds) -> Vec<u64> {
        (0..).map_while(|index| seeds.get(index)).collect()
    }

    #[test]
    fn each_seed_is_in_one_shard() {
        for (first, count) in [(0, 1), (1, 20), (7, 3), (99, 100), (u64::MAX - 5, 6)] {
            let unsharded = all(Seeds::new(first, count, None));
            assert_eq!(unsharded.len() as u64, count);
            for of in 1..9 {
                let shards = (1..=of).map(|number| Seeds::new(first, count, Some(Shard { of, number })));
                let mut joined: Vec<u64> = shards
                    .flat_map(|seeds| {
                        assert_eq!(all(seeds).len() as u64, seeds.count());
                        all(seeds)
                    })
                    .collect();
                joined.sort_unstable();
                assert_eq!(joined, unsharded, "{count} seeds from {first} in {of} shards");
            }
        }
    }

    #[test]
    fn a_seed_keeps_its_shard_when_others_are_added() {
        let shard = Some(Shard { of: 3, number: 2 });
        assert_eq!(all(Seeds::new(1, 10, shard)), [2, 5, 8]);
        assert_eq!(all(Seeds::new(4, 10, shard)), [5, 8, 11]);
    }

    #[test]
    fn a_shard_round_trips_through_text() {
        assert_eq!("2/3".parse(), Ok(Shard { of: 3, number: 2 }));
        for bad in ["0/3", "4/3", "1/0", "2", "a/b", "1/1001", "-1/3", "1/3/5", ""] {
            assert!(bad.parse::<Shard>().is_err(), "{bad}");
        }
    }
}
