//! The isolation levels, and the anomalies that each forbids.
//!
//! A level is defined by the dependency cycles that it forbids (`Cycles`) and by the [`Scope`] of
//! its additional order: none, session order or real time. The dependencies are ww (wrote a later
//! version), wr (read from) and rw (read a version that was then overwritten).

use crate::checker::TimeOrder;
use crate::verdict::anomaly::{Anomaly, Scope};

/// The class of cycles that a level forbids. Every class may also use the edges of the level's
/// scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cycles {
    /// Cycles of ww edges.
    Writes,
    /// Cycles of ww and wr edges.
    Deps,
    /// Cycles under the read committed axiom of Biswas and Enea: the reads of a transaction never
    /// go back in time.
    CommittedReads,
    /// Cycles under the read atomic axiom: a transaction sees all writes of each transaction that
    /// it reads from.
    AtomicReads,
    /// Cycles under the causal axiom: a transaction sees all writes of its transitive predecessors.
    Causal,
    /// Cycles with at most one rw edge.
    OneRw,
    /// Cycles in which every rw edge follows a wr edge or an edge of the scope.
    Prefix,
    /// Cycles without two adjacent rw edges.
    Nonadjacent,
    /// All cycles.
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
    /// All levels. Each level comes after the levels that it implies.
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

    /// Returns the level with this name.
    pub fn find(name: &str) -> Option<Level> {
        Level::ALL.into_iter().find(|level| level.name() == name)
    }

    /// Returns the name of this level's checker.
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

    /// Returns the guarantee of this level, in one sentence.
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

    /// Returns the publications that define this level.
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

    /// Returns the weaker levels that this level directly implies.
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

    /// Returns the order that this level guarantees in addition to data dependencies.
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

    /// Returns the information about time that this level requires of a history.
    pub(crate) const fn order(self) -> TimeOrder {
        let in_sessions = match (self, self.scope()) {
            (_, Scope::Session) => return TimeOrder::Sessions,
            (Level::StrictSerializable, _) => Some(Level::SessionSerializable.name()),
            (Level::StrongSnapshotIsolation, _) => Some(Level::SessionSnapshotIsolation.name()),
            _ => None,
        };
        TimeOrder::Known { in_sessions }
    }

    /// Returns true if the level guarantees real-time order.
    pub(crate) fn is_real_time(self) -> bool {
        self.scope() == Scope::RealTime
    }

    /// Returns true if the level guarantees the order of each client's transactions.
    pub(crate) fn keeps_sessions(self) -> bool {
        self.scope() != Scope::Plain
    }

    /// Returns the class of cycles that the level forbids.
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

    /// Returns true if this level forbids an anomaly that is not a cycle.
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
