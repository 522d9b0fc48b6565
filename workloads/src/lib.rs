//! Generators of client operations, and the built-in campaigns and subjects.
//!
//! A [`WorkloadSpec`] turns its parameters and a seed into a list of [`GeneratedOperation`]s, and
//! names the checkers that apply to the resulting history. Every workload derives its timing and
//! keys from a [`RegisterSpec`]. [`all_campaigns`] and [`subjects()`] list the embedded YAML files.
//!
//! The crate is deterministic: it uses no clock and no I/O, and all randomness comes from
//! [`stream()`]. The engine adds the final reads, and the recorder and the checkers interpret the
//! results.

mod action;
mod campaigns;
mod cold_keys;
mod collections;
mod command;
mod contention;
mod custom;
mod data;
mod expectation;
#[expect(missing_docs, reason = "each key contains its description")]
pub mod keys;
mod level;
pub mod libraries;
mod membership;
mod publish;
mod register;
mod scan;
mod scripts;
mod settings;
mod stream;
mod subjects;
mod workload;

pub use action::{ACTIONS_ALLOWED, Action, InvalidAction, KEY_LENGTH_MAX};
pub use campaigns::{TEST_CAMPAIGNS, all_campaigns, campaign};
pub use collections::{CounterSpec, SetSpec};
pub use command::{ASSERTIONS, COMMAND, CommandSpec, CommandWorkload, DriverStop, JUNIT_PARAMETER, ResultSource};
pub use custom::{Call, CustomOperation, CustomSpec, Generator, MODEL_PROGRAM};
pub use data::{
    DEFINITIONS, DataOperation, DataSpec, DataType, Definition, MaelstromSpec, MaelstromWorkload, neighbours, scramble,
    single_append_steps,
};
pub use expectation::{Expectation, HINTS_DRAINED, LIMITS, RECOVERY, RESTARTS};
pub use hearsay_checkers::STALENESS;
pub use level::{InvalidLevel, LEVELS_ALLOWED, Level, WRITE_LEVELS_ALLOWED, ZoneLevel};
pub use membership::{MEMBERSHIP, MembershipSpec};
pub use publish::{NEWS, PublishSpec};
pub use register::{Hot, KeyChoice, Mix, RegisterSpec};
pub use scan::{DELETE_RANGE, ScanSpec};
pub use scripts::scripts;
pub use settings::{Setting, Settings};
pub use stream::stream;
pub use subjects::{subject, subjects};
pub use workload::{DataKind, GeneratedOperation, OPERATIONS_MAX, WorkloadSpec, end_checkers};
