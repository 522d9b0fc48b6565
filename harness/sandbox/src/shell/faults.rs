//! Executes the requests of `hearsay fault` with the injector and the recovery checks of a run.

use std::pin::pin;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::ClusterProbe;
use hearsay_engine::timeline::targets_in_zones;
use hearsay_faults::{Evidence, Fault, Primitives, Requirements, Step};
use hearsay_plan::subject::Secret;
use hearsay_plan::{ManualFault, Plan, PlannedFault, Subject};
use tokio::time::timeout;

use super::protocol::{Failure, FaultState, NodeState, Reply, Request};
use crate::addresses;
use crate::environment::POLL_INTERVAL;
use crate::machine::Machine;
use crate::process::Nodes;

/// The longest wait for an election.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

/// The faults of a shell.
pub(super) struct Faults<'a> {
    plan: &'a Plan,
    machine: &'a Machine,
    nodes: &'a Nodes,
    probe: &'a ClusterProbe<'a>,
    active: Vec<PlannedFault>,
    injections: u64,
    ring_changes: usize,
    /// The conditions for recovery from the faults that were healed since the last verification.
    required: Requirements,
}

impl<'a> Faults<'a> {
    pub(super) fn new(plan: &'a Plan, machine: &'a Machine, nodes: &'a Nodes, probe: &'a ClusterProbe<'a>) -> Self {
        let required = Requirements::default();
        Faults { plan, machine, nodes, probe, active: Vec::new(), injections: 0, ring_changes: 0, required }
    }

    /// Executes a request. `abandoned` cancels only waits, so no step is left half done.
    pub(super) async fn execute(
        &mut self,
        request: Request,
        reply: &mut Reply,
        abandoned: impl Future,
    ) -> Result<(), Failure> {
        let mut abandoned = pin!(abandoned);
        match &request {
            Request::Inject { kind, arguments, .. } => {
                let planned = self.generate(kind, arguments).await?;
                if let Some(age_ms) = planned.fault.backup_age_ms()
                    && let Some(node) = planned.fault.only_node()
                {
                    self.machine.back_up_disk(&planned.id, node).await?;
                    if timeout(Duration::from_millis(age_ms), &mut abandoned).await.is_ok() {
                        return Ok(());
                    }
                }
                self.inject(planned, reply).await?;
            }
            Request::Heal { ids, .. } => self.heal(ids, reply).await?,
            Request::Leader => reply.leader = Some(self.leader().await?.to_string()),
            Request::List => {
                reply.nodes = self.probe.members().into_iter().map(|node| self.node_state(node)).collect();
                reply.faults =
                    self.active.iter().map(|planned| fault_state(self.plan, planned, "active", None)).collect();
            }
        }

        // The effects of an active fault cannot be distinguished from a failure to recover.
        if let Request::Inject { wait: Some(within), .. } | Request::Heal { wait: Some(within), .. } = request
            && self.active.is_empty()
        {
            tokio::select! {
                took = self.await_recovery(within) => reply.recovered_ms = Some(took?.as_millis() as u64),
                _ = abandoned => {}
            }
        }
        Ok(())
    }

    /// Generates a fault, and checks that the cluster allows it now.
    async fn generate(&self, kind: &str, arguments: &[String]) -> Result<PlannedFault, Failure> {
        let manual =
            ManualFault::parse(self.plan, kind, arguments).map_err(|error| Failure::usage(error.to_string()))?;
        let leader = if manual.targets_leader() { Some(self.leader().await?) } else { None };
        let generated = manual.generate(self.injections + 1, &self.probe.members(), leader, &self.active);
        let mut planned = generated.map_err(|error| Failure::usage(error.to_string()))?;

        // The plan determines the spare nodes, their configurations and the versions that are installed.
        let is_prepared = self.plan.faults.iter().any(|other| other.fault.kind() == kind);
        if (planned.fault.changes_ring() || planned.fault.is_procedure()) && !is_prepared {
            return Err(Failure::usage(format!(
                "this cluster was not prepared for `{kind}`\nhelp: start the shell with a campaign that has this fault"
            )));
        }
        if planned.fault.changes_ring() {
            planned.fault = self.next_ring_change(kind).map_err(Failure::usage)?;
        }

        if planned.fault.needs_disks() && self.nodes.has_plain_disks() {
            return Err(Failure::unknown(format!(
                "`{kind}` has no effect, because the disks are plain directories\n\
                 help: remove --disks plain, or run `hearsay doctor` to see how to get access to /dev/fuse"
            )));
        }
        match planned.fault.processes().into_iter().find(|&node| !self.machine.runs(node)) {
            Some(node) => Err(exited(node)),
            None => Ok(planned),
        }
    }

    fn next_ring_change(&self, kind: &str) -> Result<Fault, String> {
        // A change may wait for a quorum, and no fault could be healed in the meantime.
        if let Some(PlannedFault { id, .. }) = self.active.iter().find(|planned| !planned.fault.is_background()) {
            return Err(format!("the members cannot change while {id} is active\nhelp: run `hearsay fault heal {id}`"));
        }

        let mut changes = self.plan.faults.iter().map(|planned| &planned.fault).filter(|fault| fault.changes_ring());
        match changes.nth(self.ring_changes) {
            Some(next) if next.kind() == kind => Ok(next.clone()),
            Some(next) => Err(format!(
                "the campaign's next change of the members is `{}`\nhelp: run `hearsay fault {}` first",
                next.name(),
                next.kind()
            )),
            None => Err("the campaign has no further change of the members\nhelp: raise its `at_least`".to_owned()),
        }
    }

    async fn inject(&mut self, planned: PlannedFault, reply: &mut Reply) -> Result<(), Failure> {
        let PlannedFault { id, fault, .. } = &planned;
        let injector = &self.probe.injector;
        self.injections += 1;
        let mut evidence = injector.inject_fault(self.machine, id, fault).await.inspect_err(|_| injector.forget(id))?;
        if let Some(reason) = &evidence.left_out {
            return Err(Failure::unknown(format!("cannot inject `{}`: {reason}", fault.kind())));
        }
        if self.probe.record_injection(fault, &evidence) {
            self.ring_changes += 1;
        }

        let has_failed = evidence.bit == Some(false);
        let is_permanent = fault.changes_ring() && !matches!(fault, Fault::ReplaceAndReturn { .. });
        if !has_failed && !is_permanent && !fault.is_procedure() {
            reply.faults.push(fault_state(self.plan, &planned, "active", Some(&evidence)));
            self.active.push(planned);
            return Ok(());
        }

        // The heal completes a procedure, and undoes the parts of a failed injection that succeeded.
        let healed = injector.heal(self.machine, id).await?;
        evidence.sentences.extend(healed.sentences);
        let is_done = !has_failed && healed.healed == Some(true);
        reply.faults.push(fault_state(self.plan, &planned, if is_done { "done" } else { "failed" }, Some(&evidence)));
        if !is_done {
            return Err(Failure::unknown(format!("{id} did not take full effect, and is not active")));
        }
        fault.require(&mut self.required);
        Ok(())
    }

    async fn heal(&mut self, ids: &[String], reply: &mut Reply) -> Result<(), Failure> {
        if let Some(id) = ids.iter().find(|id| self.active.iter().all(|planned| planned.id != **id)) {
            return Err(Failure::usage(format!(
                "no active fault has the ID `{id}`\nhelp: see `hearsay fault list`, or omit the ID to heal all faults"
            )));
        }

        // A failure does not keep the other faults from being healed.
        let mut result = Ok(());
        while let Some(index) = self.active.iter().rposition(|planned| ids.is_empty() || ids.contains(&planned.id)) {
            result = result.and(self.heal_one(index, reply).await);
        }

        for node in self.probe.members().into_iter().filter(|&node| ids.is_empty() && !self.machine.runs(node)) {
            self.machine.start(&mut Evidence::new("", Step::Heal), node).await?;
            reply.nodes.push(NodeState { state: "restarted".to_owned(), ..self.node_state(node) });
        }
        result
    }

    async fn heal_one(&mut self, index: usize, reply: &mut Reply) -> Result<(), Failure> {
        let planned = self.active.remove(index);
        let evidence = self.probe.injector.heal(self.machine, &planned.id).await?;
        planned.fault.require(&mut self.required);

        let is_healed = evidence.healed == Some(true);
        reply.faults.push(fault_state(
            self.plan,
            &planned,
            if is_healed { "healed" } else { "failed" },
            Some(&evidence),
        ));
        is_healed.then_some(()).ok_or_else(|| Failure::unknown(format!("cannot verify that {} was undone", planned.id)))
    }

    /// Waits until every member serves requests. Gives up as soon as a member has exited.
    async fn await_recovery(&mut self, within: Duration) -> Result<Duration, Failure> {
        let recovery = async {
            let took = self.probe.prove(&self.required, within).await.map_err(|error| error.to_string())?;
            Ok::<_, String>(
                took + self
                    .probe
                    .wait_until_healthy(within.saturating_sub(took))
                    .await
                    .map_err(|error| error.to_string())?,
            )
        };
        let first_exit = async {
            loop {
                match self.probe.members().into_iter().find(|&node| !self.machine.runs(node)) {
                    Some(node) => return node,
                    None => tokio::time::sleep(POLL_INTERVAL).await,
                }
            }
        };

        let took = tokio::select! {
            took = recovery => took,
            node = first_exit => return Err(exited(node)),
        };
        let help = "read the logs in $HEARSAY_LOGS, or run `hearsay fault heal` to wait longer";
        took.inspect(|_| self.required = Requirements::default())
            .map_err(|missing| Failure::unknown(format!("the cluster had not recovered {missing}\nhelp: {help}")))
    }

    /// Waits until the nodes name a leader that is in service.
    async fn leader(&self) -> Result<NodeId, Failure> {
        if !self.plan.subject.as_ref().is_some_and(Subject::can_name_leader) {
            return Err(Failure::usage(
                "this cluster cannot name a leader\nhelp: name a node instead, or use a subject with a `leader` key",
            ));
        }

        let began = Instant::now();
        let present = self.probe.present();
        while began.elapsed() < LEADER_TIMEOUT {
            match self.machine.leader().await {
                Some(leader) if present.contains(&leader) && self.machine.runs(leader) => return Ok(leader),
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
        Err(Failure::unknown(format!(
            "the nodes named no running leader within {} s\nhelp: heal the active faults, or name a node instead",
            LEADER_TIMEOUT.as_secs()
        )))
    }

    fn node_state(&self, node: NodeId) -> NodeState {
        let active = self.probe.active();
        let pid = self.nodes.pid(node);
        let state = match pid {
            Some(_) if active.paused.contains(&node) => "paused",
            Some(_) => "running",
            None if active.down.contains(&node) => "down",
            None if self.nodes.is_up(node) => "restarting",
            None => "exited",
        };
        NodeState {
            name: node.to_string(),
            role: self.plan.subject.as_ref().and_then(|subject| Some(subject.role_of(node)?.0.to_owned())),
            address: self
                .machine
                .network()
                .map_or(addresses::node(node), |network| network.node_address(node))
                .to_string(),
            state: state.to_owned(),
            pid,
            exit_status: self.nodes.last_end(node).map(|status| status.to_string()),
        }
    }
}

fn fault_state(plan: &Plan, planned: &PlannedFault, state: &str, evidence: Option<&Evidence>) -> FaultState {
    let sentences = evidence.iter().flat_map(|evidence| &evidence.sentences);
    FaultState {
        id: planned.id.clone(),
        name: planned.fault.title(),
        targets: targets_in_zones(&planned.fault, &plan.zones),
        state: state.to_owned(),
        took_effect: evidence.and_then(|evidence| evidence.bit),
        evidence: sentences.map(|sentence| Secret::redact_all(sentence)).collect(),
    }
}

fn exited(node: NodeId) -> Failure {
    Failure::unknown(format!(
        "{node} has exited\nhelp: read $HEARSAY_LOGS/{node}.log; `hearsay fault heal` restarts it"
    ))
}
