//! Hinted handoff: storing writes for unreachable replicas and delivering them later.
//!
//! ```text
//! a replica is down or did not acknowledge in time     a fallback replica took the write
//!             | (hints: coordinator)                          | (sloppy: true)
//!             v                                               v
//!       HintKind::Hint ------> queue of the owner <------ HintKind::Fallback
//!                                     | owner is not marked down
//!                                     v
//!                              batch in flight --acknowledged as durable--> removed
//!                                ^       | timeout: double the delay
//!                                +-------+
//! ```
//!
//! The queue holds two kinds of record. A *hint* is stored by the coordinator of a write and counts
//! only toward the level `any`. A *fallback copy* is stored by the next node on the ring on behalf
//! of a replica. It counts toward W and serves reads. Both kinds are stored under their own key
//! prefix and survive restarts.
//!
//! Invariants:
//! - There is one record per owner and key: the greatest version, or under `dcc` the join of all
//!   containers. The order of delivery is therefore irrelevant.
//! - A record is removed only when it expires or its owner acknowledges that exact content as
//!   durable.
//! - A version lives no longer than a tombstone, measured from its timestamp, so it cannot
//!   resurrect a deleted value. The limit is the smaller of the grace period at the time of storing
//!   and the current one. A container never expires and cannot resurrect values (see `content`).
//! - Each owner's queue is bounded in bytes. A full queue drops hints and refuses fallback copies,
//!   but never fails a write.
//! - At most one batch per owner is in flight, and the rate is limited.
//!
//! Source: *Database Internals*, chapter 12, "Hinted handoff" and "Sloppy quorums". The window and
//! the time to live follow Cassandra, and the fallbacks follow Dynamo and Riak.
//!
//! When the ring changes, records for nodes that no longer own the key move to the new owners'
//! queues if those have capacity. Only a last copy moves into a full queue, so the node stores no
//! more for it than before. A leaving node stays until its queues are empty, because the records
//! would be lost with its process. It passes records for unreachable nodes to remaining members
//! (see `transfer`).
//!
//! Limitation: a fallback copy whose owner stays away for the entire grace period is dropped with a
//! warning, like a hint.

mod delivery;
mod placement;
mod transfer;

pub(crate) use delivery::{HintedHandoff, Turn};
pub(crate) use transfer::{Transfer, choose_hint_holder};
