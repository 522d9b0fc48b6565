//! What a node keeps for others that are out of reach, and how it hands it over.
//!
//! ```text
//!  a replica is held for dead, or did not acknowledge in time          its fallback took the write
//!                         | (hints: coordinator)                            | (sloppy: true)
//!                         v                                                v
//!                    Kind::Hint ------------> queue of the owner <---- Kind::Fallback
//!                                                  |  owner not held for dead
//!                                                  v
//!                         batch in flight --acknowledged as durable--> removed
//!                           ^       | no answer in time: wait twice as long
//!                           +-------+
//! ```
//!
//! Two ways to one queue. A *hint* is kept by the coordinator of a write and counts toward no level but `any`. A *fallback's
//! copy* is kept by the next node on the ring with the name of the replica whose place it takes; it counts toward W and is read
//! meanwhile. Both lie apart from the node's own data, under a prefix of their own, and survive restarts.
//!
//! Invariants:
//! - One record for each (owner, key): the greatest version, or under `dcc` all containers joined. So the order of handing over
//!   can't matter.
//! - A record is removed only when its owner has acknowledged *that* content as durable, or at the end of its time.
//! - A version lives at most as long as a tombstone (the lesser of the grace when it was kept and the grace now), counted from
//!   its stamp: what was deleted meanwhile can't come back by it. A container has no end, and brings nothing back (`content`).
//! - The queue of each owner is bounded in bytes. A full one drops hints and refuses fallbacks' copies; it never fails a write.
//! - At most one batch per owner is in flight, and the rate is bounded.
//!
//! Source: *Database Internals*, chapter 12, "Hinted handoff" and "Sloppy quorums"; the window and the time to live are
//! Cassandra's, the fallbacks Dynamo's and Riak's.
//!
//! When the ring changes, what is kept for nodes that are no owners of its key any more goes on to those that are, where their
//! queues have room. Only a last copy is moved into a full queue, so the node keeps no more for it than before. A node that
//! leaves stays until it keeps nothing any more, for its writes for others would end with its process; what it keeps for a node that is out
//! of reach goes on to members that stay (`transfer`).
//!
//! Left out: a copy whose owner stays away for the whole grace is dropped with a warning, as a hint is.

mod delivery;
mod placement;
mod transfer;

pub(crate) use delivery::{HintedHandoff, Turn};
pub(crate) use transfer::{Transfer, choose_hint_holder};
