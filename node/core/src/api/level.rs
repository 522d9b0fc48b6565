//! Consistency levels, and the options of reads and writes that consist of them.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

/// A consistency level: the number of replicas that must take part in a request. It is written as
/// `one`, `two`, `three`, `quorum`, `all`, `local-one`, `local-quorum`, `each-quorum`, a number, or
/// `any` (for writes only).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// One replica.
    One,
    /// Two replicas.
    Two,
    /// Three replicas.
    Three,
    /// More than half of the replicas of the key.
    Quorum,
    /// Every replica of the key.
    All,
    /// An explicit number of replicas (R or W).
    Count(u8),
    /// For writes only: one replica suffices, and so does a hint that the coordinator stores
    /// durably.
    Any,
    /// A number of replicas in one zone or in every zone.
    Zoned(ZoneLevel),
}

/// A level that counts replicas by zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZoneLevel {
    /// One replica in the coordinator's zone.
    LocalOne,
    /// More than half of the replicas in the coordinator's zone.
    LocalQuorum,
    /// More than half of the replicas in every zone.
    EachQuorum,
}

/// A text is not a consistency level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a consistency level: any (writes only), one, two, three, quorum, all, local-one, local-quorum, \
     each-quorum, or a number of replicas"
)]
pub struct InvalidLevel;

/// The conditions for acknowledging a write, all of which must be met. If a level cannot be met,
/// the write fails as refused or unavailable before anything is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOptions {
    /// W: acknowledgements to wait for. With a sloppy quorum fallback replicas count.
    pub level: Level,
    /// Riak's PW: the number of acknowledgments required from the key's own replicas. Fallback
    /// replicas and hints never count.
    pub primaries: Option<Level>,
    /// Riak's DW: the number of durable acknowledgments required. Every acknowledgment is durable,
    /// so this only raises W. The coordinator's hint for `any` does not count.
    pub durable: Option<Level>,
}

impl From<Level> for WriteOptions {
    fn from(level: Level) -> WriteOptions {
        WriteOptions { level, primaries: None, durable: None }
    }
}

/// The conditions for answering a read, all of which must be met.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadOptions {
    /// R: the number of responses to wait for. With a sloppy quorum, fallback replicas count.
    pub level: Level,
    /// Riak's PR: the number of responses required from the key's own replicas.
    pub primaries: Option<Level>,
}

impl From<Level> for ReadOptions {
    fn from(level: Level) -> ReadOptions {
        ReadOptions { level, primaries: None }
    }
}

impl Level {
    /// The level `local-one`.
    pub const LOCAL_ONE: Level = Level::Zoned(ZoneLevel::LocalOne);
    /// The level `local-quorum`.
    pub const LOCAL_QUORUM: Level = Level::Zoned(ZoneLevel::LocalQuorum);
    /// The level `each-quorum`.
    pub const EACH_QUORUM: Level = Level::Zoned(ZoneLevel::EachQuorum);

    /// The highest number of replicas that a level can name.
    pub const COUNT_MAX: u8 = 240;

    /// Returns the level that requires `count` replicas.
    pub(crate) fn of(count: usize) -> Level {
        Level::Count(count.min(Level::COUNT_MAX.into()) as u8)
    }

    pub(crate) fn by_zone(self) -> Option<ZoneLevel> {
        if let Level::Zoned(level) = self { Some(level) } else { None }
    }

    pub(crate) fn counts_zones(self) -> bool {
        self.by_zone().is_some()
    }

    /// Returns the number of replicas needed if a key has `replication` of them, or `None` if that
    /// number depends on the zones.
    pub(crate) fn replicas(self, replication: usize) -> Option<usize> {
        match self {
            // With `any`, the coordinator may count a hint instead of this replica.
            Level::One | Level::Any => Some(1),
            Level::Two => Some(2),
            Level::Three => Some(3),
            Level::Quorum => Some(majority(replication)),
            Level::All => Some(replication),
            Level::Count(count) => Some(count.into()),
            Level::Zoned(_) => None,
        }
    }
}

pub(crate) fn majority(replication: usize) -> usize {
    replication / 2 + 1
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match *self {
            Level::One => "one",
            Level::Two => "two",
            Level::Three => "three",
            Level::Quorum => "quorum",
            Level::All => "all",
            Level::Any => "any",
            Level::LOCAL_ONE => "local-one",
            Level::LOCAL_QUORUM => "local-quorum",
            Level::EACH_QUORUM => "each-quorum",
            Level::Count(count) => return write!(f, "{count}"),
        })
    }
}

impl FromStr for Level {
    type Err = InvalidLevel;

    fn from_str(text: &str) -> Result<Level, InvalidLevel> {
        match text.to_ascii_lowercase().as_str() {
            "one" => Ok(Level::One),
            "two" => Ok(Level::Two),
            "three" => Ok(Level::Three),
            "quorum" => Ok(Level::Quorum),
            "all" => Ok(Level::All),
            "any" => Ok(Level::Any),
            "local-one" => Ok(Level::LOCAL_ONE),
            "local-quorum" => Ok(Level::LOCAL_QUORUM),
            "each-quorum" => Ok(Level::EACH_QUORUM),
            number => match number.parse() {
                Ok(count @ 1..=Level::COUNT_MAX) => Ok(Level::Count(count)),
                _ => Err(InvalidLevel),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_round_trip_through_text() {
        for name in ["any", "one", "two", "three", "quorum", "all", "local-one", "each-quorum", "1", "240"] {
            let level: Level = name.parse().expect(name);
            assert_eq!(alloc::format!("{level}"), name);
        }
        for bad in ["", "0", "241", "256", "some"] {
            assert!(bad.parse::<Level>().is_err(), "{bad}");
        }
    }
}
