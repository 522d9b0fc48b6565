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
//! The tolerated silence is either fixed (`detection: timeout`) or derived from earlier heartbeats
//! (`detection: phi`, see [`phi`]). The two modes are otherwise identical.
//!
//! This module does not publish its conclusions. Each node uses its own.

mod phi;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use self::phi::Arrivals;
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
            PeerMessage::Heartbeat => Traffic::Heartbeat,
            _ => Traffic::Use,
        }
    }
}

/// The actions that are due when the heartbeat timer fires.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct HeartbeatActions {
    /// The peers to send a heartbeat to.
    pub(crate) heartbeats: Vec<NodeId>,
    /// The peers whose links should be closed.
    pub(crate) hang_up: Vec<NodeId>,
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
    interval_ms: u64,
    timeout_ms: u64,
    /// The suspicion level at which a peer is marked down. `None` selects the fixed timeout.
    phi_threshold: Option<u8>,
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
        let (phi_threshold, last_tick, planted) = (None, now, Planted::NONE);
        FailureDetector { peers, forgets_idle_peers: false, interval_ms, timeout_ms, phi_threshold, last_tick, planted }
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
        self.peers.range_mut(identity..).for_each(|(_, peer)| peer.last_probed_at = Some(until));
    }

    /// Switches the detector to phi accrual.
    pub(crate) fn with_phi(self, threshold: u8) -> FailureDetector {
        FailureDetector { phi_threshold: Some(threshold), ..self }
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
        self.peers.iter_mut().for_each(|(id, peer)| peer.is_adopted = members.contains(id));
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
    /// scheduled heartbeat. This happens only in large clusters.
    pub(crate) fn answers_heartbeat(&mut self, peer: NodeId, now: Time) -> bool {
        let half_ms = self.interval_ms / 2;
        let Some(peer) = self.peers.get_mut(&peer).filter(|peer| self.forgets_idle_peers && peer.linked) else {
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
        let Some(state) = self.watch_peer(peer) else { return };
        if traffic == Traffic::Use {
            state.last_used_at = now;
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
        let (forgets_idle_peers, planted, phi) = (self.forgets_idle_peers, self.planted, self.phi_threshold.is_some());
        let Some(state) = self.watch_peer(peer) else { return };

        // The other end closes idle links, which is not a failure. Using half of the idle timeout
        // allows for messages in flight.
        let unused = state.linked && now.since_ms(state.last_used_at) > IDLE_LINK_TIMEOUT_MS / 2;
        if forgets_idle_peers && link == Link::Down && !state.is_neighbor && unused {
            self.peers.remove(&peer);
            return;
        }

        state.dialing_since = None;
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

        report_change(peer, state, link == Link::Up, counters, events);
    }

    /// Handles the heartbeat timer: marks silent peers down and forgets unneeded peers. The result
    /// schedules a heartbeat for every linked peer, including silent ones, and one per second for
    /// each unlinked peer that it watches permanently. `is_needed` selects the non-neighbors whose
    /// links stay open.
    pub(crate) fn tick(
        &mut self,
        now: Time,
        is_needed: impl Fn(NodeId) -> bool,
        counters: &mut Counters,
        events: &mut Vec<Event>,
    ) -> HeartbeatActions {
        // The threshold lies between the interval and the timeout, so that a slow machine is not
        // taken for a pause and a short pause is still detected.
        let own_pause = now.since_ms(self.last_tick) > self.interval_ms.midpoint(self.timeout_ms);
        if own_pause {
            counters.own_pauses += 1;
            counters.hit(CoverageProbe::OwnPause);
        }
        self.last_tick = now;

        let mut round = HeartbeatActions::default();
        for (id, peer) in &mut self.peers {
            if own_pause && peer.alive {
                peer.last_heard_at = now;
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
                if peer.alive && now.since_ms(peer.last_heard_at) > tolerated_silence_ms {
                    peer.alive = false;
                    counters.hit(CoverageProbe::SilentPeer);
                    report_change(*id, peer, false, counters, events);
                }

                // This node recently answered the peer's heartbeat.
                if self.forgets_idle_peers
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
                report_change(*id, peer, false, counters, events);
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

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    const NEIGHBOR: NodeId = NodeId(2);
    const NON_NEIGHBOR: NodeId = NodeId(3);

    enum Step {
        Up(NodeId),
        Down(NodeId),
        Heard(NodeId),
        Used(NodeId),
        Sent(NodeId),
        Tick,
    }
    use Liveness::*;
    use Step::*;

    /// Runs rows of (milliseconds, step, peer, expected state) and returns the events.
    fn run(rows: &[(u64, Step, NodeId, Liveness)]) -> Vec<Event> {
        run_on(&mut all(), rows)
    }

    fn all() -> FailureDetector {
        FailureDetector::watching_all([NEIGHBOR, NON_NEIGHBOR].into_iter(), &[NEIGHBOR], 1_000, 1_500, Time(0))
    }

    fn watching_neighbors() -> FailureDetector {
        FailureDetector::watching_neighbors(&[NEIGHBOR], 1_000, 1_500, Time(0))
    }

    fn run_on(detector: &mut FailureDetector, rows: &[(u64, Step, NodeId, Liveness)]) -> Vec<Event> {
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        for (line, (ms, step, peer, expected)) in rows.iter().enumerate() {
            let now = Time::default().plus_ms(*ms);
            match step {
                Up(id) => detector.on_link(*id, Link::Up, now, &mut counters, &mut events),
                Down(id) => detector.on_link(*id, Link::Down, now, &mut counters, &mut events),
                Heard(id) => detector.on_heard(*id, Traffic::Heartbeat, now, &mut counters, &mut events),
                Used(id) => detector.on_heard(*id, Traffic::Use, now, &mut counters, &mut events),
                Sent(id) => detector.on_sent(*id, Traffic::Use, now),
                Tick => drop(detector.tick(now, |_| false, &mut counters, &mut events)),
            }
            assert_eq!(detector.liveness(*peer, now), *expected, "row {line}");
        }
        events
    }

    #[test]
    fn a_silent_linked_peer_dies_and_any_message_revives_it() {
        let events = run(&[
            (0, Tick, NEIGHBOR, Assumed),
            (1, Up(NEIGHBOR), NEIGHBOR, Alive),
            (1_000, Tick, NEIGHBOR, Alive),
            (1_100, Heard(NEIGHBOR), NEIGHBOR, Alive),
            (2_000, Tick, NEIGHBOR, Alive),
            (2_600, Tick, NEIGHBOR, Alive),
            (2_601, Tick, NEIGHBOR, Dead),
            (3_000, Tick, NEIGHBOR, Dead),
            (3_001, Heard(NEIGHBOR), NEIGHBOR, Alive),
        ]);
        assert_eq!(events, vec![Event::PeerUp(NEIGHBOR), Event::PeerDown(NEIGHBOR), Event::PeerUp(NEIGHBOR)]);
    }

    #[test]
    fn higher_ids_get_one_timeout_to_dial_at_first_start() {
        let mut detector = FailureDetector::watching_neighbors(&[1, 3].map(NodeId), 1_000, 1_500, Time(0));
        detector.await_higher_ids(NodeId(2));
        let mut tick = |ms| detector.tick(Time(0).plus_ms(ms), |_| false, &mut Counters::default(), &mut Vec::new());
        assert_eq!([0, 1_000, 2_000, 3_000].map(|ms| tick(ms).heartbeats.len()), [1, 1, 1, 2]);
    }

    #[test]
    fn a_neighbour_whose_link_went_down_is_dead_until_it_is_up() {
        let events = run(&[
            (0, Up(NEIGHBOR), NEIGHBOR, Alive),
            (10, Down(NEIGHBOR), NEIGHBOR, Dead),
            (20, Down(NEIGHBOR), NEIGHBOR, Dead),
            (60_000, Tick, NEIGHBOR, Dead),
            (60_001, Up(NEIGHBOR), NEIGHBOR, Alive),
        ]);
        assert_eq!(events, vec![Event::PeerUp(NEIGHBOR), Event::PeerDown(NEIGHBOR), Event::PeerUp(NEIGHBOR)]);
    }

    #[test]
    fn a_non_neighbor_is_assumed_alive_two_seconds_after_a_failure() {
        run(&[
            (0, Down(NON_NEIGHBOR), NON_NEIGHBOR, Dead),
            (1_999, Sent(NEIGHBOR), NON_NEIGHBOR, Dead),
            (2_000, Sent(NEIGHBOR), NON_NEIGHBOR, Assumed),
        ]);
    }

    #[test]
    fn unanswered_connection_attempt_marks_the_peer_dead() {
        run(&[
            (0, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
            (800, Tick, NON_NEIGHBOR, Assumed),
            (1_500, Tick, NON_NEIGHBOR, Assumed),
            (1_501, Tick, NON_NEIGHBOR, Dead),
        ]);
    }

    #[test]
    fn own_pause_does_not_count_as_peer_silence() {
        run(&[
            (0, Up(NEIGHBOR), NEIGHBOR, Alive),
            (10_000, Tick, NEIGHBOR, Alive),
            (11_000, Tick, NEIGHBOR, Alive),
            (11_501, Tick, NEIGHBOR, Dead),
        ]);
    }

    #[test]
    fn heartbeats_go_to_the_linked_each_time_and_to_unlinked_neighbours_once_a_second() {
        let mut detector = all();
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        detector.on_link(NON_NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
        let mut sent = Vec::new();
        for ms in [0, 250, 500, 750, 1_000] {
            sent.push(detector.tick(Time::default().plus_ms(ms), |_| false, &mut counters, &mut events).heartbeats);
        }
        let both = vec![NEIGHBOR, NON_NEIGHBOR];
        let one = vec![NON_NEIGHBOR];
        assert_eq!(sent, vec![both.clone(), one.clone(), one.clone(), one, both]);
    }

    #[test]
    fn in_a_large_cluster_heartbeats_of_both_ends_fall_together() {
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        let mut ends = [watching_neighbors(), watching_neighbors()];
        let (mut sent, mut answered) = (0, 0);
        for end in &mut ends {
            end.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
        }

        for ms in (0..20_000).step_by(100) {
            let now = Time::default().plus_ms(ms);
            for (sender, phase_ms) in [(0, 0), (1, 600)] {
                let [one, other] = &mut ends;
                let (from, to) = if sender == 0 { (one, other) } else { (other, one) };
                if ms % 1_000 != phase_ms || from.tick(now, |_| false, &mut counters, &mut events).heartbeats.is_empty()
                {
                    continue;
                }

                sent += 1;
                to.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
                if to.answers_heartbeat(NEIGHBOR, now) {
                    answered += 1;
                    from.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
                    assert!(!from.answers_heartbeat(NEIGHBOR, now), "an answer is not answered");
                }
            }
        }

        assert_eq!((sent, answered), (20, 20), "as many as without, in pairs");
        assert_eq!(events, [Event::PeerUp(NEIGHBOR), Event::PeerUp(NEIGHBOR)], "no peer was marked down");

        let mut small = all();
        small.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
        assert!(!small.answers_heartbeat(NEIGHBOR, Time::default().plus_ms(5_000)), "not in a small cluster");
    }

    #[test]
    fn a_small_cluster_keeps_every_link_however_little_it_is_used() {
        let mut detector = all();
        run_on(&mut detector, &[(0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
        for second in 1..=60 {
            run_on(&mut detector, &[(second * 1_000, Heard(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
            let now = Time::default().plus_ms(second * 1_000);
            let round = detector.tick(now, |_| false, &mut Counters::default(), &mut Vec::new());
            assert_eq!(round.hang_up, []);
            assert!(round.heartbeats.contains(&NON_NEIGHBOR));
        }
    }

    #[test]
    fn a_large_cluster_gives_up_a_link_that_carries_only_heartbeats_but_never_a_neighbours() {
        let mut detector = watching_neighbors();
        run_on(&mut detector, &[(0, Up(NEIGHBOR), NEIGHBOR, Alive), (0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);

        let mut given_up = Vec::new();
        for second in 1..=40 {
            let now_ms = second * 1_000;
            run_on(&mut detector, &[(now_ms, Heard(NEIGHBOR), NEIGHBOR, Alive)]);
            if given_up.is_empty() {
                run_on(&mut detector, &[(now_ms, Heard(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
            }
            if second == 5 {
                run_on(&mut detector, &[(now_ms, Used(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
            }
            let round =
                detector.tick(Time::default().plus_ms(now_ms), |_| false, &mut Counters::default(), &mut Vec::new());
            given_up.extend(round.hang_up.into_iter().map(|id| (second, id)));
        }

        assert_eq!(given_up, vec![(16, NON_NEIGHBOR)], "ten seconds after its last use");
        let watched: Vec<NodeId> = detector.statuses().iter().map(|status| status.peer).collect();
        assert_eq!(watched, vec![NEIGHBOR]);
        run_on(&mut detector, &[(41_000, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed)]);
    }

    #[test]
    fn idle_overlay_link_stays_open_and_watched() {
        let mut detector = watching_neighbors();
        run_on(&mut detector, &[(0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        for second in 1..=60 {
            let now = Time::default().plus_ms(second * 1_000);
            detector.on_heard(NON_NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
            let round = detector.tick(now, |peer| peer == NON_NEIGHBOR, &mut counters, &mut events);
            assert_eq!((round.hang_up, round.heartbeats.contains(&NON_NEIGHBOR)), (vec![], true), "second {second}");
            if second % 12 == 0 {
                detector.on_sent(NON_NEIGHBOR, Traffic::Use, now);
            }
        }
        assert_eq!(events, [], "an update over a link that is up is not a connection attempt");
        run_on(&mut detector, &[(61_000, Tick, NON_NEIGHBOR, Alive), (62_000, Tick, NON_NEIGHBOR, Dead)]);
    }

    #[test]
    fn losing_a_link_is_a_failure_only_if_it_was_in_use() {
        let mut detector = watching_neighbors();
        let events = run_on(
            &mut detector,
            &[
                (0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
                (9_900, Down(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
                (20_000, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
                (20_100, Used(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
                (21_000, Down(NON_NEIGHBOR), NON_NEIGHBOR, Dead),
                (30_000, Up(NEIGHBOR), NEIGHBOR, Alive),
                (40_000, Down(NEIGHBOR), NEIGHBOR, Dead),
            ],
        );
        let expected = [Event::PeerUp(NON_NEIGHBOR), Event::PeerUp(NON_NEIGHBOR), Event::PeerDown(NON_NEIGHBOR)];
        assert_eq!(events[..3], expected);
    }

    #[test]
    fn unreachable_non_neighbor_is_marked_dead_and_later_forgotten() {
        let mut detector = watching_neighbors();
        run_on(
            &mut detector,
            &[
                (0, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
                (800, Tick, NON_NEIGHBOR, Assumed),
                (1_501, Tick, NON_NEIGHBOR, Dead),
                (2_500, Tick, NON_NEIGHBOR, Dead),
                (3_400, Tick, NON_NEIGHBOR, Dead),
            ],
        );
        assert_eq!(detector.statuses().len(), 2);
        run_on(&mut detector, &[(3_501, Tick, NON_NEIGHBOR, Assumed)]);
        assert_eq!(detector.statuses().len(), 1, "the peer may be retried");
    }

    #[test]
    fn number_of_watched_peers_stays_bounded() {
        let mut detector = watching_neighbors();
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        for number in 0..10_000_u64 {
            let (now, id) = (Time::default().plus_ms(10 * number), NodeId(3 + number as u16));
            detector.on_link(id, Link::Up, now, &mut counters, &mut events);
            if number % 100 == 0 {
                detector.tick(now, |_| false, &mut counters, &mut events);
            }
            assert!(detector.statuses().len() <= 1 + 1_101, "one peer every 10 ms, each watched for ten seconds");
        }
    }

    /// Counts how often the detector marks down a peer that, for ten minutes, alternates between
    /// `silent_ms` of silence and one second of heartbeats.
    fn flaps(detector: &mut FailureDetector, silent_ms: u64) -> usize {
        let (mut counters, mut events) = (Counters::default(), Vec::new());
        detector.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
        let interval_ms = 250;
        for step in 0..(600_000 / interval_ms) {
            let now = Time::default().plus_ms(step * interval_ms);
            if (step * interval_ms) % (silent_ms + 1_000) >= silent_ms {
                detector.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
            }
            detector.tick(now, |_| false, &mut counters, &mut events);
        }
        events.iter().filter(|event| **event == Event::PeerDown(NEIGHBOR)).count()
    }

    #[test]
    fn suspicion_does_not_flap_without_bound_where_a_fixed_time_out_does() {
        let quick = || FailureDetector::watching_all([NEIGHBOR].into_iter(), &[NEIGHBOR], 250, 1_500, Time(0));
        for silent_ms in [2_000, 5_000, 10_000, 17_000] {
            let fixed = flaps(&mut quick(), silent_ms);
            let phi = flaps(&mut quick().with_phi(8), silent_ms);
            assert!(fixed as u64 > 600_000 / (silent_ms + 1_000) - 3, "{fixed} with {silent_ms} ms");
            // The bound allows one flap per 30 seconds, plus those needed to adapt.
            assert!(phi <= 22, "{phi} with {silent_ms} ms, the fixed time-out {fixed}");
        }
        // A peer that never returns is still marked down.
        let mut detector = quick().with_phi(8);
        assert_eq!(flaps(&mut detector, 600_000), 1);
        assert_eq!(detector.liveness(NEIGHBOR, Time::default().plus_ms(600_000)), Dead);
    }

    #[test]
    fn own_pause_does_not_raise_phi() {
        let mut detector = watching_neighbors().with_phi(2);
        run_on(
            &mut detector,
            &[
                (0, Up(NEIGHBOR), NEIGHBOR, Alive),
                (1_000, Heard(NEIGHBOR), NEIGHBOR, Alive),
                (1_000, Tick, NEIGHBOR, Alive),
                (31_000, Tick, NEIGHBOR, Alive),
                (32_000, Tick, NEIGHBOR, Alive),
                (33_000, Tick, NEIGHBOR, Alive),
                (34_000, Tick, NEIGHBOR, Alive),
                (35_000, Tick, NEIGHBOR, Alive),
                (36_000, Tick, NEIGHBOR, Dead),
            ],
        );
    }
}
