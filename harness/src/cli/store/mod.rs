//! The commands that work on stored runs: `logs`, `report`, `runs`, `serve` and `show`.

pub(super) mod logs;
pub(super) mod report;
pub(super) mod runs;
pub(super) mod serve;
pub(super) mod show;
