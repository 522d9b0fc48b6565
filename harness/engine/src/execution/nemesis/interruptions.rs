//! Injects the faults that interrupt a subject's commands and the changes of its members.
//!
//! An injection waits for its command, so the fault that interrupts it runs alongside, outside the schedule. That fault
//! is also healed there, because the command may wait for the node that it affects.

use std::collections::BTreeMap;
use std::rc::Rc;

use futures::future::{FutureExt, join};
use hearsay_core::NodeId;
use hearsay_faults::{Evidence, HarnessResult, Step};
use hearsay_support::NS_PER_MS;

use super::{Nemesis, PlannedStep};
use crate::schedule::FaultStep;

/// The assumed duration of a command that has never succeeded.
const UNMEASURED: u64 = 500 * NS_PER_MS;

#[derive(Default)]
pub(super) struct Interruptions {
    /// The shortest time in which each command has succeeded, in nanoseconds. A first run may be slower than others.
    durations: BTreeMap<String, u64>,
}

impl Nemesis<'_> {
    /// Makes the fault at `index` take effect, and runs the fault that interrupts its commands.
    pub(super) async fn inject_with_interruption(&mut self, index: usize) -> HarnessResult<Evidence> {
        let Nemesis { plan, probe, environment, .. } = *self;
        let id = &plan.faults[index].id;
        let fault = self.fault(index).clone();
        if let Some(node) = self.interrupted_joiner(index) {
            environment.primitives().may_end(node, true)?;
        }

        let began = self.now();
        let injection = probe.injector.inject_fault(environment.primitives(), id, &fault);
        let Some((other, percent)) = self.interruption_of_command(index) else {
            let evidence = injection.await?;
            if evidence.bit == Some(true) {
                let took = self.now() - began;
                self.interruptions.durations.entry(fault.title()).and_modify(|it| *it = took.min(*it)).or_insert(took);
            }
            return Ok(evidence);
        };

        // The command starts only when it is polled, so the trigger sees all of it.
        self.arm_next(&[PlannedStep { at_ms: plan.faults[other].at_ms, step: FaultStep::Inject, index: other }])
            .await?;
        let duration = self.interruptions.durations.get(&fault.title()).copied().unwrap_or(UNMEASURED);
        let has_ended = Rc::clone(&self.triggers.has_command_ended);
        let injection = injection.inspect(|_| has_ended.set(true));
        let interruption = Box::pin(self.interrupt(other, began + duration * u64::from(percent) / 100));
        let (evidence, interrupted) = join(injection, interruption).await;
        has_ended.set(false);
        interrupted.and(evidence)
    }

    async fn interrupt(&mut self, index: usize, due: u64) -> HarnessResult<()> {
        if self.pass_time_until(due).await {
            self.inject(index).await?;
        }
        self.disarm();
        if self.ledger.injected.contains_key(&index) {
            self.pass_time_until(self.now() + self.plan.faults[index].duration_ms * NS_PER_MS).await;
            self.heal(index).await?;
        }
        Ok(())
    }

    /// Returns whether the commands of a fault have reached the trigger of their interruption, which shows that they work.
    pub(super) fn was_interrupted_at_trigger(&self, index: usize) -> bool {
        let faults = &self.plan.faults;
        self.triggers.fired.keys().any(|fired| self.plan.is_interruption(&faults[*fired], &faults[index]))
    }

    /// Returns the index of the fault that has yet to interrupt the commands of a fault, and its delay in percent.
    fn interruption_of_command(&self, index: usize) -> Option<(usize, u8)> {
        let (id, interruption) = self.plan.interruptions.iter().find(|(_, it)| it.of == self.plan.faults[index].id)?;
        let other = self.plan.faults.iter().position(|planned| planned.id == *id)?;
        if self.ledger.reports.contains_key(&other) { None } else { Some((other, interruption.after_percent?)) }
    }

    /// Returns whether the fault at `index` is meant to meet an active fault. No wait may come between them.
    pub(super) fn meets_interruption(&self, index: usize) -> bool {
        let faults = &self.plan.faults;
        self.ledger.injected.keys().any(|active| self.plan.is_interruption(&faults[*active], &faults[index]))
    }

    /// Returns the node that joins in the fault at `index`, if another fault interrupts that.
    fn interrupted_joiner(&self, index: usize) -> Option<NodeId> {
        let is_interrupted = self.plan.interruptions.values().any(|it| it.of == self.plan.faults[index].id);
        if is_interrupted { self.fault(index).ring_change()?.joining_node() } else { None }
    }

    /// Starts a node again that has given up on an interrupted join, as an operator would. Such a node has never been
    /// ready, because a node that is ready may no longer exit.
    pub(super) async fn restart_interrupted_joiner(&mut self, index: usize) -> HarnessResult<()> {
        let Some(node) = self.interrupted_joiner(index) else { return Ok(()) };
        let primitives = self.environment.primitives();
        let has_exited = !primitives.runs(node);
        primitives.may_end(node, false)?;
        if has_exited {
            let evidence = &mut Evidence::new(&self.plan.faults[index].id, Step::Heal);
            // The files of an incomplete join would make the node start as if it were a member.
            primitives.empty_disk(evidence, node).await?;
            primitives.start(evidence, node).await?;
            if let Some(injected) = self.ledger.injected.get_mut(&index) {
                injected.say(format!("{node} exited while another node was away, and was started again."));
            }
        }
        Ok(())
    }
}
