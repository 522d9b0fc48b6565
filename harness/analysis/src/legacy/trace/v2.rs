//! The successors of the items that take a plan. They accept every kind of fault.

use std::path::Path;

use hearsay_plan::v2::Plan;
use hearsay_sim::{LoggedEvent, Settings, Simulated};

use crate::trace::{Difference, EventsError, EventsHeader, internal as current};

/// Simulates a plan and writes its events to a file.
///
/// # Errors
/// Returns an error if the file cannot be written.
#[inline]
pub fn record_events(
    plan: &Plan,
    settings: Settings,
    path: &Path,
    header: &EventsHeader,
) -> Result<Simulated, EventsError> {
    current::record_events(&plan.into(), settings, path, header)
}

/// Simulates the plan and returns the event at `position` with its description, or `None` if the
/// run ends earlier.
#[inline]
pub fn words_at(plan: &Plan, settings: Settings, position: u64) -> Option<LoggedEvent> {
    current::words_at(&plan.into(), settings, position)
}

/// Simulates both plans in parallel. Returns both runs and their first difference, if any.
#[inline]
pub fn run_both(first: (&Plan, Settings), second: (&Plan, Settings)) -> ([Simulated; 2], Option<Difference>) {
    current::run_both((&first.0.into(), first.1), (&second.0.into(), second.1))
}
