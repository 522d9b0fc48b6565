//! Decides whether a history satisfies an isolation level, and explains violations.

pub(crate) mod check;
pub(crate) mod duplicate_writes;
pub(crate) mod exemptions;
mod explanation;
mod schedule;
pub(crate) mod search;
pub(crate) mod shortest_cycle;
