//! A node that leaves: whom it waits for, and who takes over what it keeps for the absent.

use super::ring::{NEW, hear_of};
use super::*;
use crate::api::peer::RingMessage;
use crate::ring::topology::Phase;

fn with_hints(members: u16) -> Single {
    Single::new(ClusterConfig { hints: Hints::Coordinator, ..of_members(members, 3) }, &[])
}

/// Who is asked to keep what is for n3, within this time.
fn keepers(node: &mut Single, ms: u64) -> Vec<(NodeId, OperationId)> {
    let keeper = |send: &Send| match send.message.bare() {
        PeerMessage::StandInWrite { operation, owner: B, .. } => Some((send.to, *operation)),
        _ => None,
    };
    node.pass_ms(ms).send.iter().filter_map(keeper).collect()
}

/// n1 leaves with hints for n3, which is dead, of so many keys.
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
fn a_hint_that_nobody_takes_is_offered_to_each_member_that_stays_in_turn() {
    let mut asked: Vec<u16> = keepers(&mut leaving(1), 10_000).iter().map(|(to, _)| to.0).collect();
    assert_eq!(asked[4], asked[0], "and then from the beginning: {asked:?}");
    asked.truncate(4);
    asked.sort_unstable();
    assert_eq!(asked, [2, 4, 5, 6]);
}

#[test]
fn a_hint_is_given_up_when_another_member_has_it_and_the_others_have_their_time() {
    let mut node = leaving(2);
    let asked = (0..2_000).map(|_| keepers(&mut node, 1)).find(|asked| !asked.is_empty()).expect("they go on");
    for (left, (to, operation)) in [1, 0].into_iter().zip(asked) {
        node.ack(to, operation);
        assert_eq!(keepers(&mut node, 100), []);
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
    // Long enough for its failure to be forgiven.
    node.ms = 2_500;
    node.client(ClientRequest::Leave);
    let mut sent = sends(&node.pass_ms(5_000));
    sent.retain(|send| send.ends_with("in another view"));
    assert!(sent.len() >= 2 && sent[0].starts_with("n3 ") && !sent[1].starts_with("n3 "), "{sent:?}");
}

#[test]
fn it_waits_for_a_member_that_enters_and_for_those_that_take_over() {
    let mut node = Single::new(of_members(3, 1), &[]);
    let all_settle = |node: &mut Single| {
        let seen = RingMessage::Seen { view: node.replica.membership.topology().view(), settled: true };
        [A, B, NEW].into_iter().for_each(|peer| drop(node.peer(peer, PeerMessage::Ring(seen.clone()))));
        node.replica.membership.topology().phase(NodeId(1))
    };
    hear_of(&mut node, NEW, Phase::Entering, b"there");
    node.client(ClientRequest::Leave);
    let (settled, awaited) = node.replica.ring_report().taken_over;
    assert!(settled == 0 && awaited > 0, "{settled} of {awaited}");
    assert_eq!(all_settle(&mut node), Some(Phase::Leaving));
    hear_of(&mut node, NEW, Phase::Normal, b"there");
    assert_eq!(node.replica.membership.topology().phase(NodeId(1)), Some(Phase::Leaving));
    assert!(all_settle(&mut node) > Some(Phase::Leaving));
}

#[test]
fn who_has_left_sends_clients_elsewhere() {
    let mut node = with_hints(4);
    hear_of(&mut node, NodeId(1), Phase::Left, b"");
    assert_eq!(answer(&node.get(Level::One)), Some(Err(ClientErrorKind::Unavailable)));
    assert_eq!(node.counter("requests_refused"), 1);
}

#[test]
fn who_leaves_is_the_last_choice_as_a_fallback() {
    let mut node = Single::new(ClusterConfig { sloppy: true, hints: Hints::Coordinator, ..of_members(5, 1) }, &[]);
    let key = node.key_of(&[B]);
    node.input(Input::Link { peer: B, state: Link::Down });
    let fallback = |node: &mut Single| node.replica.with_coordinator(|_, cx| cx.fallback_nodes(&key, &[B]))[0];
    let first = fallback(&mut node);
    hear_of(&mut node, first, Phase::Leaving, b"");
    assert_ne!(fallback(&mut node), first);
}
