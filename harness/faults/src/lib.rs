//! The faults that Hearsay can inject into a cluster.
//!
//! Each kind of fault is one file in [`kinds`]. It injects and heals itself through the [`Primitives`] of
//! an environment, so the same code runs on real processes and in the simulator.
//!
//! ```text
//! campaign --read--> Variant --draw--> Fault, in a plan --make--> active --heal--> recovery is verified
//! ```
//!
//! **Every fault carries [`Evidence`]** that it took effect and that it was undone. The primitives measure
//! that evidence, and a fault without evidence is reported as such.
//!
//! The plan decides when faults happen, and the engine verifies that the cluster recovered.

mod active;
mod aim;
mod backups;
pub mod clock_readings;
mod clock_skew;
mod connections;
mod event;
mod event_patterns;
mod evidence;
mod failure_mode;
mod fault_name;
mod fault_target;
mod injector;
pub mod kind;
pub mod kinds;
pub mod link;
mod lookups;
pub mod nodes;
mod packets;
mod partition_shape;
mod primitives;
mod requirements;
mod ring_change;
mod targets;
mod trigger;

pub use active::{ActiveFaults, Pair};
pub use backups::Backups;
pub use clock_readings::{Reading, Readings, still_off};
pub use clock_skew::{CLOCK_DRIFT_MAX_PPB, CLOCK_OFFSET_MAX_NS, CLOCK_SKEW_MIN_NS, ClockSkew};
pub use connections::Disruption;
pub use event::{ANY_PATH, Event, EventMatcher, FileOperation, InvalidEventPattern, Operation};
pub use evidence::{Evidence, Step, micros};
pub use fault_name::{FaultName, InvalidFaultName};
pub use fault_target::Target;
pub use hearsay_yaml::{self as reading, key, key_docs};
pub use injector::Injector;
pub use kind::Pairs;
pub use kinds::registry::{FAULT_KINDS, FAULT_SPECS, Fault, FaultKind, KINDS, KindDoc, Variant, read_kind};
pub use lookups::LookupFailure;
pub use nodes::{Disk, Endpoint, SIZES_ALLOWED, Size};
pub use packets::{PacketChoice, PacketFilter, Protocol};
pub use partition_shape::{PartitionShape, draw_blocked};
pub use primitives::{ActionError, DiskMode, HarnessError, HarnessResult, KillTime, PausedProcess, Primitives, Syncs};
pub use requirements::Requirements;
pub use ring_change::{RingChange, Rings, phases_after};
pub use trigger::{Provocation, TRIGGER_KEYS, Trigger, When};
