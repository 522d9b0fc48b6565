//! The random sources of a simulation, all derived from the plan's seed.
//!
//! Each purpose and object has its own source, so a change to one part of a plan leaves the random
//! choices elsewhere intact. Shrinking depends on this.

pub(crate) mod noise;
pub(crate) mod streams;
