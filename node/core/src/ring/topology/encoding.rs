//! The encoding of a member in messages and on the disk.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Phase, RingMember};
use crate::common::types::NodeId;

/// The first byte of the address of a member that has moved. No text contains this byte.
const MOVED: u8 = 0xff;

#[derive(Serialize, Deserialize)]
pub(super) struct EncodedMember {
    phase: Phase,
    replaces: Option<NodeId>,
    /// After a move, [`MOVED`] and the number of moves precede the address.
    #[serde(with = "serde_bytes")]
    address: Vec<u8>,
}

impl From<RingMember> for EncodedMember {
    fn from(member: RingMember) -> EncodedMember {
        let RingMember { phase, replaces, mut address, moves } = member;
        if moves > 0 {
            address = [&[MOVED][..], &moves.to_be_bytes(), &address].concat();
        }
        EncodedMember { phase, replaces, address }
    }
}

impl From<EncodedMember> for RingMember {
    fn from(member: EncodedMember) -> RingMember {
        let EncodedMember { phase, replaces, address } = member;
        match address.strip_prefix(&[MOVED]).and_then(<[u8]>::split_first_chunk) {
            Some((moves, rest)) => {
                RingMember { phase, replaces, address: rest.to_vec(), moves: u32::from_be_bytes(*moves) }
            }
            None => RingMember { phase, replaces, address, moves: 0 },
        }
    }
}
