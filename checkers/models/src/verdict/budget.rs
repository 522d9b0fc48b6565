//! Limits on the steps, memory and time of a check, and the messages for reaching them.

use serde::{Deserialize, Serialize};

use super::reason::{Inconclusive, Reason};

/// Limits on the work that a model may do for one verdict.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Budget {
    /// The maximum number of steps. A step takes a few nanoseconds.
    pub steps_max: u64,
    /// The maximum memory in bytes, in addition to the history itself.
    pub memory_bytes_max: u64,
    /// A callback that is polled to end the check early. Checkers have no clock, so the caller
    /// implements any deadline here.
    #[serde(skip)]
    pub stop: Option<Stop>,
}

/// A shared callback that returns true when a check should stop.
pub type Stop = std::sync::Arc<StopFn>;

/// The function inside a [`Stop`].
pub struct StopFn(Box<dyn Fn() -> bool + Send + Sync>);

impl StopFn {
    /// Creates a [`Stop`] from a function.
    pub fn new(is_over: impl Fn() -> bool + Send + Sync + 'static) -> Stop {
        std::sync::Arc::new(StopFn(Box::new(is_over)))
    }
}

impl std::fmt::Debug for StopFn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StopFn")
    }
}

impl Budget {
    /// Whether the caller has asked the check to stop.
    pub fn is_over(&self) -> bool {
        self.stop.as_ref().is_some_and(|stop| (stop.0)())
    }
}

impl PartialEq for Budget {
    fn eq(&self, other: &Budget) -> bool {
        (self.steps_max, self.memory_bytes_max, self.stop.is_some())
            == (other.steps_max, other.memory_bytes_max, other.stop.is_some())
    }
}

impl Default for Budget {
    fn default() -> Budget {
        Budget { steps_max: 2_000_000_000, memory_bytes_max: 2 << 30, stop: None }
    }
}

/// Returns the advice for a search that ran out of steps. `limit` is the name of the option that
/// sets the number of steps.
pub(crate) fn steps_help(limit: &str) -> String {
    format!(
        "Raise `{limit}` with `--options` (`--budget` only limits the time), or set a shorter `key_life` in the campaign \
         so that each key has fewer operations."
    )
}

/// Returns the result for a search that the caller stopped.
pub(crate) fn time_limit_reached() -> Inconclusive {
    Inconclusive::new(
        Reason::Time,
        "The check reached its time limit. Allow more time with `--budget`, or set a shorter `key_life` in the campaign so that each key has fewer operations.",
    )
}

/// Returns the result for a search that ran out of steps.
pub(crate) fn step_limit_reached(budget: &Budget) -> Inconclusive {
    let help = steps_help("budget.steps_max");
    Inconclusive::new(Reason::Steps, format!("The search reached its limit of {} steps. {help}", budget.steps_max))
}
