//! Executes a plan in a real or simulated environment, and judges the run. A run has three stages:
//!
//! | Stage | Directory | Start with |
//! |---|---|---|
//! | Execution drives the cluster, and decides no verdict | `execution` | `execute` |
//! | The record is the typed data that a run leaves | `record` | `RunRecord` |
//! | Judgment is a pure function from the plan and the record to the [`report`] | `judgment` | `judge` |
//!
//! Execution and judgment do not import each other. `schedule` derives from a plan the data that both need, and
//! [`store`] reads and writes the files of a run.

mod execution;
pub mod exit;
mod judgment;
#[cfg(not(without_legacy))]
mod legacy;
mod record;
pub mod report;
mod schedule;
pub mod store;
mod version;

pub use execution::client;
pub use execution::probe::{ClusterProbe, convergence, proof, settled};
#[cfg(not(without_legacy))]
pub use legacy::*;
pub use record::faults::FaultLine;
pub use record::outcome::{RunOutcome, UnstartedOperations};
pub use record::{Records, facts, metrics, overload, sightings};
pub use version::{COMMIT, commit, set_commit};

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use crate::execution::client::pace::Pace;
    pub use crate::execution::client::preload::{Access, Held, PreloadClient};
    pub use crate::execution::client::schedule::Completion;
    pub use crate::execution::client::steps::{CommandEnd, Copies, NO_VALUE, StepRequest, StepResponse};
    pub use crate::execution::deadline::{Clock, Deadline, Pauses};
    pub use crate::execution::environment::{Cluster, Environment, Inspection, Progress, Recorder, Workload};
    pub use crate::execution::probe::{end_state, pending};
    pub use crate::execution::run;
    pub use crate::judgment::keys::{KeyViolation, violating_keys};
    pub use crate::judgment::models::assertions::{GOAL_PREFIX, goals};
    pub use crate::judgment::models::forbidden_logs::{LogChecker, first_match_line, first_match_time, visible_text};
    pub use crate::judgment::models::recovery::{LastingOutage, damaged_at, older_difference, overdue_at};
    pub use crate::judgment::models::repairs::{Witness, needs_witnesses, reads_witnesses_at_one, witnesses};
    pub use crate::judgment::models::{needs_more_than_case, validate};
    pub use crate::judgment::rules::evidence::needs_run_evidence;
    pub use crate::judgment::rules::final_reads::{checks_final_state, is_data_missing};
    pub use crate::judgment::rules::{RULES, Rule};
    pub use crate::judgment::run::{Expectations, options_of};
    pub use crate::judgment::{Request, judge};
    pub use crate::record::delays::Delays;
    pub use crate::record::facts::incidents::Fact;
    pub use crate::record::facts::runtimes::{is_bug, is_crash, is_fatal_signal};
    pub use crate::record::faults::{FAULT_INJECTION, UnavailableFault, UnavailableFaults};
    pub use crate::record::histories::store_history;
    pub use crate::record::observation::{Faults, Observation, Reply, load_observations};
    pub use crate::record::reply_error::{CANNOT_CONNECT, ReplyError, is_unsupported};
    pub use crate::record::resources::{ResourceSample, UsagePoint, load_resources, usage};
    pub use crate::record::semantics::sessions::likely_sessions;
    pub use crate::record::timelines::{Period, Timeline, timelines};
    pub use crate::record::{RunRecord, escape_controls, shell_word};
    pub use crate::report::about::about;
    pub use crate::report::coverage::{Coverage, Gap, ModelCoverage, describe_opportunities};
    pub use crate::report::curves::{Curve, curves};
    pub use crate::report::expectations::outcome_of;
    pub use crate::report::legacy::reports_data_loss;
    pub use crate::report::onset::{Onset, explains_each_kind};
    pub use crate::report::recoveries::{Elapsed, RecoveryTimes};
    pub use crate::report::results::{Results, StalenessMeasurement};
    pub use crate::report::types::{AppliedRule, PreventedOperations, RuleEffect, RunReport};
    pub use crate::schedule::polls::Topic;
    pub use crate::schedule::roles::NodeRoles;
    pub use crate::schedule::timeline::recovery_limit;
    pub use crate::schedule::{final_reads, load, non_members, timeline, tombstones_collected};
    pub use hearsay_checkers::gossip::Item;
    pub use hearsay_plan::internal::Measure;
}
