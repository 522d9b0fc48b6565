//! Values that can be *joined*, so that replicas converge regardless of the order of their updates.
//!
//! `lww` is the conflict policy in which the last write wins. `dcc` (dotted causal containers) is
//! the conflict policy that retains concurrent values.
//!
//! A join is idempotent, commutative and associative, and the default value is its identity. The
//! two conflict policies differ only in their join: the newer version of a [`Register`] wins
//! (`lww`), and [`Siblings`] merge their causal contexts (`dcc`). `coordination::policy`
//! turns a client's write into such a value and replicates it.

use core::fmt::Debug;

use super::causal::Container;
use super::table::{Record, record_digest, stored_digest};
use crate::common::hash::Digest;
use crate::common::types::{Key, Version, WallTime};
use crate::planted::Planted;

/// A last-write-wins register; `None`: nothing is stored.
pub(crate) type Register = Option<Version>;
/// Concurrent values with their causal context.
pub(crate) type Siblings = Container;

/// A replica's state for one key.
pub(crate) trait Joinable: Clone + Debug + Default + Eq {
    /// Merges another replica's state into this state.
    fn join(&mut self, other: &Self);
    /// Returns the digest that reads compare. Equal digests mean that no repair is needed.
    fn digest(&self, key: &Key, planted: Planted) -> Digest;
    /// Returns whether a client would get different results from the two states.
    fn differs(&self, other: &Self) -> bool;
    /// Returns whether this is a tombstone past its grace period, which equals absence and must not
    /// be propagated.
    fn is_expired_tombstone(&self, wall: WallTime, grace_ns: u64) -> bool;
    /// Returns whether the key was never written or was deleted.
    fn is_absent(&self) -> bool;
    /// Returns the encoded size in bytes, excluding a constant overhead.
    fn size(&self) -> usize;
}

impl Joinable for Register {
    fn join(&mut self, other: &Register) {
        if other > self {
            self.clone_from(other);
        }
    }
    fn digest(&self, key: &Key, planted: Planted) -> Digest {
        stored_digest(planted, key, self.as_ref())
    }
    fn differs(&self, other: &Register) -> bool {
        self != other
    }
    fn is_expired_tombstone(&self, wall: WallTime, grace_ns: u64) -> bool {
        self.as_ref().is_some_and(|version| version.is_expired(wall, grace_ns))
    }
    fn is_absent(&self) -> bool {
        self.as_ref().is_none_or(|version| version.value.is_none())
    }
    fn size(&self) -> usize {
        self.as_ref().map_or(0, Record::payload_bytes)
    }
}

impl Joinable for Siblings {
    fn join(&mut self, other: &Siblings) {
        Container::join(self, other);
    }
    fn digest(&self, key: &Key, _: Planted) -> Digest {
        record_digest(key, Some(self).filter(|container| !container.values().is_empty()))
    }
    /// Compares only the values, because the vectors can differ between replicas that agree.
    fn differs(&self, other: &Siblings) -> bool {
        self.values() != other.values()
    }
    /// The causal context records deletes, so there are no tombstones.
    fn is_expired_tombstone(&self, _: WallTime, _: u64) -> bool {
        false
    }
    fn is_absent(&self) -> bool {
        self.values().is_empty()
    }
    fn size(&self) -> usize {
        Record::payload_bytes(self)
    }
}
