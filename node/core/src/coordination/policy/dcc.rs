//! The `dcc` conflict policy (dotted causal containers). Concurrent writes are stored as siblings,
//! and a write with a causal context replaces the values that its client has read.
//! A *dot* is the unique ID of a write. A *container* holds the current values of a key and the
//! dots that it has seen, and a *join* merges two containers. R is the read quorum. A *hint* is an
//! update that is stored for an unreachable replica, the hint's *owner*.
//!
//! ```text
//! write  a replica creates a dot, sends the container to the others and counts acknowledgements
//! read   one full read and R - 1 digests; on a mismatch, full reads, a join and read repair
//! scan   pages from enough nodes for R answers per key; keys on which they differ are read
//! ```
//!
//! Only replicas of a key create dots for it. Other nodes forward the write (see
//! [`crate::coordination::write::forwarding`]), or use a proxy actor if no replica is reachable.
//!
//! Before a hint is delivered, it is joined with the hint holder's current state of the key, so a
//! value that was deleted in the meantime is not sent. A hint contains nothing that its owner could
//! not have learned from a write.
//!
//! In the background, neighbors exchange bitmap version vectors, and run Merkle sessions where
//! those do not suffice. Merkle sessions also cover one case that hints, like late writes, do not:
//! after a comparison without a dot log (a lost disk or a full log), an owner may account for a
//! delete but not for the deleted value.
//!
//! The invariants of the coordinator and of the causal store apply.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use super::{DataMessage, Policy};
use crate::api::client::{ClientResponse, SiblingRow};
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{OperationId, PeerMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::Digest;
use crate::common::key_range::{KeyBound, KeyRange};
use crate::common::types::{Key, Value, WallTime};
use crate::coordination::admission::AdmittedWrite;
use crate::coordination::context::Context;
use crate::coordination::{Coordinator, Requests, StartResult};
use crate::planted;
use crate::planted::Planted;
use crate::ring::Token;
use crate::storage::causal::{CausalContext, Container, VersionVector};
use crate::storage::hints::content::{ContainerUpdate, HintContent};
use crate::storage::joinable::{Joinable, Siblings};
use crate::storage::table::Record;

/// The size of a hint batch, in bytes, beyond which hints are not joined with the stored state.
const MERGE_BYTES: usize = 512 << 10;

impl Policy for Siblings {
    type Update = ContainerUpdate;
    type Record = Container;
    /// Deletes leave no tombstone, so a page cannot show which values a replica knows to be
    /// deleted.
    const PAGES_INCLUDE_DELETES: bool = false;
    const PAGE_BYTES: usize = 256 << 10;

    /// Creates the write's dot on this node, or forwards the write to a replica that can create it.
    fn write(
        coordinator: &mut Coordinator,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        context: &[u8],
    ) -> StartResult {
        let seen = match CausalContext::decode(context, &write.key) {
            // A delete without a context removes every value that its coordinator has. Any other
            // write without a context replaces nothing.
            Ok(_) if context.is_empty() && value.is_none() => None,
            Ok(context) => Some(context.vector),
            Err(error) => return Err(cx.node.counters.refuse(CoverageProbe::ContextRefused, format!("{error}"))),
        };

        coordinator.route_causal_write(cx, write, value, seen)
    }

    fn written(_: &ContainerUpdate) -> ClientResponse {
        ClientResponse::Written { stamp: WallTime(0) }
    }

    fn response(self, key: &Key) -> ClientResponse {
        let values = self.values().iter().map(|(_, value)| value.clone()).collect();
        ClientResponse::Siblings { values, context: CausalContext { vector: self.vector().clone() }.encode(key) }
    }

    fn rows(rows: BTreeMap<Key, ClientResponse>, next: Option<KeyBound>) -> ClientResponse {
        let row = |(key, response)| match response {
            ClientResponse::Siblings { values, context } => Some(SiblingRow { key, values, context }),
            _ => None,
        };
        ClientResponse::SiblingRows { rows: rows.into_iter().filter_map(row).collect(), next }
    }

    fn entries<'a>(cx: &'a Context<'_>, range: &'a KeyRange) -> impl Iterator<Item = (&'a Key, Container)> {
        let store = cx.storage.causal();
        store.table_ref().scan_range(range).map(|(key, _)| (key, store.get(key)))
    }

    fn stored(cx: &Context<'_>, _: Token, key: &Key) -> Siblings {
        cx.storage.causal().get(key)
    }

    fn stored_digest(cx: &Context<'_>, token: Token, key: &Key) -> Digest {
        cx.storage.causal().table_ref().digest_at(token, key)
    }

    fn hinted(cx: &Context<'_>, key: &Key) -> Siblings {
        cx.handoff.queues().joined(key).map(|container_update| container_update.container).unwrap_or_default()
    }

    /// Returns whether the container is well formed and within the size limits.
    fn is_valid_state(&self, cx: &Context<'_>, key: &Key) -> bool {
        self.is_whole(cx.storage.causal().authors(key)) && self.is_storable()
    }

    fn is_valid_update(ContainerUpdate { container, dots }: &ContainerUpdate, cx: &Context<'_>, key: &Key) -> bool {
        container.is_valid_state(cx, key) && dots.iter().all(|dot| dot.counter > 0 && container.accounts_for(*dot))
    }

    fn into_update(self) -> ContainerUpdate {
        ContainerUpdate { container: self, dots: [].into() }
    }

    fn apply(cx: &mut Context<'_>, key: Key, update: ContainerUpdate) -> bool {
        cx.merge_update(update.into_update(key)).is_some()
    }

    fn hint(update: &ContainerUpdate, planted: Planted) -> Option<HintContent> {
        let hint = if planted!(planted, HintWithoutContext) { without_context(update) } else { update.clone() };
        Some(HintContent::ContainerUpdate(hint))
    }

    /// Prepares hints for delivery by joining each with this node's stored state of its key.
    fn hint_updates(cx: &Context<'_>, entries: &[(Key, HintContent)]) -> Vec<(Key, ContainerUpdate)> {
        let store = cx.storage.causal();
        let mut bytes: usize = entries.iter().map(|(key, content)| key.0.len() + content.payload_bytes()).sum();
        let update = |(key, content): &(Key, HintContent)| {
            let mut container_update = content.container_update()?.clone();
            if store.owns(key) && !planted!(cx.node.planted, HintWithoutContext) {
                let stored = store.get(key);
                bytes += stored.size();
                if bytes <= MERGE_BYTES {
                    container_update.join(&stored, &[]);
                }
            }
            Some((key.clone(), container_update))
        };
        entries.iter().filter_map(update).collect()
    }

    /// Converts a message to the wire format. The `StandIn` messages go to a fallback node, which
    /// substitutes for the unreachable replica `owner`.
    fn message(operation: OperationId, message: DataMessage<Siblings>) -> PeerMessage {
        let update = |(key, container_update): (Key, ContainerUpdate)| container_update.into_update(key);
        PeerMessage::Causal(match message {
            DataMessage::Read(None, key, digest_only) => CausalMessage::Read { operation, key, digest_only },
            DataMessage::Read(Some(owner), key, digest_only) => {
                CausalMessage::StandInRead { operation, owner, key, digest_only }
            }
            DataMessage::ReadReply(answer) => CausalMessage::ReadReply { operation, answer },
            DataMessage::Write(None, key, container_update) => {
                CausalMessage::Write { operation, update: update((key, container_update)) }
            }
            DataMessage::Write(Some(owner), key, container_update) => {
                CausalMessage::StandInWrite { operation, owner, update: update((key, container_update)) }
            }
            DataMessage::WriteAck => CausalMessage::WriteAck { operation },
            DataMessage::Merge(all) => {
                CausalMessage::HandOver { operation, updates: all.into_iter().map(update).collect() }
            }
            DataMessage::MergeAck(foreign) => CausalMessage::HandedOver { operation, foreign },
            DataMessage::Scan(range, limit) => CausalMessage::Scan { operation, range, limit },
            DataMessage::ScanReply(from, answer) => CausalMessage::ScanReply { operation, from, answer },
        })
    }

    fn requests(coordinator: &Coordinator) -> &Requests<Siblings> {
        &coordinator.siblings
    }

    fn requests_mut(coordinator: &mut Coordinator) -> &mut Requests<Siblings> {
        &mut coordinator.siblings
    }
}

/// Rebuilds an update with an empty causal context. Only a planted bug does this.
fn without_context(update: &ContainerUpdate) -> ContainerUpdate {
    let mut container = Container::default();
    let seen = VersionVector::default();
    for dot in &update.dots {
        container.write(&seen, *dot, None);
    }
    for (dot, value) in update.container.values().iter() {
        container.write(&seen, *dot, Some(value.clone()));
    }
    ContainerUpdate { container, dots: update.dots.clone() }
}
