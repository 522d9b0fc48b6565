//! A step counter that bounds expensive loops and periodically checks the caller's deadline.
//!
//! A loop reports its steps and stops when the budget is exhausted. A violation that is already
//! proven then stands, with a less polished explanation. An unproven result becomes `unknown`.

use crate::verdict::budget::{Budget, steps_help, time_limit_reached};
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::{Inconclusive, Reason};

/// The number of steps between deadline checks.
const STEPS_PER_DEADLINE_CHECK: u64 = 1 << 16;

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

/// The remaining step budget of one computation.
#[derive(Debug)]
pub(crate) struct StepBudget<'a> {
    /// The caller's budget, or `None` for no limit.
    budget: Option<&'a Budget>,
    remaining: u64,
    /// The number of steps until the next deadline check.
    steps_until_check: u64,
}

impl<'a> StepBudget<'a> {
    /// Allows the smaller of `steps_max` and the budget's step limit.
    pub(crate) fn new(budget: &'a Budget, steps_max: u64) -> StepBudget<'a> {
        StepBudget { budget: Some(budget), remaining: steps_max.min(budget.steps_max), steps_until_check: 0 }
    }

    /// Allows unlimited steps. This is for algorithms that take linear time.
    pub(crate) fn unlimited() -> StepBudget<'static> {
        StepBudget { budget: None, remaining: u64::MAX, steps_until_check: 0 }
    }

    /// Spends steps. Returns false once the budget is exhausted.
    pub(crate) fn spend(&mut self, steps: u64) -> bool {
        let Some(budget) = self.budget else { return true };
        self.remaining = self.remaining.saturating_sub(steps);
        if self.steps_until_check > steps {
            self.steps_until_check -= steps;
        } else {
            self.steps_until_check = STEPS_PER_DEADLINE_CHECK;
            if budget.is_over() {
                self.remaining = 0;
            }
        }
        self.remaining > 0
    }

    pub(crate) fn is_over(&self) -> bool {
        self.remaining == 0
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::StepBudget;
    use crate::verdict::budget::{Budget, StopFn};

    #[test]
    fn stops_at_step_limit_or_deadline() {
        let budget = Budget::default();
        let mut step_budget = StepBudget::new(&budget, 10);
        assert!(step_budget.spend(9) && !step_budget.is_over());
        assert!(!step_budget.spend(1) && !step_budget.spend(0) && step_budget.is_over());
        let checks = Arc::new(AtomicU64::new(0));
        let clock = Arc::clone(&checks);
        let stop = StopFn::new(move || clock.fetch_add(1, Ordering::Relaxed) >= 3);
        let budget = Budget { stop: Some(stop), ..Budget::default() };
        let mut step_budget = StepBudget::new(&budget, u64::MAX);
        let steps = (0..10_000_000_u64).take_while(|_| step_budget.spend(1)).count();
        assert!((100_000..1_000_000).contains(&steps), "{steps}");
        assert_eq!(checks.load(Ordering::Relaxed), 4);
    }
}
