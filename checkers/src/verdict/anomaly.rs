//! The anomalies that a transaction history can contain.

use std::fmt;

/// What a level promises about order beyond the dependencies of data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// Nothing.
    Plain,
    /// Transactions of a session follow each other.
    Session,
    /// A transaction follows all that had completed when it was invoked.
    RealTime,
}

impl Scope {
    /// All of them.
    pub const ALL: [Scope; 3] = [Scope::Plain, Scope::Session, Scope::RealTime];
}

/// What can go wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Anomaly {
    /// A read returned what nobody wrote.
    GarbageRead,
    /// A transaction read what it wrote itself only afterwards.
    FutureRead,
    /// A list contains an element twice.
    DuplicateElements,
    /// Two reads of a list of which none is a prefix of the other.
    IncompatibleOrder,
    /// The order of the versions of one key, as it follows from what is assumed about keys, contradicts itself.
    CyclicVersions,
    /// A transaction read what an aborted one wrote.
    G1a,
    /// A transaction read what its writer itself overwrote.
    G1b,
    /// A committed transaction wrote on top of what an aborted one wrote.
    DirtyUpdate,
    /// A transaction did not see its own writes.
    Internal,
    /// A transaction read a key twice and saw different versions.
    UnrepeatableRead,
    /// Two transactions read the same version and both wrote the key.
    LostUpdate,
    /// A transaction reads a version although it has seen (by read committed's rule) a later one, within itself.
    NonMonotonicRead(Scope),
    /// A transaction saw only a part of what another one wrote.
    FracturedRead(Scope),
    /// A transaction reads a version older than one that it causally follows.
    CausalityViolation,
    /// A cycle of ww edges: a dirty write.
    G0(Scope),
    /// A cycle of ww and wr edges with at least one wr: circular information flow.
    G1c(Scope),
    /// A cycle with exactly one rw edge: read skew.
    GSingle(Scope),
    /// A cycle with several rw edges, none next to another: what snapshot isolation forbids.
    GNonadjacent(Scope),
    /// A cycle with rw edges next to each other: write skew.
    G2Item(Scope),
    /// No order of the transactions explains all reads; found by trying all of them.
    NoOrder(Scope),
    /// Commit numbers of the history contradict what was read, or the order of a session or of real time.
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
    /// All of them.
    pub fn all() -> Vec<Anomaly> {
        let of_data = [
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
        let of_order: [fn(Scope) -> Anomaly; 9] = [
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
        of_data.into_iter().chain(of_order.into_iter().flat_map(|anomaly| Scope::ALL.map(anomaly))).collect()
    }

    /// Its name without the scope.
    pub fn family(self) -> &'static str {
        self.parts().0
    }

    /// The order beyond the dependencies of data that it needs.
    pub fn scope(self) -> Scope {
        self.parts().1
    }

    /// Whether the other one is the same, or the same with more of an order in it.
    pub(crate) fn is_kind_of(self, other: Anomaly) -> bool {
        self.family() == other.family() && self.scope() <= other.scope()
    }

    /// The same, if it needs this order too.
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

    /// What it is, in a few words.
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
