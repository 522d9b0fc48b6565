//! The facts about a run that its history does not show: which operations form a session, and how
//! the system orders the writes of a key.

use std::collections::BTreeMap;

use hearsay_history::event::{OpIndex, Operation, ProcessId};
use hearsay_history::registers::RegisterOp;
use hearsay_history::versions::ReportedVersions;

/// The sessions of a run, and the knowledge about its order of writes. By default, each process is a
/// session and nothing is known about the order. Times are nanoseconds since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct Semantics {
    /// The session of each operation. An operation without an entry is in the session of its process.
    pub sessions: BTreeMap<OpIndex, ProcessId>,
    /// Whether a write is older than every write that it [`precedes`](Semantics::precedes).
    pub real_time_writes: bool,
    /// Whether a write is older than a write that it precedes, if an observation confirms that order.
    pub causal_writes: bool,
    /// The periods in which a node's clock was wrong.
    pub clock_faults: Vec<ClockFault>,
    /// The versions that the system reported, if they define its order of writes.
    pub versions: ReportedVersions,
    /// If versions are timestamps in nanoseconds, a lower bound on the timestamp of the start of the run.
    pub start_version: Option<u64>,
    /// If versions are timestamps, the lowest version that a correct node can have given to each change.
    pub lowest_versions: BTreeMap<OpIndex, u64>,
    /// The age, by the nodes' clocks, up to which every read of a tombstone has a version.
    pub tombstone_lifetime: u64,
    /// Whether changes with the same version are ordered by the bytes of their values, with deletes first.
    pub deletes_lose_ties: bool,
    /// The models that the system must satisfy. One order of writes has to explain all of them.
    pub promised: Vec<String>,
    /// For each key, the pairs of values of which a running replica replaced the first with the second.
    pub replacements: BTreeMap<String, Vec<(u64, u64)>>,
    /// For each key, the value that all of its final reads returned.
    pub final_values: BTreeMap<String, u64>,
    /// The number of client slots, if registers keep siblings and the clients manage the contexts. A change must then
    /// replace the result of the read before it, and it may replace every other value that its client has seen.
    pub context_slots: Option<u64>,
}

/// A period in which clocks were wrong by a bounded amount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockFault {
    /// The earliest time at which a clock can have been wrong.
    pub from: u64,
    /// The time by which all clocks were correct again.
    pub to: u64,
    /// The largest amount by which a clock was ahead.
    pub ahead: u64,
    /// The largest amount by which a clock was behind.
    pub behind: u64,
}

impl Semantics {
    /// Returns the semantics of a history without a run, whose clocks are assumed to be correct.
    pub(crate) fn of_history(real_time_writes: bool) -> Semantics {
        Semantics { real_time_writes, ..Semantics::default() }
    }

    pub(crate) fn has_client_contexts(&self) -> bool {
        self.context_slots.is_some()
    }

    /// Returns the session of an operation.
    pub fn session(&self, operation: &Operation) -> ProcessId {
        self.sessions.get(&operation.index).copied().unwrap_or(operation.process)
    }

    /// Like [`Semantics::session`]. The second number tells the sessions of one process apart.
    pub(crate) fn session_of(&self, op: &RegisterOp) -> (ProcessId, u32) {
        if self.sessions.is_empty() {
            return (op.process, op.session);
        }
        (self.sessions.get(&op.index).copied().unwrap_or(op.process), 0)
    }

    /// Returns the lowest timestamp that a node can have given to a write or delete. `acknowledged`
    /// is `None` for an indeterminate operation, which may take effect during any later fault.
    pub fn earliest(&self, invoked: u64, acknowledged: Option<u64>) -> u64 {
        let overlaps = |fault: &&ClockFault| invoked <= fault.to && acknowledged.is_none_or(|end| fault.from <= end);
        let faults = self.clock_faults.iter().filter(overlaps);
        faults.map(|fault| invoked.max(fault.from).saturating_sub(fault.behind)).fold(invoked, u64::min)
    }

    /// Returns the highest timestamp of a write that had taken effect by `visible_at`. A node may
    /// refuse to lower its timestamps, so a fast clock counts until real time has caught up with it.
    pub fn latest(&self, visible_at: u64) -> u64 {
        let faults = self.clock_faults.iter().filter(|fault| fault.from <= visible_at);
        faults.map(|fault| visible_at.min(fault.to).saturating_add(fault.ahead)).fold(visible_at, u64::max)
    }

    /// Returns whether a correct node can have given `version` to the change `earlier`, and would have given a
    /// higher version to `later`. A backdated timestamp therefore does not excuse the loss of `later`.
    pub(crate) fn is_stamped_before(&self, earlier: OpIndex, version: u64, later: OpIndex) -> bool {
        let lowest = |change| self.lowest_versions.get(&change);
        lowest(later).is_some_and(|lowest| version < *lowest)
            && lowest(earlier).is_some_and(|lowest| *lowest <= version)
    }

    /// Returns whether every clock puts a write that had taken effect by `visible_at` before `change`.
    pub fn precedes(&self, visible_at: u64, change: &Operation) -> bool {
        self.latest(visible_at) < self.earliest(change.invoked, change.acknowledged())
    }

    /// Returns the assumption about the order of writes, as a verdict states it.
    pub(crate) fn assumption(&self) -> &'static str {
        match (self.real_time_writes, self.causal_writes) {
            (true, _) if self.clock_faults.is_empty() => {
                "A write that was acknowledged or read before another write began is the older of the two (node \
                 clocks are synchronized)."
            }
            (true, _) => {
                "A write that was acknowledged or read before another write began is the older of the two, unless \
                 a clock fault can have reversed their timestamps."
            }
            (false, true) => {
                "Concurrent writes are not ordered by real time: the version order is inferred from what the \
                 sessions and the replicas observed."
            }
            (false, false) => {
                "Writes are not ordered by real time: the version order is inferred only from what the sessions \
                 observed."
            }
        }
    }
}
