//! The steps of the nemesis that depend on the system: waiting for a trigger or for progress, and
//! moving faults to the node that turned out to be the target.
//!
//! ```text
//! arm --> heal the faults that end at the same time --> wait --> inject --> disarm
//! ```
//!
//! The trigger is armed before those heals, so it sees the entire recovery of a node that restarts.
//! At most one trigger is armed, and no other fault is injected until it is disarmed.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::{Event, HarnessResult, PartitionShape, Step, Trigger};

use hearsay_plan::{Fault, Plan, PlannedFault};
use hearsay_support::NS_PER_MS;

use super::ledger::Obstacle;
use super::waits::TICK;
use super::{Nemesis, PlannedStep};
use crate::execution::{Deadline, Pauses, before, unless_ended};
use crate::record::RunOutcome;
use crate::schedule::FaultStep;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The number of acknowledged writes that show progress. The first may have been in flight already.
pub(super) const PROGRESS_WRITES: u64 = 4;

/// The triggers and waits of a run. The maps are keyed by the index of the fault.
#[derive(Default)]
pub(super) struct Triggers {
    planned: BTreeMap<usize, Trigger>,

    /// Whether the plan has waits, or triggers that are not optional.
    pub(super) exist: bool,
    armed: Option<usize>,
    unfired: BTreeSet<usize>,
    /// A description of each event at which a trigger fired.
    pub(super) fired: BTreeMap<usize, String>,
    /// Whether the command that the armed trigger is meant to interrupt has ended.
    pub(super) has_command_ended: Rc<Cell<bool>>,
    /// The most recently observed leader.
    pub(super) leader: Option<NodeId>,
}

impl Triggers {
    pub(super) fn of(plan: &Plan) -> Triggers {
        let faults = plan.faults.iter().enumerate();
        let planned = faults.filter_map(|(index, fault)| Some((index, plan.triggers.get(&fault.id)?.clone())));
        Triggers { planned: planned.collect(), exist: plan.waits_for_events(), ..Triggers::default() }
    }

    pub(super) fn is_armed(&self) -> bool {
        self.armed.is_some()
    }

    pub(super) fn has(&self, index: usize) -> bool {
        self.planned.contains_key(&index)
    }
}

impl Nemesis<'_> {
    /// Arms the trigger of the next injection, if it is due at the same time as the first of `steps`.
    pub(super) async fn arm_next(&mut self, steps: &[PlannedStep]) -> HarnessResult<()> {
        let next = steps.iter().take_while(|it| it.at_ms == steps[0].at_ms).find(|it| it.step == FaultStep::Inject);
        let next = next.filter(|next| self.triggers.has(next.index) && !self.triggers.is_armed());
        let Some(&PlannedStep { at_ms, index, .. }) = next else { return Ok(()) };

        let primitives = self.environment.primitives();
        let mut leader = None;
        if self.triggers.planned[&index].event != Event::LeaderChange {
            leader = self.aim_at_leader(index).await;
        } else if !self.triggers.leader.is_some_and(|leader| self.probe.active().absent.contains(&leader)) {
            self.triggers.leader = primitives.leader().await;
        }

        let lasting = self.ledger.injected.keys().filter(|other| self.plan.faults[**other].until_ms() > at_ms);
        let occupied: BTreeSet<NodeId> = lasting.flat_map(|other| self.fault(*other).processes()).collect();
        let trigger = self.triggers.planned.get_mut(&index).expect("the fault has a trigger");
        trigger.nodes.retain(|node| !occupied.contains(node) && leader.is_none_or(|leader| leader == *node));

        self.triggers.armed = Some(index);
        primitives.arm(trigger)
    }

    /// Disarms the trigger, which releases the disk operation that it holds.
    pub(super) fn disarm(&mut self) {
        if self.triggers.armed.take().is_some() {
            self.environment.primitives().disarm();
        }
    }

    /// Disarms the trigger of a fault that will not be injected. The previous step may have armed it, and it would hold
    /// a node's disk operation until the next fault.
    pub(super) fn abandon_trigger(&mut self, index: usize) {
        if self.triggers.armed == Some(index) {
            self.disarm();
        }
    }

    /// Waits for the trigger of a fault, and moves the fault to the node on which it fired. Returns
    /// whether the fault is due.
    pub(super) async fn await_trigger(&mut self, index: usize) -> HarnessResult<bool> {
        let primitives = self.environment.primitives();
        let planned = &self.plan.faults[index];
        let trigger = self.triggers.planned[&index].clone();
        let report = self.new_report(index);
        self.log(&report, "armed", None, Some(&trigger.event.to_string()))?;

        let began = primitives.now();
        let latest = self.faults_end().saturating_sub(planned.duration_ms * NS_PER_MS);
        let timeout = async {
            let deadline = latest.min(began + trigger.within_ms * NS_PER_MS);
            if trigger.is_optional {
                self.await_last_chance(index, deadline).await
            } else {
                primitives.sleep_until(deadline).await
            }
        };
        let Some(firing) = unless_ended(self.environment, before(timeout, self.firing(&trigger))).await else {
            return Ok(false);
        };
        if firing.is_none() && trigger.is_optional {
            self.disarm();
            self.environment.facts().unfired_triggers.insert(planned.id.clone());
            return Ok(true);
        }

        let Some((node, event)) = firing else {
            let seconds = (primitives.now() - began) as f64 / 1e9;
            let count =
                if trigger.occurrence > 1 { format!(", occurrence {}", trigger.occurrence) } else { String::new() };
            let end = if primitives.now() >= latest { ", when the fault phase ended" } else { "" };

            self.triggers.unfired.insert(index);
            self.environment.facts().unfired_triggers.insert(planned.id.clone());
            let reason =
                format!("untested: its trigger ({}{count}) did not fire within {seconds:.1} s{end}", trigger.event);
            return self.skip(index, reason, None).map(|()| false);
        };

        let fault = self.fault(index);
        let targets = fault.aimed_nodes();
        // A partition may separate all watched nodes from one other node, which must stay on its side.
        let is_group = matches!(fault, Fault::Partition { shape, .. } | Fault::FilteredPartition { shape, .. }
            if [PartitionShape::Halves, PartitionShape::OneWay].contains(shape))
            && trigger.nodes.len() > 1
            && !trigger.nodes.iter().any(|node| targets.contains(node));
        if let Some(&target) = targets.first()
            && !targets.contains(&node)
            && !is_group
        {
            self.exchange(index, target, node);
        }

        let description = format!("triggered on {node} {event}");
        self.log(&report, "triggered", None, Some(&description))?;
        self.triggers.fired.insert(index, description);
        Ok(true)
    }

    /// Completes when the optional trigger at `index` is no longer worth a wait. In a round of bare quorums, it is meant
    /// for a command or for a start of its node, and waits only as long as these last.
    async fn await_last_chance(&self, index: usize, deadline: u64) {
        if !self.is_in_round(index) {
            return self.environment.sleep_until(deadline).await;
        }
        let began = self.now();
        let planned = &self.plan.faults[index];
        let is_restarted = |other: &PlannedFault| other.until_ms() == planned.at_ms && other.fault.restarts();
        let starting = if self.plan.faults.iter().any(is_restarted) { planned.fault.only_node() } else { None };
        let deadline = deadline + if starting.is_some() { self.waits.startup } else { 0 };
        let has_started = || starting.is_some_and(|node| self.probe.has_answered_since(node, began));
        while self.now() < deadline && !self.triggers.has_command_ended.get() && !has_started() {
            self.environment.primitives().sleep(POLL_INTERVAL).await;
        }
    }

    /// Completes when the armed trigger fires.
    async fn firing(&self, trigger: &Trigger) -> (NodeId, Event) {
        let primitives = self.environment.primitives();
        if trigger.event != Event::LeaderChange {
            return primitives.firing().await;
        }

        let mut previous = self.triggers.leader;
        let mut changes = 0;
        let round = async |_| {
            let leader = primitives.leader().await.filter(|leader| previous.replace(*leader) != Some(*leader))?;
            changes += u32::from(trigger.nodes.contains(&leader));
            (changes == trigger.occurrence).then_some((leader, Event::LeaderChange))
        };
        Deadline::after(self.environment, trigger.within_ms * NS_PER_MS).poll(Pauses::Every(POLL_INTERVAL), round).await
    }

    /// Swaps two nodes in a fault. If it begins a chain of overlapping or adjacent faults that
    /// depends on the system, they swap in the entire chain, so that each node keeps its part in it.
    pub(super) fn exchange(&mut self, index: usize, one: NodeId, other: NodeId) {
        let mut chain = vec![index];
        let mut until_ms = self.plan.faults[index].until_ms();
        for (later, planned) in self.plan.faults.iter().enumerate().skip(index + 1) {
            if planned.at_ms <= until_ms && !planned.fault.is_background() {
                chain.push(later);
                until_ms = until_ms.max(planned.until_ms());
            }
        }
        let depends_on_system = !self.plan.waits.is_empty() || chain.iter().any(|member| self.triggers.has(*member));
        if !depends_on_system || self.plan.is_scenario() {
            chain.truncate(1);
        }

        for member in chain {
            let mut fault = self.fault(member).clone();
            fault.exchange(one, other);
            self.ledger.redirected.insert(member, fault);

            let watched = self.triggers.planned.get_mut(&member).into_iter().flat_map(|trigger| &mut trigger.nodes);
            for node in watched.filter(|node| [one, other].contains(node)) {
                *node = if *node == one { other } else { one };
            }
        }
    }

    /// Performs the plan's wait after a step, if it has one. Returns `false` if a cluster without active
    /// faults does not recover or accepts no more writes. Further faults would then test nothing.
    pub(super) async fn await_progress(&mut self, step: FaultStep, index: usize) -> bool {
        let after = if step == FaultStep::Inject { Step::Inject } else { Step::Heal };
        let wait = self.plan.waits.iter().find(|wait| wait.fault == self.plan.faults[index].id && wait.after == after);
        // A held disk operation would prevent the progress.
        let Some(wait) = wait else { return true };
        if self.triggers.armed.is_some() {
            return true;
        }

        if self.ledger.injected.is_empty() {
            self.record_all_verifications().await;
            if self.ledger.reports.values().any(|report| report.bit && !report.healed) {
                return false;
            }
        }

        let primitives = self.environment.primitives();
        let deadline = self.faults_end().min(primitives.now() + wait.within_ms * NS_PER_MS);
        let before = primitives.acknowledged_writes();
        while primitives.acknowledged_writes() < before + PROGRESS_WRITES && primitives.now() < deadline {
            if !self.pass_time_until(primitives.now() + TICK).await {
                break;
            }
        }
        !self.ledger.injected.is_empty() || before == 0 || primitives.acknowledged_writes() > before
    }

    /// Reports each entry of the campaign, or else each kind of fault at an event, whose trigger never fired.
    pub(super) fn report_unfired_triggers(&self, outcome: &mut RunOutcome) {
        let combination = |index: &usize| {
            let trigger = &self.triggers.planned[index];
            (trigger.entry, self.fault(*index).kind(), &trigger.event)
        };
        let mut covered: BTreeSet<_> = self.triggers.fired.keys().map(combination).collect();

        let is_required = |index: &usize| self.triggers.planned.get(index).is_some_and(|trigger| !trigger.is_optional);
        for (index, report) in self.ledger.reports.iter().filter(|(index, _)| is_required(index)) {
            if covered.insert(combination(index)) {
                let help = match self.triggers.unfired.contains(index) {
                    true if self.plan.is_scenario() => "check the pattern, or raise `within`".to_owned(),
                    true => "check the pattern, raise `within` and `phases.faults`, or set `provoke`".to_owned(),
                    false => self.ledger.obstacles.get(index).unwrap_or(&Obstacle::Late).help(),
                };
                let message = format!("{} ({}) was {}; {help}", report.id, report.name, report.bit_evidence);
                self.report_untested(outcome, *index, message);
            }
        }
    }
}
