//! HyParView (Leitao, Pereira, Rodrigues, "HyParView: a membership protocol for reliable
//! gossip-based broadcast", 2007).
//!
//! The protocol builds the *overlay*, the graph along which broadcasts travel. A node's *active
//! view* is its small set of neighbors, and its *passive view* holds candidates to replace them.
//! Nodes refresh their passive views by periodically exchanging samples, which is called a
//! *shuffle*. A *contact* is a well-known node through which others join. A link is *lazy* or
//! *spare* if the broadcast tree does not use it. `planted!` guards a bug that tests can enable.
//!
//! ```text
//!            JOIN, NEIGHBOR accepted (by either side)
//! passive ------------------------------------------> active
//!    ^                                                  |  |
//!    |          DISCONNECT (either way)                 |  |  link down
//!    +--------------------------------------------------+  +-----------> lost (retried)
//! ```
//!
//! A failed link is the only failure signal. Changes to the active view are confirmed, so that both
//! sides agree: JOIN and NEIGHBOR wait for a reply. A late reply, or traffic from a non-neighbor,
//! is answered with DISCONNECT.
//!
//! These extensions to the paper each address a problem seen in real systems:
//! - DISCONNECT names the replacement. The evicted peer contacts the newcomer, which has capacity,
//!   so a link A-B becomes A-new-B. Any number of nodes can join through one contact without
//!   forming an island.
//! - A peer whose link broke is *lost* and is retried with backoff, so overlays merge again after a
//!   partition. Contacts probe each other in the same way, which merges overlays that never met.
//! - In the paper, a full active view never changes, so joins leave clusters of newcomers and long
//!   paths. Here a node occasionally swaps a neighbor for a random passive peer, with backoff: A-B
//!   and C-D become A-C and B-D. Degrees are preserved, and paths become as short as in a random
//!   graph.
//! - A node rejoins only if it has no neighbors. Otherwise it sends low-priority requests, which
//!   evict no peer. Once all candidates have refused, it retries them with backoff.
//! - In a large cluster, a node already has links to the peers that share its ranges, and those peers
//!   are a random sample. It *prefers* them as neighbors, which avoids thousands of handshakes and
//!   keeps the joins away from the contacts.
//! - The TTL of every random walk is capped at the configured value.
//! - A node can trade far neighbors for near ones, as [`proximity`] describes.

mod proximity;

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use self::proximity::Proximity;
use super::views::Views;
use super::{Change, PeerSamplerContext};
use crate::api::peer::dissemination::{DisseminationMessage, HyParViewMessage, Priority};
use crate::api::peer::proximity::ProximityMessage;
use crate::common::types::{NodeId, NodeMap, Time};
use crate::config::dissemination::HyParViewConfig;
use crate::gossip::dissemination::random;
use crate::planted;

/// The maximum number of lost peers that are remembered.
const LOST_MAX: usize = 16;
/// The maximum number of alternative peers in a DISCONNECT.
const ALTERNATIVES: usize = 3;
/// The maximum number of peers taken from a shuffle or the contact list.
const SAMPLE_MAX: usize = 64;

/// The kind of request that this node has sent to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    Join,
    Neighbor(Priority),
}

/// The HyParView state of one node.
#[derive(Debug)]
pub(in crate::gossip::dissemination) struct HyParView {
    config: HyParViewConfig,
    identity: NodeId,
    /// The other contacts.
    contacts: Vec<NodeId>,
    /// Whether this node is a contact.
    is_contact: bool,
    /// The peers that are asked before any other. The list is empty in a small cluster.
    preferred: Vec<NodeId>,
    rng: ChaCha8Rng,
    views: Views,
    /// The outstanding requests and their deadlines.
    asked: NodeMap<(Asked, Time)>,
    /// The peers that were already tried in the current round.
    tried: BTreeSet<NodeId>,
    /// The peers whose link failed, in the order in which they are retried.
    lost: VecDeque<NodeId>,
    /// The passive peers that the last shuffle sent. They are evicted first.
    sent: Vec<NodeId>,
    next_shuffle: Time,
    /// The time of the next search for neighbors. It is set while the active view is not full.
    next_replenish: Option<Time>,
    /// The current backoff between searches for neighbors.
    replenish_ms: u64,
    /// The time of the next attempt to reconnect to a lost peer or a contact.
    next_probe: Option<Time>,
    /// The current backoff between attempts to reconnect.
    probe_ms: u64,
    /// The time of the next neighbor swap, or `None` if swaps are disabled.
    next_swap: Option<Time>,
    /// The current backoff between swaps.
    swap_ms: u64,
    /// The number of lazy links that peers closed and that have not been replaced. The same number
    /// of new links will start out lazy.
    spares_owed: usize,
    /// No neighbor requests are sent before this time, unless the active view is empty.
    wait_until: Time,
    /// The protocol that trades far neighbors for near ones, if it is enabled.
    proximity: Option<Box<Proximity>>,
}

impl HyParView {
    /// Creates a node with empty views. Its timers start at random offsets.
    pub(super) fn new(
        config: HyParViewConfig,
        identity: NodeId,
        contacts: &[NodeId],
        mut rng: ChaCha8Rng,
        now: Time,
    ) -> HyParView {
        let mut contacts = contacts.to_vec();
        contacts.truncate(SAMPLE_MAX);
        let phase_ms = 1 + rng.random_range(0..config.shuffle_interval_ms);
        let is_contact = contacts.contains(&identity);
        contacts.retain(|contact| *contact != identity);

        let probe_ms = config.probe_interval_ms;
        let next_probe = is_contact.then(|| now.plus_ms(probe_ms + rng.random_range(0..probe_ms)));
        let swap_ms = config.swap_interval_ms;
        let next_swap = (swap_ms > 0).then(|| now.plus_ms(swap_ms / 2 + rng.random_range(0..swap_ms)));

        HyParView {
            next_swap,
            swap_ms,
            wait_until: now,
            proximity: None,
            spares_owed: 0,
            views: Views::new(identity, config.active_max, config.passive_max),
            replenish_ms: config.replenish_interval_ms,
            probe_ms,
            next_probe,
            next_shuffle: now.plus_ms(phase_ms),
            next_replenish: None,
            asked: NodeMap::new(),
            tried: BTreeSet::new(),
            lost: VecDeque::new(),
            sent: Vec::new(),
            config,
            identity,
            contacts,
            is_contact,
            preferred: Vec::new(),
            rng,
        }
    }

    /// Prefers the `linked` peers as neighbors, if they leave enough choice. The overlay is then random
    /// from the start and needs no swaps.
    pub(in crate::gossip::dissemination) fn prefer(&mut self, linked: Vec<NodeId>) {
        if linked.len() >= 2 * self.config.active_max.max(4) {
            self.views.add_passive(&mut self.rng, &linked, &[]);
            self.preferred = linked;
            self.next_swap = None;
        }
    }

    /// Chooses up to `count` neighbors by proximity.
    pub(in crate::gossip::dissemination) fn set_near_neighbors(&mut self, count: u8, rng: ChaCha8Rng, now: Time) {
        self.proximity = (count > 0).then(|| Box::new(Proximity::new(&self.config, self.identity, count, rng, now)));
    }

    pub(in crate::gossip::dissemination) fn near_trades(&self) -> u64 {
        self.proximity.as_deref().map_or(0, Proximity::trades)
    }

    /// Calls the proximity protocol, if it is enabled.
    fn with_proximity<R>(&mut self, work: impl FnOnce(&mut Proximity, &mut HyParView) -> R) -> Option<R> {
        let mut proximity = self.proximity.take()?;
        let result = work(&mut proximity, self);
        self.proximity = Some(proximity);
        Some(result)
    }

    /// Returns the peers among which to look for near neighbors.
    fn trade_candidates(&self) -> Vec<NodeId> {
        let peers = if self.preferred.is_empty() { self.views.passive() } else { &self.preferred };
        peers.iter().copied().filter(|peer| !self.views.is_active(*peer)).collect()
    }

    /// Returns whether both this node and `peer` are contacts.
    fn links_contacts(&self, peer: NodeId) -> bool {
        self.is_contact && self.contacts.contains(&peer)
    }

    /// Returns whether the active view has a free slot without `old`.
    fn can_replace(&self, old: NodeId) -> bool {
        self.views.is_active(old) || !self.views.is_full()
    }

    /// Replaces the neighbor `old`, which may have disconnected already. The new link is not lazy, so
    /// that the broadcast tree uses it if it is faster.
    fn replace(&mut self, context: &mut PeerSamplerContext<'_>, old: NodeId, new: NodeId) {
        if self.views.is_active(old) {
            self.evict(context, old, &[]);
        } else {
            self.spares_owed = self.spares_owed.saturating_sub(1);
        }
        self.add_neighbor_as(context, new, Change::Up);
    }

    /// Returns whether a link to `peer` is worth asking for. A node with few neighbors asks any peer.
    fn is_wanted(&self, peer: NodeId) -> bool {
        self.preferred.is_empty()
            || self.preferred.contains(&peer)
            || 2 * self.views.active().len() < self.config.active_max
    }

    /// Returns the peers that may be asked next to fill the active view.
    fn candidates(&self) -> Vec<NodeId> {
        let is_new = |peer: &NodeId| !self.tried.contains(peer) && !self.asked.contains_key(peer);
        let preferred: Vec<NodeId> =
            self.preferred.iter().copied().filter(is_new).filter(|peer| !self.views.is_active(*peer)).collect();
        if !preferred.is_empty() {
            return preferred;
        }
        self.views.passive().iter().copied().filter(is_new).filter(|peer| self.is_wanted(*peer)).collect()
    }

    pub(super) fn active(&self) -> &[NodeId] {
        self.views.active()
    }

    pub(in crate::gossip::dissemination) fn passive(&self) -> &[NodeId] {
        self.views.passive()
    }

    /// Returns the peers with an outstanding request.
    pub(in crate::gossip::dissemination) fn asked(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.asked.keys().copied()
    }

    /// Returns the number of entries in all tables except the views.
    pub(in crate::gossip::dissemination) fn state_size(&self) -> usize {
        let proximity = self.proximity.as_deref().map_or(0, Proximity::state_size);
        self.asked.len() + self.tried.len() + self.lost.len() + self.sent.len() + proximity
    }

    fn send(context: &mut PeerSamplerContext<'_>, to: NodeId, message: HyParViewMessage) {
        context.effects.send.push((to, DisseminationMessage::HyParView(message)));
    }

    pub(super) fn start(&mut self, context: &mut PeerSamplerContext<'_>) {
        self.replenish(context);
    }

    /// Sends a JOIN or NEIGHBOR request to `peer` and starts its timeout.
    fn ask(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, asked: Asked) {
        self.asked.insert(peer, (asked, context.now.plus_ms(self.config.neighbor_timeout_ms)));
        let message = match asked {
            Asked::Join => {
                context.counters.joins_sent += 1;
                HyParViewMessage::Join
            }
            Asked::Neighbor(priority) => HyParViewMessage::Neighbor { priority },
        };
        Self::send(context, peer, message);
    }

    /// Fills free slots in the active view from the passive view, or joins through a contact if the
    /// node is isolated.
    fn replenish(&mut self, context: &mut PeerSamplerContext<'_>) {
        if context.now < self.wait_until && !self.views.active().is_empty() {
            return;
        }

        loop {
            let free_slots = self.config.active_max.saturating_sub(self.views.active().len() + self.asked.len());
            if free_slots == 0 {
                break;
            }

            let candidates = self.candidates();
            let alone = self.views.active().is_empty();
            if let Some(peer) = random::pick(&mut self.rng, &candidates) {
                self.tried.insert(peer);
                // Only one request has high priority, so that a returning node evicts one peer
                // instead of five.
                let urgent = alone && self.asked.values().all(|(asked, _)| *asked == Asked::Neighbor(Priority::Low));
                let urgent = urgent || planted!(context.planted, RejoinOnEachLoss);
                let priority = if urgent { Priority::High } else { Priority::Low };
                self.ask(context, peer, Asked::Neighbor(priority));
                continue;
            }

            // No passive candidates remain.
            if alone && self.asked.is_empty() {
                let lost = self.lost.iter().copied();
                // Preferred peers that do not respond are usually still starting, so they get a few rounds.
                let may_join = self.preferred.is_empty() || self.replenish_ms > 2 * self.config.replenish_interval_ms;
                let contacts: Vec<NodeId> =
                    if may_join { self.contacts.iter().copied().chain(lost).collect() } else { Vec::new() };
                let fresh: Vec<NodeId> = contacts.iter().copied().filter(|peer| !self.tried.contains(peer)).collect();
                if let Some(contact) = random::pick(&mut self.rng, &fresh) {
                    self.tried.insert(contact);
                    self.ask(context, contact, Asked::Join);
                    continue;
                }
            }
            break;
        }

        let needs_neighbors = !self.views.is_full();
        if !needs_neighbors {
            self.replenish_ms = self.config.replenish_interval_ms;
            self.next_replenish = None;
            self.tried.clear();
        } else if self.next_replenish.is_none() {
            let jitter = self.rng.random_range(0..=self.replenish_ms / 2);
            self.next_replenish = Some(context.now.plus_ms(self.replenish_ms + jitter));
        }
    }

    /// Resets the backoff of the search for neighbors.
    fn reset_backoff(&mut self) {
        self.replenish_ms = self.config.replenish_interval_ms;
        self.next_replenish = None;
    }

    /// Adds `peer` to the active view, and evicts another neighbor if it is full.
    fn add_neighbor(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        let spare = self.spares_owed > 0 && !self.views.is_active(peer);
        self.spares_owed -= usize::from(spare);
        self.add_neighbor_as(context, peer, if spare { Change::Spare } else { Change::Up });
    }

    /// Adds a neighbor like `add_neighbor`, and reports it to the broadcast protocol as `change`.
    fn add_neighbor_as(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, change: Change) {
        if self.views.is_active(peer) {
            return;
        }
        if self.views.is_full() {
            let victim = self.victim(context).expect("a full view is nonempty");
            context.counters.evictions += 1;
            self.evict(context, victim, &[peer]);
        }
        self.asked.remove(&peer);
        self.tried.remove(&peer);
        self.lost.retain(|lost| *lost != peer);
        self.views.add_active(peer);
        context.changes.push((peer, change));
    }

    /// Chooses the neighbor to evict, preferably one outside the broadcast tree.
    fn victim(&mut self, context: &PeerSamplerContext<'_>) -> Option<NodeId> {
        let active = self.views.active();
        let spare: Vec<NodeId> = context.spare.iter().copied().filter(|peer| active.contains(peer)).collect();
        random::pick(&mut self.rng, if spare.is_empty() { active } else { &spare })
    }

    /// Disconnects the neighbor `peer` and suggests replacements to it: the nodes in `first`, then
    /// some other neighbors. If `first` is empty, nothing is suggested, because the other peer that
    /// the swap evicts will contact `peer`.
    fn evict(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId, first: &[NodeId]) {
        self.views.remove_active(peer);
        context.changes.push((peer, Change::Down));
        let mut alternatives = first.to_vec();
        if !first.is_empty() {
            let others: Vec<NodeId> = self.views.active().iter().copied().filter(|a| !first.contains(a)).collect();
            alternatives.extend(random::sample(&mut self.rng, &others, ALTERNATIVES - first.len()));
        }
        if planted!(context.planted, DisconnectNamesNobody) {
            alternatives.clear();
        }
        self.views.add_passive(&mut self.rng, &[peer], &[]);
        Self::send(context, peer, HyParViewMessage::Disconnect { alternatives });
    }

    /// Accepts a swap request and returns the neighbor that it evicted, if any.
    fn swap_in(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) -> Option<NodeId> {
        if self.views.is_active(peer) || !self.views.is_full() {
            self.add_neighbor(context, peer);
            return None;
        }
        let victim = self.victim(context)?;
        let change = if context.spare.contains(&victim) { Change::Spare } else { Change::Up };
        self.evict(context, victim, &[]);
        self.add_neighbor_as(context, peer, change);
        Some(victim)
    }

    /// Starts a neighbor swap if the active view is full and no request is outstanding.
    fn swap(&mut self, context: &mut PeerSamplerContext<'_>) {
        let longest_ms = self.config.swap_interval_ms.saturating_mul(1_024);
        let jitter = self.rng.random_range(0..=self.swap_ms / 2);
        self.next_swap = Some(context.now.plus_ms(self.swap_ms * 3 / 4 + jitter));
        if !self.views.is_full() || !self.asked.is_empty() {
            return;
        }
        if let Some(peer) = random::pick(&mut self.rng, self.views.passive()) {
            self.swap_ms = (self.swap_ms * 4).min(longest_ms);
            context.counters.swaps += 1;
            self.ask(context, peer, Asked::Neighbor(Priority::Swap));
        }
    }

    /// Sends DISCONNECT to a peer that wrongly considers this node its neighbor.
    pub(super) fn disconnect(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        if !self.views.is_active(peer) {
            Self::send(context, peer, HyParViewMessage::Disconnect { alternatives: Vec::new() });
        }
    }

    /// Handles a peer's message, then fills any free slots in the active view.
    pub(super) fn on_message(&mut self, context: &mut PeerSamplerContext<'_>, from: NodeId, message: HyParViewMessage) {
        self.with_proximity(|proximity, overlay| proximity.follow_view(context.now, overlay));
        match message {
            HyParViewMessage::Join => self.on_join(context, from),
            HyParViewMessage::ForwardJoin { node, ttl } => self.on_forward_join(context, from, node, ttl),
            HyParViewMessage::Neighbor { priority } => {
                let both_ask = self.asked.contains_key(&from);
                let has_capacity = !self.views.is_full() || self.views.is_active(from) || both_ask;
                let accepted = priority != Priority::Low || has_capacity;
                let mut replaced = None;
                if accepted {
                    match priority {
                        Priority::Swap => replaced = self.swap_in(context, from),
                        Priority::Low | Priority::High => self.add_neighbor(context, from),
                    }
                } else {
                    context.counters.neighbors_refused += 1;
                    self.views.add_passive(&mut self.rng, &[from], &[]);
                }
                Self::send(context, from, HyParViewMessage::NeighborReply { accepted, replaced });
            }
            HyParViewMessage::NeighborReply { accepted, replaced } => {
                self.on_reply(context, from, accepted, replaced);
            }
            HyParViewMessage::Disconnect { alternatives } => self.on_disconnect(context, from, &alternatives),
            HyParViewMessage::Shuffle { origin, ttl, nodes } => self.on_shuffle(context, from, origin, ttl, nodes),
            HyParViewMessage::ShuffleReply { mut nodes } => {
                nodes.truncate(SAMPLE_MAX);
                let sent = core::mem::take(&mut self.sent);
                self.views.add_passive(&mut self.rng, &nodes, &sent);
            }
        }

        self.replenish(context);
    }

    /// A node that does not search for near neighbors only disconnects a sender that is not its neighbor.
    pub(super) fn on_proximity(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        from: NodeId,
        message: ProximityMessage,
    ) {
        let handled = self.with_proximity(|proximity, overlay| proximity.on_message(context, overlay, from, message));
        if handled.is_none() && !self.views.is_active(from) {
            self.disconnect(context, from);
        }
        self.replenish(context);
    }

    /// Accepts a joining node as a neighbor and announces it to the other neighbors.
    fn on_join(&mut self, context: &mut PeerSamplerContext<'_>, node: NodeId) {
        context.counters.joins_received += 1;
        if planted!(context.planted, JoinStaysWithContact) {
            // The planted bug does not forward the join.
        } else {
            for &peer in self.views.active() {
                if peer != node {
                    Self::send(context, peer, HyParViewMessage::ForwardJoin { node, ttl: self.config.arwl });
                }
            }
        }
        self.add_neighbor(context, node);
        Self::send(context, node, HyParViewMessage::NeighborReply { accepted: true, replaced: None });
    }

    /// Forwards the announcement of the joining `node` to a random neighbor. If the walk ends here,
    /// asks `node` to become a neighbor instead.
    fn on_forward_join(&mut self, context: &mut PeerSamplerContext<'_>, from: NodeId, node: NodeId, ttl: u8) {
        if !self.views.is_active(from) {
            self.disconnect(context, from);
        }
        if node == self.identity || node.0 == 0 {
            return;
        }

        // A node that is joining is no longer lost.
        self.lost.retain(|lost| *lost != node);
        let ttl = ttl.min(self.config.arwl);
        let next = self.views.random_active(&mut self.rng, &[from, node]);
        let ends = ttl == 0 && !planted!(context.planted, WalkNeverEnds);
        match next {
            Some(next) if !ends => {
                if ttl == self.config.prwl {
                    self.views.add_passive(&mut self.rng, &[node], &[]);
                }
                let ttl = ttl.saturating_sub(1);
                Self::send(context, next, HyParViewMessage::ForwardJoin { node, ttl });
            }
            _ => {
                if !self.views.is_active(node) && !self.asked.contains_key(&node) {
                    self.ask(context, node, Asked::Neighbor(Priority::High));
                }
            }
        }
    }

    /// Handles the reply to a JOIN or NEIGHBOR request. `replaced` is the neighbor that the peer
    /// evicted for a swap.
    fn on_reply(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        from: NodeId,
        accepted: bool,
        replaced: Option<NodeId>,
    ) {
        let asked = self.asked.remove(&from);
        match (asked, accepted) {
            (_, true) if self.views.is_active(from) => {}
            // Decline a late acceptance, or a low-priority one if the view has filled up.
            (None, true) => self.disconnect(context, from),
            (Some((Asked::Neighbor(Priority::Low), _)), true) if self.views.is_full() => {
                self.disconnect(context, from);
            }
            (Some((Asked::Neighbor(Priority::Swap), _)), true) if self.views.is_full() => {
                let victim = self.victim(context).expect("a full view is nonempty");
                // The two evicted peers become neighbors of each other.
                let partner = replaced.filter(|partner| *partner != victim).unwrap_or(from);
                let change = if context.spare.contains(&victim) { Change::Spare } else { Change::Up };
                self.evict(context, victim, &[partner]);
                self.add_neighbor_as(context, from, change);
            }
            (Some(_), true) => self.add_neighbor(context, from),
            (_, false) => {}
        }
    }

    /// Moves a neighbor that disconnected to the passive view, and asks the first node in
    /// `alternatives` to replace it.
    fn on_disconnect(&mut self, context: &mut PeerSamplerContext<'_>, from: NodeId, alternatives: &[NodeId]) {
        if !self.views.remove_active(from) {
            return;
        }

        let spare = context.spare.contains(&from) && self.spares_owed < self.config.active_max;
        self.spares_owed += usize::from(spare);
        context.changes.push((from, Change::Down));

        let suggested = &alternatives[..alternatives.len().min(ALTERNATIVES)];
        let mut candidates = alloc::vec![from];
        candidates.extend(suggested);
        self.views.add_passive(&mut self.rng, &candidates, &[]);

        // Try the suggested replacement first, and skip the peer that just disconnected.
        if !suggested.is_empty() || self.views.active().is_empty() {
            self.reset_backoff();
        } else {
            // The other peer that the swap evicted will send a request soon.
            self.wait_until = context.now.plus_ms(self.config.replenish_interval_ms);
            self.next_replenish = Some(self.wait_until);
        }
        self.tried.insert(from);

        let new = suggested.first().copied().filter(|new| *new != self.identity && new.0 != 0);
        if let Some(new) = new
            && self.is_wanted(new)
            && !self.views.is_active(new)
            && !self.asked.contains_key(&new)
        {
            self.tried.insert(new);
            let alone = self.views.active().is_empty();
            let priority = if alone { Priority::High } else { Priority::Low };
            self.ask(context, new, Asked::Neighbor(priority));
        }
    }

    /// Forwards a shuffle to a random neighbor. If the walk ends here, adds the sample to the
    /// passive view and sends a sample of this node's passive view to `origin`.
    fn on_shuffle(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        from: NodeId,
        origin: NodeId,
        ttl: u8,
        mut nodes: Vec<NodeId>,
    ) {
        if !self.views.is_active(from) {
            self.disconnect(context, from);
        }
        if origin == self.identity || origin.0 == 0 {
            context.counters.messages_invalid += u64::from(origin.0 == 0);
            return;
        }

        nodes.truncate(SAMPLE_MAX);
        let ttl = ttl.min(self.config.shuffle_ttl).saturating_sub(1);
        if ttl > 0
            && let Some(next) = self.views.random_active(&mut self.rng, &[from, origin])
        {
            Self::send(context, next, HyParViewMessage::Shuffle { origin, ttl, nodes });
            return;
        }

        let answer = random::sample(&mut self.rng, self.views.passive(), nodes.len());
        self.views.add_passive(&mut self.rng, &nodes, &answer);
        Self::send(context, origin, HyParViewMessage::ShuffleReply { nodes: answer });
    }

    /// Removes an unreachable peer from both views and searches for a replacement if needed.
    pub(super) fn on_link_down(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        self.with_proximity(|proximity, _| proximity.on_link_down(context, peer));
        let was_active = self.views.remove_active(peer);
        let was_asked = self.asked.remove(&peer).is_some();
        self.views.remove_passive(peer);
        if was_active {
            context.counters.neighbours_lost += 1;
            self.spares_owed = 0;
            context.changes.push((peer, Change::Down));
            self.reset_backoff();
        }
        // An unreachable contact may belong to a separate overlay.
        if was_active || (was_asked && self.contacts.contains(&peer)) {
            self.note_lost(context, peer);
        }
        if was_active || was_asked {
            self.replenish(context);
        }
    }

    /// Forgets all peers that are not in `members`, which must be sorted.
    pub(super) fn keep_only(&mut self, context: &mut PeerSamplerContext<'_>, members: &[NodeId]) {
        let stays = |node: &NodeId| members.binary_search(node).is_ok();
        self.contacts.retain(stays);
        if self.contacts.is_empty() && !self.is_contact {
            // All contacts have left, so the first members take their place.
            self.contacts.extend(members.iter().filter(|node| **node != self.identity).take(SAMPLE_MAX));
        }
        self.lost.retain(stays);
        self.preferred.retain(stays);

        // Remove passive peers first, so that only a remaining member can replace a lost neighbor.
        let gone: Vec<NodeId> =
            self.views.passive().iter().chain(self.views.active()).copied().filter(|n| !stays(n)).collect();
        for peer in gone {
            self.on_link_down(context, peer);
            self.lost.retain(|lost| *lost != peer);
        }

        let asked: Vec<NodeId> = self.asked.keys().copied().filter(|node| !stays(node)).collect();
        for peer in asked {
            self.on_link_down(context, peer);
            self.lost.retain(|lost| *lost != peer);
        }
    }

    /// Remembers `peer` as lost and schedules an attempt to reconnect.
    fn note_lost(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        if planted!(context.planted, LostPeersForgotten) {
            return;
        }
        self.lost.retain(|lost| *lost != peer);
        self.lost.push_back(peer);
        if self.lost.len() > LOST_MAX {
            self.lost.pop_front();
        }
        self.probe_ms = self.config.probe_interval_ms;
        let jitter = self.rng.random_range(0..self.probe_ms);
        let at = context.now.plus_ms(self.probe_ms / 2 + jitter);
        self.next_probe = Some(self.next_probe.map_or(at, |next| next.min(at)));
    }

    /// Tries to reconnect to a lost peer or another contact.
    fn probe(&mut self, context: &mut PeerSamplerContext<'_>) {
        let longest_ms = self.config.probe_interval_ms * 8;
        let is_contact = self.is_contact;
        if let Some(peer) = self.lost.pop_front() {
            self.lost.push_back(peer);
            self.send_probe(context, peer);
            self.probe_ms = (self.probe_ms * 2).min(longest_ms);
        } else if is_contact {
            self.probe_ms = longest_ms;
            if let Some(contact) = random::pick(&mut self.rng, &self.contacts) {
                self.send_probe(context, contact);
            }
        }
        let again = is_contact || !self.lost.is_empty();
        let jitter = self.rng.random_range(0..=self.probe_ms / 4);
        self.next_probe = again.then(|| context.now.plus_ms(self.probe_ms + jitter));
    }

    /// Sends a high-priority NEIGHBOR request, unless `peer` is a neighbor or was already asked.
    fn send_probe(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        if !self.views.is_active(peer) && !self.asked.contains_key(&peer) {
            context.counters.probes_sent += 1;
            self.ask(context, peer, Asked::Neighbor(Priority::High));
        }
    }

    /// Expires unanswered requests and runs the shuffle, probe, swap and search that are due.
    pub(super) fn on_deadline(&mut self, context: &mut PeerSamplerContext<'_>) {
        let now = context.now;
        let late: Vec<NodeId> =
            self.asked.iter().filter(|(_, (_, until))| *until <= now).map(|(peer, _)| *peer).collect();
        for peer in &late {
            self.asked.remove(peer);
            self.views.remove_passive(*peer);
        }

        if self.next_shuffle <= now {
            self.next_shuffle = now.plus_ms(self.config.shuffle_interval_ms);
            self.shuffle(context);
        }
        if self.next_probe.is_some_and(|at| at <= now) {
            self.probe(context);
        }
        if self.next_swap.is_some_and(|at| at <= now) {
            self.swap(context);
        }
        self.with_proximity(|proximity, overlay| proximity.on_deadline(context, overlay));

        let due = self.next_replenish.is_some_and(|at| at <= now);
        if due {
            self.next_replenish = None;
            self.tried.clear();
            self.replenish_ms = (self.replenish_ms * 2).min(self.config.replenish_interval_ms * 32);
            // An isolated node backs off less.
            if self.views.active().is_empty() {
                self.replenish_ms = self.replenish_ms.min(self.config.replenish_interval_ms * 4);
            }
        }
        if due || !late.is_empty() {
            self.replenish(context);
        }
    }

    /// Starts a shuffle by sending a sample of both views to a random neighbor.
    fn shuffle(&mut self, context: &mut PeerSamplerContext<'_>) {
        let Some(to) = self.views.random_active(&mut self.rng, &[]) else { return };
        let active: Vec<NodeId> = self.views.active().iter().copied().filter(|peer| *peer != to).collect();
        let mut nodes = alloc::vec![self.identity];
        nodes.extend(random::sample(&mut self.rng, &active, self.config.shuffle_active));
        let passive = random::sample(&mut self.rng, self.views.passive(), self.config.shuffle_passive);
        nodes.extend(&passive);
        self.sent = passive;
        context.counters.shuffles_sent += 1;
        let ttl = self.config.shuffle_ttl;
        Self::send(context, to, HyParViewMessage::Shuffle { origin: self.identity, ttl, nodes });
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        let asked = self.asked.values().map(|(_, until)| *until).min();
        let proximity = self.proximity.as_deref().and_then(Proximity::next_deadline);
        [Some(self.next_shuffle), self.next_replenish, self.next_probe, self.next_swap, asked, proximity]
            .into_iter()
            .flatten()
            .min()
    }
}
