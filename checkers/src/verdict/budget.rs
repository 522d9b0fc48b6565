//! Limits on the steps, memory and time of a check, and the messages for reaching them.

use serde::{Deserialize, Serialize};

use super::reason::{Inconclusive, Reason};

/// Limits of a model's work, for each verdict.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Budget {
    /// Steps, each of some nanoseconds.
    pub steps_max: u64,
    /// Bytes for what is remembered beside the history.
    pub memory_bytes_max: u64,
    /// Asked every now and then whether to end: a caller with a clock puts its deadline here. Checkers have no clock.
    #[serde(skip)]
    pub stop: Option<Stop>,
}

/// Says whether the time is over.
pub type Stop = std::sync::Arc<StopFn>;

/// What a [`Stop`] calls.
pub struct StopFn(Box<dyn Fn() -> bool + Send + Sync>);

impl StopFn {
    /// A stop that asks this.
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
    /// Whether the caller wants an end.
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

/// Returns the advice for a search that ran out of steps. `limit` is the name of the option that sets the number of steps.
pub(crate) fn steps_help(limit: &str) -> String {
    format!(
        "Raise `{limit}` with `--options` (`--budget` only limits the time), or set a shorter `key_life` in the campaign \
         so that each key has fewer operations."
    )
}

/// The end of a search that the caller wanted no more of.
pub(crate) fn time_limit_reached() -> Inconclusive {
    Inconclusive::new(
        Reason::Time,
        "The check reached its time limit. Allow more time with `--budget`, or set a shorter `key_life` in the campaign so that each key has fewer operations.",
    )
}

/// The end of a search that may take no more steps.
pub(crate) fn step_limit_reached(budget: &Budget) -> Inconclusive {
    let help = steps_help("budget.steps_max");
    Inconclusive::new(Reason::Steps, format!("The search reached its limit of {} steps. {help}", budget.steps_max))
}
