//! Writes under `dcc` need a dot, and only a replica of the key that is sure of what it has can make one. Who is none forwards the write to
//! one, and answers its client with what became of it.
//!
//! Left out: sending a forwarded write again elsewhere. It may have been carried out, and a second dot would make a sibling of it.
//!
//! While the ring changes, `dcc` behaves as last-write-wins does: who serves a key counts, who will serve it is sent its writes, too, and every request in work
//! begins again with the replicas of the new view. A write keeps its dot: it is the same write, and who has it already notices.
//!
//! Only who is sure of a range, and whose clock speaks for it, makes dots there: another does not know what it would overwrite, and
//! may have made dots for the key before it lost it. It forwards, as who is no replica does.

use alloc::format;
use alloc::vec::Vec;

use super::{check_reachable, reachable_replicas};
use crate::api::client::{ClientResponse, Level, WriteOptions};
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::io::Lane;
use crate::api::peer::OperationId;
use crate::api::peer::causal::CausalMessage;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Value, WallTime, is_within_limits};
use crate::coordination::admission::{AdmittedWrite, Needed};
use crate::coordination::context::Context;
use crate::coordination::serving::serves;
use crate::coordination::{Coordinator, Requester, Started, Work};
use crate::ring::Token;
use crate::storage::causal::VersionVector;
use crate::storage::hints::content::ContainerUpdate;
use crate::storage::joinable::Siblings;

/// What the client of a write has seen; `None`: all that the node has which makes the dot.
pub(in crate::coordination) type Seen = Option<VersionVector>;

impl Coordinator {
    /// Coordinates a write of a key of which this node is a replica. Whatever is refused here was not applied.
    pub(in crate::coordination) fn write_here(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> Started {
        let seen = seen.unwrap_or_else(|| cx.storage.causal().get(&write.key).vector().clone());
        if let Err(error) = cx.storage.causal().check_write(&write.key, &seen, value.as_ref()) {
            return Err(cx.node.counters.refuse(CoverageProbe::SiblingsRefused, format!("{error}")));
        }
        let update = cx.storage.causal_mut().write(&write.key, value, &seen, &mut cx.node.output.durable);
        cx.node.counters.writes_applied += 1;
        self.spread::<Siblings>(cx, write, ContainerUpdate::from(update), true)
    }

    /// Has a replica of the key carry the write out.
    pub(in crate::coordination) fn forward_write(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> Started {
        let AdmittedWrite { requester, key, needed, reach } = write;
        cx.node.counters.hit(CoverageProbe::WriteFromOutside);
        let Some(to) = best_coordinator(cx, &key, reach.usable) else { return Err(no_dot_creator_error(cx)) };
        let operation = self.start_operation::<Siblings>(cx, requester, key.clone(), Work::Forwarded(to));
        let count = |count| u8::try_from(count).expect("no more than the replicas of a key");
        let (needed, primaries) = (count(needed.all), count(needed.primaries));
        cx.send_causal(to, Lane::Data, CausalMessage::Forward { operation, key, value, seen, needed, primaries });
        Ok(())
    }

    /// A coordinator that is no replica of the key wants a write to be coordinated here.
    pub(in crate::coordination) fn on_forward(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        operation: OperationId,
        key: Key,
        value: Option<Value>,
        seen: Seen,
        needed: Needed,
    ) {
        let fits = value.as_ref().is_none_or(|value| value.0.len() <= Value::LENGTH_MAX);
        let can_be_met = needed.all > 0 && needed.all.max(needed.primaries) <= cx.membership.ring().copies();
        if !is_within_limits(&key, None) || !fits || !can_be_met {
            return cx.node.counters.note_invalid();
        }
        if !serves(cx, Token::of_key(&key)) {
            return cx.node.counters.note_not_owned();
        }
        let write = AdmittedWrite {
            requester: Requester::Peer(from, operation),
            reach: reachable_replicas(cx, &key),
            key,
            needed,
        };
        if let Err(error) = self.begin_forwarded(cx, write, value, seen) {
            answer_forwarded(cx, from, operation, ClientResponse::Failed(error));
        }
    }

    fn begin_forwarded(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> Started {
        if !cx.can_create_dots(&write.key) {
            return Err(no_dot_creator_error(cx));
        }
        self.check_capacity(cx)?;
        let (level, primaries) = (Level::of(write.needed.all), Some(Level::of(write.needed.primaries)));
        check_reachable(cx, &write.reach, WriteOptions { level, primaries, durable: None }, write.needed)?;
        self.write_here(cx, write, value, seen)
    }

    /// A forwarded write is decided.
    pub(in crate::coordination) fn on_forwarded(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
        error: Option<ClientError>,
    ) {
        match self.siblings.work(id) {
            Some(Work::Forwarded(to)) if *to == from => {
                let written = ClientResponse::Written { stamp: WallTime(0) };
                self.finish::<Siblings>(cx, id, error.map_or(written, ClientResponse::Failed));
            }
            Some(_) => cx.node.counters.note_unexpected(CoverageProbe::AckUnexpected),
            None => cx.node.counters.note_late(CoverageProbe::AckLate),
        }
    }
}

/// Tells whoever forwarded a write what became of it.
pub(in crate::coordination) fn answer_forwarded(
    cx: &mut Context<'_>,
    to: NodeId,
    operation: OperationId,
    response: ClientResponse,
) {
    let error = match response {
        ClientResponse::Failed(error) => Some(error),
        _ => None,
    };
    cx.send_causal(to, Lane::Data, CausalMessage::Forwarded { operation, error });
}

/// Whom to forward a write to: somebody near, and rather one that has served the key for long. `None`: only this node is left.
fn best_coordinator(cx: &Context<'_>, key: &Key, usable: Vec<NodeId>) -> Option<NodeId> {
    let token = Token::of_key(key);
    let others = usable.into_iter().filter(|node| *node != cx.node.identity);
    others.min_by_key(|node| {
        (cx.membership.liveness(*node, cx.node.now.time), !cx.membership.topology().has_served(*node, token), *node)
    })
}

/// The answer where nobody is found who may coordinate a write.
fn no_dot_creator_error(cx: &mut Context<'_>) -> ClientError {
    cx.node.counters.hit(CoverageProbe::WriteUnavailable);
    let message = format!("{} has not made sure of the range of this key yet: try again later", cx.node.identity);
    cx.node.counters.error(ClientErrorKind::Unavailable, message)
}
