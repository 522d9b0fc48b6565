//! Merkle anti-entropy, which finds the differences between two replicas in their shared ranges and
//! repairs both sides.
//!
//! Source: *Database Internals*, chapter 12; the Dynamo paper, section 4.7.
//!
//! A *session* is one complete comparison with a peer. The *initiator* holds the state of the
//! session, and the *responder* is stateless (see [`SyncMessage`]). A request of the initiator is
//! called a *question*. Sessions are either *scheduled* periodically or *requested* by another
//! layer. The *host* ([`SyncHost`]) provides the store and the network. The initiator proceeds as
//! follows:
//!
//! ```text
//! roots of some shared ranges -> differing nodes, four levels at a time
//!   -> pages of differing leaves -> merge the versions that the responder pushed
//!   -> send the versions that it wants, in chunks -> next leaves, nodes and ranges
//! ```
//!
//! If both tables have coded symbols ([`Table::enable_symbols`]), a session begins with rateless
//! set reconciliation, and compares the trees only of the ranges that remain.
//!
//! Invariants:
//! - A session has one question in flight. There is one session per peer and at most
//!   [`SESSIONS_MAX`] in total. Messages stay far below the frame limit, and a session's lists are
//!   bounded by the page limits and the tree depth.
//! - A session finishes only when every shared range was found equal or was completely repaired in
//!   both directions, and the responder has confirmed durability. Any lost message causes the
//!   session to be abandoned.
//! - An invalid message only increments a counter.
//! - A version is merged before it is acknowledged, and the host releases no message until the
//!   state that it reports is durable.
//!
//! Sessions use no snapshots. A concurrent write may appear as a difference, but resending it is
//! harmless because merging is idempotent.

mod changes;
mod pages;
#[cfg(feature = "planted-bugs")]
mod planted;
mod rateless;
mod responder;
mod session;
#[cfg(test)]
mod tests;
mod values;

use alloc::boxed::Box;
use alloc::vec::Vec;

use rand::Rng;
use rand_chacha::ChaCha8Rng;

use self::changes::{ChangedPeers, ROUND_ROBIN_PEERS_MAX};
pub(crate) use self::rateless::RatelessCounters;
use self::rateless::{Malformed, UNCONFIRMED_SESSIONS_MAX};
use self::session::{Next, Session};
use crate::api::peer::SyncMessage;
use crate::common::collect::{node_map, sort_nodes_by};
use crate::common::counters::counters;
use crate::common::coverage::CoverageProbe;
use crate::common::hash::first_number;
use crate::common::types::{Key, NodeId, NodeMap, Time};
use crate::ring::{RangeId, Ring};
use crate::storage::table::{Record, Table};

/// The maximum number of concurrent sessions that a node initiates.
pub const SESSIONS_MAX: usize = 4;
/// The number of running sessions at which the schedule stops starting new ones.
pub const SCHEDULED_SESSIONS_MAX: usize = 2;
/// A question unanswered for this long ends its session.
pub const ANSWER_TIMEOUT_MS: u64 = 10_000;
/// The delay between attempts at a requested session.
pub const REQUEST_RETRY_MS: u64 = 1_000;
/// A request that has waited this long for a free session precedes all younger requests.
const REQUEST_OVERDUE_MS: u64 = 1_000;

/// The storage and network access that anti-entropy needs from its replica.
pub trait SyncHost {
    /// The type of record stored under a key.
    type Stored: Record;
    /// Whether merging two records can produce a third, and an absent record carries information.
    /// If so, the responder answers every difference with its own record, and the initiator sends
    /// the merged result back if it differs.
    const JOINS: bool;
    /// Merges a peer's version into the table. If it is newer, this adds it to the current output's
    /// durable writes and returns `true`. The key is in an owned range.
    fn merge(&mut self, key: Key, version: Self::Stored) -> bool;
    /// Returns the record to send for `key`, or `None` if there is nothing to send.
    fn outgoing(&self, key: &Key) -> Option<Self::Stored>;
    /// Returns the table for modification.
    fn table(&mut self) -> &mut Table<Self::Stored>;
    /// Returns the table for reading.
    fn table_ref(&self) -> &Table<Self::Stored>;
    /// Sends on the bulk lane.
    fn send(&mut self, to: NodeId, message: SyncMessage<Self::Stored>);
    /// Returns whether the peer is linked and not marked down. A question to an unlinked peer may
    /// be dropped, which would stall the session until it times out.
    fn alive(&self, peer: NodeId) -> bool;
}

/// The statistics of a finished session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionReport {
    /// The responder.
    pub peer: NodeId,
    /// Ranges whose roots were compared: all that the two nodes share.
    pub ranges_compared: u64,
    /// Ranges whose roots differed.
    pub ranges_differing: u64,
    /// Leaves compared key by key.
    pub leaves_compared: u64,
    /// Versions sent to the responder.
    pub keys_sent: u64,
    /// Versions that the responder sent.
    pub keys_received: u64,
    /// Questions asked.
    pub rounds: u64,
    /// Whether the session began after a request for it.
    pub requested: bool,
}

counters! {
    /// Counters of anti-entropy in both roles.
    pub struct SyncCounters as "sync_" with marks;
    /// Sessions started as initiator.
    sessions_started,
    /// Sessions finished as initiator.
    sessions_finished,
    /// Sessions that the initiator abandoned, because the peer timed out or disconnected.
    sessions_abandoned,
    /// Ranges found to differ as initiator.
    ranges_differing,
    /// Leaves whose keys the initiator compared completely.
    leaves_compared,
    /// Versions sent in either role.
    keys_sent,
    /// Versions received in either role.
    keys_received,
    /// Versions received that were newer than what was stored.
    keys_applied,
    /// Messages ignored because they were malformed, unexpected, or from nodes that share no range.
    messages_ignored,
}

impl SyncCounters {
    /// Every counter with its name.
    pub fn by_name(&self) -> [(&'static str, u64); 9] {
        self.named()
    }
}

/// The anti-entropy of one node: its schedule, the sessions it initiated, its answers to others.
#[derive(Debug)]
pub struct AntiEntropy {
    /// The ranges shared with each neighbor.
    shared: NodeMap<Vec<RangeId>>,
    sessions: NodeMap<Session>,
    /// The peers with a pending session request, and the time of the next attempt for each.
    requested: NodeMap<Time>,
    /// The start time of the next scheduled session, or `None` if the schedule is disabled.
    scheduled_at: Option<Time>,
    interval_ms: u64,
    /// The peer that the schedule chose last.
    scheduled_last: Option<NodeId>,
    changed: Box<ChangedPeers>,
    rng: Box<ChaCha8Rng>,
    /// The number of the next question. The upper half identifies this process, and the lower half
    /// is a counter.
    question_next: u64,
    finished: Vec<SessionReport>,
    counters: SyncCounters,
    /// The number of tree levels that one question descends.
    levels: u8,
    /// The rate limit for the payload of this node's sessions in both directions. 0 means
    /// unlimited.
    bytes_per_s: u64,
    /// The earliest time at which the rate limit allows the next question.
    paced_until: Time,
    rateless: Box<RatelessState>,
    #[cfg(feature = "planted-bugs")]
    bugs: Box<planted::TransferBugs>,
}

/// The state of rateless set reconciliation that outlasts a session.
#[derive(Debug, Default)]
struct RatelessState {
    counters: RatelessCounters,
    /// For each peer, the number of consecutive sessions that ended with different fingerprints.
    unconfirmed: NodeMap<u32>,
    /// The defect of the last malformed reply, until it is reported.
    malformed_reply: Option<Malformed>,
}

impl AntiEntropy {
    /// Creates the anti-entropy state of `identity`. `incarnation` distinguishes answers to earlier
    /// processes, an `interval_ms` of 0 disables the schedule, and `rng` must be a dedicated
    /// stream.
    pub fn new(
        ring: &Ring,
        identity: NodeId,
        interval_ms: u64,
        incarnation: u64,
        rng: ChaCha8Rng,
        now: Time,
    ) -> AntiEntropy {
        let mut anti_entropy = AntiEntropy {
            shared: NodeMap::new(),
            sessions: NodeMap::new(),
            requested: NodeMap::new(),
            scheduled_at: None,
            interval_ms,
            scheduled_last: None,
            changed: Box::default(),
            rng: Box::new(rng),
            question_next: first_number(&[], incarnation),
            finished: Vec::new(),
            counters: SyncCounters::default(),
            levels: pages::LEVELS_PER_QUESTION,
            bytes_per_s: 0,
            paced_until: now,
            rateless: Box::default(),
            #[cfg(feature = "planted-bugs")]
            bugs: Box::default(),
        };
        anti_entropy.on_ring(now, ring, identity);
        anti_entropy
    }

    /// Sets the number of descendants per differing node that one question covers (a power of 2),
    /// and the payload rate limit (0 means unlimited).
    pub fn with_limits(mut self, fan_out: u8, bytes_per_s: u64) -> AntiEntropy {
        self.levels = u8::try_from(fan_out.max(2).ilog2()).expect("at most 7");
        self.bytes_per_s = bytes_per_s;
        self
    }

    /// Switches to a new ring, and cancels all sessions and session requests.
    pub fn on_ring(&mut self, now: Time, ring: &Ring, identity: NodeId) {
        self.counters.sessions_abandoned += self.sessions.len() as u64;
        for peer in self.sessions.keys() {
            self.changed.on_session_failed(*peer);
        }
        self.sessions.clear();
        self.requested.clear();
        self.finished.clear();
        let ranges = |peer| ring.shared_ranges(identity, peer).into_iter().map(RangeId).collect();
        self.shared = node_map(ring.neighbours(identity).into_iter().map(|peer| (peer, ranges(peer))));
        self.changed.on_ring(&self.shared);
        self.rateless.unconfirmed.retain(|peer, _| self.shared.contains_key(peer));
        self.scheduled_at = match self.scheduled_at {
            _ if self.interval_ms == 0 || self.shared.is_empty() => None,
            Some(at) => Some(at),
            None => Some(self.sample_next_start(now)),
        };
    }

    /// Sets the interval between scheduled sessions. 0 disables the schedule. An unchanged value
    /// has no effect.
    pub fn set_interval(&mut self, interval_ms: u64, now: Time) {
        if interval_ms == self.interval_ms {
            return;
        }
        self.interval_ms = interval_ms;
        let scheduled = interval_ms > 0 && !self.shared.is_empty();
        self.scheduled_at = scheduled.then(|| self.sample_next_start(now));
    }

    /// Requests a session with `peer` as soon as it is alive, and retries until a session that
    /// began after the request has finished. Repeating a pending request only brings the next
    /// attempt forward. A request for a peer that shares no range finishes immediately. The session
    /// compares with the peer's current data, even if the peer is still catching up.
    pub fn request_session(&mut self, now: Time, peer: NodeId, host: &mut impl SyncHost) {
        if self.shared.contains_key(&peer) {
            // A request that is still waiting keeps its place in the queue.
            let waiting_since = if self.sessions.contains_key(&peer) { None } else { self.requested.get(&peer) };
            self.requested.insert(peer, waiting_since.map_or(now, |since| now.min(*since)));
            self.start_requested(now, host);
        } else {
            self.finished.push(SessionReport { requested: true, ..SessionReport::new(peer) });
        }
    }

    /// Requests a session that starts after this call, even if a requested session is already
    /// running.
    pub fn request_fresh_session(&mut self, now: Time, peer: NodeId, host: &mut impl SyncHost) {
        if let Some(session) = self.sessions.get_mut(&peer) {
            session.requested = false;
        }
        self.request_session(now, peer, host);
    }

    /// Handles a message from a peer.
    pub fn on_sync<H: SyncHost>(&mut self, now: Time, from: NodeId, message: SyncMessage<H::Stored>, host: &mut H) {
        let Some(ranges) = self.shared.get(&from) else { return self.count_ignored(CoverageProbe::SyncInvalid) };
        #[cfg(feature = "planted-bugs")]
        let message = self.bugs.alter(message, self.sessions.get(&from), host.table_ref());
        let tracks_changes = self.tracks_changes();
        if tracks_changes && responder::has_equal_roots(&message, ranges, host.table()) {
            self.changed.on_compared(from, ranges, host.table());
        }

        let rateless = &mut self.rateless.counters;
        if let Some(answer) = rateless::responder::answer_opening(&message, ranges, host.table_ref(), rateless) {
            // This answer means that the fingerprints are equal.
            if tracks_changes && matches!(answer, SyncMessage::NodesDiffer { .. }) {
                self.changed.on_compared(from, ranges, host.table());
            }
            return host.send(from, answer);
        }

        match message {
            SyncMessage::Nodes { .. } | SyncMessage::Leaves { .. } | SyncMessage::Values { .. } => {
                match responder::answer(message, ranges, host, &mut self.counters) {
                    Some(answer) => host.send(from, answer),
                    None => self.count_ignored(CoverageProbe::SyncInvalid),
                }
            }
            SyncMessage::RatelessRequest { question, group, request } => {
                match rateless::responder::answer(question, group, request, ranges, host, &mut self.counters, rateless)
                {
                    Some(answer) => host.send(from, answer),
                    None => {
                        rateless.malformed += 1;
                        self.count_ignored(CoverageProbe::SyncInvalid);
                    }
                }
            }
            SyncMessage::NodesDiffer { .. }
            | SyncMessage::LeavesReply { .. }
            | SyncMessage::ValuesAck { .. }
            | SyncMessage::RatelessReply { .. } => {
                let applied = match self.sessions.get_mut(&from) {
                    Some(session) => session.apply_answer(message, host, &mut self.counters, rateless),
                    None => Ok(false),
                };
                if let Err(defect) = applied {
                    self.rateless.malformed_reply = Some(defect);
                }
                if applied != Ok(false) {
                    self.charge_rate_limit(now, from);
                    self.advance_session(now, from, host);
                } else {
                    self.count_ignored(CoverageProbe::SyncAnswerLate);
                }
            }
        }
    }

    /// Abandons sessions that timed out or whose peer is down, and starts requested and scheduled
    /// sessions. Call it at [`AntiEntropy::next_deadline`]. Earlier calls are harmless.
    pub fn on_deadline(&mut self, now: Time, host: &mut impl SyncHost) {
        let has_failed = |(&peer, session): (&NodeId, &Session)| session.deadline <= now || !host.alive(peer);
        let lost: Vec<NodeId> =
            self.sessions.iter().filter(|&entry| has_failed(entry)).map(|(&peer, _)| peer).collect();
        for peer in lost {
            let is_late = self.sessions.get(&peer).is_some_and(|session| session.deadline <= now);
            let probe = if is_late { CoverageProbe::SessionTimedOut } else { CoverageProbe::SessionPeerDead };
            self.counters.marks.hit(probe);
            self.abandon_session(now, peer);
        }

        if self.paced_until <= now {
            let is_throttled = self.sessions.iter().find(|(_, session)| session.is_throttled).map(|(&peer, _)| peer);
            if let Some(peer) = is_throttled {
                self.advance_session(now, peer, host);
            }
        }

        self.start_requested(now, host);
        if self.scheduled_at.is_some_and(|time| time <= now) {
            self.scheduled_at = Some(self.sample_next_start(now));
            self.start_scheduled(now, host);
            if self.tracks_changes() {
                self.changed.refresh(&self.shared, host.table());
                self.start_changed(now, host);
            }
        }
    }

    /// Returns the time at which [`AntiEntropy::on_deadline`] is due.
    pub fn next_deadline(&self) -> Option<Time> {
        if self.sessions.is_empty() && self.requested.is_empty() {
            return self.scheduled_at;
        }
        let answers = self.sessions.values().map(|session| session.deadline);
        // A request waits for a session's end, not for a time, if its peer is busy or all sessions are.
        let free = self.sessions.len() < SESSIONS_MAX;
        let waiting = self.requested.iter().filter(|(peer, _)| free && !self.sessions.contains_key(peer));
        let is_throttled = self.sessions.values().any(|session| session.is_throttled).then_some(self.paced_until);
        answers.chain(waiting.map(|(_, &time)| time)).chain(self.scheduled_at).chain(is_throttled).min()
    }

    /// Abandons the session with `peer`, whose link was lost or which was marked down.
    pub fn on_link_down(&mut self, now: Time, peer: NodeId) {
        if self.sessions.contains_key(&peer) {
            self.counters.marks.hit(CoverageProbe::SessionLostLink);
        }
        self.abandon_session(now, peer);
    }

    /// Sessions finished since the last call.
    pub fn take_finished(&mut self) -> Vec<SessionReport> {
        core::mem::take(&mut self.finished)
    }

    /// The counters.
    pub fn counters(&self) -> &SyncCounters {
        &self.counters
    }

    /// The counters of rateless set reconciliation.
    pub(crate) fn rateless_counters(&self) -> &RatelessCounters {
        &self.rateless.counters
    }

    /// Returns the defect of the last malformed reply of rateless set reconciliation, once.
    pub(crate) fn take_malformed_reply(&mut self) -> Option<Malformed> {
        self.rateless.malformed_reply.take()
    }

    /// Counts an ignored message. `marks` holds the hit counts of the coverage probes.
    fn count_ignored(&mut self, probe: CoverageProbe) {
        self.counters.messages_ignored += 1;
        self.counters.marks.hit(probe);
    }

    /// Ends the session with `peer` unfinished. A requested session is retried after a delay.
    fn abandon_session(&mut self, now: Time, peer: NodeId) {
        #[cfg(feature = "planted-bugs")]
        self.sessions.get(&peer).inspect(|session| self.bugs.on_abandoned(session));
        if self.sessions.remove(&peer).is_some() {
            self.counters.sessions_abandoned += 1;
            self.changed.on_session_failed(peer);
            if let Some(retry_at) = self.requested.get_mut(&peer) {
                *retry_at = now.plus_ms(REQUEST_RETRY_MS);
            }
        }
    }

    /// Starts the requested sessions that are due, up to the limit on concurrent sessions. Peers go in the order
    /// of their IDs, but overdue requests go first, so that repeated requests cannot starve other peers.
    fn start_requested(&mut self, now: Time, host: &mut impl SyncHost) {
        let mut due: Vec<NodeId> =
            self.requested.iter().filter(|&(_, &time)| time <= now).map(|(&peer, _)| peer).collect();
        sort_nodes_by(&mut due, |peer| self.requested[peer].plus_ms(REQUEST_OVERDUE_MS).min(now));
        for peer in due {
            if self.sessions.len() >= SESSIONS_MAX {
                self.counters.marks.hit(CoverageProbe::RequestOverLimit);
                return;
            }
            if self.sessions.contains_key(&peer) {
                self.counters.marks.hit(CoverageProbe::RequestBehindSession);
                continue;
            }
            if host.alive(peer) {
                self.start_session(now, peer, host);
            } else {
                self.counters.marks.hit(CoverageProbe::RequestWaits);
                self.requested.insert(peer, now.plus_ms(REQUEST_RETRY_MS));
            }
        }
    }

    /// Starts a session with the next live neighbor, unless too many sessions are running.
    fn start_scheduled(&mut self, now: Time, host: &mut impl SyncHost) {
        if self.sessions.len() >= SCHEDULED_SESSIONS_MAX {
            self.counters.marks.hit(CoverageProbe::ScheduleBusy);
            return;
        }
        // Round robin: first the peers after the last one, then the others.
        let last = self.scheduled_last.unwrap_or(NodeId(0));
        let after_last = self.shared.keys().skip_while(|peer| **peer <= last);
        let mut peers = after_last.chain(self.shared.keys().take_while(|peer| **peer <= last)).copied();
        if let Some(peer) = peers.find(|&peer| !self.sessions.contains_key(&peer) && host.alive(peer)) {
            self.scheduled_last = Some(peer);
            self.start_session(now, peer, host);
        } else {
            self.counters.marks.hit(CoverageProbe::ScheduleAlone);
        }
    }

    fn tracks_changes(&self) -> bool {
        self.interval_ms > 0 && self.shared.len() > ROUND_ROBIN_PEERS_MAX
    }

    /// Starts sessions with the peers whose shared ranges have changed. One session stays free for requests.
    fn start_changed(&mut self, now: Time, host: &mut impl SyncHost) {
        while self.sessions.len() < SESSIONS_MAX - 1
            && let Some(peer) = self.changed.pop()
        {
            if host.alive(peer) && !self.sessions.contains_key(&peer) {
                self.start_session(now, peer, host);
            }
        }
    }

    fn start_session(&mut self, now: Time, peer: NodeId, host: &mut impl SyncHost) {
        self.counters.sessions_started += 1;
        if self.tracks_changes() {
            self.changed.on_compared(peer, &self.shared[&peer], host.table());
        }

        let is_rateless = host.table_ref().symbol_capacity() > 0;
        let session = Session::new(peer, self.shared[&peer].clone(), self.requested.contains_key(&peer), is_rateless);
        let before = self.sessions.insert(peer, session);
        assert!(before.is_none(), "two sessions with one peer");
        self.advance_session(now, peer, host);
    }

    /// Charges the payload of the last question and answer against the rate limit.
    fn charge_rate_limit(&mut self, now: Time, peer: NodeId) {
        let bytes = self.sessions.get_mut(&peer).map_or(0, |session| core::mem::take(&mut session.bytes_moved));
        let Some(cost_ns) = bytes.saturating_mul(1_000_000_000).checked_div(self.bytes_per_s) else { return };
        self.paced_until = Time(self.paced_until.max(now).0.saturating_add(cost_ns));
    }

    /// Sends the next question of a session or finishes the session. The rate limit may postpone
    /// this.
    fn advance_session(&mut self, now: Time, peer: NodeId, host: &mut impl SyncHost) {
        let levels = self.levels;
        let session = self.sessions.get_mut(&peer).expect("only running sessions advance");
        session.is_throttled = self.paced_until > now;
        if session.is_throttled {
            self.counters.marks.hit(CoverageProbe::SessionPaced);
            session.deadline = self.paced_until.plus_ms(ANSWER_TIMEOUT_MS);
            return;
        }

        let question = self.question_next;
        let unconfirmed = self.rateless.unconfirmed.get(&peer).copied().unwrap_or(0);
        let must_confirm = self.requested.contains_key(&peer) || unconfirmed >= UNCONFIRMED_SESSIONS_MAX;
        let rateless = &mut self.rateless.counters;
        let next = match session.next_rateless_question(question, must_confirm, host, &mut self.counters, rateless) {
            Some(message) => Next::Ask(message),
            None => session.next_question(question, levels, host, &mut self.counters),
        };

        match next {
            Next::Ask(message) => {
                self.question_next += 1;
                session.deadline = now.plus_ms(ANSWER_TIMEOUT_MS);
                host.send(peer, message);
            }
            Next::Finished => {
                let session = self.sessions.remove(&peer).expect("the session was just looked up");
                self.counters.sessions_finished += 1;
                if session.is_confirmed {
                    self.rateless.unconfirmed.remove(&peer);
                } else {
                    self.rateless.unconfirmed.insert(peer, unconfirmed + 1);
                    self.changed.on_session_failed(peer);
                }
                if session.requested {
                    self.requested.remove(&peer);
                }

                self.finished.push(SessionReport { requested: session.requested, ..session.report });
                self.start_requested(now, host);
                self.start_changed(now, host);
            }
        }
    }

    /// Returns the time of the next scheduled session: one interval from now with 20% jitter, so
    /// that nodes started together drift apart.
    fn sample_next_start(&mut self, now: Time) -> Time {
        let fifth_ns = (self.interval_ms / 5).saturating_mul(1_000_000);
        let jitter_ns = self.rng.next_u64() % fifth_ns.saturating_mul(2).saturating_add(1);
        Time(now.plus_ms(self.interval_ms).0.saturating_sub(fifth_ns).saturating_add(jitter_ns))
    }
}

impl SessionReport {
    fn new(peer: NodeId) -> SessionReport {
        SessionReport {
            peer,
            ranges_compared: 0,
            ranges_differing: 0,
            leaves_compared: 0,
            keys_sent: 0,
            keys_received: 0,
            rounds: 0,
            requested: false,
        }
    }
}
