//! Tests on the histories of runs, which have keys, nodes, times and phases.

mod boundaries;
mod false_alarms;
mod final_state;
mod imported;
mod lost_writes;
mod opportunities;
mod oracles;
mod removals;
mod script;
mod short_lived_keys;
mod watches;
