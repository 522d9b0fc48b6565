//! The anomalies that a transaction history can contain.
//!
//! Many anomalies are cycles of dependencies between transactions. An edge between two transactions
//! is *ww* if the second wrote a later version of a key, *wr* if the second read a write of the
//! first, and *rw* if the first read a version that the second overwrote. The names G0, G1a and so
//! on follow Adya, *Weak consistency*, 1999.

use std::fmt;

/// The ordering that an isolation level guarantees in addition to data dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// No additional ordering.
    Plain,
    /// The transactions of a session take effect in session order.
    Session,
    /// A transaction follows every transaction that completed before it was invoked.
    RealTime,
}

impl Scope {
    /// All scopes.
    pub const ALL: [Scope; 3] = [Scope::Plain, Scope::Session, Scope::RealTime];
}

/// A kind of isolation anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Anomaly {
    /// A read returned a value that was never written.
    GarbageRead,
    /// A transaction read a value that it wrote later.
    FutureRead,
    /// A list contains an element twice.
    DuplicateElements,
    /// Two reads of a list where neither is a prefix of the other.
    IncompatibleOrder,
    /// The order of the writes to a key, as inferred from the reads, has a cycle.
    CyclicVersions,
    /// A transaction read a value from an aborted transaction.
    G1a,
    /// A transaction read an intermediate value that its writer later overwrote.
    G1b,
    /// A committed transaction built on a write of an aborted transaction.
    DirtyUpdate,
    /// A transaction did not see its own writes.
    Internal,
    /// A transaction read a key twice and saw different versions.
    UnrepeatableRead,
    /// Two transactions read the same version and both wrote the key.
    LostUpdate,
    /// A transaction read a version after it had already observed a later one, by the rule of read
    /// committed.
    NonMonotonicRead(Scope),
    /// A transaction saw only some of another transaction's writes.
    FracturedRead(Scope),
    /// A transaction reads a version older than one that it causally follows.
    CausalityViolation,
    /// A cycle of ww edges: a dirty write.
    G0(Scope),
    /// A cycle of ww and wr edges with at least one wr: circular information flow.
    G1c(Scope),
    /// A cycle with exactly one rw edge: read skew.
    GSingle(Scope),
    /// A cycle with several rw edges, no two of them adjacent. Snapshot isolation forbids this.
    GNonadjacent(Scope),
    /// A cycle with rw edges next to each other: write skew.
    G2Item(Scope),
    /// An exhaustive search found no order of the transactions that explains all reads.
    NoOrder(Scope),
    /// The commit numbers contradict the reads, the session order or the real-time order.
    VersionOrder(Scope),
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.family())?;
        f.write_str(match self.scope() {
            Scope::Plain => "",
            Scope::Session => "-process",
            Scope::RealTime => "-realtime",
        })
    }
}

impl Anomaly {
    /// Returns every anomaly in every scope.
    pub fn all() -> Vec<Anomaly> {
        let unscoped = [
            Anomaly::GarbageRead,
            Anomaly::FutureRead,
            Anomaly::DuplicateElements,
            Anomaly::IncompatibleOrder,
            Anomaly::CyclicVersions,
            Anomaly::G1a,
            Anomaly::G1b,
            Anomaly::DirtyUpdate,
            Anomaly::Internal,
            Anomaly::UnrepeatableRead,
            Anomaly::LostUpdate,
            Anomaly::CausalityViolation,
        ];
        let scoped: [fn(Scope) -> Anomaly; 9] = [
            Anomaly::NonMonotonicRead,
            Anomaly::FracturedRead,
            Anomaly::G0,
            Anomaly::G1c,
            Anomaly::GSingle,
            Anomaly::GNonadjacent,
            Anomaly::G2Item,
            Anomaly::NoOrder,
            Anomaly::VersionOrder,
        ];
        unscoped.into_iter().chain(scoped.into_iter().flat_map(|anomaly| Scope::ALL.map(anomaly))).collect()
    }

    /// Returns the name without the scope suffix.
    pub fn family(self) -> &'static str {
        self.parts().0
    }

    /// Returns the ordering, beyond data dependencies, that the anomaly relies on.
    pub fn scope(self) -> Scope {
        self.parts().1
    }

    /// Whether `other` is in the same family and has at least this anomaly's scope.
    pub(crate) fn is_kind_of(self, other: Anomaly) -> bool {
        self.family() == other.family() && self.scope() <= other.scope()
    }

    /// Returns this anomaly with its scope raised to at least `scope`.
    pub(crate) fn within(self, scope: Scope) -> Anomaly {
        let scope = scope.max(self.scope());
        match self {
            Anomaly::NonMonotonicRead(_) => Anomaly::NonMonotonicRead(scope),
            Anomaly::FracturedRead(_) => Anomaly::FracturedRead(scope),
            Anomaly::G0(_) => Anomaly::G0(scope),
            Anomaly::G1c(_) => Anomaly::G1c(scope),
            Anomaly::GSingle(_) => Anomaly::GSingle(scope),
            Anomaly::GNonadjacent(_) => Anomaly::GNonadjacent(scope),
            Anomaly::G2Item(_) => Anomaly::G2Item(scope),
            other => other,
        }
    }

    /// Returns the family name and the scope.
    fn parts(self) -> (&'static str, Scope) {
        match self {
            Anomaly::GarbageRead => ("garbage-read", Scope::Plain),
            Anomaly::FutureRead => ("future-read", Scope::Plain),
            Anomaly::DuplicateElements => ("duplicate-elements", Scope::Plain),
            Anomaly::IncompatibleOrder => ("incompatible-order", Scope::Plain),
            Anomaly::CyclicVersions => ("cyclic-versions", Scope::Plain),
            Anomaly::G1a => ("G1a", Scope::Plain),
            Anomaly::G1b => ("G1b", Scope::Plain),
            Anomaly::DirtyUpdate => ("dirty-update", Scope::Plain),
            Anomaly::Internal => ("internal", Scope::Plain),
            Anomaly::UnrepeatableRead => ("unrepeatable-read", Scope::Plain),
            Anomaly::LostUpdate => ("lost-update", Scope::Plain),
            Anomaly::NonMonotonicRead(scope) => ("non-monotonic-read", scope),
            Anomaly::FracturedRead(scope) => ("fractured-read", scope),
            Anomaly::CausalityViolation => ("causality-violation", Scope::Plain),
            Anomaly::G0(scope) => ("G0", scope),
            Anomaly::G1c(scope) => ("G1c", scope),
            Anomaly::GSingle(scope) => ("G-single", scope),
            Anomaly::GNonadjacent(scope) => ("G-nonadjacent", scope),
            Anomaly::G2Item(scope) => ("G2-item", scope),
            Anomaly::NoOrder(scope) => ("no-order", scope),
            Anomaly::VersionOrder(scope) => ("version-order", scope),
        }
    }

    /// Returns a short description.
    pub fn meaning(self) -> &'static str {
        match self {
            Anomaly::GarbageRead => "a read of a value that was never written",
            Anomaly::FutureRead => "a read of a value that the same transaction wrote later",
            Anomaly::DuplicateElements => "a duplicate element in a list",
            Anomaly::IncompatibleOrder => "two reads of a list that contradict each other",
            Anomaly::CyclicVersions => "a cycle in the version order",
            Anomaly::G1a => "an aborted read",
            Anomaly::G1b => "an intermediate read",
            Anomaly::DirtyUpdate => "a write based on an aborted write",
            Anomaly::Internal => "a transaction that does not see its own writes",
            Anomaly::UnrepeatableRead => "a transaction that reads two versions of a key",
            Anomaly::LostUpdate => "two updates based on the same version",
            Anomaly::NonMonotonicRead(_) => "a read that goes back in time within a transaction",
            Anomaly::FracturedRead(_) => "a partially visible transaction",
            Anomaly::CausalityViolation => "a read that misses a causally earlier write",
            Anomaly::G0(_) => "dirty writes",
            Anomaly::G1c(_) => "circular information flow",
            Anomaly::GSingle(Scope::Plain) => "read skew",
            Anomaly::GSingle(_) => "a stale read",
            Anomaly::GNonadjacent(_) => "a cycle with nonadjacent anti-dependencies",
            Anomaly::G2Item(_) => "write skew",
            Anomaly::NoOrder(_) => "no order of the transactions explains every read",
            Anomaly::VersionOrder(_) => "commit numbers that contradict the observed order",
        }
    }
}
