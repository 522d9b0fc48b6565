//! The machine's monotonic and wall clocks. Only the wall clock can be corrected by the operator
//! (see [`crate::clock_correction`]).

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use hearsay_core::{Now, Time, WallTime};

use crate::clock_correction::Correction;

/// A node's source of time. The monotonic clock counts from the start of the node.
#[derive(Clone, Debug)]
pub(crate) struct Clock {
    start: Instant,
    /// The current correction, if the configuration names a correction file.
    correction: Option<Arc<Mutex<Correction>>>,
}

impl Clock {
    pub(crate) fn start() -> Clock {
        Clock { start: Instant::now(), correction: None }
    }

    /// Returns this clock with `correction` applied to the wall clock.
    pub(crate) fn corrected_by(self, correction: Arc<Mutex<Correction>>) -> Clock {
        Clock { correction: Some(correction), ..self }
    }

    pub(crate) fn now(&self) -> Now {
        let time = Time(u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX));
        // A time before 1970 or after 2554 is a machine fault. It is clamped, since any timestamp
        // will do.
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let wall = WallTime(u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX));
        let correct =
            |shared: &Arc<Mutex<Correction>>| shared.lock().unwrap_or_else(PoisonError::into_inner).applied_to(wall);
        Now { time, wall: self.correction.as_ref().map_or(wall, correct) }
    }

    /// Converts a monotonic time to an `Instant`. Returns `None` on overflow.
    pub(crate) fn instant(&self, time: Time) -> Option<Instant> {
        self.start.checked_add(std::time::Duration::from_nanos(time.0))
    }
}
