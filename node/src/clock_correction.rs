//! An operator's correction of the wall clock, for a machine whose clock is wrong and cannot be
//! set.
//!
//! The correction is a small file, similar to an NTP drift file, that is reread whenever it
//! changes:
//!
//! ```yaml
//! offset_ns: -2000000000              # added to the wall clock at the reference time
//! drift_ppb: 500000                   # nanoseconds added for each second since then
//! reference_ns: 1767225600000000000   # the reference time, in nanoseconds since 1970
//! ```
//!
//! A missing file means no correction. The wall clock affects only write timestamps and the age of
//! tombstones. Timers use the monotonic clock, which is never corrected. A coordinator's timestamps
//! increase regardless of the wall clock.
//!
//! Replace the file atomically, by writing another file and renaming it. If the file is invalid,
//! the node logs a warning and keeps the previous correction.

use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub use crate::config::Correction;

/// The interval at which the file is polled for changes.
pub const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of bytes that are read from the file.
const FILE_SIZE_MAX: u64 = 4_096;

/// A correction file that cannot be read or parsed.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot use the clock correction file {}: {reason}\n\
     help: the file must contain offset_ns, drift_ppb and reference_ns; remove it for no correction",
    path.display()
)]
pub struct CorrectionError {
    /// The path of the file.
    pub path: PathBuf,
    /// The reason why the file is unusable.
    pub reason: String,
}

/// Watches a correction file and holds its current correction.
#[derive(Debug)]
pub(crate) struct CorrectionFile {
    path: PathBuf,
    /// The inode, length and modification time of the file at the last poll, to detect changes.
    seen: Option<(u64, u64, i64, i64)>,
    current: Arc<Mutex<Correction>>,
}

impl CorrectionFile {
    /// Reads the file for the first time.
    ///
    /// # Errors
    /// Returns an error if the file exists and is invalid, so that the node fails at startup.
    pub(crate) fn open(path: &Path) -> Result<CorrectionFile, CorrectionError> {
        let mut file = CorrectionFile { path: path.to_owned(), seen: None, current: Arc::default() };
        file.poll()?;
        Ok(file)
    }

    /// Returns the shared correction, for use by the clock.
    pub(crate) fn shared(&self) -> Arc<Mutex<Correction>> {
        Arc::clone(&self.current)
    }

    /// Polls the file for as long as the process runs.
    pub(crate) async fn follow(mut self) {
        let mut ticks = tokio::time::interval(LOOK_INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            match self.poll() {
                Ok(None) => {}
                Ok(Some(Correction { offset_ns, drift_ppb, .. })) => {
                    tracing::info!("applying a wall clock correction of {offset_ns} ns and {drift_ppb} ppb");
                }
                Err(error) => tracing::warn!("keeping the previous clock correction: {error}"),
            }
        }
    }

    /// Rereads the file if it changed and returns the new correction. Invalid contents are reported
    /// once.
    fn poll(&mut self) -> Result<Option<Correction>, CorrectionError> {
        let metadata = std::fs::metadata(&self.path);
        let identity = |found: Metadata| (found.ino(), found.len(), found.mtime(), found.mtime_nsec());
        let seen = match metadata {
            Ok(found) => Some(identity(found)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(self.error(&error)),
        };
        if seen == self.seen {
            return Ok(None);
        }
        self.seen = seen;
        let correction = if seen.is_some() { self.read()? } else { Correction::default() };
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = correction;
        Ok(Some(correction))
    }

    fn read(&self) -> Result<Correction, CorrectionError> {
        let mut text = String::new();
        let file = File::open(&self.path).map_err(|error| self.error(&error))?;
        file.take(FILE_SIZE_MAX).read_to_string(&mut text).map_err(|error| self.error(&error))?;
        Correction::parse(&text).map_err(|error| self.error(&error))
    }

    fn error(&self, reason: &dyn std::fmt::Display) -> CorrectionError {
        CorrectionError { path: self.path.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_applied_and_an_invalid_file_keeps_the_previous_correction() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("n1.clock");
        let mut file = CorrectionFile::open(&path).unwrap();
        let shared = file.shared();
        let current = || *shared.lock().unwrap();
        assert_eq!(
            (file.poll().unwrap(), current()),
            (None, Correction::default()),
            "a missing file means no correction"
        );
        let correction = Correction { offset_ns: -2_000_000_000, drift_ppb: 500_000, reference_ns: 17 };
        correction.write(&path).unwrap();
        assert_eq!(file.poll().unwrap(), Some(correction));
        assert_eq!(current(), correction);
        assert_eq!(file.poll().unwrap(), None, "the file has not changed");
        std::fs::write(&path, "offset_ns: soon").unwrap();
        let error = file.poll().unwrap_err().to_string();
        assert!(error.contains("n1.clock") && error.contains("offset_ns"), "{error}");
        assert_eq!(
            (file.poll().unwrap(), current()),
            (None, correction),
            "the error is reported once, and the correction is unchanged"
        );
        assert!(CorrectionFile::open(&path).is_err(), "an invalid file is reported at startup");
        std::fs::remove_file(&path).unwrap();
        assert_eq!(file.poll().unwrap(), Some(Correction::default()));
    }
}
