//! Tests that a broadcast published on one replica can be fetched from the others.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use crate::api::peer::PeerMessage;
use crate::api::peer::dissemination::Payload;
use crate::common::collect::heapsort;
use crate::config::dissemination::{BroadcastKind, DisseminationConfig, MembershipKind};
use crate::replica::tests::prelude::*;

/// A set of replicas with instant message delivery. Only messages to or from `cut_off` are lost.
struct Network {
    replicas: Vec<Replica>,
    ms: u64,
    cut_off: Option<NodeId>,
}

impl Network {
    fn new(nodes: u16, dissemination: Option<DisseminationConfig>) -> Network {
        let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let heartbeat_timeout_ms = 3_600_000; // No link events are sent here, so peers must not time out.
        let config =
            ClusterConfig { members: members.clone(), dissemination, heartbeat_timeout_ms, ..ClusterConfig::default() };
        let mut network = Network { replicas: Vec::new(), ms: 0, cut_off: None };
        let mut sent = Vec::new();
        for node in members {
            let (replica, output) = Replica::start(
                &Cluster::new(config.clone()).unwrap(),
                None,
                Planted::NONE,
                node,
                7,
                RecoveredState::default(),
                [node.0 as u8; 32],
                network.now(),
            )
            .expect("the configuration is valid");
            network.replicas.push(replica);
            sent.extend(output.send.into_iter().map(|send| (node, send)));
        }
        network.deliver(sent.into());
        network
    }

    fn now(&self) -> Now {
        let ns = self.ms * 1_000_000;
        Now { time: Time(ns), wall: WallTime(1_700_000_000_000_000_000 + ns) }
    }

    fn deliver(&mut self, mut sent: VecDeque<(NodeId, Send)>) {
        while let Some((from, Send { to, message, .. })) = sent.pop_front() {
            if self.cut_off.is_some_and(|node| node == to || node == from) {
                continue;
            }
            let now = self.now();
            let output = self.replicas[usize::from(to.0) - 1].step(now, Input::Peer { from, message });
            sent.extend(output.send.into_iter().map(|send| (to, send)));
        }
    }

    fn wait_ms(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds.div_ceil(10) {
            self.ms += 10;
            for index in 0..self.replicas.len() {
                if self.replicas[index].next_deadline().is_some_and(|at| at <= self.now().time) {
                    let now = self.now();
                    let output = self.replicas[index].step(now, Input::Deadline);
                    let node = NodeId(index as u16 + 1);
                    self.deliver(output.send.into_iter().map(|send| (node, send)).collect());
                }
            }
        }
    }

    fn ask(&mut self, node: u16, request: ClientRequest) -> ClientResponse {
        let now = self.now();
        let mut output =
            self.replicas[usize::from(node) - 1].step(now, Input::Client { request_id: RequestId(1), request });
        self.deliver(output.send.into_iter().map(|send| (NodeId(node), send)).collect());
        output.reply.remove(0).1
    }

    fn texts(&mut self, node: u16) -> Vec<Vec<u8>> {
        match self.ask(node, ClientRequest::Deliveries { after: 0, limit: 1_000 }) {
            ClientResponse::Deliveries { deliveries, missed: 0, .. } => {
                deliveries.into_iter().map(|delivered| delivered.payload.0).collect()
            }
            other => panic!("{other:?}"),
        }
    }
}

fn publish(text: &str) -> ClientRequest {
    ClientRequest::Publish { payload: Value(text.as_bytes().to_vec()) }
}

fn protocols() -> Vec<DisseminationConfig> {
    let with = |protocol, membership| DisseminationConfig { protocol, membership, ..DisseminationConfig::default() };
    vec![
        with(BroadcastKind::Direct, MembershipKind::Full),
        with(BroadcastKind::Periodic, MembershipKind::HyParView),
        with(BroadcastKind::Rumor, MembershipKind::Full),
        with(BroadcastKind::Tree, MembershipKind::Full),
        with(BroadcastKind::Plumtree, MembershipKind::HyParView),
        with(BroadcastKind::Plumtree, MembershipKind::Full),
    ]
}

#[test]
fn every_protocol_delivers_broadcasts_to_every_node() {
    for config in protocols() {
        let mut network = Network::new(20, Some(config.clone()));
        network.wait_ms(5_000);
        assert!(matches!(network.ask(3, publish("one")), ClientResponse::Published { .. }));
        assert!(matches!(network.ask(17, publish("two")), ClientResponse::Published { .. }));
        network.wait_ms(30_000);
        for node in 1..=20 {
            let mut texts = network.texts(node);
            heapsort(&mut texts);
            assert_eq!(texts, [b"one".to_vec(), b"two".to_vec()], "n{node}, {:?}", config.protocol);
        }
    }
}

#[test]
fn an_isolated_node_receives_missed_broadcasts_later() {
    for config in protocols() {
        let mut network = Network::new(10, Some(config.clone()));
        network.wait_ms(5_000);
        network.cut_off = Some(NodeId(9));
        network.ask(1, publish("news"));
        network.wait_ms(3_000);
        assert_eq!(network.texts(9), Vec::<Vec<u8>>::new());
        network.cut_off = None;
        network.wait_ms(30_000);
        assert_eq!(network.texts(9), [b"news".to_vec()], "{:?}", config.protocol);
    }
}

#[test]
fn the_size_of_the_archive_and_not_its_age_limits_the_missed_broadcasts() {
    for (retention, expected) in [(None, 300), (Some("100"), 100)] {
        let mut network = Network::new(3, Some(DisseminationConfig::default()));
        if let Some(kib) = retention {
            network.ask(1, ClientRequest::SetOption { name: "broadcast_retention_kib".into(), value: kib.into() });
        }
        network.wait_ms(10_000);
        network.cut_off = Some(NodeId(3));
        for _ in 0..300 {
            network.ask(1, publish("news"));
        }
        network.wait_ms(300_000);
        network.cut_off = None;
        network.wait_ms(10_000);
        assert_eq!(network.texts(3).len(), expected);
    }
}

#[test]
fn an_invalid_size_of_the_archive_is_refused() {
    let mut network = Network::new(3, Some(DisseminationConfig::default()));
    for value in ["0", "65537", "4MiB"] {
        let response =
            network.ask(1, ClientRequest::SetOption { name: "broadcast_retention_kib".into(), value: value.into() });
        assert!(
            matches!(&response, ClientResponse::Failed(error) if error.message.contains("1 to 65536")),
            "{response:?}"
        );
    }
}

#[test]
fn a_node_reports_its_place_in_the_overlay() {
    let mut network = Network::new(20, Some(DisseminationConfig::default()));
    network.wait_ms(5_000);
    let ClientResponse::Published { id } = network.ask(3, publish("one")) else { panic!("not published") };
    network.wait_ms(2_000);
    let mut parents = 0;
    for node in 1..=20 {
        let ClientResponse::Overlay(report) = network.ask(node, ClientRequest::Overlay) else { panic!("no report") };
        assert_eq!(report.node, NodeId(node));
        assert!((1..=5).contains(&report.active.len()), "{report:?}");
        assert!(report.active.is_sorted_by_key(|neighbour| neighbour.peer));
        let broadcast =
            report.broadcasts.iter().find(|broadcast| broadcast.id == id).expect("the broadcast was delivered");
        assert_eq!(broadcast.from.is_none(), node == 3);
        assert_eq!(broadcast.hops == 0, node == 3);
        assert!((1_000_000..=2_000_000).contains(&broadcast.age_us), "{broadcast:?}");
        parents += usize::from(broadcast.from.is_some_and(|from| {
            let link = report.active.iter().find(|neighbour| neighbour.peer == from);
            link.is_some_and(|link| link.eager)
        }));
    }
    // Some links have been swapped since the broadcast.
    assert!((15..=19).contains(&parents), "the link that delivered the broadcast is eager: {parents} of 19");
    let mut without = Network::new(3, None);
    assert!(matches!(without.ask(1, ClientRequest::Overlay), ClientResponse::Failed(_)));
}

#[test]
fn the_inbox_is_bounded_and_reports_missed_broadcasts() {
    let mut network = Network::new(3, Some(DisseminationConfig::default()));
    for number in 0..33_672 {
        network.ask(1, publish(&alloc::format!("{number}")));
    }
    let ClientResponse::Deliveries { deliveries, next, missed, .. } =
        network.ask(1, ClientRequest::Deliveries { after: 10, limit: 3 })
    else {
        panic!("no deliveries");
    };
    let numbers: Vec<u64> = deliveries.iter().map(|delivered| delivered.number).collect();
    assert_eq!((numbers, next, missed), (vec![905, 906, 907], 907, 894));
    let last = network.ask(1, ClientRequest::Deliveries { after: 33_672, limit: 3 });
    assert_eq!(last, ClientResponse::Deliveries { deliveries: vec![], next: 33_672, missed: 0, incarnation: 7 });
    let all = network.ask(1, ClientRequest::Deliveries { after: 0, limit: u32::MAX });
    assert!(
        matches!(all, ClientResponse::Deliveries { next: 33_672, missed: 904, .. }),
        "one response holds the inbox"
    );
}

#[test]
fn invalid_broadcast_requests_are_refused() {
    let refused = |response: ClientResponse, why: &str| match response {
        ClientResponse::Failed(error) => {
            assert_eq!(error.kind, ClientErrorKind::Refused);
            assert!(error.message.contains(why), "{}", error.message);
        }
        other => panic!("{other:?}"),
    };
    let mut without = Network::new(3, None);
    refused(without.ask(1, publish("x")), "no dissemination");
    refused(without.ask(1, ClientRequest::Deliveries { after: 0, limit: 1 }), "no dissemination");
    let mut network = Network::new(3, Some(DisseminationConfig::default()));
    let long = ClientRequest::Publish { payload: Value(vec![0; Payload::LENGTH_MAX + 1]) };
    refused(network.ask(1, long), "split it");
    refused(network.ask(1, ClientRequest::Deliveries { after: 0, limit: 0 }), "at least one");
}

#[test]
fn nodes_that_a_peer_made_up_are_not_sent_to() {
    use crate::api::peer::dissemination::{DisseminationMessage, HyParViewMessage, Priority};
    let mut network = Network::new(3, Some(DisseminationConfig::default()));
    let now = network.now();
    let message = HyParViewMessage::ShuffleReply { nodes: vec![NodeId(77), NodeId(0), NodeId(78)] };
    let made_up = |message| PeerMessage::Dissemination(DisseminationMessage::HyParView(message));
    let replica = &mut network.replicas[0];
    let mut sent = replica.step(now, Input::Peer { from: NodeId(2), message: made_up(message) }).send;
    let message = HyParViewMessage::Neighbor { priority: Priority::High };
    sent.extend(replica.step(now, Input::Peer { from: NodeId(3), message: made_up(message) }).send);
    assert!(sent.iter().all(|send| send.to.0 <= 3), "{sent:?}");
}
