//! Takes the steps of the faults at their planned times.

use hearsay_faults::{Fault, HarnessResult};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::stream;
use rand::Rng;

use super::ledger::Obstacle;
use super::waits::TOLERANCE_MAX;
use super::{Nemesis, PlannedStep, ScheduleEnd};
use crate::execution::{Pace, unless_ended};
use crate::schedule::{FaultStep, timeline};

impl Nemesis<'_> {
    /// Takes all steps in order.
    pub(super) async fn follow_schedule(&mut self) -> HarnessResult<ScheduleEnd> {
        let environment = self.environment;
        let steps = Vec::from_iter(timeline(&self.plan.faults).into_iter().map(|(at_ms, step, index)| PlannedStep {
            at_ms,
            step,
            index,
        }));
        if let Some(first_write_ms) = self.first_write_ms()
            && (!self.make_backups(first_write_ms).await?
                || unless_ended(environment, self.await_first_write(first_write_ms)).await.is_none())
        {
            return Ok(ScheduleEnd::Interrupted);
        }

        for (position, &PlannedStep { at_ms, step, index }) in steps.iter().enumerate() {
            let upcoming = &steps[position..];
            if !self.make_backups(at_ms).await? {
                return Ok(ScheduleEnd::Interrupted);
            }
            // An interruption has already run with its command.
            let has_run = step == FaultStep::Inject && self.ledger.reports.contains_key(&index);
            if step == FaultStep::Inject && !has_run && self.is_too_late(index) {
                self.skip_for(index, Obstacle::Late)?;
            }
            let gap_ms = steps[..position].last().map_or(0, |previous| at_ms - previous.at_ms);
            let is_omitted = has_run || self.ledger.obstacles.contains_key(&index) || self.omits_step(upcoming, gap_ms);
            self.skip_omitted_gap(index, gap_ms);
            if is_omitted {
                self.abandon_trigger(index);
                continue;
            }

            if !self.pass_time_until(self.due(upcoming[0])).await {
                return Ok(ScheduleEnd::Interrupted);
            }
            if position == 0 {
                self.await_first_polls().await;
            }
            let is_in_round = self.is_in_round(index);
            match step {
                _ if is_in_round && position > 0 => {}
                FaultStep::Inject if self.is_lasting(index) => {
                    self.repeat_failed_maintenance().await?;
                    self.prepare_lasting_fault().await?;
                }
                FaultStep::Inject if self.meets_interruption(index) => {}
                FaultStep::Inject => self.await_recovery(index, gap_ms).await?,
                FaultStep::Heal if self.is_lasting(index) => {}
                FaultStep::Heal => {
                    self.hold_partition(index).await;
                    self.await_detection().await;
                }
            }
            let awaits_copies = step == FaultStep::Inject && !is_in_round;
            let safety = if awaits_copies { self.await_copies(upcoming).await? } else { Ok(()) };
            if awaits_copies && safety.is_ok() {
                self.await_transfers(index).await;
                self.await_second_copies(index, gap_ms).await;
            }
            if self.has_ended().await {
                return Ok(ScheduleEnd::Interrupted);
            }
            if let Err(obstacle) = safety {
                // The clients follow the planned members, so the run cannot go on without a change of them.
                if self.fault(index).changes_ring() {
                    self.skip_all(upcoming, &obstacle)?;
                    return Ok(ScheduleEnd::Abandoned);
                }
                self.skip_for(index, obstacle)?;
                continue;
            }

            if !self.take_planned_step(upcoming).await? {
                self.skip_all(&upcoming[1..], &Obstacle::NoProgress)?;
                let is_change = |it: &PlannedStep| it.step == FaultStep::Inject && self.fault(it.index).changes_ring();
                if upcoming[1..].iter().any(is_change) {
                    return Ok(ScheduleEnd::Incomplete);
                }
                break;
            }
            // A trigger aims at the recovery, and a paced plan has its own waits.
            let next_ms = upcoming.get(1).map_or(self.plan.phases.load_ms(), |next| next.at_ms);
            let gap_ms = next_ms.saturating_sub(at_ms);
            let aims_at_transfer = upcoming.len() > 1 && self.aims_at_transfer(gap_ms);
            let is_aimed = if step == FaultStep::Heal { aims_at_transfer } else { self.triggers.has(index) };
            if self.triggers.is_armed() || self.plan.is_paced() {
                continue;
            }
            if is_in_round {
                self.await_quorum(gap_ms).await;
            } else if !is_aimed {
                self.await_service(gap_ms).await;
            }
        }
        if self.plan.lasting_index().is_none() {
            self.repeat_idle_faults().await?;
            self.repeat_failed_maintenance().await?;
        }
        self.await_last_recovery().await;
        Ok(ScheduleEnd::Complete)
    }

    /// Takes the first of the `upcoming` steps, and delays the others if it was slow. Returns `false` if
    /// the cluster then makes no progress.
    async fn take_planned_step(&mut self, upcoming: &[PlannedStep]) -> HarnessResult<bool> {
        let environment = self.environment;
        let PlannedStep { step, index, .. } = upcoming[0];
        // The workload must continue while the heal waits for the names.
        if let (FaultStep::Heal, &Fault::AddressChange { dns_delay_ms, .. }) = (step, self.fault(index)) {
            self.extend_to(self.waits.extension + dns_delay_ms * NS_PER_MS);
        }
        self.take_next(step, index, upcoming).await?;
        if step == FaultStep::Inject {
            self.disarm();
        }
        if self.triggers.exist && unless_ended(environment, self.await_progress(step, index)).await == Some(false) {
            return Ok(false);
        }

        let mut took = self.now().saturating_sub(self.due(upcoming[0]));
        if step == FaultStep::Inject && self.fault(index).is_procedure() {
            // A procedure is over once it is injected. It is late only by what exceeds its reserved time.
            self.take_step(FaultStep::Heal, index).await?;
            took = took.saturating_sub(self.plan.faults[index].duration_ms * NS_PER_MS);
        }
        let has_used_up_fault = step == FaultStep::Inject && took > self.plan.faults[index].duration_ms * NS_PER_MS;
        if self.triggers.exist {
            self.waits.trigger_delay += took;
        } else if (has_used_up_fault || !environment.primitives().nodes_tell()) && took > TOLERANCE_MAX {
            // A system may take seconds to stop or to remove a member. Its fault would otherwise be healed
            // right after the injection.
            self.extend_to(self.waits.extension + took);
        }
        Ok(true)
    }

    /// Returns the nanoseconds by which the schedule is late.
    pub(super) fn delay(&self) -> u64 {
        self.waits.extension + self.waits.trigger_delay
    }

    fn due(&self, PlannedStep { at_ms, step, index }: PlannedStep) -> u64 {
        // Operations start on whole milliseconds, so without an offset faults would always interrupt them at the same
        // points. It depends only on the fault's id, so that it stays the same when another fault is removed.
        let id = self.plan.faults[index].id.bytes().fold(0_u64, |id, byte| id << 8 ^ id >> 56 ^ u64::from(byte));
        let offset = stream(self.plan.seed, "fault-moment", id).next_u64() % NS_PER_MS;
        at_ms * NS_PER_MS + if step == FaultStep::Inject { offset } else { 0 } + self.delay()
    }

    /// Returns the time by which every fault must end, in nanoseconds.
    pub(crate) fn faults_end(&self) -> u64 {
        if self.plan.is_scenario() {
            return u64::MAX;
        }
        self.plan.phases.faults_until_ms() * NS_PER_MS + self.environment.pace().map_or(0, Pace::extension)
    }

    /// Returns whether a fault no longer fits in the fault phase. A change or a loss of members is never skipped.
    fn is_too_late(&self, index: usize) -> bool {
        let extension = self.environment.pace().map_or(0, Pace::extension);
        let end = self.plan.faults[index].until_ms() * NS_PER_MS + self.delay();
        self.delay() > extension
            && end > self.faults_end()
            && !self.fault(index).changes_ring()
            && !self.is_lasting(index)
    }

    fn skip_all(&mut self, steps: &[PlannedStep], obstacle: &Obstacle) -> HarnessResult<()> {
        let mut injections = steps.iter().filter(|it| it.step == FaultStep::Inject);
        injections.try_for_each(|it| self.skip_for(it.index, obstacle.clone()))
    }
}
