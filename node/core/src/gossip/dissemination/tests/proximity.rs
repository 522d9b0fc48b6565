//! Tests of the trades for near neighbors on a single node.

use rand::RngExt;

use super::*;
use crate::api::peer::dissemination::DisseminationMessage::Proximity;
use crate::api::peer::proximity::ProximityMessage::{Accept, Offer, Ping, Pong, Refuse, Replace, Switch};
use crate::api::peer::proximity::{Costs, TradeId};
use crate::common::rng::sub_stream;

fn trade(initiator: u16, old: u16) -> TradeId {
    TradeId { initiator: NodeId(initiator), old: NodeId(old) }
}

/// Takes the sent messages, and returns the recipient and the nonce of each PING.
fn pings(node: &mut TestNode) -> Vec<(u16, u16)> {
    let ping = |(to, message): (NodeId, _)| match message {
        Proximity(Ping(nonce)) => Some((to.0, nonce)),
        _ => None,
    };
    node.take_sent().into_iter().filter_map(ping).collect()
}

/// Returns a node that has measured its neighbors 2 to 6. Only those in `far` take time to answer.
fn measured(count: u8, far: &[u16]) -> TestNode {
    let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(6);
    node.layer.set_near_neighbors(count, &[3; 32], Time(0));
    node.wait_ms(2_000);
    let (mut slow, mut fast): (Vec<_>, Vec<_>) = pings(&mut node).into_iter().partition(|(to, _)| far.contains(to));
    for (pending, delay_ms) in [(&mut fast, 0), (&mut slow, 80)] {
        while !pending.is_empty() {
            node.wait_ms(delay_ms);
            for (peer, nonce) in pending.iter() {
                node.receive(*peer, Proximity(Pong(*nonce)));
            }
            *pending = pings(&mut node);
        }
    }
    node
}

/// Asks the node to replace each neighbor in turn, and returns the neighbors that it keeps.
fn kept_neighbors(node: &mut TestNode) -> Vec<u16> {
    for peer in 2..=6 {
        node.receive(peer + 10, Proximity(Switch(trade(peer, 1))));
    }
    assert_eq!(node.layer.peers().len(), 5);
    (2..=6).filter(|peer| node.layer.peers().contains(NodeId(*peer))).collect()
}

#[test]
fn a_handshake_does_not_count_toward_the_round_trip_time() {
    let mut node = measured(4, &[2, 3, 4, 5, 6]);
    node.views(2, HyParViewMessage::ShuffleReply { nodes: vec![NodeId(20)] });
    for delay_ms in [500, 1, 1, 1, 1] {
        let ping = (0..3_000).find_map(|_| {
            node.wait_ms(1);
            pings(&mut node).into_iter().find(|(to, _)| *to == 20)
        });
        node.wait_ms(delay_ms);
        node.receive(20, Proximity(Pong(ping.expect("the candidate is measured").1)));
    }
    let offer = |old| (NodeId(20), Proximity(Offer(trade(1, old), Costs { before: 800, after: 20 })));
    assert!((2..=6).any(|old| node.sent.contains(&offer(old))), "{:?}", node.sent);
}

#[test]
fn random_neighbors_are_never_traded() {
    for count in 0..=5 {
        assert_eq!(kept_neighbors(&mut measured(count, &[2, 3, 4, 5, 6])).len(), usize::from(5 - count));
    }
}

#[test]
fn the_last_far_neighbor_is_never_traded() {
    for far in 2..=6 {
        assert!(kept_neighbors(&mut measured(4, &[far])).contains(&far), "n{far}");
    }
}

#[test]
fn a_trade_blocks_other_trades_until_it_times_out() {
    let mut node = measured(4, &[2, 3, 4, 5, 6]);
    node.receive(20, Proximity(Offer(trade(20, 21), Costs { before: 800, after: 10 })));
    assert_eq!(kept_neighbors(&mut node).len(), 5);
    node.wait_ms(8_000);
    assert_eq!(kept_neighbors(&mut node).len(), 1);
}

#[test]
fn a_late_acceptance_is_answered_with_disconnect() {
    let mut node = measured(4, &[2, 3]);
    node.receive(20, Proximity(Accept(trade(1, 2))));
    let disconnect = DisseminationMessage::HyParView(HyParViewMessage::Disconnect { alternatives: Vec::new() });
    assert_eq!(node.take_sent(), [(NodeId(20), disconnect)]);
}

#[test]
fn a_node_without_near_neighbors_only_disconnects_non_neighbors() {
    let mut node = TestNode::new(&overlay(), Planted::NONE).with_neighbors(6);
    node.receive(2, Proximity(Ping(1)));
    node.receive(20, Proximity(Ping(1)));
    let disconnect = DisseminationMessage::HyParView(HyParViewMessage::Disconnect { alternatives: Vec::new() });
    assert_eq!(node.take_sent(), [(NodeId(20), disconnect)]);
}

#[test]
fn measurements_back_off_in_a_stable_view() {
    let mut node = measured(4, &[2, 3, 4, 5, 6]);
    node.views(2, HyParViewMessage::ShuffleReply { nodes: (20..50).map(NodeId).collect() });
    node.wait_ms(600_000);
    node.take_sent();
    node.wait_ms(1_200_000);
    let measurements = pings(&mut node).len();
    assert!((15..=45).contains(&measurements), "{measurements}");
}

#[test]
fn arbitrary_messages_keep_the_state_valid_and_bounded() {
    for seed in 0..50 {
        let mut rng = sub_stream(&[seed; 32], "messages");
        let mut node = measured(4, &[2, 3, 4, 5, 6]);
        for _ in 0..500 {
            let [initiator, old, before, after] = [(); 4].map(|()| rng.random_range(0..12_u16).wrapping_sub(1));
            let id = trade(initiator, old);
            let costs = Costs { before, after };
            let messages =
                [Ping(before), Pong(before), Offer(id, costs), Replace(id, costs), Switch(id), Accept(id), Refuse(id)];
            node.receive(rng.random_range(1..12), Proximity(messages[rng.random_range(0..messages.len())]));
            node.wait_ms(rng.random_range(0..100));
            assert!(node.take_sent().iter().all(|(to, _)| to.0 > 1), "seed {seed}");
            assert!(node.layer.flaw().is_none() && node.layer.state_size() < 25, "seed {seed}");
        }
        assert!(node.layer.counters().messages_invalid > 0, "seed {seed}");
    }
}
