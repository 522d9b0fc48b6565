//! The consistency levels with which a coordinator works. Messages carry them as a [`Level`], which
//! has no variants for zones and reserves three counts instead. Only this module decodes those counts.

use core::fmt;

use super::client::{Level, ReadOptions, WriteOptions};

/// The replicas that must take part in a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consistency {
    One,
    Two,
    Three,
    Quorum,
    All,
    Count(u8),
    Any,
    Zoned(ZoneLevel),
}

/// A level that counts replicas by zone. The numbers are the reserved counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ZoneLevel {
    LocalOne = 241,
    LocalQuorum = 242,
    EachQuorum = 243,
}

/// The decoded [`ReadOptions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReadLevels {
    pub(crate) level: Consistency,
    pub(crate) primaries: Option<Consistency>,
}

/// The decoded [`WriteOptions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WriteLevels {
    pub(crate) level: Consistency,
    pub(crate) primaries: Option<Consistency>,
    pub(crate) durable: Option<Consistency>,
}

impl ZoneLevel {
    /// Returns the count that stands for this level in a message.
    pub(crate) const fn to_byte(self) -> u8 {
        self as u8
    }
}

impl Consistency {
    /// Returns the level that requires `count` replicas.
    pub(crate) fn of(count: usize) -> Consistency {
        Consistency::Count(u8::try_from(count).unwrap_or(u8::MAX))
    }

    /// Decodes the count in a message.
    pub(crate) fn from_byte(count: u8) -> Consistency {
        let mut reserved = [ZoneLevel::LocalOne, ZoneLevel::LocalQuorum, ZoneLevel::EachQuorum].into_iter();
        reserved.find(|level| level.to_byte() == count).map_or(Consistency::Count(count), Consistency::Zoned)
    }

    pub(crate) fn by_zone(self) -> Option<ZoneLevel> {
        if let Consistency::Zoned(level) = self { Some(level) } else { None }
    }

    pub(crate) fn counts_zones(self) -> bool {
        self.by_zone().is_some()
    }

    /// Returns the number of replicas needed if a key has `replication` of them, or `None` if that
    /// number depends on the zones.
    pub(crate) fn replicas(self, replication: usize) -> Option<usize> {
        match self {
            // With `any`, the coordinator may count a hint instead of this replica.
            Consistency::One | Consistency::Any => Some(1),
            Consistency::Two => Some(2),
            Consistency::Three => Some(3),
            Consistency::Quorum => Some(majority(replication)),
            Consistency::All => Some(replication),
            Consistency::Count(count) => Some(count.into()),
            Consistency::Zoned(_) => None,
        }
    }
}

pub(crate) fn majority(replication: usize) -> usize {
    replication / 2 + 1
}

impl From<Level> for Consistency {
    fn from(level: Level) -> Consistency {
        match level {
            Level::One => Consistency::One,
            Level::Two => Consistency::Two,
            Level::Three => Consistency::Three,
            Level::Quorum => Consistency::Quorum,
            Level::All => Consistency::All,
            Level::Any => Consistency::Any,
            Level::Count(count) => Consistency::from_byte(count),
        }
    }
}

impl ReadLevels {
    pub(crate) fn decode(options: ReadOptions) -> ReadLevels {
        ReadLevels { level: options.level.into(), primaries: options.primaries.map(Into::into) }
    }
}

impl WriteLevels {
    pub(crate) fn decode(options: WriteOptions) -> WriteLevels {
        WriteLevels {
            level: options.level.into(),
            primaries: options.primaries.map(Into::into),
            durable: options.durable.map(Into::into),
        }
    }
}

impl From<Consistency> for WriteLevels {
    fn from(level: Consistency) -> WriteLevels {
        WriteLevels { level, primaries: None, durable: None }
    }
}

impl fmt::Display for Consistency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Consistency::One => "one",
            Consistency::Two => "two",
            Consistency::Three => "three",
            Consistency::Quorum => "quorum",
            Consistency::All => "all",
            Consistency::Any => "any",
            Consistency::Zoned(ZoneLevel::LocalOne) => "local-one",
            Consistency::Zoned(ZoneLevel::LocalQuorum) => "local-quorum",
            Consistency::Zoned(ZoneLevel::EachQuorum) => "each-quorum",
            Consistency::Count(count) => return write!(f, "{count}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserved_counts_are_never_numbers_of_replicas() {
        for (count, name) in [(241, "local-one"), (242, "local-quorum"), (243, "each-quorum")] {
            assert_eq!(name.parse(), Ok(Level::Count(count)));
            let level = Consistency::from(Level::Count(count));
            assert_eq!(level.replicas(3), None);
            assert_eq!(alloc::format!("{level}"), name);
        }
        assert_eq!(Consistency::from_byte(240).replicas(3), Some(240));
    }
}
