//! The commands that work on stored runs: `report`, `runs` and `serve`.

pub(super) mod report;
pub(super) mod runs;
pub(super) mod serve;
