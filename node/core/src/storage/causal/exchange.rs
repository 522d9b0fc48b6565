//! The exchange of bitmap version vectors, which repairs recent writes without comparing old data.
//! A *dot* identifies a write by its creator, the *actor*, and a counter. A node's *clock* lists
//! the
//! dots that it has seen: per actor, all counters up to a *base* and a bitmap above it. The *dot
//! log* maps recent dots to keys, and its *mark* grows with each entry dropped because it was full. A
//! *container* holds the values of a key and the dots seen for it. *Stripping* removes the dots
//! that
//! a clock covers, and *filling* restores them. To *claim* dots is to raise a base over them.
//!
//! ```text
//! A -> B  Request: A's clock, and the mark of B's log at their last full comparison.
//! B -> A  Page: B's clock, and the stripped containers of A's keys for the logged dots that A
//!         lacks. A fills them with B's clock, joins them and stores them.
//! ...     While more remain, the next request names the position to resume from.
//!         At the end, A claims the dots of all of B's actors that B had at the first
//!         page. It claims no other entry of B's clock, because B knows the dots of other nodes
//!         only for its own keys.
//! B -> A  CompareFirst, instead of a page, if B's log no longer has the dots that A lacks.
//! A -> B  A request to vouch (see `range_clocks`). It precedes the first full comparison of a process,
//!         and follows either ending if A's clock still blocks the removal of deletes.
//! B -> A  If A asks for the first time: pages with the containers that B's clocks do not cover.
//! B -> A  Vouch: the clocks that A may adopt after a full comparison.
//! ```
//!
//! The responder is stateless. If A is new to B or B's log overflowed, a full comparison by Merkle
//! trees repairs the difference. The comparison counts only if B answers afterward as the same
//! actor, so A claims nothing on the basis of a store that has since been lost.
//!
//! Invariant: every claim is in the write batch of the same call, and the host releases no later
//! message until that batch is durable. A clock in a message therefore never exceeds the sender's
//! disk.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::store::{CausalStore, Update};
use super::{ActorId, Container, Dot, NodeClock, RangeClocks, VersionVector};
use crate::common::collect::heapsort;
use crate::common::hash::first_number;
use crate::common::types::{Key, NodeId, NodeMap, Time};
use crate::planted;
use crate::ring::Token;
use crate::storage::batch::WriteBatch;

/// The maximum number of bitmap words in a transmitted clock. A larger clock is truncated and
/// claims fewer dots.
pub(super) const CLOCK_WORDS_MAX: usize = 4_096;
/// The maximum number of dots in one page.
const DOTS_MAX: usize = 2_048;
/// The maximum number of log entries examined for one page.
const EXAMINED_MAX: usize = 65_536;
/// The size of keys and values in bytes at which a page is considered full.
const PAYLOAD_MAX: usize = 256 * 1024;
/// The approximate encoded size of one entry of a version vector.
const VECTOR_ENTRY_BYTES: usize = 20;
/// The mark with which a request to vouch also asks for the unstripped containers.
const WITH_UNSTRIPPED: u64 = 1;
/// A question unanswered for this long ends its exchange.
pub(super) const ANSWER_TIMEOUT_MS: u64 = 5_000;

/// A message of the exchange. `question` is a request number that the requester never reuses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum ExchangeMessage {
    /// Requests the updates that the sender lacks.
    Request {
        /// The request number.
        question: u64,
        /// The requester's actor.
        actor: ActorId,
        /// The requester's node clock.
        clock: NodeClock,
        /// The responder's actor and log mark at the last full comparison. Passing the requester's
        /// own actor requests [`ExchangeMessage::Vouch`]. A node that does not support that message
        /// answers [`ExchangeMessage::CompareFirst`].
        compared: Option<(ActorId, u64)>,
        /// The dot after which to resume.
        after: Option<Dot>,
    },
    /// Carries one page of the missing updates.
    Page {
        /// The question answered.
        question: u64,
        /// The responder's actor.
        actor: ActorId,
        /// The responder's node clock when it built the page.
        clock: NodeClock,
        /// The containers, which may be stripped by `clock`.
        updates: Vec<Update>,
        /// Whether the containers are stripped. They are not while `clock` is invalid for some of
        /// the responder's keys.
        stripped: bool,
        /// The dot after which to resume, if more updates remain.
        resume: Option<Dot>,
    },
    /// Reports that the log is insufficient and a full comparison is needed.
    CompareFirst {
        /// The question answered.
        question: u64,
        /// The responder's actor.
        actor: ActorId,
        /// The mark of its log.
        mark: u64,
    },
    /// Asks for a full comparison, and supplies clocks that the requester may adopt afterward.
    Vouch {
        /// The question answered.
        question: u64,
        /// The responder's actor.
        actor: ActorId,
        /// The mark of its log.
        mark: u64,
        /// The dots that the responder accounts for in the shared token ranges.
        clocks: RangeClocks,
    },
}

/// The outcome of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExchangeOutcome {
    /// This node lacks nothing that the peer had when it began.
    Finished,
    /// A full comparison with the peer is needed. Call [`Exchanges::on_compared`] when it has
    /// finished.
    Compare,
}

/// The result of handling a message.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reaction {
    /// Send this to the peer.
    pub send: Option<ExchangeMessage>,
    /// The outcome, if the exchange has ended.
    pub outcome: Option<ExchangeOutcome>,
}

/// An exchange that this node initiated and that is waiting for an answer.
#[derive(Debug, Default)]
struct RunningExchange {
    question: u64,
    deadline: Time,
    /// The responder's actor and log mark at the last full comparison.
    compared: Option<(ActorId, u64)>,
    /// The dot after which the next page starts.
    after: Option<Dot>,
    /// The responder's actor, and the bases of all actors of its node at the first page.
    claim: Option<(ActorId, VersionVector)>,
}

/// The exchanges of one node.
#[derive(Debug)]
pub struct Exchanges {
    running: NodeMap<RunningExchange>,
    /// Peers that are asked to vouch at the end of their next exchange.
    pub(crate) to_ask_for_vouch: Vec<NodeId>,
    /// The peers that await a full comparison, each with its actor, earlier log mark and vouched
    /// clocks.
    to_compare: NodeMap<((ActorId, u64), RangeClocks)>,
    /// The finished comparisons that an answer from the same actor has not confirmed yet.
    unconfirmed: NodeMap<((ActorId, u64), RangeClocks)>,
    /// The peers with which this process has confirmed a full comparison.
    verified: BTreeSet<NodeId>,
    /// The peers whose deletes this process has learned. A delete may have left no
    /// trace but a clock entry, which a full comparison does not transfer without vouched clocks.
    learned_from: BTreeSet<NodeId>,
    /// The peers whose deletes are needed even before the store is settled.
    sources: BTreeSet<NodeId>,
    /// The peers whose pending or unconfirmed comparison follows a request to vouch.
    vouched: BTreeSet<NodeId>,
    question_next: u64,
}

impl Exchanges {
    /// Creates the state with no exchanges. `incarnation` distinguishes answers to earlier
    /// processes.
    pub fn new(incarnation: u64) -> Exchanges {
        let (running, to_ask_for_vouch, to_compare, unconfirmed, verified, learned_from, vouched) = Default::default();
        Exchanges {
            running,
            to_ask_for_vouch,
            to_compare,
            unconfirmed,
            verified,
            learned_from,
            sources: BTreeSet::new(),
            vouched,
            question_next: first_number(&[], incarnation),
        }
    }

    /// Discards all exchanges and unconfirmed comparisons, because the ring has changed.
    pub fn on_ring(&mut self) {
        self.running.clear();
        self.to_compare.clear();
        self.unconfirmed.clear();
        self.vouched.clear();
        self.sources.clear();
    }

    /// Starts an exchange with `peer` and returns its request, or `None` if one is already running.
    pub fn start(&mut self, now: Time, peer: NodeId, store: &CausalStore) -> Option<ExchangeMessage> {
        if self.running.contains_key(&peer) {
            return None;
        }
        let of_peer = |(actor, mark): (&ActorId, &u64)| (actor.node == peer).then_some((*actor, *mark));
        let stored = store.compared.iter().find_map(of_peer);
        let compared = self.unconfirmed.get(&peer).map(|(compared, _)| *compared).or(stored);
        Some(self.build_request(now, peer, RunningExchange { compared, ..RunningExchange::default() }, store))
    }

    /// Returns whether an exchange with `peer` is running.
    pub fn is_running(&self, peer: NodeId) -> bool {
        self.running.contains_key(&peer)
    }

    /// Whether a full comparison with the peer is waited for.
    pub fn awaits_comparison(&self, peer: NodeId) -> bool {
        self.to_compare.contains_key(&peer)
    }

    /// Returns whether this process knows the deletes that `peer` knew at their first exchange.
    pub(crate) fn has_learned_from(&self, peer: NodeId) -> bool {
        self.learned_from.contains(&peer)
    }

    /// Records that this node cannot serve a range until it knows the deletes of `peer`.
    pub(crate) fn add_source(&mut self, peer: NodeId) {
        self.sources.insert(peer);
    }

    /// Makes the next exchange fetch the deletes of `peer` again, because this node has gained one of its ranges.
    pub(crate) fn learn_again(&mut self, peer: NodeId) {
        self.learned_from.remove(&peer);
    }

    /// Returns the time at which [`Exchanges::expire`] is due.
    pub fn next_deadline(&self) -> Option<Time> {
        self.running.values().map(|running| running.deadline).min()
    }

    /// Gives up exchanges whose answer is overdue.
    pub fn expire(&mut self, now: Time) {
        self.running.retain(|_, running| running.deadline > now);
    }

    /// Abandons the exchange with `peer`, whose link was lost.
    pub fn abandon(&mut self, peer: NodeId) {
        self.running.remove(&peer);
        // The peer may return from a backup, which lacks values that its clocks vouched for.
        self.to_compare.remove(&peer);
    }

    /// Records a full comparison with `peer` that began after `ExchangeOutcome::Compare`. The
    /// next exchange confirms it.
    pub fn on_compared(&mut self, peer: NodeId) {
        if let Some(mark) = self.to_compare.remove(&peer) {
            self.unconfirmed.insert(peer, mark);
        }
    }

    /// Handles a message from a peer. Returns `None` if it was invalid or late.
    pub fn on_message(
        &mut self,
        now: Time,
        from: NodeId,
        message: ExchangeMessage,
        store: &mut CausalStore,
        durable: &mut WriteBatch,
    ) -> Option<Reaction> {
        match message {
            ExchangeMessage::Request { question, actor, clock, compared, after } => {
                if actor.node != from || !store.record_peer_clock(actor, &clock) {
                    return None;
                }

                let answer = if compared == Some((actor, WITH_UNSTRIPPED))
                    && let Some(page) = store.page_of_unstripped(question, from, after)
                {
                    page
                } else if compared.is_some_and(|(entry_actor, _)| entry_actor == actor) {
                    ExchangeMessage::Vouch {
                        question,
                        actor: store.actor,
                        mark: store.log.mark(),
                        clocks: store.vouch(from),
                    }
                } else {
                    store.answer(question, from, &clock, compared, after)
                };
                store.prune_step(durable);
                Some(Reaction { send: Some(answer), outcome: None })
            }
            ExchangeMessage::CompareFirst { question, actor, mark } => {
                let clocks = RangeClocks::default();
                self.on_message(now, from, ExchangeMessage::Vouch { question, actor, mark, clocks }, store, durable)
            }
            ExchangeMessage::Vouch { question, actor, mark, clocks } => {
                self.running.get(&from).filter(|running| running.question == question && actor.node == from)?;
                let running = self.running.remove(&from)?;
                self.confirm_comparison(actor, &running, store, durable);
                self.to_compare.insert(from, ((actor, mark), clocks));
                let reaction = if running.compared.is_some_and(|(asked_about, _)| asked_about == store.actor) {
                    self.vouched.insert(from);
                    Reaction { send: None, outcome: Some(ExchangeOutcome::Compare) }
                } else {
                    self.vouched.remove(&from);
                    self.end_exchange(now, from, ExchangeOutcome::Compare, store)
                };
                store.counters.exchanges_compared += u64::from(reaction.outcome.is_some());
                Some(reaction)
            }
            ExchangeMessage::Page { question, actor, clock, updates, stripped, resume } => {
                let mut running = {
                    let running = self.running.get(&from)?;
                    let same = running.claim.as_ref().is_none_or(|(entry_actor, _)| *entry_actor == actor);
                    let advances = resume.is_none_or(|dot| running.after.is_none_or(|after| dot > after));
                    if running.question != question || actor.node != from || !same || !advances {
                        return None;
                    }
                    self.running.remove(&from).expect("the entry was just looked up")
                };
                if !store.record_peer_clock(actor, &clock) {
                    return None;
                }

                if running.compared == Some((store.actor, WITH_UNSTRIPPED)) {
                    store.apply_page(None, updates, durable)?;
                    running.after = Some(resume?);
                    return Some(Reaction { send: Some(self.build_request(now, from, running, store)), outcome: None });
                }

                if let Some(mark) = self.confirm_comparison(actor, &running, store, durable) {
                    store.record_comparison(actor, mark, durable);
                    self.verified.insert(from);
                }

                let own = |entry_actor: &ActorId| entry_actor.node == from;
                let own_bases =
                    || clock.actors().filter(own).map(|entry_actor| (entry_actor, clock.base(entry_actor))).collect();
                let (_, claim) = running.claim.get_or_insert_with(|| (actor, own_bases())).clone();
                store.apply_page(stripped.then_some(&clock), updates, durable)?;
                if planted!(store.planted, ExchangeMergesAllEntries) {
                    store.claim_all(&clock, durable);
                }

                if let Some(after) = resume
                    && !planted!(store.planted, ExchangeClaimsFirstPage)
                {
                    running.after = Some(after);
                    let send = Some(self.build_request(now, from, running, store));
                    return Some(Reaction { send, outcome: None });
                }

                // A restored backup lacks dots that the peer has pruned from its log.
                let is_verified = self.verified.contains(&from) || planted!(store.planted, LogGoneUnnoticed);
                if let Some(compared) = running.compared
                    && !is_verified
                {
                    self.to_compare.insert(from, (compared, RangeClocks::default()));
                    self.vouched.remove(&from);
                    return Some(self.end_exchange(now, from, ExchangeOutcome::Compare, store));
                }

                for (entry_actor, base) in claim.iter() {
                    store.claim(entry_actor, base, durable);
                }
                store.claim_non_replica_dots(&clock.bases(), durable);
                store.strip_step(durable);
                store.prune_step(durable);
                store.counters.exchanges_finished += 1;
                Some(self.end_exchange(now, from, ExchangeOutcome::Finished, store))
            }
        }
    }

    /// Confirms a full comparison if the answer comes from the actor that was compared with, and
    /// adopts its vouched clocks. Returns the log mark from before the comparison.
    fn confirm_comparison(
        &mut self,
        responder: ActorId,
        asked: &RunningExchange,
        store: &mut CausalStore,
        durable: &mut WriteBatch,
    ) -> Option<u64> {
        let ((entry_actor, mark), vouched) = self.unconfirmed.remove(&responder.node)?;
        (asked.compared == Some((entry_actor, mark)) && entry_actor == responder).then(|| {
            store.adopt(&vouched, durable);
            self.learned_from.extend(self.vouched.take(&responder.node));
            mark
        })
    }

    /// Ends an exchange with `outcome`, unless `peer` must still be asked to vouch for its clocks.
    fn end_exchange(&mut self, now: Time, peer: NodeId, outcome: ExchangeOutcome, store: &CausalStore) -> Reaction {
        // A ring change has comparisons of its own, so the first request to other peers waits for its end.
        let is_due = store.is_settled() || self.sources.contains(&peer);
        let is_first = !self.has_learned_from(peer) && is_due && !store.omits_comparisons();
        if !is_first && !self.to_ask_for_vouch.contains(&peer) {
            return Reaction { send: None, outcome: Some(outcome) };
        }
        self.to_ask_for_vouch.retain(|other| *other != peer);
        self.to_compare.remove(&peer);
        let mark = if self.has_learned_from(peer) { 0 } else { WITH_UNSTRIPPED };
        let running = RunningExchange { compared: Some((store.actor, mark)), ..RunningExchange::default() };
        Reaction { send: Some(self.build_request(now, peer, running, store)), outcome: None }
    }

    /// Builds the next request of an exchange, and registers it as in flight.
    fn build_request(
        &mut self,
        now: Time,
        peer: NodeId,
        mut running: RunningExchange,
        store: &CausalStore,
    ) -> ExchangeMessage {
        running.question = self.question_next;
        running.deadline = now.plus_ms(ANSWER_TIMEOUT_MS);
        self.question_next += 1;
        let message = ExchangeMessage::Request {
            question: running.question,
            actor: store.actor,
            clock: store.clock.with_words_max(CLOCK_WORDS_MAX),
            compared: running.compared,
            after: running.after,
        };
        self.running.insert(peer, running);
        message
    }
}

impl CausalStore {
    /// Returns whether a planted bug omits a full comparison, for which a later one must not make up.
    pub(crate) fn omits_comparisons(&self) -> bool {
        planted!(self.planted, LogGoneUnnoticed)
            || planted!(self.planted, KeptNewsNotCompared)
            || planted!(self.planted, KeptNotAwaited)
    }

    /// Records a neighbor's clock. Returns `false` if `actor` is an earlier incarnation of that
    /// neighbor.
    fn record_peer_clock(&mut self, actor: ActorId, clock: &NodeClock) -> bool {
        self.note_own_counter(clock.highest(self.writer), clock.floor());
        self.watermarks.hear(actor, clock)
    }

    /// Builds the answer for `peer`, whose clock is `theirs`.
    fn answer(
        &mut self,
        question: u64,
        peer: NodeId,
        theirs: &NodeClock,
        compared: Option<(ActorId, u64)>,
        after: Option<Dot>,
    ) -> ExchangeMessage {
        let actor = self.actor;
        let compared = compared.filter(|(entry_actor, _)| *entry_actor == actor).map(|(_, mark)| mark);
        if !self.log.can_serve(theirs, compared) && !planted!(self.planted, LogGoneUnnoticed) {
            return ExchangeMessage::CompareFirst { question, actor, mark: self.log.mark() };
        }

        let stripped = self.speaks_for_all();
        let mut page: BTreeMap<Key, (Container, Vec<Dot>)> = BTreeMap::new();
        let mut dots = 0;
        let mut bytes = 0;
        let mut resume = None;
        let mut last = after;
        for (examined, (dot, key)) in self.log.missing(theirs, after).enumerate() {
            if dots >= DOTS_MAX || bytes >= PAYLOAD_MAX || examined >= EXAMINED_MAX {
                resume = last;
                break;
            }
            last = Some(dot);
            if !self.ring.is_replica(peer, key) {
                continue;
            }

            dots += 1;
            let (container, others) = page.entry(key.clone()).or_insert_with(|| {
                let mut container = self.get(key);
                if stripped {
                    container.strip(&self.clock);
                }
                bytes += key.0.len() + container.payload_bytes();
                (container, Vec::new())
            });
            if container.dots().all(|value_dot| value_dot != dot) {
                others.push(dot);
            }
        }

        self.counters.updates_sent += page.len() as u64;
        let updates = page.into_iter().map(|(key, (container, dots))| Update { key, container, dots }).collect();
        let clock = self.clock.with_words_max(CLOCK_WORDS_MAX);
        ExchangeMessage::Page { question, actor, clock, updates, stripped, resume }
    }

    /// Returns the next page of the containers of `peer` that still have vector entries, if any remain. A full
    /// comparison skips them if the values are equal, although they may be the only record of a delete.
    /// The pages are in token order, and the counter of `after` is the last token that was sent.
    fn page_of_unstripped(&self, question: u64, peer: NodeId, after: Option<Dot>) -> Option<ExchangeMessage> {
        let is_due = |(token, _, container): &(u64, &Key, &Container)| {
            !container.vector().is_empty()
                && after.is_none_or(|dot| *token > dot.counter)
                && self.ring.replicas_at(Token(*token)).contains(&peer)
        };
        let with_values = self.table.after_token(after.map(|dot| dot.counter)).filter(is_due);
        let bare = self.bare.iter().map(|(key, container)| (Token::of_key(key).0, key, container)).filter(is_due);
        let keys = with_values.take(DOTS_MAX.min(self.unstripped.len())).chain(bare);
        let mut keys = Vec::from_iter(keys.map(|(token, key, _)| (token, key)));
        heapsort(&mut keys);

        let mut updates = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        for (token, key) in keys.into_iter().take(DOTS_MAX) {
            let container = self.get(key);
            bytes += key.0.len() + container.payload_bytes() + VECTOR_ENTRY_BYTES * container.vector().len();
            updates.push(Update { key: key.clone(), container, dots: Vec::new() });
            last = Some(Dot { actor: self.actor, counter: token });
            if bytes >= PAYLOAD_MAX {
                break;
            }
        }

        let clock = self.clock.with_words_max(CLOCK_WORDS_MAX);
        Some(ExchangeMessage::Page {
            question,
            actor: self.actor,
            clock,
            updates,
            stripped: false,
            resume: Some(last?),
        })
    }

    /// Fills the containers of a page with the clock that stripped them, and applies them. Returns
    /// `None` at the first invalid container, after applying the earlier ones.
    fn apply_page(
        &mut self,
        stripped_by: Option<&NodeClock>,
        updates: Vec<Update>,
        durable: &mut WriteBatch,
    ) -> Option<()> {
        for mut update in updates {
            if let Some(theirs) = stripped_by
                && !planted!(self.planted, StripWithoutFill)
            {
                update.container.fill(theirs, self.authors(&update.key));
            }
            self.counters.updates_received += 1;
            self.apply(update, durable)?;
        }
        Some(())
    }

    /// Claims every base of another clock. Only a planted bug calls this.
    fn claim_all(&mut self, theirs: &NodeClock, durable: &mut WriteBatch) {
        for actor in theirs.actors().filter(|actor| *actor != ActorId::FLOOR).collect::<Vec<ActorId>>() {
            self.claim(actor, theirs.base(actor), durable);
        }
    }
}
