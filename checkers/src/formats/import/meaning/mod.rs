//! Rewrites an application's operations in the terms of the built-in models, where that takes the
//! entire history.

mod absence;
mod edits;
mod expiry;
mod increments;
pub(crate) mod interpret;
mod leases;
mod names;
mod offsets;
