//! Coordination: any node takes a client's request and carries it to the replicas of the key.
//!
//! | file | what |
//! |---|---|
//! | `admission` | the checks before anything is sent |
//! | `read` | one full read, R - 1 digest reads |
//! | `digest_reads` | what the answers of a read say: the merge listener |
//! | `read_repair` | what differs is sent to those that lack it |
//! | `speculative_retry`, `latency` | a further replica is asked when the first are slow |
//! | `write` | to all replicas, and W acknowledgements |
//! | `fallback` | sloppy quorums: who takes the place of a dead replica |
//! | `scan`, `scan_pages`, `scan_repair` | a quorum read of every key in a range |
//!
//! All of it is written over [`Policy`], and so the same for versions and for siblings.
//!
//! Invariants:
//! - *Definite means never sent.* `Refused`, `Unavailable` and `Overloaded` for a write are answered before anything is
//!   sent or applied; afterwards only `Written` or `Timeout`.
//! - Each replica counts once, however often it answers.
//! - At most `requests_max` requests are in work, each with one deadline.

mod admission;
mod fallback;
pub(crate) mod policy;
mod read;
mod scan;
mod serving;
pub(crate) mod write;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use rand_chacha::ChaCha8Rng;

use self::policy::Policy;
use self::read::digests::ReadWork;
use self::read::latency::Latencies;
use self::scan::ScanWork;
use crate::api::client::{ClientError, ClientErrorKind, ClientResponse};
use crate::api::io::RequestId;
use crate::api::peer::OperationId;
use crate::common::coverage::CoverageProbe;
use crate::common::hash::first_number;
use crate::common::types::{Key, NodeId, NodeMap, Time, WallTime};
use crate::context::timers::Timer;
use crate::planted;
use crate::replica::Replica;
use crate::storage::joinable::{Register, Siblings};

pub(crate) use admission::{Admitted, Conditions};
pub(crate) use admission::{AdmittedWrite, Needed};
pub(crate) use write::{Unacknowledged, WriteWork};

/// A request is in work, or nothing of it was sent or applied.
pub(crate) type Begun = Result<(), ClientError>;

/// Who waits for an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    Client(RequestId),
    /// A coordinator that is no replica of the key, with its own name for the operation.
    Peer(NodeId, OperationId),
    /// A scan of this node, which found that the replicas differ.
    Scan(OperationId),
}

/// One request in work.
#[derive(Debug)]
pub(crate) struct Operation<P: Policy> {
    pub(crate) requester: Requester,
    pub(crate) key: Key,
    deadline: Time,
    /// When it looks for further replicas; reads and scans only.
    patience: Option<Time>,
    pub(crate) work: Work<P>,
}

#[derive(Debug)]
pub(crate) enum Work<P: Policy> {
    Read(ReadWork<P>),
    Write(WriteWork<P>),
    /// A replica carries the write out.
    Forwarded(NodeId),
    Scan(ScanWork<P>),
}

/// The requests of one policy in work.
#[derive(Debug)]
pub(crate) struct Requests<P: Policy> {
    pub(crate) operations: BTreeMap<OperationId, Operation<P>>,
    /// Writes that were answered, and miss acknowledgements still: for hints.
    unacknowledged: BTreeMap<OperationId, Unacknowledged<P>>,
    /// High half of every operation id, drawn from the incarnation: a restarted node never takes an answer to its former
    /// self for its own.
    prefix: u64,
    counter: u32,
}

impl<P: Policy> Requests<P> {
    fn new(label: &str, incarnation: u64) -> Requests<P> {
        let prefix = first_number(label.as_bytes(), incarnation);
        Requests { operations: BTreeMap::new(), unacknowledged: BTreeMap::new(), prefix, counter: 0 }
    }

    fn next_operation(&mut self) -> OperationId {
        // The counter wraps after four thousand million requests; one in work for that long would still keep its name.
        loop {
            self.counter = self.counter.wrapping_add(1);
            let id = OperationId(self.prefix | u64::from(self.counter));
            if !self.operations.contains_key(&id) && !self.unacknowledged.contains_key(&id) {
                return id;
            }
        }
    }

    /// What a request asks for, if it is in work still.
    pub(crate) fn work(&self, id: OperationId) -> Option<&Work<P>> {
        self.operations.get(&id).map(|operation| &operation.work)
    }
}

/// The requests in work at one node, and what is needed to begin another.
#[derive(Debug)]
pub(crate) struct Coordinator {
    pub(crate) registers: Requests<Register>,
    pub(crate) siblings: Requests<Siblings>,
    latencies: Latencies,
    last_stamp: WallTime,
    /// Records and bytes that read repairs have sent to each replica, to this node included.
    pub(crate) repaired: NodeMap<(u64, u64)>,
    /// The stream that orders the replicas of a read.
    read_order: Box<ChaCha8Rng>,
    /// How far its clock is behind the node's: a planted bug.
    #[cfg(feature = "planted-bugs")]
    pub(crate) clock_behind_ns: u64,
}

impl Coordinator {
    pub(crate) fn new(incarnation: u64, read_order: ChaCha8Rng) -> Coordinator {
        Coordinator {
            registers: Requests::new("", incarnation),
            siblings: Requests::new("hearsay dcc", incarnation),
            latencies: Latencies::default(),
            last_stamp: WallTime(0),
            repaired: NodeMap::new(),
            read_order: Box::new(read_order),
            #[cfg(feature = "planted-bugs")]
            clock_behind_ns: 0,
        }
    }

    /// Whom the reads in work have sent repairs to.
    #[cfg(test)]
    pub(crate) fn repairs_sent(&self) -> Vec<NodeId> {
        let sent = |operation: &Operation<Register>| match &operation.work {
            Work::Read(read) => read.repair.as_ref().map(|repair| repair.sent.clone()),
            _ => None,
        };
        self.registers.operations.values().filter_map(sent).flatten().collect()
    }

    /// Requests in work.
    pub(crate) fn in_work(&self) -> usize {
        self.registers.operations.len() + self.siblings.operations.len()
    }

    /// Names a piece of work that no client asked for.
    pub(crate) fn next_operation(&mut self) -> OperationId {
        self.registers.next_operation()
    }

    /// A read in work, with its key.
    fn read_in_work<P: Policy>(&mut self, id: OperationId) -> Option<(&Key, &mut ReadWork<P>)> {
        let operation = P::requests_mut(self).operations.get_mut(&id)?;
        match &mut operation.work {
            Work::Read(read) => Some((&operation.key, read)),
            _ => None,
        }
    }

    fn scan_in_work<P: Policy>(&mut self, id: OperationId) -> Option<&mut ScanWork<P>> {
        match &mut P::requests_mut(self).operations.get_mut(&id)?.work {
            Work::Scan(scan) => Some(scan),
            _ => None,
        }
    }

    /// A stamp newer than all this coordinator gave, even when the wall clock stands still or jumps back.
    pub(crate) fn next_stamp(&mut self, wall: WallTime) -> WallTime {
        #[cfg(feature = "planted-bugs")]
        let wall = WallTime(wall.0.saturating_sub(self.clock_behind_ns));
        self.last_stamp = WallTime(wall.0.max(self.last_stamp.0.saturating_add(1)));
        self.last_stamp
    }
}

impl Replica {
    /// Puts a request in work and sets its timers.
    pub(crate) fn put_in_work<P: Policy>(&mut self, requester: Requester, key: Key, work: Work<P>) -> OperationId {
        let id = P::requests_mut(&mut self.coordinator).next_operation();
        let deadline = self.now.time.plus_ms(self.config.request_timeout_ms);
        self.timers.set(deadline, Timer::RequestTimeout(id));
        let patience = match work {
            Work::Read(_) => Some(self.now.time.plus_ms(self.speculative_delay_ms())),
            Work::Scan(_) => Some(self.now.time.plus_ms(self.config.repair_patience_ms)),
            Work::Write(_) | Work::Forwarded(_) => None,
        };
        if let Some(at) = patience {
            self.timers.set(at, Timer::Retry(id));
        }
        let operation = Operation { requester, key, deadline, patience, work };
        P::requests_mut(&mut self.coordinator).operations.insert(id, operation);
        id
    }

    fn take_out_of_work<P: Policy>(&mut self, id: OperationId) -> Option<Operation<P>> {
        let operation = P::requests_mut(&mut self.coordinator).operations.remove(&id)?;
        self.timers.clear(operation.deadline, Timer::RequestTimeout(id));
        if let Some(at) = operation.patience {
            self.timers.clear(at, Timer::Retry(id));
        }
        Some(operation)
    }

    /// Answers whoever waits and forgets the request.
    pub(crate) fn finish<P: Policy>(&mut self, id: OperationId, response: ClientResponse) {
        let operation = self.take_out_of_work::<P>(id).expect("only requests in flight are finished");
        self.answer(operation.requester, operation.key, response);
    }

    /// Answers whoever waits for something about a key.
    pub(crate) fn answer(&mut self, requester: Requester, key: Key, response: ClientResponse) {
        match requester {
            Requester::Client(request_id) => self.output.reply.push((request_id, response)),
            Requester::Peer(node, operation) => self.answer_forwarded(node, operation, response),
            Requester::Scan(scan) => self.on_scan_read::<Siblings>(scan, key, response),
        }
    }

    /// The members changed: every request in work begins again, with other replicas. Its time begins again, too.
    pub(crate) fn begin_requests_again<P: Policy>(&mut self) {
        // What was forwarded is not forwarded again: whoever has it may carry it out.
        let is_here = |operation: &Operation<P>| !matches!(operation.work, Work::Forwarded(_));
        let operations = P::requests(&self.coordinator).operations.iter();
        let ids: Vec<OperationId> = operations.filter(|(_, operation)| is_here(operation)).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(Operation { requester, key, work, .. }) = self.take_out_of_work::<P>(id) else { continue };
            self.counters.ring_requests_again += 1;
            self.counters.mark(CoverageProbe::RequestAgain);
            match work {
                // Reads for a scan end with it.
                _ if matches!(requester, Requester::Scan(_)) => {}
                Work::Read(read) => self.read_for_client::<P>(requester, key, read.options()),
                Work::Write(write) => self.write_in_new_view(requester, key, write),
                Work::Scan(_) | Work::Forwarded(_) => {
                    let message = "the members changed during the scan: scan again".into();
                    let error = ClientError { kind: ClientErrorKind::Unavailable, message };
                    self.answer(requester, key, ClientResponse::Failed(error));
                }
            }
        }
    }

    /// The time of a request ran out.
    pub(crate) fn on_request_timeout<P: Policy>(&mut self, id: OperationId) {
        if planted!(self.planted, RetryRestamped) {
            self.write_again(id);
        }
        if self.hint_timed_out::<P>(id) {
            return;
        }
        let Some(work) = P::requests(&self.coordinator).work(id) else { return };
        let (mark, message) = match work {
            Work::Write(write) => (CoverageProbe::WriteTimedOut, write.timeout_message()),
            Work::Forwarded(to) => {
                let message = format!("{to}, which carries the write out, did not answer (it may still take effect)");
                (CoverageProbe::WriteTimedOut, message)
            }
            Work::Read(read) if read.repair.is_some() => (CoverageProbe::RepairTimedOut, read.timeout_message()),
            Work::Read(read) => (CoverageProbe::ReadTimedOut, read.timeout_message()),
            Work::Scan(scan) => (CoverageProbe::ReadTimedOut, scan.timeout_message()),
        };
        let is_failure = planted!(self.planted, TimeoutReportedAsFailed) && matches!(work, Work::Write(_));
        let kind = if is_failure { ClientErrorKind::Unavailable } else { ClientErrorKind::Timeout };
        self.counters.mark(mark);
        self.counters.requests_timed_out += 1;
        let message = format!("{message} within {} ms", self.config.request_timeout_ms);
        self.finish::<P>(id, ClientResponse::Failed(ClientError { kind, message }));
    }

    /// An acknowledgement of a write or of a repair, or of what this node kept and another one keeps now.
    pub(crate) fn on_write_ack<P: Policy>(&mut self, from: NodeId, id: OperationId) {
        if self.on_transferred(from, id) {
            return;
        }
        match P::requests(&self.coordinator).work(id) {
            None => self.on_late_acknowledgement::<P>(from, id),
            Some(Work::Write(_)) => self.on_write_acknowledged::<P>(from, id),
            Some(Work::Read(_)) => self.on_repair_acknowledged::<P>(from, id),
            Some(Work::Forwarded(_) | Work::Scan(_)) => self.counters.note_unexpected(CoverageProbe::AckUnexpected),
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
    fn operations_of_another_incarnation_have_other_names() {
        assert_ne!(coordinator(1).next_operation(), coordinator(2).next_operation());
    }
}
