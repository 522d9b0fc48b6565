//! The SWIM failure detector (Das, Gupta and Motivala, 2002).
//!
//! ```text
//!      its turn, or an           one              half of the             the
//!      unanswered message        interval         timeout                 timeout
//! up ---------------------> pinged ----> pinged by helpers ----> suspected -------> down
//! ```
//!
//! Any message from the peer, or a helper's report of one, leads back to *up*. A suspicion is
//! piggybacked on later probes. The suspect refutes it by raising its incarnation number.
//!
//! This module decides only which peers are *reported* as down. Requests are never relayed, so the
//! parent module still derives [`Liveness`](super::Liveness) from the direct link.
//!
//! There are three differences from the paper:
//!
//! - No node announces that a peer is down. A node that hears a suspicion probes the suspect itself.
//!   After a partition, the conclusions of one side therefore cannot mark the other side down.
//! - One request to a helper names all silent peers, so a partition does not multiply the requests.
//! - If several peers are silent, a node probes all quiet peers, because it may be cut off from gossip.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use rand::Rng;
use rand_chacha::ChaCha8Rng;

use super::{FailureDetector, Peer, report_change};
use crate::api::peer::PeerMessage;
use crate::api::peer::swim::{ProbeStep, Standing, SwimMessage};
use crate::api::status::PeerStatus;
use crate::common::counters::counters;
use crate::common::hash::hash_of;
use crate::common::rng::sub_stream;
use crate::common::types::{NodeId, Time};
use crate::context::NodeContext;
use crate::planted;

/// The number of peers that are asked for an indirect probe (`k` in the paper).
const HELPERS: usize = 3;
/// A node sends each update this many times for every doubling of its peers (`λ` in the paper).
const TRANSMISSIONS_PER_DOUBLING: u32 = 3;
/// The maximum number of updates in a message. With [`TARGETS_MAX`], a message fits into one packet.
const UPDATES_MAX: usize = 16;
/// The maximum number of nodes in a request for indirect probes.
const TARGETS_MAX: usize = 128;
/// The number of silent peers at which a node probes all quiet peers.
const OUTAGE_PEERS_MIN: usize = 2;

counters! {
    /// The counters of `detection: swim`.
    pub(crate) struct SwimCounters as "swim_";
    /// Requests for indirect probes that this node sent.
    ping_requests,
    /// Answers that helpers relayed to this node.
    indirect_acks,
    /// Probes of this node that ended in a suspicion.
    suspicions,
    /// Suspicions of this node that it refuted.
    refutations,
}

/// The state that SWIM adds to a detector.
#[derive(Debug)]
pub(super) struct Swim {
    incarnation: u32,
    /// The state of the watched peers.
    members: BTreeMap<NodeId, Member>,
    /// The peers that have not had their turn in this round.
    round: Vec<NodeId>,
    /// The last helper that succeeded. It is asked again, because few peers may have a path.
    last_helper: Option<NodeId>,
    rng: ChaCha8Rng,
    counters: SwimCounters,
}

#[derive(Debug, Default)]
struct Member {
    standing: Standing,
    /// The number of further messages that will carry `standing`.
    transmissions: u32,
    probe: Option<Probe>,
    /// The time at which a helper last reached the peer.
    relayed_at: Option<Time>,
    /// The nodes that wait for this node to reach the peer.
    requesters: BTreeSet<NodeId>,
}

/// An unanswered probe of a peer that is not marked down.
#[derive(Clone, Copy, Debug)]
struct Probe {
    started_at: Time,
    suspected_at: Option<Time>,
}

impl Member {
    /// Returns the current probe, and starts one if necessary.
    fn start_probe(&mut self, now: Time) -> &mut Probe {
        self.probe.get_or_insert(Probe { started_at: now, suspected_at: None })
    }

    /// Adopts and spreads `standing` if it is newer. Returns whether it was.
    fn merge(&mut self, standing: Standing, peers: usize) -> bool {
        let is_newer = standing > self.standing;
        if is_newer {
            self.standing = standing;
            self.transmissions = TRANSMISSIONS_PER_DOUBLING * (peers + 1).ilog2();
        }
        is_newer
    }
}

impl Peer {
    fn is_down(&self) -> bool {
        self.reported_up == Some(false)
    }
}

impl Swim {
    /// Ends the probe of a peer that has shown that it is alive.
    pub(super) fn end_probe(&mut self, peer: NodeId) {
        if let Some(member) = self.members.get_mut(&peer) {
            member.probe = None;
        }
    }

    /// Abandons all probes, because their answers may have arrived while this node was paused.
    pub(super) fn on_own_pause(&mut self) {
        for member in self.members.values_mut() {
            member.probe = None;
        }
    }

    /// Returns the next peer of the round. Each round visits every peer once, in a new random order.
    fn next_turn(&mut self, peers: &BTreeMap<NodeId, Peer>) -> Option<NodeId> {
        if self.round.is_empty() {
            self.round.extend(peers.keys());
        }
        take_random(&mut self.round, &mut self.rng)
    }

    fn choose_helpers(&mut self, peers: &BTreeMap<NodeId, Peer>, targets: &[NodeId]) -> Vec<NodeId> {
        let responsive = peers.iter().filter(|(id, peer)| peer.alive && !targets.contains(id));
        let (mut helpers, mut others): (Vec<NodeId>, Vec<NodeId>) =
            responsive.map(|(id, _)| *id).partition(|id| Some(*id) == self.last_helper);
        while helpers.len() < HELPERS
            && let Some(helper) = take_random(&mut others, &mut self.rng)
        {
            helpers.push(helper);
        }
        helpers
    }

    /// Adds the updates to a step. A suspect always learns of its suspicion, so that it can refute it.
    fn compose(&mut self, to: NodeId, step: ProbeStep, is_responsive: bool) -> SwimMessage {
        let standing = self.members.get(&to).map(|member| (to, member.standing));
        let mut updates = Vec::from_iter(standing.filter(|(_, standing)| standing.is_suspected));

        // A silent peer would use up the transmissions without spreading anything.
        if is_responsive {
            let pending = self.members.iter_mut().filter(|(id, member)| member.transmissions > 0 && **id != to);
            let mut pending = Vec::from_iter(pending);
            pending.sort_unstable_by_key(|(id, member)| (Reverse(member.transmissions), **id));
            for (id, member) in pending.into_iter().take(UPDATES_MAX - updates.len()) {
                member.transmissions -= 1;
                updates.push((*id, member.standing));
            }
        }
        SwimMessage { step, incarnation: self.incarnation, updates }
    }

    fn apply_update(&mut self, cx: &NodeContext, peers: &BTreeMap<NodeId, Peer>, node: NodeId, standing: Standing) {
        if node == cx.identity {
            if standing.is_suspected && standing.incarnation >= self.incarnation {
                self.incarnation = standing.incarnation.saturating_add(1);
                self.counters.refutations += 1;
            }
            return;
        }

        let Some(peer) = peers.get(&node) else { return };
        let member = self.members.entry(node).or_default();
        // A refutation may be older than the failure, so only an answer revives a peer.
        if !member.merge(standing, peers.len()) || peer.is_down() {
            return;
        }
        if standing.is_suspected {
            member.start_probe(cx.now.time).suspected_at.get_or_insert(cx.now.time);
        } else {
            member.probe = None;
        }
    }
}

impl FailureDetector {
    /// Switches the detector to SWIM.
    pub(crate) fn with_swim(self, cx: &NodeContext) -> FailureDetector {
        let seed = hash_of(&[&cx.identity.0.to_be_bytes(), &cx.incarnation.to_be_bytes()]);
        let swim = Swim {
            incarnation: 0,
            members: BTreeMap::new(),
            round: Vec::new(),
            last_helper: None,
            rng: sub_stream(&seed, "swim"),
            counters: SwimCounters::default(),
        };
        FailureDetector { swim: Some(Box::new(swim)), ..self.with_rotation() }
    }

    pub(crate) fn swim_counters(&self) -> Option<&SwimCounters> {
        self.swim.as_ref().map(|swim| &swim.counters)
    }

    /// Returns the statuses for operators. With SWIM, a peer whose link does not work is alive and
    /// unlinked until it is marked down.
    pub(crate) fn reported_statuses(&self) -> Vec<PeerStatus> {
        let mut statuses = self.statuses();
        if self.swim.is_some() {
            for (status, peer) in statuses.iter_mut().zip(self.peers.values()) {
                status.alive = peer.reported_up == Some(true);
                status.linked &= peer.alive || !status.alive;
            }
        }
        statuses
    }

    /// With SWIM, begins to count the silence of `to`, unless `message` needs no answer.
    pub(crate) fn await_answer(&mut self, to: NodeId, message: &PeerMessage, now: Time) {
        if self.swim.is_none() {
            return;
        }
        let Some(peer) = self.peers.get_mut(&to) else { return };
        let needs_answer = match message.bare() {
            PeerMessage::Swim(message) => message.step == ProbeStep::Ping,
            message => peer.last_heard_at != now && message.answered_operation().is_none(),
        };
        if needs_answer {
            peer.awaited_since.get_or_insert(now);
        }
    }

    /// Runs one protocol period after [`FailureDetector::tick`], and returns the messages to send.
    pub(crate) fn tick_swim(
        &mut self,
        cx: &mut NodeContext,
        is_needed: impl Fn(NodeId) -> bool,
    ) -> Vec<(NodeId, SwimMessage)> {
        let Some(swim) = &mut self.swim else { return Vec::new() };
        swim.members.retain(|id, _| self.peers.contains_key(id));
        let turn = swim.next_turn(&self.peers);

        let mut targets = self.advance_probes(cx);
        let is_outage = targets.iter().filter(|id| self.is_alive(**id)).count() >= OUTAGE_PEERS_MIN;
        let pinged = self.start_probes(cx.now.time, turn, is_outage, is_needed);
        let mut steps = Vec::from_iter(pinged.into_iter().map(|id| (id, ProbeStep::Ping)));

        // A peer may return while its link to this node is still broken.
        targets.extend(turn.filter(|id| self.peers.get(id).is_some_and(Peer::is_down)));
        if !targets.is_empty()
            && let Some(swim) = self.swim.as_mut()
        {
            let helpers = swim.choose_helpers(&self.peers, &targets);
            while targets.len() > TARGETS_MAX {
                take_random(&mut targets, &mut swim.rng);
            }
            swim.counters.ping_requests += helpers.len() as u64;
            steps.extend(helpers.into_iter().map(|helper| (helper, ProbeStep::PingRequest(targets.clone()))));
        }
        self.compose_all(steps)
    }

    /// Suspects or marks down the peers whose probes are overdue. Returns the peers to probe indirectly.
    fn advance_probes(&mut self, cx: &mut NodeContext) -> Vec<NodeId> {
        let Some(swim) = &mut self.swim else { return Vec::new() };
        let now = cx.now.time;
        let watched = self.peers.len();
        let suspect_after_ms = self.interval_ms.saturating_mul(2).max(self.timeout_ms / 2);

        let mut targets = Vec::new();
        for (id, member) in &mut swim.members {
            let Some(probe) = &mut member.probe else { continue };
            let Some(peer) = self.peers.get_mut(id) else { continue };
            if probe.suspected_at.is_some_and(|at| now.since_ms(at) >= self.timeout_ms) {
                member.probe = None;
                member.requesters.clear();
                peer.alive = false;
                report_change(*id, peer, false, &mut cx.counters, &mut cx.output.events);
                continue;
            }

            let age_ms = now.since_ms(probe.started_at);
            if age_ms >= self.interval_ms {
                targets.push(*id);
            }
            if age_ms >= suspect_after_ms && probe.suspected_at.is_none() {
                probe.suspected_at = Some(now);
                member.merge(Standing { is_suspected: true, ..member.standing }, watched);
                swim.counters.suspicions += 1;
            }
        }
        targets
    }

    /// Starts the probes that are due. Returns the peers to ping.
    fn start_probes(
        &mut self,
        now: Time,
        turn: Option<NodeId>,
        is_outage: bool,
        is_needed: impl Fn(NodeId) -> bool,
    ) -> Vec<NodeId> {
        let Some(swim) = &mut self.swim else { return Vec::new() };
        let mut pinged = Vec::new();
        for (id, peer) in &self.peers {
            let quiet_ms = now.since_ms(peer.last_heard_at);
            let is_due = if peer.linked {
                // Few other nodes watch these peers, and a partial view must be repaired quickly.
                let is_urgent = self.forgets_idle_peers && (peer.is_adopted || is_needed(*id));
                !peer.alive
                    || turn == Some(*id)
                    || peer.awaited_since.is_some_and(|since| now.since_ms(since) >= self.interval_ms / 2)
                    || (is_urgent && quiet_ms >= self.interval_ms / 2)
                    || (is_outage && quiet_ms >= self.timeout_ms)
            } else {
                peer.failed_at.is_some() && (peer.is_monitored() || !self.forgets_idle_peers)
            };

            let member = swim.members.entry(*id).or_default();
            let was_relayed = member.relayed_at.is_some_and(|at| now.since_ms(at) < self.timeout_ms);
            if is_due && !peer.is_down() && !was_relayed {
                member.start_probe(now);
            }
            // The parent module dials the peers that have no link.
            if peer.linked && (is_due || member.probe.is_some()) {
                pinged.push(*id);
            }
        }
        pinged
    }

    /// Handles a message after [`FailureDetector::on_heard`], and returns the messages to send.
    pub(crate) fn on_swim(
        &mut self,
        cx: &mut NodeContext,
        from: NodeId,
        message: SwimMessage,
        is_member: impl Fn(NodeId) -> bool,
    ) -> Vec<(NodeId, SwimMessage)> {
        let SwimMessage { step, incarnation, updates } = message;
        let is_too_long = updates.len() > UPDATES_MAX
            || matches!(&step, ProbeStep::PingRequest(targets) if targets.len() > TARGETS_MAX);
        let swim = match &mut self.swim {
            Some(swim) if !is_too_long => swim,
            _ => {
                cx.counters.note_invalid();
                return Vec::new();
            }
        };
        if !self.peers.contains_key(&from) {
            return Vec::new();
        }

        for (node, standing) in updates.into_iter().chain([(from, Standing { incarnation, is_suspected: false })]) {
            swim.apply_update(cx, &self.peers, node, standing);
        }

        let steps = match step {
            ProbeStep::Ping => Vec::from([(from, ProbeStep::Ack)]),
            ProbeStep::Ack => {
                let requesters = core::mem::take(&mut swim.members.entry(from).or_default().requesters);
                let reachable = requesters.into_iter().filter(|requester| self.is_alive(*requester));
                reachable.map(|requester| (requester, ProbeStep::IndirectAck(from))).collect()
            }
            ProbeStep::PingRequest(mut targets) => {
                targets.retain(|target| ![cx.identity, from].contains(target) && is_member(*target));
                self.probe_for(from, &targets)
            }
            ProbeStep::IndirectAck(target) => {
                if let Some(peer) = self.peers.get_mut(&target) {
                    let member = swim.members.entry(target).or_default();
                    member.probe = None;
                    member.relayed_at = Some(cx.now.time);
                    swim.last_helper = Some(from);
                    swim.counters.indirect_acks += 1;
                    report_change(target, peer, true, &mut cx.counters, &mut cx.output.events);
                }
                Vec::new()
            }
        };
        self.compose_all(steps)
    }

    /// Pings `targets` as a helper of `requester`.
    fn probe_for(&mut self, requester: NodeId, targets: &[NodeId]) -> Vec<(NodeId, ProbeStep)> {
        let Some(swim) = &mut self.swim else { return Vec::new() };
        if planted!(self.planted, HelperAnswersProbe) {
            return targets.iter().map(|target| (requester, ProbeStep::IndirectAck(*target))).collect();
        }

        let mut steps = Vec::new();
        for target in targets {
            let peer = self.peers.get(target);
            // One broken link is worth a handshake with an unwatched peer, but an outage would need too many.
            if !peer.map_or(targets.len() == 1, |peer| peer.alive) {
                continue;
            }
            let member = swim.members.entry(*target).or_default();
            let is_pinged = !member.requesters.is_empty() && peer.is_some_and(|peer| peer.awaited_since.is_some());
            member.requesters.insert(requester);
            if !is_pinged {
                steps.push((*target, ProbeStep::Ping));
            }
        }
        steps
    }

    fn compose_all(&mut self, steps: Vec<(NodeId, ProbeStep)>) -> Vec<(NodeId, SwimMessage)> {
        let Some(swim) = &mut self.swim else { return Vec::new() };
        let is_responsive = |id| self.peers.get(&id).is_some_and(|peer| peer.alive && peer.awaited_since.is_none());
        steps.into_iter().map(|(to, step)| (to, swim.compose(to, step, is_responsive(to)))).collect()
    }
}

fn take_random(nodes: &mut Vec<NodeId>, rng: &mut ChaCha8Rng) -> Option<NodeId> {
    let index = rng.next_u64().checked_rem(nodes.len() as u64)?;
    Some(nodes.swap_remove(index as usize))
}
