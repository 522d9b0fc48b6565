//! Tests of one node under `dcc`: counters, message validation, and unfinished writes during ring
//! changes.

use super::ring::{NEW, receive_member_update};
use super::*;
use crate::api::peer::RingMessage;
use crate::ring::Ring;
use crate::ring::topology::Phase;
use crate::storage::causal::{ActorId, Dot, ExchangeMessage, Update, VersionVector};
use crate::storage::disk_format;

const ID: OperationId = OperationId(9);

fn dcc(replication: u8, hints: Hints) -> ClusterConfig {
    ClusterConfig { conflict: Conflict::Dcc, replication, hints, ..config() }
}

fn causal(output: &Output) -> impl Iterator<Item = (NodeId, &CausalMessage)> {
    output.send.iter().filter_map(|send| match send.message.bare() {
        PeerMessage::Causal(message) => Some((send.to, message)),
        _ => None,
    })
}

/// Writes `k` on n1, then delivers a write from n2 that overwrites it or is concurrent with it.
fn written_twice(node: &mut Single, overwrites: bool) -> PeerMessage {
    let output = node.put(Level::One);
    let Some((_, CausalMessage::Write { update, .. })) = causal(&output).next() else { panic!("{output:?}") };
    let mut container = update.container.clone();
    let seen = if overwrites { container.vector().clone() } else { VersionVector::default() };
    container.write(&seen, Dot { actor: ActorId::of_store(A, 5), counter: 1 }, Some(Value(b"w".to_vec())));
    let update = Update { key: key("k"), container, dots: Vec::new() };
    let write = PeerMessage::Causal(CausalMessage::Write { operation: ID, update });
    node.peer(A, write.clone());
    write
}

#[test]
fn applied_writes_stale_writes_and_keys_with_siblings_are_counted() {
    for (overwrites, with_siblings) in [(true, 0), (false, 1)] {
        let mut node = Single::new(dcc(3, Hints::None), &[]);
        let again = written_twice(&mut node, overwrites);
        for _ in 0..3 {
            node.peer(A, again.clone());
        }
        assert_eq!(node.counters(["writes_applied", "writes_stale"]), [2, 3]);
        assert_eq!(node.counters(["causal_dots_made", "causal_updates_applied", "causal_updates_stale"]), [1, 1, 3]);
        assert!(node.replica.stored_counters().contains(&("causal_keys_with_siblings".into(), with_siblings)));
    }
}

#[test]
fn a_hint_goes_as_soon_as_its_owner_is_linked_and_brings_nothing_that_was_overwritten_since() {
    let mut node = Single::new(dcc(3, Hints::Coordinator), &[]);
    node.input(Input::Link { peer: B, state: Link::Down });
    written_twice(&mut node, true);
    node.input(Input::Link { peer: B, state: Link::Up });
    let output = node.pass_ms(5);
    let handed = causal(&output).find_map(|(to, message)| match message {
        CausalMessage::HandOver { updates, .. } if to == B => Some(updates[0].container.values()),
        _ => None,
    });
    assert!(matches!(handed, Some([(_, Value(value))]) if value == b"w"), "{handed:?}");
}

#[test]
fn only_the_replica_that_a_write_was_forwarded_to_decides_it() {
    let mut node = Single::new(dcc(1, Hints::None), &[]);
    let key = node.key_of(&[A]);
    let output = node.client(ClientRequest::Delete { key, level: Level::One });
    let Some((A, &CausalMessage::Forward { operation, .. })) = causal(&output).next() else { panic!("{output:?}") };
    let done = PeerMessage::Causal(CausalMessage::Forwarded { operation, error: None });
    assert_eq!([B, A].map(|from| node.peer(from, done.clone()).reply.len()), [0, 1]);
    assert!(!done.is_about_owners(), "the message is valid in any view");
}

#[test]
fn impossible_messages_are_counted_and_do_nothing() {
    let forward = |key, length| {
        let value = Some(Value(vec![7; length]));
        CausalMessage::Forward { operation: ID, key, value, seen: None, needed: Level::Count(1), primaries: 0 }
    };
    let unasked = ExchangeMessage::CompareFirst { question: 1, actor: ActorId::of_store(A, 5), mark: 0 };
    let mut node = Single::new(dcc(3, Hints::None), &[]);
    for message in [forward(key(""), 1), forward(key("k"), Value::LENGTH_MAX + 1), CausalMessage::Exchange(unasked)] {
        assert!(does_nothing(&node.peer(A, PeerMessage::Causal(message))));
    }
    assert_eq!(node.counter("messages_invalid"), 3);
}

#[test]
fn writes_at_any_for_dead_replicas_go_on_with_one_proxy_actor() {
    let mut node = Single::new(dcc(1, Hints::Coordinator), &[]);
    let key = node.key_of(&[A]);
    node.input(Input::Link { peer: A, state: Link::Down });
    for _ in 0..2 {
        let output = node.client(ClientRequest::Put { key: key.clone(), value: Value(vec![7]), level: Level::Any });
        assert_eq!((answer(&output), output.durable.puts[0].1[0]), (Some(Ok(0)), 0), "stored as a hint");
    }
    let dots: Vec<Dot> =
        node.replica.handoff.queues().joined(&key).expect("the hint is stored").container.dots().collect();
    assert!(matches!(dots[..], [first, second] if first.actor == second.actor), "{dots:?}");

    // A new view changes the keys of a preference list, so it needs a new proxy actor.
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    node.client(ClientRequest::Put { key: key.clone(), value: Value(vec![7]), level: Level::Any });
    let hint = node.replica.handoff.queues().joined(&key).expect("the hint is stored");
    assert_eq!(hint.container.dots().filter(|dot| dot.actor != dots[0].actor).count(), 1, "{hint:?}");
}

#[test]
fn a_sloppy_write_at_one_is_not_done_by_a_hint_alone() {
    let mut node = Single::new(ClusterConfig { sloppy: true, ..dcc(1, Hints::Coordinator) }, &[]);
    let key = node.key_of(&[A]);
    node.input(Input::Link { peer: A, state: Link::Down });
    node.client(ClientRequest::Put { key, value: Value(vec![7]), level: Level::One });
    assert_eq!(node.counters(["writes_hinted_only", "hints_stored"]), [0, 0]);
}

#[test]
fn a_ring_change_hints_unacknowledged_writes() {
    let mut node = Single::new(dcc(3, Hints::Coordinator), &[]);
    node.put(Level::One);
    assert_eq!(node.counter("hints_pending"), 0);
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    assert_eq!(node.counters(["hints_pending_n2", "hints_pending_n3"]), [1, 1]);
}

#[test]
fn a_write_in_flight_is_hinted_when_its_key_moves_away() {
    let mut node = Single::new(dcc(2, Hints::None), &[]);
    let later = Ring::new(&[NodeId(1), A, B, NEW], config().vnodes, 2);
    let is_lost =
        |key: &Key| node.replica.membership.ring().is_replica(NodeId(1), key) && !later.is_replica(NodeId(1), key);
    let key = (0..).map(|number| key(&format!("k{number}"))).find(is_lost).expect("n4 takes over some keys");
    node.client(ClientRequest::Put { key: key.clone(), value: Value(vec![7]), level: Level::All });
    assert!(
        receive_member_update(&mut node, NEW, Phase::Normal, b"there")
            .durable
            .deletes
            .contains(&disk_format::data_key(&key))
    );
    assert_eq!(node.counter("hints_pending"), 2);
}

#[test]
fn an_exchange_starts_when_a_neighbor_enters_the_view() {
    let mut node = Single::new(dcc(3, Hints::None), &[]);
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    let output =
        node.peer(B, PeerMessage::Ring(RingMessage::Members(node.replica.membership.topology().members().clone())));
    assert!(causal(&output).any(|(to, message)| to == B && matches!(message, CausalMessage::Exchange(_))));
}

#[test]
fn a_comparison_started_before_all_hints_arrived_does_not_count() {
    let mut node = Single::new(dcc(3, Hints::None), &[]);
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    let output =
        node.peer(B, PeerMessage::Ring(RingMessage::Members(node.replica.membership.topology().members().clone())));
    let question = causal(&output).find_map(|(_, message)| match message {
        CausalMessage::Exchange(ExchangeMessage::Request { question, .. }) => Some(*question),
        _ => None,
    });
    let view = node.replica.membership.topology().view();
    let actor = ActorId::of_store(B, 5);
    let answer = ExchangeMessage::CompareFirst {
        question: question.expect("the node sends a request immediately"),
        actor,
        mark: 0,
    };
    node.peer(B, PeerMessage::InView { view, message: PeerMessage::Causal(CausalMessage::Exchange(answer)).into() });
    let counts = [A, B].map(|hint_holder| {
        node.peer(hint_holder, PeerMessage::Ring(RingMessage::NothingKept { view }));
        node.replica.repair.awaits_comparison(B)
    });
    assert_eq!(counts, [true, false]);
}
