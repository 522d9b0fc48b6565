//! Tests of the search for neighbors: its candidates, timing and backoff.

use super::*;
use crate::api::peer::dissemination::{DisseminationMessage, HyParViewMessage, PlumtreeMessage, Priority};

/// Peers that were asked to become neighbors since the last call.
fn asked(node: &mut TestNode) -> Vec<u16> {
    let is_question = |message: &DisseminationMessage| {
        matches!(message, DisseminationMessage::HyParView(HyParViewMessage::Neighbor { .. }))
    };
    node.take_sent().iter().filter(|(_, message)| is_question(message)).map(|(to, _)| to.0).collect()
}

fn knows_of(node: &mut TestNode, peers: core::ops::Range<u16>) {
    node.views(2, HyParViewMessage::ShuffleReply { nodes: peers.map(NodeId).collect() });
}

/// The other peer that a swap evicted will send a request soon and needs the free slot.
#[test]
fn a_node_evicted_without_alternatives_waits_before_searching() {
    let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(6);
    knows_of(&mut node, 20..30);
    node.views(6, HyParViewMessage::Disconnect { alternatives: vec![] });
    node.wait_ms(999);
    assert_eq!(asked(&mut node), [], "the wait has not elapsed");
    node.wait_ms(1);
    assert_eq!(asked(&mut node).len(), 1);
}

/// An isolated node backs off less.
#[test]
fn full_peers_are_retried_with_backoff() {
    for (is_alone, expected) in [(false, 10..=40), (true, 60..=240)] {
        let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(if is_alone { 2 } else { 5 });
        knows_of(&mut node, 20..21);
        if is_alone {
            node.lose_link(2);
        }
        let mut questions = 0;
        for _ in 0..2 * 600 {
            node.wait_ms(500);
            if asked(&mut node).contains(&20) {
                questions += 1;
                node.views(20, HyParViewMessage::NeighborReply { accepted: false, replaced: None });
            }
        }
        assert!(expected.contains(&questions), "alone: {is_alone}, {questions} questions in ten minutes");
    }
}

#[test]
fn a_neighbor_request_is_dropped_only_if_the_peer_leaves() {
    for stays in [true, false] {
        let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(6);
        knows_of(&mut node, 60..61);
        node.lose_link(3);
        assert_eq!(asked(&mut node), [60]);
        let members = [1, 2, 4, 5, 6, if stays { 60 } else { 61 }];
        node.input(DisseminationInput::Members(members.map(NodeId).into()));
        node.views(60, HyParViewMessage::NeighborReply { accepted: true, replaced: None });
        assert_eq!(node.layer.peers().contains(NodeId(60)), stays);
    }
}

#[test]
fn a_newcomer_is_asked_once_and_a_neighbour_not_at_all() {
    let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(4);
    for newcomer in [2, 40, 40] {
        node.views(3, HyParViewMessage::ForwardJoin { node: NodeId(newcomer), ttl: 0 });
    }
    assert_eq!(asked(&mut node), [40]);
}

#[test]
fn exactly_one_new_neighbor_replaces_a_lazy_neighbor_as_lazy() {
    let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(3);
    node.tree(3, PlumtreeMessage::Prune);
    node.views(3, HyParViewMessage::Disconnect { alternatives: vec![] });
    for newcomer in [7, 8] {
        node.views(newcomer, HyParViewMessage::Neighbor { priority: Priority::Low });
    }
    node.gossip(2, 1, 0);
    let pushed = node.sent.iter().filter(|(_, message)| matches!(message, DisseminationMessage::Gossip { .. }));
    assert_eq!(pushed.map(|(to, _)| to.0).collect::<Vec<_>>(), [8]);
}

#[test]
fn a_lost_peer_is_tried_again_unless_it_joins_anew() {
    for (newcomer, is_tried) in [(3, false), (40, true)] {
        let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(6);
        node.lose_link(3);
        node.views(7, HyParViewMessage::Neighbor { priority: Priority::High });
        node.views(2, HyParViewMessage::ForwardJoin { node: NodeId(newcomer), ttl: 6 });
        node.take_sent();
        node.wait_ms(60_000);
        assert_eq!(asked(&mut node).contains(&3), is_tried);
    }
}
