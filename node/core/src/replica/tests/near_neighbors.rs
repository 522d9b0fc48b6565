//! Tests the preference for near neighbors on complete replicas, whose links are dialed on demand.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::common::rng::sub_stream;
use crate::config::dissemination::{DisseminationConfig, MembershipKind};
use crate::gossip::dissemination::Dissemination;
use crate::replica::tests::prelude::*;

const NODES: u16 = 24;
/// A handshake takes longer than any round trip.
const HANDSHAKE_MS: u64 = 200;

/// Replicas on a network with ordered links. Times are in milliseconds.
struct Network {
    replicas: Vec<Replica>,
    ms: u64,
    inputs: BTreeMap<u64, Vec<(NodeId, Input)>>,
    /// The time of the latest arrival in each direction of each link.
    links: BTreeMap<(NodeId, NodeId), u64>,
    between_zones_ms: u64,
    jitter_ms: u64,
    /// The probability that a message is lost without notice.
    loss: f64,
    rng: ChaCha8Rng,
}

fn cluster(dissemination: Option<DisseminationConfig>) -> Cluster {
    // Few nodes share a range, so most pairs have no link.
    let members = (1..=NODES).map(NodeId).collect();
    let config = ClusterConfig { members, dissemination, vnodes: 1, replication: 2, ..ClusterConfig::default() };
    Cluster::new(config).expect("the configuration is valid")
}

fn with_near_neighbors(cluster: &Cluster, near_neighbors: u8) -> Result<Cluster, crate::ConfigError> {
    Cluster::new(ClusterConfig { near_neighbors, ..cluster.config().clone() })
}

fn crosses_zones(a: NodeId, b: NodeId) -> bool {
    a.0 % 3 != b.0 % 3
}

impl Network {
    fn new(between_zones_ms: u64, jitter_ms: u64) -> Network {
        let mut dissemination = DisseminationConfig::default();
        dissemination.hyparview.swap_interval_ms = 0;
        Network::of(cluster(Some(dissemination)), between_zones_ms, jitter_ms)
    }

    fn of(cluster: Cluster, between_zones_ms: u64, jitter_ms: u64) -> Network {
        let cluster = with_near_neighbors(&cluster, 4).expect("a random slot remains");
        let (replicas, inputs, links) = Default::default();
        let rng = sub_stream(&[1; 32], "network");
        let mut network = Network { replicas, ms: 0, inputs, links, between_zones_ms, jitter_ms, loss: 0.0, rng };
        for &node in &cluster.config().members {
            let seed = network.rng.random();
            let now = network.now();
            let (replica, output) =
                Replica::start(&cluster, None, Planted::NONE, node, 1, RecoveredState::default(), seed, now)
                    .expect("the node is a member");
            network.replicas.push(replica);
            network.release(node, output);
        }
        network
    }

    fn now(&self) -> Now {
        let ns = self.ms * 1_000_000;
        Now { time: Time(ns), wall: WallTime(1_700_000_000_000_000_000 + ns) }
    }

    fn schedule(&mut self, at_ms: u64, node: NodeId, input: Input) {
        self.inputs.entry(at_ms).or_default().push((node, input));
    }

    fn release(&mut self, from: NodeId, output: Output) {
        for peer in output.hang_up {
            self.links.remove(&(peer, from));
            if self.links.remove(&(from, peer)).is_some() {
                self.schedule(self.ms + 1, peer, Input::Link { peer: from, state: Link::Down });
            }
        }
        for Send { to, message, .. } in output.send {
            if !self.links.contains_key(&(from, to)) {
                for (node, peer) in [(from, to), (to, from)] {
                    self.links.insert((node, peer), self.ms + HANDSHAKE_MS);
                    self.schedule(self.ms + HANDSHAKE_MS, node, Input::Link { peer, state: Link::Up });
                }
            }
            let latency_ms = if crosses_zones(from, to) { self.between_zones_ms } else { 1 };
            let at_ms = (self.ms + latency_ms + self.rng.random_range(0..=self.jitter_ms)).max(self.links[&(from, to)]);
            self.links.insert((from, to), at_ms);
            if !self.rng.random_bool(self.loss) {
                self.schedule(at_ms, to, Input::Peer { from, message });
            }
        }
    }

    fn run_ms(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.ms += 1;
            let now = self.now();
            let mut inputs = self.inputs.remove(&self.ms).unwrap_or_default();
            if self.ms.is_multiple_of(50) {
                inputs.extend((1..=self.replicas.len() as u16).map(|node| (NodeId(node), Input::Deadline)));
            }
            for (node, input) in inputs {
                let output = self.replicas[usize::from(node.0) - 1].step(now, input);
                self.release(node, output);
            }
        }
    }

    fn layers(&self) -> impl Iterator<Item = &Dissemination> {
        self.replicas.iter().filter_map(|replica| replica.gossip.dissemination())
    }

    fn trades(&self) -> u64 {
        self.layers().map(Dissemination::near_trades).sum()
    }

    fn assert_near_symmetric_and_full(&self) {
        let views = self.layers().zip(1..);
        let links: Vec<_> =
            views.flat_map(|(layer, node)| layer.peers().iter().map(move |peer| (NodeId(node), peer))).collect();
        assert!(links.iter().all(|(a, b)| links.contains(&(*b, *a))), "{links:?}");
        assert!(links.len() >= 5 * self.replicas.len() * 96 / 100, "{} links", links.len());
        // In a random overlay, 70% of the links cross zones.
        let crossing = links.iter().filter(|(a, b)| crosses_zones(*a, *b)).count();
        assert!((20..=50).contains(&(100 * crossing / links.len())), "{crossing} of {} links cross zones", links.len());
    }
}

#[test]
fn replicas_find_near_neighbors_despite_handshakes_and_then_settle() {
    let mut network = Network::new(40, 3);
    network.run_ms(200_000);
    network.assert_near_symmetric_and_full();
    let trades = network.trades();
    network.run_ms(200_000);
    assert!(network.trades() <= trades + 3, "{trades} trades, then {}", network.trades());
}

#[test]
fn a_large_cluster_finds_near_neighbors() {
    let members = (1..=54).map(NodeId).collect();
    let config =
        ClusterConfig { members, dissemination: Some(DisseminationConfig::default()), ..ClusterConfig::default() };
    assert!(config.is_large());
    let mut network = Network::of(Cluster::new(config).expect("the configuration is valid"), 40, 3);
    network.run_ms(100_000);
    network.assert_near_symmetric_and_full();
}

#[test]
fn views_recover_from_lost_messages() {
    let mut network = Network::new(40, 3);
    network.loss = 0.05;
    network.run_ms(60_000);
    network.loss = 0.0;
    network.run_ms(180_000);
    network.assert_near_symmetric_and_full();
}

#[test]
fn jitter_alone_causes_no_trades() {
    let mut network = Network::new(1, 30);
    network.run_ms(100_000);
    assert_eq!(network.trades(), 0);
}

#[test]
fn near_neighbors_need_hyparview_and_a_random_slot() {
    let full = DisseminationConfig { membership: MembershipKind::Full, ..DisseminationConfig::default() };
    for (dissemination, count) in [(None, 1), (Some(full), 1), (Some(DisseminationConfig::default()), 5)] {
        let cluster = with_near_neighbors(&cluster(dissemination), count - 1).expect("one less is valid");
        let error = with_near_neighbors(&cluster, count).expect_err("the count is invalid");
        assert!(error.0.contains("\nhelp: "), "{error}");
    }
}
