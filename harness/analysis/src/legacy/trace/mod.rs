//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

pub mod v2;

use std::path::Path;

use hearsay_checkers::Case;
use hearsay_engine::report::RunReport;
use hearsay_plan::Plan;
use hearsay_sim::{LoggedEvent, Settings, Simulated};

use crate::trace::{Around, Difference, EventsError, EventsHeader, Focus, FocusError};

/// The released form of [`v2::run_both`].
#[inline]
pub fn run_both(first: (&Plan, Settings), second: (&Plan, Settings)) -> ([Simulated; 2], Option<Difference>) {
    v2::run_both((&first.0.into(), first.1), (&second.0.into(), second.1))
}

/// The released form of [`v2::record_events`].
///
/// # Errors
/// Returns the error of that function.
#[inline]
pub fn record_events(
    plan: &Plan,
    settings: Settings,
    path: &Path,
    header: &EventsHeader,
) -> Result<Simulated, EventsError> {
    v2::record_events(&plan.into(), settings, path, header)
}

/// The released form of [`v2::words_at`].
#[inline]
pub fn words_at(plan: &Plan, settings: Settings, position: u64) -> Option<LoggedEvent> {
    v2::words_at(&plan.into(), settings, position)
}

/// Resolves `around` to a focus. With `window`, the focus covers all activity on the keys for that
/// long before and after the operations, or around the time `at` if it is given. `timeout` is the
/// client timeout. All times are in nanoseconds.
///
/// # Errors
/// Returns an error if the run has no matching operation, key or violation.
#[inline]
pub fn find_focus(
    around: &Around,
    (at, window): (Option<u64>, Option<u64>),
    case: &Case,
    report: &RunReport,
    timeout: u64,
) -> Result<Focus, FocusError> {
    crate::trace::internal::find_focus(around, (at, window), case, &report.into(), timeout)
}
