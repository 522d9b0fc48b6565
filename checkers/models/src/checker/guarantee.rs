//! The guarantees that register models make, and counts of the operations that test them.
//!
//! A *session* is the sequence of operations of one client. A *version* is the state of a register
//! that one write or delete produced.

/// Counts of the reads that could have violated each guarantee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Evidence {
    /// Reads that began after any client had read or written a value of their key.
    pub in_time: u64,
    /// Reads that began after any client had read such a value.
    pub in_time_of_reads: u64,
    /// Reads whose session had already read such a value.
    pub read_before: u64,
    /// Reads whose session had already written such a value.
    pub wrote_before: u64,
    /// Reads whose session had already read or written such a value.
    pub did_before: u64,
}

/// A model's guarantee about the versions that reads return.
#[derive(Clone, Copy, Debug)]
pub struct Guarantee {
    /// The guarantee within a session.
    pub(crate) session: SessionGuarantee,
    /// Whether the guarantee also covers operations of other sessions that completed earlier.
    pub real_time: bool,
}

/// The earlier operations of a session that its later operations must reflect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionGuarantee {
    /// Reads reflect the session's earlier reads.
    Reads,
    /// Reads reflect the session's earlier writes and deletes.
    OwnWrites,
    /// Reads, writes and deletes all reflect every earlier operation of the session.
    Everything,
}

impl SessionGuarantee {
    /// Whether an operation constrains later ones. If `is_read` is false, the operation is an
    /// acknowledged write or delete.
    pub(crate) fn binds(self, is_read: bool) -> bool {
        match self {
            SessionGuarantee::Reads => is_read,
            SessionGuarantee::OwnWrites => !is_read,
            SessionGuarantee::Everything => true,
        }
    }

    /// Whether an operation is constrained by earlier ones. See [`Self::binds`] for `is_read`.
    pub(crate) fn is_bound(self, is_read: bool) -> bool {
        is_read || self == SessionGuarantee::Everything
    }
}
