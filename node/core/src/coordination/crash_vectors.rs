//! Keeps a request from counting the answer of a replica that has since lost its disk.
//!
//! A replica X can acknowledge a write, lose its disk, and catch up from a replica P before the write reaches P.
//! Both have then acknowledged the write, but only P has it. The answers to a read have the same problem.
//!
//! Each answer therefore carries a *crash vector*, which names the processes that its sender knew. X catches up
//! only over a link, so P knew the new process of X. The answers of X and P count together in two cases:
//!
//! - P names the process of X that answered. Any later process of X compares itself with P after P's answer.
//! - P names another process of X, or none, but the same process of P did so before the request began. P has
//!   then met no new process of X since the request began.
//!
//! Otherwise the coordinator repeats the request. It also repeats a request when it meets a new process of a
//! node that has answered.
//!
//! Source: Michael et al., *Recovering Shared Objects Without Stable Storage*, DISC 2017. The incarnations in the
//! paper are ordered. Ours are random, so the second case replaces their comparison.

use alloc::vec::Vec;

use litemap::LiteMap;

use super::context::Context;
use super::policy::{DataMessage, Policy, by_policy};
use super::{Coordinator, Work};
use crate::api::io::Lane;
use crate::api::peer::recovery::{CrashVector, ProcessId};
use crate::api::peer::{OperationId, PeerMessage};
use crate::common::types::{Key, NodeId};
use crate::planted;

/// The number of mismatches at which a coordinator forgets them. That costs each pair one repeated request.
const MISMATCHES_MAX: usize = 4_096;
/// The reason for a repeated request, as an error message states it.
const CAUSE: &str = "a replica restarted";

/// The process of a replica, and the process of another replica that it knew.
type Report = (ProcessId, Option<ProcessId>);

/// The reports that did not match the other replica's answer.
#[derive(Debug, Default)]
pub(super) struct Mismatches {
    /// The latest report of each replica about another, with the value of `count` at its first arrival.
    latest: LiteMap<(NodeId, NodeId), (Report, u64)>,
    count: u64,
}

/// The crash vectors that one request has received.
#[derive(Debug)]
pub(super) struct Answers {
    vectors: Vec<(NodeId, CrashVector)>,
    /// The number of mismatches before the request began.
    earlier_mismatches: u64,
}

impl Mismatches {
    pub(super) fn begin_request(&self) -> Answers {
        Answers { vectors: Vec::new(), earlier_mismatches: self.count }
    }

    /// Records a report, and returns the number of mismatches that preceded its first arrival.
    fn record(&mut self, pair: (NodeId, NodeId), report: Report) -> u64 {
        if let Some((_, position)) = self.latest.get(&pair).filter(|(known, _)| *known == report) {
            return *position;
        }
        if self.latest.len() >= MISMATCHES_MAX {
            self.latest.clear();
        }
        self.latest.insert(pair, (report, self.count));
        self.count += 1;
        self.count - 1
    }
}

/// Sends a replica's answer about `key`, or about any keys, with its crash vector.
pub(super) fn send_answer<P: Policy>(
    cx: &mut Context<'_>,
    to: NodeId,
    id: OperationId,
    key: Option<&Key>,
    answer: DataMessage<P>,
) {
    send_with_vector(cx, to, key, P::message(id, answer));
}

/// Works like [`send_answer`] for an answer that only one policy has.
pub(super) fn send_with_vector(cx: &mut Context<'_>, to: NodeId, key: Option<&Key>, mut message: PeerMessage) {
    if !planted!(cx.node.planted, ForgottenAckCounts) {
        let ring = cx.membership.ring();
        // The coordinator notices a new process of a replica itself, so it needs no entry of its own.
        let entry = |node: &NodeId| if *node == to { None } else { Some((*node, cx.membership.process(*node)?.id)) };
        let peers = match key {
            Some(key) => ring.replicas(key).iter().filter_map(entry).collect(),
            None => ring.neighbours(cx.node.identity).iter().filter_map(entry).collect(),
        };
        let vector = CrashVector { own: ProcessId::of(cx.node.incarnation), peers };
        message = PeerMessage::Answer { vector, message: message.into() };
    }
    cx.send(to, Lane::Data, message);
}

impl Coordinator {
    /// Examines the crash vector of an answer before the answer itself is handled. A repeated request has a new
    /// ID, so the answer is then ignored as late.
    pub(crate) fn on_crash_vector(&mut self, cx: &mut Context<'_>, from: NodeId, id: OperationId, vector: CrashVector) {
        by_policy!(cx, P => self.check_vector::<P>(cx, id, (from, vector)));
    }

    /// Repeats the requests that an earlier process of `peer` has answered.
    pub(super) fn forget_earlier_process<P: Policy>(&mut self, cx: &mut Context<'_>, peer: NodeId) {
        let current = cx.membership.process(peer).map(|process| process.id);
        let is_outdated = |(node, vector): &(NodeId, CrashVector)| *node == peer && Some(vector.own) != current;
        let operations = P::requests(self).operations.iter();
        let outdated = operations.filter(|(_, operation)| operation.answers.vectors.iter().any(is_outdated));
        for id in Vec::from_iter(outdated.map(|(id, _)| *id)) {
            self.repeat_operation::<P>(cx, id, CAUSE);
        }
    }

    fn check_vector<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, new: (NodeId, CrashVector)) {
        let Some(operation) = P::requests_mut(self).operations.get_mut(&id) else { return };
        let ring = cx.membership.ring();
        let share_data = |first: NodeId, second: NodeId| match operation.work {
            Work::Scan(_) => ring.neighbours(first).contains(&second),
            _ => ring.is_replica(first, &operation.key) && ring.is_replica(second, &operation.key),
        };

        let others = operation.answers.vectors.iter().filter(|(node, _)| *node != new.0);
        let mut mismatches = Vec::new();
        for ((witness, vector), (replica, answered)) in others.flat_map(|old| [(old, &new), (&new, old)]) {
            let known = vector.peers.iter().find(|(node, _)| node == replica).map(|(_, process)| *process);
            if known != Some(answered.own) && share_data(*witness, *replica) {
                mismatches.push(((*witness, *replica), (vector.own, known)));
            }
        }
        if !operation.answers.vectors.contains(&new) {
            operation.answers.vectors.push(new);
        }

        let earlier = operation.answers.earlier_mismatches;
        let newest = mismatches.into_iter().map(|(pair, report)| self.mismatches.record(pair, report)).max();
        if newest >= Some(earlier) {
            self.repeat_operation::<P>(cx, id, CAUSE);
        }
    }
}
