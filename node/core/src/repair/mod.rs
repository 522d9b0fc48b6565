//! Repair.

pub(crate) mod handoff;
pub mod merkle_exchange;
pub(crate) mod on_demand;
mod store_adapter;
mod vector_exchange;
