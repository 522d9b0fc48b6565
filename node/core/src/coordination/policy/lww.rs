//! The policy `lww`: the coordinator stamps a write with its wall clock, and the newest stamp wins.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{Data, Policy};
use crate::api::client::{ClientResponse, Row};
use crate::api::peer::{OperationId, PeerMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::Digest;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, Value, Version, is_valid};
use crate::coordination::{AdmittedWrite, Begun, Coordinator, Requests};
use crate::planted;
use crate::planted::Planted;
use crate::replica::Replica;
use crate::ring::Token;
use crate::storage::hints::content::Content;
use crate::storage::joinable::Register;

impl Policy for Register {
    type Update = Version;
    type Record = Version;
    const PAGES_TELL_ALL: bool = true;
    const PAGE_BYTES: usize = 512 << 10;

    fn write(node: &mut Replica, write: AdmittedWrite, value: Option<Value>, _: &[u8]) -> Begun {
        let mut wall = node.now.wall;
        if planted!(node.planted, TieBrokenByArrival) {
            wall.0 -= wall.0 % 1_000_000;
        }
        let mut stamp = node.coordinator.next_stamp(wall);
        if planted!(node.planted, DeleteKeepsStamp) && value.is_none() {
            stamp = node.store.table.get(&write.key).map_or(stamp, |stored| stored.stamp);
        }
        if stamp > node.now.wall {
            node.counters.mark(CoverageProbe::StampRaised);
        }
        node.spread::<Register>(write, Version { stamp, value }, false)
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

    fn entries<'a>(node: &'a Replica, range: &'a KeyRange) -> impl Iterator<Item = (&'a Key, Version)> {
        node.store.table.scan_range(range).map(|(key, version)| (key, version.clone()))
    }

    fn stored(node: &Replica, token: Token, key: &Key) -> Register {
        node.store.table.get_at(token, key).cloned()
    }

    fn stored_digest(node: &Replica, token: Token, key: &Key) -> Digest {
        node.store.table.digest_at(token, key)
    }

    fn kept(node: &Replica, key: &Key) -> Register {
        node.handoff.queues.newest(key, node.now.wall).cloned()
    }

    fn is_possible(&self, _: &Replica, key: &Key) -> bool {
        is_valid(key, self.as_ref())
    }

    fn is_possible_update(update: &Version, _: &Replica, key: &Key) -> bool {
        is_valid(key, Some(update))
    }

    fn into_update(self) -> Version {
        self.expect("whoever lacks something lacks a version")
    }

    fn apply(node: &mut Replica, key: Key, update: Version) -> bool {
        let is_possible = is_valid(&key, Some(&update));
        if is_possible {
            node.apply(key, update);
        }
        is_possible
    }

    fn hint(update: &Version, planted: Planted) -> Option<Content> {
        let is_left_out = planted!(planted, DeletesNotHinted) && update.value.is_none();
        (!is_left_out).then(|| Content::Version(update.clone()))
    }

    fn kept_updates(_: &Replica, entries: &[(Key, Content)]) -> Vec<(Key, Version)> {
        entries.iter().filter_map(|(key, content)| Some((key.clone(), content.version()?.clone()))).collect()
    }

    fn message(operation: OperationId, message: Data<Register>) -> PeerMessage {
        match message {
            Data::Read(None, key, digest_only) => PeerMessage::Read { operation, key, digest_only },
            Data::Read(Some(owner), key, digest_only) => {
                PeerMessage::StandInRead { operation, owner, key, digest_only }
            }
            Data::ReadReply(answer) => PeerMessage::ReadReply { operation, answer },
            Data::Write(None, key, version) => PeerMessage::Write { operation, key, version },
            Data::Write(Some(owner), key, version) => PeerMessage::StandInWrite { operation, owner, key, version },
            Data::WriteAck => PeerMessage::WriteAck { operation },
            Data::Merge(entries) => PeerMessage::Merge { operation, entries },
            Data::MergeAck(foreign) => PeerMessage::MergeAck { operation, foreign },
            Data::Scan(range, limit) => PeerMessage::Scan { operation, range, limit },
            Data::ScanReply(from, answer) => PeerMessage::ScanReply { operation, from, answer },
        }
    }

    fn requests(coordinator: &Coordinator) -> &Requests<Register> {
        &coordinator.registers
    }

    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Register> {
        &mut coordinator.registers
    }
}
