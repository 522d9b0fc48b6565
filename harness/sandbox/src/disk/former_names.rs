//! What a disk offered at commit `c1efd43`, for programs that were written then. The harness uses none of it.

#![expect(deprecated, reason = "they are made of each other")]

use std::io;
use std::time::Duration;

use hearsay_faults::{DiskMode, Syncs};

use super::Disk;

/// How long syncs took.
#[deprecated(note = "use `hearsay_faults::Syncs`")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncTimes {
    /// Done.
    pub count: u64,
    /// From being asked for to being answered, all together.
    pub total: Duration,
    /// The quickest of them.
    pub shortest: Duration,
    /// Refused.
    pub refused: u64,
}

fn times(Syncs { done, took_ns, shortest_ns, refused }: Syncs) -> SyncTimes {
    SyncTimes {
        count: done,
        total: Duration::from_nanos(took_ns),
        shortest: Duration::from_nanos(shortest_ns),
        refused,
    }
}

impl Disk {
    /// From now on no sync comes to its end.
    #[deprecated(note = "use `set_mode`")]
    pub fn hold(&self) {
        self.switch_to(DiskMode::Holding);
    }

    /// From now on every sync takes so much longer; the times until now.
    ///
    /// # Errors
    /// The system refuses a thread.
    #[deprecated(note = "use `set_mode`")]
    pub fn slow(&self, by: Duration) -> io::Result<SyncTimes> {
        self.set_mode(DiskMode::Slow(by)).map(times)
    }

    /// From now on every sync is refused; the times until now.
    #[deprecated(note = "use `set_mode`")]
    pub fn refuse(&self) -> SyncTimes {
        self.switch_to(DiskMode::Refusing)
    }

    /// From now on it is well; the times until now.
    #[deprecated(note = "use `set_mode`")]
    pub fn heal(&self) -> SyncTimes {
        self.switch_to(DiskMode::Well)
    }

    /// Syncs since its mode was set last.
    #[deprecated(note = "use `syncs`")]
    pub fn times(&self) -> SyncTimes {
        times(self.syncs())
    }

    fn switch_to(&self, mode: DiskMode) -> SyncTimes {
        times(self.set_mode(mode).expect("only a slow disk needs a thread"))
    }
}
