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
//!     ClientRequest, ClientResponse, Cluster, ClusterConfig, Input, Key, Level, NodeId, Now,
//!     Planted, RecoveredState, Replica, RequestId, Time, Value, WallTime,
//! };
//!
//! let node = NodeId(1);
//! let config = ClusterConfig { members: vec![node], replication: 1, ..ClusterConfig::default() };
//! let now = Now { time: Time(0), wall: WallTime(1) };
//! let cluster = Cluster::new(config)?;
//! let disk = RecoveredState::default();
//! let (mut replica, _) = Replica::start(&cluster, None, Planted::NONE, node, 1, disk, [0; 32], now)?;
//!
//! let key = Key(b"color".to_vec());
//! let value = Value(b"blue".to_vec());
//! let request = ClientRequest::Put { key: key.clone(), value: value.clone(), level: Level::Quorum };
//! let output = replica.step(now, Input::Client { request_id: RequestId(1), request });
//! // A real driver syncs `output.durable` to the disk before it sends `output.reply`.
//! assert!(!output.durable.is_empty());
//! assert!(matches!(output.reply[..], [(RequestId(1), ClientResponse::Written { .. })]));
//!
//! let request = ClientRequest::Get { key, level: Level::Quorum };
//! let output = replica.step(now, Input::Client { request_id: RequestId(2), request });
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
mod membership;
mod planted;
mod repair;
mod replica;
pub mod ring;
mod storage;

pub use api::client::{ClientRequest, ClientResponse, Delivered, KnownMember, LocalEntry, NodeOption, Row, SiblingRow};
pub use api::error::{ClientError, ClientErrorKind};
pub use api::io::{Event, Input, Lane, Link, Output, RequestId, Send};
pub use api::level::{InvalidLevel, Level, ReadOptions, WriteOptions, ZoneLevel};
pub use api::overlay::{OverlayBroadcast, OverlayPeer, OverlayReport};
pub use api::peer::PeerMessage;
pub use api::peer::proximity::{Costs, ProximityMessage, TradeId};
pub use api::peer::recovery::{CrashVector, ProcessId, RecoveryMessage, RecoveryStep};
pub use api::peer::retirement::{RetirementReport, RetirementStep};
pub use api::peer::swim::{ProbeStep, Standing, SwimMessage};
pub use api::status::{MemberReport, PeerStatus, RepairReport, RingReport, StatusReport};
pub use api::traffic::{MessageKind, SentTraffic};
pub use common::codec;
pub use common::coverage::{CoverageCounts, CoverageProbe, Trigger};
pub use common::key_range::{KeyBound, KeyRange};
pub use common::types::{Key, NodeId, Now, Time, Value, Version, WallTime};
pub use config::settings::{Setting, SettingDefault, SettingValues};
pub use config::zones::ZoneReplication;
pub use config::{
    ClusterConfig, ConfigError, Conflict, Detection, Hints, ReadRepair, Reconciliation, SETTINGS, TombstoneExpiry,
};
pub use membership::links;
pub use membership::links::addresses::PeerAddresses;
#[cfg(feature = "planted-bugs")]
pub use planted::Bug;
pub use planted::Planted;
pub use repair::expiry::Outdated;
pub use repair::merkle_exchange as anti_entropy;
pub use replica::cluster::Cluster;
pub use replica::{Joining, Replica};
pub use storage::batch::{RecoveredState, WriteBatch};
pub use storage::disk_format::{stored_key, stored_version};
pub use storage::{merkle, table};

/// Dotted causal containers and bitmap version vectors: the conflict policy `dcc`.
pub mod causal {
    pub use crate::api::peer::causal::{CausalAnswer, CausalMessage};
    pub use crate::storage::causal::{
        ActorId, CausalConfig, CausalContent, CausalContext, CausalStore, Container, Dot, ExchangeMessage, Exchanges,
        VersionVector,
    };
}

/// Broadcast protocols and the overlays that they run on.
pub mod dissemination {
    pub use crate::api::peer::dissemination::{
        DisseminationMessage, ExchangeMessage, HyParViewMessage, Message, MessageId, Payload, PlumtreeMessage,
        Priority, RumorMessage,
    };
    pub use crate::config::dissemination::*;
    pub use crate::gossip::dissemination::{
        Delivery, Dissemination, DisseminationCounters, DisseminationInput, Effects, INBOX_MAX, Peers,
    };
}

/// The messages that nodes send to each other.
pub mod message {
    pub use crate::api::peer::{
        ExpiryMessage, NewerVersion, OperationId, RatelessReply, RatelessRequest, ReadAnswer, RingMessage, ScanAnswer,
        SyncMessage,
    };
}

/// Cluster metadata: a replicated map of members and options.
pub mod metadata {
    pub use crate::api::peer::metadata::MetadataMessage;
    pub use crate::storage::metadata::members::{Member, MemberState};
    pub use crate::storage::metadata::options::OptionRecord;
}
