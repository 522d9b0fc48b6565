//! Writes under the conflict policy `dcc` (dotted causal containers) while no replica of the key is
//! reachable.
//!
//! A *dot* identifies a write by its creator, the *actor*, and a counter. A *container* holds the
//! concurrent values of a key (its *siblings*) and the dots that it has seen. A *preference list*
//! is the list of a key's replicas.
//!
//! Normally a replica creates the dot. Here the coordinator creates it as a *proxy actor*, and
//! stores the container as a hint (a write for later delivery) for every replica. This satisfies
//! the consistency level `any`. With a sloppy quorum, fallback nodes also receive the write and
//! count toward the level.
//!
//! Replicas fill the gaps in their clocks by asking each other about their dots. They never ask a
//! non-replica, so its own dots would remain gaps forever. A proxy actor therefore has a separate
//! identity: a synthetic incarnation of the key's first replica, used for one preference list only.
//! Every replica on the list receives all of its dots.
//!
//! Invariant: a container covers all dots of an actor up to the highest that it has seen. A proxy
//! actor may therefore write a key again only while it still holds its earlier writes. The first
//! acknowledgement from an owner retires the actors of that owner's lists. A ring change retires
//! all actors, because it changes which keys a list holds.
//!
//! Limitation: a proxy actor cannot see the replicas' siblings, so several outages can exceed the
//! usual sibling limit.

use alloc::format;
use alloc::vec::Vec;

use litemap::LiteMap;

use super::forwarding::Seen;
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::hash_of;
use crate::common::types::{Key, NodeId, Value, WallTime};
use crate::config::Hints;
use crate::coordination::admission::AdmittedWrite;
use crate::coordination::context::Context;
use crate::coordination::{Coordinator, StartResult};
use crate::planted;
use crate::storage::causal::{ActorId, Dot, SIBLINGS_MAX, VersionVector};
use crate::storage::hints::content::{ContainerUpdate, HintContent};
use crate::storage::hints::queue::{HintKind, HintOutcome};
use crate::storage::joinable::Siblings;

/// The maximum number of value bytes that all proxy actors together may add to a key. A container
/// must fit into one message.
const PAYLOAD_MAX: usize = 256 << 10;

/// The proxy actors of this node.
#[derive(Debug, Default)]
pub(in crate::coordination) struct ProxyActors {
    /// The last dot of the current actor for each preference list.
    last_dots: LiteMap<Vec<NodeId>, Dot>,
    /// The number of actors that this process has created.
    count: u64,
}

impl ProxyActors {
    /// Returns the next dot for a preference list. The dot is used up only by
    /// [`ProxyActors::commit`].
    fn next(&mut self, cx: &Context<'_>, preference_list: &[NodeId]) -> Dot {
        let identity = cx.node.identity;
        let incarnation = cx.node.incarnation;
        let store = cx.storage.causal();
        if let Some(last) =
            self.last_dots.get(preference_list).filter(|last| last.actor.epoch() >= store.newest_epoch())
        {
            return Dot { counter: last.counter + 1, ..*last };
        }
        self.count += 1;
        let actor_key = [incarnation, self.count].map(u64::to_be_bytes);
        let hash = hash_of(&[b"hearsay guest", &identity.0.to_be_bytes(), actor_key.as_flattened()]);
        let epoch = store.epoch_for_new_actor(cx.node.now.wall);
        Dot { actor: ActorId::in_epoch(preference_list[0], epoch, u64::from_be_bytes(hash)), counter: 1 }
    }

    /// Records that `dot` was used for a write.
    fn commit(&mut self, preference_list: &[NodeId], dot: Dot) {
        self.last_dots.insert(preference_list.to_vec(), dot);
    }

    /// Retires the actors whose lists contain `owner`, because hints for it have left this node.
    pub(in crate::coordination) fn retire_for(&mut self, owner: NodeId) {
        self.last_dots.retain(|preference_list, _| !preference_list.contains(&owner));
    }

    /// Retires all actors after a ring change.
    pub(in crate::coordination) fn retire_all(&mut self) {
        self.last_dots.clear();
    }
}

impl Coordinator {
    /// Stores hints for keys that this node wrote in an outdated ring. Its values get new dots, because
    /// the current replicas claim its own dots without expecting them on these keys.
    pub(crate) fn rewrite_by_proxy(&mut self, cx: &mut Context<'_>, keys: Vec<Key>) {
        self.abandon_causal_writes(cx);
        self.proxy_actors.retire_all();

        let store = cx.storage.causal();
        let mut hints = Vec::new();
        for key in keys {
            let owners = cx.membership.topology().heirs(&key);
            let stored = store.get(&key);
            let own = stored.values().iter().filter(|(dot, _)| dot.actor == store.actor());
            let replaced = VersionVector::from_iter(own.clone().map(|(dot, _)| (dot.actor, dot.counter)));
            let mut update = ContainerUpdate { container: stored.clone(), dots: Vec::new() };
            // The last dot has no value, and stands for the deletes of the key.
            for value in own.map(|(_, value)| Some(value.clone())).chain([None]) {
                let dot = self.proxy_actors.next(cx, &owners);
                self.proxy_actors.commit(&owners, dot);
                update.container.write(&replaced, dot, value);
                update.add_valueless_dots([dot].into());
            }
            hints.push((owners, key, update.into()));
        }
        cx.handoff.store_unconditionally(cx.node, hints);
    }

    /// Coordinates a write for which no replica is reachable. Fails unless a hint can be stored.
    pub(in crate::coordination) fn write_by_proxy(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> StartResult {
        // At level `any`, a local hint is sufficient.
        let hint_suffices = write.needed.any && cx.node.config.hints == Hints::Coordinator;
        let preference_list = cx.membership.ring().replicas(&write.key).to_vec();
        let mut update = cx.handoff.queues().joined(&write.key).unwrap_or_default();
        // A delete without a context removes every value that its coordinator has.
        let seen = seen.unwrap_or_else(|| update.container.vector().clone());

        let unseen = || update.container.values().iter().filter(|(dot, _)| !seen.contains(*dot));
        let bytes: usize = unseen().map(|(_, value)| value.0.len()).sum();
        let bytes = bytes + value.as_ref().map_or(0, |value| value.0.len());
        let bytes_max = PAYLOAD_MAX / cx.membership.ring().members().count().max(1);
        if value.is_some() && (unseen().count() >= SIBLINGS_MAX || bytes > bytes_max) {
            return Err(proxy_write_error(
                cx,
                &format!("and for later it keeps {SIBLINGS_MAX} values of {bytes_max} bytes"),
            ));
        }

        let dot = self.proxy_actors.next(cx, &preference_list);
        let former: Vec<Dot> = update.container.dots().chain([dot]).collect();
        update.container.write(&seen, dot, value);
        update.add_valueless_dots(former);

        // Fallback copies are not subject to the hint window.
        let kind = if hint_suffices { HintKind::Hint } else { HintKind::Fallback };
        let mut stored = 0;
        for owner in &preference_list {
            stored += usize::from(
                cx.store_hint(*owner, &write.key, HintContent::ContainerUpdate(update.clone()), kind)
                    == HintOutcome::Kept,
            );
        }
        if stored == 0 && !planted!(cx.node.planted, AnyWithoutHint) {
            return Err(proxy_write_error(cx, "and there is no room for a hint"));
        }
        self.proxy_actors.commit(&preference_list, dot);

        if !hint_suffices {
            return self.replicate::<Siblings>(cx, write, update, true);
        }
        cx.node.counters.writes_hinted_only += 1;
        self.answer(cx, write.requester, write.key, ClientResponse::Written { stamp: WallTime(0) });
        Ok(())
    }
}

/// Builds the `Unavailable` error for a write that a proxy actor cannot accept.
fn proxy_write_error(cx: &mut Context<'_>, reason: &str) -> ClientError {
    cx.node.counters.hit(CoverageProbe::WriteUnavailable);
    let message = format!("{} can reach no replica of the key, {reason}: wait until one is back", cx.node.identity);
    cx.node.counters.error(ClientErrorKind::Unavailable, message)
}
