//! Values that can be *joined*: what makes replicas agree, whatever they heard in whatever order.
//!
//! A replica that knows one thing of a key and another that knows something else come to know the same by joining both: join is
//! idempotent, commutative and associative, and the default knows nothing. The two conflict policies differ in this alone: of two
//! versions of a [`Register`] the newer wins (`lww`), and [`Siblings`] merge their causal contexts (`dcc`). How a client's write becomes
//! one of them, and how it travels, is in [`crate::coordination::policy`].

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

/// What a replica knows of a key.
pub(crate) trait Joinable: Clone + Debug + Default + Eq {
    /// Takes over what another replica knows.
    fn join(&mut self, other: &Self);
    /// What digest reads compare: equal digests, nothing to repair.
    fn digest(&self, key: &Key, planted: Planted) -> Digest;
    /// Whether who knows this and who knows `other` would answer a client differently.
    fn differs(&self, other: &Self) -> bool;
    /// Whether it is a removal past its grace: storing nothing is as good then, and it must not spread.
    fn is_expired_tombstone(&self, wall: WallTime, grace_ns: u64) -> bool;
    /// Whether a client finds nothing: never stored, or removed.
    fn is_absent(&self) -> bool;
    /// Bytes on the wire besides a constant.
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
    /// What two replicas know beyond the values differs while they agree.
    fn differs(&self, other: &Siblings) -> bool {
        self.values() != other.values()
    }
    /// A removal is told by the context, and leaves no tombstone.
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
