//! All end-to-end tests, and the rules of the house, in one binary: linking one for each file would take longer than most of them run.

// Tests start in the order of their names, and these take longest.
mod anomaly_shrinking;
mod clocks_and_leaves;
mod command_line;
mod disks;
mod end_to_end;
mod everyday;
mod histories;
mod house;
mod imported_logs;
mod imports;
mod maelstrom;
mod model_program;
mod nightly;
mod released;
mod report_page;
mod simulate;
#[path = "../soak.rs"]
mod soak;
mod subjects;
