//! A plan: everything a run will do, as data. `campaign + seed -> plan` is pure; execution, replay and shrinking take the
//! plan, never the seed.

mod bounds;
pub mod campaign;
pub mod disk;
mod file;
mod make;
pub mod promise_trials;
pub mod promises;
mod ring;
mod schedule;
pub mod subject;
mod swarm;
mod types;
mod validate;

#[cfg(test)]
use hearsay_soak as soak;

pub use crate::campaign::{FAULTS_MAX, Phases};
pub use file::{FORMAT, PlanError};
// A plan is made of faults: who reads one has their types at hand.
pub use hearsay_faults::kinds::*;
pub use hearsay_faults::link::{
    Distribution, Fate, LINK_BANDWIDTH_BYTES_PER_S, LINK_DELAY_MAX_MS, LINK_QUEUE_MS, LINK_SHARE_MAX_PER_MILLION,
    LinkConditions, LinkScope,
};
pub use hearsay_faults::{
    CLOCK_DRIFT_MAX_PPB, CLOCK_OFFSET_MAX_NS, CLOCK_SKEW_MIN_NS, ClockSkew, Disk, Endpoint, PartitionShape,
};
pub use make::make_plan;
pub use ring::{members_at_end, topology_at_end};
pub use subject::Subject;
pub use swarm::make_swarm_plan;
pub use types::{Plan, PlannedFault, PlannedOperation};
