//! The driver: the event loop that passes inputs to the replica and executes its outputs. The
//! *replica* is the node's protocol logic, a state machine without I/O. A *link* is the connection
//! to a peer, and a *turn* is one batch of inputs that is taken from the inbox.
//!
//! ```text
//! streams, links, timers -> inbox -> Replica::step -> Output -> durable? -> sends, replies
//!                                                        \-> commit threads /
//! ```
//!
//! Invariants:
//! - *Durable first*: an output's messages and responses are released in order, after its batch and
//!   all earlier batches are durable. After a failed commit, nothing is released and the node
//!   stops.
//! - The driver never waits for a peer or a client. If the disk is slow, it stops taking input.
//! - All link changes happen here, in order with the messages that arrive on those links.
//! - A process exits if its peers reject it because another process with its identity responds. The
//!   cluster would never see the writes that it acknowledged.
//! - A process exits if its store is older than the tombstones that a peer has removed.
//! - When asked to stop, the driver rejects new requests and answers the accepted ones, subject to
//!   a timeout.

pub(crate) mod clock;
mod release;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hearsay_core::{
    ClientError, ClientErrorKind, ClientResponse, Event, Input, Link, Outdated, Output, Replica, RequestId, Send,
    SentTraffic, Time, codec, planted,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep_until;

use crate::counters::Counters;
use crate::driver::clock::Clock;
use crate::driver::release::ReleaseQueue;
use crate::storage::commit::Committer;
use crate::storage::store::StoreError;
use crate::tls;
use crate::transport::frames::LENGTH_BYTES;
use crate::transport::links::{Links, Offer, Verdict};
use crate::transport::requests::Responder;
use crate::transport::settings::TURN_MAX;
use crate::transport::{Arrival, Context, DialFailure, LinkChange, link};
use hearsay_core::links::duplicate_node::Contest;

/// The capacity of the driver's inbox. Senders wait while it is full.
pub(crate) const INBOX_MAX: usize = 1_024;
/// The number of outputs waiting for the disk at which the driver stops taking input.
const UNRELEASED_MAX: usize = 8_192;

/// The default time allowed for answering the requests in flight during a shutdown.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The messages and responses of an output, which must wait until its batch is durable.
#[derive(Debug)]
struct Effects {
    send: Vec<Send>,
    reply: Vec<(RequestId, ClientResponse)>,
}

/// The state of the event loop.
pub(crate) struct Driver {
    replica: Replica,
    clock: Clock,
    context: Arc<Context>,
    links: Links<quinn::Connection>,
    /// The clients that are waiting for a response, by request.
    pending: BTreeMap<RequestId, Responder>,
    last_request: u64,
    committer: Committer,
    /// The messages and responses that are waiting for the disk.
    unreleased: ReleaseQueue<Effects>,
    counters: Arc<Counters>,
    /// Messages handed to the links, by kind.
    sent: SentTraffic,
    drain_timeout: Duration,
    /// Tracks the peers that report another process with this node's identity.
    contest: Contest,
    /// A peer's explanation, once it is established that another process has this node's identity.
    contested: Option<String>,
}

/// A fatal error of the driver.
#[derive(Debug)]
pub(crate) enum DriverError {
    /// A commit failed. The outputs that waited for it were not released.
    Disk(StoreError),
    /// A peer reports, with this message, that another process with this identity is connected.
    Contested(String),
    /// The store could bring deleted keys back.
    Outdated(Outdated),
}

impl From<StoreError> for DriverError {
    fn from(error: StoreError) -> DriverError {
        DriverError::Disk(error)
    }
}

impl Driver {
    pub(crate) fn new(
        replica: Replica,
        clock: Clock,
        context: Arc<Context>,
        links: Links<quinn::Connection>,
        committer: Committer,
    ) -> Driver {
        let counters = Arc::clone(&context.counters);
        Driver {
            replica,
            clock,
            context,
            links,
            pending: BTreeMap::new(),
            last_request: 0,
            committer,
            unreleased: ReleaseQueue::new(),
            counters,
            sent: SentTraffic::default(),
            drain_timeout: DRAIN_TIMEOUT,
            contest: Contest::default(),
            contested: None,
        }
    }

    /// Sets the time allowed for answering the requests in flight during a shutdown.
    pub(crate) fn drain_timeout(self, drain_timeout: Duration) -> Driver {
        Driver { drain_timeout, ..self }
    }

    /// Runs until `stop` completes or the node leaves the ring, and then drains the requests in
    /// flight. Returns the number of requests that were still unanswered at the drain timeout.
    ///
    /// # Errors
    /// Returns an error if a commit fails, another process has this node's identity, or the store is outdated.
    pub(crate) async fn run(
        mut self,
        boot_output: Output,
        mut inbox: mpsc::Receiver<Arrival>,
        stop: impl Future<Output = ()>,
    ) -> Result<usize, DriverError> {
        let mut stop = std::pin::pin!(stop);
        let mut drained = std::pin::pin!(sleep_until(Instant::now().into()));
        let mut stopping = false;
        let mut timer = std::pin::pin!(sleep_until(Instant::now().into()));
        let mut timer_at = None;
        let mut turn = Vec::with_capacity(TURN_MAX);
        let mut full_turn = false;

        self.apply_output(boot_output);
        loop {
            self.committer.submit();
            if let Some(outdated) = self.replica.outdated() {
                self.committer.finish()?;
                return Err(DriverError::Outdated(outdated));
            }
            self.release();

            if !stopping && self.replica.has_left() {
                stopping = true;
                self.context.stopping.store(true, Ordering::Relaxed);
                drained.as_mut().reset((Instant::now() + self.drain_timeout).into());
                tracing::info!("{} has left the cluster permanently", self.context.hello.node);
            }
            if let Some(reason) = self.contested.take() {
                // A node that is not part of the cluster must not send clients any more responses.
                self.committer.finish()?;
                return Err(DriverError::Contested(reason));
            }
            if stopping && self.pending.is_empty() && self.unreleased.len() == 0 {
                break;
            }

            let has_capacity = self.unreleased.len() < UNRELEASED_MAX;
            if !has_capacity {
                self.counters.store_backpressure.one();
            }

            let deadline = self.replica.next_deadline();
            if deadline != timer_at {
                timer_at = deadline;
                if let Some(instant) = deadline.and_then(|time| self.clock.instant(time)) {
                    timer.as_mut().reset(instant.into());
                }
            }

            if std::mem::take(&mut full_turn) {
                tokio::task::yield_now().await;
            }
            tokio::select! {
                biased;
                () = &mut stop, if !stopping => {
                    stopping = true;
                    self.context.stopping.store(true, Ordering::Relaxed);
                    drained.as_mut().reset((Instant::now() + self.drain_timeout).into());
                    tracing::info!("finishing {} in-flight requests before shutting down", self.pending.len());
                }
                () = &mut drained, if stopping => break,
                () = self.committer.progress() => {
                    if let Some(error) = self.committer.failure() {
                        return Err(error.into());
                    }
                }
                taken = inbox.recv_many(&mut turn, TURN_MAX), if has_capacity => {
                    if taken == 0 {
                        break;
                    }
                    full_turn = taken == TURN_MAX;
                    for arrival in turn.drain(..) {
                        self.handle_arrival(arrival);
                    }
                    self.handle_due_deadline(deadline);
                }
                () = &mut timer, if has_capacity && deadline.is_some() => self.handle_due_deadline(deadline),
            }
        }

        // Closing the inbox tells blocked senders that their requests were not accepted.
        inbox.close();
        while let Ok(arrival) = inbox.try_recv() {
            if let Arrival::Request { responder, .. } = arrival {
                self.refuse(responder);
            }
        }

        self.committer.finish()?;
        self.release();
        Ok(self.pending.len())
    }

    /// Handles the replica's deadline if it is due. This also runs after each turn, so that a busy
    /// inbox cannot starve the timers.
    fn handle_due_deadline(&mut self, deadline: Option<Time>) {
        if deadline.is_some_and(|time| time <= self.clock.now().time) {
            self.handle(Input::Deadline);
        }
    }

    /// Handles a client request, a peer message or a connection event from the inbox.
    fn handle_arrival(&mut self, arrival: Arrival) {
        match arrival {
            Arrival::Request { responder, .. } if self.context.stopping.load(Ordering::Relaxed) => {
                self.refuse(responder)
            }
            Arrival::Request { request, responder } => {
                let request_id = self.register(responder);
                self.handle(Input::Client { request_id, request });
            }
            Arrival::Message { peer, link, message } => {
                if self.links.is_current(peer, link) {
                    self.handle(Input::Peer { from: peer, message });
                }
            }
            Arrival::Offer { offer, verdict } => {
                self.decide_offer(offer, verdict);
                self.dial_next();
            }
            Arrival::DialFailed { peer, dial, why, resolved } => {
                let duplicate = matches!(why, DialFailure::Duplicate);
                let change = self.links.dial_failed(Instant::now(), peer, dial, duplicate);
                if change.is_some() {
                    self.links.try_other_address(peer, resolved, self.replica.planted_bug());
                }
                self.report_link_changes(change);
                self.dial_next();
                if let DialFailure::Contested(reason) = why
                    && self.contest.said_by(peer)
                {
                    self.contested = Some(reason);
                }
            }
            Arrival::Lost { peer, link } => {
                let change = self.links.lost(peer, link);
                self.report_link_changes(change);
            }
        }
    }

    /// Returns a new ID under which a client waits for its response.
    fn register(&mut self, responder: Responder) -> RequestId {
        self.last_request += 1;
        self.pending.insert(RequestId(self.last_request), responder);
        RequestId(self.last_request)
    }

    /// Starts the dials that were waiting for another dial to finish.
    fn dial_next(&mut self) {
        while let Some(order) = self.links.next_dial() {
            tokio::spawn(link::dial(Arc::clone(&self.context), order));
        }
    }

    /// Responds that the node is shutting down and did not execute the request.
    fn refuse(&self, responder: Responder) {
        let node = self.context.hello.node;
        let message = format!("{node} is shutting down and accepts no new requests; use another node");
        responder.answer(ClientResponse::Failed(ClientError { kind: ClientErrorKind::Unavailable, message }));
    }

    /// Decides whether a connection becomes a link, and sends the decision to its task.
    fn decide_offer(&mut self, offer: Offer<quinn::Connection>, verdict: oneshot::Sender<Verdict<quinn::Connection>>) {
        let Offer { peer, incarnation, .. } = offer;
        let has_version_2 = tls::remote_identity(&offer.connection).is_some_and(|(_, alpn)| alpn == tls::ALPN_PEER_2);
        let (decision, changes) = self.links.offer(offer);
        if matches!(decision, Verdict::Link(..)) {
            self.replica.on_hello(peer, incarnation);
            if has_version_2 {
                self.replica.limit_to_version_2(peer);
            }
        }
        self.report_link_changes(changes);
        // The connection's task has already ended and will not report the loss.
        if let Err(Verdict::Link(link, _)) = verdict.send(decision) {
            let change = self.links.lost(peer, link);
            self.report_link_changes(change);
        }
    }

    fn report_link_changes(&mut self, changes: impl IntoIterator<Item = LinkChange>) {
        for (peer, state) in changes {
            if state == Link::Up {
                self.contest.linked(peer);
            }
            self.handle(Input::Link { peer, state });
        }
    }

    fn handle(&mut self, input: Input) {
        let output = self.replica.step(self.clock.now(), input);
        self.apply_output(output);
    }

    /// Applies a replica's output. Messages and responses wait until all earlier writes are
    /// durable.
    fn apply_output(&mut self, output: Output) {
        let Output { durable, send, reply, hang_up, addresses, events } = output;
        for (node, address) in addresses {
            match str::from_utf8(&address).ok().and_then(|text| text.parse().ok()) {
                Some(address) => self.links.learn(node, address),
                None => tracing::warn!(
                    "the address of {node} is invalid; that node is unreachable until it connects to this node"
                ),
            }
        }
        for event in events {
            log_event(event);
        }
        // These links are idle or dead, so no output that waits for the disk needs them.
        for peer in hang_up {
            self.links.hang_up(peer);
        }
        if !durable.is_empty() {
            self.committer.append(&durable);
        }
        if send.is_empty() && reply.is_empty() {
            return;
        }
        let ticket = self.committer.last();
        let effects = Effects { send, reply };
        let durable = self.unreleased.len() == 0 && self.committer.is_durable(ticket);
        if durable || planted!(self.replica.planted_bug(), AcknowledgeBeforeDurable) {
            self.release_effects(effects);
        } else {
            self.unreleased.push(ticket, effects);
        }
    }

    /// Releases the waiting outputs whose batches have become durable.
    fn release(&mut self) {
        while let Some(effects) = self.unreleased.pop(|ticket| self.committer.is_durable(ticket)) {
            self.release_effects(effects);
        }
    }

    /// Sends the messages and responses of one output. Adds the driver's counters to status
    /// reports.
    fn release_effects(&mut self, effects: Effects) {
        let now = Instant::now();
        for Send { to, lane, message } in effects.send {
            let frame = codec::encode(&message);
            self.sent.note_to(to, message.kind(), (frame.len() + LENGTH_BYTES) as u64);
            let order = if message.may_be_lost() {
                self.links.send_lossy(now, to, lane, &frame)
            } else {
                self.links.send(now, to, lane, &frame)
            };
            if let Some(order) = order {
                tokio::spawn(link::dial(Arc::clone(&self.context), order));
            }
        }
        for (request_id, mut response) in effects.reply {
            let responder = self.pending.remove(&request_id).expect("the replica answers each request once");
            if let ClientResponse::Status(report) = &mut response {
                report.counters.extend(self.counters.report().map(|(name, count)| (name.to_owned(), count)));
                report.counters.extend(self.sent.by_name());
                report.counters.extend(self.replica.stored_counters());
            }
            responder.answer(response);
        }
    }
}

fn log_event(event: Event) {
    match event {
        Event::PeerUp(peer) => tracing::info!("{peer} is up"),
        Event::PeerDown(peer) => tracing::info!("{peer} is marked down"),
        Event::CatchingUp => tracing::info!(
            "catching up: this node serves no replica reads until it has synchronized with the other replicas"
        ),
        Event::CaughtUp => tracing::info!("caught up"),
        Event::Ring(message) => tracing::info!("{message}"),
        Event::Warning(message) => tracing::warn!("{message}"),
    }
}

#[cfg(test)]
mod tests;
