//! Commands that start no cluster.

mod command_line;
mod everyday;
mod getting_started;
mod invalid_input;
mod merged_logs;
mod report_page;
mod user_files;
