//! The disk encoding of hints. [`crate::storage::disk_format`] describes the layout.
//!
//! A *hint* is a write that a node stores for an unreachable replica.

use alloc::vec::Vec;

use super::content::HintContent;
use super::queue::{HintKind, StoredHint};
use crate::common::codec::decode_exact;
use crate::common::types::{Key, NodeId, WallTime};
use crate::storage::causal::codec;
use crate::storage::disk_format::{HINT, data_value, decode_version};

pub(crate) fn hint_key(owner: NodeId, key: &Key) -> Vec<u8> {
    [&[HINT][..], &owner.0.to_be_bytes(), &key.0].concat()
}

pub(crate) fn hint_value(hint: &StoredHint) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(27 + hint.content.payload_bytes());
    bytes.push(u8::from(hint.kind == HintKind::Fallback));
    bytes.extend_from_slice(&hint.born.0.to_be_bytes());
    bytes.extend_from_slice(&hint.ttl_ms.to_be_bytes());
    match &hint.content {
        HintContent::Version(version) => bytes.extend_from_slice(&data_value(version)),
        HintContent::ContainerUpdate(update) => {
            bytes.push(codec::FORMAT);
            bytes = postcard::serialize_with_flavor(update, bytes).expect("a container always serializes");
        }
    }
    bytes
}

/// Decodes a value written by [`hint_value`].
pub(crate) fn decode_held(bytes: &[u8]) -> Option<StoredHint> {
    let (&kind, rest) = bytes.split_first()?;
    let kind = match kind {
        0 => HintKind::Hint,
        1 => HintKind::Fallback,
        _ => return None,
    };
    let (born, rest) = rest.split_first_chunk::<8>()?;
    let (ttl_ms, rest) = rest.split_first_chunk::<8>()?;
    let born = WallTime(u64::from_be_bytes(*born));
    let ttl_ms = u64::from_be_bytes(*ttl_ms);
    let content = match rest.split_first() {
        Some((&codec::FORMAT, update)) => HintContent::ContainerUpdate(decode_exact(update)?),
        _ => HintContent::Version(decode_version(rest)?),
    };
    Some(StoredHint { content, born, ttl_ms, kind })
}
