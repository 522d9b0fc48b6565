//! Derives the operations, the order of the faults and the membership of the ring from a plan.

pub mod load;
pub mod non_members;
pub mod timeline;
