//! The steps that wait for a state.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_plan::internal::steps::{Condition, NodeChoice, Step};
use hearsay_support::counted;
use hearsay_support::internal::NS_PER_MS;

use super::{Effect, Position, Script, nodes};
use crate::execution::{Nemesis, Pace};
use crate::record::{escape_controls, seconds};
use crate::schedule::all_nodes;

impl<'a> Nemesis<'a> {
    pub(super) async fn await_condition(
        &mut self,
        script: &Script<'a>,
        step: &Step,
        condition: &Condition,
        position: Position,
    ) -> Effect {
        let plan = self.plan;
        let probe = self.probe;
        let wait = self.begin_wait(0);
        let limit = self.limit_of(step);
        let result = match condition {
            Condition::Converged { nodes } => {
                let limit = step.within_ms.unwrap_or(plan.phases.converge_within_ms) * NS_PER_MS;
                let mut agreement = script.agreement.take();
                let awaited = agreement.await_next(self.context(), nodes, position.planned_ms, limit);
                let result = self.wait_for(wait, awaited).await;
                script.agreement.replace(agreement);
                result
            }
            Condition::Recovered => {
                let proof = self.wait_for(wait, probe.wait_until_healthy(Duration::from_nanos(limit))).await;
                proof.map(|it| it.map(|_| String::new()).map_err(|missing| format!("it had not recovered {missing}")))
            }
            Condition::Leader => {
                let leader = self.wait_for(wait, nodes::find(&NodeChoice::Leader, self.context(), limit));
                leader.await.map(|found| found.map(|leader| format!("{leader} is the leader")))
            }
            Condition::Finished => self.wait_for(wait, script.requests.all_ended()).await.map(|()| Ok(String::new())),
            Condition::Log { pattern, nodes } => {
                Some(self.await_line(pattern, nodes, position.last_action, limit).await)
            }
            Condition::Operations { count } => Some(self.await_successes(*count, step).await),
        };
        result.map_or(Effect::Open, |result| result.map_or_else(Effect::Missed, Effect::Done))
    }

    /// Waits until one of `nodes` has logged a matching line after the time `since`.
    async fn await_line(&mut self, pattern: &str, nodes: &[NodeId], since: u64, limit: u64) -> Result<String, String> {
        let nodes = if nodes.is_empty() { Vec::from_iter(all_nodes(self.plan)) } else { nodes.to_vec() };
        let environment = self.environment;
        let logged_by = |node: &NodeId| {
            let (_, line) = environment.latest_log_line(*node, pattern).filter(|(time, _)| *time >= since)?;
            Some(format!("{node} logged \"{}\"", escape_controls(&line)))
        };
        let found = || nodes.iter().find_map(logged_by);
        self.wait_until(self.begin_wait(0), limit, |_| found().is_some()).await;
        found().ok_or_else(|| format!("no such line was logged within {}", seconds(limit)))
    }

    /// Waits until `count` more operations of the workload have succeeded. Without `within`, the limit applies to
    /// each of them.
    async fn await_successes(&mut self, count: u64, step: &Step) -> Result<String, String> {
        let pace = self.environment.pace();
        let before = pace.map_or(0, Pace::successes);
        let successes = || pace.map_or(0, Pace::successes) - before;
        while successes() < count {
            let goal = if step.within_ms.is_some() { count } else { successes() + 1 };
            if !self.wait_until(self.begin_wait(0), self.limit_of(step), |_| successes() >= goal).await {
                let succeeded = counted(successes(), "operation");
                let waited = seconds(self.limit_of(step));
                return Err(format!("only {succeeded} of the workload had succeeded after a wait of {waited}"));
            }
        }
        Ok(String::new())
    }

    /// Starts the workload and waits for its first success, or stops it and waits for its open operations.
    pub(super) async fn switch_workload(&mut self, step: &Step, runs: bool) -> Effect {
        let Some(pace) = self.environment.pace() else {
            return Effect::Missed("this environment cannot start or stop the workload".to_owned());
        };
        if !runs {
            pace.hold(self.now());
            // Each open operation has a timeout.
            self.wait_until(self.begin_wait(0), self.limit_of(step), |_| !pace.has_open_operations()).await;
            return Effect::Done(format!("{} succeeded so far", counted(pace.successes(), "operation")));
        }

        pace.release(self.now());
        let count = u64::from(!self.plan.operations.is_empty());
        self.await_successes(count, step).await.map_or_else(Effect::Missed, Effect::Done)
    }
}
