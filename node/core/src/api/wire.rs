//! The encodings that differ from the layout of their types.
//!
//! Clients and nodes of the same protocol version must agree on these bytes:
//!
//! | Value | Encoding |
//! |---|---|
//! | A level that counts zones | A count above [`Level::COUNT_MAX`] |
//! | The options of a write with a context | Its level, and a prefix of the context if it has other options |
//! | The zone in a status | A counter whose name has the prefix `in_zone_` |

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::level::Level;

const ZONE_COUNTS: [(Level, u8); 3] = [(Level::LOCAL_ONE, 241), (Level::LOCAL_QUORUM, 242), (Level::EACH_QUORUM, 243)];

#[derive(Serialize, Deserialize)]
enum WireLevel {
    One,
    Two,
    Three,
    Quorum,
    All,
    Count(#[serde(with = "count")] Level),
    Any,
}

impl Serialize for Level {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let level = match self {
            Level::One => WireLevel::One,
            Level::Two => WireLevel::Two,
            Level::Three => WireLevel::Three,
            Level::Quorum => WireLevel::Quorum,
            Level::All => WireLevel::All,
            Level::Any => WireLevel::Any,
            Level::Count(_) | Level::Zoned(_) => WireLevel::Count(*self),
        };
        level.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Level {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Level, D::Error> {
        Ok(match WireLevel::deserialize(deserializer)? {
            WireLevel::One => Level::One,
            WireLevel::Two => Level::Two,
            WireLevel::Three => Level::Three,
            WireLevel::Quorum => Level::Quorum,
            WireLevel::All => Level::All,
            WireLevel::Any => Level::Any,
            WireLevel::Count(level) => level,
        })
    }
}

/// Encodes a `Level::Count` or a `Level::Zoned` as one byte.
pub(super) mod count {
    use super::*;

    pub(in crate::api) fn serialize<S: Serializer>(level: &Level, serializer: S) -> Result<S::Ok, S::Error> {
        // No cluster has that many replicas, so every higher count has the same meaning.
        if let Level::Count(count) = level {
            return serializer.serialize_u8(Level::COUNT_MAX.min(*count));
        }
        match ZONE_COUNTS.iter().find(|(zoned, _)| zoned == level) {
            Some((_, count)) => serializer.serialize_u8(*count),
            None => Err(serde::ser::Error::custom("the level has no count")),
        }
    }

    pub(in crate::api) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Level, D::Error> {
        let count = u8::deserialize(deserializer)?;
        let zoned = ZONE_COUNTS.iter().find(|(_, reserved)| *reserved == count);
        Ok(zoned.map_or(Level::Count(count), |(level, _)| *level))
    }
}

/// Encodes the fields of `ClientRequest::Write`.
pub(super) mod write {
    use alloc::vec::Vec;

    use super::*;
    use crate::api::level::WriteOptions;
    use crate::common::codec;
    use crate::common::types::{Key, Value};

    /// The first byte of a context with options. No format of causal contexts has this number.
    const WITH_OPTIONS: u8 = 0xff;

    type Fields = (Key, Option<Value>, WriteOptions, Vec<u8>);

    pub(in crate::api) fn serialize<S: Serializer>(
        key: &Key,
        value: &Option<Value>,
        options: &WriteOptions,
        context: &[u8],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        if *options == options.level.into() {
            return (key, value, options.level, context).serialize(serializer);
        }
        let mut bytes = alloc::vec![WITH_OPTIONS];
        codec::append(options, &mut bytes);
        bytes.extend(context);
        (key, value, options.level, bytes).serialize(serializer)
    }

    /// Invalid options stay in the context, which the coordinator then refuses.
    pub(in crate::api) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Fields, D::Error> {
        let (key, value, level, context): (Key, Option<Value>, Level, Vec<u8>) =
            Deserialize::deserialize(deserializer)?;
        Ok(match context.strip_prefix(&[WITH_OPTIONS]).map(postcard::take_from_bytes::<WriteOptions>) {
            Some(Ok((options, rest))) => (key, value, WriteOptions { level, ..options }, rest.to_vec()),
            _ => (key, value, level.into(), context),
        })
    }
}

/// Encodes the report of `ClientResponse::Status`.
pub(super) mod status {
    use super::*;
    use crate::api::status::StatusReport;

    const ZONE_PREFIX: &str = "in_zone_";

    pub(in crate::api) fn serialize<S: Serializer>(report: &StatusReport, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(zone) = &report.zone else { return report.serialize(serializer) };
        let mut report = report.clone();
        report.counters.insert([ZONE_PREFIX, zone].concat(), 1);
        report.serialize(serializer)
    }

    pub(in crate::api) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<StatusReport, D::Error> {
        let mut report = StatusReport::deserialize(deserializer)?;
        let counter = report.counters.extract_if(.., |name, _| name.starts_with(ZONE_PREFIX)).next();
        report.zone = counter.map(|(name, _)| name[ZONE_PREFIX.len()..].into());
        Ok(report)
    }
}

#[cfg(test)]
mod tests;
