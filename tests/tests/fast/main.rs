//! The first tier: commands that start no cluster, repository conventions, and a few runs on real
//! processes. These tests need only Rust, a C compiler and Python.

// Tests start in alphabetical order. Real clusters come first, so that other tests run while they wait.
mod acceptance;
mod batches;
mod commands;
mod compatibility;
mod histories;
mod repository;
mod simulation;
