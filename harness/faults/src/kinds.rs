//! The kinds of faults. Each kind is a struct in its own file, and one table lists them all.

mod address_change;
mod bit_rot;
mod clock;
mod connection_drop;
mod connection_reset;
mod crash;
mod custom;
mod dns;
mod failing_disk;
mod full_disk;
mod join;
mod leave;
mod links;
mod lost_replies;
mod partition;
mod pause;
mod power_cut;
pub(crate) mod registry;
mod replace;
mod replace_and_return;
mod restore;
mod retire;
mod slow_disk;
mod upgrade;
mod wipe;

pub use crate::failure_mode::FailureMode;
pub(crate) use address_change::AddressChange;
pub use bit_rot::BitRot;
pub use clock::Clock;
pub(crate) use connection_drop::ConnectionDrop;
pub use connection_reset::ConnectionReset;
pub use crash::Crash;
pub use custom::Custom;
pub(crate) use dns::Dns;
pub use failing_disk::FailingDisk;
pub use full_disk::FullDisk;
pub use join::Join;
pub use leave::Leave;
pub(crate) use links::narrow::NarrowLinks;
pub use links::{LinkRanges, Links};
pub use lost_replies::LostReplies;
pub use partition::Partition;
pub(crate) use partition::filtered::FilteredPartition;
pub use pause::Pause;
pub use power_cut::PowerCut;
pub use registry::KindDoc;
pub(crate) use registry::State;
pub use replace::Replace;
pub use replace_and_return::ReplaceAndReturn;
pub use restore::Restore;
pub use retire::Retire;
pub use slow_disk::SlowDisk;
pub use upgrade::Upgrade;
pub use wipe::Wipe;

/// Passes the table of kinds to a macro of `registry`. A new kind goes last, because the table
/// defines the order of `Variant`.
///
/// A row has the name and the fields of the kind's struct, and the first field holds the targets. The
/// brackets list the kind's variants in a campaign, each with its value as a `Kind::Variant`. Planning
/// derives the faults after the semicolon from other kinds.
macro_rules! with_kinds {
    ($generate:ident) => {
        $generate! {
            Partition { blocked: Vec<Pair>, shape: PartitionShape } => [Partition(shape: PartitionShape) = shape],
            Crash { nodes: Vec<NodeId> } => [Crash(size: Size) = size],
            Pause { nodes: Vec<NodeId> } => [Pause(size: Size) = size],
            Wipe { node: NodeId } => [Wipe = ()],
            PowerCut { nodes: Vec<NodeId>, hold_ms: u64, torn: bool, seed: u64 }
                => [PowerCut(size: Size) = (size, true), UntornPowerCut(size: Size) = (size, false)],
            SlowDisk { nodes: Vec<NodeId>, sync_ms: u64 } => [SlowDisk(size: Size, sync: Span) = (size, sync)],
            FailingDisk { nodes: Vec<NodeId> } => [FailingDisk(size: Size) = size],
            FullDisk { nodes: Vec<NodeId> } => [FullDisk(size: Size) = size],
            BitRot { node: NodeId, seed: u64 } => [BitRot = ()],
            Links { impaired: Vec<Pair>, scope: LinkScope, conditions: LinkConditions }
                => [Links(scope: LinkScope, ranges: LinkRanges) = (scope, ranges)],
            Clock { clocks: Vec<ClockSkew> }
                => [Clock { size: Size, offset_ns: (i64, i64), drift_ppb: (i64, i64) } = (size, offset_ns, drift_ppb)],
            Leave { nodes: Vec<NodeId>, join: Disk } => [Leave(size: Size, join: Disk) = (size, join)],
            Join { node: NodeId } => [Join = ()],
            Retire { node: NodeId } => [Retire = ()],
            Replace { node: NodeId, by: NodeId } => [Replace = ()],
            Custom { nodes: Vec<NodeId>, name: FaultName } => [Custom(name: FaultName, size: Size) = (name, size)],
            Upgrade { nodes: Vec<NodeId>, gap_ms: u64, recover_within_ms: u64 }
                => [Upgrade { size: Size, gap_ms: u64, recover_within_ms: u64 } = (size, gap_ms, recover_within_ms)],
            ReplaceAndReturn { node: NodeId, by: NodeId } => [ReplaceAndReturn = ()],
            Restore { node: NodeId, age_ms: u64 } => [Restore(age: Span) = age],
            LostReplies { pairs: Vec<Pair>, percent: u8 } => [LostReplies(size: Size, percent: u8) = (size, percent)],
            ConnectionReset { pairs: Vec<Pair>, percent: u8 }
                => [ConnectionReset(size: Size, percent: u8) = (size, percent)],
            ConnectionDrop { pairs: Vec<Pair> } => [ConnectionDrop(size: Size) = size],
            AddressChange { nodes: Vec<NodeId>, swap: bool, dns_delay_ms: u64 }
                => [AddressChange(size: Size, swap: bool, delay: Span) = (size, swap, delay)],
            Dns { nodes: Vec<NodeId>, failure: LookupFailure, restart: bool }
                => [Dns(size: Size, failure: LookupFailure, restart: bool) = (size, failure, restart)],
            ;
            FilteredPartition { blocked: Vec<Pair>, shape: PartitionShape, filter: PacketFilter },
            NarrowLinks { impaired: Vec<Pair>, scope: LinkScope, conditions: LinkConditions, mtu: u16 },
        }
    };
}
use with_kinds;

#[cfg(test)]
mod tests {
    use super::registry::{KINDS, read_kind};

    /// A fault kind that is not registered cannot be used in a campaign.
    #[test]
    fn every_file_is_registered() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/src/kinds");
        let names = std::fs::read_dir(directory).expect("the kinds").map(|entry| entry.expect("a file").file_name());
        let mut names: Vec<String> =
            names.map(|name| name.to_string_lossy().trim_end_matches(".rs").replace('_', "-")).collect();
        let mut registered: Vec<&str> = KINDS.iter().map(|kind| kind.name).collect();
        names.retain(|name| name != "registry");
        names.sort();
        names.dedup();
        registered.sort_unstable();
        assert_eq!(names, registered);
    }

    #[test]
    fn every_registered_kind_can_be_read() {
        let empty = crate::reading::Node::parse("{}").expect("an empty map is valid YAML");
        for kind in KINDS {
            let read = read_kind(kind.name, &empty, Some(3), &mut crate::reading::Reader::default());
            let has_defaults = matches!(kind.name, "lost-replies" | "connection-reset" | "connection-drop");
            assert_eq!(read.is_some(), has_defaults, "{}", kind.name);
        }
    }
}
