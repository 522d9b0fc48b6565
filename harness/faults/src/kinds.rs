//! All kinds of faults. A new one is a file here with its `mod`, and a line in the list below.

use hearsay_core::NodeId;

use super::link::{LinkConditions, LinkScope};
use super::registry::registry;
use super::{ClockSkew, Disk, Pair, PartitionShape, Size};
use crate::reading::Span;

pub use failing_disk::FailureMode;
pub use links::LinkRanges;

mod bit_rot;
mod clock;
mod crash;
mod failing_disk;
mod full_disk;
mod join;
mod leave;
mod links;
mod partition;
mod pause;
mod power_cut;
mod replace;
mod retire;
mod slow_disk;
mod wipe;

// The fields of a kind, its targets first, and after the arrow what a campaign says of it.
registry! {
    partition::Partition { blocked: Vec<Pair>, shape: PartitionShape } <- Partition(shape: PartitionShape);
    crash::Crash { nodes: Vec<NodeId> } <- Crash(size: Size);
    pause::Pause { nodes: Vec<NodeId> } <- Pause(size: Size);
    wipe::Wipe { node: NodeId } <- Wipe;
    power_cut::PowerCut { nodes: Vec<NodeId>, hold_ms: u64, torn: bool, seed: u64 }
        <- PowerCut(size: Size) as (size, true) | UntornPowerCut(size: Size) as (size, false);
    slow_disk::SlowDisk { nodes: Vec<NodeId>, sync_ms: u64 } <- SlowDisk(size: Size, sync: Span);
    failing_disk::FailingDisk { nodes: Vec<NodeId> } <- FailingDisk(size: Size);
    full_disk::FullDisk { nodes: Vec<NodeId> } <- FullDisk(size: Size);
    bit_rot::BitRot { node: NodeId, seed: u64 } <- BitRot;
    links::Links { impaired: Vec<Pair>, scope: LinkScope, conditions: LinkConditions } <- Links(scope: LinkScope, ranges: LinkRanges);
    clock::Clock { clocks: Vec<ClockSkew> } <- Clock { size: Size, offset_ns: (i64, i64), drift_ppb: (i64, i64) };
    leave::Leave { nodes: Vec<NodeId>, join: Disk } <- Leave(size: Size, join: Disk);
    join::Join { node: NodeId } <- Join;
    retire::Retire { node: NodeId } <- Retire;
    replace::Replace { node: NodeId, by: NodeId } <- Replace;
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file that nobody registered would be a fault that nobody can ask for.
    #[test]
    fn every_file_is_registered() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/kinds");
        let names = std::fs::read_dir(folder).expect("the kinds").map(|entry| entry.expect("a file").file_name());
        let mut names: Vec<String> =
            names.map(|name| name.to_string_lossy().trim_end_matches(".rs").replace('_', "-")).collect();
        let mut known: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
        names.sort();
        known.sort_unstable();
        assert_eq!(names, known);
    }
}
