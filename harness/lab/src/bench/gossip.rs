//! Measures broadcasts among real nodes in a sandbox: the time to form the overlay (the graph of
//! connections between nodes), delivery latency, the cost of an idle node, and whether partitioned
//! halves merge again. A node's view is its list of neighbors.
//!
//! The harness measures the time from the publish request to a node's report, and subtracts the age
//! of the delivery that the node reports. Latency is therefore overestimated by the report's
//! transit time, and never underestimated. All nodes share one machine's cores, so use the CPU
//! times to compare machines.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::gossip_sim::components_of;
use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::ValueEnum;
use hearsay_core::dissemination::{DisseminationConfig, MembershipKind, MessageId};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, NodeId, OverlayReport, StatusReport, Value};
use hearsay_engine::store::RunDirectory;
use hearsay_node::client::ClientConnection;
use hearsay_plan::{campaign, make_plan};
use hearsay_sandbox::Sandbox;
use hearsay_sandbox::cluster::Cluster;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::firewall::{AddressPair, FirewallKind, pairs_max};
use serde::{Deserialize, Serialize};

use super::Figure;
use super::idle::Sent;
use super::measure::median;

/// The number of timed broadcasts. An overlay report must be able to hold them all.
const BROADCASTS: usize = 20;
/// The number of warm-up broadcasts that build the tree.
const WARM_UP_BROADCASTS: usize = 5;
/// The number of warm-up broadcasts before the settled measurement. It slightly exceeds the number
/// that a node needs to learn the tree's delays.
const SETTLING_BROADCASTS: usize = 40;
/// The interval between broadcasts.
const BROADCAST_INTERVAL: Duration = Duration::from_millis(400);
/// The timeout for the overlay to become connected.
const FORMATION_TIMEOUT: Duration = Duration::from_secs(120);
/// The timeout after which an outstanding delivery counts as missed.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// A broadcast has ended once no payload is sent for this long.
const QUIET_PERIOD: Duration = Duration::from_secs(3);
/// How long the idle cluster is watched.
const IDLE_DURATION: Duration = Duration::from_secs(10);
/// The time for an overlay without broadcasts to settle. It first swaps links to randomize itself,
/// and anti-entropy announces the node starts for almost a minute.
const IDLE_SETTLE_TIME: Duration = Duration::from_secs(60);
/// The duration of the partition. Nodes drop a silent peer after a few seconds.
const PARTITION_DURATION: Duration = Duration::from_secs(30);
/// The timeout of one request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of attempts to query a node.
const ATTEMPTS_MAX: usize = 10;
/// Bytes of a broadcast.
const PAYLOAD_BYTES: usize = 64;

/// The broadcast measurements of a real cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Gossiped {
    /// The number of nodes.
    pub nodes: u16,
    /// The seconds from the first process start until the overlay was connected and every node had
    /// a neighbor.
    pub formed_s: f64,
    /// The CPU seconds of all nodes until the overlay had formed.
    pub formed_cpu_s: f64,
    /// The number of timed broadcasts.
    pub broadcasts: usize,
    /// The number of expected deliveries: one per broadcast and node, except the origin.
    pub deliveries: usize,
    /// The number of expected deliveries that did not occur.
    pub missed: usize,
    /// The p99 delivery latency right after the overlay formed, in milliseconds.
    pub fresh_p99_ms: f64,
    /// The median delivery latency in the settled overlay, over all broadcasts and nodes, in
    /// milliseconds.
    pub half_ms: f64,
    /// The p99 delivery latency in the settled overlay.
    pub p99_ms: f64,
    /// The maximum delivery latency in the settled overlay.
    pub last_ms: f64,
    /// The mean number of payloads that the origin sent per broadcast.
    pub origin_sent: f64,
    /// The mean number of payloads that all nodes sent per broadcast.
    pub sent: f64,
    /// The milliseconds until one additional broadcast reached the last node.
    pub informed_ms: f64,
    /// The milliseconds until the last payload of that broadcast was sent. Its precision is limited
    /// by polling.
    pub quiet_ms: f64,
    /// The mean CPU time of an idle node, in milliseconds per second.
    pub idle_cpu_ms: f64,
    /// The median memory of an idle node, in MiB.
    pub idle_mib: f64,
    /// The mean traffic of an idle node per second.
    pub idle: Sent,
    /// The number of connected components during the partition, or 0 if there was no partition.
    pub parts: usize,
    /// The seconds from the healing until the overlay was connected again.
    pub merged_s: Option<f64>,
    /// The number of nodes that a broadcast after the healing missed.
    pub missed_after: usize,
}

/// The parts of the gossip benchmark to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scope {
    /// Measure broadcasts and idle nodes.
    Broadcasts,
    /// Also partition the cluster into halves and heal it.
    Halves,
    /// Measure only idle nodes.
    Idle,
}

/// The broadcast protocols, each with the campaign that configures it.
pub(crate) const PROTOCOLS: [(&str, &str); 5] = [
    ("direct", "claims/02-notification"),
    ("periodic", "claims/03-three-ways"),
    ("rumor", "claims/15-quiet"),
    ("tree", "claims/16-spanning-tree"),
    ("plumtree", "claims/18-hyparview"),
];

/// Returns a protocol's configuration from its campaign.
///
/// # Errors
/// Returns an error if the protocol is unknown or its campaign is invalid.
pub(crate) fn configuration(protocol_name: &str) -> Result<DisseminationConfig> {
    let Some((_, name)) = PROTOCOLS.iter().find(|(known, _)| *known == protocol_name) else {
        bail!("unknown protocol `{protocol_name}`\nhelp: use direct, periodic, rumor, tree or plumtree");
    };
    let campaign = campaign::load(name)?;
    campaign.cluster.dissemination.with_context(|| format!("the campaign {name} has no `dissemination` settings"))
}

/// Measures a cluster of `nodes` nodes with the given protocol, in a child process with its own
/// sandbox.
///
/// # Errors
/// Returns an error if the child fails or its output is invalid.
pub(crate) fn gossiped(nodes: u16, protocol_name: &str, scope: Scope) -> Result<Gossiped, String> {
    let mut command = std::process::Command::new("/proc/self/exe");
    let scope = scope.to_possible_value().expect("no scope is hidden");
    command.args(["bench-inside", "gossip", &nodes.to_string(), "--rounds", "1", "--protocol", protocol_name]);
    command.args(["--scope", scope.get_name()]);
    let output = command.stderr(std::process::Stdio::inherit()).output().map_err(|error| error.to_string())?;
    if !output.status.success() {
        return Err(format!("the {protocol_name} benchmark with {nodes} real nodes failed: {}", output.status));
    }
    serde_json::from_slice(&output.stdout).map_err(|error| {
        format!("could not parse the output of the {protocol_name} benchmark with {nodes} real nodes: {error}")
    })
}

/// Measures broadcasts among 100 nodes, and a partition of 200 nodes.
///
/// # Errors
/// Returns an error if either measurement fails.
pub(super) fn figures() -> Result<Vec<Figure>> {
    let hundred = gossiped(100, "plumtree", Scope::Broadcasts).map_err(|error| anyhow!(error))?;
    let halves = gossiped(200, "plumtree", Scope::Halves).map_err(|error| anyhow!(error))?;
    let mut all = hundred.figures();
    all.extend(halves.figures());
    Ok(all)
}

impl Gossiped {
    /// Converts the measurements to rows of the benchmark table.
    pub(crate) fn figures(&self) -> Vec<Figure> {
        let nodes = self.nodes;
        let cpu = self.formed_cpu_s;
        let line = |what: String, measured: String, reference: String, goal: Option<(&str, bool)>| Figure {
            what,
            measured,
            reference,
            ratio: None,
            goal: goal.map(|(goal, _)| goal.to_owned()),
            met: goal.map(|(_, met)| met),
        };

        let hundred = nodes == 100;
        let mut figures = vec![
            line(
                format!("{nodes} real nodes: time to form the overlay"),
                format!("{:.1} s, {cpu:.1} s of CPU time", self.formed_s),
                "none (nodes start together; needs at least two cores)".to_owned(),
                Some(("within 10 s", self.formed_s <= 10.0)),
            ),
            line(
                format!("{nodes} real nodes: p99 broadcast latency in a new overlay"),
                format!("{:.1} ms", self.fresh_p99_ms),
                "none (the views and the tree are still changing)".to_owned(),
                None,
            ),
            line(
                format!("{nodes} real nodes: broadcast latency once settled, p50 / p99 / max"),
                format!("{:.1} / {:.1} / {:.1} ms", self.half_ms, self.p99_ms, self.last_ms),
                format!("{} broadcasts per measurement, {} missed deliveries", self.broadcasts, self.missed),
                hundred.then_some(("p99 below 100 ms, none missed", self.p99_ms < 100.0 && self.missed == 0)),
            ),
            line(
                format!("{nodes} real nodes: cost of an idle node"),
                format!("{:.1} ms of CPU time per second, {:.1} MiB", self.idle_cpu_ms, self.idle_mib),
                format!("sent per second: {}", self.idle),
                None,
            ),
        ];

        if self.parts > 0 {
            let merged = self.merged_s.map_or("did not merge in time".to_owned(), |s| format!("merged after {s:.1} s"));
            figures.push(line(
                format!(
                    "{nodes} real nodes: partitioned into halves for {} s, then healed",
                    PARTITION_DURATION.as_secs()
                ),
                format!("{} components; {merged}; the next broadcast missed {} nodes", self.parts, self.missed_after),
                "none".to_owned(),
                Some(("merged, none missed", self.merged_s.is_some() && self.missed_after == 0)),
            ));
        }
        figures
    }
}

/// A running cluster and the client connections through which broadcasts are published.
struct GossipCluster {
    cluster: Cluster,
    members: Vec<NodeId>,
    connections: BTreeMap<NodeId, ClientConnection>,
}

type Reports = BTreeMap<NodeId, OverlayReport>;

impl GossipCluster {
    /// Publishes a broadcast at a node. The connection to each node is reused.
    async fn publish(&mut self, node: NodeId) -> Result<(MessageId, Instant)> {
        if !self.connections.contains_key(&node) {
            let address = self.cluster.addresses[&node];
            let connection = self.cluster.clients.connect(node, address, ANSWER_TIMEOUT).await?;
            self.connections.insert(node, connection);
        }
        let begun = Instant::now();
        let request = ClientRequest::Publish { payload: Value(vec![b'x'; PAYLOAD_BYTES]) };
        match self.connections[&node].request(&request, ANSWER_TIMEOUT).await? {
            ClientResponse::Published { id } => Ok((id, begun)),
            other => bail!("unexpected response from {node} to a broadcast: {other:?}"),
        }
    }

    /// Returns each node's overlay report and the time at which it arrived. Nodes that do not
    /// respond are omitted.
    async fn reports(&self) -> BTreeMap<NodeId, (OverlayReport, Instant)> {
        let mut all = BTreeMap::new();
        for part in self.members.chunks(20) {
            let asked = part.iter().map(|node| async move {
                // On a busy machine, a response may exceed the observer's timeout.
                for _ in 0..ATTEMPTS_MAX {
                    if let Ok(report) = self.cluster.observer.overlay(*node).await {
                        return Some((*node, (report, Instant::now())));
                    }
                }
                None
            });
            all.extend(futures::future::join_all(asked).await.into_iter().flatten());
        }
        all
    }

    /// Polls the reports until every node has these broadcasts, or until the timeout.
    async fn wait_for_deliveries(
        &self,
        broadcasts: &[(MessageId, Instant)],
    ) -> BTreeMap<NodeId, (OverlayReport, Instant)> {
        let begun = Instant::now();
        loop {
            let reports = self.reports().await;
            let has = |report: &OverlayReport, id| report.broadcasts.iter().any(|broadcast| broadcast.id == id);
            let has_all = |(report, _): &(OverlayReport, Instant)| broadcasts.iter().all(|(id, _)| has(report, *id));
            if begun.elapsed() >= DELIVERY_TIMEOUT
                || (reports.len() == self.members.len() && reports.values().all(has_all))
            {
                return reports;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn views(&self) -> Reports {
        self.reports().await.into_iter().map(|(node, (report, _))| (node, report)).collect()
    }

    /// Waits until the overlay is connected, and returns whether that happened in time.
    async fn wait_until_connected(&self, within: Duration) -> bool {
        let begun = Instant::now();
        loop {
            let views = self.views().await;
            if views.len() == self.members.len() && count_components(&views) == 1 {
                return true;
            }
            if begun.elapsed() > within {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Returns the total CPU time of all nodes, in seconds.
    fn cpu_s(&self) -> Result<f64> {
        let times: Result<Vec<u64>, _> = self
            .members
            .iter()
            .map(|node| self.cluster.nodes.thread_stats(*node).map(|(_, _, cpu_ns)| cpu_ns))
            .collect();
        Ok(times?.into_iter().sum::<u64>() as f64 / 1e9)
    }

    /// Returns the sum of a counter over `nodes`.
    async fn counter(&self, nodes: &[NodeId], name: &str) -> Result<f64> {
        let mut sum = 0;
        for &node in nodes {
            let status = self.status(node).await?;
            sum += status.counters.get(name).copied().with_context(|| format!("{node} has no counter {name}"))?;
        }
        Ok(sum as f64)
    }

    /// Returns the total traffic that the nodes report.
    async fn sent(&self) -> Result<Sent> {
        let mut sent = Sent::default();
        for &node in &self.members {
            sent.add(&self.status(node).await?.counters);
        }
        Ok(sent)
    }

    async fn status(&self, node: NodeId) -> Result<StatusReport> {
        let mut status = self.cluster.observer.status(node).await;
        for _ in 1..ATTEMPTS_MAX {
            if status.is_ok() {
                break;
            }
            status = self.cluster.observer.status(node).await;
        }
        status.map_err(|error| anyhow!("{node}: {error}"))
    }
}

/// Counts the connected components of the overlay. An isolated node is a component.
fn count_components(views: &Reports) -> usize {
    let last = views.keys().next_back().map_or(0, |node| usize::from(node.0));
    let mut peers: Vec<Option<Vec<NodeId>>> = vec![None; last];
    for (node, report) in views {
        peers[usize::from(node.0) - 1] = Some(report.active.iter().map(|neighbor| neighbor.peer).collect());
    }
    let numbers = components_of(&peers.iter().map(Option::as_deref).collect::<Vec<_>>());
    numbers.into_iter().flatten().max().map_or(0, |most| most + 1)
}

/// Runs the measurement inside `sandbox`. It can be called once per sandbox.
///
/// # Errors
/// Returns an error if the cluster does not start, the overlay does not form, or a system call
/// fails.
pub(super) async fn measure(sandbox: &Sandbox, nodes: u16, protocol_name: &str, scope: Scope) -> Result<Gossiped> {
    let text = format!(
        "campaign: gossip\ncluster: {{nodes: {nodes}, replication: 3, detection: timeout}}\n\
         workload: {{register: {{keys: 1, clients: 1, rate: 1, \
         mix: {{read: 1}}, read_level: one, write_level: one}}}}\nphases: {{warmup: 1s}}\nexpect: {{convergence: any}}\n"
    );
    let campaign = campaign::parse("gossip", &text).map_err(|mistakes| anyhow!("{mistakes}"))?;
    let mut plan = make_plan(&campaign, 1);
    let dissemination = configuration(protocol_name)?;
    if dissemination.membership == MembershipKind::HyParView {
        // Use the default heartbeat settings instead of the campaign's.
        let ClusterConfig { heartbeat_interval_ms, heartbeat_timeout_ms, .. } = ClusterConfig::default();
        plan.cluster.heartbeat_interval_ms = heartbeat_interval_ms;
        plan.cluster.heartbeat_timeout_ms = heartbeat_timeout_ms;
    }
    plan.cluster.dissemination = Some(dissemination);
    let scratch = tempfile::tempdir_in(".").context("the working directory must be writable")?;
    let directory = RunDirectory::create(scratch.path(), "gossip", "now", 1)?;

    let begun = Instant::now();
    let (cluster, _died) = Cluster::spawn(&plan, &directory, sandbox, DiskKind::Auto)?;
    let members = plan.cluster.members.clone();
    let mut gossip = GossipCluster { cluster, members, connections: BTreeMap::new() };
    ensure!(
        gossip.wait_until_connected(FORMATION_TIMEOUT).await,
        "the overlay of {nodes} nodes was still disconnected after {FORMATION_TIMEOUT:?}"
    );
    let mut result = Gossiped {
        nodes,
        formed_s: begun.elapsed().as_secs_f64(),
        formed_cpu_s: gossip.cpu_s()?,
        ..Gossiped::default()
    };
    if scope == Scope::Idle {
        tokio::time::sleep(IDLE_SETTLE_TIME).await;
    } else {
        measure_broadcasts(&mut gossip, WARM_UP_BROADCASTS, &mut result).await?;
        result.fresh_p99_ms = result.p99_ms;
        measure_broadcasts(&mut gossip, SETTLING_BROADCASTS, &mut result).await?;
        measure_until_quiet(&mut gossip, &mut result).await?;
    }
    measure_idle(&gossip, &mut result).await?;
    if scope == Scope::Halves {
        partition_and_heal(&mut gossip, &mut result).await?;
    }
    let running = gossip.cluster.nodes.running().len();
    ensure!(running == gossip.members.len(), "{} nodes exited unexpectedly", gossip.members.len() - running);
    gossip.cluster.stop().await?;
    Ok(result)
}

/// Measures broadcasts after `warm` warm-up broadcasts.
async fn measure_broadcasts(gossip: &mut GossipCluster, warm: usize, result: &mut Gossiped) -> Result<()> {
    let origin = gossip.members[0];
    for _ in 0..warm {
        gossip.publish(origin).await?;
        tokio::time::sleep(BROADCAST_INTERVAL).await;
    }
    // Let warm-up traffic finish, so that it is not counted. Anti-entropy runs every 2 s.
    tokio::time::sleep(Duration::from_secs(5)).await;

    let all = gossip.members.clone();
    let before = (
        gossip.counter(&all, "dissemination_payloads_sent").await?,
        gossip.counter(&all[..1], "dissemination_payloads_sent").await?,
    );
    let mut published = Vec::new();
    for _ in 0..BROADCASTS {
        published.push(gossip.publish(origin).await?);
        tokio::time::sleep(BROADCAST_INTERVAL).await;
    }
    tokio::time::sleep(Duration::from_secs(5)).await;
    let reports = gossip.wait_for_deliveries(&published).await;
    let after = (
        gossip.counter(&all, "dissemination_payloads_sent").await?,
        gossip.counter(&all[..1], "dissemination_payloads_sent").await?,
    );

    let mut latencies_ms = Vec::new();
    for (id, begun) in &published {
        for node in all.iter().filter(|node| **node != origin) {
            let found = reports.get(node).and_then(|(report, at)| {
                let broadcast = report.broadcasts.iter().find(|broadcast| broadcast.id == *id)?;
                at.checked_sub(Duration::from_micros(broadcast.age_us))
            });
            match found {
                Some(at) => latencies_ms.push(at.saturating_duration_since(*begun).as_secs_f64() * 1e3),
                None => result.missed += 1,
            }
        }
    }
    ensure!(!latencies_ms.is_empty(), "no broadcast reached any node");

    latencies_ms.sort_by(f64::total_cmp);
    let at = |share: f64| latencies_ms[((latencies_ms.len() as f64 * share).ceil() as usize).max(1) - 1];
    let count = published.len() as f64;
    result.broadcasts = published.len();
    result.deliveries = published.len() * (all.len() - 1);
    result.half_ms = at(0.5);
    result.p99_ms = at(0.99);
    result.last_ms = at(1.0);
    result.sent = (after.0 - before.0) / count;
    result.origin_sent = (after.1 - before.1) / count;
    Ok(())
}

/// Publishes one more broadcast and polls until no payload is sent any more.
async fn measure_until_quiet(gossip: &mut GossipCluster, result: &mut Gossiped) -> Result<()> {
    let origin = gossip.members[0];
    let all = gossip.members.clone();
    let (id, begun) = gossip.publish(origin).await?;
    let mut sent = 0.0;
    let mut changed = Instant::now();
    while changed.elapsed() < QUIET_PERIOD {
        let polled_at = Instant::now();
        let now = gossip.counter(&all, "dissemination_payloads_sent").await?;
        if now > sent {
            sent = now;
            changed = Instant::now();
            result.quiet_ms = polled_at.duration_since(begun).as_secs_f64() * 1e3;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    for (report, at) in gossip.reports().await.into_values() {
        let broadcast = report.broadcasts.iter().find(|broadcast| broadcast.id == id);
        let delivered_at = broadcast.and_then(|broadcast| at.checked_sub(Duration::from_micros(broadcast.age_us)));
        let ms = delivered_at.map_or(0.0, |at| at.saturating_duration_since(begun).as_secs_f64() * 1e3);
        result.informed_ms = result.informed_ms.max(ms);
    }
    Ok(())
}

/// Measures the CPU time, traffic and memory of idle nodes.
async fn measure_idle(gossip: &GossipCluster, result: &mut Gossiped) -> Result<()> {
    let all = &gossip.members;
    let pid = |node: NodeId| gossip.cluster.nodes.pid(node).with_context(|| format!("{node} is not running"));
    let packets = |sent: &mut Sent| all.iter().try_for_each(|node| sent.add_packets(pid(*node)?));
    let mut before = gossip.sent().await?;
    packets(&mut before)?;
    let cpu = gossip.cpu_s()?;
    let begun = Instant::now();
    tokio::time::sleep(IDLE_DURATION).await;
    let node_seconds = begun.elapsed().as_secs_f64() * all.len() as f64;
    result.idle_cpu_ms = (gossip.cpu_s()? - cpu) * 1e3 / node_seconds;
    let mut packets_after = Sent::default();
    packets(&mut packets_after)?;
    let after = Sent { packets: packets_after.packets, ..gossip.sent().await? };
    result.idle = after.since(before, node_seconds);
    let memory_mib: Result<Vec<f64>> = all.iter().map(|node| super::cluster::resident_mib(pid(*node)?)).collect();
    result.idle_mib = median(memory_mib?);
    Ok(())
}

/// Partitions the odd-numbered nodes from the even-numbered ones, heals the partition, and measures
/// whether the overlay merges and a broadcast then reaches every node.
async fn partition_and_heal(gossip: &mut GossipCluster, result: &mut Gossiped) -> Result<()> {
    let mut firewall = FirewallKind::Auto.open(pairs_max(gossip.members.len()))?;
    let address = |node: NodeId| gossip.cluster.network.node_address(node);
    let mut blocked = std::collections::BTreeSet::<AddressPair>::new();
    for &from in &gossip.members {
        blocked
            .extend(gossip.members.iter().filter(|to| to.0 % 2 != from.0 % 2).map(|to| (address(from), address(*to))));
    }
    firewall.apply(&blocked)?;
    tokio::time::sleep(PARTITION_DURATION).await;
    result.parts = count_components(&gossip.views().await);
    firewall.apply(&std::collections::BTreeSet::new())?;
    let healed = Instant::now();
    let has_merged = gossip.wait_until_connected(FORMATION_TIMEOUT).await;
    result.merged_s = has_merged.then(|| healed.elapsed().as_secs_f64());
    let (id, _) = gossip.publish(gossip.members[0]).await?;
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let views = gossip.views().await;
        let has = |report: &OverlayReport| report.broadcasts.iter().any(|broadcast| broadcast.id == id);
        result.missed_after = gossip.members.len() - views.values().filter(|report| has(report)).count();
        if result.missed_after == 0 || Instant::now() > deadline {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[cfg(test)]
mod tests {
    use hearsay_core::dissemination::{BroadcastKind, MembershipKind};

    use super::*;
    use hearsay_plan::campaign::Variant;

    #[test]
    fn claim_campaigns_match_the_simulated_protocols() {
        for protocol_name in crate::gossip_sim::ways::WAYS {
            let config = configuration(protocol_name.name).expect("every protocol has a campaign");
            assert_eq!(config.protocol, protocol_name.protocol, "{}", protocol_name.name);
            let small = config.membership == MembershipKind::HyParView;
            assert_eq!(small, protocol_name.protocol == BroadcastKind::Plumtree, "{}", protocol_name.name);
        }
        assert!(configuration("carrier-pigeon").is_err());
        let world = crate::gossip_sim::WorldConfig::default();
        for (_, name) in PROTOCOLS {
            let faults =
                campaign::load(name).expect("the campaign is built in").faults.expect("the campaign has link faults");
            let links = faults.kinds.iter().flat_map(|kind| &kind.variants).find_map(|variant| match variant {
                Variant::Links(_, ranges) => {
                    Some((ranges.latency.min_ms, ranges.latency.max_ms + ranges.jitter.max_ms))
                }
                _ => None,
            });
            assert_eq!(links, Some((world.latency_min_ms, world.latency_max_ms)), "{name}");
        }
    }
}
