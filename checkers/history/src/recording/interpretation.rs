//! Settings that determine how the records of an imported history (a *recording*) are interpreted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::alternatives::Alternatives;

/// The settings with which the records of a recording are interpreted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// Outcomes that were determined afterwards: whether the operation took effect, by the position
    /// of its invocation.
    pub known: BTreeMap<u32, bool>,
    /// Whether some records have an explicit index.
    pub numbered: bool,
    /// Whether some records share a timestamp, so that their true order is unknown.
    pub tied: bool,
    /// Nanoseconds by which rounding can have moved the starts or ends that were computed from durations.
    pub rounding_error: u64,
    /// Whether a completion without a process has the index of its invocation.
    pub paired_by_index: bool,
    /// The meaning of a read of nil in the format from which the history was converted.
    pub nil_reads: Option<NilReads>,
    /// Whether registers are known to start without a value, so that they cannot start at 0.
    pub starts_empty: bool,
    /// Whether the result of an increment is known to be the new total.
    pub has_new_totals: bool,
    /// Whether the sessions in another field have replaced the processes of the file.
    pub has_other_sessions: bool,
    /// Whether the file is an application's log, to which Jepsen's conventions do not apply.
    pub is_textual: bool,
    /// Set if a part of the file that cannot be read could contradict a pass. The text names that part.
    pub unchecked: Option<String>,
    /// Set if the file has other plausible readings.
    pub alternatives: Option<Alternatives>,
    /// Set if a plausible reading that cannot be built could explain a violation. The text says how
    /// to settle the question.
    pub caveat: Option<String>,
    /// Whether the caveat also applies to a pass.
    pub is_undecided: bool,
}

/// The meaning of a successful read that returned nil.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NilReads {
    /// The key was absent.
    Absent,
    /// The result of the read is unknown.
    Unknown,
}
