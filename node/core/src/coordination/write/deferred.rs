//! Delays the first writes of a process under `dcc` until it knows an epoch that is not retired.
//!
//! After a lost disk or a restore, neither the store nor the wall clock reliably shows which epochs the cluster
//! has retired. The other replicas would treat a dot of such an epoch as overwritten. A write that needs a second
//! node therefore first asks its recipients for their epoch. A write at the level `one` cannot wait for a peer,
//! and relies on the wall clock (see `storage::causal::epochs`).
//!
//! Only a serving peer in the same view counts, so such a write also gets no dot in the outdated ring of a backup.

use alloc::vec::Vec;

use super::forwarding::Seen;
use super::{check_reachable_again, reachable_replicas};
use crate::api::client::ClientResponse;
use crate::api::io::Lane;
use crate::api::peer::PeerMessage;
use crate::api::peer::recovery::RecoveryMessage;
use crate::common::types::{NodeId, Value};
use crate::coordination::admission::{AdmittedWrite, RequiredAcks};
use crate::coordination::context::Context;
use crate::coordination::{Coordinator, Operation, StartResult, Work};
use crate::planted;
use crate::storage::joinable::Siblings;

/// A write that has no dot yet.
#[derive(Debug)]
pub(in crate::coordination) struct DeferredWrite {
    needed: RequiredAcks,
    value: Option<Value>,
    seen: Seen,
}

impl Coordinator {
    /// Creates the dot of a write now or later, or forwards the write to a replica that can create it.
    pub(in crate::coordination) fn route_causal_write(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> StartResult {
        let needs_proxy = write.reach.usable.is_empty();
        if !needs_proxy && !cx.can_create_dots(&write.key) {
            self.forward_write(cx, write, value, seen)
        } else if write.needed.all > 1 && !cx.storage.causal().has_heard_epoch() {
            self.defer_write(cx, write, value, seen);
            Ok(())
        } else if needs_proxy {
            self.write_by_proxy(cx, write, value, seen)
        } else {
            self.write_locally(cx, write, value, seen)
        }
    }

    fn defer_write(&mut self, cx: &mut Context<'_>, write: AdmittedWrite, value: Option<Value>, seen: Seen) {
        let AdmittedWrite { requester, key, needed, reach } = write;
        let identity = cx.node.identity;
        for node in reach.asked().keys().filter(|node| **node != identity) {
            cx.send(*node, Lane::Control, PeerMessage::Recovery(RecoveryMessage::AskEpoch));
        }
        self.start_operation::<Siblings>(cx, requester, key, Work::Deferred(DeferredWrite { needed, value, seen }));
    }

    /// Asks a peer that has just reached the current view for its epoch, if a write is waiting.
    pub(crate) fn repeat_epoch_request(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        if self.siblings.operations.values().any(|operation| matches!(operation.work, Work::Deferred(_))) {
            cx.send(peer, Lane::Control, PeerMessage::Recovery(RecoveryMessage::AskEpoch));
        }
    }

    /// Records the epoch of a peer, and starts the writes that have waited for it.
    pub(crate) fn on_peer_epoch(&mut self, cx: &mut Context<'_>, epoch: u64) {
        cx.storage.causal_mut().hear_epoch(epoch, cx.node.now.wall);
        let deferred =
            self.siblings.operations.iter().filter(|(_, operation)| matches!(operation.work, Work::Deferred(_)));
        for id in Vec::from_iter(deferred.map(|(id, _)| *id)) {
            let operation = self.remove_operation::<Siblings>(cx, id);
            let Some(Operation { requester, key, work: Work::Deferred(deferred), .. }) = operation else { continue };
            let reach = reachable_replicas(cx, &key);
            let write = AdmittedWrite { requester, key: key.clone(), needed: deferred.needed, reach };
            let checked =
                if planted!(cx.node.planted, RefusedWriteStored) { Ok(()) } else { check_reachable_again(cx, &write) };
            if let Err(error) = checked.and_then(|()| self.route_causal_write(cx, write, deferred.value, deferred.seen))
            {
                self.answer(cx, requester, key, ClientResponse::Failed(error));
            }
        }
    }
}
