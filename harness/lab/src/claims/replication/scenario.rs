//! A small cluster that a scenario controls step by step, in the simulator or as processes on
//! loopback.
//!
//! Divergence is exact: a node is killed, the others accept writes, and the node restarts with its
//! data. Only the mechanisms that the scenario enables repair it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use hearsay_core::{
    ClientErrorKind, ClientRequest, ClientResponse, ClusterConfig, Key, Level, LocalEntry, NodeId, RepairReport,
    StatusReport, Value,
};
use hearsay_node::client::ClientConnection;
use hearsay_plan::campaign;
use hearsay_sim::SimulatedCluster;

use crate::bench::local_cluster::LocalCluster;
use crate::claims::Options;

/// The timeout of a request.
const REQUEST_TIMEOUT_MS: u64 = 60_000;
/// The maximum number of polls while waiting for a condition.
const POLLS_MAX: u64 = 1_500;
/// The interval between polls.
const POLL_INTERVAL_MS: u64 = 40;
/// The maximum number of concurrent requests to real nodes.
const IN_FLIGHT_MAX: usize = 64;
/// The number of entries per scan request.
const SCAN_PAGE: u32 = 1_000;
/// The seed of every simulated scenario, so that table rows are comparable.
const SEED: u64 = 1;

/// The cluster of a scenario.
pub(super) struct ScenarioCluster {
    backend: Backend,
    down: Vec<NodeId>,
    nodes: Vec<NodeId>,
}

/// The environment in which the nodes run.
enum Backend {
    Simulated(Box<SimulatedCluster>),
    Real {
        runtime: tokio::runtime::Runtime,
        cluster: Box<LocalCluster>,
        connections: BTreeMap<NodeId, ClientConnection>,
    },
}

/// Returns a campaign's cluster settings, which a claim's scenarios share.
pub(super) fn cluster_of(campaign: &str) -> Result<ClusterConfig, String> {
    campaign::load(campaign).map(|campaign| campaign.cluster).map_err(|error| error.to_string())
}

/// The summed counters of all running nodes. A restart resets a node's counters, so a difference
/// must not span one.
#[derive(Clone, Debug, Default)]
pub(super) struct Counters(BTreeMap<String, u64>);

impl Counters {
    /// Returns a counter's value, or 0 if it is absent.
    pub(super) fn of(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    /// Returns the increase of each counter since `before`.
    pub(super) fn since(&self, before: &Counters) -> Counters {
        Counters(self.0.iter().map(|(name, count)| (name.clone(), count.saturating_sub(before.of(name)))).collect())
    }

    /// Returns the sum of the named counters.
    pub(super) fn sum(&self, names: &[&str]) -> u64 {
        names.iter().map(|name| self.of(name)).sum()
    }
}

impl ScenarioCluster {
    /// Starts the cluster and waits until every node is ready and sees its peers as up.
    ///
    /// # Errors
    /// Returns an error if the cluster does not start.
    pub(super) fn start(config: &ClusterConfig, options: &Options) -> Result<ScenarioCluster, String> {
        let nodes = config.members.clone();
        if options.real
            && let Some(bug) = &options.plant
        {
            return Err(format!("this claim cannot plant the bug {bug} in real processes\nhelp: omit --real"));
        }
        let backend = if options.real {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|error| format!("could not start the async runtime: {error}"))?;
            let count = u16::try_from(nodes.len()).expect("a scenario has few nodes");
            let cluster = runtime.block_on(LocalCluster::start_with(count, config.clone()));
            let cluster = Box::new(cluster.map_err(|error| format!("the nodes did not start: {error:#}"))?);
            Backend::Real { runtime, cluster, connections: BTreeMap::new() }
        } else {
            Backend::Simulated(Box::new(
                SimulatedCluster::from_config(config, SEED, options.planted()).map_err(|error| error.to_string())?,
            ))
        };
        let mut scenario = ScenarioCluster { backend, down: Vec::new(), nodes };
        scenario.wait_until_settled()?;
        Ok(scenario)
    }

    /// Sends requests concurrently. A response that reports a failure is returned as `Ok`.
    pub(super) fn requests(&mut self, requests: Vec<(NodeId, ClientRequest)>) -> Vec<Result<ClientResponse, String>> {
        match &mut self.backend {
            Backend::Simulated(cluster) => {
                let answers = cluster.requests(requests, REQUEST_TIMEOUT_MS);
                answers.into_iter().map(|answer| answer.map_err(|error| error.0)).collect()
            }
            Backend::Real { runtime, cluster, connections } => runtime.block_on(async {
                for (node, _) in &requests {
                    if connections.get(node).is_none_or(ClientConnection::is_closed)
                        && let Ok(connection) = cluster.connect(*node).await
                    {
                        connections.insert(*node, connection);
                    }
                }
                let connections = &*connections;
                let timeout = Duration::from_millis(REQUEST_TIMEOUT_MS);
                let calls = requests.into_iter().map(|(node, request)| async move {
                    let connection = connections.get(&node).ok_or_else(|| format!("could not connect to {node}"))?;
                    connection.request(&request, timeout).await.map_err(|error| error.to_string())
                });
                futures::stream::iter(calls).buffered(IN_FLIGHT_MAX).collect().await
            }),
        }
    }

    /// Sends one request.
    ///
    /// # Errors
    /// Returns an error if there is no response or a node has crashed.
    pub(super) fn request(&mut self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, String> {
        let answer = self.requests(vec![(node, request)]).remove(0);
        self.check_alive()?;
        answer
    }

    /// Sends requests that must all succeed.
    ///
    /// # Errors
    /// Returns an error if any request fails.
    pub(super) fn execute_all(
        &mut self,
        requests: Vec<(NodeId, ClientRequest)>,
    ) -> Result<Vec<ClientResponse>, String> {
        let answers = self.requests(requests);
        self.check_alive()?;
        answers
            .into_iter()
            .map(|answer| match answer? {
                ClientResponse::Failed(error) => Err(format!("a request failed: {}", error.message)),
                response => Ok(response),
            })
            .collect()
    }

    /// Writes `value` under each key, rotating through the coordinators.
    ///
    /// # Errors
    /// Returns an error if a write is not acknowledged.
    pub(super) fn put(
        &mut self,
        coordinators: &[NodeId],
        keys: &[Key],
        value: &Value,
        level: Level,
    ) -> Result<(), String> {
        let puts = keys
            .iter()
            .zip(coordinators.iter().cycle())
            .map(|(key, node)| (*node, ClientRequest::Put { key: key.clone(), value: value.clone(), level }));
        self.execute_all(puts.collect()).map(|_| ())
    }

    /// Reads every key through one node.
    ///
    /// # Errors
    /// Returns an error if a read fails.
    pub(super) fn read(&mut self, node: NodeId, keys: &[Key], level: Level) -> Result<(), String> {
        let reads = keys.iter().map(|key| (node, ClientRequest::Get { key: key.clone(), level }));
        self.execute_all(reads.collect()).map(|_| ())
    }

    /// Kills a node and waits until the others mark it as down.
    ///
    /// # Errors
    /// Returns an error if the wait times out.
    pub(super) fn kill(&mut self, node: NodeId) -> Result<(), String> {
        self.kill_unnoticed(node);
        self.wait_until_settled()
    }

    /// Kills a node without waiting for the others to notice.
    pub(super) fn kill_unnoticed(&mut self, node: NodeId) {
        self.down.push(node);
        match &mut self.backend {
            Backend::Simulated(cluster) => cluster.kill(node),
            Backend::Real { cluster, connections, .. } => {
                connections.remove(&node);
                cluster.kill(node);
            }
        }
    }

    /// Restarts a killed node with its data, and waits until it is ready and marked as up.
    ///
    /// # Errors
    /// Returns an error if the node does not start or the wait times out.
    pub(super) fn restart(&mut self, node: NodeId) -> Result<(), String> {
        self.down.retain(|down| *down != node);
        match &mut self.backend {
            Backend::Simulated(cluster) => cluster.start(node),
            Backend::Real { cluster, .. } => {
                cluster.restart(node).map_err(|error| format!("{node} did not restart: {error:#}"))?;
            }
        }
        self.wait_until_settled()
    }

    /// Advances the simulation, or sleeps in a real cluster.
    pub(super) fn pass(&mut self, milliseconds: u64) {
        match &mut self.backend {
            Backend::Simulated(cluster) => cluster.pass(milliseconds),
            Backend::Real { .. } => std::thread::sleep(Duration::from_millis(milliseconds)),
        }
    }

    /// Polls until `condition` holds. `what` completes the phrase "waiting for" in the error
    /// message.
    ///
    /// # Errors
    /// Returns an error if the wait times out or `condition` fails.
    pub(super) fn wait_until(
        &mut self,
        what: &str,
        mut condition: impl FnMut(&mut ScenarioCluster) -> Result<bool, String>,
    ) -> Result<(), String> {
        for _ in 0..POLLS_MAX {
            self.check_alive()?;
            if condition(self)? {
                return Ok(());
            }
            self.pass(POLL_INTERVAL_MS);
        }
        Err(format!("timed out after {} s waiting for {what}", POLLS_MAX * POLL_INTERVAL_MS / 1_000))
    }

    /// Waits until every running node is ready and knows which peers are up.
    fn wait_until_settled(&mut self) -> Result<(), String> {
        self.wait_until("the nodes to detect which peers are up", |scenario| {
            let Ok(statuses) = scenario.statuses() else { return Ok(false) };
            Ok(statuses.iter().all(|status| {
                status.ready && status.peers.iter().all(|peer| peer.alive != scenario.down.contains(&peer.peer))
            }))
        })
    }

    fn statuses(&mut self) -> Result<Vec<StatusReport>, String> {
        let running: Vec<NodeId> = self.nodes.iter().copied().filter(|node| !self.down.contains(node)).collect();
        let answers = self.requests(running.into_iter().map(|node| (node, ClientRequest::Status)).collect());
        answers
            .into_iter()
            .map(|answer| match answer? {
                ClientResponse::Status(status) => Ok(status),
                other => Err(format!("unexpected response: {other:?}")),
            })
            .collect()
    }

    /// Returns the summed counters of all running nodes.
    ///
    /// # Errors
    /// Returns an error if a node does not respond.
    pub(super) fn counters(&mut self) -> Result<Counters, String> {
        let mut sums: BTreeMap<String, u64> = BTreeMap::new();
        for (name, count) in self.statuses()?.into_iter().flat_map(|status| status.counters) {
            let sum = sums.entry(name).or_default();
            // Some counters are packed bytes that may overflow. Their sums are not used.
            *sum = u64::wrapping_add(*sum, count);
        }
        Ok(Counters(sums))
    }

    /// Returns a node's local entries.
    ///
    /// # Errors
    /// Returns an error if the node does not respond.
    pub(super) fn scan(&mut self, node: NodeId) -> Result<BTreeMap<Key, LocalEntry>, String> {
        let mut all: BTreeMap<Key, LocalEntry> = BTreeMap::new();
        loop {
            let after = all.last_key_value().map(|(key, _)| key.clone());
            match self.request(node, ClientRequest::LocalScan { after, limit: SCAN_PAGE })? {
                ClientResponse::Entries { entries, more } => {
                    if more && entries.is_empty() {
                        return Err(format!("{node} reported more entries but returned none"));
                    }
                    all.extend(entries.into_iter().map(|entry| (entry.key.clone(), entry)));
                    if !more {
                        return Ok(all);
                    }
                }
                other => return Err(format!("unexpected response: {other:?}")),
            }
        }
    }

    /// Makes a node run anti-entropy with its peers immediately.
    ///
    /// # Errors
    /// Returns an error if any peer was skipped.
    pub(super) fn repair(&mut self, node: NodeId) -> Result<Vec<RepairReport>, String> {
        match self.request(node, ClientRequest::Repair)? {
            ClientResponse::Repaired { done, left_out } if left_out.is_empty() => Ok(done),
            ClientResponse::Repaired { left_out, .. } => Err(format!("the repair skipped {left_out:?}")),
            other => Err(format!("unexpected response: {other:?}")),
        }
    }

    /// Returns an error if a simulated node has crashed on an invariant.
    fn check_alive(&self) -> Result<(), String> {
        match &self.backend {
            Backend::Simulated(cluster) => cluster.died().map_or(Ok(()), Err),
            Backend::Real { .. } => Ok(()),
        }
    }
}

/// Returns `count` numbered keys with a common prefix.
pub(super) fn keys(prefix: &str, count: usize) -> Vec<Key> {
    (0..count).map(|number| Key(format!("{prefix}{number:06}").into_bytes())).collect()
}

/// Returns a value that repeats one byte.
pub(super) fn value(bytes: usize, fill: u8) -> Value {
    Value(vec![fill; bytes])
}

/// Returns a short label for the result of a request.
pub(super) fn result_label(answer: &Result<ClientResponse, String>) -> &'static str {
    match answer {
        Ok(ClientResponse::Failed(error)) => match error.kind {
            ClientErrorKind::Refused => "refused",
            ClientErrorKind::Unavailable => "unavailable",
            ClientErrorKind::Overloaded => "overloaded",
            ClientErrorKind::Timeout => "timed out",
        },
        Ok(ClientResponse::Written { .. }) => "written",
        Ok(ClientResponse::Read { value: Some(_), .. }) => "value",
        Ok(ClientResponse::Read { value: None, .. }) => "not found",
        Ok(_) => "other",
        Err(_) => "no response",
    }
}
