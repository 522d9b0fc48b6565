//! Polls the nodes for their local state while the workload runs, and afterward until they agree.

mod collections;
mod differences;

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::{Either, join_all, select, try_join, try_join_all};
use hearsay_checkers::Case;
use hearsay_checkers::gossip::{
    CONVERGENCE, Changes, Differences, Facts, Item, Node, State, broadcast, count_copies, membership, replicas,
};
use hearsay_core::metadata::MemberState;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::{Endpoint, HarnessResult, Primitives};
use hearsay_plan::Plan;
use hearsay_support::NS_PER_MS;
use hearsay_workloads::WorkloadSpec;

pub(crate) use self::differences::Sighting;
use super::probe::convergence::watch_time;
use super::{ClusterProbe, Context, Deadline, Environment, Pauses, PolledKeys, before};
use crate::record::{Faults, Observation, Records, Reply, derive_semantics, facts_of};
use crate::schedule::polls::{DETECTION_TIME, setup};
use crate::schedule::{Topic, is_opaque, polled_nodes};

/// The pause between two polls of a node, unless the workload sets it.
const INTERVAL: Duration = Duration::from_millis(200);
/// The extra time that a node gets to answer after the workload. A client program may have to start.
const FINAL_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// The number of rounds after the deadline, as long as a node does not answer.
const LATE_ROUNDS_MAX: u32 = 2;

/// During the workload, a poll that would take longer than this is replaced by a short one.
const POLL_MAX: u64 = 2_500 * NS_PER_MS;
/// The duration of a short poll, which has to fit in a fault.
const SHORT_POLL: u64 = 1_000 * NS_PER_MS;

/// Polls the nodes of a run and stores their answers.
pub(crate) struct Observer<'a> {
    plan: &'a Plan,
    environment: &'a dyn Environment,
    probe: &'a ClusterProbe<'a>,
    topic: Topic,
    interval: Duration,
    keys: RefCell<PolledKeys>,
    /// The number of operations after the planned end that `keys` includes.
    added_operations: Cell<usize>,
    state: RefCell<State>,
    differences: RefCell<Differences>,
    collections: collections::Collections,
    /// Whether a view has become wrong without a fault at any time of the run.
    pub(crate) had_relapse: Cell<bool>,
    /// The keys that every poll includes, because the run waits for their replicas to agree.
    preferred: RefCell<Keys>,
    /// The start of the latest poll that each node has answered during the workload.
    answered: RefCell<BTreeMap<Node, u64>>,
}

type Keys = Vec<Rc<str>>;

/// The progress of the wait for an agreement.
#[derive(Default)]
struct Watch {
    silent_rounds: u32,
    agreed_since: Option<u64>,
    was_agreed: bool,
    /// Whether the nodes have agreed after the deadline.
    is_final: bool,
    has_relapsed: bool,
}

impl<'a> Observer<'a> {
    /// Creates an observer, or returns `None` if the plan needs no polls.
    pub(crate) fn new(Context { plan, environment, probe }: Context<'a>) -> Option<Observer<'a>> {
        let topic = Topic::from_plan(plan)?;
        let interval = match &plan.workload {
            WorkloadSpec::Membership(membership) => Duration::from_millis(membership.interval_ms.clamp(1, 60_000)),
            _ => INTERVAL,
        };
        let keys = RefCell::new(PolledKeys::of(plan));
        let state = State::new(setup(plan)).into();
        let differences = differences::start(plan).into();
        Some(Observer {
            plan,
            environment,
            probe,
            topic,
            interval,
            keys,
            added_operations: Cell::new(0),
            state,
            differences,
            collections: collections::Collections::of(plan),
            had_relapse: Cell::new(false),
            preferred: RefCell::default(),
            answered: RefCell::default(),
        })
    }

    fn keys(&self) -> Ref<'_, PolledKeys> {
        if let Some(pace) = self.environment.pace() {
            let added = &pace.state().added;
            let added = &added[self.added_operations.replace(added.len())..];
            self.keys.borrow_mut().add(added);
            differences::note_publishes(&mut self.differences.borrow_mut(), self.plan, added);
        }
        self.keys.borrow()
    }

    fn record(&self, observation: &Observation) -> HarnessResult<()> {
        let update = observation.for_checkers();
        self.state.borrow_mut().apply(&update);
        self.differences.borrow_mut().follow(&self.state.borrow(), &update);
        self.had_relapse.update(|had| had || self.has_relapse());
        self.environment.keep_observation(observation)
    }

    /// Returns whether a view has recently become wrong without a fault.
    pub(crate) fn has_relapse(&self) -> bool {
        self.differences.borrow().has_relapse()
    }

    /// Returns whether every member has answered a poll that began at or after `time`.
    pub(crate) fn has_polled_since(&self, time: u64) -> bool {
        self.state.borrow().all_members(|node| self.answered.borrow().get(&node) >= Some(&time))
    }

    /// Returns whether the polls have yet to show how many replicas a key has.
    pub(crate) fn lacks_copies(&self) -> bool {
        self.topic == Topic::Replicas && count_copies(&self.state.borrow()).is_none()
    }

    /// Returns the number of replicas of a key, if the polls have shown it.
    pub(crate) fn copies(&self) -> Option<usize> {
        count_copies(&self.state.borrow())
    }

    /// Returns whether a node has noticed the failure of a peer, or `None` if no peer has failed.
    pub(crate) fn has_noticed_failure(&self) -> Option<bool> {
        membership::has_noticed_failure(&self.state.borrow())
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
        poll_fn(|_| self.record_faults().map_or_else(|error| Poll::Ready(Err(error)), |()| Poll::Pending)).await
    }

    pub(super) fn record_faults(&self) -> HarnessResult<()> {
        let active = self.probe.injector.active_with(|filter| filter.blocks_all());
        let ids = self.probe.injector.in_force();
        self.collections.note_faults(|id| ids.contains(id));
        let mut planned = self.plan.faults.iter().filter(|planned| ids.contains(&planned.id));
        let between_nodes = |pair: &(Endpoint, Endpoint)| match *pair {
            (Endpoint::Node(from), Endpoint::Node(to)) => Some((from, to)),
            _ => None,
        };
        let non_members = self.probe.non_members.borrow();
        let faults = Faults {
            lost: non_members.lost() - non_members.audible(),
            half_connected: non_members.audible().clone(),
            down: self.probe.members().into_iter().filter(|node| !self.environment.runs(*node)).collect(),
            outside: non_members.nodes().clone(),
            blocked: active.blocked.iter().filter_map(between_nodes).collect(),
            restarting: active.down,
            paused: active.paused,
            other: planned.any(|it| is_opaque(self.plan, &it.fault) || it.fault.may_separate_nodes()),
        };
        if faults.for_checkers() == *self.state.borrow().faults() {
            return Ok(());
        }
        self.record(&Observation::Faults { time: self.environment.now(), faults })
    }

    /// Polls one node whenever it is up. Each node has its own loop, so that a node that does not
    /// answer delays no other.
    async fn keep_polling(&self, node: NodeId) -> HarnessResult<Infallible> {
        let timeout = Duration::from_millis(self.plan.workload.client_timeout_ms());
        let mut previous = 0;
        let mut cursor = 0;
        // The least of these times per key counts, so that one fault or stall does not make the node slow.
        let mut latest_times = [0; 3];
        loop {
            let began = self.environment.now();
            let is_up = self.state.borrow().faults().is_up(Node(node.0));
            // A restart can change any key.
            let is_serving = is_up && self.state.borrow().is_serving(Node(node.0));
            let size = |scope: &Option<Vec<_>>| scope.as_ref().map_or_else(|| self.keys().count(began), Vec::len);
            let mut scope = is_serving.then(|| self.keys().some(previous, began, &mut cursor)).flatten();
            let time_per_key = latest_times.into_iter().min().unwrap_or(0);
            if time_per_key * size(&scope) as u64 > POLL_MAX {
                let few = self.keys().newest_cold(began, SHORT_POLL.div_ceil(time_per_key) as usize);
                scope = Some(few).filter(|few| !few.is_empty()).or(scope);
            }

            if self.topic == Topic::Collections {
                scope = Some(self.collections.scope(self.plan, scope.unwrap_or_else(|| self.keys().all(began))));
            }
            if let Some(scope) = scope.as_mut()
                && !self.preferred.borrow().is_empty()
            {
                scope.extend(self.preferred.borrow().iter().cloned());
                scope.sort_unstable();
                scope.dedup();
            }

            let count = size(&scope) as u64;
            let has_answered = is_up && self.poll(node, timeout, began, scope).await?;
            if is_up && count > 0 {
                self.collections.note_poll(node, has_answered);
            }
            if has_answered {
                previous = began;
                self.answered.borrow_mut().insert(Node(node.0), began);
                let time = self.environment.now().saturating_sub(began).checked_div(count);
                if let Some(time) = time
                    && matches!(self.topic, Topic::Replicas | Topic::Collections)
                {
                    let [_, older, newer] = latest_times.map(|known| if known == 0 { time } else { known });
                    latest_times = [older, newer, time];
                }
            }

            // A large answer is slow, and the node must have time for its clients.
            let took = Duration::from_nanos(self.environment.now().saturating_sub(began));
            let pause = if has_answered { self.interval.max(took) } else { self.interval };
            self.environment.primitives().sleep(pause).await;
        }
    }

    /// Polls a node once and returns whether it answered. It reads the registers in the sorted `scope`, or
    /// else all that the plan changes until `horizon`.
    async fn poll(&self, node: NodeId, timeout: Duration, horizon: u64, scope: Option<Keys>) -> HarnessResult<bool> {
        let asked = self.environment.now();
        let was_serving = self.state.borrow().is_serving(Node(node.0));
        let keys = scope.clone().unwrap_or_else(|| self.keys().all(horizon));
        let names = Vec::from_iter(keys.iter().map(|key| &**key));
        let context = Context { plan: self.plan, environment: self.environment, probe: self.probe };
        let reply = inspect(context, node, self.topic, &names, timeout).await;
        let time = self.environment.now();
        let observation = match reply {
            Reply::Items(_) if scope.is_some() && was_serving && !self.state.borrow().is_serving(Node(node.0)) => {
                return Ok(false);
            }
            Reply::Items(mut items) => {
                self.omit_optional_elements(&mut items);
                let (added, removed) = match scope {
                    Some(_) => self.state.borrow().difference_in(Node(node.0), &names, items),
                    None => self.state.borrow().difference(Node(node.0), items),
                };
                if scope.is_some() {
                    let keys = keys.iter().map(ToString::to_string).collect();
                    self.record(&Observation::Scope { time, node, keys })?;
                }
                Observation::Answer { time, asked, node, added, removed }
            }
            Reply::Silent(reason) => Observation::Silent { time, node, reason },
            Reply::Invalid(reason) => Observation::Invalid { time, node, reason },
        };
        self.record(&observation).map(|()| matches!(observation, Observation::Answer { .. }))
    }

    /// Polls all nodes in rounds until their agreement has lasted, or until they disagree after the deadline.
    /// The deadline counts from the time `began`. Returns whether they still disagreed at the deadline.
    pub(crate) async fn await_agreement(&self, began: u64) -> HarnessResult<bool> {
        if self.topic == Topic::Collections {
            // The final reads compare them.
            return Ok(false);
        }
        let deadline = Deadline::of_convergence(self.environment, self.plan);
        deadline.count_from(began);
        self.environment.phase("waiting for the nodes to agree", Some(Duration::from_nanos(deadline.limit)));

        let (case, versions) = match self.topic {
            Topic::Views => (Case::default(), Default::default()),
            _ => (self.environment.history().await?, self.environment.versions()?),
        };
        let records = Records { versions, ..Records::default() };
        let semantics = derive_semantics(self.plan, &case, &records);
        let changes = Changes::with_losses(&case, self.environment.facts().unreplicated(), &self.state.borrow());
        let facts = facts_of(self.plan, &case, &records, &semantics);
        let timeout = Duration::from_millis(self.plan.workload.client_timeout_ms()) + FINAL_TIMEOUT_MARGIN;
        let mut nodes = polled_nodes(self.plan);
        nodes.retain(|node| !self.state.borrow().faults().outside.contains(&Node(node.0)));

        let mut watch = Watch::default();
        let round = async |is_late: bool| {
            let round = self.environment.now();
            let answers = join_all(nodes.iter().map(|node| self.poll(*node, timeout, began, None)));
            // A slow round that began in time would postpone the round that decides.
            let is_cut = self.topic == Topic::Replicas && !watch.was_agreed && !watch.is_final && !is_late;
            let cut =
                if is_cut { self.environment.sleep_until(deadline.end() + SHORT_POLL) } else { Box::pin(pending()) };
            let Some(answers) = before(cut, answers).await else { return Ok(None) };

            let all_answered = !answers.into_iter().collect::<HarnessResult<Vec<bool>>>()?.contains(&false);
            let is_late = is_late || watch.is_final;
            let has_changed = self.state.borrow().last_change() >= round;
            watch.has_relapsed |= (watch.was_agreed && has_changed) || self.state.borrow().has_relapsed();
            let agree = all_answered && ((watch.was_agreed && !has_changed) || self.agree(&changes, &facts));
            watch.was_agreed = agree;
            // After the deadline, a change that matters ends the agreement for good.
            watch.agreed_since.take_if(|_| has_changed && !watch.is_final);
            watch.silent_rounds = if is_late && !all_answered { watch.silent_rounds + 1 } else { 0 };
            let has_failed = is_late && (all_answered || watch.silent_rounds > LATE_ROUNDS_MAX);
            let is_over = if agree { self.has_lasted(&watch, round, is_late) } else { has_failed };
            if is_over || self.state.borrow().has_invalid_answer() {
                return Ok(Some(round.saturating_sub(began)));
            }

            let now = self.environment.now();
            watch.agreed_since = watch.agreed_since.or(agree.then_some(now));
            if agree && is_late && !std::mem::replace(&mut watch.is_final, true) {
                self.record(&Observation::Deadline { time: now })?;
            }
            HarnessResult::Ok(None)
        };
        let waited = deadline.try_poll(Pauses::UpToDeadline(self.interval), round).await?;
        self.record(&Observation::End { time: self.environment.now(), waited })?;
        Ok(!watch.was_agreed && deadline.has_passed())
    }

    /// Returns whether an agreement has lasted until the start of a `round`. The nodes are not polled at the same
    /// instant, and an indeterminate write may still be in flight, so at least one more round must confirm it.
    fn has_lasted(&self, watch: &Watch, round: u64, is_late: bool) -> bool {
        let has_lasted = |length: u64| watch.agreed_since.is_some_and(|since| round >= since + length);
        match self.topic {
            // A view stays complete until its failure detector notices that a former address is silent.
            Topic::Views if self.plan.changes_addresses() => {
                is_late || has_lasted(setup(self.plan).detect_within.unwrap_or(0).max(DETECTION_TIME))
            }
            Topic::Views | Topic::Collections | Topic::PendingWork => true,
            Topic::Deliveries => is_late || watch.agreed_since.is_some(),
            Topic::Replicas => has_lasted(watch_time(self.plan, watch.has_relapsed)),
        }
    }

    /// Returns whether the latest answers satisfy every checker that the plan runs.
    fn agree(&self, changes: &Changes, facts: &Facts<'_>) -> bool {
        let state = self.state.borrow();
        let runs = |checker: &str| self.plan.expect.contains_key(checker);
        match self.topic {
            Topic::Views => membership::has_converged(&state),
            Topic::Collections | Topic::PendingWork => true,
            Topic::Replicas => replicas::has_converged_with(&state, changes, facts),
            // `broadcast` is always awaited, because `hearsay check` may ask for it later.
            Topic::Deliveries => {
                broadcast::is_delivered(&state, changes)
                    && (!runs(CONVERGENCE) || broadcast::has_converged(&state, changes))
            }
        }
    }
}

/// Asks a node for its local state. Hearsay's own nodes are asked only for their views.
pub(crate) async fn inspect(run: Context<'_>, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
    match run.environment.primitives() {
        own if own.nodes_tell() => view_of_own_node(run.plan, own, node).await.map_or_else(Reply::Silent, Reply::Items),
        _ => run.environment.inspect(node, topic, keys, timeout).await,
    }
}

/// Returns the members that one of Hearsay's nodes considers alive. With gossip, these are the
/// members that no node has marked down. Otherwise its own failure detector decides.
async fn view_of_own_node(plan: &Plan, primitives: &dyn Primitives, node: NodeId) -> Result<Vec<Item>, String> {
    let response = match plan.cluster.dissemination {
        Some(_) => primitives.ask(node, ClientRequest::Members { after: None, limit: u16::MAX.into() }).await,
        None => primitives.brief_status(node).await,
    };
    let alive: Vec<NodeId> = match response.map_err(|error| error.to_string())? {
        ClientResponse::Status(status) => status.peers.iter().filter(|peer| peer.alive).map(|peer| peer.peer).collect(),
        ClientResponse::Members { members, more: false } => {
            let alive = members.iter().filter(|known| known.down.is_none() && known.member.state != MemberState::Left);
            alive.map(|known| known.member.node).collect()
        }
        ClientResponse::Failed(error) => return Err(error.message),
        _ => return Err("it sent an incomplete response, or a response of the wrong type".to_owned()),
    };
    Ok(alive.into_iter().map(|peer| Item::Number(peer.0.into())).collect())
}
