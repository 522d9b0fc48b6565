//! The `lww` conflict policy (last write wins). The coordinator timestamps each write with its wall
//! clock, or later if it knows a newer version, and the newest timestamp wins.
//! A [`Version`] is a value or a delete with its timestamp. A [`Register`] is the state of one key:
//! its newest version, if any. A *hint* is a version that is stored for an unreachable replica.
//! `planted!` marks deliberate bugs that only test builds can enable.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{DataMessage, Policy};
use crate::api::client::{ClientResponse, Row};
use crate::api::peer::{NewerVersion, OperationId, PeerMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::Digest;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, Value, Version, is_within_limits};
use crate::coordination::admission::AdmittedWrite;
use crate::coordination::context::Context;
use crate::coordination::{Coordinator, Requests, StartResult};
use crate::planted;
use crate::planted::Planted;
use crate::ring::Token;
use crate::storage::hints::content::HintContent;
use crate::storage::joinable::Register;

impl Policy for Register {
    type Update = Version;
    type Record = Version;
    const PAGES_INCLUDE_DELETES: bool = true;
    const PAGE_BYTES: usize = 512 << 10;

    /// Timestamps the write and sends it to the replicas.
    fn write(
        coordinator: &mut Coordinator,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        _: &[u8],
    ) -> StartResult {
        let mut wall = cx.node.now.wall;
        if planted!(cx.node.planted, TieBrokenByArrival) {
            wall.0 -= wall.0 % 1_000_000;
        }
        let mut stamp = coordinator.next_stamp(wall);
        stamp = coordinator.follow_known_versions(cx, &write.key, stamp);
        if planted!(cx.node.planted, DeleteKeepsStamp) && value.is_none() {
            stamp = cx.storage.lww().table.get(&write.key).map_or(stamp, |stored| stored.stamp);
        }
        if stamp > cx.node.now.wall {
            cx.node.counters.hit(CoverageProbe::StampRaised);
        }
        coordinator.replicate::<Register>(cx, write, Version { stamp, value }, false)
    }

    fn written(update: &Version) -> ClientResponse {
        ClientResponse::Written { stamp: update.stamp }
    }

    fn response(self, _: &Key) -> ClientResponse {
        let stamp = self.as_ref().map(|version| version.stamp);
        ClientResponse::Read { value: self.and_then(|version| version.value), stamp }
    }

    fn rows(rows: BTreeMap<Key, ClientResponse>, next: Option<KeyBound>) -> ClientResponse {
        let row = |(key, response)| match response {
            ClientResponse::Read { value: Some(value), stamp: Some(stamp) } => Some(Row { key, value, stamp }),
            _ => None,
        };
        ClientResponse::Rows { rows: rows.into_iter().filter_map(row).collect(), next }
    }

    fn entries<'a>(cx: &'a Context<'_>, range: &'a KeyRange) -> impl Iterator<Item = (&'a Key, Version)> {
        cx.storage.lww().table.scan_range(range).map(|(key, version)| (key, version.clone()))
    }

    fn stored(cx: &Context<'_>, token: Token, key: &Key) -> Register {
        cx.storage.lww().table.get_at(token, key).cloned()
    }

    fn stored_digest(cx: &Context<'_>, token: Token, key: &Key) -> Digest {
        cx.storage.lww().table.digest_at(token, key)
    }

    fn hinted(cx: &Context<'_>, key: &Key) -> Register {
        cx.handoff.queues().newest(key, cx.node.now.wall).cloned()
    }

    fn is_valid_state(&self, _: &Context<'_>, key: &Key) -> bool {
        is_within_limits(key, self.as_ref())
    }

    fn is_valid_update(update: &Version, _: &Context<'_>, key: &Key) -> bool {
        is_within_limits(key, Some(update))
    }

    fn into_update(self) -> Version {
        self.expect("a replica is stale only if a version exists")
    }

    fn apply(cx: &mut Context<'_>, key: Key, update: Version) -> bool {
        let is_valid = is_within_limits(&key, Some(&update));
        if is_valid {
            cx.merge_version(key, update);
        }
        is_valid
    }

    fn newer_version(cx: &Context<'_>, key: &Key, update: &Version) -> Option<NewerVersion> {
        let store = cx.storage.lww();
        let stamp = store.version_since(key, update.stamp).filter(|stored| *stored > update)?.stamp;
        let wall = cx.node.now.wall;
        Some(NewerVersion { stamp, age_ns: store.age_ns(stamp, wall), wall })
    }

    /// Returns the hint to store for a replica that missed the update.
    fn hint(update: &Version, planted: Planted) -> Option<HintContent> {
        let is_skipped = planted!(planted, DeletesNotHinted) && update.value.is_none();
        (!is_skipped).then(|| HintContent::Version(update.clone()))
    }

    fn hint_updates(_: &Context<'_>, entries: &[(Key, HintContent)]) -> Vec<(Key, Version)> {
        entries.iter().filter_map(|(key, content)| Some((key.clone(), content.version()?.clone()))).collect()
    }

    /// Converts a message to the wire format. The `StandIn` messages go to a fallback node, which
    /// substitutes for the unreachable replica `owner`.
    fn message(operation: OperationId, message: DataMessage<Register>) -> PeerMessage {
        match message {
            DataMessage::Read(None, key, digest_only) => PeerMessage::Read { operation, key, digest_only },
            DataMessage::Read(Some(owner), key, digest_only) => {
                PeerMessage::StandInRead { operation, owner, key, digest_only }
            }
            DataMessage::ReadReply(answer) => PeerMessage::ReadReply { operation, answer },
            DataMessage::Write(None, key, version) => PeerMessage::Write { operation, key, version },
            DataMessage::Write(Some(owner), key, version) => {
                PeerMessage::StandInWrite { operation, owner, key, version }
            }
            DataMessage::WriteAck => PeerMessage::WriteAck { operation },
            DataMessage::Merge(entries) => PeerMessage::Merge { operation, entries },
            DataMessage::MergeAck(foreign) => PeerMessage::MergeAck { operation, foreign },
            DataMessage::Scan(range, limit) => PeerMessage::Scan { operation, range, limit },
            DataMessage::ScanReply(from, answer) => PeerMessage::ScanReply { operation, from, answer },
        }
    }

    fn requests(coordinator: &Coordinator) -> &Requests<Register> {
        &coordinator.registers
    }

    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Register> {
        &mut coordinator.registers
    }
}
