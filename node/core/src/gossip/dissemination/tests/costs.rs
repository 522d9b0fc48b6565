//! Tests of the counters that `gossip-cost` and the claims rely on, and of the archive's limits.

use super::*;
use crate::api::peer::dissemination::{
    DisseminationMessage, ExchangeMessage, HyParViewMessage, Message, Payload, PlumtreeMessage, RumorMessage,
};
use crate::config::dissemination::BroadcastKind;
use crate::gossip::dissemination::log::{HELD_BYTES_MAX, HELD_MAX, SPAN};

fn node() -> TestNode {
    TestNode::new(&overlay(), Planted::NONE).with_neighbors(4)
}

fn of_length(sequence: u64, length: usize) -> Message {
    Message { id: id(sequence), payload: Payload(vec![0; length].into()) }
}

#[test]
fn published_broadcasts_are_sent_and_counted() {
    let mut node = node();
    let before = node.layer.counters();
    node.tree(4, PlumtreeMessage::Prune);
    node.input(DisseminationInput::Publish(broadcast(0).payload));
    node.wait_ms(20);
    let sent: Vec<_> = node.sent.iter().map(|(to, message)| (to.0, message.payloads())).collect();
    assert_eq!(sent, [(2, 1), (3, 1), (4, 0)]);
    let bytes = |place: usize| node.sent[place].1.bytes() as u64;
    let mut expected = DisseminationCounters {
        published: 1,
        delivered: 1,
        payloads_sent: 2,
        payload_bytes_sent: bytes(0) + bytes(1),
        control_sent: 1,
        control_bytes_sent: bytes(2),
        ..DisseminationCounters::default()
    };
    expected.add(&before);
    assert_eq!(node.layer.counters(), expected);
    assert_eq!(expected.by_name()["payloads_sent"], expected.payloads_sent);
}

#[test]
fn each_repair_of_the_tree_is_counted() {
    let mut node = node();
    node.gossip(2, 0, 9);
    node.gossip(3, 0, 9);
    for (hops, optimised) in [(2, 0), (1, 1)] {
        node.tree(3, PlumtreeMessage::IHave { announced: vec![(id(0), hops)] });
        assert_eq!(node.layer.counters().optimised, optimised, "a path must be seven hops shorter");
    }
    node.tree(4, PlumtreeMessage::Graft { id: Some(id(5)) });
    node.tree(4, PlumtreeMessage::IHave { announced: vec![(id(6), 1); 2] });
    node.wait_ms(30_000);
    let counters = node.layer.counters();
    assert_eq!((counters.payloads_received, counters.payloads_duplicate, counters.delivered), (2, 1, 1));
    assert_eq!((counters.prunes_sent, counters.grafts_sent, counters.grafts_in_vain), (2, 2, 1));
    assert_eq!((counters.announcements_dropped, counters.missing_expired), (1, 1));
}

#[test]
fn broadcasts_from_an_exchange_are_announced() {
    let mut node = node();
    let message = DisseminationMessage::Exchange(ExchangeMessage::Messages { messages: vec![(3, broadcast(0))] });
    assert_eq!(message.payloads(), 1);
    node.receive(2, message);
    assert_eq!((node.layer.counters().delivered_by_exchange, node.layer.state_size()), (1, 2));
    node.wait_ms(20);
    assert_eq!(node.sent_tree(), [3, 4].map(|to| (to, PlumtreeMessage::IHave { announced: vec![(id(0), 3)] })));
}

#[test]
fn a_broadcast_is_not_sent_back_to_grafted_peers() {
    let mut node = node();
    for peer in [2, 3] {
        node.tree(peer, PlumtreeMessage::IHave { announced: vec![(id(0), 1)] });
    }
    node.wait_ms(400);
    node.take_sent();
    node.gossip(3, 0, 2);
    assert_eq!(node.sent.iter().map(|(to, _)| to.0).collect::<Vec<_>>(), [4]);
}

#[test]
fn invalid_messages_are_counted_and_dropped() {
    let mut node = TestNode::new(&full(BroadcastKind::Plumtree), Planted::NONE);
    assert_eq!(links(&node).0.len(), 99, "with full membership the tree begins with all links");
    let long = of_length(0, Payload::TAGGED_MAX + 1);
    let invalid = [
        (2, DisseminationMessage::Gossip { round: 1, message: long.clone() }),
        (2, DisseminationMessage::Exchange(ExchangeMessage::Messages { messages: vec![(1, long)] })),
        (2, DisseminationMessage::HyParView(HyParViewMessage::Join)),
        (2, DisseminationMessage::Rumor(RumorMessage::Pull)),
        (1, DisseminationMessage::Gossip { round: 1, message: broadcast(0) }),
    ];
    for (count, (from, message)) in (1..).zip(invalid) {
        node.receive(from, message);
        assert_eq!((node.layer.counters().messages_invalid, node.delivered, node.sent.len()), (count, 0, 0));
    }
    node.receive(2, DisseminationMessage::Gossip { round: 1, message: of_length(0, Payload::TAGGED_MAX) });
    assert_eq!(node.delivered, 1);
}

#[test]
fn the_archive_is_filled_to_its_bounds_and_then_drops_the_oldest() {
    for (length, capacity) in [(1, HELD_MAX), (Payload::LENGTH_MAX, HELD_BYTES_MAX / Payload::LENGTH_MAX)] {
        let mut node = node();
        for sequence in 0..capacity as u64 + 2 {
            node.receive(2, DisseminationMessage::Gossip { round: 1, message: of_length(sequence, length) });
        }
        assert_eq!((node.layer.counters().archive_overflows, node.layer.log().ids().next()), (2, Some(id(2))));
    }
}

#[test]
fn gaps_that_fall_out_of_the_window_are_given_up() {
    let mut node = node();
    for sequence in [0, 2, 5, SPAN + 4] {
        node.gossip(2, sequence, 1);
    }
    assert_eq!(node.layer.counters().given_up, 3, "1, 3 and 4");
    assert_eq!([4, 5, 6].map(|sequence| node.layer.log().is_known(id(sequence))), [true, true, false]);
}
