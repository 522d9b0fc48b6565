//! Tests of the conversions between the released and the current messages.

use super::message::PeerMessage;
use crate::api::peer::version1::tests::pinned;
use crate::common::codec;

#[test]
fn released_messages_have_the_encoding_of_version_1() {
    for (message, frame, _) in pinned() {
        let released = PeerMessage::from_current(message.clone());
        assert_eq!(codec::encode(&released), frame);
        assert_eq!(released.is_about_owners(), message.is_about_owners());
        assert_eq!(released.into_current(), message);
    }
}
