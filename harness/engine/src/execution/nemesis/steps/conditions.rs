//! The steps that wait for a state, and the wait for a node that a step names by its part, such as the leader.

use std::time::Duration;

use futures::TryFutureExt;
use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use hearsay_plan::steps::{Condition, NodeChoice, Step};
use hearsay_support::{NS_PER_MS, counted};

use super::{Effect, Position, Script};
use crate::execution::{ClusterProbe, Context, Deadline, Nemesis, Pauses};
use crate::record::{escape_controls, seconds};
use crate::schedule::all_nodes;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl<'a> Nemesis<'a> {
    pub(super) async fn await_state(
        &mut self,
        script: &Script<'a>,
        step: &Step,
        goal: &Condition,
        at: Position,
    ) -> Effect {
        let Nemesis { plan, probe, .. } = *self;
        let wait = self.begin_wait(0);
        let limit = self.limit_of(step);
        let result = match goal {
            Condition::Converged { nodes } => {
                let limit = step.within_ms.unwrap_or(plan.phases.converge_within_ms) * NS_PER_MS;
                let mut agreement = script.agreement.take();
                let awaited = agreement.await_next(self.context(), nodes, at.planned_ms, limit);
                let awaited = awaited.map_err(|reason| reason.to_string());
                let result = self.wait_for(wait, awaited).await;
                script.agreement.replace(agreement);
                result
            }
            Condition::Recovered => {
                let proof = self.wait_for(wait, probe.wait_until_healthy(Duration::from_nanos(limit))).await;
                proof.map(|it| it.map(|_| String::new()).map_err(|missing| format!("it had not recovered {missing}")))
            }
            Condition::Leader => {
                let leader = self.wait_for(wait, find_node(&NodeChoice::Leader, self.context(), limit));
                leader.await.map(|found| found.map(|leader| format!("{leader} is the leader")))
            }
            Condition::Finished => self.wait_for(wait, script.requests.all_ended()).await.map(|()| Ok(String::new())),
            Condition::Log { pattern, nodes } => Some(self.await_line(pattern, nodes, at.last_action, limit).await),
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
        let total = || pace.map_or(0, |pace| pace.state().successes);
        let before = total();
        let successes = || total() - before;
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
        pace.state().switch(runs, self.now());
        if !runs {
            // Each open operation has a timeout.
            self.wait_until(self.begin_wait(0), self.limit_of(step), |_| pace.state().open_operations == 0).await;
            return Effect::Done(format!("{} succeeded so far", counted(pace.state().successes, "operation")));
        }

        let count = u64::from(!self.plan.operations.is_empty());
        self.await_successes(count, step).await.map_or_else(Effect::Missed, Effect::Done)
    }

    /// Replaces the name of a fault with its target, which is known since its injection.
    pub(super) fn with_known_target(&self, choice: &NodeChoice) -> NodeChoice {
        let NodeChoice::Fault(id) = choice else { return choice.clone() };
        let target = self.fault(self.index_of(id)).aimed_nodes().first().copied();
        NodeChoice::Node(target.expect("a valid step names only a fault on one node"))
    }
}

/// Returns the chosen node. It waits for a leader for at most `limit` nanoseconds, and the error describes that wait.
pub(super) async fn find_node(choice: &NodeChoice, context: Context<'_>, limit: u64) -> Result<NodeId, String> {
    let Context { plan, environment, probe } = context;
    if let NodeChoice::Node(node) = choice {
        return Ok(*node);
    }
    let deadline = Deadline::after(environment, limit);
    let round = async |_| {
        let leader = environment.primitives().leader().await.filter(|leader| is_unaffected(probe, *leader));
        (leader.is_some() || deadline.has_passed()).then_some(leader)
    };
    let Some(leader) = deadline.poll(Pauses::Every(POLL_INTERVAL), round).await else {
        return Err(format!("no node that the faults leave in service became the leader within {}", seconds(limit)));
    };
    if *choice == NodeChoice::Leader {
        return Ok(leader);
    }

    let role = |node: NodeId| plan.subject.as_ref().and_then(|subject| subject.role_of(node)).map(|(name, _)| name);
    let is_follower = |node: &NodeId| *node != leader && role(*node) == role(leader) && is_unaffected(probe, *node);
    // A half-connected node may refuse requests.
    let mut members = probe.members();
    members.retain(|node| !probe.non_members.borrow().lost().contains(node));
    members.into_iter().find(is_follower).ok_or_else(|| "a fault affects every follower".to_owned())
}

/// Returns whether a node is in service and reaches a majority of the members.
fn is_unaffected(probe: &ClusterProbe<'_>, node: NodeId) -> bool {
    let active = probe.active();
    let members = probe.members();
    let cut = members.iter().filter(|other| active.cuts(Endpoint::Node(node), Endpoint::Node(**other))).count();
    !active.absent.contains(&node) && 2 * cut < members.len()
}
