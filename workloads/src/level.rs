//! Consistency levels. The node has its own type for them, because workloads must not depend on the
//! node.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The valid levels, for error messages.
pub const LEVELS_ALLOWED: &str =
    "one, two, three, quorum, all, local-one, local-quorum, each-quorum, or a number of replicas";

/// The valid write levels, for error messages.
pub const WRITE_LEVELS_ALLOWED: &str =
    "any, one, two, three, quorum, all, local-one, local-quorum, each-quorum, or a number of replicas";

/// The counts that a node would read as levels of zones.
const RESERVED_COUNTS: std::ops::RangeInclusive<u8> = 241..=243;

/// The number of replicas that must take part in an operation. It is written as `one`, `two`,
/// `three`, `quorum`, `all`, `local-one`, `local-quorum`, `each-quorum`, a number, or `any` (writes only).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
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
    /// Writes only: one replica, or a hint for one.
    Any,
    /// A number of replicas in one zone or in every zone.
    Zoned(ZoneLevel),
}

impl Level {
    /// The level `local-one`.
    pub const LOCAL_ONE: Level = Level::Zoned(ZoneLevel::LocalOne);
    /// The level `local-quorum`.
    pub const LOCAL_QUORUM: Level = Level::Zoned(ZoneLevel::LocalQuorum);
    /// The level `each-quorum`.
    pub const EACH_QUORUM: Level = Level::Zoned(ZoneLevel::EachQuorum);

    /// Returns whether the level counts replicas by zone.
    pub fn counts_zones(self) -> bool {
        self.by_zone().is_some()
    }

    /// Returns the level if it counts replicas by zone.
    pub fn by_zone(self) -> Option<ZoneLevel> {
        if let Level::Zoned(level) = self { Some(level) } else { None }
    }

    /// Returns the number of replicas needed if a key has `replication` of them, or `None` if that
    /// number depends on the zones.
    pub fn replicas(self, replication: u8) -> Option<u8> {
        match self {
            Level::One | Level::Any => Some(1),
            Level::Two => Some(2),
            Level::Three => Some(3),
            Level::Quorum => Some(majority(replication)),
            Level::All => Some(replication),
            Level::Count(count) => Some(count),
            Level::Zoned(_) => None,
        }
    }

    /// Returns the number of replicas needed if it exceeds `replication`.
    pub fn exceeds(self, replication: u8) -> Option<u8> {
        self.replicas(replication).filter(|&needed| needed > replication)
    }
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

impl ZoneLevel {
    /// Returns the number of replicas needed in a zone that has `replication` of them.
    pub fn replicas(self, replication: u8, has_coordinator: bool) -> u8 {
        match self {
            ZoneLevel::LocalOne | ZoneLevel::LocalQuorum if !has_coordinator => 0,
            ZoneLevel::LocalOne => 1,
            ZoneLevel::LocalQuorum | ZoneLevel::EachQuorum => majority(replication),
        }
    }
}

fn majority(replication: u8) -> u8 {
    replication / 2 + 1
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Level::One => f.write_str("one"),
            Level::Two => f.write_str("two"),
            Level::Three => f.write_str("three"),
            Level::Quorum => f.write_str("quorum"),
            Level::All => f.write_str("all"),
            Level::LOCAL_ONE => f.write_str("local-one"),
            Level::LOCAL_QUORUM => f.write_str("local-quorum"),
            Level::EACH_QUORUM => f.write_str("each-quorum"),
            Level::Count(count) => write!(f, "{count}"),
            Level::Any => f.write_str("any"),
        }
    }
}

/// A text that is not a consistency level.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid consistency level `{0}`; allowed: {WRITE_LEVELS_ALLOWED}")]
pub struct InvalidLevel(String);

impl FromStr for Level {
    type Err = InvalidLevel;
    fn from_str(text: &str) -> Result<Level, InvalidLevel> {
        match text {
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
                Ok(count) if count > 0 && !RESERVED_COUNTS.contains(&count) => Ok(Level::Count(count)),
                _ => Err(InvalidLevel(text.to_owned())),
            },
        }
    }
}

impl From<Level> for String {
    fn from(level: Level) -> String {
        level.to_string()
    }
}

impl TryFrom<String> for Level {
    type Error = InvalidLevel;
    fn try_from(text: String) -> Result<Level, InvalidLevel> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers_round_trip() {
        for level in [
            Level::One,
            Level::Two,
            Level::Three,
            Level::Quorum,
            Level::All,
            Level::Any,
            Level::Count(1),
            Level::Count(255),
        ] {
            assert_eq!(level.to_string().parse(), Ok(level));
        }
        for bad in ["", "0", "242", "256", "-1", "Quorum", "qurom"] {
            let message = bad.parse::<Level>().expect_err(bad);
            assert!(message.to_string().ends_with(WRITE_LEVELS_ALLOWED), "{message}");
        }
    }

    #[test]
    fn a_quorum_is_more_than_half() {
        let quorums: Vec<u8> = (1..=6).filter_map(|replication| Level::Quorum.replicas(replication)).collect();
        assert_eq!(quorums, [1, 2, 2, 3, 3, 4]);
        assert_eq!(Level::All.replicas(5), Some(5));
        assert_eq!(Level::Count(7).replicas(5), Some(7));
        assert_eq!(Level::LOCAL_QUORUM.replicas(5), None);
    }
}
