//! Tests claim 22, from Das, Gupta and Motivala, *SWIM: Scalable Weakly-consistent Infection-style
//! Process Group Membership Protocol*, 2002. Heartbeats to all peers are the control.

use hearsay_core::ConfigError;
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, Detection, NodeId, StatusReport};
use hearsay_faults::ActionError;
use hearsay_sim::SimulatedCluster;

use crate::claims::{Claim, Figure, Measured, Options, Section};

pub(crate) const CLAIM: Claim = Claim {
    number: 22,
    sentence: "With SWIM, the messages of a node do not grow with the cluster, and one broken link marks no node down.",
    run: |options| run(options).map_err(|error| error.to_string()),
};

const SMALL_NODES: u16 = 10;
const LARGE_NODES: u16 = 50;
/// The length of each step: the start, the idle period, the broken link and the crash.
const STEP_MS: u64 = 15_000;
const POLL_INTERVAL_MS: u64 = 250;

/// A failure of the simulated cluster, with the simulator's message.
#[derive(Debug, thiserror::Error)]
enum ClusterError {
    #[error("the simulated cluster did not start: {0}")]
    Start(ConfigError),
    #[error("a node did not report its status: {0}")]
    Status(ActionError),
    #[error("a node answered a status request with a response of the wrong type")]
    WrongResponse,
}

/// The results of one detector at one cluster size.
struct Measurement {
    /// The detector's messages per idle node and second.
    idle_messages: f64,
    /// How often a live node was marked down while one link was broken.
    false_downs: u64,
    /// The time until every node had marked a crashed node down.
    detection_ms: Option<u64>,
}

impl Measurement {
    fn detection(&self) -> String {
        self.detection_ms.map_or("not detected".to_owned(), |ms| format!("{ms} ms"))
    }
}

fn run(options: &Options) -> Result<Vec<Section>, ClusterError> {
    let mut rows = Vec::new();
    let mut figures = Vec::new();
    for (name, detection) in [("heartbeats", Detection::Heartbeats), ("swim", Detection::Swim)] {
        let small = measure(SMALL_NODES, detection, options)?;
        let large = measure(LARGE_NODES, detection, options)?;
        for (nodes, result) in [(SMALL_NODES, &small), (LARGE_NODES, &large)] {
            let variant = format!("{name}, {nodes} nodes");
            let idle = format!("{:.1}", result.idle_messages);
            rows.push(vec![variant, idle, result.false_downs.to_string(), result.detection()]);
        }

        let mut add = |what: &str, measured: String, (reference, agrees): (&str, bool)| {
            figures.push(Figure::new(CLAIM.number, &format!("{name}: {what}"), measured, reference, Some(agrees)));
        };
        let is_swim = detection == Detection::Swim;
        let growth = large.idle_messages / small.idle_messages;
        let goal = if is_swim { ("at most 1.2", growth <= 1.2) } else { ("at least 5", growth >= 5.0) };
        add("growth of a node's messages with five times the nodes", format!("{growth:.2}"), goal);

        let downs = large.false_downs;
        let goal = if is_swim { ("0", downs == 0) } else { ("2, the ends of the link", downs == 2) };
        add("nodes marked down because of one broken link", downs.to_string(), goal);
        add("time until all nodes detect a crash", large.detection(), ("detected", large.detection_ms.is_some()));
    }

    let columns = ["variant", "idle messages per node and second", "false downs", "crash detected after"];
    let environment = Options { real: false, ..options.clone() }.describe_environment();
    let title = format!("Claim 22, failure detectors with the node's default timing; {environment}");
    Ok(vec![Section { title, measured: Measured { columns: columns.map(str::to_owned).into(), rows }, figures }])
}

fn measure(nodes: u16, detection: Detection, options: &Options) -> Result<Measurement, ClusterError> {
    let config = ClusterConfig { members: (1..=nodes).map(NodeId).collect(), detection, ..ClusterConfig::default() };
    let members = &config.members;
    let mut cluster = SimulatedCluster::from_config(&config, 1, options.planted()).map_err(ClusterError::Start)?;
    cluster.pass(STEP_MS);

    let sent = count_during_step(&mut cluster, members, "heartbeats_sent")?;
    let idle_messages = sent as f64 / f64::from(nodes) / (STEP_MS as f64 / 1e3);

    cluster.break_link(members[1], members[2]);
    let false_downs = count_during_step(&mut cluster, members, "peers_down")?;

    let detection_ms = time_crash(&mut cluster, members[0], &members[1..])?;
    Ok(Measurement { idle_messages, false_downs, detection_ms })
}

/// Runs the cluster for one step, and returns the increase of a counter over all nodes.
fn count_during_step(cluster: &mut SimulatedCluster, nodes: &[NodeId], counter: &str) -> Result<u64, ClusterError> {
    let sum = |all: Vec<StatusReport>| all.iter().filter_map(|status| status.counters.get(counter)).sum::<u64>();
    let before = sum(statuses(cluster, nodes)?);
    cluster.pass(STEP_MS);
    Ok(sum(statuses(cluster, nodes)?) - before)
}

/// Kills `victim`, and returns the time until all `others` have marked it down.
fn time_crash(cluster: &mut SimulatedCluster, victim: NodeId, others: &[NodeId]) -> Result<Option<u64>, ClusterError> {
    cluster.kill(victim);
    for poll in 1..=STEP_MS / POLL_INTERVAL_MS {
        cluster.pass(POLL_INTERVAL_MS);
        let statuses = statuses(cluster, others)?;
        if !statuses.iter().flat_map(|status| &status.peers).any(|peer| peer.peer == victim && peer.alive) {
            return Ok(Some(poll * POLL_INTERVAL_MS));
        }
    }
    Ok(None)
}

fn statuses(cluster: &mut SimulatedCluster, nodes: &[NodeId]) -> Result<Vec<StatusReport>, ClusterError> {
    let requests = nodes.iter().map(|node| (*node, ClientRequest::Status)).collect();
    let status = |answer: Result<ClientResponse, _>| match answer.map_err(ClusterError::Status)? {
        ClientResponse::Status(status) => Ok(status),
        _ => Err(ClusterError::WrongResponse),
    };
    cluster.requests(requests, STEP_MS).into_iter().map(status).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swim_sends_less_and_tolerates_a_broken_link() {
        let options = Options::for_tests(1);
        let heartbeats = measure(SMALL_NODES, Detection::Heartbeats, &options).unwrap();
        let swim = measure(SMALL_NODES, Detection::Swim, &options).unwrap();
        assert!(swim.idle_messages * 4.0 < heartbeats.idle_messages);
        assert_eq!((heartbeats.false_downs, swim.false_downs), (2, 0));
        assert!(swim.detection_ms.is_some());
    }
}
