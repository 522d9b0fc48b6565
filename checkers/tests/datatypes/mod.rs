//! Tests of the models for data types other than registers and transactions.

mod counters;
mod definitions;
mod jepsen_workloads;
mod locks;
mod logs;
mod queues;
mod watch;
