//! Decides when the workload ends. It lasts until the clients have had the entire healed phase on a
//! recovered cluster.

use hearsay_support::internal::NS_PER_MS;

use super::{Execution, Pace};

/// The part of the healed phase that the recovery may use without extending the run.
const SLACK_MAX: u64 = 500 * NS_PER_MS;
/// The interval at which an end that depends on the faults is reconsidered.
const TICK: u64 = 10 * NS_PER_MS;

/// The progress of the faults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Faults,
    Recovery,
    /// The recovery was verified at this time.
    Recovered(u64),
    /// The cluster has not recovered, or the run cannot continue.
    Failed,
}

impl Execution<'_> {
    /// Completes when the workload has to end.
    pub(super) async fn await_load_end(&self) {
        if self.plan.is_scenario() {
            return self.await_last_step().await;
        }
        let healed = self.plan.phases.healed_ms * NS_PER_MS;
        let slack = SLACK_MAX.min(healed / 2);
        loop {
            let (now, planned) = (self.now(), self.planned_load_end());
            let end = match self.stage.get() {
                Stage::Recovered(at) if self.plan.is_paced() => planned.min(at + healed),
                Stage::Recovered(at) if healed > 0 && at + healed > planned + slack => self.supply(at + healed),
                Stage::Recovered(_) => planned,
                Stage::Failed => now,
                Stage::Recovery if healed == 0 => planned,
                _ if self.plan.is_paced() => planned.min(now + TICK),
                // The run may still fail, or wait for the cluster.
                _ if now < planned => planned.min(now + SLACK_MAX),
                // Without operations, the clients idle until the last wait has extended the run.
                Stage::Faults => self.supply(now + TICK).max(now + TICK),
                Stage::Recovery => self.supply(now + TICK),
            };
            if end <= now {
                return;
            }
            self.environment.sleep_until(end).await;
        }
    }

    /// Completes when the cluster has recovered after the last step. Until then, a running workload gets operations.
    async fn await_last_step(&self) {
        while matches!(self.stage.get(), Stage::Faults | Stage::Recovery) {
            if let Some(pace) = self.environment.pace().filter(|pace| pace.state().held_since.is_none()) {
                let pause = pace.state().pause;
                pace.supply(self.plan, self.now().saturating_sub(pause) + SLACK_MAX);
            }
            self.environment.sleep_until(self.now() + TICK).await;
        }
    }

    fn planned_load_end(&self) -> u64 {
        self.plan.phases.load_ms() * NS_PER_MS + self.environment.pace().map_or(0, Pace::extension)
    }

    /// Gives the clients operations up to `until` if possible, and returns the time that they reach.
    fn supply(&self, until: u64) -> u64 {
        self.environment.pace().map_or(0, |pace| pace.supply(self.plan, until)).max(self.planned_load_end())
    }
}
