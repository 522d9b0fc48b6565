//! All tests of real nodes. They share one binary because linking takes longer than most of them.

mod broadcast;
mod cluster;
mod datagrams;
mod durability;
mod operations;
mod reconciliation;
mod rejections;
mod ring;
mod shutdown;
mod support;
