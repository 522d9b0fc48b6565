//! All tests of real nodes. They share one binary because linking takes longer than most of them.

mod broadcast;
mod cluster;
mod datagrams;
mod durability;
mod leaving;
mod refusals;
mod ring;
mod support;
