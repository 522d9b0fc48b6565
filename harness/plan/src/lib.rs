//! Parses campaigns and generates deterministic test plans from them.
//!
//! A [`Plan`] lists every operation and fault of a run. [`make_plan`] is a pure function of a
//! campaign and a seed. Execution, replay and shrinking take the plan as their input and never
//! generate it again from the seed.
//!
//! - [`campaign`] loads and validates campaign files.
//! - [`subject`] loads the descriptions of third-party systems.
//! - [`disk`] defines the disk settings that both kinds of file share.
//! - [`promises`] derives the guarantees of a cluster configuration.
//! - [`scenario_trials`] builds campaigns that test those guarantees.
//!
//! [`make_swarm_plan`] generates a plan from a random subset of a campaign's faults and settings.

mod argument_size;
mod bounds;
mod calibration;
pub mod campaign;
mod continuation;
mod criteria;
mod diagnostic;
pub mod disk;
mod file;
mod inputs;
mod lasting;
mod loaded_targets;
mod log_patterns;
mod make;
mod manual_fault;
mod measures;
mod migrate;
mod node_logs;
mod preload;
pub mod promises;
mod ring;
mod role_targets;
mod routing;
mod run_plan;
mod scenario;
mod schedule;
mod script;
mod shapes;
mod speed;
pub mod subject;
mod subject_faults;
mod swarm;
mod targets;
mod trials;
mod triggers;
mod types;
mod validate;
mod zones;

#[cfg(test)]
use hearsay_soak as soak;

pub use crate::campaign::{FAULTS_MAX, Phases};
pub use bounds::SMALL_CLUSTER_MAX;
pub use file::{FORMAT, PlanError};
// The fault types are re-exported because they are part of a plan.
pub use bounds::BARE_QUORUM_SERVICE_MS;
pub use continuation::Continuation;
pub use criteria::{Abilities, PassCriteria};
pub use hearsay_faults::kinds::*;
pub use hearsay_faults::link::{
    Distribution, Fate, LINK_BANDWIDTH_BYTES_PER_S, LINK_DELAY_MAX_MS, LINK_QUEUE_MS, LINK_SHARE_MAX_PER_MILLION,
    LinkConditions, LinkScope,
};
pub use hearsay_faults::{
    CLOCK_DRIFT_MAX_PPB, CLOCK_OFFSET_MAX_NS, CLOCK_SKEW_MIN_NS, ClockSkew, Disk, Endpoint, PartitionShape, *,
};
pub use inputs::Inputs;
pub use lasting::{LastingError, lost_nodes};
pub use log_patterns::{FORBIDDEN_LOGS, InvalidLogPattern, LogMatcher, LogPatterns};
pub use make::make_plan;
pub use manual_fault::{ManualFault, ManualFaultError};
pub use measures::Measure;
pub use preload::{PRELOAD, Preload};
pub use ring::{Coordinators, members_at_end, topology_at, topology_at_end};
pub use run_plan::{SwarmMode, plan_run};
pub use schedule::separates_nodes;
pub use shapes::{VariedSetting, plain_seed};
pub use speed::{Calibration, Speed};
pub use subject::Subject;
pub use subject::standard::Omission;
pub use subject_faults::NODE_PORT;
pub use swarm::make_swarm_plan;
pub use trials::{PromiseTrial, scenario_trials};
pub use triggers::Wait;
pub use types::{Interruption, InvalidOperation, NotSimulated, Plan, PlannedFault, PlannedOperation};
pub use zones::{Zone, Zones};

/// The steps of scenarios.
pub mod steps {
    pub use crate::scenario::text::{NotExpressible, SUBJECT_FILE, ScenarioFiles};
    pub use crate::scenario::validate::conflict;
    pub use crate::script::verbs::{action, is_read};
    pub use crate::script::{
        Command, Condition, EXTRA_CLIENT, Exemption, Exemptions, Inspection, IntendedOutcome, MAIN_CLIENT, NodeChoice,
        Operation, PRELOAD_CLIENT, PRELOADED, STEPS, STEPS_MAX, Step, Task, ends_at_once,
    };
}
