//! Pins the frames that running nodes and clients expect. A change to one of them needs a new protocol version.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::client::{ClientRequest, ClientResponse};
use crate::api::level::{Level, WriteOptions};
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::dissemination::DisseminationMessage;
use crate::api::peer::proximity::{Costs, ProximityMessage, TradeId};
use crate::api::peer::retirement::{RetirementReport, RetirementStep};
use crate::api::peer::{ExpiryMessage, NewerVersion, OperationId, PeerMessage, RingMessage};
use crate::api::status::StatusReport;
use crate::common::codec;
use crate::common::types::{Key, NodeId, WallTime};
use crate::ring::topology::{RingMember, View};

#[track_caller]
fn assert_frame<T: Serialize + DeserializeOwned + PartialEq + Debug>(message: T, frame: &[u8]) {
    assert_eq!(codec::encode(&message), frame);
    assert_eq!(codec::decode(frame), Ok(message));
}

#[test]
fn a_level_of_zones_travels_as_a_reserved_count() {
    let get = |level| ClientRequest::Get { key: Key(vec![7]), level };
    assert_frame(get(Level::Quorum), &[6, 1, 1, 7, 3]);
    assert_frame(get(Level::Any), &[6, 1, 1, 7, 6]);
    assert_frame(get(Level::Count(240)), &[6, 1, 1, 7, 5, 240]);
    assert_frame(get(Level::LOCAL_ONE), &[6, 1, 1, 7, 5, 241]);
    assert_frame(get(Level::LOCAL_QUORUM), &[6, 1, 1, 7, 5, 242]);
    assert_frame(get(Level::EACH_QUORUM), &[6, 1, 1, 7, 5, 243]);
}

#[test]
fn a_count_never_becomes_a_level_of_zones() {
    assert_eq!(codec::decode(&codec::encode(&Level::Count(241))), Ok(Level::Count(240)));
}

#[test]
fn a_forwarded_write_has_one_byte_for_its_level() {
    for (needed, byte) in [(Level::Count(2), 2), (Level::LOCAL_QUORUM, 242)] {
        let operation = OperationId(9);
        let message =
            CausalMessage::Forward { operation, key: Key(vec![7]), value: None, seen: None, needed, primaries: 1 };
        let frame = codec::encode(&message);
        assert_eq!(frame[2..], [9, 1, 7, 0, 0, byte, 1]);
        assert_eq!(codec::decode(&frame), Ok(message));
    }
}

#[test]
fn options_precede_a_context_only_if_there_are_any() {
    let write = |primaries| {
        let options = WriteOptions { level: Level::One, primaries, durable: None };
        ClientRequest::Write { key: Key(vec![7]), value: None, options, context: vec![1, 2] }
    };
    assert_frame(write(None), &[6, 9, 1, 7, 0, 0, 2, 1, 2]);
    assert_frame(write(Some(Level::All)), &[6, 9, 1, 7, 0, 0, 7, 255, 0, 1, 4, 0, 1, 2]);
}

#[test]
fn the_zone_of_a_status_travels_as_a_counter() {
    let report = StatusReport {
        node: NodeId(1),
        zone: Some("a".into()),
        incarnation: 2,
        wall: WallTime(3),
        ready: true,
        catching_up_from: Vec::new(),
        peers: Vec::new(),
        keys: 4,
        state_digest: [0; 32],
        merkle_roots: Vec::new(),
        counters: [("z".into(), 5)].into(),
        overlay: None,
    };
    let frame = [&[6, 2, 1, 2, 3, 1, 0, 0, 4][..], &[0; 32], b"\x00\x02\x09in_zone_a\x01\x01z\x05\x00"].concat();
    assert_frame(ClientResponse::Status(report), &frame);
}

#[test]
fn the_moves_of_a_member_precede_its_address() {
    let members = |moves| {
        let member = RingMember { moves, address: b"x".into(), ..RingMember::founder() };
        PeerMessage::Ring(RingMessage::Members([(NodeId(4), member)].into()))
    };
    assert_frame(members(0), &[6, 16, 0, 1, 4, 2, 0, 1, b'x']);
    assert_frame(members(3), &[6, 16, 0, 1, 4, 2, 0, 6, 255, 0, 0, 0, 3, b'x']);
}

#[test]
fn proximity_messages_keep_their_frames() {
    let near = |message| PeerMessage::Dissemination(DisseminationMessage::Proximity(message));
    let id = TradeId { initiator: NodeId(7), old: NodeId(8) };
    let costs = Costs { before: 300, after: 20 };
    assert_frame(near(ProximityMessage::Ping(9)), &[6, 13, 5, 0, 9]);
    assert_frame(near(ProximityMessage::Pong(0)), &[6, 13, 5, 1, 0]);
    assert_frame(near(ProximityMessage::Offer(id, costs)), &[6, 13, 5, 2, 7, 8, 172, 2, 20]);
    assert_frame(near(ProximityMessage::Replace(id, costs)), &[6, 13, 5, 3, 7, 8, 172, 2, 20]);
    assert_frame(near(ProximityMessage::Switch(id)), &[6, 13, 5, 4, 7, 8]);
    assert_frame(near(ProximityMessage::Accept(id)), &[6, 13, 5, 5, 7, 8]);
    assert_frame(near(ProximityMessage::Refuse(id)), &[6, 13, 5, 6, 7, 8]);
}

#[test]
fn retirement_reports_keep_their_frames() {
    let report = |progress, is_reply| PeerMessage::Retirement(RetirementReport { progress, now: 9, is_reply });
    let progress = vec![(NodeId(3), RetirementStep::Entered, 5), (NodeId(3), RetirementStep::Drained, 4)];
    assert_frame(report(progress, true), &[6, 17, 2, 3, 0, 5, 3, 1, 4, 9, 1]);
    let tagged = PeerMessage::InView { view: View(2), message: report(Vec::new(), false).into() };
    assert_frame(tagged, &[6, 15, 2, 4, 17, 0, 9, 0]);
}

#[test]
fn the_messages_of_version_3_follow_all_others() {
    let newer = NewerVersion { stamp: WallTime(7), age_ns: Some(2), wall: WallTime(8) };
    assert_frame(PeerMessage::WriteSuperseded { operation: OperationId(9), newer }, &[6, 21, 9, 7, 1, 2, 8]);
    assert_frame(PeerMessage::Expiry(ExpiryMessage::GivenUp(NodeId(3), WallTime(7))), &[6, 22, 6, 3, 7]);
}
