//! Campaigns: what a user writes. A file becomes a checked [`Campaign`], or a list of its mistakes with line and column,
//! what is allowed there, and the mend. Nothing is started before that.
//!
//! A campaign is not a plan: it says what *may* happen. [`crate::make_plan`] draws from it what *will*.

mod expected;
mod ineffective;
mod keys;
mod load;
mod parse;
mod parse_faults;
mod parse_news;
mod parse_ring;
mod parse_subject;
mod parse_swarm;
mod parse_workload;
mod types;

#[cfg(test)]
mod tests;

pub use crate::bounds::{FAULTS_MAX, NODES_MAX, PROCESSES_MAX, is_campaign_name};
pub use expected::{expected, expects_less};
pub use keys::{CAMPAIGN_KEYS, SECTIONS};
pub use load::{CampaignError, load};
pub use parse::parse;
pub use types::{Campaign, FaultSchedule, Phases, Swarm};

pub use hearsay_faults::kinds::{FAULT_KINDS, LinkRanges};
pub use hearsay_faults::reading::{KeyDoc, Mistake, Mistakes, Place, Span};
pub use hearsay_faults::{FaultKind, SIZES_ALLOWED, Size, Variant};
