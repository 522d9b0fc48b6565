//! Executes a plan in a real or simulated environment, and judges the run. A run has three stages:
//!
//! | Stage | Directory | Start with |
//! |---|---|---|
//! | Execution drives the cluster, and decides no verdict | `execution` | `execute` |
//! | The record is the typed data that a run leaves | `record` | `RunRecord` |
//! | Judgment is a pure function from the plan and the record to the [`report`] | `judgment` | `judge` |
//!
//! Execution and judgment do not import each other. `schedule` derives from a plan the data that both need, and
//! [`store`] reads and writes the files of a run. [`recheck`] judges stored data again.

mod execution;
pub mod exit;
mod judgment;
pub mod recheck;
mod record;
pub mod report;
mod schedule;
pub mod store;
mod version;

pub use execution::client::pace::Pace;
pub use execution::client::preload::{Access, Held, PreloadClient};
pub use execution::client::schedule::Completion;
pub use execution::client::steps::{CommandEnd, Copies, NO_VALUE, StepRequest, StepResponse};
pub use execution::deadline::{Clock, Deadline, Pauses};
pub use execution::environment::{Cluster, Environment, Inspection, Progress, Recorder, Workload};
pub use execution::probe::{ClusterProbe, convergence, end_state, pending, proof, settled};
pub use execution::{client, run};
pub use hearsay_checkers::gossip::Item;
pub use hearsay_plan::Measure;
pub use judgment::keys::{KeyViolation, violating_keys};
pub use judgment::models::assertions::{GOAL_PREFIX, goals};
pub use judgment::models::forbidden_logs::{LogChecker, first_match_line, first_match_time, visible_text};
pub use judgment::models::recovery::{LastingOutage, damaged_at, older_difference, overdue_at};
pub use judgment::models::repairs::{Witness, needs_witnesses, reads_witnesses_at_one, witnesses};
pub use judgment::models::{can_be_checked_again, needs_more_than_case, validate};
pub use judgment::rules::evidence::needs_run_evidence;
pub use judgment::rules::final_reads::{checks_final_state, is_data_missing};
pub use judgment::rules::{RULES, Rule};
pub use judgment::run::{Expectations, options_of};
pub use judgment::{Request, judge, library as judge};
pub use record::delays::Delays;
pub use record::facts::incidents::Fact;
pub use record::facts::runtimes::{is_bug, is_crash, is_fatal_signal, is_panic};
pub use record::faults::{FAULT_INJECTION, FaultLine, UnavailableFault, UnavailableFaults};
pub use record::histories::store_history;
pub use record::observation::{Faults, Observation, Reply, load_observations};
pub use record::outcome::{RunOutcome, UnstartedOperations};
pub use record::reply_error::{CANNOT_CONNECT, ReplyError, is_unsupported};
pub use record::resources::{ResourceSample, UsagePoint, load_resources, usage};
pub use record::semantics::sessions::likely_sessions;
pub use record::timelines::{Period, Timeline, timelines};
pub use record::{Records, RunRecord, escape_controls, facts, metrics, overload, shell_word, sightings};
pub use report::about::about;
pub use report::coverage::{Coverage, Gap, ModelCoverage, describe_opportunities};
pub use report::curves::{Curve, curves};
pub use report::expectations::outcome_of;
pub use report::onset::{Onset, explains_each_kind};
pub use report::recoveries::{Elapsed, RecoveryTimes};
pub use report::results::{Results, StalenessMeasurement};
pub use report::types::{AppliedRule, PreventedOperations, RuleEffect, RunReport};
pub use schedule::polls::Topic;
pub use schedule::roles::NodeRoles;
pub use schedule::timeline::recovery_limit;
pub use schedule::{final_reads, load, non_members, timeline, tombstones_collected};
pub use version::{COMMIT, commit, set_commit};
