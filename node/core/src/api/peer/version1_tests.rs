//! Pins the frames of the messages whose encoding depends on the protocol version.

use alloc::vec::Vec;

use super::*;
use crate::api::peer::protocol::PeerProtocol;
use crate::common::codec;
use crate::ring::topology::View;

/// Returns messages, each with its frames in versions 1 and 2.
pub(crate) fn pinned() -> Vec<(PeerMessage, &'static [u8], &'static [u8])> {
    let near = |message| PeerMessage::Dissemination(DisseminationMessage::Proximity(message));
    let id = TradeId { initiator: NodeId(7), old: NodeId(8) };
    let costs = Costs { before: 300, after: 20 };
    let report = |progress, is_reply| PeerMessage::Retirement(RetirementReport { progress, now: 9, is_reply });
    let progress = vec![(NodeId(3), RetirementStep::Entered, 5), (NodeId(3), RetirementStep::Drained, 4)];
    vec![
        (near(ProximityMessage::Ping(9)), &[6, 13, 4, 5, 0, 0, 1, 9], &[6, 13, 5, 0, 9]),
        (near(ProximityMessage::Pong(0)), &[6, 13, 4, 5, 0, 1, 1, 0], &[6, 13, 5, 1, 0]),
        (
            near(ProximityMessage::Offer(id, costs)),
            &[6, 13, 4, 5, 0, 2, 4, 7, 8, 172, 2, 20],
            &[6, 13, 5, 2, 7, 8, 172, 2, 20],
        ),
        (
            near(ProximityMessage::Replace(id, costs)),
            &[6, 13, 4, 5, 0, 3, 4, 7, 8, 172, 2, 20],
            &[6, 13, 5, 3, 7, 8, 172, 2, 20],
        ),
        (near(ProximityMessage::Switch(id)), &[6, 13, 4, 5, 0, 4, 2, 7, 8], &[6, 13, 5, 4, 7, 8]),
        (near(ProximityMessage::Accept(id)), &[6, 13, 4, 5, 0, 5, 2, 7, 8], &[6, 13, 5, 5, 7, 8]),
        (near(ProximityMessage::Refuse(id)), &[6, 13, 4, 5, 0, 6, 2, 7, 8], &[6, 13, 5, 6, 7, 8]),
        (
            report(progress, true),
            &[6, 12, 12, 3, 1, 0, 0, 9, 1, 0, 2, 3, 0, 5, 3, 1, 4],
            &[6, 17, 2, 3, 0, 5, 3, 1, 4, 9, 1],
        ),
        (
            PeerMessage::InView { view: View(2), message: report(Vec::new(), false).into() },
            &[6, 15, 2, 10, 12, 12, 3, 0, 0, 0, 9, 1, 0, 0],
            &[6, 15, 2, 4, 17, 0, 9, 0],
        ),
    ]
}

#[test]
fn each_version_keeps_its_frames() {
    for (message, first, second) in pinned() {
        for (protocol, frame) in [(PeerProtocol::Version1, first), (PeerProtocol::Version2, second)] {
            assert_eq!(codec::encode(protocol.downgrade(&message).as_ref().unwrap_or(&message)), frame);
            assert_eq!(protocol.upgrade(codec::decode(frame).unwrap()).unwrap(), message);
        }
    }
}

#[test]
fn version_1_rejects_newer_variants() {
    for (message, ..) in pinned() {
        assert_eq!(upgrade(message), Err(CodecError::Malformed));
    }
}

#[test]
fn other_shuffles_and_vouches_are_unchanged() {
    let shuffle: &[u8] = &[6, 13, 4, 5, 3, 0, 1, 9];
    let ping_without_nonce = &[6, 13, 4, 5, 0, 0, 0];
    let vouch = &[6, 12, 12, 3, 1, 3, 7, 9, 1, 0, 0];
    for frame in [shuffle, ping_without_nonce, vouch] {
        let message: PeerMessage = codec::decode(frame).unwrap();
        assert_eq!(downgrade(&message), None);
        assert_eq!(upgrade(message.clone()), Ok(message));
    }
}
