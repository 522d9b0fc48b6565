//! How much work may still be done: steps are counted, and the caller's clock is asked every now and then.
//!
//! A loop that can explode tells how many steps it took and ends when it may not go on. Whoever calls it says what is known
//! then: a verdict that is sure stands, with a shorter explanation; one that is not is `unknown`.

use crate::verdict::budget::{Budget, steps_help, time_limit_reached};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};

/// Steps between two looks at the caller's clock.
const STEPS_PER_QUESTION: u64 = 1 << 16;

/// Explains why the search for an order of the transactions stopped, and what helps.
pub(crate) fn out_of_budget(options: &CheckOptions) -> Inconclusive {
    if options.budget.is_over() {
        return time_limit_reached();
    }
    let is_general = options.budget.steps_max < options.transactions.search_steps_max;
    let help = steps_help(if is_general { "budget.steps_max" } else { "transactions.search_steps_max" });
    Inconclusive::new(
        Reason::Steps,
        format!("The search for an order of the transactions reached its step limit. {help}"),
    )
}

/// Work that is left.
#[derive(Debug)]
pub(crate) struct Effort<'a> {
    /// `None`: it never ends.
    budget: Option<&'a Budget>,
    left: u64,
    /// Steps until the clock is asked again.
    quiet: u64,
}

impl<'a> Effort<'a> {
    /// As much as the budget gives, and no more than `steps_max`.
    pub(crate) fn new(budget: &'a Budget, steps_max: u64) -> Effort<'a> {
        Effort { budget: Some(budget), left: steps_max.min(budget.steps_max), quiet: 0 }
    }

    /// For what looks at every edge once, so that it needs no end.
    pub(crate) fn endless() -> Effort<'static> {
        Effort { budget: None, left: u64::MAX, quiet: 0 }
    }

    /// Takes steps; false: it is time to end, from now on.
    pub(crate) fn spend(&mut self, steps: u64) -> bool {
        let Some(budget) = self.budget else { return true };
        self.left = self.left.saturating_sub(steps);
        if self.quiet > steps {
            self.quiet -= steps;
        } else {
            self.quiet = STEPS_PER_QUESTION;
            if budget.is_over() {
                self.left = 0;
            }
        }
        self.left > 0
    }

    pub(crate) fn is_over(&self) -> bool {
        self.left == 0
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::Effort;
    use crate::verdict::budget::{Budget, StopFn};

    #[test]
    fn work_ends_with_its_steps_or_when_the_clock_says_so() {
        let budget = Budget::default();
        let mut effort = Effort::new(&budget, 10);
        assert!(effort.spend(9) && !effort.is_over());
        assert!(!effort.spend(1) && !effort.spend(0) && effort.is_over());
        let asked = Arc::new(AtomicU64::new(0));
        let clock = Arc::clone(&asked);
        let stop = StopFn::new(move || clock.fetch_add(1, Ordering::Relaxed) >= 3);
        let budget = Budget { stop: Some(stop), ..Budget::default() };
        let mut effort = Effort::new(&budget, u64::MAX);
        let steps = (0..10_000_000_u64).take_while(|_| effort.spend(1)).count();
        assert!((100_000..1_000_000).contains(&steps), "{steps}");
        assert_eq!(asked.load(Ordering::Relaxed), 4);
    }
}
