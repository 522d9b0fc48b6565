//! The released consistency level. It encodes the levels of zones as counts that no cluster can meet.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::level::{self as current, ZoneLevel};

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
}

impl Level {
    /// One replica in the coordinator's zone.
    pub const LOCAL_ONE: Level = Level::Count(241);
    /// More than half of the replicas in the coordinator's zone.
    pub const LOCAL_QUORUM: Level = Level::Count(242);
    /// More than half of the replicas in every zone.
    pub const EACH_QUORUM: Level = Level::Count(243);

    /// Returns whether the level counts replicas by zone.
    #[inline]
    pub fn counts_zones(self) -> bool {
        current::Level::from(self).counts_zones()
    }

    /// Returns the number of replicas needed if a key has `replication` of them. A result above
    /// `replication` means that the level cannot be met.
    #[inline]
    pub fn needed(self, replication: u8) -> u8 {
        match self {
            Self::Count(count) => count,
            named => current::Level::from(named).replicas(replication).expect("only a count encodes a level of zones"),
        }
    }
}

impl From<Level> for current::Level {
    #[inline]
    fn from(level: Level) -> Self {
        match level {
            Level::One => Self::One,
            Level::Two => Self::Two,
            Level::Three => Self::Three,
            Level::Quorum => Self::Quorum,
            Level::All => Self::All,
            Level::Any => Self::Any,
            Level::LOCAL_ONE => Self::Zoned(ZoneLevel::LocalOne),
            Level::LOCAL_QUORUM => Self::Zoned(ZoneLevel::LocalQuorum),
            Level::EACH_QUORUM => Self::Zoned(ZoneLevel::EachQuorum),
            Level::Count(count) => Self::Count(count),
        }
    }
}

impl From<current::Level> for Level {
    #[inline]
    fn from(level: current::Level) -> Self {
        match level {
            current::Level::One => Self::One,
            current::Level::Two => Self::Two,
            current::Level::Three => Self::Three,
            current::Level::Quorum => Self::Quorum,
            current::Level::All => Self::All,
            current::Level::Any => Self::Any,
            current::Level::Zoned(ZoneLevel::LocalOne) => Self::LOCAL_ONE,
            current::Level::Zoned(ZoneLevel::LocalQuorum) => Self::LOCAL_QUORUM,
            current::Level::Zoned(ZoneLevel::EachQuorum) => Self::EACH_QUORUM,
            current::Level::Count(count) => Self::Count(count),
        }
    }
}

impl fmt::Display for Level {
    #[inline]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        current::Level::from(*self).fmt(f)
    }
}

impl FromStr for Level {
    type Err = String;
    #[inline]
    fn from_str(text: &str) -> Result<Level, String> {
        text.parse::<current::Level>().map(Into::into)
    }
}

impl From<Level> for String {
    #[inline]
    fn from(level: Level) -> String {
        level.to_string()
    }
}

impl TryFrom<String> for Level {
    type Error = String;
    #[inline]
    fn try_from(text: String) -> Result<Level, String> {
        text.parse()
    }
}
