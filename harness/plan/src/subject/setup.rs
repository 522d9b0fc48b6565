//! The `setup_within` key, which limits how long the setup commands of a subject are retried.

use std::time::Duration;

use hearsay_faults::reading::{DURATION_MAX_MS, Node, Reader, show_ms};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The smallest value of `setup_within`.
pub(super) const SETUP_WITHIN_MIN_MS: u64 = 1_000;

/// The time within which all setup commands must succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SetupTimeout {
    milliseconds: u64,
}

impl SetupTimeout {
    /// Returns the timeout.
    pub fn duration(self) -> Duration {
        Duration::from_millis(self.milliseconds)
    }

    pub(super) fn is_default(&self) -> bool {
        *self == SetupTimeout::default()
    }
}

impl Default for SetupTimeout {
    fn default() -> SetupTimeout {
        SetupTimeout { milliseconds: 60_000 }
    }
}

impl Serialize for SetupTimeout {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&show_ms(self.milliseconds))
    }
}

impl<'de> Deserialize<'de> for SetupTimeout {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<SetupTimeout, D::Error> {
        let node = Node::deserialize(deserializer)?;
        let milliseconds = Reader::default().duration_ms(&node, "setup_within", SETUP_WITHIN_MIN_MS..=DURATION_MAX_MS);
        milliseconds.map(|milliseconds| SetupTimeout { milliseconds }).ok_or_else(|| {
            let (min, max) = (show_ms(SETUP_WITHIN_MIN_MS), show_ms(DURATION_MAX_MS));
            D::Error::custom(format!("`setup_within` must be a duration from {min} to {max}, such as 90s"))
        })
    }
}
