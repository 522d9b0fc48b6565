//! Tests of the causal store and its exchange protocol.

mod exchange;
mod model;
mod reference;
mod ring_changes;
mod store;
