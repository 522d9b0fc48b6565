//! Replaces the copies of sloppy writes that were lost with a disk.
//!
//! A node catches up by comparing its own ranges. With a sloppy quorum, the remaining copy of a write can be on
//! any fallback replica, and the lost copy may itself have been a fallback copy of any range. The recovering node
//! therefore leads all members through each [`RecoveryStep`] in turn:
//!
//! 1. `Forget`: every coordinator has met the new process, so no further write counts the lost disk.
//! 2. `Deliver`: every earlier write is on at least one primary replica.
//! 3. `Compare`: every earlier write is on all of its primary replicas.
//!
//! The node serves reads in the meantime, but it is not ready, because the next lost disk could still lose a
//! write. The nodes of a new cluster have empty disks too. `Introduce` lets them skip these steps.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::handoff::HintedHandoff;
use super::{Context, Repair};
use crate::api::io::Lane;
use crate::api::peer::PeerMessage;
use crate::api::peer::recovery::{RecoveryMessage, RecoveryStep};
use crate::common::types::{NodeId, NodeMap};
use crate::planted;

/// A node's part in its own recovery and in those of other nodes.
#[derive(Debug, Default)]
pub(super) struct LostCopies {
    /// The current step of this node's recovery, and the nodes that have not completed it.
    step: Option<(RecoveryStep, BTreeSet<NodeId>)>,
    /// The number of recoveries that this process has begun.
    count: u64,
    /// For each recovering node, the number of its recovery and the neighbors that are still to be compared.
    comparisons: NodeMap<(u64, BTreeSet<NodeId>)>,
}

impl LostCopies {
    pub(super) fn on_compared(&mut self, peer: NodeId) {
        for (_, (_, waiting)) in &mut self.comparisons {
            waiting.remove(&peer);
        }
    }

    fn number(&self, cx: &Context<'_>) -> u64 {
        cx.node.incarnation.wrapping_add(self.count)
    }

    fn begin_step(&mut self, cx: &mut Context<'_>, step: RecoveryStep) {
        let identity = cx.node.identity;
        let nodes = match step {
            RecoveryStep::Introduce => neighbors(cx),
            _ => cx.membership.topology().keepers(identity).into_iter().chain([identity]).collect(),
        };
        self.step = Some((step, nodes));
    }
}

/// Returns the nodes that share a range with this node, except those that are being replaced.
fn neighbors(cx: &Context<'_>) -> BTreeSet<NodeId> {
    let topology = cx.membership.topology();
    topology.held().neighbours(cx.node.identity).into_iter().filter(|node| !topology.is_being_replaced(*node)).collect()
}

impl Repair {
    /// Returns the nodes for which this node's recovery is waiting.
    pub(crate) fn awaited_for_copies(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.lost_copies.step.iter().flat_map(|(_, nodes)| nodes).copied()
    }

    /// Begins a recovery at its `first` step, if the cluster has sloppy quorums.
    pub(crate) fn recover_copies(&mut self, cx: &mut Context<'_>, first: RecoveryStep) {
        if cx.node.config.sloppy && cx.node.config.replication > 1 && !planted!(cx.node.planted, FallbacksNotAwaited) {
            cx.membership.set_lacks_copies(true);
            self.lost_copies.count += 1;
            self.lost_copies.begin_step(cx, first);
        }
    }

    /// Begins a recovery in a process that an operator repairs, because its store may be a backup.
    pub(super) fn recover_copies_once(&mut self, cx: &mut Context<'_>) {
        if self.lost_copies.count == 0 {
            self.recover_copies(cx, RecoveryStep::Forget);
        }
    }

    /// Discards the progress of all recoveries in a new view. `has_lost_disk` means that the view reveals a loss.
    pub(crate) fn restart_recoveries(&mut self, cx: &mut Context<'_>, has_lost_disk: bool) {
        self.lost_copies.comparisons.clear();
        if has_lost_disk || self.lost_copies.step.is_some() {
            self.recover_copies(cx, RecoveryStep::Forget);
        }
    }

    /// Asks all nodes that have not completed the current step. Runs once per heartbeat interval.
    pub(crate) fn continue_recovery(&mut self, cx: &mut Context<'_>, handoff: &HintedHandoff) {
        for node in Vec::from_iter(self.awaited_for_copies()) {
            self.request_step(cx, handoff, node);
        }
    }

    /// Asks a node for the current step, unless it has completed that step.
    pub(crate) fn request_step(&mut self, cx: &mut Context<'_>, handoff: &HintedHandoff, node: NodeId) {
        let Some(&(step, _)) = self.lost_copies.step.as_ref().filter(|(_, nodes)| nodes.contains(&node)) else {
            return;
        };
        let number = self.lost_copies.number(cx);
        if node == cx.node.identity {
            if let Some(reply) = self.take_step(cx, handoff, node, number, step) {
                self.on_recovery_message(cx, handoff, node, reply);
            }
        } else if cx.membership.is_usable(node, cx.node.now.time) {
            send(cx, node, RecoveryMessage::Request(number, step));
        }
    }

    /// Handles the request for a step, or the reply to such a request.
    pub(crate) fn on_recovery_message(
        &mut self,
        cx: &mut Context<'_>,
        handoff: &HintedHandoff,
        from: NodeId,
        message: RecoveryMessage,
    ) {
        if let RecoveryMessage::Request(number, step) = message {
            if let Some(reply) = self.take_step(cx, handoff, from, number, step) {
                send(cx, from, reply);
            }
            return;
        }
        let number = self.lost_copies.number(cx);
        let Some((step, nodes)) = &mut self.lost_copies.step else { return };
        let is_complete = message == RecoveryMessage::Done(number, *step) && nodes.remove(&from) && nodes.is_empty();
        let next = match step {
            RecoveryStep::Introduce if message == RecoveryMessage::Established(number) => RecoveryStep::Forget,
            _ if !is_complete => return,
            RecoveryStep::Forget => RecoveryStep::Deliver,
            RecoveryStep::Deliver => RecoveryStep::Compare,
            RecoveryStep::Introduce | RecoveryStep::Compare => return self.finish_recovery(cx),
        };
        self.lost_copies.begin_step(cx, next);
        self.continue_recovery(cx, handoff);
    }

    fn finish_recovery(&mut self, cx: &mut Context<'_>) {
        self.lost_copies.step = None;
        cx.membership.set_lacks_copies(false);
        if cx.membership.is_ready() {
            cx.membership.record_caught_up(cx.node);
        }
    }

    /// Works on a step of the recovery of `node`. Returns the reply once the step is complete.
    fn take_step(
        &mut self,
        cx: &mut Context<'_>,
        handoff: &HintedHandoff,
        node: NodeId,
        number: u64,
        step: RecoveryStep,
    ) -> Option<RecoveryMessage> {
        let is_done = match step {
            RecoveryStep::Introduce if cx.membership.process(node).is_some_and(|process| process.is_newcomer) => {
                return Some(RecoveryMessage::Established(number));
            }
            // The link on which the request arrived has already made this node forget the earlier process.
            RecoveryStep::Introduce | RecoveryStep::Forget => true,
            RecoveryStep::Deliver => !handoff.queues().has_fallback_copies(),
            RecoveryStep::Compare => match self.lost_copies.comparisons.get(&node) {
                Some((known, waiting)) if *known == number => waiting.is_empty(),
                _ => {
                    self.lost_copies.comparisons.insert(node, (number, neighbors(cx)));
                    for peer in neighbors(cx) {
                        self.request_fresh_session(cx, peer);
                    }
                    false
                }
            },
        };
        is_done.then_some(RecoveryMessage::Done(number, step))
    }
}

fn send(cx: &mut Context<'_>, to: NodeId, message: RecoveryMessage) {
    cx.membership.send(cx.node, to, Lane::Control, PeerMessage::Recovery(message));
}
