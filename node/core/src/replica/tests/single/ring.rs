//! Tests of how a node reacts to membership changes and to messages from other views.

use super::*;
use crate::api::peer::RingMessage;
use crate::ring::topology::{Phase, RingMember, View};

pub(super) const NEW: NodeId = NodeId(4);

pub(super) fn receive_member_update(node: &mut Single, member: NodeId, phase: Phase, address: &[u8]) -> Output {
    let mut members = node.replica.membership.topology().members().clone();
    members.insert(member, RingMember { phase, replaces: None, address: address.to_vec(), moves: 0 });
    node.peer(A, PeerMessage::Ring(RingMessage::Members(members)))
}

#[test]
fn the_driver_hears_where_a_new_member_is_until_it_has_left() {
    let mut node = Single::new(config(), &[]);
    let output = receive_member_update(&mut node, NEW, Phase::Joining, b"there");
    assert_eq!(output.addresses, [(NEW, b"there".to_vec())]);
    assert!(output.events.contains(&Event::Ring("the ring changes: n4 is joining".into())), "{:?}", output.events);
    assert_eq!(receive_member_update(&mut node, NEW, Phase::Left, b"there").addresses, []);
    receive_member_update(&mut node, NodeId(5), Phase::Joining, &[0; RingMember::ADDRESS_MAX + 1]);
    assert_eq!(["ring_changes", "messages_invalid"].map(|name| node.counter(name)), [2, 1]);
}

#[test]
fn a_peer_in_another_view_gets_the_members_at_most_four_times_a_second() {
    let view = View::INITIAL;
    let of_ring = [
        RingMessage::Seen { view, settled: true },
        RingMessage::AnythingKept { view },
        RingMessage::NothingKept { view },
    ];
    let read = PeerMessage::Read { operation: OperationId(9), key: key("k"), digest_only: false };
    for message in of_ring.map(PeerMessage::Ring).into_iter().chain([read]) {
        let mut node = Single::new(config(), &[]);
        receive_member_update(&mut node, NEW, Phase::Left, b"");
        let members = PeerMessage::Ring(RingMessage::Members(node.replica.membership.topology().members().clone()));
        for (ms, times) in [(300, 1), (301, 0), (549, 0), (550, 1)] {
            node.ms = ms;
            let sent: Vec<_> =
                node.peer(B, message.clone()).send.into_iter().map(|send| (send.to, send.message)).collect();
            assert_eq!(sent, vec![(B, members.clone()); times], "{message:?} at {ms} ms");
        }
    }
}

#[test]
fn a_write_to_a_range_that_was_just_gained_is_stored_and_not_acknowledged() {
    let mut node = Single::new(ClusterConfig { replication: 2, ..config() }, &[]);
    let mut keys = (0..100).map(|number| key(&format!("k{number}")));
    let gained = keys
        .find(|key| !node.replica.membership.ring().is_replica(NodeId(1), key))
        .expect("a third of the keys belong to other nodes");
    receive_member_update(&mut node, B, Phase::Left, b"");
    let operation = OperationId(9);
    let view = node.replica.membership.topology().view();
    for message in [
        PeerMessage::Write { operation, key: gained.clone(), version: version(1) },
        PeerMessage::Merge { operation, entries: vec![(gained.clone(), version(2))] },
    ] {
        let output = node.peer(A, PeerMessage::InView { view, message: message.into() });
        assert_eq!((output.durable.puts.len(), sends(&output)), (1, vec![]));
    }
    assert_eq!(node.counter("ring_writes_unsure"), 2);
    let output = node.client(ClientRequest::Delete { key: gained, level: Level::One });
    assert_eq!((output.durable.puts.len(), answer(&output)), (1, None), "nor does a coordinator count that copy");
}

#[test]
fn shares_pending_ranges_and_overlapping_changes_are_reported() {
    let mut node = Single::new(config(), &[]);
    let report = node.replica.ring_report();
    assert!(report.ranges_pending == 0 && report.members.iter().all(|member| member.share == 10_000), "{report:?}");
    for (joiner, overlaps) in [(4, 0), (5, 1), (6, 2)] {
        let output = receive_member_update(&mut node, NodeId(joiner), Phase::Joining, b"there");
        assert!(!output.events.contains(&Event::CaughtUp), "the node had already caught up");
        assert_eq!(node.marks([CoverageProbe::TwoChanges]), [overlaps]);
    }
    assert!(node.replica.ring_report().ranges_pending > 0);
}

#[test]
fn conflicting_addresses_resolve_deterministically() {
    let mut node = Single::new(config(), &[]);
    receive_member_update(&mut node, NodeId(5), Phase::Left, b"gone");
    receive_member_update(&mut node, NEW, Phase::Joining, b"b");
    assert_eq!(receive_member_update(&mut node, NEW, Phase::Joining, b"a").addresses, []);
    assert_eq!(receive_member_update(&mut node, NEW, Phase::Joining, b"c").addresses, [(NEW, b"c".to_vec())]);
    node.ms = 1_000;
    let sent = node.peer(B, PeerMessage::Ring(RingMessage::AnythingKept { view: View::INITIAL })).send;
    let [Send { message: PeerMessage::Ring(RingMessage::Members(members)), .. }] = &sent[..] else {
        panic!("{sent:?}")
    };
    assert_eq!([NEW, NodeId(5)].map(|node| &members[&node].address[..]), [&b"c"[..], b""]);
}

#[test]
fn a_new_link_hears_the_view_and_then_the_writes_that_it_had_refused() {
    let mut node = Single::new(config(), &[]);
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    let view = node.replica.membership.topology().view();
    let linked = node.input(Input::Link { peer: B, state: Link::Up }).send;
    assert!(
        linked.iter().any(|send| matches!(send.message, PeerMessage::Ring(RingMessage::Seen { .. }))),
        "{linked:?}"
    );
    node.put(Level::All);
    for again in [1, 0] {
        let sent = node.peer(B, PeerMessage::Ring(RingMessage::Seen { view, settled: false })).send;
        assert_eq!(sent.iter().filter(|send| matches!(send.message.bare(), PeerMessage::Write { .. })).count(), again);
    }
}

#[test]
fn a_bounded_number_of_linked_non_members_is_tolerated() {
    let mut node = Single::new(config(), &[]);
    for peer in 100..=1_124 {
        node.input(Input::Link { peer: NodeId(peer), state: Link::Up });
    }
    node.input(Input::Link { peer: NodeId(100), state: Link::Down });
    for (non_member, invalid) in [(1_123, 0), (1_124, 1), (100, 2)] {
        node.peer(NodeId(non_member), PeerMessage::Heartbeat);
        assert_eq!(node.counter("messages_invalid"), invalid, "n{non_member}");
    }
}

#[test]
fn pending_ranges_are_neither_read_nor_scanned() {
    let mut node = Single::new(of_members(3, 1), &[]);
    receive_member_update(&mut node, B, Phase::Leaving, b"");
    let is_pending = |key: &Key| {
        node.replica.storage.lww().table.owns(key) && !node.replica.membership.ring().is_replica(NodeId(1), key)
    };
    let pending =
        (0..).map(|number| key(&format!("k{number}"))).find(is_pending).expect("n1 takes over some keys of n3");
    let own = node.key_of(&[NodeId(1)]);
    let operation = OperationId(9);
    let view = node.replica.membership.topology().view();
    let mut ask = |message: PeerMessage| node.peer(A, PeerMessage::InView { view, message: message.into() }).send;
    for (key, answers) in [(&pending, 0), (&own, 1)] {
        ask(PeerMessage::Write { operation, key: key.clone(), version: version(1) });
        assert_eq!(ask(PeerMessage::Read { operation, key: key.clone(), digest_only: false }).len(), answers);
    }
    let page = ask(PeerMessage::Scan { operation, range: KeyRange::prefix(b""), limit: 9 });
    let PeerMessage::ScanReply { answer, .. } = page[0].message.bare() else { panic!("{page:?}") };
    assert_eq!(*answer, ScanAnswer::Page { entries: vec![(own, version(1))], more: false });
}

#[test]
fn existing_ranges_stay_synced_when_a_node_gains_ranges() {
    let mut node = Single::new(of_members(3, 2), &[]);
    let had = node.key_of(&[NodeId(1), A]);
    let gained = node.key_of(&[A, B]);
    receive_member_update(&mut node, NEW, Phase::Left, b"");
    assert!(node.replica.membership.has_synced(&had));
    receive_member_update(&mut node, B, Phase::Left, b"");
    let mut keys = (0..100).map(|number| key(&format!("k{number}")));
    assert!(!node.replica.membership.has_synced(&gained) && keys.any(|key| node.replica.membership.has_synced(&key)));
}
