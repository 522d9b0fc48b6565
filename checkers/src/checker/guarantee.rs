//! The guarantees that register models make, and counts of the operations that test them.

/// Counts of the evidence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Evidence {
    /// Reads begun after any client had seen or made a version that replaced an acknowledged one.
    pub(crate) in_time: u64,
    /// The same after any client had read one.
    pub(crate) in_time_of_reads: u64,
    /// Reads before which the session had read, had written, or had either of a version that replaced an acknowledged one.
    pub(crate) read_before: u64,
    pub(crate) wrote_before: u64,
    pub(crate) did_before: u64,
    /// Reads of keys of which the session had a version before, and of which it had read one.
    pub(crate) knew: u64,
    pub(crate) knew_by_reading: u64,
}

/// What a model promises about the versions that reads return.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Guarantee {
    /// Within a session.
    pub(crate) session: SessionGuarantee,
    /// The same for what sessions did that was over before: operations that do not overlap, in any session.
    pub(crate) real_time: bool,
}

/// What a session must not fall behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionGuarantee {
    /// What it read before.
    Reads,
    /// What it wrote and deleted before.
    OwnWrites,
    /// All that it did before; and what it writes and deletes must not fall behind that either.
    Everything,
}

impl SessionGuarantee {
    /// Whether a read (or else an acknowledged write or delete) binds what comes after it.
    pub(crate) fn binds(self, is_read: bool) -> bool {
        match self {
            SessionGuarantee::Reads => is_read,
            SessionGuarantee::OwnWrites => !is_read,
            SessionGuarantee::Everything => true,
        }
    }

    /// Whether a read (or else an acknowledged write or delete) is bound by what came before it.
    pub(crate) fn is_bound(self, is_read: bool) -> bool {
        is_read || self == SessionGuarantee::Everything
    }
}
