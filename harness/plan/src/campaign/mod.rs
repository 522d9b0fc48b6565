//! Campaigns, the test specifications that users write.
//!
//! Parsing turns a file into a validated [`Campaign`] or a list of errors. Each error has a line
//! and column, the allowed values and a suggested fix. Nothing is started until the file is valid.
//!
//! A campaign describes what *may* happen in a run. [`crate::make_plan`] samples a plan from it,
//! which describes what *will* happen.

mod capabilities;
mod expectations;
mod keys;
pub(crate) mod load;
pub mod overrides;
mod parse;
mod secrets;
mod types;
mod unused_keys;

#[cfg(test)]
mod tests;

pub use crate::bounds::{FAULTS_MAX, NODES_MAX, PROCESSES_MAX, is_campaign_name};
pub(crate) use expectations::{expected_in_zones, keeps_preload};
pub(crate) use keys::workload::{is_setting, keys_of_workload};
pub use keys::{CAMPAIGN_KEYS, SECTIONS};
pub use load::CampaignError;
pub(crate) use parse::{default_cluster, parse_in};
pub use types::Phases;
pub(crate) use types::{FaultSource, Script, ScriptedFault, expects_convergence};

pub use expectations::{expected, expects_less};
pub use hearsay_faults::kinds::LinkRanges;
pub use hearsay_faults::reading::{KeyDoc, Mistake, Mistakes, Place, Span};
pub use hearsay_faults::{FAULT_KINDS, FaultKind, SIZES_ALLOWED, Size, Variant};
pub use keys::cluster::when_omitted;
pub use load::{each_promised_workload, load};
pub use overrides::load_with;
pub use parse::parse;
pub use types::{Campaign, FaultSchedule, Swarm};
