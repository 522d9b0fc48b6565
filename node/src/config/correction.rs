//! The contents of a clock correction file. `hearsay_node::clock_correction` applies it to a node.

use std::io;
use std::path::Path;

use hearsay_core::WallTime;
use serde::{Deserialize, Serialize};

use crate::config::YamlError;

/// A correction that a node adds to the machine's wall clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Correction {
    /// The offset to add at the reference time, in nanoseconds.
    pub offset_ns: i64,
    /// The nanoseconds to add for each second since the reference time (parts per billion).
    #[serde(default)]
    pub drift_ppb: i64,
    /// The reference time on the machine's wall clock, in nanoseconds since 1970.
    #[serde(default)]
    pub reference_ns: u64,
}

impl Correction {
    /// Returns the corrected time for the machine's wall-clock time `wall`.
    pub fn applied_to(self, wall: WallTime) -> WallTime {
        let since_ns = i128::from(wall.0) - i128::from(self.reference_ns);
        let drifted = since_ns * i128::from(self.drift_ppb) / 1_000_000_000;
        let corrected = i128::from(wall.0) + i128::from(self.offset_ns) + drifted;
        WallTime(u64::try_from(corrected.max(0)).unwrap_or(u64::MAX))
    }

    /// Parses the YAML text of a correction file.
    ///
    /// # Errors
    /// Returns the parser's message, with line and column, if the text is invalid.
    pub fn parse(text: &str) -> Result<Correction, YamlError> {
        crate::config::parse_yaml(text)
    }

    /// Atomically replaces the file at `path` with this correction.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write(self, path: &Path) -> io::Result<()> {
        let text = serde_yaml::to_string(&self).map_err(io::Error::other)?;
        let temporary = path.with_extension("fresh");
        std::fs::write(&temporary, text)?;
        std::fs::rename(&temporary, path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn offset_and_drift_count_from_the_reference() {
        let ahead = Correction { offset_ns: 5, drift_ppb: 2, reference_ns: 100 * SECOND };
        assert_eq!(ahead.applied_to(WallTime(100 * SECOND)), WallTime(100 * SECOND + 5));
        assert_eq!(ahead.applied_to(WallTime(110 * SECOND)), WallTime(110 * SECOND + 5 + 20));
        assert_eq!(
            ahead.applied_to(WallTime(90 * SECOND)),
            WallTime(90 * SECOND + 5 - 20),
            "before the reference, too"
        );
        let behind = Correction { offset_ns: i64::MIN, ..Correction::default() };
        assert_eq!(behind.applied_to(WallTime(7)), WallTime(0), "no clock shows a time before 1970");
    }
}
