//! Orders concurrent requests to remove dead members.
//!
//! Nodes can disagree about the members that are dead. Two nodes that have lost only their own link could
//! remove each other, and leave fewer members than replicas. The node that receives a request, the *proposer*,
//! therefore collects the *consent* of most members in its view. A member consents to the removal of one node
//! at a time, and any two majorities share a member.
//!
//! A consent does not expire, because the news of a completed removal can take any time. The member repeats it
//! until the node has left, or until the proposer answers in the same view that it has given up.
//!
//! Limitation: a member forgets its consent when it restarts.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use super::Membership;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::io::{Lane, RequestId};
use crate::api::peer::PeerMessage;
use crate::api::peer::recovery::{RecoveryMessage, RemovalStep};
use crate::common::types::{NodeId, Time};
use crate::context::NodeContext;
use crate::context::timers::Timer;
use crate::planted;
use crate::ring::topology::MemberMap;

/// The shortest wait for consent. A proposer may first have to connect to most members.
const TIMEOUT_MS_MIN: u64 = 4_000;
/// The maximum number of requests that wait at one proposer.
const REQUESTS_MAX: usize = 64;

/// A client's request to remove a node.
#[derive(Debug)]
struct Request {
    id: RequestId,
    node: NodeId,
    /// Identifies the request among those of all processes of the proposer.
    number: u64,
    deadline: Time,
    /// The members that have consented in the current view.
    consenting: BTreeSet<NodeId>,
}

/// A node's part in its own removal requests and in those of other nodes.
#[derive(Debug, Default)]
pub(super) struct Removals {
    /// The waiting requests. Only the first collects consent.
    requests: Vec<Request>,
    count: u64,
    /// The node that each proposer may remove, by the proposer and the number of its request.
    consents: BTreeMap<(NodeId, u64), NodeId>,
}

impl Removals {
    /// Returns the member to whose removal this node has consented.
    pub(super) fn candidate(&self) -> Option<NodeId> {
        self.consents.values().next().copied()
    }

    /// Consents to the removal of `node`, unless another removal is in progress. Returns whether it did.
    fn consent(&mut self, proposer: NodeId, number: u64, node: NodeId) -> bool {
        let is_free = self.candidate().is_none_or(|candidate| candidate == node);
        if is_free {
            self.consents.insert((proposer, number), node);
        }
        is_free
    }

    pub(super) fn on_view_change(&mut self, is_member: impl Fn(NodeId) -> bool) {
        self.consents.retain(|(proposer, _), node| is_member(*proposer) && is_member(*node));
        for request in &mut self.requests {
            request.consenting.clear();
        }
    }
}

impl Membership {
    /// Accepts a client's request. [`Membership::take_decided_removal`] returns its result.
    pub(crate) fn begin_removal(
        &mut self,
        cx: &mut NodeContext,
        id: RequestId,
        node: NodeId,
    ) -> Result<(), ClientError> {
        if self.removals.requests.len() >= REQUESTS_MAX {
            let message = format!("{} has {REQUESTS_MAX} removals in progress\nhelp: try again later", self.identity);
            return Err(cx.counters.error(ClientErrorKind::Overloaded, message));
        }
        let deadline = cx.now.time.plus_ms(cx.config.request_timeout_ms.max(TIMEOUT_MS_MIN));
        cx.timers.set(deadline, Timer::Removal);
        self.removals.count += 1;
        let number = cx.incarnation.wrapping_add(self.removals.count);
        self.removals.requests.push(Request { id, node, number, deadline, consenting: BTreeSet::new() });
        Ok(())
    }

    /// Ends the first request if it is decided, and returns the new members or the reason for its refusal.
    pub(crate) fn take_decided_removal(
        &mut self,
        cx: &mut NodeContext,
    ) -> Option<(RequestId, Result<MemberMap, ClientError>)> {
        let &Request { id, node, number, deadline, .. } = self.removals.requests.first()?;
        let mut planned = self.plan_removal(cx, node);
        if planned.is_ok() && self.needs_majority(node) && !planted!(cx.planted, RemovalsNotOrdered) {
            let has_consent = self.removals.consent(self.identity, number, node)
                && self.shortfall_message(cx, node, &|member| self.has_consented(member)).is_none();
            if !has_consent && cx.now.time < deadline {
                return None;
            } else if !has_consent {
                let message = format!(
                    "{node} was not removed, because too few members agreed in time; another removal may be running\n\
                     help: check `hearsay ring` and try again; if a node died while it was removing a member, \
                     start it or replace it"
                );
                planned = Err(cx.counters.error(ClientErrorKind::Refused, message));
            }
        }
        self.removals.requests.remove(0);
        self.removals.consents.remove(&(self.identity, number));
        Some((id, planned))
    }

    fn has_consented(&self, member: NodeId) -> bool {
        member == self.identity
            || self.removals.requests.first().is_some_and(|request| request.consenting.contains(&member))
    }

    /// Asks for the missing consent, and repeats this node's consent to other proposers.
    pub(crate) fn send_removal_messages(&mut self, cx: &mut NodeContext) {
        for (proposer, number) in Vec::from_iter(self.removals.consents.keys().copied()) {
            if proposer != self.identity && self.is_usable(proposer, cx.now.time) {
                self.send_removal_step(cx, proposer, number, RemovalStep::Consent);
            }
        }
        if !self.removals.requests.is_empty() {
            for member in Vec::from_iter(self.topology.present()) {
                self.request_consent(cx, member);
            }
        }
    }

    /// Asks `member` for its consent if the first request lacks it.
    pub(crate) fn request_consent(&mut self, cx: &mut NodeContext, member: NodeId) {
        if let Some(&Request { node, number, .. }) = self.removals.requests.first()
            && self.removals.candidate() == Some(node)
            && self.is_usable(member, cx.now.time)
            && !self.has_consented(member)
        {
            self.send_removal_step(cx, member, number, RemovalStep::Propose(node));
        }
    }

    /// Handles a message that a peer sent in the current view.
    pub(crate) fn on_removal_step(&mut self, cx: &mut NodeContext, from: NodeId, number: u64, step: RemovalStep) {
        match step {
            RemovalStep::Propose(node) => {
                if self.topology.is_member(node) && self.removals.consent(from, number, node) {
                    self.send_removal_step(cx, from, number, RemovalStep::Consent);
                }
            }
            RemovalStep::Consent => match self.removals.requests.first_mut() {
                Some(request) if request.number == number => _ = request.consenting.insert(from),
                _ => self.send_removal_step(cx, from, number, RemovalStep::Withdraw),
            },
            RemovalStep::Withdraw => _ = self.removals.consents.remove(&(from, number)),
        }
    }

    fn send_removal_step(&mut self, cx: &mut NodeContext, to: NodeId, number: u64, step: RemovalStep) {
        self.send(cx, to, Lane::Control, PeerMessage::Recovery(RecoveryMessage::Removal(number, step)));
    }
}
