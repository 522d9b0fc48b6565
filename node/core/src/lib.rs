//! The Hearsay node as a pure state machine.
//!
//! Everything goes in and out as data: a driver (the real node, or the simulator) feeds [`Input`]s with the current
//! [`Now`] into a [`Replica`] and carries out the [`Output`]. The crate is `no_std`: the compiler itself keeps out
//! clocks, sockets, threads and randomly seeded hash maps.
//!
//! Invariants:
//! - *Durable first*: a driver makes `Output::durable` durable before it releases `send` and `reply` of that output
//!   **and of every later output** (outputs are released in the order they were made).
//! - Equal inputs in equal order give equal outputs, on any machine.
//! - Input from outside yields errors and counters, never a panic. Broken own invariants assert, in release too.
#![no_std]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod api;
mod common;
mod compat;
mod config;
mod context;
mod coordination;
mod gossip;
mod membership;
mod planted;
mod repair;
mod replica;
pub mod ring;
mod storage;

pub use api::client::{
    ClientRequest, ClientResponse, Delivered, KnownMember, Level, LocalEntry, NodeOption, ReadOptions, Row, SiblingRow,
    WriteOptions,
};
pub use api::error::{ClientError, ClientErrorKind};
pub use api::io::{Event, Input, Lane, Link, Output, RequestId, Send};
pub use api::overlay::{OverlayBroadcast, OverlayPeer, OverlayReport};
pub use api::status::{MemberReport, PeerStatus, RepairReport, RingReport, StatusReport};
pub use api::traffic::{MessageKind, SentTraffic};
pub use common::coverage::{CoverageCounts, CoverageProbe, Trigger};
pub use common::key_range::{KeyBound, KeyRange};
pub use common::types::{Key, NodeId, Now, Time, Value, Version, WallTime};
pub use compat::*;
pub use config::{ClusterConfig, ConfigError, Conflict, Detection, Hints, ReadRepair};
#[cfg(feature = "planted-bugs")]
pub use planted::Bug;
pub use planted::Planted;
pub use replica::cluster::Cluster;
pub use replica::{Joining, Replica};
pub use storage::batch::{RecoveredState, WriteBatch};
pub use storage::disk_format::{stored_key, stored_version};
