//! The steps that inject and heal faults.

use std::collections::BTreeMap;

use hearsay_faults::HarnessResult;
use hearsay_plan::steps::{NodeChoice, Step, Task, conflict, ends_at_once};
use hearsay_plan::{Plan, PlannedFault};
use hearsay_support::NS_PER_MS;

use super::Effect;
use super::conditions::find_node;
use crate::execution::Nemesis;
use crate::execution::nemesis::PlannedStep;
use crate::record::{FaultReport, StepReport, StepStatus};
use crate::schedule::FaultStep;

/// The longest wait for a recovery while other faults are active, which may prevent it.
const OVERLAPPED_RECOVERY: u64 = 10_000 * NS_PER_MS;
/// The gap that makes the nemesis wait until a healed node serves.
const SERVICE_GAP_MS: u64 = 1_000;

impl Nemesis<'_> {
    pub(super) fn index_of(&self, id: &str) -> usize {
        self.plan.faults.iter().position(|planned| planned.id == id).expect("a valid step names a fault of its plan")
    }

    /// Arms the trigger of a fault if no step from `position` up to that fault waits. The trigger then sees all
    /// events of those steps. The inner error is the reason why the fault has no target.
    pub(super) async fn arm_coming_trigger(&mut self, position: usize) -> HarnessResult<Result<(), String>> {
        let is_injection = |step: &Step| matches!(step.task, Task::Inject { .. });
        let next = self.plan.steps[position..].iter().find(|step| step.waits || is_injection(step));
        let Some(step @ Step { task: Task::Inject { fault, target }, .. }) = next else { return Ok(Ok(())) };
        let index = self.index_of(fault);
        if !self.triggers.has(index) || self.triggers.is_armed() {
            return Ok(Ok(()));
        }
        if let Err(reason) = self.aim(step, index, target.as_ref()).await {
            return Ok(Err(reason));
        }
        let at_ms = self.plan.faults[index].at_ms;
        self.arm_next(&[PlannedStep { at_ms, step: FaultStep::Inject, index }]).await.map(Ok)
    }

    /// Moves a fault to the node that has the chosen part now.
    async fn aim(&mut self, step: &Step, index: usize, target: Option<&NodeChoice>) -> Result<(), String> {
        let Some(choice) = target.map(|choice| self.with_known_target(choice)) else { return Ok(()) };
        let found = find_node(&choice, self.context(), self.limit_of(step));
        let node = self.wait_for(self.begin_wait(0), found).await.ok_or("the run ended")??;
        if let Some(&planned) = self.fault(index).aimed_nodes().first() {
            self.exchange(index, planned, node);
        }
        Ok(())
    }

    pub(super) async fn inject_at(&mut self, step: &Step, id: &str, at: Option<&NodeChoice>) -> HarnessResult<Effect> {
        let index = self.index_of(id);
        if self.is_lasting(index) {
            self.prepare_lasting_step(index, self.limit_of(step)).await;
        }
        let aim_at = if self.triggers.has(index) { None } else { at };
        if let Err(reason) = self.aim(step, index, aim_at).await {
            return Ok(Effect::Missed(reason));
        }
        let aimed =
            |index: usize| PlannedFault::new(self.plan.faults[index].id.clone(), 0, 0, self.fault(index).clone());
        if let Some(reason) = self.ledger.injected.keys().find_map(|other| conflict(&aimed(*other), &aimed(index))) {
            return Ok(Effect::Missed(reason));
        }

        self.take_step(FaultStep::Inject, index).await?;
        self.disarm();
        let Some(report) = self.ledger.reports.get(&index) else { return Ok(Effect::Open) };
        if report.left_out || self.ledger.injected.get(&index).is_some_and(|evidence| evidence.bit == Some(false)) {
            return Ok(Effect::Missed(without_effect(report)));
        }
        let description = format!("{id} on {}", report.nodes);
        if let Some(node) = self.fault(index).replaced_node() {
            // The fault that has kept the node down would prevent the recovery.
            let earlier = self.ledger.injected.keys().copied().filter(|other| self.fault(*other).processes() == [node]);
            self.heal_all(Vec::from_iter(earlier)).await?;
        }
        if self.is_lasting(index) {
            self.take_step(FaultStep::Heal, index).await?;
        }
        if !ends_at_once(self.fault(index), self.plan.subject.as_ref()) {
            return Ok(Effect::Done(description));
        }
        Ok(match self.heal_faults(step, &[index]).await? {
            Effect::Done(_) => Effect::Done(description),
            other => other,
        })
    }

    pub(super) async fn heal_faults(&mut self, step: &Step, indexes: &[usize]) -> HarnessResult<Effect> {
        self.heal_all(indexes.iter().copied()).await?;
        let description = Vec::from_iter(indexes.iter().map(|index| self.plan.faults[*index].id.as_str())).join(", ");
        if !step.waits {
            return Ok(Effect::Done(description));
        }

        let is_verified = |nemesis: &Self| nemesis.verifications.is_empty();
        if !self.obstructing().is_empty() {
            if self.environment.primitives().nodes_tell() {
                self.wait_until(self.begin_wait(0), OVERLAPPED_RECOVERY, is_verified).await;
            } else {
                self.await_service(SERVICE_GAP_MS).await;
            }
            return Ok(Effect::Done(description));
        }

        // Each verification has its own limit.
        self.wait_until(self.begin_wait(0), u64::from(u32::MAX) * NS_PER_MS, is_verified).await;
        let unhealed = indexes.iter().filter_map(|index| self.ledger.reports.get(index)).find(|report| !report.healed);
        Ok(unhealed.map_or(Effect::Done(description), |report| {
            Effect::Missed(format!("{}: {}", report.id, report.heal_evidence.trim_end_matches('.')))
        }))
    }
}

/// Marks the injections whose faults turned out to have no effect. For most faults, that is known only after the heal.
pub(crate) fn add_fault_effects(steps: &mut [StepReport], plan: &Plan, faults: &[FaultReport]) {
    let ineffective = faults.iter().filter(|fault| fault.left_out || !fault.bit);
    let ineffective: BTreeMap<&String, &FaultReport> = ineffective.map(|fault| (&fault.id, fault)).collect();
    let violated = steps.iter().filter(|report| report.status == StepStatus::Violated).filter_map(|report| report.from);
    let violated = Vec::from_iter(violated);
    // A slow disk delays no sync of a node that fails to sync, which may be the cause of the violation.
    let is_avoided = |report: &FaultReport| {
        let is_slow_disk = plan.faults.iter().any(|it| it.id == report.id && it.fault.kind() == "slow-disk");
        is_slow_disk && !report.left_out && violated.iter().any(|time| (report.from..report.to).contains(&Some(*time)))
    };
    for (step, report) in plan.steps.iter().zip(steps).filter(|(_, report)| report.status == StepStatus::Done) {
        if let Task::Inject { fault, .. } = &step.task
            && let Some(fault) = ineffective.get(&fault).filter(|fault| !is_avoided(fault))
        {
            report.status = StepStatus::Missed;
            report.result = without_effect(fault);
        }
    }
}

fn without_effect(fault: &FaultReport) -> String {
    format!("{} did not take effect: {}", fault.id, fault.bit_evidence.trim_end_matches('.'))
}
