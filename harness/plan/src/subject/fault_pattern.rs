//! The names of the patterns of faults from which a seed of the standard campaign chooses.

use std::fmt;

/// The kinds, lengths and overlaps of the faults of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultPattern {
    Mixed,
    LongIsolation,
    LongOutage,
    StaggeredCrashes,
    RapidRestarts,
    PartialPartitions,
    Flapping,
    UnreliableLinks,
    DyingDisks,
}

impl FaultPattern {
    /// The first is the default.
    pub(crate) const ALL: [FaultPattern; 9] = [
        FaultPattern::Mixed,
        FaultPattern::LongIsolation,
        FaultPattern::LongOutage,
        FaultPattern::StaggeredCrashes,
        FaultPattern::RapidRestarts,
        FaultPattern::PartialPartitions,
        FaultPattern::Flapping,
        FaultPattern::UnreliableLinks,
        FaultPattern::DyingDisks,
    ];
}

impl fmt::Display for FaultPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FaultPattern::Mixed => "mixed",
            FaultPattern::LongIsolation => "long-isolation",
            FaultPattern::LongOutage => "long-outage",
            FaultPattern::StaggeredCrashes => "staggered-crashes",
            FaultPattern::RapidRestarts => "rapid-restarts",
            FaultPattern::PartialPartitions => "partial-partitions",
            FaultPattern::Flapping => "flapping",
            FaultPattern::UnreliableLinks => "unreliable-links",
            FaultPattern::DyingDisks => "dying-disks",
        })
    }
}

/// Faults that a run has in addition to those of its pattern, so that a few seeds try them with several settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExtraFaults {
    None,
    Connections,
    Disks,
}

impl fmt::Display for ExtraFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ExtraFaults::None => "none",
            ExtraFaults::Connections => "connections",
            ExtraFaults::Disks => "disks",
        })
    }
}
