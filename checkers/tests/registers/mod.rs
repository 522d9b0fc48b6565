//! Tests of the register models.

mod conditional_writes;
mod definitions;
mod duplicate_writes;
mod key_order;
mod semantics;
mod sessions;
mod staleness;
mod stream;
mod tied_times;
mod two_atomic;
