//! Anomalies, and the isolation levels that forbid them.
//!
//! A level is defined by the cycles of dependencies that it forbids ([`Cycles`]) and by the [`Scope`] of the order that it
//! promises beyond dependencies: none, within sessions, or in real time. Edges are ww (a later version of the same key),
//! wr (read from), rw (read what was overwritten), and those of the scope.

use std::fmt;

use crate::checker::TimeOrder;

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

/// Which cycles a level forbids. `deps` are ww, wr and the edges of the scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cycles {
    /// Of ww and the scope.
    Writes,
    /// Of deps.
    Deps,
    /// Read committed in the sense of Biswas and Enea: what was read earlier in a transaction is older than what is read later.
    CommittedReads,
    /// Read atomic: whatever is read directly is seen as a whole.
    AtomicReads,
    /// Causal: whatever is followed, in any number of steps, is seen.
    Causal,
    /// Of deps with at most one rw.
    OneRw,
    /// With each rw after a wr or an edge of the scope.
    Prefix,
    /// Without rw next to rw.
    Nonadjacent,
    /// All.
    Any,
}

/// An isolation level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "`meaning` says it of each")]
pub enum Level {
    ReadUncommitted,
    ReadCommitted,
    SessionReadCommitted,
    ReadAtomic,
    SessionReadAtomic,
    Causal,
    ConsistentView,
    ParallelSnapshotIsolation,
    Prefix,
    SnapshotIsolation,
    SessionSnapshotIsolation,
    StrongSnapshotIsolation,
    Serializable,
    SessionSerializable,
    StrictSerializable,
}

impl Level {
    /// All levels; none comes before one that it implies.
    pub const ALL: [Level; 15] = [
        Level::ReadUncommitted,
        Level::ReadCommitted,
        Level::SessionReadCommitted,
        Level::ReadAtomic,
        Level::SessionReadAtomic,
        Level::Causal,
        Level::ConsistentView,
        Level::ParallelSnapshotIsolation,
        Level::Prefix,
        Level::SnapshotIsolation,
        Level::SessionSnapshotIsolation,
        Level::StrongSnapshotIsolation,
        Level::Serializable,
        Level::SessionSerializable,
        Level::StrictSerializable,
    ];

    /// The level of that name.
    pub fn find(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.name() == name)
    }

    /// What the checker of this level is called.
    pub const fn name(self) -> &'static str {
        match self {
            Level::ReadUncommitted => "read-uncommitted",
            Level::ReadCommitted => "read-committed",
            Level::SessionReadCommitted => "session-read-committed",
            Level::ReadAtomic => "read-atomic",
            Level::SessionReadAtomic => "session-read-atomic",
            Level::Causal => "transactional-causal",
            Level::ConsistentView => "consistent-view",
            Level::ParallelSnapshotIsolation => "parallel-snapshot-isolation",
            Level::Prefix => "prefix-consistency",
            Level::SnapshotIsolation => "snapshot-isolation",
            Level::SessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Level::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Level::Serializable => "serializable",
            Level::SessionSerializable => "strong-session-serializable",
            Level::StrictSerializable => "strict-serializable",
        }
    }

    /// What holds when the level holds, in one sentence.
    pub const fn meaning(self) -> &'static str {
        match self {
            Level::ReadUncommitted => {
                "The writes of all transactions follow one order: there are no write cycles (G0)."
            }
            Level::ReadCommitted => {
                "Transactions read only committed, final versions, and information flow has no cycles (no G1a, G1b or G1c)."
            }
            Level::SessionReadCommitted => {
                "Read committed with session order; in addition, the reads within a transaction never go back in time."
            }
            Level::ReadAtomic => {
                "A transaction that sees one write of another transaction sees all its writes (no fractured reads)."
            }
            Level::SessionReadAtomic => {
                "Read atomic; in addition, a transaction sees all earlier transactions of its session."
            }
            Level::Causal => "A transaction sees every transaction that precedes it through reads or session order.",
            Level::ConsistentView => {
                "Each transaction sees a consistent view: no dependency cycle has fewer than two rw edges (PL-2+)."
            }
            Level::ParallelSnapshotIsolation => {
                "Transactions are causally consistent and lose no updates, but different sites may see commits in different orders."
            }
            Level::Prefix => {
                "Each transaction reads a prefix of one commit order that respects sessions. Lost updates are allowed."
            }
            Level::SnapshotIsolation => {
                "Each transaction reads a prefix of one commit order, and concurrent writers of a key do not both commit. Write skew is allowed."
            }
            Level::SessionSnapshotIsolation => {
                "Snapshot isolation; in addition, each snapshot includes the earlier transactions of its session."
            }
            Level::StrongSnapshotIsolation => {
                "Snapshot isolation; in addition, each snapshot includes every transaction that completed before it started."
            }
            Level::Serializable => "Transactions behave as if they ran one at a time, in some order.",
            Level::SessionSerializable => {
                "Transactions are serializable in an order that respects the order of each session."
            }
            Level::StrictSerializable => "Transactions are serializable in an order that respects real time.",
        }
    }

    /// Where the definition comes from.
    pub const fn source(self) -> &'static str {
        match self {
            Level::ReadUncommitted | Level::ReadCommitted => "Adya, Weak consistency, 1999 (PL-1, PL-2)",
            Level::SessionReadCommitted => {
                "Biswas and Enea, On the complexity of checking transactional consistency, 2019"
            }
            Level::ReadAtomic => "Bailis et al., Scalable atomic visibility with RAMP transactions, 2014",
            Level::SessionReadAtomic | Level::Causal => {
                "Cerone, Bernardi and Gotsman, A framework for transactional consistency models, 2015; Biswas and Enea, 2019"
            }
            Level::ConsistentView => "Adya, Weak consistency, 1999 (PL-2+)",
            Level::ParallelSnapshotIsolation => {
                "Sovran et al., Walter, 2011; Cerone and Gotsman, Analysing snapshot isolation, 2018"
            }
            Level::Prefix => "Cerone and Gotsman, Analysing snapshot isolation, 2018; Biswas and Enea, 2019",
            Level::SnapshotIsolation => {
                "Berenson et al., 1995; Adya, 1999; Cerone and Gotsman, Analysing snapshot isolation, 2018"
            }
            Level::SessionSnapshotIsolation | Level::StrongSnapshotIsolation => {
                "Daudjee and Salem, Lazy database replication with snapshot isolation, 2006"
            }
            Level::Serializable => "Papadimitriou, 1979; Adya, 1999 (PL-3)",
            Level::SessionSerializable => "Daudjee and Salem, Lazy database replication with ordering guarantees, 2004",
            Level::StrictSerializable => "Papadimitriou, 1979; Herlihy and Wing, Linearizability, 1990",
        }
    }

    /// The levels next below: what it implies.
    pub fn implies(self) -> &'static [Level] {
        match self {
            Level::ReadUncommitted => &[],
            Level::ReadCommitted => &[Level::ReadUncommitted],
            Level::SessionReadCommitted | Level::ReadAtomic => &[Level::ReadCommitted],
            Level::SessionReadAtomic => &[Level::SessionReadCommitted, Level::ReadAtomic],
            Level::Causal => &[Level::SessionReadAtomic],
            Level::ConsistentView => &[Level::ReadAtomic],
            Level::ParallelSnapshotIsolation => &[Level::Causal, Level::ConsistentView],
            Level::Prefix => &[Level::Causal],
            Level::SnapshotIsolation => &[Level::ConsistentView],
            Level::SessionSnapshotIsolation => {
                &[Level::SnapshotIsolation, Level::ParallelSnapshotIsolation, Level::Prefix]
            }
            Level::StrongSnapshotIsolation => &[Level::SessionSnapshotIsolation],
            Level::Serializable => &[Level::SnapshotIsolation],
            Level::SessionSerializable => &[Level::Serializable, Level::SessionSnapshotIsolation],
            Level::StrictSerializable => &[Level::SessionSerializable, Level::StrongSnapshotIsolation],
        }
    }

    /// The order that it promises beyond dependencies.
    pub const fn scope(self) -> Scope {
        match self {
            Level::ReadUncommitted
            | Level::ReadCommitted
            | Level::ReadAtomic
            | Level::ConsistentView
            | Level::SnapshotIsolation
            | Level::Serializable => Scope::Plain,
            Level::SessionReadCommitted
            | Level::SessionReadAtomic
            | Level::Causal
            | Level::ParallelSnapshotIsolation
            | Level::Prefix
            | Level::SessionSnapshotIsolation
            | Level::SessionSerializable => Scope::Session,
            Level::StrongSnapshotIsolation | Level::StrictSerializable => Scope::RealTime,
        }
    }

    /// What it asks of the order between clients.
    pub(crate) const fn order(self) -> TimeOrder {
        let in_sessions = match (self, self.scope()) {
            (_, Scope::Session) => return TimeOrder::Sessions,
            (Level::StrictSerializable, _) => Some(Level::SessionSerializable.name()),
            (Level::StrongSnapshotIsolation, _) => Some(Level::SessionSnapshotIsolation.name()),
            _ => None,
        };
        TimeOrder::Known { in_sessions }
    }

    pub(crate) fn is_real_time(self) -> bool {
        self.scope() == Scope::RealTime
    }

    pub(crate) fn keeps_sessions(self) -> bool {
        self.scope() != Scope::Plain
    }

    pub(crate) fn cycles(self) -> Cycles {
        match self {
            Level::ReadUncommitted => Cycles::Writes,
            Level::ReadCommitted => Cycles::Deps,
            Level::SessionReadCommitted => Cycles::CommittedReads,
            Level::ReadAtomic | Level::SessionReadAtomic => Cycles::AtomicReads,
            Level::Causal => Cycles::Causal,
            Level::ConsistentView | Level::ParallelSnapshotIsolation => Cycles::OneRw,
            Level::Prefix => Cycles::Prefix,
            Level::SnapshotIsolation | Level::SessionSnapshotIsolation | Level::StrongSnapshotIsolation => {
                Cycles::Nonadjacent
            }
            Level::Serializable | Level::SessionSerializable | Level::StrictSerializable => Cycles::Any,
        }
    }

    /// Whether it forbids this anomaly, one that is not a cycle.
    pub(crate) fn forbids(self, anomaly: Anomaly) -> bool {
        let cycles = self.cycles();
        match anomaly {
            Anomaly::GarbageRead | Anomaly::FutureRead | Anomaly::DuplicateElements => true,
            Anomaly::IncompatibleOrder | Anomaly::G1a | Anomaly::G1b | Anomaly::DirtyUpdate => cycles >= Cycles::Deps,
            Anomaly::Internal => cycles >= Cycles::CommittedReads,
            Anomaly::UnrepeatableRead => cycles >= Cycles::AtomicReads,
            Anomaly::LostUpdate => cycles >= Cycles::OneRw && cycles != Cycles::Prefix,
            Anomaly::VersionOrder(scope) => cycles >= Cycles::Deps && scope <= self.scope(),
            _ => false,
        }
    }
}
