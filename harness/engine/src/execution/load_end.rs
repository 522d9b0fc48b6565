//! Decides when the workload ends. It lasts until the clients have had the entire healed phase on a
//! recovered cluster, and until any remaining damage has either gone or outlasted its limit.

use hearsay_checkers::gossip::Difference;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Expectation, RECOVERY};

use super::recovery::POLL_WAIT_MAX;
use super::{AgreementWait, Deadline, Execution, Observer, Pace, ServiceWait};
use crate::schedule::Topic;
use crate::schedule::polls::agreement_limit;

/// The part of the healed phase that the recovery may use without extending the run.
const SLACK_MAX: u64 = 500 * NS_PER_MS;
/// The time for which the workload tests the recovery of a subject, if the plan has no healed phase.
const HEALED_MIN: u64 = 3_000 * NS_PER_MS;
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
    pub(super) async fn await_load_end(&self, observer: Option<&Observer<'_>>) {
        if self.plan.is_scenario() {
            self.await_last_step().await;
        } else {
            self.await_healed_phase().await;
        }
        let expectation = self.plan.expect.get(RECOVERY);
        if self.plan.faults.is_empty() || expectation == Some(&Expectation::Any) {
            return;
        }
        // Without a healed phase, the planned operations end before the recovery is verified.
        let reports_status = self.plan.abilities().reports_status;
        self.continue_while(|| !reports_status && self.stage.get() == Stage::Recovery).await;
        let Stage::Recovered(recovered) = self.stage.get() else { return };

        let lacks_phase = self.plan.is_scenario() || self.plan.phases.healed_ms == 0;
        if expectation.is_some() && lacks_phase && !reports_status && !self.plan.is_paced() {
            self.continue_while(|| self.now() < recovered + HEALED_MIN).await;
        }
        let planned_end = self.now();
        let service = ServiceWait::begin(self.context(), self.limit());
        self.continue_while(|| service.continues()).await;

        // The comparison of the replicas finds the other differences.
        if let Some(observer) = observer
            && observer.compares_nodes()
        {
            let polls = Deadline::after(self.environment, POLL_WAIT_MAX);
            self.continue_while(|| !observer.has_polled_since(recovered) && !polls.has_passed()).await;
            let wait = AgreementWait::begin(self.context(), observer, self.limit(), recovered);
            if Topic::from_plan(self.plan) == Some(Topic::Replicas) && agreement_limit(self.plan).is_some() {
                // A poll of all keys can take longer than the user's limit, so it could miss a late repair.
                let seen = observer.differences_since(recovered);
                self.continue_while(|| wait.continues(recovered, |difference| seen.contains(difference))).await;
            }
            let is_lost_replica = |difference: &Difference| matches!(difference, Difference::Copies(_));
            self.continue_while(|| wait.continues(u64::MAX, is_lost_replica)).await;
            // Views need no operations.
            while observer.has_relapse() && wait.continues(u64::MAX, is_lost_replica) {
                self.environment.sleep_until(self.now() + TICK).await;
            }
        }
        self.overtime.set(self.now() - planned_end);
    }

    /// Continues a running workload while a condition holds, which must have its own limit.
    async fn continue_while(&self, condition: impl Fn() -> bool) {
        let Some(pace) = self.environment.pace().filter(|pace| pace.state().held_since.is_none()) else { return };
        let pause = pace.state().pause;
        while condition() {
            let until = self.now().saturating_sub(pause) + SLACK_MAX;
            if pace.supply(self.plan, until) < until {
                return;
            }
            self.environment.sleep_until(self.now() + TICK).await;
        }
    }

    async fn await_healed_phase(&self) {
        let healed = self.plan.phases.healed_ms * NS_PER_MS;
        let slack = SLACK_MAX.min(healed / 2);
        loop {
            let now = self.now();
            let planned = self.planned_load_end();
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
