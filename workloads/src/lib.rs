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
#[doc(hidden)]
pub mod keys;
#[cfg(not(without_legacy))]
mod legacy;
mod level;
mod membership;
mod publish;
mod register;
mod scan;
mod scripts;
mod settings;
mod stored;
mod stream;
mod subjects;
mod workload;

pub use action::{ACTIONS_ALLOWED, Action, KEY_LENGTH_MAX};
pub use campaigns::campaign;
pub use command::{ASSERTIONS, COMMAND, CommandSpec, DriverStop};
pub use custom::{Call, CustomOperation, Generator, MODEL_PROGRAM};
pub use data::{
    DEFINITIONS, DataOperation, DataType, Definition, MaelstromSpec, MaelstromWorkload, single_append_steps,
};
pub use expectation::{Expectation, LIMITS, RESTARTS};
pub use hearsay_checkers::STALENESS;
#[cfg(not(without_legacy))]
pub use legacy::*;
pub use level::{LEVELS_ALLOWED, WRITE_LEVELS_ALLOWED};
pub use membership::MEMBERSHIP;
pub use publish::NEWS;
pub use register::{Hot, KeyChoice, Mix};
pub use scripts::scripts;
pub use settings::Settings;
pub use stream::stream;
pub use subjects::{subject, subjects};
pub use workload::{DataKind, GeneratedOperation, OPERATIONS_MAX};

/// The items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use crate::campaigns::all_campaigns;
    pub use crate::collections::{CounterSpec, SetSpec};
    pub use crate::command::{CommandWorkload, JUNIT_PARAMETER, ResultSource};
    pub use crate::custom::CustomSpec;
    pub use crate::data::DataSpec;
    pub use crate::expectation::RECOVERY;
    pub use crate::level::{Level, ZoneLevel};
    pub use crate::membership::MembershipSpec;
    pub use crate::publish::PublishSpec;
    pub use crate::register::RegisterSpec;
    pub use crate::scan::{DELETE_RANGE, ScanSpec};
    pub use crate::settings::Setting;
    pub use crate::workload::{WorkloadSpec, end_checkers};
}
