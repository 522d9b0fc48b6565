//! Coordinating a read: one full read, R - 1 digest reads, and what follows when they do not agree.
//!
//! A *hint* is a write that a node stores for an unreachable replica. A *fallback* is a node that
//! substitutes for an unreachable replica. A *view* is one version of the member list.
//!
//! ```text
//! comparing --all R answers agree--------------------------------> answered
//!     | mismatch: full reads from those that gave a digest            ^
//!     v                                                               |
//! merging --R full answers, joined; `none`, `async`, or R hold it-----|
//!     | `blocking`: write the join to those that answered less        |
//!     v                                                               |
//! repairing --R replicas hold it----------------------------------------
//! ```
//!
//! [`self::digests`] compares the answers, [`self::repair`] repairs stale replicas, and
//! [`self::speculative_retry`] handles slow replicas.
//!
//! Invariants:
//! - With `blocking`, R replicas have stored the result durably before it is returned. If R is a
//!   quorum, every later read of R replicas sees it.
//! - Answers are compared as they were given. The coordinator's own copy is read once and is one of
//!   the R answers.
//! - A replica that is catching up never counts as an answer, because missing data would look like
//!   an absent key. It counts as a holder once it has acknowledged a repair.
//!
//! Source: *Database Internals*, chapter 12, "Read repair" and "Digest reads".

pub(super) mod digests;
pub(super) mod latency;
mod repair;
mod speculative_retry;

use alloc::vec::Vec;

use rand::seq::SliceRandom;

use self::digests::{Answer, ReadState, Step};
use super::admission::unavailable;
use super::context::Context;
use super::fallback::choose_fallbacks;
use super::policy::{DataMessage, Policy, send_data};
use super::zone_quorum::ZoneQuorum;
use super::{Coordinator, Operation, Requester, StartResult, Work};
use crate::api::client::ClientResponse;
use crate::api::level::{Level, ReadOptions};
use crate::api::peer::{OperationId, ReadAnswer};
use crate::common::collect::node_map;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId, NodeMap, Time};
use crate::coordination::admission::{Admitted, RequestedLevels};
use crate::membership::failure_detector::Liveness;
use crate::planted;

impl Coordinator {
    /// Counts and starts a client's read.
    pub(super) fn coordinate_read<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        key: Key,
        options: ReadOptions,
    ) {
        cx.node.counters.reads_coordinated += 1;
        self.read_for_client::<P>(cx, requester, key, options);
    }

    /// Admits and starts a read, either for the first time or after a view change.
    pub(super) fn read_for_client<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        key: Key,
        options: ReadOptions,
    ) {
        let ReadOptions { level, primaries } = options;
        let conditions = RequestedLevels { level, primaries, durable: None, is_write: false };
        let begun = self
            .admit(cx, &key, conditions)
            .and_then(|admitted| self.begin_read::<P>(cx, requester, key.clone(), options, admitted));
        if let Err(error) = begun {
            self.answer(cx, requester, key, ClientResponse::Failed(error));
        }
    }

    /// Begins a read that was admitted.
    pub(super) fn begin_read<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        key: Key,
        options: ReadOptions,
        admitted: Admitted,
    ) -> StartResult {
        let Admitted { token, replicas, needed, mut primaries } = admitted;
        if planted!(cx.node.planted, ReadPrimariesIgnored) {
            primaries = 0;
        }

        let own = replicas.contains(&cx.node.identity) && cx.membership.can_serve_reads(&key);
        if !own && replicas.contains(&cx.node.identity) {
            cx.node.counters.hit(CoverageProbe::OwnCopyLeftOut);
        }
        let mut fallbacks =
            if planted!(cx.node.planted, StandInNotRead) { Vec::new() } else { choose_fallbacks(cx, &key, &replicas) };
        let mut uncontacted: Vec<NodeId> = replicas.into_iter().filter(|node| *node != cx.node.identity).collect();
        let is_ignored = planted!(cx.node.planted, LocalReadLeavesZone) && options.level == Level::LOCAL_QUORUM;
        let zones = if is_ignored { ZoneQuorum::default() } else { ZoneQuorum::of(cx, options.level) };
        if zones.level().is_some() {
            uncontacted.retain(|node| zones.includes(*node));
            fallbacks.retain(|fallback| primaries == 0 && zones.includes(fallback.node));
            let peers = uncontacted.iter().copied().filter(|node| cx.is_usable(*node));
            let others = fallbacks.iter().map(|fallback| fallback.node).chain(own.then_some(cx.node.identity));
            let reachable: Vec<NodeId> = peers.chain(others).collect();
            zones.check_reachable(cx, reachable.iter().copied(), CoverageProbe::ReadUnavailable)?;
        }
        // Shuffle for each read to spread load and staleness over the replicas.
        uncontacted.shuffle(&mut self.read_order);

        let usable = usize::from(own) + uncontacted.iter().filter(|node| cx.is_usable(**node)).count();
        if usable < primaries {
            cx.node.counters.hit(CoverageProbe::ReadUnavailable);
            return Err(unavailable(cx, options.primaries.unwrap_or(options.level), "primary ", primaries, usable));
        }
        if usable + fallbacks.len() < needed {
            cx.node.counters.hit(CoverageProbe::ReadUnavailable);
            return Err(unavailable(cx, options.level, "", needed, usable + fallbacks.len()));
        }
        uncontacted.extend(fallbacks.iter().map(|fallback| fallback.node));

        let mut work = ReadState::<P> {
            needed,
            primaries,
            fallbacks: node_map(fallbacks.into_iter().map(|fallback| (fallback.node, fallback.owner))),
            zones,
            retried: false,
            uncontacted,
            answers: NodeMap::new(),
            merging: false,
            repair: None,
            planted: cx.node.planted,
        };
        if own {
            cx.node.counters.replica_reads += 1;
            work.answers.insert(cx.node.identity, Answer::Given(ReadAnswer::Full(P::stored(cx, token, &key))));
        }

        let mut asks = Vec::new();
        while work.answers.len() < needed {
            let node = next_replica(cx, &work).expect("enough usable replicas were counted above");
            let digest_only = cx.node.config.digest_reads && !work.answers.is_empty();
            work.uncontacted.retain(|other| *other != node);
            work.answers.insert(node, if digest_only { Answer::DigestAsked } else { Answer::FullAsked });
            asks.push((node, digest_only));
        }

        let id = self.start_operation(cx, requester, key, Work::Read(work));
        for (node, digest_only) in asks {
            self.ask_replica::<P>(cx, id, node, digest_only);
        }
        self.advance_read::<P>(cx, id);
        Ok(())
    }

    /// Sends a read request to `node`. If this node is the fallback, its hints answer immediately.
    pub(super) fn ask_replica<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        id: OperationId,
        node: NodeId,
        digest_only: bool,
    ) {
        let Some((key, read)) = self.read_in_flight::<P>(id) else { return };
        let key = key.clone();
        let owner = read.owner(node);
        if node == cx.node.identity {
            cx.node.counters.stand_in_reads += 1;
            let hinted = P::hinted(cx, &key);
            let (_, read) = self.read_in_flight::<P>(id).expect("looked up above");
            read.answers.insert(node, Answer::Given(ReadAnswer::Full(hinted)));
            return;
        }
        send_data::<P>(cx, node, id, DataMessage::Read(Some(owner).filter(|owner| *owner != node), key, digest_only));
    }

    /// Handles a replica's reply to a read.
    pub(super) fn on_read_reply<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        id: OperationId,
        answer: ReadAnswer<P>,
    ) {
        let catching_up = answer == ReadAnswer::CatchingUp;
        let Some(Operation { key, work: Work::Read(_), .. }) = P::requests(self).operations.get(&id) else {
            return cx.node.counters.note_late(CoverageProbe::ReplyLate);
        };
        if matches!(&answer, ReadAnswer::Full(value) if !value.is_valid_state(cx, key)) {
            return cx.node.counters.note_invalid();
        }

        let (_, read) = self.read_in_flight::<P>(id).expect("looked up above");
        if read.repair.is_some() {
            cx.node.counters.note_late(CoverageProbe::ReplyDuringRepair);
        } else if !read.note(from, answer) {
            cx.node.counters.note_unexpected(CoverageProbe::ReplyUnexpected);
        } else if catching_up {
            cx.node.counters.hit(CoverageProbe::ReplicaNotReady);
            self.retry_read::<P>(cx, id);
        } else {
            self.advance_read::<P>(cx, id);
        }
    }

    /// Executes the next step that the answers so far allow.
    pub(super) fn advance_read<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        let Some((key, read)) = self.read_in_flight::<P>(id) else { return };
        let merging_before = read.merging;
        let step = read.step(key);
        let merging = read.merging;
        if merging && !merging_before {
            cx.node.counters.digest_mismatches += 1;
            cx.node.counters.hit(CoverageProbe::DigestMismatch);
        }
        match step {
            Step::Wait => {}
            Step::AskFull(nodes) => {
                if !merging {
                    cx.node.counters.hit(CoverageProbe::VersionElsewhere);
                }
                for node in nodes {
                    self.ask_replica::<P>(cx, id, node, false);
                }
            }
            Step::Agreed(value) => self.answer_read(cx, id, value),
            Step::Merged(difference) => self.repair_read(cx, id, difference),
        }
    }

    pub(super) fn answer_read<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, value: P) {
        let operation = P::requests_mut(self).operations.get(&id).expect("the read is in flight");
        let response = value.response(&operation.key);
        let is_timed = cx.node.config.speculative_percentile.is_some();
        if matches!(&operation.work, Work::Read(read) if is_timed && read.repair.is_none() && read.answers.len() > 1) {
            let begun = Time(operation.deadline.0.saturating_sub(cx.node.config.request_timeout_ms * 1_000_000));
            self.latencies.note(begun, cx.node.now.time);
        }
        self.finish::<P>(cx, id, response);
    }
}

/// Returns the best replica that has not been contacted. Zones that lack answers come first, then
/// primaries, the coordinator's zone, and nodes known to be alive. Dead nodes are excluded.
pub(super) fn next_replica<P: Policy>(cx: &Context<'_>, read: &ReadState<P>) -> Option<NodeId> {
    let liveness = |node: NodeId| match node == cx.node.identity {
        true => Liveness::Alive, // This node is a fallback.
        false => cx.membership.liveness(node, cx.node.now.time),
    };
    let usable = read.uncontacted.iter().copied().filter(|node| liveness(*node) != Liveness::Dead);
    usable.min_by_key(|node| {
        (read.zone_progress(*node), read.fallbacks.contains_key(node), cx.is_remote(*node), liveness(*node))
    })
}
