//! Tests of how a node loses interest in a rumor in each variant of Demers et al. (1987).

use super::*;
use crate::api::peer::dissemination::{DisseminationMessage, ExchangeMessage, RumorMessage};
use crate::config::dissemination::{BroadcastKind, Direction, DisseminationConfig, Interest, LossBy, RumorConfig};

const ROUND_MS: u64 = 100;

fn node_of(direction: Direction, interest: Interest, loss_by: LossBy) -> TestNode {
    let rumor = RumorConfig { direction, interest, loss_by, k: 3, fan_out: 1, round_ms: ROUND_MS };
    TestNode::new(&DisseminationConfig { rumor, ..full(BroadcastKind::Rumor) }, Planted::NONE)
}

fn send_rumor(node: &mut TestNode, sequence: u64, feedback: bool) {
    node.receive(
        2,
        DisseminationMessage::Rumor(RumorMessage::Rumors { rumors: vec![(1, broadcast(sequence))], feedback }),
    );
}

fn feedback(was_needed: bool) -> DisseminationMessage {
    let (needed, known) = if was_needed { (vec![id(0)], vec![]) } else { (vec![], vec![id(0)]) };
    DisseminationMessage::Rumor(RumorMessage::Feedback { needed, known })
}

#[test]
fn a_counter_removes_a_rumor_after_k_blind_or_useless_contacts() {
    for direction in [Direction::Push, Direction::Pull] {
        for (interest, expected) in [(Interest::Blind, 3), (Interest::Feedback, 5)] {
            let mut node = node_of(direction, interest, LossBy::Counter);
            send_rumor(&mut node, 0, false);
            for contact in 1..=10 {
                node.wait_ms(ROUND_MS);
                if direction == Direction::Pull {
                    node.receive(3, DisseminationMessage::Rumor(RumorMessage::Pull));
                }
                node.receive(3, feedback(contact == 2 && interest == Interest::Feedback));
            }
            let counters = node.layer.counters();
            assert_eq!((counters.payloads_sent, counters.rumors_removed), (expected, 1), "{direction:?} {interest:?}");
            assert_eq!(
                counters.control_sent,
                if direction == Direction::Pull { 10 } else { 0 },
                "a pulling node sends a request in every round"
            );
        }
    }
}

#[test]
fn a_coin_ends_one_rumor_in_three_at_each_contact() {
    let mut node = node_of(Direction::Push, Interest::Blind, LossBy::Coin);
    for sequence in 0..900 {
        send_rumor(&mut node, sequence, false);
    }
    node.wait_ms(ROUND_MS);
    assert!((550..650).contains(&node.layer.state_size()), "{} are left", node.layer.state_size());
}

#[test]
fn a_rumor_stays_new_and_unshared_in_its_first_round() {
    let mut node = node_of(Direction::Pull, Interest::Feedback, LossBy::Counter);
    send_rumor(&mut node, 0, true);
    send_rumor(&mut node, 0, true);
    node.receive(3, DisseminationMessage::Rumor(RumorMessage::Pull));
    assert_eq!(node.take_sent(), vec![(NodeId(2), feedback(true)); 2]);
    node.wait_ms(ROUND_MS);
    node.take_sent();
    send_rumor(&mut node, 0, true);
    assert_eq!(node.take_sent(), [(NodeId(2), feedback(false))]);
}

#[test]
fn the_oldest_rumor_is_evicted_at_the_limit() {
    let mut node = node_of(Direction::Push, Interest::Feedback, LossBy::Counter);
    for sequence in (0..=1_024).rev() {
        send_rumor(&mut node, sequence, false);
    }
    node.wait_ms(ROUND_MS);
    let [(_, DisseminationMessage::Rumor(RumorMessage::Rumors { rumors, feedback: true }))] = &node.sent[..] else {
        panic!("{} messages", node.sent.len());
    };
    assert!(rumors.iter().map(|(_, rumor)| rumor.id.sequence).eq(0..1_024));
}

#[test]
fn new_rumors_are_first_sent_in_the_next_round() {
    let learned = DisseminationMessage::Exchange(ExchangeMessage::Messages { messages: vec![(1, broadcast(0))] });
    let published = DisseminationInput::Publish(broadcast(0).payload);
    for input in [published, DisseminationInput::Peer { from: NodeId(2), message: learned }] {
        let mut node = node_of(Direction::Push, Interest::Blind, LossBy::Counter);
        node.wait_ms(10 * ROUND_MS);
        node.input(input);
        let round = node.layer.next_deadline().expect("a round");
        assert!(round > node.now && round <= node.now.plus_ms(ROUND_MS), "{round:?}");
        node.input(DisseminationInput::Deadline);
        assert_eq!(node.layer.counters().payloads_sent, 0);
        node.wait_ms(ROUND_MS);
        assert_eq!(node.layer.counters().payloads_sent, 1);
    }
}

#[test]
fn a_removed_rumor_frees_its_slot() {
    let mut node = node_of(Direction::Push, Interest::Blind, LossBy::Counter);
    send_rumor(&mut node, 0, false);
    node.wait_ms(5 * ROUND_MS);
    for sequence in 1..=1_025 {
        send_rumor(&mut node, sequence, false);
    }
    assert_eq!(node.layer.counters().rumors_removed, 2);
}
