//! The policy `lww`: the coordinator stamps a write with its wall clock, and the newest stamp wins.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{ClientWrite, Policy};
use crate::coordination::{Coordinator, Needed, Reach, Requester, Requests};
use crate::hints::Content;
use crate::joinable::Register;
use crate::message::{OperationId, PeerMessage, ReadAnswer, ScanAnswer};
use crate::replica::is_valid;
use crate::ring::Token;
use crate::table::Digest;
use crate::{
    ClientError, ClientResponse, CoverageProbe, Key, KeyBound, KeyRange, NodeId, Planted, Replica, Row, Version,
    planted,
};

impl Policy for Register {
    type Update = Version;
    type Record = Version;
    const PAGES_TELL_ALL: bool = true;
    const PAGE_BYTES: usize = 512 << 10;

    fn write(
        node: &mut Replica,
        requester: Requester,
        write: ClientWrite,
        needed: Needed,
        reach: Reach,
    ) -> Result<(), ClientError> {
        let ClientWrite { key, value, .. } = write;
        let mut wall = node.now.wall;
        if planted!(node.planted, TieBrokenByArrival) {
            wall.0 -= wall.0 % 1_000_000;
        }
        let mut stamp = node.coordinator.next_stamp(wall);
        if planted!(node.planted, DeleteKeepsStamp) && value.is_none() {
            stamp = node.store.get(&key).map_or(stamp, |stored| stored.stamp);
        }
        if stamp > node.now.wall {
            node.counters.mark(CoverageProbe::StampRaised);
        }
        node.spread::<Register>(requester, key, Version { stamp, value }, needed, reach, false)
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
        node.store.table_ref().scan_range(range).map(|(key, version)| (key, version.clone()))
    }

    fn stored(node: &Replica, token: Token, key: &Key) -> Register {
        node.store.table_ref().get_at(token, key).cloned()
    }

    fn stored_digest(node: &Replica, token: Token, key: &Key) -> Digest {
        node.store.table_ref().digest_at(token, key)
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

    fn read_message(operation: OperationId, owner: Option<NodeId>, key: Key, digest_only: bool) -> PeerMessage {
        match owner {
            None => PeerMessage::Read { operation, key, digest_only },
            Some(owner) => PeerMessage::StandInRead { operation, owner, key, digest_only },
        }
    }

    fn reply_message(operation: OperationId, answer: ReadAnswer) -> PeerMessage {
        PeerMessage::ReadReply { operation, answer }
    }

    fn write_message(operation: OperationId, owner: Option<NodeId>, key: Key, version: Version) -> PeerMessage {
        match owner {
            None => PeerMessage::Write { operation, key, version },
            Some(owner) => PeerMessage::StandInWrite { operation, owner, key, version },
        }
    }

    fn ack_message(operation: OperationId) -> PeerMessage {
        PeerMessage::WriteAck { operation }
    }

    fn merge_message(operation: OperationId, entries: Vec<(Key, Version)>) -> PeerMessage {
        PeerMessage::Merge { operation, entries }
    }

    fn merge_ack_message(operation: OperationId, foreign: Vec<u32>) -> PeerMessage {
        PeerMessage::MergeAck { operation, foreign }
    }

    fn scan_message(operation: OperationId, range: KeyRange, limit: u32) -> PeerMessage {
        PeerMessage::Scan { operation, range, limit }
    }

    fn page_message(operation: OperationId, from: KeyBound, answer: ScanAnswer) -> PeerMessage {
        PeerMessage::ScanReply { operation, from, answer }
    }

    fn requests(coordinator: &Coordinator) -> &Requests<Register> {
        &coordinator.registers
    }

    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Register> {
        &mut coordinator.registers
    }
}
