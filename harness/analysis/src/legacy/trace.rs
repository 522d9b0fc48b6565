//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

use std::path::Path;

use hearsay_plan::Plan;
use hearsay_sim::{LoggedEvent, Settings, Simulated};

use crate::trace::{Difference, EventsError, EventsHeader};

/// The released form of [`v2::run_both`].
pub fn run_both(first: (&Plan, Settings), second: (&Plan, Settings)) -> ([Simulated; 2], Option<Difference>) {
    v2::run_both((&first.0.into(), first.1), (&second.0.into(), second.1))
}

/// The released form of [`v2::record_events`].
///
/// # Errors
/// Returns the error of that function.
pub fn record_events(
    plan: &Plan,
    settings: Settings,
    path: &Path,
    header: &EventsHeader,
) -> Result<Simulated, EventsError> {
    v2::record_events(&plan.into(), settings, path, header)
}

/// The released form of [`v2::words_at`].
pub fn words_at(plan: &Plan, settings: Settings, position: u64) -> Option<LoggedEvent> {
    v2::words_at(&plan.into(), settings, position)
}

/// The successors of the items that take a plan. They accept every kind of fault.
pub mod v2 {
    pub use crate::trace::internal::{record_events, run_both, words_at};
}
