//! Tests of how cluster metadata affects the other layers of a node.

use CoverageProbe::{IncarnationRaised, MembersChanged, MetadataExchanged};

use super::ring::receive_member_update;
use super::*;
use crate::api::peer::metadata::MetadataMessage;
use crate::config::dissemination::{DisseminationConfig, MembershipKind};
use crate::ring::topology::Phase;
use crate::storage::metadata::map::{Name, Record};
use crate::storage::metadata::members::{Member, MemberRecord};

fn gossiping(membership: MembershipKind) -> Single {
    let dissemination = Some(DisseminationConfig { membership, ..DisseminationConfig::default() });
    Single::new(ClusterConfig { dissemination, hints: Hints::Coordinator, ..config() }, &[])
}

fn failure_mark(node: NodeId) -> PeerMessage {
    let record = MemberRecord::Known { member: Member::configured(node, config().vnodes), down: Some(A) };
    let records = vec![(Name::Member(node), Record::Member(record))];
    PeerMessage::Metadata(MetadataMessage::Records { records, wanted: Vec::new() })
}

#[test]
fn only_a_mark_on_this_node_raises_its_incarnation_once() {
    let mut node = gossiping(MembershipKind::Full);
    for (down, marks) in [(B, [1, 0, 0]), (NodeId(1), [2, 1, 0]), (NodeId(1), [2, 1, 0])] {
        node.peer(A, failure_mark(down));
        assert_eq!(node.marks([MetadataExchanged, IncarnationRaised, MembersChanged]), marks);
    }
}

#[test]
fn a_node_without_metadata_counts_it_as_invalid() {
    let mut node = Single::new(config(), &[]);
    assert!(does_nothing(&node.peer(A, failure_mark(B))));
    assert_eq!(node.counter("messages_invalid"), 1);
}

#[test]
fn a_member_that_left_is_removed_from_the_overlay() {
    let mut node = gossiping(MembershipKind::Full);
    assert_eq!(node.counter("dissemination_neighbours"), 2);
    receive_member_update(&mut node, B, Phase::Left, b"");
    assert_eq!(node.counters(["dissemination_neighbours", "dissemination_flaws"]), [1, 0]);
    assert_eq!(node.marks([MembersChanged]), [1]);
}

#[test]
fn a_status_shows_the_overlay_only_where_it_is_a_partial_view() {
    for (membership, is_shown) in [(MembershipKind::Full, false), (MembershipKind::HyParView, true)] {
        assert_eq!(gossiping(membership).replica.status().overlay.is_some(), is_shown);
    }
}

#[test]
fn a_shorter_window_holds_for_the_next_hint() {
    let mut node = gossiping(MembershipKind::Full);
    node.input(Input::Link { peer: B, state: Link::Down });
    node.ask(ClientRequest::SetOption { name: "hint_window_ms".into(), value: "1000".into() });
    for (ms, outside) in [(0, 0), (1_000, 0), (1_001, 1)] {
        node.ms = ms;
        node.put(Level::One);
        assert_eq!(node.counters(["metadata_options", "hints_outside_window"]), [1, outside], "at {ms} ms");
    }
}
