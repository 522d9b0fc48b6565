//! Decodes the contents of the disk at boot. [`super::disk_format`] describes the layout.
//!
//! `lww` is the conflict policy in which the last write wins. `dcc` (dotted causal containers) is
//! the conflict policy that retains concurrent values. A *hint* is a write that a node stores for
//! an unreachable replica.

use alloc::format;
use alloc::vec::Vec;

use super::batch::RecoveredState;
use super::causal::{CausalContent, NodeClock};
use super::disk_format::{
    CAUGHT_UP, DATA, EPOCH, FORMAT, HINT, IDENTITY, LATE_DOTS, META, METADATA, RECEIPTS, RING, decode_value,
    decode_version,
};
use super::hints::codec::decode_held;
use super::hints::content::HintContent;
use super::hints::queue::StoredHint;
use super::metadata::map::{Name, Record};
use super::receipts::Receipts;
use crate::common::codec::decode_exact;
use crate::common::types::{Key, NodeId, Version};
use crate::config::{ConfigError, Conflict};
use crate::ring::topology::MemberMap;

/// The content of a store, decoded.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct StoreContent {
    /// The node that owns the store, or `None` if the store is empty.
    pub(crate) identity: Option<NodeId>,
    /// The ring for which the node had caught up.
    pub(crate) caught_up: Option<[u8; 32]>,
    /// The members of the ring, if they ever changed.
    pub(crate) ring: Option<MemberMap>,
    /// The versions under the policy `lww`, in disk order.
    pub(crate) data: Vec<(Key, Version)>,
    /// The state under the policy `dcc`.
    pub(crate) causal: CausalContent,
    /// The epoch that the node has entered under `dcc`.
    pub(crate) epoch: u64,
    /// The dots of the values that were recovered from evicted nodes under `dcc`.
    pub(crate) late_dots: NodeClock,
    /// The receipts for tombstones under `lww`.
    pub(crate) receipts: Option<Receipts>,
    /// The hints for other nodes, in disk order.
    pub(crate) hints: Vec<(NodeId, Key, StoredHint)>,
    /// Cluster metadata, in the order of the store.
    pub(crate) metadata: Vec<(Name, Record)>,
}

/// Decodes all entries of a store.
///
/// # Errors
/// Returns an error if an entry is unreadable or belongs to the other conflict policy. Refusing to
/// start is safer than serving without acknowledged writes.
pub(crate) fn decode(recovered: RecoveredState, conflict: Conflict) -> Result<StoreContent, ConfigError> {
    let mut content = StoreContent::default();
    for (store_key, store_value) in recovered.entries {
        let unreadable = || {
            ConfigError(format!(
                "the store contains an entry that this build cannot read (key of {} bytes beginning with {:?}, \
                 value of {} bytes)\n\
                 help: start the release that wrote it, or move the data directory away so that the node starts \
                 empty and catches up from the other replicas",
                store_key.len(),
                store_key.first().map(|byte| char::from(*byte)),
                store_value.len()
            ))
        };
        let policy_mismatch = |policy: &str| {
            ConfigError(format!(
                "the store was written under the conflict policy {policy}\n\
                 help: set conflict: {policy}; to use the other policy, copy the keys to a new cluster"
            ))
        };

        match store_key.split_first() {
            Some((&DATA, _)) if conflict == Conflict::Dcc && store_value.first() == Some(&FORMAT) => {
                return Err(policy_mismatch("lww"));
            }
            Some(_) if conflict == Conflict::Lww && content.causal.take(&store_key, &store_value).is_some() => {
                return Err(policy_mismatch("dcc"));
            }
            Some((&DATA, key)) if conflict == Conflict::Lww && (1..=Key::LENGTH_MAX).contains(&key.len()) => {
                let version = decode_version(&store_value).ok_or_else(unreadable)?;
                content.data.push((Key(key.to_vec()), version));
            }
            Some((&HINT, rest)) if (3..=2 + Key::LENGTH_MAX).contains(&rest.len()) => {
                let (owner, key) = rest.split_first_chunk::<2>().ok_or_else(unreadable)?;
                let hint = decode_held(&store_value).ok_or_else(unreadable)?;
                match (&hint.content, conflict) {
                    (HintContent::Version(_), Conflict::Dcc) => return Err(policy_mismatch("lww")),
                    (HintContent::ContainerUpdate(_), Conflict::Lww) => return Err(policy_mismatch("dcc")),
                    _ => {}
                }
                content.hints.push((NodeId(u16::from_be_bytes(*owner)), Key(key.to_vec()), hint));
            }
            Some((&METADATA, name)) => {
                content.metadata.push(decode_exact(name).zip(decode_value(&store_value)).ok_or_else(unreadable)?);
            }
            Some((&META, _)) if store_key == IDENTITY => {
                let bytes = <[u8; 2]>::try_from(store_value.as_slice()).map_err(|_| unreadable())?;
                content.identity = Some(NodeId(u16::from_be_bytes(bytes)));
            }
            Some((&META, _)) if store_key == CAUGHT_UP => {
                content.caught_up = Some(<[u8; 32]>::try_from(store_value.as_slice()).map_err(|_| unreadable())?);
            }
            Some((&META, _)) if store_key == EPOCH => {
                content.epoch = u64::from_be_bytes(store_value.as_slice().try_into().map_err(|_| unreadable())?);
            }
            Some((&META, _)) if store_key == LATE_DOTS => {
                content.late_dots = postcard::from_bytes(&store_value).map_err(|_| unreadable())?;
            }
            Some((&META, _)) if store_key == RECEIPTS => {
                content.receipts = Some(decode_value(&store_value).ok_or_else(unreadable)?);
            }
            Some((&META, _)) if store_key == RING => {
                content.ring = Some(decode_value(&store_value).ok_or_else(unreadable)?);
            }
            _ if conflict == Conflict::Dcc => {
                content.causal.take(&store_key, &store_value).ok_or_else(unreadable)?;
            }
            _ => return Err(unreadable()),
        }
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::super::disk_format::{
        caught_up_entry, data_key, data_value, identity_entry, metadata_entry, ring_entry, stored_version,
    };
    use super::super::hints::queue::HintKind;
    use crate::common::types::{Value, WallTime};
    use alloc::vec;

    use proptest::prelude::*;

    use super::*;
    use crate::storage::hints::codec::{hint_key, hint_value};
    use crate::storage::metadata::members::MemberRecord;

    fn version() -> impl Strategy<Value = Version> {
        (any::<u64>(), proptest::option::of(proptest::collection::vec(any::<u8>(), 0..40)))
            .prop_map(|(stamp, value)| Version { stamp: WallTime(stamp), value: value.map(Value) })
    }

    proptest! {
        #[test]
        fn data_round_trips(
            entries in proptest::collection::vec((proptest::collection::vec(any::<u8>(), 1..20), version()), 0..8),
            node in any::<u16>(),
            ring in any::<[u8; 32]>(),
        ) {
            let data: Vec<(Key, Version)> = entries.into_iter().map(|(key, version)| (Key(key), version)).collect();
            let mut stored = vec![identity_entry(NodeId(node)), caught_up_entry(ring)];
            stored.extend(data.iter().map(|(key, version)| (data_key(key), data_value(version))));
            let content = decode(RecoveredState { entries: stored }, Conflict::Lww).expect("valid entries");
            let identity = Some(NodeId(node));
            let caught_up = Some(ring);
            prop_assert_eq!(content, StoreContent { identity, caught_up, data, ..StoreContent::default() });
        }

        #[test]
        fn garbage_is_refused_or_read_without_a_panic(
            key in proptest::collection::vec(any::<u8>(), 0..12),
            prefix in prop_oneof![Just(&b""[..]), Just(&b"d"[..]), Just(&b"h\0\x01"[..]), Just(&b"m"[..]), Just(IDENTITY), Just(CAUGHT_UP)],
            value in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            let store_key = [prefix, &key].concat();
            if let Ok(content) = decode(RecoveredState { entries: vec![(store_key.clone(), value.clone())] }, Conflict::Lww) {
                for (owner, key, hint) in content.hints {
                    prop_assert_eq!((hint_key(owner, &key), hint_value(&hint)), (store_key.clone(), value.clone()));
                }
                for (key, version) in content.data {
                    prop_assert_eq!(stored_version(&store_key, &value), Some((key.clone(), version.clone())));
                    prop_assert_eq!((data_key(&key), data_value(&version)), (store_key.clone(), value.clone()));
                }
            }
        }
    }

    proptest! {
        #[test]
        fn hints_round_trip(
            version in version(),
            key in proptest::collection::vec(any::<u8>(), 1..20),
            owner in any::<u16>(),
            born in any::<u64>(),
            ttl_ms in any::<u64>(),
            is_fallback in any::<bool>(),
        ) {
            let kind = if is_fallback { HintKind::Fallback } else { HintKind::Hint };
            let hint = StoredHint { content: HintContent::Version(version), born: WallTime(born), ttl_ms, kind };
            let owner = NodeId(owner);
            let key = Key(key);
            let entries = vec![(hint_key(owner, &key), hint_value(&hint))];
            let content = decode(RecoveredState { entries }, Conflict::Lww).expect("valid entries");
            prop_assert_eq!(content.hints, vec![(owner, key, hint)]);
        }
    }

    #[test]
    fn unknown_format_is_rejected_with_a_fix() {
        let key = Key(b"k".to_vec());
        let data = (data_key(&key), data_value(&Version { stamp: WallTime(1), value: None }));
        let member = metadata_entry(&Name::Member(NodeId(2)), &Record::Member(MemberRecord::Gone));
        for (store_key, mut value) in [data, member, ring_entry(&MemberMap::new())] {
            let read = |value: &[u8]| {
                decode(RecoveredState { entries: vec![(store_key.clone(), value.to_vec())] }, Conflict::Lww)
            };
            read(&value).expect("its own format");
            value[0] = FORMAT + 7;
            let error = read(&value).expect_err("another format");
            assert!(error.0.contains("start the release that wrote it"), "{error}");
        }
    }
}
