//! Faults: what can be done to a cluster. Each kind is one file in [`kinds`] and a line in its registry; it makes and heals itself out
//! of the [`Primitives`] of an environment, so it is the same on real processes and in virtual time.
//!
//! ```text
//! campaign --read--> Variant --draw--> Fault, in a plan --make--> in force --heal--> proven by the cluster
//! ```
//!
//! Invariants: **every fault carries evidence** that it bit and that it was undone, which the primitives measure; nothing takes its
//! own success for granted. What has no evidence is said to have none.
//!
//! Not here: when faults happen (the plan), and whether the cluster is well again (the engine's proof).

mod active;
mod aim;
pub mod clock_readings;
mod clock_skew;
mod evidence;
mod injector;
pub mod kind;
pub mod kinds;
pub mod link;
pub mod nodes;
mod partition_shape;
mod primitives;
mod registry;
mod requirements;
mod ring_change;
mod targets;

pub use active::{ActiveFaults, Pair};
pub use clock_readings::{Reading, Readings, still_off};
pub use clock_skew::{CLOCK_DRIFT_MAX_PPB, CLOCK_OFFSET_MAX_NS, CLOCK_SKEW_MIN_NS, ClockSkew};
pub use evidence::micros;
pub use evidence::{Evidence, Step};
pub use hearsay_yaml::{self as reading, key, key_docs};
pub use injector::Injector;
pub use kind::Pairs;
pub use kinds::{Fault, KINDS, Variant};
pub use nodes::{Disk, Endpoint, SIZES_ALLOWED, Size};
pub use partition_shape::PartitionShape;
pub use partition_shape::draw_blocked;
pub use primitives::{DiskMode, Done, HarnessError, KillTime, PausedProcess, Primitives, Syncs};
pub use registry::{FaultKind, KindDoc};
pub use requirements::Requirements;
pub use ring_change::{RingChange, Rings, phases_after};
