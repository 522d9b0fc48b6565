//! The end-to-end tests and the repository conventions. They share one binary because linking a binary per file would
//! take longer than most of the tests.

// Tests start in alphabetical order, so the slowest module is named to come first.
mod anomaly_shrinking;
mod blame;
mod churn;
mod clients;
mod clocks_and_leaves;
mod cluster_description;
mod clusters;
mod command_line;
mod compose;
mod connection_faults;
mod conventions;
mod corrupt_replies;
mod custom_faults;
mod custom_workload;
mod disks;
mod end_to_end;
mod everyday;
mod exploration;
mod getting_started;
mod gossip;
mod histories;
mod images;
mod imported_logs;
mod imports;
mod inherited_variables;
mod kubernetes;
mod launching;
mod legacy;
mod maelstrom;
mod manual;
mod matrix;
mod merged_logs;
mod model_program;
mod nightly;
mod node_hosts;
mod oracle;
mod own_programs;
mod promises;
mod register_clients;
mod released;
mod report_page;
mod restores;
mod results_survive;
mod services;
mod shell;
mod signals;
mod simulate;
mod staleness;
mod subject_verdicts;
mod subjects;
mod unavailable_faults;
mod workloads;
mod zones;

use hearsay_soak as soak;
