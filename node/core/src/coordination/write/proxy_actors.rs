//! Writes while no replica of the key is in reach: the coordinator makes the dot itself, as a *proxy actor*, and keeps the container for all
//! replicas. At level `any` that is enough; with a sloppy quorum fallback replicas take it, too, and count.
//!
//! A replica's clock covers the dots of another one because each tells all that its own dots concern. Nobody asks a node that is no
//! replica, so its own dots would stay gaps. A proxy actor therefore writes as an actor of its own: a life of the key's first replica that
//! no process lives, used for the keys of one preference list alone. Each replica of the list is handed every dot of it.
//!
//! Invariant: a container covers all dots of an actor up to the highest it has seen. So a proxy actor writes a key again only while
//! what it wrote there before is at hand: the first acknowledgement of an owner ends the lives of its lists. So does a change of the
//! ring, for lists of the same name have other keys then.
//!
//! Left out: a proxy actor can't see the siblings that the replicas hold, so those of several outages may be more than one node would
//! take; and each life stays in the clocks of its list, as that of a lost disk does.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use super::forwarding::Seen;
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::hash_of;
use crate::common::types::{NodeId, Value, WallTime};
use crate::config::Hints;
use crate::coordination::admission::AdmittedWrite;
use crate::coordination::context::Context;
use crate::coordination::{Coordinator, Started};
use crate::planted;
use crate::ring::topology::View;
use crate::storage::causal::{ActorId, Dot, SIBLINGS_MAX};
use crate::storage::hints::content::HintContent;
use crate::storage::hints::queue::{HintKind, HintOutcome};
use crate::storage::joinable::Siblings;

/// Bytes of values that all proxy actors together may add to a key: a container has to fit into a message.
const PAYLOAD_MAX: usize = 256 << 10;

/// The lives of a node as proxy actor.
#[derive(Debug, Default)]
pub(in crate::coordination) struct ProxyActors {
    /// By preference list: who writes, and how many dots were made.
    lives: BTreeMap<Vec<NodeId>, Dot>,
    /// Lives of this process so far.
    count: u64,
}

impl ProxyActors {
    /// The next dot for keys of a list. It is made only with [`ProxyActors::made`].
    fn next(&mut self, list: &[NodeId], identity: NodeId, incarnation: u64, view: View) -> Dot {
        if let Some(last) = self.lives.get(list) {
            return Dot { counter: last.counter + 1, ..*last };
        }
        self.count += 1;
        let life = [incarnation, self.count].map(u64::to_be_bytes);
        let drawn = hash_of(&[b"hearsay guest", &identity.0.to_be_bytes(), life.as_flattened()]);
        Dot { actor: ActorId::proxy(list[0], view, u64::from_be_bytes(drawn)), counter: 1 }
    }

    fn made(&mut self, list: &[NodeId], dot: Dot) {
        self.lives.insert(list.to_vec(), dot);
    }

    /// An owner has taken what was kept for it.
    pub(in crate::coordination) fn end(&mut self, owner: NodeId) {
        self.lives.retain(|list, _| !list.contains(&owner));
    }

    /// The ring is another.
    pub(in crate::coordination) fn end_all(&mut self) {
        self.lives.clear();
    }
}

impl Coordinator {
    /// A write that no replica of the key can take now. It is refused unless it can be kept here.
    pub(in crate::coordination) fn write_by_proxy(
        &mut self,
        cx: &mut Context<'_>,
        write: AdmittedWrite,
        value: Option<Value>,
        seen: Seen,
    ) -> Started {
        // Level `any`: that it is kept here is enough.
        let hints_do = write.needed.any && cx.node.config.hints == Hints::Coordinator;
        let list = cx.membership.ring().replicas(&write.key).to_vec();
        let mut parcel = cx.handoff.queues().joined(&write.key).unwrap_or_default();
        // A plain delete removes what its coordinator knows.
        let seen = seen.unwrap_or_else(|| parcel.container.vector().clone());
        let unseen = || parcel.container.values().iter().filter(|(dot, _)| !seen.contains(*dot));
        let bytes: usize = unseen().map(|(_, value)| value.0.len()).sum();
        let bytes = bytes + value.as_ref().map_or(0, |value| value.0.len());
        let most = PAYLOAD_MAX / cx.membership.ring().members().count().max(1);
        if value.is_some() && (unseen().count() >= SIBLINGS_MAX || bytes > most) {
            return Err(refuse_by_proxy(cx, &format!("and for later it keeps {SIBLINGS_MAX} values of {most} bytes")));
        }
        let (identity, incarnation, view) = (cx.node.identity, cx.node.incarnation, cx.membership.topology().view());
        let dot = self.proxy_actors.next(&list, identity, incarnation, view);
        let former: Vec<Dot> = parcel.container.dots().chain([dot]).collect();
        parcel.container.write(&seen, dot, value);
        parcel.name(former);
        // Who stands in is not asked for a while: there is no window then.
        let kind = if hints_do { HintKind::Hint } else { HintKind::Fallback };
        let mut kept = 0;
        for owner in &list {
            kept += usize::from(
                cx.store_hint(*owner, &write.key, HintContent::ContainerUpdate(parcel.clone()), kind)
                    == HintOutcome::Kept,
            );
        }
        if kept == 0 && !planted!(cx.node.planted, AnyWithoutHint) {
            return Err(refuse_by_proxy(cx, "and there is no room for a hint"));
        }
        self.proxy_actors.made(&list, dot);
        if !hints_do {
            return self.spread::<Siblings>(cx, write, parcel, true);
        }
        cx.node.counters.writes_hinted_only += 1;
        self.answer(cx, write.requester, write.key, ClientResponse::Written { stamp: WallTime(0) });
        Ok(())
    }
}

fn refuse_by_proxy(cx: &mut Context<'_>, reason: &str) -> ClientError {
    cx.node.counters.hit(CoverageProbe::WriteUnavailable);
    let message = format!("{} can reach no replica of the key, {reason}: wait until one is back", cx.node.identity);
    cx.node.counters.error(ClientErrorKind::Unavailable, message)
}
