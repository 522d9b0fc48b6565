//! What the file of a clock correction holds. How a node follows it is in `hearsay_node::clock_correction`.

use std::io;
use std::path::Path;

use hearsay_core::WallTime;
use serde::{Deserialize, Serialize};

/// How far the machine's wall clock is from the one that the node is to follow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Correction {
    /// To be added at the reference, nanoseconds.
    pub offset_ns: i64,
    /// To be added for every second since then, nanoseconds: parts per thousand million.
    #[serde(default)]
    pub drift_ppb: i64,
    /// When that was, on the machine's wall clock: nanoseconds since 1970.
    #[serde(default)]
    pub reference_ns: u64,
}

impl Correction {
    /// The corrected wall clock when the machine's shows `wall`.
    pub fn applied_to(self, wall: WallTime) -> WallTime {
        let since_ns = i128::from(wall.0) - i128::from(self.reference_ns);
        let drifted = since_ns * i128::from(self.drift_ppb) / 1_000_000_000;
        let corrected = i128::from(wall.0) + i128::from(self.offset_ns) + drifted;
        WallTime(u64::try_from(corrected.max(0)).unwrap_or(u64::MAX))
    }

    /// The one in a file's text.
    ///
    /// # Errors
    /// What is wrong with it, with line and column.
    pub fn parse(text: &str) -> Result<Correction, String> {
        serde_yaml::from_str(text).map_err(|error| error.to_string())
    }

    /// Replaces the file at `path` as a whole.
    ///
    /// # Errors
    /// It can't be written.
    pub fn write(self, path: &Path) -> io::Result<()> {
        let text = serde_yaml::to_string(&self).map_err(io::Error::other)?;
        let fresh = path.with_extension("fresh");
        std::fs::write(&fresh, text)?;
        std::fs::rename(&fresh, path)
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
