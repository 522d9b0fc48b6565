//! The conflict policy `dcc` in a replica: concurrent writes are kept as siblings, a write with a causal context replaces what its
//! client has seen, and deletes leave nothing behind.
//!
//! ```text
//! client write -> a replica of the key makes the dot, joins, sends the container to the other replicas, counts acknowledgements
//!                 (a coordinator that is no replica forwards to one)
//! client read  -> one full read, R - 1 digests; on a mismatch full reads, join, repair as configured
//! client scan  -> pages of as few nodes as give R answers about every key; keys on which they differ are read
//! in between   -> exchanges of bitmap version vectors with the neighbours in turn, Merkle sessions where those can't help
//! ```
//!
//! Invariants: those of the coordinator (definite means never applied; each replica counts once; bounded work), and those of the
//! causal store. Dots are made by replicas of the key only, but for writes at level `any` that find none (`proxy_actors`).
//!
//! Left out: sending a forwarded write again elsewhere. It may have been carried out, and a second dot would make a sibling of it.

use alloc::vec::Vec;

use super::Replica;
use crate::api::client::LocalEntry;
use crate::api::io::Lane;
use crate::api::peer::PeerMessage;
use crate::api::peer::causal::CausalMessage;
use crate::common::hash::first_bytes;
use crate::common::types::{Key, NodeId, Value, WallTime};
use crate::coordination::Needed;
use crate::coordination::write::proxy_actors::ProxyActors;
use crate::storage::batch::WriteBatch;
use crate::storage::causal::{CausalStore, Exchanges, Update};
use crate::storage::hints::content::Parcel;
use crate::storage::joinable::Siblings;

/// What a replica has for the policy `dcc`.
#[derive(Debug)]
pub(crate) struct SiblingState {
    pub(crate) store: CausalStore,
    pub(crate) exchanges: Exchanges,
    pub(crate) proxy_actors: ProxyActors,
    /// The neighbour that the schedule chose last.
    pub(crate) exchanged_last: NodeId,
}

impl SiblingState {
    pub(crate) fn new(store: CausalStore, incarnation: u64) -> SiblingState {
        SiblingState {
            store,
            exchanges: Exchanges::new(incarnation),
            proxy_actors: ProxyActors::default(),
            exchanged_last: NodeId(0),
        }
    }

    /// Entries in key order behind `after`; see [`LocalEntry`].
    pub(crate) fn scan(&self, after: Option<&Key>) -> impl Iterator<Item = LocalEntry> {
        self.store.table_ref().scan(after).map(|(key, container)| {
            let values: Vec<&[u8]> = container.values().iter().map(|(_, value)| value.0.as_slice()).collect();
            let stamp = WallTime(u64::from_be_bytes(first_bytes(&self.store.table_ref().digest(key))));
            LocalEntry { key: key.clone(), stamp, value: Some(Value(values.join(&b'\n'))) }
        })
    }
}

impl Replica {
    /// What there is for the policy, and the batch that its changes go to.
    pub(crate) fn sibling_state(&mut self) -> (&mut SiblingState, &mut WriteBatch) {
        (self.siblings.as_mut().expect("only called under the policy dcc"), &mut self.output.durable)
    }

    pub(crate) fn sibling_store(&self) -> &CausalStore {
        &self.siblings.as_ref().expect("only called under the policy dcc").store
    }

    /// A message of the policy.
    pub(crate) fn on_causal(&mut self, from: NodeId, message: CausalMessage) {
        match message {
            CausalMessage::Write { operation, update: Update { key, container, dots } } => {
                self.serve_write::<Siblings>(from, operation, None, key, Parcel { container, dots });
            }
            CausalMessage::WriteAck { operation } => self.on_write_ack::<Siblings>(from, operation),
            CausalMessage::Read { operation, key, digest_only } => {
                self.serve_read::<Siblings>(from, operation, None, &key, digest_only);
            }
            CausalMessage::ReadReply { operation, answer } => self.on_read_reply::<Siblings>(from, operation, answer),
            CausalMessage::Forward { operation, key, value, seen, needed, primaries } => {
                let needed = Needed { all: needed.into(), primaries: primaries.into(), any: false };
                self.on_forward(from, operation, key, value, seen, needed);
            }
            CausalMessage::StandInWrite { operation, owner, update: Update { key, container, dots } } => {
                self.serve_write::<Siblings>(from, operation, Some(owner), key, Parcel { container, dots });
            }
            CausalMessage::StandInRead { operation, owner, key, digest_only } => {
                self.serve_read::<Siblings>(from, operation, Some(owner), &key, digest_only);
            }
            CausalMessage::Forwarded { operation, error } => self.on_forwarded(from, operation, error),
            CausalMessage::HandOver { operation, updates } => {
                let entry = |Update { key, container, dots }| (key, Parcel { container, dots });
                self.serve_merge::<Siblings>(from, operation, updates.into_iter().map(entry).collect());
            }
            CausalMessage::HandedOver { operation, foreign } => {
                self.on_merge_ack::<Siblings>(from, operation, &foreign);
            }
            CausalMessage::Scan { operation, range, limit } => {
                self.serve_scan::<Siblings>(from, operation, &range, limit);
            }
            CausalMessage::ScanReply { operation, from: begin, answer } => {
                self.on_scan_reply::<Siblings>(from, operation, &begin, answer);
            }
            CausalMessage::Exchange(message) => self.on_exchange(from, message),
            CausalMessage::Sync(message) => self.on_causal_sync(from, message),
        }
    }

    /// Joins an update into the store, and says whether it was news; `None`: it can't be one.
    pub(crate) fn apply_causal(&mut self, update: Update) -> Option<bool> {
        let (siblings, durable) = self.sibling_state();
        let news = siblings.store.apply(update, durable)?;
        self.counters.writes_applied += u64::from(news);
        self.counters.writes_stale += u64::from(!news);
        Some(news)
    }

    pub(crate) fn send_causal(&mut self, to: NodeId, lane: Lane, message: CausalMessage) {
        self.send(to, lane, PeerMessage::Causal(message));
    }
}
