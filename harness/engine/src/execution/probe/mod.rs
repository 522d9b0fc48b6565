//! Queries the nodes of a running cluster, and polls them to verify that the cluster has recovered.
//!
//! `nodes_tell` returns whether the nodes report their own status, as Hearsay's nodes do.

pub mod convergence;
pub mod end_state;
pub(super) mod half_connected;
pub mod pending;
pub mod proof;
pub mod settled;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::{AbortHandle, FutureExt, abortable, join_all};
use futures::lock::Mutex;
use hearsay_core::ring::Ring;
use hearsay_core::{ClientRequest, ClientResponse, Key, LocalEntry, NodeId, StatusReport};
use hearsay_faults::ActionError;
use hearsay_faults::{ActiveFaults, Evidence, Fault, Injector, Primitives, Requirements, Rings, still_off};
use hearsay_plan::{Plan, Preload};
use hearsay_workloads::DataKind;

use self::half_connected::HalfConnected;
use super::{Clock, Deadline, entries_of_node, looks_at_node};
use crate::record::ReplyError;
use crate::schedule::{NonMembers, all_nodes};
use convergence::Scans;
use proof::{Neighbourhood, Statuses, missing, summary, unreached};
use settled::{expected_exits, to_ask, unsettled};

/// The reason why the local entries of a node cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ScanError {
    /// The message of the environment or the node.
    #[error("{0}")]
    Request(String),
    #[error("it returned its keys out of order")]
    Unordered,
    #[error("it announced more entries but returned none")]
    EmptyPage,
    #[error("it stores more than {SCAN_ENTRIES_MAX} entries")]
    TooLarge,
}

/// The number of entries requested per page of a scan.
const SCAN_PAGE: u32 = 1_000;
/// The maximum number of entries scanned per node, which bounds the harness's memory use.
const SCAN_ENTRIES_MAX: usize = 5_000_000;
/// The largest cluster that each verification polls at the full rate.
const FREELY_POLLED_MAX: usize = 64;
/// The nanoseconds after which a verification polls a subject less often, and the longest additional pause.
const BACKOFF_AFTER: u64 = 3_000_000_000;
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// Queries a cluster and tracks its active faults and membership.
pub struct ClusterProbe<'a> {
    primitives: &'a dyn Primitives,
    /// Injects and heals faults, and tracks the active ones.
    pub injector: Injector,
    /// The nodes that are currently not members of the cluster.
    pub(crate) non_members: RefCell<NonMembers>,
    /// The nodes that a fault has affected until the end.
    pub(super) half_connected: RefCell<HalfConnected>,
    /// The nodes that serve, but cannot report that they are ready without a lost node.
    pub(super) never_ready: RefCell<BTreeSet<NodeId>>,
    /// The peers to which each node should be linked.
    neighbourhood: Neighbourhood,
    nodes: BTreeSet<NodeId>,
    has_preload: bool,
    /// The preloaded keys that the steps of a scenario use.
    step_keys: Vec<u32>,
    poll_interval: Duration,
    /// The time of the latest poll that a verification has scheduled, in nanoseconds.
    latest_poll: Cell<u64>,
    /// The start and the result of the latest request to each third-party node.
    latest_requests: Mutex<BTreeMap<NodeId, TimedResult>>,
    /// Cancels the requests to third-party nodes that are in flight.
    requests: Cell<Option<AbortHandle>>,
    /// Whether a fault on connections is about to be injected.
    is_suspended: Cell<bool>,
    /// The time of the latest request of a verification that each node answered.
    answered: RefCell<BTreeMap<NodeId, u64>>,
    /// The third-party nodes for which the schedule waits, so that they are asked even during a fault.
    pub(crate) awaited: RefCell<BTreeSet<NodeId>>,
    /// The clock that extends the timeouts by the delays of the machine.
    pub(super) clock: Option<&'a dyn Clock>,
}

/// Some entries in ascending order, and whether more follow.
type Page = (Vec<LocalEntry>, bool);
/// The time at which a request was sent, and its result.
type TimedResult = (u64, Result<(), ActionError>);

/// The result of verifying recovery: the time it took, or the requirements that were still unmet.
pub(crate) type Proof = Result<Duration, ActionError>;

impl<'a> ClusterProbe<'a> {
    /// Creates a probe for a started cluster with no active faults.
    pub fn from_plan(plan: &Plan, primitives: &'a dyn Primitives, poll_interval: Duration) -> ClusterProbe<'a> {
        ClusterProbe {
            primitives,
            injector: Injector::default(),
            non_members: RefCell::new(NonMembers::from_plan(plan)),
            half_connected: RefCell::default(),
            never_ready: RefCell::default(),
            neighbourhood: Neighbourhood::from_plan(plan),
            nodes: all_nodes(plan),
            has_preload: plan.preload.is_some(),
            step_keys: plan.preloaded_step_keys().into_iter().collect(),
            poll_interval,
            latest_poll: Cell::new(0),
            latest_requests: Mutex::default(),
            requests: Cell::new(None),
            is_suspended: Cell::new(false),
            answered: RefCell::default(),
            awaited: RefCell::default(),
            clock: None,
        }
    }

    /// Returns the effects of the active faults. Non-members count as absent.
    pub fn active(&self) -> ActiveFaults {
        let mut active = self.injector.active();
        active.absent.extend(self.non_members.borrow().nodes());
        active
    }

    /// Returns the members that no active fault takes out of service.
    pub fn present(&self) -> Vec<NodeId> {
        self.nodes.difference(&self.active().absent).copied().collect()
    }

    /// Returns the members of the cluster, given the ring changes made so far.
    pub fn members(&self) -> Vec<NodeId> {
        self.nodes.difference(self.non_members.borrow().nodes()).copied().collect()
    }

    /// Returns whether a ring consists of the members and the lost nodes.
    pub(crate) fn has_members_of(&self, ring: &Ring) -> bool {
        ring.members().filter(|node| !self.non_members.borrow().lost().contains(node)).eq(self.members())
    }

    /// Forgets the earlier polls. The clock restarts with the workload, so their times would lie in the future.
    pub(crate) async fn restart_clock(&self) {
        self.latest_poll.set(0);
        self.answered.take();
        self.latest_requests.lock().await.clear();
    }

    /// Returns whether a node has answered a request that a verification sent at or after `time`.
    pub(crate) fn has_answered_since(&self, node: NodeId, time: u64) -> bool {
        self.answered.borrow().get(&node).is_some_and(|asked| *asked >= time)
    }

    /// Sends a request of a verification, and records whether the node answered.
    async fn ask_node<T>(
        &self,
        node: NodeId,
        request: impl Future<Output = Result<T, ActionError>>,
    ) -> Result<T, ActionError> {
        let asked = self.primitives.now();
        let answer = request.await?;
        self.answered.borrow_mut().insert(node, asked);
        Ok(answer)
    }

    /// Cancels the requests of verifications, which a fault on connections would count as its effect. No request
    /// starts while the result is held.
    pub(crate) async fn suspend_requests(&self) -> impl Sized {
        self.requests.take().inspect(AbortHandle::abort);

        // Other verifications may get the lock first.
        self.is_suspended.set(true);
        let guard = self.latest_requests.lock().await;
        self.is_suspended.set(false);
        guard
    }

    /// Applies the ring change of an injected fault, if it has one. Returns whether the members changed.
    pub fn record_injection(&self, fault: &Fault, evidence: &Evidence) -> bool {
        // A subject's nodes are stopped and started even if its `leave` commands fail.
        let has_changed = fault.changes_ring() && (evidence.bit == Some(true) || !self.primitives.nodes_tell());
        if has_changed {
            self.non_members.borrow_mut().begin_fault(fault);
        }
        has_changed
    }

    /// Runs `ask` for all `nodes` concurrently.
    async fn query_each<T>(
        nodes: impl IntoIterator<Item = NodeId>,
        ask: impl AsyncFn(NodeId) -> T,
    ) -> BTreeMap<NodeId, T> {
        join_all(nodes.into_iter().map(|node| ask(node).map(move |answer| (node, answer)))).await.into_iter().collect()
    }

    /// Requests the status of each node.
    pub async fn statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        let status = async |node| extract_status(node, self.primitives.ask(node, ClientRequest::Status).await?);
        Self::query_each(nodes, status).await
    }

    /// Requests the status of each node. Stored data and counters may be omitted.
    pub(crate) async fn brief_statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        let status = async |node| extract_status(node, self.primitives.brief_status(node).await?);
        Self::query_each(nodes, |node| self.ask_node(node, status(node))).await
    }

    /// Requests the status of each node. Merkle roots may be omitted.
    pub(crate) async fn sampled_statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        Self::query_each(nodes, async |node| extract_status(node, self.primitives.sampled_status(node).await?)).await
    }

    /// Requests each node's view of the ring.
    pub async fn rings(&self, nodes: impl IntoIterator<Item = NodeId>) -> Rings {
        let ring = async |node| match self.primitives.ask(node, ClientRequest::Ring).await? {
            ClientResponse::Ring(report) => Ok(report),
            other => Err(ActionError(unexpected_response(other))),
        };
        Self::query_each(nodes, ring).await
    }

    /// Returns each node's local entries, or its received broadcasts or options.
    pub async fn scans(&self, nodes: impl IntoIterator<Item = NodeId>, kind: DataKind) -> Scans {
        let scan = async |node| match kind.is_fully_replicated() {
            true => self.scan_published(node, kind).await,
            false => self.scan(node).await.map_err(|error| ActionError(error.to_string())),
        };
        Self::query_each(nodes, scan).await
    }

    /// Reads the broadcasts or options that a node has received.
    async fn scan_published(&self, node: NodeId, kind: DataKind) -> Result<Vec<LocalEntry>, ActionError> {
        let mut all = Vec::new();
        for request in looks_at_node(kind) {
            all.extend(entries_of_node(node, self.primitives.ask(node, request).await?)?);
        }
        Ok(all)
    }

    /// Reads all of a node's local entries, except for the preloaded keys, which have their own check.
    async fn scan(&self, node: NodeId) -> Result<Vec<LocalEntry>, ScanError> {
        let is_preloaded = |entry: &LocalEntry| self.has_preload && Preload::index_of(&entry.key.0).is_some();
        let mut all: Vec<LocalEntry> = Vec::new();
        let mut after = None;
        loop {
            let (entries, more) = self.scan_page(node, after).await?;
            after =
                entries.last().map(|last| if is_preloaded(last) { Key(Preload::END.into()) } else { last.key.clone() });
            all.extend(entries.into_iter().filter(|entry| !is_preloaded(entry)));
            if !more {
                for index in &self.step_keys {
                    let key = Preload::key(*index);
                    let position = all.partition_point(|entry| *entry.key.0 < *key.as_bytes());
                    all.splice(position..position, self.local_entry(node, &key).await?);
                }
                return Ok(all);
            }
            if all.len() > SCAN_ENTRIES_MAX {
                return Err(ScanError::TooLarge);
            }
        }
    }

    /// Reads one local entry of a node. The key must be ASCII.
    pub(crate) async fn local_entry(&self, node: NodeId, key: &str) -> Result<Option<LocalEntry>, ScanError> {
        let after = key.as_bytes().split_last().map(|(last, start)| Key([start, &[last - 1, u8::MAX]].concat()));
        let (entries, _) = self.scan_page(node, after).await?;
        Ok(entries.into_iter().next().filter(|entry| *entry.key.0 == *key.as_bytes()))
    }

    /// Reads the next page of a node's local entries, and checks that the keys ascend.
    pub(crate) async fn scan_page(&self, node: NodeId, after: Option<Key>) -> Result<Page, ScanError> {
        let request = ClientRequest::LocalScan { after: after.clone(), limit: SCAN_PAGE };
        let (entries, more) =
            match self.primitives.ask(node, request).await.map_err(|error| ScanError::Request(error.0))? {
                ClientResponse::Entries { entries, more } => (entries, more),
                other => return Err(ScanError::Request(unexpected_response(other))),
            };
        let ascending = entries.is_sorted_by(|a, b| a.key < b.key);
        if !ascending || entries.first().is_some_and(|first| Some(&first.key) <= after.as_ref()) {
            return Err(ScanError::Unordered);
        }
        if more && entries.is_empty() {
            return Err(ScanError::EmptyPage);
        }
        Ok((entries, more))
    }

    /// Polls the cluster until it meets `required`, and returns the time that this took.
    ///
    /// # Errors
    /// Returns the requirements that were still unmet after `within`.
    pub async fn prove(&self, required: &Requirements, within: Duration) -> Proof {
        self.poll_until_met(required, within, true).await
    }

    /// Without `counts_faults`, the time in which a fault is active does not count, because that fault may prevent the
    /// recovery. The faults must then end without waiting for the result.
    pub(crate) async fn poll_until_met(&self, required: &Requirements, within: Duration, counts_faults: bool) -> Proof {
        let began = self.primitives.now();
        let mut counted = 0;
        let mut previous = began;
        loop {
            let was_calm = self.injector.in_force().is_empty();
            let missing = self.poll(required, began).await;
            let now = self.primitives.now();
            if missing.is_empty() {
                return Ok(Duration::from_nanos(now.saturating_sub(began)));
            }

            let requests = self.latest_requests.try_lock();
            let errors = requests.iter().flat_map(|it| it.values()).filter_map(|(_, result)| result.as_ref().err());
            if let Some(reason) = errors.into_iter().find_map(|error| ReplyError::Unsupported.decode(&error.0)) {
                return Err(ActionError(format!("because the client lacks the reads of the workload: {reason}")));
            }
            drop(requests);

            if counts_faults || (was_calm && self.injector.in_force().is_empty()) {
                counted += now.saturating_sub(previous);
            }
            previous = now;
            let limit = within.as_nanos() as u64;
            let end = self.clock.map_or(began + limit, |clock| Deadline::after(clock, limit).count_from(began).end());
            if began + counted >= end {
                return Err(ActionError(format!(
                    "after {:.0} s of waiting: {}",
                    within.as_secs_f64(),
                    summary(&missing)
                )));
            }
            self.await_next_poll().await;
            // Each poll of a subject may start client programs, which would slow down a long start further.
            if !self.primitives.nodes_tell() && counted > BACKOFF_AFTER {
                self.primitives.sleep(BACKOFF_MAX.min(Duration::from_nanos(counted / 20))).await;
            }
        }
    }

    /// Waits for one poll interval. In a large cluster, concurrent verifications take turns, because their
    /// polls would slow down the recovery that they wait for.
    async fn await_next_poll(&self) {
        if self.nodes.len() <= FREELY_POLLED_MAX {
            return self.primitives.sleep(self.poll_interval).await;
        }
        let due = self.latest_poll.get().max(self.primitives.now()) + self.poll_interval.as_nanos() as u64;
        self.latest_poll.set(due);
        self.primitives.sleep_until(due).await;
    }

    /// Polls the cluster once and returns the unmet requirements of a verification that `began`
    /// at the given time.
    async fn poll(&self, required: &Requirements, began: u64) -> Vec<String> {
        // Read the active faults first. A fault that begins during the poll then only fails this
        // poll.
        let active = self.active();
        if !self.primitives.nodes_tell() {
            return self.poll_third_party(required, began).await;
        }
        let present = self.nodes.difference(&active.absent).copied();
        let mut missing = missing(required, &active, &self.neighbourhood, &self.brief_statuses(present).await);
        // Check that ring changes are complete, and that the nodes that left have exited.
        let rings = self.rings(to_ask(required, &active, &self.nodes)).await;
        let mut running = expected_exits(required);
        running.retain(|node| self.primitives.runs(*node));
        missing.extend(unsettled(required, &active, &rings, &running));
        // Check that no wall clock is still skewed.
        let clocks = Self::query_each(required.clocks_to_read(&active), |node| self.primitives.read_clock(node)).await;
        missing.extend(still_off(&clocks));
        if missing.is_empty() {
            // This check comes last because it may open a connection to each node.
            let reached = Self::query_each(required.to_reach(&active), |node| self.primitives.reach(node)).await;
            missing.extend(unreached(&reached));
        }
        missing
    }

    /// Polls third-party nodes, which report no status, by requiring each one to serve a request.
    ///
    /// The effects of another active fault cannot be distinguished from a failure to recover, so
    /// the poll fails until no fault is active.
    async fn poll_third_party(&self, required: &Requirements, began: u64) -> Vec<String> {
        // Concurrent verifications share their requests, because each request may start a client program.
        let fresh_from = began.max(self.primitives.now().saturating_sub(self.poll_interval.as_nanos() as u64 / 2));
        let mut latest = self.latest_requests.lock().await;

        let active = self.injector.active();
        let is_disrupted = self.is_suspended.get() || self.injector.disrupts_connections();
        let is_obstructed = !active.blocked.is_empty() || !active.absent.is_empty() || is_disrupted;
        let serving = required.ready.iter().chain(&required.linked).chain(&required.reached);
        let mut serving: BTreeSet<NodeId> = serving.chain(required.restarted_from.keys()).copied().collect();
        serving.retain(|node| !self.non_members.borrow().contains(*node));
        if is_obstructed {
            serving.retain(|node| !is_disrupted && self.awaited.borrow().contains(node));
        }

        let stale = serving.iter().copied().filter(|node| latest.get(node).is_none_or(|(at, _)| *at < fresh_from));
        let reach = async |node| (self.primitives.now(), self.ask_node(node, self.primitives.reach(node)).await);
        let (results, requests) = abortable(Self::query_each(stale, reach));
        self.requests.set(Some(requests));
        let Ok(results) = results.await else { return vec!["another fault interrupted the check".to_owned()] };

        latest.extend(results);
        if is_obstructed {
            let reason = "another fault is active, and a third-party node can only be checked while no fault is active";
            return vec![reason.to_owned()];
        }
        unreached(&serving.into_iter().map(|node| (node, latest[&node].1.clone())).collect())
    }

    /// Polls until the entire cluster has recovered, and returns the time that this took.
    ///
    /// # Errors
    /// Returns the requirements that were still unmet after `within`.
    pub async fn wait_until_healthy(&self, within: Duration) -> Proof {
        let all = self.nodes.clone();
        let settled = self.non_members.borrow().changes();
        let ready = &all - &self.never_ready.borrow();
        let required = Requirements { ready, linked: all.clone(), reached: all, settled, ..Requirements::default() };
        self.prove(&required, within).await
    }
}

/// Extracts the status from a response, and checks that it comes from `node`.
fn extract_status(node: NodeId, response: ClientResponse) -> Result<StatusReport, ActionError> {
    match response {
        ClientResponse::Status(report) if report.node == node => Ok(report),
        ClientResponse::Status(report) => Err(ActionError(format!("{} answered in its place", report.node))),
        other => Err(ActionError(unexpected_response(other))),
    }
}

fn unexpected_response(response: ClientResponse) -> String {
    match response {
        ClientResponse::Failed(error) => error.message,
        _ => "it sent a response of the wrong type".to_owned(),
    }
}
