//! Models that compare a register with an atomic one: linearizability and its relaxations.

pub mod linearizable;
pub(crate) mod regular;
pub(crate) mod safe;
pub(crate) mod sequential;
pub mod staleness;
pub(crate) mod two_atomic;
