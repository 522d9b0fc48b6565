//! Looks at a cluster while faults come and go, and has it prove that it is whole.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::{ClientRequest, ClientResponse, LocalEntry, NodeId, StatusReport};
use hearsay_workloads::DataKind;

use super::client::{entries_of_node, looks_at_node};
use super::convergence::Scans;
use super::non_members::{NonMembers, all_nodes};
use super::proof::{Neighbourhood, Statuses, missing, summary, unreached};
use super::settled::{to_ask, to_have_ended, unsettled};
use hearsay_faults::{ActiveFaults, Injector, Primitives, Requirements, Rings, still_off};
use hearsay_plan::Plan;

/// Entries asked for at a time.
const SCAN_PAGE: u32 = 1_000;
/// Entries of one node that are looked at; a run with more is beyond what its memory is meant for.
const SCAN_ENTRIES_MAX: usize = 5_000_000;

/// A cluster as faults and proofs see it.
pub struct ClusterProbe<'a> {
    primitives: &'a dyn Primitives,
    /// The faults in force.
    pub injector: Injector,
    /// Who does not belong to the cluster now.
    pub(super) non_members: RefCell<NonMembers>,
    neighbourhood: Neighbourhood,
    nodes: BTreeSet<NodeId>,
    look_interval: Duration,
}

/// How a proof ended: the time it took, or what was still missing.
pub(super) type Proof = Result<Duration, String>;

impl<'a> ClusterProbe<'a> {
    /// Of a started cluster, with no fault in force.
    pub fn new(plan: &Plan, primitives: &'a dyn Primitives, look_interval: Duration) -> ClusterProbe<'a> {
        ClusterProbe {
            primitives,
            injector: Injector::default(),
            non_members: RefCell::new(NonMembers::of(plan)),
            neighbourhood: Neighbourhood::of_plan(plan),
            nodes: all_nodes(plan),
            look_interval,
        }
    }

    /// What is broken on purpose now.
    pub fn active(&self) -> ActiveFaults {
        let mut active = self.injector.active();
        active.absent.extend(self.non_members.borrow().nodes());
        active
    }

    /// Nodes that are up as far as the faults in force are concerned.
    pub fn present(&self) -> Vec<NodeId> {
        self.nodes.difference(&self.active().absent).copied().collect()
    }

    /// Who belongs to the cluster, as far as the changes of the ring that were made go.
    pub fn members(&self) -> Vec<NodeId> {
        self.nodes.difference(self.non_members.borrow().nodes()).copied().collect()
    }

    // What nodes say, asked at once.

    async fn each<T, F: Future<Output = T>>(
        nodes: impl IntoIterator<Item = NodeId>,
        ask: impl Fn(NodeId) -> F,
    ) -> BTreeMap<NodeId, T> {
        let asked = nodes.into_iter().map(|node| {
            let answer = ask(node);
            async move { (node, answer.await) }
        });
        join_all(asked).await.into_iter().collect()
    }

    /// What each of these nodes says about itself.
    pub async fn statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        Self::each(nodes, async |node| status_of(node, self.primitives.ask(node, ClientRequest::Status).await?)).await
    }

    /// The same, perhaps without what they store and count.
    pub(super) async fn brief_statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        Self::each(nodes, async |node| status_of(node, self.primitives.brief_status(node).await?)).await
    }

    /// The same, perhaps without the roots of their Merkle trees.
    pub(super) async fn sampled_statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        Self::each(nodes, async |node| status_of(node, self.primitives.sampled_status(node).await?)).await
    }

    /// What each of these nodes says of its ring.
    pub async fn rings(&self, nodes: impl IntoIterator<Item = NodeId>) -> Rings {
        let ring = async |node| match self.primitives.ask(node, ClientRequest::Ring).await? {
            ClientResponse::Ring(report) => Ok(report),
            other => Err(no_answer(other)),
        };
        Self::each(nodes, ring).await
    }

    /// What each of these nodes stores itself (of news: has).
    pub async fn scans(&self, nodes: impl IntoIterator<Item = NodeId>, kind: DataKind) -> Scans {
        Self::each(nodes, async |node| if kind.is_news() { self.news(node, kind).await } else { self.scan(node).await })
            .await
    }

    async fn news(&self, node: NodeId, kind: DataKind) -> Result<Vec<LocalEntry>, String> {
        let mut all = Vec::new();
        for request in looks_at_node(kind) {
            all.extend(entries_of_node(node, self.primitives.ask(node, request).await?)?);
        }
        Ok(all)
    }

    async fn scan(&self, node: NodeId) -> Result<Vec<LocalEntry>, String> {
        let mut all: Vec<LocalEntry> = Vec::new();
        loop {
            let after = all.last().map(|entry| entry.key.clone());
            let request = ClientRequest::LocalScan { after: after.clone(), limit: SCAN_PAGE };
            match self.primitives.ask(node, request).await? {
                ClientResponse::Entries { entries, more } => {
                    let ascending = entries.is_sorted_by(|a, b| a.key < b.key);
                    if !ascending || entries.first().is_some_and(|first| Some(&first.key) <= after.as_ref()) {
                        return Err("it returned its keys out of order".to_owned());
                    }
                    if more && entries.is_empty() {
                        return Err("it announced more entries but returned none".to_owned());
                    }
                    all.extend(entries);
                    if !more {
                        return Ok(all);
                    }
                    if all.len() > SCAN_ENTRIES_MAX {
                        return Err(format!("it stores more than {SCAN_ENTRIES_MAX} entries"));
                    }
                }
                other => return Err(no_answer(other)),
            }
        }
    }

    // Proofs.

    /// Looks at the cluster until nothing is missing.
    ///
    /// # Errors
    /// What was still missing at the deadline.
    pub async fn prove(&self, required: &Requirements, within: Duration) -> Proof {
        let began = self.primitives.now();
        loop {
            let missing = self.look(required).await;
            let waited = Duration::from_nanos(self.primitives.now().saturating_sub(began));
            if missing.is_empty() {
                return Ok(waited);
            }
            if waited >= within {
                return Err(format!("after {:.0} s of waiting: {}", within.as_secs_f64(), summary(&missing)));
            }
            self.primitives.sleep(self.look_interval).await;
        }
    }

    /// What is missing now.
    async fn look(&self, required: &Requirements) -> Vec<String> {
        // Taken before the nodes are asked: what breaks meanwhile only makes this look fail.
        let active = self.active();
        if !self.primitives.nodes_tell() {
            return self.look_from_outside(required, &active).await;
        }
        let present = self.nodes.difference(&active.absent).copied();
        let mut missing = missing(required, &active, &self.neighbourhood, &self.brief_statuses(present).await);
        let rings = self.rings(to_ask(required, &active, &self.nodes)).await;
        let mut running = to_have_ended(required);
        running.retain(|node| self.primitives.runs(*node));
        missing.extend(unsettled(required, &active, &rings, &running));
        let clocks = Self::each(required.clocks_to_read(&active), |node| self.primitives.read_clock(node)).await;
        missing.extend(still_off(&clocks));
        if missing.is_empty() {
            // Last, as each may cost a connection.
            let reached = Self::each(required.to_reach(&active), |node| self.primitives.reach(node)).await;
            missing.extend(unreached(&reached));
        }
        missing
    }

    /// The same of nodes that say nothing of themselves: each has to serve. What another fault takes away can't be told apart from what
    /// is missing, so it is waited for.
    async fn look_from_outside(&self, required: &Requirements, active: &ActiveFaults) -> Vec<String> {
        if !active.blocked.is_empty() || !active.absent.is_empty() {
            return vec![
                "another fault is active, and a third-party node can only be checked while no fault is active"
                    .to_owned(),
            ];
        }
        let serving = required.ready.iter().chain(&required.linked).chain(&required.reached);
        let serving: BTreeSet<NodeId> = serving.chain(required.restarted_from.keys()).copied().collect();
        unreached(&Self::each(serving, |node| self.primitives.reach(node)).await)
    }

    /// Proves that nothing is broken any more, anywhere.
    ///
    /// # Errors
    /// What was still missing.
    pub async fn prove_whole(&self, within: Duration) -> Proof {
        let (all, settled) = (self.nodes.clone(), self.non_members.borrow().changes());
        let required =
            Requirements { ready: all.clone(), linked: all.clone(), reached: all, settled, ..Requirements::default() };
        self.prove(&required, within).await
    }
}

fn status_of(node: NodeId, response: ClientResponse) -> Result<StatusReport, String> {
    match response {
        ClientResponse::Status(report) if report.node == node => Ok(report),
        ClientResponse::Status(report) => Err(format!("{} answered in its place", report.node)),
        other => Err(no_answer(other)),
    }
}

fn no_answer(response: ClientResponse) -> String {
    match response {
        ClientResponse::Failed(error) => error.message,
        _ => "it sent a response of the wrong type".to_owned(),
    }
}
