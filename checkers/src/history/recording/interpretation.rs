//! How the records of a recording are to be taken, beyond what they say.
//!
//! The order in real time is not always known to the last: clocks differ, many records have one time, and where operations
//! have no process a completion may belong to one of several. A history is then judged between two bounds ([`Bound`]):
//! what is violated under the loosest order is violated, and what holds under the tightest one holds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How much order in real time is taken for known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Bound {
    /// What the records say, clocks taken for equal.
    #[default]
    Recorded,
    /// No less than there was: an operation goes on for as long as the clocks may differ, but no longer than to the next one of
    /// its process.
    Tight,
    /// No more than there was: the same without an end at the next one of its process, so that operations of one process
    /// overlap. For models that know the order of a process by something else than times.
    Late,
    /// The same for all other models: each operation is a client of its own.
    Loose,
}

/// How the records are to be taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// By position of an invocation: whether the operation took effect, as was found out afterwards.
    pub(crate) known: BTreeMap<u32, bool>,
    /// Some records have an index of their own.
    pub(crate) numbered: bool,
    /// Records have one time that may have been in another order.
    pub(crate) tied: bool,
    /// A completion without a process has the index of its invocation.
    pub(crate) paired_by_index: bool,
    /// The meaning of a read of nil in the format from which the history was converted.
    pub(crate) nil_reads: Option<NilReads>,
    /// Nanoseconds by which the clocks of two processes may differ.
    pub(crate) clock_error: u64,
    pub(crate) bound: Bound,
}

/// What an ok read of nil says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NilReads {
    /// Nothing was there.
    Absent,
    /// What was read is not known.
    Unknown,
}
