//! The layout of a replica's state on the disk. The driver treats the keys and values as opaque and
//! returns them at boot.
//!
//! A *dot* is the unique ID of a write. A *container* holds the concurrent values of a key and a
//! summary of the writes seen for it. A *hint* is a write that a node stores for an unreachable
//! replica. A *fallback* is a node that substitutes for an unreachable replica.
//!
//! | store key | store value |
//! |---|---|
//! | `m` `identity` | the node this store belongs to, 2 bytes big endian |
//! | `m` `caught_up` | fingerprint of the ring (32 bytes) for which this node has compared itself with every other replica |
//! | `m` `epoch` | under `dcc`, the lowest epoch of new dots, 8 bytes big endian; absent until actors are first retired |
//! | `m` `late_dots` | under `dcc`, the dots of the values recovered from evicted nodes, postcard; absent if none |
//! | `m` `receipts` | under `lww`, format byte, then how recent this store is and those of its peers must be (postcard) |
//! | `g` name | a record of the cluster metadata; both in the encoding of messages |
//! | `m` `ring` | format byte, then the members of the ring (postcard); absent while they are those of the configuration |
//! | `d` key bytes | format byte, stamp (8 bytes big endian), tag (0 tombstone, 1 value), value bytes |
//! | `h` node (2 bytes big endian) key bytes | kind (0 hint, 1 fallback's copy), born (8 bytes), time to live in ms (8 bytes), then as under `d`, or format byte 2 and a container with dots (postcard) |
//!
//! Invariant: every data value begins with its format byte, so another release either reads an
//! entry correctly or rejects it.

use alloc::vec::Vec;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::metadata::map::{Name, Record};
use crate::common::codec::decode_exact;
use crate::common::types::{Key, NodeId, Value, Version, WallTime};
use crate::ring::topology::MemberMap;

/// The format byte of stored values. Increment it whenever their layout changes.
pub(super) const FORMAT: u8 = 1;
pub(super) const META: u8 = b'm';
pub(super) const DATA: u8 = b'd';
pub(super) const HINT: u8 = b'h';
pub(super) const METADATA: u8 = b'g';
pub(super) const IDENTITY: &[u8] = b"midentity";
pub(super) const CAUGHT_UP: &[u8] = b"mcaught_up";
pub(super) const EPOCH: &[u8] = b"mepoch";
pub(super) const LATE_DOTS: &[u8] = b"mlate_dots";
pub(super) const RECEIPTS: &[u8] = b"mreceipts";
pub(super) const RING: &[u8] = b"mring";

pub(crate) fn identity_entry(identity: NodeId) -> (Vec<u8>, Vec<u8>) {
    (IDENTITY.to_vec(), identity.0.to_be_bytes().to_vec())
}

pub(crate) fn caught_up_entry(ring_fingerprint: [u8; 32]) -> (Vec<u8>, Vec<u8>) {
    (CAUGHT_UP.to_vec(), ring_fingerprint.to_vec())
}

pub(crate) fn ring_entry(members: &MemberMap) -> (Vec<u8>, Vec<u8>) {
    (RING.to_vec(), encode_with_prefix(FORMAT, members))
}

/// Checks the format byte of a stored value and decodes the rest.
pub(super) fn decode_value<T: DeserializeOwned>(value: &[u8]) -> Option<T> {
    decode_exact(value.strip_prefix(&[FORMAT])?)
}

pub(crate) fn data_key(key: &Key) -> Vec<u8> {
    [&[DATA], key.0.as_slice()].concat()
}

pub(crate) fn data_value(version: &Version) -> Vec<u8> {
    let value: &[u8] = version.value.as_ref().map_or(&[], |value| &value.0);
    let mut bytes = Vec::with_capacity(10 + value.len());
    bytes.push(FORMAT);
    bytes.extend_from_slice(&version.stamp.0.to_be_bytes());
    bytes.push(u8::from(version.value.is_some()));
    bytes.extend_from_slice(value);
    bytes
}

pub(crate) fn metadata_entry(name: &Name, record: &Record) -> (Vec<u8>, Vec<u8>) {
    (encode_with_prefix(METADATA, name), encode_with_prefix(FORMAT, record))
}

/// Encodes `value` with postcard, after the prefix byte `first`.
pub(crate) fn encode_with_prefix<T: Serialize>(first: u8, value: &T) -> Vec<u8> {
    postcard::serialize_with_flavor(value, alloc::vec![first]).expect("messages of this crate always serialize")
}

/// Returns the key of a stored data entry, or `None` if the entry is of another kind or unreadable.
/// Tools use this to inspect a node's writes.
pub fn stored_key(store_key: &[u8]) -> Option<Key> {
    match store_key.split_first() {
        Some((&DATA, key)) if (1..=Key::LENGTH_MAX).contains(&key.len()) => Some(Key(key.to_vec())),
        _ => None,
    }
}

/// Returns the key and version of a stored data entry, or `None` if the entry is of another kind or
/// unreadable.
pub fn stored_version(store_key: &[u8], store_value: &[u8]) -> Option<(Key, Version)> {
    Some((stored_key(store_key)?, decode_version(store_value)?))
}

pub(super) fn decode_version(bytes: &[u8]) -> Option<Version> {
    let (stamp, rest) = bytes.strip_prefix(&[FORMAT])?.split_first_chunk::<8>()?;
    let (tag, value) = rest.split_first()?;
    let value = match tag {
        0 if value.is_empty() => None,
        1 if value.len() <= Value::LENGTH_MAX => Some(Value(value.to_vec())),
        _ => return None,
    };
    Some(Version { stamp: WallTime(u64::from_be_bytes(*stamp)), value })
}
