//! Deprecated disk methods that programs written for earlier releases still use.

#![expect(deprecated, reason = "the deprecated items refer to each other")]

use std::io;
use std::time::Duration;

use hearsay_faults::{DiskMode, Syncs};

use crate::disk::Disk;

/// Statistics about the syncs of a disk.
#[deprecated(note = "use `hearsay_faults::Syncs`")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncTimes {
    /// The number of completed syncs.
    pub count: u64,
    /// The total time from request to reply.
    pub total: Duration,
    /// The time of the fastest sync.
    pub shortest: Duration,
    /// The number of failed syncs.
    pub refused: u64,
}

#[inline]
fn times(Syncs { done, took_ns, shortest_ns, refused }: Syncs) -> SyncTimes {
    SyncTimes {
        count: done,
        total: Duration::from_nanos(took_ns),
        shortest: Duration::from_nanos(shortest_ns),
        refused,
    }
}

impl Disk {
    /// Blocks all further syncs.
    #[deprecated(note = "use `set_mode`")]
    #[inline]
    pub fn hold(&self) {
        self.switch_to(DiskMode::Holding);
    }

    /// Delays all further syncs, and returns the statistics so far.
    ///
    /// # Errors
    /// Returns an error if a thread cannot be started.
    #[deprecated(note = "use `set_mode`")]
    #[inline]
    pub fn slow(&self, by: Duration) -> io::Result<SyncTimes> {
        self.set_mode(DiskMode::Slow(by)).map(times)
    }

    /// Makes all further syncs fail, and returns the statistics so far.
    #[deprecated(note = "use `set_mode`")]
    #[inline]
    pub fn refuse(&self) -> SyncTimes {
        self.switch_to(DiskMode::Refusing)
    }

    /// Makes the disk healthy, and returns the statistics so far.
    #[deprecated(note = "use `set_mode`")]
    #[inline]
    pub fn heal(&self) -> SyncTimes {
        self.switch_to(DiskMode::Well)
    }

    /// Returns the statistics since the mode was last set.
    #[deprecated(note = "use `syncs`")]
    #[inline]
    pub fn times(&self) -> SyncTimes {
        times(self.syncs())
    }

    #[inline]
    fn switch_to(&self, mode: DiskMode) -> SyncTimes {
        times(self.set_mode(mode).expect("only a slow disk needs a thread"))
    }
}
