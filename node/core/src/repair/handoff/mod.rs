//! Hinted handoff. When a replica is unreachable, another node stores the writes that the replica
//! misses and delivers them when it returns. The replica that a stored write is meant for is called
//! the write's *owner*. A node has one queue for each owner.
//!
//! `delivery` sends the queued writes in batches. `placement` chooses the queues for a write.
//! `transfer` passes the queues of a leaving node to other members.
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
//! A queue holds two kinds of record, and both survive restarts:
//!
//! - A *hint* is stored by the coordinator, which is the node that received the client's write. A
//!   hint satisfies only the weakest consistency level, `any`.
//! - A *fallback copy* is stored by the next node on the ring in place of the unreachable replica.
//!   It counts toward the write quorum, and the node serves reads from it.
//!
//! The content of a record depends on the cluster's conflict policy. Under `lww` (last write wins),
//! it is a *version*: a value or a delete, with a timestamp. Under `dcc` (dotted causal
//! containers), it is a *container*: the concurrent values of a key and a summary of the writes
//! that they replace.
//!
//! # Invariants
//!
//! - There is one record per owner and key. A second write to the key is merged into that record:
//!   the newer version wins, and containers are combined. The order of delivery is therefore
//!   irrelevant.
//! - A record is removed only when it expires or when its owner acknowledges that exactly this
//!   content is durable.
//! - A version expires when its timestamp is older than the tombstone grace period, which is the
//!   time for which replicas remember a delete. A late delivery therefore cannot resurrect a
//!   deleted value. If the grace period was changed after the version was stored, the shorter
//!   period applies.
//! - A container never expires, because its owner can recognize values that were deleted (see
//!   `storage::hints::content`).
//! - Each queue has a size limit in bytes. A full queue drops hints and refuses fallback copies,
//!   but does not itself fail a write.
//! - At most one batch per owner is in flight, and the delivery rate is limited.
//!
//! # Membership changes
//!
//! If an owner no longer replicates a key, its record moves to the queues of the key's new replicas
//! that have free capacity. If this node would otherwise lose its only copy of the record, it puts
//! the record into the shortest of those queues even when that queue is full. This does not
//! increase the total size, because the record leaves its old queue.
//!
//! A leaving node keeps running until its queues are empty, because the records would be lost when
//! it exits. It passes the records of unreachable owners to members that remain.
//!
//! # Limitation
//!
//! If an owner stays unreachable for the entire grace period, its fallback copies expire like
//! hints, and the node logs a warning.
//!
//! # Sources
//!
//! *Database Internals*, chapter 12, "Hinted handoff" and "Sloppy quorums". The expiry of hints and
//! the hint window (the time after which a node stops storing new hints for an unreachable owner)
//! follow Cassandra. Fallback copies follow Dynamo and Riak.

mod delivery;
mod placement;
mod transfer;

pub(crate) use delivery::{DeliveryAction, HintedHandoff};
pub(crate) use transfer::{Transfer, choose_hint_holders};
