//! Tests with full membership: the static tree, direct mail, Plumtree and membership changes.

use super::*;
use crate::api::peer::dissemination::{DisseminationMessage, ExchangeMessage, Message, MessageId, PlumtreeMessage};
use crate::config::dissemination::{BroadcastKind, DisseminationConfig, ExchangeConfig};

/// Node 7 of a hundred.
fn node_seven(config: &DisseminationConfig) -> TestNode {
    let members = (1..=100).map(NodeId).collect();
    let (layer, _) = Dissemination::boot(config, Planted::NONE, NodeId(7), 7, members, &[3; 32], Time(0));
    TestNode { layer, now: Time(0), sent: Vec::new(), delivered: 0 }
}

fn gossiped_to(node: &mut TestNode) -> Vec<u16> {
    let is_gossip = |message: &DisseminationMessage| matches!(message, DisseminationMessage::Gossip { .. });
    node.take_sent().iter().filter(|(_, message)| is_gossip(message)).map(|(to, _)| to.0).collect()
}

#[test]
fn a_broadcast_goes_to_the_parent_and_children_except_its_sender() {
    let mut config = full(BroadcastKind::Tree);
    config.tree.fan_out = 3;
    let mut node = node_seven(&config);
    node.input(DisseminationInput::Publish(broadcast(0).payload));
    assert_eq!(gossiped_to(&mut node), [2, 20, 21, 22]);
    node.gossip(21, 0, 1);
    assert_eq!(gossiped_to(&mut node), [2, 20, 22]);
    node.receive(2, DisseminationMessage::Exchange(ExchangeMessage::Messages { messages: vec![(1, broadcast(1))] }));
    assert_eq!(gossiped_to(&mut node), [20, 21, 22], "this includes broadcasts from an exchange");
}

#[test]
fn messages_of_another_protocol_are_invalid() {
    let exchange = ExchangeConfig::default();
    for (protocol, delivered, invalid) in [(BroadcastKind::Direct, 1, 1), (BroadcastKind::Periodic, 0, 2)] {
        let mut node = node_seven(&DisseminationConfig { exchange: exchange.clone(), ..full(protocol) });
        assert_eq!((node.layer.state_size(), node.layer.flaw()), (0, None));
        node.gossip(2, 0, 1);
        node.tree(2, PlumtreeMessage::Prune);
        assert_eq!((node.delivered, node.layer.counters().messages_invalid), (delivered, invalid), "{protocol:?}");
    }
}

#[test]
fn the_links_of_plumtree_follow_the_members() {
    let mut node = node_seven(&full(BroadcastKind::Plumtree));
    for (members, expected) in [(&[2, 3, 7][..], &[2, 3][..]), (&[3, 7, 200], &[3, 200]), (&[7], &[])] {
        node.input(DisseminationInput::Members(members.iter().copied().map(NodeId).collect()));
        let (eager, lazy) = links(&node);
        let mut all = [eager, lazy].concat();
        all.sort_unstable();
        assert_eq!((&all[..], node.layer.peers().is_empty()), (expected, expected.is_empty()));
    }
}

#[test]
fn only_a_transient_broadcast_expires_after_a_minute() {
    let mut node = node_seven(&full(BroadcastKind::Direct));
    node.gossip(2, 0, 1);
    node.layer.set_transient_tag(node.layer.log().held(id(0)).expect("it is archived").payload.0[0]);
    node.gossip(2, 1, 1);
    for (ms, is_held) in [(59_999, true), (2, false)] {
        node.wait_ms(ms);
        assert_eq!([0, 1].map(|sequence| node.layer.log().held(id(sequence)).is_some()), [true, is_held]);
    }
}

#[test]
fn the_least_recently_heard_origin_is_evicted() {
    let mut node = node_seven(&full(BroadcastKind::Direct));
    let id_with = |incarnation| MessageId { incarnation, ..id(0) };
    for incarnation in (0..=crate::gossip::dissemination::log::WINDOWS_MAX as u64).rev() {
        let message = Message { id: id_with(incarnation), ..broadcast(0) };
        node.receive(2, DisseminationMessage::Gossip { round: 1, message });
    }
    let is_known = |incarnation| node.layer.log().is_known(id_with(incarnation));
    assert!(is_known(0) && is_known(1) && !is_known(crate::gossip::dissemination::log::WINDOWS_MAX as u64));
}

#[test]
fn announcements_beyond_eight_of_one_broadcast_or_a_thousand_broadcasts_are_dropped() {
    let mut node = node_seven(&full(BroadcastKind::Plumtree));
    for peer in 10..19 {
        node.tree(peer, PlumtreeMessage::IHave { announced: vec![(id(0), 1)] });
    }
    assert_eq!(node.layer.counters().announcements_dropped, 1);
    for sequence in 1..=1_024 {
        node.tree(2, PlumtreeMessage::IHave { announced: vec![(id(sequence), 1)] });
    }
    assert_eq!((node.layer.counters().announcements_dropped, node.layer.flaw()), (2, None));
}

#[test]
fn queued_announcements_violate_no_invariant() {
    let mut node = node_seven(&full(BroadcastKind::Plumtree));
    node.tree(3, PlumtreeMessage::Prune);
    node.gossip(2, 0, 1);
    assert_eq!(node.layer.flaw(), None);
}
