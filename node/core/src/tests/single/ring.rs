//! What one node does on hearing of other members, and of other views.

use super::*;
use crate::message::RingMessage;
use crate::ring::topology::{Phase, RingMember, View};

const NEW: NodeId = NodeId(4);

fn hear_of(node: &mut Single, member: NodeId, phase: Phase, address: &[u8]) -> Output {
    let mut members = node.replica.topology.members().clone();
    members.insert(member, RingMember { phase, replaces: None, address: address.to_vec() });
    node.peer(A, PeerMessage::Ring(RingMessage::Members(members)))
}

#[test]
fn the_driver_hears_where_a_new_member_is_until_it_has_left() {
    let mut node = Single::new(config(), &[]);
    let output = hear_of(&mut node, NEW, Phase::Joining, b"there");
    assert_eq!(output.addresses, [(NEW, b"there".to_vec())]);
    assert!(output.events.contains(&Event::Ring("the ring changes: n4 is joining".into())), "{:?}", output.events);
    assert_eq!(hear_of(&mut node, NEW, Phase::Left, b"there").addresses, []);
    hear_of(&mut node, NodeId(5), Phase::Joining, &[0; RingMember::ADDRESS_MAX + 1]);
    assert_eq!(["ring_changes", "messages_invalid"].map(|name| node.counter(name)), [2, 1]);
}

#[test]
fn who_speaks_in_another_view_is_told_the_members_four_times_a_second_at_most() {
    let view = View::INITIAL;
    let of_ring = [
        RingMessage::Seen { view, settled: true },
        RingMessage::AnythingKept { view },
        RingMessage::NothingKept { view },
    ];
    let read = PeerMessage::Read { operation: OperationId(9), key: key("k"), digest_only: false };
    for message in of_ring.map(PeerMessage::Ring).into_iter().chain([read]) {
        let mut node = Single::new(config(), &[]);
        hear_of(&mut node, NEW, Phase::Left, b"");
        let members = PeerMessage::Ring(RingMessage::Members(node.replica.topology.members().clone()));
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
    let gained = keys.find(|key| !node.replica.ring.is_replica(NodeId(1), key)).expect("a third is of the others");
    hear_of(&mut node, B, Phase::Left, b"");
    let (operation, view) = (OperationId(9), node.replica.topology.view());
    for message in [
        PeerMessage::Write { operation, key: gained.clone(), version: version(1) },
        PeerMessage::Merge { operation, entries: vec![(gained.clone(), version(2))] },
    ] {
        let output = node.peer(A, PeerMessage::InView { view, message: message.into() });
        assert_eq!((output.durable.puts.len(), sends(&output)), (1, vec![]));
    }
    assert_eq!(node.counter("ring_writes_unsure"), 2);
}
