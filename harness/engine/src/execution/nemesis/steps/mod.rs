//! Takes the steps of a scenario in their order.
//!
//! ```text
//! faults.rs      injects and heals faults, with the rest of the nemesis
//! requests.rs    the operations and commands, which may continue while later steps run
//! attempts.rs    makes one attempt at a request, and compares its result with the step
//! preloaded.rs   writes the preloaded keys that the steps use
//! conditions.rs  the waits
//! agreement.rs   compares the nodes for `wait: converged`
//! ```
//!
//! Invariants:
//! - A step begins when the previous step has had its effect, unless that step does not wait.
//! - A step that misses its effect ends the scenario, because the later steps would test something else.
//! - Every wait has a limit.

mod agreement;
mod attempts;
mod conditions;
mod faults;
mod preloaded;
mod requests;

use std::cell::RefCell;
use std::pin::pin;

use futures::future::{FutureExt, select};
use hearsay_core::NodeId;
use hearsay_faults::{Endpoint, HarnessResult};
use hearsay_plan::steps::{Step, Task};
use hearsay_support::NS_PER_MS;

use super::backups::repair;
use super::{Nemesis, ScheduleEnd};

use crate::execution::operator;
use crate::record::{StepReport, StepStatus};
use crate::schedule::list;
use agreement::Agreement;
use conditions::find_node;
use requests::Requests;

pub(crate) use faults::add_fault_effects;

/// The end of a step, with a description for the report.
#[derive(Clone, Debug)]
enum Effect {
    Done(String),
    Missed(String),
    Violated(String),
    /// The step has not ended yet, or the run ended first.
    Open,
}

/// The state of a scenario that its steps share.
struct Script<'a> {
    reports: RefCell<Vec<StepReport>>,
    requests: Requests<'a>,
    agreement: RefCell<Agreement>,
}

/// The position of a step.
#[derive(Clone, Copy, Default)]
struct Position {
    index: usize,
    /// The time of the step in the plan.
    planned_ms: u64,
    /// The start of the latest step that was not a wait, in nanoseconds.
    last_action: u64,
}

impl Script<'_> {
    fn record(&self, index: usize, effect: Effect, now: u64) {
        let (status, result) = match effect {
            Effect::Done(result) => (StepStatus::Done, result),
            Effect::Missed(result) => (StepStatus::Missed, result),
            Effect::Violated(result) => (StepStatus::Violated, result),
            Effect::Open => return,
        };
        self.requests.has_given_up().update(|has_missed| has_missed || status == StepStatus::Missed);
        let report = &mut self.reports.borrow_mut()[index];
        report.status = status;
        report.to = Some(now);
        report.result = result;
    }
}

impl<'a> Nemesis<'a> {
    /// Takes the steps until all are done, one misses its effect, or the run ends early.
    pub(super) async fn follow_steps(&mut self) -> HarnessResult<ScheduleEnd> {
        let Nemesis { plan, environment, .. } = *self;
        let steps = (1..).zip(plan.steps.iter().map(|step| step.line)).zip(plan.step_texts());
        let reports = steps.map(|((number, line), step)| StepReport { number, line, step, ..StepReport::default() });
        let requests = Requests::new(self.context());
        let script = Script { reports: RefCell::new(reports.collect()), requests, agreement: RefCell::default() };

        environment.phase("steps", None);
        let failure = pin!(script.follow_requests(environment).map(Err));
        let (end, _) = select(pin!(self.take_steps(&script)), failure).await.factor_first();
        environment.facts().steps = script.reports.take();
        end
    }

    async fn take_steps(&mut self, script: &Script<'a>) -> HarnessResult<ScheduleEnd> {
        let steps = &self.plan.steps;
        let environment = self.environment;
        let mut position = Position::default();
        if let missed @ Effect::Missed(_) = self.write_preloaded_keys(script).await? {
            script.record(0, missed, self.now());
        }
        while let Some(step) = steps.get(position.index)
            && !script.requests.has_given_up().get()
        {
            environment.progress(position.index as u64, steps.len() as u64);
            self.poll_collections_before(script, position.index).await;
            script.reports.borrow_mut()[position.index].from = Some(self.now());
            if !matches!(step.task, Task::Await { .. } | Task::Sleep { .. }) {
                position.last_action = self.now();
            }

            let effect = match self.arm_coming_trigger(position.index).await? {
                Ok(()) => self.take(script, step, position).await?,
                Err(reason) => Effect::Missed(reason),
            };
            if self.has_ended().await {
                return Ok(ScheduleEnd::Interrupted);
            }
            script.record(position.index, effect, self.now());
            position.index += 1;
            position.planned_ms += step.nominal_ms();
            if let Some(pace) = environment.pace() {
                pace.state().step_ms = Some(position.planned_ms);
            }
        }

        script.requests.cancel_all().await;
        // An open operation may depend on the end of a fault.
        self.disarm();
        self.heal_all(0..self.plan.faults.len()).await?;
        if self.wait_for(self.begin_wait(0), script.requests.all_ended()).await.is_none() {
            return Ok(ScheduleEnd::Interrupted);
        }
        let is_unreached = |index: &usize| !self.ledger.reports.contains_key(index);
        let lacks_change =
            (0..self.plan.faults.len()).filter(is_unreached).any(|index| self.fault(index).changes_ring());
        Ok(if lacks_change { ScheduleEnd::Incomplete } else { ScheduleEnd::Complete })
    }

    async fn take(&mut self, script: &Script<'a>, step: &'a Step, position: Position) -> HarnessResult<Effect> {
        let primitives = self.environment.primitives();
        let wait = self.begin_wait(0);
        Ok(match &step.task {
            Task::Operation(_) | Task::Command(_) | Task::Inspect(_) => {
                self.request(script, step, position.index).await
            }
            Task::Cancel { command } => script.requests.cancel(command).await,
            Task::Configure { target, parameters } => {
                let choice = self.with_known_target(target);
                match self.wait_for(wait, find_node(&choice, self.context(), self.limit_of(step))).await {
                    Some(Ok(node)) => {
                        self.environment.configure(node, parameters).map(|()| Effect::Done(format!("on {node}")))?
                    }
                    Some(Err(reason)) => Effect::Missed(reason),
                    None => Effect::Open,
                }
            }
            Task::Inject { fault, target } => {
                script.requests.note_fault(self.fault(self.index_of(fault)));
                self.inject_at(step, fault, target.as_ref()).await?
            }
            Task::Heal { faults } => {
                let indexes = Vec::from_iter(faults.iter().map(|id| self.index_of(id)));
                for index in &indexes {
                    script.requests.note_fault(self.fault(*index));
                }
                script.agreement.borrow_mut().note_heal();
                self.heal_faults(step, &indexes).await?
            }
            Task::Backup { fault } => self.back_up(self.index_of(fault)).await.map(|()| Effect::Done(String::new()))?,
            Task::Repair { node } => self.repair_step(step, *node).await,
            Task::Workload { runs } => self.switch_workload(step, *runs).await,
            Task::Sleep { ms } => {
                self.wait_for(wait, primitives.sleep_until(self.now() + ms * NS_PER_MS)).await;
                Effect::Done(String::new())
            }
            Task::Await { condition } => self.await_state(script, step, condition, position).await,
        })
    }

    /// Repairs a node with each peer that the active faults let it reach.
    async fn repair_step(&mut self, step: &Step, node: NodeId) -> Effect {
        if self.plan.abilities().needs_operator {
            return self.operator_step(step, node).await;
        }
        let active = self.probe.active();
        let is_away =
            |peer: &NodeId| active.absent.contains(peer) || active.cuts(Endpoint::Node(node), Endpoint::Node(*peer));
        let (mut away, reachable): (Vec<_>, Vec<_>) =
            self.probe.members().into_iter().filter(|it| *it != node).partition(is_away);
        let lost = self.probe.non_members.borrow().lost().clone();
        if self.plan.cluster.sloppy && !lost.is_empty() {
            // The repair also makes the node collect the fallback copies of all members before it is ready again.
            self.probe.never_ready.borrow_mut().insert(node);
        }
        away.extend(lost);
        if reachable.is_empty() {
            return Effect::Missed(format!("{node} could reach no peer"));
        }
        let repaired = repair(self.environment, node, &away, self.limit_of(step));
        match self.wait_for(self.begin_wait(0), repaired).await {
            Some(true) if away.is_empty() => Effect::Done(String::new()),
            Some(true) => Effect::Done(format!("without {}", list(away.iter()))),
            _ => Effect::Missed(format!("{node} did not complete its repair with {}", list(reachable.iter()))),
        }
    }

    /// Runs the repair command of a subject. During a fault, it runs once and may fail.
    async fn operator_step(&mut self, step: &Step, node: NodeId) -> Effect {
        let may_fail = !self.ledger.injected.is_empty();
        let limit = if may_fail { 0 } else { self.limit_of(step) };
        match self.wait_for(self.begin_wait(0), operator::repair(self.context(), &[node], limit)).await {
            Some(Ok(())) => Effect::Done("the command succeeded".to_owned()),
            Some(Err(error)) if may_fail => Effect::Done(format!("during a fault, {error}")),
            Some(Err(error)) => Effect::Missed(error.to_string()),
            None => Effect::Open,
        }
    }

    /// Returns the nanoseconds for which a step may wait for the cluster.
    fn limit_of(&self, step: &Step) -> u64 {
        step.within_ms.map_or(self.waits.limit.as_nanos() as u64, |within_ms| within_ms * NS_PER_MS)
    }
}
