//! Repeats the faults on connections between services that met no traffic, and the maintenance commands that failed.
//!
//! A service can pass its readiness check long before it calls its dependencies. The repetitions follow the last
//! planned fault, so that a link which is never used delays no other fault.

use hearsay_faults::{Endpoint, HarnessResult};
use hearsay_support::NS_PER_MS;

use super::Nemesis;
use super::gaps::are_alike;
use crate::schedule::FaultStep;

/// The gap that is assumed before a repeated command, so that it waits for the cluster like a planned one.
const MAINTENANCE_GAP_MS: u64 = 1_000;

impl Nemesis<'_> {
    /// Repeats each maintenance command that has never succeeded, because another fault may have made it fail.
    pub(super) async fn repeat_failed_maintenance(&mut self) -> HarnessResult<()> {
        for index in self.gaps.failed_maintenance.clone() {
            if self.is_maintenance_tested(index) || self.plan.is_paced() {
                continue;
            }
            let is_verified = |nemesis: &Self| nemesis.verifications.is_empty();
            if !self.wait_until(self.begin_wait(0), self.limit(), is_verified).await {
                break;
            }
            self.await_recovery(index, MAINTENANCE_GAP_MS).await?;

            let began = self.now();
            self.take_step(FaultStep::Inject, index).await?;
            self.take_step(FaultStep::Heal, index).await?;
            self.extend_to(self.waits.extension + self.now() - began);
            let report = self.ledger.reports.get_mut(&index).expect("a repeated fault has a report");
            report.bit_evidence += "; repeated, because it failed at the planned time";
        }
        Ok(())
    }

    /// Repeats these faults in turn, until each has taken effect or the limit of a wait has passed.
    pub(super) async fn repeat_idle_faults(&mut self) -> HarnessResult<()> {
        if self.plan.workload.command().is_none() || self.plan.is_paced() {
            return Ok(());
        }

        let wait = self.begin_wait(0);
        let began = self.now();
        let is_verified = |nemesis: &Self| nemesis.verifications.is_empty();
        while self.now() - began < self.limit() && self.gaps.without_replies.iter().any(|it| self.needs_repetition(*it))
        {
            for index in self.gaps.without_replies.clone() {
                if !self.wait_until(wait, self.limit(), is_verified).await {
                    return Ok(());
                }
                if !self.needs_repetition(index) {
                    continue;
                }

                let planned_report = self.ledger.reports[&index].clone();
                self.take_step(FaultStep::Inject, index).await?;
                let end = self.now() + self.plan.faults[index].duration_ms * NS_PER_MS;
                let has_run_ended = self.wait_for(wait, self.environment.sleep_until(end)).await.is_none();
                self.take_step(FaultStep::Heal, index).await?;

                let report = self.ledger.reports.get_mut(&index).expect("a repeated fault has a report");
                if report.left_out {
                    // An attempt without effect must not count as a fault that the drivers missed.
                    *report = planned_report;
                    self.verifications.clear();
                } else {
                    report.bit_evidence += "; repeated, because its links were idle at the planned time";
                }
                if has_run_ended {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Returns whether the callers of a fault are nodes, and no fault of its kind has affected its links.
    fn needs_repetition(&self, index: usize) -> bool {
        let is_tested =
            self.ledger.reports.iter().any(|(other, it)| it.bit && are_alike(self.fault(*other), self.fault(index)));
        let mut links = self.fault(index).pairs().into_iter().flat_map(|links| links.pairs);
        let is_open = self.ledger.reports[&index].left_out && !is_tested && !self.triggers.has(index);
        is_open && links.all(|(_, caller)| *caller != Endpoint::Clients)
    }
}
