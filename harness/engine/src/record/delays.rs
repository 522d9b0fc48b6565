//! The periods in which the machine delayed a run, as stored in `delays.json`.
//!
//! Times are in nanoseconds since the start of the workload. If the workload never began, they count
//! from the start of the nodes.

use std::ops::Range;

use hearsay_checkers::gossip::LostTime;
use serde::{Deserialize, Serialize};

use super::Overload;
use super::periods::{Period, Periods};
use crate::store::{RunDirectory, StoreError, load_json, write_json};

const FILE: &str = "delays.json";
pub(crate) const SECOND: u64 = 1_000_000_000;
/// The shortest timer that a system is assumed to have, unless the plan names a shorter one.
pub(crate) const TIMER_MIN: u64 = SECOND / 2;
/// The longest time that a system is assumed to take to react to an expired timer.
pub(crate) const REACTION_MAX: u64 = 5 * SECOND;
/// The longest time that a system is assumed to need for the work that a short delay has held up.
pub(crate) const BACKLOG_MAX: u64 = 2 * SECOND;
/// A request may time out if more than this percentage of its time is lost.
pub(crate) const DISTURBING_PERCENT: u64 = 25;

/// The delays of a run. The default is a run that was never delayed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Delays {
    periods: Periods,
    /// The time at which the run ended, or at which a node's exit began to end it.
    pub ended: u64,
    /// Whether a deadline reached its longest extension before the nodes had their full time.
    pub extension_exhausted: bool,
    /// The summary, if the delays were large enough to call the machine overloaded.
    #[serde(skip)]
    pub overload: Option<Overload>,
}

impl Delays {
    /// Records that `lost` nanoseconds of a period were unusable.
    pub fn add(&mut self, period: Range<u64>, lost: u64) {
        if lost > 0 {
            self.periods.insert(Period { from: period.start, to: period.end, lost });
        }
    }

    /// Returns the unusable time in a window.
    pub fn lost(&self, window: Range<u64>) -> u64 {
        self.periods.lost_in(&window)
    }

    /// Makes all times relative to `origin`, and discards the earlier delays.
    pub fn restart_at(&mut self, origin: u64) {
        for it in Vec::from(std::mem::take(&mut self.periods)) {
            self.add(it.from.saturating_sub(origin)..it.to.saturating_sub(origin), it.lost_in(&(origin..u64::MAX)));
        }
        self.ended = self.ended.saturating_sub(origin);
    }

    /// Writes the delays and their summary to a run's directory, if there are any.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn save(&self, run: &RunDirectory) -> Result<(), StoreError> {
        if self.is_empty() {
            return Ok(());
        }
        write_json(&run.path().join(FILE), self)?;
        self.overload.iter().try_for_each(|overload| write_json(&Overload::path(run), overload))
    }

    /// Reads the delays of a stored run.
    ///
    /// # Errors
    /// Returns an error if a file is unreadable or malformed.
    pub fn load(run: &RunDirectory) -> Result<Delays, StoreError> {
        let overload: Option<Overload> = load_json(&Overload::path(run))?;
        Ok(Delays { overload, ..load_json(&run.path().join(FILE))?.unwrap_or_default() })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.onset().is_none() && !self.extension_exhausted && self.overload.is_none()
    }

    /// Returns whether the machine was overloaded at unknown times, because the run stored only the summary.
    pub(crate) fn lacks_times(&self) -> bool {
        self.overload.is_some() && self.ended == 0
    }

    /// Returns whether at least `percent` of a window was unusable.
    pub(crate) fn covers(&self, window: Range<u64>, percent: u64) -> bool {
        !window.is_empty() && self.lost(window.clone()) > (window.end - window.start) / 100 * percent
    }

    /// Returns the start of the first delay.
    pub(crate) fn onset(&self) -> Option<u64> {
        self.periods.first().map(|period| period.from)
    }

    /// Returns whether the delays can have made a request or a message of this period time out.
    pub(crate) fn disturb(&self, time: &Range<u64>) -> bool {
        self.covers(time.clone(), DISTURBING_PERCENT)
            || self.covers(time.start.saturating_sub(BACKLOG_MAX)..time.start, DISTURBING_PERCENT)
            || self.may_have_triggered(time.end)
    }

    /// Returns whether an event at `time` may be the reaction to a timer that a delay made expire.
    pub(crate) fn may_have_triggered(&self, time: u64) -> bool {
        let is_recent_stall = |period: &Period| {
            let reaction = period.lost.saturating_add(SECOND).min(REACTION_MAX);
            let window = period.from.saturating_add(TIMER_MIN)..=period.to.saturating_add(reaction);
            period.lost >= period.to.saturating_sub(period.from).max(TIMER_MIN) && window.contains(&time)
        };
        self.periods.near(&(time.saturating_sub(REACTION_MAX)..time)).iter().any(is_recent_stall)
            || self.lost(time.saturating_sub(REACTION_MAX)..time) >= REACTION_MAX / 4 * 3
    }
}

impl LostTime for Delays {
    fn lost_in(&self, period: Range<u64>) -> u64 {
        self.lost(period)
    }
}
