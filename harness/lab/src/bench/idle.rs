//! Measures the traffic of an idle node at several cluster sizes: heartbeats, digests, shuffles,
//! and transport overhead on real nodes.
//!
//! With HyParView, this traffic must not grow with the cluster. With full membership, it does.

use std::collections::BTreeMap;
use std::{fmt, fs};

use anyhow::{Context, Result, anyhow};
use hearsay_core::dissemination::{DisseminationConfig, MembershipKind};
use hearsay_core::{ClientRequest, ClientResponse, ClusterConfig, NodeId, Planted};
use hearsay_sim::SimulatedCluster;
use serde::{Deserialize, Serialize};

use super::Figure;
use super::gossip::{Scope, gossiped};

/// The sizes of simulated clusters with partial views.
const SIMULATED: [u16; 4] = [10, 50, 200, 1_000];
/// The sizes of simulated clusters with full membership.
const SIMULATED_FULL: [u16; 2] = [10, 50];
/// The sizes of real clusters.
const REAL: [u16; 4] = [10, 50, 100, 200];
/// How long a simulated overlay settles.
const SETTLE_MS: u64 = 90_000;
/// The duration of the measurement after settling.
const MEASURED_MS: u64 = 30_000;
/// Traffic counts as constant up to this multiple of the traffic in the smallest cluster.
const GROWTH_MAX: f64 = 1.2;

/// Sent traffic, either as a total or per node and second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Sent {
    /// Messages between nodes.
    pub messages: f64,
    /// Heartbeats among them.
    pub heartbeats: f64,
    /// Bytes of the messages as framed.
    pub bytes: f64,
    /// UDP datagrams of real nodes, including acknowledgments and keep-alives.
    pub packets: f64,
}

impl Sent {
    /// Adds the traffic in a node's counters.
    pub(super) fn add(&mut self, counters: &BTreeMap<String, u64>) {
        for (name, count) in counters.iter().filter(|(name, _)| name.starts_with("sent_")) {
            let count = *count as f64;
            match name.as_str() {
                "sent_heartbeat_messages" => {
                    self.messages += count;
                    self.heartbeats += count;
                }
                name if name.ends_with("_messages") => self.messages += count,
                _ => self.bytes += count,
            }
        }
    }

    /// Adds the datagrams sent from a process's network namespace.
    ///
    /// # Errors
    /// Returns an error if the kernel's counters cannot be read.
    pub(super) fn add_packets(&mut self, pid: u32) -> Result<()> {
        // `procfs` fails on kernels without UDP-Lite.
        let counters = fs::read_to_string(format!("/proc/{pid}/net/snmp"))?;
        let mut lines = counters.lines().filter_map(|line| line.strip_prefix("Udp: "));
        let names = lines.next().unwrap_or_default().split(' ');
        let mut named = names.zip(lines.next().unwrap_or_default().split(' '));
        let sent = named.find(|(name, _)| *name == "OutDatagrams");
        self.packets += sent.context("the kernel's SNMP file has no OutDatagrams counter")?.1.parse::<f64>()?;
        Ok(())
    }

    /// Returns the traffic since `before`, per node and second.
    pub(super) fn since(self, before: Sent, node_seconds: f64) -> Sent {
        let rate = |now: f64, before: f64| (now - before) / node_seconds;
        Sent {
            messages: rate(self.messages, before.messages),
            heartbeats: rate(self.heartbeats, before.heartbeats),
            bytes: rate(self.bytes, before.bytes),
            packets: rate(self.packets, before.packets),
        }
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Sent { messages, heartbeats, bytes, packets } = self;
        write!(formatter, "{messages:.1} messages ({heartbeats:.1} heartbeats), {bytes:.0} bytes")?;
        if *packets > 0.0 { write!(formatter, "; {packets:.1} packets") } else { Ok(()) }
    }
}

/// Returns the total traffic that the members report in their counters.
fn total_traffic(cluster: &mut SimulatedCluster, members: &[NodeId]) -> Result<Sent, String> {
    let mut sent = Sent::default();
    let asked = members.iter().map(|node| (*node, ClientRequest::Status)).collect();
    for answer in cluster.requests(asked, 60_000) {
        match answer.map_err(|error| error.to_string())? {
            ClientResponse::Status(status) => sent.add(&status.counters),
            other => return Err(format!("unexpected response to a status request: {other:?}")),
        }
    }
    Ok(sent)
}

/// Measures the traffic of an idle simulated node per second.
fn simulated(nodes: u16, membership: MembershipKind) -> Result<Sent, String> {
    let config = ClusterConfig {
        members: (1..=nodes).map(NodeId).collect(),
        dissemination: Some(DisseminationConfig { membership, ..DisseminationConfig::default() }),
        ..ClusterConfig::default()
    };
    let mut cluster = SimulatedCluster::from_config(&config, 1, Planted::NONE).map_err(|error| error.to_string())?;
    cluster.pass(SETTLE_MS);
    let before = total_traffic(&mut cluster, &config.members)?;
    cluster.pass(MEASURED_MS);
    let after = total_traffic(&mut cluster, &config.members)?;
    Ok(after.since(before, f64::from(nodes) * MEASURED_MS as f64 / 1e3))
}

/// Measures all cluster sizes.
///
/// # Errors
/// Returns an error if a measurement fails.
pub(super) fn figures() -> Result<Vec<Figure>> {
    let mut measured = Vec::new();
    for (membership, sizes) in [(MembershipKind::HyParView, &SIMULATED[..]), (MembershipKind::Full, &SIMULATED_FULL)] {
        for &nodes in sizes {
            measured.push((false, membership, nodes, simulated(nodes, membership).map_err(|error| anyhow!(error))?));
        }
    }
    for nodes in REAL {
        let sent = gossiped(nodes, "plumtree", Scope::Idle).map_err(|error| anyhow!(error))?.idle;
        measured.push((true, MembershipKind::HyParView, nodes, sent));
    }

    // Each measurement is (whether the nodes are real, membership, cluster size, traffic).
    let line = |(real, membership, nodes, sent): &(bool, MembershipKind, u16, Sent)| {
        let same = |other: &&(bool, MembershipKind, u16, Sent)| other.0 == *real && other.1 == *membership;
        let (.., smallest, baseline) = measured.iter().find(same).expect("the list contains this measurement");
        let traffic = |sent: &Sent| if *real { sent.packets } else { sent.messages };
        let ratio = traffic(sent) / traffic(baseline);
        let goal = *membership == MembershipKind::HyParView && nodes != smallest;
        Figure {
            what: format!(
                "{nodes} {} nodes, {}: traffic per idle node per second",
                if *real { "real" } else { "simulated" },
                if *membership == MembershipKind::Full { "full membership" } else { "partial views" }
            ),
            measured: sent.to_string(),
            reference: format!("the traffic with {smallest} nodes"),
            ratio: Some(ratio),
            goal: goal.then(|| "does not grow".to_owned()),
            met: goal.then_some(ratio <= GROWTH_MAX),
        }
    };
    Ok(measured.iter().map(line).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_traffic_grows_only_with_full_membership() {
        let messages = |nodes, membership| simulated(nodes, membership).expect("the measurement succeeds").messages;
        let [few, many] = [10, 80].map(|nodes| messages(nodes, MembershipKind::HyParView));
        assert!(few > 1.0 && many < GROWTH_MAX * few, "{few:.1} messages with 10 nodes, {many:.1} with 80");
        let [few, many] = [10, 40].map(|nodes| messages(nodes, MembershipKind::Full));
        assert!(many > 3.0 * few, "{few:.1} messages with 10 nodes, {many:.1} with 40");
    }

    #[test]
    fn traffic_counters_are_summed() {
        let counters =
            [("sent_heartbeat_messages", 5), ("sent_write_messages", 2), ("sent_write_bytes", 70), ("keys", 9)];
        let mut sent = Sent::default();
        sent.add(&counters.map(|(name, count)| (name.to_owned(), count)).into());
        assert_eq!(sent, Sent { messages: 7.0, heartbeats: 5.0, bytes: 70.0, packets: 0.0 });
        sent.add_packets(std::process::id()).expect("the kernel counts datagrams");
        assert_eq!(sent.since(sent, 3.0), Sent::default());
    }
}
