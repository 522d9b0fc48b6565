//! Rewrites an application's operations in the terms of the built-in models, where that takes the
//! entire history.

mod absence;
mod batches;
mod choices;
mod conditions;
pub(crate) mod contents;
mod documents;
mod edits;
mod errors;
mod expiry;
pub(crate) mod ignored;
mod increments;
mod initial;
pub(crate) mod interpret;
mod leases;
mod limits;
mod names;
mod offsets;
mod siblings;
mod versions;
