//! Workloads for data types that only third-party systems have.
//!
//! Each workload is a module with one [`Definition`], and [`DEFINITIONS`] lists them. The campaign
//! parser, the reference pages, the planner and the clients all read that table.

mod bank;
mod cas;
mod definition;
mod lock;
mod log;
mod maelstrom;
mod queue;
mod revision;
#[cfg(test)]
mod tests;
mod transactions;
mod unique_ids;
mod values;
mod watch;

use serde::{Deserialize, Serialize};

pub use self::definition::{DataOperation, DataSpec, Definition};
pub use self::maelstrom::{MaelstromSpec, MaelstromWorkload};
pub use self::transactions::single_append_steps;
pub use self::values::{neighbours, scramble};

/// The data type that a workload exercises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DataType {
    /// Registers with few distinct values, changed by writes and compare-and-set.
    Cas,
    /// Lists that multi-key transactions read and append to.
    ListAppend,
    /// Accounts with transfers between them. Balances start at zero and may become negative.
    Bank,
    /// Queues, from which each enqueued element must be dequeued once.
    Queue,
    /// Locks that one client holds at a time.
    Lock,
    /// Registers with watches.
    Watch,
    /// Registers in a store that assigns a revision to each change.
    Revision,
    /// The data of nodes that use Maelstrom's protocol.
    Maelstrom(MaelstromSpec),
    /// Registers that multi-key transactions read and write.
    RwRegister,
    /// Logs whose messages have offsets, as in Kafka.
    Log,
    /// A generator of unique IDs.
    UniqueIds,
}

/// The workload of every data type.
pub const DEFINITIONS: &[Definition] = &[
    cas::WORKLOAD,
    transactions::LIST_APPEND,
    maelstrom::WORKLOAD,
    bank::WORKLOAD,
    queue::WORKLOAD,
    lock::WORKLOAD,
    watch::WORKLOAD,
    revision::WORKLOAD,
    transactions::RW_REGISTER,
    log::WORKLOAD,
    unique_ids::WORKLOAD,
];
