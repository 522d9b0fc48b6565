//! Request coordination: any node accepts a client's request and sends it to the key's replicas.
//!
//! | Module | Purpose |
//! |---|---|
//! | `dispatch` | The entry points, which select the conflict policy |
//! | `context` | The lower layers that coordination borrows |
//! | `admission` | The checks before anything is sent |
//! | `read` | Digest reads, read repair and speculative retry |
//! | `write` | Quorum writes, their order, forwarding and proxy actors |
//! | `scan` | Quorum reads of key ranges |
//! | `fallback` | The choice of fallback replicas for sloppy quorums |
//! | `zone_quorum` | The levels that count replicas by zone |
//! | `crash_vectors` | The detection of answers from lost disks |
//! | `serving` | The replica's side of reads, writes and scans |
//! | `policy` | The differences between `lww` and `dcc` |
//!
//! The code is generic over the conflict [`Policy`]. Under `lww` (last write wins), the state of a
//! key is a [`Register`] with one timestamped value. Under `dcc` (dotted causal containers), the
//! state is [`Siblings`], which retains concurrent values. A *hint* is a write that is stored for
//! an unreachable replica, and a *view* is one version of the member list.
//!
//! Invariants:
//! - A definite failure means that nothing was sent. A write returns `Refused`, `Unavailable` or
//!   `Overloaded` only before anything is sent or applied. Afterwards it returns `Written` or
//!   `Timeout`.
//! - Each replica counts once, however often it answers.
//! - At most `requests_max` requests are in flight, and each has one deadline.

mod admission;
mod context;
mod crash_vectors;
mod dispatch;
mod fallback;
mod policy;
mod read;
mod scan;
mod serving;
mod write;
mod zone_quorum;

pub(crate) use self::context::Context;
pub(crate) use self::policy::ClientWrite;
pub(crate) use self::serving::local_scan;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;

use self::crash_vectors::{Answers, Mismatches};
use self::policy::Policy;
use self::read::digests::ReadState;
use self::read::latency::Latencies;
use self::scan::ScanState;
use self::write::deferred::DeferredWrite;
use self::write::forwarding::answer_forwarded;
use self::write::order::Floors;
use self::write::proxy_actors::ProxyActors;
use self::write::{Unacknowledged, WriteState};
use crate::api::client::ClientResponse;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::io::RequestId;
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::hash::first_number;
use crate::common::types::{Key, NodeId, NodeMap, Time, WallTime};
use crate::context::timers::Timer;
use crate::planted;
use crate::storage::joinable::{Register, Siblings};

/// The size limit of a scan page under `lww`.
#[cfg(test)]
pub(crate) const LWW_PAGE_BYTES: usize = Register::PAGE_BYTES;

/// The result of starting a request. An error means that nothing was sent or applied.
type StartResult = Result<(), ClientError>;

/// The party that waits for the result of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requester {
    Client(RequestId),
    /// A node that forwarded a write, and its own ID for the operation.
    Peer(NodeId, OperationId),
    /// A local scan that reads a key on which the replicas differ.
    Scan(OperationId),
}

/// A request in flight.
#[derive(Debug)]
struct Operation<P: Policy> {
    requester: Requester,
    key: Key,
    deadline: Time,
    /// The time of the next speculative retry. Only reads and scans have one.
    retry_at: Option<Time>,
    answers: Answers,
    work: Work<P>,
}

/// The kind of a request in flight, and the state that is specific to that kind.
#[derive(Debug)]
enum Work<P: Policy> {
    Read(ReadState<P>),
    Write(WriteState<P>),
    /// A write that this node forwarded to the given replica.
    Forwarded(NodeId),
    Deferred(DeferredWrite),
    Scan(ScanState<P>),
}

impl<P: Policy> Work<P> {
    /// The recipient of a forwarded write may still execute it, and a deferred write has not begun.
    fn is_repeatable(&self) -> bool {
        !matches!(self, Work::Forwarded(_) | Work::Deferred(_))
    }
}

/// The requests in flight under one conflict policy.
#[derive(Debug)]
struct Requests<P: Policy> {
    operations: BTreeMap<OperationId, Operation<P>>,
    /// Completed writes that some replicas have not acknowledged, and that may need hints.
    unacknowledged: BTreeMap<OperationId, Unacknowledged<P>>,
    /// The high half of every operation ID. It is derived from the incarnation, so that a restarted
    /// node ignores replies to its earlier requests.
    prefix: u64,
    counter: u32,
}

impl<P: Policy> Requests<P> {
    fn new(label: &str, incarnation: u64) -> Requests<P> {
        let prefix = first_number(label.as_bytes(), incarnation);
        Requests { operations: BTreeMap::new(), unacknowledged: BTreeMap::new(), prefix, counter: 0 }
    }

    fn next_operation(&mut self) -> OperationId {
        // The counter wraps after four billion requests, so skip IDs that are still in use.
        loop {
            self.counter = self.counter.wrapping_add(1);
            let id = OperationId(self.prefix | u64::from(self.counter));
            if !self.operations.contains_key(&id) && !self.unacknowledged.contains_key(&id) {
                return id;
            }
        }
    }

    /// Returns the state of a request, if it is still in flight.
    fn work(&self, id: OperationId) -> Option<&Work<P>> {
        self.operations.get(&id).map(|operation| &operation.work)
    }
}

/// The state of all requests that this node coordinates.
#[derive(Debug)]
pub(crate) struct Coordinator {
    /// The requests in flight under `lww`.
    registers: Requests<Register>,
    /// The requests in flight under `dcc`.
    siblings: Requests<Siblings>,
    /// The identities under which this node writes when no replica is reachable.
    proxy_actors: ProxyActors,
    mismatches: Mismatches,
    /// The observed read latencies, which determine when to retry speculatively.
    latencies: Latencies,
    /// The newest timestamp that this coordinator has assigned to a write.
    pub(crate) last_stamp: WallTime,
    floors: Floors,
    /// Records and bytes that read repairs have sent to each replica, to this node included.
    repaired: NodeMap<(u64, u64)>,
    /// The random number generator that orders the replicas of a read.
    read_order: Box<ChaCha8Rng>,
    /// The lag of the coordinator's clock behind the node's clock. Only a planted bug sets it.
    #[cfg(feature = "planted-bugs")]
    clock_behind_ns: u64,
}

impl Coordinator {
    pub(crate) fn new(incarnation: u64, read_order: ChaCha8Rng) -> Coordinator {
        Coordinator {
            registers: Requests::new("", incarnation),
            siblings: Requests::new("hearsay dcc", incarnation),
            proxy_actors: ProxyActors::default(),
            mismatches: Mismatches::default(),
            latencies: Latencies::default(),
            last_stamp: WallTime(0),
            floors: Floors::default(),
            repaired: NodeMap::new(),
            read_order: Box::new(read_order),
            #[cfg(feature = "planted-bugs")]
            clock_behind_ns: 0,
        }
    }

    /// Returns the replicas to which reads in flight have sent repairs.
    #[cfg(test)]
    pub(crate) fn repairs_sent(&self) -> Vec<NodeId> {
        let sent = |operation: &Operation<Register>| match &operation.work {
            Work::Read(read) => read.repair.as_ref().map(|repair| repair.sent.clone()),
            _ => None,
        };
        self.registers.operations.values().filter_map(sent).flatten().collect()
    }

    /// Returns the number of requests in flight.
    pub(crate) fn in_flight(&self) -> usize {
        self.registers.operations.len() + self.siblings.operations.len()
    }

    /// Returns the records and bytes that read repair has sent to each replica.
    pub(crate) fn repair_traffic(&self) -> &NodeMap<(u64, u64)> {
        &self.repaired
    }

    /// Makes the coordinator's clock lag behind the node's clock. Only a planted bug does this.
    #[cfg(feature = "planted-bugs")]
    pub(crate) fn set_clock_lag(&mut self, lag_ns: u64) {
        self.clock_behind_ns = lag_ns;
    }

    /// Allocates an ID for a background operation, such as a hint delivery.
    fn next_operation(&mut self) -> OperationId {
        self.registers.next_operation()
    }

    /// Returns the key and state of a read in flight.
    fn read_in_flight<P: Policy>(&mut self, id: OperationId) -> Option<(&Key, &mut ReadState<P>)> {
        let operation = P::requests_mut(self).operations.get_mut(&id)?;
        match &mut operation.work {
            Work::Read(read) => Some((&operation.key, read)),
            _ => None,
        }
    }

    fn scan_in_flight<P: Policy>(&mut self, id: OperationId) -> Option<&mut ScanState<P>> {
        match &mut P::requests_mut(self).operations.get_mut(&id)?.work {
            Work::Scan(scan) => Some(scan),
            _ => None,
        }
    }

    /// Returns a timestamp newer than all earlier ones from this coordinator, even if the wall
    /// clock stands still or jumps back.
    fn next_stamp(&mut self, wall: WallTime) -> WallTime {
        #[cfg(feature = "planted-bugs")]
        let wall = WallTime(wall.0.saturating_sub(self.clock_behind_ns));
        self.last_stamp = WallTime(wall.0.max(self.last_stamp.0.saturating_add(1)));
        self.last_stamp
    }
}

impl Coordinator {
    /// Registers a request as in flight and sets its timers.
    fn start_operation<P: Policy>(
        &mut self,
        cx: &mut Context<'_>,
        requester: Requester,
        key: Key,
        work: Work<P>,
    ) -> OperationId {
        let id = P::requests_mut(self).next_operation();
        let deadline = cx.node.now.time.plus_ms(cx.node.config.request_timeout_ms);
        cx.node.timers.set(deadline, Timer::RequestTimeout(id));

        let retry_at = match work {
            Work::Read(_) => Some(cx.node.now.time.plus_ms(self.speculative_delay_ms(cx))),
            Work::Scan(_) => Some(cx.node.now.time.plus_ms(cx.node.config.repair_patience_ms)),
            Work::Write(_) | Work::Forwarded(_) | Work::Deferred(_) => None,
        };
        if let Some(at) = retry_at {
            cx.node.timers.set(at, Timer::Retry(id));
        }

        let operation =
            Operation { requester, key, deadline, retry_at, answers: self.mismatches.begin_request(), work };
        P::requests_mut(self).operations.insert(id, operation);
        id
    }

    /// Removes a request and cancels its timers, without sending a response.
    fn remove_operation<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) -> Option<Operation<P>> {
        let operation = P::requests_mut(self).operations.remove(&id)?;
        cx.node.timers.clear(operation.deadline, Timer::RequestTimeout(id));
        if let Some(at) = operation.retry_at {
            cx.node.timers.clear(at, Timer::Retry(id));
        }
        Some(operation)
    }

    /// Removes a request and sends the response to its requester.
    fn finish<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, response: ClientResponse) {
        let operation = self.remove_operation::<P>(cx, id).expect("only requests in flight are finished");
        self.answer(cx, operation.requester, operation.key, response);
    }

    /// Sends a response to a client, a forwarding node or a scan.
    fn answer(&mut self, cx: &mut Context<'_>, requester: Requester, key: Key, response: ClientResponse) {
        match requester {
            Requester::Client(request_id) => cx.node.output.reply.push((request_id, response)),
            Requester::Peer(node, operation) => answer_forwarded(cx, node, operation, response),
            Requester::Scan(scan) => self.on_scan_read::<Siblings>(cx, scan, key, response),
        }
    }

    /// Restarts the requests in flight with the replicas of the new view and a new deadline. Scans
    /// fail instead.
    fn restart_operations<P: Policy>(&mut self, cx: &mut Context<'_>) {
        let operations = P::requests(self).operations.iter().filter(|(_, operation)| operation.work.is_repeatable());
        for (id, requester) in Vec::from_iter(operations.map(|(id, operation)| (*id, operation.requester))) {
            cx.node.counters.ring_requests_again += 1;
            cx.node.counters.hit(CoverageProbe::RequestAgain);
            match requester {
                // The reads of a scan end with the scan.
                Requester::Scan(_) => drop(self.remove_operation::<P>(cx, id)),
                _ => self.repeat_operation::<P>(cx, id, "the members changed"),
            }
        }
    }

    /// Restarts a request with a new ID and a new deadline, or fails a scan. An error message names the `cause`.
    fn repeat_operation<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId, cause: &str) {
        if !P::requests(self).work(id).is_some_and(Work::is_repeatable) {
            return;
        }
        let Some(Operation { requester, key, work, .. }) = self.remove_operation::<P>(cx, id) else { return };
        match work {
            Work::Read(read) => self.read_for_client::<P>(cx, requester, key, read.options()),
            Work::Write(write) => self.repeat_write(cx, requester, key, write, cause),
            _ => {
                let message = format!("{cause} during the scan: scan again");
                let error = ClientError { kind: ClientErrorKind::Unavailable, message };
                self.answer(cx, requester, key, ClientResponse::Failed(error));
            }
        }
    }

    /// Ends the `dcc` writes in flight at an evicted node as indeterminate. The handover gives their
    /// values new dots, so a value that was also sent with its first dot would survive its removal.
    pub(crate) fn abandon_causal_writes(&mut self, cx: &mut Context<'_>) {
        let writes = self.siblings.operations.iter().filter(|(_, operation)| matches!(operation.work, Work::Write(_)));
        for id in writes.map(|(id, _)| *id).collect::<Vec<_>>() {
            let message = "this node lost its place on the ring during the write (it may still take effect)".into();
            let error = ClientError { kind: ClientErrorKind::Timeout, message };
            self.finish::<Siblings>(cx, id, ClientResponse::Failed(error));
        }
    }

    /// Handles a request that has reached its deadline.
    fn on_request_timeout<P: Policy>(&mut self, cx: &mut Context<'_>, id: OperationId) {
        if planted!(cx.node.planted, RetryRestamped) {
            self.write_again(cx, id);
        }
        if self.hint_timed_out::<P>(cx, id) {
            return;
        }

        let Some(work) = P::requests(self).work(id) else { return };
        let (probe, message) = match work {
            Work::Write(write) => (CoverageProbe::WriteTimedOut, write.timeout_message()),
            Work::Forwarded(to) => {
                let message = format!("{to}, which carries the write out, did not answer (it may still take effect)");
                (CoverageProbe::WriteTimedOut, message)
            }
            Work::Deferred(_) => (CoverageProbe::WriteUnavailable, "no other replica answered".into()),
            Work::Read(read) if read.repair.is_some() => (CoverageProbe::RepairTimedOut, read.timeout_message()),
            Work::Read(read) => (CoverageProbe::ReadTimedOut, read.timeout_message()),
            Work::Scan(scan) => (CoverageProbe::ReadTimedOut, scan.timeout_message()),
        };
        let is_failure = matches!(work, Work::Deferred(_))
            || (planted!(cx.node.planted, TimeoutReportedAsFailed) && matches!(work, Work::Write(_)));
        let kind = if is_failure { ClientErrorKind::Unavailable } else { ClientErrorKind::Timeout };

        cx.node.counters.hit(probe);
        cx.node.counters.requests_timed_out += 1;
        let message = format!("{message} within {} ms", cx.node.config.request_timeout_ms);
        self.finish::<P>(cx, id, ClientResponse::Failed(ClientError { kind, message }));
    }

    /// Handles the acknowledgement of a write, a read repair or a hint transfer.
    fn on_write_ack<P: Policy>(&mut self, cx: &mut Context<'_>, from: NodeId, id: OperationId) {
        if let Some(owner) = cx.handoff.on_transfer_ack(cx.node, from, id) {
            // The writes that this node made for the owner are no longer stored here.
            return self.proxy_actors.retire_for(owner);
        }
        match P::requests(self).work(id) {
            None => self.on_late_acknowledgement::<P>(cx, from, id),
            Some(Work::Write(_)) => self.on_write_acknowledged::<P>(cx, from, id),
            Some(Work::Read(_)) => self.on_repair_acknowledged::<P>(cx, from, id),
            Some(Work::Forwarded(_) | Work::Deferred(_) | Work::Scan(_)) => {
                cx.node.counters.note_unexpected(CoverageProbe::AckUnexpected)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::rng::sub_stream;

    fn coordinator(incarnation: u64) -> Coordinator {
        Coordinator::new(incarnation, sub_stream(&[0; 32], "reads"))
    }

    #[test]
    fn stamps_grow_even_when_the_wall_clock_jumps_back() {
        let mut coordinator = coordinator(1);
        let stamps = [100, 50, 50, 200, u64::MAX].map(|wall| coordinator.next_stamp(WallTime(wall)).0);
        assert_eq!(stamps, [100, 101, 102, 200, u64::MAX]);
    }

    #[test]
    fn operation_ids_differ_between_incarnations() {
        assert_ne!(coordinator(1).next_operation(), coordinator(2).next_operation());
    }
}
