//! Tests of a leaving node: which members it waits for, and how it transfers its hints.

use super::ring::{NEW, receive_member_update};
use super::*;
use crate::api::peer::RingMessage;
use crate::common::collect::heapsort;
use crate::ring::topology::Phase;

fn with_hints(members: u16) -> Single {
    Single::new(ClusterConfig { hints: Hints::Coordinator, ..of_members(members, 3) }, &[])
}

/// Advances time by `ms` and returns the nodes that were asked to take hints for n3.
fn hint_recipients(node: &mut Single, ms: u64) -> Vec<(NodeId, OperationId)> {
    let recipient = |send: &Send| match send.message.bare() {
        PeerMessage::StandInWrite { operation, owner: B, .. } => Some((send.to, *operation)),
        _ => None,
    };
    node.pass_ms(ms).send.iter().filter_map(recipient).collect()
}

/// Returns n1 as it starts to leave, holding the given number of hints for the dead n3.
fn leaving(hints: usize) -> Single {
    let mut node = with_hints(6);
    node.input(Input::Link { peer: B, state: Link::Down });
    let keys = (0..).map(|number| key(&format!("k{number}")));
    let keys: Vec<Key> = keys.filter(|key| node.replica.membership.ring().is_replica(B, key)).take(hints).collect();
    for key in keys {
        for Send { to, message, .. } in node.client(ClientRequest::Delete { key, level: Level::One }).send {
            let PeerMessage::Write { operation, .. } = message else { panic!("{message:?}") };
            node.ack(to, operation);
        }
    }
    node.client(ClientRequest::Leave);
    node
}

#[test]
fn an_unacknowledged_hint_is_offered_to_each_remaining_member() {
    let mut asked: Vec<u16> = hint_recipients(&mut leaving(1), 10_000).iter().map(|(to, _)| to.0).collect();
    assert_eq!(asked[4], asked[0], "and then from the beginning: {asked:?}");
    asked.truncate(4);
    heapsort(&mut asked);
    assert_eq!(asked, [2, 4, 5, 6]);
}

#[test]
fn each_hint_is_dropped_when_its_transfer_is_acknowledged() {
    let mut node = leaving(2);
    let asked = (0..2_000)
        .map(|_| hint_recipients(&mut node, 1))
        .find(|asked| !asked.is_empty())
        .expect("the hints are transferred");
    for (left, (to, operation)) in [1, 0].into_iter().zip(asked) {
        node.ack(to, operation);
        assert_eq!(hint_recipients(&mut node, 100), []);
        assert_eq!(node.counters(["hints_pending", "hints_rerouted"]), [left, 2 - left]);
    }
}

#[test]
fn a_member_that_is_not_watched_is_offered_its_hint_once_before_another_is() {
    let config = ClusterConfig { vnodes: 1, heartbeat_timeout_ms: 60_000, ..of_members(60, 1) };
    let mut node = Single::new(ClusterConfig { hints: Hints::Coordinator, ..config }, &[]);
    node.silent = node.others();
    node.input(Input::Link { peer: B, state: Link::Down });
    node.client(ClientRequest::Delete { key: node.key_of(&[B]), level: Level::Any });
    // Wait until n3 is no longer considered down.
    node.ms = 2_500;
    node.client(ClientRequest::Leave);
    let mut sent = sends(&node.pass_ms(5_000));
    sent.retain(|send| send.ends_with("in another view"));
    assert!(sent.len() >= 2 && sent[0].starts_with("n3 ") && !sent[1].starts_with("n3 "), "{sent:?}");
}

#[test]
fn a_leave_waits_for_entering_members_and_new_owners() {
    let mut node = Single::new(of_members(3, 1), &[]);
    let all_settle = |node: &mut Single| {
        let seen = RingMessage::Seen { view: node.replica.membership.topology().view(), settled: true };
        for peer in [A, B, NEW] {
            node.peer(peer, PeerMessage::Ring(seen.clone()));
        }
        node.replica.membership.topology().phase(NodeId(1))
    };
    receive_member_update(&mut node, NEW, Phase::Entering, b"there");
    node.client(ClientRequest::Leave);
    let (settled, awaited) = node.replica.ring_report().taken_over;
    assert!(settled == 0 && awaited > 0, "{settled} of {awaited}");
    assert_eq!(all_settle(&mut node), Some(Phase::Leaving));
    receive_member_update(&mut node, NEW, Phase::Normal, b"there");
    assert_eq!(node.replica.membership.topology().phase(NodeId(1)), Some(Phase::Leaving));
    assert!(all_settle(&mut node) > Some(Phase::Leaving));
}

#[test]
fn a_node_that_left_refuses_clients() {
    let mut node = with_hints(4);
    receive_member_update(&mut node, NodeId(1), Phase::Left, b"");
    assert_eq!(answer(&node.get(Level::One)), Some(Err(ClientErrorKind::Unavailable)));
    assert_eq!(node.counter("requests_refused"), 1);
}

#[test]
fn a_leaving_node_is_the_last_choice_as_a_fallback() {
    let mut node = Single::new(ClusterConfig { sloppy: true, hints: Hints::Coordinator, ..of_members(5, 1) }, &[]);
    let key = node.key_of(&[B]);
    node.input(Input::Link { peer: B, state: Link::Down });
    let fallback = |node: &mut Single| node.replica.with_coordinator(|_, cx| cx.fallback_nodes(&key, &[B]))[0];
    let first = fallback(&mut node);
    receive_member_update(&mut node, first, Phase::Leaving, b"");
    assert_ne!(fallback(&mut node), first);
}
