//! The properties of a model that decide which evidence a run collects for it, and which rules can change its verdict.

use crate::verdict::kind::Kind;

/// The properties that each model declares in its registry entry.
#[derive(Clone, Copy, Debug)]
pub struct Properties {
    /// The evidence that the model needs.
    pub needs: Needs,
    /// The way in which a slow machine can make a correct system violate the model.
    pub timing: Timing,
    /// Whether the model examines the values in the history, so that a lost or corrupt value violates it.
    pub checks_values: bool,
    /// Whether a read of nil stands for an empty object, even in a format in which a register's nil is an unknown result.
    pub reads_nil_as_empty: bool,
    /// The operations outside a counterexample that can refute it.
    pub refuted_by: RefutedBy,
    /// The order in which the model compares the writes of a key.
    pub write_order: OrderOfWrites,
    /// Whether real time or sessions order most transactions, which keeps the search short.
    pub has_short_search: bool,
    /// The workloads whose campaigns can name the model in `expect`, in addition to those that list it.
    pub workloads: &'static [&'static str],
    /// The evidence that counts the opportunities to violate the model, each with its name in a report.
    pub counts: &'static [(&'static str, &'static str)],
}

impl Properties {
    /// The most cautious properties of a model of the values in a history.
    pub const DEFAULT: Properties = Properties {
        needs: Needs::History,
        timing: Timing::Independent,
        checks_values: true,
        reads_nil_as_empty: false,
        refuted_by: RefutedBy::Any,
        write_order: OrderOfWrites::Unused,
        has_short_search: false,
        workloads: &[],
        counts: &[],
    };
    /// A model that stays violated however its history continues.
    pub const SAFETY: Properties = Properties { refuted_by: RefutedBy::Earlier, ..Properties::DEFAULT };
    pub(crate) const SESSION: Properties = Properties { write_order: OrderOfWrites::OfSystem, ..Properties::SAFETY };
    pub(crate) const LOCK: Properties = Properties { timing: Timing::Lease, ..Properties::SAFETY };
    pub(crate) const NODE_STATUS: Properties =
        Properties { needs: Needs::NodeStatus, timing: Timing::Count, checks_values: false, ..Properties::DEFAULT };
}

/// The evidence that a model needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// The history.
    History,
    /// The history. A pass also needs a final read of every key.
    FinalReads,
    /// The final reads of every key, which decide whether data is missing.
    FinalState,
    /// The final reads of a set at each node. The checker itself considers only the last read.
    FinalSetOfEachNode,
    /// The counters that the nodes report after they have converged.
    NodeStatus,
    /// The records of a run other than its history.
    Records,
}

/// The way in which a slow machine can make a correct system violate a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// A violation is wrong however slow the system was.
    Independent,
    /// These kinds of violation disappear if the system applies a write later.
    Deadline(&'static [Kind]),
    /// A lock or a session can expire.
    Lease,
    /// Operations can time out.
    Rate,
    /// Replicas can lag.
    Age,
    /// An expired timer can change a count.
    Count,
    /// An expired timer can cause an event, such as a log line or an exit.
    Event,
}

/// The operations outside a counterexample that can refute it. Later variants are stronger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RefutedBy {
    /// Earlier or later operations.
    Any,
    /// Only earlier operations.
    Earlier,
    /// Only earlier operations, and not even those if a completed write precedes each read.
    EarlierUntilOverwritten,
    /// No operation.
    Nothing,
}

/// The order in which a model compares the writes of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderOfWrites {
    /// The model needs no order from the run.
    Unused,
    /// The system's own order, which a run derives from its plan and its records.
    OfSystem,
    /// Real time, even if the clocks of the nodes are wrong.
    RealTime,
}
