//! The released forms of items that have changed. Current code does not use them.

pub(crate) mod campaign;
mod conversions;
pub(crate) mod plan;
pub mod promise_trials;
pub(crate) mod promises;
mod zones;
