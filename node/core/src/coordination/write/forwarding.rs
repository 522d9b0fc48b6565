//! Write forwarding under the conflict policy `dcc` (dotted causal containers), which retains
//! concurrent values as *siblings*. A *dot* is the unique ID of a write, and a node's *clock*
//! summarizes the dots that the node has seen.
//!
//! Every write needs a dot. A node may create one only if it is a replica of the key, has
//! synchronized the key's range, and has a clock that covers the range. Any other node would not
//! know which values it overwrites, and may have created dots for the key before it lost its data.
//! Such a node forwards the write to a replica and relays the result to its client.
//!
//! A forwarded write is never retried elsewhere. It may already have been executed, and a second
//! dot would turn it into a sibling of itself.
//!
//! During a ring change, `dcc` behaves like `lww`: current owners count toward the quorum, pending
//! owners also receive writes, and requests in flight restart in the new view. A restarted write
//! retains its dot, so replicas recognize the duplicate.

use alloc::format;
use alloc::vec::Vec;

use super::{check_reachable_again, reachable_replicas};
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::io::Lane;
use crate::api::level::Level;
use crate::api::peer::OperationId;
use crate::api::peer::causal::CausalMessage;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, Value, WallTime, is_within_limits};
use crate::coordination::admission::{AdmittedWrite, RequiredAcks};
use crate::coordination::context::Context;
use crate::coordination::serving::serves_token;
use crate::coordination::{Coordinator, Requester, StartResult, Work};
use crate::ring::Token;
use crate::storage::causal::VersionVector;
use crate::storage::hints::content::ContainerUpdate;
use crate::storage::joinable::Siblings;

/// The causal context of a write: the dots whose values the write replaces. `None` stands for all
/// dots of the key that the node creating the new dot has seen.
pub(in crate::coordination) type Seen = Option<VersionVector>;

impl Coordinator {
    /// Creates the dot for a write on this replica and replicates it. An error means that nothing
    /// was applied.
    pub(in crate::coordination) fn write_locally(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> StartResult {
        let seen = seen.unwrap_or_else(|| cx.storage.causal().get(&write.key).vector().clone());
        if let Err(error) = cx.storage.causal().check_write(&write.key, &seen, value.as_ref()) {
            return Err(cx.node.counters.refuse(CoverageProbe::SiblingsRefused, format!("{error}")));
        }
        let update = cx.storage.causal_mut().write(&write.key, value, &seen, &mut cx.node.output.durable);
        if write.needed.all > 1 {
            cx.storage.causal_mut().await_acknowledgment();
        }
        cx.node.counters.writes_applied += 1;
        self.replicate::<Siblings>(cx, write, ContainerUpdate::from(update), true)
    }

    /// Forwards a write to a replica of the key.
    pub(in crate::coordination) fn forward_write(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> StartResult {
        let AdmittedWrite { requester, key, needed, mut reach } = write;
        // The recipient applies a local level to its own zone.
        let zones = needed.zones(cx);
        reach.usable.retain(|node| zones.includes(*node));
        cx.node.counters.hit(CoverageProbe::WriteFromOutside);
        let Some(to) = choose_forwarding_target(cx, &key, reach.usable) else { return Err(no_dot_creator_error(cx)) };
        let operation = self.start_operation::<Siblings>(cx, requester, key.clone(), Work::Forwarded(to));
        let primaries = u8::try_from(needed.primaries).expect("the count is at most the replication factor");
        let needed = needed.zone_level.map_or(Level::of(needed.all), Level::Zoned);
        cx.send_causal(to, Lane::Data, CausalMessage::Forward { operation, key, value, seen, needed, primaries });
        Ok(())
    }

    /// Handles a write that another node forwarded to this replica.
    #[expect(clippy::too_many_arguments, reason = "the arguments are the sender and the fields of its message")]
    pub(in crate::coordination) fn on_forward(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        operation: OperationId,
        key: Key,
        value: Option<Value>,
        seen: Seen,
        needed: RequiredAcks,
    ) {
        let fits = value.as_ref().is_none_or(|value| value.0.len() <= Value::LENGTH_MAX);
        let can_be_met = needed.all > 0 && needed.all.max(needed.primaries) <= cx.membership.ring().copies();
        if !is_within_limits(&key, None) || !fits || !can_be_met {
            return cx.node.counters.note_invalid();
        }
        if !serves_token(cx, Token::of_key(&key)) {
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

    /// Checks that this node can execute a forwarded write, and starts the write.
    fn begin_forwarded(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> StartResult {
        if !cx.can_create_dots(&write.key) {
            return Err(no_dot_creator_error(cx));
        }
        self.check_capacity(cx)?;
        check_reachable_again(cx, &write)?;
        self.route_causal_write(cx, write, value, seen)
    }

    /// Handles the result of a write that this node forwarded.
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

/// Sends the result of a forwarded write to the node that forwarded it.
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

/// Chooses the replica to forward a write to. It prefers nodes known to be alive, then nodes that
/// already served the key, then its own zone. Returns `None` if only this node is usable.
fn choose_forwarding_target(cx: &Context<'_>, key: &Key, usable: Vec<NodeId>) -> Option<NodeId> {
    let token = Token::of_key(key);
    let others = usable.into_iter().filter(|node| *node != cx.node.identity);
    others.min_by_key(|node| {
        let is_new = !cx.membership.topology().has_served(*node, token);
        (cx.membership.liveness(*node, cx.node.now.time), is_new, cx.is_remote(*node), *node)
    })
}

/// Builds the error for a write for which no node can create a dot.
fn no_dot_creator_error(cx: &mut Context<'_>) -> ClientError {
    cx.node.counters.hit(CoverageProbe::WriteUnavailable);
    let message = format!("{} has not made sure of the range of this key yet: try again later", cx.node.identity);
    cx.node.counters.error(ClientErrorKind::Unavailable, message)
}
