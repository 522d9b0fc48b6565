//! The Hearsay node as a pure state machine.
//!
//! A *driver* (the real node or the simulator) passes each [`Input`] and the current time ([`Now`])
//! to a [`Replica`], and executes the [`Output`] that it returns. The crate is `no_std`, so it cannot
//! use clocks, sockets, threads or randomly seeded hash maps.
//!
//! # Example
//!
//! This program drives a cluster of one node. It writes a key and reads it back.
//!
//! ```
//! use hearsay_core::{
//!     ClientRequest, ClientResponse, ClusterConfig, Input, Key, Level, NodeId, Now,
//!     RecoveredState, Replica, RequestId, Time, Value, WallTime,
//! };
//!
//! let node = NodeId(1);
//! let config = ClusterConfig { members: vec![node], replication: 1, ..ClusterConfig::default() };
//! let now = Now { time: Time(0), wall: WallTime(1) };
//! let (incarnation, disk, seed) = (1, RecoveredState::default(), [0; 32]);
//! let (mut replica, _) = Replica::boot(config, node, incarnation, disk, seed, now)?;
//!
//! let (key, value) = (Key(b"color".to_vec()), Value(b"blue".to_vec()));
//! let request = ClientRequest::Put { key: key.clone(), value: value.clone(), level: Level::Quorum };
//! let output = replica.handle(now, Input::Client { request_id: RequestId(1), request });
//! // A real driver syncs `output.durable` to the disk before it sends `output.reply`.
//! assert!(!output.durable.is_empty());
//! assert!(matches!(output.reply[..], [(RequestId(1), ClientResponse::Written { .. })]));
//!
//! let request = ClientRequest::Get { key, level: Level::Quorum };
//! let output = replica.handle(now, Input::Client { request_id: RequestId(2), request });
//! let [(_, ClientResponse::Read { value: read, .. })] = &output.reply[..] else {
//!     panic!("the read failed");
//! };
//! assert_eq!(*read, Some(value));
//! # Ok::<(), hearsay_core::ConfigError>(())
//! ```
//!
//! # Invariants
//!
//! - *Durable first.* A driver makes [`Output::durable`] durable before it releases the messages and
//!   replies of that output or of any later output. It releases outputs in order.
//! - The same inputs in the same order produce the same outputs on every machine.
//! - Invalid input produces an error or increments a counter, and never causes a panic. A broken
//!   internal invariant panics, in release builds too.
//!
//! # Source layout
//!
//! Each directory imports only from the directories above it in this table.
//!
//! | Directory | Contents |
//! |---|---|
//! | `common` | Keys, values, clocks, hashing, randomness and counters |
//! | `config` | The cluster configuration |
//! | `ring` | The consistent-hash ring and its topology during changes |
//! | `storage` | Tables, Merkle trees, causal containers, hint queues and the disk format |
//! | `api` | Client requests, status reports, peer messages, inputs and outputs |
//! | `context` | The identity, timers, counters and output that all layers share |
//! | `membership` | Failure detection, view changes and links |
//! | `gossip` | Broadcast protocols, overlays and cluster metadata |
//! | `repair` | Hinted handoff, Merkle exchange, rateless reconciliation and version-vector exchange |
//! | `coordination` | Quorum reads, writes and scans |
//! | `replica` | [`Replica`], which routes inputs to the layers |
#![no_std]
extern crate alloc;
#[cfg(test)]
extern crate std;

mod api;
mod common;
mod config;
mod context;
mod coordination;
mod gossip;
#[doc(hidden)]
pub mod internal;
#[cfg(not(without_legacy))]
mod legacy;
mod membership;
mod paths;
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
pub use api::io::{Event, Lane, Link, RequestId};
pub use api::overlay::{OverlayBroadcast, OverlayPeer, OverlayReport};
pub use api::status::{MemberReport, PeerStatus, RepairReport, RingReport, StatusReport};
pub use api::traffic::{MessageKind, SentTraffic};
pub use common::coverage::{CoverageCounts, CoverageProbe, Trigger};
pub use common::key_range::{KeyBound, KeyRange};
pub use common::types::{Key, NodeId, Now, Time, Value, Version, WallTime};
pub use config::zones::ZoneReplication;
pub use config::{ConfigError, Conflict, Hints, ReadRepair, Reconciliation};
#[cfg(not(without_legacy))]
pub use legacy::root::*;
pub use paths::*;
pub use replica::{Joining, Replica};
pub use storage::batch::{RecoveredState, WriteBatch};
pub use storage::disk_format::{stored_key, stored_version};
