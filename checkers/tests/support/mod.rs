//! History generators and reference implementations that the tests share.

pub(crate) mod brute_force;
pub(crate) mod clients;
pub(crate) mod database;
pub(crate) mod files;
pub(crate) mod workloads;
