//! The keys `setup_within` and `stop_timeout`, which limit the setup and the shutdown of a subject.
//!
//! Both are stored in [`SetupTimeout`], because a new field would break code that builds a [`Subject`].

use std::time::Duration;

use hearsay_faults::reading::{DURATION_MAX_MS, Node, Reader, show_ms};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Subject;

/// The smallest value of `setup_within` and `stop_timeout`.
pub(super) const SETUP_WITHIN_MIN_MS: u64 = 1_000;
const SETUP_DEFAULT_MS: u64 = 60_000;
const STOP_DEFAULT_MS: u64 = 10_000;

/// The time within which all setup commands must succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetupTimeout {
    setup_ms: u64,
    stop_ms: u64,
}

impl Subject {
    /// Returns the time that a node gets to shut down gracefully before it is killed.
    pub fn stop_timeout(&self) -> Duration {
        Duration::from_millis(self.setup_within.stop_ms)
    }
}

impl SetupTimeout {
    /// Returns the timeout.
    pub fn duration(self) -> Duration {
        Duration::from_millis(self.setup_ms)
    }

    pub(super) fn is_default(&self) -> bool {
        self.setup_ms == SETUP_DEFAULT_MS
    }
}

impl Default for SetupTimeout {
    fn default() -> SetupTimeout {
        SetupTimeout { setup_ms: SETUP_DEFAULT_MS, stop_ms: STOP_DEFAULT_MS }
    }
}

impl Serialize for SetupTimeout {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&show_ms(self.setup_ms))
    }
}

impl<'de> Deserialize<'de> for SetupTimeout {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<SetupTimeout, D::Error> {
        let setup_ms = read_timeout_ms::<D::Error>(&Node::deserialize(deserializer)?, "setup_within")?;
        Ok(SetupTimeout { setup_ms, ..SetupTimeout::default() })
    }
}

fn read_timeout_ms<E: Error>(node: &Node, key: &str) -> Result<u64, E> {
    read_ms(node, key, SETUP_WITHIN_MIN_MS..=DURATION_MAX_MS)
}

pub(super) fn read_ms<E: Error>(node: &Node, key: &str, range_ms: std::ops::RangeInclusive<u64>) -> Result<u64, E> {
    let min = show_ms(*range_ms.start());
    let max = show_ms(*range_ms.end());
    let error = || E::custom(format!("`{key}` must be a duration from {min} to {max}, such as 90s"));
    Reader::default().duration_ms(node, key, range_ms).ok_or_else(error)
}

/// Reads and writes both timeouts as top-level keys of a subject.
pub(super) mod keys {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{Node, SETUP_DEFAULT_MS, STOP_DEFAULT_MS, SetupTimeout, read_timeout_ms, show_ms};

    #[derive(Serialize, Deserialize)]
    struct Keys<T> {
        #[serde(skip_serializing_if = "Option::is_none")]
        setup_within: Option<T>,
        #[serde(skip_serializing_if = "Option::is_none")]
        stop_timeout: Option<T>,
    }

    pub(in crate::subject) fn serialize<S: Serializer>(value: &SetupTimeout, serializer: S) -> Result<S::Ok, S::Error> {
        let show = |value_ms: u64, default_ms| (value_ms != default_ms).then(|| show_ms(value_ms));
        Keys {
            setup_within: show(value.setup_ms, SETUP_DEFAULT_MS),
            stop_timeout: show(value.stop_ms, STOP_DEFAULT_MS),
        }
        .serialize(serializer)
    }

    pub(in crate::subject) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<SetupTimeout, D::Error> {
        let keys = Keys::<Node>::deserialize(deserializer)?;
        let read = |node: Option<Node>, key, default_ms| {
            node.map_or(Ok(default_ms), |node| read_timeout_ms::<D::Error>(&node, key))
        };
        Ok(SetupTimeout {
            setup_ms: read(keys.setup_within, "setup_within", SETUP_DEFAULT_MS)?,
            stop_ms: read(keys.stop_timeout, "stop_timeout", STOP_DEFAULT_MS)?,
        })
    }
}
