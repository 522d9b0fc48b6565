//! The content of a hint, which is a write stored for an unreachable replica, the hint's *owner*.
//!
//! Under the conflict policy `lww` (last write wins), the content is a timestamped *version*. Under
//! `dcc` (dotted causal containers), it is a *container*: the concurrent values of a key and the
//! IDs (*dots*) of all writes that it has seen. A container is *filled* if it includes the dots
//! that a store normally omits because its clock covers them.
//!
//! Versions expire, because an old version could resurrect a deleted value once its tombstone is
//! gone. Containers need no expiry. The owner applies a container's value only if it has never
//! accounted for the dot, and every delete that it has seen covers the dots that it removed.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::collect::sorted_distinct;
use crate::common::types::{Key, Version, WallTime};
use crate::storage::causal::{Container, Dot, Update};
use crate::storage::table::Record;

/// The maximum number of dots without values in a hint. The highest are retained, and exchanges
/// deliver the others.
const DOTS_MAX: usize = 64;
/// The maximum encoded size of a dot.
const DOT_BYTES: usize = 23;

/// A filled container for another replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContainerUpdate {
    pub(crate) container: Container,
    /// The dots of deletes and overwritten values, which the container has seen but has no value
    /// for.
    pub(crate) dots: Vec<Dot>,
}

/// The data that a hint delivers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HintContent {
    /// Under `lww`.
    Version(Version),
    /// Under `dcc`.
    ContainerUpdate(ContainerUpdate),
}

impl ContainerUpdate {
    /// Merges another container of the same key. Both must be filled.
    pub(crate) fn join(&mut self, container: &Container, dots: &[Dot]) {
        let all_dots: Vec<Dot> = self.container.dots().chain(container.dots()).chain(dots.iter().copied()).collect();
        self.container.join(container);
        self.add_valueless_dots(all_dots);
    }

    /// Adds dots that the container accounts for, except those that it has values for.
    pub(crate) fn add_valueless_dots(&mut self, dots: Vec<Dot>) {
        self.dots = sorted_distinct(self.dots.drain(..).chain(dots));
        let dots_with_values = sorted_distinct(self.container.dots());
        self.dots.retain(|dot| dots_with_values.binary_search(dot).is_err());
        self.dots.drain(..self.dots.len().saturating_sub(DOTS_MAX));
    }

    /// Converts the hint into the update that is sent to its owner.
    pub(crate) fn into_update(self, key: Key) -> Update {
        Update { key, container: self.container, dots: self.dots }
    }
}

impl From<Update> for ContainerUpdate {
    fn from(Update { container, dots, .. }: Update) -> ContainerUpdate {
        ContainerUpdate { container, dots }
    }
}

impl From<Version> for HintContent {
    fn from(version: Version) -> HintContent {
        HintContent::Version(version)
    }
}

impl From<ContainerUpdate> for HintContent {
    fn from(update: ContainerUpdate) -> HintContent {
        HintContent::ContainerUpdate(update)
    }
}

impl HintContent {
    /// Returns the size in bytes, excluding the key and a constant overhead.
    pub(crate) fn payload_bytes(&self) -> usize {
        match self {
            HintContent::Version(version) => version.payload_bytes(),
            HintContent::ContainerUpdate(ContainerUpdate { container, dots }) => {
                Record::payload_bytes(container) + DOT_BYTES * dots.len()
            }
        }
    }

    /// Returns the start of the hint's time to live: the version's timestamp, but no later than
    /// `wall`.
    pub(crate) fn ttl_start(&self, wall: WallTime) -> WallTime {
        match self {
            HintContent::Version(version) => wall.min(version.stamp),
            HintContent::ContainerUpdate(_) => wall,
        }
    }

    /// Returns whether the hint has a time to live.
    pub(crate) fn expires(&self) -> bool {
        matches!(self, HintContent::Version(_))
    }

    /// Merges the already stored `former` content into this content. Returns whether the result
    /// differs from `former`.
    pub(crate) fn merge(&mut self, former: &HintContent) -> bool {
        match (&mut *self, former) {
            (HintContent::Version(version), HintContent::Version(former)) => {
                if *former >= *version {
                    version.clone_from(former);
                    return false;
                }
                true
            }
            (
                HintContent::ContainerUpdate(update),
                HintContent::ContainerUpdate(ContainerUpdate { container, dots }),
            ) => {
                update.join(container, dots);
                self != former
            }
            _ => unreachable!("a cluster has one conflict policy"),
        }
    }

    /// The version, under `lww`.
    pub(crate) fn version(&self) -> Option<&Version> {
        match self {
            HintContent::Version(version) => Some(version),
            HintContent::ContainerUpdate(_) => None,
        }
    }

    /// The container, under `dcc`.
    pub(crate) fn container_update(&self) -> Option<&ContainerUpdate> {
        match self {
            HintContent::Version(_) => None,
            HintContent::ContainerUpdate(update) => Some(update),
        }
    }
}
