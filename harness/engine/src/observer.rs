//! Polls the nodes for their local state while the workload runs, and afterward until they agree.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use futures::future::{Either, join_all, select, try_join, try_join_all};
use hearsay_checkers::gossip::{CONVERGENCE, Changes, Node, State, broadcast, membership, replicas};
use hearsay_core::metadata::MemberState;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::{Endpoint, HarnessResult, Primitives};
use hearsay_plan::Plan;
use hearsay_workloads::{Action, WorkloadSpec};

use crate::gossip::{Faults, Item, NS_PER_MS, Observation, Reply, Topic, polled_nodes, setup};
use crate::{ClusterProbe, Environment};

/// The pause between two polls of a node, unless the workload sets it.
const INTERVAL: Duration = Duration::from_millis(200);
/// The extra time that a node gets to answer after the workload. A client program may have to start.
const FINAL_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// The number of rounds after the deadline, as long as a node does not answer.
const LATE_ROUNDS_MAX: u32 = 2;
/// The kinds of fault whose effects on the nodes are not known in advance.
const OPAQUE_FAULTS: [&str; 2] = ["custom", "upgrade"];

/// Polls the nodes of a run and stores their answers.
pub(crate) struct Observer<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    topic: Topic,
    interval: Duration,
    /// The registers that the plan changes, each with the time of its first change in nanoseconds.
    keys: BTreeMap<&'a str, u64>,
    state: RefCell<State>,
}

impl<'a> Observer<'a> {
    /// Creates an observer, or returns `None` if the plan needs no polls.
    pub(crate) fn new(
        plan: &'a Plan,
        environment: &'a dyn Environment,
        probe: &'a ClusterProbe<'a>,
    ) -> Option<Observer<'a>> {
        let topic = Topic::of(plan)?;
        let interval = match &plan.workload {
            WorkloadSpec::Membership(membership) => Duration::from_millis(membership.interval_ms.clamp(1, 60_000)),
            _ => INTERVAL,
        };
        let mut keys = BTreeMap::new();
        for operation in &plan.operations {
            if let Action::Write { key, .. } | Action::Delete { key } = &operation.action {
                let first = keys.entry(key.as_str()).or_insert(u64::MAX);
                *first = (operation.at_ms * NS_PER_MS).min(*first);
            }
        }
        Some(Observer { plan, environment, probe, topic, interval, keys, state: State::new(setup(plan)).into() })
    }

    fn primitives(&self) -> &dyn Primitives {
        self.environment.primitives()
    }

    fn record(&self, observation: &Observation) -> HarnessResult<()> {
        self.state.borrow_mut().apply(&observation.for_checkers());
        self.environment.keep_observation(observation)
    }

    /// Polls the nodes until `work` is complete, and returns its result. A failure to store an
    /// observation ends only the polls, so that `work` still heals its faults.
    pub(crate) async fn during<T>(&self, work: impl Future<Output = T>) -> (T, HarnessResult<()>) {
        let polls = try_join_all(polled_nodes(self.plan).into_iter().map(|node| self.keep_polling(node)));
        match select(pin!(work), pin!(try_join(self.track_faults(), polls))).await {
            Either::Left((result, _)) => (result, self.record_faults()),
            Either::Right((Err(error), work)) => (work.await, Err(error)),
        }
    }

    /// Records every change in the effects of the faults.
    ///
    /// The faults are injected by the task that polls this future, so each of their steps is
    /// followed by a poll. A timer could miss a short fault.
    async fn track_faults(&self) -> HarnessResult<Infallible> {
        poll_fn(|_| match self.record_faults() {
            Ok(()) => Poll::Pending,
            Err(error) => Poll::Ready(Err(error)),
        })
        .await
    }

    fn record_faults(&self) -> HarnessResult<()> {
        let (active, ids) = (self.probe.injector.active(), self.probe.injector.in_force());
        let mut planned = self.plan.faults.iter().filter(|planned| ids.contains(&planned.id));
        let between_nodes = |pair: &(Endpoint, Endpoint)| match *pair {
            (Endpoint::Node(from), Endpoint::Node(to)) => Some((from, to)),
            _ => None,
        };
        let faults = Faults {
            down: self.probe.members().into_iter().filter(|node| !self.environment.runs(*node)).collect(),
            outside: self.probe.non_members.borrow().nodes().clone(),
            blocked: active.blocked.iter().filter_map(between_nodes).collect(),
            restarting: active.down,
            paused: active.paused,
            other: planned.any(|planned| OPAQUE_FAULTS.contains(&planned.fault.kind())),
        };
        if faults.for_checkers() == *self.state.borrow().faults() {
            return Ok(());
        }
        self.record(&Observation::Faults { time: self.primitives().now(), faults })
    }

    /// Polls one node whenever it is up. Each node has its own loop, so that a node that does not
    /// answer delays no other.
    async fn keep_polling(&self, node: NodeId) -> HarnessResult<Infallible> {
        let timeout = Duration::from_millis(self.plan.workload.client_timeout_ms());
        loop {
            let began = self.primitives().now();
            let is_up = self.state.borrow().faults().is_up(Node(node.0));
            let has_answered = is_up && self.poll(node, timeout, began).await?;
            // A large answer is slow, and the node must have time for its clients.
            let took = Duration::from_nanos(self.primitives().now().saturating_sub(began));
            self.primitives().sleep(if has_answered { self.interval.max(took) } else { self.interval }).await;
        }
    }

    /// Polls a node once and returns whether it answered. Only the registers that the plan changes
    /// until `horizon` are read.
    async fn poll(&self, node: NodeId, timeout: Duration, horizon: u64) -> HarnessResult<bool> {
        let asked = self.primitives().now();
        let reply = if self.primitives().nodes_tell() {
            self.view_of_own_node(node).await.map_or_else(Reply::Silent, Reply::Items)
        } else {
            let keys: Vec<&str> =
                self.keys.iter().filter(|(_, first)| **first <= horizon).map(|(key, _)| *key).collect();
            self.environment.inspect(node, self.topic, &keys, timeout).await
        };
        let time = self.primitives().now();
        let observation = match reply {
            Reply::Items(items) => {
                let (added, removed) = self.state.borrow().difference(Node(node.0), items);
                Observation::Answer { time, asked, node, added, removed }
            }
            Reply::Silent(reason) => Observation::Silent { time, node, reason },
            Reply::Invalid(reason) => Observation::Invalid { time, node, reason },
        };
        self.record(&observation).map(|()| matches!(observation, Observation::Answer { .. }))
    }

    /// Returns the members that one of Hearsay's nodes considers alive. With gossip, these are the
    /// members that no node has marked down. Otherwise its own failure detector decides.
    async fn view_of_own_node(&self, node: NodeId) -> Result<Vec<Item>, String> {
        let response = match self.plan.cluster.dissemination {
            Some(_) => {
                self.primitives().ask(node, ClientRequest::Members { after: None, limit: u16::MAX.into() }).await
            }
            None => self.primitives().brief_status(node).await,
        };
        let alive: Vec<NodeId> = match response? {
            ClientResponse::Status(status) => {
                status.peers.iter().filter(|peer| peer.alive).map(|peer| peer.peer).collect()
            }
            ClientResponse::Members { members, more: false } => {
                let alive =
                    members.iter().filter(|known| known.down.is_none() && known.member.state != MemberState::Left);
                alive.map(|known| known.member.node).collect()
            }
            ClientResponse::Failed(error) => return Err(error.message),
            _ => return Err("it sent an incomplete response, or a response of the wrong type".to_owned()),
        };
        Ok(alive.into_iter().map(|peer| Item::Number(peer.0.into())).collect())
    }

    /// Polls all nodes in rounds until they agree, or until a round has begun after the deadline.
    pub(crate) async fn await_agreement(&self) -> HarnessResult<()> {
        let began = self.primitives().now();
        let deadline = self.plan.phases.converge_within_ms * NS_PER_MS;
        self.environment.phase("waiting for the nodes to agree", Some(Duration::from_nanos(deadline)));

        let changes = match self.topic {
            Topic::Views => Changes::default(),
            _ => Changes::of(&self.environment.history().await?),
        };
        let timeout = Duration::from_millis(self.plan.workload.client_timeout_ms()) + FINAL_TIMEOUT_MARGIN;
        let mut nodes = polled_nodes(self.plan);
        nodes.retain(|node| !self.state.borrow().faults().outside.contains(&Node(node.0)));

        let (mut late_rounds, mut has_agreed) = (0, false);
        let waited = loop {
            let round = self.primitives().now();
            let extension = self.environment.extension(began, deadline);
            let answers = join_all(nodes.iter().map(|node| self.poll(*node, timeout, u64::MAX))).await;
            let all_answered = !answers.into_iter().collect::<HarnessResult<Vec<bool>>>()?.contains(&false);
            let agree = all_answered && self.agree(&changes);

            // The nodes are not polled at the same instant, and an indeterminate write may still be
            // in flight, so a second round without changes must confirm the agreement.
            let is_confirmed = self.topic == Topic::Views || (has_agreed && self.state.borrow().last_change() < round);
            let waited = round.saturating_sub(began);
            late_rounds += u32::from(waited >= deadline + extension);
            let is_over = late_rounds > LATE_ROUNDS_MAX || (late_rounds > 0 && all_answered);
            if (agree && is_confirmed) || is_over || self.state.borrow().has_invalid_answer() {
                break waited;
            }

            has_agreed = agree;
            let next = self.primitives().now() + u64::try_from(self.interval.as_nanos()).unwrap_or(0);
            self.primitives()
                .sleep_until(if late_rounds > 0 || extension > 0 { next } else { next.min(began + deadline) })
                .await;
        };

        self.record(&Observation::End { time: self.primitives().now(), waited })
    }

    /// Returns whether the latest answers satisfy every checker that the plan runs.
    fn agree(&self, changes: &Changes) -> bool {
        let state = self.state.borrow();
        let runs = |checker: &str| self.plan.expect.contains_key(checker);
        match self.topic {
            Topic::Views => membership::has_converged(&state),
            Topic::Replicas => replicas::has_converged(&state, changes),
            // `broadcast` is always awaited, because `hearsay check` may ask for it later.
            Topic::Deliveries => {
                broadcast::is_delivered(&state, changes)
                    && (!runs(CONVERGENCE) || broadcast::has_converged(&state, changes))
            }
        }
    }
}
