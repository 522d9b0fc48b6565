//! Peer sampling, which selects the peers that a node gossips with, its *neighbors*.
//!
//! With full membership, every member is a neighbor. With HyParView, the neighbors are a small
//! subset of the members, called a *partial view*. The *broadcast tree* consists of the links over
//! which complete broadcasts are sent.

mod full;
mod hyparview;
mod views;

pub(super) use full::Full;
pub(super) use hyparview::HyParView;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::counters::DisseminationCounters;
use super::effects::Effects;
use super::random;
use crate::api::io::Link;
use crate::api::peer::dissemination::{DisseminationMessage, HyParViewMessage};
use crate::api::peer::proximity::ProximityMessage;
use crate::common::types::{NodeId, Time};
use crate::config::dissemination::{DisseminationConfig, MembershipKind};
use crate::planted::Planted;

/// The peers that a protocol may talk to.
#[derive(Clone, Copy, Debug)]
pub enum Peers<'a> {
    /// All members but the node itself, those that are down included.
    All {
        /// Every member, ascending, the node itself included.
        members: &'a [NodeId],
        /// The node itself.
        identity: NodeId,
    },
    /// The neighbors in a partial view, ascending.
    View(&'a [NodeId]),
}

impl<'a> Peers<'a> {
    /// Returns all members, or the neighbors in a partial view, in ascending order.
    pub(super) fn members(self) -> &'a [NodeId] {
        match self {
            Peers::All { members, .. } => members,
            Peers::View(view) => view,
        }
    }

    /// Returns the peers in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> + 'a {
        let own = match self {
            Peers::All { identity, .. } => Some(identity),
            Peers::View(_) => None,
        };
        self.members().iter().copied().filter(move |peer| Some(*peer) != own)
    }

    /// Returns the number of peers.
    pub fn len(self) -> usize {
        match self {
            Peers::All { members, .. } => members.len().saturating_sub(1),
            Peers::View(view) => view.len(),
        }
    }

    /// Returns whether there are no peers.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// Returns whether `peer` is one of the peers.
    pub fn contains(self, peer: NodeId) -> bool {
        match self {
            Peers::All { members, identity } => peer != identity && members.binary_search(&peer).is_ok(),
            Peers::View(view) => view.binary_search(&peer).is_ok(),
        }
    }

    /// Returns up to `count` distinct peers in random order. A small sample does not copy the
    /// member list.
    pub(super) fn sample(self, rng: &mut ChaCha8Rng, count: usize) -> Vec<NodeId> {
        let Peers::All { members, identity } = self else {
            return random::sample(rng, self.members(), count);
        };
        if count * 2 >= self.len() {
            let all: Vec<NodeId> = self.iter().collect();
            return random::sample(rng, &all, count);
        }
        let mut chosen = Vec::with_capacity(count);
        while chosen.len() < count {
            let peer = members[rng.random_range(0..members.len())];
            if peer != identity && !chosen.contains(&peer) {
                chosen.push(peer);
            }
        }
        chosen
    }
}

/// A change in a peer's status as a neighbor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// The peer became a neighbor.
    Up,
    /// The peer became a neighbor and replaces one outside the broadcast tree.
    Spare,
    /// The peer is no longer a neighbor.
    Down,
}

/// The state that a peer sampler borrows while it handles one input.
pub(super) struct PeerSamplerContext<'a> {
    pub(super) now: Time,
    pub(super) counters: &'a mut DisseminationCounters,
    pub(super) effects: &'a mut Effects,
    /// The added and removed neighbors, in order.
    pub(super) changes: &'a mut Vec<(NodeId, Change)>,
    /// The neighbors outside the broadcast tree, which are the cheapest to evict.
    pub(super) spare: &'a [NodeId],
    /// The bug that is enabled on purpose for testing, if any.
    pub(super) planted: Planted,
}

impl PeerSamplerContext<'_> {
    fn send_proximity(&mut self, to: NodeId, message: ProximityMessage) {
        self.effects.send.push((to, DisseminationMessage::Proximity(message)));
    }
}

/// The configured peer sampling protocol.
#[derive(Debug)]
pub(super) enum PeerSampler {
    Full(Full),
    HyParView(Box<HyParView>),
}

impl PeerSampler {
    /// Creates the configured sampler. By default, HyParView joins through the first three members.
    pub(super) fn new(
        config: &DisseminationConfig,
        identity: NodeId,
        members: Arc<[NodeId]>,
        rng: ChaCha8Rng,
        now: Time,
    ) -> PeerSampler {
        match config.membership {
            MembershipKind::Full => PeerSampler::Full(Full::new(identity, members)),
            MembershipKind::HyParView => {
                let contacts = &config.hyparview.contacts;
                let contacts = if contacts.is_empty() { &members[..members.len().min(3)] } else { contacts };
                PeerSampler::HyParView(Box::new(HyParView::new(config.hyparview.clone(), identity, contacts, rng, now)))
            }
        }
    }

    pub(super) fn peers(&self) -> Peers<'_> {
        match self {
            PeerSampler::Full(full) => full.peers(),
            PeerSampler::HyParView(views) => Peers::View(views.active()),
        }
    }

    /// Finds the initial neighbors.
    pub(super) fn start(&mut self, context: &mut PeerSamplerContext<'_>) {
        match self {
            PeerSampler::Full(full) => full.start(context),
            PeerSampler::HyParView(views) => views.start(context),
        }
    }

    /// Handles a HyParView message. Returns `false` if HyParView is not in use.
    pub(super) fn on_message(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        from: NodeId,
        message: HyParViewMessage,
    ) -> bool {
        match self {
            PeerSampler::Full(_) => false,
            PeerSampler::HyParView(views) => {
                views.on_message(context, from, message);
                true
            }
        }
    }

    /// Handles a message of the search for near neighbors, which only HyParView has.
    pub(super) fn on_proximity(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        from: NodeId,
        message: ProximityMessage,
    ) {
        match self {
            PeerSampler::Full(_) => context.counters.messages_invalid += 1,
            PeerSampler::HyParView(views) => views.on_proximity(context, from, message),
        }
    }

    /// Handles a message that only neighbors may send but that came from a non-neighbor.
    pub(super) fn on_non_neighbor(&mut self, context: &mut PeerSamplerContext<'_>, from: NodeId) {
        if let PeerSampler::HyParView(views) = self {
            views.disconnect(context, from);
        }
    }

    pub(super) fn on_link(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, link: Link) {
        if let PeerSampler::HyParView(views) = self
            && link == Link::Down
        {
            views.on_link_down(context, peer);
        }
    }

    /// Handles a change of the member list.
    pub(super) fn on_members(&mut self, context: &mut PeerSamplerContext<'_>, members: Arc<[NodeId]>) {
        match self {
            PeerSampler::Full(full) => full.on_members(context, members),
            // New members join on their own. Members that left must not be retried.
            PeerSampler::HyParView(views) => views.keep_only(context, &members),
        }
    }

    pub(super) fn on_deadline(&mut self, context: &mut PeerSamplerContext<'_>) {
        if let PeerSampler::HyParView(views) = self {
            views.on_deadline(context);
        }
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        match self {
            PeerSampler::Full(_) => None,
            PeerSampler::HyParView(views) => views.next_deadline(),
        }
    }
}
