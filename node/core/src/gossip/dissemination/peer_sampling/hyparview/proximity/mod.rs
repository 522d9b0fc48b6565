//! Biases a HyParView overlay toward near neighbors, after X-BOT (Leitao, Marques, Pereira,
//! Rodrigues, "X-BOT: a protocol for resilient optimization of unstructured overlays", 2009).
//!
//! The *cost* of a link is its measured round-trip time. In each *round*, a node measures a few
//! peers. If such a *candidate* is much nearer than an *old* neighbor, the node initiates a *trade*.
//! The candidate chooses a neighbor to *displace*, and that node links to the old neighbor, so all
//! four nodes keep their degree.
//!
//! ```text
//!             OFFER              REPLACE              SWITCH
//! initiator --------> candidate ---------> displaced --------> old
//!           <--------           <---------           <--------       ACCEPT or REFUSE
//!
//! before: initiator-old, candidate-displaced      after: initiator-candidate, displaced-old
//! ```
//!
//! A node takes part in one trade at a time, and changes its view when ACCEPT passes through it. An
//! interrupted trade leaves free slots, which HyParView fills. A late ACCEPT is answered with
//! DISCONNECT.
//!
//! Each of the four nodes refuses to give up these links:
//! - Its *random* links, which HyParView made and which are selected without regard to their cost.
//! - Its last far link. All random links of a small site may happen to stay within that site.
//! - A link between two contacts, because HyParView would restore it.
//! - A link that it has not measured. A peer that does not run this protocol therefore never takes
//!   part in a trade.
//!
//! Trading ends because each trade lowers the total cost of the overlay. Jitter does not pass for a
//! gain: a current link counts with its fastest sample, and a new link with its slowest sample.

mod round_trips;

use alloc::vec::Vec;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use self::round_trips::{RoundTrip, RoundTrips};
use super::{HyParView, PeerSamplerContext};
use crate::api::peer::proximity::{Cost, Costs, ProximityMessage as Message, TradeId};
use crate::common::collect::sort_nodes_by;
use crate::common::types::{NodeId, NodeMap, Time};
use crate::config::dissemination::HyParViewConfig;
use crate::gossip::dissemination::random;

/// The mean interval between rounds after the active view has changed.
const ROUND_MS_MIN: u64 = 2_000;
/// The limit of the interval, which grows by 25% in each round.
const ROUND_MS_MAX: u64 = 120_000;
const CANDIDATES_PER_ROUND: usize = 2;
/// The smallest difference in cost that matters, which is 2 ms.
const GAIN_MIN: Cost = 20;

#[derive(Debug, Default)]
struct Neighbor {
    /// The fastest sample of the latest complete measurement.
    cost: Option<Cost>,
    /// Whether a round has tried to measure the link.
    is_probed: bool,
    /// Whether a trade made the link.
    is_traded: bool,
}

/// This node's part in a trade.
#[derive(Clone, Copy, Debug)]
struct Trade {
    id: TradeId,
    role: Role,
    /// The neighbor that this node gives up.
    loses: NodeId,
    /// The peer that takes its place.
    gains: NodeId,
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Initiator,
    Candidate,
    /// The displaced neighbor while it measures its new link.
    Measuring(Costs),
    Displaced,
    Old,
}

impl Trade {
    /// Returns the node that waits for this node's answer.
    fn requester(self) -> Option<NodeId> {
        match self.role {
            Role::Initiator => None,
            Role::Candidate | Role::Old => Some(self.gains),
            Role::Measuring(_) | Role::Displaced => Some(self.loses),
        }
    }

    /// Returns the node whose answer this node waits for.
    fn responder(self) -> Option<NodeId> {
        match self.role {
            Role::Initiator | Role::Displaced => Some(self.gains),
            Role::Candidate => Some(self.loses),
            Role::Measuring(_) | Role::Old => None,
        }
    }
}

/// The proximity state of one node.
#[derive(Debug)]
pub(super) struct Proximity {
    identity: NodeId,
    /// The number of random links that this node keeps.
    random_slots: usize,
    rng: ChaCha8Rng,
    neighbors: NodeMap<Neighbor>,
    round_trips: RoundTrips,
    /// The trade in progress and its deadline.
    trade: Option<(Trade, Time)>,
    trade_timeout_ms: u64,
    next_round: Time,
    round_ms: u64,
    /// The number of completed trades that this node initiated.
    trades: u64,
}

impl Proximity {
    pub(super) fn new(config: &HyParViewConfig, identity: NodeId, count: u8, rng: ChaCha8Rng, now: Time) -> Proximity {
        Proximity {
            identity,
            random_slots: config.active_max.saturating_sub(count.into()),
            rng,
            neighbors: NodeMap::new(),
            round_trips: RoundTrips::new(config.neighbor_timeout_ms.saturating_mul(2)),
            trade: None,
            // A trade takes three requests and a measurement of five round trips.
            trade_timeout_ms: config.neighbor_timeout_ms.saturating_mul(8),
            next_round: now.plus_ms(ROUND_MS_MIN),
            round_ms: ROUND_MS_MIN,
            trades: 0,
        }
    }

    pub(super) fn trades(&self) -> u64 {
        self.trades
    }

    pub(super) fn state_size(&self) -> usize {
        self.neighbors.len() + self.round_trips.len() + usize::from(self.trade.is_some())
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        let trade = self.trade.map(|(_, until)| until);
        [Some(self.next_round), trade, self.round_trips.next_deadline()].into_iter().flatten().min()
    }

    pub(super) fn on_deadline(&mut self, context: &mut PeerSamplerContext<'_>, overlay: &HyParView) {
        self.follow_view(context.now, overlay);
        self.round_trips.expire(context.now);
        if self.trade.is_some_and(|(_, until)| until <= context.now) {
            self.abandon(context);
        }
        if self.next_round <= context.now {
            self.start_round(context, overlay);
        }
    }

    pub(super) fn on_link_down(&mut self, context: &mut PeerSamplerContext<'_>, peer: NodeId) {
        self.round_trips.cancel(peer);
        if let Some((trade, _)) = self.trade.filter(|(trade, _)| [trade.loses, trade.gains].contains(&peer)) {
            if trade.requester() == Some(peer) {
                self.trade = None;
            } else {
                self.abandon(context);
            }
        }
    }

    pub(super) fn on_message(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        overlay: &mut HyParView,
        from: NodeId,
        message: Message,
    ) {
        self.follow_view(context.now, overlay);
        let awaited = self.trade.map(|(trade, _)| trade).filter(|trade| trade.responder() == Some(from));
        match message {
            _ if !message.is_valid() => context.counters.messages_invalid += 1,
            Message::Ping(nonce) => context.send_proximity(from, Message::Pong(nonce)),
            Message::Pong(nonce) => {
                if let Some(round_trip) = self.round_trips.on_pong(context, from, nonce) {
                    self.on_measured(context, overlay, from, round_trip);
                }
            }
            Message::Offer(id, costs) => self.on_offer(context, overlay, from, id, costs),
            Message::Replace(id, costs) if self.may_replace(overlay, from, id.old) => {
                self.begin(context.now, Trade { id, role: Role::Measuring(costs), loses: from, gains: id.old });
                self.round_trips.measure(context, id.old, Cost::MAX);
            }
            Message::Switch(id) if self.may_replace(overlay, id.initiator, from) => {
                self.commit(context, overlay, Trade { id, role: Role::Old, loses: id.initiator, gains: from });
            }
            Message::Replace(id, _) | Message::Switch(id) => context.send_proximity(from, Message::Refuse(id)),
            Message::Accept(id) => match awaited {
                Some(trade) if trade.id == id => self.commit(context, overlay, trade),
                _ => overlay.disconnect(context, from),
            },
            Message::Refuse(id) => {
                if awaited.is_some_and(|trade| trade.id == id) {
                    self.abandon(context);
                }
            }
        }
    }

    /// Updates `neighbors` from the active view. A new neighbor resets the backoff of the rounds.
    pub(super) fn follow_view(&mut self, now: Time, overlay: &HyParView) {
        self.neighbors.retain(|peer, _| overlay.active().contains(peer));
        for peer in overlay.active() {
            if !self.neighbors.contains_key(peer) {
                self.neighbors.insert(*peer, Neighbor::default());
                self.round_ms = ROUND_MS_MIN;
                self.next_round = self.next_round.min(now.plus_ms(ROUND_MS_MIN));
            }
        }
    }

    /// Measures the new neighbors, or else one neighbor again. Also measures some candidates, if a
    /// link could be improved.
    fn start_round(&mut self, context: &mut PeerSamplerContext<'_>, overlay: &HyParView) {
        self.next_round = context.now.plus_ms(self.round_ms / 2 + self.rng.random_range(0..self.round_ms));
        self.round_ms = (self.round_ms * 5 / 4).min(ROUND_MS_MAX);
        if self.round_trips.len() > CANDIDATES_PER_ROUND {
            return;
        }

        let mut peers = Vec::new();
        for (peer, neighbor) in self.neighbors.iter_mut().filter(|(_, neighbor)| !neighbor.is_probed) {
            neighbor.is_probed = true;
            peers.push(*peer);
        }
        if peers.is_empty() {
            peers.extend(random::pick(&mut self.rng, overlay.active()));
        }
        for peer in peers {
            self.round_trips.measure(context, peer, Cost::MAX);
        }

        if let Some(farthest) = self.tradable(overlay, 0).into_iter().map(|(_, cost)| cost).max() {
            for peer in random::sample(&mut self.rng, &overlay.trade_candidates(), CANDIDATES_PER_ROUND) {
                self.round_trips.measure(context, peer, farthest / 2);
            }
        }
    }

    /// Records the cost of a neighbor, continues a trade that waits for this measurement, or offers
    /// a trade to a near candidate.
    fn on_measured(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        overlay: &HyParView,
        peer: NodeId,
        round_trip: RoundTrip,
    ) {
        if let Some(neighbor) = self.neighbors.get_mut(&peer) {
            neighbor.cost = Some(round_trip.min);
        }
        if let Some((trade, _)) = &mut self.trade
            && let Role::Measuring(Costs { before, after }) = trade.role
            && trade.gains == peer
        {
            // The two new links must save at least an eighth of the cost of the old links.
            if after.saturating_add(round_trip.max) <= before - before / 8 {
                trade.role = Role::Displaced;
                context.send_proximity(peer, Message::Switch(trade.id));
            } else {
                self.abandon(context);
            }
        } else if self.may_gain(peer) {
            let links = self.tradable(overlay, round_trip.max);
            let Some((old, before)) = random::pick(&mut self.rng, &links) else { return };
            let id = TradeId { initiator: self.identity, old };
            self.begin(context.now, Trade { id, role: Role::Initiator, loses: old, gains: peer });
            context.send_proximity(peer, Message::Offer(id, Costs { before, after: round_trip.max }));
        }
    }

    /// Chooses the neighbor to displace. The choice is random, because the farthest neighbor may
    /// refuse every time.
    fn on_offer(
        &mut self,
        context: &mut PeerSamplerContext<'_>,
        overlay: &HyParView,
        from: NodeId,
        id: TradeId,
        costs: Costs,
    ) {
        let mut links = self.tradable(overlay, costs.after);
        links.retain(|(peer, _)| *peer != id.old);
        match random::pick(&mut self.rng, &links) {
            Some((displaced, cost)) if self.may_gain(from) => {
                self.begin(context.now, Trade { id, role: Role::Candidate, loses: displaced, gains: from });
                let costs = Costs { before: costs.before.saturating_add(cost), ..costs };
                context.send_proximity(displaced, Message::Replace(id, costs));
            }
            _ => context.send_proximity(from, Message::Refuse(id)),
        }
    }

    fn may_gain(&self, peer: NodeId) -> bool {
        self.trade.is_none() && peer != self.identity && !self.neighbors.contains_key(&peer)
    }

    fn may_replace(&self, overlay: &HyParView, loses: NodeId, gains: NodeId) -> bool {
        self.may_gain(gains) && self.tradable(overlay, 0).iter().any(|(peer, _)| *peer == loses)
    }

    /// Returns the neighbors that this node would give up for a link of `new_cost`, with their costs.
    fn tradable(&self, overlay: &HyParView, new_cost: Cost) -> Vec<(NodeId, Cost)> {
        let mut random: Vec<NodeId> =
            self.neighbors.iter().filter(|(_, neighbor)| !neighbor.is_traded).map(|(peer, _)| *peer).collect();
        sort_nodes_by(&mut random, |peer| link_rank(self.identity, *peer));
        random.truncate(self.random_slots);

        let measured = || self.neighbors.iter().filter_map(|(peer, neighbor)| Some((*peer, neighbor.cost?)));
        let is_last_far = |peer, cost| measured().all(|(other, its_cost)| other == peer || is_nearer(its_cost, cost));
        measured()
            .filter(|(peer, cost)| is_nearer(new_cost, *cost) && !overlay.links_contacts(*peer))
            .filter(|(peer, cost)| self.random_slots == 0 || !(random.contains(peer) || is_last_far(*peer, *cost)))
            .collect()
    }

    fn begin(&mut self, now: Time, trade: Trade) {
        self.trade = Some((trade, now.plus_ms(self.trade_timeout_ms)));
    }

    /// Ends the trade in progress without changing the view.
    fn abandon(&mut self, context: &mut PeerSamplerContext<'_>) {
        if let Some((trade, _)) = self.trade.take()
            && let Some(requester) = trade.requester()
        {
            context.send_proximity(requester, Message::Refuse(trade.id));
        }
    }

    /// Changes the view, unless another peer has taken the slot in the meantime.
    fn commit(&mut self, context: &mut PeerSamplerContext<'_>, overlay: &mut HyParView, trade: Trade) {
        if !overlay.can_replace(trade.loses) {
            overlay.disconnect(context, trade.gains);
            return self.abandon(context);
        }
        self.trade = None;
        match trade.requester() {
            Some(requester) => context.send_proximity(requester, Message::Accept(trade.id)),
            None => self.trades += 1,
        }
        overlay.replace(context, trade.loses, trade.gains);
        self.follow_view(context.now, overlay);
        self.neighbors.insert(trade.gains, Neighbor { is_traded: true, ..Neighbor::default() });
    }
}

/// Returns whether `cost` is at most half of `other`, and the difference matters.
fn is_nearer(cost: Cost, other: Cost) -> bool {
    cost <= other / 2 && other - cost >= GAIN_MIN
}

/// Orders links pseudorandomly. Both ends compute the same rank, so they tend to keep the same links.
fn link_rank(a: NodeId, b: NodeId) -> u64 {
    let pair = u64::from(a.min(b).0) << 16 | u64::from(a.max(b).0);
    let mixed = pair.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}
