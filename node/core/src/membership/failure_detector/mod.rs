//! A heartbeat failure detector. Its only purpose is to help a coordinator, the node that handles a
//! client's request, choose replicas. A peer is *linked* while this node has a connection to it.
//!
//! ```text
//!            link up                     silent for the timeout
//! assumed ------------> alive (linked) ------------------------> dead (linked)
//!    |  ^                |   ^  ^------------- any message ---------|
//!    |  |                |   |                                      |
//!    |  | 2 s, if not    |   | link up                              |
//!    v  | a neighbour    v   |                                      v
//!   dead (no link) <------- link down / nothing came of trying -----'
//! ```
//!
//! - *Alive*: the peer is linked and sent any message within the timeout.
//! - *Assumed*: the peer is not linked, and no failure is known. A coordinator may use it, and the
//!   driver dials on first use.
//! - *Dead*: every other case. Neighbors (nodes that share a range) are probed every second and
//!   stay dead until their link is up. Other peers become assumed again after a delay, because only
//!   using them reveals their state.
//!
//! If the heartbeat timer fires much too late, this node was paused. It does not count that time as
//! silence of its peers.
//!
//! *Watched peers.* In a small cluster ([`crate::config::ClusterConfig::is_full_mesh`]), a node
//! watches every peer and keeps all links open. In a larger cluster, it watches only its neighbors
//! (on average at most `2 (replication - 1) vnodes`), its overlay peers, and peers used by recent
//! requests. A link of the last kind is closed and forgotten once it has carried only heartbeats
//! for [`IDLE_LINK_TIMEOUT_MS`]. The other end forgets it too, instead of recording a failure. An
//! unwatched peer is assumed: it is dialed on first use, marked dead if that fails, and assumed
//! again later. A node's state, heartbeats and links therefore do not grow with the cluster.
//!
//! *Fewer wake-ups.* In a large cluster, a node answers a heartbeat immediately and skips its next
//! scheduled one. The answer travels with the transport's acknowledgment, so a node with dozens of
//! idle peers wakes half as often.
//!
//! *Rotating probes.* If [`crate::config::ClusterConfig::rotates_probes`], a node expects messages only
//! from its overlay peers, its adopted peers, and peers that have not answered it. As in SWIM (Das et
//! al., 2002), it probes the other peers in turn, a fixed number in each interval. Their silence counts
//! from the first unanswered message. If several probes go unanswered, the node probes all peers.
//! The transport cannot distinguish such a quiet link from a broken
//! link for many seconds, so the detector closes the link to a peer that it has marked down.
//!
//! The tolerated silence is either fixed or derived from earlier heartbeats
//! (`detection: phi`, see [`phi`]). Phi accrual needs regular heartbeats, so it never rotates.
//!
//! With `detection: swim`, [`swim`] chooses the probes and decides when a dead peer is reported as down.
//!
//! This module does not publish its conclusions. Each node uses its own.

mod phi;
mod swim;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use self::phi::Arrivals;
use self::swim::Swim;
pub(crate) use self::swim::SwimCounters;
use super::links::limits::IDLE_TIMEOUT_MS;
use crate::api::io::{Event, Link};
use crate::api::peer::PeerMessage;
use crate::api::status::PeerStatus;
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{NodeId, Time};
use crate::planted;
use crate::planted::Planted;

/// The interval between attempts to reach a neighbor that has no link.
const PROBE_INTERVAL_MS: u64 = 1_000;
/// The time for which a non-neighbor stays marked dead after its link went down.
const DEAD_AFTER_LINK_DOWN_MS: u64 = 2_000;

/// In a large cluster, the idle time after which a link to a non-neighbor is closed.
const IDLE_LINK_TIMEOUT_MS: u64 = 10_000;

/// Phi accrual ignores a long timeout, so this many intervals take its place in the detection of a pause.
const PHI_TIMEOUT_INTERVALS: u64 = 6;
/// With rotating probes, the number of quiet peers that a node probes in each interval.
const PROBES_PER_INTERVAL: usize = 2;
/// A node with at most this many neighbors probes all of its peers, because few other nodes monitor them.
const ALWAYS_PROBED_MAX: usize = 8;

/// Classifies a message by whether it shows that its link is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// A heartbeat, which shows only that the sender is alive.
    Heartbeat,
    /// Any other message, which shows that the link is in use.
    Use,
}

impl Traffic {
    pub(crate) fn of(message: &PeerMessage) -> Traffic {
        match message {
            PeerMessage::Heartbeat | PeerMessage::Swim(_) => Traffic::Heartbeat,
            _ => Traffic::Use,
        }
    }
}

/// The actions that are due when the heartbeat timer fires.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct HeartbeatActions {
    /// The peers to send a heartbeat to.
    pub(crate) heartbeats: Vec<NodeId>,
    /// The peers whose links should be closed because they are idle.
    pub(crate) hang_up: Vec<NodeId>,
    /// The silent peers whose links should be closed and reported as down.
    pub(crate) timed_out: Vec<NodeId>,
}

/// The state of a peer, as a coordinator sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Liveness {
    /// Linked, and heard of within the timeout.
    Alive,
    /// Not linked, and no failure is known.
    Assumed,
    /// Silent, or its link is down.
    Dead,
}

/// The detector's state for one watched peer.
#[derive(Debug, Default)]
struct Peer {
    /// Whether the peer shares a range with this node.
    is_neighbor: bool,
    /// Whether this node monitors the peer like a neighbor, because no other node may do so.
    is_adopted: bool,
    linked: bool,
    /// Whether the peer is linked and has not timed out.
    alive: bool,
    /// The time of the peer's last message. Meaningful only while the peer is linked.
    last_heard_at: Time,
    /// With rotating probes, the time since which this node has expected a message from the peer.
    awaited_since: Option<Time>,
    /// The time of the first send without a link. Cleared when a link goes up or down.
    dialing_since: Option<Time>,
    /// The time at which the link went down or a connection attempt timed out.
    failed_at: Option<Time>,
    /// The time of the last attempt to reach the peer without a link.
    last_probed_at: Option<Time>,
    /// The last reported state, so that each change is reported once.
    reported_up: Option<bool>,
    /// The time at which the link came up or last carried a message other than a heartbeat.
    last_used_at: Time,
    /// The time at which the peer was last sent a heartbeat. Used in large clusters.
    heartbeat_sent: Option<Time>,
    /// The heartbeat history for phi accrual. `None` with a fixed timeout.
    arrivals: Option<Box<Arrivals>>,
}

impl Peer {
    fn is_monitored(&self) -> bool {
        self.is_neighbor || self.is_adopted
    }
}

/// The failure detector of one node.
#[derive(Debug)]
pub(crate) struct FailureDetector {
    /// The watched peers.
    peers: BTreeMap<NodeId, Peer>,
    /// Whether non-neighbors are watched only while they are in use.
    forgets_idle_peers: bool,
    rotates_probes: bool,
    interval_ms: u64,
    timeout_ms: u64,
    /// The suspicion level at which a peer is marked down. `None` selects the fixed timeout.
    phi_threshold: Option<u8>,
    swim: Option<Box<Swim>>,
    last_tick: Time,
    pub(crate) planted: Planted,
}

impl FailureDetector {
    /// Creates a detector that permanently watches `peers`, which are all other members. The caller
    /// must tick it every `interval_ms`.
    pub(crate) fn watching_all(
        peers: impl Iterator<Item = NodeId>,
        neighbors: &[NodeId],
        interval_ms: u64,
        timeout_ms: u64,
        now: Time,
    ) -> FailureDetector {
        let peers = peers.map(|id| (id, Peer { is_neighbor: neighbors.contains(&id), ..Peer::default() })).collect();
        let phi_threshold = None;
        let last_tick = now;
        let planted = Planted::NONE;
        FailureDetector {
            peers,
            forgets_idle_peers: false,
            rotates_probes: false,
            interval_ms,
            timeout_ms,
            phi_threshold,
            swim: None,
            last_tick,
            planted,
        }
    }

    /// Creates a detector that watches neighbors permanently and other peers while they are in use.
    /// The caller must tick it every `interval_ms`.
    pub(crate) fn watching_neighbors(
        peers: &[NodeId],
        interval_ms: u64,
        timeout_ms: u64,
        now: Time,
    ) -> FailureDetector {
        let watches = FailureDetector::watching_all(peers.iter().copied(), peers, interval_ms, timeout_ms, now);
        FailureDetector { forgets_idle_peers: true, ..watches }
    }

    /// Delays probing the neighbors with IDs above `identity` by one timeout, so that they dial
    /// first. When hundreds of nodes start at once, 40% of the handshakes would otherwise be
    /// between pairs that dial each other.
    pub(crate) fn await_higher_ids(&mut self, identity: NodeId) {
        let until = self.last_tick.plus_ms(self.timeout_ms);
        for (_, peer) in self.peers.range_mut(identity..) {
            peer.last_probed_at = Some(until);
        }
    }

    /// Switches the detector to phi accrual.
    pub(crate) fn with_phi(self, threshold: u8) -> FailureDetector {
        FailureDetector { phi_threshold: Some(threshold), ..self }
    }

    /// Switches the detector to rotating probes.
    pub(crate) fn with_rotation(self) -> FailureDetector {
        FailureDetector { rotates_probes: true, ..self }
    }

    /// Applies a membership change. `peers` are all other members. Peers that remain keep their
    /// state.
    pub(crate) fn on_members(&mut self, peers: &BTreeSet<NodeId>, neighbors: &[NodeId]) {
        self.peers.retain(|id, _| peers.contains(id));
        for id in peers.iter().filter(|id| !self.forgets_idle_peers || neighbors.contains(id)) {
            self.peers.entry(*id).or_default();
        }
        for (id, peer) in &mut self.peers {
            peer.is_neighbor = neighbors.contains(id);
        }
    }

    /// Returns the state of `peer`. A non-member is reported as dead if the detector watches all
    /// members.
    pub(crate) fn liveness(&self, peer: NodeId, now: Time) -> Liveness {
        let Some(peer) = self.peers.get(&peer) else {
            return if self.forgets_idle_peers { Liveness::Assumed } else { Liveness::Dead };
        };
        match (peer.linked, peer.failed_at) {
            (true, _) if peer.alive => Liveness::Alive,
            (true, _) => Liveness::Dead,
            (false, None) => Liveness::Assumed,
            (false, Some(failed_at)) if peer.is_monitored() || now.since_ms(failed_at) < DEAD_AFTER_LINK_DOWN_MS => {
                Liveness::Dead
            }
            (false, Some(_)) => Liveness::Assumed,
        }
    }

    pub(crate) fn is_alive(&self, peer: NodeId) -> bool {
        self.peers.get(&peer).is_some_and(|peer| peer.alive)
    }

    /// Returns the number of neighbors that are not alive and that `includes` selects, and the number of
    /// all neighbors.
    pub(crate) fn count_failed_neighbors(&self, includes: impl Fn(NodeId) -> bool) -> (usize, usize) {
        let neighbors = self.peers.iter().filter(|(_, peer)| peer.is_neighbor);
        (neighbors.clone().filter(|(id, peer)| !peer.alive && includes(**id)).count(), neighbors.count())
    }

    /// Replaces the members that a detector in a large cluster monitors in addition to its neighbors.
    pub(crate) fn adopt(&mut self, members: &[NodeId]) {
        if !self.forgets_idle_peers {
            return;
        }
        for id in members {
            let peer = self.peers.entry(*id).or_default();
            if !peer.is_monitored() && !peer.alive {
                // An earlier report may have been dismissed when the failure expired.
                peer.reported_up = None;
            }
        }
        for (id, peer) in &mut self.peers {
            peer.is_adopted = members.contains(id);
        }
    }

    /// Returns the state of the member `peer`, and starts watching it if necessary.
    fn watch_peer(&mut self, peer: NodeId) -> Option<&mut Peer> {
        if self.forgets_idle_peers { Some(self.peers.entry(peer).or_default()) } else { self.peers.get_mut(&peer) }
    }

    /// Records a message from the member `peer`.
    pub(crate) fn on_heard(
        &mut self,
        peer: NodeId,
        traffic: Traffic,
        now: Time,
        counters: &mut Counters,
        events: &mut Vec<Event>,
    ) {
        // An unwatched peer has no link that could be marked alive.
        let Some(state) = self.peers.get_mut(&peer) else { return };
        state.last_heard_at = now;
        state.awaited_since = None;
        if let Some(swim) = &mut self.swim {
            swim.end_probe(peer);
        }
        if traffic == Traffic::Heartbeat && self.phi_threshold.is_some() {
            state.arrivals.get_or_insert_default().on_heartbeat(now, self.interval_ms);
        }
        if traffic == Traffic::Use {
            state.last_used_at = now;
        }

        if planted!(self.planted, DeadForEver) && state.reported_up == Some(false) {
            return;
        }
        if state.linked && !state.alive {
            state.alive = true;
            if self.phi_threshold.is_some() {
                state.arrivals.get_or_insert_default().on_return(now);
            }
            counters.hit(CoverageProbe::PeerRevived);
            report_change(peer, state, true, counters, events);
        }
    }

    /// Returns whether to answer a heartbeat from `peer` immediately, in place of the next
    /// scheduled heartbeat. This happens only in large clusters and with rotating probes.
    pub(crate) fn answers_heartbeat(&mut self, peer: NodeId, now: Time) -> bool {
        // With no delay at all, two nodes would answer each other forever.
        let half_ms = (self.interval_ms / 2).max(1);
        let answers = self.forgets_idle_peers || self.rotates_probes;
        let Some(peer) = self.peers.get_mut(&peer).filter(|peer| answers && peer.linked) else {
            return false;
        };
        let due = peer.heartbeat_sent.is_none_or(|at| now.since_ms(at) >= half_ms);
        if due {
            peer.heartbeat_sent = Some(now);
        }
        due
    }

    /// Records that a message is being sent to the member `peer`.
    pub(crate) fn on_sent(&mut self, peer: NodeId, traffic: Traffic, now: Time) {
        let is_swim = self.swim.is_some();
        let Some(state) = self.watch_peer(peer) else { return };
        if traffic == Traffic::Use {
            state.last_used_at = now;
        }
        // A message that is sent at the instant of the peer's message is a reply, which needs no answer.
        if !is_swim && state.last_heard_at != now {
            state.awaited_since.get_or_insert(now);
        }
        if !state.linked && state.dialing_since.is_none() {
            state.dialing_since = Some(now);
        }
    }

    /// Records that the link to the member `peer` came up or went down.
    pub(crate) fn on_link(
        &mut self,
        peer: NodeId,
        link: Link,
        now: Time,
        counters: &mut Counters,
        events: &mut Vec<Event>,
    ) {
        let forgets_idle_peers = self.forgets_idle_peers;
        let planted = self.planted;
        let phi = self.phi_threshold.is_some();
        let is_reported = link == Link::Up || self.swim.is_none();
        if link == Link::Up
            && let Some(swim) = self.swim.as_mut()
        {
            swim.end_probe(peer);
        }
        let Some(state) = self.watch_peer(peer) else { return };

        // The other end closes idle links, which is not a failure. Using half of the idle timeout
        // allows for messages in flight.
        let unused = state.linked && now.since_ms(state.last_used_at) > IDLE_LINK_TIMEOUT_MS / 2;
        if forgets_idle_peers && link == Link::Down && !state.is_neighbor && unused {
            self.peers.remove(&peer);
            return;
        }

        state.dialing_since = None;
        state.awaited_since = None;
        match link {
            Link::Up if planted!(planted, DeadForEver) && state.reported_up == Some(false) => {
                state.linked = true;
                return;
            }
            Link::Up => {
                state.linked = true;
                state.alive = true;
                state.last_heard_at = now;
                state.last_used_at = now;
                state.failed_at = None;
                if phi {
                    state.arrivals.get_or_insert_default().restart_interval(now);
                }
            }
            Link::Down => {
                state.linked = false;
                state.alive = false;
                state.failed_at = Some(now);
            }
        }

        if is_reported {
            report_change(peer, state, link == Link::Up, counters, events);
        }
    }

    /// Handles the heartbeat timer: marks silent peers down and forgets unneeded peers. The result
    /// schedules a heartbeat for every linked peer that is due, including silent ones, and one per
    /// second for each unlinked peer that it watches permanently. `is_needed` selects the peers whose
    /// links stay open and are probed in every interval.
    pub(crate) fn tick(
        &mut self,
        now: Time,
        is_needed: impl Fn(NodeId) -> bool,
        counters: &mut Counters,
        events: &mut Vec<Event>,
    ) -> HeartbeatActions {
        // The threshold lies between the interval and the timeout, so that a slow machine is not
        // taken for a pause and a short pause is still detected.
        let intervals_max = if self.phi_threshold.is_some() { PHI_TIMEOUT_INTERVALS } else { u64::MAX };
        let timeout_ms = self.timeout_ms.min(self.interval_ms.saturating_mul(intervals_max));
        let own_pause = now.since_ms(self.last_tick) > self.interval_ms.midpoint(timeout_ms);
        if own_pause {
            counters.own_pauses += 1;
            counters.hit(CoverageProbe::OwnPause);
            if let Some(swim) = &mut self.swim {
                swim.on_own_pause();
            }
        }
        let is_swim = self.swim.is_some();
        let probed = if self.rotates_probes && !is_swim { self.choose_probes(now, &is_needed) } else { Vec::new() };
        self.last_tick = now;

        let mut round = HeartbeatActions::default();
        for (id, peer) in &mut self.peers {
            if own_pause && peer.alive {
                peer.last_heard_at = now;
                peer.awaited_since = peer.awaited_since.map(|_| now);
                if self.phi_threshold.is_some() {
                    peer.arrivals.get_or_insert_default().restart_interval(now);
                }
            }
            if own_pause && peer.dialing_since.is_some() {
                peer.dialing_since = Some(now);
            }

            if peer.linked {
                if self.forgets_idle_peers
                    && !peer.is_monitored()
                    && now.since_ms(peer.last_used_at) > IDLE_LINK_TIMEOUT_MS
                {
                    if !is_needed(*id) {
                        round.hang_up.push(*id);
                        continue;
                    }
                    peer.last_used_at = now;
                }

                let tolerated_silence_ms = match self.phi_threshold {
                    Some(threshold) => {
                        peer.arrivals.get_or_insert_default().tolerated_silence_ms(threshold, self.interval_ms, now)
                    }
                    None => self.timeout_ms,
                };
                let silent_since = if self.rotates_probes { peer.awaited_since } else { Some(peer.last_heard_at) };
                let silence_ms = silent_since.map_or(0, |since| now.since_ms(since));
                if peer.alive && silence_ms > tolerated_silence_ms {
                    peer.alive = false;
                    counters.hit(CoverageProbe::SilentPeer);
                    if !is_swim {
                        report_change(*id, peer, false, counters, events);
                    }
                }

                if self.rotates_probes && !peer.alive && silence_ms > IDLE_TIMEOUT_MS {
                    round.timed_out.push(*id);
                    continue;
                }
                if is_swim || (self.rotates_probes && silence_ms < self.interval_ms / 2 && !probed.contains(id)) {
                    continue;
                }

                // This node recently answered the peer's heartbeat.
                if (self.forgets_idle_peers || self.rotates_probes)
                    && peer.heartbeat_sent.is_some_and(|at| now.since_ms(at) < self.interval_ms * 3 / 4)
                {
                    continue;
                }
                peer.heartbeat_sent = Some(now);
                round.heartbeats.push(*id);
                continue;
            }

            if peer.dialing_since.is_some_and(|dialing_since| now.since_ms(dialing_since) > self.timeout_ms) {
                peer.dialing_since = None;
                peer.failed_at = Some(now);
                counters.hit(CoverageProbe::TryFailed);
                if !is_swim {
                    report_change(*id, peer, false, counters, events);
                }
            }
            if (peer.is_monitored() || !self.forgets_idle_peers)
                && peer.last_probed_at.is_none_or(|last_probed_at| now.since_ms(last_probed_at) >= PROBE_INTERVAL_MS)
            {
                peer.last_probed_at = Some(now);
                round.heartbeats.push(*id);
            }
        }

        for id in &round.hang_up {
            self.peers.remove(id);
        }
        if self.forgets_idle_peers {
            let failure_expired = |failed_at: Option<Time>| {
                failed_at.is_none_or(|failed_at| now.since_ms(failed_at) >= DEAD_AFTER_LINK_DOWN_MS)
            };
            self.peers.retain(|_, peer| {
                peer.is_monitored() || peer.linked || peer.dialing_since.is_some() || !failure_expired(peer.failed_at)
            });
        }
        round
    }

    /// Begins to await the peers that cannot wait for their turn. Of the other peers, returns those that
    /// have been quiet for the longest time.
    fn choose_probes(&mut self, now: Time, is_needed: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let has_few_peers = self.peers.values().filter(|peer| peer.is_neighbor).count() <= ALWAYS_PROBED_MAX;
        // Failures come together, and this node may be the one that is cut off.
        let has_missed_probe =
            |peer: &&Peer| peer.alive && peer.awaited_since.is_some() && peer.heartbeat_sent >= peer.awaited_since;
        let suspects_outage = self.peers.values().filter(has_missed_probe).count() >= PROBES_PER_INTERVAL;

        let mut quiet = Vec::new();
        for (id, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.linked && peer.awaited_since.is_none()) {
            if has_few_peers || suspects_outage || peer.is_adopted || is_needed(*id) {
                peer.awaited_since = Some(peer.last_heard_at.max(self.last_tick));
            } else if now.since_ms(peer.last_heard_at) >= self.interval_ms {
                quiet.push((peer.last_heard_at, *id));
            }
        }
        quiet.sort_unstable();
        quiet.into_iter().take(PROBES_PER_INTERVAL).map(|(_, id)| id).collect()
    }

    /// Returns the status of every watched peer, ordered by ID.
    pub(crate) fn statuses(&self) -> Vec<PeerStatus> {
        self.peers
            .iter()
            .map(|(id, peer)| PeerStatus { peer: *id, linked: peer.linked, alive: peer.linked && peer.alive })
            .collect()
    }
}

/// Counts and logs a change in the state of a peer, unless it was already reported.
fn report_change(id: NodeId, peer: &mut Peer, up: bool, counters: &mut Counters, events: &mut Vec<Event>) {
    if peer.reported_up == Some(up) {
        return;
    }
    peer.reported_up = Some(up);
    if up {
        counters.peers_up += 1;
        events.push(Event::PeerUp(id));
    } else {
        counters.peers_down += 1;
        events.push(Event::PeerDown(id));
    }
}
