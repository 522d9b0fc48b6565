//! The policy `dcc`: concurrent writes stay side by side, and a write with a causal context replaces what its client has seen.
//!
//! Only a replica of the key can make a dot for a write; who is none forwards (see [`crate::coordination::write::forwarding`]).
//!
//! What a replica missed is handed over together with what its keeper knows of the key by then, so it is never older than its keeper: a
//! value that was removed meanwhile is not even sent. Invariant: a hint says nothing that its owner could not have heard by a write. Left to
//! the Merkle sessions, as with writes that are late: an owner whose log-less comparison (a lost disk, a full dot log) made it account for a
//! removal and not for what was removed.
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
use crate::coordination::{Coordinator, Requests, Started};
use crate::planted;
use crate::planted::Planted;
use crate::ring::Token;
use crate::storage::causal::{CausalContext, Container, VersionVector};
use crate::storage::hints::content::{ContainerUpdate, HintContent};
use crate::storage::joinable::{Joinable, Siblings};
use crate::storage::table::Record;

/// Bytes of a message that hands over, beyond which nothing is added to what was kept.
const MERGE_BYTES: usize = 512 << 10;

impl Policy for Siblings {
    type Update = ContainerUpdate;
    type Record = Container;
    /// What a replica does not store says nothing of what it knows to be removed.
    const PAGES_INCLUDE_DELETES: bool = false;
    const PAGE_BYTES: usize = 256 << 10;

    fn write(
        coordinator: &mut Coordinator,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        context: &[u8],
    ) -> Started {
        let seen = match CausalContext::decode(context, &write.key) {
            // A plain delete removes what its coordinator knows; any other write without a context has seen nothing.
            Ok(_) if context.is_empty() && value.is_none() => None,
            Ok(context) => Some(context.vector),
            Err(error) => return Err(cx.node.counters.refuse(CoverageProbe::ContextRefused, format!("{error}"))),
        };
        if write.reach.usable.is_empty() {
            coordinator.write_by_proxy(cx, write, value, seen)
        } else if cx.can_create_dots(&write.key) {
            coordinator.write_here(cx, write, value, seen)
        } else {
            coordinator.forward_write(cx, write, value, seen)
        }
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
        cx.handoff.queues().joined(key).map(|parcel| parcel.container).unwrap_or_default()
    }

    fn is_possible(&self, cx: &Context<'_>, key: &Key) -> bool {
        self.is_whole(cx.storage.causal().authors(key)) && self.is_storable()
    }

    fn is_possible_update(ContainerUpdate { container, dots }: &ContainerUpdate, cx: &Context<'_>, key: &Key) -> bool {
        container.is_possible(cx, key) && dots.iter().all(|dot| dot.counter > 0 && container.accounts_for(*dot))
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

    fn hint_updates(cx: &Context<'_>, entries: &[(Key, HintContent)]) -> Vec<(Key, ContainerUpdate)> {
        let store = cx.storage.causal();
        let mut bytes: usize = entries.iter().map(|(key, content)| key.0.len() + content.payload_bytes()).sum();
        let update = |(key, content): &(Key, HintContent)| {
            let mut parcel = content.parcel()?.clone();
            if store.owns(key) && !planted!(cx.node.planted, HintWithoutContext) {
                let known = store.get(key);
                bytes += known.size();
                if bytes <= MERGE_BYTES {
                    parcel.join(&known, &[]);
                }
            }
            Some((key.clone(), parcel))
        };
        entries.iter().filter_map(update).collect()
    }

    fn message(operation: OperationId, message: DataMessage<Siblings>) -> PeerMessage {
        let update = |(key, parcel): (Key, ContainerUpdate)| parcel.into_update(key);
        PeerMessage::Causal(match message {
            DataMessage::Read(None, key, digest_only) => CausalMessage::Read { operation, key, digest_only },
            DataMessage::Read(Some(owner), key, digest_only) => {
                CausalMessage::StandInRead { operation, owner, key, digest_only }
            }
            DataMessage::ReadReply(answer) => CausalMessage::ReadReply { operation, answer },
            DataMessage::Write(None, key, parcel) => CausalMessage::Write { operation, update: update((key, parcel)) },
            DataMessage::Write(Some(owner), key, parcel) => {
                CausalMessage::StandInWrite { operation, owner, update: update((key, parcel)) }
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

/// The same values as if their writer had seen nothing: a planted bug.
fn without_context(update: &ContainerUpdate) -> ContainerUpdate {
    let (mut container, seen) = (Container::default(), VersionVector::default());
    update.dots.iter().for_each(|dot| container.write(&seen, *dot, None));
    update.container.values().iter().for_each(|(dot, value)| container.write(&seen, *dot, Some(value.clone())));
    ContainerUpdate { container, dots: update.dots.clone() }
}
