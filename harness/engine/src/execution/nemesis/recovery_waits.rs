//! Stops the schedule until the cluster has recovered. A fault on a read-only cluster tests very little, and a restart
//! can cure the damage of an earlier fault before the run has judged it.
//!
//! The waits for the service rely on the operations of the workload, so they need a workload that continues. The waits
//! for an [`agreement`] rely on the polls.

mod agreement;

use hearsay_faults::HarnessResult;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Action, Expectation, RECOVERY};

use super::Nemesis;
use super::waits::{DELIBERATE_GAP_MS, TICK, TOLERANCE_MAX};
use crate::execution::recovery::POLL_WAIT_MAX;
use crate::execution::{Observer, ServiceWait};
use crate::record::CONFIRMATION;
use crate::schedule::checks_agreement;
use crate::schedule::polls::setup;

/// The state of these waits. Times are in nanoseconds.
#[derive(Default)]
pub(super) struct RecoveryWaits {
    /// The time of the latest heal.
    healed: u64,
    /// The time by which the warm-up was extended.
    pub(super) warmup_extension: u64,
    /// Whether an operation has had no success for an entire wait that required only one.
    is_hampered: bool,
    /// Whether a difference has outlasted a wait for an agreement.
    has_lasting_difference: bool,
    /// Whether the nodes have had the time to notice a failure.
    has_tested_detection: bool,
    /// The time before which all writes have spread, at the fault that is never healed.
    pub(super) replicated_until: Option<u64>,
}

impl Nemesis<'_> {
    /// Waits until the cluster has acknowledged a write, if the warm-up has time for that.
    pub(super) async fn await_first_write(&mut self, first_write_ms: u64) {
        self.pass_time_until(first_write_ms * NS_PER_MS).await;
        let primitives = self.environment.primitives();
        let wait = self.begin_wait(TOLERANCE_MAX);
        let is_served = |_: &Self| primitives.acknowledged_writes() > 0;
        // Paused operations would never end the wait.
        if !self.wait_until(wait, TOLERANCE_MAX - TICK, is_served).await && self.has_continuation() {
            self.wait_until(wait, self.limit(), is_served).await;
        }
        self.recovery_waits.warmup_extension = self.waits.extension;
    }

    /// Extends the warm-up until slow polls have shown how many replicas a key has.
    pub(super) async fn await_first_polls(&mut self) {
        let Some(observer) = self.observer.filter(|it| checks_agreement(self.plan) && it.lacks_copies()) else {
            return;
        };
        let has_values = self.environment.primitives().acknowledged_writes() > 0;
        if has_values && !self.triggers.exist && self.has_continuation() {
            self.wait_until(self.begin_wait(0), POLL_WAIT_MAX, |_| !observer.lacks_copies()).await;
            self.recovery_waits.warmup_extension = self.waits.extension;
        }
    }

    /// Returns the time of the first write, if the plan gives it time to succeed during the warm-up.
    pub(super) fn first_write_ms(&self) -> Option<u64> {
        let is_write = |action: &Action| !matches!(action, Action::Read { .. } | Action::Scan { .. });
        let writes = self.plan.operations.iter().filter(|operation| is_write(&operation.action));
        let first_ms = writes.map(|operation| operation.at_ms).min()?;
        let has_writes = self.plan.workload.load().mix.write > 0 && !self.plan.faults.is_empty();
        (has_writes && first_ms + TOLERANCE_MAX / NS_PER_MS <= self.plan.phases.warmup_ms).then_some(first_ms)
    }

    pub(super) fn has_continuation(&self) -> bool {
        let after_end = self.plan.phases.load_ms() * NS_PER_MS + 1;
        self.environment.pace().is_some_and(|pace| pace.supply(self.plan, after_end) == after_end)
    }

    /// Ends the warm-up or a calm period, before a fault is injected.
    pub(super) fn end_calm(&self) {
        self.environment.facts().recovery.get_or_insert_default().warmup_end.get_or_insert(self.now());
        let compares_nodes = self.observer.is_some_and(Observer::compares_nodes);
        self.environment.facts().recovery.get_or_insert_default().follows_differences = compares_nodes;
        if let Some(pace) = self.environment.pace() {
            pace.state().service.restart(None);
        }
    }

    /// Begins a calm period if only background faults are active.
    pub(super) fn resume_calm(&mut self) {
        self.recovery_waits.healed = self.now();
        let calm_since = self.obstructing().is_empty().then(|| self.now());
        if let Some(pace) = self.environment.pace() {
            pace.state().service.restart(calm_since);
            pace.state().revisits.is_in_fault = !self.ledger.injected.is_empty();
        }
    }

    /// Waits for the recovery from the earlier faults, before the fault at `index`. The plan puts that fault `gap_ms`
    /// after the previous step, and a long outage is followed by that gap.
    pub(super) async fn await_recovery(&mut self, index: usize, gap_ms: u64) -> HarnessResult<()> {
        let follows_step = gap_ms < DELIBERATE_GAP_MS && !self.ledger.reports.is_empty();
        if follows_step || self.triggers.has(index) || self.aims_at_transfer(gap_ms) {
            return Ok(());
        }
        let tolerance = self.plan.faults[index].duration_ms * NS_PER_MS / 2;
        if self.obstructing().is_empty() && self.may_await_recovery() {
            let wait = self.begin_wait(tolerance);
            let began = self.now();
            let was_refused = self.environment.pace().is_some_and(|pace| pace.state().service.is_refused());
            if self.await_operations(tolerance).await && was_refused && self.now() - began > TOLERANCE_MAX {
                self.wait_for(wait, self.environment.sleep_until(self.now() + gap_ms * NS_PER_MS)).await;
            }
        }
        self.await_agreement_before(index, gap_ms).await
    }

    /// Waits for the service and for the agreement, before the fault that is never healed.
    pub(super) async fn await_complete_recovery(&mut self) {
        if self.may_await_recovery() {
            self.await_operations(0).await;
        }
        self.recovery_waits.replicated_until = Some(self.await_fresh_agreement().await);
    }

    /// Keeps the first failure of a run until another node has noticed it. Views that never change would pass otherwise.
    pub(super) async fn await_detection(&mut self) {
        let is_due =
            !self.recovery_waits.has_tested_detection && !self.plan.abilities().reports_status && !self.plan.is_paced();
        let Some(observer) = self.observer else { return };
        if !is_due || self.triggers.is_armed() {
            return;
        }
        let Some(limit) = setup(self.plan).notice_within else {
            return;
        };
        if observer.has_noticed_failure().is_none() {
            return;
        }
        self.recovery_waits.has_tested_detection = true;
        let is_noticed = |_: &Self| observer.has_noticed_failure() != Some(false);
        self.wait_until(self.begin_wait(0), limit + CONFIRMATION, is_noticed).await;
    }

    /// Waits until the cluster serves again, before the healed phase.
    pub(super) async fn await_last_recovery(&mut self) {
        // No status shows whether the remaining nodes have noticed a loss.
        let has_lost_nodes = !self.probe.non_members.borrow().lost().is_empty();
        let reports_status = self.plan.abilities().reports_status && !has_lost_nodes;
        if reports_status || self.plan.is_paced() || self.plan.phases.healed_ms == 0 {
            return;
        }
        self.pass_time_until(self.faults_end()).await;
        if has_lost_nodes {
            let timeout = self.plan.workload.client_timeout_ms() * NS_PER_MS;
            self.wait_for(self.begin_wait(0), self.environment.sleep_until(self.now() + timeout)).await;
        }
        if self.may_await_recovery() || has_lost_nodes {
            self.await_operations(self.plan.phases.healed_ms * NS_PER_MS / 2).await;
        }
    }

    /// A node that reports its status has already been asked whether it has recovered.
    fn may_await_recovery(&self) -> bool {
        let has_faults = self.ledger.reports.values().any(|report| report.to.is_some());
        has_faults && !self.plan.abilities().reports_status && !self.plan.is_paced() && self.limit() > 0
    }

    /// Waits for the end of the outages, and returns whether there was one that has ended.
    async fn await_operations(&mut self, tolerance: u64) -> bool {
        let Some(pace) = self.environment.pace() else { return false };
        let wait = self.begin_wait(tolerance);
        // A background fault may cause any share of failures, and the campaign may allow them.
        if !self.ledger.injected.is_empty() || self.plan.expect.get(RECOVERY) == Some(&Expectation::Any) {
            if self.recovery_waits.is_hampered || !pace.state().service.has_stopped() || !self.has_continuation() {
                return false;
            }
            let has_resumed = self.wait_until(wait, self.limit(), |_| !pace.state().service.has_stopped()).await;
            self.recovery_waits.is_hampered = !has_resumed;
            return has_resumed;
        }

        let service = ServiceWait::begin(self.context(), self.limit());
        service.continues()
            && self.has_continuation()
            && self.wait_until(wait, u64::MAX, |_| !service.continues()).await
            && !pace.state().has_lasting_outage
    }
}
