//! Looking for neighbours: whom, when, and how often.

use super::*;
use crate::api::peer::dissemination::{DisseminationMessage, HyParViewMessage, PlumtreeMessage, Priority};

/// Peers that were asked to become neighbours since the last call.
fn asked(node: &mut Lone) -> Vec<u16> {
    let is_question = |message: &DisseminationMessage| {
        matches!(message, DisseminationMessage::HyParView(HyParViewMessage::Neighbor { .. }))
    };
    node.take_sent().iter().filter(|(_, message)| is_question(message)).map(|(to, _)| to.0).collect()
}

fn knows_of(node: &mut Lone, peers: core::ops::Range<u16>) {
    node.views(2, HyParViewMessage::ShuffleReply { nodes: peers.map(NodeId).collect() });
}

/// The other end of a swap asks soon, and would find the place taken.
#[test]
fn who_was_put_out_without_a_reason_waits_before_it_looks_for_another() {
    let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(6);
    knows_of(&mut node, 20..30);
    node.views(6, HyParViewMessage::Disconnect { alternatives: vec![] });
    node.wait_ms(999);
    assert_eq!(asked(&mut node), [], "it is not the time yet");
    node.wait_ms(1);
    assert_eq!(asked(&mut node).len(), 1);
}

/// Who has nobody may not wait long.
#[test]
fn peers_without_room_are_asked_more_and_more_seldom() {
    for (is_alone, expected) in [(false, 10..=40), (true, 60..=240)] {
        let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(if is_alone { 2 } else { 5 });
        knows_of(&mut node, 20..21);
        if is_alone {
            node.loses(2);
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
fn who_is_asked_is_forgotten_if_it_leaves_and_only_then() {
    for stays in [true, false] {
        let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(6);
        knows_of(&mut node, 60..61);
        node.loses(3);
        assert_eq!(asked(&mut node), [60]);
        let members = [1, 2, 4, 5, 6, if stays { 60 } else { 61 }];
        node.input(DisseminationInput::Members(members.map(NodeId).into()));
        node.views(60, HyParViewMessage::NeighborReply { accepted: true, replaced: None });
        assert_eq!(node.layer.peers().contains(NodeId(60)), stays);
    }
}

#[test]
fn a_newcomer_is_asked_once_and_a_neighbour_not_at_all() {
    let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(4);
    for newcomer in [2, 40, 40] {
        node.views(3, HyParViewMessage::ForwardJoin { node: NodeId(newcomer), ttl: 0 });
    }
    assert_eq!(asked(&mut node), [40]);
}

#[test]
fn the_place_of_a_lazy_neighbour_is_taken_by_one_lazy_one() {
    let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(3);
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
        let mut node = Lone::new(&overlay(), Planted::NONE).with_neighbours(6);
        node.loses(3);
        node.views(7, HyParViewMessage::Neighbor { priority: Priority::High });
        node.views(2, HyParViewMessage::ForwardJoin { node: NodeId(newcomer), ttl: 6 });
        node.take_sent();
        node.wait_ms(60_000);
        assert_eq!(asked(&mut node).contains(&3), is_tried);
    }
}
