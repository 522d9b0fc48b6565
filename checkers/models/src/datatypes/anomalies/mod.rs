//! Models for workloads that are designed to expose a single isolation anomaly.

pub(crate) mod adya_g2;
pub(crate) mod long_fork;
