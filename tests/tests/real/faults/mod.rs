//! Each family of faults, in complete runs.

mod churn;
mod clocks_and_leaves;
mod connection_faults;
mod custom_faults;
mod disks;
mod network_faults;
mod restores;
mod unavailable_faults;
mod zones;
