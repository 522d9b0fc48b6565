//! The bugs of the model store. Each is a switch in the store or in its driver.

use std::fmt;

use clap::ValueEnum;

use crate::design::{Coordination, DataLoss, DataType, Design, Storage};

/// A defect of the store or of its driver. A bug that `tests/eventual` also has bears the same name there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Bug {
    /// A node copies data from its peers only to fill an empty disk.
    NoAntiEntropy,
    /// A node copies data from its peers only when it starts.
    RepairsOnlyAtStartup,
    /// Only a read repairs a key.
    ReadRepairOnly,
    /// Anti-entropy does not send tombstones.
    SyncSkipsTombstones,
    /// Tombstones are purged after a second, even if a replica has missed the delete.
    TombstonesPurged,
    /// A stale hint overwrites a replica every two seconds, and anti-entropy repairs it each time.
    HintFlaps,
    /// A node that lost its disk does not get the older writes again.
    CursorSurvivesWipe,
    /// A node that lost its disk does not get one of the older keys again.
    RefillSkipsOneKey,
    /// A node with an empty disk serves reads and ignores session tokens.
    ServesWhileJoining,
    /// A node acknowledges writes that it syncs only every five seconds.
    NoFsync,
    /// The driver does not carry its session tokens from one node to another.
    TokenPerNode,
    /// The driver drops its session tokens when a connection fails.
    TokenLostOnReconnect,
    /// A node that reaches no leader answers reads from its own replica.
    ReadsWithoutLeader,
    /// The leader acknowledges a write that only one replica has.
    AcknowledgesWithoutMajority,
    /// A restarted node never finishes its start.
    HangsAtRestart,
    /// A node acknowledges the updates of preloaded keys, and drops them.
    DropsOldUpdates,
    /// After the first partition or restart, every node refuses every write.
    StaysReadOnly,
    /// After the first partition or restart, a third of the keys cannot be read.
    ShardStaysUnreadable,
    /// After the first partition or restart, nine of ten writes fail.
    ShedsWrites,
    /// A node takes no data from a peer that has restarted, until the node restarts too.
    IgnoresRestarted,
    /// After the first partition or restart, n2 stores no key, and no other node takes over.
    LeavesRing,
    /// After a restart, n2 catches up once and then takes no data from its peers.
    StopsFollowing,
    /// No other node takes over from a leader that is down or cut off.
    NeverFailsOver,
    /// A node never contacts a peer that it has dropped from its view. Only a restart joins the two again.
    StaysSplit,
    /// After the first partition or restart, n1 drops its peers for three of every four seconds.
    ViewFlaps,
    /// A write replaces all siblings that its replica has, including those that its client has not seen.
    DropsSiblings,
    /// A write does not replace the siblings that its client has read.
    KeepsSiblings,
    /// A delete removes all siblings that its replica has, including those that its client has not seen.
    DeletesSiblings,
    /// A scan counts tombstones toward its limit, and so ends early.
    ShortScans,
    /// The operator's repair reports success, but it does not copy tombstones.
    RepairSkipsTombstones,
    /// After a pause, a node takes no data from its peers until it restarts.
    DeafAfterPause,
    /// After a pause, a node takes no data from its peers until a partition makes it reconnect.
    DeafUntilReconnect,
    /// A restart keeps only the last `snapshot_every` writes.
    SnapshotIsPartial,
    /// Anti-entropy does not send tombstones, which shows only if `hints` is off.
    OnlyHintsCarryDeletes,
    /// A power cut loses the values of more than 500 bytes.
    LargeValuesNotSynced,
    /// A node that is killed twice within three seconds never starts again.
    SecondCrashIsFatal,
    /// A node that is killed during the command `flush` never starts again.
    FlushIsNotAtomic,
}

/// The way in which one fault triggers a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Onset {
    /// The first partition or restart damages the store for good.
    FirstDisruption,
    /// The fault at the first effect damages the store for good.
    FirstEffect,
    /// Each suitable fault has an effect of its own.
    EachEffect,
}

impl Bug {
    /// Returns how one fault triggers the bug, or `None` if the bug needs no fault or several.
    pub(crate) fn onset(self) -> Option<Onset> {
        match self {
            Bug::HintFlaps | Bug::TokenPerNode | Bug::DropsOldUpdates | Bug::ShortScans => None,
            Bug::DropsSiblings | Bug::KeepsSiblings | Bug::DeletesSiblings => None,
            Bug::SecondCrashIsFatal | Bug::FlushIsNotAtomic => None,
            Bug::StaysReadOnly | Bug::ShardStaysUnreadable | Bug::ShedsWrites => Some(Onset::FirstDisruption),
            Bug::LeavesRing | Bug::ViewFlaps => Some(Onset::FirstDisruption),
            Bug::HangsAtRestart | Bug::NeverFailsOver | Bug::StaysSplit => Some(Onset::FirstEffect),
            _ => Some(Onset::EachEffect),
        }
    }

    /// Returns whether the bug can break a guarantee of a design.
    pub(crate) fn applies_to(self, design: &Design) -> bool {
        let has_registers = design.data_type == DataType::Register;
        let has_leader = design.coordination == Coordination::Leader;
        let is_wiped = design.survives == Some(DataLoss::Wipe);
        let has_disks = design.storage == Storage::Disk;
        let has_views = design.data_type == DataType::Membership;
        match self {
            Bug::StaysSplit | Bug::ViewFlaps => has_views,
            Bug::DropsSiblings | Bug::KeepsSiblings | Bug::DeletesSiblings => design.data_type == DataType::Siblings,
            Bug::ShortScans => design.data_type == DataType::Rows,
            Bug::RepairSkipsTombstones => design.needs_operator,
            Bug::FlushIsNotAtomic => design.needs_operator && has_disks,
            _ if has_views => self == Bug::HangsAtRestart,
            _ if design.needs_operator || matches!(design.data_type, DataType::Siblings | DataType::Rows) => {
                matches!(self, Bug::HangsAtRestart | Bug::StaysReadOnly | Bug::ShedsWrites)
            }
            Bug::NoAntiEntropy | Bug::RepairsOnlyAtStartup | Bug::ReadRepairOnly => design.promises_convergence(),
            Bug::SyncSkipsTombstones | Bug::TombstonesPurged | Bug::HintFlaps | Bug::OnlyHintsCarryDeletes => {
                design.has_local_reads
            }
            Bug::CursorSurvivesWipe => design.promises_convergence() && is_wiped,
            Bug::RefillSkipsOneKey => design.has_local_reads && is_wiped,
            Bug::ServesWhileJoining => has_registers && !has_leader && is_wiped,
            Bug::SnapshotIsPartial | Bug::LargeValuesNotSynced => has_disks && has_leader && has_registers,
            // A restart waits until the replicas agree, which can take longer than the bug allows.
            Bug::SecondCrashIsFatal => has_disks && has_leader && has_registers && !design.has_local_reads,
            Bug::NoFsync => has_disks && (has_leader || design.promises_convergence()),
            Bug::TokenPerNode | Bug::TokenLostOnReconnect => has_registers && !has_leader,
            Bug::ReadsWithoutLeader | Bug::AcknowledgesWithoutMajority => has_registers && has_leader,
            Bug::HangsAtRestart | Bug::StaysReadOnly | Bug::ShardStaysUnreadable | Bug::ShedsWrites => true,
            Bug::IgnoresRestarted | Bug::StopsFollowing => design.has_local_reads && design.write_copies == 1,
            Bug::DeafAfterPause | Bug::DeafUntilReconnect => design.promises_convergence() && design.write_copies == 1,
            Bug::NeverFailsOver => has_leader && design.outlives_node,
            Bug::LeavesRing => design.has_local_reads,
            Bug::DropsOldUpdates => has_registers,
        }
    }
}

impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("every bug has a name").get_name())
    }
}

/// The way in which a generated case gets its bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BugChoice {
    /// The seeds that are multiples of 3 have each bug in turn, and the others have the correct store.
    BySeed,
    /// The store is correct.
    None,
    /// The store has this bug.
    Only(Bug),
}

impl BugChoice {
    pub(crate) fn bug_of(self, seed: u64) -> Option<Bug> {
        let bugs = Bug::value_variants();
        match self {
            BugChoice::BySeed => seed.is_multiple_of(3).then(|| bugs[(seed / 3 % bugs.len() as u64) as usize]),
            BugChoice::None => None,
            BugChoice::Only(bug) => Some(bug),
        }
    }
}
