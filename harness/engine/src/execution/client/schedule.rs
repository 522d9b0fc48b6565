//! Decides when a sequential client starts each operation, and under which process number.
//!
//! Invariants:
//! - An operation that completes as `info` retires the process number. As in Jepsen, the client
//!   continues under its previous number plus the number of client slots.
//! - An operation that is more overdue than the workload allows is skipped and counted.
//! - A write is also skipped if the nodes' disks would not last otherwise.

use std::collections::VecDeque;

use hearsay_checkers::{EventType, Outcome, ProcessId};
use hearsay_core::NodeId;
use hearsay_plan::PlannedOperation;
use hearsay_workloads::Action;

use super::failover::Failover;
use super::pace::{Pace, RETRY_INTERVAL};
use super::revisits::PastReads;
use super::steps::StepRequest;
use crate::record::Attempt;

/// The operations that one client has yet to start.
#[derive(Debug)]
pub struct Schedule {
    slot: u64,
    slots: u64,
    retired: u64,
    operations: VecDeque<PlannedOperation>,
    overdue_skip_ms: u64,
    skipped: u64,
    failover: Option<Failover>,
    /// The pace of the run, and the index of the client.
    pace: Option<(Pace, u32)>,
    /// The node and the start of the latest operation.
    latest: Option<(NodeId, u64)>,
    /// The element or the amount of the latest operation, if it is an add.
    latest_add: Option<u64>,
    past_reads: PastReads,
    detour_ns: [u64; 2],
    /// Whether the pace counts the latest operation as open.
    is_open: bool,
    /// The latest operation of a step, if the client belongs to a scenario.
    step: Option<StepRequest>,
}

/// The end of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Completion<'a> {
    /// The function, or `read` for a transaction that only reads.
    pub kind: &'a str,
    /// The key of the operation.
    pub key: &'a str,
    /// The outcome.
    pub result: EventType,
    /// The reason, unless the operation succeeded.
    pub error: Option<&'a str>,
}

/// The state of a schedule at a given time.
#[derive(Debug)]
pub enum Due {
    /// The next operation is due at this time, in nanoseconds since the start of the run.
    At(u64),
    /// This operation is due.
    Now(PlannedOperation),
    /// No operations are left.
    Never,
}

impl Schedule {
    /// Creates the schedule of the client in `slot`, out of `slots` in the run. `operations` must
    /// be sorted by time. An operation that is overdue by more than `overdue_skip_ms` is skipped.
    pub fn new(share: (u64, u64), overdue_skip_ms: u64, operations: VecDeque<PlannedOperation>) -> Schedule {
        let (slot, slots) = share;
        assert!(slot < slots, "client slot {slot} of {slots}");
        assert!(operations.iter().is_sorted_by_key(|operation| operation.at_ms), "operations must be sorted by time");
        Schedule {
            slot,
            slots,
            retired: 0,
            operations,
            overdue_skip_ms,
            skipped: 0,
            failover: None,
            pace: None,
            latest_add: None,
            latest: None,
            past_reads: PastReads::default(),
            detour_ns: [0; 2],
            is_open: false,
            step: None,
        }
    }

    /// Takes the operation that is due at `now`, in nanoseconds since the start of the run.
    pub fn next(&mut self, now: u64) -> Due {
        self.close();
        let mut pace = self.pace.as_ref().map(|(pace, client)| (pace.state(), *client));
        if pace.as_ref().is_some_and(|(pace, _)| pace.held_since.is_some()) {
            return Due::At(now + RETRY_INTERVAL);
        }
        let pause = pace.as_ref().map_or(0, |(pace, _)| pace.pause);
        let load_time = now.saturating_sub(pause);
        loop {
            let next = match (self.operations.front().map(|first| first.at_ms.saturating_mul(1_000_000)), &mut pace) {
                (Some(due), _) if due > load_time => Due::At(due),
                (None, Some((pace, client))) => pace.next_added(*client, load_time),
                _ => self.operations.pop_front().map_or(Due::Never, Due::Now),
            };
            let mut operation = match next {
                Due::Now(operation) => operation,
                Due::At(due) => return Due::At(due.saturating_add(pause)),
                Due::Never => return Due::Never,
            };
            if self.step.is_none() && (load_time - operation.at_ms * 1_000_000) / 1_000_000 > self.overdue_skip_ms {
                self.skipped += 1;
                continue;
            }
            if let Some((pace, _)) = &mut pace {
                if !matches!(operation.action, Action::Read { .. } | Action::Scan { .. })
                    && pace.ration.withholds_write()
                {
                    continue;
                }
                if self.step.is_none() {
                    pace.revisits.redirect(&mut self.past_reads, &mut operation, now);
                }
                pace.begin(now, &mut operation);
            }
            self.is_open = true;
            let detour_ns = self.failover.as_ref().and_then(|failover| failover.reroute(now, &mut operation));
            self.detour_ns = detour_ns.unwrap_or_default();
            // A step names its node on purpose.
            if let Some((pace, _)) = &pace
                && self.step.is_none()
            {
                pace.avoid_unready(&mut operation);
            }
            self.latest = Some((operation.node, now));
            self.latest_add = match operation.action {
                Action::Add { value, .. } | Action::Update { value, .. } => Some(value),
                _ => None,
            };
            return Due::Now(operation);
        }
    }

    /// Makes the operations of `client` follow the pace of the run. They then last until the client is stopped.
    pub fn follow(&mut self, pace: &Pace, client: u32) {
        self.pace = Some((pace.clone(), client));
    }

    /// Makes the operation of a step due at once.
    pub fn give(&mut self, request: StepRequest) {
        let node = request.node;
        let action = request.action.clone();
        self.operations.push_back(PlannedOperation { at_ms: 0, client: 0, node, action });
        self.step = Some(request);
    }

    /// Returns the latest operation of a step, if the client belongs to a scenario.
    pub fn step(&self) -> Option<&StepRequest> {
        self.step.as_ref()
    }

    /// Tells the pace the result of the latest operation, which shows whether the cluster serves. Only the first call
    /// for an operation counts.
    pub fn report_result(&mut self, completion: Completion<'_>, now: u64) {
        let Some((node, started)) = self.latest else { return };
        if !self.is_open {
            return;
        }
        self.close();
        let Some(mut pace) = self.pace.as_ref().map(|(pace, _)| pace.state()) else { return };
        let Completion { kind, key, result, error } = completion;
        let outcome = match result {
            EventType::Ok => Outcome::Ok,
            EventType::Fail => Outcome::Fail,
            _ => Outcome::Info,
        };
        if outcome == Outcome::Ok {
            pace.successes += 1;
            pace.revisits.note_success(&mut self.past_reads, node, (kind == "read").then_some(key), now);
            let served = pace.served.entry(node).or_default();
            *served = started.max(*served);
        }
        if outcome == Outcome::Info {
            pace.indeterminate_adds.extend(self.latest_add);
        }
        // A step may be meant to fail.
        if self.step.is_none() {
            pace.service.add(&Attempt { kind, node, key, time: started..now.max(started), outcome, error });
        }
    }

    /// Tells the pace that the latest operation has ended.
    fn close(&mut self) {
        if let Some((pace, _)) = self.pace.as_ref()
            && self.is_open
        {
            pace.state().open_operations -= 1;
        }
        self.is_open = false;
    }

    /// Lets operations move to other zones.
    pub fn set_failover(&mut self, failover: Option<&Failover>) {
        self.failover = failover.cloned();
    }

    /// Returns the nanoseconds by which the environment must delay the request and the response of the last
    /// operation, because it has moved to another zone.
    pub fn detour_ns(&self) -> [u64; 2] {
        self.detour_ns
    }

    /// Exchanges the remaining operations with `operations`, so that the sessions of a client can share them.
    pub fn swap_operations(&mut self, operations: &mut VecDeque<PlannedOperation>) {
        std::mem::swap(&mut self.operations, operations);
    }

    /// Returns the client's index among all clients.
    pub fn slot(&self) -> u64 {
        self.slot
    }

    /// Returns the process number of the next operation.
    pub fn process(&self) -> ProcessId {
        ProcessId(self.slot + self.slots * self.retired)
    }

    /// Switches to a new process number after an indeterminate operation.
    pub fn retire_process(&mut self) {
        self.retired += 1;
    }

    /// Returns the number of operations that were skipped because they were overdue.
    pub fn skipped(&self) -> u64 {
        self.skipped
    }

    /// Returns the number of operations that have not started yet.
    pub fn remaining(&self) -> usize {
        self.operations.len()
    }
}
